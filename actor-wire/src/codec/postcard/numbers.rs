//! Fast paths for lists of numbers that are a whole argument, result or item, in the format that serde has for them.
//!
//! serde passes numbers one by one, and shows no slice of them. So a list inside another type takes the usual path.

use std::any::{Any, TypeId};

use bytes::Bytes;

use super::{
    budget::Budget,
    deserializer::{keep_last, refusal},
    fault::Fault,
    reader::Reader,
};
use crate::codec::{CodecError, DecodeContext, EncodeBuffer};

/// The number of integers that are written on the stack, and then appended together.
const BATCH: usize = 64;
const VARINT_LENGTH_MAX: usize = 10;

trait Number: Sized {
    /// The fewest bytes that one takes.
    const LENGTH_MIN: usize;
    fn put_all(numbers: &[Self], out: &mut Vec<u8>);
    /// Takes `count` numbers. The caller has checked that `reader` has at least `LENGTH_MIN` bytes for each.
    fn take_all(reader: &mut Reader<'_>, count: usize) -> Result<Vec<Self>, Fault>;
}

macro_rules! floats {
    ($($float:ty)*) => {$(
        impl Number for $float {
            const LENGTH_MIN: usize = size_of::<Self>();

            fn put_all(numbers: &[Self], out: &mut Vec<u8>) {
                out.extend(numbers.iter().flat_map(|number| number.to_le_bytes()));
            }

            fn take_all(reader: &mut Reader<'_>, count: usize) -> Result<Vec<Self>, Fault> {
                let split = reader.rest().split_at_checked(count.saturating_mul(Self::LENGTH_MIN));
                let (bytes, rest) = split.ok_or(Fault::CutOff)?;
                *reader = Reader::new(rest);
                Ok(bytes.as_chunks().0.iter().map(|bytes| Self::from_le_bytes(*bytes)).collect())
            }
        }
    )*};
}

floats!(f32 f64);

/// Each row has the type, how its varint is read, and the conversions to that and back.
macro_rules! integers {
    ($($integer:ty, $varint:ident, |$number:ident| $to:expr, $from:expr;)*) => {$(
        impl Number for $integer {
            const LENGTH_MIN: usize = 1;

            fn put_all(numbers: &[Self], out: &mut Vec<u8>) {
                out.reserve(numbers.len());
                let mut bytes = [0; BATCH * VARINT_LENGTH_MAX];
                for batch in numbers.chunks(BATCH) {
                    let length = batch.iter().fold(0, |at, &$number| put_varint($to.into(), &mut bytes, at));
                    out.extend_from_slice(bytes.get(..length).unwrap_or_default());
                }
            }

            fn take_all(reader: &mut Reader<'_>, count: usize) -> Result<Vec<Self>, Fault> {
                let mut numbers = vec![0; count];
                let mut rest = *reader;
                let read = numbers.iter_mut().try_for_each(|slot| rest.$varint().map(|$number| *slot = $from));
                *reader = rest;
                read.map(|()| numbers)
            }
        }
    )*};
}

integers! {
    u32, varint_u32, |n| n, n;
    u64, varint_u64, |n| n, n;
    i32, varint_u32, |n| ((n << 1) ^ (n >> 31)).cast_unsigned(), ((n >> 1) ^ (n & 1).wrapping_neg()).cast_signed();
    i64, varint_u64, |n| ((n << 1) ^ (n >> 63)).cast_unsigned(), ((n >> 1) ^ (n & 1).wrapping_neg()).cast_signed();
}

/// Writes a varint `at` this position, and returns the position after it.
#[inline]
fn put_varint(mut number: u64, bytes: &mut [u8], mut at: usize) -> usize {
    while let Some(byte) = bytes.get_mut(at) {
        at = at.wrapping_add(1);
        if number < 0x80 {
            *byte = number as u8;
            break;
        }
        *byte = number as u8 | 0x80;
        number >>= 7;
    }
    at
}

/// Generates `is_list`, `encode` and `decode` for vectors of these numbers. An optimized build compares the types at
/// compile time, so that other types cost nothing.
macro_rules! lists {
    ($($number:ty)*) => {
        /// Returns `true` if [`decode`] takes this type.
        #[cfg_attr(not(debug_assertions), inline(always))]
        pub(super) fn is_list(id: TypeId) -> bool {
            $(id == TypeId::of::<Vec<$number>>())||*
        }

        /// Appends a list of numbers. Returns `false` for other types.
        #[cfg_attr(not(debug_assertions), inline(always))]
        pub(super) fn encode(value: &dyn Any, out: &mut EncodeBuffer) -> bool {
            $(if let Some(numbers) = value.downcast_ref::<Vec<$number>>() {
                out.put_varint(numbers.len() as u64);
                Number::put_all(numbers, out.copied_mut());
                return true;
            })*
            false
        }

        /// Takes a list of numbers from the front of `input`. `slot` is an `Option` of it.
        #[cfg_attr(not(debug_assertions), inline(always))]
        pub(super) fn decode(slot: &mut dyn Any, input: &mut Bytes, context: &DecodeContext) -> Result<(), CodecError> {
            $(if let Some(slot) = slot.downcast_mut::<Option<Vec<$number>>>() {
                *slot = Some(take(input, context)?);
            })*
            Ok(())
        }
    };
}

lists!(f32 f64 u32 u64 i32 i64);

/// Takes a list of numbers. Its announced length is checked against the input and the budget before it is allocated.
#[inline(never)]
fn take<N: Number>(input: &mut Bytes, context: &DecodeContext) -> Result<Vec<N>, CodecError> {
    let mut reader = Reader::new(input);
    let mut budget = Budget::new(context.limits(), context.memory(), input.len(), 0);
    let numbers = reader.count().and_then(|count| {
        if count.saturating_mul(N::LENGTH_MIN) > reader.left() {
            return Err(Fault::Length { announced: count as u64, left: reader.left() });
        }
        budget.charge_elements(count, size_of::<N>())?;
        N::take_all(&mut reader, count)
    });
    let left = reader.left();
    let numbers = numbers.map_err(|fault| refusal(&fault, input.len().saturating_sub(left)))?;
    budget.settle();
    keep_last(input, left);
    Ok(numbers)
}
