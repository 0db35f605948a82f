//! The slots of the peer's calls. A slot is free again when its answer was sent.
//!
//! The output's *epoch* counts how often the transport has taken the output buffer.

use std::collections::BTreeMap;

use actor_wire::Instant;

use super::{
    assembly::{Assembly, Partial},
    close::CloseReason,
    event::{InboundCall, InboundKey},
    frame::CallId,
    limits::Limits,
};

/// The state of a call of the peer.
#[derive(Debug)]
pub(crate) enum InboundState {
    /// Answered, or never used.
    Free,
    /// More chunks are expected.
    Receiving(Box<PartialCall>),
    /// The session has refused the call, but more chunks are expected, with this many bytes.
    Refused { left: u64 },
    /// The owner is processing the call.
    Running,
    /// The owner has answered. The answer waits for credit or in a lane.
    Replying,
}

/// An incomplete call, and its deadline.
pub(crate) type PartialCall = Partial<(InboundCall, Instant)>;

/// A slot for one call.
#[derive(Debug)]
pub(crate) struct InboundSlot {
    /// The generation of the call that holds the slot, or held it last.
    pub(crate) generation: u16,
    pub(crate) state: InboundState,
    pub(crate) cancelled: bool,
    /// The actor that was called.
    pub(crate) instance: u64,
    /// The peer's credit that the call holds until it is answered.
    pub(crate) cost: u64,
    /// The output's epoch when the answer was written. While the epoch is unchanged, the answer has not left.
    pub(crate) epoch: u64,
}

impl InboundSlot {
    /// Creates a free slot whose next call has this generation.
    fn before(generation: u16) -> Self {
        let generation = generation.wrapping_sub(1);
        Self { generation, state: InboundState::Free, cancelled: false, instance: 0, cost: 0, epoch: 0 }
    }
}

/// All slots, up to the limit of calls in flight.
///
/// The peer chooses the slots. So those beyond [`Limits::SLOTS_KEPT`], the *extra* ones, take memory only while they are in use.
#[derive(Debug, Default)]
pub(crate) struct Inbound {
    slots: Vec<InboundSlot>,
    extra: BTreeMap<u16, InboundSlot>,
    /// The extra slots whose answers may still be in the output buffer.
    answered: Vec<u16>,
    /// How many cancellations may still arrive for calls whose slots are forgotten.
    late_cancels: u32,
    limit: u32,
    busy: usize,
}

impl Inbound {
    pub(crate) fn new(limit: u32) -> Self {
        Self { limit, ..Self::default() }
    }

    /// Begins a call of the peer. Its slot must be free, the answer to the previous call in it must have left, and the
    /// id must be the next one.
    #[inline]
    pub(crate) fn begin(&mut self, id: CallId, epoch: u64) -> Result<&mut InboundSlot, CloseReason> {
        if u32::from(id.slot) >= self.limit {
            return Err(CloseReason::TooManyCalls { limit: self.limit });
        }
        let position = usize::from(id.slot);
        let limit = self.limit;
        let slot = if position < Limits::SLOTS_KEPT {
            while self.slots.len() <= position {
                self.slots.push(InboundSlot::before(0));
            }
            self.slots.get_mut(position).ok_or(CloseReason::TooManyCalls { limit })?
        } else {
            add_extra(&mut self.extra, id)
        };
        if id.generation != slot.generation.wrapping_add(1) {
            return Err(CloseReason::CallIdReused);
        }
        // In the same epoch, the previous answer is still in the output buffer, so the peer cannot have seen it.
        if !matches!(slot.state, InboundState::Free) || slot.epoch == epoch {
            return Err(CloseReason::TooManyCalls { limit });
        }
        slot.generation = id.generation;
        slot.cancelled = false;
        self.busy = self.busy.saturating_add(1);
        Ok(slot)
    }

    /// Returns the slot of this call, if it is the latest one in the slot.
    #[inline]
    pub(crate) fn latest(&mut self, id: CallId) -> Option<&mut InboundSlot> {
        let slot = match self.slots.get_mut(usize::from(id.slot)) {
            Some(slot) => slot,
            None => find_extra(&mut self.extra, id)?,
        };
        if slot.generation == id.generation { Some(slot) } else { None }
    }

    /// Frees the slot, because its answer was written in this epoch of the output.
    #[inline(always)]
    pub(crate) fn release(&mut self, id: CallId, epoch: u64) {
        if let Some(slot) = self.latest(id)
            && !matches!(slot.state, InboundState::Free)
        {
            slot.state = InboundState::Free;
            slot.epoch = epoch;
            self.busy = self.busy.saturating_sub(1);
            if usize::from(id.slot) >= Limits::SLOTS_KEPT {
                self.answered.push(id.slot);
            }
        }
    }

    /// Notes that the transport has taken the output buffer.
    #[inline]
    pub(crate) fn answers_sent(&mut self) {
        if !self.answered.is_empty() {
            self.forget_answered();
        }
    }

    /// Returns `true` if the cancellation of this unknown call may have crossed its answer, and counts it.
    pub(crate) fn take_late_cancel(&mut self, id: CallId) -> bool {
        if usize::from(id.slot) < Limits::SLOTS_KEPT || self.late_cancels == 0 {
            return false;
        }
        self.late_cancels = self.late_cancels.saturating_sub(1);
        true
    }

    /// Returns the incomplete calls.
    pub(crate) fn incomplete(&self) -> impl Iterator<Item = (CallId, &PartialCall)> {
        self.all().filter_map(|(id, slot)| match &slot.state {
            InboundState::Receiving(receiving) => Some((id, &**receiving)),
            _ => None,
        })
    }

    /// Returns what has arrived of the incomplete calls.
    pub(crate) fn assemblies_mut(&mut self) -> impl Iterator<Item = &mut Assembly> {
        self.slots.iter_mut().chain(self.extra.values_mut()).filter_map(|slot| match &mut slot.state {
            InboundState::Receiving(receiving) => Some(&mut receiving.assembly),
            _ => None,
        })
    }

    /// Returns the calls that the owner is processing.
    pub(crate) fn running(&self) -> Vec<InboundKey> {
        let running = self.all().filter(|(_, slot)| matches!(slot.state, InboundState::Running));
        running.map(|(id, _)| InboundKey(id)).collect()
    }

    /// Returns the actor of each call that the owner is processing although the peer has cancelled it.
    pub(crate) fn abandoned(&self) -> Vec<u64> {
        let abandoned = self.all().filter(|(_, slot)| slot.cancelled && matches!(slot.state, InboundState::Running));
        abandoned.map(|(_, slot)| slot.instance).collect()
    }

    /// Returns the number of extra slots that wait for the peer to take an answer, or to send the rest of a call.
    pub(crate) fn extra_awaiting_peer(&self) -> usize {
        self.extra.values().filter(|slot| !matches!(slot.state, InboundState::Running)).count()
    }

    /// Returns the number of slots that count towards the peer's memory.
    #[inline]
    pub(crate) fn held(&self) -> usize {
        self.busy.wrapping_add(self.answered.len())
    }

    /// Returns the number of slots in use.
    #[inline]
    pub(crate) fn busy(&self) -> usize {
        self.busy
    }

    /// Returns each slot with the id of its latest call.
    fn all(&self) -> impl Iterator<Item = (CallId, &InboundSlot)> {
        let kept = (0..=u16::MAX).zip(&self.slots);
        let extra = self.extra.iter().map(|(index, slot)| (*index, slot));
        kept.chain(extra).map(|(index, slot)| (CallId { slot: index, generation: slot.generation }, slot))
    }

    #[cold]
    fn forget_answered(&mut self) {
        for index in std::mem::take(&mut self.answered) {
            // The slot of a refused call is released after its answer has left, and may be in use again.
            if self.extra.get(&index).is_some_and(|slot| matches!(slot.state, InboundState::Free)) {
                self.extra.remove(&index);
                self.late_cancels = self.late_cancels.saturating_add(1).min(self.limit);
            }
        }
    }
}

#[cold]
fn add_extra(extra: &mut BTreeMap<u16, InboundSlot>, id: CallId) -> &mut InboundSlot {
    extra.entry(id.slot).or_insert_with(|| InboundSlot::before(id.generation))
}

#[cold]
fn find_extra(extra: &mut BTreeMap<u16, InboundSlot>, id: CallId) -> Option<&mut InboundSlot> {
    extra.get_mut(&id.slot)
}
