//! Translates between Protocol Buffers and the nodes' encoding.
//!
//! `descriptor.rs` describes the same messages to clients.

use crate::{
    Invalid,
    named::without_names,
    postcard::{Reader, put_bytes, put_signed, put_unsigned, put_varint},
    types::{Member, Node, Type},
};

/// Values may be nested this deep.
const DEPTH_MAX: usize = 100;

/// The number of the only field of a message that exists to hold one value.
pub(crate) const VALUE: u32 = 1;

/// The content of one field on the wire.
#[derive(Debug, Clone, Copy)]
enum Content<'a> {
    Varint(u64),
    Fixed(u64),
    Bytes(&'a [u8]),
}

/// The fields of a message, in the order in which they were written.
pub(crate) struct Fields<'a>(Vec<(u32, Content<'a>)>);

impl<'a> Fields<'a> {
    pub(crate) fn read(message: &'a [u8]) -> Result<Self, Invalid> {
        let mut input = Reader(message);
        let mut fields = Vec::new();
        while !input.0.is_empty() {
            let tag = input.varint()?;
            let content = match tag & 7 {
                0 => Content::Varint(input.varint()? as u64),
                1 => Content::Fixed(u64::from_le_bytes(input.array()?)),
                2 => Content::Bytes(input.bytes()?),
                5 => Content::Fixed(u32::from_le_bytes(input.array()?).into()),
                other => return Err(Invalid::new(format!("the message has a field of the unknown kind {other}"))),
            };
            fields.push(((tag >> 3) as u32, content));
        }
        Ok(Self(fields))
    }

    fn all(&self, number: u32) -> impl Iterator<Item = Content<'a>> {
        self.0.iter().filter(move |(known, _)| *known == number).map(|(_, content)| *content)
    }

    pub(crate) fn has(&self, number: u32) -> bool {
        self.all(number).next().is_some()
    }

    /// Returns all texts, byte strings and messages with this number.
    pub(crate) fn all_bytes(&self, number: u32) -> impl Iterator<Item = &'a [u8]> {
        self.all(number).filter_map(|content| if let Content::Bytes(bytes) = content { Some(bytes) } else { None })
    }

    /// Returns the last integer with this number, or 0.
    pub(crate) fn number(&self, number: u32) -> u64 {
        self.all(number).last().map_or(0, |content| if let Content::Varint(value) = content { value } else { 0 })
    }

    /// Returns the last text or byte string with this number.
    pub(crate) fn bytes(&self, number: u32) -> Option<&'a [u8]> {
        self.all(number).last().and_then(|content| if let Content::Bytes(bytes) = content { Some(bytes) } else { None })
    }
}

impl Type {
    /// Encodes a field of a message for the actor.
    pub(crate) fn encode_field_of(
        &self,
        at: u32,
        number: u32,
        fields: &Fields<'_>,
        out: &mut Vec<u8>,
    ) -> Result<(), Invalid> {
        self.read_field(at, number, fields, out, 0)
    }

    /// Encodes a value whose fields are those of the message itself.
    pub(crate) fn encode_message(&self, at: u32, message: &[u8], out: &mut Vec<u8>) -> Result<(), Invalid> {
        self.read_element(at, Content::Bytes(message), out, 0)
    }

    fn read_field(
        &self,
        at: u32,
        number: u32,
        fields: &Fields<'_>,
        out: &mut Vec<u8>,
        depth: usize,
    ) -> Result<(), Invalid> {
        match self.node(at) {
            Node::Option(inner) => {
                let last = fields.all(number).last();
                out.push(last.is_some().into());
                last.map_or(Ok(()), |content| self.read_element(*inner, content, out, depth))
            }
            Node::List(element) => {
                let (elements, count) = self.read_elements(*element, number, fields, depth)?;
                put_varint(count as u128, out);
                out.extend(elements);
                Ok(())
            }
            Node::Tuple(parts) if self.is_wrapped(at) => {
                let element = parts.first().copied().unwrap_or_default();
                let (elements, count) = self.read_elements(element, number, fields, depth)?;
                if count != parts.len() {
                    return Err(Invalid::new(format!("expected {} elements, found {count}", parts.len())));
                }
                out.extend(elements);
                Ok(())
            }
            Node::Map(key, value) => {
                put_varint(fields.all(number).count() as u128, out);
                fields.all(number).try_for_each(|entry| {
                    let Content::Bytes(entry) = entry else { return Err(wrong_kind()) };
                    let entry = Fields::read(entry)?;
                    self.read_single(*key, entry.all(1).last(), out, depth + 1)?;
                    self.read_single(*value, entry.all(2).last(), out, depth + 1)
                })
            }
            _ => self.read_single(at, fields.all(number).last(), out, depth),
        }
    }

    /// Encodes a value that may be absent. Then it is zero or empty, unless it is a message.
    fn read_single(
        &self,
        at: u32,
        content: Option<Content<'_>>,
        out: &mut Vec<u8>,
        depth: usize,
    ) -> Result<(), Invalid> {
        let absent = match self.node(at) {
            Node::Bool | Node::Unsigned(_) | Node::Signed(_) | Node::ZigZag(_) => Content::Varint(0),
            Node::F32 | Node::F64 | Node::Fixed { .. } => Content::Fixed(0),
            Node::Enum(_, variants)
                if self.is_plain(variants) && variants.iter().any(|variant| variant.number == 0) =>
            {
                Content::Varint(0)
            }
            Node::String | Node::Bytes | Node::Unit => Content::Bytes(&[]),
            // An empty list inside another one.
            _ if self.is_wrapped(at) => Content::Bytes(&[]),
            _ => return content.map_or_else(|| Err(missing()), |content| self.read_element(at, content, out, depth)),
        };
        self.read_element(at, content.unwrap_or(absent), out, depth)
    }

    /// Encodes the elements of a list. Numbers may be packed, so that many are in one field.
    fn read_elements(
        &self,
        element: u32,
        number: u32,
        fields: &Fields<'_>,
        depth: usize,
    ) -> Result<(Vec<u8>, usize), Invalid> {
        let (mut out, mut count) = (Vec::new(), 0);
        for content in fields.all(number) {
            let mut packed = match (content, self.node(element)) {
                (Content::Bytes(packed), _) if self.is_number(element) => Reader(packed),
                _ => {
                    self.read_element(element, content, &mut out, depth).map_err(|error| error.within(count))?;
                    count += 1;
                    continue;
                }
            };
            while !packed.0.is_empty() {
                let content = match self.node(element) {
                    Node::F32 | Node::Fixed { is_long: false, .. } => {
                        Content::Fixed(u32::from_le_bytes(packed.array()?).into())
                    }
                    Node::F64 | Node::Fixed { .. } => Content::Fixed(u64::from_le_bytes(packed.array()?)),
                    _ => Content::Varint(packed.varint()? as u64),
                };
                self.read_element(element, content, &mut out, depth)?;
                count += 1;
            }
        }
        Ok((out, count))
    }

    /// Encodes a value that is there.
    fn read_element(&self, at: u32, content: Content<'_>, out: &mut Vec<u8>, depth: usize) -> Result<(), Invalid> {
        if depth > DEPTH_MAX {
            return Err(Invalid::new("the message is nested too deeply"));
        }
        match (self.node(at), content) {
            (Node::Bool, Content::Varint(value)) => out.push((value != 0).into()),
            (Node::Unsigned(128), Content::Bytes(text)) => put_unsigned(parse(text)?, 128, out)?,
            (Node::Signed(128), Content::Bytes(text)) => put_signed(parse(text)?, 128, out)?,
            (Node::Unsigned(bits), Content::Varint(value)) => put_unsigned(value.into(), *bits, out)?,
            (Node::Signed(bits), Content::Varint(value)) => put_signed(value.cast_signed().into(), *bits, out)?,
            (Node::ZigZag(bits), Content::Varint(value)) => {
                let value = (value >> 1).cast_signed() ^ -((value & 1).cast_signed());
                put_signed(value.into(), *bits, out)?;
            }
            (Node::Fixed { is_signed: false, bits, .. }, Content::Fixed(value)) => {
                put_unsigned(value.into(), *bits, out)?
            }
            (Node::Fixed { bits, is_long, .. }, Content::Fixed(value)) => {
                let value = if *is_long { value.cast_signed() } else { (value as u32).cast_signed().into() };
                put_signed(value.into(), *bits, out)?;
            }
            (Node::F32, Content::Fixed(value)) => out.extend((value as u32).to_le_bytes()),
            (Node::F64, Content::Fixed(value)) => out.extend(value.to_le_bytes()),
            (Node::Char, Content::Bytes(value)) if text(value)?.chars().count() == 1 => put_bytes(value, out),
            (Node::Char, _) => return Err(Invalid::new("expected a text of one character")),
            (Node::String, Content::Bytes(value)) => put_bytes(text(value)?.as_bytes(), out),
            (Node::Bytes, Content::Bytes(value)) => put_bytes(value, out),
            (Node::Unit, Content::Bytes(_)) => {}
            (Node::Enum(_, variants), Content::Varint(number)) if self.is_plain(variants) => {
                let index = variants.iter().position(|variant| u64::from(variant.number) == number);
                put_varint(index.ok_or_else(|| unknown_variant(variants))? as u128, out);
            }
            (node, Content::Bytes(message)) => {
                let (fields, depth) = (Fields::read(message)?, depth + 1);
                match node {
                    Node::Struct(_, members) => {
                        for member in members {
                            if member.has_default {
                                let is_there = fields.has(member.number);
                                out.push(is_there.into());
                                if !is_there {
                                    continue;
                                }
                            }
                            self.read_field(member.node, member.number, &fields, out, depth)
                                .map_err(|error| error.within(member.name()))?;
                        }
                    }
                    Node::Enum(_, variants) => {
                        let last = fields.0.iter().rev();
                        let mut known = last.filter_map(|(number, content)| {
                            let index = variants.iter().position(|variant| variant.number == *number)?;
                            Some((index, variants.get(index)?, *content))
                        });
                        let (index, variant, content) = known.next().ok_or_else(|| unknown_variant(variants))?;
                        put_varint(index as u128, out);
                        self.read_element(variant.node, content, out, depth)
                            .map_err(|error| error.within(variant.name()))?;
                    }
                    Node::Tuple(parts) if !self.is_wrapped(at) => {
                        for (number, part) in (1..).zip(parts) {
                            self.read_field(*part, number, &fields, out, depth)
                                .map_err(|error| error.within(number - 1))?;
                        }
                    }
                    _ if self.is_wrapped(at) => self.read_field(at, VALUE, &fields, out, depth)?,
                    _ => return Err(wrong_kind()),
                }
            }
            _ => return Err(wrong_kind()),
        }
        Ok(())
    }

    /// Returns `true` if a field can hold the value, but a list cannot: it needs a message of its own there.
    pub(crate) fn is_wrapped(&self, at: u32) -> bool {
        match self.node(at) {
            Node::List(_) | Node::Map(..) | Node::Option(_) => true,
            Node::Tuple(parts) => self.element(parts).is_some(),
            _ => false,
        }
    }

    /// Returns `true` for values that a list packs into one field.
    fn is_number(&self, at: u32) -> bool {
        match self.node(at) {
            Node::Bool
            | Node::Unsigned(_)
            | Node::Signed(_)
            | Node::ZigZag(_)
            | Node::Fixed { .. }
            | Node::F32
            | Node::F64 => !self.is_text(at),
            Node::Enum(_, variants) => self.is_plain(variants),
            _ => false,
        }
    }

    /// Returns `true` for integers that are too long for Protocol Buffers, and are written as text.
    pub(crate) fn is_text(&self, at: u32) -> bool {
        matches!(self.node(at), Node::Unsigned(128) | Node::Signed(128))
    }

    /// Writes a value that an actor has returned as a field of a message.
    pub(crate) fn decode_field(
        &self,
        at: u32,
        number: u32,
        input: &mut Reader<'_>,
        out: &mut Vec<u8>,
    ) -> Result<(), Invalid> {
        match without_names(self, at, input)? {
            Some((ty, value)) => ty.write_field(at, number, &mut Reader(&value), out, 0),
            None => self.write_field(at, number, input, out, 0),
        }
    }

    /// Writes a value whose fields are those of the message itself.
    pub(crate) fn decode_message(&self, at: u32, input: &mut Reader<'_>, out: &mut Vec<u8>) -> Result<(), Invalid> {
        match without_names(self, at, input)? {
            Some((ty, value)) => ty.write_message(at, &mut Reader(&value), out),
            None => self.write_message(at, input, out),
        }
    }

    fn write_message(&self, at: u32, input: &mut Reader<'_>, out: &mut Vec<u8>) -> Result<(), Invalid> {
        match self.node(at) {
            Node::Struct(_, members) => self.write_fields(members, input, out, 1),
            Node::Enum(_, variants) => {
                let variant = variants.get(input.length()?).ok_or_else(|| unknown_variant(variants))?;
                self.write_element(variant.node, variant.number, input, out, 1)
            }
            _ => Err(wrong_kind()),
        }
    }

    fn write_fields(
        &self,
        fields: &[Member],
        input: &mut Reader<'_>,
        out: &mut Vec<u8>,
        depth: usize,
    ) -> Result<(), Invalid> {
        for field in fields {
            if !self.has_gaps || input.flag()? {
                self.write_field(field.node, field.number, input, out, depth)?;
            }
        }
        Ok(())
    }

    fn write_field(
        &self,
        at: u32,
        number: u32,
        input: &mut Reader<'_>,
        out: &mut Vec<u8>,
        depth: usize,
    ) -> Result<(), Invalid> {
        match self.node(at) {
            Node::Option(inner) => {
                if input.flag()? {
                    self.write_element(*inner, number, input, out, depth)?;
                }
                Ok(())
            }
            Node::List(element) => {
                let count = input.length()?;
                self.write_elements(std::iter::repeat_n(*element, count), number, input, out, depth)
            }
            Node::Tuple(parts) if self.element(parts).is_some() => {
                self.write_elements(parts.iter().copied(), number, input, out, depth)
            }
            Node::Map(key, value) => {
                for _ in 0..input.length()? {
                    nested(number, out, |out| {
                        self.write_element(*key, 1, input, out, depth + 1)?;
                        self.write_element(*value, 2, input, out, depth + 1)
                    })?;
                }
                Ok(())
            }
            _ => self.write_element(at, number, input, out, depth),
        }
    }

    /// Writes a list. Numbers are packed into one field.
    fn write_elements(
        &self,
        mut elements: impl Iterator<Item = u32> + Clone,
        number: u32,
        input: &mut Reader<'_>,
        out: &mut Vec<u8>,
        depth: usize,
    ) -> Result<(), Invalid> {
        let Some(first) = elements.clone().next() else { return Ok(()) };
        if self.is_number(first) {
            nested(number, out, |out| elements.try_for_each(|element| self.write_number(element, input, out).map(drop)))
        } else {
            elements.try_for_each(|element| self.write_element(element, number, input, out, depth))
        }
    }

    /// Writes a number without its tag. Returns the kind that belongs into the tag.
    fn write_number(&self, at: u32, input: &mut Reader<'_>, out: &mut Vec<u8>) -> Result<u32, Invalid> {
        match self.node(at) {
            Node::Bool => put_varint(input.flag()?.into(), out),
            Node::Unsigned(bits) => put_varint(input.unsigned(*bits)?, out),
            Node::Signed(bits) => put_varint((input.signed(*bits)? as i64).cast_unsigned().into(), out),
            Node::ZigZag(bits) => {
                let value = input.signed(*bits)? as i64;
                put_varint(((value << 1) ^ (value >> 63)).cast_unsigned().into(), out);
            }
            Node::Fixed { is_signed, bits, is_long } => {
                let value = if *is_signed {
                    (input.signed(*bits)? as i64).cast_unsigned()
                } else {
                    input.unsigned(*bits)? as u64
                };
                if *is_long {
                    out.extend(value.to_le_bytes());
                    return Ok(1);
                }
                out.extend((value as u32).to_le_bytes());
                return Ok(5);
            }
            Node::F32 => {
                out.extend(input.array::<4>()?);
                return Ok(5);
            }
            Node::F64 => {
                out.extend(input.array::<8>()?);
                return Ok(1);
            }
            Node::Enum(_, variants) => {
                let variant = variants.get(input.length()?).ok_or_else(|| unknown_variant(variants))?;
                put_varint(variant.number.into(), out);
            }
            _ => return Err(wrong_kind()),
        }
        Ok(0)
    }

    fn write_element(
        &self,
        at: u32,
        number: u32,
        input: &mut Reader<'_>,
        out: &mut Vec<u8>,
        depth: usize,
    ) -> Result<(), Invalid> {
        if depth > DEPTH_MAX {
            return Err(Invalid::new("the value is nested too deeply"));
        }
        let inner = depth + 1;
        match self.node(at) {
            Node::Unsigned(128) => put_field(number, input.varint()?.to_string().as_bytes(), out),
            Node::Signed(128) => put_field(number, input.signed(128)?.to_string().as_bytes(), out),
            Node::Char | Node::String | Node::Bytes => put_field(number, input.bytes()?, out),
            Node::Unit => put_field(number, &[], out),
            Node::Struct(_, members) => nested(number, out, |out| self.write_fields(members, input, out, inner))?,
            Node::Enum(_, variants) if !self.is_plain(variants) => nested(number, out, |out| {
                let variant = variants.get(input.length()?).ok_or_else(|| unknown_variant(variants))?;
                self.write_element(variant.node, variant.number, input, out, inner)
            })?,
            Node::Stream(_) => return Err(Invalid::new("a stream is inside another value")),
            _ if self.is_wrapped(at) => nested(number, out, |out| self.write_field(at, VALUE, input, out, inner))?,
            Node::Tuple(parts) => nested(number, out, |out| {
                (1..).zip(parts).try_for_each(|(number, part)| self.write_field(*part, number, input, out, inner))
            })?,
            _ => {
                let start = out.len();
                put_varint(u128::from(number) << 3, out);
                let kind = self.write_number(at, input, out)?;
                if let Some(tag) = out.get_mut(start) {
                    *tag |= kind as u8;
                }
            }
        }
        Ok(())
    }
}

/// Writes a text, a byte string or an encoded message.
pub(crate) fn put_field(number: u32, bytes: &[u8], out: &mut Vec<u8>) {
    put_varint(u128::from(number) << 3 | 2, out);
    put_bytes(bytes, out);
}

/// Writes a number.
pub(crate) fn put_number(number: u32, value: u64, out: &mut Vec<u8>) {
    put_varint(u128::from(number) << 3, out);
    put_varint(value.into(), out);
}

/// Writes a field whose content is of unknown length.
fn nested(
    number: u32,
    out: &mut Vec<u8>,
    write: impl FnOnce(&mut Vec<u8>) -> Result<(), Invalid>,
) -> Result<(), Invalid> {
    put_varint(u128::from(number) << 3 | 2, out);
    // Most messages are short, and one byte is enough for their lengths.
    let start = out.len();
    out.push(0);
    write(out)?;
    let length = out.len() - start - 1;
    if length < 0x80 {
        if let Some(place) = out.get_mut(start) {
            *place = length as u8;
        }
    } else {
        let mut prefix = Vec::with_capacity(5);
        put_varint(length as u128, &mut prefix);
        out.splice(start..=start, prefix);
    }
    Ok(())
}

fn text(bytes: &[u8]) -> Result<&str, Invalid> {
    std::str::from_utf8(bytes).map_err(|_| Invalid::new("the text is not UTF-8"))
}

fn parse<N: std::str::FromStr>(bytes: &[u8]) -> Result<N, Invalid> {
    let digits = text(bytes)?;
    digits.parse().map_err(|_| Invalid::new("expected an integer as text"))
}

fn missing() -> Invalid {
    Invalid::new("it is missing")
}

fn wrong_kind() -> Invalid {
    Invalid::new("the field has another type")
}

fn unknown_variant(variants: &[Member]) -> Invalid {
    let names: Vec<_> = variants.iter().map(Member::name).collect();
    Invalid::new(format!("expected one of {}", names.join(", ")))
}
