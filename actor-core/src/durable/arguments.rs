//! Encodes and decodes arguments without a message: to store them, to copy them, and to compare them.

use std::marker::PhantomData;

use actor_wire::Piece;
use bytes::Bytes;
use sha2::{Digest, Sha256};

use super::post::Written;
use crate::{
    Arguments, Codec, CodecError, DecodeContext, EncodeBuffer, EntityNames, InvocationDecoder, InvocationEncoder,
    MethodInfo, NameTable, catch_panic,
};

/// Encodes arguments, followed by the names of their entities.
pub(super) fn encode<Q: 'static, Args: Arguments<Q>>(arguments: &Args, is_json: bool) -> Result<Bytes, CodecError> {
    let mut writer = Writer { out: EncodeBuffer::new(), requirement: PhantomData };
    writer.out.set_json(is_json);
    let (written, names) = EntityNames::collect(|| arguments.record(&mut writer));
    if let Some(table) = names.to_table().filter(|_| !is_json) {
        writer.out.put_slice(table.bytes());
    }
    written.map(|()| writer.out.into_bytes())
}

/// Decodes arguments, which another version of their method may have `written`.
pub(super) fn decode<Q: 'static, Args: Arguments<Q>>(
    bytes: Bytes,
    written: Option<Written>,
    context: &DecodeContext,
) -> Result<Args, CodecError> {
    let names = NameTable::at_end_of(&bytes);
    let mut reader = Reader { bytes, written, position: 0, context: context.clone(), requirement: PhantomData };
    catch_panic(|| NameTable::scope(names.as_ref(), || Args::take(&mut reader)))
        .unwrap_or_else(|_| Err(CodecError::new("a `Deserialize` impl panicked")))
}

/// Returns a hash of a method and its arguments, which is the same on every node. The order of a map does not count.
pub(super) fn fingerprint<Q: 'static, Args: Arguments<Q>>(
    method: &MethodInfo,
    arguments: &Args,
) -> Result<u64, CodecError> {
    let bytes = match encode(arguments, true).ok().and_then(|pieces| with_sorted_maps(&pieces)) {
        Some(sorted) => sorted.into(),
        None => encode(arguments, false)?,
    };
    Ok(hash_of(&[method.actor().as_bytes(), method.method().as_bytes(), &bytes]))
}

/// Returns 64 bits of a hash that no input can be chosen for.
pub(super) fn hash_of(parts: &[&[u8]]) -> u64 {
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

struct Writer<Q> {
    out: EncodeBuffer,
    requirement: PhantomData<fn() -> Q>,
}

impl<Q: 'static> InvocationEncoder for Writer<Q> {
    type Requirement = Q;
    type Error = CodecError;

    fn record_argument<T: 'static>(&mut self, value: &T) -> Result<(), CodecError>
    where
        Q: Codec<T>,
    {
        Q::encode(value, &mut self.out)
    }

    fn done(&mut self) -> Result<(), CodecError> {
        Ok(())
    }
}

struct Reader<Q> {
    bytes: Bytes,
    written: Option<Written>,
    position: usize,
    context: DecodeContext,
    requirement: PhantomData<fn() -> Q>,
}

impl<Q: 'static> InvocationDecoder for Reader<Q> {
    type Requirement = Q;
    type Error = CodecError;

    fn next_argument<T: 'static>(&mut self) -> Result<T, CodecError>
    where
        Q: Codec<T>,
    {
        let written = self.written.as_ref().and_then(|written| written.get(self.position)?.clone());
        self.position += 1;
        Q::decode(&mut self.bytes, &self.context.clone().with_written(written))
    }
}
