//! Work that waits for a moment, without a task and without timers.
//!
//! Such work is parked at a spot, which is its waker. One timer for each system ends the stay of all that is still parked
//! after a tick. That work gets a task, which sets the timers of its deadlines, and drops it when its runtime ends.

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
    /// The address of the spot whose work this thread polls; 0 for none.
    static POLLED: Cell<usize> = const { Cell::new(0) };
    /// A spot at which nothing was parked.
    static UNUSED: Cell<Option<Spot>> = const { Cell::new(None) };
}

/// Work that can be parked.
pub(crate) trait Parked: Send {
    /// Has the work polled again after the actors that are ready.
    fn go_on_soon(self: Box<Self>);
    /// Gives the work a task.
    fn outstay(self: Box<Self>);
}

/// Where one piece of work is parked between its polls.
#[derive(Clone)]
pub(crate) struct Spot(Arc<Occupancy>);

struct Occupancy(Mutex<Stay>);

#[derive(Default)]
struct Stay {
    work: Option<Box<dyn Parked>>,
    /// `true` if the work was woken since its poll began.
    is_woken: bool,
    /// `true` if the next tick looks here.
    is_listed: bool,
}

/// The spots that the next tick of a system looks at.
#[derive(Default, Clone)]
pub(crate) struct Lot(Arc<Mutex<Vec<Spot>>>);

impl Spot {
    pub(crate) fn new() -> Self {
        UNUSED.try_with(Cell::take).ok().flatten().unwrap_or_else(|| Self(Arc::new(Occupancy(Mutex::default()))))
    }

    /// Leaves the spot to the next work, unless something can still wake it.
    pub(crate) fn vacate(self) {
        if Arc::strong_count(&self.0) == 1 {
            let _ = UNUSED.try_with(|unused| unused.set(Some(self)));
        }
    }

    /// Calls `poll` with the waker of this spot. If the work is pending then, it has to be parked or polled again.
    pub(crate) fn poll<R>(&self, poll: impl FnOnce(&Waker) -> R) -> R {
        lock(&self.0.0).is_woken = false;
        let waker = Waker::from(self.0.clone());
        let outer = POLLED.replace(waker.data().addr());
        let polled = poll(&waker);
        POLLED.set(outer);
        polled
    }

    /// Keeps `work` until it is woken, or until the next tick of `lot`.
    pub(crate) fn park(self, lot: &Lot, work: Box<dyn Parked>, set_timer: impl FnOnce(Instant, Tick)) {
        let mut stay = lock(&self.0.0);
        if stay.is_woken {
            drop(stay);
            return work.go_on_soon();
        }
        stay.work = Some(work);
        if mem::replace(&mut stay.is_listed, true) {
            return;
        }
        drop(stay);
        let mut spots = lock(&lot.0);
        spots.push(self);
        if spots.len() == 1 {
            drop(spots);
            set_timer(after(TICK), Tick(lot.clone()));
        }
    }
}

impl Wake for Occupancy {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        let mut stay = lock(&self.0);
        stay.is_woken = true;
        let work = stay.work.take();
        drop(stay);
        if let Some(work) = work {
            work.go_on_soon();
        }
    }
}

/// Ends the stay of all parked work when it is dropped: after a tick, or with its runtime.
pub(crate) struct Tick(Lot);

impl Drop for Tick {
    fn drop(&mut self) {
        let spots = mem::take(&mut *lock(&self.0.0));
        for spot in spots {
            let mut stay = lock(&spot.0.0);
            stay.is_listed = false;
            let work = stay.work.take();
            drop(stay);
            if let Some(work) = work {
                work.outstay();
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
