//! The other end of a forwarder: what a node owes to the peers that it has told where an actor is.
//!
//! They send messages without asking again, and would not learn of a refusal. So a node that shuts down waits until its
//! answers are outdated, and until the messages that were under way have arrived.

use std::{
    mem,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use actor_wire::{later, lock, now};
use tokio::time::sleep_until;

use crate::{
    node::{Inner, Link},
    protocol::Session,
};

/// For how long after its answer a node has to expect messages. They may have spent 250 ms in the network.
const PROMISE_TIME: Duration = Duration::from_millis(750);
/// For how long after a message it has to expect the next one. The peer's look-up may wait behind them.
const MESSAGE_GAP_MAX: Duration = Duration::from_millis(500);
/// Pause between checks whether a large message is arriving.
const ARRIVAL_POLL: Duration = Duration::from_millis(100);

#[derive(Default)]
struct Promised(Mutex<Option<Promise>>);

struct Promise {
    end: Instant,
    /// `true` once the end was adjusted for the shutdown.
    is_adjusted: bool,
}

impl Link {
    /// Records that the peer was just told where an actor is.
    pub(crate) fn make_promise(&self) {
        *lock(&self.state::<Promised>().0) = Some(Promise { end: later(now(), PROMISE_TIME), is_adjusted: false });
    }

    /// Returns the end of the promise to the peer while this node shuts down, unless that has passed. A promised message
    /// that `is_arriving` moves the end.
    pub(crate) fn promise_end(&self, is_arriving: bool) -> Option<Instant> {
        let promised = self.state::<Promised>();
        let mut promise = lock(&promised.0);
        let Promise { end, is_adjusted } = promise.as_mut()?;
        let is_first = !mem::replace(is_adjusted, true);
        if is_first {
            *end = later(self.latest_cast(), MESSAGE_GAP_MAX).max(*end);
        }
        // An end that has passed stays, because a call may have been refused since.
        if is_arriving && (is_first || now() < *end) {
            *end = later(now(), MESSAGE_GAP_MAX).max(*end);
        }
        Some(*end).filter(|end| now() < *end)
    }
}

/// Waits until all promises have ended.
pub(crate) async fn await_promises(inner: &Inner) {
    let is_promised = |instance: &u64| {
        inner.kept.is_name_number(*instance) || inner.actors.get(*instance).is_some_and(|actor| actor.is_stored())
    };
    let end_for =
        |link: &Arc<Link>| link.promise_end(link.session.peek(Session::casts_arriving).iter().any(is_promised));
    while let Some(end) = inner.peers.links().iter().filter_map(end_for).max() {
        sleep_until(end.min(later(now(), ARRIVAL_POLL)).into()).await;
    }
}
