//! The requests of a host to its store.

pub(crate) mod admission;
pub(crate) mod batches;
pub(crate) mod beacon;
pub(crate) mod committer;
pub(crate) mod kinds;
pub(crate) mod probe;
mod queue;
mod saving;
pub(crate) mod sweep;
mod task;
