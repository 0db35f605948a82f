//! The slots of the peer's calls. A slot is free again when its answer was sent.
//!
//! The output's *epoch* counts how often the transport has taken the output buffer.

use actor_wire::Instant;

use super::{
    assembly::{Assembly, Partial},
    close::CloseReason,
    event::{InboundCall, InboundKey},
    frame::CallId,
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

/// All slots, up to the limit of calls in flight.
#[derive(Debug, Default)]
pub(crate) struct Inbound {
    slots: Vec<InboundSlot>,
    limit: u32,
    busy: usize,
}

impl Inbound {
    pub(crate) fn new(limit: u32) -> Self {
        Self { slots: Vec::new(), limit, busy: 0 }
    }

    /// Begins a call of the peer. Its slot must be free, the answer to the previous call in it must have left, and the
    /// id must be the next one.
    #[inline]
    pub(crate) fn begin(&mut self, id: CallId, epoch: u64) -> Result<&mut InboundSlot, CloseReason> {
        if u32::from(id.slot) >= self.limit {
            return Err(CloseReason::TooManyCalls { limit: self.limit });
        }
        let position = usize::from(id.slot);
        while self.slots.len() <= position {
            self.slots.push(InboundSlot {
                // The first call in a slot has generation 0, which follows this one.
                generation: u16::MAX,
                state: InboundState::Free,
                cancelled: false,
                instance: 0,
                cost: 0,
                epoch: 0,
            });
        }
        let limit = self.limit;
        let slot = self.slots.get_mut(position).ok_or(CloseReason::TooManyCalls { limit })?;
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
        self.slots.get_mut(usize::from(id.slot)).filter(|slot| slot.generation == id.generation)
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
        }
    }

    /// Returns the incomplete calls.
    pub(crate) fn incomplete(&self) -> impl Iterator<Item = (CallId, &PartialCall)> {
        self.slots.iter().zip(0_u16..=u16::MAX).filter_map(|(slot, index)| match &slot.state {
            InboundState::Receiving(receiving) => {
                Some((CallId { slot: index, generation: slot.generation }, &**receiving))
            }
            _ => None,
        })
    }

    /// Returns what has arrived of the incomplete calls.
    pub(crate) fn assemblies_mut(&mut self) -> impl Iterator<Item = &mut Assembly> {
        self.slots.iter_mut().filter_map(|slot| match &mut slot.state {
            InboundState::Receiving(receiving) => Some(&mut receiving.assembly),
            _ => None,
        })
    }

    /// Returns the calls that the owner is processing.
    pub(crate) fn running(&self) -> Vec<InboundKey> {
        let running =
            self.slots.iter().zip(0_u16..=u16::MAX).filter(|(slot, _)| matches!(slot.state, InboundState::Running));
        running.map(|(slot, index)| InboundKey(CallId { slot: index, generation: slot.generation })).collect()
    }

    /// Returns the number of slots in use.
    #[inline]
    pub(crate) fn busy(&self) -> usize {
        self.busy
    }
}
