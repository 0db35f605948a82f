//! The tools for tests: simulated networks, contracts, proxies and raw peers.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test that cannot go on has failed")]

mod conformance_memory;
mod contract_loopback;
mod guide_system;
mod in_memory;
mod loopback;
mod network;
mod proxy;
mod raw_peer;
mod scenarios;
