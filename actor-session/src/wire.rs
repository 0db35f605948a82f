//! Reading and writing the fields of frames (`docs/protocol.md`, section 2).

use super::input::PREFIX_LENGTH_MAX;

/// The error for a field that is missing or invalid. Contains the field's name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Malformed(pub(crate) &'static str);

/// Takes fields from the front of a slice.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    pub(crate) fn new(bytes: &'a [u8]) -> Self {
        Self(bytes)
    }

    pub(crate) fn u8(&mut self, field: &'static str) -> Result<u8, Malformed> {
        let (first, rest) = self.0.split_first().ok_or(Malformed(field))?;
        self.0 = rest;
        Ok(*first)
    }

    pub(crate) fn bool(&mut self, field: &'static str) -> Result<bool, Malformed> {
        self.u8(field).and_then(|byte| if byte <= 1 { Ok(byte == 1) } else { Err(Malformed(field)) })
    }

    pub(crate) fn array<const N: usize>(&mut self, field: &'static str) -> Result<[u8; N], Malformed> {
        let (first, rest) = self.0.split_first_chunk::<N>().ok_or(Malformed(field))?;
        self.0 = rest;
        Ok(*first)
    }

    #[inline]
    pub(crate) fn u16(&mut self, field: &'static str) -> Result<u16, Malformed> {
        self.array(field).map(u16::from_le_bytes)
    }

    pub(crate) fn u64(&mut self, field: &'static str) -> Result<u64, Malformed> {
        self.array(field).map(u64::from_le_bytes)
    }

    /// Reads a number of up to 64 bits in LEB128. Only the shortest form is valid.
    #[inline(always)]
    pub(crate) fn varint(&mut self, field: &'static str) -> Result<u64, Malformed> {
        // Numbers of one or two bytes are read inline.
        let (value, after) = match self.0 {
            [low @ ..0x80, rest @ ..] => (u64::from(*low), Self(rest)),
            [low, high @ 1..0x80, rest @ ..] => (u64::from(low & 0x7f) | u64::from(*high) << 7, Self(rest)),
            _ => self.varint_long(field)?,
        };
        *self = after;
        Ok(value)
    }

    /// Returns the number and the reader behind it. A reference to the reader would keep it out of registers.
    fn varint_long(mut self, field: &'static str) -> Result<(u64, Self), Malformed> {
        let mut value = 0_u64;
        for shift in (0..64_u32).step_by(7) {
            let byte = self.u8(field)?;
            let bits = u64::from(byte & 0x7f);
            // The tenth byte holds the 64th bit and nothing else.
            if shift == 63 && bits > 1 {
                return Err(Malformed(field));
            }
            value |= bits << shift;
            if byte < 0x80 {
                // A last byte of zero adds nothing, so a shorter form exists.
                return if byte == 0 { Err(Malformed(field)) } else { Ok((value, self)) };
            }
        }
        Err(Malformed(field))
    }

    #[inline(always)]
    pub(crate) fn varint_u32(&mut self, field: &'static str) -> Result<u32, Malformed> {
        u32::try_from(self.varint(field)?).map_err(|_| Malformed(field))
    }

    pub(crate) fn take(&mut self, length: usize, field: &'static str) -> Result<&'a [u8], Malformed> {
        let (first, rest) = self.0.split_at_checked(length).ok_or(Malformed(field))?;
        self.0 = rest;
        Ok(first)
    }

    /// Reads a byte string with a length prefix, of at most `length_max` bytes.
    #[inline(always)]
    pub(crate) fn bytes(&mut self, length_max: usize, field: &'static str) -> Result<&'a [u8], Malformed> {
        let length = usize::try_from(self.varint(field)?).map_err(|_| Malformed(field))?;
        if length > length_max {
            return Err(Malformed(field));
        }
        self.take(length, field)
    }

    /// Reads a text with a length prefix, of at most `length_max` bytes.
    pub(crate) fn text(&mut self, length_max: usize, field: &'static str) -> Result<&'a str, Malformed> {
        std::str::from_utf8(self.bytes(length_max, field)?).map_err(|_| Malformed(field))
    }

    /// Takes all remaining bytes.
    #[inline]
    pub(crate) fn rest(&mut self) -> &'a [u8] {
        std::mem::take(&mut self.0)
    }

    /// Fails unless all bytes have been read.
    #[inline]
    pub(crate) fn end(&self) -> Result<(), Malformed> {
        if self.0.is_empty() { Ok(()) } else { Err(Malformed("end of frame")) }
    }
}

/// A buffer that fields can be written to.
pub(crate) trait Put {
    fn put(&mut self, bytes: &[u8]);

    #[inline]
    fn put_u8(&mut self, byte: u8) {
        self.put(&[byte]);
    }

    /// Writes a number in LEB128.
    #[inline(always)]
    fn put_varint(&mut self, mut value: u64) {
        while value >= 0x80 {
            // `as` keeps only the low bits, which is intended here.
            self.put_u8(value as u8 | 0x80);
            value >>= 7;
        }
        self.put_u8(value as u8);
    }

    /// Writes a byte string with a length prefix.
    fn put_bytes(&mut self, bytes: &[u8]) {
        self.put_varint(bytes.len() as u64);
        self.put(bytes);
    }
}

impl Put for Vec<u8> {
    #[inline]
    fn put(&mut self, bytes: &[u8]) {
        self.extend_from_slice(bytes);
    }
}

/// Room for the prefix of a frame, and the longest header without its variable parts: kind, id, flags, five varints and
/// a trace context take 82 bytes, and two more if the message is compressed.
const HEAD_LENGTH: usize = 96;

/// The short fields at the front of a frame. They are written on the stack first, because growing a shared buffer field
/// by field costs several times as much.
#[derive(Debug)]
pub(crate) struct Head<'a> {
    bytes: &'a mut [u8; HEAD_LENGTH],
    end: usize,
}

impl<'a> Head<'a> {
    pub(crate) const ROOM: [u8; HEAD_LENGTH] = [0; HEAD_LENGTH];

    /// Borrows the bytes instead of owning them, so that the compiler can keep `end` in a register.
    #[inline]
    pub(crate) fn new(bytes: &'a mut [u8; HEAD_LENGTH]) -> Self {
        Self { bytes, end: PREFIX_LENGTH_MAX }
    }

    /// Returns the room for the frame's prefix, and the fields behind it.
    #[inline]
    pub(crate) fn into_bytes(self) -> &'a mut [u8] {
        self.bytes.get_mut(..self.end).unwrap_or_default()
    }
}

impl Put for Head<'_> {
    #[inline(always)]
    fn put(&mut self, bytes: &[u8]) {
        let end = self.end.wrapping_add(bytes.len());
        let room = self.bytes.get_mut(self.end..end);
        debug_assert!(room.is_some(), "a header outgrew its buffer");
        if let Some(room) = room {
            room.copy_from_slice(bytes);
        }
        self.end = end;
    }

    #[inline(always)]
    fn put_u8(&mut self, byte: u8) {
        if let Some(room) = self.bytes.get_mut(self.end) {
            *room = byte;
        }
        self.end = self.end.wrapping_add(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_is_read_as_it_was_written() {
        for value in [0, 1, 127, 128, 300, u64::from(u32::MAX), u64::MAX - 1, u64::MAX] {
            let mut bytes = Vec::new();
            bytes.put_varint(value);
            let mut reader = Reader::new(&bytes);
            assert_eq!(reader.varint("number"), Ok(value));
            assert_eq!(reader.end(), Ok(()));
        }
    }

    #[test]
    fn a_number_beyond_64_bits_or_longer_than_needed_is_refused() {
        for bytes in [
            &[0xff; 10][..],
            &[0xff; 11],
            &[0x80],
            &[0x80, 0x00],
            &[0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x02],
        ] {
            assert_eq!(Reader::new(bytes).varint("number"), Err(Malformed("number")), "{bytes:?}");
        }
    }

    #[test]
    fn a_text_is_not_longer_than_its_limit_nor_than_its_frame() {
        let mut bytes = Vec::new();
        bytes.put_bytes(b"four");
        assert_eq!(Reader::new(&bytes).text(4, "text"), Ok("four"));
        assert_eq!(Reader::new(&bytes).text(3, "text"), Err(Malformed("text")));
        assert_eq!(Reader::new(&bytes[..4]).text(4, "text"), Err(Malformed("text")));
        assert_eq!(Reader::new(&[1, 0xff]).text(4, "text"), Err(Malformed("text")));
    }
}
