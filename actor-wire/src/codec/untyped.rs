//! The deserializer for a type that asks what comes next, such as a `serde_json::Value` or a tagged enum.
//!
//! Only the encoding with names has such values. Few visitors read them, so these use its reader directly, and not as a
//! `dyn Source`. A part that says what it expects goes on with a [`SourceDeserializer`].

#![allow(clippy::question_mark, clippy::redundant_pattern_matching, reason = "as in `source_deserializer.rs`")]

use std::any::type_name;

use serde::de::{DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};

use super::{
    named::{NamedReader, Token, tag},
    postcard::Fault,
    source::{NOWHERE, Parts, Source, Type, Want},
    source_deserializer::{SourceDeserializer, ended, scalar, type_of},
};

/// Reads a value of which no structure is known.
pub(super) struct Untyped<'a, 'de>(pub(super) &'a mut NamedReader<'de>);

impl<'de> Untyped<'_, 'de> {
    /// Reads any value. It is a function of its own, so that a text or a number needs no room for parts.
    #[inline(never)]
    fn whole<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        let reader = self.0;
        let parts = &mut Parts::new(Want::Any, type_of!(V::Value));
        let value = match reader.open(NOWHERE, parts) {
            Ok(Token::Some) => visitor.visit_some(Untyped(reader)),
            Ok(Token::List) => visitor.visit_seq(UntypedParts { reader, parts }),
            Ok(Token::Map) => visitor.visit_map(UntypedParts { reader, parts }),
            other => return scalar(other, visitor),
        };
        ended!(reader, close(parts), value)
    }

    /// Reads a bool, a number or a text.
    ///
    /// A build without optimization may still inline these readers, and gives each of their variables a place of its own. They
    /// take about 16 KiB, which must not be part of each level of a nested value.
    #[inline]
    fn scalar<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        if let Some(text) = self.0.short_text() {
            visitor.visit_borrowed_str(text)
        } else if let Some(Token::U64(number)) = self.0.number(tag::U64) {
            visitor.visit_u64(number)
        } else if let Some(Token::U32(number)) = self.0.number(tag::U32) {
            visitor.visit_u32(number)
        } else {
            scalar(self.0.untyped_scalar(), visitor)
        }
    }
}

/// Implements the methods in which a type says what it expects, by passing them to a `SourceDeserializer`.
macro_rules! typed {
    ($($deserialize:ident($($argument:ident: $ty:ty),*))*) => {$(
        fn $deserialize<V: Visitor<'de>>(self, $($argument: $ty,)* visitor: V) -> Result<V::Value, Fault> {
            SourceDeserializer { source: self.0, at: NOWHERE }.$deserialize($($argument,)* visitor)
        }
    )*};
}

impl<'de> Deserializer<'de> for Untyped<'_, 'de> {
    type Error = Fault;

    typed! {
        deserialize_ignored_any() deserialize_bool() deserialize_f32() deserialize_f64()
        deserialize_u8() deserialize_u16() deserialize_u32() deserialize_u64() deserialize_u128()
        deserialize_i8() deserialize_i16() deserialize_i32() deserialize_i64() deserialize_i128()
        deserialize_char() deserialize_bytes() deserialize_byte_buf()
        deserialize_option() deserialize_unit() deserialize_seq() deserialize_map()
        deserialize_unit_struct(name: &'static str)
        deserialize_newtype_struct(name: &'static str)
        deserialize_tuple(length: usize)
        deserialize_tuple_struct(name: &'static str, length: usize)
        deserialize_struct(name: &'static str, members: &'static [&'static str])
        deserialize_enum(name: &'static str, members: &'static [&'static str])
    }

    fn is_human_readable(&self) -> bool {
        self.0.is_readable()
    }

    #[inline]
    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        if self.0.begin_untyped_scalar(type_name::<V::Value>()) { self.scalar(visitor) } else { self.whole(visitor) }
    }

    #[inline]
    fn deserialize_identifier<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        match self.0.short_identifier() {
            Some(text) => visitor.visit_borrowed_str(text),
            None => scalar(self.0.scalar(NOWHERE, Want::Identifier), visitor),
        }
    }

    #[inline]
    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        match self.0.short_text() {
            Some(text) => visitor.visit_borrowed_str(text),
            None => SourceDeserializer { source: self.0, at: NOWHERE }.deserialize_str(visitor),
        }
    }

    #[inline]
    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        self.deserialize_str(visitor)
    }
}

/// The elements of a list, or the entries of a map.
struct UntypedParts<'a, 'de> {
    reader: &'a mut NamedReader<'de>,
    parts: &'a mut Parts<'de>,
}

impl<'de> SeqAccess<'de> for UntypedParts<'_, 'de> {
    type Error = Fault;

    #[inline]
    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Fault> {
        match self.reader.untyped_element(self.parts, type_of!(S::Value)) {
            Ok(true) => match seed.deserialize(Untyped(self.reader)) {
                Ok(value) => Ok(Some(value)),
                Err(fault) => Err(fault),
            },
            Ok(false) => Ok(None),
            Err(fault) => Err(fault),
        }
    }

    fn size_hint(&self) -> Option<usize> {
        self.parts.size_hint()
    }
}

impl<'de> MapAccess<'de> for UntypedParts<'_, 'de> {
    type Error = Fault;

    #[inline]
    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Fault> {
        self.next_element_seed(seed)
    }

    #[inline]
    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Fault> {
        self.parts.is_in_value = true;
        match self.reader.charge(type_of!(S::Value)) {
            Ok(()) => seed.deserialize(Untyped(self.reader)),
            Err(fault) => Err(fault),
        }
    }
}
