//! Timeouts.

use std::time::Duration;

use actor_wire::{Instant, Outcome, SystemError, forms::is_follow_up, later};

use super::{Session, keep_earlier};
use crate::{
    assembly::Assembly, close::CloseReason, event::CallKey, frame::Frame, keepalive::Keepalive, request::CallState,
};

/// If the owner is later than this, it has not been running.
const LATE: Duration = Duration::from_millis(50);
/// For how long the peer is told that an owner which does not run is alive. Peers have to leave one that is stuck for good.
const ABSENCE_MAX: Duration = Duration::from_secs(30);

impl Session {
    /// Returns the time at which to call [`handle_timeout`](Self::handle_timeout). It is never later than the next
    /// deadline, but can be earlier.
    #[must_use]
    pub fn next_timeout(&self) -> Option<Instant> {
        if self.failed.is_some() {
            return self.deadline_next;
        }
        let keepalive = self.keepalive.as_ref().map(|keepalive| keepalive.next_timeout(&self.limits));
        [self.deadline_next, self.expiry_next, self.stall_next, self.paced_until(), self.streams.check_at, keepalive]
            .into_iter()
            .flatten()
            .min()
    }

    /// Pings the peer, even if it is not silent, unless the round trip was just measured.
    #[doc(hidden)]
    pub fn measure_round_trip(&mut self, now: Instant) {
        if self.keepalive.as_mut().is_some_and(|keepalive| keepalive.measure(now)) {
            self.ping();
        }
    }

    /// Returns `true` if the latest read had nothing but pings and pongs.
    #[doc(hidden)]
    #[inline]
    #[must_use]
    pub fn is_quiet(&self) -> bool {
        self.keepalive.as_ref().is_some_and(Keepalive::is_quiet)
    }

    /// Returns `true` if the session has been idle for long enough to [rest](Self::rest), and does not rest yet.
    #[doc(hidden)]
    #[must_use]
    pub fn can_rest(&self) -> bool {
        self.keepalive.as_ref().is_some_and(Keepalive::can_rest) && self.is_idle() && self.streams.open() == 0
    }

    /// Pings a third as often, until a message is sent or anything but a ping or a pong arrives.
    #[doc(hidden)]
    pub fn rest(&mut self) {
        if self.can_rest()
            && let (Some(keepalive), Some(peer)) = (&mut self.keepalive, &self.peer)
        {
            keepalive.rest(peer.node, &self.limits);
        }
    }

    /// Pings as often as usual again.
    #[doc(hidden)]
    #[inline]
    pub fn end_rest(&mut self) {
        if let Some(keepalive) = &mut self.keepalive
            && keepalive.end_rest()
        {
            self.timeout_moved = true;
        }
    }

    /// Ends calls whose deadline has passed, and pings a silent peer.
    ///
    /// If the peer has not received the whole call, it fails as `NotExecuted` and nothing more of it is sent. Otherwise
    /// its outcome is unknown, and the peer is told to cancel it, once its overtime has passed, too. A reply that its caller has not taken by the deadline
    /// is dropped, so that it does not hold up others.
    ///
    /// # Errors
    /// Fails if the peer was silent, or let chunks wait, for too long. The owner then proceeds as for
    /// [`receive`](Self::receive).
    pub fn handle_timeout(&mut self, now: Instant) -> Result<(), CloseReason> {
        self.end_overdue_calls(now);
        if let Some(reason) = &self.failed {
            return if self.has_left() { Ok(()) } else { Err(reason.clone()) };
        }
        self.window_out.advance(now);
        self.check_streams(now);
        if self.expiry_next.is_some_and(|expiry| expiry <= now) {
            self.refuse_overdue(now);
            let stalls_at = self.stalls_at();
            if stalls_at.is_some_and(|stall| stall <= now) {
                return self.fail(CloseReason::message_stalled(self.limits.message_stall_max));
            }
            self.expiry_next = self.expiry_next.into_iter().chain(stalls_at).min();
        }
        if self.stall_next.is_some_and(|stall| stall <= now) {
            self.stall_next = self.stall_end();
            if self.stall_next.is_some_and(|stall| stall <= now) {
                return self.fail(CloseReason::write_stalled(self.limits.write_stall_max));
            }
        }
        match self.keepalive.as_mut().map(|keepalive| keepalive.handle_timeout(now, &self.limits)) {
            Some(Ok(true)) => self.ping(),
            Some(Err(reason)) => return self.fail(reason),
            Some(Ok(false)) | None => {}
        }
        let is_probe_due = self.keepalive.as_mut().is_some_and(|keepalive| keepalive.take_probe(now, &self.limits));
        // Probes must not pile up before a transport that takes nothing.
        if is_probe_due && self.wire.main.output.is_empty() {
            self.wire.main.output.frame(&Frame::System(&[]));
        }
        Ok(())
    }

    /// Ends this node's calls whose deadline has passed.
    #[doc(hidden)]
    pub fn end_overdue_calls(&mut self, now: Instant) {
        if self.deadline_next.is_some_and(|deadline| deadline <= now) {
            let (mut overdue, next) = self.calls.overdue(now);
            self.deadline_next = next;
            overdue.retain(|key| !self.goes_on_in_overtime(*key));
            self.check_batch(now, &overdue);
            for key in overdue {
                self.end_overdue(key);
            }
            self.begin_waiting(now);
        }
    }

    /// Returns when the owner has to run next: at the next timeout, or at `own` if that is earlier. The session remembers
    /// it, to [notice](Self::excuse_absence) if the owner is late.
    #[doc(hidden)]
    pub fn plan_turn(&mut self, own: Option<Instant>) -> Option<Instant> {
        self.turn_planned = self.next_timeout().into_iter().chain(own).min();
        self.turn_planned
    }

    /// Gives the peer more time if the owner is late, as much as it is late.
    ///
    /// A node that did not run has sent no ping and read no answer, so that time says nothing about the peer. Deadlines of
    /// calls stay, because callers have chosen them.
    #[doc(hidden)]
    pub fn excuse_absence(&mut self, now: Instant) {
        let Some(planned) = self.turn_planned else { return };
        if now <= later(planned, LATE) {
            return;
        }
        self.turn_planned = None;
        let absence = now.saturating_duration_since(planned);
        let postpone = |since: &mut Instant| *since = later(*since, absence).min(now);
        if let Some(keepalive) = &mut self.keepalive {
            keepalive.postpone(postpone);
        }
        let calls = self.inbound.assemblies_mut();
        let casts =
            self.wire.iter_mut().flat_map(|stream| &mut stream.partial_casts).flatten().map(|cast| &mut cast.assembly);
        for latest in calls.chain(casts).map(Assembly::latest_mut) {
            postpone(latest);
        }
        for stream in self.streams.sending.values_mut() {
            postpone(&mut stream.latest);
        }
        for stream in self.streams.receiving.values_mut() {
            postpone(&mut stream.latest);
        }
        let others = [self.window_out.still_since_mut(), self.answers_wait_since.as_mut(), self.schema_asked.as_mut()];
        for since in others.into_iter().flatten() {
            postpone(since);
        }
    }

    /// Pings the peer in place of an owner that is late, and judges nothing. Returns `true` if it has added a ping.
    #[doc(hidden)]
    pub fn ping_while_absent(&mut self, now: Instant) -> bool {
        let Some(planned) = self.turn_planned else { return false };
        let is_absent = (later(planned, LATE)..later(planned, ABSENCE_MAX)).contains(&now);
        let is_due = is_absent
            && self.failed.is_none()
            && self.keepalive.as_mut().is_some_and(|keepalive| keepalive.take_unheard_ping(now, &self.limits));
        if is_due {
            self.ping();
        }
        is_due
    }

    /// Notes that the owner is busy with data of the peer. The peer is not silent, but is not being listened to.
    #[doc(hidden)]
    pub fn excuse_silence(&mut self, now: Instant) {
        if let Some(keepalive) = &mut self.keepalive {
            keepalive.heard(now);
        }
    }

    /// Lets an overdue call go on if it has an overtime, and is on its way or a follow-up. Returns `true` then.
    fn goes_on_in_overtime(&mut self, key: CallKey) -> bool {
        let Some(entry) = self.calls.get_mut(key) else { return false };
        let is_unsent_first_call = matches!(&entry.state, CallState::Waiting(pending) if !is_follow_up(&pending.chain));
        if entry.overtime_ms == 0 || is_unsent_first_call {
            return false;
        }
        if let Some(deadline) = self.calls.begin_overtime(key) {
            keep_earlier(&mut self.deadline_next, deadline);
        }
        true
    }

    /// Fails a call with `Deadline`, and frees what it holds. It counts as not executed unless all of it was sent.
    fn end_overdue(&mut self, key: CallKey) {
        let Some(entry) = self.calls.get_mut(key) else { return };
        let after = entry.timeout;
        let (slot, waiting) = match &mut entry.state {
            CallState::Begun { slot } => (Some(*slot), None),
            CallState::Waiting(pending) => (None, Some(pending.queued())),
            CallState::Answered { cost, .. } => {
                let cost = std::mem::take(cost);
                self.replies_in.consume(cost);
                self.answered = self.answered.saturating_sub(1);
                self.answered_bytes = self.answered_bytes.saturating_sub(cost);
                (None, None)
            }
            CallState::Free { .. } => return,
        };
        let has_left = match slot {
            Some(slot) => self.abandon(slot),
            None => waiting.is_none(),
        };
        let outcome = if has_left { Outcome::Unknown } else { Outcome::NotExecuted };
        self.finish(key, Err(SystemError::Deadline { after, outcome }), 0);
        if let Some(queued) = waiting {
            self.forget_waiting(queued);
        }
    }

    /// Refuses calls of the peer whose chunks have not all arrived by the deadline.
    fn refuse_overdue(&mut self, now: Instant) {
        let calls = self.inbound.incomplete().map(|(id, partial)| {
            let (call, expires) = &partial.head;
            // The caller of a nested call may wait for longer, and cancels it.
            let has_chain = call.ancestry.as_ref().is_some_and(|ancestry| !ancestry.chain.is_empty());
            let overtime = if has_chain { self.limits.call_deadline_max } else { Duration::ZERO };
            (id, call.remaining, later(*expires, overtime))
        });
        let (overdue, others): (Vec<_>, Vec<_>) = calls.partition(|(.., expires)| *expires <= now);
        self.expiry_next = others.iter().map(|(.., expires)| *expires).min();
        for (id, after, _) in overdue {
            self.refuse_rest(id, &SystemError::Deadline { after, outcome: Outcome::NotExecuted });
        }
    }
}
