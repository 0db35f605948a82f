//! Hashes of idempotency keys and of arguments. Only programs with entities or a gateway compile SHA-256.

use actor_wire::Piece;
use bytes::Bytes;
use sha2::{Digest, Sha256};

use crate::{CodecError, MethodInfo};

/// How many parameters a later version of a method may have added.
const ADDED_MAX: usize = 2;
/// How many fields without a value an earlier version may lack. Each subset of them is tried.
const FIELDS_MAX: usize = 4;
/// Maximum number of fingerprints that are tried. Each costs a call.
const TRIED_MAX: usize = 32;
/// `None` in the encoding with names.
const NONE: &[u8] = &[1];

/// Makes an `Encode` write the pieces of JSON.
const AS_JSON: bool = true;
/// Makes an `Encode` write the system's usual encoding.
const AS_USUAL: bool = false;

/// Encodes the arguments of a call: as the pieces of JSON if it gets `true`.
pub(crate) type Encode<'a> = &'a dyn Fn(bool) -> Result<Bytes, CodecError>;

/// Returns a hash of a method and its arguments, which is the same on every node. The order of a map or a set does not
/// count.
pub(crate) fn fingerprint(method: &MethodInfo, encode: Encode<'_>) -> Result<u64, CodecError> {
    let bytes = match encode(AS_JSON).ok().and_then(|pieces| with_sorted_maps(&pieces, &mut |_| true)) {
        Some(sorted) => sorted.concat().into(),
        None => encode(AS_USUAL)?,
    };
    Ok(hash_of(method, &bytes))
}

/// Returns the fingerprints that other versions of the program give the same call, the likeliest last. These versions
/// lack parameters or fields that have no value here, or have further parameters without a value.
pub(super) fn of_other_versions(method: &MethodInfo, encode: Encode<'_>) -> Vec<u64> {
    let Ok(pieces) = encode(AS_JSON) else { return Vec::new() };
    let mut fields = Vec::<Vec<u8>>::new();
    // This pass only collects the names of the fields without a value.
    with_sorted_maps(&pieces, &mut |name| {
        if !fields.iter().any(|known| known == name) {
            fields.push(name.into());
        }
        true
    });
    // New fields mostly stand last.
    let fields = &fields[fields.len().saturating_sub(FIELDS_MAX)..];
    let mut empty = Vec::new();
    Piece::Object.put(&mut empty);
    Piece::End.put(&mut empty);
    let mut found = Vec::<u64>::new();
    let mut add = |values: &[Vec<u8>]| {
        let hash = hash_of(method, &values.concat());
        if !found.contains(&hash) {
            found.push(hash);
        }
    };
    // Each bit of `left_out` stands for one field, the lowest for the last field.
    for left_out in 0..1_usize << fields.len() {
        let mut is_kept = |name: &[u8]| {
            let bit = fields.iter().rev().position(|field| field == name);
            bit.is_none_or(|bit| (left_out >> bit) & 1 == 0)
        };
        let Some(mut values) = with_sorted_maps(&pieces, &mut is_kept) else { return Vec::new() };
        let mut longer = values.clone();
        add(&values);
        // An earlier version may lack the last parameters, if they have no value here.
        while values.pop_if(|value| value == NONE || *value == empty).is_some() {
            add(&values);
        }
        // A later version may have further parameters.
        if left_out == 0 {
            for _ in 0..ADDED_MAX {
                longer.push(NONE.into());
                add(&longer);
            }
        }
    }
    // Skip the first fingerprint, which is that of this version.
    found.into_iter().skip(1).take(TRIED_MAX).rev().collect()
}

fn hash_of(method: &MethodInfo, arguments: &[u8]) -> u64 {
    stable_hash(&[method.actor().as_bytes(), method.method_with_types().as_bytes(), arguments])
}

/// Returns 64 bits of a hash that is the same in every program, and that no input can be chosen for.
#[must_use]
pub fn stable_hash(parts: &[&[u8]]) -> u64 {
    let mut hash = Sha256::new();
    for part in parts {
        hash.update((part.len() as u64).to_be_bytes());
        hash.update(part);
    }
    hash.finalize().first_chunk().copied().map_or(0, u64::from_be_bytes)
}

/// Returns the values among these pieces of JSON, with the entries of all maps sorted. `is_kept` is asked about the name
/// of each field without a value.
fn with_sorted_maps(mut pieces: &[u8], is_kept: &mut dyn FnMut(&[u8]) -> bool) -> Option<Vec<Vec<u8>>> {
    // The finished parts of the open list or map, and those of the ones around it.
    let mut parts = Vec::<Vec<u8>>::new();
    let mut outer = Vec::new();
    while !pieces.is_empty() {
        let before = pieces;
        let piece = Piece::take(&mut pieces)?;
        let taken = &before[..before.len() - pieces.len()];
        match piece {
            Piece::List | Piece::Object | Piece::Map => outer.push((piece, taken, std::mem::take(&mut parts))),
            Piece::End => {
                let (kind, head, around) = outer.pop()?;
                let mut inner = std::mem::replace(&mut parts, around);
                if kind != Piece::List {
                    // The parts of an object or a map are keys and values in turn.
                    // An object's field without a value is left out unless `is_kept` wants it. A map keeps all entries.
                    let counts = |entry: &&[Vec<u8>]| {
                        kind == Piece::Map || entry.get(1).is_none_or(|value| value != NONE) || is_kept(&entry[0])
                    };
                    inner = inner.chunks(2).filter(counts).map(<[_]>::concat).collect();
                    inner.sort_unstable();
                }
                parts.push([head, &inner.concat(), taken].concat());
            }
            _ => parts.push(taken.into()),
        }
    }
    outer.is_empty().then_some(parts)
}
