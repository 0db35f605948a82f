//! Reads serde types from the encoding with names, within limits.

use bytes::{Buf, Bytes};
use serde::de::Error as _;

use super::{
    json_input::{JsonInput, Kept, Meaning, RAW_VALUE, integer},
    token::{Dialect, MARK, Token, tag, take_end},
};
use crate::codec::{
    CodecError, DecodeContext, Member, Schema, Shape,
    erased::Slot,
    place::unexpected,
    postcard::{Budget, Fault, Reader},
    schema::Finding,
    source::{Entered, Following, Form, NOWHERE, Name, Parts, Source, Type, Want},
};

/// The number of fields that an error names, the innermost ones.
const PATH_MAX: usize = 8;
/// The length up to which an error repeats a key, in characters.
const KEY_LENGTH_MAX: usize = 64;
/// The number of options and newtypes around a value that are followed in a peer's schema, which may have a cycle.
const WRAPPERS_MAX: usize = 64;

/// Takes one value from the front of `input`, where its mark is, or a gateway's JSON. If that fails, `input` is unchanged.
pub(in crate::codec) fn deserialize(
    slot: &mut dyn Slot,
    input: &mut Bytes,
    context: &DecodeContext,
    log: Option<&mut Log>,
) -> Result<(), CodecError> {
    let (kept, size) = (Kept::default(), slot.ty().size);
    let mut source = NamedReader::new(input, context, size, &kept)?;
    source.log = log;
    let _scope = context.of_named_value().enter();
    while let Err(fault) = slot.fill(&mut source) {
        if let Some(log) = &mut source.log {
            log.lacks_field = matches!(fault, Fault::MissingField(_));
        }
        source.begin_again(&fault, context, size)?;
    }
    source.budget.settle();
    let consumed = input.len().saturating_sub(source.reader.left());
    input.advance(consumed);
    Ok(())
}

/// How a type has read the parts of a value. Each is given by the number of bytes left where it begins, in falling order.
#[derive(Default)]
pub(in crate::codec) struct Log {
    /// The parts that it has passed over, or has read without saying as what.
    pub(super) untyped: Vec<usize>,
    /// The lists of bytes for which it would have taken a byte string.
    pub(super) byte_strings: Vec<usize>,
    /// `true` if it has failed because a field is not written.
    pub(in crate::codec) lacks_field: bool,
}

struct NamedReader<'de> {
    reader: Reader<'de>,
    budget: Budget<'de>,
    dialect: Dialect,
    /// The writer's types, if it has another version of them. Places are their nodes.
    written: Option<&'de Schema>,
    /// The open values whose type asks what comes next, and their limit. serde buffers most of them, and then walks the
    /// buffer on a stack that is not measured.
    untyped: u32,
    untyped_max: u32,
    /// The number of bytes that were left where the latest key of a map began.
    key_at: usize,
    /// The next value, if that is an element of a byte string.
    byte: Option<u8>,
    /// Where to go on after a `RawValue`, if its tokens are not part of the input.
    after_raw: Option<Reader<'de>>,
    /// The fields that the latest fault was in, the innermost first, and the number of bytes left there.
    path: (Vec<String>, usize),
    json: Option<JsonInput<'de>>,
    log: Option<&'de mut Log>,
}

impl<'de> NamedReader<'de> {
    fn new(input: &'de [u8], context: &'de DecodeContext, size: usize, kept: &'de Kept) -> Result<Self, CodecError> {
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
        Ok(Self::at(Reader::new(rest), dialect, context, size, None))
    }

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
            written: context.written().filter(|_| json.is_none()),
            untyped: 0,
            untyped_max: (context.limits().depth_max / 8).max(256),
            key_at: usize::MAX,
            byte: None,
            after_raw: None,
            path: (Vec::new(), 0),
            json,
            log: None,
        }
    }

    /// Returns the error for a fault, unless the value can be read in another way.
    ///
    /// A gateway's clients may also send a type's binary form, such as a UUID in base64.
    fn begin_again(&mut self, fault: &Fault, context: &'de DecodeContext, size: usize) -> Result<(), CodecError> {
        let path = if self.path.1 == self.reader.left() { &self.path.0[..] } else { &[] };
        let Some(mut json) = self.json.take() else { return Err(refusal(fault, path)) };
        let error = json.refusal.take().unwrap_or_else(|| json.describe(fault, path));
        if self.dialect == Dialect::Binary || !json.was_asked.get() {
            return Err(error);
        }
        json.refusal = Some(error);
        *self = Self::at(json.start, Dialect::Binary, context, size, Some(json));
        Ok(())
    }

    /// Notes in which part of a value a fault was found.
    #[cold]
    fn note_fault(&mut self, parts: &Parts<'de>) {
        let is_json = self.json.is_some();
        let is_in_key = match parts.want {
            Want::Enum => parts.form != Form::NameAlone || !is_json,
            _ => parts.is_in_value,
        };
        let step = if is_in_key {
            let key = Token::read(&mut { parts.key }).ok().and_then(|key| key.as_key());
            let key = key.map(|key| key.chars().take(KEY_LENGTH_MAX).collect::<String>());
            key.map(|key| if parts.name.is_empty() || is_json { key } else { format!("{}.{key}", parts.name) })
        } else if is_json && parts.form == Form::List && !parts.is_over {
            parts.position.checked_sub(1).map(|index| index.to_string())
        } else {
            return;
        };
        let (path, left) = &mut self.path;
        // A type may have ignored an earlier fault.
        if std::mem::replace(left, self.reader.left()) != self.reader.left() {
            path.clear();
        }
        if path.len() < PATH_MAX || is_json {
            path.extend(step);
        }
    }

    fn note_untyped(&mut self, left: usize) {
        if let Some(log) = self.log.as_mut().filter(|_| self.untyped == 0) {
            log.untyped.push(left);
        }
    }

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
        let mut open = 0_usize;
        loop {
            if open > 0 && take_end(&mut self.reader) {
                open = open.saturating_sub(1);
            } else {
                match Token::read(&mut self.reader)? {
                    Token::List | Token::Tuple | Token::Map => open = open.saturating_add(1),
                    Token::Some => continue,
                    _ => {}
                }
            }
            if open == 0 {
                return Ok(());
            }
        }
    }

    /// Passes over the last fields of a tuple, which this program does not have.
    fn skip_to_end(&mut self) -> Result<(), Fault> {
        while !take_end(&mut self.reader) {
            self.skip()?;
        }
        Ok(())
    }

    fn shape(&self, at: u32) -> &'de Shape {
        self.written.map_or(&Shape::Unit, |written| written.shape(at))
    }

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

    /// Begins a value whose only part comes next.
    fn open_inner(&mut self, at: u32, parts: &mut Parts<'de>) -> Result<Token<'de>, Fault> {
        let outer = self.budget.enter(parts.ty.size)?;
        (parts.form, parts.inner) = (Form::Inner, Entered { outer, ..self.enter(at, parts.ty)? });
        Ok(Token::Some)
    }

    /// Begins a value with parts, which the type reads as a `List` or as a `Map`.
    fn open_as(&mut self, kind: Token<'de>, form: Form, parts: &mut Parts<'de>) -> Result<Token<'de>, Fault> {
        (parts.form, parts.inner.outer) = (form, self.budget.enter(parts.ty.size)?);
        Ok(kind)
    }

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
    fn begin_part(&mut self, parts: &mut Parts<'de>) -> Result<bool, Fault> {
        let (has_pairs, no_pair) =
            (parts.form == Form::Pairs, || Fault::custom("expected a key and a value in an array"));
        parts.is_in_value = false;
        if has_pairs && parts.position > 0 && !parts.is_over && !take_end(&mut self.reader) {
            return Err(no_pair());
        }
        parts.is_over = parts.is_over || take_end(&mut self.reader);
        if parts.is_over {
            return Ok(false);
        }
        if has_pairs && Token::read(&mut self.reader)? != Token::List {
            return Err(no_pair());
        }
        parts.position = parts.position.saturating_add(1);
        if parts.form != Form::List {
            (parts.key, self.key_at) = (self.reader, self.reader.left());
        }
        Ok(true)
    }

    fn charge(&mut self, ty: Type) -> Result<(), Fault> {
        self.budget.charge(ty.size)?;
        self.budget.begin_element(ty.size);
        Ok(())
    }

    /// Returns the name of the field or variant that comes next, and notes the place of its value. Returns `None` if the
    /// type has none of the names that the writer has for it.
    fn member(&mut self, parts: &mut Parts<'de>) -> Option<Name<'de>> {
        let mut after = self.reader;
        parts.value = NOWHERE;
        let Some(Ok(Token::Text(name))) = self.json.is_none().then(|| Token::read(&mut after)) else {
            return Some(Name::Next);
        };
        let member = self.shape(parts.at).members().iter().find(|member| member.has_name(name));
        parts.value = member.map_or(NOWHERE, Member::node);
        if parts.members.get(parts.position.wrapping_sub(1)) == Some(&name) || parts.members.contains(&name) {
            return Some(Name::Next);
        }
        let member = member.or_else(|| self.written?.member_of(parts.name, name))?;
        let known = member.name_among(|name| parts.members.contains(&name))?;
        self.reader = after;
        Some(Name::Text(known))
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

fn refusal(fault: &Fault, path: &[String]) -> CodecError {
    let why = match fault {
        Fault::MissingField(field) => format!("the field `{field}` is not written, and has no default"),
        fault => fault.to_string(),
    };
    CodecError::new(if path.is_empty() { why } else { format!("in `{}`: {why}", path.join("` in `")) })
}

impl<'de> Source<'de> for NamedReader<'de> {
    fn enter(&mut self, at: u32, _: Type) -> Result<Entered, Fault> {
        if self.finding(at) != Finding::First {
            return Ok(Entered::at(at));
        }
        match self.token(Meaning::Any)? {
            Token::Tuple => Ok(Entered { first_of: at, ..Entered::at(self.shape(at).part(0)) }),
            token => Err(unexpected(Ok(token), &"a tuple")),
        }
    }

    fn leave(&mut self, entered: Entered, is_read: bool) -> Result<(), Fault> {
        if is_read && entered.first_of != NOWHERE { self.skip_to_end() } else { Ok(()) }
    }

    fn scalar(&mut self, _: u32, want: Want) -> Result<Token<'de>, Fault> {
        self.token(match want {
            Want::Ignored => return self.skip().map(|()| Token::Unit),
            Want::Simple(Shape::Unit) => Meaning::Unit,
            Want::Simple(Shape::Bool) => Meaning::Bool,
            Want::Simple(Shape::F32) => Meaning::F32,
            Want::Simple(Shape::F64) => Meaning::F64,
            Want::Simple(Shape::Char | Shape::String) | Want::Identifier => Meaning::Text,
            _ => Meaning::Integer,
        })
    }

    fn open(&mut self, at: u32, parts: &mut Parts<'de>) -> Result<Token<'de>, Fault> {
        let (want, left) = (parts.want, self.reader.left());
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
        match (want, token, &mut self.log) {
            (Want::Bytes | Want::List, Token::ByteList(_), Some(log)) => log.byte_strings.push(left),
            (Want::Any, ..) => self.note_untyped(left),
            _ => {}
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

    fn close(&mut self, parts: &mut Parts<'de>, is_read: bool) -> Result<(), Fault> {
        self.budget.leave(parts.inner.outer);
        if matches!(parts.want, Want::Any) {
            self.untyped = self.untyped.saturating_sub(1);
        }
        let ended = match parts.form {
            Form::Inner => self.leave(parts.inner, is_read),
            _ if !is_read => {
                self.note_fault(parts);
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

    /// A field that a derived type does not know is passed over, as in the compact encoding of another version. So
    /// `deny_unknown_fields` does not make an upgrade depend on the encoding.
    fn field(&mut self, parts: &mut Parts<'de>) -> Result<Option<Name<'de>>, Fault> {
        while self.begin_part(parts)? {
            match self.member(parts) {
                None if parts.is_derived() => Token::read(&mut self.reader).and_then(|_| self.skip())?,
                name => return Ok(Some(name.unwrap_or(Name::Next))),
            }
        }
        Ok(None)
    }

    fn variant(&mut self, parts: &mut Parts<'de>) -> Result<Name<'de>, Fault> {
        let left = std::mem::take(&mut parts.position);
        Ok(self.member(parts).unwrap_or_else(|| {
            self.note_untyped(left);
            Name::Next
        }))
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
