//! The serialization requirement that the project ships: serde types in the postcard wire format.
//!
//! The crate `postcard` writes and reads the same bytes. Its deserializer has no limits: bytes from a peer could nest
//! until the stack overflows, announce 2^64 elements that take no bytes, or need hundreds of times their own length in
//! memory. Its serializer calls `memmove` for each integer and each length, which was a third of the work for a stream of
//! numbers.

#![deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing, clippy::arithmetic_side_effects)]

mod budget;
mod choice;
mod deserializer;
mod fault;
mod limits;
mod own;
mod plan;
mod reader;
mod serializer;
#[cfg(test)]
mod tests;
mod top_level;

use std::marker::PhantomData;

use bytes::Bytes;
use serde::{Serialize, de::DeserializeOwned};

pub use self::limits::DecodeLimits;
pub(super) use self::{
    budget::{Budget, Outer},
    deserializer::{Deserializer, deserialize, refusal},
    fault::Fault,
    reader::Reader,
};
use self::{
    choice::{Compact, Subject, choose, write_json},
    deserializer::deserialize_many,
    plan::Plan,
};
use super::{
    Codec, CodecError, DecodeContext, EncodeBuffer,
    named::{self, MARK},
    schema::{self, Schema},
};

/// The serialization requirement for serde types that own their data.
///
/// A type meets it if it derives [`serde::Serialize`] and [`serde::Deserialize`].
///
/// Values are written in the [postcard wire format](https://postcard.jamesmunns.com/wire-format): varints, zigzag for
/// signed integers, a length before lists, maps and strings, fields without names.
///
/// A value that would not come back from that format is written with names instead: `serde_json::Value`, tagged and
/// untagged enums, a struct with `#[serde(flatten)]` or with a field that is skipped. A value that would not come back
/// with names either is refused when it is encoded.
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
        let (limits, memory, before) = (context.limits(), context.memory(), values.len());
        if context.written().is_none() {
            if top_level::is_plain::<T>() {
                return deserialize_many(input, count, limits, memory, values, |_| false);
            }
            context.scope(|| deserialize_many(input, count, limits, memory, values, is_marked))?;
        }
        let decoded = values.len().saturating_sub(before);
        (decoded..count).try_for_each(|_| Self::decode(input, context).map(|value| values.push(value)))
    }

    /// Returns an encoder that appends values in less time than [`encode`](Codec::encode) does one by one.
    #[doc(hidden)]
    #[inline(always)]
    #[must_use]
    pub fn encoder<T: Serialize + DeserializeOwned + 'static>() -> ValueEncoder<T> {
        let needs_no_plan = top_level::is_plain::<T>() || top_level::is_byte_string::<T>();
        ValueEncoder(if needs_no_plan { &plan::UNKNOWN } else { Plan::of::<T>() }, PhantomData)
    }

    /// Appends `value` with names, even if it does not need them. Only [`decode_named`](Self::decode_named) reads that.
    ///
    /// # Errors
    /// If the value would not come back as it is.
    #[doc(hidden)]
    pub fn encode_named<T: Serialize + DeserializeOwned + 'static>(
        value: &T,
        out: &mut EncodeBuffer,
    ) -> Result<(), CodecError> {
        let start = out.position();
        match serializer::serialize_by(Plan::of::<T>(), value, out) {
            Ok(_) => choose(value, Compact::Unwanted, out, start),
            Err(refusal) => Err(CodecError::new(refusal)),
        }
    }

    /// Takes `count` values that [`encode_named`](Self::encode_named) has written, like [`decode_many`](Self::decode_many).
    ///
    /// # Errors
    /// Returns the error of the first value that fails.
    #[doc(hidden)]
    pub fn decode_named<T: DeserializeOwned>(
        input: &mut Bytes,
        count: usize,
        context: &DecodeContext,
        values: &mut Vec<T>,
    ) -> Result<(), CodecError> {
        (0..count).try_for_each(|_| named::deserialize(input, context).map(|value| values.push(value)))
    }

    /// Returns `true` if `input` begins with a value that is written with names, and not as its [`Schema`] says.
    #[must_use]
    pub fn is_named(input: &[u8]) -> bool {
        is_marked(input)
    }

    /// Checks that a reader that knows only the compact format can read `message`. Version 0.1.0 is such a reader.
    ///
    /// # Errors
    /// If a value in the message is written with names.
    pub fn check_compact(message: &EncodeBuffer) -> Result<(), CodecError> {
        if message.contains(&MARK) { Err(choice::no_names("a value")) } else { Ok(()) }
    }
}

/// Appends values of one type, whose plan it has looked up once.
#[doc(hidden)]
pub struct ValueEncoder<T>(&'static Plan, PhantomData<fn(&T)>);

impl<T: Serialize + DeserializeOwned + 'static> ValueEncoder<T> {
    /// Does what [`Codec::encode`] does.
    ///
    /// # Errors
    /// If the value would not come back as it is.
    #[inline(always)]
    pub fn encode(&self, value: &T, out: &mut EncodeBuffer) -> Result<(), CodecError> {
        if out.is_json {
            return write_json(value, out);
        }
        if top_level::encode(value, out) {
            return Ok(());
        }
        if top_level::is_plain::<T>() {
            return serializer::serialize(value, out);
        }
        if out.wants_names && !Plan::takes_no_bytes::<T>() {
            return Postcard::encode_named(value, out);
        }
        let start = out.position();
        match serializer::serialize_by(self.0, value, out) {
            Ok(true) if !is_marked(out.since(start)) => Ok(()),
            Ok(_) => choose(value, Compact::Doubtful, out, start),
            Err(refusal) => choose(value, Compact::Failed(CodecError::new(refusal)), out, start),
        }
    }
}

#[inline(always)]
fn is_marked(input: &[u8]) -> bool {
    matches!(input, [first, ..] if *first == MARK[0]) && input.starts_with(&MARK)
}

#[diagnostic::do_not_recommend]
impl<T: Serialize + DeserializeOwned + 'static> Codec<T> for Postcard {
    #[inline]
    fn encode(value: &T, out: &mut EncodeBuffer) -> Result<(), CodecError> {
        Self::encoder().encode(value, out)
    }

    /// Takes one value from the front of `input`. If that fails, `input` is unchanged.
    ///
    /// Bytes that follow the value stay in `input`. After the last value, the caller must check that nothing is left.
    #[inline]
    fn decode(input: &mut Bytes, context: &DecodeContext) -> Result<T, CodecError> {
        if context.json().is_some() {
            return named::deserialize(input, context);
        }
        if let Some(written) = context.written() {
            if is_marked(input) && !written.takes_no_bytes() {
                return named::deserialize(input, context);
            }
            return context.scope(|| schema::read(written, input, context.limits(), context.memory()));
        }
        if let Some(decoded) = top_level::decode(input, context.memory()) {
            return decoded;
        }
        if top_level::is_plain::<T>() {
            return deserialize(input, context.limits(), context.memory());
        }
        if is_marked(input) && !Plan::takes_no_bytes::<T>() {
            return named::deserialize(input, context);
        }
        context.scope(|| deserialize(input, context.limits(), context.memory()))
    }

    fn schema(with_defaults: bool) -> Schema {
        schema::trace_with::<T>(with_defaults, Some(Subject::write))
    }
}
