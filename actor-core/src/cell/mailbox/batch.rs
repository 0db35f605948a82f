//! Batches of messages, which leave a mailbox together.

use std::sync::atomic::Ordering::Relaxed;

use super::{Mailbox, MailboxItem, backlog::QueuedJob};
use crate::cell::enqueue::Stop;

/// The smallest and the largest number of messages that are taken out together.
const MORE_MIN: usize = if cfg!(loom) { 1 } else { 4 };
const MORE_MAX: usize = if cfg!(loom) { 2 } else { 16 };

/// Messages that were taken out together, so that the mailbox is locked only once for all of them.
pub(crate) struct Batch<J> {
    waiting: [Option<QueuedJob<J>>; MORE_MAX],
    next: usize,
}

impl<J> Batch<J> {
    fn new() -> Self {
        Self { waiting: [const { None }; MORE_MAX], next: MORE_MAX }
    }

    #[inline]
    pub(crate) fn next(&mut self) -> Option<J> {
        let waiting = self.waiting.get_mut(self.next)?.take()?;
        self.next += 1;
        Some(waiting.job)
    }
}

impl<S, J: MailboxItem> Mailbox<S, J> {
    /// Takes more messages, which can run one after the other behind the current one.
    #[inline]
    pub(crate) fn take_more(&self, more: &mut Option<Batch<J>>) {
        if self.attention.load(Relaxed) {
            self.take_all(more);
        }
    }

    /// Moves the plain messages at the head of the queue into the batch, at most `MORE_MAX`.
    fn take_all(&self, more: &mut Option<Batch<J>>) {
        let mut inner = self.lock();
        let room = self.room();
        if inner.stop != Stop::No {
            return;
        }
        let Some(backlog) = &mut inner.backlog else { return };
        // A short queue is not worth a batch. Senders that wait for room need `pop`, because a batch wakes none.
        let waiting = backlog.queue.len();
        if waiting < MORE_MIN || (waiting > room && !backlog.admitted.is_empty()) {
            return;
        }
        let more = more.get_or_insert_with(Batch::new);
        more.next = 0;
        for place in &mut more.waiting {
            if !backlog.queue.front().is_some_and(|first| first.job.is_plain()) {
                break;
            }
            *place = backlog.queue.pop_front();
        }
        self.update(&mut inner);
    }

    /// Puts back the messages that were taken and did not run.
    #[inline]
    pub(crate) fn put_back(&self, more: &mut Option<Batch<J>>) {
        if let Some(batch) = more {
            self.put_batch_back(batch);
        }
    }

    /// Returns the rest of a batch to the queue in its order, behind the urgent jobs and ahead of all others.
    fn put_batch_back(&self, Batch { waiting, next }: &mut Batch<J>) {
        if waiting.get(*next).is_none_or(Option::is_none) {
            return;
        }
        let mut inner = self.lock();
        let backlog = inner.backlog();
        // Urgent jobs may have come meanwhile.
        let urgent = backlog.urgent();
        for place in (0..MORE_MAX).rev() {
            if let Some(waiting) = waiting[place].take() {
                backlog.queue.insert(urgent, waiting);
            }
        }
        self.update(&mut inner);
    }
}
