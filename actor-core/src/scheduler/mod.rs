//! Decides which thread runs which actor, and when.

pub(crate) mod abandon;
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
pub(crate) mod tick;
pub(crate) mod turns;
pub(crate) mod woken_queue;
pub(crate) mod yielding;
