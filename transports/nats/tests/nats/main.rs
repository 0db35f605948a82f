//! Tests against a real NATS server, which they start themselves: see `.ci/servers`.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "helpers of tests")]

mod conformance;
mod conformance_secure;
mod failover;
mod logins;
mod nodes;
mod server;
