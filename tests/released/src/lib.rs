//! A program as users write it, which is built against the last release and against today's crates.
//!
//! The fixtures of all releases have the names of its modules, types and methods, so those never change.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test that cannot go on has failed")]
#![allow(missing_docs, reason = "the names say what is checked")]

pub mod cluster;
pub mod directory;
pub mod exposing;
pub mod guests;
pub mod handover;
pub mod histories;
pub mod kinds;
pub mod ledgers;
pub mod library;
pub mod lobby;
pub mod market;
pub mod placement;
pub mod results;
pub mod rooms;
pub mod services;
pub mod shop;
pub mod store;
pub mod stored;
pub mod users;
pub mod values;
pub mod wire;
pub mod workshop;

use std::time::Duration;

use distributed_actor::{Node, NodeBuilder};

/// Longer than any step takes on a busy machine.
pub const PATIENCE: Duration = Duration::from_mins(1);

/// Returns a builder for a node that trusts all peers.
fn trusting() -> NodeBuilder {
    Node::builder().trust(|_| true)
}
