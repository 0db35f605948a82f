//! The replies that the methods of a system have delegated, and that are still pending.

use std::{
    mem,
    sync::{Arc, Mutex},
    task::{Poll, Waker},
};

use actor_wire::lock;

use super::cohort::Cohort;

#[derive(Default)]
pub(crate) struct Delegations {
    pub(crate) cohort: Cohort,
    /// Each pending reply has a clone of this, whatever its cohort.
    pending: Arc<()>,
    waiting: Mutex<Vec<Waker>>,
}

impl Delegations {
    /// Adds a reply, which is pending until the result is dropped.
    pub(crate) fn add(&self) -> impl Send + use<> {
        let counted = (self.cohort.join(), self.pending.clone());
        let waiting = mem::take(&mut *lock(&self.waiting));
        for waker in waiting {
            waker.wake();
        }
        counted
    }

    /// Waits until a reply is pending. During a shutdown, inputs go on only then, because the reply may need their
    /// items.
    pub(crate) fn poll_any(&self, waker: &Waker) -> Poll<()> {
        let mut waiting = lock(&self.waiting);
        if Arc::strong_count(&self.pending) > 1 {
            return Poll::Ready(());
        }
        waiting.push(waker.clone());
        Poll::Pending
    }
}
