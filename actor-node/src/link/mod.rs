//! One connection to a peer, and the session on it, which callers, the reader and the writer share.
//!
//! | topic | files |
//! |---|---|
//! | which task sends the buffer | `shared_session.rs`, `replies.rs`, `writer.rs` |
//! | the memory that all links share, and how large calls wait for it | `memory.rs`, `uploads.rs` |
//! | replies that a peer has not taken | `unsent.rs` |
//! | calls that hang | `abandoned.rs` |
//! | the order of calls when a peer reconnects | `session_order.rs` |
//! | receipts at a shutdown, and the end of a link | `leaving.rs`, `closing.rs` |

pub(crate) mod abandoned;
pub(crate) mod closing;
pub(crate) mod guard;
pub(crate) mod leaving;
pub(crate) mod memory;
pub(crate) mod origin;
pub(crate) mod peer_key;
pub(crate) mod replies;
pub(crate) mod session_order;
pub(crate) mod shared_session;
#[cfg(all(test, loom))]
mod tests;
pub(crate) mod unsent;
pub(crate) mod uploads;
pub(crate) mod watches;
pub(crate) mod writer;
pub(crate) mod writer_turns;
