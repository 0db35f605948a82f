//! Entities, as users see them.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod bank;
mod batches;
mod cluster;
mod effects;
mod files;
mod format;
mod former_owners;
mod history;
mod journal;
mod kinds;
mod memory;
mod moves;
mod once;
mod one_node;
mod references;
mod reminders;
mod shaky;
mod simulation;
mod stores;
mod trouble;
mod unknown_fields;
