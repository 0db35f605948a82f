//! The elements of the encoding with names: a tag of one byte, and what belongs to it.

use crate::codec::{
    Shape,
    postcard::{Fault, Reader},
};

/// Stands before a value with names. It is no valid length, number, flag or variant in the compact encoding.
pub(in crate::codec) const MARK: [u8; 16] = *b"\xfd\xc1\x9e\xb7\xe4\x8a\xd3\xf6\xa9\x95\xcb\xee\x83\xdc\xb2\xf8";

/// The forms in which a value is written. The sender takes the first one in which the value comes back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::codec) enum Dialect {
    /// `is_human_readable` returns `true`.
    Readable = 0,
    Binary = 1,
    /// Human-readable, and with the forms of JSON alone: keys are text, bytes are lists, numbers have no width.
    Json = 2,
    /// Human-readable, for a gateway that prints it as JSON. It is never sent to a node.
    Gateway = 3,
}

impl Dialect {
    pub(super) const ALL: [Self; 3] = [Self::Readable, Self::Binary, Self::Json];
}

pub(in crate::codec) mod tag {
    pub(crate) const UNIT: u8 = 0;
    pub(crate) const NONE: u8 = 1;
    /// Stands only before a value that would be taken for `None` without it.
    pub(crate) const SOME: u8 = 2;
    pub(crate) const FALSE: u8 = 3;
    pub(crate) const TRUE: u8 = 4;
    pub(crate) const U8: u8 = 5;
    pub(crate) const U16: u8 = 6;
    pub(crate) const U32: u8 = 7;
    pub(crate) const U64: u8 = 8;
    pub(crate) const U128: u8 = 9;
    pub(crate) const I8: u8 = 10;
    pub(crate) const I16: u8 = 11;
    pub(crate) const I32: u8 = 12;
    pub(crate) const I64: u8 = 13;
    pub(crate) const I128: u8 = 14;
    pub(crate) const F32: u8 = 15;
    pub(crate) const F64: u8 = 16;
    pub(crate) const CHAR: u8 = 17;
    pub(crate) const TEXT: u8 = 18;
    pub(crate) const BYTES: u8 = 19;
    pub(crate) const LIST: u8 = 20;
    pub(crate) const TUPLE: u8 = 21;
    pub(crate) const MAP: u8 = 22;
    /// Ends a list, a tuple or a map.
    pub(crate) const END: u8 = 23;
    /// A list of `U8`, written like a byte string.
    pub(crate) const BYTE_LIST: u8 = 25;

    // For gateways alone.
    /// Begins a map that is not a struct or a variant.
    pub(crate) const ENTRIES: u8 = 24;
    /// Stands before text that is JSON already. JSON has no use for `SOME`.
    pub(crate) const VERBATIM: u8 = SOME;
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(in crate::codec) enum Token<'de> {
    Unit,
    None,
    Some,
    Bool(bool),
    U8(u8),
    U16(u16),
    U32(u32),
    U64(u64),
    U128(u128),
    I8(i8),
    I16(i16),
    I32(i32),
    I64(i64),
    I128(i128),
    F32(f32),
    F64(f64),
    Char(char),
    Text(&'de str),
    Bytes(&'de [u8]),
    ByteList(&'de [u8]),
    List,
    Tuple,
    Map,
}

impl<'de> Token<'de> {
    /// Reads the beginning of a value.
    pub(super) fn read(reader: &mut Reader<'de>) -> Result<Self, Fault> {
        Self::read_in_place(reader)
    }

    /// Acts like [`read`](Self::read), for a caller that would otherwise copy the token.
    #[cfg_attr(not(debug_assertions), inline(always))]
    pub(super) fn read_in_place(reader: &mut Reader<'de>) -> Result<Self, Fault> {
        #[inline(always)]
        fn number<T>(reader: &mut Reader<'_>) -> Result<u128, Fault> {
            if size_of::<T>() > 8 { reader.varint_u128() } else { reader.varint_u64().map(u128::from) }
        }
        #[cfg_attr(not(debug_assertions), inline(always))]
        fn unsigned<T: TryFrom<u128>>(reader: &mut Reader<'_>) -> Result<T, Fault> {
            T::try_from(number::<T>(reader)?).map_err(|_| too_wide::<T>())
        }
        #[cfg_attr(not(debug_assertions), inline(always))]
        fn signed<T: TryFrom<i128>>(reader: &mut Reader<'_>) -> Result<T, Fault> {
            let zigzag = number::<T>(reader)?;
            T::try_from(((zigzag >> 1) ^ (zigzag & 1).wrapping_neg()).cast_signed()).map_err(|_| too_wide::<T>())
        }
        fn too_wide<T>() -> Fault {
            Fault::Varint((size_of::<T>() as u32).saturating_mul(8))
        }
        Ok(match reader.byte()? {
            tag::UNIT => Self::Unit,
            tag::NONE => Self::None,
            tag::SOME => Self::Some,
            tag::FALSE => Self::Bool(false),
            tag::TRUE => Self::Bool(true),
            tag::U8 => Self::U8(unsigned(reader)?),
            tag::U16 => Self::U16(unsigned(reader)?),
            tag::U32 => Self::U32(unsigned(reader)?),
            tag::U64 => Self::U64(unsigned(reader)?),
            tag::U128 => Self::U128(unsigned(reader)?),
            tag::I8 => Self::I8(signed(reader)?),
            tag::I16 => Self::I16(signed(reader)?),
            tag::I32 => Self::I32(signed(reader)?),
            tag::I64 => Self::I64(signed(reader)?),
            tag::I128 => Self::I128(signed(reader)?),
            tag::F32 => Self::F32(f32::from_le_bytes(reader.array()?)),
            tag::F64 => Self::F64(f64::from_le_bytes(reader.array()?)),
            tag::CHAR => Self::Char(reader.character()?),
            tag::TEXT => Self::Text(reader.string()?),
            tag::BYTES => Self::Bytes(reader.byte_string()?),
            tag::BYTE_LIST => Self::ByteList(reader.byte_string()?),
            tag::LIST => Self::List,
            tag::TUPLE => Self::Tuple,
            tag::MAP => Self::Map,
            other => return Err(Fault::Tag(other)),
        })
    }

    /// Returns an integer as one of the type `to`, if that can hold it. Leaves any other token as it is.
    pub(in crate::codec) fn converted(self, to: &Shape) -> Self {
        let number = match self {
            Self::U8(number) => number.into(),
            Self::U16(number) => number.into(),
            Self::U32(number) => number.into(),
            Self::U64(number) => number.into(),
            Self::I8(number) => number.into(),
            Self::I16(number) => number.into(),
            Self::I32(number) => number.into(),
            Self::I64(number) => i128::from(number),
            _ => return self,
        };
        macro_rules! converted {
            ($($integer:ident)*) => {
                match to {
                    $(Shape::$integer => number.try_into().ok().map_or(self, Self::$integer),)*
                    Shape::I128 => Self::I128(number),
                    _ => self,
                }
            };
        }
        converted!(U8 U16 U32 U64 U128 I8 I16 I32 I64)
    }

    /// Returns the text of a token that can be a key in JSON.
    pub(super) fn as_key(&self) -> Option<String> {
        macro_rules! printed {
            ($($variant:ident)*) => {
                match self {
                    $(Self::$variant(value) => Some(value.to_string()),)*
                    _ => None,
                }
            };
        }
        printed!(Bool U8 U16 U32 U64 U128 I8 I16 I32 I64 I128 F32 F64 Char Text)
    }
}

/// Passes over one value.
pub(super) fn skip_value(reader: &mut Reader<'_>) -> Result<(), Fault> {
    let mut open = 0_usize;
    loop {
        if open > 0 && take_end(reader) {
            open = open.saturating_sub(1);
        } else {
            match Token::read(reader)? {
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

/// Takes a token or an end that is known to be valid. Returns its tag and its bytes, without the length of a string.
#[cfg_attr(not(debug_assertions), inline(always))]
pub(super) fn take_raw<'de>(reader: &mut Reader<'de>) -> Option<(u8, &'de [u8])> {
    let (&tag, mut rest) = reader.rest().split_first()?;
    let length = match tag {
        tag::CHAR | tag::TEXT | tag::BYTES | tag::BYTE_LIST => {
            let mut after = Reader::new(rest);
            let length = after.varint_u64().ok()?;
            rest = after.rest();
            usize::try_from(length).ok()?
        }
        tag::U8..=tag::I128 => rest.iter().position(|byte| *byte < 0x80)?.wrapping_add(1),
        tag::F32 => 4,
        tag::F64 => 8,
        _ => 0,
    };
    let (content, rest) = rest.split_at_checked(length)?;
    *reader = Reader::new(rest);
    Some((tag, content))
}

/// Takes the end of a list, a tuple or a map, if that comes next.
#[inline]
pub(super) fn take_end(reader: &mut Reader<'_>) -> bool {
    let [tag::END, rest @ ..] = reader.rest() else { return false };
    *reader = Reader::new(rest);
    true
}
