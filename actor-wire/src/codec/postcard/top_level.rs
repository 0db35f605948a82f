//! Fast paths for types that are a whole argument or result.
//!
//! The types are compared at compile time, so that other types cost nothing.

use std::any::{Any, TypeId};

use bytes::{Buf, Bytes};

use super::{budget::UNSHARED, deserializer::refusal, fault::Fault, reader::Reader};
use crate::codec::{CodecError, DecodeMemory, EncodeBuffer};

/// A shorter byte string is copied out of its message. Otherwise, a few bytes that are kept for long would keep alive
/// the 64 KiB that were read with them.
const SLICE_FROM: usize = 16 * 1024;

/// Appends [`Bytes`] without a copy, or `Vec<u8>` with one copy, in the format that serde writes. Returns `false` for
/// other types.
#[inline]
pub(super) fn encode<T: 'static>(value: &T, out: &mut EncodeBuffer) -> bool {
    let value = value as &dyn Any;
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

/// Takes [`Bytes`] or `Vec<u8>` from the front of `input`, in the format that serde reads. Returns `None` for other
/// types.
#[inline]
pub(super) fn decode<T: 'static>(
    input: &mut Bytes,
    memory: Option<&dyn DecodeMemory>,
) -> Option<Result<T, CodecError>> {
    let mut value: Option<T> = None;
    let slot = &mut value as &mut dyn Any;
    let taken = if let Some(slot) = slot.downcast_mut::<Option<Bytes>>() {
        take_byte_string(input, memory).map(|bytes| *slot = Some(bytes))
    } else {
        let slot = slot.downcast_mut::<Option<Vec<u8>>>()?;
        take_byte_string(input, memory).map(|bytes| *slot = Some(bytes.into()))
    };
    match taken {
        Ok(()) => value.map(Ok),
        Err(error) => Some(Err(error)),
    }
}

/// Returns `true` if [`decode`] takes a `T`.
#[inline]
pub(super) fn is_byte_string<T: 'static>() -> bool {
    TypeId::of::<T>() == TypeId::of::<Bytes>() || TypeId::of::<T>() == TypeId::of::<Vec<u8>>()
}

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

/// Returns `true` if a `T` surely holds no reference, so that no actor system is needed to decode it.
///
/// This covers the common small arguments, for which opening a scope would cost more than reading them.
#[inline]
pub(super) fn is_plain<T: 'static>() -> bool {
    macro_rules! is_one_of {
        ($($plain:ty),*) => { $(TypeId::of::<T>() == TypeId::of::<$plain>())||* };
    }
    is_one_of![
        (),
        bool,
        char,
        u8,
        u16,
        u32,
        u64,
        u128,
        usize,
        i8,
        i16,
        i32,
        i64,
        i128,
        isize,
        f32,
        f64,
        String,
        Vec<u8>,
        Vec<String>,
        Option<u64>,
        Option<String>
    ]
}
