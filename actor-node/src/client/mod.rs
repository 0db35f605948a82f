//! Sends calls and one-way messages. A call passes these files in the order of the table.
//!
//! | topic | files |
//! |---|---|
//! | the request, and its route | `request.rs`, `send.rs` |
//! | the interceptors of its reference | `intercepted.rs` |
//! | finding a service or an entity | `forwarder/` |
//! | the session, and the reply | `pending.rs`, `reply_cell.rs` |
//!
//! `here.rs` runs an encoded call on an actor of this node. It alone uses the server.

pub(crate) mod forwarder;
pub(crate) mod here;
pub(crate) mod intercepted;
pub(crate) mod pending;
pub(crate) mod reply_cell;
pub(crate) mod request;
pub(crate) mod send;
