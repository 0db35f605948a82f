//! A queue of the children that have woken their supervisor, so that it does not poll all of them at each wake.

use std::{
    collections::VecDeque,
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicBool, Ordering},
    },
    task::{Wake, Waker},
};

/// The children of one supervisor, or the members of one actor group, that have to be polled.
#[derive(Default)]
pub(crate) struct ReadyQueue(Mutex<Woken>);

#[derive(Default)]
struct Woken {
    /// The children that have been woken, in that order, each at most once.
    keys: VecDeque<u64>,
    task: Option<Waker>,
}

/// The waker of one child, which puts the child into the queue.
pub(crate) struct ChildWaker {
    key: u64,
    is_queued: AtomicBool,
    ready_queue: Arc<ReadyQueue>,
}

impl ReadyQueue {
    /// Creates the waker of the child with that key. The child is queued at once, so that it is polled for the first
    /// time.
    pub(crate) fn waker(self: &Arc<Self>, key: u64) -> Arc<ChildWaker> {
        let waker = Arc::new(ChildWaker { key, is_queued: AtomicBool::new(false), ready_queue: self.clone() });
        waker.wake_by_ref();
        waker
    }

    /// Returns the next child to poll. If there is none, wakes `task` when there is one.
    pub(crate) fn next(&self, task: &Waker) -> Option<u64> {
        let mut woken = self.lock();
        let key = woken.keys.pop_front();
        if key.is_none() {
            woken.task = Some(task.clone());
        }
        key
    }

    fn lock(&self) -> MutexGuard<'_, Woken> {
        self.0.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
    }
}

impl ChildWaker {
    /// Returns the waker for the next poll of the child, and lets the child be queued again.
    pub(crate) fn waker(self: &Arc<Self>) -> Waker {
        self.is_queued.store(false, Ordering::SeqCst);
        Waker::from(self.clone())
    }
}

impl Wake for ChildWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if self.is_queued.swap(true, Ordering::SeqCst) {
            return;
        }
        let task = {
            let mut woken = self.ready_queue.lock();
            woken.keys.push_back(self.key);
            woken.task.take()
        };
        if let Some(task) = task {
            task.wake();
        }
    }
}
