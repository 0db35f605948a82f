//! What tools see of a mailbox.

use std::{sync::atomic::Ordering::Relaxed, time::Duration};

use actor_wire::now;

use super::backlog::LongRun;
use crate::{
    ActorState, CallScope, MethodInfo, MethodTypes, RunningCall, WaitingJob,
    cell::{
        enqueue::Stop,
        mailbox::{Mailbox, MailboxItem},
    },
    scheduler::coarse_clock,
};

/// A method that has not returned or awaited for this long is timed by the coarse clock.
const BLOCKED_MIN: Duration = Duration::from_secs(1);

type Methods = Vec<(&'static MethodInfo, MethodTypes)>;

impl<S, J: MailboxItem> Mailbox<S, J> {
    /// Records which method begins.
    #[inline]
    pub(crate) fn set_latest(&self, method: &MethodInfo) {
        self.latest.store(method.hash() as u32, Relaxed);
        self.began.store(coarse_clock::read(), Relaxed);
    }

    /// Records that no method runs, so that none is reported as blocked.
    #[inline]
    pub(crate) fn method_has_ended(&self) {
        self.began.store(0, Relaxed);
    }

    /// Adds a running method that waits for something. Returns its number.
    #[inline]
    pub(crate) fn begin_long(&self, run: LongRun) -> u64 {
        let mut inner = self.lock();
        let backlog = inner.backlog();
        let number = backlog.runs.add(run);
        let is_watched = backlog.all_begun.is_some();
        drop(inner);
        if is_watched {
            self.report_if_all_begun();
        }
        number
    }

    /// Removes the running method with this number.
    #[inline]
    pub(crate) fn end_long(&self, number: u64) {
        // Dropped after the lock.
        let _ended;
        if let Some(backlog) = &mut self.lock().backlog {
            _ended = backlog.runs.remove(number);
        }
    }

    /// Returns `true` if a method that waits for something is `of_kind`, which is called under the lock.
    pub(crate) fn has_pending(&self, of_kind: impl Fn(&LongRun) -> bool) -> bool {
        self.lock().backlog.as_ref().is_some_and(|backlog| backlog.runs.iter().any(of_kind))
    }

    /// Returns the calls from which the waiting jobs descend.
    pub(crate) fn callers(&self) -> Vec<CallScope> {
        let inner = self.lock();
        let Some(backlog) = &inner.backlog else { return Vec::new() };
        let jobs = backlog.queue.iter().map(|queued| &queued.job).chain(backlog.aside.iter());
        jobs.filter_map(|job| job.describe().1).collect()
    }

    /// Waits until a method waits for something, and no call or message waits to begin.
    pub(crate) async fn all_begun(&self) {
        let all_begun = self.lock().backlog().all_begun.get_or_insert_default().clone();
        self.report_if_all_begun();
        all_begun.wait().await;
    }

    #[cold]
    pub(super) fn report_if_all_begun(&self) {
        let mut inner = self.lock();
        let Some(backlog) = &mut inner.backlog else { return };
        if backlog.runs.is_empty() || backlog.queue.iter().any(|queued| queued.job.is_call()) {
            return;
        }
        let Some(all_begun) = backlog.all_begun.take() else { return };
        drop(inner);
        let _ = all_begun.set(());
    }

    /// Returns `true` if the present or last state was asked to stop at its next await.
    pub(crate) fn was_killed(&self) -> bool {
        self.lock().stop == Stop::Now
    }

    /// Returns `true` if jobs wait, or a running method waits for something or blocks.
    pub(crate) fn may_be_stuck(&self) -> bool {
        let inner = self.lock();
        blocked_time(self.began.load(Relaxed)).is_some()
            || inner.backlog.as_ref().is_some_and(|backlog| !backlog.queue.is_empty() || !backlog.runs.is_empty())
    }

    /// Describes the mailbox, with at most `waiting_max` jobs, and with its running methods beside `runs`. If there is none,
    /// the one that began last is looked up in `if_busy`, which returns the actor's methods if it runs one.
    pub(crate) fn look<Id>(
        &self,
        waiting_max: usize,
        mut runs: Vec<LongRun>,
        if_busy: &dyn Fn() -> Option<Methods>,
    ) -> ActorState<Id> {
        let latest = self.latest.load(Relaxed);
        let blocked = blocked_time(self.began.load(Relaxed));
        let mut queue = 0;
        let mut oldest = None;
        let mut jobs = Vec::new();
        if let Some(backlog) = &self.lock().backlog {
            queue = backlog.queue.len() + backlog.aside.len();
            oldest = backlog.queue.front().map(|oldest| oldest.ticket);
            let all = backlog.queue.iter().map(|queued| &queued.job).chain(backlog.aside.iter());
            jobs = all.take(waiting_max).map(J::describe).collect();
            runs.extend(backlog.runs.iter().cloned());
        }
        if runs.is_empty()
            && let Some(methods) = if_busy()
        {
            let method = methods.iter().map(|(method, _)| *method).find(|method| method.hash() as u32 == latest);
            runs.push(LongRun {
                method,
                since: blocked.and_then(|time| now().checked_sub(time)),
                parent: None,
                is_input: false,
            });
        }
        // Without the lock, because a system's ids are formatted by user code.
        let callers = |parent: Option<CallScope>| parent.map(|parent| parent.describe()).unwrap_or_default();
        let mut running = Vec::new();
        for LongRun { method, since, parent, .. } in runs {
            if let Some(method) = method {
                running.push(RunningCall { method, since, callers: callers(parent) });
            }
        }
        let mut waiting = Vec::new();
        for (method, parent) in jobs {
            waiting.push(WaitingJob { method: method.map_or("", MethodInfo::name), callers: callers(parent) });
        }
        ActorState { queue, oldest, mailbox_length_max: self.capacity, running, waiting, links: Vec::new() }
    }
}

/// Returns how long ago a method `began` on the coarse clock, if that is at least `BLOCKED_MIN`. 0 stands for no method.
pub(crate) fn blocked_time(began: u32) -> Option<Duration> {
    if began == 0 {
        return None;
    }
    let time = coarse_clock::since(began);
    if time >= BLOCKED_MIN { Some(time) } else { None }
}
