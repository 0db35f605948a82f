//! Clusters on a simulated network, in virtual time.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test that cannot go on has failed")]

mod leases;
mod many_entries;
mod many_members;
mod membership;
mod partitions;
mod placing;
mod registry;
mod singleton;
mod singleton_faults;
mod singleton_overlaps;
mod surface;
mod timing;
mod trouble;
