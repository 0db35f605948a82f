//! The tasks that own a node's listeners.

use std::{
    future::poll_fn,
    mem,
    sync::{Arc, Mutex, Weak},
    task::Poll,
};

use actor_core::BoxFuture;
use actor_wire::{
    lock,
    runtime::{AbortHandle, try_id},
};

use crate::node::runtimes::Runtimes;

/// The future that owns a listener. Aborting its task would free the address only some time later.
type Accepting = Mutex<Option<BoxFuture<'static, ()>>>;

#[derive(Default)]
pub(crate) struct Listening(Mutex<Vec<(AbortHandle, Weak<Accepting>)>>);

impl Listening {
    pub(super) fn start(&self, runtimes: &Runtimes, accepting: BoxFuture<'static, ()>) {
        let accepting = Arc::new(Mutex::new(Some(accepting)));
        let weak = Arc::downgrade(&accepting);
        let task = runtimes.serve(Box::pin(poll_fn(move |cx| {
            lock(&accepting).as_mut().map_or(Poll::Ready(()), |accepting| accepting.as_mut().poll(cx))
        })));
        lock(&self.0).push((task.abort_handle(), weak));
    }

    /// Drops the listeners, so that another node can listen on their addresses at once.
    pub(crate) fn stop(&self, runtimes: &Runtimes) {
        let tasks = mem::take(&mut *lock(&self.0));
        for (task, accepting) in tasks {
            // The hook for refused connections may close the node on that task, which then holds the lock.
            let accepting = accepting.upgrade().filter(|_| try_id() != Some(task.id()));
            let accepting = accepting.and_then(|accepting| lock(&accepting).take());
            task.abort();
            if let Some(accepting) = accepting {
                runtimes.drop_on_io(accepting);
            }
        }
    }
}
