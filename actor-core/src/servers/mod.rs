//! Servers that run many calls at once, behind one reference.
//!
//! | topic | files |
//! |---|---|
//! | pools, which have a fixed number of workers | `worker_pool/` |
//! | cloned servers, whose calls each run on a clone | `cloning/` |
//!
//! The cell runs a cloned call itself (`cell/cloned_call.rs`). The threads for calls that block are in `scheduler/blocking.rs`.

pub(crate) mod cloning;
pub(crate) mod worker_pool;
