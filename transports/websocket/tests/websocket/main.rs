//! WebSocket connections, with and without TLS.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test that cannot go on has failed")]

mod browser;
mod certificates;
mod conformance;
mod conformance_secure;
mod strangers;
