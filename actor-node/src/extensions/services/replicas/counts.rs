//! Counts the servers that are up and down, for the metrics.

use std::collections::{BTreeMap, HashSet};

use actor_core::NodeId;

use crate::{
    connect::known_addresses::Endpoint,
    extensions::services::Services,
    node::{Inner, Node, extension::Extension},
};

/// The servers of all references to replicas with one name.
#[derive(Default)]
pub struct ReplicaCounts {
    pub(super) up: HashSet<NodeId>,
    pub(super) down: HashSet<Endpoint>,
}

impl ReplicaCounts {
    /// Returns the number of servers that are connected, and have the name.
    #[must_use]
    pub fn up(&self) -> u64 {
        self.up.len() as u64
    }

    /// Returns the number of addresses at which the latest attempt has found no such server.
    #[must_use]
    pub fn down(&self) -> u64 {
        self.down.len() as u64
    }
}

/// Returns the counts for each name that the node has called through `replicas`.
#[must_use]
pub fn replicas_by_name(node: &Node) -> BTreeMap<String, ReplicaCounts> {
    count_replicas(&node.inner)
}

pub(crate) fn count_replicas(inner: &Inner) -> BTreeMap<String, ReplicaCounts> {
    let mut counts = BTreeMap::<_, ReplicaCounts>::new();
    for replicas in Services::of(inner).replicas.values() {
        let fleet = replicas.fleet();
        // A reference that has not been called knows nothing.
        if fleet.has_been_used {
            let counts = counts.entry(replicas.role.name.clone()).or_default();
            fleet.directory.count(&replicas.role, fleet.is_in_use(), counts);
        }
    }
    counts
}
