//! The slots of this node's calls on the wire. A slot stays taken until the peer has answered, even if the caller has
//! gone.

use super::{
    assembly::{Assembly, Partial},
    event::CallKey,
    frame::CallId,
};

/// One in this many slots is kept for the actors that have few calls in flight.
const RESERVED_PART: usize = 64;
/// An actor that holds one in this many slots has many calls in flight.
const LARGE_PART: usize = 16;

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
    pub(crate) instance: u64,
    /// The credit for requests that the call has taken.
    pub(crate) cost: u64,
    /// If anything of the call was sent over a stream for large messages: that stream, and the position at which it
    /// ends.
    pub(crate) bulk_end: Option<(usize, u64)>,
    /// An incomplete reply, and whether it is the method's own error.
    pub(crate) reply: Option<Box<Partial<bool>>>,
}

/// All slots, up to the limit of calls in flight.
#[derive(Debug, Default)]
pub(crate) struct Flights {
    slots: Vec<Flight>,
    free: Vec<u16>,
    /// Slots that become free when a stream has arrived up to a position, as (stream, position, slot). A later call can
    /// use another stream, and must not arrive before the earlier call in its slot.
    freed_later: Vec<(usize, u64, u16)>,
    limit: usize,
}

impl Flights {
    pub(crate) fn new(limit: u32) -> Self {
        Self { limit: limit as usize, ..Self::default() }
    }

    #[inline]
    pub(crate) fn has_room(&self) -> bool {
        !self.free.is_empty() || self.slots.len() < self.limit
    }

    /// Returns `true` if only the reserved slots are free.
    #[inline]
    pub(crate) fn is_crowded(&self) -> bool {
        self.in_flight().saturating_add(self.limit / RESERVED_PART) >= self.limit
    }

    /// Returns `true` if the free slots are reserved for other actors than this one. `is_strict` says that some actor
    /// has been held back already. Each further one then gets only a part of what is left.
    pub(crate) fn is_over_share(&self, instance: u64, is_strict: bool) -> bool {
        if !self.is_crowded() || !self.has_room() {
            return false;
        }
        let free = self.limit.saturating_sub(self.in_flight());
        let share = if is_strict { free.div_ceil(2) } else { self.limit / LARGE_PART };
        let own = self.slots.iter().filter(|flight| flight.instance == instance && flight.stage != FlightStage::Free);
        // Stops counting as soon as the share is reached.
        own.take(share).count() == share
    }

    /// Returns the slot that [`take`](Self::take) takes next, if there is room.
    #[inline]
    pub(crate) fn next_slot(&self) -> Option<u16> {
        if let Some(slot) = self.free.last() {
            return Some(*slot);
        }
        if self.has_room() { u16::try_from(self.slots.len()).ok() } else { None }
    }

    /// Takes a slot. The one that became free last is reused first, so that few slots are touched if few are needed.
    #[inline]
    pub(crate) fn take(&mut self, stage: FlightStage, call: CallKey, instance: u64, cost: u64) -> Option<CallId> {
        if let Some(slot) = self.free.pop() {
            let flight = self.slots.get_mut(usize::from(slot))?;
            flight.stage = stage;
            flight.call = Some(call);
            flight.instance = instance;
            flight.cost = cost;
            return Some(CallId { slot, generation: flight.generation });
        }
        if self.slots.len() >= self.limit {
            return None;
        }
        let slot = u16::try_from(self.slots.len()).ok()?;
        self.slots.push(Flight { generation: 0, stage, call: Some(call), instance, cost, bulk_end: None, reply: None });
        Some(CallId { slot, generation: 0 })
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
        match flight.bulk_end.take() {
            Some((stream, end)) if end > arrived(stream) => self.freed_later.push((stream, end, slot)),
            _ => self.free.push(slot),
        }
    }

    /// Frees the slots that waited for this stream to arrive up to this position.
    pub(crate) fn arrived(&mut self, stream: usize, until: u64) {
        let free = &mut self.free;
        self.freed_later.retain(|(of, end, slot)| {
            let waits = *of != stream || *end > until;
            if !waits {
                free.push(*slot);
            }
            waits
        });
    }

    /// Returns the calls that wait for the rest of a reply.
    pub(crate) fn incomplete_replies(&mut self) -> impl Iterator<Item = (&mut Option<CallKey>, &mut Assembly)> {
        self.slots.iter_mut().filter_map(|flight| {
            let assembly = &mut flight.reply.as_mut()?.assembly;
            if flight.call.is_some() { Some((&mut flight.call, assembly)) } else { None }
        })
    }

    #[inline]
    pub(crate) fn in_flight(&self) -> usize {
        self.slots.len().saturating_sub(self.free.len()).saturating_sub(self.freed_later.len())
    }
}
