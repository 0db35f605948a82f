//! The caller's end of a request in the queue of a forwarder.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, Waker},
};

use actor_core::{BoxFuture, SystemError};
use actor_wire::{after, lock};

use super::{
    Locator,
    queue::{Entry, Queued, Stage},
    refuse,
    search::Search,
};
use crate::{
    client::send::{Reply, Sending},
    node::{Inner, NodeStage},
};

/// Waits for the result of a request's last attempt. If dropped early, withdraws or cancels the request.
pub(crate) struct Forwarded {
    /// `None` once the caller has the result.
    entry: Option<Arc<Entry>>,
    /// Set while the request waits for its actor.
    expiry: Option<BoxFuture<'static, ()>>,
    has_waker: bool,
    locator: Arc<dyn Locator>,
    inner: Arc<Inner>,
}

impl Forwarded {
    /// Sends a request after the earlier ones. Repeats that until its deadline, as long as it is known not to have run.
    #[inline(always)]
    pub(super) fn begin(inner: &Arc<Inner>, locator: Arc<dyn Locator>, request: Queued, waker: &Waker) -> Sending {
        let forwarder = locator.forwarder();
        if inner.stage() == NodeStage::Closed {
            return refuse(inner, forwarder, &request, SystemError::ShuttingDown);
        }
        let waker = waker.clone();
        let mut queue = forwarder.queue();
        let destination = match queue.admit(inner, &*locator, &request) {
            Ok(destination) => destination,
            Err(error) => {
                drop(queue);
                return refuse(inner, forwarder, &request, error);
            }
        };
        let entry = Entry::new(queue.next_number(), request, waker);
        let mut has_waker = false;
        if let Some(to) = destination {
            // The order of the locks does not matter here, because no other thread knows the entry yet.
            let mut state = lock(&entry.state);
            queue.depart(&entry);
            let is_outdated = queue.is_outdated;
            drop(queue);
            let needs_search = entry.send(forwarder, to, &mut state) || is_outdated;
            has_waker = matches!(&state.stage, Stage::InFlight(_, sending) if sending.has_waker());
            drop(state);
            if needs_search {
                Search::start(inner, &locator);
            }
        } else {
            queue.wait(&entry);
            drop(queue);
        }
        Sending::Forwarded(Self { entry: Some(entry), expiry: None, has_waker, locator, inner: inner.clone() })
    }

    /// Returns `true` if the request went straight into a link, which wakes the caller.
    pub(crate) fn has_waker(&self) -> bool {
        self.has_waker
    }
}

impl Future for Forwarded {
    type Output = Result<Reply, SystemError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let Self { entry: Some(entry), expiry, locator, inner, .. } = &mut *self else {
            return Poll::Ready(Err(SystemError::Cancelled));
        };
        let forwarder = locator.forwarder();
        let deadline = entry.request.header.deadline;
        let mut may_extend = deadline.is_none();
        let result = loop {
            let mut state = lock(&entry.state);
            state.waker.clone_from(cx.waker());
            if let Some(result) = entry.poll_attempt(forwarder, &mut state) {
                break result;
            }
            match &mut state.stage {
                Stage::Ended(result) => break result.take().unwrap_or(Err(SystemError::Cancelled)),
                Stage::InFlight(..) => {
                    *expiry = None;
                    return Poll::Pending;
                }
                Stage::Waiting => {}
            }
            let timeout = entry.timeout(inner);
            let end = || inner.runtimes.sleep_until(deadline.unwrap_or_else(|| after(timeout)));
            if expiry.get_or_insert_with(end).as_mut().poll(cx).is_pending() {
                drop(state);
                Search::start(inner, locator);
                return Poll::Pending;
            }
            let extension = if may_extend { forwarder.queue().extension(inner, &**locator, timeout) } else { None };
            // Once in each poll, because the timers of a runtime that has ended complete at once.
            may_extend = false;
            match extension {
                Some(end) => *expiry = Some(inner.runtimes.sleep_until(end)),
                None => entry.expire(inner, forwarder, &mut state),
            }
        };
        forwarder.count(inner, &entry.request, result.as_ref());
        self.entry = None;
        Poll::Ready(result)
    }
}

impl Drop for Forwarded {
    fn drop(&mut self) {
        if let Some(entry) = &self.entry {
            entry.end(self.locator.forwarder(), &mut lock(&entry.state), None);
        }
    }
}
