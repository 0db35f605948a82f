//! The tasks that own a node's listeners.

use std::{
    future::poll_fn,
    mem,
    sync::{Arc, Mutex, Weak},
    task::{Context, Poll, Waker},
};

use actor_core::BoxFuture;
use actor_wire::{
    lock,
    runtime::{AbortHandle, try_id},
};

use crate::{node::PeerLink, runtime::Runtimes};

/// The future that owns a listener. It is shared, so that `stop` can drop it at once. Aborting its task would free the
/// address only some time later.
type Accepting = Mutex<Option<BoxFuture<'static, ()>>>;

#[derive(Default)]
pub(crate) struct Listening {
    tasks: Mutex<Vec<(AbortHandle, Weak<Accepting>)>>,
    /// These free the addresses that connections keep in use.
    releases: Mutex<Vec<Box<dyn FnOnce() + Send>>>,
}

impl Listening {
    /// Runs the future that owns a listener on a task of its own.
    pub(super) fn start(&self, runtimes: &Runtimes, accepting: BoxFuture<'static, ()>) {
        let accepting = Arc::new(Mutex::new(Some(accepting)));
        let weak = Arc::downgrade(&accepting);
        let task = runtimes.serve(Box::pin(poll_fn(move |cx| {
            lock(&accepting).as_mut().map_or(Poll::Ready(()), |accepting| accepting.as_mut().poll(cx))
        })));
        lock(&self.tasks).push((task.abort_handle(), weak));
    }

    /// Keeps a listener's `address_release` for `free_addresses`. Dropping such a listener does not free its address.
    pub(super) fn add_release(&self, release: Box<dyn FnOnce() + Send>) {
        lock(&self.releases).push(release);
    }

    /// Drops the listeners, so that another node can listen on their addresses at once.
    pub(crate) fn stop(&self, runtimes: &Runtimes) {
        let tasks = mem::take(&mut *lock(&self.tasks));
        for (task, accepting) in tasks {
            // The hook for refused connections may close the node on that task, which then holds the lock.
            let is_this_task = try_id() == Some(task.id());
            let accepting = if is_this_task { None } else { accepting.upgrade() };
            let accepting = accepting.and_then(|accepting| lock(&accepting).take());
            task.abort();
            if let Some(accepting) = accepting {
                runtimes.drop_on_io(accepting);
            }
        }
    }

    /// Frees the addresses that connections keep in use, and so ends these. `links` have just said goodbye.
    pub(crate) fn free_addresses(&self, links: &[Arc<PeerLink>]) {
        // Kept locked, so that no other caller returns before the addresses are free.
        let mut releases = lock(&self.releases);
        if releases.is_empty() {
            return;
        }
        for link in links {
            // A task that was sending at that moment may have missed the goodbye.
            link.session.poll_flush(&mut Context::from_waker(Waker::noop()));
            link.session.writer.notify_one();
        }
        for release in releases.drain(..) {
            release();
        }
    }
}
