//! A queue of the futures that have woken their task, so that it does not poll all of them at each wake.

use std::{
    collections::VecDeque,
    sync::Arc,
    task::{Wake, Waker},
};

use actor_wire::wake;

use crate::sync::{AtomicBool, Mutex, Ordering, lock};

/// The keys of the futures that one task has to poll.
#[derive(Debug, Default)]
pub struct WokenQueue(Mutex<WokenKeys>);

#[derive(Debug, Default)]
struct WokenKeys {
    /// In the order of their wakes, each once.
    keys: VecDeque<u64>,
    /// Woken when a future is. Taken at the first wake, since one is enough.
    task: Option<Waker>,
}

/// The waker of one future, which puts its key into the queue.
#[derive(Debug)]
pub struct KeyWaker {
    key: u64,
    is_queued: AtomicBool,
    queue: Arc<WokenQueue>,
}

impl WokenQueue {
    /// Creates the waker of the future with this key.
    pub fn waker(self: &Arc<Self>, key: u64) -> Arc<KeyWaker> {
        Arc::new(KeyWaker { key, is_queued: AtomicBool::new(false), queue: self.clone() })
    }

    /// Returns the key of the next future to poll.
    pub fn pop(&self) -> Option<u64> {
        lock(&self.0).keys.pop_front()
    }

    /// Takes the waker of the task, for a caller that wakes it itself.
    pub(crate) fn take_task(&self) -> Option<Waker> {
        lock(&self.0).task.take()
    }

    /// Sets the task that the next wake of a future wakes, or clears it. Returns how many keys are queued already.
    pub fn listen(&self, task: Option<&Waker>) -> usize {
        // Dropped after the lock.
        let _replaced;
        let mut woken = lock(&self.0);
        if !woken.task.as_ref().zip(task).is_some_and(|(known, task)| known.will_wake(task)) {
            _replaced = std::mem::replace(&mut woken.task, task.cloned());
        }
        woken.keys.len()
    }
}

impl KeyWaker {
    /// Returns the waker for the next poll. Wakes count again from now on.
    pub fn for_poll(self: &Arc<Self>) -> Waker {
        // A wake that has found the flag set queues nothing, so this poll has to see what came before it. A store would
        // not synchronize with that wake.
        self.is_queued.swap(false, Ordering::AcqRel);
        Waker::from(self.clone())
    }
}

impl Wake for KeyWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if self.is_queued.swap(true, Ordering::AcqRel) {
            return;
        }
        let task = {
            let mut woken = lock(&self.queue.0);
            woken.keys.push_back(self.key);
            woken.task.take()
        };
        wake(task);
    }
}
