//! The numbers and lengths of the nodes' encoding.

use crate::Invalid;

/// Reads a value that a method has returned.
pub(crate) struct Reader<'a>(pub(crate) &'a [u8]);

impl<'a> Reader<'a> {
    pub(crate) fn take(&mut self, length: usize) -> Result<&'a [u8], Invalid> {
        let (taken, rest) = self.0.split_at_checked(length).ok_or_else(|| Invalid::new("the value ends early"))?;
        self.0 = rest;
        Ok(taken)
    }

    pub(crate) fn array<const N: usize>(&mut self) -> Result<[u8; N], Invalid> {
        let (taken, rest) = self.0.split_first_chunk().ok_or_else(|| Invalid::new("the value ends early"))?;
        self.0 = rest;
        Ok(*taken)
    }

    pub(crate) fn flag(&mut self) -> Result<bool, Invalid> {
        self.array::<1>().map(|[flag]| flag != 0)
    }

    pub(crate) fn varint(&mut self) -> Result<u128, Invalid> {
        let mut number = 0;
        for shift in (0..128).step_by(7) {
            let [byte] = self.array()?;
            number |= u128::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(number);
            }
        }
        Err(Invalid::new("a number is too long"))
    }

    pub(crate) fn unsigned(&mut self, bits: u32) -> Result<u128, Invalid> {
        if bits == 8 { self.array::<1>().map(|[byte]| byte.into()) } else { self.varint() }
    }

    pub(crate) fn signed(&mut self, bits: u32) -> Result<i128, Invalid> {
        if bits == 8 {
            return self.array::<1>().map(|[byte]| byte.cast_signed().into());
        }
        let zigzag = self.varint()?;
        Ok(((zigzag >> 1) ^ (zigzag & 1).wrapping_neg()).cast_signed())
    }

    pub(crate) fn length(&mut self) -> Result<usize, Invalid> {
        usize::try_from(self.varint()?).map_err(|_| Invalid::new("a length is too large"))
    }

    pub(crate) fn bytes(&mut self) -> Result<&'a [u8], Invalid> {
        let length = self.length()?;
        self.take(length)
    }
}

pub(crate) fn put_varint(mut number: u128, out: &mut Vec<u8>) {
    while number >= 0x80 {
        out.push(number as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}

/// Writes an integer that has to fit into this number of bits.
pub(crate) fn put_unsigned(number: u128, bits: u32, out: &mut Vec<u8>) -> Result<(), Invalid> {
    if bits < 128 && number >> bits != 0 {
        return Err(Invalid::new(format!("{number} does not fit into {bits} bits")));
    }
    if bits == 8 {
        out.push(number as u8);
    } else {
        put_varint(number, out);
    }
    Ok(())
}

/// Writes an integer that has to fit into this number of bits.
pub(crate) fn put_signed(number: i128, bits: u32, out: &mut Vec<u8>) -> Result<(), Invalid> {
    if bits < 128 && !matches!(number >> (bits - 1), 0 | -1) {
        return Err(Invalid::new(format!("{number} does not fit into {bits} bits")));
    }
    if bits == 8 {
        out.push(number as u8);
    } else {
        put_varint(((number << 1) ^ (number >> 127)).cast_unsigned(), out);
    }
    Ok(())
}

pub(crate) fn put_bytes(bytes: &[u8], out: &mut Vec<u8>) {
    put_varint(bytes.len() as u128, out);
    out.extend_from_slice(bytes);
}
