//! Work that waits for a moment without a task. A parker keeps such work until the next [tick](super::tick), and is its waker.

use std::{
    cell::Cell,
    mem,
    sync::{Arc, Mutex},
    task::{Wake, Waker},
};

use actor_wire::lock;

use super::tick::{Listed, Ticker, poll_until_tick};
use crate::ActorSystem;

thread_local! {
    /// A parker whose work has ended. It may still be listed, which saves the next work that step.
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
    /// The [key](Ticker::key) of the ticker that looks here next; 0 for none.
    ticker: usize,
}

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
        poll_until_tick(&waker, || poll(&waker))
    }

    /// Keeps `work` until it is woken, or until the next tick. `work` has to hold a clone of this parker.
    pub(crate) fn park(self, system: &impl ActorSystem, ticker: &Ticker, work: Box<dyn Parked>) {
        let mut state = lock(&self.0.0);
        if state.is_woken {
            drop(state);
            return work.reschedule();
        }
        state.work = Some(work);
        if mem::replace(&mut state.ticker, ticker.key()) != ticker.key() {
            drop(state);
            ticker.list(system, Arc::<SharedParker>::downgrade(&self.0));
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

impl Listed for SharedParker {
    fn tick(&self, ticker: &Ticker) {
        let mut state = lock(&self.0);
        // Another system has reused the parker.
        if state.ticker != ticker.key() {
            return;
        }
        state.ticker = 0;
        let work = state.work.take();
        drop(state);
        if let Some(work) = work {
            work.spawn_task();
        }
    }
}
