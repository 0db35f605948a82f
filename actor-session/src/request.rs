//! Calls and casts of this node, as seen by the caller.

use std::{cmp::Reverse, collections::BinaryHeap, sync::Arc, task::Waker, time::Duration};

use actor_wire::{EncodeBuffer, Instant, SystemError, later};
use bytes::Bytes;

use super::{
    event::{CallKey, OutgoingCall, Recipient},
    frame::TRACE_LENGTH,
    methods::RemoteMethod,
    payload::ArrivedReply,
};

/// A call or a cast that could not be written at once.
#[derive(Debug)]
pub(crate) struct Pending {
    pub(crate) is_cast: bool,
    pub(crate) instance: u64,
    /// The actor whose earlier requests this one must not overtake. Mostly `instance`.
    pub(crate) behind: u64,
    /// The place in the queue of that actor, if it is paused.
    pub(crate) place: Option<u64>,
    pub(crate) method: Arc<RemoteMethod>,
    /// `None` for a cast without a deadline.
    pub(crate) deadline: Option<Instant>,
    pub(crate) trace: Option<[u8; TRACE_LENGTH]>,
    pub(crate) chain: Bytes,
    /// Replaces `chain` if the peer turns out not to be trusted.
    pub(crate) untrusted_chain: Option<Box<[u8]>>,
    pub(crate) body: EncodeBuffer,
}

impl Pending {
    /// Returns the length that counts for credit: payload and call chain.
    pub(crate) fn length(&self) -> u64 {
        (self.body.len() as u64).saturating_add(self.chain.len() as u64)
    }

    /// Returns `true` for a cast, and for a request that takes effect behind casts. No caller waits for either.
    pub(crate) fn is_delivery(&self) -> bool {
        self.is_cast || self.behind != self.instance
    }

    pub(crate) fn queued(&self) -> Queued {
        Queued { behind: self.behind, place: self.place, length: self.length() }
    }
}

/// Where a [`Pending`] request waits, and its length.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Queued {
    pub(crate) behind: u64,
    pub(crate) place: Option<u64>,
    pub(crate) length: u64,
}

/// The state of a call of this node, as seen by its caller.
#[derive(Debug)]
pub(crate) enum CallState {
    /// The entry is unused. Free entries form a list, in which `next` is the index of the following one.
    Free { next: u32 },
    /// Nothing was sent: the call waits in the queue.
    Waiting(Box<Pending>),
    /// The call has a slot, and the peer may have seen it.
    Begun { slot: u16 },
    /// The outcome waits for the caller. It holds this much of the peer's credit.
    Answered { result: Result<ArrivedReply, SystemError>, cost: u64 },
}

/// A call of this node.
#[derive(Debug)]
pub(crate) struct CallEntry {
    pub(crate) generation: u32,
    pub(crate) deadline: Instant,
    pub(crate) timeout: Duration,
    /// What is added to both if the call may still be answered at its deadline.
    pub(crate) overtime_ms: u32,
    pub(crate) waker: Option<Waker>,
    /// The recipient of a short reply, if the caller waits outside the session.
    pub(crate) recipient: Option<Arc<dyn Recipient>>,
    pub(crate) state: CallState,
}

impl CallEntry {
    /// An outcome that uses none of the peer's credit can wait for its caller.
    fn can_expire(&self) -> bool {
        !matches!(self.state, CallState::Free { .. } | CallState::Answered { cost: 0, .. })
    }
}

/// All calls of this node that have a caller, and the casts that wait for room.
#[derive(Debug, Default)]
pub(crate) struct Calls {
    entries: Vec<CallEntry>,
    /// The first free entry, or the number of entries if none is free.
    free: u32,
    live: usize,
    /// The generation of the latest call. It is different for each call of the session, until it wraps around.
    generation: u32,
    /// The deadlines of all calls, and of some that have ended. Most calls end in time and should not pay for this order. So
    /// it is made when a deadline has passed, and dropped when most of it is outdated.
    expiries: Option<BinaryHeap<Reverse<Expiry>>>,
}

/// The deadline of a call, and its key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Expiry {
    deadline: Instant,
    generation: u32,
    index: u32,
}

/// A table with more entries than this is freed once it is empty.
const KEPT: usize = 2048;

impl Calls {
    #[inline(always)]
    pub(crate) fn insert(
        &mut self,
        deadline: Instant,
        call: &OutgoingCall<'_>,
        recipient: Option<Arc<dyn Recipient>>,
        state: CallState,
    ) -> CallKey {
        self.generation = self.generation.wrapping_add(1);
        self.live = self.live.saturating_add(1);
        let generation = self.generation;
        let &OutgoingCall { timeout, overtime_ms, .. } = call;
        if self.expiries.is_some() {
            self.add_expiry(Expiry { deadline, generation, index: self.free });
        }
        if let Some(entry) = self.entries.get_mut(self.free as usize) {
            let index = self.free;
            if let CallState::Free { next } = entry.state {
                self.free = next;
            }
            entry.generation = generation;
            entry.deadline = deadline;
            entry.timeout = timeout;
            entry.overtime_ms = overtime_ms;
            entry.state = state;
            entry.recipient = recipient;
            return CallKey { index, generation };
        }
        // Memory holds far fewer than 2^32 entries.
        let index = self.free;
        self.free = index.saturating_add(1);
        // Many connections never have a second call in flight.
        if self.entries.is_empty() {
            self.entries.reserve_exact(1);
        }
        self.entries.push(CallEntry { generation, deadline, timeout, overtime_ms, waker: None, recipient, state });
        CallKey { index, generation }
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, key: CallKey) -> Option<&mut CallEntry> {
        let entry = self.entries.get_mut(key.index as usize)?;
        let is_live = entry.generation == key.generation && !matches!(entry.state, CallState::Free { .. });
        if is_live { Some(entry) } else { None }
    }

    /// Returns `true` if a [delivery](Pending::is_delivery) has not begun.
    pub(crate) fn has_waiting_deliveries(&self) -> bool {
        self.entries.iter().any(|entry| matches!(&entry.state, CallState::Waiting(pending) if pending.is_delivery()))
    }

    /// Returns the casts that have not begun.
    pub(crate) fn waiting_casts(&self) -> impl Iterator<Item = &Pending> {
        self.entries.iter().filter_map(|entry| match &entry.state {
            CallState::Waiting(pending) if pending.is_cast => Some(&**pending),
            _ => None,
        })
    }

    /// Returns the generation of the latest call. The reply to a later call confirms the casts that are sent now.
    #[inline]
    pub(crate) fn generation(&self) -> u32 {
        self.generation
    }

    /// Returns a call or a cast that has not begun.
    pub(crate) fn waiting(&mut self, key: CallKey) -> Option<&mut Pending> {
        if let CallState::Waiting(pending) = &mut self.get_mut(key)?.state { Some(pending) } else { None }
    }

    /// Removes a call if it has a recipient, and returns that.
    #[inline(always)]
    pub(crate) fn remove_recipient(&mut self, key: CallKey) -> Option<Arc<dyn Recipient>> {
        let recipient = self.get_mut(key)?.recipient.take()?;
        self.remove(key);
        Some(recipient)
    }

    /// Removes a call and returns its state.
    #[inline(always)]
    pub(crate) fn remove(&mut self, key: CallKey) -> Option<CallState> {
        let free = self.free;
        let entry = self.get_mut(key)?;
        entry.waker = None;
        entry.recipient = None;
        let state = std::mem::replace(&mut entry.state, CallState::Free { next: free });
        self.free = key.index;
        self.live = self.live.saturating_sub(1);
        if self.live == 0 && self.entries.len() > KEPT {
            self.entries = Vec::new();
            self.free = 0;
            self.expiries = None;
        }
        Some(state)
    }

    /// Returns the overdue calls, which the caller has to end, and the next deadline.
    pub(crate) fn overdue(&mut self, now: Instant) -> (Vec<CallKey>, Option<Instant>) {
        let mut expiries = self.expiries.take().unwrap_or_else(|| self.all_expiries());
        let mut overdue = Vec::new();
        let mut next = None;
        while let Some(&Reverse(Expiry { deadline, generation, index })) = expiries.peek() {
            let key = CallKey { index, generation };
            if self.get_mut(key).is_some_and(|entry| entry.can_expire()) {
                if deadline > now {
                    next = Some(deadline);
                    break;
                }
                overdue.push(key);
            }
            expiries.pop();
        }
        self.expiries = Some(expiries);
        (overdue, next)
    }

    /// Gives an [overdue](Self::overdue) call its overtime. Returns its new deadline.
    pub(crate) fn begin_overtime(&mut self, key: CallKey) -> Option<Instant> {
        let entry = self.get_mut(key)?;
        let overtime = Duration::from_millis(std::mem::take(&mut entry.overtime_ms).into());
        entry.timeout = entry.timeout.saturating_add(overtime);
        entry.deadline = later(entry.deadline, overtime);
        let deadline = entry.deadline;
        self.add_expiry(Expiry { deadline, generation: key.generation, index: key.index });
        Some(deadline)
    }

    /// Returns the keys of all calls.
    pub(crate) fn keys(&self) -> Vec<CallKey> {
        let live = self.entries.iter().zip(0_u32..).filter(|(entry, _)| !matches!(entry.state, CallState::Free { .. }));
        live.map(|(entry, index)| CallKey { index, generation: entry.generation }).collect()
    }

    pub(crate) fn live(&self) -> usize {
        self.live
    }

    fn all_expiries(&self) -> BinaryHeap<Reverse<Expiry>> {
        let mut expiries = BinaryHeap::new();
        for (entry, index) in self.entries.iter().zip(0_u32..) {
            if entry.can_expire() {
                expiries.push(Reverse(Expiry { deadline: entry.deadline, generation: entry.generation, index }));
            }
        }
        expiries
    }

    #[cold]
    fn add_expiry(&mut self, expiry: Expiry) {
        match &mut self.expiries {
            Some(expiries) if expiries.len() / 2 < self.entries.len() => expiries.push(Reverse(expiry)),
            _ => self.expiries = None,
        }
    }
}
