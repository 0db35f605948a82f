//! Gives a serde type the tokens of the encoding with names, within limits.

use serde::de::Error as _;

use super::{
    fault_path::{FaultPath, refusal},
    json_input::{JsonInput, Kept, Meaning, integer},
    read_log::ReadLog,
    short,
    token::{Dialect, MARK, Token, skip_value, tag, take_end},
};
use crate::{
    assumptions::serde_json::{JSON_VALUE, OPTIONAL_JSON_VALUE, RAW_VALUE},
    codec::{
        CodecError, DecodeContext, Member, Schema, Shape,
        postcard::{Budget, Fault, Reader},
        schema::Finding,
        source::{Entered, Following, Form, NOWHERE, Name, Parts, Source, Type, Want},
        source_deserializer::unexpected,
    },
};

/// The number of options and newtypes around a value that are followed in a peer's schema, which may have a cycle.
const WRAPPERS_MAX: usize = 64;

/// The [`Source`] for values with names, and for a gateway's JSON.
///
/// It identifies a position in the input by the number of bytes that are left there.
pub(in crate::codec) struct NamedReader<'de> {
    pub(super) reader: Reader<'de>,
    pub(super) budget: Budget<'de>,
    pub(super) dialect: Dialect,
    /// The writer's schema, if it has another version of the type. The numbers of places are then its nodes.
    written: Option<&'de Schema>,
    /// `true` if there is neither such a schema nor JSON, so that no part needs a place or an interpretation.
    is_direct: bool,
    /// The number of open values whose type asks what comes next. It has a limit of its own, because serde buffers most
    /// such values, and then walks the buffer on a stack that is not measured.
    untyped: u32,
    untyped_max: u32,
    /// The number of bytes that were left where the latest key of a map began.
    key_at: usize,
    /// The next value, if that is an element of a byte string.
    byte: Option<u8>,
    /// Where to go on after a `RawValue`, if its tokens are not part of the input.
    after_raw: Option<Reader<'de>>,
    path: FaultPath,
    pub(super) json: Option<JsonInput<'de>>,
    pub(super) log: Option<&'de mut ReadLog>,
    /// The type of the value that was entered last.
    entered: &'static str,
    /// The number of bytes left where the latest name of a field or a variant began.
    name_at: usize,
    /// `true` once the type has read the keys of a map as names, as a struct with a flattened field does.
    is_flattened: bool,
    /// The numbers of bytes left where the type has buffered or passed over a part, of which no schema has the names.
    pub(super) unchecked: Vec<usize>,
}

impl<'de> NamedReader<'de> {
    /// Begins to read a value of `size` bytes, whose memory is limited by the `length` of its message.
    #[inline]
    pub(super) fn new(
        input: &'de [u8],
        context: &'de DecodeContext,
        length: usize,
        size: usize,
        kept: &'de Kept,
    ) -> Result<Self, CodecError> {
        if let Some(forms) = context.json() {
            let json = JsonInput::new(input, forms, kept)?;
            return Ok(Self::at(json.start, Dialect::Readable, context, size, Some(json)));
        }
        let Some([dialect, rest @ ..]) = input.strip_prefix(&MARK) else {
            return Err(CodecError::new("expected a value with names"));
        };
        let Some(&dialect) = Dialect::ALL.get(usize::from(*dialect)) else {
            return Err(CodecError::new(format_args!("the value is in the unknown dialect {dialect}")));
        };
        let budget = Budget::new(context.limits(), context.memory(), length, size);
        Ok(Self { budget, ..Self::at(Reader::new(rest), dialect, context, size, None) })
    }

    /// Creates a reader that stands at the first token of the value.
    #[inline]
    fn at(
        reader: Reader<'de>,
        dialect: Dialect,
        context: &'de DecodeContext,
        size: usize,
        json: Option<JsonInput<'de>>,
    ) -> Self {
        let length = reader.left().saturating_add(MARK.len()).saturating_add(1);
        Self {
            reader,
            budget: Budget::new(context.limits(), context.memory(), length, size),
            dialect,
            written: if json.is_some() { None } else { context.written() },
            is_direct: json.is_none() && context.written().is_none(),
            untyped: 0,
            untyped_max: (context.limits().depth_max / 8).max(256),
            key_at: usize::MAX,
            byte: None,
            after_raw: None,
            path: FaultPath::default(),
            json,
            log: None,
            entered: "",
            name_at: usize::MAX,
            is_flattened: false,
            unchecked: Vec::new(),
        }
    }

    /// Rewinds after a fault, to read JSON again in the binary dialect. A gateway's clients may also send a type's
    /// binary form, such as a UUID in base64. Returns the first attempt's error instead if the input is not JSON, if
    /// this was the second attempt, or if no type has asked whether the format is human-readable.
    pub(super) fn begin_again(
        &mut self,
        fault: &Fault,
        context: &'de DecodeContext,
        size: usize,
    ) -> Result<(), CodecError> {
        let path = self.path.at(self.reader.left());
        let Some(mut json) = self.json.take() else { return Err(refusal(fault, path)) };
        let error = json.refusal.take().unwrap_or_else(|| json.describe(fault, path));
        if self.dialect == Dialect::Binary || !json.was_asked.get() {
            return Err(error);
        }
        json.refusal = Some(error);
        *self = Self::at(json.start, Dialect::Binary, context, size, Some(json));
        Ok(())
    }

    /// Logs a part that the type reads without saying as what, unless it is inside another such part.
    fn note_untyped(&mut self, left: usize) {
        if let Some(log) = &mut self.log
            && self.untyped == 0
        {
            log.untyped.push(left);
        }
    }

    /// Notes a part that the type buffers or passes over, and in which it may lose a field.
    fn note_unchecked(&mut self, left: usize) {
        // A log means that the sender reads its own value back. Only the value of a peer can have a renamed field.
        if self.untyped == 0 && self.json.is_none() && self.log.is_none() {
            self.unchecked.push(left);
        }
    }

    /// Notes a part for which the type asks what comes next: as untyped, and as unchecked if it may lose a field.
    ///
    /// `part` is the rest of the input, from that part on.
    #[inline(never)]
    fn note_any(&mut self, part: &[u8], ty: &str) {
        let left = part.len();
        self.note_untyped(left);
        // serde may buffer such a part, and lose a field in it. A `serde_json::Value` keeps all that it reads.
        if (self.is_flattened || matches!(part, [tag::LIST | tag::TUPLE | tag::MAP, ..]))
            && (ty != JSON_VALUE || !matches!(self.entered, JSON_VALUE | OPTIONAL_JSON_VALUE))
        {
            self.note_unchecked(left);
        }
    }

    /// Reads the next token as what the type asks for, and charges the memory of a text or of bytes.
    fn token(&mut self, meaning: Meaning) -> Result<Token<'de>, Fault> {
        if let Some(byte) = self.byte.take() {
            return Ok(Token::U8(byte));
        }
        let is_key = self.key_at == self.reader.left();
        let token = match &mut self.json {
            Some(json) => json.token(&mut self.reader, meaning, is_key)?,
            None if is_key && matches!(meaning, Meaning::Bool | Meaning::Integer | Meaning::F32 | Meaning::F64) => {
                self.numeric_key()?
            }
            None => match Token::read(&mut self.reader)? {
                // The writer has made it an option.
                Token::Some if meaning == Meaning::Unit => Token::read(&mut self.reader)?,
                token => token,
            },
        };
        match token {
            Token::Text(text) => self.budget.charge(text.len())?,
            Token::Bytes(bytes) | Token::ByteList(bytes) => self.budget.charge(bytes.len())?,
            _ => {}
        }
        Ok(token)
    }

    /// Begins a bool, a number or a text, for a type that asks what comes next. Returns `false` if it is something else.
    #[cfg_attr(not(debug_assertions), inline(always))]
    pub(in crate::codec) fn begin_untyped_scalar(&mut self, ty: &str) -> bool {
        let [tag::FALSE..=tag::TEXT, ..] = self.plain() else { return false };
        if self.untyped == 0 {
            self.note_any(self.reader.rest(), ty);
        }
        true
    }

    /// Reads the value that [`begin_untyped_scalar`](Self::begin_untyped_scalar) has begun.
    #[inline]
    pub(in crate::codec) fn untyped_scalar(&mut self) -> Result<Token<'de>, Fault> {
        match self.reader.rest() {
            [tag::TEXT, ..] => self.token(Meaning::Any),
            _ => Token::read(&mut self.reader),
        }
    }

    /// Returns the rest of the input for the fast paths. It is empty for JSON, and for an element of a byte string.
    #[inline]
    fn plain(&self) -> &'de [u8] {
        if self.json.is_some() || self.byte.is_some() { &[] } else { self.reader.rest() }
    }

    /// Reads a short text, if that comes next and has no fault. Most tokens are such.
    #[cfg_attr(not(debug_assertions), inline(always))]
    pub(in crate::codec) fn short_text(&mut self) -> Option<&'de str> {
        let [tag::TEXT, length @ ..0x80, rest @ ..] = self.plain() else { return None };
        let (text, rest) = rest.split_at_checked(usize::from(*length))?;
        let text = str::from_utf8(text).ok()?;
        if !self.budget.try_charge(text.len()) {
            return None;
        }
        self.reader = Reader::new(rest);
        Some(text)
    }

    /// Acts like [`short_text`](Self::short_text), for a type that asks for a name. Notes if that is the key of a map.
    #[inline]
    pub(in crate::codec) fn short_identifier(&mut self) -> Option<&'de str> {
        if self.name_at != self.reader.left() {
            self.is_flattened = true;
        }
        self.short_text()
    }

    /// Reads a number with this tag, if that comes next and has no fault.
    #[cfg_attr(not(debug_assertions), inline(always))]
    pub(in crate::codec) fn number(&mut self, tag: u8) -> Option<Token<'de>> {
        let mut after = Reader::new(self.plain());
        if after.rest().first() != Some(&tag) {
            return None;
        }
        let number = Token::read_in_place(&mut after).ok()?;
        self.reader = after;
        Some(number)
    }

    /// Does what [`Source::element`] does, for a type that has asked what comes next. Returns `false` at the end.
    #[cfg_attr(not(debug_assertions), inline(always))]
    pub(in crate::codec) fn untyped_element(&mut self, parts: &mut Parts<'de>, ty: Type) -> Result<bool, Fault> {
        if parts.form == Form::Bytes {
            return self.element(parts, ty).map(|entered| entered.is_some());
        }
        let has_part = self.begin_entry(parts);
        if has_part { self.charge(ty).map(|()| true) } else { Ok(false) }
    }

    /// Reads a key that is a number or a bool. It may be text, as in JSON.
    fn numeric_key(&mut self) -> Result<Token<'de>, Fault> {
        Ok(match Token::read(&mut self.reader)? {
            Token::Text(text) => integer(text)
                .or_else(|| text.parse().map(Token::F64).ok())
                .or_else(|| text.parse().map(Token::Bool).ok())
                .unwrap_or(Token::Text(text)),
            token => token,
        })
    }

    /// Returns `true` if an option has content, which comes next.
    fn is_some(&mut self) -> Result<bool, Fault> {
        let is_some = match self.reader.rest() {
            _ if self.byte.is_some() => return Ok(true),
            [tag::NONE | tag::UNIT, ..] => false,
            [tag::SOME, ..] if self.json.is_none() => true,
            _ => return Ok(true),
        };
        self.reader.byte().map(|_| is_some)
    }

    /// Passes over a value that is not needed.
    fn skip(&mut self) -> Result<(), Fault> {
        if self.byte.take().is_some() {
            return Ok(());
        }
        self.note_untyped(self.reader.left());
        skip_value(&mut self.reader)
    }

    /// Passes over the last fields of a tuple, which this program does not have.
    #[cold]
    fn skip_to_end(&mut self) -> Result<(), Fault> {
        while !take_end(&mut self.reader) {
            self.skip()?;
        }
        Ok(())
    }

    /// Returns the shape at a node of the writer's schema. Returns `Unit` if there is no such schema or node.
    fn shape(&self, at: u32) -> &'de Shape {
        self.written.map_or(&Shape::Unit, |written| written.shape(at))
    }

    /// Returns how the part at a node of the writer's schema differs from this program's type.
    fn finding(&self, at: u32) -> Finding {
        self.written.map_or(Finding::Nothing, |written| written.finding(at))
    }

    /// Returns the writer's node for what the type asks for. Newtypes and options take no tokens of their own.
    fn unwrapped(&self, mut at: u32, want: Want) -> u32 {
        for _ in 0..WRAPPERS_MAX {
            match self.shape(at) {
                _ if want == Want::TupleStruct && self.finding(at) == Finding::Alone => break,
                Shape::Option(inner) if want == Want::Option => return *inner,
                Shape::Newtype(_, inner) if want == Want::Newtype => return *inner,
                Shape::Option(inner) if want != Want::Newtype => at = *inner,
                Shape::Newtype(_, inner) => at = *inner,
                _ => break,
            }
        }
        at
    }

    /// Does what [`Source::open`] does, for a value that is written as its type asks. Does nothing for any other.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn try_open(&mut self, parts: &mut Parts<'de>) -> Option<Token<'de>> {
        if !self.is_direct || self.byte.is_some() {
            return None;
        }
        let all = self.reader.rest();
        let (first, rest) = all.split_first()?;
        let is_any = matches!(parts.want, Want::Any);
        let (token, form, rest) = match (parts.want, *first) {
            (Want::Any, _) if self.untyped >= self.untyped_max => return None,
            (Want::Struct | Want::StructVariant | Want::Map | Want::Any, tag::MAP) => (Token::Map, Form::Usual, rest),
            (Want::List | Want::Tuple | Want::Any, tag::LIST | tag::TUPLE) => (Token::List, Form::List, rest),
            (Want::Option, tag::FALSE..) => {
                self.entered = parts.ty.name;
                (Token::Some, Form::Inner, all)
            }
            _ => return None,
        };
        parts.inner.outer = self.budget.try_enter(parts.ty.size)?;
        parts.form = form;
        self.reader = Reader::new(rest);
        if is_any {
            if self.untyped == 0 {
                self.note_any(all, parts.ty.name);
            }
            self.untyped = self.untyped.wrapping_add(1);
        }
        Some(token)
    }

    /// Does what [`Source::open`] does, without its fast path. Reads the start of a value, and notes in `parts` the
    /// form in which its parts are written.
    #[inline(never)]
    fn open_any_form(&mut self, at: u32, parts: &mut Parts<'de>) -> Result<Token<'de>, Fault> {
        let want = parts.want;
        let all = self.reader.rest();
        let at = if matches!(want, Want::Any) { NOWHERE } else { self.unwrapped(at, want) };
        parts.at = at;
        let token = match want {
            Want::Option => return if self.is_some()? { self.open_inner(at, parts) } else { Ok(Token::None) },
            // serde_json's `RawValue` is written as a struct, and asks for it by this name.
            Want::Newtype if parts.name == RAW_VALUE => {
                if let Some(json) = &mut self.json {
                    let tokens = json.raw_value(&mut self.reader)?;
                    self.after_raw = Some(std::mem::replace(&mut self.reader, tokens));
                }
                self.token(Meaning::Any)?
            }
            Want::Newtype => return self.open_inner(at, parts),
            Want::Enum => return self.open_enum(parts),
            Want::TupleStruct if self.finding(at) == Finding::Alone => {
                return self.open_as(Token::List, Form::Alone, parts);
            }
            Want::Bytes => self.token(Meaning::Bytes)?,
            Want::List => self.token(Meaning::List)?,
            _ => self.token(Meaning::Any)?,
        };
        if matches!(want, Want::Any) && self.untyped == 0 {
            self.note_any(all, parts.ty.name);
        }
        let opened = match (want, token) {
            (Want::Bytes, Token::Bytes(bytes) | Token::ByteList(bytes)) => return Ok(Token::Bytes(bytes)),
            (Want::Bytes, Token::Text(text)) => return Ok(Token::Bytes(text.as_bytes())),
            (Want::List, Token::Bytes(bytes)) | (_, Token::ByteList(bytes)) => {
                parts.bytes = bytes;
                self.open_as(Token::List, Form::Bytes, parts)?
            }
            (Want::Any, Token::Some) => self.open_inner(NOWHERE, parts)?,
            (Want::Map, Token::List) if self.json.is_some() => self.open_as(Token::Map, Form::Pairs, parts)?,
            (_, Token::List | Token::Tuple) => self.open_as(Token::List, Form::List, parts)?,
            (Want::Newtype, Token::Map) => self.open_as(Token::Map, Form::Raw, parts)?,
            (_, Token::Map) => self.open_as(Token::Map, Form::Usual, parts)?,
            (Want::Newtype, Token::Some) => return Err(unexpected(Ok(token), &"a map")),
            _ => return Ok(token),
        };
        if matches!(want, Want::Any) {
            if self.untyped >= self.untyped_max {
                return Err(Fault::TooDeep);
            }
            self.untyped = self.untyped.saturating_add(1);
        }
        Ok(opened)
    }

    /// Begins a tuple of which the type has only the first field.
    #[cold]
    fn enter_first(&mut self, at: u32) -> Result<Entered, Fault> {
        match self.token(Meaning::Any)? {
            Token::Tuple => Ok(Entered { first_of: at, ..Entered::at(self.shape(at).part(0)) }),
            token => Err(unexpected(Ok(token), &"a tuple")),
        }
    }

    /// Begins a value whose only part comes next.
    fn open_inner(&mut self, at: u32, parts: &mut Parts<'de>) -> Result<Token<'de>, Fault> {
        let outer = self.budget.enter(parts.ty.size)?;
        parts.inner = Entered { outer, ..self.enter(at, parts.ty)? };
        parts.form = Form::Inner;
        Ok(Token::Some)
    }

    /// Begins a value with parts, which the type reads as a `List` or as a `Map`.
    fn open_as(&mut self, kind: Token<'de>, form: Form, parts: &mut Parts<'de>) -> Result<Token<'de>, Fault> {
        parts.inner.outer = self.budget.enter(parts.ty.size)?;
        parts.form = form;
        Ok(kind)
    }

    /// Begins an enum. It is a map from the variant's name to its content, or the name alone.
    fn open_enum(&mut self, parts: &mut Parts<'de>) -> Result<Token<'de>, Fault> {
        if let Some(byte) = self.byte.take() {
            return Err(unexpected(Ok(Token::U8(byte)), &"a variant"));
        }
        parts.position = self.reader.left();
        let has_content = self.reader.rest().first() == Some(&tag::MAP) && self.reader.byte().is_ok();
        parts.key = self.reader;
        self.open_as(Token::Map, if has_content { Form::Usual } else { Form::NameAlone }, parts)
    }

    /// Begins the next part. Returns `false` if there is none.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn begin_part(&mut self, parts: &mut Parts<'de>) -> Result<bool, Fault> {
        let has_pairs = parts.form == Form::Pairs;
        let no_pair = || Fault::custom("expected a key and a value in an array");
        if has_pairs && !parts.is_over {
            parts.is_in_value = false;
            if parts.position > 0 && !take_end(&mut self.reader) {
                return Err(no_pair());
            }
        }
        let has_part = self.begin_entry(parts);
        if has_pairs && has_part {
            if Token::read(&mut self.reader)? != Token::List {
                return Err(no_pair());
            }
            parts.key = self.reader;
            self.key_at = self.reader.left();
        }
        Ok(has_part)
    }

    /// Acts like [`begin_part`](Self::begin_part), for a value that is not written as pairs.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn begin_entry(&mut self, parts: &mut Parts<'de>) -> bool {
        if parts.is_over || take_end(&mut self.reader) {
            parts.is_in_value = false;
            parts.is_over = true;
            return false;
        }
        self.note_entry(parts);
        true
    }

    /// Notes that a part begins here.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn note_entry(&mut self, parts: &mut Parts<'de>) {
        parts.is_in_value = false;
        parts.position = parts.position.wrapping_add(1);
        if parts.form != Form::List {
            parts.key = self.reader;
            self.key_at = self.reader.left();
        }
    }

    /// Charges the memory of an element, a key or a value of a map, before it is read.
    #[inline]
    pub(in crate::codec) fn charge(&mut self, ty: Type) -> Result<(), Fault> {
        self.budget.charge(ty.size)?;
        self.budget.begin_element(ty.size);
        Ok(())
    }

    /// Does what [`Source::field`] does, without its fast path.
    ///
    /// A field that a derived type does not know is passed over, as in the compact encoding of another version. So
    /// `deny_unknown_fields` does not make an upgrade depend on the encoding.
    #[inline(never)]
    fn any_field(&mut self, parts: &mut Parts<'de>) -> Result<Option<Name<'de>>, Fault> {
        while self.begin_part(parts)? {
            match self.member(parts) {
                None if parts.is_derived() => {
                    Token::read(&mut self.reader)?;
                    if parts.value == NOWHERE {
                        self.note_unchecked(self.reader.left());
                    }
                    self.skip()?;
                }
                name => return Ok(Some(name.unwrap_or(Name::Next))),
            }
        }
        Ok(None)
    }

    /// Returns the name of the field or variant that comes next, and notes the place of its value. Returns `None` if the
    /// type has none of the names that the writer has for it.
    fn member(&mut self, parts: &mut Parts<'de>) -> Option<Name<'de>> {
        let mut after = self.reader;
        parts.value = NOWHERE;
        self.name_at = after.left();
        if self.json.is_some() {
            return Some(Name::Next);
        }
        let own = own_name(after.rest(), parts);
        let name = match own {
            Some(name) => name,
            None => match Token::read(&mut after) {
                Ok(Token::Text(name)) => name,
                _ => return Some(Name::Next),
            },
        };
        let member = self.shape(parts.at).members().iter().find(|member| member.has_name(name));
        parts.value = member.map_or(NOWHERE, Member::node);
        if let Some(name) = own {
            return Some(Name::Own(name));
        } else if parts.members.contains(&name) {
            return Some(Name::Next);
        }
        // The type does not know this name, but the writer's schema may have an alias of it that the type knows.
        let member = member.or_else(|| self.written?.member_of(parts.name, name))?;
        let known = member.name_among(|name| parts.members.contains(&name))?;
        self.reader = after;
        Some(Name::Text(known))
    }

    /// Takes what is left of a value that is closed, or notes where its fault is.
    #[inline(never)]
    fn close_any_form(&mut self, parts: &Parts<'de>, is_read: bool) -> Result<(), Fault> {
        let ended = match parts.form {
            Form::Inner => self.leave(parts.inner, is_read),
            _ if !is_read => {
                self.path.note(parts, self.reader.left(), self.json.is_some());
                Ok(())
            }
            Form::Bytes if !parts.bytes.is_empty() => Err(Fault::Unread(parts.bytes.len())),
            Form::Alone if parts.position == 0 => Err(Fault::Unread(1)),
            // The reader may have left the input: see `content`.
            Form::NameAlone if self.json.is_some() => {
                self.reader = parts.key;
                self.skip()
            }
            Form::Bytes | Form::Alone | Form::NameAlone => Ok(()),
            _ => self.end(parts),
        };
        if parts.form == Form::Raw {
            self.reader = self.after_raw.take().unwrap_or(self.reader);
        }
        ended
    }

    /// Ends a list or a map. Fails if the visitor has left something unread.
    fn end(&mut self, parts: &Parts<'de>) -> Result<(), Fault> {
        if parts.is_over || take_end(&mut self.reader) {
            return Ok(());
        } else if parts.is_tuple() && self.finding(parts.at) == Finding::Longer {
            return self.skip_to_end();
        } else if self.json.is_some() {
            return Err(Fault::custom("the array or object has too many elements"));
        }
        Token::read(&mut self.reader)?;
        Err(Fault::custom("more elements are written than the type's `Deserialize` reads"))
    }
}

/// Returns the type's own name that is at the front of `input`, which then needs no check that it is UTF-8.
///
/// Fields are mostly written in their order, so the search begins after the previous one.
#[cfg_attr(not(debug_assertions), inline(always))]
fn own_name(input: &[u8], parts: &mut Parts<'_>) -> Option<&'static str> {
    let [tag::TEXT, length @ ..0x80, rest @ ..] = input else { return None };
    let text = rest.get(..usize::from(*length))?;
    let mut position = parts.next_member;
    loop {
        let name = parts.members.get(position)?;
        position = position.wrapping_add(1);
        if short::is_equal(name.as_bytes(), text) {
            parts.next_member = position;
            return Some(name);
        }
    }
}

impl<'de> Source<'de> for NamedReader<'de> {
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn enter(&mut self, at: u32, ty: Type) -> Result<Entered, Fault> {
        self.entered = ty.name;
        if self.finding(at) == Finding::First { self.enter_first(at) } else { Ok(Entered::at(at)) }
    }

    fn leave(&mut self, entered: Entered, is_read: bool) -> Result<(), Fault> {
        if is_read && entered.first_of != NOWHERE { self.skip_to_end() } else { Ok(()) }
    }

    fn as_named(&mut self) -> Option<&mut Self> {
        Some(self)
    }

    fn scalar(&mut self, _: u32, want: Want) -> Result<Token<'de>, Fault> {
        if let (Want::Simple(_), [tag::FALSE..=tag::F64, ..]) = (want, self.plain()) {
            return Token::read(&mut self.reader);
        }
        let meaning = match want {
            Want::Ignored => {
                self.note_unchecked(self.reader.left());
                return self.skip().map(|()| Token::Unit);
            }
            Want::Identifier => match self.short_identifier() {
                Some(text) => return Ok(Token::Text(text)),
                None => Meaning::Text,
            },
            Want::Simple(Shape::Unit) => Meaning::Unit,
            Want::Simple(Shape::Bool) => Meaning::Bool,
            Want::Simple(Shape::F32) => Meaning::F32,
            Want::Simple(Shape::F64) => Meaning::F64,
            Want::Simple(Shape::Char | Shape::String) => Meaning::Text,
            _ => Meaning::Integer,
        };
        self.token(meaning)
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn open(&mut self, at: u32, parts: &mut Parts<'de>) -> Result<Token<'de>, Fault> {
        match self.try_open(parts) {
            Some(token) => Ok(token),
            None => self.open_any_form(at, parts),
        }
    }

    #[inline]
    fn close(&mut self, parts: &mut Parts<'de>, is_read: bool) -> Result<(), Fault> {
        self.budget.leave(parts.inner.outer);
        if matches!(parts.want, Want::Any) {
            self.untyped = self.untyped.saturating_sub(1);
        }
        match parts.form {
            Form::Usual | Form::List if is_read && (parts.is_over || take_end(&mut self.reader)) => Ok(()),
            Form::Inner | Form::NameAlone if is_read && self.is_direct => Ok(()),
            _ => self.close_any_form(parts, is_read),
        }
    }

    fn element(&mut self, parts: &mut Parts<'de>, ty: Type) -> Result<Option<Entered>, Fault> {
        let form = parts.form;
        let at = match form {
            // A text must not become a list of other numbers.
            Form::Bytes if self.json.is_some() && ty.size != 1 => {
                return Err(Fault::custom("expected an array, found a text"));
            }
            Form::Bytes => {
                let Some(byte) = parts.bytes.split_off_first() else { return Ok(None) };
                self.byte = Some(*byte);
                NOWHERE
            }
            Form::Alone if parts.position > 0 => return Ok(None),
            Form::Alone => {
                parts.position = 1;
                parts.at
            }
            _ if !self.begin_part(parts)? => return Ok(None),
            _ => match self.shape(parts.at) {
                Shape::List(element) => *element,
                Shape::Map(key, value) => {
                    parts.value = *value;
                    *key
                }
                tuple @ Shape::Tuple(_) => tuple.part(parts.position.saturating_sub(1)),
                _ => NOWHERE,
            },
        };
        self.charge(ty)?;
        self.enter(at, ty).map(Some)
    }

    fn field(&mut self, parts: &mut Parts<'de>) -> Result<Option<Name<'de>>, Fault> {
        if self.is_direct && !parts.is_over {
            if let Some(name) = own_name(self.reader.rest(), parts) {
                self.note_entry(parts);
                self.name_at = self.reader.left();
                return Ok(Some(Name::Own(name)));
            } else if take_end(&mut self.reader) {
                parts.is_in_value = false;
                parts.is_over = true;
                return Ok(None);
            }
        }
        self.any_field(parts)
    }

    fn variant(&mut self, parts: &mut Parts<'de>) -> Result<Name<'de>, Fault> {
        // `open_enum` has stored there how many bytes were left where the enum began.
        let left = std::mem::take(&mut parts.position);
        if self.is_direct
            && let Some(name) = own_name(self.reader.rest(), parts)
        {
            self.name_at = self.reader.left();
            return Ok(Name::Own(name));
        }
        Ok(self.member(parts).unwrap_or_else(|| {
            self.note_untyped(left);
            Name::Next
        }))
    }

    fn pass_name(&mut self, name: &str) {
        // A tag and a length of one byte stand before it.
        if let Some(rest) = self.reader.rest().get(name.len().wrapping_add(2)..) {
            self.reader = Reader::new(rest);
        }
    }

    fn value(&mut self, parts: &mut Parts<'de>, ty: Type) -> Result<Entered, Fault> {
        parts.is_in_value = true;
        if matches!(parts.want, Want::Enum) {
            self.content(parts)?;
        } else if parts.members.is_empty() {
            // The fields of a struct are part of it.
            self.charge(ty)?;
        }
        self.enter(parts.value, ty)
    }

    fn try_element(&mut self, parts: &mut Parts<'de>, ty: Type) -> bool {
        let is_usual = self.is_direct && matches!(parts.form, Form::Usual | Form::List);
        let is_over = parts.is_over || matches!(self.reader.rest(), [tag::END, ..]);
        if !is_usual || is_over || !self.budget.try_charge(ty.size) {
            return false;
        }
        self.budget.begin_element(ty.size);
        self.note_entry(parts);
        self.entered = ty.name;
        true
    }

    fn try_value(&mut self, parts: &mut Parts<'de>, ty: Type) -> bool {
        if !self.is_direct || parts.form != Form::Usual {
            return false;
        }
        if parts.members.is_empty() && !matches!(parts.want, Want::Enum) {
            if !self.budget.try_charge(ty.size) {
                return false;
            }
            self.budget.begin_element(ty.size);
        }
        parts.is_in_value = true;
        self.entered = ty.name;
        true
    }

    fn content(&mut self, parts: &mut Parts<'de>) -> Result<u32, Fault> {
        match (parts.form, &self.json) {
            // In JSON, a name alone stands for the content `null`.
            (Form::NameAlone, Some(_)) => self.reader = Reader::new(&[tag::UNIT]),
            (Form::NameAlone, None) => return Err(Fault::custom("the variant has no content")),
            _ => {}
        }
        Ok(parts.value)
    }

    /// A variant that stands for all unknown ones has no content, whatever the peer sends.
    fn no_content(&mut self, parts: &mut Parts<'de>) -> Result<(), Fault> {
        match (parts.form, &self.json) {
            (Form::NameAlone, _) => Ok(()),
            (_, None) => self.skip(),
            (_, Some(_)) => match self.token(Meaning::Unit)? {
                Token::Unit | Token::None => Ok(()),
                token => Err(unexpected(Ok(token), &"unit")),
            },
        }
    }

    fn follows(&mut self, at: u32, _: Type) -> Result<Following, Fault> {
        match (self.token(Meaning::Unit)?, self.written, self.shape(self.unwrapped(at, Want::Any))) {
            (Token::Unit | Token::None, Some(written), Shape::Follows(part)) => {
                Ok(Following::Written(written.encode_part(*part)))
            }
            (Token::Unit | Token::None, ..) => Ok(Following::Nothing),
            (token, ..) => Err(unexpected(Ok(token), &"nothing")),
        }
    }

    fn is_readable(&self) -> bool {
        if let Some(json) = &self.json {
            json.was_asked.set(true);
        }
        self.dialect != Dialect::Binary
    }
}
