//! Reads values that another version of the program has written.
//!
//! A *place* (`at`) is the number of a node in the writer's schema. Its `Finding` says how the reader's type differs.

#![deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use bytes::Bytes;

use super::shape::{Finding, Schema, Shape};
use crate::codec::{
    CodecError, DecodeLimits, DecodeMemory,
    erased::Slot,
    named::Token,
    postcard::{Deserializer, Fault, keep_last},
    source::{Entered, Following, Form, NOWHERE, Name, Parts, Source, Type, Want},
    stack,
};

/// The place of an element of a byte string.
const BYTE: u32 = NOWHERE - 1;

/// Takes one value from the front of `input`, which was written with the structure `written`.
///
/// The schema is a peer's, and the reader's type may have parts that could not be compared with it. So nothing relies on
/// the comparison: each part is read as what it was written.
pub(in crate::codec) fn read(
    slot: &mut dyn Slot,
    written: &Schema,
    input: &mut Bytes,
    limits: &DecodeLimits,
    memory: Option<&dyn DecodeMemory>,
) -> Result<(), CodecError> {
    let mut reading = Reading { schema: written, input: Deserializer::new(input, limits, memory, slot.ty().size) };
    slot.fill(&mut reading).map_err(|fault| reading.input.refusal(&fault, input))?;
    let left = reading.input.finish();
    keep_last(input, left);
    Ok(())
}

impl Schema {
    /// Returns `true` if `compact` is one value with this structure, and reaches no part of which that is unknown.
    pub(in crate::codec) fn describes(&self, compact: &[u8]) -> bool {
        let depth_max = stack::depth_allowed();
        let limits = DecodeLimits { depth_max, heap_base_bytes: usize::MAX, ..DecodeLimits::default() };
        let mut reading = Reading { schema: self, input: Deserializer::new(compact, &limits, None, 0) };
        reading.skip(0).is_ok() && reading.input.finish() == 0
    }
}

/// The `Source` for the compact encoding of another version. The numbers of places are the nodes of the writer's schema.
struct Reading<'de> {
    /// Without nodes for a parameter that was not sent.
    schema: &'de Schema,
    input: Deserializer<'de>,
}

impl<'de> Reading<'de> {
    fn shape(&self, at: u32) -> &'de Shape {
        if at == BYTE { &Shape::U8 } else { self.schema.shape(at) }
    }

    /// Returns the place and the shape inside the writer's newtypes and options. The reader wants no option here, so a
    /// `None` is an error. Stops early at a value that the reader takes as the first field of a tuple struct.
    fn unwrapped(&mut self, mut at: u32, want: Want) -> Result<(u32, &'de Shape), Fault> {
        loop {
            match self.shape(at) {
                shape if matches!(want, Want::TupleStruct) && self.schema.finding(at) == Finding::Alone => {
                    return Ok((at, shape));
                }
                Shape::Newtype(_, inner) => at = *inner,
                Shape::Option(inner) if self.input.reader.flag(Fault::Option)? => at = *inner,
                Shape::Option(_) => return Err(unexpected("the peer sends no value, and this program needs one")),
                Shape::Opaque(name) => return Err(unknown(name)),
                shape => return Ok((at, shape)),
            }
        }
    }

    /// Returns the place of the content for a reader that wants an option. A value that was written without an option
    /// counts as `Some`, and a parameter that was not sent as `None`.
    fn content_of_option(&mut self, mut at: u32) -> Result<Option<u32>, Fault> {
        if self.schema.nodes.is_empty() {
            return Ok(None);
        }
        while let Shape::Newtype(_, inner) = self.shape(at) {
            at = *inner;
        }
        match self.shape(at) {
            Shape::Option(inner) => Ok(self.input.reader.flag(Fault::Option)?.then_some(*inner)),
            _ => Ok(Some(at)),
        }
    }

    /// Enters a part, which the compact deserializer reads if it has not changed.
    fn enter_part(&mut self, at: u32, ty: Type) -> Result<Entered, Fault> {
        match self.schema.finding(at) {
            Finding::Same => Ok(Entered { is_same: true, ..Entered::at(at) }),
            _ => self.enter(at, ty),
        }
    }

    /// Passes over the fields of a tuple from this position on.
    fn skip_fields(&mut self, tuple: u32, from: usize) -> Result<(), Fault> {
        self.shape(tuple).parts().skip(from).try_for_each(|part| self.skip(part))
    }

    /// Passes over the content of a variant. One without content has taken a byte, so it does not count as empty.
    fn skip_content(&mut self, at: u32) -> Result<(), Fault> {
        if matches!(self.shape(at), Shape::Unit) { Ok(()) } else { self.skip(at) }
    }

    /// Passes over a value that is not needed.
    fn skip(&mut self, at: u32) -> Result<(), Fault> {
        // A schema can promise any number of values that take no bytes.
        self.input.budget.charge(1)?;
        let outer = self.input.budget.enter(0)?;
        let before = self.input.reader.left();
        match self.shape(at) {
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
                self.skip_content(variant.ok_or_else(|| unexpected("there is no such variant"))?.node)?;
            }
            Shape::Opaque(name) => return Err(unknown(name)),
        }
        self.input.budget.leave(outer);
        if self.input.reader.left() == before { self.input.budget.count_empty() } else { Ok(()) }
    }
}

fn unexpected(why: &str) -> Fault {
    Fault::Custom(why.into())
}

fn unknown(name: &str) -> Fault {
    unexpected(&format!("the peer sends `{name}` without names, and its structure is unknown"))
}

impl<'de> Source<'de> for Reading<'de> {
    fn enter(&mut self, at: u32, ty: Type) -> Result<Entered, Fault> {
        let entered = Entered { outer: self.input.budget.enter(ty.size)?, ..Entered::at(at) };
        Ok(match self.schema.finding(at) {
            // The writer has a tuple where the reader has only its first field. `leave` skips the other fields.
            Finding::First => Entered { at: self.shape(at).part(0), first_of: at, ..entered },
            _ => entered,
        })
    }

    fn leave(&mut self, entered: Entered, is_read: bool) -> Result<(), Fault> {
        self.input.budget.leave(entered.outer);
        if is_read && entered.first_of != NOWHERE { self.skip_fields(entered.first_of, 1) } else { Ok(()) }
    }

    fn compact(&mut self) -> Option<&mut Deserializer<'de>> {
        Some(&mut self.input)
    }

    fn scalar(&mut self, at: u32, want: Want) -> Result<Token<'de>, Fault> {
        let Want::Simple(wanted) = want else { return Err(Fault::NotSelfDescribing) };
        let zigzag = |number: u128| ((number >> 1) ^ (number & 1).wrapping_neg()).cast_signed();
        let (_, shape) = self.unwrapped(at, want)?;
        let reader = &mut self.input.reader;
        let token = match shape {
            Shape::Unit => return self.input.budget.count_empty().map(|()| Token::Unit),
            Shape::Bool => Token::Bool(reader.flag(Fault::Bool)?),
            Shape::U8 => Token::U8(reader.byte()?),
            Shape::U16 => Token::U16(reader.varint_u16()?),
            Shape::U32 => Token::U32(reader.varint_u32()?),
            Shape::U64 => Token::U64(reader.varint_u64()?),
            Shape::U128 => Token::U128(reader.varint_u128()?),
            Shape::I8 => Token::I8(reader.byte()?.cast_signed()),
            Shape::I16 => Token::I16(zigzag(reader.varint_u16()?.into()) as i16),
            Shape::I32 => Token::I32(zigzag(reader.varint_u32()?.into()) as i32),
            Shape::I64 => Token::I64(zigzag(reader.varint_u64()?.into()) as i64),
            Shape::I128 => Token::I128(zigzag(reader.varint_u128()?)),
            Shape::F32 => Token::F32(f32::from_le_bytes(reader.array()?)),
            Shape::F64 => Token::F64(f64::from_le_bytes(reader.array()?)),
            Shape::Char | Shape::String => Token::Text(self.input.string()?),
            other => return Err(unexpected(&format!("the peer sends {} here", other.describe()))),
        };
        Ok(token.converted(wanted))
    }

    fn open(&mut self, at: u32, parts: &mut Parts<'de>) -> Result<Token<'de>, Fault> {
        let inner = match (parts.want, self.shape(at)) {
            (Want::Option, _) => match self.content_of_option(at)? {
                None => return Ok(Token::None),
                inner => inner,
            },
            (Want::Newtype, Shape::Newtype(_, inner)) => Some(*inner),
            (Want::Newtype, _) => Some(at),
            _ => None,
        };
        if let Some(inner) = inner {
            parts.inner = self.enter(inner, parts.ty)?;
            parts.form = Form::Inner;
            return Ok(Token::Some);
        }
        let (at, shape) = self.unwrapped(at, parts.want)?;
        let finding = self.schema.finding(at);
        parts.at = at;
        let (token, length) = match (parts.want, shape) {
            (Want::Any, _) => return Err(Fault::NotSelfDescribing),
            (Want::Bytes, Shape::Bytes) => return self.input.byte_string().map(Token::Bytes),
            (Want::Bytes, Shape::List(element)) if *self.shape(*element) == Shape::U8 => {
                return self.input.byte_string().map(Token::Bytes);
            }
            (Want::List, Shape::List(_) | Shape::Bytes) => (Token::List, self.input.reader.count()?),
            (Want::Map, Shape::Map(..)) => (Token::Map, self.input.reader.count()?),
            (Want::TupleStruct, _) if finding == Finding::Alone => {
                parts.form = Form::Alone;
                (Token::List, 1)
            }
            (Want::Tuple | Want::TupleStruct, Shape::Tuple(fields))
                if fields.len() <= parts.length || finding == Finding::Longer =>
            {
                (Token::List, fields.len().min(parts.length))
            }
            (Want::Struct | Want::StructVariant, Shape::Struct(..)) | (Want::Enum, Shape::Enum(..)) => (Token::Map, 0),
            _ => return Err(unexpected(&format!("the peer sends {} here", shape.describe()))),
        };
        parts.length = length;
        Ok(token)
    }

    /// Fails if the visitor has left something unread, because its bytes would be read as something else.
    fn close(&mut self, parts: &mut Parts<'de>, is_read: bool) -> Result<(), Fault> {
        let unread = match parts.want {
            _ if parts.form == Form::Inner => return self.leave(parts.inner, is_read),
            _ if !is_read => 0,
            Want::Tuple | Want::TupleStruct if parts.form != Form::Alone => {
                return self.skip_fields(parts.at, parts.position);
            }
            Want::Struct | Want::StructVariant => usize::from(self.field(parts)?.is_some()),
            _ => parts.length.saturating_sub(parts.position),
        };
        if unread == 0 { Ok(()) } else { Err(Fault::Unread(unread)) }
    }

    fn element(&mut self, parts: &mut Parts<'de>, ty: Type) -> Result<Option<Entered>, Fault> {
        if parts.position >= parts.length {
            return Ok(None);
        }
        // An element counts as one byte at least, because reading it takes time.
        if parts.position == 0 && !parts.is_tuple() {
            self.input.budget.charge_elements(parts.length, ty.size.max(1))?;
        }
        let at = match self.shape(parts.at) {
            _ if parts.form == Form::Alone => parts.at,
            Shape::List(element) => *element,
            Shape::Map(key, value) => {
                parts.value = *value;
                *key
            }
            Shape::Bytes => BYTE,
            tuple => tuple.part(parts.position),
        };
        parts.position = parts.position.saturating_add(1);
        self.enter_part(at, ty).map(Some)
    }

    /// Returns the name of the next field that the reader knows, and passes over those before it.
    fn field(&mut self, parts: &mut Parts<'de>) -> Result<Option<Name<'de>>, Fault> {
        while let Some(field) = self.shape(parts.at).members().get(parts.position) {
            parts.position = parts.position.saturating_add(1);
            parts.value = field.node;
            if self.schema.finding(parts.at) == Finding::Known {
                return Ok(Some(Name::Text(field.name())));
            }
            if let Shape::Gap(inner) = self.shape(field.node) {
                if !self.input.reader.flag(Fault::Option)? {
                    continue;
                }
                parts.value = *inner;
            }
            if let Some(name) = field.name_among(|name| parts.members.contains(&name)) {
                return Ok(Some(Name::Text(name)));
            }
            self.skip(parts.value)?;
        }
        Ok(None)
    }

    fn variant(&mut self, parts: &mut Parts<'de>) -> Result<Name<'de>, Fault> {
        let variant = self.shape(parts.at).members().get(self.input.reader.varint_u32()? as usize);
        let variant = variant.ok_or_else(|| unexpected("there is no such variant"))?;
        parts.value = variant.node;
        Ok(Name::Text(variant.name_among(|name| parts.members.contains(&name)).unwrap_or(variant.name())))
    }

    fn value(&mut self, parts: &mut Parts<'de>, ty: Type) -> Result<Entered, Fault> {
        // The first value of a map shows how large its values are, so all of them are charged then.
        if matches!(parts.want, Want::Map) && !std::mem::replace(&mut parts.is_in_value, true) {
            self.input.budget.charge_elements(parts.length, ty.size.max(1))?;
        }
        self.enter_part(parts.value, ty)
    }

    /// Skips the content that the peer has sent. A variant that stands for all unknown ones has none in this program.
    fn no_content(&mut self, parts: &mut Parts<'de>) -> Result<(), Fault> {
        self.skip_content(parts.value)
    }

    fn follows(&mut self, at: u32, _: Type) -> Result<Following, Fault> {
        match self.unwrapped(at, Want::Any)?.1 {
            Shape::Follows(part) => Ok(Following::Written(self.schema.encode_part(*part))),
            _ => Err(unexpected("the peer sends no stream here")),
        }
    }

    fn is_readable(&self) -> bool {
        false
    }
}
