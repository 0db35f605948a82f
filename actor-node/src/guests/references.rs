//! The references that guests pass, and the references to their actors.
//!
//! Each remote reference has a handle of the node. If its actor belongs to a guest, that handle names the [`Guest`], and its
//! calls go to no other peer with the same id. Bytes have no handle, so there the guest's alias takes the place of its id.
//! Only guests are sent the id itself, and the node knows from its loans what they mean by it. `id_shown_to` has an exception.
//!
//! When the node decodes a reference from a guest, it checks that it has lent that reference to the guest. So it also
//! lends references to entities that are not open to guests. A guest never releases those, so the node keeps asking
//! whether the guest still has them.
//!
//! A stored result is decoded when it is repeated, so that its references can be lent again (`cell/once.rs` of
//! `actor-core`).

use std::{
    hash::BuildHasher,
    sync::{Arc, atomic::Ordering},
};

use actor_core::{ActorId, NodeId, Peer, SystemError};
use actor_transport::Address;

use super::Guest;
use crate::{
    actors::lent::KeepAlive,
    message::passing::{Passed, receiving_guest},
    node::{HandleRole, Inner, Node, PeerLink, extension::Route},
};

const SENDER_HAS_LEFT: &str = "the connection on which the reference has come is gone";

impl Node {
    /// Returns a handle for the actors of a guest, or a plain one.
    pub(crate) fn towards(inner: &Arc<Inner>, guest: Option<Arc<Guest>>) -> Self {
        Self::with_role(inner.clone(), guest.map(HandleRole::CallsGuest))
    }

    /// Returns a handle for the node that the program means by an id: one that it can dial, rather than a guest with the same id.
    pub(crate) fn towards_node(inner: &Arc<Inner>, node: NodeId) -> Self {
        if let Some(guest) = inner.guest(node)
            && inner.peers.addresses(node).is_empty()
        {
            return Self::towards(inner, Some(guest));
        }
        Self::towards(inner, None)
    }

    /// Returns the guest to which this handle leads, if it has this id.
    #[inline]
    pub(crate) fn guest_at(&self, node: NodeId) -> Option<&Arc<Guest>> {
        match self.role.as_deref()? {
            HandleRole::CallsGuest(guest) if guest.node == node => Some(guest),
            _ => None,
        }
    }

    /// Returns the alias of the guest to which a request for this id goes, if it goes to one.
    #[inline]
    pub(crate) fn guest_behind(&self, target: &ActorId) -> Option<NodeId> {
        if let Some(guest) = self.guest_at(target.node()) {
            return Some(guest.alias);
        }
        if !self.inner.guests.has_services.load(Ordering::Relaxed) {
            return None;
        }
        self.inner.extensions.route(target)?.guest_behind(target)
    }

    /// Returns the link to the node of one of this handle's actors, which is dialed if necessary.
    pub(crate) fn link_to(&self, node: NodeId) -> Result<Arc<PeerLink>, SystemError> {
        match self.guest_at(node) {
            Some(guest) => guest.link(&self.inner).ok_or(SystemError::UnknownNode { node }),
            None => self.inner.link_by_id(node),
        }
    }

    /// Returns the id under which a reference to a guest's actor is encoded. Returns `None` if the actor is not a guest's.
    pub(crate) fn alias_of(&self, id: &ActorId) -> Option<ActorId> {
        let guest = self.guest_at(id.node())?;
        if let Some(receiver) = receiving_guest() {
            return Some(ActorId::new(guest.id_shown_to(&self.inner, receiver), id.instance()));
        }
        guest.is_alias_used.store(true, Ordering::Relaxed);
        Some(ActorId::new(guest.alias, id.instance()))
    }

    /// Describes a reference that is being encoded, if its actor belongs to a guest.
    pub(crate) fn passed_of_guest(&self, id: &ActorId) -> Option<Passed> {
        let guest = self.guest_at(id.node())?;
        let keep = KeepAlive::OfGuest(guest.clone(), self.inner.held.get(&guest.held_id(id)));
        Some(Passed::Actor { id: self.alias_of(id).unwrap_or(*id), keep: Some(keep) })
    }

    /// Returns the handle for a reference that is being decoded, and gives a guest's actor the id under which this node knows it.
    ///
    /// # Errors
    /// Fails with the reason if the sender may not pass the reference. That does not show whether its actor exists.
    pub(crate) fn handle_for(&self, id: &mut ActorId) -> Result<Self, String> {
        let inner = &self.inner;
        let owner = match self.role.as_deref() {
            Some(HandleRole::ReadsGuest(sender, link)) => {
                let link = link.upgrade().ok_or(SENDER_HAS_LEFT)?;
                let owner = passed_by_guest(&link, sender, id).ok_or_else(|| link.refusal_of(id))?;
                // The sender has counted the reference under the id that it was shown, so that one has to be handed back.
                if owner.as_ref().is_some_and(|owner| owner.node != id.node()) {
                    drop(inner.hold(id));
                }
                owner
            }
            Some(HandleRole::ReadsNode(link)) => {
                let link = link.upgrade().ok_or(SENDER_HAS_LEFT)?;
                if !link.may_pass(id) {
                    return Err(link.refusal_of(id));
                }
                inner.guests.by_alias.get(&id.node())
            }
            _ => inner.guests.by_alias.get(&id.node()),
        };
        if let Some(owner) = &owner {
            *id = ActorId::new(owner.node, id.instance());
        }
        Ok(Self::towards(inner, owner))
    }
}

impl Guest {
    /// Returns the node id under which the guest with the alias `receiver` is sent this guest's actors.
    ///
    /// A guest can come back with the same id as another user. So others get an id that also stands for the user.
    fn id_shown_to(&self, inner: &Inner, receiver: NodeId) -> NodeId {
        let is_itself = |receiver: Arc<Self>| receiver.node == self.node && receiver.user == self.user;
        if self.user.is_none() || inner.guests.by_alias.get(&receiver).is_some_and(is_itself) {
            return self.node;
        }
        let hash = inner.guests.id_key.hash_one((self.node, &self.user));
        NodeId::from_bits(self.node.to_bits() ^ u128::from(hash | 1))
    }

    /// Returns `true` if another user has logged in at the guest's node.
    fn is_replaced(&self, inner: &Inner) -> bool {
        inner.guests.by_id.get(&self.node).is_some_and(|latest| latest.user != self.user)
    }
}

impl Inner {
    /// Returns the alias of the first guest, if all addresses of a new service stand for connections of guests. It then also sets
    /// `has_services`, without which `guest_behind` skips the check of services.
    pub(crate) fn first_guest_at(&self, addresses: &[Address]) -> Option<NodeId> {
        let is_alias = |address| self.peer_at(address).is_some_and(|node| self.guests.by_alias.get(&node).is_some());
        if !addresses.iter().all(is_alias) {
            return None;
        }
        self.guests.has_services.store(true, Ordering::Relaxed);
        self.peer_at(addresses.first()?)
    }
}

impl PeerLink {
    /// Returns the handle for references to the peer's actors, if a plain one does not lead to them.
    pub(crate) fn own_handle(&self) -> Option<Node> {
        let guest = self.guest.clone()?;
        Some(Node::towards(&self.inner, Some(guest)))
    }

    /// Gives the `Peer` of a guest this link's decode context. The guest's references are then checked even if a method
    /// decodes them later, as a dynamic supervisor does.
    pub(crate) fn with_check_of_references(&self, peer: Peer) -> Peer {
        if self.is_trusted() { peer } else { peer.with_context(self.context.clone()) }
    }

    /// Returns the entities in a message that a guest can pass back only if they are on loan to it.
    pub(crate) fn entities_to_lend(&self, references: &[Passed]) -> Vec<Passed> {
        if self.is_trusted() {
            return Vec::new();
        }
        let is_closed = |id| self.inner.extensions.route(id).is_some_and(|route| self.needs_loan(route, id));
        let mut entities = Vec::new();
        for passed in references {
            if let Passed::Actor { id, keep } = passed
                && !self.inner.extensions.is_counted(id)
                && is_closed(id)
            {
                entities.push(Passed::Actor { id: *id, keep: keep.clone() });
            }
        }
        entities
    }

    /// Checks the id with which the peer has answered a look-up. An untrusted peer can name only its own actors.
    pub(crate) fn check_found(&self, id: ActorId) -> Result<ActorId, SystemError> {
        let is_own = id.node() == self.peer() && self.inner.extensions.route(&id).is_none();
        if is_own || self.is_trusted() {
            Ok(id)
        } else {
            Err(SystemError::UnknownActor { actor: id.to_string().into() })
        }
    }

    /// Returns why the peer may not pass this id.
    #[cold]
    fn refusal_of(&self, id: &ActorId) -> String {
        const RULE: &str = "a guest may pass only its own references, and those that it was given";
        let inner = &self.inner;
        let node = id.node();
        let is_known = node == inner.id || inner.peers.attached(node).is_some() || inner.extensions.route(id).is_some();
        // Trust would open the server, and could not bring the actor back.
        if !is_known {
            return format!(
                "{RULE}; this one is to an actor of node {node}, and the server is node {}: if the server has restarted \
                 since it gave the reference, that actor is gone, so get a new one",
                inner.id
            );
        }
        let cure = self.cure_of_trust();
        format!(
            "{RULE}; it loses those if the server restarts, at a logout and in a long outage, and has to get them again; \
             only if the peer may use every actor, {cure}"
        )
    }

    /// Returns `true` if an untrusted peer may pass an id of this route only after this node has sent it.
    fn needs_loan(&self, route: &dyn Route, id: &ActorId) -> bool {
        !route.is_open_to(self, id) && (self.guest.is_some() || route.is_own(&self.inner, id))
    }

    /// Returns `true` if a peer that has not come as a guest may pass this id. An untrusted server may name the actors of third
    /// nodes, except where this node would call them with its own rights.
    fn may_pass(&self, id: &ActorId) -> bool {
        let inner = &self.inner;
        if self.is_trusted() || id.node() == self.peer() {
            return true;
        }
        if id.node() == inner.id {
            return self.was_given(id.instance());
        }
        let needs_loan = match inner.extensions.route(id) {
            Some(route) => self.needs_loan(route, id),
            None => {
                inner.guests.by_alias.get(&id.node()).is_some()
                    || inner.peers.is_trusted(id.node())
                    || inner.peers.is_member(id.node())
            }
        };
        !needs_loan || inner.lent.get(self.key(), id).is_some()
    }
}

/// Returns `None` unless the guest may pass this id. Otherwise returns the guest that the actor belongs to, if any does.
fn passed_by_guest(link: &PeerLink, guest: &Arc<Guest>, id: &ActorId) -> Option<Option<Arc<Guest>>> {
    let inner = &link.inner;
    if id.node() == inner.id {
        if !guest.has_left() && link.was_given(id.instance()) { Some(None) } else { None }
    } else if let Some(route) = inner.extensions.route(id) {
        let is_lent = || !guest.has_left() && inner.lent.get(guest.key, id).is_some();
        if route.is_open_to(link, id) || is_lent() { Some(None) } else { None }
    } else if id.node() == guest.node {
        Some(Some(guest.clone()))
    } else {
        let owner = inner.lent.get(guest.key, id)?.into_guest();
        // The reference would be equal to one of the next user.
        let is_replaced = owner.as_ref().is_some_and(|owner| owner.is_replaced(inner));
        if guest.has_left() || is_replaced { None } else { Some(owner) }
    }
}
