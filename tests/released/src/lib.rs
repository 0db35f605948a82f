//! A program as users write it, which is built against each release and against today's crates.
//!
//! A module that needs a later release than the first has that version as its feature.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test that cannot go on has failed")]
#![allow(deprecated, reason = "the releases have only the earlier forms")]
#![allow(missing_docs, reason = "the names say what is checked")]

pub mod cluster;
#[cfg(feature = "0.1.7")]
pub mod directory;
#[cfg(feature = "0.1.4")]
pub mod guests;
#[cfg(feature = "0.1.4")]
pub mod handover;
#[cfg(feature = "0.1.7")]
pub mod kinds;
#[cfg(feature = "0.1.2")]
pub mod ledgers;
#[cfg(feature = "0.1.6")]
pub mod lobby;
#[cfg(feature = "0.1.6")]
pub mod market;
pub mod placement;
#[cfg(feature = "0.1.3")]
pub mod results;
#[cfg(feature = "0.1.1")]
pub mod rooms;
#[cfg(feature = "0.1.3")]
pub mod services;
pub mod shop;
pub mod store;
pub mod stored;
#[cfg(feature = "0.1.5")]
pub mod users;
pub mod values;
pub mod wire;
#[cfg(feature = "0.1.5")]
pub mod workshop;

use std::time::Duration;

/// Longer than any step takes on a busy machine.
pub const PATIENCE: Duration = Duration::from_secs(60);
