//! Work that waits for a moment, without a task and without timers.
//!
//! A parker keeps such work, and is its waker. Each system has one timer, which ticks while any work is parked. What is still
//! parked at a tick gets a task, which sets the timers of its deadlines, and drops it when its runtime ends.

use std::{
    cell::Cell,
    mem,
    sync::{Arc, Mutex},
    task::{Wake, Waker},
    time::{Duration, Instant},
};

use actor_wire::{after, lock};

/// How long work stays parked at most. Most waits for a database, a channel or another actor are shorter.
const TICK: Duration = Duration::from_millis(20);

thread_local! {
    /// The address of the parker whose work this thread polls; 0 for none.
    static POLLED: Cell<usize> = const { Cell::new(0) };
    /// A parker at which nothing was parked.
    static UNUSED: Cell<Option<Parker>> = const { Cell::new(None) };
}

/// Work that can be parked.
pub(crate) trait Parked: Send {
    /// Has the work polled again after the actors that are ready.
    fn reschedule(self: Box<Self>);
    /// Gives the work a task.
    fn spawn_task(self: Box<Self>);
}

/// Keeps one piece of work between its polls.
#[derive(Clone)]
pub(crate) struct Parker(Arc<SharedParker>);

struct SharedParker(Mutex<ParkerState>);

#[derive(Default)]
struct ParkerState {
    work: Option<Box<dyn Parked>>,
    /// `true` if the work was woken since its poll began.
    is_woken: bool,
    /// `true` if the next tick looks here.
    is_listed: bool,
}

/// The parkers that the next tick of a system looks at.
#[derive(Default, Clone)]
pub(crate) struct ParkedList(Arc<Mutex<Vec<Parker>>>);

impl Parker {
    pub(crate) fn new() -> Self {
        UNUSED.try_with(Cell::take).ok().flatten().unwrap_or_else(|| Self(Arc::new(SharedParker(Mutex::default()))))
    }

    /// Leaves the parker to the next work, unless something can still wake it.
    pub(crate) fn recycle(self) {
        if Arc::strong_count(&self.0) == 1 {
            let _ = UNUSED.try_with(|unused| unused.set(Some(self)));
        }
    }

    /// Calls `poll` with the waker of this parker. If the work is pending then, it has to be parked or polled again.
    pub(crate) fn poll<R>(&self, poll: impl FnOnce(&Waker) -> R) -> R {
        lock(&self.0.0).is_woken = false;
        let waker = Waker::from(self.0.clone());
        let outer = POLLED.replace(waker.data().addr());
        let polled = poll(&waker);
        POLLED.set(outer);
        polled
    }

    /// Keeps `work` until it is woken, or until the next tick of `list`.
    pub(crate) fn park(self, list: &ParkedList, work: Box<dyn Parked>, set_timer: impl FnOnce(Instant, Tick)) {
        let mut state = lock(&self.0.0);
        if state.is_woken {
            drop(state);
            return work.reschedule();
        }
        state.work = Some(work);
        if mem::replace(&mut state.is_listed, true) {
            return;
        }
        drop(state);
        let mut parkers = lock(&list.0);
        parkers.push(self);
        if parkers.len() == 1 {
            drop(parkers);
            set_timer(after(TICK), Tick(list.clone()));
        }
    }
}

impl Wake for SharedParker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        let mut state = lock(&self.0);
        state.is_woken = true;
        let work = state.work.take();
        drop(state);
        if let Some(work) = work {
            work.reschedule();
        }
    }
}

/// Gives all parked work a task when it is dropped: after a tick, or with its runtime.
pub(crate) struct Tick(ParkedList);

impl Drop for Tick {
    fn drop(&mut self) {
        let parkers = mem::take(&mut *lock(&self.0.0));
        for parker in parkers {
            let mut state = lock(&parker.0.0);
            state.is_listed = false;
            let work = state.work.take();
            drop(state);
            if let Some(work) = work {
                work.spawn_task();
            }
        }
    }
}

/// Returns `true` if the future that has `waker` is polled again before `deadline` without being woken.
#[inline]
pub(crate) fn is_polled_before(waker: &Waker, deadline: Instant) -> bool {
    // Methods are first polled without a waker, and again with one if they are pending.
    waker.will_wake(Waker::noop())
        || (POLLED.get() != 0 && POLLED.get() == waker.data().addr() && after(TICK) < deadline)
}
