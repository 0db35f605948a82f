//! The tools for tests: simulated networks, contracts, proxies and raw peers.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test that cannot go on has failed")]

#[path = "../../../tests/support/block_on.rs"]
mod block_on;
mod compatibility;
mod conformance_memory;
mod contract_loopback;
mod hub_system;
mod in_memory;
mod loopback;
mod minimal_system;
mod network;
mod own_system;
mod proxy;
mod raw_peer;
mod scenarios;
mod switchboard;
