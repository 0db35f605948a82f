//! The serialization requirement that the project ships: serde types in the postcard wire format.
//!
//! The crate `postcard` writes and reads the same bytes. Its deserializer has no limits: bytes from a peer could nest
//! until the stack overflows, announce 2^64 elements that take no bytes, or need hundreds of times their own length in
//! memory. Its serializer calls `memmove` for each integer and each length, which was a third of the work for a stream of
//! numbers.

#![deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing, clippy::arithmetic_side_effects)]

mod budget;
mod deserializer;
mod fault;
mod limits;
mod own;
mod reader;
mod serializer;
#[cfg(test)]
mod tests;
mod top_level;

use bytes::Bytes;
use serde::{Serialize, de::DeserializeOwned};

use self::deserializer::deserialize_many;
pub use self::limits::DecodeLimits;
pub(super) use self::{
    budget::{Budget, Outer},
    deserializer::{Deserializer, deserialize, refusal},
    fault::Fault,
    reader::Reader,
};
use super::{
    Codec, CodecError, DecodeContext, EncodeBuffer,
    schema::{self, Schema},
};

/// The serialization requirement for serde types that own their data.
///
/// A type meets it if it derives [`serde::Serialize`] and [`serde::Deserialize`].
///
/// Values are written in the [postcard wire format](https://postcard.jamesmunns.com/wire-format): varints, zigzag for
/// signed integers, a length before lists, maps and strings, fields without names. The format is not self-describing,
/// so `#[serde(untagged)]`, `#[serde(flatten)]`, internally tagged enums and `skip_serializing_if` cannot be read back.
///
/// [`DecodeLimits`] limit the nesting and the memory of decoded values. A [`Bytes`] that is a whole argument or result
/// is not copied when it is written (from 2 KiB on) or read (from 16 KiB on). It then keeps its whole message in
/// memory.
pub enum Postcard {}

impl Postcard {
    /// Takes `count` values from the front of `input`, and appends them to `values`. Stops at the first one that fails.
    ///
    /// Takes less time than to decode them one by one.
    ///
    /// # Errors
    /// Returns the error of the first value that fails.
    pub fn decode_many<T: Serialize + DeserializeOwned + 'static>(
        input: &mut Bytes,
        count: usize,
        context: &DecodeContext,
        values: &mut Vec<T>,
    ) -> Result<(), CodecError> {
        if top_level::is_byte_string::<T>() {
            return (0..count).try_for_each(|_| Self::decode(input, context).map(|value| values.push(value)));
        }
        let (limits, memory) = (context.limits(), context.memory());
        let mut decode = || match context.written() {
            None => deserialize_many(input, count, limits, memory, values),
            Some(written) => (0..count)
                .try_for_each(|_| schema::read(written, input, limits, memory).map(|value| values.push(value))),
        };
        if top_level::is_plain::<T>() { decode() } else { context.scope(decode) }
    }
}

#[diagnostic::do_not_recommend]
impl<T: Serialize + DeserializeOwned + 'static> Codec<T> for Postcard {
    #[inline]
    fn encode(value: &T, out: &mut EncodeBuffer) -> Result<(), CodecError> {
        if top_level::encode(value, out) { Ok(()) } else { serializer::serialize(value, out) }
    }

    /// Takes one value from the front of `input`. If that fails, `input` is unchanged.
    ///
    /// Bytes that follow the value stay in `input`. After the last value, the caller must check that nothing is left.
    #[inline]
    fn decode(input: &mut Bytes, context: &DecodeContext) -> Result<T, CodecError> {
        if let Some(written) = context.written() {
            return context.scope(|| schema::read(written, input, context.limits(), context.memory()));
        }
        if let Some(decoded) = top_level::decode(input, context.memory()) {
            return decoded;
        }
        if top_level::is_plain::<T>() {
            return deserialize(input, context.limits(), context.memory());
        }
        context.scope(|| deserialize(input, context.limits(), context.memory()))
    }

    fn schema(with_defaults: bool) -> Schema {
        schema::trace::<T>(with_defaults)
    }
}
