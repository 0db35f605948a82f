//! The encoding with names, for values that the compact one cannot carry (`docs/protocol.md`, section 11).
//!
//! It describes itself like JSON or CBOR. The crates ciborium, cbor4ii, minicbor-serde, serde-brief and pot do not fit:
//! - All of them write `Some(None)` as `None`, which the compact encoding keeps.
//! - serde reads tagged, untagged and flattened values from a buffer that is always human-readable, while other values
//!   survive only in their binary form. So `is_human_readable` has to be chosen for each value: see [`Dialect`].
//! - Peers choose the bytes, so the decoder has to charge the same budget of depth and memory as the compact one.

#![deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing, clippy::arithmetic_side_effects)]

mod deserializer;
mod difference;
mod fault_path;
mod json_input;
mod packed;
mod piece;
mod read_log;
mod reader;
mod renamed;
mod serializer;
mod short;
mod token;

pub use self::piece::Piece;
pub(super) use self::{
    deserializer::{deserialize, read_back},
    difference::{difference, is_conversion},
    packed::pack,
    read_log::ReadLog,
    reader::NamedReader,
    renamed::may_be_renamed,
    serializer::{Unwritable, Writer},
    token::{Dialect, MARK, Token, tag},
};
