//! Actors on one node: order, mailboxes, deadlines, ends, links and timers.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test that cannot go on has failed")]

#[path = "../support/block_on.rs"]
mod block_on;
#[path = "../support/isolated.rs"]
mod isolated;
#[path = "../support/stopping.rs"]
mod stopping;

mod busy;
mod cancelling;
mod chain;
mod cloned;
mod conditions;
mod deadlines;
mod delegated;
mod dispatchers;
mod empty_protocols;
mod ends;
mod execution;
mod foreign_errors;
mod from_tarpc;
mod generic_protocols;
mod groups;
mod inline_awaits;
mod inline_takeover;
mod links;
mod local_methods;
mod macro_fragments;
mod macro_input;
mod macro_surface;
mod mailbox;
mod one_way;
mod order;
mod own_timeout;
mod plain_for_async;
mod protocol_instances;
mod protocols;
mod reentrancy;
mod references;
mod same_names;
mod scheduling;
mod short_messages;
mod spans;
mod standalone;
mod timers;
