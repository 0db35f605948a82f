//! Streams on other actor systems than a node, which has its own.
//!
//! A stream travels as an address: the id of a hidden actor at its source, and a random secret. The system's holds keep that
//! actor alive, and with it the source. Whenever the reader has room, it *pulls* the part with the next number, through
//! `ActorSystem::remote_pull`. If the source has had no item for a while, the part is empty, and the reader pulls again.
//!
//! | file | job |
//! |---|---|
//! | `address.rs`, `message.rs` | what travels |
//! | `sending.rs` | finds the streams in a message that is being encoded |
//! | `inbox.rs`, `source.rs` | admit the reader's requests, and answer them with items |
//! | `reader.rs` | pulls and decodes items |
//! | `port.rs`, `stream_end.rs` | hide the type of the system from the other files |
//!
//! Only `stream_end.rs` is compiled for each system, and none of it for a node.

mod address;
mod inbox;
mod message;
mod port;
pub(crate) mod reader;
pub(crate) mod sending;
pub(crate) mod source;
pub(crate) mod stream_end;

pub(crate) use self::stream_end::{is_stream_end, register};
