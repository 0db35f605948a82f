//! Requests that wait before they are given to their links, and keep their order.

use std::{
    collections::BTreeMap,
    mem,
    sync::{
        Mutex,
        atomic::{AtomicBool, Ordering},
    },
};

use actor_core::{BoxFuture, Header, Outcome, SystemError};
use actor_wire::{lock, now_or_never};
use tokio::sync::oneshot;

use crate::{node::Inner, runtime::before};

/// Keeps requests from `hold` until `release`.
#[derive(Default)]
pub(crate) struct HeldBack {
    /// Changed under the lock of `waiting`.
    is_holding: AtomicBool,
    waiting: Mutex<WaitingRequests>,
}

#[derive(Default)]
struct WaitingRequests {
    /// The functions that send the requests, in the order of the requests.
    by_number: BTreeMap<u64, Box<dyn FnOnce() + Send>>,
    last_number: u64,
}

impl HeldBack {
    /// Returns `true` while requests have to go through [`in_turn`](Self::in_turn).
    #[inline]
    pub(crate) fn is_holding(&self) -> bool {
        self.is_holding.load(Ordering::Relaxed)
    }

    /// Begins to hold requests back. Returns `false` if it does so already.
    pub(crate) fn hold(&self) -> bool {
        let _waiting = lock(&self.waiting);
        !self.is_holding.swap(true, Ordering::Relaxed)
    }

    /// Has `request` polled for the first time after the earlier ones, once they are released.
    pub(crate) async fn in_turn<T: Send + 'static>(
        &self,
        inner: &Inner,
        call: &Header,
        mut request: BoxFuture<'static, Result<T, SystemError>>,
    ) -> Result<T, SystemError> {
        let (sender, mut sent) = oneshot::channel();
        let send: Box<dyn FnOnce() + Send> = Box::new(move || {
            if !sender.is_closed() {
                // The first poll sends the request, so it happens here, in order. The caller then gets the future back.
                if let Some(result) = now_or_never(request.as_mut()) {
                    request = Box::pin(std::future::ready(result));
                }
                drop(sender.send(request));
            }
        });
        let number = {
            let mut waiting = lock(&self.waiting);
            if waiting.by_number.len() >= inner.limits.calls_waiting_max {
                return Err(SystemError::Overloaded {
                    what: "too many calls wait until the runtime runs again (see `Limits::calls_waiting_max`)".into(),
                });
            }
            waiting.last_number += 1;
            let number = waiting.last_number;
            if self.is_holding() {
                waiting.by_number.insert(number, send);
            } else {
                drop(waiting);
                send();
            }
            number
        };
        let request = match before(inner.runtimes.sleep_until(call.end()), &mut sent).await {
            Some(request) => request,
            None => {
                let unsent = lock(&self.waiting).by_number.remove(&number);
                if unsent.is_some() {
                    return Err(inner.unless_runtime_has_ended(call.deadline_passed(Outcome::NotExecuted)));
                }
                // `release` has just taken the request, and is about to hand it back.
                sent.await
            }
        };
        request.map_err(|_| SystemError::ShuttingDown)?.await
    }

    /// Sends the waiting requests, and lets later ones pass.
    pub(crate) fn release(&self) {
        // New requests keep queueing while these are sent, so that none overtakes an earlier one.
        loop {
            let mut waiting = lock(&self.waiting);
            let requests = mem::take(&mut waiting.by_number);
            if requests.is_empty() {
                self.is_holding.store(false, Ordering::Relaxed);
                return;
            }
            drop(waiting);
            for send in requests.into_values() {
                send();
            }
        }
    }
}
