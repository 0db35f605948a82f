//! Reads the messages that nodes exchange about themselves, within limits.

use serde::de::DeserializeOwned;

use super::{
    DecodeLimits, Postcard, Reader,
    deserializer::{read, refusal},
};
use crate::CodecError;

/// A tree of supervisors takes four levels for each of its own.
const DEPTH_MAX: u32 = 512;

impl Postcard {
    /// Reads a value of one of this project's own types. Ignores what follows it, which a later version may have added.
    ///
    /// # Errors
    /// If `bytes` do not begin with such a value, or it is nested too deeply, or takes too much memory for its length.
    #[doc(hidden)]
    pub fn read_own<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, CodecError> {
        Self::take_own(bytes).map(|(value, _)| value)
    }

    /// Reads a value like [`read_own`](Self::read_own), and also returns what follows it.
    ///
    /// # Errors
    /// As `read_own`.
    #[doc(hidden)]
    pub fn take_own<T: DeserializeOwned>(bytes: &[u8]) -> Result<(T, &[u8]), CodecError> {
        let limits = DecodeLimits { depth_max: DEPTH_MAX, ..DecodeLimits::default() };
        let mut reader = Reader::new(bytes);
        let value = read(&mut reader, &limits, None);
        let value = value.map_err(|fault| refusal(&fault, bytes.len().saturating_sub(reader.left())))?;
        Ok((value, reader.rest()))
    }
}
