//! What a node remembers in order to report its problems.

#[cfg(feature = "entities")]
use std::{collections::BTreeMap, sync::Mutex, time::Instant};

use actor_core::LogLimit;
#[cfg(feature = "entities")]
use actor_core::NodeId;

#[derive(Default)]
pub(crate) struct Alarms {
    /// Limits the lines about incoming connections.
    pub(crate) connection_lines: LogLimit,
    #[cfg(feature = "entities")]
    pub(crate) stranger_lines: LogLimit,
    /// By kind, the latest node outside the cluster that has taken an entity from this one, and when.
    #[cfg(feature = "entities")]
    pub(crate) strangers: Mutex<BTreeMap<String, (NodeId, Instant)>>,
}
