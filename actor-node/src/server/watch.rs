//! Serves the watches of a peer over the actors of this node.

use std::{
    collections::HashSet,
    sync::{Arc, Mutex},
};

use actor_core::{ActorId, Terminated};
use actor_wire::{forms::RECEIPT_INSTANCE, lock};

use super::{permission::Permission, promise::give_receipt};
use crate::{
    link::watches::{end_waker, tell_end},
    node::{Inner, PeerLink},
};

/// Lets a peer wait for the end of an actor.
pub(crate) static WATCH: Permission = Permission::new("distributed_actor::Node::watch").public();

/// The actors of this node that have linked to an untrusted peer's actors. The peer may watch them, but not call them.
#[derive(Default)]
pub(crate) struct LinkingActors(Mutex<HashSet<u64>>);

impl LinkingActors {
    /// Adds an actor. Those that have ended are removed before the set grows.
    pub(crate) fn add(&self, inner: &Inner, actor: &ActorId) {
        let mut linking = lock(&self.0);
        if linking.len() == linking.capacity() {
            linking.retain(|instance| inner.actors.contains(*instance));
            let left = linking.len();
            linking.reserve(left);
        }
        linking.insert(actor.instance());
    }
}

/// Begins to watch an actor of this node for the peer.
pub(crate) fn serve_watch(link: &Arc<PeerLink>, instance: u64) {
    // A watch of this number is the peer's request for a receipt.
    if instance == RECEIPT_INSTANCE {
        return give_receipt(link);
    }
    let is_known = || link.may_reach(instance) || lock(&link.state::<LinkingActors>().0).contains(&instance);
    // A peer that may not watch does not learn whether the actor exists.
    let may_watch = || is_known() && WATCH.check(link).is_ok();
    let actors = &link.inner.actors;
    let how = match actors.open_to_peers(instance) {
        Some(actor) if may_watch() => {
            // A server's `Group` has only a weak reference to a callback, and this watch.
            let pass = if link.guest.is_none() && link.may_reach(instance) { link.pass_for(instance) } else { None };
            let ended = actor.terminated();
            drop(actor);
            let end = Box::pin(async move {
                let _pass = pass;
                ended.await
            });
            link.watches.serve(instance, end, &end_waker(link, instance))
        }
        // The watch has crossed the shutdown, and reports the same as one that came earlier.
        None if actors.was_open_at_shutdown(instance) && may_watch() => Some(Terminated::Stopped),
        _ => Some(Terminated::NoSuchActor),
    };
    if let Some(how) = how {
        tell_end(link, instance, how);
    }
}
