//! Jobs that leave a mailbox out of turn, or for another cell to run them.

use super::{
    Mailbox, MailboxItem,
    backlog::{MailboxState, NO_TICKET, find},
};
use crate::{
    scheduler::next_task::{wake_actor, wake_after_methods},
    sync::MutexGuard,
};

impl<S, J: MailboxItem> Mailbox<S, J> {
    /// Returns `true` if the job with this ticket is in the queue.
    pub(crate) fn holds(&self, ticket: u64) -> bool {
        self.lock().backlog.as_ref().is_some_and(|backlog| find(&backlog.queue, ticket).is_ok())
    }

    /// Calls `look` under the lock, if the job with this ticket is in the queue.
    pub(crate) fn look_at<R>(&self, ticket: u64, look: impl FnOnce(&J) -> R) -> Option<R> {
        let inner = self.lock();
        let queue = &inner.backlog.as_ref()?.queue;
        Some(look(&queue.get(find(queue, ticket).ok()?)?.job))
    }

    /// Returns `true` if a job in the queue is `of_kind`, which is called under the lock, for the newest job first.
    pub(crate) fn holds_any(&self, of_kind: impl Fn(&J) -> bool) -> bool {
        self.lock().backlog.as_ref().is_some_and(|backlog| backlog.queue.iter().rev().any(|it| of_kind(&it.job)))
    }

    /// Calls `look` under the lock, with each job in the queue and its ticket.
    pub(crate) fn for_each_queued(&self, mut look: impl FnMut(u64, &J)) {
        let inner = self.lock();
        let Some(backlog) = &inner.backlog else { return };
        for queued in &backlog.queue {
            // A job without a ticket cannot be withdrawn.
            if queued.ticket != NO_TICKET {
                look(queued.ticket, &queued.job);
            }
        }
    }

    /// Returns `true` if a job that was set aside is `of_kind`. Finds none while their conditions are being checked.
    pub(crate) fn holds_aside(&self, of_kind: impl Fn(&J) -> bool) -> bool {
        self.lock().backlog.as_ref().is_some_and(|backlog| backlog.aside.iter().any(of_kind))
    }

    /// Removes the oldest waiting job that may be evicted, to make room.
    pub(crate) fn evict(&self) -> Option<J> {
        let mut inner = self.lock();
        let place = inner.backlog.as_ref()?.queue.iter().position(|waiting| waiting.job.may_be_evicted())?;
        let queue = &mut inner.backlog.as_mut()?.queue;
        // Move the job to the front, so that `pop_first` removes it and does the wakes.
        let oldest = queue.remove(place)?;
        queue.push_front(oldest);
        self.pop_first(inner)
    }

    /// Removes the oldest waiting job.
    pub(crate) fn displace(&self) -> Option<J> {
        self.pop_first(self.lock())
    }

    /// Removes the oldest waiting job if it is `wanted`, which is called under the lock.
    pub(crate) fn displace_if(&self, wanted: impl FnOnce(&J) -> bool) -> Option<J> {
        let inner = self.lock();
        if wanted(&inner.backlog.as_ref()?.queue.front()?.job) { self.pop_first(inner) } else { None }
    }

    /// Removes all jobs that are `of_kind`, which is called under the lock. Includes those that were set aside.
    pub(crate) fn remove_all(&self, of_kind: impl Fn(&J) -> bool) -> Vec<J> {
        let mut inner = self.lock();
        let Some(backlog) = &mut inner.backlog else { return Vec::new() };
        let removed = backlog.remove_all(of_kind);
        let admitted = std::mem::take(&mut backlog.admitted);
        self.update(&mut inner);
        drop(inner);
        // The senders that still have no room will ask again.
        for sender in admitted.into_values() {
            sender.wake();
        }
        removed
    }

    /// Removes the first job and releases the lock. Then wakes the sender that has room now, and the activity if the new
    /// first job may interleave.
    fn pop_first(&self, mut inner: MutexGuard<'_, MailboxState<J>>) -> Option<J> {
        let (job, admitted) = inner.pop(self.room())?;
        self.update(&mut inner);
        let activity = inner.more_to_share();
        drop(inner);
        wake_after_methods(admitted);
        wake_actor(activity);
        Some(job)
    }

    /// Removes a job that still waits for room or for its turn. The jobs behind it move up.
    pub(crate) fn withdraw(&self, ticket: u64) -> Option<J> {
        // Dropped after the lock.
        let _own;
        let (job, admitted, activity) = {
            let mut inner = self.lock();
            let backlog = inner.backlog.as_mut()?;
            match find(&backlog.queue, ticket) {
                Ok(index) => {
                    let waiting = backlog.queue.remove(index)?;
                    _own = backlog.admitted.remove(&ticket);
                    let admitted = if index < self.room() { backlog.admit(self.room()) } else { None };
                    self.update(&mut inner);
                    let activity = if index == 0 { inner.more_to_share() } else { None };
                    (waiting.job, admitted, activity)
                }
                // Not in the queue. It may be a nested call of a method that interleaves.
                Err(_) => {
                    let nested = &mut backlog.sharing.as_mut()?.nested;
                    let index = find(nested, ticket).ok()?;
                    (nested.remove(index)?.job, None, None)
                }
            }
        };
        wake_after_methods(admitted);
        wake_actor(activity);
        self.report_if_all_begun();
        Some(job)
    }
}
