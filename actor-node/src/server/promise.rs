//! The other end of a forwarder: what a node owes to the peers that it has told where an actor is.
//!
//! They send messages without asking again, and would not learn of a refusal. So a node that shuts down waits until its
//! answers are outdated. It then asks each of these peers for a receipt, which follows the messages that are still under way.
//! The peer sends its receipt only after those messages, because the node cannot see one that is queued behind calls.

use std::{
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use actor_core::{Pauses, Terminated};
use actor_wire::{
    Instant,
    forms::RECEIPT_INSTANCE,
    later, lock, now,
    runtime::{sleep, sleep_until},
};

use crate::{
    actors::freshness::{RENEWAL_TIME, TRUST_TIME},
    node::{Inner, PeerLink},
    protocol::Session,
};

/// For how long after its answer a node expects messages.
const PROMISE_TIME: Duration = Duration::from_millis(750);
/// Pause between checks whether a large message is arriving.
const ARRIVAL_POLL: Duration = Duration::from_millis(100);
/// Pauses between checks whether the messages have left that a receipt has to follow.
const DEPARTURE_POLLS: Pauses = Pauses::new(Duration::from_millis(1), Duration::from_millis(50));

/// Until when the peer of a link may send messages. `None` if it has got no promise, or has sent its last one.
#[derive(Default)]
struct PromisedUntil(Mutex<Option<Instant>>);

/// Set while a task holds back the receipt for the peer of a link.
#[derive(Default)]
struct HoldsReceipt(AtomicBool);

impl PeerLink {
    /// Records that the peer was just told where an actor is.
    pub(crate) fn make_promise(&self) {
        *lock(&self.state::<PromisedUntil>().0) = Some(later(now(), PROMISE_TIME));
    }

    /// Returns `true` if the peer may still send messages. A message that `is_arriving` extends the promise: more may
    /// follow, and the peer's next look-up waits behind them.
    pub(crate) fn is_promised(&self, is_arriving: bool) -> bool {
        self.promise_end(is_arriving).is_some()
    }

    /// Returns until when the peer may send messages. A message that `is_arriving` extends that time.
    fn promise_end(&self, is_arriving: bool) -> Option<Instant> {
        let promise = self.state::<PromisedUntil>();
        let end = &mut *lock(&promise.0);
        if is_arriving && let Some(until) = *end {
            *end = Some(until.max(later(now(), TRUST_TIME)));
        }
        *end
    }
}

/// Waits until no peer sends promised messages any more.
pub(crate) async fn await_promises(inner: &Inner) {
    let is_arriving = false;
    let promised = inner.peers.links().into_iter().filter(|link| link.is_promised(is_arriving));
    let tasks: Vec<_> = promised.map(|link| inner.runtimes.serve(Box::pin(keep_promise(link)))).collect();
    for task in tasks {
        drop(task.await);
    }
}

/// Waits until the promise to one peer has run out, and a round trip that began afterwards has returned.
async fn keep_promise(link: Arc<PeerLink>) {
    let inner = &link.inner;
    let is_promised = |instance: &u64| {
        inner.kept.is_name_number(*instance) || inner.actors.get(*instance).is_some_and(|actor| actor.is_stored())
    };
    // `true` while a part of a large message for a service or an entity has arrived.
    let has_part = || link.session.peek(Session::casts_arriving).iter().any(is_promised);
    // A peer that has long been sending data without requests has no message under way, nor one behind its calls. Such a peer
    // need not send a receipt. The promise has reached it within `silence_max`, or else its connection would have ended.
    let (latest_data, latest_request) = link.latest_arrivals();
    if !has_part() && link.session.peek(Session::stats).calls_in == 0 {
        let is_outdated = |end: &mut Instant| latest_data > later(latest_request.max(*end), inner.limits.silence_max);
        lock(&link.state::<PromisedUntil>().0).take_if(is_outdated);
    }
    let mut asked_at: Option<Instant> = None;
    let mut is_first = true;
    while let Some(end) = link.promise_end(has_part())
        && !link.is_closed()
    {
        if now() < end {
            sleep_until(end.min(later(now(), ARRIVAL_POLL)).into()).await;
        } else if asked_at.is_some_and(|asked_at| asked_at >= end) {
            // The round trip began after the end, so all messages have arrived, unless the promise was extended since.
            lock(&link.state::<PromisedUntil>().0).take_if(|latest| *latest == end);
        } else {
            let begun = now();
            asked_at = Some(begun);
            link.round_trip().await;
            // On a slow line, the peer may have got this node's answer only now.
            let may_be_arriving = is_first && now() > later(begun, RENEWAL_TIME);
            is_first = false;
            // Called only to extend the promise.
            link.promise_end(may_be_arriving);
        }
    }
}

/// Sends the receipt that the peer has asked for, after the messages that forwarders have queued for it.
///
/// Other messages are not waited for. Their senders ask nothing of the peer, so there may be no last one.
pub(crate) fn give_receipt(link: &Arc<PeerLink>) {
    // The peer asks for a receipt by watching `RECEIPT_INSTANCE`, which no actor has. The answer is the receipt.
    let give =
        |link: &Arc<PeerLink>| link.with(|session| session.terminated(RECEIPT_INSTANCE, Terminated::NoSuchActor));
    if !link.session.peek(Session::has_backlog) {
        return give(link);
    }
    // A peer can begin and end watches faster than a runtime can clean up tasks.
    if !link.state::<HoldsReceipt>().0.swap(true, Ordering::AcqRel) {
        let link = link.clone();
        link.inner.clone().runtimes.serve(Box::pin(async move {
            await_departures(&link).await;
            link.state::<HoldsReceipt>().0.store(false, Ordering::Release);
            give(&link);
        }));
    }
}

/// Waits until no message that a forwarder has queued for the peer could be overtaken by the receipt.
async fn await_departures(link: &PeerLink) {
    let mut pauses = DEPARTURE_POLLS;
    let mut awaited = None;
    while !link.is_closed() {
        sleep(pauses.take()).await;
        let behind = link.session.peek(Session::casts_behind);
        if behind.is_empty() {
            return;
        }
        let awaited = awaited.get_or_insert_with(|| {
            let all = link.inner.extensions.iter().flat_map(|extension| extension.destinations());
            Vec::from_iter(all.filter(|actor| actor.node() == link.peer()))
        });
        awaited.retain(|actor| behind.contains(&actor.instance()));
        if awaited.is_empty() {
            return;
        }
    }
}
