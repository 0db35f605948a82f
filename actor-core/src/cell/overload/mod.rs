//! Refuses the calls that have waited too long: the late ones of an actor that is behind (`rule.rs`), and those beyond
//! `queue_time_max`.
//!
//! Such a call is refused by a timer, so that its caller has time for another server. It is checked again when it is about to
//! begin, because a method that blocks may hold up that timer. An actor that keeps up has none of this state, unless its calls
//! wait in interceptors (`approach.rs`).

mod approach;
mod entrance;
mod flood;
mod report;
mod rule;

use std::{
    collections::BTreeMap,
    sync::{Arc, MutexGuard},
    time::Duration,
};

use actor_wire::{Instant, lock, now, runtime::workers};

use self::{
    approach::Entrances,
    report::{Report, report},
    rule::{Arrival, Cause, Rule},
};
use super::{ActorCell, Envelope};
use crate::{
    ActorSystem, CallScope, CancelToken, SystemError,
    cell::parts::CallParts,
    context::{cancel::CancelOnDrop, header::Header},
    scheduler::next_task::free_next_task,
};

pub(crate) use self::approach::Approach;
pub use self::report::{OverloadedActor, overloaded_actors};

/// What a cell knows of its overload.
#[derive(Default)]
pub(crate) struct Overload {
    rule: Rule,
    /// The queued calls that may have to be refused, by that time and their ticket. Some have left the mailbox.
    due: BTreeMap<(Instant, u64), Arrival>,
    /// The length of `due` after those were last removed.
    tidy_length: usize,
    /// The task that checks the first of `due`, and its time.
    timer: Option<(Instant, CancelOnDrop)>,
    entrances: Entrances,
    report: Report,
}

impl Overload {
    /// Returns why the actor is overloaded, or has been since the last time.
    fn take_cause(&mut self) -> Option<Cause> {
        self.report.news.take().or(self.rule.cause())
    }

    /// Returns why a call that has waited until `now` is refused, if it is.
    fn cause_to_refuse(&self, call: Arrival, now: Instant) -> Option<Cause> {
        if call.limit_at().is_some_and(|at| at <= now) {
            return Some(Cause::QueueTime);
        }
        if self.rule.refuses_at(call)? <= now { Some(Cause::Misses) } else { None }
    }

    fn note_refusal(&mut self, cause: Cause, now: Instant) {
        self.report.news = Some(cause);
        self.rule.note_refusal(cause, now);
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

/// Calls that enter the mailbox, and their timer.
impl<S: ActorSystem> ActorCell<S> {
    /// Returns `false` if no call can be refused for its wait now.
    #[inline]
    pub(super) fn limits_waits(&self) -> bool {
        self.mailbox.is_overloaded() || self.system.settings().queue_time_limit().is_some()
    }

    /// Notes that a call arrives, and returns it if it may have to be refused. It must not be queued yet, or it would seem to have
    /// waited all along.
    pub(super) fn note_arrival(&self, call: &mut CallParts) -> Option<Arrival> {
        if !call.may_be_shed || !self.limits_waits() {
            return None;
        }
        if call.header.deadline.is_none() {
            call.wait.get_or_insert_default().arrived = Some(now());
        }
        let arrival = self.arrival_of(call)?;
        if self.mailbox.is_overloaded() {
            self.overload_at(now()).rule.note_arrival(arrival);
        }
        Some(arrival)
    }

    /// Has the timer check the call that was queued under `ticket`.
    pub(super) fn limit_wait(&self, call: Arrival, ticket: u64) {
        let mut overload = self.overload();
        // Calls leave the mailbox without a word, so their entries are removed whenever the list has doubled.
        if overload.due.len() > 2 * overload.tidy_length {
            overload.due.retain(|(_, ticket), _| self.mailbox.holds(*ticket));
            overload.tidy_length = overload.due.len();
        }
        for at in [overload.rule.refuses_at(call), call.limit_at()].into_iter().flatten() {
            overload.due.insert((at, ticket), call);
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
            let Some(cause) = overload.cause_to_refuse(arrival, now) else { continue };
            if arrival.is_follow_up && self.mailbox.holds(ticket) {
                self.note_late_refusal(&mut overload, arrival, cause, now);
            } else if let Some(job) = self.mailbox.withdraw(ticket) {
                self.note_late_refusal(&mut overload, arrival, cause, now);
                refused.push((job, cause));
            }
        }
        overload.timer = None;
        self.announce(overload);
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
        let arrival = self.arrival_of(call)?;
        let is_overloaded = queue.mailbox.is_overloaded();
        if !is_overloaded && arrival.limit_at().is_none_or(|at| now < at) {
            return None;
        }
        // The timer has counted it.
        if is_overloaded && arrival.is_follow_up {
            return None;
        }
        let mut overload = queue.overload_at(now);
        let cause = overload.cause_to_refuse(arrival, now)?;
        queue.note_late_refusal(&mut overload, arrival, cause, now);
        queue.announce(overload);
        if arrival.is_follow_up { None } else { Some(queue.refusal(cause)) }
    }

    /// Notes a miss if the job with this ticket is a follow-up that still waits at its deadline.
    #[cold]
    pub(super) fn note_overdue(&self, ticket: u64) {
        let arrival = self.mailbox.look_at(ticket, |job| self.arrival_of(job.call().filter(|call| call.may_be_shed)?));
        if let Some(Some(arrival)) = arrival
            && arrival.is_follow_up
        {
            self.report_miss(arrival, now());
        }
    }

    /// Notes a method that has taken `elapsed`, if it has made calls and has kept its place beyond its deadline.
    #[inline]
    pub(super) fn check_overrun(&self, scope: &CallScope, elapsed: Duration) {
        if elapsed > scope.0.header.timeout
            && scope.deadline().is_some()
            && scope.nested_calls().has_made_any()
            && !scope.is_cancellable()
        {
            let front = self.front();
            front.as_deref().unwrap_or(self).overload().report.last_overrun = Some(now());
        }
    }

    /// Notes the end of a call that began late. If it has missed its deadline, the actor is behind.
    #[cold]
    pub(super) fn end_late_call(&self, call: &CallParts) {
        let is_cancelled = call.cancel.as_ref().is_some_and(CancelToken::is_cancelled);
        self.check_end(call, is_cancelled);
    }

    /// Removes a queued job whose caller has given up.
    #[cold]
    pub(super) fn withdraw_given_up(&self, ticket: u64) -> Option<Envelope<S>> {
        let job = self.mailbox.withdraw(ticket)?;
        if let Some(call) = job.call() {
            self.overload().report.last_given_up = Some(now());
            self.end_before_turn(call);
            self.warn_if_awaiting_caller(&job);
        }
        Some(job)
    }

    /// Returns `true` if jobs wait for the actor, or a queued call has been given up `since` then.
    pub(super) fn has_kept_waiting(&self, since: Instant) -> bool {
        self.mailbox.waiting() > self.free_places() || self.has_lost_call(since)
    }

    /// Returns `true` if a queued call has been given up `since` then.
    pub(super) fn has_lost_call(&self, since: Instant) -> bool {
        self.overload().report.last_given_up >= Some(since)
    }

    /// Notes that a call has ended before its turn. That is a miss only for a follow-up, because no work is lost with other calls.
    #[cold]
    pub(super) fn end_before_turn(&self, call: &CallParts) {
        if call.header.is_follow_up && call.may_be_shed {
            let is_cancelled = true;
            self.check_end(call, is_cancelled);
        }
    }

    /// Shows the actor as overloaded if the job that its full mailbox turns away is a call.
    pub(super) fn note_overflow(&self, job: &Envelope<S>) {
        if job.may_be_shed() {
            let now = now();
            let mut overload = self.overload_at(now);
            overload.note_refusal(Cause::FullMailbox, now);
            self.announce(overload);
        }
    }

    /// Notes a miss, if a call that ends now has used up its time.
    fn check_end(&self, call: &CallParts, is_cancelled: bool) {
        let now = now();
        if let Some(arrival) = self.arrival_of(call)
            && arrival.is_missed(now, is_cancelled)
        {
            self.front().as_deref().unwrap_or(self).report_miss(arrival, now);
        }
    }

    /// Notes a miss, and lets it take effect.
    fn report_miss(&self, call: Arrival, now: Instant) {
        let mut overload = self.overload_at(now);
        overload.report.news = Some(Cause::Misses);
        self.note_miss(&mut overload, call, now);
        self.announce(overload);
    }

    /// Notes that a call has waited too long. A follow-up can do that only by `queue_time_max`. It counts as a miss, and runs.
    fn note_late_refusal(&self, overload: &mut Overload, call: Arrival, cause: Cause, now: Instant) {
        overload.note_refusal(cause, now);
        if call.is_follow_up {
            self.note_miss(overload, call, now);
        }
    }

    /// Notes a miss, and has the timer check the queued calls that may have to be refused because of it.
    fn note_miss(&self, overload: &mut Overload, call: Arrival, now: Instant) {
        let is_stricter = overload.rule.note_miss(call, now);
        if !is_stricter {
            return;
        }
        self.mailbox.for_each_queued(|ticket, job| {
            if job.may_be_shed()
                && let Some(arrival) = job.call().and_then(|call| self.arrival_of(call))
                && let Some(at) = overload.rule.refuses_at(arrival)
            {
                overload.due.insert((at, ticket), arrival);
            }
        });
    }

    /// Lets misses and refusals take effect: on the calls that arrive, on the timer, and on tools and the log. Unlocks the state.
    fn announce(&self, overload: MutexGuard<'_, Overload>) {
        self.mailbox.set_overloaded(overload.rule.cause().is_some());
        self.set_timer(overload);
        report(self, self.overload());
    }

    /// Returns the cell in whose mailbox the calls of this worker wait.
    fn front(&self) -> Option<Arc<Self>> {
        self.owner()?.front()
    }

    fn arrival_of(&self, call: &CallParts) -> Option<Arrival> {
        Arrival::of(call, self.system.settings().queue_time_max)
    }

    fn refusal(&self, cause: Cause) -> SystemError {
        let what = if cause == Cause::QueueTime {
            let limit = self.system.settings().queue_time_max;
            format!("the call has waited {limit:?} for actor {} (see `Limits::queue_time_max`)", self.id)
        } else {
            format!("actor {} gets more calls than it can serve, and this one has waited too long", self.id)
        };
        SystemError::Overloaded { what: what.into() }
    }

    /// Locks the state, and ends an overload that is over.
    ///
    /// The mailbox does not report that its last call has left. That stays so until the next call arrives, which comes here first.
    fn overload_at(&self, now: Instant) -> MutexGuard<'_, Overload> {
        let mut overload = self.overload();
        let Overload { rule, entrances, .. } = &mut *overload;
        rule.advance(|| !entrances.are_empty() || self.mailbox.holds_any(Envelope::may_be_shed), now);
        self.mailbox.set_overloaded(overload.rule.cause().is_some());
        overload
    }

    /// Locks the state. The mailbox may be locked meanwhile, but not the other way round.
    fn overload(&self) -> MutexGuard<'_, Overload> {
        lock(self.listeners().overload.get_or_init(Box::default))
    }
}
