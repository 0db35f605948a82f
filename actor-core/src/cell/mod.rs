//! One actor: its state, its mailbox, and running one job.
//!
//! Each actor has a cell (`actor_cell.rs`), which keeps its state behind a mailbox. An idle actor has no task. A short
//! call runs on the caller's own task, and a short message in a *round*, a task that runs ready actors one after the other
//! (`ready.rs`). A busy or slow actor has a task of its own (`task.rs`). Either way, a method begins in `begin.rs`.
//! Each call of a cloned server has a task and a state of its own (`cloned_call.rs`).
//!
//! Only `typed_actor.rs` and parts of `access.rs`, `work.rs`, `job.rs`, `execute.rs` and `implementation.rs` know the
//! actor's type.

pub(crate) mod abandoned;
pub(crate) mod access;
pub(crate) mod activity;
mod actor_cell;
mod admission;
pub(crate) mod any_call;
pub(crate) mod any_local;
mod begin;
pub(crate) mod caller_polled;
mod children;
pub(crate) mod cloned_call;
pub(crate) mod clones;
mod counted;
pub(crate) mod delegating;
pub(crate) mod direct;
mod end_errors;
pub(crate) mod end_listeners;
pub(crate) mod enqueue;
pub(crate) mod execute;
mod final_state;
pub(crate) mod implementation;
pub(crate) mod input_calls;
pub(crate) mod interleaving;
mod job;
pub(crate) mod link_kind;
pub(crate) mod links;
pub(crate) mod local_actor;
#[cfg(all(test, loom))]
mod loom_tests;
pub(crate) mod mailbox;
pub(crate) mod named;
pub(crate) mod once;
pub(crate) mod options;
pub(crate) mod overload;
mod overtime;
pub(crate) mod panics;
pub(crate) mod parts;
pub(crate) mod peer_answer;
mod pending_job;
pub(crate) mod pending_reply;
pub(crate) mod plain_ends;
pub(crate) mod ready;
pub(crate) mod recorder;
pub(crate) mod references;
mod released;
mod remains;
pub(crate) mod reply_cell;
pub(crate) mod resigned;
pub(crate) mod result_to;
pub(crate) mod running_job;
mod scheduling;
pub(crate) mod spare;
mod state;
pub(crate) mod stop_hook;
pub(crate) mod stopping;
mod task;
mod typed_actor;
mod work;

pub use self::work::Downcast;
pub(crate) use self::{actor_cell::*, admission::*, counted::Counted, job::*, remains::Remains, state::*, work::*};
