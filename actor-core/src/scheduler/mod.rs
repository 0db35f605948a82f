//! Decides which thread runs which actor, and when.
//!
//! Short work on an idle actor runs on its caller's task, or in a round. Other work runs on a tokio task of its actor.
//!
//! What this assumes of tokio is in `actor_wire::assumptions::tokio`.
//!
//! # Where work runs
//! - `estimate` measures the run times of methods, to know which ones are short.
//! - `inline` lets a short method run on its caller's task, which saves a message and a task switch.
//! - `round` runs many ready actors on one task, so that a short message needs no task of its own.
//! - `pool` is the global run queue of a system, through which rounds share their work.
//! - `dispatcher` runs a group of actors on one task or thread, so that they never run at the same time. The end of a
//!   runtime waits for such threads.
//!
//! # Fairness
//! - `turns` sets the time slices of actors, so that a busy one does not starve others.
//! - `yielding` makes a busy task yield to timers, sockets and other tasks.
//! - `budget` keeps a method from starving because others have spent tokio's cooperative budget.
//!
//! # Methods that block
//! - `watchdog` is a thread that notices a stalled worker, which no task can do.
//! - `shelf` holds the run queue of a thread, to allow work stealing while a method blocks that thread.
//! - `next_task` keeps tasks from being stranded in tokio's LIFO slot, from which no other thread can steal.
//! - `spare_thread` keeps one worker free for connections and timers, and adds threads for the work of pools.
//!
//! # Time
//! - `tick` is one timer for all calls that wait briefly, because a timer for each would cost more than the call.
//! - `coarse_clock` is cheap enough for each method to note when it began, so that stuck ones can be listed.
//! - `alarm` provides timers for threads without a runtime.
//!
//! # Runtimes and ends
//! - `actor_runtime` remembers the runtime of each actor, for systems that keep none themselves.
//! - `abandon` drops work whose runtime is gone. It uses a loop, so a long chain of actors cannot overflow the stack.
//! - `delegations` tracks the pending delegated replies, so that a shutdown can wait for them.
//! - `cohort` waits for the work that has begun so far, so that new work cannot prolong the wait.
//!
//! # Many futures on one task
//! - `future_set` replaces `FuturesUnordered`, to keep its crates out of users' builds.
//! - `woken_queue` records which futures were woken, so that their task polls only those.

pub(crate) mod abandon;
pub(crate) mod actor_runtime;
#[cfg(not(target_family = "wasm"))]
pub(crate) mod alarm;
pub(crate) mod budget;
pub(crate) mod coarse_clock;
pub(crate) mod cohort;
pub(crate) mod delegations;
pub(crate) mod dispatcher;
pub(crate) mod estimate;
pub(crate) mod future_set;
pub(crate) mod inline;
pub(crate) mod next_task;
pub(crate) mod pool;
pub(crate) mod round;
pub(crate) mod shelf;
#[cfg(not(target_family = "wasm"))]
pub(crate) mod spare_thread;
pub(crate) mod tick;
pub(crate) mod turns;
#[cfg(not(target_family = "wasm"))]
pub(crate) mod watchdog;
pub(crate) mod woken_queue;
pub(crate) mod yielding;
