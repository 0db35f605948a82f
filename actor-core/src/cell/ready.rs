//! An actor in the hands of the scheduler: it is ready to run, or one of its methods is suspended.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context as TaskContext, Poll, Waker, ready},
    time::Duration,
};

use actor_wire::{drop_safely, now};

use super::{
    activity::Progress,
    actor_cell::{ActorCell, CellState, PendingMethod},
};
use crate::{
    ActorSystem, DistributedActor, MethodInfo, Outcome, SystemError, Terminated,
    call::surroundings::{as_method, notice_yield},
    scheduler::{
        budget::poll_full_budget,
        estimate::{RunMode, nanos_elsewhere, tell_others},
        parking::{Parked, Spot},
        pool::{Ready, waited},
        round::{TURN_MAX, UNKNOWN_NANOS, collect, keep_order, step_aside},
        yielding::workers,
    },
    system::Envelope,
};

/// How many polls in a row have to be short before a method that is not known to be so goes on in rounds.
const SHORT_POLLS_MIN: u8 = 16;

/// An actor that has something to do, and waits for its turn.
impl<A: DistributedActor> Ready for CellState<A> {
    fn run(mut self: Box<Self>) -> u32 {
        let Some(cell) = self.cell.take() else {
            CellState::end(Some(self));
            return UNKNOWN_NANOS;
        };
        let Progress { nanos, pending } = cell.work(self, false);
        if let Some((method, rest)) = pending {
            // The method may wait for an actor that is ready, too. So it is polled again after the ready actors.
            Suspended::new(cell, method, rest).go_on_soon();
        } else if let Some(mut cell) = Arc::into_inner(cell) {
            cell.end_unreferenced(true);
        }
        nanos
    }

    fn abandon(mut self: Box<Self>) {
        let Some(cell) = self.cell.take() else { return CellState::end(Some(self)) };
        if let Some(job) = self.first.take() {
            cell.refuse(job, SystemError::ActorStopped { outcome: Outcome::NotExecuted });
        }
        cell.finish(Some(self), Terminated::Stopped);
    }
}

/// Runs `job` with this state: on this task if it has proved short, else when the actor's turn comes.
pub(super) fn start<A: DistributedActor>(
    cell: &ActorCell<A>,
    mut state: Box<CellState<A>>,
    job: Envelope<A>,
    mode: RunMode,
) {
    if mode != RunMode::Schedule
        && let Some(cell) = cell.me.upgrade()
    {
        state.first = Some(job);
        if let Some((method, rest)) = as_method(|| cell.work(state, true)).pending {
            Suspended::new(cell, method, rest).leave_caller();
        }
        return;
    }
    cell.schedule(state, Some(job));
}

/// Takes over a method that has begun on its caller's task, and is pending.
pub(super) fn suspend<A: DistributedActor>(
    cell: &ActorCell<A>,
    method: Option<&'static MethodInfo>,
    rest: PendingMethod<A>,
) {
    if let Some(cell) = cell.me.upgrade() {
        Suspended::new(cell, method, rest).leave_caller();
    }
}

/// A pending method. When it has ended, this goes on with the actor's other jobs.
///
/// If the method is short after its awaits, too, it is polled in rounds, and [parked](Spot) in between. Otherwise, and
/// during a long wait, it has a task of its own. If it is dropped before its end, because its runtime was shut down, it
/// ends the actor.
struct Suspended<A: DistributedActor> {
    cell: Arc<ActorCell<A>>,
    /// `None` once the actor needs this no more.
    rest: Option<PendingMethod<A>>,
    /// Under this key, other actors learn whether the method is short after its awaits. `None` if it needs a task anyway.
    key: Option<u64>,
    /// How many more polls have to be short before the method may be parked.
    polls_to_prove: u8,
    /// `true` if one of its polls was not short.
    was_long: bool,
    /// `true` once its task has polled it.
    has_task_polled: bool,
    has_waited_for_budget: bool,
    spot: Option<Spot>,
    /// Set if the method only yields, because it has made many calls: how many nanoseconds it ran before that.
    yielded_after: Option<u32>,
}

impl<A: DistributedActor> Ready for Suspended<A> {
    fn run(mut self: Box<Self>) -> u32 {
        let may_be_long = self.yielded_after.is_some_and(|nanos| nanos > TURN_MAX);
        let away = if may_be_long { step_aside(&self.cell.system, true) } else { None };
        let spot = self.may_park().then(|| self.spot.take().unwrap_or_else(Spot::new));
        let nanos = match &spot {
            Some(spot) => spot.poll(|waker| self.go_on(waker)),
            None => self.go_on(Waker::noop()),
        };
        drop(away);
        match spot {
            _ if self.rest.is_none() => spot.into_iter().for_each(Spot::vacate),
            _ if self.yielded_after.is_some() => self.go_on_soon(),
            Some(spot) if self.may_park() => self.park(spot),
            _ => self.outstay(),
        }
        nanos
    }

    fn abandon(self: Box<Self>) {}
}

impl<A: DistributedActor> Parked for Suspended<A> {
    fn go_on_soon(self: Box<Self>) {
        keep_order();
        self.cell.clone().run_soon(self);
    }

    /// Without a runtime the task is dropped, which fails the call and ends the actor.
    fn outstay(mut self: Box<Self>) {
        self.has_task_polled = false;
        self.cell.clone().run_task(Box::into_pin(self));
    }
}

impl<A: DistributedActor> Future for Suspended<A> {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut TaskContext<'_>) -> Poll<()> {
        ready!(poll_full_budget(&mut self.has_waited_for_budget, cx.waker()));
        let cell = self.cell.clone();
        let run = &mut || {
            let is_back = self.has_task_polled && self.may_park();
            if !is_back {
                self.go_on(cx.waker());
                self.has_task_polled = true;
            }
            // In a round, the method takes turns with the actors that it sends to, and no other thread has to be woken.
            if (is_back || self.yielded_after.is_some()) && self.rest.is_some() {
                Box::new(Self { cell: cell.clone(), rest: self.rest.take(), spot: None, ..*self }).go_on_soon();
            }
        };
        // The thread of a dispatcher is no place for other actors.
        if cell.dispatcher().is_some() {
            run()
        } else {
            collect(&cell.system, run)
        }
        if self.rest.is_some() { Poll::Pending } else { Poll::Ready(()) }
    }
}

impl<A: DistributedActor> Suspended<A> {
    fn new(cell: Arc<ActorCell<A>>, method: Option<&'static MethodInfo>, rest: PendingMethod<A>) -> Box<Self> {
        let (key, polls_to_prove, was_long, has_task_polled) = (None, 0, false, false);
        let mut this = Box::new(Self {
            cell,
            rest: None,
            key,
            polls_to_prove,
            was_long,
            has_task_polled,
            has_waited_for_budget: false,
            spot: None,
            yielded_after: None,
        });
        this.wait_for(method, rest);
        this
    }

    fn wait_for(&mut self, method: Option<&'static MethodInfo>, rest: PendingMethod<A>) {
        let cell = &*self.cell;
        cell.mailbox.begins(false);
        let has_rounds = cell.dispatcher().is_none() && cell.system.settings().pool.is_some();
        self.key =
            method.filter(|method| has_rounds && !ActorCell::<A>::interleaves(method)).map(|method| !method.hash());
        // With one thread, a long method holds up the others wherever it runs. And a simulated run must not depend on what
        // other actors know.
        let is_short = self.key.is_some_and(|key| nanos_elsewhere(key).is_some() || workers() == 1);
        (self.rest, self.polls_to_prove, self.was_long) =
            (Some(rest), if is_short { 0 } else { SHORT_POLLS_MIN }, false);
    }

    fn may_park(&self) -> bool {
        self.key.is_some() && self.polls_to_prove == 0
    }

    fn park(mut self: Box<Self>, spot: Spot) {
        self.spot = Some(spot.clone());
        let cell = self.cell.clone();
        let Some(pool) = &cell.system.settings().pool else { return self.outstay() };
        spot.park(&pool.parked, self, |at, tick| {
            let timer = cell.system.sleep_until(at);
            drop(cell.system.execute(Box::pin(async move {
                timer.await;
                drop(tick);
            })));
        });
    }

    /// Has the method go on elsewhere than on the task that has begun it.
    fn leave_caller(self: Box<Self>) {
        if self.may_park() { self.go_on_soon() } else { self.outstay() }
    }

    /// Polls the method, and runs the jobs behind it if it has ended. Returns about how many nanoseconds that took.
    fn go_on(&mut self, waker: &Waker) -> u32 {
        let (mut nanos, mut cx) = (0_u32, TaskContext::from_waker(waker));
        while let Some(rest) = &mut self.rest {
            let (began, waited_before) = (now(), waited());
            let (polled, has_yielded) = notice_yield(|| rest.as_mut().poll(&mut cx));
            let took = now().saturating_duration_since(began);
            nanos = nanos.saturating_add(nanos_of(took).max(UNKNOWN_NANOS));
            self.yielded_after = has_yielded.then(|| nanos_of(took.saturating_sub(waited() - waited_before)));
            self.judge(took, polled.is_ready());
            let Poll::Ready((state, end)) = polled else { break };
            self.rest = None;
            let progress = self.cell.resume(state, end, nanos);
            nanos = progress.nanos;
            if let Some((method, rest)) = progress.pending {
                self.wait_for(method, rest);
            }
        }
        nanos
    }

    /// Records how long a poll took.
    fn judge(&mut self, took: Duration, is_last: bool) {
        let Some(key) = self.key else { return };
        let is_long = took > self.cell.system.settings().inline_time_max;
        self.was_long |= is_long;
        self.polls_to_prove = if is_long { SHORT_POLLS_MIN } else { self.polls_to_prove.saturating_sub(1) };
        if is_long || is_last {
            // Only whether it is short counts, so all threads agree on the time.
            tell_others(key, (!self.was_long).then_some(Duration::from_nanos(UNKNOWN_NANOS.into())));
        }
    }
}

impl<A: DistributedActor> Drop for Suspended<A> {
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
