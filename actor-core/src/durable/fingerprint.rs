//! Hashes of idempotency keys and of arguments. Only programs with entities or a gateway compile SHA-256.

use actor_wire::Piece;
use sha2::{Digest, Sha256};

use super::arguments::encode;
use crate::{Arguments, CodecError, MethodInfo};

/// Returns a hash of a method and its arguments, which is the same on every node. The order of a map or a set does not
/// count.
pub(super) fn fingerprint<Q: 'static, Args: Arguments<Q>>(
    method: &MethodInfo,
    arguments: &Args,
) -> Result<u64, CodecError> {
    let bytes = match encode(arguments, true).ok().and_then(|pieces| with_sorted_maps(&pieces)) {
        Some(sorted) => sorted.into(),
        None => encode(arguments, false)?,
    };
    Ok(stable_hash(&[method.actor().as_bytes(), method.method().as_bytes(), &bytes]))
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

/// Sorts the entries of all maps among these pieces of JSON.
fn with_sorted_maps(mut pieces: &[u8]) -> Option<Vec<u8>> {
    // The finished parts of the open list or map, and those of the ones around it.
    let (mut parts, mut outer) = (Vec::<Vec<u8>>::new(), Vec::new());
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
                    inner = inner.chunks(2).map(<[_]>::concat).collect();
                    inner.sort_unstable();
                }
                parts.push([head, &inner.concat(), taken].concat());
            }
            _ => parts.push(taken.into()),
        }
    }
    outer.is_empty().then(|| parts.concat())
}
