//! Reads and writes records without a node, for the fuzzer and for tests of the format.

use actor_core::DecodeContext;
use bytes::Bytes;
use serde::{Serialize, de::DeserializeOwned};

use crate::record::{self, Notes};

/// The successive records of one entity.
#[derive(Debug, Default)]
pub struct Records(Notes);

impl Records {
    /// Reads a record.
    ///
    /// # Errors
    /// If it is not one of this type.
    pub fn read<A: Serialize + DeserializeOwned>(bytes: &[u8]) -> Result<(A, Self), Box<str>> {
        record::decode(bytes, &[], &DecodeContext::new(())).map(|(state, notes)| (state, Self(notes)))
    }

    /// Writes the next record.
    ///
    /// # Errors
    /// If the state is refused.
    pub fn write<A: Serialize + DeserializeOwned>(&mut self, state: &A) -> Result<Bytes, Box<str>> {
        record::encode(state, &mut self.0, &[], &DecodeContext::new(()))
    }
}
