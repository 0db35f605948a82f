//! One actor: its state, its mailbox, and running one job.
//!
//! Each actor has a cell (`actor_cell.rs`), which keeps its state behind a mailbox. An idle actor has no task. A short
//! call runs on the caller's own task, and a short message in a *round*, a task that runs ready actors one after the other
//! (`ready.rs`). A busy or slow actor has a task of its own (`task.rs`). Either way, a method begins in `begin.rs`.
//! Each call of a cloned server has a task and a state of its own (`cloned_call.rs`).
//!
//! Only `typed_actor.rs` and parts of `access.rs`, `work.rs`, `job.rs`, `execute.rs` and `implementation.rs` know the
//! actor's type.
//!
//! | topic | files |
//! |---|---|
//! | the cell, and why no message is lost when the holder of the state changes | `actor_cell.rs`, `mailbox.rs`, `options.rs` |
//! | how the cell reaches its actor, also through a protocol | `state.rs`, `typed_actor.rs`, `implementation.rs` |
//! | the methods of the handles to a local actor | `local_actor.rs`, `any_local.rs` |
//! | how a call arrives, also from another node | `any_call.rs`, `admission.rs`, `enqueue.rs`, `execute.rs` |
//! | queued calls and messages | `job.rs`, `work.rs`, `parts.rs` |
//! | methods on their caller's task | `direct.rs`, `caller_polled.rs` |
//! | where other methods run | `scheduling.rs`, `activity.rs`, `ready.rs`, `task.rs` |
//! | how a method begins, alone or beside others | `begin.rs`, `interleaving.rs` |
//! | a running method, and what it passes on to its own calls | `running_job.rs`, `pending_job.rs`, `named.rs` |
//! | where a result goes | `result_to.rs`, `reply_cell.rs`, `pending_reply.rs`, `peer_answer.rs`, `delegating.rs` |
//! | the results of calls that take effect once | `once.rs`, `recorder.rs` |
//! | the time of nested calls, and methods that hang | `overtime.rs`, `hanging.rs` |
//! | which calls an overloaded actor refuses, and how that is logged | `overload/` |
//! | the calls of a cloned server, each of which has at most one task | `cloned_call.rs`, `clones.rs` |
//!
//! # The end of an actor
//! | topic | files |
//! |---|---|
//! | requests to stop, and the method under `#[on_stop]` | `stopping.rs`, `stop_hook.rs`, `abrupt_end.rs`, `end_errors.rs` |
//! | what an end waits for, and how a shutdown waits for an end | `remains.rs`, `final_state.rs`, `plain_ends.rs`, `resigned.rs` |
//! | the count of the program's references | `references.rs`, `counted.rs` |
//! | which children and supervision trees end with an actor | `children.rs`, `released.rs`, `ties.rs` |
//! | watchers and linked actors | `end_listeners.rs`, `links.rs`, `link_kind.rs` |
//! | why an actor's own timers and streams do not keep it alive | `input_calls.rs` |
//! | actors that go on after a panic | `panics.rs` |
//! | the memory of ended actors, for the next ones | `spare.rs` |

mod abrupt_end;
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
mod hanging;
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
pub(crate) mod ties;
mod typed_actor;
mod work;

pub use self::work::Downcast;
pub(crate) use self::{actor_cell::*, admission::*, counted::Counted, job::*, remains::Remains, state::*, work::*};
