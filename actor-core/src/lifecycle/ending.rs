//! The end of an actor, and the tasks that wait for it.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    task::{Context as TaskContext, Poll, Waker},
};

use actor_wire::lock;

use crate::Terminated;

/// Records how an actor has ended, once it has.
#[derive(Debug, Default)]
pub(crate) struct Ending {
    state: Mutex<EndingState>,
}

#[derive(Debug, Default)]
struct EndingState {
    how: Option<Terminated>,
    waiting: BTreeMap<u64, Waker>,
    next_waiter: u64,
}

impl Ending {
    /// Records the end and wakes the waiting tasks. Only the first call counts.
    pub(crate) fn set(&self, how: Terminated) {
        let waiting = {
            let mut state = lock(&self.state);
            if state.how.is_some() {
                return;
            }
            state.how = Some(how);
            std::mem::take(&mut state.waiting)
        };
        for (_, waker) in waiting {
            waker.wake();
        }
    }
}

/// A value that contains the record of an actor's end.
pub(crate) trait HasEnding: Send + Sync {
    fn ending(&self) -> &Ending;
}

/// Waits for the end of an actor, without keeping it alive.
pub(crate) struct Ended {
    of: Arc<dyn HasEnding>,
    waiter: Option<u64>,
}

impl Ended {
    pub(crate) fn new(of: Arc<dyn HasEnding>) -> Self {
        Self { of, waiter: None }
    }

    pub(crate) fn poll(&mut self, cx: &mut TaskContext<'_>) -> Poll<Terminated> {
        let mut state = lock(&self.of.ending().state);
        if let Some(how) = &state.how {
            return Poll::Ready(how.clone());
        }
        if let Some(waiter) = self.waiter
            && let Some(waker) = state.waiting.get_mut(&waiter)
        {
            waker.clone_from(cx.waker());
            return Poll::Pending;
        }
        let waiter = state.next_waiter;
        state.next_waiter += 1;
        state.waiting.insert(waiter, cx.waker().clone());
        self.waiter = Some(waiter);
        Poll::Pending
    }
}

impl Drop for Ended {
    fn drop(&mut self) {
        if let Some(waiter) = self.waiter {
            lock(&self.of.ending().state).waiting.remove(&waiter);
        }
    }
}
