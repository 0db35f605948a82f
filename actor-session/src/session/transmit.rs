//! Sending: what to send, and when.
//!
//! A *lane* is a queue for large messages, and for those that must stay behind them (`lanes.rs`).

use std::collections::VecDeque;

use actor_wire::{Instant, later};
use bytes::Bytes;

use super::Session;
use crate::{
    byte_stream::ByteStreamId,
    flights::FlightStage,
    frame::{CallId, ChunkOf, Frame},
    keepalive::Keepalive,
    lanes::{LaneKey, Message, MessageKind},
};

/// With this many bytes of small messages, a caller does not wait for others to add theirs. That is about 150 calls,
/// which the peer can run while the next ones are made.
const SEND_LENGTH: usize = 8 * 1024;
/// `SEND_LENGTH` applies only from this many messages on. A write costs as much as several calls of a few kibibytes.
const SEND_MESSAGES: usize = 8;
/// With this many bytes, a caller does not wait however few messages they are. The peer reads as much at once.
const SEND_LENGTH_MAX: usize = 64 * 1024;

/// Smallest half, in messages, that is worth sending separately. A write, and waking the peer, cost as much as several
/// messages.
const HALF_MIN: usize = 16;

impl Session {
    /// Moves bytes to send to the end of `out`. Returns `true` if there were any.
    ///
    /// All small frames go first. Then the large messages take turns and send one chunk each: at least one, and until
    /// `budget` bytes are reached. Chunks are slices of the messages and are not copied.
    ///
    /// Call this only when the transport has taken all earlier bytes. Only the peer's credit limits the number of bytes
    /// returned.
    pub fn transmit(&mut self, now: Instant, budget: usize, out: &mut VecDeque<Bytes>) -> bool {
        self.transmit_all(now, budget, out, &mut [])
    }

    /// Acts like [`transmit`](Self::transmit), for a connection that may have streams for large messages.
    ///
    /// The bytes for each stream are moved to its queue in `bulk`. If that queue is not empty, the transport has not
    /// taken the earlier bytes yet, and the new ones stay in the session.
    pub fn transmit_all(
        &mut self,
        now: Instant,
        budget: usize,
        out: &mut VecDeque<Bytes>,
        bulk: &mut [VecDeque<Bytes>],
    ) -> bool {
        self.timeout_moved = false;
        self.all_taken = false;
        if !self.is_attached() {
            return false;
        }
        if self.wire.main.output.messages() > 0 || !self.lanes.is_empty() {
            // A connection that rests is pinged less often. Messages end that rest.
            self.end_rest();
        }
        // Small messages that overtake chunks make the window shrink, so that later ones wait less. Messages that open
        // streams of items do not count: they have no reason to overtake those items.
        let begin_streams = std::mem::take(&mut self.streams.opened_lately);
        if self.wire.main.output.messages() > begin_streams && !self.lanes.is_empty() {
            self.window_out.share(now);
        }
        self.window_out.advance(now);
        self.write_what_is_due();
        let mut moved = self.wire.main.output.take(out);
        if self.wire.bulk.is_empty() {
            moved = self.transmit_lanes(now, budget, moved, out);
        }
        moved = moved.saturating_add(self.transmit_bulk(now, budget, bulk));
        self.bytes_out = self.bytes_out.saturating_add(moved as u64);
        self.note_stall();
        if moved > 0 {
            if self.paced_until().is_some() {
                self.timeout_moved = true;
            }
            self.wire.main.output.next_epoch();
            self.inbound.answers_sent();
        }
        moved > 0
    }

    /// Sends lanes after `moved` bytes of other frames. Returns the number of all these bytes.
    fn transmit_lanes(&mut self, now: Instant, budget: usize, mut moved: usize, out: &mut VecDeque<Bytes>) -> usize {
        let mut has_turn = self.failed.is_none();
        while has_turn
            && self.window_out.is_open()
            && let Some((key, _, lane)) = self.lanes.next(|_| true)
        {
            moved = moved.saturating_add(self.send_turn(now, key, lane, out, None));
            has_turn = moved < budget;
        }
        moved
    }

    /// Sends lanes over the streams for large messages. On each stream, frames that do not belong to a lane go first.
    /// Returns the number of bytes.
    fn transmit_bulk(&mut self, now: Instant, budget: usize, bulk: &mut [VecDeque<Bytes>]) -> usize {
        // One bit for each stream, set if the transport has taken all its bytes.
        let mut takes = 0_u64;
        let mut moved = 0_usize;
        for (stream, out) in bulk.iter_mut().enumerate().take(self.wire.bulk.len()) {
            if out.is_empty() {
                takes |= 1 << stream;
                let output = &mut self.wire.get_mut(Some(stream)).output;
                let bytes = output.take(out);
                output.next_epoch();
                if bytes > 0 {
                    self.send_bulk(now, stream, bytes);
                }
                moved = moved.saturating_add(bytes);
            }
        }
        let mut has_turn = self.failed.is_none();
        while has_turn
            && self.window_out.is_open()
            && let Some((key, stream, lane)) = self.lanes.next(|stream| takes & (1 << stream) != 0)
            && let Some(out) = bulk.get_mut(stream)
        {
            // The lane must not overtake what was sent on the main stream.
            self.stay_behind(stream);
            moved = moved.saturating_add(self.send_turn(now, key, lane, out, Some(stream)));
            has_turn = moved < budget;
        }
        moved
    }

    /// Returns `true` if the writer has something to do: there are bytes to send, or
    /// [`next_timeout`](Self::next_timeout) is earlier than before. A call of [`transmit`](Self::transmit) covers both.
    #[must_use]
    #[inline]
    pub fn wants_transmit(&self) -> bool {
        self.timeout_moved
            || !self.wire.main.output.is_empty()
            || self.wants_bulk()
            || (self.failed.is_none()
                && (self.may_send_chunk() || self.is_credit_due() || self.is_pong_due() || self.is_arrival_due()))
    }

    /// Returns `true` if [`next_timeout`](Self::next_timeout) may be earlier than at the last
    /// [`transmit`](Self::transmit). A task that sleeps until then must be woken.
    #[must_use]
    #[inline]
    pub fn timeout_moved(&self) -> bool {
        self.timeout_moved
    }

    /// Returns `true` if no other caller is likely to call soon.
    ///
    /// This is so if there is no other caller, or if all callers whose replies have arrived have taken them and have
    /// had the chance to call again. `all_taken` says the same about callers that wait outside the session.
    #[must_use]
    #[inline]
    pub fn is_last_caller(&self, all_taken: bool) -> bool {
        let all_taken = all_taken || self.all_taken || self.flights.in_flight() <= 1;
        self.answered == 0 && all_taken && self.waiting.is_empty()
    }

    /// Returns `true` if there are large messages to send, or others queued behind them. If not, `transmit` does not
    /// use the time.
    #[must_use]
    #[inline]
    pub fn has_lanes(&self) -> bool {
        !self.lanes.is_empty() || self.wants_bulk()
    }

    /// Sets whether writes cost so much that no [half](Self::half) of a batch is sent early.
    pub fn set_costly_writes(&mut self, has_costly_writes: bool) {
        self.has_costly_writes = has_costly_writes;
    }

    /// Returns half of `messages` if that is worth a write of its own. The peer can then wake up and work on the first
    /// half while the second half is being made.
    #[must_use]
    #[inline]
    pub fn half(&self, messages: usize) -> Option<usize> {
        let half = messages.div_ceil(2);
        if half >= HALF_MIN && !self.has_costly_writes { Some(half) } else { None }
    }

    /// Returns `true` if there is enough for a write, even if `expected` more callers are about to call.
    #[must_use]
    #[inline]
    pub fn has_enough(&self, expected: usize) -> bool {
        let half = self.half(self.flights.in_flight().saturating_add(expected));
        let messages = self.wire.main.output.messages();
        let length = self.wire.main.output.len();
        half.is_some_and(|half| messages >= half)
            || (length >= SEND_LENGTH && (messages >= SEND_MESSAGES || length >= SEND_LENGTH_MAX))
    }

    /// Returns `true` if it is not worth waiting for more messages: there are enough for a write, there is nothing to
    /// send, or only the timer or the end of the session has needed the writer.
    ///
    /// `running` is the number of the peer's calls whose replies are still to come.
    #[doc(hidden)]
    #[must_use]
    pub fn is_batch_complete(&self, running: usize) -> bool {
        let has_enough = self.wire.main.output.messages() >= SEND_MESSAGES.max(running);
        let is_first_call = self.timeout_moved && self.flights.in_flight() <= 1;
        has_enough || is_first_call || !self.wants_transmit() || self.is_closed()
    }

    /// Returns the number of callers that have not taken their replies yet.
    #[must_use]
    #[inline]
    pub fn answers_not_taken(&self) -> usize {
        self.answered
    }

    /// Returns `true` if it is time to tell the peer that its chunks have arrived.
    #[must_use]
    #[inline]
    pub fn is_arrival_due(&self) -> bool {
        self.window_in.is_due()
    }

    /// Returns `true` if chunks can be sent, or if it is time to report those that have arrived.
    #[must_use]
    #[inline]
    pub fn has_chunks_due(&self) -> bool {
        self.is_arrival_due() || (self.failed.is_none() && self.may_send_chunk())
    }

    /// Returns `true` if [these](Self::has_chunks_due) should be sent before the owner reads on.
    #[must_use]
    #[inline]
    pub fn has_chunks_late(&self) -> bool {
        self.window_in.is_late() || (self.failed.is_none() && self.may_send_chunk())
    }

    /// Sets a timeout if chunks wait for the peer to report arrivals, in case it never does.
    fn note_stall(&mut self) {
        if self.stall_next.is_none() && !self.lanes.is_empty() && !self.may_send_chunk() && self.failed.is_none() {
            self.stall_next = self.stall_end();
            self.timeout_moved = true;
        }
    }

    /// Returns the time until which waiting chunks are held back, so that they do not leave in one burst.
    #[inline]
    pub(super) fn paced_until(&self) -> Option<Instant> {
        if self.lanes.is_empty() { None } else { self.window_out.paced_until() }
    }

    /// Returns the time at which waiting chunks will have waited for too long, if there are any.
    pub(super) fn stall_end(&self) -> Option<Instant> {
        if self.lanes.is_empty() || self.window_out.is_open() {
            return None;
        }
        let since = self.window_out.still_since()?;
        Some(later(since, self.limits.write_stall_max))
    }

    #[inline]
    fn may_send_chunk(&self) -> bool {
        !self.lanes.is_empty() && self.window_out.is_open()
    }

    #[inline]
    fn is_credit_due(&self) -> bool {
        self.requests_in.is_due() || self.replies_in.is_due() || self.casts_in.is_due()
    }

    #[inline]
    fn is_pong_due(&self) -> bool {
        self.keepalive.as_ref().is_some_and(Keepalive::pong_due)
    }

    /// Writes the frames that the peer is owed: credit, a pong, and the report of arrived chunks.
    fn write_what_is_due(&mut self) {
        if self.failed.is_some() {
            return;
        }
        if self.is_credit_due() {
            let casts = u32::try_from(self.casts_in.take()).unwrap_or(u32::MAX);
            let requests = self.requests_in.take();
            let replies = self.replies_in.take();
            self.wire.main.output.frame(&Frame::Credit { requests, replies, casts });
        }
        if self.keepalive.as_mut().is_some_and(Keepalive::take_pong) {
            self.wire.main.output.frame(&Frame::Pong);
        }
        if self.window_in.is_due() {
            self.tell_arrival();
        }
    }

    /// Sends one chunk of a lane, and the small messages that follow it. Returns the number of bytes.
    /// `bulk` is the stream for large messages that `out` belongs to, or `None` for the main stream.
    fn send_turn(
        &mut self,
        now: Instant,
        key: LaneKey,
        mut lane: VecDeque<Message>,
        out: &mut VecDeque<Bytes>,
        bulk: Option<usize>,
    ) -> usize {
        let mut moved = 0_usize;
        let mut has_sent_chunk = false;
        while let Some(message) = lane.front_mut() {
            let is_large = message.what.is_cut(message.total, self.agreed.chunk_length_max);
            let is_chunk = is_large || message.what.is_items();
            if is_chunk && has_sent_chunk {
                break;
            }
            has_sent_chunk |= is_chunk;
            let length_max = if is_large { self.agreed.chunk_length_max as usize } else { usize::MAX };
            let pieces = message.take(length_max);
            let is_done = message.payload.is_empty();
            if is_chunk && bulk.is_none() {
                self.window_out.send(now, pieces.iter().map(Bytes::len).sum());
            }
            // Only the frame's head goes through the output buffer. The pieces follow it in `out`, without a copy.
            self.write_from_lane(now, bulk, message, &pieces, is_large, is_done);
            message.begun = true;
            moved = moved.saturating_add(self.wire.get_mut(bulk).output.take(out));
            for piece in pieces {
                moved = moved.saturating_add(piece.len());
                out.push_back(piece);
            }
            // The call's slot must not be reused before the stream has arrived up to here.
            if let (Some(stream), MessageKind::Call { slot, .. }) = (bulk, &message.what)
                && let Some(flight) = self.flights.get_mut(*slot)
            {
                let end = self.wire.bulk.get(stream).map_or(0, |bulk| bulk.end_after(moved));
                flight.bulk_end = Some((stream, end));
            }
            if is_done && let MessageKind::Cast { request, .. } = &message.what {
                let method = request.method.key();
                if let Some(stream) = bulk
                    && let Some(byte_stream) = self.wire.bulk.get(stream)
                {
                    let end = byte_stream.end_after(moved);
                    self.unconfirmed.push_on_bulk(request.instance, &method, stream, end);
                } else {
                    self.cast_sent(request.instance, &method);
                }
            }
            if is_done {
                lane.pop_front();
            }
        }
        let sent = bulk.map_or(0, |stream| self.send_bulk(now, stream, moved));
        self.lanes.give_back(key, lane, sent);
        moved
    }

    /// Writes the head of a message's next frame, which ends with `pieces`.
    fn write_from_lane(
        &mut self,
        now: Instant,
        on: ByteStreamId,
        message: &mut Message,
        pieces: &[Bytes],
        is_large: bool,
        is_done: bool,
    ) {
        let total = is_large.then_some(message.total);
        let chunk = |of| Frame::Chunk { of, payload: &[] };
        let frame = match &mut message.what {
            MessageKind::Call { slot, request } => {
                let Some(flight) = self.flights.get_mut(*slot) else { return };
                flight.stage = if is_done { FlightStage::Sent } else { FlightStage::Partly };
                let id = CallId { slot: *slot, generation: flight.generation };
                if message.begun {
                    chunk(ChunkOf::Call(id))
                } else {
                    let method = self.method_index(on, &request.method.key());
                    Frame::Call { id, request: request.request(now, method, total) }
                }
            }
            MessageKind::Cast { slot, .. } if message.begun => chunk(ChunkOf::Cast(*slot)),
            MessageKind::Cast { slot, request } => {
                if is_large {
                    *slot = self.wire.get_mut(on).take_cast_slot();
                }
                let method = self.method_index(on, &request.method.key());
                Frame::Cast { slot: *slot, request: request.request(now, method, total) }
            }
            MessageKind::Reply { id, .. } if message.begun => chunk(ChunkOf::Reply(*id)),
            &mut MessageKind::Reply { id, thrown } => Frame::Reply { id, thrown, total, payload: &[] },
            &mut MessageKind::Error { id } => Frame::Error { id, error: &[] },
            MessageKind::Items { stream, .. } if message.begun => chunk(ChunkOf::Items(*stream)),
            &mut MessageKind::Items { stream, count, needs_credit } => {
                Frame::Items { stream, count, needs_credit, total, payload: &[] }
            }
            &mut MessageKind::ItemsEnd { stream } => Frame::ItemsEnd { stream, error: &[] },
            MessageKind::Terminated { instance, how } => {
                let frame = Frame::Terminated { instance: *instance, how: how.clone() };
                return self.wire.get_mut(on).output.unbounded_frame(&frame);
            }
        };
        let compression = if message.begun { None } else { message.compression };
        self.wire.get_mut(on).output.open(&frame, compression, pieces);
        // After the message's last frame, release what it has held.
        if !is_done {
            return;
        }
        match message.what {
            MessageKind::Cast { slot, .. } if is_large => self.wire.get_mut(on).cast_slots.push_back(slot),
            MessageKind::Reply { id, .. } | MessageKind::Error { id } => {
                self.inbound.release(id, self.wire.main.output.epoch())
            }
            MessageKind::Items { stream, .. } => self.items_sent(stream, message.total),
            MessageKind::ItemsEnd { stream } => self.items_end_sent(stream),
            MessageKind::Call { .. } | MessageKind::Cast { .. } | MessageKind::Terminated { .. } => {}
        }
    }
}
