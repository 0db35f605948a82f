//! Entities, as users see them.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod bank;
mod batches;
mod cluster;
mod files;
mod format;
mod kinds;
mod once;
mod one_node;
mod references;
mod reminders;
mod shaky;
mod stores;
mod trouble;
mod unknown_fields;
