//! Tests the promises of the codec: the wire format of postcard, and limits that no input can bypass.

mod bytes;
mod garbage;
mod limits;
mod numbers;
mod wire;
mod zoo;

use ::bytes::Bytes;
use serde::{Serialize, de::DeserializeOwned};

use super::{DecodeLimits, Postcard, deserializer, top_level};
use crate::codec::{Codec, CodecError, DecodeContext, EncodeBuffer};

fn encode<T: Serialize + DeserializeOwned + 'static>(value: &T) -> Bytes {
    let mut out = EncodeBuffer::new();
    Postcard::encode(value, &mut out).unwrap();
    out.into_bytes()
}

/// Decodes like [`Codec::decode`], but without an actor system, which none of the types here needs.
fn decode_front<T: DeserializeOwned + 'static>(input: &mut Bytes, limits: &DecodeLimits) -> Result<T, CodecError> {
    decode_with(input, limits, None)
}

fn decode_with<T: DeserializeOwned + 'static>(
    input: &mut Bytes,
    limits: &DecodeLimits,
    memory: Option<&dyn crate::DecodeMemory>,
) -> Result<T, CodecError> {
    let mut byte_string = None;
    top_level::decode(&mut byte_string, input, memory)?;
    byte_string.map_or_else(|| deserializer::deserialize(input, limits, memory), Ok)
}

fn decode<T: DeserializeOwned + 'static>(input: impl Into<Bytes>) -> Result<T, CodecError> {
    decode_front(&mut input.into(), &tight())
}

/// Returns limits that short messages reach.
fn tight() -> DecodeLimits {
    DecodeLimits { depth_max: 128, heap_base_bytes: 64 * 1024, heap_per_message_byte: 32 }
}

/// Returns the error message for `input`, which must be refused.
fn refusal<T: DeserializeOwned + 'static>(input: impl Into<Bytes>) -> String {
    match decode::<T>(input) {
        Ok(_) => panic!("should be refused"),
        Err(error) => error.to_string(),
    }
}

fn varint(value: u64) -> Vec<u8> {
    ::postcard::to_vec(&value).unwrap()
}
