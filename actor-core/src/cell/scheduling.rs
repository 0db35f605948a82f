//! Decides where an actor runs: on the task of its caller, on its dispatcher, or on a thread of its system.

use std::time::Duration;

use super::actor_cell::{ActorCell, CellState, RareOptions};
use crate::{
    ActorSystem, BoxFuture, DistributedActor, MethodInfo,
    call::enqueue::Tried,
    lifecycle::options::Overflow,
    scheduler::{
        dispatcher::{Dispatcher, Entered},
        estimate::{Estimate, Estimates, RunMode, nanos_elsewhere, tell_others},
        pool::Ready,
        round::{Away, step_aside, submit},
        yielding::workers,
    },
    system::{OpenCall, RunNow},
};

impl<A: DistributedActor> ActorCell<A> {
    /// Returns the actor's dispatcher.
    pub(crate) fn dispatcher(&self) -> Option<&Dispatcher> {
        self.rare.as_ref()?.dispatcher.as_ref()
    }

    /// Returns `true` if this thread runs an actor of the same dispatcher, and so may run this one, too.
    pub(super) fn is_within(&self) -> bool {
        self.dispatcher().is_some_and(Dispatcher::is_current)
    }

    /// Runs a task of the actor, on its dispatcher if it has one. Without a runtime the task is dropped.
    pub(crate) fn run_task(&self, task: BoxFuture<'static, ()>) {
        match self.dispatcher() {
            Some(dispatcher) => dispatcher.execute(&self.system, task),
            None => drop(self.system.execute(task)),
        }
    }

    /// Runs `ready` soon, on the actor's dispatcher if it has one.
    pub(super) fn run_soon(&self, ready: Box<dyn Ready>) {
        match self.dispatcher() {
            Some(dispatcher) => dispatcher.submit(&self.system, ready),
            None => submit(&self.system, ready),
        }
    }

    /// Returns what is known of a method's run time.
    #[inline(always)]
    pub(crate) fn estimate(&self, method: &'static MethodInfo) -> Estimate {
        let (place, limit) = (method.place(), self.system.settings().inline_time_max);
        let estimate = self.estimates(method).estimate(place, limit);
        if estimate.nanos > 0 {
            return estimate;
        }
        match nanos_elsewhere(method) {
            Some(nanos) => Estimate { nanos, is_of_others: true, ..estimate },
            None => estimate,
        }
    }

    /// Returns the estimates that `method` is in. Callers see only those of the mailbox, which leaves out the methods
    /// that they may not simply run: those on a dispatcher, and those that the owner guards.
    #[inline]
    pub(crate) fn estimates(&self, method: &MethodInfo) -> &Estimates {
        match &self.rare {
            Some(rare) if rare.dispatcher.is_some() || self.owner().is_some_and(|owner| owner.guards(method)) => {
                &rare.estimates
            }
            _ => self.mailbox.estimates(),
        }
    }

    /// Lets other threads run the waiting actors until the result is dropped, if a method may be long.
    #[inline]
    pub(super) fn step_aside_if_long(&self, estimate: Estimate) -> Option<Away> {
        if estimate.may_be_long() { step_aside(&self.system, estimate.nanos > 0) } else { None }
    }

    /// Records how long the method took, for this actor and others.
    pub(crate) fn measured(&self, method: &'static MethodInfo, elapsed: Duration) {
        tell_others(method, (elapsed <= self.system.settings().inline_time_max).then_some(elapsed));
        self.estimates(method).record(method.place(), A::METHODS.len(), elapsed);
    }

    /// Tries to run a method at once, like `LocalActor::try_run`, for an actor whose mailbox knows of no short method.
    /// If the actor has a dispatcher, it may run at once for a caller that has entered it.
    #[inline(never)]
    pub(super) fn try_run_bound(&self, method: &'static MethodInfo, open: OpenCall<'_>, run: RunNow<'_, A>) -> Tried {
        // Kept until the method has ended.
        let mut entered = None;
        // Within the dispatcher, the run time does not matter: callers would have to wait wherever the method ran.
        let taken = if self.is_within() {
            self.mailbox.take_unless_needed().map(|state| (state, RunMode::Inline))
        } else if let Some(state) = self.take_for_first(method) {
            Some((state, RunMode::InlineAndMeasure))
        } else {
            self.take_entering(method, &mut entered)
        };
        match taken {
            Some(taken) => self.run_taken(taken, method, open, run),
            None if self.mailbox.has_ended() => Tried::Refused(self.gone_for_now()),
            None => Tried::NotNow,
        }
    }

    /// Takes the state of an idle actor that has not run this method yet, if it was short in other actors. Not on a
    /// runtime with one thread: a simulated network must not depend on anything outside it.
    fn take_for_first(&self, method: &'static MethodInfo) -> Option<Box<CellState<A>>> {
        let is_first = self.rare.is_none() && self.estimate(method).is_of_others;
        if is_first && workers() > 1 { self.mailbox.take_unless_needed() } else { None }
    }

    /// Takes the state for a caller outside the dispatcher, which enters it if none of its actors runs.
    fn take_entering<'a>(
        &'a self,
        method: &MethodInfo,
        entered: &mut Option<Entered<'a>>,
    ) -> Option<(Box<CellState<A>>, RunMode)> {
        let RareOptions { dispatcher: Some(dispatcher), estimates, .. } = self.rare.as_deref()? else { return None };
        let mode = estimates.judge(method.place(), self.system.settings().inline_time_max);
        if mode == RunMode::Schedule {
            return None;
        }
        *entered = Some(dispatcher.try_enter()?);
        Some((self.mailbox.take_unless_needed()?, mode))
    }

    /// Returns `true` if jobs wait when the mailbox is full.
    pub(super) fn waits_for_room(&self) -> bool {
        self.rare.as_ref().is_none_or(|rare| matches!(rare.overflow, Overflow::Wait))
    }
}
