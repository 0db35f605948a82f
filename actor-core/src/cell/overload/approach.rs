//! Lets an overloaded actor refuse a call before its interceptors run, by the prediction of `entrance.rs`.

use std::sync::{Arc, OnceLock, Weak};

use actor_wire::{Instant, LocalOption, now};

use super::{
    Overload,
    entrance::{Entrance, Place},
    rule::Arrival,
};
use crate::{ActorSystem, AnyLocal, Header, MethodInfo, SystemError, cell::ActorCell};

/// How a call passes its interceptors. The two kinds have an entrance each, or cached logins would hide the queue of the others.
#[derive(Clone, Copy)]
enum Passing {
    /// No interceptor waits.
    AtOnce,
    /// The call waits in an interceptor.
    AfterWait,
}

/// The entrances of an actor.
#[derive(Default)]
pub(super) struct Entrances {
    at_once: Entrance,
    after_wait: Entrance,
}

impl Entrances {
    pub(super) fn are_empty(&self) -> bool {
        self.at_once.is_empty() && self.after_wait.is_empty()
    }

    fn of(&mut self, passing: Passing) -> &mut Entrance {
        match passing {
            Passing::AtOnce => &mut self.at_once,
            Passing::AfterWait => &mut self.after_wait,
        }
    }
}

/// Follows a call from its arrival to the end of its method. It travels in the call's header.
pub(crate) struct Approach<S: ActorSystem> {
    cell: Weak<ActorCell<S>>,
    arrival: Arrival,
    passing: Passing,
    place: Place,
    begun_at: OnceLock<Instant>,
}

/// One-way messages need none of this. An option that is returned belongs in `approach` of the call's header. The call counts
/// until its method begins, or that option is dropped.
#[doc(hidden)]
impl<S: ActorSystem> AnyLocal<S> {
    /// Returns `false` if a new call needs no [check](Self::check_entrance).
    #[inline]
    #[must_use]
    pub fn is_overloaded(&self) -> bool {
        self.0.mailbox.is_overloaded()
    }

    /// Checks a call before its interceptors run, and counts it as one that passes them at once.
    ///
    /// # Errors
    /// Fails if the actor is overloaded, and the call would not begin in good time.
    #[cold]
    pub fn check_entrance(
        &self,
        method: &'static MethodInfo,
        header: &Header,
    ) -> Result<Option<LocalOption>, SystemError> {
        self.0.check_entrance(method, header)?;
        Ok(self.0.approach(method, header, Passing::AtOnce))
    }

    /// Counts a call that waits in an interceptor. The result replaces that of the check.
    #[must_use]
    pub fn approach_after_wait(&self, method: &'static MethodInfo, header: &Header) -> Option<LocalOption> {
        self.0.approach(method, header, Passing::AfterWait)
    }
}

impl<S: ActorSystem> ActorCell<S> {
    fn check_entrance(&self, method: &'static MethodInfo, header: &Header) -> Result<(), SystemError> {
        let Some(arrival) = self.arrival_of_first_call(method, header) else { return Ok(()) };
        let now = now();
        let mut overload = self.overload_at(now);
        let Overload { rule, entrances, .. } = &mut *overload;
        let Some((cause, allowed)) = rule.cause().zip(rule.allowed_wait(arrival, now)) else { return Ok(()) };
        if !entrances.at_once.is_full(allowed, header.timeout) && !entrances.after_wait.is_full(allowed, header.timeout)
        {
            return Ok(());
        }
        rule.note_arrival(arrival);
        rule.note_early_refusal(now);
        overload.report.news = Some(cause);
        self.announce(overload);
        // The caller has not logged in, so the text names no actor.
        let what = "the called actor gets more calls than it can serve, and this one would have to wait too long";
        Err(SystemError::Overloaded { what: what.into() })
    }

    fn approach(&self, method: &'static MethodInfo, header: &Header, passing: Passing) -> Option<LocalOption> {
        let arrival = self.arrival_of_first_call(method, header)?;
        let place = self.overload().entrances.of(passing).join();
        let approach = Approach { cell: self.me.clone(), arrival, passing, place, begun_at: OnceLock::new() };
        Some(LocalOption::new(Arc::new(approach)))
    }

    /// Returns the arrival of a call, unless an overloaded actor spares it, or it may wait for a condition.
    fn arrival_of_first_call(&self, method: &'static MethodInfo, header: &Header) -> Option<Arrival> {
        let is_post = header.parent.as_ref().is_some_and(|parent| parent.post_id().is_some());
        if header.is_follow_up || header.is_live() || is_post || method.is_urgent() || self.has_condition(Some(method))
        {
            return None;
        }
        Arrival::of_header(header, self.system.settings().queue_time_max)
    }
}

impl<S: ActorSystem> Approach<S> {
    /// Notes that the method of the call with this approach begins.
    #[cold]
    pub(crate) fn note_begin(option: &LocalOption) {
        let Some(approach) = option.get::<Self>() else { return };
        let Some(cell) = approach.cell.upgrade() else { return };
        let now = *approach.begun_at.get_or_init(now);
        let (waited, timeout) = approach.arrival.wait_and_timeout(now);
        cell.overload().entrances.of(approach.passing).begin(approach.place, waited, timeout, now);
    }
}

/// Ends the call. If it has used up its time in a queue, it has wasted the work of its interceptors, which is a miss.
impl<S: ActorSystem> Drop for Approach<S> {
    fn drop(&mut self) {
        let Some(cell) = self.cell.upgrade() else { return };
        let now = now();
        if let Some(begun_at) = self.begun_at.get() {
            return cell.overload().entrances.of(self.passing).end(now.saturating_duration_since(*begun_at));
        }
        let is_cancelled = true;
        let (_, timeout) = self.arrival.wait_and_timeout(now);
        let mut overload = cell.overload();
        let entrance = overload.entrances.of(self.passing);
        let is_miss =
            entrance.leave(self.place) && self.arrival.is_missed(now, is_cancelled) && entrance.expire(timeout, now);
        drop(overload);
        if is_miss {
            cell.report_miss(self.arrival, now);
        }
    }
}
