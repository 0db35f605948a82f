//! Reads serde types from the encoding with names, within limits.

use bytes::{Buf, Bytes};
use serde::de::{
    self, DeserializeOwned, DeserializeSeed, EnumAccess, Error as _, MapAccess, SeqAccess, Unexpected, VariantAccess,
    Visitor,
};

use super::{
    json_input::{ByteList, JsonInput, Kept, RAW_VALUE, Want, integer},
    token::{Dialect, MARK, Token, tag, take_end},
};
use crate::codec::{
    CodecError, DecodeContext, Schema,
    postcard::{Budget, Fault, Outer, Reader},
};

/// The number of fields that an error names, the innermost ones.
const PATH_MAX: usize = 8;
/// The length up to which an error repeats a key, in characters.
const KEY_LENGTH_MAX: usize = 64;

/// Takes one value from the front of `input`, where its mark is, or a gateway's JSON. If that fails, `input` is unchanged.
#[inline(never)]
pub(in crate::codec) fn deserialize<T: DeserializeOwned>(
    input: &mut Bytes,
    context: &DecodeContext,
) -> Result<T, CodecError> {
    let kept = Kept::default();
    let mut deserializer = NamedReader::new(input, context, size_of::<T>(), &kept)?;
    let value = loop {
        match context.of_named_value().scope(|| T::deserialize(&mut deserializer)) {
            Ok(value) => break value,
            Err(fault) => deserializer.begin_again(&fault, context, size_of::<T>())?,
        }
    };
    deserializer.budget.settle();
    let consumed = input.len().saturating_sub(deserializer.reader.left());
    input.advance(consumed);
    Ok(value)
}

struct NamedReader<'de> {
    reader: Reader<'de>,
    budget: Budget<'de>,
    dialect: Dialect,
    /// The writer's types, if it has another version of them.
    written: Option<&'de Schema>,
    /// How much deeper values may nest whose type asks what comes next. serde buffers most of them, and then walks the
    /// buffer on a stack that is not measured.
    untyped_left: u32,
    /// The number of bytes that were left where the latest key of a map began.
    key_at: usize,
    /// The fields that the latest fault was in, the innermost first, and the number of bytes left there.
    path: (Vec<String>, usize),
    json: Option<JsonInput<'de>>,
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
            written: context.written(),
            untyped_left: (context.limits().depth_max / 8).max(256),
            key_at: usize::MAX,
            path: (Vec::new(), 0),
            json,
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

    /// Notes that a fault was found in the value of `key`, which is a member of the type `of`.
    #[cold]
    fn note_fault(&mut self, of: &str, mut key: Reader<'de>) {
        let key = Token::read(&mut key).ok().and_then(|key| key.as_key());
        let key = key.map(|key| key.chars().take(KEY_LENGTH_MAX).collect::<String>());
        self.note_step(key.map(|key| if of.is_empty() || self.json.is_some() { key } else { format!("{of}.{key}") }));
    }

    fn note_step(&mut self, step: Option<String>) {
        let (path, left) = &mut self.path;
        // A type may have ignored an earlier fault.
        if std::mem::replace(left, self.reader.left()) != self.reader.left() {
            path.clear();
        }
        if path.len() < PATH_MAX || self.json.is_some() {
            path.extend(step);
        }
    }

    fn token(&mut self, want: Want) -> Result<Token<'de>, Fault> {
        let is_key = self.key_at == self.reader.left();
        let token = match &mut self.json {
            Some(json) => json.token(&mut self.reader, want, is_key)?,
            None if is_key && matches!(want, Want::Bool | Want::Integer | Want::F32 | Want::F64) => {
                self.numeric_key()?
            }
            None => Token::read(&mut self.reader)?,
        };
        match token {
            Token::Text(text) => self.budget.charge(text.len())?,
            Token::Bytes(bytes) => self.budget.charge(bytes.len())?,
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
        let before = self.reader;
        match Token::read(&mut self.reader)? {
            Token::None | Token::Unit => return Ok(false),
            Token::Some if self.json.is_none() => {}
            _ => self.reader = before,
        }
        Ok(true)
    }

    /// Passes over a value that is not needed.
    fn skip(&mut self) -> Result<(), Fault> {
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

    /// Ends a list or a map. Fails if the visitor has left something unread.
    fn close(&mut self, outer: Outer, is_over: bool) -> Result<(), Fault> {
        self.budget.leave(outer);
        if is_over || take_end(&mut self.reader) {
            return Ok(());
        }
        if self.json.is_some() {
            return Err(Fault::custom("the array or object has too many elements"));
        }
        Token::read(&mut self.reader)?;
        Err(Fault::custom("more elements are written than the type's `Deserialize` reads"))
    }

    /// Ends an enum whose variant has its name at `name`.
    fn close_variant(&mut self, outer: Outer, name: Reader<'de>, has_content: bool) -> Result<(), Fault> {
        if !has_content && self.json.is_some() {
            // The reader may have left the input: see `NamedVariant::content`.
            self.reader = name;
            self.skip()?;
        }
        self.close(outer, !has_content)
    }

    /// Goes to the tokens of a `RawValue`. Returns where to go on afterwards, if they are not part of the input.
    fn begin_raw_value(&mut self) -> Result<Option<Reader<'de>>, Fault> {
        let Some(json) = &mut self.json else { return Ok(None) };
        let tokens = json.raw_value(&mut self.reader)?;
        Ok(Some(std::mem::replace(&mut self.reader, tokens)))
    }

    fn list<V: Visitor<'de>>(&mut self, visitor: V) -> Result<V::Value, Fault> {
        let outer = self.budget.enter(size_of::<V::Value>())?;
        let mut parts = NamedParts::new(self, "", &[]);
        let value = match visitor.visit_seq(&mut parts) {
            Ok(value) => value,
            Err(fault) => return Err(parts.in_element(fault)),
        };
        let is_over = parts.is_over;
        self.close(outer, is_over).map(|()| value)
    }

    fn map<V: Visitor<'de>>(
        &mut self,
        (of, fields): (&'static str, FieldNames),
        has_pairs: bool,
        visitor: V,
    ) -> Result<V::Value, Fault> {
        let outer = self.budget.enter(size_of::<V::Value>())?;
        let mut parts = NamedParts::new(self, of, fields);
        parts.has_pairs = has_pairs;
        let value = visitor.visit_map(&mut parts)?;
        let is_over = parts.is_over;
        self.close(outer, is_over).map(|()| value)
    }

    fn some<V: Visitor<'de>>(&mut self, visitor: V) -> Result<V::Value, Fault> {
        let outer = self.budget.enter(size_of::<V::Value>())?;
        let value = visitor.visit_some(&mut *self)?;
        self.budget.leave(outer);
        Ok(value)
    }
}

type FieldNames = &'static [&'static str];

fn refusal(fault: &Fault, path: &[String]) -> CodecError {
    let why = match fault {
        Fault::MissingField(field) => format!("the field `{field}` is not written, and has no default"),
        fault => fault.to_string(),
    };
    CodecError::new(if path.is_empty() { why } else { format!("in `{}`: {why}", path.join("` in `")) })
}

/// Passes a value without parts to `visitor`.
fn scalar<'de, V: Visitor<'de>>(token: Token<'de>, visitor: V) -> Result<V::Value, Fault> {
    match token {
        Token::Unit => visitor.visit_unit(),
        Token::None => visitor.visit_none(),
        Token::Bool(value) => visitor.visit_bool(value),
        Token::U8(value) => visitor.visit_u8(value),
        Token::U16(value) => visitor.visit_u16(value),
        Token::U32(value) => visitor.visit_u32(value),
        Token::U64(value) => visitor.visit_u64(value),
        Token::U128(value) => visitor.visit_u128(value),
        Token::I8(value) => visitor.visit_i8(value),
        Token::I16(value) => visitor.visit_i16(value),
        Token::I32(value) => visitor.visit_i32(value),
        Token::I64(value) => visitor.visit_i64(value),
        Token::I128(value) => visitor.visit_i128(value),
        Token::F32(value) => visitor.visit_f32(value),
        Token::F64(value) => visitor.visit_f64(value),
        Token::Char(value) => visitor.visit_char(value),
        Token::Text(value) => visitor.visit_borrowed_str(value),
        Token::Bytes(value) => visitor.visit_borrowed_bytes(value),
        Token::Some | Token::List | Token::Tuple | Token::Map => Err(unexpected(token, &visitor)),
    }
}

#[cold]
fn unexpected(token: Token<'_>, expected: &dyn de::Expected) -> Fault {
    let found = match token {
        Token::Unit | Token::None => "no value",
        Token::Some => "an option",
        Token::Bool(_) => "a bool",
        Token::Char(_) | Token::Text(_) => "text",
        Token::Bytes(_) => "bytes",
        Token::List | Token::Tuple => "a list",
        Token::Map => "a map or a struct",
        _ => "a number",
    };
    Fault::invalid_type(Unexpected::Other(found), expected)
}

macro_rules! scalars {
    ($want:ident: $($deserialize:ident)*) => {$(
        fn $deserialize<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
            scalar(self.token(Want::$want)?, visitor)
        }
    )*};
}

impl<'de> de::Deserializer<'de> for &mut NamedReader<'de> {
    type Error = Fault;

    scalars!(Bool: deserialize_bool);
    scalars!(F32: deserialize_f32);
    scalars!(F64: deserialize_f64);
    scalars!(Integer: deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64 deserialize_u128);
    scalars!(Integer: deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64 deserialize_i128);
    scalars!(Text: deserialize_char deserialize_str deserialize_string);

    fn is_human_readable(&self) -> bool {
        if let Some(json) = &self.json {
            json.was_asked.set(true);
        }
        self.dialect != Dialect::Binary
    }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        let token = self.token(Want::Any)?;
        if !matches!(token, Token::Some | Token::List | Token::Tuple | Token::Map) {
            return scalar(token, visitor);
        }
        let left = self.untyped_left;
        self.untyped_left = left.checked_sub(1).ok_or(Fault::TooDeep)?;
        let value = match token {
            Token::Some => self.some(visitor),
            Token::Map => self.map(("", &[]), false, visitor),
            _ => self.list(visitor),
        };
        self.untyped_left = left;
        value
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        self.skip()?;
        visitor.visit_unit()
    }

    /// The keys of a flattened map come this way, too, so all kinds are passed on.
    fn deserialize_identifier<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        scalar(self.token(Want::Text)?, visitor)
    }

    fn deserialize_bytes<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        match self.token(Want::Bytes)? {
            Token::Bytes(bytes) => visitor.visit_borrowed_bytes(bytes),
            Token::Text(text) => visitor.visit_borrowed_bytes(text.as_bytes()),
            Token::List | Token::Tuple => self.list(visitor),
            token => Err(unexpected(token, &visitor)),
        }
    }

    fn deserialize_byte_buf<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        self.deserialize_bytes(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        if self.is_some()? { self.some(visitor) } else { visitor.visit_none() }
    }

    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        match self.token(Want::Unit)? {
            Token::Unit | Token::None => visitor.visit_unit(),
            token => Err(unexpected(token, &visitor)),
        }
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(self, _: &'static str, visitor: V) -> Result<V::Value, Fault> {
        self.deserialize_unit(visitor)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, name: &'static str, visitor: V) -> Result<V::Value, Fault> {
        // serde_json's `RawValue` is written as a struct, and asks for it by this name.
        if name == RAW_VALUE {
            let after = self.begin_raw_value()?;
            let value = self.deserialize_map(visitor);
            self.reader = after.unwrap_or(self.reader);
            return value;
        }
        let outer = self.budget.enter(size_of::<V::Value>())?;
        let value = visitor.visit_newtype_struct(&mut *self)?;
        self.budget.leave(outer);
        Ok(value)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        match self.token(Want::List)? {
            Token::List | Token::Tuple => self.list(visitor),
            Token::Bytes(bytes) => {
                let mut bytes = ByteList { bytes, was_text: self.json.is_some() };
                let value = visitor.visit_seq(&mut bytes)?;
                bytes.end().map(|()| value)
            }
            token => Err(unexpected(token, &visitor)),
        }
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value, Fault> {
        match self.token(Want::Any)? {
            Token::List | Token::Tuple => self.list(visitor),
            token => Err(unexpected(token, &visitor)),
        }
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: usize,
        visitor: V,
    ) -> Result<V::Value, Fault> {
        self.deserialize_tuple(0, visitor)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        match self.token(Want::Any)? {
            Token::Map => self.map(("", &[]), false, visitor),
            Token::List if self.json.is_some() => self.map(("", &[]), true, visitor),
            token => Err(unexpected(token, &visitor)),
        }
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        of: &'static str,
        fields: FieldNames,
        visitor: V,
    ) -> Result<V::Value, Fault> {
        match self.token(Want::Any)? {
            Token::Map => self.map((of, fields), false, visitor),
            Token::List | Token::Tuple => self.list(visitor),
            token => Err(unexpected(token, &visitor)),
        }
    }

    fn deserialize_enum<V: Visitor<'de>>(self, of: &'static str, _: FieldNames, visitor: V) -> Result<V::Value, Fault> {
        let outer = self.budget.enter(size_of::<V::Value>())?;
        let mut name = self.reader;
        let has_content = Token::read(&mut name)? == Token::Map;
        if has_content {
            self.reader = name;
        }
        let name = self.reader;
        let value = visitor.visit_enum(NamedVariant { deserializer: self, has_content });
        let is_noted = has_content || self.json.is_none();
        let value = value.inspect_err(|_| {
            if is_noted {
                self.note_fault(of, name);
            }
        })?;
        self.close_variant(outer, name, has_content).map(|()| value)
    }
}

/// The elements of a list, the entries of a map, or the fields of a struct.
struct NamedParts<'a, 'de> {
    deserializer: &'a mut NamedReader<'de>,
    of: &'static str,
    fields: FieldNames,
    /// Where the latest key begins.
    key: Reader<'de>,
    /// `true` if each entry is a list of a key and a value. In JSON, keys that are not text need that.
    has_pairs: bool,
    begun: usize,
    is_over: bool,
}

impl<'a, 'de> NamedParts<'a, 'de> {
    fn new(deserializer: &'a mut NamedReader<'de>, of: &'static str, fields: FieldNames) -> Self {
        Self { key: deserializer.reader, deserializer, of, fields, has_pairs: false, begun: 0, is_over: false }
    }

    /// Begins a part of this size. Returns `false` if there is none.
    fn begin(&mut self, size: usize) -> Result<bool, Fault> {
        let (reader, no_pair) =
            (&mut self.deserializer.reader, || Fault::custom("expected a key and a value in an array"));
        if self.has_pairs && self.begun > 0 && !self.is_over && !take_end(reader) {
            return Err(no_pair());
        }
        self.is_over = self.is_over || take_end(reader);
        if self.is_over {
            return Ok(false);
        }
        if self.has_pairs && Token::read(reader)? != Token::List {
            return Err(no_pair());
        }
        self.begun = self.begun.saturating_add(1);
        self.charge(size).map(|()| true)
    }

    /// Notes the index of the element in which a fault was found.
    #[cold]
    fn in_element(&mut self, fault: Fault) -> Fault {
        if self.deserializer.json.is_some() && !self.is_over {
            self.deserializer.note_step(self.begun.checked_sub(1).map(|index| index.to_string()));
        }
        fault
    }

    fn charge(&mut self, size: usize) -> Result<(), Fault> {
        // The fields of a struct are part of it.
        if self.fields.is_empty() {
            self.deserializer.budget.charge(size)?;
            self.deserializer.budget.begin_element(size);
        }
        Ok(())
    }

    /// Takes the key of a field that the writer has renamed, and returns the name that this program knows.
    fn renamed(&mut self) -> Option<&'static str> {
        let (written, mut after) = (self.deserializer.written?, self.deserializer.reader);
        let Ok(Token::Text(name)) = Token::read(&mut after) else { return None };
        if self.fields.is_empty() || self.fields.contains(&name) {
            return None;
        }
        let known = written.alias_among(name, self.fields)?;
        self.deserializer.reader = after;
        Some(known)
    }
}

impl<'de> SeqAccess<'de> for NamedParts<'_, 'de> {
    type Error = Fault;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Fault> {
        if self.begin(size_of::<S::Value>())? { seed.deserialize(&mut *self.deserializer).map(Some) } else { Ok(None) }
    }
}

impl<'de> MapAccess<'de> for NamedParts<'_, 'de> {
    type Error = Fault;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Fault> {
        if !self.begin(size_of::<S::Value>())? {
            return Ok(None);
        }
        (self.key, self.deserializer.key_at) = (self.deserializer.reader, self.deserializer.reader.left());
        match self.renamed() {
            Some(name) => seed.deserialize(de::value::StrDeserializer::new(name)).map(Some),
            None => seed.deserialize(&mut *self.deserializer).map(Some),
        }
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Fault> {
        self.charge(size_of::<S::Value>())?;
        seed.deserialize(&mut *self.deserializer).inspect_err(|_| self.deserializer.note_fault(self.of, self.key))
    }
}

/// An enum: the name of its variant, alone or as the key of its content.
struct NamedVariant<'a, 'de> {
    deserializer: &'a mut NamedReader<'de>,
    has_content: bool,
}

impl<'a, 'de> NamedVariant<'a, 'de> {
    fn content(self) -> Result<&'a mut NamedReader<'de>, Fault> {
        match (self.has_content, &self.deserializer.json) {
            (true, _) => {}
            // In JSON, a name alone stands for the content `null`.
            (false, Some(_)) => self.deserializer.reader = Reader::new(&[tag::UNIT]),
            (false, None) => return Err(Fault::custom("the variant has no content")),
        }
        Ok(self.deserializer)
    }
}

impl<'de> EnumAccess<'de> for NamedVariant<'_, 'de> {
    type Error = Fault;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self), Fault> {
        Ok((seed.deserialize(&mut *self.deserializer)?, self))
    }
}

impl<'de> VariantAccess<'de> for NamedVariant<'_, 'de> {
    type Error = Fault;

    /// A variant that stands for all unknown ones has no content, whatever the peer sends.
    fn unit_variant(self) -> Result<(), Fault> {
        match (self.has_content, &self.deserializer.json) {
            (false, _) => Ok(()),
            (true, None) => self.deserializer.skip(),
            (true, Some(_)) => de::Deserialize::deserialize(self.deserializer),
        }
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Fault> {
        seed.deserialize(self.content()?)
    }

    fn tuple_variant<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Fault> {
        de::Deserializer::deserialize_tuple(self.content()?, length, visitor)
    }

    fn struct_variant<V: Visitor<'de>>(self, fields: FieldNames, visitor: V) -> Result<V::Value, Fault> {
        de::Deserializer::deserialize_struct(self.content()?, "", fields, visitor)
    }
}
