//! The task of a busy or slow actor. It keeps the state, and works through the mailbox until that is empty.
//!
//! It is a plain task of the runtime: a wake goes straight to it, and tokio chooses its thread.
//!
//! An actor gets a task for a call that cannot begin on its caller, and for a method that is long, or that waits while
//! other work is queued. Pools and cloned servers always use tasks.

use std::{
    future::poll_fn,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use actor_wire::{drop_safely, now};

use super::{ActorCell, CellState, Envelope, PendingMethod, activity::Runner, scheduling::TaskThread};
use crate::{
    ActorSystem, Terminated,
    cell::parts::Purpose,
    context::frame::{as_method, notice_yield},
    scheduler::{
        abandon::abandon,
        inline::begin_to_run,
        next_task::{HeldWakes, wake_later_here},
        pool::Ready,
        round::keep_order,
        turns::{TURN_MAX, UNKNOWN_NANOS},
    },
};

/// For how many polls a method stays out of rounds after a long one. It is not forever, because a poll also takes long if the
/// operating system interrupts its thread.
const SHORT_POLLS_AFTER_LONG: u8 = 16;

/// What an actor has to go on with.
pub(super) enum Rest<S: ActorSystem> {
    /// Its first job, and those in the mailbox.
    Jobs(Box<CellState<S>>),
    /// A pending method that has to be polled, and then the jobs in the mailbox.
    Method(PendingMethod<S>),
    /// A method that has just begun on the actor's task, and so has its waker. It need not be polled before that is woken.
    Waiting(PendingMethod<S>),
}

/// The work of an actor that is not idle. If it is dropped before its end, because its runtime was shut down, it ends the actor.
pub(super) struct ActorTask<S: ActorSystem> {
    cell: Arc<ActorCell<S>>,
    /// `None` once the actor is idle, or has ended.
    rest: Option<Rest<S>>,
    /// How many polls have to be short before a method may join a round again.
    short_polls_needed: u8,
}

impl<S: ActorSystem> ActorTask<S> {
    pub(super) fn new(cell: Arc<ActorCell<S>>, rest: Rest<S>) -> Self {
        // The task may keep the state for long, so callers should queue their calls instead of waiting for it.
        let is_short = false;
        cell.mailbox.begins(is_short);
        Self { cell, rest: Some(rest), short_polls_needed: 0 }
    }

    /// Starts the task. Without a runtime it is dropped, which fails the calls and ends the actor.
    pub(super) fn spawn(self) {
        // Besides its start hook, the task of a cloned server only hands out calls.
        let is_hook = |job: &Envelope<S>| job.purpose() == Purpose::Hook;
        let only_hands_out = self.cell.clones().is_some()
            && !matches!(&self.rest, Some(Rest::Jobs(state)) if state.first.as_ref().is_some_and(is_hook));
        let thread = if only_hands_out { TaskThread::Worker } else { self.cell.thread_of_methods() };
        self.cell.clone().spawn_task(thread, self.run());
    }

    /// Returns the future of the task.
    pub(super) fn run(self) -> impl Future<Output = ()> + Send {
        let mut task = Some(self);
        poll_fn(move |cx| {
            let Some(this) = &mut task else { return Poll::Ready(()) };
            let held = this.begin_poll();
            let began = if this.short_polls_needed > 0 { Some(now()) } else { None };
            let (_, has_yielded) = notice_yield(|| as_method(|| this.work(Runner::Task(cx.waker()))));
            if let Some(began) = began {
                this.note_poll_time(now().saturating_duration_since(began));
            }
            if has_yielded && this.fits_round() {
                if let Some(task) = task.take() {
                    task.join_round();
                }
                return Poll::Ready(());
            }
            match this.rest {
                Some(Rest::Method(_) | Rest::Waiting(_)) => {}
                // Continue after timers, sockets and other tasks have had their turn.
                Some(Rest::Jobs(_)) => wake_later_here(cx.waker().clone()),
                None => {
                    // Release the cell before dropping `held` wakes the callers, so that they do not find this
                    // reference to it.
                    task = None;
                    return Poll::Ready(());
                }
            }
            if let Some(held) = held {
                held.wake_beside_actor();
            }
            Poll::Pending
        })
    }

    /// Prepares this thread for a poll of the task. The result holds back the wakes of callers, to wake them together.
    #[inline]
    fn begin_poll(&self) -> Option<HeldWakes> {
        // A dispatcher polls this within its own task, which has noted the thread already.
        if self.cell.dispatcher().is_some() {
            return None;
        }
        let settings = self.cell.system.settings();
        begin_to_run(settings.pool.as_deref());
        // A worker that may block would hold them up.
        if self.cell.is_blocking() && self.cell.is_worker() { None } else { Some(HeldWakes::begin(settings)) }
    }

    /// Schedules the work that is left after a turn in a round, which polls methods without a waker.
    ///
    /// A method that `has_yielded` waits for nothing, but has made many short calls. In a round, it takes turns with the actors
    /// that it calls, so they all stay on one thread.
    pub(super) fn go_on_later(self, has_yielded: bool) {
        if has_yielded { self.go_on_in_round() } else { self.spawn() }
    }

    /// Gives a pending method another poll in a round, if it may run there. If it waits there, it gets its task.
    pub(super) fn go_on_in_round(self) {
        if self.fits_round() { self.join_round() } else { self.spawn() }
    }

    /// Keeps the method out of rounds after a long poll, until enough short ones have followed.
    fn note_poll_time(&mut self, time: Duration) {
        if time.as_nanos() > u128::from(TURN_MAX) {
            self.short_polls_needed = SHORT_POLLS_AFTER_LONG;
        } else {
            self.short_polls_needed = self.short_polls_needed.saturating_sub(1);
        }
    }

    /// Returns `true` if what remains is a pending method that may be polled in a round.
    fn fits_round(&self) -> bool {
        self.short_polls_needed == 0 && matches!(self.rest, Some(Rest::Method(_))) && !self.cell.belongs_to_pool()
    }

    /// Queues the method for a round, behind the work that is ready. As the newest work, it would run again at once.
    fn join_round(self) {
        keep_order();
        self.cell.clone().run_soon(Box::new(self));
    }

    /// Goes on until a method is pending, the turn is over, or nothing is left to do. Returns the estimated
    /// nanoseconds.
    #[inline]
    fn work(&mut self, runner: Runner<'_>) -> u32 {
        let mut cx = Context::from_waker(runner.waker());
        let mut nanos = 0_u32;
        // Jobs that a turn leaves over wait for the next poll, so that other tasks run in between.
        let mut may_begin_jobs = true;
        loop {
            let turn = match self.rest.take() {
                Some(Rest::Jobs(state)) if may_begin_jobs => self.cell.work(state, runner),
                Some(Rest::Method(mut method)) => {
                    let Poll::Ready((state, end)) = method.as_mut().poll(&mut cx) else {
                        self.rest = Some(Rest::Method(method));
                        return nanos;
                    };
                    drop(method);
                    self.cell.resume(state, end, runner, nanos.saturating_add(UNKNOWN_NANOS))
                }
                Some(Rest::Waiting(method)) => {
                    self.rest = Some(Rest::Method(method));
                    return nanos;
                }
                rest => {
                    self.rest = rest;
                    return nanos;
                }
            };
            nanos = turn.nanos;
            self.rest = turn.rest;
            may_begin_jobs = false;
        }
    }
}

/// Polls a pending method in a round. If it is still pending, it stays in rounds only if it has yielded.
impl<S: ActorSystem> Ready for ActorTask<S> {
    fn run(mut self: Box<Self>) -> u32 {
        let began = now();
        let (_, has_yielded) = notice_yield(|| self.work(Runner::Round));
        let took = now().saturating_duration_since(began);
        self.note_poll_time(took);
        if self.rest.is_some() {
            self.go_on_later(has_yielded);
        }
        u32::try_from(took.as_nanos()).unwrap_or(u32::MAX).max(UNKNOWN_NANOS)
    }

    // Dropping the task ends the actor: see `Drop`.
    fn abandon(self: Box<Self>) {}
}

impl<S: ActorSystem> Drop for ActorTask<S> {
    fn drop(&mut self) {
        match self.rest.take() {
            None => {}
            Some(Rest::Jobs(mut state)) => {
                state.cell = Some(self.cell.clone());
                abandon(state);
            }
            Some(Rest::Method(method) | Rest::Waiting(method)) => {
                drop_safely(method);
                self.cell.finish(None, Terminated::Stopped);
            }
        }
    }
}
