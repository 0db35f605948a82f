//! What the calls in flight hold of a connection, by actor and by method.

use std::{collections::BTreeMap, time::Duration};

use actor_wire::{Instant, later};

/// A method may have this many calls in flight, however long its replies are.
pub(crate) const CALLS_UNCHECKED: usize = 1024;
/// How long further calls wait for an answer that shows the length of the replies.
const ANSWER_TIME: Duration = Duration::from_millis(250);
/// The average length of answers covers about this many of them.
const AVERAGED: u64 = 16;

/// What one call holds.
#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct Claim {
    pub(crate) instance: u64,
    /// The hash of the method.
    pub(crate) method: u64,
    /// The credit for requests that the call has taken.
    pub(crate) cost: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Shares {
    actors: BTreeMap<u64, ActorShare>,
    methods: BTreeMap<u64, MethodShare>,
    /// The credit that all calls hold.
    cost: u64,
}

#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct ActorShare {
    pub(crate) calls: usize,
    pub(crate) cost: u64,
}

#[derive(Debug, Default)]
struct MethodShare {
    calls: usize,
    /// The average length of the latest answers.
    answer_length: Option<u64>,
    /// Until when further calls wait for the first answer.
    waits_until: Option<Instant>,
}

/// Whether the callee is likely to have room for the reply to one more call.
pub(crate) enum ReplyRoom {
    Enough,
    Lacking,
    /// No answer has arrived yet. From this time on, the method counts as slow, and so as having room.
    UnknownUntil(Instant),
}

impl Shares {
    #[cold]
    pub(crate) fn add(&mut self, claim: Claim) {
        self.cost = self.cost.saturating_add(claim.cost);
        let actor = self.actors.entry(claim.instance).or_default();
        actor.calls = actor.calls.saturating_add(1);
        actor.cost = actor.cost.saturating_add(claim.cost);
        let method = self.methods.entry(claim.method).or_default();
        method.calls = method.calls.saturating_add(1);
    }

    /// Removes a call. `answer_length` is 0 unless it has got a reply.
    #[cold]
    pub(crate) fn remove(&mut self, claim: Claim, answer_length: u64) {
        self.cost = self.cost.saturating_sub(claim.cost);
        if let Some(actor) = self.actors.get_mut(&claim.instance) {
            actor.calls = actor.calls.saturating_sub(1);
            actor.cost = actor.cost.saturating_sub(claim.cost);
            if actor.calls == 0 {
                self.actors.remove(&claim.instance);
            }
        }
        if let Some(method) = self.methods.get_mut(&claim.method) {
            method.calls = method.calls.saturating_sub(1);
            let earlier = method.answer_length.unwrap_or(answer_length).saturating_mul(AVERAGED - 1);
            method.answer_length = Some(earlier.saturating_add(answer_length) / AVERAGED);
            if method.calls == 0 {
                self.methods.remove(&claim.method);
            }
        }
    }

    pub(crate) fn cost(&self) -> u64 {
        self.cost
    }

    pub(crate) fn of_actor(&self, instance: u64) -> ActorShare {
        self.actors.get(&instance).copied().unwrap_or_default()
    }

    /// Estimates whether the replies to a method's calls in flight stay below `bytes_max`.
    ///
    /// A callee replaces the replies that it has no room for by errors. So a batch whose replies are made faster than the network
    /// carries them has to wait at its caller.
    pub(crate) fn reply_room(&mut self, now: Instant, claim: Claim, bytes_max: u64) -> ReplyRoom {
        let Some(method) = self.methods.get_mut(&claim.method).filter(|method| method.calls >= CALLS_UNCHECKED) else {
            return ReplyRoom::Enough;
        };
        if let Some(length) = method.answer_length {
            let expected = length.saturating_mul(method.calls as u64);
            return if expected < bytes_max { ReplyRoom::Enough } else { ReplyRoom::Lacking };
        }
        let end = *method.waits_until.get_or_insert(later(now, ANSWER_TIME));
        if now < end { ReplyRoom::UnknownUntil(end) } else { ReplyRoom::Enough }
    }
}
