//! Holds requests back while a node catches up with its connections, after its runtime has not run for a while.
//!
//! A peer may have closed its connection meanwhile. A call that is written to it would fail with an unknown outcome. Once
//! the reader has seen the end, the same call goes out on a new connection.

use std::{
    collections::BTreeMap,
    mem,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU32, Ordering},
    },
};

use actor_core::{BoxFuture, Header, Outcome, SystemError};
use actor_wire::{IN_PAGE, OnDrop, lock, now_or_never, runtime};
use tokio::sync::oneshot;

use crate::node::{Inner, runtimes::before};

/// How often the runtime polls its sockets before requests go on. Some transports pass data through several tasks.
const ROUNDS: u32 = 8;

/// Whether the node is catching up, and the requests that wait until it has.
#[derive(Default)]
pub(crate) struct CatchingUp {
    /// Changed under the lock of `waiting`.
    is_behind: AtomicBool,
    rounds_left: AtomicU32,
    waiting: Mutex<WaitingRequests>,
}

#[derive(Default)]
struct WaitingRequests {
    /// The functions that send the requests, in the order of the requests.
    by_number: BTreeMap<u64, Box<dyn FnOnce() + Send>>,
    last_number: u64,
}

impl Inner {
    /// Returns `true` while requests have to go through [`in_turn`](Self::in_turn).
    #[inline]
    pub(crate) fn is_behind(&self) -> bool {
        !IN_PAGE && self.connector.catching_up.is_behind.load(Ordering::Relaxed)
    }

    /// Holds requests back until the runtime has run again.
    pub(crate) fn fall_behind(self: &Arc<Self>) {
        let state = &self.connector.catching_up;
        state.rounds_left.store(ROUNDS, Ordering::Relaxed);
        let waiting = lock(&state.waiting);
        if state.is_behind.swap(true, Ordering::Relaxed) {
            return;
        }
        drop(waiting);
        let inner = self.clone();
        let held = self.clone();
        // The waiting requests are sent even if the task never runs.
        let release = OnDrop(move || held.connector.catching_up.release());
        self.runtimes.serve(Box::pin(async move {
            while inner.connector.catching_up.rounds_left.fetch_sub(1, Ordering::Relaxed) > 0 {
                runtime::yield_now().await;
            }
            drop(release);
        }));
    }

    /// Waits until the node knows which of its connections are still open.
    pub(crate) async fn caught_up(&self) {
        if self.is_behind() {
            let _ = self.in_turn(&Header::new(self.settings.call_timeout), Box::pin(async { Ok(()) })).await;
        }
    }

    /// Has `request` polled for the first time after the earlier ones, once the node has caught up.
    pub(crate) async fn in_turn<T: Send + 'static>(
        &self,
        call: &Header,
        mut request: BoxFuture<'static, Result<T, SystemError>>,
    ) -> Result<T, SystemError> {
        let state = &self.connector.catching_up;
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
            let mut waiting = lock(&state.waiting);
            if waiting.by_number.len() >= self.limits.calls_waiting_max {
                return Err(SystemError::Overloaded {
                    what: "too many calls wait until the runtime runs again (see `Limits::calls_waiting_max`)".into(),
                });
            }
            waiting.last_number += 1;
            let number = waiting.last_number;
            if self.is_behind() {
                waiting.by_number.insert(number, send);
            } else {
                drop(waiting);
                send();
            }
            number
        };
        let request = match before(self.runtimes.sleep_until(call.end()), &mut sent).await {
            Some(request) => request,
            None => {
                let unsent = lock(&state.waiting).by_number.remove(&number);
                if unsent.is_some() {
                    return Err(self.unless_runtime_has_ended(call.deadline_passed(Outcome::NotExecuted)));
                }
                // `release` has just taken the request, and is about to hand it back.
                sent.await
            }
        };
        request.map_err(|_| SystemError::ShuttingDown)?.await
    }
}

impl CatchingUp {
    /// Sends the waiting requests, and lets later ones pass.
    fn release(&self) {
        // New requests keep queueing while these are sent, so that none overtakes an earlier one.
        loop {
            let mut waiting = lock(&self.waiting);
            let requests = mem::take(&mut waiting.by_number);
            if requests.is_empty() {
                self.is_behind.store(false, Ordering::Relaxed);
                return;
            }
            drop(waiting);
            for send in requests.into_values() {
                send();
            }
        }
    }
}
