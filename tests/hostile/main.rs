//! Attacks on a node by hostile peers over TCP. The node holds its limits, its other peers do not notice, and nothing
//! stays behind. `bad_input` has the single malformed inputs.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test that cannot go on has failed")]

#[path = "../support/besiege.rs"]
mod besiege;
#[path = "../support/isolated.rs"]
mod isolated;
#[path = "../support/mod.rs"]
mod support;

mod allocations;
mod bad_input;
mod calls;
mod cuts;
mod descriptors;
mod heap;
mod idle;
mod memory;
mod programs;
mod scene;
mod siege;
mod soak;
mod strangers;
mod streams;
mod unread;
mod watches;

actor_testkit::count_heap!();
