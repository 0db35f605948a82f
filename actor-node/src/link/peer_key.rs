//! The key under which a node keeps what a peer may reach.

use actor_core::NodeId;

/// Identifies a peer in the table of loans, which decides what a guest may reach.
///
/// A guest can claim any node id, so the id in a hello or in a reference is no key. A link knows its own (`PeerLink::key`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct PeerKey(NodeId);

impl PeerKey {
    /// Returns the key of the peer that has this id to itself: a node, or a guest that is no server.
    pub(crate) fn of_node(node: NodeId) -> Self {
        Self(node)
    }

    /// Returns the key of a guest that shares its id with a node (`guests/servers.rs`).
    pub(crate) fn of_alias(alias: NodeId) -> Self {
        Self(alias)
    }

    /// Returns the id under which the peer's link and its actors are listed.
    pub(crate) fn listed_id(self) -> NodeId {
        self.0
    }
}
