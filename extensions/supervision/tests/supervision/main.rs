//! Supervision trees in virtual time; most cases are those of Erlang's `supervisor_SUITE`.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test that cannot go on has failed")]

mod actor_group;
mod children;
mod dispatchers;
mod dynamic;
mod escalation;
mod families;
mod functions;
mod hook_time;
mod hostile;
mod links;
mod owners;
mod processes;
mod restarts;
mod shutdown;
mod strategies;
mod trees;
mod wired;
mod worker;
