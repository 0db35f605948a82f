//! JSON as tokens, in which gateways pass arguments and receive results.
//!
//! Each type is compiled for the encoding with names anyway. So gateways run the types' serde impls on JSON without
//! another serializer that every program would have to compile.
//!
//! A flag selects a dialect of that encoding whose tokens are those of JSON. The gateway converts between tokens and
//! text.

use super::token::{Token, tag, take_end};
use crate::codec::postcard::Reader;

/// Whether the type of an integer has more than 32 bits.
const WIDE: bool = true;
const NARROW: bool = false;

/// A value without parts, or the beginning or the end of one with parts.
#[derive(Debug, Clone, Copy, PartialEq)]
#[allow(missing_docs, reason = "the names are those of JSON's and Rust's types")]
pub enum Piece<'a> {
    Null,
    Bool(bool),
    /// An integer, and whether its type has more than 32 bits.
    Unsigned(u128, bool),
    Signed(i128, bool),
    F32(f32),
    F64(f64),
    Char(char),
    Text(&'a str),
    Bytes(&'a [u8]),
    /// Text that is JSON already: a number of a request, or a `RawValue`.
    Verbatim(&'a str),
    List,
    /// Begins entries whose keys are text.
    Object,
    /// Begins entries whose keys have any type.
    Map,
    End,
}

impl<'a> Piece<'a> {
    /// Takes the next piece from the front of `input`.
    #[inline]
    pub fn take(input: &mut &'a [u8]) -> Option<Self> {
        let (piece, rest) = match *input {
            [tag::END, rest @ ..] => (Self::End, rest),
            [tag::ENTRIES, rest @ ..] => (Self::Map, rest),
            all => {
                let mut reader = Reader::new(all);
                (Self::read(&mut reader)?, reader.rest())
            }
        };
        *input = rest;
        Some(piece)
    }

    /// Returns `true` if [`End`](Self::End) comes next.
    #[inline]
    #[must_use]
    pub fn is_end(input: &[u8]) -> bool {
        input.first() == Some(&tag::END)
    }

    /// Takes the pieces of one value from the front of `input`.
    pub fn take_value(input: &mut &'a [u8]) -> Option<&'a [u8]> {
        let all = *input;
        let mut open = 0_usize;
        loop {
            match Self::take(input)? {
                Self::List | Self::Object | Self::Map => open = open.checked_add(1)?,
                Self::End => open = open.checked_sub(1)?,
                _ => {}
            }
            if open == 0 {
                return all.get(..all.len().checked_sub(input.len())?);
            }
        }
    }

    /// Appends a piece of a request. Those that JSON text does not have are written as `Null`, except small indexes.
    pub fn put(self, out: &mut Vec<u8>) {
        match self {
            Self::Bool(value) => out.push(if value { tag::TRUE } else { tag::FALSE }),
            Self::Text(text) => {
                out.push(tag::TEXT);
                put_length(text.len(), out);
                out.extend_from_slice(text.as_bytes());
            }
            Self::Verbatim(number) => {
                out.push(tag::VERBATIM);
                Self::Text(number).put(out);
            }
            Self::Unsigned(number @ ..0x80, NARROW) => out.extend([tag::U8, number as u8]),
            Self::List => out.push(tag::LIST),
            Self::Object => out.push(tag::MAP),
            Self::End => out.push(tag::END),
            _ => out.push(tag::UNIT),
        }
    }

    fn read(reader: &mut Reader<'a>) -> Option<Self> {
        Some(match Token::read(reader).ok()? {
            Token::Unit | Token::None => Self::Null,
            Token::Bool(value) => Self::Bool(value),
            Token::U8(value) => Self::Unsigned(value.into(), NARROW),
            Token::U16(value) => Self::Unsigned(value.into(), NARROW),
            Token::U32(value) => Self::Unsigned(value.into(), NARROW),
            Token::U64(value) => Self::Unsigned(value.into(), WIDE),
            Token::U128(value) => Self::Unsigned(value, WIDE),
            Token::I8(value) => Self::Signed(value.into(), NARROW),
            Token::I16(value) => Self::Signed(value.into(), NARROW),
            Token::I32(value) => Self::Signed(value.into(), NARROW),
            Token::I64(value) => Self::Signed(value.into(), WIDE),
            Token::I128(value) => Self::Signed(value, WIDE),
            Token::F32(value) => Self::F32(value),
            Token::F64(value) => Self::F64(value),
            Token::Char(value) => Self::Char(value),
            Token::Text(text) => Self::Text(text),
            Token::Bytes(bytes) | Token::ByteList(bytes) => Self::Bytes(bytes),
            Token::List | Token::Tuple => Self::List,
            Token::Map => Self::Object,
            // JSON has no use for the tag of `Some`, so this dialect uses it as `tag::VERBATIM`.
            Token::Some => Self::Verbatim(verbatim(reader)?),
        })
    }
}

/// Reads what follows [`tag::VERBATIM`]: a text, alone or as the only field of a struct.
pub(super) fn verbatim<'a>(reader: &mut Reader<'a>) -> Option<&'a str> {
    match Token::read(reader).ok()? {
        Token::Text(text) => Some(text),
        Token::Map => match (Token::read(reader), Token::read(reader)) {
            (Ok(_), Ok(Token::Text(text))) => take_end(reader).then_some(text),
            _ => None,
        },
        _ => None,
    }
}

/// Appends a length as a varint.
pub(super) fn put_length(mut length: usize, out: &mut Vec<u8>) {
    while length >= 0x80 {
        out.push(length as u8 | 0x80);
        length >>= 7;
    }
    out.push(length as u8);
}
