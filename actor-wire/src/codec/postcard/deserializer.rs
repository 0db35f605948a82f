//! Reads serde types from the postcard wire format, within limits.

use bytes::{Buf, Bytes};
use serde::de::{
    self, DeserializeOwned, DeserializeSeed, EnumAccess, IntoDeserializer, MapAccess, SeqAccess, VariantAccess, Visitor,
};

use super::{DecodeLimits, budget::Budget, fault::Fault, reader::Reader};
use crate::codec::{CodecError, DecodeMemory};

/// Takes one value from the front of `input`. If that fails, `input` is unchanged.
#[inline]
pub(in crate::codec) fn deserialize<T: DeserializeOwned>(
    input: &mut Bytes,
    limits: &DecodeLimits,
    memory: Option<&dyn DecodeMemory>,
) -> Result<T, CodecError> {
    let mut reader = Reader::new(input);
    let value = read(&mut reader, limits, memory);
    let consumed = input.len().saturating_sub(reader.left());
    match value {
        Ok(value) => {
            input.advance(consumed);
            Ok(value)
        }
        Err(fault) => Err(refusal(&fault, consumed)),
    }
}

/// Takes `count` values from the front of `input`, and appends them to `values`. Stops at the first one that fails, and
/// before one at which `stops` returns `true`.
#[inline]
pub(super) fn deserialize_many<T: DeserializeOwned>(
    input: &mut Bytes,
    count: usize,
    limits: &DecodeLimits,
    memory: Option<&dyn DecodeMemory>,
    values: &mut Vec<T>,
    stops: impl Fn(&[u8]) -> bool,
) -> Result<(), CodecError> {
    let mut reader = Reader::new(input);
    let mut left = reader.left();
    let mut result = Ok(());
    for _ in 0..count {
        if stops(reader.rest()) {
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
#[inline(always)]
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
pub(in crate::codec) fn refusal(fault: &Fault, offset: usize) -> CodecError {
    CodecError::new(format_args!("at byte {offset}: {fault}"))
}

/// Reads one value. Every level of nesting passes through [`Self::nested`], so that recursion is bounded.
pub(in crate::codec) struct Deserializer<'de> {
    pub(in crate::codec) reader: Reader<'de>,
    pub(in crate::codec) budget: Budget<'de>,
}

impl<'de> Deserializer<'de> {
    /// Reads a value that contains others, with `visit`.
    #[inline]
    fn nested<T>(&mut self, visit: impl FnOnce(&mut Self) -> Result<T, Fault>) -> Result<T, Fault> {
        let outer = self.budget.enter(size_of::<T>())?;
        let value = visit(self)?;
        self.budget.leave(outer);
        Ok(value)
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
        self.nested(|inside| match inside.reader.flag(Fault::Option)? {
            true => visitor.visit_some(inside),
            false => visitor.visit_none(),
        })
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
        self.nested(|inside| visitor.visit_newtype_struct(inside))
    }

    #[inline]
    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        self.nested(|inside| {
            let mut elements = ElementAccess::new(inside)?;
            let value = visitor.visit_seq(&mut elements)?;
            elements.finish()?;
            Ok(value)
        })
    }

    #[inline]
    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        self.nested(|inside| {
            let mut entries = ElementAccess::new(inside)?;
            let value = visitor.visit_map(&mut entries)?;
            entries.finish()?;
            Ok(value)
        })
    }

    #[inline]
    fn deserialize_tuple<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Fault> {
        self.nested(|inside| visitor.visit_seq(FieldAccess { deserializer: inside, left: length }))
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
        self.deserialize_tuple(fields.len(), visitor)
    }

    #[inline]
    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _name: &'static str,
        _variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Fault> {
        self.nested(|inside| visitor.visit_enum(EnumValue { deserializer: inside }))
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

    /// Fails if the visitor left elements unread, because their bytes would be read as something else.
    #[inline]
    pub(super) fn finish(&self) -> Result<(), Fault> {
        if self.left == 0 { Ok(()) } else { Err(Fault::Unread(self.left)) }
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
        Ok((seed.deserialize(number.into_deserializer())?, self))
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
        self.tuple_variant(fields.len(), visitor)
    }
}
