//! What a node reports about itself: snapshots, problems and metrics.

pub(crate) mod diagnose;
pub(crate) mod health;
#[cfg(feature = "metrics")]
pub(crate) mod metrics;
pub(crate) mod snapshot;
