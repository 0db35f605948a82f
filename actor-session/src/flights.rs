//! The slots of this node's calls on the wire. A slot stays taken until the peer has answered, even if the caller has
//! gone.

use super::{
    assembly::{Assembly, Partial},
    event::CallKey,
    frame::CallId,
    limits::Limits,
    payload::ReplyHead,
    shares::{Batch, Claim, Shares},
};

/// One in this many slots is kept for the actors that have few calls in flight.
const RESERVED_PART: usize = 64;
/// A lower limit still keeps this many, if that is at most an eighth of it. One actor gets 16 of them.
const RESERVED_MIN: usize = 24;

/// How much of a call was sent to the peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FlightStage {
    Free,
    /// Nothing: the call waits in a lane.
    Queued,
    /// Some chunks, but not the last one.
    Partly,
    Sent,
}

/// A slot for one call.
#[derive(Debug)]
pub(crate) struct Flight {
    /// The generation of the call that holds the slot, or of the next one if it is free.
    pub(crate) generation: u16,
    pub(crate) stage: FlightStage,
    /// The call that waits for the answer. `None` after a deadline or a cancellation.
    pub(crate) call: Option<CallKey>,
    pub(crate) claim: Claim,
    /// If anything of the call was sent over a stream for large messages: that stream, and the position at which it
    /// ends.
    pub(crate) bulk_end: Option<(usize, u64)>,
    /// An incomplete reply, and whether it is the method's own error.
    pub(crate) reply: Option<Box<Partial<ReplyHead>>>,
}

/// All slots, up to the limit of calls in flight.
#[derive(Debug, Default)]
pub(crate) struct Flights {
    slots: Vec<Flight>,
    /// The free slots below [`Limits::SLOTS_KEPT`].
    free: Vec<u16>,
    /// The other free slots. They are taken last, so that all of them become free after a burst.
    free_extra: Vec<u16>,
    /// The generations of the slots that were dropped after a burst, from the last slot to the first.
    dropped: Vec<u16>,
    /// Slots that become free when a stream has arrived up to a position, as (stream, position, slot). A later call can
    /// use another stream, and must not arrive before the earlier call in its slot.
    freed_later: Vec<(usize, u64, u16)>,
    usual_limit: u32,
    wide_limit: u32,
    /// `true` while the connection has more room than usual: see `session/room.rs`.
    is_wide: bool,
    in_flight: usize,
    /// With this many calls in flight, the free slots are kept for actors that have few.
    crowded_from: usize,
    /// Counted only from the time at which something is scarce, until no more than `counted_until` calls are in flight.
    shares: Option<Box<Shares>>,
    counted_until: usize,
}

impl Flights {
    pub(crate) fn new(usual_limit: u32, wide_limit: u32) -> Self {
        let mut flights = Self { usual_limit, wide_limit, ..Self::default() };
        flights.set_reserve();
        flights
    }

    #[inline]
    pub(crate) fn has_room(&self) -> bool {
        self.in_flight < self.limit() && self.next_slot().is_some()
    }

    /// Returns `true` if so many calls are in flight that the next one has to be compared with its share.
    #[inline]
    pub(crate) fn is_crowded(&self) -> bool {
        self.in_flight >= self.crowded_from
    }

    /// Returns `true` if the free slots are reserved for other actors than this one. Each gets two thirds of what is left.
    ///
    /// `is_strict` says that some actor has been held back already. Otherwise only one with many calls is, so that a batch for
    /// hundreds of actors stays in one queue.
    pub(crate) fn is_over_share(&mut self, instance: u64, is_strict: bool) -> bool {
        let free = self.limit().saturating_sub(self.in_flight);
        if !self.is_crowded() || free == 0 {
            return false;
        }
        let calls = self.shares().of_actor(instance).calls;
        calls >= free.saturating_mul(2) && (is_strict || self.has_many(instance))
    }

    /// Returns `true` if an actor has many calls in flight.
    pub(crate) fn has_many(&mut self, instance: u64) -> bool {
        self.shares().of_actor(instance).calls >= RESERVED_MIN.min(self.limit() / 8)
    }

    /// Returns what the calls in flight hold.
    pub(crate) fn shares(&mut self) -> &mut Shares {
        self.shares.get_or_insert_with(|| {
            self.counted_until = self.in_flight / 4;
            let mut shares = Box::<Shares>::default();
            for flight in self.slots.iter().filter(|flight| flight.stage != FlightStage::Free) {
                shares.add(flight.claim);
            }
            shares
        })
    }

    /// Returns the slot that [`take`](Self::take) takes next, if there is room.
    #[inline]
    pub(crate) fn next_slot(&self) -> Option<u16> {
        if let Some(slot) = self.free.last().or_else(|| self.free_extra.last()) {
            return Some(*slot);
        }
        if self.slots.len() < self.limit() { u16::try_from(self.slots.len()).ok() } else { None }
    }

    /// Takes a slot. The one that became free last is reused first, so that few slots are touched if few are needed.
    #[inline(always)]
    pub(crate) fn take(&mut self, stage: FlightStage, call: CallKey, claim: Claim) -> Option<CallId> {
        let slot = match self.free.pop() {
            Some(slot) => slot,
            None => self.take_extra_or_new()?,
        };
        let flight = self.slots.get_mut(usize::from(slot))?;
        flight.stage = stage;
        flight.call = Some(call);
        flight.claim = claim;
        self.in_flight = self.in_flight.wrapping_add(1);
        if let Some(shares) = &mut self.shares {
            shares.add(flight.claim);
        }
        Some(CallId { slot, generation: flight.generation })
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, slot: u16) -> Option<&mut Flight> {
        self.slots.get_mut(usize::from(slot))
    }

    /// Returns the slot of a call that the peer may know, if the id is right.
    #[inline]
    pub(crate) fn known(&mut self, id: CallId) -> Option<&mut Flight> {
        let flight = self.slots.get_mut(usize::from(id.slot))?;
        let is_known =
            flight.generation == id.generation && matches!(flight.stage, FlightStage::Partly | FlightStage::Sent);
        if is_known { Some(flight) } else { None }
    }

    /// Frees a slot. If the peer may have seen the call, its id is not used again. `arrived` returns how many bytes of
    /// a stream have arrived.
    #[inline(always)]
    pub(crate) fn release(&mut self, slot: u16, arrived: impl FnOnce(usize) -> u64) {
        let Some(flight) = self.slots.get_mut(usize::from(slot)) else { return };
        match flight.stage {
            FlightStage::Free => return,
            FlightStage::Queued => {}
            FlightStage::Partly | FlightStage::Sent => flight.generation = flight.generation.wrapping_add(1),
        }
        flight.stage = FlightStage::Free;
        flight.call = None;
        flight.reply = None;
        let bulk_end = flight.bulk_end.take();
        self.in_flight = self.in_flight.wrapping_sub(1);
        if let Some(shares) = &mut self.shares {
            shares.remove(flight.claim);
            if self.in_flight <= self.counted_until {
                self.relax();
            }
        }
        match bulk_end {
            Some((stream, end)) if end > arrived(stream) => self.freed_later.push((stream, end, slot)),
            _ => self.set_free(slot),
        }
    }

    /// Frees the slots that waited for this stream to arrive up to this position.
    pub(crate) fn arrived(&mut self, stream: usize, until: u64) {
        let mut freed_later = std::mem::take(&mut self.freed_later);
        freed_later.retain(|(of, end, slot)| {
            let waits = *of != stream || *end > until;
            if !waits {
                self.set_free(*slot);
            }
            waits
        });
        self.freed_later = freed_later;
    }

    /// Returns the calls that wait for the rest of a reply.
    pub(crate) fn incomplete_replies(&mut self) -> impl Iterator<Item = (&mut Option<CallKey>, &mut Assembly)> {
        self.slots.iter_mut().filter_map(|flight| {
            let assembly = &mut flight.reply.as_mut()?.assembly;
            if flight.call.is_some() { Some((&mut flight.call, assembly)) } else { None }
        })
    }

    /// Returns the calls in flight whose callers still wait.
    pub(crate) fn calls(&self) -> impl Iterator<Item = CallKey> {
        self.slots.iter().filter_map(|flight| flight.call)
    }

    pub(crate) fn batch(&mut self) -> Option<&mut Batch> {
        self.shares.as_mut()?.batch.as_mut()
    }

    /// Returns `true` if the next call takes a reserved slot, and leaves others free.
    pub(crate) fn is_within_reserve(&self) -> bool {
        self.is_crowded() && self.in_flight.saturating_add(1) < self.limit()
    }

    pub(crate) fn is_wide(&self) -> bool {
        self.is_wide
    }

    /// Opens all slots, until most of the calls in flight have ended.
    pub(crate) fn widen(&mut self) {
        self.shares().batch = None;
        self.counted_until = self.in_flight / 4;
        self.is_wide = true;
        self.set_reserve();
    }

    /// Returns the actor of each call that was sent, and whose caller has given up.
    pub(crate) fn abandoned(&self) -> Vec<u64> {
        let abandoned = self.slots.iter().filter(|flight| flight.stage == FlightStage::Sent && flight.call.is_none());
        abandoned.map(|flight| flight.claim.instance).collect()
    }

    #[inline]
    pub(crate) fn in_flight(&self) -> usize {
        self.in_flight
    }

    fn limit(&self) -> usize {
        if self.is_wide { self.wide_limit as usize } else { self.usual_limit as usize }
    }

    fn set_reserve(&mut self) {
        let limit = self.limit();
        let reserved = (limit / RESERVED_PART).max(RESERVED_MIN).min(limit / 8);
        self.crowded_from = limit.saturating_sub(reserved);
    }

    /// Returns to the usual room, because nothing is scarce any more.
    #[cold]
    fn relax(&mut self) {
        self.shares = None;
        self.is_wide = false;
        self.set_reserve();
    }

    #[cold]
    fn take_extra_or_new(&mut self) -> Option<u16> {
        if let Some(slot) = self.free_extra.pop() {
            return Some(slot);
        }
        let slot = self.next_slot()?;
        let generation = self.dropped.pop().unwrap_or(0);
        let claim = Claim::default();
        self.slots.push(Flight {
            generation,
            stage: FlightStage::Free,
            call: None,
            claim,
            bulk_end: None,
            reply: None,
        });
        Some(slot)
    }

    #[inline(always)]
    fn set_free(&mut self, slot: u16) {
        if usize::from(slot) < Limits::SLOTS_KEPT { self.free.push(slot) } else { self.set_extra_free(slot) }
    }

    /// Frees an extra slot. Drops all of them if it was the last of many.
    #[cold]
    fn set_extra_free(&mut self, slot: u16) {
        self.free_extra.push(slot);
        let extra = self.slots.len().saturating_sub(Limits::SLOTS_KEPT);
        if self.free_extra.len() == extra && extra > Limits::SLOTS_KEPT {
            let generations = self.slots.drain(Limits::SLOTS_KEPT..).map(|flight| flight.generation);
            self.dropped.extend(generations.rev());
            self.slots.shrink_to_fit();
            self.free_extra = Vec::new();
        }
    }
}
