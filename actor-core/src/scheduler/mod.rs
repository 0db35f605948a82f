//! Decides which thread runs which actor, and when.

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
mod runtime_thread;
pub(crate) mod shelf;
pub(crate) mod spare_thread;
pub(crate) mod tick;
pub(crate) mod turns;
#[cfg(not(target_family = "wasm"))]
pub(crate) mod watchdog;
pub(crate) mod woken_queue;
pub(crate) mod yielding;
