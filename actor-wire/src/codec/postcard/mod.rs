//! The serialization requirement that the project ships: serde types in the postcard wire format.
//!
//! The crate `postcard` writes and reads the same bytes. Its deserializer has no limits: bytes from a peer could nest
//! until the stack overflows, announce 2^64 elements that take no bytes, or need hundreds of times their own length in
//! memory. Its serializer calls `memmove` for each integer and each length, which slows a stream of numbers.

#![deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing, clippy::arithmetic_side_effects)]

mod budget;
mod choice;
mod deserializer;
mod fault;
mod limits;
mod numbers;
mod own;
mod plan;
mod reader;
mod serializer;
#[cfg(test)]
mod tests;
mod top_level;
mod verifier;

use std::{
    any::{TypeId, type_name},
    marker::PhantomData,
};

use bytes::Bytes;
use serde::{Serialize, de::DeserializeOwned};

pub use self::limits::DecodeLimits;
pub(super) use self::{
    budget::{Budget, Outer},
    deserializer::{Deserializer, deserialize, keep_last},
    fault::Fault,
    plan::hash,
    reader::Reader,
    serializer::{Serializer, WrittenKind},
};
use self::{
    choice::{choose, put_json_value, write_json},
    deserializer::{deserialize_into, deserialize_many, fill},
    plan::Plan,
};
use super::{
    Codec, CodecError, DecodeContext, EncodeBuffer,
    erased::{Slot, Subject, UserType},
    named::{self, Dialect, MARK, Writer},
    schema::{self, Schema},
    trial::Trial,
};
use crate::assumptions::serde_json::JSON_VALUE;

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
/// when it is encoded. If a message grows to nearly 4 MiB, its further values have each name only once.
///
/// [`DecodeLimits`] limit the nesting and the memory of decoded values. A [`Bytes`] that is a whole argument or result
/// is not copied when it is written (from 2 KiB on) or read (from 16 KiB on). It then keeps its whole message in
/// memory.
///
/// A `Vec` of bytes, floats, or integers of 32 or 64 bits is fastest as a whole argument, result or item. Inside
/// another type, serde passes its numbers one by one.
///
/// # What is refused
/// To choose the encoding, the sender sometimes decodes its own bytes and compares the result with the value. So
/// `Serialize` may run several times for one call, and `Deserialize` and `Drop` may run on a copy. A type whose
/// `Serialize` writes something else than its `Deserialize` reads is written with names.
///
/// | refused | example |
/// |---|---|
/// | a variant that cannot be written or read | `#[serde(skip)]`, `#[serde(skip_deserializing)]` |
/// | a field that is not written, and has no default to take its place | `#[serde(skip_serializing)]` without `default` |
/// | a field that is not read, unless its value is the default anyway | `#[serde(skip_deserializing)]` |
/// | a value that `deserialize_with` changes, inside a type with `tag`, `untagged` or `flatten` | `""` that is read as `None` |
/// | a variant of an untagged enum that would be read as an earlier variant | `Long(1)`, if `Short(u32)` is declared first |
/// | what serde itself does not support with `tag`, `untagged` or `flatten` | a `u128` |
/// | a `SocketAddr` with a scope, beside a field that its human-readable form changes | a secret that is written as `***` |
///
/// - Two variants of an untagged enum may be written in the same way. The sender notices the mix-up only if the enum is
///   the whole value, and not a field of it.
/// - The sender may also miss a mix-up of two parts with one name, which JSON has as well. That concerns two variants
///   that are renamed alike, names that are swapped between `serialize` and `deserialize`, and a key of a flattened map
///   that is also a field of a flattened `Option`.
/// - Only serde's human-readable form has the scope of a `SocketAddr`. If a field beside it cannot be written in that form,
///   the address arrives without its scope.
/// - Outside the cases of the table, if `Deserialize` changes a value, the receiver gets the changed value.
/// - If `Deserialize` rejects an argument, as `try_from` can, the call fails with `BadArguments`. If the sender decodes
///   its own bytes, it notices that first, and the call fails with `Unencodable`.
/// - Each struct, enum, list, map, option and newtype counts as a level of nesting. A `serde_json::Value`, and a
///   tagged, untagged or flattened value, may be nested only an eighth as deep as the limit says. Decoding may use
///   1 MiB of stack, or 512 KiB on Windows.
///
/// # Other versions of a type
/// To find out the [`Schema`] of a type, a node calls its `Deserialize` with made-up values. If that panics, the node
/// catches the panic, and your panic hook does not see it. The schema of a method may have at most 16 KiB, which is
/// about a thousand fields. These parts of a type have an unknown structure:
///
/// - internally tagged and untagged enums, flattened structs, `serde_json::Value`, and the contents of an adjacently
///   tagged enum;
/// - the rest of a map or a tuple, after a type that is written with names or refuses all made-up values. For example,
///   if `Year` refuses them, the node never gets to see the `Totals` in a `BTreeMap<Year, Totals>`;
/// - the whole of a type that panics at a made-up value.
///
/// The receiver reads such a part as it would read JSON:
///
/// - Adding a field to a tuple variant works only from an old node to a new one, and only if the variant already had
///   two fields or more.
/// - If a field is renamed with `alias`, an old node refuses the value, because it has a field that the node does not
///   know, and lacks one that could hold it. The error names both. The old node does not notice the renaming if its own
///   version does not write that field, as with `skip_serializing_if`. It then takes the field for absent. The same
///   holds beyond 64 levels of nesting, and if `Serialize` fails there.
///
/// If you implement `Deserialize` for a struct by hand, give its visitor a `visit_map`. Without that, a parameter or
/// result that contains the struct cannot change at all. If such a struct changes in a process's message, or in the
/// stored result of an `exactly_once` call, the node does not notice the change.
#[doc(alias("schema_evolution", "self_describing"))]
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
        let id = TypeId::of::<T>();
        let before = values.len();
        if context.written().is_none() && !top_level::is_byte_string(id) && !numbers::is_list(id) {
            let is_plain = top_level::plain(id).is_some();
            let _scope = if is_plain { None } else { Some(context.enter()) };
            let stops_at_mark = !is_plain;
            deserialize_many(input, count, context.limits(), context.memory(), values, stops_at_mark)?;
        }
        // The fast path stops at the first value with names. The rest is decoded one by one.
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
        let ty = UserType::of::<T>();
        let start = out.position();
        let plan = Plan::of(ty);
        let written = value.serialize(Serializer::new(out, plan));
        let wants_names = true;
        choose(value, ty, written, plan, wants_names, out, start)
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
            named::deserialize(&mut slot, input, context)?;
            values.push(slot.ok_or_else(empty_slot)?);
        }
        Ok(())
    }

    /// Returns `true` if `input` begins with a value that is written with names, and not as its [`Schema`] says.
    #[must_use]
    pub fn is_named(input: &[u8]) -> bool {
        is_marked(input)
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
        if const { may_be_byte_string::<T>() }
            && (top_level::encode(value, out) || !out.wants_names && numbers::encode(value, out))
        {
            return Ok(());
        }
        if type_name::<T>() == JSON_VALUE && put_json_value(value, out) {
            return Ok(());
        }
        let ty = UserType::of::<T>();
        let start = out.position();
        match value.serialize(Serializer::new(out, self.0)) {
            // A plain type always reads what it writes, so it needs no check.
            Ok(_) if top_level::plain(ty.id).is_some() => Ok(()),
            written => conclude(value, ty, written, self.0, out, start),
        }
    }
}

/// Returns `true` if `T` has the layout of `Bytes` or of a `Vec`. As a constant, that keeps the code for byte strings and
/// lists of numbers out of most types.
const fn may_be_byte_string<T>() -> bool {
    align_of::<T>() == align_of::<Bytes>()
        && (size_of::<T>() == size_of::<Bytes>() || size_of::<T>() == size_of::<Vec<u8>>())
}

/// Returns the plan by which the encoding of a type's values is chosen. *Plain* types, such as the integers, have a
/// fixed one, because looking it up would cost more than encoding the value.
#[cfg_attr(not(debug_assertions), inline(always))]
fn plan_of(ty: UserType) -> &'static Plan {
    match top_level::plain(ty.id) {
        Some(plan) => plan,
        None => Plan::of(ty),
    }
}

/// Keeps the compact bytes from `start` on if they were written as `plan` expects, and do not begin like a value with
/// names. Otherwise, or if the reader wants names, `choose` decides on the encoding.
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
        Ok(kind) if kind == plan.kind && !out.is_doubted && !out.wants_names && !is_marked(out.since(start)) => Ok(()),
        _ => {
            let wants_names = out.wants_names && !Plan::takes_no_bytes(ty);
            choose(value, ty, written, plan, wants_names, out, start)
        }
    }
}

/// Returns `true` if a value with names comes next. The first byte alone rules that out for most values.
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
        return named::deserialize(slot, input, context);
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
        done = named::deserialize(slot, &mut value, context)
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
    const __PARAMETER: schema::ParameterType = schema::ParameterType::of::<T>();

    #[inline]
    fn encode(value: &T, out: &mut EncodeBuffer) -> Result<(), CodecError> {
        Self::encoder().encode(value, out)
    }

    /// Takes one value from the front of `input`. If that fails, `input` is unchanged.
    ///
    /// Bytes that follow the value stay in `input`. After the last value, the caller must check that nothing is left.
    #[inline]
    fn decode(input: &mut Bytes, context: &DecodeContext) -> Result<T, CodecError> {
        let ty = UserType::of::<T>();
        let mut slot = None;
        let read = if const { may_be_byte_string::<T>() } && top_level::is_byte_string(ty.id) && is_as_compiled(context)
        {
            top_level::decode(&mut slot, input, context.memory())
        } else if const { may_be_byte_string::<T>() }
            && numbers::is_list(ty.id)
            && is_as_compiled(context)
            && !is_marked(input)
        {
            numbers::decode(&mut slot, input, context)
        } else {
            let is_plain = top_level::plain(ty.id).is_some();
            decode_into(&mut slot, ty, (const { size_of::<T>() }, is_plain), input, context)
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
