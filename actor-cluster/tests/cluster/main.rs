//! Clusters on a simulated network, in virtual time.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test that cannot go on has failed")]

mod leases;
mod many_entries;
mod membership;
mod partitions;
mod placing;
mod registry;
mod singleton;
mod surface;
mod timing;
mod trouble;
