//! The optional transports, each with the conformance suite and tests of its own, and the testkit with optional parts.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test that cannot go on has failed")]

mod contract_protobuf;
mod frozen_owner;
mod nats;
mod peer;
mod quic;
mod tls;
mod together;
#[cfg(unix)]
mod unix;
mod websocket;
mod zoo;
