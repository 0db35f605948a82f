//! Reads serde types from the postcard wire format, within limits.

#![allow(clippy::question_mark, reason = "`?` would be functions for each type")]

use bytes::{Buf, Bytes};
use serde::de::{
    self, Deserialize, DeserializeOwned, DeserializeSeed, EnumAccess, IntoDeserializer, MapAccess, SeqAccess,
    VariantAccess, Visitor,
};

use super::{DecodeLimits, budget::Budget, fault::Fault, is_marked, reader::Reader};
use crate::codec::{CodecError, DecodeContext, DecodeMemory, erased::Slot};

/// Takes one value from the front of `input`. If that fails, `input` is unchanged.
#[inline]
pub(in crate::codec) fn deserialize<T: DeserializeOwned>(
    input: &mut Bytes,
    limits: &DecodeLimits,
    memory: Option<&dyn DecodeMemory>,
) -> Result<T, CodecError> {
    let mut deserializer = Deserializer::new(input, limits, memory, const { size_of::<T>() });
    match T::deserialize(&mut deserializer) {
        Ok(value) => {
            let left = deserializer.finish();
            keep_last(input, left);
            Ok(value)
        }
        Err(fault) => Err(deserializer.refusal(&fault, input)),
    }
}

/// Takes one value like [`deserialize`], in a scope of `context`.
pub(in crate::codec) fn deserialize_into(
    slot: &mut dyn Slot,
    input: &mut Bytes,
    context: &DecodeContext,
) -> Result<(), CodecError> {
    let _scope = context.enter();
    let size = slot.ty().size;
    fill(slot, size, input, context)
}

/// Takes one value of `size` bytes like [`deserialize`], in the current scope.
#[inline]
pub(super) fn fill(
    slot: &mut dyn Slot,
    size: usize,
    input: &mut Bytes,
    context: &DecodeContext,
) -> Result<(), CodecError> {
    let mut deserializer = Deserializer::new(input, context.limits(), context.memory(), size);
    slot.read_compact(&mut deserializer).map_err(|fault| deserializer.refusal(&fault, input))?;
    let left = deserializer.finish();
    keep_last(input, left);
    Ok(())
}

/// Advances `input` past what was read, so that only its last `length` bytes remain.
#[inline]
pub(in crate::codec) fn keep_last(input: &mut Bytes, length: usize) {
    input.advance(input.len().saturating_sub(length));
}

/// Takes `count` values from the front of `input`, and appends them to `values`. Stops at the first one that fails, and
/// before one with names if it `stops_at_mark`.
#[inline]
pub(super) fn deserialize_many<T: DeserializeOwned>(
    input: &mut Bytes,
    count: usize,
    limits: &DecodeLimits,
    memory: Option<&dyn DecodeMemory>,
    values: &mut Vec<T>,
    stops_at_mark: bool,
) -> Result<(), CodecError> {
    let mut reader = Reader::new(input);
    let mut left = reader.left();
    let mut result = Ok(());
    for _ in 0..count {
        if stops_at_mark && is_marked(reader.rest()) {
            break;
        }
        match read(&mut reader, limits, memory) {
            Ok(value) => values.push(value),
            Err(fault) => {
                result = Err(refusal(&fault, left.saturating_sub(reader.left())));
                break;
            }
        }
        left = reader.left();
    }
    input.advance(input.len().saturating_sub(left));
    result
}

/// Reads one value, with a budget of its own.
#[cfg_attr(not(debug_assertions), inline(always))]
pub(super) fn read<'de, T: DeserializeOwned>(
    reader: &mut Reader<'de>,
    limits: &DecodeLimits,
    memory: Option<&'de dyn DecodeMemory>,
) -> Result<T, Fault> {
    let budget = Budget::new(limits, memory, reader.left(), size_of::<T>());
    let mut deserializer = Deserializer { reader: *reader, budget };
    let value = T::deserialize(&mut deserializer);
    *reader = deserializer.reader;
    if value.is_ok() {
        deserializer.budget.settle();
    }
    value
}

/// Creates the error for a fault that was found before the byte at `offset`.
#[cold]
pub(super) fn refusal(fault: &Fault, offset: usize) -> CodecError {
    CodecError::of_fault(fault, format_args!("at byte {offset}: {fault}"))
}

/// Reads one value. Every level of nesting passes through `nested!`, so that recursion is bounded.
pub(in crate::codec) struct Deserializer<'de> {
    pub(in crate::codec) reader: Reader<'de>,
    pub(in crate::codec) budget: Budget<'de>,
}

impl<'de> Deserializer<'de> {
    /// Creates the deserializer for a value of `size` bytes.
    #[inline]
    pub(in crate::codec) fn new(
        input: &'de [u8],
        limits: &DecodeLimits,
        memory: Option<&'de dyn DecodeMemory>,
        size: usize,
    ) -> Self {
        Self { reader: Reader::new(input), budget: Budget::new(limits, memory, input.len(), size) }
    }

    /// Ends a value that was read. Returns the number of bytes left.
    #[inline]
    pub(in crate::codec) fn finish(&self) -> usize {
        self.budget.settle();
        self.reader.left()
    }

    /// Creates the error for a fault that was just found in `input`.
    #[inline]
    pub(in crate::codec) fn refusal(&self, fault: &Fault, input: &[u8]) -> CodecError {
        refusal(fault, input.len().saturating_sub(self.reader.left()))
    }

    #[inline]
    pub(in crate::codec) fn string(&mut self) -> Result<&'de str, Fault> {
        let string = self.reader.string()?;
        self.budget.charge(string.len())?;
        Ok(string)
    }

    #[inline]
    pub(in crate::codec) fn byte_string(&mut self) -> Result<&'de [u8], Fault> {
        let bytes = self.reader.byte_string()?;
        self.budget.charge(bytes.len())?;
        Ok(bytes)
    }
}

/// Reads a value that contains others, one level deeper. A function with a closure would be compiled for each type.
macro_rules! nested {
    ($input:ident, $visitor:ty, $visit:expr) => {{
        let outer = match $input.budget.enter(const { size_of::<$visitor>() }) {
            Ok(outer) => outer,
            Err(fault) => return Err(fault),
        };
        let value = $visit;
        $input.budget.leave(outer);
        value
    }};
}

/// Passes the elements of a list or the entries of a map to a visitor.
macro_rules! elements {
    ($input:ident, $visitor:ident.$visit:ident) => {
        match ElementAccess::new(&mut *$input) {
            Ok(mut elements) => match $visitor.$visit(&mut elements) {
                // Their bytes would be read as something else.
                Ok(_) if elements.left != 0 => Err(Fault::Unread(elements.left)),
                value => value,
            },
            Err(fault) => Err(fault),
        }
    };
}

/// Values without parts. Each row has the method, the visitor's method, and how the value is read.
macro_rules! scalars {
    ($($deserialize:ident $visit:ident |$input:ident| $read:expr;)*) => {$(
        #[inline]
        fn $deserialize<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
            let $input = self;
            visitor.$visit($read)
        }
    )*};
}

/// Signed integers are varints in zigzag order: 0, -1, 1, -2, ...
macro_rules! signed {
    ($varint:expr) => {{
        let zigzag = $varint;
        (zigzag >> 1).cast_signed() ^ (zigzag & 1).cast_signed().wrapping_neg()
    }};
}

impl<'de> de::Deserializer<'de> for &mut Deserializer<'de> {
    type Error = Fault;

    #[inline]
    fn is_human_readable(&self) -> bool {
        false
    }

    scalars! {
        deserialize_bool visit_bool |input| input.reader.flag(Fault::Bool)?;
        deserialize_u8 visit_u8 |input| input.reader.byte()?;
        deserialize_u16 visit_u16 |input| input.reader.varint_u16()?;
        deserialize_u32 visit_u32 |input| input.reader.varint_u32()?;
        deserialize_u64 visit_u64 |input| input.reader.varint_u64()?;
        deserialize_u128 visit_u128 |input| input.reader.varint_u128()?;
        deserialize_i8 visit_i8 |input| input.reader.byte()?.cast_signed();
        deserialize_i16 visit_i16 |input| signed!(input.reader.varint_u16()?);
        deserialize_i32 visit_i32 |input| signed!(input.reader.varint_u32()?);
        deserialize_i64 visit_i64 |input| signed!(input.reader.varint_u64()?);
        deserialize_i128 visit_i128 |input| signed!(input.reader.varint_u128()?);
        deserialize_f32 visit_f32 |input| f32::from_le_bytes(input.reader.array()?);
        deserialize_f64 visit_f64 |input| f64::from_le_bytes(input.reader.array()?);
        deserialize_char visit_char |input| input.reader.character()?;
        deserialize_str visit_borrowed_str |input| input.string()?;
        deserialize_string visit_borrowed_str |input| input.string()?;
        deserialize_bytes visit_borrowed_bytes |input| input.byte_string()?;
        deserialize_byte_buf visit_borrowed_bytes |input| input.byte_string()?;
    }

    #[inline]
    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        nested!(
            self,
            V::Value,
            match self.reader.flag(Fault::Option) {
                Ok(true) => visitor.visit_some(&mut *self),
                Ok(false) => visitor.visit_none(),
                Err(fault) => Err(fault),
            }
        )
    }

    #[inline]
    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        visitor.visit_unit()
    }

    #[inline]
    fn deserialize_unit_struct<V: Visitor<'de>>(self, _name: &'static str, visitor: V) -> Result<V::Value, Fault> {
        visitor.visit_unit()
    }

    #[inline]
    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _name: &'static str, visitor: V) -> Result<V::Value, Fault> {
        nested!(self, V::Value, visitor.visit_newtype_struct(&mut *self))
    }

    #[inline]
    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        nested!(self, V::Value, elements!(self, visitor.visit_seq))
    }

    #[inline]
    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        nested!(self, V::Value, elements!(self, visitor.visit_map))
    }

    #[inline]
    fn deserialize_tuple<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Fault> {
        nested!(self, V::Value, visitor.visit_seq(FieldAccess { deserializer: &mut *self, left: length }))
    }

    #[inline]
    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        length: usize,
        visitor: V,
    ) -> Result<V::Value, Fault> {
        self.deserialize_tuple(length, visitor)
    }

    #[inline]
    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Fault> {
        nested!(self, V::Value, visitor.visit_seq(FieldAccess { deserializer: &mut *self, left: fields.len() }))
    }

    #[inline]
    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _name: &'static str,
        _variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Fault> {
        nested!(self, V::Value, visitor.visit_enum(EnumValue { deserializer: &mut *self }))
    }

    /// Fails, because fields have no names in this format. The variants of enums are read by [`EnumValue`].
    #[cold]
    fn deserialize_identifier<V: Visitor<'de>>(self, _visitor: V) -> Result<V::Value, Fault> {
        Err(Fault::NotSelfDescribing)
    }

    #[cold]
    fn deserialize_any<V: Visitor<'de>>(self, _visitor: V) -> Result<V::Value, Fault> {
        Err(Fault::NotSelfDescribing)
    }

    #[cold]
    fn deserialize_ignored_any<V: Visitor<'de>>(self, _visitor: V) -> Result<V::Value, Fault> {
        Err(Fault::NotSelfDescribing)
    }
}

/// The fields of a struct or tuple: as many as its type has, one after another.
pub(super) struct FieldAccess<'a, 'de> {
    pub(super) deserializer: &'a mut Deserializer<'de>,
    pub(super) left: usize,
}

impl<'de> SeqAccess<'de> for FieldAccess<'_, 'de> {
    type Error = Fault;

    #[inline]
    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Fault> {
        let Some(left) = self.left.checked_sub(1) else {
            return Ok(None);
        };
        self.left = left;
        seed.deserialize(&mut *self.deserializer).map(Some)
    }

    /// Derived visitors call this one. Without the detour through a seed, it is one function for each type.
    #[inline]
    fn next_element<T: Deserialize<'de>>(&mut self) -> Result<Option<T>, Fault> {
        if self.left == 0 {
            return Ok(None);
        }
        self.left = self.left.wrapping_sub(1);
        match T::deserialize(&mut *self.deserializer) {
            Ok(value) => Ok(Some(value)),
            Err(fault) => Err(fault),
        }
    }

    #[inline]
    fn size_hint(&self) -> Option<usize> {
        Some(self.left.min(self.deserializer.budget.preallocated_max()))
    }
}

/// The elements of a list or the entries of a map, whose number was announced.
pub(super) struct ElementAccess<'a, 'de> {
    deserializer: &'a mut Deserializer<'de>,
    left: usize,
    /// Bytes that are already charged for each remaining element or key, and for each remaining value of a map.
    paid: usize,
    value_paid: usize,
    /// Set if more elements are announced than bytes are left, which is valid only for elements that take no bytes.
    /// Holds the number of elements announced and of bytes left.
    beyond: Option<(usize, usize)>,
}

impl<'a, 'de> ElementAccess<'a, 'de> {
    #[inline]
    pub(super) fn new(deserializer: &'a mut Deserializer<'de>) -> Result<Self, Fault> {
        let count = deserializer.reader.count()?;
        let bytes_left = deserializer.reader.left();
        let beyond = (count > bytes_left).then_some((count, bytes_left));
        Ok(Self { deserializer, left: count, paid: 0, value_paid: 0, beyond })
    }

    /// Reads one element or key, or one value of a map.
    #[inline]
    fn read<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Fault> {
        self.deserializer.budget.begin_element(size_of::<S::Value>());
        let Some((announced, left)) = self.beyond else {
            return seed.deserialize(&mut *self.deserializer);
        };
        let before = self.deserializer.reader.left();
        let value = seed.deserialize(&mut *self.deserializer)?;
        // More elements are announced than bytes are left. One that takes a byte proves that number wrong.
        if self.deserializer.reader.left() == before {
            self.deserializer.budget.count_empty().map(|()| value)
        } else {
            Err(Fault::Length { announced: announced as u64, left })
        }
    }

    /// Reads the next element or key. The first one shows how large elements are, so all remaining ones are charged
    /// then.
    ///
    /// Each element counts as at least one byte, because 2^64 elements would take time even if they take no memory.
    #[inline]
    fn next<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Fault> {
        let Some(left) = self.left.checked_sub(1) else {
            return Ok(None);
        };
        let size = size_of::<S::Value>().max(1);
        if let Some(unpaid @ 1..) = size.checked_sub(self.paid) {
            self.deserializer.budget.charge_elements(self.left, unpaid)?;
            self.paid = size;
        }
        self.left = left;
        self.read(seed).map(Some)
    }

    /// Returns the size hint, by which a collection preallocates. A peer chooses the count, so the budget limits it.
    #[inline]
    fn preallocated(&self) -> usize {
        if self.beyond.is_some() { 0 } else { self.left.min(self.deserializer.budget.preallocated_max()) }
    }
}

impl<'de> SeqAccess<'de> for ElementAccess<'_, 'de> {
    type Error = Fault;

    #[inline]
    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Fault> {
        self.next(seed)
    }

    #[inline]
    fn size_hint(&self) -> Option<usize> {
        Some(self.preallocated())
    }
}

impl<'de> MapAccess<'de> for ElementAccess<'_, 'de> {
    type Error = Fault;

    #[inline]
    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Fault> {
        self.next(seed)
    }

    #[inline]
    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Fault> {
        // The entry whose value this is has already been taken from `left`.
        if let Some(unpaid @ 1..) = size_of::<S::Value>().checked_sub(self.value_paid) {
            self.deserializer.budget.charge_elements(self.left.saturating_add(1), unpaid)?;
            self.value_paid = size_of::<S::Value>();
        }
        self.read(seed)
    }

    #[inline]
    fn size_hint(&self) -> Option<usize> {
        Some(self.preallocated())
    }
}

/// An enum: the number of its variant, and the variant's content.
pub(super) struct EnumValue<'a, 'de> {
    pub(super) deserializer: &'a mut Deserializer<'de>,
}

impl<'de> EnumAccess<'de> for EnumValue<'_, 'de> {
    type Error = Fault;
    type Variant = Self;

    #[inline]
    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self), Fault> {
        let number = self.deserializer.reader.varint_u32()?;
        match seed.deserialize(number.into_deserializer()) {
            Ok(variant) => Ok((variant, self)),
            Err(fault) => Err(fault),
        }
    }
}

impl<'de> VariantAccess<'de> for EnumValue<'_, 'de> {
    type Error = Fault;

    #[inline]
    fn unit_variant(self) -> Result<(), Fault> {
        Ok(())
    }

    #[inline]
    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Fault> {
        seed.deserialize(self.deserializer)
    }

    #[inline]
    fn tuple_variant<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Fault> {
        visitor.visit_seq(FieldAccess { deserializer: self.deserializer, left: length })
    }

    #[inline]
    fn struct_variant<V: Visitor<'de>>(self, fields: &'static [&'static str], visitor: V) -> Result<V::Value, Fault> {
        visitor.visit_seq(FieldAccess { deserializer: self.deserializer, left: fields.len() })
    }
}
