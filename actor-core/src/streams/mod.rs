//! Streams on other actor systems than a node, which has its own.
//!
//! A stream travels as the id of a hidden actor at its source. The system's holds keep that actor alive, and with it the source.
//! The reader spawns a second hidden actor. Then the two take turns:
//!
//! 1. The reader *pulls* the part with the next number, whenever it has room. That call stays pending, so it fails if the source
//!    is lost.
//! 2. The source *puts* that part, by a call in the other direction. If it has had no item for a while, the part is empty.
//!
//! Code that is generic over a system cannot encode an argument or a result of its own, because it knows no type that the
//! system's requirement accepts. So a message travels in the header of its call, and a call can end only with a failure.
//! A system may change failures, so none of them counts as a confirmation: only the part confirms a pull, and only the next pull
//! confirms a part.
//!
//! Only `stream_end.rs` is compiled for each system, and none of it for a node.

mod inbox;
mod message;
mod port;
pub(crate) mod reader;
pub(crate) mod sending;
pub(crate) mod source;
pub(crate) mod stream_end;

pub(crate) use self::stream_end::{is_stream_end, register};
