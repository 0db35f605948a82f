//! What tools see of a mailbox.

use std::{sync::atomic::Ordering::Relaxed, time::Duration};

use super::backlog::LongRun;
use crate::{
    CallScope, MethodInfo,
    cell::mailbox::{Mailbox, MailboxItem},
    scheduler::coarse_clock,
};

/// A method that has not returned or awaited for this long is timed by the coarse clock.
const BLOCKED_MIN: Duration = Duration::from_secs(1);

/// What a tool sees of a mailbox.
pub(crate) struct Seen {
    pub(crate) queue: usize,
    pub(crate) capacity: u32,
    /// The ticket of the oldest job.
    pub(crate) oldest: Option<u64>,
    /// The waiting jobs: their methods, and the calls that they descend from.
    pub(crate) waiting: Vec<(Option<&'static MethodInfo>, Option<CallScope>)>,
    pub(crate) runs: Vec<LongRun>,
    /// The lower bits of the hash of the method that began last.
    pub(crate) latest: u32,
    /// For how long that method has been running, if that is long.
    pub(crate) blocked: Option<Duration>,
}

impl<S, J: MailboxItem> Mailbox<S, J> {
    /// Records which method begins.
    #[inline]
    pub(crate) fn set_latest(&self, method: &MethodInfo) {
        self.latest.store(method.hash() as u32, Relaxed);
        self.began.store(coarse_clock::read(), Relaxed);
    }

    #[inline]
    pub(crate) fn method_has_ended(&self) {
        self.began.store(0, Relaxed);
    }

    fn blocked(&self) -> Option<Duration> {
        let began = Some(self.began.load(Relaxed)).filter(|began| *began != 0);
        began.map(coarse_clock::since).filter(|time| *time >= BLOCKED_MIN)
    }

    /// Adds a running method that waits for something. Returns its number.
    pub(crate) fn begin_long(&self, run: LongRun) -> u64 {
        self.lock().backlog().runs.add(run)
    }

    /// Removes the running method with this number.
    pub(crate) fn end_long(&self, number: u64) {
        // Dropped after the lock.
        let _ended;
        if let Some(backlog) = &mut self.lock().backlog {
            _ended = backlog.runs.remove(number);
        }
    }

    /// Returns `true` if jobs wait, or a running method waits for something or blocks.
    pub(crate) fn may_be_stuck(&self) -> bool {
        let inner = self.lock();
        self.blocked().is_some()
            || inner.backlog.as_ref().is_some_and(|backlog| !backlog.queue.is_empty() || !backlog.runs.is_empty())
    }

    /// Describes the mailbox, with at most `waiting_max` jobs.
    pub(crate) fn look(&self, waiting_max: usize) -> Seen {
        let (latest, blocked) = (self.latest.load(Relaxed), self.blocked());
        let capacity = self.capacity;
        let mut seen =
            Seen { queue: 0, capacity, oldest: None, waiting: Vec::new(), runs: Vec::new(), latest, blocked };
        if let Some(backlog) = &self.lock().backlog {
            seen.queue = backlog.queue.len() + backlog.aside.len();
            for place in 0..seen.queue.min(waiting_max) {
                let queued = backlog.queue.get(place).map(|queued| &queued.job);
                let job = queued.or_else(|| backlog.aside.get(place - backlog.queue.len()));
                seen.waiting.extend(job.map(J::describe));
            }
            seen.oldest = backlog.queue.front().map(|oldest| oldest.ticket);
            seen.runs = backlog.runs.to_vec();
        }
        seen
    }
}
