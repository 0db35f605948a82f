//! What the calls in flight hold of a connection, by actor.

use std::collections::BTreeMap;

use actor_wire::Instant;

use crate::{event::CallKey, request::Pending};

/// What one call holds.
#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct Claim {
    pub(crate) instance: u64,
    /// The credit for requests that the call has taken.
    pub(crate) cost: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Shares {
    actors: BTreeMap<u64, ActorShare>,
    /// The credit that all calls hold.
    cost: u64,
    /// Set while a batch fills the connection.
    pub(crate) batch: Option<Batch>,
}

#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct ActorShare {
    pub(crate) calls: usize,
    pub(crate) cost: u64,
}

/// Calls that were made at once, and wait at their caller: see `session/room.rs`.
#[derive(Debug)]
pub(crate) struct Batch {
    /// The hash of their method.
    pub(crate) method: u64,
    /// Their actor, unless they go to several.
    pub(crate) instance: Option<u64>,
    /// When the last of them began.
    pub(crate) moved_at: Instant,
    /// The latest other request that has had to wait behind them.
    pub(crate) held_up: Option<CallKey>,
}

impl Batch {
    /// Returns `true` if the request has the method and the actor of the batch.
    pub(crate) fn fits(&self, request: &Pending) -> bool {
        request.method.hash == self.method && self.instance.is_none_or(|instance| instance == request.behind)
    }
}

impl Shares {
    #[cold]
    pub(crate) fn add(&mut self, claim: Claim) {
        self.cost = self.cost.saturating_add(claim.cost);
        let actor = self.actors.entry(claim.instance).or_default();
        actor.calls = actor.calls.saturating_add(1);
        actor.cost = actor.cost.saturating_add(claim.cost);
    }

    #[cold]
    pub(crate) fn remove(&mut self, claim: Claim) {
        self.cost = self.cost.saturating_sub(claim.cost);
        let Some(actor) = self.actors.get_mut(&claim.instance) else { return };
        actor.calls = actor.calls.saturating_sub(1);
        actor.cost = actor.cost.saturating_sub(claim.cost);
        if actor.calls == 0 {
            self.actors.remove(&claim.instance);
        }
    }

    pub(crate) fn cost(&self) -> u64 {
        self.cost
    }

    pub(crate) fn of_actor(&self, instance: u64) -> ActorShare {
        self.actors.get(&instance).copied().unwrap_or_default()
    }
}
