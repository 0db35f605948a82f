//! Rewrites the long lists of bytes in a value, so that release 0.1.1 reads it.

use super::{
    ReadLog, Writer,
    piece::put_length,
    token::{Token, tag, take_end},
};
use crate::codec::postcard::Reader;

/// A value without [`tag::BYTE_LIST`].
pub(in crate::codec) struct Released {
    pub(in crate::codec) bytes: Vec<u8>,
    /// `true` if a list takes two or three bytes for each of its own, because its type takes no byte string.
    pub(in crate::codec) has_grown: bool,
}

impl Released {
    /// Returns `None` if the value has no such list. `log` says how its type has read it.
    pub(in crate::codec) fn of(value: &Writer, log: &ReadLog) -> Option<Self> {
        if !value.has_byte_list {
            return None;
        }
        let mut reader = Reader::new(&value.bytes);
        let mut bytes = Vec::new();
        let mut has_grown = false;
        while let before @ [_, ..] = reader.rest() {
            // An end is no token. `Unit` stands in for it, so that the last arm below copies its byte.
            let token = if take_end(&mut reader) { Token::Unit } else { Token::read(&mut reader).ok()? };
            // The log identifies a list by the number of bytes that were left before it, so these numbers fall.
            let takes_byte_string = || log.byte_strings.binary_search_by(|left| before.len().cmp(left)).is_ok();
            match token {
                Token::ByteList(list) if takes_byte_string() => {
                    bytes.push(tag::BYTES);
                    put_length(list.len(), &mut bytes);
                    bytes.extend_from_slice(list);
                }
                Token::ByteList(list) => {
                    has_grown = true;
                    bytes.push(tag::LIST);
                    for byte in list {
                        bytes.push(tag::U8);
                        put_length((*byte).into(), &mut bytes);
                    }
                    bytes.push(tag::END);
                }
                _ => bytes.extend_from_slice(before.get(..before.len().saturating_sub(reader.left()))?),
            }
        }
        Some(Self { bytes, has_grown })
    }
}
