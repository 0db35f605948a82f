//! Suspends the tasks of a node.

use std::{
    future::poll_fn,
    sync::{Arc, Mutex},
    task::{Poll, Waker},
};

use actor_core::BoxFuture;
use actor_wire::lock;

/// While the node is frozen, this has the wakers of the tasks that are due, in the order in which they became due.
#[derive(Clone, Default)]
pub(super) struct Freezer(Arc<Mutex<Option<Vec<Waker>>>>);

impl Freezer {
    /// Returns a task that polls `task` only while the node is not frozen.
    pub(super) fn wrap(&self, mut task: BoxFuture<'static, ()>) -> BoxFuture<'static, ()> {
        let frozen = self.0.clone();
        Box::pin(poll_fn(move |cx| {
            if let Some(due) = &mut *lock(&frozen) {
                due.push(cx.waker().clone());
                return Poll::Pending;
            }
            task.as_mut().poll(cx)
        }))
    }

    pub(super) fn freeze(&self) {
        lock(&self.0).get_or_insert_default();
    }

    /// Lets the tasks run again. Returns the wakers of those that are due.
    pub(super) fn thaw(&self) -> Vec<Waker> {
        lock(&self.0).take().unwrap_or_default()
    }
}
