//! Guests that take guests themselves, as two servers do that call each other.
//!
//! This node may dial such a guest's node, and then has two connections with the same node id at their other ends. Only the one that
//! it has dialed proves anything. So the guest and the node are two peers: the node's tables list the guest under its alias, which is
//! its *key*. Neither peer has to make way for the other. Their references are equal only if a certificate has proven the guest's id.
//!
//! Every client of a server knows that server's id. So a guest that has claimed it first must not keep the server out. A later one
//! is admitted beside it as a *rival*, which cannot come back to its references.

use std::sync::Arc;

use actor_core::{ActorId, NodeId};

use super::{Guest, GuestKind};
use crate::{
    link::peer_key::PeerKey,
    node::{HandleRole, Inner, Node, PeerLink},
};

impl Guest {
    /// Returns `true` if the guest is a peer of its own beside a node with the same id.
    pub(crate) fn is_server(&self) -> bool {
        self.kind != GuestKind::Client
    }

    /// Returns what tells the guest's references from those that other peers pass under the same id.
    fn origin(&self) -> Option<NodeId> {
        match self.kind {
            GuestKind::Server if !self.is_proven => Some(self.node),
            GuestKind::Rival if !self.is_proven => Some(self.alias),
            _ => None,
        }
    }

    /// Returns the id under which this node holds an actor that the guest has lent it.
    pub(super) fn held_id(&self, id: &ActorId) -> ActorId {
        if id.node() == self.node { ActorId::new(self.key.listed_id(), id.instance()) } else { *id }
    }
}

impl PeerLink {
    /// Returns the key under which the node's tables list the peer.
    pub(crate) fn key(&self) -> PeerKey {
        self.guest.as_ref().map_or(PeerKey::of_node(self.peer()), |guest| guest.key)
    }

    /// Returns `true` if the peer is a guest whose id may belong to another peer of this node.
    pub(crate) fn is_contested(&self) -> bool {
        let Some(guest) = self.guest.as_ref().filter(|guest| guest.origin().is_some()) else { return false };
        self.inner.peers.has(guest.node) || self.inner.claimants_of(guest.node).len() > 1
    }

    /// Returns the id under which this node holds an actor that the peer has named.
    pub(crate) fn held_id(&self, id: &ActorId) -> ActorId {
        self.guest.as_ref().map_or(*id, |guest| guest.held_id(id))
    }

    /// Returns the id by which the peer knows an actor that this node has held.
    pub(crate) fn sent_id(&self, held: &ActorId) -> ActorId {
        // Only guests are sent the ids that other guests claim.
        if self.guest.is_none() {
            return *held;
        }
        match self.inner.guests.by_alias.get(&held.node()) {
            Some(owner) if owner.is_server() => ActorId::new(owner.node, held.instance()),
            _ => *held,
        }
    }
}

impl Node {
    /// Returns the id under which this node holds the actor of a reference with this handle.
    pub(crate) fn held_id(&self, id: &ActorId) -> ActorId {
        self.guest_at(id.node()).map_or(*id, |guest| guest.held_id(id))
    }

    /// Returns what tells a reference with this handle from those that other peers have passed under the same id.
    pub(crate) fn origin_of(&self, id: &ActorId) -> Option<NodeId> {
        match self.role.as_deref()? {
            HandleRole::CallsGuest(guest) | HandleRole::NamesGuest(guest) if guest.node == id.node() => guest.origin(),
            _ => None,
        }
    }

    /// Returns the handle for a reference that the program makes from an id, if a guest is the only peer with that node id.
    pub(crate) fn naming_guest(&self, node: NodeId) -> Option<Self> {
        let guest = self.inner.guest(node).filter(|guest| guest.origin().is_some())?;
        if self.inner.peers.has(node) {
            return None;
        }
        Some(Self::with_role(self.inner.clone(), Some(HandleRole::NamesGuest(guest))))
    }
}

impl Inner {
    /// Returns all guests that claim this id, with the rivals.
    pub(crate) fn claimants_of(&self, node: NodeId) -> Vec<Arc<Guest>> {
        let mut guests = self.guests.rivals.values();
        guests.retain(|rival| rival.node == node && !rival.has_left());
        guests.extend(self.guest(node));
        guests
    }
}
