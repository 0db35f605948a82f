//! Entities, as users see them.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod bank;
mod batches;
mod chats;
mod cluster;
mod collections;
mod effects;
mod endings;
mod exports;
mod files;
mod follow;
mod format;
mod former_owners;
mod history;
mod idempotency;
mod journal;
mod kinds;
mod live;
mod memory;
mod moves;
mod once;
mod one_node;
mod operations;
mod post_operations;
mod post_queues;
mod post_restores;
mod post_simulation;
mod post_versions;
mod posts;
mod purses;
mod refactorings;
mod references;
mod reminders;
mod restorable;
mod restores;
mod shaky;
mod simulation;
mod stores;
mod surroundings;
mod tripwire;
mod trouble;
mod unknown_fields;
