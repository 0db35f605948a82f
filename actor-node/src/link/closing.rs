//! The end of a link: goodbyes, failures, and what depends on the peer.
//!
//! A link holds both halves of its connection. So it can drop them at its end, without waiting for a task.

use std::{
    collections::HashMap,
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use actor_core::{OneLine, SystemError, Terminated};
use actor_session::Session;
use actor_wire::lock;
use tokio::sync::Notify;

use super::shared_session::{Outbox, SentBy};
use crate::{
    node::{Inner, NodeStage, PeerLink},
    protocol::{CloseReason, Goodbye},
    waiting::wait_for,
};

/// Time that a shutdown gives the links which are closed already to send their last bytes.
const LAST_BYTES_TIME: Duration = Duration::from_millis(100);

/// What waits until the connection of a link is dropped.
#[derive(Default)]
pub(crate) struct ConnectionEnd {
    /// `true` once both halves of the connection are dropped.
    is_reached: AtomicBool,
    /// Counts an accepted connection towards the limits of its listener.
    slot: Mutex<Option<Box<dyn Send>>>,
    /// Apart from `PeerLink::changed`, so that a close wakes only the writer. A second task would wake another thread.
    reached: Notify,
}

impl PeerLink {
    /// Ends the link for the given reason.
    pub(crate) fn end(self: &Arc<Self>, why: &CloseReason) {
        let has_stalled = matches!(
            why,
            CloseReason::Silent { .. } | CloseReason::WriteStalled { .. } | CloseReason::MessageStalled { .. }
        );
        if has_stalled && self.inner.stage() != NodeStage::Running && !self.is_closed() {
            self.warn_of_unclosed_peer();
        }
        // However the peer answers the goodbye of a shutdown, that goodbye is the cause.
        let left = CloseReason::OwnGoodbye(Goodbye::ShuttingDown);
        let why = if !why.has_peer_ended() && self.session.peek(Session::has_left) { &left } else { why };
        if !self.is_closed() {
            tracing::debug!(peer = %self.peer, why = %OneLine(why), "a link has ended");
        }
        // Removed first, so that a caller that learns of the loss and calls again gets a new link.
        self.inner.peers.lost(self);
        self.close(why);
    }

    /// Sends a goodbye, and closes the link.
    pub(crate) fn say_goodbye(&self, goodbye: Goodbye) {
        if self.is_attached() {
            self.with(|session| session.goodbye(goodbye.clone()));
            // Try to send the goodbye here: if the node is being dropped, its tasks may not run any more.
            self.session.flush_now();
        }
        self.close(&CloseReason::OwnGoodbye(goodbye));
    }

    /// Tells the peer that the program has ended the session, and ends the link.
    pub(crate) fn hang_up(self: &Arc<Self>) {
        // To report the loss once more would disturb the peer's next session.
        if self.is_closed() {
            return self.inner.peers.lost(self);
        }
        self.end_with(Goodbye::Protocol("its program has ended the session".into()));
    }

    /// Sends a goodbye, and ends the link.
    pub(super) fn end_with(self: &Arc<Self>, goodbye: Goodbye) {
        self.say_goodbye(goodbye.clone());
        self.end(&CloseReason::OwnGoodbye(goodbye));
    }

    /// Says goodbye for a shutdown, and reads on.
    ///
    /// With `only_if_idle`, it does nothing and returns `false` while calls of the peer are unanswered. A goodbye at an
    /// idle moment tells the peer that its later calls were not executed.
    pub(crate) fn leave(&self, only_if_idle: bool) -> bool {
        if !self.is_attached() {
            if !self.is_closed() {
                self.close(&CloseReason::OwnGoodbye(Goodbye::ShuttingDown));
            }
            return true;
        }
        self.session.update(SentBy::ThisTask, |session| {
            let leaves = !only_if_idle || session.stats().calls_in == 0;
            if leaves {
                session.leave();
            }
            leaves
        })
    }

    /// Closes the link. Calls that were sent fail as lost, and waiting calls fail as not connected.
    pub(crate) fn close(&self, why: &CloseReason) {
        self.close_with(why, &|session| session.close(why, self.peer));
    }

    /// Closes a link that never had a connection: all its calls fail with `error`.
    pub(crate) fn fail(&self, error: SystemError) {
        let why = CloseReason::TransportError(error.to_string().into());
        self.close_with(&why, &|session| session.refuse_all(error.clone(), self.peer));
    }

    /// Closes the session with `close`, and then ends all that depends on the link: casts become dead letters, running
    /// calls are cancelled, and watchers, loans and extensions learn of the loss.
    fn close_with(&self, why: &CloseReason, close: &dyn Fn(&mut Session)) {
        let (lost_casts, unconfirmed) = self.with(|session| {
            let unconfirmed = if is_orderly(why) { 0 } else { session.unconfirmed_casts() };
            let lost_casts = session.lost_casts(why, self.peer);
            close(session);
            lock(&self.token).take();
            self.peer_has_ended.fetch_or(why.has_peer_ended(), Ordering::Relaxed);
            self.closed.store(true, Ordering::Release);
            (lost_casts, unconfirmed)
        });
        self.inner.connector.closing.add(self);
        for letter in &lost_casts {
            self.inner.dead_letter(letter);
        }
        if unconfirmed > 0 {
            self.inner.failure_log.note_unconfirmed(self, unconfirmed, why);
        }
        let running = std::mem::take(&mut *lock(&self.running));
        for token in running.into_tokens() {
            token.cancel();
        }
        let lost = actor_core::NetworkError::new(self.peer, why.to_string());
        self.watches.lose(&Terminated::NodeLost(lost));
        self.inner.references_lost(self, why.has_peer_ended());
        if self.guest.is_none() {
            for extension in self.inner.extensions.iter() {
                extension.peer_lost(self, why);
            }
        }
        self.changed.notify_waiters();
        self.session.writer.notify_one();
        if let Some(reader) = &*lock(&self.reader) {
            reader.abort();
        }
    }

    /// Drops both halves of the connection, because the writer has ended.
    pub(crate) fn writer_ended(&self) {
        let mut outbox = self.session.outbox();
        *outbox = Outbox::default();
        let mut receiver = lock(&self.receiver);
        *receiver = None;
        // Under the locks, so that no half is set afterwards.
        self.connection_end.is_reached.store(true, Ordering::Release);
        drop(receiver);
        drop(outbox);
        self.session.discard_unsent();
        self.inner.connector.closing.remove(self);
        *lock(&self.connection_end.slot) = None;
        self.connection_end.reached.notify_waiters();
    }

    /// Keeps the slot of an accepted connection until both of its halves are dropped.
    pub(crate) fn keep_slot(&self, slot: impl Send + 'static) {
        let mut place = lock(&self.connection_end.slot);
        if !self.is_gone() {
            *place = Some(Box::new(slot));
        }
    }

    /// Returns `true` once both halves of the connection are dropped.
    pub(crate) fn is_gone(&self) -> bool {
        self.connection_end.is_reached.load(Ordering::Acquire)
    }

    /// Waits until both halves of the connection are dropped.
    pub(crate) async fn gone(&self) {
        wait_for(&self.connection_end.reached, || self.is_gone().then_some(())).await;
    }

    /// Drops the connection of a closed link at once, even if there is data left to send.
    pub(crate) fn abort(&self) {
        if let Some(writer) = lock(&self.writer).take() {
            writer.abort();
        }
        self.writer_ended();
    }
}

/// Returns `true` for an end after which the peer still reads what was sent, and runs or reports it.
fn is_orderly(why: &CloseReason) -> bool {
    matches!(
        why,
        CloseReason::PeerGoodbye(Goodbye::ShuttingDown)
            | CloseReason::OwnGoodbye(Goodbye::Done | Goodbye::ShuttingDown)
    )
}

/// The links that are closed, and still have their connections, by their addresses in memory.
#[derive(Default)]
pub(crate) struct ClosingLinks(Mutex<HashMap<usize, Weak<PeerLink>>>);

impl ClosingLinks {
    /// Lists a closed link, unless it never had a connection or has dropped it already.
    fn add(&self, link: &PeerLink) {
        let mut links = lock(&self.0);
        if link.identity.get().is_some() && !link.is_gone() {
            links.insert(link.this.as_ptr().addr(), link.this.clone());
        }
    }

    fn remove(&self, link: &PeerLink) {
        lock(&self.0).remove(&link.this.as_ptr().addr());
    }

    pub(super) fn all(&self) -> Vec<Arc<PeerLink>> {
        lock(&self.0).values().filter_map(Weak::upgrade).collect()
    }
}

impl Inner {
    /// Drops the connections that a closed node still has, and frees its addresses.
    pub(crate) async fn drop_connections(&self) {
        let links = self.connector.closing.all();
        let all_gone = async {
            for link in &links {
                link.gone().await;
            }
        };
        if !links.is_empty() {
            self.runtimes.within(LAST_BYTES_TIME, all_gone).await;
        }
        for link in &links {
            link.abort();
        }
        self.connector.listening.free_addresses(&[]);
    }
}
