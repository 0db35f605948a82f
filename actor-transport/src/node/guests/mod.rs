//! Guests: peers that reach only what they were given.
//!
//! A guest can claim any node id. So the node finds a guest's link only through its [`Guest`], and never by an id alone.

pub(crate) mod references;

use std::sync::{
    Arc, Mutex,
    atomic::{AtomicBool, Ordering},
};

use actor_core::{ActorId, NodeId};
use actor_wire::lock;

use super::{Inner, Link, Node};
use crate::{
    protocol::{PeerHello, Reject, SessionToken},
    weak_table::WeakTable,
};

/// A guest, over all its connections. Its links, its loans and the references to its actors keep this alive.
pub(crate) struct Guest {
    node: NodeId,
    /// The guest's token for its latest session, which it has to show when it comes back. Earlier releases have none.
    token: Mutex<Option<SessionToken>>,
    /// Set when the guest cannot come back. A later peer with its id is another guest.
    has_left: AtomicBool,
    /// The actors that the guest may call without holding a reference, for as long as an extension keeps their entries.
    pub(crate) passes: WeakTable<u64, ()>,
}

impl Guest {
    pub(crate) fn token(&self) -> Option<SessionToken> {
        *lock(&self.token)
    }

    fn has_left(&self) -> bool {
        self.has_left.load(Ordering::Acquire)
    }

    /// Ends the guest's references, and those to its actors.
    pub(crate) fn leave(&self, inner: &Inner) {
        if !self.has_left.swap(true, Ordering::AcqRel) {
            inner.lent.forget(self.node);
        }
    }

    /// Returns the guest's link, if it is connected.
    pub(crate) fn link(self: &Arc<Self>, inner: &Inner) -> Option<Arc<Link>> {
        let is_its = |link: &Arc<Link>| link.guest.as_ref().is_some_and(|guest| Arc::ptr_eq(guest, self));
        inner.peers.any_link(self.node).filter(|link| is_its(link) && !self.has_left())
    }

    /// Returns `true` if the guest may call and watch this actor of the node.
    pub(crate) fn may_reach(&self, inner: &Inner, instance: u64) -> bool {
        let is_lent = || inner.lent.get(self.node, &ActorId::new(inner.id, instance)).is_some();
        !self.has_left() && (inner.kept.is_registered(instance) || is_lent() || self.passes.get(&instance).is_some())
    }
}

impl Node {
    /// Ends the connection of a [guest](crate::NodeBuilder::guests), as at a logout. Returns `false` if no guest has this id.
    ///
    /// A method finds the id of its caller in [`ctx.peer()`](actor_core::Context::peer). Calls in flight are lost, also the
    /// one that calls this.
    ///
    /// The guest loses its references, and the references to its actors no longer work. It may connect again as a new guest.
    /// The references that it passes then are equal to the earlier ones, so replace those in your tables.
    pub fn dismiss(&self, guest: NodeId) -> bool {
        self.inner.dismiss_guest(guest)
    }

    /// Returns `true` if the node has listeners, and all are for guests. For the testkit.
    #[doc(hidden)]
    #[must_use]
    pub fn listens_only_for_guests(&self) -> bool {
        !self.addresses().is_empty() && self.inner.addresses_for(false).is_empty()
    }
}

impl Inner {
    /// Returns the guest that has this id at present. It may be away for a moment.
    pub(crate) fn guest(&self, node: NodeId) -> Option<Arc<Guest>> {
        self.guests.get(&node).filter(|guest| !guest.has_left())
    }

    /// Returns the guest who has sent a hello. `is_known` is `true` if another node has, or has had, its id.
    pub(crate) fn admit_guest(&self, hello: &PeerHello, is_known: bool) -> Result<Arc<Guest>, Reject> {
        let node = hello.node;
        let guest = match self.guest(node) {
            _ if is_known => return Err(Reject::Unauthorized("the guest has the id of another node".into())),
            Some(guest) if hello.lost_token.is_some() && hello.lost_token == guest.token() => guest,
            None if !self.lent.has(node) => self.guests.get_usable_or_add(
                node,
                |guest| !guest.has_left(),
                || Guest { node, token: Mutex::default(), has_left: false.into(), passes: WeakTable::default() },
            ),
            _ => return Err(Reject::Duplicate),
        };
        *lock(&guest.token) = hello.connection.token;
        Ok(guest)
    }

    /// Returns `false` if no guest has this id.
    pub(crate) fn dismiss_guest(&self, node: NodeId) -> bool {
        let guest = self.guest(node).inspect(|guest| guest.leave(self));
        if let Some(link) = self.peers.any_link(node).filter(|link| link.guest.is_some()) {
            link.dismiss();
        }
        guest.is_some()
    }
}
