//! The requests of a host to its store.

pub(crate) mod batches;
pub(crate) mod committer;
pub(crate) mod probe;
pub(crate) mod sweep;
