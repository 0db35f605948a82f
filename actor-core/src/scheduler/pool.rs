//! The work of a system that is ready, and waits for a thread.

use std::{
    cell::{Cell, RefCell},
    collections::VecDeque,
    mem,
    sync::{
        Arc, Mutex, MutexGuard, Weak,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};

use actor_wire::lock;
use crossbeam_utils::atomic::AtomicCell;

use super::parking::Lot;

/// How long a system's work stays on one thread after two threads have been in each other's way. Actors that keep
/// calling one actor are faster on one thread.
const CONTENDED_TIME: Duration = Duration::from_millis(5);
/// About how long it takes to fetch an actor from the cache of another core.
const FETCH_TIME: Duration = Duration::from_nanos(500);

thread_local! {
    /// How long this thread has waited for actors that ran on other threads.
    static WAITED: Cell<Duration> = const { Cell::new(Duration::ZERO) };
    /// This thread's shelf for each pool.
    static SHELVES: RefCell<Vec<(Weak<Pool>, Arc<Shelf>)>> = const { RefCell::new(Vec::new()) };
}

/// Records that this thread has waited for an actor that ran on another thread.
pub(crate) fn note_wait(time: Duration) {
    WAITED.set(WAITED.get().saturating_add(time));
}

/// Records that this thread uses an actor, and has waited for its memory if `last_thread` was another one.
#[inline]
pub(crate) fn note_use(last_thread: &mut usize) {
    let this_thread = WAITED.with(|waited| std::ptr::from_ref(waited).addr());
    if mem::replace(last_thread, this_thread) != this_thread {
        note_wait(FETCH_TIME);
    }
}

/// Returns how long this thread has waited in all.
pub(crate) fn waited() -> Duration {
    WAITED.get()
}

/// Work that waits for its turn, such as a ready actor.
pub(crate) trait Ready: Send {
    /// Runs the work. Returns about how many nanoseconds that took.
    fn run(self: Box<Self>) -> u32;

    /// Gives the work up, because there is no runtime to run it.
    fn abandon(self: Box<Self>);
}

/// Ready work, the oldest first.
pub(crate) type Queue = VecDeque<Box<dyn Ready>>;

/// Where a thread keeps its ready work while it runs a method that might block, so that other threads can take it.
#[derive(Default)]
#[repr(align(64))]
pub(crate) struct Shelf(AtomicCell<Option<Box<Shelved>>>);

/// Boxed, so that one instruction exchanges it. The box stays on the shelf when it is empty.
#[derive(Default)]
struct Shelved(Queue);

impl Shelf {
    /// Puts `queue` on the shelf, and leaves what was there in its place. Only the shelf's thread may call this.
    pub(crate) fn exchange(&self, queue: &mut Queue) {
        let mut shelved = self.0.take().unwrap_or_default();
        mem::swap(&mut shelved.0, queue);
        self.0.store(Some(shelved));
    }
}

/// Work that is ready for any round of a system.
#[derive(Default)]
pub(crate) struct Pool {
    shared: Mutex<PoolState>,
    /// `true` if work waits here. A hint for rounds that have work of their own.
    pub(crate) waiting: AtomicBool,
    pub(crate) parked: Lot,
}

/// Invariant: while work waits here, a round runs or is about to.
#[derive(Default)]
pub(crate) struct PoolState {
    pub(crate) ready: Queue,
    /// `true` if a round was spawned that has not begun.
    pub(crate) coming: bool,
    /// The number of rounds that have begun, without those whose method may take long.
    pub(crate) rounds: usize,
    /// See [`Pool::is_contended`].
    contended_until: Option<Instant>,
    shelves: Vec<Weak<Shelf>>,
}

impl PoolState {
    /// Takes the work from the shelves of all threads.
    pub(crate) fn clear_shelves(&mut self) {
        for shelf in self.shelves.iter().filter_map(Weak::upgrade) {
            if let Some(mut shelved) = shelf.0.take() {
                join(&mut self.ready, &mut shelved.0);
            }
        }
    }
}

impl Pool {
    /// Returns the shelf of this thread.
    pub(crate) fn shelf(self: &Arc<Self>) -> Arc<Shelf> {
        SHELVES.with_borrow_mut(|shelves| {
            if let Some((_, shelf)) = shelves.iter().find(|(pool, _)| pool.as_ptr() == Arc::as_ptr(self)) {
                return shelf.clone();
            }
            let shelf = Arc::<Shelf>::default();
            shelves.retain(|(pool, _)| pool.strong_count() > 0);
            shelves.push((Arc::downgrade(self), shelf.clone()));
            let mut shared = self.lock();
            shared.shelves.retain(|shelf| shelf.strong_count() > 0);
            shared.shelves.push(Arc::downgrade(&shelf));
            shelf
        })
    }

    /// Takes all work that waits here. Returns `None` if there is none: the caller's round has then ended.
    pub(crate) fn take(&self) -> Option<Queue> {
        let mut shared = self.lock();
        if shared.ready.is_empty() {
            shared.rounds -= 1;
            return None;
        }
        self.waiting.store(false, Relaxed);
        Some(mem::take(&mut shared.ready))
    }

    /// Gives a round's queue to another round. Returns `true` if there is one: the caller's round has then ended.
    pub(crate) fn merge(&self, ready: &mut Queue) -> bool {
        let mut shared = self.lock();
        if shared.rounds < 2 {
            return false;
        }
        shared.rounds -= 1;
        join(&mut shared.ready, ready);
        self.waiting.store(true, Relaxed);
        true
    }

    /// Returns `true` if the work is faster on one thread, because most of it is calls of the same actors. A round that
    /// `has_waited` for such actors during much of its time makes it so for a while.
    pub(crate) fn is_contended(&self, has_waited: bool, now: Instant) -> bool {
        let mut shared = self.lock();
        if has_waited {
            shared.contended_until = Some(now + CONTENDED_TIME);
        }
        shared.contended_until.is_some_and(|until| now < until)
    }

    #[inline]
    pub(crate) fn lock(&self) -> MutexGuard<'_, PoolState> {
        lock(&self.shared)
    }
}

/// Merges two queues. The shorter one is moved behind the longer one, because ready actors have no order among them.
pub(crate) fn join(queue: &mut Queue, more: &mut Queue) {
    if queue.len() < more.len() {
        mem::swap(queue, more);
    }
    queue.append(more);
}

/// A pool is not a setting: systems with different pools may have equal settings.
impl PartialEq for Pool {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Pool {}

impl std::fmt::Debug for Pool {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Pool")
    }
}

#[cfg(all(test, not(loom)))]
mod tests {
    use super::*;

    #[test]
    fn work_stays_on_one_thread_for_a_while_after_a_round_has_waited() {
        let (pool, now) = (Pool::default(), Instant::now());
        assert!(!pool.is_contended(false, now));
        assert!(pool.is_contended(true, now));
        assert!(pool.is_contended(false, now + CONTENDED_TIME / 2));
        assert!(!pool.is_contended(false, now + CONTENDED_TIME));
    }
}
