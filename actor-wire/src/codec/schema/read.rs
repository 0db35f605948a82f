//! Reads values that another version of the program has written.

#![deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use bytes::{Buf, Bytes};
use serde::de::DeserializeOwned;

use super::{
    shape::{Finding, Schema, Shape},
    source::{Following, Names, NextField, Source, Variant, read as read_place},
};
use crate::codec::{
    CodecError, DecodeLimits, DecodeMemory,
    postcard::{Budget, Deserializer, Fault, Outer, Reader, refusal},
};

/// Takes one value from the front of `input`, which was written with the structure `written`.
///
/// The schema has passed the comparison with that of `T`. It is a peer's all the same, so nothing relies on that.
pub(in crate::codec) fn read<T: DeserializeOwned>(
    written: &Schema,
    input: &mut Bytes,
    limits: &DecodeLimits,
    memory: Option<&dyn DecodeMemory>,
) -> Result<T, CodecError> {
    let budget = Budget::new(limits, memory, input.len(), size_of::<T>());
    let mut reading = Reading { schema: written, input: Deserializer { reader: Reader::new(input), budget } };
    let value = read_place(&mut reading, 0, |place| T::deserialize(place));
    let consumed = input.len().saturating_sub(reading.input.reader.left());
    let value = value.map_err(|fault| refusal(&fault, consumed))?;
    reading.input.budget.settle();
    input.advance(consumed);
    Ok(value)
}

struct Reading<'a, 'de> {
    /// Without nodes for a parameter that was not sent.
    schema: &'a Schema,
    input: Deserializer<'de>,
}

impl<'a> Reading<'a, '_> {
    /// Returns the value at this place, without the newtypes around it, and without an option that was taken away.
    fn value(&mut self, mut at: u32) -> Result<(u32, &'a Shape), Fault> {
        loop {
            let shape = self.schema.shape(at);
            match shape {
                Shape::Newtype(_, inner) => at = *inner,
                Shape::Option(inner) if self.input.reader.flag(Fault::Option)? => at = *inner,
                Shape::Option(_) => return Err(unexpected("the peer sends no value, and this program needs one")),
                _ => return Ok((at, shape)),
            }
        }
    }

    /// Returns the name of the next field that the reader knows, and passes over those before it.
    #[inline(never)]
    fn next_known(&mut self, at: u32, of: Names, next: &mut NextField) -> Result<Option<&'a str>, Fault> {
        while let Some(field) = self.schema.shape(at).members().get(next.position) {
            *next = NextField { position: next.position.saturating_add(1), value: field.node };
            if let Shape::Gap(inner) = self.schema.shape(field.node) {
                if !self.input.reader.flag(Fault::Option)? {
                    continue;
                }
                next.value = *inner;
            }
            if let Some(name) = field.name_among(|name| of.members.contains(&name)) {
                return Ok(Some(name));
            }
            self.skip(next.value)?;
        }
        Ok(None)
    }

    /// Passes over a value that is not needed.
    fn skip(&mut self, at: u32) -> Result<(), Fault> {
        // A schema can promise any number of values that take no bytes.
        self.input.budget.charge(1)?;
        let (outer, before) = (self.input.budget.enter(0)?, self.input.reader.left());
        match self.schema.shape(at) {
            Shape::Unit | Shape::Follows(_) => {}
            Shape::Bool | Shape::U8 | Shape::I8 => drop(self.input.reader.byte()?),
            Shape::U16 | Shape::I16 => drop(self.input.reader.varint_u16()?),
            Shape::U32 | Shape::I32 => drop(self.input.reader.varint_u32()?),
            Shape::U64 | Shape::I64 => drop(self.input.reader.varint_u64()?),
            Shape::U128 | Shape::I128 => drop(self.input.reader.varint_u128()?),
            Shape::F32 => drop(self.input.reader.array::<4>()?),
            Shape::F64 => drop(self.input.reader.array::<8>()?),
            Shape::Char | Shape::String | Shape::Bytes => drop(self.input.reader.byte_string()?),
            Shape::Newtype(_, inner) => self.skip(*inner)?,
            Shape::Option(inner) | Shape::Gap(inner) => {
                if self.input.reader.flag(Fault::Option)? {
                    self.skip(*inner)?;
                }
            }
            list @ (Shape::List(_) | Shape::Map(..)) => {
                for _ in 0..self.input.reader.count()? {
                    list.parts().try_for_each(|part| self.skip(part))?;
                }
            }
            group @ (Shape::Tuple(_) | Shape::Struct(..)) => group.parts().try_for_each(|part| self.skip(part))?,
            Shape::Enum(_, variants) => {
                let variant = variants.get(self.input.reader.varint_u32()? as usize);
                self.skip(variant.ok_or_else(|| unexpected("there is no such variant"))?.node)?;
            }
            Shape::Opaque(_) => return Err(Fault::NotSelfDescribing),
        }
        self.input.budget.leave(outer);
        if self.input.reader.left() == before { self.input.budget.count_empty() } else { Ok(()) }
    }
}

fn unexpected(why: &str) -> Fault {
    Fault::Custom(why.into())
}

impl<'de> Source<'de> for Reading<'_, 'de> {
    fn enter(&mut self, _: u32, _: &'static str, size: usize) -> Result<Outer, Fault> {
        self.input.budget.enter(size)
    }

    fn same(&mut self, at: u32) -> Option<&mut Deserializer<'de>> {
        (self.schema.finding(at) == Finding::Same).then_some(&mut self.input)
    }

    fn leave(&mut self, outer: Outer, _: bool) {
        self.input.budget.leave(outer);
    }

    fn number(&mut self, at: u32, _: &'static Shape) -> Result<u128, Fault> {
        let zigzag = |number: u128| (number >> 1) ^ (number & 1).wrapping_neg();
        Ok(match self.value(at)?.1 {
            Shape::Bool => self.input.reader.flag(Fault::Bool)?.into(),
            Shape::U8 | Shape::Bytes => self.input.reader.byte()?.into(),
            Shape::U16 => self.input.reader.varint_u16()?.into(),
            Shape::U32 => self.input.reader.varint_u32()?.into(),
            Shape::U64 => self.input.reader.varint_u64()?.into(),
            Shape::U128 => self.input.reader.varint_u128()?,
            Shape::I8 => i128::from(self.input.reader.byte()?.cast_signed()).cast_unsigned(),
            Shape::I16 => zigzag(self.input.reader.varint_u16()?.into()),
            Shape::I32 => zigzag(self.input.reader.varint_u32()?.into()),
            Shape::I64 => zigzag(self.input.reader.varint_u64()?.into()),
            Shape::I128 => zigzag(self.input.reader.varint_u128()?),
            Shape::F32 => u32::from_le_bytes(self.input.reader.array()?).into(),
            Shape::F64 => u64::from_le_bytes(self.input.reader.array()?).into(),
            _ => return Err(unexpected("the peer sends no number here")),
        })
    }

    fn string(&mut self, at: u32, shape: &'static Shape) -> Result<&'de str, Fault> {
        if self.value(at)?.1 != shape {
            return Err(unexpected("the peer sends no text here"));
        }
        self.input.string()
    }

    fn bytes(&mut self, at: u32) -> Result<&'de [u8], Fault> {
        match self.value(at)?.1 {
            Shape::Bytes => self.input.byte_string(),
            Shape::List(element) if *self.schema.shape(*element) == Shape::U8 => self.input.byte_string(),
            _ => Err(unexpected("the peer sends no byte string here")),
        }
    }

    /// A variant that stands for all unknown ones has no content, whatever the peer sends.
    fn unit(&mut self, at: u32) -> Result<(), Fault> {
        self.skip(at)
    }

    fn option(&mut self, mut at: u32) -> Result<Option<u32>, Fault> {
        if self.schema.nodes.is_empty() {
            return Ok(None);
        }
        while let Shape::Newtype(_, inner) = self.schema.shape(at) {
            at = *inner;
        }
        match self.schema.shape(at) {
            Shape::Option(inner) => Ok(self.input.reader.flag(Fault::Option)?.then_some(*inner)),
            _ => Ok(Some(at)),
        }
    }

    fn newtype(&mut self, at: u32, _: &'static str, _: &'static str) -> Result<u32, Fault> {
        match self.schema.shape(at) {
            Shape::Newtype(_, inner) => Ok(*inner),
            _ => Ok(at),
        }
    }

    fn list(&mut self, at: u32, is_map: bool) -> Result<([u32; 2], usize), Fault> {
        let (at, shape) = self.value(at)?;
        let parts = match shape {
            Shape::List(element) if !is_map => [*element; 2],
            Shape::Map(key, value) if is_map => [*key, *value],
            Shape::Bytes if !is_map => [at; 2],
            _ => return Err(unexpected("the peer sends no such list here")),
        };
        Ok((parts, self.input.reader.count()?))
    }

    fn elements(&mut self, count: usize, size: usize) -> Result<(), Fault> {
        self.input.budget.charge_elements(count, size)
    }

    fn tuple(&mut self, at: u32, length: usize) -> Result<u32, Fault> {
        match self.value(at)? {
            (at, Shape::Tuple(parts)) if parts.len() == length => Ok(at),
            _ => Err(unexpected("the peer sends no such tuple here")),
        }
    }

    fn element(&mut self, at: u32, position: usize) -> Result<u32, Fault> {
        match self.schema.shape(at) {
            Shape::Tuple(parts) => parts.get(position).copied().ok_or_else(|| unexpected("the tuple ends early")),
            _ => Err(unexpected("the peer sends no such tuple here")),
        }
    }

    fn fields(&mut self, at: u32, _: Option<&'static str>, _: Names) -> Result<u32, Fault> {
        match self.value(at)? {
            (at, Shape::Struct(..)) => Ok(at),
            _ => Err(unexpected("the peer sends no struct here")),
        }
    }

    fn field(&mut self, at: u32, of: Names, next: &mut NextField) -> Result<Option<&str>, Fault> {
        if self.schema.finding(at) != Finding::Known {
            return self.next_known(at, of, next);
        }
        let Some(field) = self.schema.shape(at).members().get(next.position) else { return Ok(None) };
        *next = NextField { position: next.position.saturating_add(1), value: field.node };
        Ok(Some(field.name()))
    }

    fn variant(&mut self, at: u32, _: &'static str, of: Names) -> Result<(Variant<'_>, u32), Fault> {
        let (_, Shape::Enum(_, variants)) = self.value(at)? else {
            return Err(unexpected("the peer sends no enum here"));
        };
        let variant = variants.get(self.input.reader.varint_u32()? as usize);
        let variant = variant.ok_or_else(|| unexpected("there is no such variant"))?;
        let name = variant.name_among(|name| of.members.contains(&name)).unwrap_or(variant.name());
        Ok((Variant::Name(name), variant.node))
    }

    fn follows(&mut self, at: u32) -> Result<Following, Fault> {
        match self.value(at)?.1 {
            // A schema consists of names and numbers, so encoding it cannot fail.
            Shape::Follows(part) => {
                let Schema { nodes, findings, .. } = self.schema.part(*part);
                Ok(Following::Written(postcard::to_allocvec(&(nodes, findings)).unwrap_or_default()))
            }
            _ => Err(unexpected("the peer sends no stream here")),
        }
    }

    fn refuse(&mut self, _: u32) -> Fault {
        Fault::NotSelfDescribing
    }
}
