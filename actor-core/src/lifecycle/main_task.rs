//! The task of an actor's main work.

use std::{
    mem,
    pin::Pin,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU8, Ordering},
    },
    task::{Context, Poll, Wake, Waker},
    time::Duration,
};

use actor_wire::{lock, now};

use crate::{
    ActorSystem, BoxFuture,
    context::frame::as_main,
    scheduler::{
        actor_runtime::ActorRuntime,
        pool::Ready,
        round::{is_here, poll_collecting_ready, submit},
    },
};

/// How many polls in a row have to be short before the work joins rounds.
const SHORT_MIN: u32 = 16;
/// How many polls in a round there are for each one that is measured.
const SAMPLE_EVERY: u32 = 8;
/// About how long a short poll takes, in nanoseconds.
const NANOS: u32 = 300;

/// The work was woken, and will be polled.
const WOKEN: u8 = 1;
/// The work is being polled.
const RUNNING: u8 = 2;

/// A task that also runs in rounds (`scheduler/round.rs`).
///
/// If its polls are short, and an actor or another such task wakes it, it runs soon after on the same thread, as a ready
/// actor does. Tasks that wake each other all the time would otherwise be moved from thread to thread by tokio. Longer
/// work stays a task, because it would delay the rest of its round.
pub(super) struct MainTask<S: ActorSystem>(Arc<SharedTask<S>>);

struct SharedTask<S: ActorSystem> {
    system: S,
    /// The runtime of the task, unless the system has its own.
    runtime: Option<Arc<ActorRuntime>>,
    /// [`WOKEN`], [`RUNNING`], both or neither.
    stage: AtomicU8,
    is_short: AtomicBool,
    work: Mutex<MainWork>,
}

struct MainWork {
    /// `None` once it has ended.
    future: Option<BoxFuture<'static, ()>>,
    /// The waker with which the future is polled. It refers to the `SharedTask`, so `end` has to break that cycle.
    waker: Waker,
    /// Wakes the tokio task, which polls the work outside of rounds.
    task: Waker,
    polls: u32,
    short_polls: u32,
}

/// Which polls of the work are measured.
#[derive(Clone, Copy, PartialEq)]
enum Timing {
    EachPoll,
    /// One in `SAMPLE_EVERY`.
    Sampled,
}

impl<S: ActorSystem> MainTask<S> {
    pub(crate) fn new(system: &S, future: BoxFuture<'static, ()>) -> Self {
        let waker = Waker::noop();
        let work =
            MainWork { future: Some(future), waker: waker.clone(), task: waker.clone(), polls: 0, short_polls: 0 };
        let shared = Arc::new(SharedTask {
            system: system.unguarded(),
            runtime: ActorRuntime::of(system),
            stage: AtomicU8::new(WOKEN),
            is_short: AtomicBool::new(false),
            work: Mutex::new(work),
        });
        lock(&shared.work).waker = shared.clone().into();
        Self(shared)
    }
}

impl<S: ActorSystem> Future for MainTask<S> {
    type Output = ();

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let shared = &self.0;
        // The old waker is dropped after the lock is released.
        let _replaced = {
            let mut work = lock(&shared.work);
            if work.future.is_none() {
                return Poll::Ready(());
            }
            if work.task.will_wake(cx.waker()) { None } else { Some(mem::replace(&mut work.task, cx.waker().clone())) }
        };
        if !shared.is_short.load(Ordering::Relaxed) {
            return shared.run(Timing::EachPoll);
        }
        let mut polled = Poll::Pending;
        poll_collecting_ready(&shared.system, &mut || polled = shared.run(Timing::EachPoll));
        polled
    }
}

impl<S: ActorSystem> Drop for MainTask<S> {
    fn drop(&mut self) {
        self.0.end();
    }
}

impl<S: ActorSystem> SharedTask<S> {
    /// Polls the work if it was woken, unless that happens elsewhere.
    fn run(self: &Arc<Self>, timing: Timing) -> Poll<()> {
        if self.stage.compare_exchange(WOKEN, RUNNING, Ordering::AcqRel, Ordering::Relaxed).is_err() {
            return Poll::Pending;
        }
        let polled = {
            let mut work = lock(&self.work);
            let MainWork { future, waker, polls, .. } = &mut *work;
            let Some(future) = future else { return Poll::Ready(()) };
            *polls = polls.wrapping_add(1);
            let is_measured = timing == Timing::EachPoll || *polls % SAMPLE_EVERY == 0;
            let began = if is_measured { Some(now()) } else { None };
            let polled = as_main(|| future.as_mut().poll(&mut Context::from_waker(waker)));
            if let Some(began) = began {
                self.judge(&mut work, now().saturating_duration_since(began));
            }
            polled
        };
        if polled.is_ready() {
            self.end();
        } else if self.stage.fetch_and(!RUNNING, Ordering::AcqRel) & WOKEN != 0 {
            // The work was woken while it ran, and the waker has left the scheduling to this poll.
            self.clone().schedule();
        }
        polled
    }

    /// Records the time of a poll. The work counts as short after `SHORT_MIN` short polls in a row.
    fn judge(&self, work: &mut MainWork, elapsed: Duration) {
        let is_short = elapsed <= self.system.settings().inline_time_max;
        work.short_polls = if is_short { work.short_polls.saturating_add(1) } else { 0 };
        self.is_short.store(work.short_polls >= SHORT_MIN, Ordering::Relaxed);
    }

    /// Schedules the next poll after a wake. Short work joins this thread's round, if that is one of its system and on
    /// its runtime. Otherwise the tokio task polls the work.
    fn schedule(self: Arc<Self>) {
        let is_elsewhere = || self.runtime.as_ref().is_some_and(|own| own.is_elsewhere(&self.system));
        if self.is_short.load(Ordering::Relaxed) && is_here(&self.system) && !is_elsewhere() {
            submit(&self.system, Box::new(WokenWork(self.clone())));
        } else {
            self.wake_task();
        }
    }

    fn wake_task(&self) {
        let task = lock(&self.work).task.clone();
        task.wake();
    }

    /// Drops the future, outside of the lock: its destructor is user code.
    fn end(&self) {
        let mut work = lock(&self.work);
        let future = work.future.take();
        let waker = mem::replace(&mut work.waker, Waker::noop().clone());
        drop(work);
        drop(future);
        drop(waker);
    }
}

impl<S: ActorSystem> Wake for SharedTask<S> {
    fn wake(self: Arc<Self>) {
        if self.stage.fetch_or(WOKEN, Ordering::AcqRel) == 0 {
            self.schedule();
        }
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if self.stage.fetch_or(WOKEN, Ordering::AcqRel) == 0 {
            self.clone().schedule();
        }
    }
}

/// Work that was woken, and waits for its turn in a round.
struct WokenWork<S: ActorSystem>(Arc<SharedTask<S>>);

impl<S: ActorSystem> Ready for WokenWork<S> {
    fn run(self: Box<Self>) -> u32 {
        if self.0.run(Timing::Sampled).is_ready() {
            // The work has ended in a round. Its tokio task has to end, too.
            self.0.wake_task();
        }
        NANOS
    }

    fn abandon(self: Box<Self>) {
        self.0.wake_task();
    }
}
