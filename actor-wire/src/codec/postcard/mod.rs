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
mod verifier;

use std::{any::TypeId, marker::PhantomData};

use bytes::Bytes;
use serde::{Serialize, de::DeserializeOwned};

pub use self::limits::DecodeLimits;
pub(super) use self::{
    budget::{Budget, Outer},
    deserializer::{Deserializer, deserialize, keep_last},
    fault::Fault,
    reader::Reader,
};
use self::{
    choice::{choose, write_json},
    deserializer::{deserialize_into, deserialize_many, fill},
    plan::Plan,
    serializer::{Serializer, WrittenKind},
};
use super::{
    Codec, CodecError, DecodeContext, EncodeBuffer,
    erased::{Slot, Subject, UserType},
    named::{self, Dialect, MARK, Writer},
    schema::{self, Schema},
    trial::Trial,
};

/// The serialization requirement for serde types that own their data.
///
/// A type meets it if it derives [`serde::Serialize`] and [`serde::Deserialize`].
///
/// Values are written in the [postcard wire format](https://postcard.jamesmunns.com/wire-format): varints, zigzag for
/// signed integers, a length before lists, maps and strings, fields without names.
///
/// A value that would not come back from that format is written with names instead: `serde_json::Value`, tagged and
/// untagged enums, a struct with `#[serde(flatten)]` or with a field that is skipped. So is a value with a part of unknown
/// structure, which another version of its type could misread. A value that would not come back in either way is refused
/// when it is encoded.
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
        let (id, before) = (TypeId::of::<T>(), values.len());
        if context.written().is_none() && !top_level::is_byte_string(id) {
            let is_plain = top_level::plain(id).is_some();
            let _scope = if is_plain { None } else { Some(context.enter()) };
            deserialize_many(input, count, context.limits(), context.memory(), values, !is_plain)?;
        }
        for _ in values.len().saturating_sub(before)..count {
            values.push(Self::decode(input, context)?);
        }
        Ok(())
    }

    /// Returns an encoder that appends values in less time than [`encode`](Codec::encode) does one by one.
    #[doc(hidden)]
    #[inline(always)]
    #[must_use]
    pub fn encoder<T: Serialize + DeserializeOwned + 'static>() -> ValueEncoder<T> {
        ValueEncoder(plan_of(UserType::of::<T>()), PhantomData)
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
        let (ty, start) = (UserType::of::<T>(), out.position());
        let written = value.serialize(Serializer::new(out, Plan::of(ty)));
        choose(value, ty, written, true, out, start)
    }

    /// Takes `count` values that [`encode_named`](Self::encode_named) has written, like [`decode_many`](Self::decode_many).
    ///
    /// # Errors
    /// Returns the error of the first value that fails.
    #[doc(hidden)]
    pub fn decode_named<T: Serialize + DeserializeOwned>(
        input: &mut Bytes,
        count: usize,
        context: &DecodeContext,
        values: &mut Vec<T>,
    ) -> Result<(), CodecError> {
        for _ in 0..count {
            let mut slot = None;
            named::deserialize(&mut slot, input, context, None)?;
            values.push(slot.ok_or_else(empty_slot)?);
        }
        Ok(())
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
        if const { may_be_byte_string::<T>() } && top_level::encode(value, out) {
            return Ok(());
        }
        let (ty, start) = (UserType::of::<T>(), out.position());
        match value.serialize(Serializer::new(out, self.0)) {
            Ok(_) if top_level::plain(ty.id).is_some() => Ok(()),
            written => conclude(value, ty, written, self.0, out, start),
        }
    }
}

/// Keeps the code for byte strings out of most types.
const fn may_be_byte_string<T>() -> bool {
    align_of::<T>() == align_of::<Bytes>()
        && (size_of::<T>() == size_of::<Bytes>() || size_of::<T>() == size_of::<Vec<u8>>())
}

#[cfg_attr(not(debug_assertions), inline(always))]
fn plan_of(ty: UserType) -> &'static Plan {
    match top_level::plain(ty.id) {
        Some(plan) => plan,
        None => Plan::of(ty),
    }
}

/// Ends a value that was `written` from `start` on. Unless it is as its `plan` expects, it may get another encoding.
#[inline(never)]
fn conclude(
    value: &dyn Subject,
    ty: UserType,
    written: WrittenKind,
    plan: &Plan,
    out: &mut EncodeBuffer,
    start: usize,
) -> Result<(), CodecError> {
    match written {
        Ok(kind) if kind == plan.kind && out.doubted_at == 0 && !out.wants_names && !is_marked(out.since(start)) => {
            Ok(())
        }
        _ => choose(value, ty, written, out.wants_names && !Plan::takes_no_bytes(ty), out, start),
    }
}

#[cfg_attr(not(debug_assertions), inline(always))]
fn is_marked(input: &[u8]) -> bool {
    matches!(input, [first, ..] if *first == MARK[0]) && input.starts_with(&MARK)
}

/// Takes one value. Not generic, so that a type has one copy of its compact decoder.
fn decode_into(
    slot: &mut dyn Slot,
    ty: UserType,
    (size, is_plain): (usize, bool),
    input: &mut Bytes,
    context: &DecodeContext,
) -> Result<(), CodecError> {
    if !is_as_compiled(context) || !is_plain && is_marked(input) {
        return decode_other(slot, ty, input, context);
    }
    let _scope = if is_plain { None } else { Some(context.enter()) };
    fill(slot, size, input, context)
}

/// Returns `true` unless the values are JSON, or were written by another version.
#[inline]
fn is_as_compiled(context: &DecodeContext) -> bool {
    context.json().is_none() && context.written().is_none()
}

/// Takes a value that has names, or is JSON, or was written by another version.
#[inline(never)]
fn decode_other(
    slot: &mut dyn Slot,
    ty: UserType,
    input: &mut Bytes,
    context: &DecodeContext,
) -> Result<(), CodecError> {
    // The mark may belong to the next value.
    let takes_no_bytes = || context.written().map_or_else(|| Plan::takes_no_bytes(ty), Schema::takes_no_bytes);
    if context.json().is_some() || is_marked(input) && !takes_no_bytes() {
        return named::deserialize(slot, input, context, None);
    }
    match context.written() {
        Some(written) => context.scope(|| schema::read(slot, written, input, context.limits(), context.memory())),
        None => deserialize_into(slot, input, context),
    }
}

/// Reads a made-up value of the type, and writes it as the pieces of JSON.
pub(super) fn echo(ty: UserType, mut value: Bytes, context: &DecodeContext) -> Result<Bytes, CodecError> {
    let mut writer = Writer::appending(Vec::new(), Dialect::Gateway);
    let mut done = Ok(());
    (ty.with_slot)(&mut |slot| {
        done = named::deserialize(slot, &mut value, context, None)
            .and_then(|()| Trial::run(|| slot.write(&mut writer)).map_err(CodecError::new));
    });
    done.map(|()| writer.bytes.into())
}

#[cold]
fn empty_slot() -> CodecError {
    CodecError::new("no value was read")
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
        let (ty, mut slot) = (UserType::of::<T>(), None);
        let read = if const { may_be_byte_string::<T>() } && top_level::is_byte_string(ty.id) && is_as_compiled(context)
        {
            top_level::decode(&mut slot, input, context.memory())
        } else {
            decode_into(&mut slot, ty, (const { size_of::<T>() }, top_level::plain(ty.id).is_some()), input, context)
        };
        match (slot, read) {
            (_, Err(error)) => Err(error),
            (Some(value), Ok(())) => Ok(value),
            (None, Ok(())) => Err(empty_slot()),
        }
    }

    fn schema(with_defaults: bool) -> Schema {
        schema::trace(UserType::of::<T>(), with_defaults)
    }
}
