//! Streams of items: sending, receiving, and their ends.

use std::task::{Poll, Waker};

use actor_wire::{EncodeBuffer, Instant, Outcome, SystemError, later, store_waker};

use super::{Session, incoming::check_whole, keep_earlier};
use crate::{
    assembly::Partial,
    close::CloseReason,
    errors,
    frame::{Frame, FrameError, ITEMS_END},
    items::{GROWTH_MAX, InboundItems, IncomingStream, ItemsHead, ItemsPermit, OutgoingItems, OutgoingStream, cost},
    lanes::{LaneKey, MessageKind},
    message_buffer,
    payload::{Payload, plain_length},
};

/// Number of expired streams that a session remembers, in case that a late message refers to one.
const EXPIRED_MAX: usize = 256;

impl Session {
    /// Opens a stream of items to the peer. Returns its number, which becomes a part of the message that refers to it.
    ///
    /// # Errors
    /// `Overloaded` if too many streams are open, or the error with which the session was closed.
    pub fn open_items(&mut self, now: Instant) -> Result<u64, SystemError> {
        self.check_open()?;
        if self.streams.sending.len() >= self.agreed.streams_max as usize {
            return Err(self.too_many_streams());
        }
        self.streams.opened = self.streams.opened.saturating_add(1);
        self.streams.opened_lately = self.streams.opened_lately.saturating_add(1);
        self.streams.sending.insert(self.streams.opened, OutgoingStream::new(now, &self.agreed));
        self.check_streams_by(later(now, self.limits.stream_idle_max));
        Ok(self.streams.opened)
    }

    /// Sends `items` if the reader has room for them. They are then taken out, and the result is the room for the next
    /// ones. The stream's task is woken when there is room again, and when the stream has been closed.
    ///
    /// Returns `None` if nothing can be sent any more: the end was sent, or the reader has closed the stream.
    pub fn poll_send_items(
        &mut self,
        now: Instant,
        stream: u64,
        items: &mut OutgoingItems,
        waker: &Waker,
    ) -> Poll<Option<ItemsPermit>> {
        let can_send = self.is_attached() && self.failed.is_none();
        let Some(sending) = self.streams.sending.get_mut(&stream).filter(|sending| !sending.is_over()) else {
            return Poll::Ready(None);
        };
        store_waker(&mut sending.waker, waker);
        if !can_send {
            return Poll::Pending;
        }
        let is_announced = std::mem::replace(&mut sending.is_announced, true);
        let length = Payload::length_of(&items.body, self.may_compress);
        let cost = cost(items.body.len() as u64, &self.agreed);
        if items.count > 0 {
            sending.awaits_queued = sending.queued > 0 && self.streams.queued.is_crowded();
            let has_credit = sending.count.has(items.count.into()) && sending.bytes.has(cost);
            if sending.awaits_queued || !has_credit || !self.streams.queued.add(length, waker) {
                return Poll::Pending;
            }
            sending.queued = sending.queued.saturating_add(length);
            sending.bytes.take(cost);
            sending.count.take(items.count.into());
            sending.latest = now;
        }
        let room = sending.room(&self.agreed);
        let needs_credit = sending.needs_credit(cost, &self.agreed);
        // A stream that has neither items nor an end at its first poll is announced by an empty batch.
        if items.count > 0 || (!is_announced && items.end.is_none()) {
            let count = std::mem::take(&mut items.count);
            let body = Payload::of(std::mem::take(&mut items.body), self.may_compress);
            self.queue(LaneKey::Items(stream), MessageKind::Items { stream, count, needs_credit }, body);
        }
        if let Some(end) = items.end.take() {
            self.end_items(stream, end);
            return Poll::Ready(None);
        }
        room.map_or(Poll::Pending, |room| Poll::Ready(Some(room)))
    }

    /// Ends a stream to the peer. Items that were accepted are still sent.
    pub fn end_items(&mut self, stream: u64, end: Result<(), SystemError>) {
        let Some(sending) = self.streams.sending.get_mut(&stream).filter(|sending| !sending.has_ended) else { return };
        sending.has_ended = true;
        self.wakers.extend(sending.waker.take());
        let mut body = EncodeBuffer::new();
        if let Err(error) = end {
            body.put_slice(&errors::encode(&error));
        }
        self.queue(LaneKey::Items(stream), MessageKind::ItemsEnd { stream }, Payload::of(body, self.may_compress));
    }

    /// Ends a stream to the peer whose call has ended, unless it has a reader there.
    pub fn abandon_items(&mut self, stream: u64) {
        if self.streams.sending.get(&stream).is_some_and(|sending| !sending.is_read) {
            self.end_items(stream, Err(SystemError::Cancelled));
        }
    }

    /// Begins to read a stream to which a message of the peer refers.
    ///
    /// # Errors
    /// `BadArguments` if a message refers to a stream that was claimed before, `Deadline` if the message was decoded too
    /// late, and `Overloaded` if too many streams are open.
    pub fn claim_items(&mut self, now: Instant, stream: u64) -> Result<(), SystemError> {
        if self.streams.expired.contains(&stream) {
            let after = self.limits.message_stall_max;
            return Err(SystemError::Deadline { after, outcome: Outcome::Unknown });
        }
        if !self.is_closed() {
            self.check_streams_by(later(now, self.limits.stream_idle_max));
            let known = self.streams.receiving.len();
            let limit = self.agreed.streams_max as usize;
            if !self.streams.receiving.contains_key(&stream) && known >= limit.saturating_mul(2) {
                return Err(self.too_many_streams());
            }
            self.streams.receiving.entry(stream).or_insert_with(|| IncomingStream::new(now, &self.agreed));
        }
        let Some(receiving) = self.streams.receiving.get_mut(&stream) else { return Ok(()) };
        if std::mem::replace(&mut receiving.is_claimed, true) {
            let why = format!("stream {stream} was sent twice").into();
            return Err(SystemError::BadArguments { method: "a stream".into(), why });
        }
        // Empty credit tells the peer that the stream has a reader.
        if self.closed.is_none() && receiving.is_open() {
            self.wire.main.output.frame(&Frame::ItemsCredit { stream, count: 0, bytes: 0 });
        }
        Ok(())
    }

    /// Returns the next items of a stream, or its end: `None` if it has finished. The items returned before count as
    /// consumed.
    ///
    /// `Pending` stores the waker and replaces an earlier one. After the end, the stream is closed.
    pub fn poll_items(
        &mut self,
        now: Instant,
        stream: u64,
        waker: &Waker,
    ) -> Poll<Option<Result<InboundItems, SystemError>>> {
        let Some(receiving) = self.streams.receiving.get_mut(&stream) else {
            let lost = self.streams.lost.as_deref().cloned().unwrap_or(SystemError::Cancelled);
            return Poll::Ready(Some(Err(lost)));
        };
        receiving.latest = now;
        let (count, bytes) = std::mem::take(&mut receiving.taken);
        receiving.count.consume(count);
        receiving.bytes.consume(bytes);
        let next = receiving.batches.pop_front();
        if let Some((items, cost)) = &next {
            receiving.taken = (items.count.into(), *cost);
            // If the source waits for credit while the reader waits for items, the window is too small for the round trip.
            // It then doubles, within the limits.
            let grown = self.streams.grown.saturating_add(receiving.bytes.window());
            if items.needs_credit
                && receiving.batches.is_empty()
                && grown <= self.agreed.inbound_bytes_max
                && receiving.bytes.window() < self.agreed.stream_bytes_max.saturating_mul(GROWTH_MAX)
            {
                self.streams.grown = grown;
                receiving.count.grow(receiving.count.window());
                receiving.bytes.grow(receiving.bytes.window());
            }
        }
        let is_due = receiving.count.is_due() || receiving.bytes.is_due();
        if is_due && receiving.is_open() && !receiving.has_end_arrived && self.failed.is_none() {
            let count = u32::try_from(receiving.count.take()).unwrap_or(u32::MAX);
            self.wire.main.output.frame(&Frame::ItemsCredit { stream, count, bytes: receiving.bytes.take() });
        }
        if let Some((items, _)) = next {
            return Poll::Ready(Some(Ok(items)));
        }
        if let Some(end) = receiving.end.take() {
            self.close_items(stream);
            return Poll::Ready(end.err().map(Err));
        }
        store_waker(&mut receiving.waker, waker);
        Poll::Pending
    }

    /// Closes a stream from the peer: nothing will read it any more.
    pub fn close_items(&mut self, stream: u64) {
        let Some(receiving) = self.streams.receiving.get_mut(&stream) else { return };
        receiving.has_reader = false;
        receiving.clear();
        let is_told = std::mem::replace(&mut receiving.is_close_sent, true);
        if receiving.has_end_arrived || self.closed.is_some() {
            self.streams.forget(stream, &self.agreed);
        }
        if !is_told && self.closed.is_none() {
            self.wire.main.output.frame(&Frame::ItemsClose { stream });
        }
    }

    /// Gives the streams that were opened before there was a connection the credit that was agreed.
    pub(super) fn begin_streams(&mut self, now: Instant) {
        let limits = self.agreed;
        let too_many = self.too_many_streams();
        for sending in self.streams.sending.values_mut() {
            let begun = OutgoingStream::new(now, &limits);
            sending.count = begun.count;
            sending.bytes = begun.bytes;
            self.wakers.extend(sending.waker.take());
        }
        let beyond: Vec<_> = self.streams.sending.keys().copied().skip(limits.streams_max as usize).collect();
        for stream in beyond {
            self.end_items(stream, Err(too_many.clone()));
        }
    }

    /// Takes a batch of items, or its first chunk. Items that have no reader still cost credit, and are dropped.
    pub(super) fn receive_items(
        &mut self,
        now: Instant,
        stream: u64,
        head: ItemsHead,
        payload: &[u8],
    ) -> Result<(), CloseReason> {
        let ItemsHead { count, total, compression, .. } = head;
        let chunk = self.agreed.chunk_length_max;
        let length = plain_length(compression, total.unwrap_or(payload.len() as u64), payload)?;
        // The last of several short items may be as long as a message.
        let limit = self.agreed.message_length_max.saturating_add(chunk.into());
        if length > limit {
            return Err(CloseReason::MessageLength { length, limit });
        }
        self.note_part(total, payload);
        // `total` is set only for a first chunk, whose bytes `note_part` has counted. A whole batch is counted here.
        if total.is_none() && self.wire.bulk.is_empty() {
            self.window_in.arrive(payload.len());
        }
        self.find_stream(now, stream)?;
        let cost = cost(length, &self.agreed);
        let Some(receiving) = self.streams.receiving.get_mut(&stream) else { return Ok(()) };
        if receiving.has_end_arrived || receiving.partial.is_some() {
            return self.anomaly("items after the end of their stream");
        }
        let is_first = !std::mem::replace(&mut receiving.is_announced, true);
        if count == 0 {
            // The first batch may be empty, to announce the stream. One later empty batch marks it as endless.
            let may_be_endless = !receiving.is_endless;
            if length > 0 || !(is_first || may_be_endless) {
                return self.anomaly("an empty batch of items");
            }
            if !is_first {
                receiving.is_endless = true;
                // A reader that passes the stream on has to learn of it.
                self.wakers.extend(receiving.waker.take());
            }
            return Ok(());
        }
        if !receiving.count.begin(count.into()) || !receiving.bytes.begin(cost) {
            return Err(CloseReason::CreditExceeded { of: "items of a stream" });
        }
        receiving.latest = now;
        if let Some(total) = total {
            let mut partial = Partial::begin(head, cost, now, (payload, total), chunk, &self.buffered)?;
            if !receiving.is_open() {
                partial.assembly.discard();
            }
            receiving.partial = Some(partial);
            return Ok(());
        }
        check_whole(payload, chunk)?;
        if receiving.is_open() {
            // Copied, because a reader may take the items late, and must not keep the whole read buffer alive.
            let body = message_buffer::copy(payload);
            receiving.batches.push_back((InboundItems::new(head, body, self.buffered.count(length)), cost));
            self.wakers.extend(receiving.waker.take());
        }
        Ok(())
    }

    pub(super) fn receive_chunk_of_items(
        &mut self,
        now: Instant,
        stream: u64,
        payload: &[u8],
    ) -> Result<(), CloseReason> {
        let receiving = self.streams.receiving.get_mut(&stream).filter(|receiving| receiving.partial.is_some());
        let Some(receiving) = receiving else { return self.anomaly("a chunk of unknown items") };
        let Some(Partial { head, cost, assembly }) = Partial::complete(&mut receiving.partial, now, payload)? else {
            return Ok(());
        };
        self.is_partial = false;
        receiving.latest = now;
        if let Some(body) = assembly.finish() {
            let length = plain_length(head.compression, body.len() as u64, &body)?;
            receiving.batches.push_back((InboundItems::new(head, body, self.buffered.count(length)), cost));
            self.wakers.extend(receiving.waker.take());
        }
        Ok(())
    }

    pub(super) fn receive_items_end(&mut self, now: Instant, stream: u64, error: &[u8]) -> Result<(), CloseReason> {
        let end = if error.is_empty() {
            Ok(())
        } else {
            Err(errors::decode(error).ok_or(FrameError::Malformed { kind: ITEMS_END, field: "error" })?)
        };
        self.find_stream(now, stream)?;
        let Some(receiving) = self.streams.receiving.get_mut(&stream) else { return Ok(()) };
        if receiving.partial.is_some() || receiving.has_end_arrived {
            return self.anomaly("an unexpected end of a stream");
        }
        receiving.has_end_arrived = true;
        receiving.latest = now;
        if !receiving.has_reader {
            self.streams.forget(stream, &self.agreed);
            return Ok(());
        }
        receiving.end.get_or_insert(end);
        self.wakers.extend(receiving.waker.take());
        Ok(())
    }

    /// Adds the reader's credit to an outgoing stream. Only the first credit may be empty: it shows that the peer has
    /// begun to read.
    pub(super) fn receive_items_credit(
        &mut self,
        now: Instant,
        stream: u64,
        count: u32,
        bytes: u64,
    ) -> Result<(), CloseReason> {
        let sending = self.streams.sending.get_mut(&stream).filter(|sending| !sending.is_closed);
        let Some(sending) = sending else { return self.anomaly("credit for an unknown stream") };
        if !sending.count.give(count.into()) || !sending.bytes.give(bytes) {
            return Err(CloseReason::CreditOverflow { of: "items of a stream" });
        }
        sending.latest = now;
        self.wakers.extend(sending.waker.take());
        let was_read = std::mem::replace(&mut sending.is_read, true);
        if was_read && count == 0 && bytes == 0 {
            return self.anomaly("credit for nothing");
        }
        Ok(())
    }

    /// Handles the reader's close of a stream. The peer forgets a stream only at its end, so that is sent in any case.
    pub(super) fn receive_items_close(&mut self, stream: u64) -> Result<(), CloseReason> {
        let sending = self.streams.sending.get_mut(&stream).filter(|sending| !sending.is_closed);
        let Some(sending) = sending else { return self.anomaly("the close of an unknown stream") };
        sending.is_closed = true;
        self.wakers.extend(sending.waker.take());
        if sending.is_end_sent {
            self.streams.sending.remove(&stream);
        } else {
            self.end_items(stream, Ok(()));
        }
        Ok(())
    }

    /// Notes that items were handed to the transport.
    pub(super) fn items_sent(&mut self, stream: u64, length: u64) {
        self.streams.queued.remove(length, &mut self.wakers);
        let Some(sending) = self.streams.sending.get_mut(&stream) else { return };
        sending.queued = sending.queued.saturating_sub(length);
        if sending.awaits_queued && (sending.queued == 0 || self.streams.queued.is_low()) {
            self.wakers.extend(sending.waker.take());
        }
    }

    /// Notes that the end of a stream was handed to the transport.
    pub(super) fn items_end_sent(&mut self, stream: u64) {
        if let Some(sending) = self.streams.sending.get_mut(&stream) {
            sending.is_end_sent = true;
            if sending.is_closed {
                self.streams.sending.remove(&stream);
            }
        }
    }

    /// Ends the streams that stand still, and closes those to which no message has referred.
    pub(super) fn check_streams(&mut self, now: Instant) {
        if self.streams.check_at.is_none_or(|at| at > now) {
            return;
        }
        let idle = self.limits.stream_idle_max;
        let error = SystemError::Deadline { after: idle, outcome: Outcome::Unknown };
        let mut next = None::<Instant>;
        let mut stopped = Vec::new();
        // Also collects the earliest of the times that are still to come, for the next check.
        let mut is_over = |at: Instant| {
            if at > now {
                keep_earlier(&mut next, at);
            }
            at <= now
        };
        for (stream, sending) in &self.streams.sending {
            if !sending.is_over() && is_over(later(sending.latest, idle)) {
                stopped.push(*stream);
            }
        }
        for stream in stopped.drain(..) {
            self.end_items(stream, Err(error.clone()));
        }
        let mut unclaimed = Vec::new();
        for (stream, receiving) in &self.streams.receiving {
            if !receiving.is_claimed && receiving.has_reader {
                if is_over(later(receiving.latest, self.limits.message_stall_max)) {
                    unclaimed.push(*stream);
                }
            } else if receiving.is_open() && receiving.end.is_none() && is_over(later(receiving.latest, idle)) {
                stopped.push(*stream);
            }
        }
        self.streams.check_at = next;
        for stream in stopped {
            self.fail_stream(stream, error.clone());
        }
        for stream in unclaimed {
            self.close_items(stream);
            self.streams.expired.push_back(stream);
            if self.streams.expired.len() > EXPIRED_MAX {
                self.streams.expired.pop_front();
            }
        }
    }

    /// Fails the streams from the peer that hold the most memory, until half of what all of them hold is free.
    pub(super) fn refuse_items(&mut self, error: &SystemError) {
        let held = self.streams.receiving.iter().map(|(stream, receiving)| (receiving.held(), *stream));
        let mut held: Vec<_> = held.filter(|(held, _)| *held > 0).collect();
        held.sort_unstable();
        let all = held.iter().fold(0_u64, |all, (held, _)| all.saturating_add(*held));
        let mut freed = 0_u64;
        while freed < all.div_ceil(2)
            && let Some((held, stream)) = held.pop()
        {
            freed = freed.saturating_add(held);
            self.fail_stream(stream, error.clone());
        }
    }

    /// Ends all streams with the session. Those that have arrived completely can still be read.
    pub(super) fn end_streams(&mut self, lost: &SystemError) {
        for sending in std::mem::take(&mut self.streams.sending).into_values() {
            self.wakers.extend(sending.waker);
        }
        self.streams.receiving.retain(|_, receiving| {
            receiving.partial = None;
            self.wakers.extend(receiving.waker.take());
            receiving.has_reader && (receiving.is_claimed || receiving.end.is_some())
        });
        for receiving in self.streams.receiving.values_mut() {
            receiving.end.get_or_insert_with(|| Err(lost.clone()));
        }
        self.streams.lost = Some(Box::new(lost.clone()));
        self.streams.check_at = None;
        self.streams.queued = Default::default();
    }

    /// Ends a stream from the peer with an error of this node. The items that were not read are dropped.
    pub fn fail_stream(&mut self, stream: u64, error: SystemError) {
        let Some(receiving) = self.streams.receiving.get_mut(&stream).filter(|receiving| receiving.has_reader) else {
            return;
        };
        receiving.clear();
        receiving.end = Some(Err(error));
        self.wakers.extend(receiving.waker.take());
        if !receiving.is_close_sent {
            receiving.is_close_sent = true;
            self.wire.main.output.frame(&Frame::ItemsClose { stream });
        }
    }

    /// Makes sure that there is an entry for a stream from the peer.
    fn find_stream(&mut self, now: Instant, stream: u64) -> Result<(), CloseReason> {
        if self.streams.receiving.contains_key(&stream) {
            return Ok(());
        }
        // Ends can be overtaken by new streams, if the transport has several streams of its own.
        let limit = self.agreed.streams_max;
        if self.streams.receiving.len() >= (limit as usize).saturating_mul(2) {
            return Err(CloseReason::TooManyStreams { limit });
        }
        self.streams.receiving.insert(stream, IncomingStream::new(now, &self.agreed));
        self.check_streams_by(later(now, self.limits.message_stall_max));
        Ok(())
    }

    /// Makes sure that `check_streams` runs by this time.
    fn check_streams_by(&mut self, at: Instant) {
        if keep_earlier(&mut self.streams.check_at, at) {
            self.timeout_moved = true;
        }
    }

    fn too_many_streams(&self) -> SystemError {
        let limit = self.agreed.streams_max;
        let what =
            format!("{limit} streams are open on the connection, which is the limit (see `Limits::streams_max`)")
                .into();
        SystemError::Overloaded { what }
    }
}
