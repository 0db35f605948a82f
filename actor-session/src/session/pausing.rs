//! Flow control for the casts to one actor, so that an actor that is stuck holds up no others.

use actor_wire::Instant;

use super::Session;
use crate::{
    backlogs::{Backlogs, Load},
    close::CloseReason,
    event::{Event, InboundCall, InboundCastKey},
    frame::Frame,
    paused::FirstRequest,
};

/// The result of a turn of the actors' own queues.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Resumed {
    /// A request has begun.
    Begun,
    /// A call within its share lacks credit. The connection's queue has to wait, or shorter requests could take that credit forever.
    AwaitsCredit,
    Nothing,
}

impl Session {
    /// Reports a cast that has arrived completely.
    pub(super) fn cast_arrived(&mut self, call: InboundCall, cost: u64) {
        let instance = call.instance;
        if let Some(backlogs) = &mut self.backlogs {
            backlogs.arrive(instance, Load::of_cast(cost));
        }
        self.events.push_back(Event::Cast(InboundCastKey { instance, cost }, call));
    }

    /// Returns the credit for a cast that has been processed or dropped, so that the peer can send another one.
    pub fn cast_done(&mut self, InboundCastKey { instance, cost }: InboundCastKey) {
        let cast = Load::of_cast(cost);
        let Some(backlogs) = &mut self.backlogs else { return self.return_credit(cast) };
        let (credit, resumes) = backlogs.done(instance, cast);
        self.return_credit(credit);
        if resumes {
            self.wire.main.output.frame(&Frame::Pause { instance, is_paused: false });
        }
    }

    /// Pauses the actors that have many casts waiting. If the node `has_memory` to spare, also returns the credit of
    /// waiting casts. The owner calls this when it has processed the casts that need not wait.
    #[inline]
    #[doc(hidden)]
    pub fn make_room_for_casts(&mut self, has_memory: impl FnOnce() -> bool) {
        let Some(backlogs) = &mut self.backlogs else { return };
        while let Some(instance) = backlogs.next_to_pause() {
            self.wire.main.output.frame(&Frame::Pause { instance, is_paused: true });
        }
        if !backlogs.is_empty() && has_memory() {
            let credit = backlogs.advance();
            self.return_credit(credit);
        }
    }

    /// Returns the actors for which the peer has been told to hold back its casts, and the calls behind them.
    #[must_use]
    pub fn paused_actors(&self) -> Vec<u64> {
        self.backlogs.as_ref().map(Backlogs::paused).unwrap_or_default()
    }

    /// Returns how much credit the peer has got back in advance, for casts that have not been processed yet.
    #[inline]
    pub(super) fn advanced(&self) -> Load {
        self.backlogs.as_ref().map(Backlogs::advanced).unwrap_or_default()
    }

    #[inline]
    fn return_credit(&mut self, credit: Load) {
        self.requests_in.consume(credit.bytes);
        self.casts_in.consume(credit.casts);
    }

    #[inline]
    pub(super) fn receive_pause(&mut self, instance: u64, is_paused: bool) -> Result<(), CloseReason> {
        if self.paused.set(instance, is_paused) { Ok(()) } else { self.anomaly("a pause that changes nothing") }
    }

    /// An actor that is paused or held back has a queue of its own. Begins the first request of each such queue, if
    /// that request may go and has room.
    ///
    /// Short calls pass a pause if no cast is before them: the actor may need one to go on.
    pub(super) fn begin_resumed(&mut self, now: Instant) -> Resumed {
        let mut resumed = Resumed::Nothing;
        for FirstRequest { instance, key, is_paused } in self.paused.first_requests() {
            let Some(pending) = self.calls.waiting(key) else { continue };
            let Some(place) = pending.place else { continue };
            let is_cast = pending.is_cast;
            let length = pending.length();
            let is_held = is_paused && (is_cast || length > u64::from(self.agreed.chunk_length_max));
            if is_held {
                continue;
            }
            self.widen_for(now, key);
            if self.is_over_share(key) {
                continue;
            }
            if self.take_room(key) {
                self.paused.remove(instance, place, length);
                self.begin(now, key);
                resumed = Resumed::Begun;
            } else if !is_cast && self.flights.has_room() && resumed == Resumed::Nothing {
                resumed = Resumed::AwaitsCredit;
            }
        }
        resumed
    }
}
