//! The work of a system that is ready, and waits for a thread.

use std::{
    collections::VecDeque,
    mem,
    sync::{
        Mutex, MutexGuard,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
};

use crate::lock::lock;

/// Work that waits for its turn, such as a ready actor.
pub(crate) trait Ready: Send {
    /// Runs the work. Returns about how many nanoseconds that took.
    fn run(self: Box<Self>) -> u32;

    /// Gives the work up, because there is no runtime to run it.
    fn abandon(self: Box<Self>);
}

/// Ready work, the oldest first.
pub(crate) type Queue = VecDeque<Box<dyn Ready>>;

/// Work that is ready for any round of a system.
#[derive(Default)]
pub(crate) struct Pool {
    shared: Mutex<PoolState>,
    /// `true` if work waits here. A hint for rounds that have work of their own.
    pub(crate) waiting: AtomicBool,
}

/// Invariant: while work waits here, a round runs or is about to.
#[derive(Default)]
pub(crate) struct PoolState {
    pub(crate) ready: Queue,
    /// `true` if a round was spawned that has not begun.
    pub(crate) coming: bool,
    /// The number of rounds that have begun, without those whose method may take long.
    pub(crate) rounds: usize,
}

impl Pool {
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
