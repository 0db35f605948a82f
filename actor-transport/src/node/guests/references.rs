//! The references that guests pass, and the references to their actors.
//!
//! Each remote reference has a handle of the node. If its actor belongs to a guest, that handle names the [`Guest`], and its
//! calls go to no other peer with the same id.

use std::sync::Arc;

use actor_core::{ActorId, NodeId, SystemError};

use super::Guest;
use crate::node::{HandleRole, Inner, Link, Node, actors::lent::KeepAlive};

/// Takes the place of an id that a guest has guessed. Actors are counted from one, and do not get that far.
const NO_INSTANCE: u64 = u64::MAX - 1;

impl Node {
    /// Returns a handle for the actors of a guest, or a plain one.
    pub(crate) fn towards(inner: &Arc<Inner>, guest: Option<Arc<Guest>>) -> Self {
        Self::with_role(inner.clone(), guest.map(HandleRole::CallsGuest))
    }

    /// Returns the guest to which this handle leads, if it has this id.
    pub(crate) fn guest_at(&self, node: NodeId) -> Option<&Arc<Guest>> {
        match self.role.as_deref()? {
            HandleRole::CallsGuest(guest) if guest.node == node => Some(guest),
            _ => None,
        }
    }

    /// Returns the link to the node of one of this handle's actors, which is dialed if necessary.
    pub(crate) fn link_to(&self, node: NodeId) -> Result<Arc<Link>, SystemError> {
        match self.guest_at(node) {
            Some(guest) => guest.link(&self.inner).ok_or(SystemError::UnknownNode { node }),
            None => self.inner.link_by_id(node),
        }
    }

    /// Returns the handle for a new reference. An id that a guest may not use is replaced by one that no actor has, so that
    /// the reference is not even equal to one of the real actor.
    pub(crate) fn handle_for(&self, id: &mut ActorId) -> Self {
        let (inner, node) = (&self.inner, id.node());
        let Some(HandleRole::Decodes { sender, guest }) = self.role.as_deref() else {
            // The program has named the id. It means a node that this one can dial, rather than a guest with the same id.
            let guest = inner.guest(node).filter(|_| inner.peers.addresses(node).is_empty());
            return if guest.is_some() { Self::towards(inner, guest) } else { self.clone() };
        };
        let owner = match guest {
            Some(guest) => passed_by_guest(inner, guest, id).unwrap_or_else(|| {
                *id = ActorId::new(inner.id, NO_INSTANCE);
                None
            }),
            None => inner.guest(node).and_then(|present| {
                if *sender != inner.id {
                    return inner.lent.get(*sender, id)?.into_guest();
                }
                // A copy on this node, or a stored reference whose actor's node may be long gone.
                inner.held.get(id).is_some_and(|held| held.is_from(node)).then_some(present)
            }),
        };
        Self::towards(inner, owner)
    }
}

/// Returns `None` unless the guest may pass this id. Otherwise returns the guest that the actor belongs to, if any does.
fn passed_by_guest(inner: &Inner, guest: &Arc<Guest>, id: &ActorId) -> Option<Option<Arc<Guest>>> {
    if id.node() == inner.id {
        guest.may_reach(inner, id.instance()).then_some(None)
    } else if let Some(route) = inner.extensions.route(id) {
        route.is_open_to_guests(id).then_some(None)
    } else if id.node() == guest.node {
        Some(Some(guest.clone()))
    } else {
        inner.lent.get(guest.node, id).filter(|_| !guest.has_left()).map(KeepAlive::into_guest)
    }
}
