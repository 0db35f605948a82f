//! The task that looks for the actor of a forwarder, and sends the requests that wait for it.

use std::{mem, pin::pin, sync::Arc};

use actor_core::{Pauses, SystemError};
use actor_wire::{
    now,
    runtime::{sleep, timeout_at},
};

use super::{Destination, Locator, RequestKind, queue::Stage};
use crate::{actors::freshness::RENEWAL_TIME, connect::backoff, node::Inner, runtime::before, waiting::wait_for};

/// The one task of a forwarder. If it is dropped before its end, the waiting requests fail.
pub(super) struct Search {
    inner: Arc<Inner>,
    locator: Arc<dyn Locator>,
    is_over: bool,
}

impl Search {
    /// Starts the task, or wakes it. The caller must not hold the lock of an entry.
    pub(super) fn start(inner: &Arc<Inner>, locator: &Arc<dyn Locator>) {
        let mut queue = locator.forwarder().queue();
        if mem::replace(&mut queue.is_searching, true) {
            drop(queue);
            return locator.forwarder().changed.notify_waiters();
        }
        drop(queue);
        let search = Self { inner: inner.clone(), locator: locator.clone(), is_over: false };
        inner.clone().run_until_closed(|_| search.run());
    }

    /// Locates the actor and sends the waiting requests, for as long as there is work.
    async fn run(mut self) {
        while self.has_work().await {
            match self.locate().await {
                Ok(Some(found)) => self.send_waiting(found).await,
                Ok(None) => {}
                Err(error) => self.fail_waiting(&error),
            }
        }
        if let Some(rest) = self.locator.after_search(&self.inner) {
            rest.await;
        }
    }

    /// Looks for the actor once. While it is lost, each attempt after the second miss begins with a pause.
    async fn locate(&self) -> Result<Option<Destination>, SystemError> {
        let pause = {
            let queue = &mut *self.locator.forwarder().queue();
            if queue.misses <= 1 {
                queue.pauses = None;
            } else if queue.pauses.is_none() {
                queue.pauses = Some(backoff::of_search(&self.inner.limits));
            }
            if queue.is_lost { queue.pauses.as_mut().map(Pauses::take) } else { None }
        };
        if let Some(pause) = pause {
            sleep(pause).await;
        }
        self.locator.locate(&self.inner).await
    }

    /// Returns `true` when the actor has to be located: requests wait, or messages are still in flight or unconfirmed
    /// after `RENEWAL_TIME`. Returns `false`, and ends the search, if there are none of these.
    async fn has_work(&mut self) -> bool {
        let forwarder = self.locator.forwarder();
        let confirms_at = now() + RENEWAL_TIME;
        // Poll the oldest message here, because its caller may have stopped doing so.
        let oldest = forwarder.queue().first_message_in_flight().cloned();
        if let Some(entry) = oldest {
            entry.change(|state| entry.check(forwarder, state));
        }
        loop {
            let changed = forwarder.changed.notified();
            {
                let mut queue = forwarder.queue();
                if mem::take(&mut queue.is_outdated) || queue.has_waiting() {
                    return true;
                } else if queue.unconfirmed.is_none() && !queue.has_messages_in_flight() {
                    // Reset the pauses, so that a later request does not inherit the long ones of this search.
                    if queue.is_lost {
                        queue.pauses = None;
                    }
                    queue.is_searching = false;
                    self.is_over = true;
                    return false;
                }
            }
            if timeout_at(confirms_at.into(), changed).await.is_err() {
                return true;
            }
        }
    }

    /// Sends the waiting requests to the actor that was just found. Stops if one of them is refused, or if it is time to
    /// ask again.
    async fn send_waiting(&self, to: Destination) {
        let forwarder = self.locator.forwarder();
        let end = now() + RENEWAL_TIME;
        let (former, leaves_messages) = {
            let mut queue = forwarder.queue();
            if !queue.is_confirmed_for(to.actor) {
                return;
            }
            queue.is_sending = true;
            // The error for requests that expire below. That wait is long only if the former node is shutting down.
            queue.cause = if queue.is_lost { Some(SystemError::ShuttingDown) } else { None };
            let has_moved = queue.actor.is_some_and(|former| former.node() != to.actor.node());
            let leaves_messages = has_moved && queue.latest_message.take().is_some() && !forwarder.confirms_messages;
            (queue.actor.filter(|former| *former != to.actor || queue.is_lost), leaves_messages)
        };
        // Later requests must not overtake those that the former actor is about to refuse, or has still to run.
        if let Some(former) = former
            && (self.collect_refusals() || leaves_messages)
        {
            let is_settled = || !leaves_messages && forwarder.queue().in_flight.is_empty();
            let settled = wait_for(&forwarder.changed, || is_settled().then_some(()));
            before(pin!(settled), self.locator.await_former(&self.inner, former)).await;
            self.collect_refusals();
        }
        let mut queue = forwarder.queue();
        queue.actor = Some(to.actor);
        queue.is_lost = false;
        queue.cause = None;
        queue.reached_at = Some(now());
        // A call can be repeated if the answer is outdated. Other requests need one that is recent, and that covers them.
        let may_go = |kind| {
            kind == RequestKind::Call
                || (now() < end && (to.actor == forwarder.id || self.locator.known(&self.inner, kind).is_some()))
        };
        while !queue.is_lost
            && queue.is_confirmed_for(to.actor)
            && let Some(entry) = queue.waiting.values().next().filter(|entry| may_go(entry.request.kind)).cloned()
        {
            drop(queue);
            entry.change(|state| match state.stage {
                Stage::Waiting if entry.is_overdue() => entry.expire(&self.inner, forwarder, state),
                Stage::Waiting => {
                    let mut queue = forwarder.queue();
                    queue.remove(forwarder, &entry);
                    queue.depart(&entry);
                    drop(queue);
                    entry.send(forwarder, to.clone(), state);
                }
                // Its caller has just given up.
                _ => {}
            });
            drop(entry);
            queue = forwarder.queue();
        }
        queue.is_sending = false;
    }

    /// Moves refused requests back among the waiting ones. Returns `true` if other requests are still in flight.
    fn collect_refusals(&self) -> bool {
        let forwarder = self.locator.forwarder();
        let in_flight: Vec<_> = forwarder.queue().in_flight.values().cloned().collect();
        for entry in in_flight {
            entry.change(|state| entry.check(forwarder, state));
        }
        !forwarder.queue().in_flight.is_empty()
    }

    /// Fails the requests that wait now.
    fn fail_waiting(&self, error: &SystemError) {
        let forwarder = self.locator.forwarder();
        let waiting: Vec<_> = forwarder.queue().waiting.values().cloned().collect();
        for entry in waiting {
            entry.change(|state| {
                if matches!(state.stage, Stage::Waiting) {
                    entry.end(forwarder, state, Some(error.clone()));
                }
            });
        }
    }
}

impl Drop for Search {
    fn drop(&mut self) {
        if !self.is_over {
            let mut queue = self.locator.forwarder().queue();
            queue.is_searching = false;
            queue.is_sending = false;
            drop(queue);
            self.fail_waiting(&self.inner.unless_runtime_has_ended(SystemError::ShuttingDown));
        }
    }
}
