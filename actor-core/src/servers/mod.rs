//! Servers that run many calls at once, behind one reference.

pub(crate) mod cloning;
pub(crate) mod worker_pool;
