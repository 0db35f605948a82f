//! Entities, as users see them.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod bank;
mod batches;
mod cluster;
mod files;
mod once;
mod one_node;
mod reminders;
mod shaky;
mod stores;
mod trouble;
