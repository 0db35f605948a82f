//! What the calls in flight hold of a connection, by actor and by method.

use std::{collections::BTreeMap, time::Duration};

use actor_wire::{Instant, later};

/// An actor or a method may have this many calls in flight without waiting for answers.
pub(crate) const CALLS_UNCHECKED: usize = 1024;
/// How long further calls wait for an answer. Without one, the earlier calls count as stuck.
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
    /// `true` if the calls were made at once, and none has expired. `None` until that matters.
    pub(crate) is_batch: Option<bool>,
}

#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct ActorShare {
    /// Until when further calls of a batch wait for the next answer.
    waits_until: Option<Instant>,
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

/// When a call may begin.
pub(crate) enum Turn {
    Now,
    AfterAnswer,
    /// After an answer, or at this time.
    AfterAnswerOr(Instant),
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
            // An actor that has more calls is stuck with them, whatever its other methods answer.
            if actor.calls < CALLS_UNCHECKED {
                actor.waits_until = None;
            }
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

    /// Returns when a call may begin.
    ///
    /// The many slots are for calls that hang, and for an overloaded actor. A batch is better off at its caller, where it fills
    /// neither the callee's memory nor a mailbox that rejects. So are calls whose replies would exceed `reply_bytes_max`,
    /// because a callee replaces the replies that it has no room for by errors.
    pub(crate) fn turn(&mut self, now: Instant, claim: Claim, reply_bytes_max: u64) -> Turn {
        let actor = self.actors.get_mut(&claim.instance).filter(|actor| actor.calls >= CALLS_UNCHECKED);
        let method = self.methods.get_mut(&claim.method).filter(|method| method.calls >= CALLS_UNCHECKED);
        if let Some(MethodShare { calls, answer_length: Some(length), .. }) = method.as_deref()
            && length.saturating_mul(*calls as u64) >= reply_bytes_max
        {
            return Turn::AfterAnswer;
        }
        if self.is_batch != Some(true) {
            return Turn::Now;
        }
        let waits_until = match (actor, method) {
            (Some(actor), _) => &mut actor.waits_until,
            // A batch for many actors waits only for its first answer, which shows the length of its replies.
            (None, Some(method)) if method.answer_length.is_none() => &mut method.waits_until,
            (None, _) => return Turn::Now,
        };
        let end = *waits_until.get_or_insert(later(now, ANSWER_TIME));
        if now < end { Turn::AfterAnswerOr(end) } else { Turn::Now }
    }
}
