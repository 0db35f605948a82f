//! Attacks on a node by hostile peers over TCP. The node holds its limits, its other peers do not notice, and nothing
//! stays behind. `tests/bad_input` has the single malformed inputs.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test that cannot go on has failed")]

mod calls;
mod cuts;
mod descriptors;
mod memory;
mod programs;
mod scene;
mod strangers;
mod streams;
#[path = "../support/mod.rs"]
mod support;
mod unread;
mod watches;

actor_testkit::count_heap!();
