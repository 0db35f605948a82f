//! The compressed form of a message (`docs/protocol.md`, section 5).
//!
//! It is the plain length, followed by *blocks*. Each block has a part of the message, either compressed by itself or as it is.

mod algorithm;
mod blocks;
mod repeats;

pub use self::{
    algorithm::Compression,
    blocks::{Compressed, DecompressError, decompress, plain_length},
};

/// `true` if this program can decompress messages.
pub const IS_AVAILABLE: bool = cfg!(feature = "compression");

/// Shorter calls, replies and stream items are not compressed. In bytes.
pub const LENGTH_MIN: usize = 1024;
