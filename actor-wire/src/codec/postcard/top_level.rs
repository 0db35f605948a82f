//! Fast paths for types that are a whole argument or result.
//!
//! An optimized build compares the types at compile time, so that other types cost nothing. No function here is generic,
//! so they cost no code in other builds either.

use std::any::{Any, TypeId};

use bytes::{Buf, Bytes};

use super::{
    budget::UNSHARED,
    deserializer::refusal,
    fault::Fault,
    plan::{self, Plan},
    reader::Reader,
};
use crate::codec::{CodecError, DecodeMemory, EncodeBuffer};

/// A shorter byte string is copied out of its message. Otherwise, a few bytes that are kept for long would keep alive
/// the 64 KiB that were read with them.
const SLICE_FROM: usize = 16 * 1024;

/// Appends [`Bytes`] without a copy, or `Vec<u8>` with one copy, in the format that serde writes. Returns `false` for
/// other types.
#[cfg_attr(not(debug_assertions), inline(always))]
pub(super) fn encode(value: &dyn Any, out: &mut EncodeBuffer) -> bool {
    if let Some(bytes) = value.downcast_ref::<Bytes>() {
        out.put_varint(bytes.len() as u64);
        out.put_bytes_of(bytes);
        return true;
    }
    let Some(bytes) = value.downcast_ref::<Vec<u8>>() else { return false };
    out.put_varint(bytes.len() as u64);
    out.put_slice(bytes);
    true
}

/// Takes [`Bytes`] or `Vec<u8>` from the front of `input`, in the format that serde reads. `slot` is an `Option` of it.
#[cfg_attr(not(debug_assertions), inline(always))]
pub(super) fn decode(
    slot: &mut dyn Any,
    input: &mut Bytes,
    memory: Option<&dyn DecodeMemory>,
) -> Result<(), CodecError> {
    if let Some(slot) = slot.downcast_mut::<Option<Bytes>>() {
        *slot = Some(take_byte_string(input, memory)?);
    } else if let Some(slot) = slot.downcast_mut::<Option<Vec<u8>>>() {
        *slot = Some(take_byte_string(input, memory)?.into());
    }
    Ok(())
}

/// Returns `true` if [`decode`] takes this type.
#[cfg_attr(not(debug_assertions), inline(always))]
pub(super) fn is_byte_string(id: TypeId) -> bool {
    id == TypeId::of::<Bytes>() || id == TypeId::of::<Vec<u8>>()
}

/// Takes a byte string. It shares the memory of the message if it is long, or is the end of a message with no other owner.
fn take_byte_string(input: &mut Bytes, memory: Option<&dyn DecodeMemory>) -> Result<Bytes, CodecError> {
    let mut reader = Reader::new(input);
    let found = reader.byte_string();
    let left = reader.left();
    let end = input.len().saturating_sub(left);
    let bytes = match found {
        Ok(bytes) => bytes,
        Err(fault) => return Err(refusal(&fault, end)),
    };
    if bytes.len() > UNSHARED && memory.is_some_and(|memory| !memory.take(bytes.len())) {
        return Err(refusal(&Fault::NoMemory(bytes.len()), end));
    }
    if bytes.len() < SLICE_FROM && !(left == 0 && input.is_unique()) {
        let copy = Bytes::copy_from_slice(bytes);
        input.advance(end);
        return Ok(copy);
    }
    // Slices the message in place. The last value takes over `input`, which saves a reference count.
    let start = end.saturating_sub(bytes.len());
    let mut taken = if left == 0 { std::mem::take(input) } else { input.split_to(end) };
    taken.advance(start);
    Ok(taken)
}

/// Returns the plan (`plan.rs`) of a plain type: one that is deserialized as it is serialized, and that needs no actor
/// system to be decoded.
///
/// This covers the common small arguments, for which finding a plan or opening a scope would cost more than the value.
#[cfg_attr(not(debug_assertions), inline(always))]
pub(super) fn plain(id: TypeId) -> Option<&'static Plan> {
    macro_rules! is_one_of {
        ($($plain:ty),*) => { $(id == TypeId::of::<$plain>())||* };
    }
    if is_one_of![u8, u16, u32, u64, u128, usize, i8, i16, i32, i64, i128, isize]
        || is_one_of![(), bool, char, f32, f64, String, Vec<u8>, Bytes]
    {
        Some(&plan::UNKNOWN)
    } else if is_one_of![Vec<String>, Option<String>] {
        Some(&plan::OF_TEXT)
    } else if is_one_of![Option<u64>] {
        Some(&plan::OF_U64)
    } else {
        None
    }
}
