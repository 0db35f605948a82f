//! Decides which thread runs which actor, and when.
//!
//! Short work on an idle actor runs on its caller's task, or in a round. Other work runs on a tokio task of its actor.
//!
//! What this assumes of tokio is in `actor_wire::assumptions::tokio`.
//!
//! A factor in brackets is what the mechanism gains in that row of the benchmarks: the rate with it over the rate without it, as the
//! median of 15 pairs of runs. A mechanism for speed has to gain a tenth in some row, or keep a promise.
//!
//! # What a system provides
//! - `executor` is the trait through which this folder reaches an actor system's tasks and timers.
//! - `settings` has the limits of the local runtime, and holds the system's run queue.
//!
//! # Where work runs
//! - `estimate` measures the run times of methods, to know which ones are short. Actors share that (11.5 in `savina-fibonacci`).
//! - `inline` lets a short method run on its caller's task, which saves a message and a task switch.
//! - `round` runs many ready actors on one task, the newest first (2.4 in `savina-fibonacci`). A long queue frees its round for
//!   another thread (2.0 in `savina-creation`). A lone call gets a task instead (1.3 in `grid/main/1/1/backend`).
//! - `pool` is the global run queue of a system, through which rounds share their work.
//! - `dispatcher` runs a group of actors on one task or thread, so that they never run at the same time. The end of a
//!   runtime waits for such threads.
//!
//! # Fairness
//! - `turns` sets the time slices of actors, so that a busy one does not starve others.
//! - `yielding` makes a busy task yield to timers, sockets and other tasks, but not too often (1.7 in `grid/ask/1/1/none`).
//! - `budget` keeps a method from starving because others have spent tokio's cooperative budget.
//!
//! # Methods that block
//! - `watchdog` is a thread that notices a stalled worker, which no task can do.
//! - `shelf` holds the run queue of a thread, to allow work stealing while a method blocks that thread.
//! - `next_task` keeps tasks from being stranded in tokio's LIFO slot, from which no other thread can steal. It holds wakes back
//!   (1.7 in `grid/ask/8/1/short`), for longer after a brief wait (1.3 in `grid/ask/64/1/backend`), but not after a long one
//!   (1.5 in `grid/ask/8/1/socket`).
//! - `blocking` polls the methods of pools, and of cloned servers with that option, on tokio's threads for blocking work.
//! - `running_method` lets the watchdog name a method that blocks a worker.
//!
//! # Time
//! - `tick` is one timer for all calls that wait briefly, in place of a timer for each (1.2 in `grid/ask/64/8/backend`).
//! - `coarse_clock` is cheap enough for each method to note when it began, so that stuck ones can be listed.
//! - `deadline` waits for a deadline: first with the tick, and then with a timer.
//! - `alarm` provides timers for threads without a runtime.
//! - `calendar` reads the wall clock, for reminders and repeated calls.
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
//!
//! # Mechanisms for speed in other folders
//! - `cell/caller_polled.rs` leaves a waiting method on its caller's task (2.6 in `grid/ask/1/1/backend`).
//! - `Mailbox::take_in_turn` spins while another caller has the state (5.5 in `grid/ask/8/1/none`).
//! - `cell/interleaving.rs` begins a reentrant actor's method on its caller's task (7.0 in `savina-big_calls`).
//! - `Mailbox::has_backlog` lets a caller queue at once (1.2 in `grid/ask/64/1/socket`).
//! - `ActorCell::work` has a short way for one message (1.1 in `savina-ring`).
//! - `cell/task.rs` moves a method that has yielded into a round (1.7 in `savina-requests`).
//! - `cell/mailbox/batch.rs` takes several messages under one lock (1.1 in `grid/tell/8/1/none`).
//! - `cell/spare.rs` reuses the memory of actors (2.7 in `savina-creation`) and of futures (1.3 in `savina-ring_async`).
//! - `cell/cloned_call.rs` begins a short method of a cloned server on the reader of its connection (1.9 in
//!   `remote-grid/cloned/ask/1/64/get`), and spawns the calls of one read together (1.3 in `remote-grid/cloned/ask/1/64/query`).
//! - `codec/named/` of `actor-wire` has second paths for structures (1.3), scalars (1.2) and short strings (1.07), all in
//!   `remote-grid-one-worker/actor/ask/1/64/profiles:50`.

pub(crate) mod abandon;
pub(crate) mod actor_runtime;
#[cfg(not(target_family = "wasm"))]
pub(crate) mod alarm;
pub(crate) mod blocking;
pub(crate) mod budget;
pub(crate) mod calendar;
pub(crate) mod coarse_clock;
pub(crate) mod cohort;
pub(crate) mod deadline;
pub(crate) mod delegations;
pub(crate) mod dispatcher;
pub(crate) mod estimate;
pub(crate) mod executor;
pub(crate) mod future_set;
pub(crate) mod inline;
pub(crate) mod next_task;
pub(crate) mod pool;
pub(crate) mod round;
pub(crate) mod running_method;
pub(crate) mod settings;
pub(crate) mod shelf;
pub(crate) mod tick;
pub(crate) mod turns;
#[cfg(not(target_family = "wasm"))]
pub(crate) mod watchdog;
pub(crate) mod woken_queue;
pub(crate) mod yielding;
