//! Whether a waiting request may take a slot and credit, or has to leave them to others.

use std::time::Duration;

use actor_wire::{Instant, later};

use super::{Session, keep_earlier};
use crate::{
    credit::RESERVE,
    event::CallKey,
    limits::Limits,
    shares::{Claim, Turn},
};

/// How much of the reserve of credit may be used for some actors while the calls of others hold the rest, in bytes.
const LOAN_MAX: u64 = RESERVE / 2;
/// The calls of one actor may hold one of this many parts of what is left of that loan.
const LOAN_PARTS: u64 = 16;
/// Calls are a batch if most of those in flight were made within this time.
const BATCH_TIME: Duration = Duration::from_millis(100);

impl Session {
    /// Returns `true` if a waiting request has to leave the room that is left to other actors.
    pub(super) fn is_over_share(&mut self, now: Instant, key: CallKey) -> bool {
        let Some(pending) = self.calls.waiting(key) else { return false };
        let is_cast = pending.is_cast;
        let claim = pending.claim(&self.requests_out);
        if self.is_over_share_of_credit(claim) {
            return true;
        }
        if is_cast || !self.flights.is_crowded() {
            return false;
        }
        self.flights.is_over_share(claim.instance) || self.waits_for_answers(now, key, claim)
    }

    fn is_over_share_of_credit(&mut self, claim: Claim) -> bool {
        if self.requests_out.has(claim.cost) {
            return false;
        }
        let held = self.flights.shares().of_actor(claim.instance).cost;
        let share = self.requests_out.available_with(LOAN_MAX) / LOAN_PARTS;
        held > 0 && held.saturating_add(claim.cost) > share
    }

    /// Returns `true` if a call waits for answers to earlier ones, although slots are free: see [`Shares::turn`].
    ///
    /// [`Shares::turn`]: crate::shares::Shares::turn
    fn waits_for_answers(&mut self, now: Instant, key: CallKey, claim: Claim) -> bool {
        // A program that has chosen its limit gets that many calls in flight.
        if self.limits.calls_in_flight_max != Limits::CALLS_IN_FLIGHT_DEFAULT {
            return false;
        }
        if self.flights.shares().is_batch.is_none() {
            let is_batch = self.is_part_of_batch(key);
            self.flights.shares().is_batch = Some(is_batch);
        }
        // The peer does not announce its limit, so this node's stands for it.
        let reply_bytes_max = self.limits.replies_waiting_bytes_max / 4;
        match self.flights.shares().turn(now, claim, reply_bytes_max) {
            Turn::Now => false,
            Turn::AfterAnswer => true,
            Turn::AfterAnswerOr(time) => {
                self.timeout_moved |= keep_earlier(&mut self.deadline_next, time);
                true
            }
        }
    }

    /// Returns `true` if most calls in flight were made just before this one. Otherwise they have piled up at a slow actor.
    fn is_part_of_batch(&mut self, key: CallKey) -> bool {
        let mut made_at = |key| self.calls.get_mut(key).and_then(|call| call.deadline.checked_sub(call.timeout));
        let Some(made) = made_at(key) else { return true };
        let recent = self.flights.calls().filter_map(made_at).filter(|earlier| later(*earlier, BATCH_TIME) > made);
        recent.count() > self.flights.in_flight() / 2
    }

    /// Takes credit for a call or a cast that is within its share. Returns `false` if there is not enough, or no free slot.
    pub(super) fn take_room(&mut self, key: CallKey) -> bool {
        let Some(pending) = self.calls.waiting(key) else { return false };
        let cost = self.requests_out.cost(pending.length());
        if pending.is_cast {
            self.casts_out.has(1) && self.take_credit(cost) && self.casts_out.take(1)
        } else {
            self.flights.has_room() && self.take_credit(cost)
        }
    }

    /// Takes credit for a request. The reserve makes up for credit that calls hold, because those may be stuck. The credit of
    /// casts that are stuck is returned in advance.
    fn take_credit(&mut self, cost: u64) -> bool {
        if self.requests_out.take(cost) {
            return true;
        }
        let loan = self.flights.shares().cost().min(LOAN_MAX);
        self.requests_out.take_with(cost, loan)
    }
}
