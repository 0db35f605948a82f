//! The one timer of a system for all work that waits for a moment.
//!
//! A timer for each method and each call would cost more than most of them. So waiting work is only listed here, and the next
//! tick looks at it. What still waits then sets the timers of its deadlines, and gets a task, which drops it when its runtime ends.

use std::{
    cell::Cell,
    sync::{Arc, Mutex, Weak},
    task::Waker,
    time::Duration,
};

use actor_wire::{Instant, OnDrop, after, lock};

use super::yielding::{free_next_task, workers};
use crate::{ActorSystem, Settings};

/// The longest time until the next tick. Most waits for a database, a channel or another actor are shorter.
pub(crate) const TICK: Duration = Duration::from_millis(20);

thread_local! {
    /// The address of the waker's data, while this thread polls work that the next tick looks at; 0 for none.
    static POLLED: Cell<usize> = const { Cell::new(0) };
}

/// A place where work may wait.
pub(crate) trait Listed: Send + Sync {
    /// Called once for each time that it was listed: at the tick, or when the runtime ends.
    fn tick(&self, ticker: &Ticker);
}

/// What the next tick of a system looks at. Its timer runs only while something is listed.
#[derive(Default, Clone)]
pub(crate) struct Ticker(Arc<Mutex<Option<NextTick>>>);

struct NextTick {
    at: Instant,
    places: Vec<Weak<dyn Listed>>,
}

impl Ticker {
    /// Has the next tick look at `place`. Without a runtime, it does so at once.
    pub(crate) fn list(&self, system: &impl ActorSystem, place: Weak<dyn Listed>) {
        let mut next = lock(&self.0);
        if let Some(next) = &mut *next {
            return next.places.push(place);
        }
        let at = next.insert(NextTick { at: after(TICK), places: vec![place] }).at;
        drop(next);
        let (ticker, timer) = (self.clone(), system.sleep_until(at));
        let tick = OnDrop(move || ticker.tick());
        drop(system.execute(Box::pin(async move {
            timer.await;
            drop(tick);
        })));
        // The deadlines of all calls depend on this task, so it must not wait for this thread.
        if workers() > 1 {
            free_next_task(system);
        }
    }

    /// Returns a number that no other ticker has while it has listed anything. It is never 0.
    pub(crate) fn key(&self) -> usize {
        Arc::as_ptr(&self.0).addr()
    }

    fn tick(&self) {
        let Some(NextTick { places, .. }) = lock(&self.0).take() else { return };
        places.iter().filter_map(Weak::upgrade).for_each(|place| place.tick(self));
    }
}

/// Returns the time of the system's next tick, if anything waits for it.
#[doc(hidden)]
#[must_use]
pub fn next_tick(settings: &Settings) -> Option<Instant> {
    lock(&settings.pool.as_ref()?.ticker.0).as_ref().map(|next| next.at)
}

/// Ticks in place of a runtime that has stalled.
#[doc(hidden)]
pub fn tick_now(settings: &Settings) {
    settings.pool.iter().for_each(|pool| pool.ticker.tick());
}

/// Runs `poll`, which polls work with `waker`. If the work is pending then, it has to be listed or polled again.
#[inline(always)]
pub(crate) fn poll_until_tick<R>(waker: &Waker, poll: impl FnOnce() -> R) -> R {
    let outer = POLLED.replace(waker.data().addr());
    let polled = poll();
    POLLED.set(outer);
    polled
}

/// Returns `true` if the future that has `waker` is polled again before `deadline` without being woken.
#[inline]
pub(crate) fn is_polled_before(waker: &Waker, deadline: Instant) -> bool {
    // Methods from the mailbox are first polled without a waker, and again with one if they are pending.
    waker.will_wake(Waker::noop())
        || (POLLED.get() != 0 && POLLED.get() == waker.data().addr() && after(TICK) < deadline)
}
