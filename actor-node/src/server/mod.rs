//! Serves the requests of peers. A call passes these files in the order of the table.
//!
//! | topic | files |
//! |---|---|
//! | reading from the connection, also while a method blocks | `reader.rs`, `takeover.rs` |
//! | finding the actor | `serve.rs` |
//! | the hooks that may refuse a request | `admission.rs`, `permission.rs` |
//! | interceptors, and what a call may wait for | `intercepted.rs`, `preparation.rs` |
//! | beginning the method | `begin.rs` |
//! | its result | `handler.rs`, `reply.rs`, `failures.rs` |
//!
//! The calls of gateways come in through `entry.rs` and `json.rs`. `promise.rs` lets one-way messages arrive during a shutdown.

pub(crate) mod admission;
pub(crate) mod begin;
pub(crate) mod encoded_reply;
pub(crate) mod entry;
pub(crate) mod failures;
pub(crate) mod handler;
pub(crate) mod intercepted;
pub(crate) mod json;
pub(crate) mod permission;
pub(crate) mod preparation;
pub(crate) mod promise;
pub(crate) mod reader;
pub(crate) mod reader_state;
pub(crate) mod reply;
pub(crate) mod running;
pub(crate) mod serve;
pub(crate) mod serving;
pub(crate) mod takeover;
pub(crate) mod watch;
