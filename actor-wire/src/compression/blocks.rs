//! Writes and reads the blocks of a compressed message.

use std::{borrow::Cow, ops::Range};

use bytes::Bytes;
use serde::Deserialize;

use super::{algorithm::Compression, repeats::has_repeats};
use crate::message_buffer;

/// The most plain bytes that a compressed block may have. This is part of the protocol.
pub(super) const BLOCK_LENGTH_MAX: usize = 128 * 1024;
/// A byte of LZ4 stands for at most this many plain ones.
const GROWTH_MAX: usize = 255;
/// A message has to lose at least one of this many parts. A smaller gain is not worth a copy on both nodes.
const GAIN_PARTS: usize = 32;
/// The most bytes that the two lengths before a block take.
const BLOCK_HEAD_MAX: usize = 16;

/// A message in its compressed form.
#[derive(Debug, Clone)]
pub struct Compressed {
    /// The algorithm of its blocks.
    pub algorithm: Compression,
    /// The plain length and the blocks.
    pub payload: Bytes,
}

impl Compressed {
    /// Compresses the `parts` of a message, each by itself, and leaves the bytes between them as they are. The message
    /// consists of `pieces`, and the parts are in order. Returns `None` if it does not shrink.
    pub(crate) fn of<'a>(
        algorithm: Compression,
        pieces: impl Iterator<Item = &'a [u8]>,
        parts: &[Range<usize>],
    ) -> Option<Self> {
        // A part with a long byte string has two pieces.
        let blocks = Vec::with_capacity(2 * parts.len());
        let mut message = Splitter { pieces, piece: &[], position: 0, blocks };
        let mut has_shrunk = false;
        for part in parts {
            message.split_up_to(part.start);
            for start in part.clone().step_by(BLOCK_LENGTH_MAX) {
                let first = message.blocks.len();
                message.split_up_to(part.end.min(start + BLOCK_LENGTH_MAX));
                if let Some(block) = Block::compress(algorithm, &message.blocks[first..]) {
                    message.blocks.truncate(first);
                    message.blocks.push(block);
                    has_shrunk = true;
                }
            }
        }
        if !has_shrunk {
            return None;
        }
        message.split_up_to(usize::MAX);
        let payload = join(message.position, &message.blocks)?;
        Some(Self { algorithm, payload })
    }
}

/// Cuts a message into plain blocks, without copying it.
struct Splitter<'a, I> {
    pieces: I,
    /// The rest of the latest piece.
    piece: &'a [u8],
    /// The number of the message's bytes that are in `blocks`.
    position: usize,
    blocks: Vec<Block<'a>>,
}

impl<'a, I: Iterator<Item = &'a [u8]>> Splitter<'a, I> {
    /// Adds a block for each piece before `end`, or before the end of the message.
    fn split_up_to(&mut self, end: usize) {
        while self.position < end {
            if self.piece.is_empty() {
                let Some(next) = self.pieces.next() else { return };
                self.piece = next;
                continue;
            }
            let plain_length = self.piece.len().min(end - self.position);
            let (bytes, rest) = self.piece.split_at(plain_length);
            self.piece = rest;
            self.position += plain_length;
            self.blocks.push(Block { plain_length, bytes: Cow::Borrowed(bytes) });
        }
    }
}

/// A part of a message. It is compressed if it has fewer bytes than its plain length.
struct Block<'a> {
    plain_length: usize,
    bytes: Cow<'a, [u8]>,
}

impl Block<'_> {
    /// Returns one compressed block in place of these plain ones, if that is shorter.
    fn compress(algorithm: Compression, blocks: &[Self]) -> Option<Self> {
        if !blocks.iter().any(|block| has_repeats(&block.bytes)) {
            return None;
        }
        let plain_length = blocks.iter().map(|block| block.plain_length).sum();
        let bytes = if let [only] = blocks {
            algorithm.compress(&only.bytes)
        } else {
            let pieces: Vec<&[u8]> = blocks.iter().map(|block| &*block.bytes).collect();
            algorithm.compress(&pieces.concat())
        };
        if bytes.len() < plain_length { Some(Self { plain_length, bytes: Cow::Owned(bytes) }) } else { None }
    }
}

/// Writes the payload of a message. Returns `None` if that would save too little.
fn join(plain_length: usize, blocks: &[Block<'_>]) -> Option<Bytes> {
    let length_max = plain_length - plain_length.div_ceil(GAIN_PARTS);
    let length: usize = blocks.iter().map(|block| block.bytes.len()).sum();
    if length > length_max {
        return None;
    }
    let mut payload = Vec::with_capacity(length + (blocks.len() + 1) * BLOCK_HEAD_MAX);
    postcard::to_extend(&plain_length, &mut payload).ok()?;
    for block in blocks {
        postcard::to_extend(&(block.plain_length, block.bytes.len()), &mut payload).ok()?;
        payload.extend_from_slice(&block.bytes);
    }
    if payload.len() <= length_max { Some(payload.into()) } else { None }
}

/// Returns the plain length that a compressed message claims. `payload` may be just its first chunk.
#[must_use]
pub fn plain_length(payload: &[u8]) -> Option<u64> {
    take(payload).ok().map(|(length, _)| length)
}

/// Returns the plain form of a compressed message. The caller has checked its [`plain_length`], because this allocates as much.
///
/// # Errors
/// If a block is damaged, or if the blocks do not add up to the plain length.
pub fn decompress(algorithm: Compression, payload: &[u8]) -> Result<Bytes, DecompressError> {
    let (claimed, mut rest) = take::<usize>(payload)?;
    check_lengths(claimed, rest)?;
    let mut plain = message_buffer::with_capacity(claimed);
    while !rest.is_empty() {
        let ((plain_length, block), after) = take::<(usize, &[u8])>(rest)?;
        rest = after;
        if block.len() == plain_length {
            plain.extend_from_slice(block);
            continue;
        }
        let start = plain.len();
        plain.resize(start + plain_length, 0);
        if !algorithm.decompress(block, &mut plain[start..]) {
            return Err(DecompressError::Block { claimed: plain_length });
        }
    }
    Ok(message_buffer::filled(plain))
}

/// Checks that the blocks can have the `claimed` plain length, so that a mere claim costs neither memory nor time.
fn check_lengths(claimed: usize, mut blocks: &[u8]) -> Result<(), DecompressError> {
    let mut length = 0;
    while !blocks.is_empty() {
        let ((plain_length, block), rest) = take::<(usize, &[u8])>(blocks)?;
        blocks = rest;
        if plain_length > claimed - length {
            return Err(DecompressError::Longer { claimed });
        }
        let compressed_max = BLOCK_LENGTH_MAX.min(block.len().saturating_mul(GROWTH_MAX));
        if plain_length < block.len() || plain_length > compressed_max.max(block.len()) {
            return Err(DecompressError::Block { claimed: plain_length });
        }
        length += plain_length;
    }
    if length < claimed { Err(DecompressError::Shorter { claimed, length }) } else { Ok(()) }
}

/// Reads a length or a block, and returns the rest.
#[allow(clippy::disallowed_methods, reason = "numbers and borrowed bytes are not nested, and allocate nothing")]
fn take<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<(T, &'a [u8]), DecompressError> {
    postcard::take_from_bytes(bytes).map_err(|_| DecompressError::Truncated)
}

/// What is wrong with a compressed message of a peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum DecompressError {
    /// A length or a block is incomplete.
    #[error("the compressed message ends in the middle of a block")]
    Truncated,
    /// The blocks have more bytes than the message claims.
    #[error("the compressed message claims a plain length of {claimed} bytes, but has more")]
    Longer {
        /// The plain length of the message, in bytes.
        claimed: usize,
    },
    /// The blocks have fewer bytes than the message claims.
    #[error("the compressed message claims a plain length of {claimed} bytes, but has only {length}")]
    Shorter {
        /// The plain length of the message, in bytes.
        claimed: usize,
        /// The plain bytes of its blocks.
        length: usize,
    },
    /// A block is invalid, or has another length than it claims.
    #[error("a block of the compressed message is damaged, or does not have its plain length of {claimed} bytes")]
    Block {
        /// The plain length of the block, in bytes.
        claimed: usize,
    },
}
