//! The basic elements of the wire format: bytes, varints, strings.

use super::fault::Fault;

/// Reads from the front of a byte slice. A read that fails may have consumed a length, or an invalid string.
#[derive(Clone, Copy)]
pub(in crate::codec) struct Reader<'de> {
    rest: &'de [u8],
}

/// A varint: seven bits per byte, the lowest first; the top bit says that another byte follows.
///
/// Functions that are called here get the bytes, and not the reader. A loop that reads many values then keeps the reader
/// in registers.
macro_rules! varint {
    ($short:ident, $long:ident, $integer:ident) => {
        #[inline(always)]
        pub(in crate::codec) fn $short(&mut self) -> Result<$integer, Fault> {
            let (value, length) = match self.rest {
                [byte @ ..0x80, ..] => (u32::from(*byte), 1),
                rest => few_bytes(rest),
            };
            let (value, length) = if length > 0 && value <= $integer::MAX as u32 {
                (value as $integer, length)
            } else {
                Self::$long(self.rest)?
            };
            self.rest = self.rest.get(length..).unwrap_or_default();
            Ok(value)
        }

        /// Returns the value and its length.
        fn $long(bytes: &[u8]) -> Result<($integer, usize), Fault> {
            let mut value: $integer = 0;
            let mut shift = 0;
            for (index, byte) in bytes.iter().enumerate() {
                let group = $integer::from(byte & 0x7f);
                let shifted = group.wrapping_shl(shift);
                if shifted.wrapping_shr(shift) != group {
                    return Err(Fault::Varint($integer::BITS));
                }
                value |= shifted;
                if *byte < 0x80 {
                    return Ok((value, index.saturating_add(1)));
                }
                shift = shift.saturating_add(7);
                if shift >= $integer::BITS {
                    return Err(Fault::Varint($integer::BITS));
                }
            }
            Err(Fault::CutOff)
        }
    };
}

/// Reads a varint of two to four bytes, and returns its value and its length. The caller has ruled out one of a single
/// byte. The length is 0 if the varint is longer, or if fewer than four bytes are left.
///
/// Each length has a branch, so the processor can predict it, and begin the next value before it has this one.
fn few_bytes(bytes: &[u8]) -> (u32, usize) {
    let Some(bytes) = bytes.first_chunk() else { return (0, 0) };
    let bytes = u32::from_le_bytes(*bytes);
    let (bytes, length) = match bytes {
        _ if bytes & 0x8000 == 0 => (bytes & 0x7fff, 2),
        _ if bytes & 0x80_0000 == 0 => (bytes & 0x7f_ffff, 3),
        _ if bytes & 0x8000_0000 == 0 => (bytes, 4),
        _ => return (0, 0),
    };
    // Closes the gaps between the groups of seven bits, first in each half, then between the halves.
    let halves = bytes & 0x7f_007f | (bytes & 0x7f00_7f00) >> 1;
    (halves & 0x3fff | (halves & 0x3fff_0000) >> 2, length)
}

impl<'de> Reader<'de> {
    #[inline]
    pub(in crate::codec) fn new(rest: &'de [u8]) -> Self {
        Self { rest }
    }

    varint!(varint_u16, varint_u16_long, u16);
    varint!(varint_u32, varint_u32_long, u32);
    varint!(varint_u64, varint_u64_long, u64);
    varint!(varint_u128, varint_u128_long, u128);

    #[inline]
    pub(in crate::codec) fn byte(&mut self) -> Result<u8, Fault> {
        let Some((byte, rest)) = self.rest.split_first() else { return Err(Fault::CutOff) };
        self.rest = rest;
        Ok(*byte)
    }

    /// Reads a byte that is 0 or 1. `fault` makes the error for any other value.
    #[inline]
    pub(in crate::codec) fn flag(&mut self, fault: fn(u8) -> Fault) -> Result<bool, Fault> {
        let (flag, rest) = match self.rest {
            [0, rest @ ..] => (false, rest),
            [1, rest @ ..] => (true, rest),
            [other, ..] => return Err(fault(*other)),
            [] => return Err(Fault::CutOff),
        };
        self.rest = rest;
        Ok(flag)
    }

    #[inline]
    pub(in crate::codec) fn array<const LENGTH: usize>(&mut self) -> Result<[u8; LENGTH], Fault> {
        let Some((array, rest)) = self.rest.split_first_chunk() else { return Err(Fault::CutOff) };
        self.rest = rest;
        Ok(*array)
    }

    /// Reads the number of elements that follow. The bytes left do not bound it, because elements may take no bytes.
    #[inline]
    pub(in crate::codec) fn count(&mut self) -> Result<usize, Fault> {
        let announced = self.varint_u64()?;
        usize::try_from(announced).map_err(|_| Fault::Length { announced, left: self.left() })
    }

    /// Reads a length, and that many bytes.
    #[inline]
    pub(in crate::codec) fn byte_string(&mut self) -> Result<&'de [u8], Fault> {
        let announced = self.varint_u64()?;
        let split = usize::try_from(announced).ok().and_then(|length| self.rest.split_at_checked(length));
        let Some((bytes, rest)) = split else {
            return Err(Fault::Length { announced, left: self.left() });
        };
        self.rest = rest;
        Ok(bytes)
    }

    #[inline]
    pub(in crate::codec) fn string(&mut self) -> Result<&'de str, Fault> {
        std::str::from_utf8(self.byte_string()?).map_err(|_| Fault::Utf8)
    }

    /// Reads a character, which is written as a string of one.
    #[inline]
    pub(in crate::codec) fn character(&mut self) -> Result<char, Fault> {
        let mut characters = std::str::from_utf8(self.byte_string()?).map_err(|_| Fault::Char)?.chars();
        match (characters.next(), characters.next()) {
            (Some(character), None) => Ok(character),
            _ => Err(Fault::Char),
        }
    }

    /// Returns the bytes left.
    #[inline]
    pub(in crate::codec) fn rest(&self) -> &'de [u8] {
        self.rest
    }

    /// Returns the number of bytes left.
    #[inline]
    pub(in crate::codec) fn left(&self) -> usize {
        self.rest.len()
    }
}
