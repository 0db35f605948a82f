//! Sends a value through the codec.

use distributed_actor::{
    Bytes,
    error::CodecError,
    system::{Codec, DecodeContext, EncodeBuffer, Postcard},
};
use serde::{Serialize, de::DeserializeOwned};

/// A type that can be sent and compared.
pub(crate) trait Sendable: Serialize + DeserializeOwned + PartialEq + std::fmt::Debug + 'static {}

impl<T: Serialize + DeserializeOwned + PartialEq + std::fmt::Debug + 'static> Sendable for T {}

pub(crate) fn encode<T: Sendable>(value: &T) -> Result<Bytes, CodecError> {
    let mut out = EncodeBuffer::new();
    Postcard::encode(value, &mut out).map(|()| out.into_bytes())
}

/// Returns what arrives, or the sender's error. What was sent must be readable, also if another value follows it.
pub(crate) fn send<T: Sendable>(value: &T) -> Result<T, String> {
    let mut input = Bytes::from([&encode(value).map_err(|error| error.to_string())?[..], b"next"].concat());
    let arrived = Postcard::decode(&mut input, &DecodeContext::new(()));
    let arrived = arrived.unwrap_or_else(|error| panic!("{value:?} was sent, and cannot be read: {error}"));
    assert_eq!(input, b"next"[..], "{value:?}");
    Ok(arrived)
}
