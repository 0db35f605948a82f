//! The one timer of a system for all work that waits for a moment.
//!
//! A timer for each call would cost more than most calls, and tokio keeps all timers under one lock. So waiting work is only
//! listed here, and the next tick wakes it. What still waits then sets a timer for its deadline.
//!
//! Each thread has its own list, and removes the entries that have ended. So a caller that has moved to another thread need not
//! come back to it, and threads share a lock only for their first entry after a tick.

use std::{
    array, mem,
    sync::{
        Arc, Mutex, MutexGuard, OnceLock,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use actor_wire::{Instant, OnDrop, after, lock, runtime::workers};

use super::next_task::free_next_task;
use crate::{ActorSystem, Settings};

/// The longest time until the next tick. Most waits for a database, a channel or another actor are shorter.
pub(crate) const TICK: Duration = Duration::from_millis(20);
/// The number of lists of a system. Further threads share some.
const LISTS: usize = 64;
/// How many of its entries a list checks for each new one. With two, it is at most about twice as long as necessary.
const CHECKS: usize = 2;

static THREADS: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    /// The index of this thread's list, in every system.
    static LIST_INDEX: usize = THREADS.fetch_add(1, Relaxed) % LISTS;
}

/// Something that waits for the next tick. It has ended if its list has the only reference.
pub(crate) trait Listed: Send + Sync {
    /// Called at the tick, or when the runtime ends.
    fn tick(&self);
}

/// What the next tick of a system wakes. Its timer runs only while a list is in use.
pub(crate) struct Ticker {
    next: Arc<Mutex<Option<NextTick>>>,
    lists: [OnceLock<Arc<ThreadList>>; LISTS],
}

struct NextTick {
    at: Instant,
    lists: Vec<Arc<ThreadList>>,
}

/// Aligned, so that the lists of two threads share no line of the processor's cache.
#[derive(Default)]
#[repr(align(64))]
struct ThreadList(Mutex<TickEntries>);

#[derive(Default)]
struct TickEntries {
    /// The time of their tick. `None` while no tick knows of this list.
    due: Option<Instant>,
    listed: Vec<Arc<dyn Listed>>,
    /// The entry that is checked next.
    next: usize,
}

impl Ticker {
    /// Lists `entry` for the next tick. Without a runtime, it ticks at once.
    ///
    /// Returns `false`, and lists nothing, unless that tick comes before `deadline`.
    pub(crate) fn list(&self, system: &impl ActorSystem, deadline: Option<Instant>, entry: Arc<dyn Listed>) -> bool {
        let list = self.lists[LIST_INDEX.with(|index| *index)].get_or_init(Arc::default);
        let mut entries = lock(&list.0);
        // Most calls find the list in use, and need not read the clock.
        let due = entries.due.unwrap_or_else(|| after(TICK));
        if deadline.is_some_and(|deadline| deadline <= due) {
            return false;
        }
        entries.push(entry);
        if entries.due.is_none() {
            self.add_list(system, list, entries, due);
        }
        true
    }

    /// Has the next tick look at `list`, whose `entries` these are. If no tick is planned, it comes at `due`.
    #[cold]
    fn add_list(
        &self,
        system: &impl ActorSystem,
        list: &Arc<ThreadList>,
        mut entries: MutexGuard<'_, TickEntries>,
        due: Instant,
    ) {
        let mut next = lock(&self.next);
        let needs_timer = next.is_none();
        let tick = next.get_or_insert_with(|| NextTick { at: due, lists: Vec::new() });
        tick.lists.push(list.clone());
        entries.due = Some(tick.at);
        drop(next);
        drop(entries);
        if needs_timer {
            self.start_timer(system, due);
        }
    }

    /// Spawns the task that ticks at the time `at`.
    ///
    /// No lock may be held here, because a runtime that has ended drops the task at once, which ticks.
    fn start_timer(&self, system: &impl ActorSystem, at: Instant) {
        let timer = system.sleep_until(at);
        let next = self.next.clone();
        let ticks = OnDrop(move || tick(&next));
        drop(system.execute(Box::pin(async move {
            timer.await;
            drop(ticks);
        })));
        // The deadlines of all calls depend on this task, so it must not wait for this thread.
        if workers() > 1 {
            free_next_task(system);
        }
    }
}

impl Default for Ticker {
    fn default() -> Self {
        Self { next: Arc::default(), lists: array::from_fn(|_| OnceLock::new()) }
    }
}

impl TickEntries {
    /// Removes ended entries one by one, so that the next call reuses their memory.
    #[inline]
    fn push(&mut self, entry: Arc<dyn Listed>) {
        for _ in 0..CHECKS {
            if self.next >= self.listed.len() {
                self.next = 0;
            }
            if self.listed.get(self.next).is_some_and(|listed| Arc::strong_count(listed) == 1) {
                self.listed.swap_remove(self.next);
            }
            // This also skips the entry that has filled the gap. That is the newest one, and is likely to wait still.
            self.next += 1;
        }
        self.listed.push(entry);
    }
}

fn tick(next: &Mutex<Option<NextTick>>) {
    let Some(NextTick { lists, .. }) = lock(next).take() else { return };
    for list in lists {
        let entries = mem::take(&mut *lock(&list.0));
        for entry in entries.listed {
            entry.tick();
        }
    }
}

/// Returns the time of the system's next tick, if anything waits for it.
#[doc(hidden)]
#[must_use]
pub fn next_tick(settings: &Settings) -> Option<Instant> {
    lock(&settings.pool.as_ref()?.ticker.next).as_ref().map(|next| next.at)
}

/// Ticks in place of a runtime that has stalled.
#[doc(hidden)]
pub fn tick_now(settings: &Settings) {
    if let Some(pool) = &settings.pool {
        tick(&pool.ticker.next);
    }
}
