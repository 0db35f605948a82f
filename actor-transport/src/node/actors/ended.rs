//! The actors of a peer that this node knows to have ended.

use std::{
    collections::VecDeque,
    sync::{Mutex, atomic::Ordering},
};

use actor_core::ActorId;
use actor_wire::lock;

use crate::node::Link;

/// How many ends a link remembers for references that were made from ids. Those that came in messages note their own.
const ENDED_MAX: usize = 1024;

/// The instance numbers of the latest such actors.
#[derive(Default)]
struct EndedActors(Mutex<VecDeque<u64>>);

impl Link {
    /// Notes that the peer has reported the end of an actor, or does not know it.
    pub(crate) fn note_ended(&self, instance: u64) {
        // A guest must not speak for the node whose id it claims.
        if let Some(held) = self.inner.held.get(&ActorId::new(self.peer(), instance))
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

    pub(crate) fn knows_as_ended(&self, id: &ActorId) -> bool {
        match self.inner.held.get(id) {
            Some(held) => held.has_ended.load(Ordering::Relaxed),
            None => lock(&self.state::<EndedActors>().0).contains(&id.instance()),
        }
    }
}
