//! Refuses the calls that have waited too long: the late ones of an actor that is behind (`rule.rs`), and those beyond
//! `queue_time_max`.
//!
//! Such a call is refused by a timer, so that its caller has time for another server. It is checked again when it is about to
//! begin, because a method that blocks may hold up that timer. An actor that keeps up has none of this state.

mod report;
mod rule;

use std::{
    collections::BTreeMap,
    sync::{Arc, MutexGuard},
};

use actor_wire::{Instant, later, lock, now, runtime::workers};

pub(crate) use self::report::Overloads;
pub use self::report::{OverloadedActor, overloaded_actors};
use self::{
    report::{Report, report},
    rule::{Arrival, Cause, Episode},
};
use super::{ActorCell, Envelope};
use crate::{
    ActorSystem, CancelToken, SystemError,
    call::{cancel::CancelOnDrop, header::Header, parts::CallParts},
    scheduler::next_task::free_next_task,
};

/// What a cell knows of its overload.
#[derive(Default)]
pub(crate) struct Overload {
    /// Set while the actor is overloaded.
    episode: Option<Episode>,
    /// The queued calls that may have to be refused, by that time and their ticket. Some have left the mailbox.
    due: BTreeMap<(Instant, u64), Arrival>,
    /// The length of `due` after those were last removed.
    tidy_length: usize,
    /// The task that checks the first of `due`, and its time.
    timer: Option<(Instant, CancelOnDrop)>,
    report: Report,
}

impl Overload {
    /// Returns why the actor is overloaded, or has been since the last time.
    fn take_cause(&mut self) -> Option<Cause> {
        self.report.news.take().or(self.episode.as_ref().map(|episode| episode.cause))
    }
}

/// Returns `true` if a call that begins `now` has waited for half of its time.
#[inline]
pub(super) fn is_late(header: &Header, now: Instant) -> bool {
    let Some(deadline) = header.deadline else { return false };
    let left = deadline.saturating_duration_since(now);
    // Whole seconds are cheaper to compare, and settle it for most calls.
    left.as_secs() <= header.timeout.as_secs() / 2 && left <= header.timeout / 2
}

/// A call that is about to be queued, and the times at which it may have to be refused.
pub(super) struct TimedCall {
    arrival: Arrival,
    late_at: Option<Instant>,
    limit_at: Option<Instant>,
}

/// Calls that enter the mailbox, and their timer.
impl<S: ActorSystem> ActorCell<S> {
    /// Returns `false` if no call can be refused for its wait now.
    #[inline]
    pub(super) fn limits_waits(&self) -> bool {
        self.mailbox.is_overloaded() || self.system.settings().queue_time_limit().is_some()
    }

    /// Notes that a call arrives. It must not be queued yet, or it would seem to have waited all along.
    pub(super) fn note_arrival(&self, call: &mut CallParts) -> Option<TimedCall> {
        if !call.may_be_shed || !self.limits_waits() {
            return None;
        }
        if call.header.deadline.is_none() {
            call.arrived = Some(now());
        }
        let arrival = Arrival::of(call)?;
        let is_behind =
            self.mailbox.is_overloaded() && self.overload_at(now()).episode.as_mut().is_some_and(Episode::note_arrival);
        let late_at = if is_behind { arrival.late_at() } else { None };
        let limit_at = self.system.settings().queue_time_limit().map(|limit| later(arrival.at, limit));
        Some(TimedCall { arrival, late_at, limit_at })
    }

    /// Has the timer check the call that was queued under `ticket`.
    pub(super) fn limit_wait(&self, call: &TimedCall, ticket: u64) {
        let mut overload = self.overload();
        // Calls leave the mailbox without a word, so their entries are removed whenever the list has doubled.
        if overload.due.len() > 2 * overload.tidy_length {
            overload.due.retain(|(_, ticket), _| self.mailbox.holds(*ticket));
            overload.tidy_length = overload.due.len();
        }
        for at in [call.late_at, call.limit_at].into_iter().flatten() {
            overload.due.insert((at, ticket), call.arrival);
        }
        self.set_timer(overload);
    }

    /// Starts a timer for the first call that is due, unless an earlier one runs.
    fn set_timer(&self, mut overload: MutexGuard<'_, Overload>) {
        let Some(&(at, _)) = overload.due.keys().next() else { return };
        if overload.timer.as_ref().is_some_and(|(planned, _)| *planned <= at) {
            return;
        }
        let token = CancelToken::new();
        let replaced = overload.timer.replace((at, CancelOnDrop(token.clone())));
        drop(overload);
        drop(replaced);
        let cell = self.me.clone();
        let system = self.system.clone();
        drop(self.execute(Box::pin(async move {
            if token.or_cancelled(system.sleep_until(at)).await.is_some()
                && let Some(cell) = cell.upgrade()
            {
                cell.refuse_due(now().max(at));
            }
        })));
        // A method may block this thread next.
        if workers() > 1 {
            free_next_task(&self.system);
        }
    }

    /// Refuses the queued calls that have waited too long, and sets the timer for the next one.
    fn refuse_due(&self, now: Instant) {
        let mut overload = self.overload_at(now);
        let mut refused = Vec::new();
        while let Some(first) = overload.due.first_entry() {
            let (at, ticket) = *first.key();
            if at > now && self.mailbox.holds(ticket) {
                break;
            }
            let arrival = first.remove();
            if let Some(cause) = self.cause_to_refuse(&overload, arrival, now)
                && let Some(job) = self.mailbox.withdraw(ticket)
            {
                self.episode(&mut overload, cause).note_refusal(now);
                refused.push((job, cause));
            }
        }
        overload.timer = None;
        self.set_timer(overload);
        report(self, self.overload());
        for (job, cause) in refused {
            self.refuse(job, self.refusal(cause));
        }
    }
}

/// Calls that have left the mailbox.
impl<S: ActorSystem> ActorCell<S> {
    /// Returns the error for a call that is about to begin, if it has waited too long.
    #[cold]
    pub(super) fn check_wait(&self, call: &CallParts, now: Instant) -> Option<SystemError> {
        let front = self.front();
        let queue = front.as_deref().unwrap_or(self);
        let arrival = Arrival::of(call)?;
        if !queue.mailbox.is_overloaded() && !self.is_beyond_limit(arrival, now) {
            return None;
        }
        let mut overload = queue.overload_at(now);
        let cause = queue.cause_to_refuse(&overload, arrival, now)?;
        queue.episode(&mut overload, cause).note_refusal(now);
        report(queue, overload);
        Some(queue.refusal(cause))
    }

    /// Notes the end of a call that began late. If it has missed its deadline, the actor is behind.
    #[cold]
    pub(super) fn end_late_call(&self, call: &CallParts) {
        let now = now();
        let is_cancelled = call.cancel.as_ref().is_some_and(CancelToken::is_cancelled);
        if let Some(arrival) = Arrival::of(call)
            && arrival.is_missed(now, is_cancelled)
        {
            let front = self.front();
            let queue = front.as_deref().unwrap_or(self);
            let mut overload = queue.overload_at(now);
            queue.episode(&mut overload, Cause::Misses).note_miss(arrival, now);
            report(queue, overload);
        }
    }

    /// Shows the actor as overloaded if the job that its full mailbox turns away is a call.
    pub(super) fn note_overflow(&self, job: &Envelope<S>) {
        if job.may_be_shed() {
            let now = now();
            let mut overload = self.overload_at(now);
            self.episode(&mut overload, Cause::FullMailbox).note_refusal(now);
            report(self, overload);
        }
    }

    /// Returns the cell in whose mailbox the calls of this worker wait.
    fn front(&self) -> Option<Arc<Self>> {
        self.owner()?.front()
    }

    /// Returns why a call that has waited until `now` is refused, if it is.
    fn cause_to_refuse(&self, overload: &Overload, call: Arrival, now: Instant) -> Option<Cause> {
        if self.is_beyond_limit(call, now) {
            return Some(Cause::QueueTime);
        }
        if overload.episode.as_ref()?.refuses(call, now) { Some(Cause::Misses) } else { None }
    }

    fn refusal(&self, cause: Cause) -> SystemError {
        let what = if cause == Cause::QueueTime {
            let limit = self.system.settings().queue_time_max;
            format!("the call has waited {limit:?} for actor {} (see `Limits::queue_time_max`)", self.id)
        } else {
            format!("actor {} gets more calls than it can serve, and this one has waited for half of its time", self.id)
        };
        SystemError::Overloaded { what: what.into() }
    }

    fn is_beyond_limit(&self, call: Arrival, now: Instant) -> bool {
        self.system.settings().queue_time_limit().is_some_and(|limit| now >= later(call.at, limit))
    }

    /// Returns the overload that is under way, or begins one. The caller has to [`report`] it.
    fn episode<'a>(&self, overload: &'a mut Overload, cause: Cause) -> &'a mut Episode {
        overload.report.news = Some(cause);
        self.mailbox.set_overloaded(true);
        overload.episode.get_or_insert_with(|| Episode::new(cause))
    }

    /// Locks the state, and ends an overload that is over.
    ///
    /// The mailbox does not report that its last call has left. That stays so until the next call arrives, which comes here first.
    fn overload_at(&self, now: Instant) -> MutexGuard<'_, Overload> {
        let mut overload = self.overload();
        let do_calls_wait = || self.mailbox.holds_any(Envelope::may_be_shed);
        if overload.episode.as_mut().is_some_and(|episode| episode.has_ended(do_calls_wait, now)) {
            overload.episode = None;
            self.mailbox.set_overloaded(false);
        }
        overload
    }

    /// Locks the state. The mailbox may be locked meanwhile, but not the other way round.
    fn overload(&self) -> MutexGuard<'_, Overload> {
        lock(self.listeners().overload.get_or_init(Box::default))
    }
}
