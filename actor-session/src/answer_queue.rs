//! The messages of this node's actors that wait for the peer's credit: replies, errors, and reports of ends.
//!
//! No reply is ever refused here. If too many wait, the actors that have sent them are *paced*: such an actor gets one new call for
//! each of its replies that leaves. So the queue keeps its length without any knowledge of how long the next reply will be.

use std::{
    collections::{BTreeMap, VecDeque, btree_map::Entry},
    task::{Poll, Waker},
};

use actor_wire::EncodeBuffer;

use crate::{counted::Counted, hello::Announced, lanes::MessageKind, limits::Limits, passing::Passing};

/// A message of an actor of this node.
#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) instance: u64,
    pub(crate) what: MessageKind,
    pub(crate) body: EncodeBuffer,
    /// The credit that it needs.
    pub(crate) cost: u64,
    pub(crate) is_large: bool,
    pub(crate) _counted: Counted,
}

#[derive(Debug, Default)]
pub(crate) struct AnswerQueue {
    /// Short messages that leave first, because their actors have none in `queued`.
    passing: VecDeque<Answer>,
    budget: Passing,
    queued: VecDeque<Answer>,
    /// The actors that have messages in `queued`.
    senders: BTreeMap<u64, Sender>,
    /// The length of all messages.
    bytes: u64,
    /// `true` once no call waits for a permit any more.
    is_released: bool,
}

#[derive(Debug, Default)]
struct Sender {
    queued: usize,
    /// The number of new calls that may begin. `None` unless the actor is paced.
    permits: Option<usize>,
    /// The calls that wait for a permit.
    waiting: Vec<Waker>,
}

impl AnswerQueue {
    /// Adds a message. Its actor is paced if the queue holds `bytes_max` or more.
    pub(crate) fn push(&mut self, answer: Answer, agreed: &Announced, bytes_max: u64) {
        self.bytes = self.bytes.saturating_add(answer.body.len() as u64);
        if self.may_pass(&answer) && self.budget.take(answer.cost, agreed) {
            return self.passing.push_back(answer);
        }
        let sender = self.senders.entry(answer.instance).or_default();
        sender.queued = sender.queued.saturating_add(1);
        if self.bytes >= bytes_max {
            sender.permits = Some(0);
        }
        self.queued.push_back(answer);
    }

    /// Returns the message that leaves next.
    pub(crate) fn front(&self) -> Option<&Answer> {
        self.passing.front().or(self.queued.front())
    }

    /// Removes the message that leaves next. Adds the calls that may begin now to `wakers`.
    pub(crate) fn pop(&mut self, bytes_max: u64, wakers: &mut Vec<Waker>) -> Option<Answer> {
        if let Some(answer) = self.passing.pop_front() {
            self.bytes = self.bytes.saturating_sub(answer.body.len() as u64);
            return Some(answer);
        }
        let answer = self.queued.pop_front()?;
        self.bytes = self.bytes.saturating_sub(answer.body.len() as u64);
        self.budget.begin(answer.is_large || self.queued.is_empty());
        if self.queued.is_empty() {
            self.queued.shrink_to(Limits::SLOTS_KEPT);
            self.passing = VecDeque::new();
        }
        if let Entry::Occupied(mut entry) = self.senders.entry(answer.instance) {
            let sender = entry.get_mut();
            sender.queued = sender.queued.saturating_sub(1);
            if sender.queued == 0 {
                wakers.extend(entry.remove().waiting);
            } else if self.bytes < bytes_max
                && let Some(permits) = &mut sender.permits
            {
                *permits = permits.saturating_add(1);
                wakers.append(&mut sender.waiting);
            }
        }
        Some(answer)
    }

    pub(crate) fn is_paced(&self, instance: u64) -> bool {
        self.senders.get(&instance).is_some_and(|sender| sender.permits.is_some())
    }

    /// Takes a permit for a call, if its actor is paced. `waker` is woken when there may be one.
    pub(crate) fn poll_permit(&mut self, instance: u64, waker: &Waker) -> Poll<()> {
        if self.is_released {
            return Poll::Ready(());
        }
        let Some(Sender { permits: Some(permits), waiting, .. }) = self.senders.get_mut(&instance) else {
            return Poll::Ready(());
        };
        if let Some(left) = permits.checked_sub(1) {
            *permits = left;
            return Poll::Ready(());
        }
        if waiting.last().is_none_or(|known| !known.will_wake(waker)) {
            waiting.push(waker.clone());
        }
        Poll::Pending
    }

    /// Ends all waits for a permit, now and later. Adds the calls that have waited to `wakers`.
    pub(crate) fn release(&mut self, wakers: &mut Vec<Waker>) {
        self.is_released = true;
        for sender in self.senders.values_mut() {
            wakers.append(&mut sender.waiting);
        }
    }

    /// Drops all messages. Adds the calls that have waited to `wakers`.
    pub(crate) fn clear(&mut self, wakers: &mut Vec<Waker>) {
        for sender in std::mem::take(self).senders.into_values() {
            wakers.extend(sender.waiting);
        }
    }

    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.queued.is_empty() && self.passing.is_empty()
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    fn may_pass(&self, answer: &Answer) -> bool {
        // A `Terminated` frame may serve as a receipt, so it keeps its place.
        let keeps_place =
            matches!(answer.what, MessageKind::Terminated { .. }) || self.senders.contains_key(&answer.instance);
        !answer.is_large && !self.queued.is_empty() && !keeps_place
    }
}
