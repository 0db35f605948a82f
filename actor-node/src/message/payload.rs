//! The arguments and results of operations.

use actor_core::{CodecError, EncodeBuffer, Postcard};
use bytes::Bytes;
use serde::{Serialize, de::DeserializeOwned};

/// The arguments or the result of an operation. Every serde type is one.
pub(crate) trait Payload: Sized + Send + 'static {
    fn write(&self, body: &mut EncodeBuffer) -> Result<(), CodecError>;

    /// Decodes a peer's bytes, within the limits for depth and memory.
    fn read(body: &Bytes) -> Result<Self, CodecError>;
}

impl<T: Serialize + DeserializeOwned + Send + 'static> Payload for T {
    /// Writes plain postcard. The codec for users' values would compile three more decoders for each type.
    fn write(&self, body: &mut EncodeBuffer) -> Result<(), CodecError> {
        body.put_slice(&postcard::to_vec(self).map_err(CodecError::new)?);
        Ok(())
    }

    fn read(body: &Bytes) -> Result<Self, CodecError> {
        Postcard::read_own(body)
    }
}
