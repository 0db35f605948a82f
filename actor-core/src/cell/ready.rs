//! An actor in the hands of the scheduler: it is ready to run, or one of its methods is suspended.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context as TaskContext, Poll, Waker},
    time::Duration,
};

use actor_wire::{drop_safely, now};

use super::{ActorCell, CellState, Envelope, PendingMethod, activity::TurnEnd};
use crate::{
    ActorSystem, MethodInfo, Terminated,
    call::frame::{as_method, notice_yield},
    scheduler::{
        estimate::{RunMode, nanos_elsewhere, tell_others},
        parking::{Parked, Parker},
        pool::{Ready, waited},
        round::{collect, hand_off_queue, keep_order},
        turns::{TURN_MAX, UNKNOWN_NANOS},
        yielding::{begin_long_method, workers},
    },
};

/// How many polls in a row have to be short before a method that is not known to be so goes on in rounds.
const SHORT_POLLS_MIN: u8 = 16;

/// An actor that has something to do, and waits for its turn.
impl<S: ActorSystem> Ready for CellState<S> {
    fn run(mut self: Box<Self>) -> u32 {
        let Some(cell) = self.cell.take() else {
            CellState::end(Some(self));
            return UNKNOWN_NANOS;
        };
        let TurnEnd { nanos, pending } = cell.work(self, false);
        if let Some((timed, rest)) = pending {
            // The method may wait for an actor that is ready, too. So it is polled again after the ready actors.
            Suspended::new(cell, timed, rest).reschedule();
        } else if let Some(mut cell) = Arc::into_inner(cell) {
            cell.end_unreferenced(true);
        }
        nanos
    }

    fn abandon(mut self: Box<Self>) {
        let Some(cell) = self.cell.take() else { return drop(CellState::end(Some(self))) };
        if let Some(job) = self.first.take() {
            // The arguments of a message that has found the actor idle are dropped with the state.
            self.packed -= usize::from(matches!(job, Envelope::Message(_)));
            cell.refuse(job, cell.stopped());
        }
        cell.finish(Some(self), Terminated::Stopped);
    }
}

/// Runs `job` with this state: on this task if it has proved short, else when the actor's turn comes.
pub(super) fn start<S: ActorSystem>(
    cell: &ActorCell<S>,
    mut state: Box<CellState<S>>,
    job: Envelope<S>,
    mode: RunMode,
) {
    if mode != RunMode::Schedule
        && let Some(cell) = cell.me.upgrade()
    {
        state.first = Some(job);
        if let Some((timed, rest)) = as_method(|| cell.work(state, true)).pending {
            suspend(cell, timed, rest);
        }
        return;
    }
    cell.schedule(state, Some(job));
}

/// Pending work whose polls are timed, so that it needs no task if they are short.
#[derive(Clone, Copy)]
pub(super) enum Timed {
    Method(&'static MethodInfo),
    /// The work of an [owner](super::StateOwner::key_of_preparing).
    Preparing(u64),
}

impl Timed {
    /// Returns `true` if the work was short after its awaits when any actor ran it last.
    #[inline]
    pub(super) fn is_short(self) -> bool {
        // With one thread, a long method holds up the others wherever it runs. And a simulated run must not depend on what
        // other actors know.
        nanos_elsewhere(self.key()).is_some() || workers() == 1
    }

    /// Records a poll that was not short.
    pub(super) fn was_long<S: ActorSystem>(self, cell: &ActorCell<S>, took: Duration) {
        tell_others(self.key(), None);
        if let Self::Method(method) = self {
            cell.estimates(method).record_long_poll(method.place(), took, cell.system.settings().inline_time_max);
        }
    }

    /// Records that the work has ended, and that all its polls were short.
    fn was_short<S: ActorSystem>(self, cell: &ActorCell<S>) {
        // Only whether it is short counts, so all threads agree on the time.
        tell_others(self.key(), Some(Duration::from_nanos(UNKNOWN_NANOS.into())));
        if let Self::Method(method) = self {
            cell.estimates(method).record_short_polls(method.place());
        }
    }

    #[inline]
    fn key(self) -> u64 {
        match self {
            Self::Method(method) => !method.hash(),
            Self::Preparing(key) => key,
        }
    }
}

/// Takes over a method that has begun on its caller's task, and is pending.
pub(super) fn suspend<S: ActorSystem>(cell: Arc<ActorCell<S>>, timed: Option<Timed>, rest: PendingMethod<S>) {
    let suspended = Suspended::new(cell, timed, rest);
    if suspended.may_park() { suspended.reschedule() } else { suspended.spawn_task() }
}

/// A pending method. When it has ended, this goes on with the actor's other jobs.
///
/// If the method is short after its awaits, too, it is polled in rounds, and [parked](Parker) in between. Otherwise, and
/// during a long wait, it has a task of its own. If it is dropped before its end, because its runtime was shut down, it
/// ends the actor.
struct Suspended<S: ActorSystem> {
    cell: Arc<ActorCell<S>>,
    /// `None` once the actor needs this no more.
    rest: Option<PendingMethod<S>>,
    /// `None` if the work needs a task anyway.
    timed: Option<Timed>,
    /// How many more polls have to be short before the method may be parked.
    polls_to_prove: u8,
    /// `true` if one of its polls was not short.
    was_long: bool,
    /// `true` once its task has polled it.
    has_task_polled: bool,
    parker: Option<Parker>,
    /// Set if the method only yields, because it has made many calls: how many nanoseconds it ran before that.
    yielded_after: Option<u32>,
}

impl<S: ActorSystem> Ready for Suspended<S> {
    fn run(mut self: Box<Self>) -> u32 {
        let may_be_long = self.yielded_after.is_some_and(|nanos| nanos > TURN_MAX);
        let hand_off = if may_be_long { hand_off_queue(&self.cell.system, true) } else { None };
        let parker = self.may_park().then(|| self.parker.take().unwrap_or_else(Parker::new));
        let nanos = match &parker {
            Some(parker) => parker.poll(|waker| self.go_on(waker)),
            None => self.go_on(Waker::noop()),
        };
        drop(hand_off);
        match parker {
            _ if self.rest.is_none() => parker.into_iter().for_each(Parker::recycle),
            _ if self.yielded_after.is_some() => self.reschedule(),
            Some(parker) if self.may_park() => self.park(parker),
            _ => self.spawn_task(),
        }
        nanos
    }

    fn abandon(self: Box<Self>) {}
}

impl<S: ActorSystem> Parked for Suspended<S> {
    fn reschedule(self: Box<Self>) {
        keep_order();
        self.cell.clone().run_soon(self);
    }

    /// Without a runtime the task is dropped, which fails the call and ends the actor.
    fn spawn_task(mut self: Box<Self>) {
        self.has_task_polled = false;
        self.cell.clone().run_task(Box::into_pin(self));
    }
}

impl<S: ActorSystem> Future for Suspended<S> {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut TaskContext<'_>) -> Poll<()> {
        // The thread of a dispatcher is no place for other actors.
        let system = self.cell.dispatcher().is_none().then(|| self.cell.system.clone());
        let run = &mut || {
            let is_back = self.has_task_polled && self.may_park();
            if !is_back {
                self.go_on(cx.waker());
                self.has_task_polled = true;
            }
            // In a round, the method takes turns with the actors that it sends to, and no other thread has to be woken.
            if (is_back || self.yielded_after.is_some()) && self.rest.is_some() {
                Box::new(Self { cell: self.cell.clone(), rest: self.rest.take(), parker: None, ..*self }).reschedule();
            }
        };
        match &system {
            Some(system) => collect(system, cx.waker(), run),
            None => run(),
        }
        if self.rest.is_some() { Poll::Pending } else { Poll::Ready(()) }
    }
}

impl<S: ActorSystem> Suspended<S> {
    fn new(cell: Arc<ActorCell<S>>, timed: Option<Timed>, rest: PendingMethod<S>) -> Box<Self> {
        let (polls_to_prove, was_long, has_task_polled) = (0, false, false);
        let mut this = Box::new(Self {
            cell,
            rest: None,
            timed: None,
            polls_to_prove,
            was_long,
            has_task_polled,
            parker: None,
            yielded_after: None,
        });
        this.wait_for(timed, rest);
        this
    }

    fn wait_for(&mut self, timed: Option<Timed>, rest: PendingMethod<S>) {
        let cell = &*self.cell;
        cell.mailbox.begins(false);
        let has_rounds = cell.dispatcher().is_none() && cell.system.settings().pool.is_some();
        self.timed = timed.filter(|_| has_rounds);
        let is_short = self.timed.is_some_and(Timed::is_short);
        (self.rest, self.polls_to_prove, self.was_long) =
            (Some(rest), if is_short { 0 } else { SHORT_POLLS_MIN }, false);
    }

    fn may_park(&self) -> bool {
        self.timed.is_some() && self.polls_to_prove == 0
    }

    fn park(mut self: Box<Self>, parker: Parker) {
        self.parker = Some(parker.clone());
        let cell = self.cell.clone();
        let Some(pool) = &cell.system.settings().pool else { return self.spawn_task() };
        parker.park(&cell.system, &pool.ticker, self);
    }

    /// Polls the method, and runs the jobs behind it if it has ended. Returns about how many nanoseconds that took.
    fn go_on(&mut self, waker: &Waker) -> u32 {
        let (mut nanos, mut cx) = (0_u32, TaskContext::from_waker(waker));
        loop {
            let _method = (!self.may_park()).then(begin_long_method);
            let Some(rest) = &mut self.rest else { break };
            let (began, waited_before) = (now(), waited());
            let (polled, has_yielded) = notice_yield(|| rest.as_mut().poll(&mut cx));
            let took = now().saturating_duration_since(began);
            nanos = nanos.saturating_add(nanos_of(took).max(UNKNOWN_NANOS));
            self.yielded_after = has_yielded.then(|| nanos_of(took.saturating_sub(waited() - waited_before)));
            self.judge(took, polled.is_ready());
            let Poll::Ready((state, end)) = polled else { break };
            self.rest = None;
            let turn = self.cell.resume(state, end, nanos);
            nanos = turn.nanos;
            if let Some((timed, rest)) = turn.pending {
                self.wait_for(timed, rest);
            }
        }
        nanos
    }

    /// Records how long a poll took.
    fn judge(&mut self, took: Duration, is_last: bool) {
        let Some(timed) = self.timed else { return };
        let is_long = took > self.cell.system.settings().inline_time_max;
        self.was_long |= is_long;
        self.polls_to_prove = if is_long { SHORT_POLLS_MIN } else { self.polls_to_prove.saturating_sub(1) };
        if is_long {
            timed.was_long(&self.cell, took);
        } else if is_last && !self.was_long {
            timed.was_short(&self.cell);
        }
    }
}

impl<S: ActorSystem> Drop for Suspended<S> {
    fn drop(&mut self) {
        if let Some(rest) = self.rest.take() {
            drop_safely(rest);
            self.cell.finish(None, Terminated::Stopped);
        }
    }
}

fn nanos_of(time: Duration) -> u32 {
    u32::try_from(time.as_nanos()).unwrap_or(u32::MAX)
}
