//! The last steps of a node that shuts down: it learns what the peer has received (`docs/protocol.md`, section 7).
//!
//! The node asks for a *receipt* by watching an actor that does not exist. The peer's answer shows that it has read all
//! that was sent before. So a receipt needs nothing of transports.

use std::collections::BTreeSet;

use actor_wire::{ActorId, DeadLetter, NetworkError, NodeId, forms::RECEIPT_INSTANCE};

use super::{Session, closing::errors_of};
use crate::{
    close::{CloseReason, Goodbye},
    frame::Frame,
    lanes::{LaneKey, MessageKind},
    methods::MethodKey,
    payload::Payload,
};

/// How far this node has come in leaving.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Leaving {
    #[default]
    No,
    /// The node asks for receipts.
    Begun,
    /// New casts are refused, so that the queues run empty.
    Finishing,
    /// The goodbye is sent, and what the peer has sent before it read the goodbye is still taken.
    Listening,
}

impl Session {
    /// Asks the peer to confirm what was sent, unless it has done so or is being asked. A node that shuts down calls
    /// this again and again.
    #[doc(hidden)]
    pub fn ask_for_receipt(&mut self) {
        self.leaving = self.leaving.max(Leaving::Begun);
        self.request_receipt();
    }

    /// Returns the number of a receipt that the peer has not been asked for yet.
    #[doc(hidden)]
    #[must_use]
    pub fn next_receipt(&self) -> u64 {
        self.receipts.saturating_add(if self.receipt_asked.is_some() { 2 } else { 1 })
    }

    /// Returns `true` if the receipt with this number has arrived. Otherwise asks for it, when its turn has come.
    #[doc(hidden)]
    pub fn has_receipt(&mut self, number: u64) -> bool {
        if self.receipt_asked.is_none() && self.receipts < number {
            self.needs_receipt = true;
            self.request_receipt();
        }
        self.receipts >= number
    }

    /// Asks for a receipt if one is needed and none is awaited. If the request may overtake a delivery, another is needed.
    fn request_receipt(&mut self) {
        if self.receipt_asked.is_none() && self.needs_receipt && self.is_attached() && self.failed.is_none() {
            self.needs_receipt = self.may_overtake_deliveries();
            self.receipt_asked = Some(self.unconfirmed.position());
            self.wire.main.output.frame(&Frame::Watch { instance: RECEIPT_INSTANCE });
        }
    }

    /// Refuses new casts from now on. Subscriptions count as [sending](Self::sends_streams) until they have sent the
    /// items that they have now.
    #[doc(hidden)]
    pub fn finish_sending(&mut self) {
        self.leaving = self.leaving.max(Leaving::Finishing);
        for sending in self.streams.sending.values_mut() {
            sending.is_behind = true;
            self.wakers.extend(sending.waker.take());
        }
    }

    /// Notes that a stream has no end of its own, like a subscription. `has_items` is `false` if its source waits.
    #[doc(hidden)]
    pub fn note_endless(&mut self, stream: u64, has_items: bool) {
        let Some(sending) = self.streams.sending.get_mut(&stream) else { return };
        if !has_items {
            sending.is_behind = false;
        }
        let was_known = std::mem::replace(&mut sending.is_endless, true);
        // The peer may pass the stream on, and would then wait for its end in a shutdown.
        if !was_known && sending.is_announced && !sending.is_over() {
            let no_items = MessageKind::Items { stream, count: 0, needs_credit: false };
            self.queue(LaneKey::Items(stream), no_items, Payload::default());
        }
    }

    /// Returns `true` if the peer has said that its stream is [endless](Self::note_endless).
    #[doc(hidden)]
    #[must_use]
    pub fn is_endless(&self, stream: u64) -> bool {
        self.streams.receiving.get(&stream).is_some_and(|receiving| receiving.is_endless)
    }

    /// Returns `true` if a stream to the peer has items that a shutdown waits for.
    #[doc(hidden)]
    #[must_use]
    pub fn sends_streams(&self) -> bool {
        self.streams.sending.values().any(|sending| !sending.is_over() && (!sending.is_endless || sending.is_behind))
    }

    /// Takes no more items for the streams to the peer, and sends no end: their readers learn of the connection's end.
    /// `spares_endless` leaves out the [endless](Self::note_endless) ones.
    #[doc(hidden)]
    pub fn cut_streams(&mut self, spares_endless: bool) {
        for sending in self.streams.sending.values_mut().filter(|sending| !(spares_endless && sending.is_endless)) {
            sending.has_ended = true;
            self.wakers.extend(sending.waker.take());
        }
    }

    /// Returns the actors for which a part of a cast has arrived.
    #[doc(hidden)]
    #[must_use]
    pub fn casts_arriving(&self) -> Vec<u64> {
        self.wire.iter().flat_map(|stream| &stream.partial_casts).flatten().map(|cast| cast.head.instance).collect()
    }

    /// Returns `true` if a frame that is written now may overtake a message. Unlike
    /// [`casts_behind`](Self::casts_behind), this takes constant time.
    #[doc(hidden)]
    #[must_use]
    pub fn has_backlog(&self) -> bool {
        let is_queued = !self.waiting.is_empty() || !self.paused.is_empty() || !self.lanes.is_empty();
        is_queued || self.unconfirmed.on_bulk().next().is_some()
    }

    /// Returns the peer's actors that have a cast which a frame may overtake if it is written now.
    #[doc(hidden)]
    #[must_use]
    pub fn casts_behind(&self) -> BTreeSet<u64> {
        let unsent = self.calls.waiting_casts().chain(self.lanes.casts()).map(|cast| cast.instance);
        unsent.chain(self.unconfirmed.on_bulk().map(|(instance, _)| instance)).collect()
    }

    /// Returns `true` if the peer has confirmed all casts, replies and items, and none waits to be sent.
    #[doc(hidden)]
    #[must_use]
    pub fn has_delivered(&self) -> bool {
        !self.needs_receipt
            && self.receipt_asked.is_none()
            && self.answers.is_empty()
            && !self.calls.has_waiting_deliveries()
    }

    /// Says [goodbye](Self::goodbye) for a shutdown, but goes on receiving. The owner must not execute any more calls.
    #[doc(hidden)]
    pub fn leave(&mut self) {
        if self.failed.is_none() {
            self.ask_for_receipt();
            self.goodbye(Goodbye::ShuttingDown);
            self.leaving = Leaving::Listening;
        }
    }

    /// Returns `true` after [`leave`](Self::leave), until the session fails or is closed.
    #[doc(hidden)]
    #[inline]
    #[must_use]
    pub fn has_left(&self) -> bool {
        self.leaving == Leaving::Listening
    }

    /// Returns a dead letter for each accepted cast that would be lost if the session were [closed](Self::close) now.
    ///
    /// Casts that were sent but not confirmed count only while this node shuts down, and their outcome is unknown.
    #[doc(hidden)]
    #[must_use]
    pub fn lost_casts(&self, why: &CloseReason, peer: NodeId) -> Vec<DeadLetter> {
        let mut unconfirmed = Vec::new();
        // A peer that shuts down reports what arrives too late. It may stop reading the other streams before the first.
        let has_peer_left = *why == CloseReason::PeerGoodbye(Goodbye::ShuttingDown);
        if self.leaving != Leaving::No && !has_peer_left {
            unconfirmed.extend(self.unconfirmed.on_first_stream());
        }
        if self.leaving != Leaving::No || has_peer_left {
            unconfirmed.extend(self.unconfirmed.on_bulk());
        }
        let queued = self.lanes.casts();
        // Most sessions lose nothing, and need not format the errors.
        if unconfirmed.is_empty() && queued.is_empty() {
            return Vec::new();
        }
        let (sent, unsent) = errors_of(NetworkError::new(peer, why.to_string()), peer);
        let mut lost: Vec<_> = unconfirmed.into_iter().map(|cast| (cast, &sent)).collect();
        lost.extend(queued.into_iter().map(|cast| ((cast.instance, &*cast.method.name), &unsent)));
        // Casts to the node itself are no messages of a user.
        lost.retain(|((instance, _), _)| *instance != 0);
        let actor = |instance| ActorId::new(peer, instance).to_string();
        lost.into_iter()
            .map(|((instance, method), error)| DeadLetter::new(actor(instance), method, error.clone()))
            .collect()
    }

    /// Returns the number of casts that may be lost if the connection breaks now, and are not among the [lost](Self::lost_casts) ones.
    #[doc(hidden)]
    #[must_use]
    pub fn unconfirmed_casts(&self) -> usize {
        if self.leaving != Leaving::No {
            return 0;
        }
        let sent = self.unconfirmed.on_first_stream().chain(self.unconfirmed.on_bulk());
        sent.filter(|(instance, _)| *instance != 0).count()
    }

    /// Returns `true` if a frame that is written now may arrive before a cast, a reply or items that have begun.
    fn may_overtake_deliveries(&self) -> bool {
        self.lanes.has_deliveries() || self.unconfirmed.on_bulk().next().is_some()
    }

    /// Notes that a cast was written to the first stream. A later reply, pong or receipt confirms that it has arrived.
    #[inline]
    pub(super) fn cast_sent(&mut self, instance: u64, method: &MethodKey<'_>) {
        self.needs_receipt = true;
        self.unconfirmed.push(instance, method, self.calls.generation());
    }

    /// Sends a ping. Its answer confirms the casts before it, unless it may be taken for that of an earlier ping.
    pub(super) fn ping(&mut self) {
        // The keepalive has counted this ping already, so 1 means that no earlier ping is unanswered.
        if self.keepalive.as_ref().is_some_and(|keepalive| keepalive.unanswered() == 1) {
            self.casts_pinged = self.unconfirmed.position();
        }
        self.wire.main.output.frame(&Frame::Ping);
    }
}
