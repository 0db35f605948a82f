//! The actors of a peer that this node knows to have ended.

use std::{
    collections::VecDeque,
    sync::{Mutex, atomic::Ordering},
};

use actor_core::ActorId;
use actor_wire::lock;

use crate::node::PeerLink;

/// How many ended actors a link remembers, for references that were made from ids. For a reference that came in a
/// message, the `HeldActor` records the end.
const ENDED_MAX: usize = 1024;

/// The instance numbers of the peer's actors that have ended last, and for which this node has no `HeldActor`.
#[derive(Default)]
struct EndedActors(Mutex<VecDeque<u64>>);

impl PeerLink {
    /// Notes that the peer has reported the end of an actor, or does not know it.
    pub(crate) fn note_ended(&self, instance: u64) {
        // A guest must not speak for the node whose id it claims.
        if let Some(held) = self.inner.held.get(&ActorId::new(self.key().listed_id(), instance))
            && held.is_of_guest.load(Ordering::Relaxed) == self.guest.is_some()
        {
            return held.has_ended.store(true, Ordering::Relaxed);
        }
        let state = self.state::<EndedActors>();
        let mut ended = lock(&state.0);
        if ended.len() >= ENDED_MAX {
            ended.pop_front();
        }
        ended.push_back(instance);
    }

    /// Returns `true` if `note_ended` was called for this actor of the peer, and that is still remembered.
    pub(crate) fn knows_as_ended(&self, id: &ActorId) -> bool {
        match self.inner.held.get(&self.held_id(id)) {
            Some(held) => held.has_ended.load(Ordering::Relaxed),
            None => lock(&self.state::<EndedActors>().0).contains(&id.instance()),
        }
    }
}
