//! The work of a system that is ready, and waits for a thread.

use std::{
    collections::VecDeque,
    mem,
    ops::RangeInclusive,
    sync::{
        Arc, Mutex, MutexGuard, OnceLock,
        atomic::{
            AtomicBool,
            Ordering::{Acquire, Relaxed},
            fence,
        },
    },
};

use actor_wire::{
    lock,
    runtime::{Handle, Id, workers},
};
use tokio::sync::{SetOnce, watch};

use super::{delegations::Delegations, shelf::Shelf, tick::Ticker, turns::UNKNOWN_NANOS};
use crate::catch_panic;

/// The queues whose memory is kept. A shorter one is not worth the lock, and a longer one has shared its cost among many actors.
const REUSED_CAPACITIES: RangeInclusive<usize> = 16..=128;

/// Work that waits for its turn, such as a ready actor.
pub(crate) trait Ready: Send {
    /// Runs the work. Returns about how many nanoseconds that took.
    fn run(self: Box<Self>) -> u32;

    /// Gives the work up, because there is no runtime to run it.
    fn abandon(self: Box<Self>);
}

/// A function that runs once, even if there is no runtime.
pub(crate) struct RunOnce<F>(pub(crate) F);

impl<F: FnOnce() + Send> Ready for RunOnce<F> {
    fn run(self: Box<Self>) -> u32 {
        let _ = catch_panic(self.0);
        UNKNOWN_NANOS
    }

    fn abandon(self: Box<Self>) {
        self.run();
    }
}

/// Ready work, the oldest first. `join` does not keep that order between its two queues.
pub(crate) type Queue = VecDeque<Box<dyn Ready>>;

/// What the watchdog finds when it looks at the threads that run a system's actors.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct RoundsLook {
    /// `true` if a thread runs actors.
    pub is_busy: bool,
    /// `true` if a thread has not come back from them since the last look.
    pub has_stalled: bool,
}

/// Work that is ready for any round of a system.
#[derive(Default)]
pub(crate) struct ReadyPool {
    shared: Mutex<RunQueue>,
    /// `true` if work waits here. A hint for rounds that have work of their own.
    pub(crate) waiting: AtomicBool,
    pub(crate) ticker: Ticker,
    /// The replies that methods have delegated, for which a shutdown waits.
    pub(crate) delegated: Delegations,
    /// Each running stop hook that has more time than `hook_time_max` holds a receiver, so that a shutdown waits for it.
    pub(crate) long_hooks: OnceLock<watch::Sender<()>>,
    /// The runtime of the system's tasks, once one of them has run actors.
    pub(crate) runtime: OnceLock<PoolRuntime>,
    /// `true` once the system has begun to shut down.
    pub(crate) is_leaving: AtomicBool,
    /// `true` once the system waits for its actors, in order to shut down.
    pub(crate) is_draining: AtomicBool,
    /// `true` if accepted work was left when the drain time was over.
    pub(crate) has_missed_drain: AtomicBool,
    /// Set once the system has warned of a timeout that is too long.
    pub(crate) has_shortened: AtomicBool,
}

/// What is known of the runtime on which a system's actors run.
pub(crate) struct PoolRuntime {
    /// `None` if the system runs its tasks outside of tokio.
    pub(crate) id: Option<Id>,
    /// `true` if it has more than one worker.
    pub(crate) has_workers: bool,
}

impl PoolRuntime {
    pub(super) fn current() -> Self {
        Self { id: current_runtime(), has_workers: workers() > 1 }
    }
}

pub(super) fn current_runtime() -> Option<Id> {
    Handle::try_current().ok().map(|runtime| runtime.id())
}

/// Invariant: while work waits here, a round runs or is about to.
#[derive(Default)]
pub(crate) struct RunQueue {
    pub(crate) ready: Queue,
    /// `true` if a round was spawned that has not begun.
    pub(crate) coming: bool,
    /// The number of rounds that have begun.
    pub(crate) rounds: usize,
    shelves: Vec<ListedShelf>,
    /// Set while tasks wait until the pool is idle.
    idle: Option<Arc<SetOnce<()>>>,
}

/// A *shelf* holds the queue of a thread that runs actors, so that others can take it if a method blocks that thread.
struct ListedShelf {
    shelf: Arc<Shelf>,
    /// How many looks of the watchdog have found the shelf with its present user.
    looks: u8,
}

impl ListedShelf {
    /// Returns `true` if a thread has the shelf. The other reference is that of this list.
    fn is_used(&self) -> bool {
        Arc::strong_count(&self.shelf) > 1
    }

    /// Unless a method blocks, a thread keeps a shelf for less than a millisecond.
    fn has_stalled(&self) -> bool {
        self.looks > 1 && self.is_used()
    }
}

impl RunQueue {
    fn is_idle(&self) -> bool {
        self.rounds == 0 && self.ready.is_empty()
    }

    /// Takes the work from the shelves of threads that have stalled.
    pub(crate) fn clear_shelves(&mut self) {
        for listed in self.shelves.iter().filter(|listed| listed.has_stalled()) {
            if let Some(mut shelved) = listed.shelf.take() {
                join(&mut self.ready, &mut shelved.0);
            }
        }
    }
}

impl ReadyPool {
    /// Returns a shelf that no other thread uses.
    pub(crate) fn shelf(&self) -> Arc<Shelf> {
        let shelves = &mut self.lock().shelves;
        if let Some(free) = shelves.iter_mut().find(|listed| !listed.is_used()) {
            // The last user's stores to the shelf come before its release of the `Arc`.
            fence(Acquire);
            free.looks = 0;
            return free.shelf.clone();
        }
        let shelf = Arc::<Shelf>::default();
        shelves.push(ListedShelf { shelf: shelf.clone(), looks: 0 });
        shelf
    }

    /// Counts one look of the watchdog at each shelf that is in use, and reports whether a thread has stalled.
    pub(crate) fn look(&self) -> RoundsLook {
        let mut look = RoundsLook::default();
        for listed in self.lock().shelves.iter_mut().filter(|listed| listed.is_used()) {
            listed.looks = listed.looks.saturating_add(1);
            look.is_busy = true;
            if listed.has_stalled() {
                look.has_stalled = true;
            }
        }
        look
    }

    /// Returns `true` if no round runs, and no work waits for one.
    pub(crate) fn is_idle(&self) -> bool {
        self.lock().is_idle()
    }

    /// Waits until the pool has been idle.
    pub(crate) async fn idle(&self) {
        let idle = {
            let mut shared = self.lock();
            if shared.is_idle() {
                return;
            }
            shared.idle.get_or_insert_default().clone()
        };
        idle.wait().await;
    }

    /// Takes all work that waits here. Returns `None` if there is none: the caller's round has then ended.
    pub(crate) fn take(&self) -> Option<Queue> {
        let mut shared = self.lock();
        if shared.ready.is_empty() {
            shared.rounds -= 1;
            report_if_idle(shared);
            return None;
        }
        self.waiting.store(false, Relaxed);
        Some(mem::take(&mut shared.ready))
    }

    /// Keeps the memory of a round's empty queue, so that the next round need not grow it again.
    #[inline]
    pub(crate) fn reuse(&self, queue: &mut Queue) {
        if queue.is_empty() && REUSED_CAPACITIES.contains(&queue.capacity()) {
            let mut shared = self.lock();
            if shared.ready.is_empty() {
                mem::swap(&mut shared.ready, queue);
            }
        }
    }

    #[inline]
    pub(crate) fn lock(&self) -> MutexGuard<'_, RunQueue> {
        lock(&self.shared)
    }
}

/// Releases the lock, and wakes the tasks that wait until the pool is idle, if it is.
#[inline]
pub(super) fn report_if_idle(mut shared: MutexGuard<'_, RunQueue>) {
    if shared.is_idle()
        && let Some(idle) = shared.idle.take()
    {
        drop(shared);
        let _ = idle.set(());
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
impl PartialEq for ReadyPool {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for ReadyPool {}

impl std::fmt::Debug for ReadyPool {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Pool")
    }
}
