//! The links of a node that shuts down. They deliver what the node has accepted, and then say goodbye.

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use actor_core::{Pauses, later};
use actor_wire::{
    Instant, now,
    runtime::{sleep, timeout, timeout_at},
};

use crate::{
    link::peer_key::PeerKey,
    node::{Inner, PeerLink},
    protocol::{CloseReason, Goodbye, Session},
};

/// Pause between checks whether a peer has confirmed everything.
const RECEIPT_POLL: Duration = Duration::from_millis(5);
/// Pauses between checks whether a peer has answered.
const ROUND_TRIP_POLLS: Pauses = Pauses::new(Duration::from_millis(1), Duration::from_millis(50));
/// Pause between checks whether a connection has a moment without calls, in which the node can say goodbye.
const GOODBYE_POLL: Duration = Duration::from_millis(1);
/// Time to find such a moment. Afterwards, the peers have at least as long to close their connections.
const GOODBYE_TIME: Duration = Duration::from_millis(100);
/// After the goodbye, the node stops waiting for peers that send nothing for this long, unless they have sent messages before.
const QUIET_TIME_MAX: Duration = Duration::from_secs(1);
/// The longest round trip that a goodbye is given after the drain time.
const ROUND_TRIP_MAX: Duration = Duration::from_secs(1);
/// `await_reports` gives up if the number of messages that are still to be reported has not fallen for this long.
const REPORT_TIME_MAX: Duration = Duration::from_millis(300);

impl PeerLink {
    /// Logs that a shutdown gives up a peer which has sent messages.
    pub(super) fn warn_of_unclosed_peer(&self) {
        if self.has_had_cast.load(Ordering::Relaxed)
            && let Some(line) = self.inner.abandoned_lines.admit((self.peer, "goodbye"))
        {
            tracing::warn!(
                peer = %self.peer,
                skipped = line.skipped,
                "the shutdown ends although a peer has not closed its connection, so its latest one-way messages may be lost"
            );
        }
    }

    /// Waits for a round trip, or until the link is closed. All that the peer has written before its answer has then arrived,
    /// and so has all that this node has written so far.
    pub(crate) async fn round_trip(&self) {
        let number = self.session.peek(Session::next_receipt);
        let mut pauses = ROUND_TRIP_POLLS;
        while !self.is_closed() && !self.with(|session| session.has_receipt(number)) {
            sleep(pauses.take()).await;
        }
    }
}

/// The peers that have something to confirm. Each has the number of the receipt that it owes, and the time since which
/// the node has been waiting for that one.
#[derive(Default)]
pub(crate) struct AwaitedReceipts(BTreeMap<PeerKey, (u64, Instant)>);

impl AwaitedReceipts {
    /// Returns the deadline for [`part`], which leaves time for a round trip even if the drain time is used up.
    ///
    /// A peer sends until it reads the goodbye, and relies on this node to report those messages. A peer whose receipt is
    /// overdue would not read the goodbye in time, so it gets no more time.
    pub(crate) fn parting_deadline(&self, links: &[Arc<PeerLink>], deadline: Instant) -> Instant {
        if links.iter().all(|link| link.is_closed() || self.is_overdue(link)) {
            return deadline;
        }
        deadline.max(later(now(), ROUND_TRIP_MAX))
    }

    /// Returns `true` if the peer has owed the same receipt for `ROUND_TRIP_MAX`, and has never sent a cast on this link.
    fn is_overdue(&self, link: &PeerLink) -> bool {
        // A healthy sender holds its receipt back while its messages to services and entities wait for room.
        if link.has_had_cast.load(Ordering::Relaxed) {
            return false;
        }
        self.0.get(&link.key()).is_some_and(|(_, since)| now() >= later(*since, ROUND_TRIP_MAX))
    }

    /// Records which receipt the peer owes now, if any. The time starts over with each new number.
    fn update(&mut self, link: &PeerLink) {
        if link.session.peek(Session::has_delivered) {
            self.0.remove(&link.key());
            return;
        }
        let number = link.session.peek(Session::next_receipt);
        if self.0.get(&link.key()).is_none_or(|(known, _)| *known != number) {
            self.0.insert(link.key(), (number, now()));
        }
    }
}

/// Keeps asking the peers to confirm what they have received, so that a slow call leaves nothing in doubt.
pub(crate) async fn ask_for_receipts(inner: &Inner, awaited: &mut AwaitedReceipts) {
    loop {
        for link in inner.peers.links() {
            link.with(Session::ask_for_receipt);
            awaited.update(&link);
        }
        sleep(RECEIPT_POLL).await;
    }
}

/// Stops accepting messages, and waits until the peers have received those that were accepted. At `deadline`, it cuts
/// the streams that are still being sent, and returns.
pub(crate) async fn deliver(links: &[Arc<PeerLink>], deadline: Instant, awaited: &mut AwaitedReceipts) {
    for link in links {
        link.with(Session::finish_sending);
    }
    let mut pending = links.to_vec();
    loop {
        pending.retain(|link| !link.is_closed() && !link.with(has_finished));
        for link in links {
            awaited.update(link);
        }
        if pending.is_empty() || now() >= deadline {
            break;
        }
        sleep(RECEIPT_POLL).await;
    }
    let spares_endless = false;
    for link in &pending {
        link.with(|session| session.cut_streams(spares_endless));
    }
}

/// Returns `true` if the peer has received everything. Once the finite streams have ended, this cuts the endless ones,
/// and asks for a receipt.
fn has_finished(session: &mut Session) -> bool {
    if session.sends_streams() {
        return false;
    }
    // Otherwise a busy subscription would always have more to deliver.
    let spares_endless = false;
    session.cut_streams(spares_endless);
    session.ask_for_receipt();
    session.has_delivered()
}

/// Says goodbye, and closes the links when their peers have done so, or at `deadline`.
///
/// Until then, the node reads on. So messages that cross the goodbye become dead letters, and no socket is closed with
/// unread data, which would reset its connection and could destroy the goodbye.
pub(crate) async fn part(links: &[Arc<PeerLink>], deadline: Instant) {
    let _ = timeout(GOODBYE_TIME, async {
        let only_if_idle = true;
        for link in links {
            while !link.is_closed() && !link.leave(only_if_idle) {
                sleep(GOODBYE_POLL).await;
            }
        }
    })
    .await;
    let only_if_idle = false;
    for link in links {
        link.leave(only_if_idle);
    }
    let deadline = deadline.max(later(now(), GOODBYE_TIME));
    let received = || links.iter().map(|link| link.session.peek(Session::stats).bytes_in).sum::<u64>();
    loop {
        let before = received();
        let until = deadline.min(later(now(), QUIET_TIME_MAX));
        let all_gone = timeout_at(until.into(), async {
            for link in links {
                link.gone().await;
            }
        });
        // A stalled network may still hold messages of a peer, which takes the goodbye to mean that they were run or reported.
        let may_get_messages =
            || links.iter().any(|link| link.has_had_cast.load(Ordering::Relaxed) && !link.is_closed());
        if all_gone.await.is_ok() || until == deadline || (received() == before && !may_get_messages()) {
            break;
        }
    }
    for link in links {
        if !link.is_closed() {
            link.warn_of_unclosed_peer();
            link.close(&CloseReason::OwnGoodbye(Goodbye::ShuttingDown));
        }
        link.abort();
    }
}

/// Waits until the messages that have not left a closed node are dead letters. The process may end next.
pub(crate) async fn await_reports(inner: &Inner) {
    // Each task that delivers or reports a message holds a clone. The wait goes on as long as their number falls.
    let left = || Arc::strong_count(&inner.deliveries) - 1;
    let mut least = usize::MAX;
    let mut deadline = now();
    loop {
        let count = left();
        if count == 0 {
            break;
        }
        if count < least {
            least = count;
            deadline = later(now(), REPORT_TIME_MAX);
        } else if now() >= deadline {
            break;
        }
        sleep(GOODBYE_POLL).await;
    }
}
