//! What stands for a stream in a message.

use std::fmt;

use actor_wire::runtime::random;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::CodecError;

/// Proves that a request comes from the receiver of the stream. The id of an actor cannot, because it may be easy to guess.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct Secret([u8; 16]);

impl Secret {
    pub(super) fn random() -> Self {
        let bits = u128::from(random()) << 64 | u128::from(random());
        Self(bits.to_be_bytes())
    }

    /// Compares all bytes, so that the time does not reveal how many of them are right.
    pub(super) fn matches(self, other: Self) -> bool {
        u128::from_be_bytes(self.0) ^ u128::from_be_bytes(other.0) == 0
    }
}

/// Where a reader pulls, and what it shows there. It travels as hexadecimal text, which every encoding can carry.
pub(super) struct Address {
    pub(super) secret: Secret,
    /// The encoded id of the source's actor.
    pub(super) id: Bytes,
}

impl Address {
    pub(super) fn parse(text: &str) -> Result<Self, CodecError> {
        let invalid = || CodecError::new("the address of a stream is invalid");
        let bytes = from_hex(text).ok_or_else(invalid)?;
        let (secret, id) = bytes.split_first_chunk().ok_or_else(invalid)?;
        Ok(Self { secret: Secret(*secret), id: Bytes::copy_from_slice(id) })
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.secret.0.iter().chain(&self.id).try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

fn from_hex(text: &str) -> Option<Vec<u8>> {
    let (pairs, []) = text.as_bytes().as_chunks::<2>() else { return None };
    let digit = |byte: u8| char::from(byte).to_digit(16);
    pairs.iter().map(|&[high, low]| u8::try_from(digit(high)? * 16 + digit(low)?).ok()).collect()
}
