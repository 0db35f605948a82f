//! TLS connections.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test that cannot go on has failed")]

mod certificates;
mod conformance;
mod nodes;
mod strangers;
