//! Compares two values by what their `Serialize` writes, because they need not implement `PartialEq`.
//!
//! A hash table has another order after it was read. So the order of entries and elements does not count, nor that of
//! the bytes of a text, which may be a set that was joined.

use std::collections::{HashMap, HashSet};

use super::{
    ReadLog,
    token::{Token, tag, take_end, take_raw},
};
use crate::{codec::postcard::Reader, hash::hash_bytes};

/// The number of steps to a difference that are named.
const PATH_MAX: usize = 16;

/// Returns the path to a difference between two values that this process has written, such as `.items[2].price`.
pub(in crate::codec) fn difference<'a>(mut sent: &'a [u8], mut arrived: &'a [u8]) -> Option<String> {
    if sent == arrived || digest(&mut Reader::new(sent)) == digest(&mut Reader::new(arrived)) {
        return None;
    }
    let mut path = String::new();
    // Each pass descends into one part that differs.
    for _ in 0..PATH_MAX {
        let ours = parts(sent);
        let theirs = parts(arrived);
        let Some(lost) = only_in(&ours, &theirs).next().or_else(|| only_in(&theirs, &ours).next()) else { break };
        path.push_str(&lost.step);
        let at_step = |parts: &[ValuePart<'a>]| parts.iter().find(|part| part.step == lost.step).map(|part| part.value);
        let Some((sent_part, arrived_part)) = at_step(&ours).zip(at_step(&theirs)) else { break };
        sent = sent_part;
        arrived = arrived_part;
    }
    Some(path)
}

/// Returns `true` if the type has changed the value on purpose, as a `deserialize_with` may. That is assumed if the
/// type has read each part that differs as a definite type. A part that it has skipped, or has read as any value, is
/// *untyped* in the `log`, and may have been lost.
pub(in crate::codec) fn is_conversion(sent: &[u8], arrived: &[u8], log: &ReadLog) -> bool {
    // Checks whether a part that the log lists begins within `value`. The digest only serves to find where `value` ends.
    let has_untyped = |value: &[u8]| {
        let mut after = Reader::new(value);
        digest(&mut after);
        let first = log.untyped.partition_point(|left| *left > value.len());
        log.untyped.get(first).is_some_and(|left| *left > after.left())
    };
    let kind = |value| Token::read(&mut Reader::new(value)).ok();
    let mut open = vec![(sent, arrived)];
    while let Some((sent, arrived)) = open.pop() {
        let ours = parts(sent);
        let theirs = parts(arrived);
        let is_map = kind(sent) == Some(Token::Map);
        let has_parts = kind(sent) == kind(arrived) && (is_map || !ours.is_empty() && ours.len() == theirs.len());
        if !has_parts || log.untyped.binary_search_by(|left| sent.len().cmp(left)).is_ok() {
            if has_untyped(sent) {
                return false;
            }
            continue;
        }
        if !is_map {
            open.extend(changed_elements(&ours, &theirs).into_iter().zip(changed_elements(&theirs, &ours)));
            continue;
        }
        let lost = only_in(&ours, &theirs);
        let gained = only_in(&theirs, &ours);
        let mut gained: HashMap<_, _> = gained.map(|part| (part.place, part.value)).collect();
        let mut has_lost_key = false;
        for part in lost {
            match gained.remove(&part.place) {
                Some(arrived) => open.push((part.value, arrived)),
                None if has_untyped(part.value) => return false,
                None => has_lost_key = true,
            }
        }
        // A field that was not written has arrived with a default that it did not have.
        if !gained.is_empty() && !has_lost_key {
            return false;
        }
    }
    true
}

/// An element of a list, or an entry of a map.
struct ValuePart<'a> {
    /// Its piece of a path, such as `.price` or `[2]`.
    step: String,
    /// The hash of its key, or its position in a tuple.
    place: u64,
    digest: u64,
    value: &'a [u8],
}

/// Returns the parts among `these` that have no equal among `others`.
fn only_in<'p, 'a>(
    these: &'p [ValuePart<'a>],
    others: &[ValuePart<'a>],
) -> impl Iterator<Item = &'p ValuePart<'a>> + use<'p, 'a> {
    let others: HashSet<_> = others.iter().map(|part| part.digest).collect();
    these.iter().filter(move |part| !others.contains(&part.digest))
}

/// Returns the elements among `these` that are left when each of `others` has cancelled one equal element. An element
/// may have turned into a copy of its neighbour. Both lists have the same length.
fn changed_elements<'a>(these: &[ValuePart<'a>], others: &[ValuePart<'a>]) -> Vec<&'a [u8]> {
    // Those at the same position cancel each other first, so that the rest stays in pairs.
    let unequal: Vec<_> = these.iter().zip(others).filter(|(this, other)| this.digest != other.digest).collect();
    let mut unused = HashMap::<u64, usize>::new();
    for (_, other) in &unequal {
        let count = unused.entry(other.digest).or_default();
        *count = count.saturating_add(1);
    }
    let mut changed = Vec::new();
    for (this, _) in unequal {
        match unused.get_mut(&this.digest) {
            Some(count) if *count > 0 => *count = count.saturating_sub(1),
            _ => changed.push(this.value),
        }
    }
    changed
}

/// Returns the elements or entries of the value at the front of `value`. A number or a text has none.
fn parts(value: &[u8]) -> Vec<ValuePart<'_>> {
    let mut reader = Reader::new(value);
    let mut parts = Vec::new();
    let Ok(kind @ (Token::List | Token::Tuple | Token::Map)) = Token::read(&mut reader) else { return parts };
    while reader.left() > 0 && !take_end(&mut reader) {
        let mut key = reader;
        let (step, place) = if kind == Token::Map {
            let name = Token::read(&mut key).ok().and_then(|key| key.as_key());
            (format!(".{}", name.as_deref().unwrap_or("?")), digest(&mut reader))
        } else {
            let place = if kind == Token::Tuple { parts.len() as u64 } else { 0 };
            (format!("[{}]", parts.len()), place)
        };
        let value = reader.rest();
        parts.push(ValuePart { step, place, value, digest: pair(place, digest(&mut reader)) });
    }
    parts
}

/// Takes the next value, and returns its hash. The hashes of its parts are added up, so that their order does not count.
#[cfg_attr(not(debug_assertions), inline(always))]
fn digest(reader: &mut Reader<'_>) -> u64 {
    let Some((tag, bytes)) = take_raw(reader) else {
        *reader = Reader::new(&[]);
        return 0;
    };
    let content = match tag {
        tag::TEXT | tag::BYTES | tag::BYTE_LIST => bytes.iter().copied().map(byte_hash).fold(0, u64::wrapping_add),
        tag::SOME | tag::LIST | tag::TUPLE | tag::MAP => digest_parts(tag, reader),
        _ => hash_bytes(bytes),
    };
    // Rotated, so that a tag does not cancel a text of the same byte.
    mix(byte_hash(tag).rotate_left(1) ^ content)
}

/// Takes the parts of a value that has begun with the tag `kind`, and returns their hash.
fn digest_parts(kind: u8, reader: &mut Reader<'_>) -> u64 {
    if kind == tag::SOME {
        return digest(reader);
    }
    let mut sum = 0_u64;
    let mut position = 0_u64;
    while reader.left() > 0 && !take_end(reader) {
        let place = if kind == tag::MAP { digest(reader) } else { position };
        sum = sum.wrapping_add(pair(place, digest(reader)));
        if kind == tag::TUPLE {
            position = position.wrapping_add(1);
        }
    }
    sum
}

#[allow(clippy::indexing_slicing, reason = "the table has an entry for each byte")]
fn byte_hash(byte: u8) -> u64 {
    static HASHES: [u64; 256] = {
        let mut hashes = [0; 256];
        let mut byte = 0;
        while byte < hashes.len() {
            hashes[byte] = pair(1, byte as u64);
            byte += 1;
        }
        hashes
    };
    HASHES[usize::from(byte)]
}

/// Mixes two hashes into one, in which their order counts.
const fn pair(first: u64, second: u64) -> u64 {
    mix(mix(first) ^ second)
}

const fn mix(value: u64) -> u64 {
    let value = (value ^ value >> 31).wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    (value ^ value >> 29).wrapping_mul(0xd6e8_feb8_6659_fd93)
}
