//! The gateway in both directions, and with clients and servers in other languages.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test that cannot go on has failed")]

#[path = "../../../../tests/optional/log.rs"]
#[allow(dead_code, reason = "the tests of the node use the rest")]
mod log;
#[path = "../store/mod.rs"]
mod store;

mod clients;
mod codes;
mod entities;
mod grpc;
mod guards;
mod incoming;
mod json;
#[cfg(unix)]
mod open_files;
mod outgoing;
mod prost_store;
mod server;
mod web;
