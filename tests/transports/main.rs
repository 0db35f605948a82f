//! The transports: each passes the conformance suite, and has tests of its own.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test that cannot go on has failed")]

mod connections;
mod guide;
mod nats;
mod planted;
mod quic;
mod tcp;
mod tls;
#[cfg(unix)]
mod unix;
mod websocket;
mod zoo;
