//! The deserializer that passes the parts of a [`Source`] to a type's visitors.
//!
//! These functions are compiled for each type of each program, so they only forward. Each calls as few methods of a
//! visitor as it can, and uses `match` where `?` or `map` would be further functions for each type. Those that read
//! a field are not inlined, so that all structs with such a field share them.

#![allow(clippy::question_mark, clippy::redundant_pattern_matching, reason = "see above")]

use std::{any::type_name, hash::Hash, mem::discriminant};

use serde::de::{
    DeserializeSeed, Deserializer, EnumAccess, Error as _, Expected, MapAccess, SeqAccess, Unexpected, VariantAccess,
    Visitor,
    value::{StrDeserializer, U32Deserializer},
};

use super::{
    Shape,
    named::{Token, tag},
    postcard::Fault,
    schema::FOLLOWS,
    source::{Entered, Following, NOWHERE, Name, Parts, Source, Type, Want},
    untyped::Untyped,
};
use crate::assumptions::serde::IDENTIFIER_SIZE_MAX;

macro_rules! type_of {
    ($ty:ty) => {
        Type { name: type_name::<$ty>(), size: const { size_of::<$ty>() } }
    };
}

/// Calls the source's `close` or `leave`, and passes on whether `value` was read. Returns `value`, unless that call fails.
macro_rules! ended {
    ($source:expr, $end:ident($what:expr), $value:ident) => {
        match $source.$end($what, matches!($value, Ok(_))) {
            Ok(()) => $value,
            Err(fault) => Err(fault),
        }
    };
}

pub(super) use ended;
pub(super) use type_of;

/// Reads the value at one place.
pub(super) struct SourceDeserializer<'a, 'de> {
    pub(super) source: &'a mut dyn Source<'de>,
    pub(super) at: u32,
}

impl<'de> SourceDeserializer<'_, 'de> {
    fn list<V: Visitor<'de>>(self, want: Want, length: usize, visitor: V) -> Result<V::Value, Fault> {
        let source = self.source;
        let parts = &mut Parts::new(want, type_of!(V::Value));
        parts.length = length;
        let value = match source.open(self.at, parts) {
            Ok(Token::List) => visitor.visit_seq(Elements { source, parts }),
            other => return Err(unexpected(other, &visitor)),
        };
        ended!(source, close(parts), value)
    }

    /// Reads a struct or a struct variant, whose fields the source may give by name or by position.
    fn fields<V: Visitor<'de>>(
        self,
        want: Want,
        name: &'static str,
        members: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Fault> {
        let source = self.source;
        let parts = &mut Parts::new(want, type_of!(V::Value));
        parts.visitor = type_name::<V>();
        parts.name = name;
        parts.members = members;
        let value = match source.open(self.at, parts) {
            Ok(Token::Map) => visitor.visit_map(Fields { source, parts }),
            Ok(Token::List) => visitor.visit_seq(Elements { source, parts }),
            other => return Err(unexpected(other, &visitor)),
        };
        ended!(source, close(parts), value)
    }
}

macro_rules! scalars {
    ($($deserialize:ident $shape:ident)*) => {$(
        fn $deserialize<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
            scalar(self.source.scalar(self.at, Want::Simple(&Shape::$shape)), visitor)
        }
    )*};
}

/// A number with names mostly has the very type that is asked for, and then needs no interpretation.
macro_rules! numbers {
    ($($deserialize:ident $visit:ident $shape:ident)*) => {$(
        fn $deserialize<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
            if let Some(reader) = self.source.as_named()
                && let Some(Token::$shape(number)) = reader.number(tag::$shape)
            {
                return visitor.$visit(number);
            }
            scalar(self.source.scalar(self.at, Want::Simple(&Shape::$shape)), visitor)
        }
    )*};
}

impl<'de> Deserializer<'de> for SourceDeserializer<'_, 'de> {
    type Error = Fault;

    numbers!(deserialize_u8 visit_u8 U8 deserialize_u16 visit_u16 U16 deserialize_u32 visit_u32 U32);
    numbers!(deserialize_i8 visit_i8 I8 deserialize_i16 visit_i16 I16 deserialize_i32 visit_i32 I32);
    numbers!(deserialize_u64 visit_u64 U64 deserialize_i64 visit_i64 I64);
    numbers!(deserialize_f32 visit_f32 F32 deserialize_f64 visit_f64 F64);
    scalars!(deserialize_bool Bool deserialize_char Char deserialize_u128 U128 deserialize_i128 I128);

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        if let Some(reader) = self.source.as_named()
            && let Some(text) = reader.short_text()
        {
            return visitor.visit_borrowed_str(text);
        }
        scalar(self.source.scalar(self.at, Want::Simple(&Shape::String)), visitor)
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        self.deserialize_str(visitor)
    }

    fn is_human_readable(&self) -> bool {
        self.source.is_readable()
    }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        match self.source.as_named() {
            Some(reader) => Untyped(reader).deserialize_any(visitor),
            None => scalar(self.source.open(self.at, &mut Parts::new(Want::Any, type_of!(V::Value))), visitor),
        }
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        self.source.scalar(self.at, Want::Ignored)?;
        visitor.visit_unit()
    }

    /// The keys of a flattened map come this way, so all kinds are passed on.
    fn deserialize_identifier<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        if let Some(reader) = self.source.as_named()
            && let Some(text) = reader.short_identifier()
        {
            return visitor.visit_borrowed_str(text);
        }
        scalar(self.source.scalar(self.at, Want::Identifier), visitor)
    }

    fn deserialize_bytes<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        let source = self.source;
        let parts = &mut Parts::new(Want::Bytes, type_of!(V::Value));
        let value = match source.open(self.at, parts) {
            Ok(Token::Bytes(bytes)) => return visitor.visit_borrowed_bytes(bytes),
            Ok(Token::List) => visitor.visit_seq(Elements { source, parts }),
            other => return Err(unexpected(other, &visitor)),
        };
        ended!(source, close(parts), value)
    }

    fn deserialize_byte_buf<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        self.deserialize_bytes(visitor)
    }

    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        match self.source.scalar(self.at, Want::Simple(&Shape::Unit)) {
            Ok(Token::Unit | Token::None) => visitor.visit_unit(),
            other => Err(unexpected(other, &visitor)),
        }
    }

    /// A unit struct named `FOLLOWS` is the marker for values that follow the message. Its visitor gets their encoded
    /// schema, or a made-up value, or a unit if nothing is known of them.
    fn deserialize_unit_struct<V: Visitor<'de>>(self, name: &'static str, visitor: V) -> Result<V::Value, Fault> {
        if name != FOLLOWS {
            return self.deserialize_unit(visitor);
        }
        match self.source.follows(self.at, type_of!(V::Value))? {
            Following::Nothing => visitor.visit_unit(),
            Following::Written(schema) => visitor.visit_bytes(&schema),
            Following::MadeUp(entered) => {
                let value = visitor.visit_newtype_struct(SourceDeserializer { source: self.source, at: entered.at });
                ended!(self.source, leave(entered), value)
            }
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        let source = self.source;
        let parts = &mut Parts::new(Want::Option, type_of!(V::Value));
        let value = match source.open(self.at, parts) {
            Ok(Token::Some) => visitor.visit_some(SourceDeserializer { source, at: parts.inner.at }),
            Ok(_) => return visitor.visit_none(),
            Err(fault) => return Err(fault),
        };
        ended!(source, close(parts), value)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, name: &'static str, visitor: V) -> Result<V::Value, Fault> {
        let source = self.source;
        let parts = &mut Parts::new(Want::Newtype, type_of!(V::Value));
        parts.name = name;
        let value = match source.open(self.at, parts) {
            Ok(Token::Some) => visitor.visit_newtype_struct(SourceDeserializer { source, at: parts.inner.at }),
            Ok(Token::Map) => visitor.visit_map(Elements { source, parts }),
            other => return Err(unexpected(other, &visitor)),
        };
        ended!(source, close(parts), value)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        self.list(Want::List, 0, visitor)
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Fault> {
        self.list(Want::Tuple, length, visitor)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        length: usize,
        visitor: V,
    ) -> Result<V::Value, Fault> {
        self.list(Want::TupleStruct, length, visitor)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        let source = self.source;
        let parts = &mut Parts::new(Want::Map, type_of!(V::Value));
        let value = match source.open(self.at, parts) {
            Ok(Token::Map) => visitor.visit_map(Elements { source, parts }),
            other => return Err(unexpected(other, &visitor)),
        };
        ended!(source, close(parts), value)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        members: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Fault> {
        self.fields(Want::Struct, name, members, visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        members: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Fault> {
        let source = self.source;
        let parts = &mut Parts::new(Want::Enum, type_of!(V::Value));
        parts.name = name;
        parts.members = members;
        if let Err(fault) = source.open(self.at, parts) {
            return Err(fault);
        }
        let value = visitor.visit_enum(Fields { source, parts });
        ended!(source, close(parts), value)
    }
}

/// Passes a value without parts to `visitor`.
pub(super) fn scalar<'de, V: Visitor<'de>>(found: Result<Token<'de>, Fault>, visitor: V) -> Result<V::Value, Fault> {
    match found {
        Ok(Token::Unit) => visitor.visit_unit(),
        Ok(Token::None) => visitor.visit_none(),
        Ok(Token::Bool(value)) => visitor.visit_bool(value),
        Ok(Token::U8(value)) => visitor.visit_u8(value),
        Ok(Token::U16(value)) => visitor.visit_u16(value),
        Ok(Token::U32(value)) => visitor.visit_u32(value),
        Ok(Token::U64(value)) => visitor.visit_u64(value),
        Ok(Token::U128(value)) => visitor.visit_u128(value),
        Ok(Token::I8(value)) => visitor.visit_i8(value),
        Ok(Token::I16(value)) => visitor.visit_i16(value),
        Ok(Token::I32(value)) => visitor.visit_i32(value),
        Ok(Token::I64(value)) => visitor.visit_i64(value),
        Ok(Token::I128(value)) => visitor.visit_i128(value),
        Ok(Token::F32(value)) => visitor.visit_f32(value),
        Ok(Token::F64(value)) => visitor.visit_f64(value),
        Ok(Token::Char(value)) => visitor.visit_char(value),
        Ok(Token::Text(value)) => visitor.visit_borrowed_str(value),
        Ok(Token::Bytes(value)) => visitor.visit_borrowed_bytes(value),
        other => Err(unexpected(other, &visitor)),
    }
}

/// Returns the source's own fault, or one for a token that the type does not take.
#[cold]
pub(super) fn unexpected(found: Result<Token<'_>, Fault>, expected: &dyn Expected) -> Fault {
    let found = match found {
        Err(fault) => return fault,
        Ok(Token::Unit | Token::None) => "no value",
        Ok(Token::Some) => "an option",
        Ok(Token::Bool(_)) => "a bool",
        Ok(Token::Char(_) | Token::Text(_)) => "text",
        Ok(Token::Bytes(_)) => "bytes",
        Ok(Token::List | Token::Tuple | Token::ByteList(_)) => "a list",
        Ok(Token::Map) => "a map or a struct",
        Ok(_) => "a number",
    };
    Fault::invalid_type(Unexpected::Other(found), expected)
}

/// Reads a part that the source has entered.
fn read<'de, S: DeserializeSeed<'de>>(
    source: &mut dyn Source<'de>,
    entered: Result<Entered, Fault>,
    seed: S,
) -> Result<S::Value, Fault> {
    let entered = match entered {
        Ok(entered) => entered,
        Err(fault) => return Err(fault),
    };
    if entered.is_same
        && let Some(compact) = source.compact()
    {
        return seed.deserialize(compact);
    }
    let value = seed.deserialize(SourceDeserializer { source, at: entered.at });
    ended!(source, leave(entered), value)
}

/// The elements of a list or a tuple, or the entries of a map.
struct Elements<'a, 'de> {
    source: &'a mut dyn Source<'de>,
    parts: &'a mut Parts<'de>,
}

impl<'de> SeqAccess<'de> for Elements<'_, 'de> {
    type Error = Fault;

    #[inline(never)]
    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Fault> {
        // The elements of a byte string are taken directly, which saves a call of the source for each byte.
        let value = if const { size_of::<S::Value>() == 1 }
            && let [byte, rest @ ..] = self.parts.bytes
        {
            self.parts.bytes = rest;
            seed.deserialize(Byte(*byte))
        } else if self.source.try_element(self.parts, type_of!(S::Value)) {
            seed.deserialize(SourceDeserializer { source: self.source, at: NOWHERE })
        } else {
            match self.source.element(self.parts, type_of!(S::Value)) {
                Ok(Some(entered)) => read(self.source, Ok(entered), seed),
                Ok(None) => return Ok(None),
                Err(fault) => return Err(fault),
            }
        };
        match value {
            Ok(value) => Ok(Some(value)),
            Err(fault) => Err(fault),
        }
    }

    fn size_hint(&self) -> Option<usize> {
        self.parts.size_hint()
    }
}

impl<'de> MapAccess<'de> for Elements<'_, 'de> {
    type Error = Fault;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Fault> {
        self.next_element_seed(seed)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Fault> {
        if self.source.try_value(self.parts, type_of!(S::Value)) {
            return seed.deserialize(SourceDeserializer { source: self.source, at: NOWHERE });
        }
        let entered = self.source.value(self.parts, type_of!(S::Value));
        read(self.source, entered, seed)
    }
}

/// The fields of a struct, or the variant of an enum.
struct Fields<'a, 'de> {
    source: &'a mut dyn Source<'de>,
    parts: &'a mut Parts<'de>,
}

impl<'de> MapAccess<'de> for Fields<'_, 'de> {
    type Error = Fault;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Fault> {
        match self.source.field(self.parts) {
            Ok(Some(name)) => match seed.deserialize(Key { source: self.source, name }) {
                Ok(key) => Ok(Some(key)),
                Err(fault) => Err(fault),
            },
            Ok(None) => Ok(None),
            Err(fault) => Err(fault),
        }
    }

    #[inline(never)]
    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Fault> {
        if self.source.try_value(self.parts, type_of!(S::Value)) {
            return seed.deserialize(SourceDeserializer { source: self.source, at: NOWHERE });
        }
        let entered = self.source.value(self.parts, type_of!(S::Value));
        read(self.source, entered, seed)
    }
}

impl<'de> EnumAccess<'de> for Fields<'_, 'de> {
    type Error = Fault;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self), Fault> {
        let value = match self.source.variant(self.parts) {
            Ok(name) => seed.deserialize(Key { source: self.source, name }),
            Err(fault) => return Err(fault),
        };
        let value = match value {
            Ok(value) => value,
            Err(fault) => return Err(fault),
        };
        match self.source.identified(type_name::<S::Value>(), &|mut hasher| discriminant(&value).hash(&mut hasher)) {
            Ok(()) => Ok((value, self)),
            Err(fault) => Err(fault),
        }
    }
}

impl<'de> VariantAccess<'de> for Fields<'_, 'de> {
    type Error = Fault;

    fn unit_variant(self) -> Result<(), Fault> {
        self.source.no_content(self.parts)
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(mut self, seed: S) -> Result<S::Value, Fault> {
        self.next_value_seed(seed)
    }

    fn tuple_variant<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Fault> {
        match self.source.content(self.parts) {
            Ok(at) => SourceDeserializer { source: self.source, at }.list(Want::TupleStruct, length, visitor),
            Err(fault) => Err(fault),
        }
    }

    fn struct_variant<V: Visitor<'de>>(self, members: &'static [&'static str], visitor: V) -> Result<V::Value, Fault> {
        match self.source.content(self.parts) {
            Ok(at) => SourceDeserializer { source: self.source, at }.fields(Want::StructVariant, "", members, visitor),
            Err(fault) => Err(fault),
        }
    }
}

/// Reads the name of a field or a variant.
struct Key<'a, 'de> {
    source: &'a mut dyn Source<'de>,
    name: Name<'de>,
}

impl<'de> Key<'_, 'de> {
    /// Returns the name as `Text` or `U32`, if it is a name or a position.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn identifier(self) -> Result<Token<'de>, Fault> {
        match self.name {
            Name::Own(name) => {
                self.source.pass_name(name);
                Ok(Token::Text(name))
            }
            Name::Text(name) => Ok(Token::Text(name)),
            Name::Index(index) => Ok(Token::U32(index)),
            Name::Next => next_identifier(self.source),
        }
    }
}

#[inline(never)]
fn next_identifier<'de>(source: &mut dyn Source<'de>) -> Result<Token<'de>, Fault> {
    Ok(match source.scalar(NOWHERE, Want::Identifier)? {
        token @ Token::Text(_) => token,
        token @ Token::Bytes(bytes) => str::from_utf8(bytes).map_or(token, Token::Text),
        token => token.converted(&Shape::U32),
    })
}

macro_rules! keys {
    ($($deserialize:ident($($argument:ident: $ty:ty),*))*) => {$(
        fn $deserialize<V: Visitor<'de>>(self, $($argument: $ty,)* visitor: V) -> Result<V::Value, Fault> {
            keys!(self.$deserialize($($argument,)* visitor))
        }
    )*};
    ($key:ident.$deserialize:ident($($argument:ident),*)) => {
        match $key.name {
            Name::Text(name) => StrDeserializer::new(name).$deserialize($($argument),*),
            Name::Index(index) => U32Deserializer::new(index).$deserialize($($argument),*),
            Name::Next | Name::Own(_) => SourceDeserializer { source: $key.source, at: NOWHERE }.$deserialize($($argument),*),
        }
    };
}

impl<'de> Deserializer<'de> for Key<'_, 'de> {
    type Error = Fault;

    keys! {
        deserialize_any() deserialize_ignored_any() deserialize_bool() deserialize_f32() deserialize_f64()
        deserialize_u8() deserialize_u16() deserialize_u32() deserialize_u64() deserialize_u128()
        deserialize_i8() deserialize_i16() deserialize_i32() deserialize_i64() deserialize_i128()
        deserialize_char() deserialize_str() deserialize_string() deserialize_bytes() deserialize_byte_buf()
        deserialize_option() deserialize_unit() deserialize_seq() deserialize_map()
        deserialize_unit_struct(name: &'static str)
        deserialize_newtype_struct(name: &'static str)
        deserialize_tuple(length: usize)
        deserialize_tuple_struct(name: &'static str, length: usize)
        deserialize_struct(name: &'static str, members: &'static [&'static str])
        deserialize_enum(name: &'static str, members: &'static [&'static str])
    }

    fn is_human_readable(&self) -> bool {
        !matches!(self.name, Name::Next | Name::Own(_)) || self.source.is_readable()
    }

    fn deserialize_identifier<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        // A derived identifier is an enum without contents, so its size gives it away. Calling only the two methods
        // that its visitor needs keeps the others from being compiled for each type.
        if const { size_of::<V::Value>() > IDENTIFIER_SIZE_MAX } {
            return keys!(self.deserialize_identifier(visitor));
        }
        match self.identifier() {
            Ok(Token::Text(name)) => visitor.visit_str(name),
            Ok(Token::U32(index)) => visitor.visit_u32(index),
            other => Err(unexpected(other, &visitor)),
        }
    }
}

/// An element of a list that is written as a byte string.
struct Byte(u8);

impl<'de> Deserializer<'de> for Byte {
    type Error = Fault;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        visitor.visit_u8(self.0)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: &'static str, visitor: V) -> Result<V::Value, Fault> {
        visitor.visit_newtype_struct(self)
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf option unit unit_struct seq
        tuple tuple_struct map struct enum identifier ignored_any
    }
}
