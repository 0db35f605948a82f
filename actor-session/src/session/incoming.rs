//! Receiving calls, casts (one-way messages) and replies.

use std::{sync::Arc, time::Duration};

use actor_wire::{FOR_EVER, Instant, SystemError, compression::Compression, later};
use bytes::Bytes;

use super::{METHODS_LENGTH_MAX, STREAMS_BYTES_MAX, Session, keep_earlier};
use crate::{
    assembly::Partial,
    byte_stream::ByteStreamId,
    close::CloseReason,
    credit::CreditIn,
    errors,
    event::{Ancestry, Event, InboundCall, InboundKey, ReplyBody},
    flights::FlightStage,
    frame::{CallId, ChunkOf, FrameError, Request},
    inbound::InboundState,
    lanes::LaneKey,
    methods::RemoteMethod,
    payload::{ArrivedReply, ReplyHead, plain_length},
    reply_bytes::ReplyBytes,
};

/// The peer's calls and casts of which only a part has arrived.
#[doc(hidden)]
#[derive(Debug, Clone, Copy)]
pub struct IncompleteRequests {
    /// The bytes that have arrived.
    pub received: u64,
    /// The bytes that are still to come, including those that decompressing will add.
    pub left: u64,
    /// Set if this is one call, and the peer has no other request on this node.
    pub deadline_if_alone: Option<Instant>,
}

impl Session {
    /// Takes a call, or its first chunk. A whole one becomes an event, whose arguments are a slice of `batch`.
    #[inline(always)]
    pub(super) fn receive_call(
        &mut self,
        now: Instant,
        on: ByteStreamId,
        id: CallId,
        request: &Request<'_>,
        compression: Option<Compression>,
        batch: &Bytes,
    ) -> Result<(), CloseReason> {
        // `total` is set only if the message comes in chunks. The payload is then its first chunk.
        let method = self.method(on, request.method)?;
        let sent_length = request.total.unwrap_or(request.payload.len() as u64);
        let length = plain_length(compression, sent_length, request.payload)?;
        let limit = self.agreed.message_length_max;
        self.note_part(request.total, request.payload);
        let slot = self.inbound.begin(id, self.wire.main.output.epoch())?;
        // Only this call fails. Its slot stays taken until its remaining chunks have arrived and were dropped.
        if length > limit {
            slot.state = InboundState::Refused { left: sent_length };
            slot.epoch = self.wire.main.output.epoch();
            self.refuse(id, &SystemError::MessageTooLarge { length, limit });
            return self.drop_chunk(id, request.payload);
        }
        let length_with_chain = length.saturating_add(request.chain.len() as u64);
        let cost = charge(&mut self.requests_in, length_with_chain, "bytes of calls and casts")?;
        slot.instance = request.instance;
        slot.cost = cost;
        let remaining = Duration::from_millis(request.remaining_ms).min(self.limits.call_deadline_max);
        match request.total {
            None => {
                check_whole(request.payload, self.agreed.chunk_length_max)?;
                slot.state = InboundState::Running;
                let call = inbound_call(request, method, remaining, compression, batch.slice_ref(request.payload));
                self.events.push_back(Event::Call(InboundKey(id), call));
            }
            Some(total) => {
                let chunk = self.agreed.chunk_length_max;
                let expires = later(now, remaining);
                let head = (inbound_call(request, method, remaining, compression, Bytes::new()), expires);
                let partial = Partial::begin(head, cost, now, (request.payload, total), chunk, &self.buffered)?;
                slot.state = InboundState::Receiving(partial);
                self.note_expiry(expires.min(later(now, self.limits.message_stall_max)));
            }
        }
        Ok(())
    }

    /// Takes a cast, or its first chunk. A cast has no reply that could refuse it, so one that is too long ends the session.
    pub(super) fn receive_cast(
        &mut self,
        now: Instant,
        on: ByteStreamId,
        slot: u16,
        request: &Request<'_>,
        compression: Option<Compression>,
        batch: &Bytes,
    ) -> Result<(), CloseReason> {
        let method = self.method(on, request.method)?;
        let length = plain_length(compression, request.total.unwrap_or(request.payload.len() as u64), request.payload)?;
        self.check_length(length)?;
        self.note_part(request.total, request.payload);
        charge(&mut self.casts_in, 1, "casts")?;
        let length_with_chain = length.saturating_add(request.chain.len() as u64);
        let cost = charge(&mut self.requests_in, length_with_chain, "bytes of calls and casts")?;
        // For a cast, 0 stands for no deadline.
        let remaining = match request.remaining_ms {
            0 => FOR_EVER,
            ms => Duration::from_millis(ms).min(self.limits.call_deadline_max),
        };
        let Some(total) = request.total else {
            check_whole(request.payload, self.agreed.chunk_length_max)?;
            let call = inbound_call(request, method, remaining, compression, batch.slice_ref(request.payload));
            self.cast_arrived(call, cost);
            return Ok(());
        };
        if u32::from(slot) >= self.agreed.casts_in_flight_max {
            return Err(CloseReason::CreditExceeded { of: "casts" });
        }
        let call = inbound_call(request, method, remaining, compression, Bytes::new());
        let chunk = self.agreed.chunk_length_max;
        let partial = Partial::begin(call, cost, now, (request.payload, total), chunk, &self.buffered)?;
        self.note_expiry(later(now, self.limits.message_stall_max));
        let position = usize::from(slot);
        let casts = &mut self.wire.get_mut(on).partial_casts;
        casts.resize_with(casts.len().max(position.saturating_add(1)), || None);
        let vacant = casts.get_mut(position).filter(|entry| entry.is_none()).ok_or(CloseReason::CallIdReused)?;
        *vacant = Some(partial);
        Ok(())
    }

    /// Takes a result or a method's own error, or its first chunk. A whole one ends its call, and frees the slot.
    #[inline(always)]
    pub(super) fn receive_reply(
        &mut self,
        now: Instant,
        id: CallId,
        head: ReplyHead,
        total: Option<u64>,
        payload: &[u8],
        replies: &mut ReplyBytes<'_>,
    ) -> Result<(), CloseReason> {
        let length = plain_length(head.compression, total.unwrap_or(payload.len() as u64), payload)?;
        self.check_length(length)?;
        self.note_part(total, payload);
        let cost = charge(&mut self.replies_in, length, "bytes of replies")?;
        let flight =
            self.flights.known(id).filter(|flight| flight.stage == FlightStage::Sent && flight.reply.is_none());
        let Some(flight) = flight else {
            // Every call is answered exactly once, even a cancelled one, so a late reply always finds its slot.
            self.replies_in.consume(cost);
            return self.anomaly("a reply to an unknown call");
        };
        match total {
            None => {
                check_whole(payload, self.agreed.chunk_length_max)?;
                let call = flight.call;
                self.release_flight(id.slot);
                match call {
                    Some(key) => {
                        self.unconfirmed.call_answered(key.generation);
                        self.finish_with(key, arrived_reply(head, replies.take(payload)), cost);
                    }
                    // The call was cancelled, or its deadline has passed.
                    None => {
                        self.replies_in.consume(cost);
                        self.events.push_back(Event::LateReply);
                    }
                }
            }
            Some(total) => {
                let chunk = self.agreed.chunk_length_max;
                let mut partial = Partial::begin(head, cost, now, (payload, total), chunk, &self.buffered)?;
                // No caller waits any more. The chunks are still counted, to find the end of the reply.
                if flight.call.is_none() {
                    partial.assembly.discard();
                    self.events.push_back(Event::LateReply);
                }
                flight.reply = Some(partial);
            }
        }
        Ok(())
    }

    /// Ends a call with the peer's system error. Unlike a result, that may arrive before the whole call was sent.
    pub(super) fn receive_error(&mut self, id: CallId, error: &[u8]) -> Result<(), CloseReason> {
        // 5 is the kind of an ERROR frame.
        let error = errors::decode(error).ok_or(FrameError::Malformed { kind: 5, field: "error" })?;
        let Some(flight) = self.flights.known(id).filter(|flight| flight.reply.is_none()) else {
            return self.anomaly("an error for an unknown call");
        };
        let call = flight.call;
        let stage = flight.stage;
        let instance = flight.claim.instance;
        if stage == FlightStage::Partly {
            // The rest of the call is not needed. The peer waits for a cancellation as its end.
            self.lanes.remove_call(LaneKey::To(instance), id.slot);
            self.tell_cancelled(id);
        }
        self.release_flight(id.slot);
        if let Some(key) = call {
            self.finish(key, Err(error), 0);
        }
        Ok(())
    }

    /// Takes a further chunk of a message whose first chunk has arrived. `on` is `None` for the connection's first
    /// stream.
    pub(super) fn receive_chunk(
        &mut self,
        now: Instant,
        on: ByteStreamId,
        of: ChunkOf,
        payload: &[u8],
    ) -> Result<(), CloseReason> {
        self.is_partial = true;
        // On streams for large messages, `note_arrival` counts all bytes.
        if on.is_none() {
            self.window_in.arrive(payload.len());
        }
        match of {
            ChunkOf::Call(id) => self.receive_chunk_of_call(now, id, payload),
            ChunkOf::Reply(id) => self.receive_chunk_of_reply(now, id, payload),
            ChunkOf::Cast(slot) => self.receive_chunk_of_cast(now, on, slot, payload),
            ChunkOf::Items(stream) => self.receive_chunk_of_items(now, stream, payload),
        }
    }

    /// Handles the peer's cancellation of a call, according to how far the call has come.
    pub(super) fn receive_cancel(&mut self, id: CallId) -> Result<(), CloseReason> {
        let Some(slot) = self.inbound.latest(id) else {
            let is_late = self.inbound.take_late_cancel(id);
            return if is_late { Ok(()) } else { self.anomaly("the cancellation of an unknown call") };
        };
        let was_cancelled = std::mem::replace(&mut slot.cancelled, true);
        match &slot.state {
            // The owner has not seen the call yet, so the session answers it.
            InboundState::Receiving(_) => {
                let cost = slot.cost;
                self.requests_in.consume(cost);
                self.refuse(id, &SystemError::Cancelled);
                self.inbound.release(id, self.wire.main.output.epoch());
            }
            // The error was sent already, and no more chunks will follow.
            InboundState::Refused { .. } => {
                let epoch = slot.epoch;
                self.inbound.release(id, epoch);
            }
            _ if was_cancelled => return self.anomaly("a second cancellation of one call"),
            InboundState::Running => self.events.push_back(Event::Cancel(InboundKey(id))),
            // The cancellation crossed the reply.
            InboundState::Replying | InboundState::Free => {}
        }
        Ok(())
    }

    fn receive_chunk_of_call(&mut self, now: Instant, id: CallId, payload: &[u8]) -> Result<(), CloseReason> {
        let Some(slot) = self.inbound.latest(id) else { return self.anomaly("a chunk of an unknown call") };
        match &mut slot.state {
            InboundState::Receiving(receiving) => {
                if receiving.assembly.push(now, payload)? {
                    self.is_partial = false;
                    let received = std::mem::replace(&mut slot.state, InboundState::Running);
                    if let InboundState::Receiving(receiving) = received {
                        let Partial { head: (mut call, _), assembly, .. } = *receiving;
                        call.body = assembly.finish().unwrap_or_default();
                        self.events.push_back(Event::Call(InboundKey(id), call));
                    }
                }
                Ok(())
            }
            InboundState::Refused { .. } => self.drop_chunk(id, payload),
            _ => self.anomaly("a chunk of an unknown call"),
        }
    }

    /// Drops a chunk of a call that was refused. The last one frees the slot.
    fn drop_chunk(&mut self, id: CallId, payload: &[u8]) -> Result<(), CloseReason> {
        let chunk = u64::from(self.agreed.chunk_length_max);
        if let Some(slot) = self.inbound.latest(id)
            && let InboundState::Refused { left } = &mut slot.state
        {
            let length = payload.len() as u64;
            let expected = chunk.min(*left);
            if length != expected {
                return Err(CloseReason::ChunkLength { length, expected });
            }
            *left = left.saturating_sub(length);
            if *left == 0 {
                let epoch = slot.epoch;
                self.inbound.release(id, epoch);
            }
        }
        Ok(())
    }

    fn receive_chunk_of_reply(&mut self, now: Instant, id: CallId, payload: &[u8]) -> Result<(), CloseReason> {
        let flight = self.flights.known(id).filter(|flight| flight.reply.is_some());
        let Some(flight) = flight else { return self.anomaly("a chunk of an unknown reply") };
        let call = flight.call;
        if let Some(Partial { head, cost, assembly }) = Partial::complete(&mut flight.reply, now, payload)? {
            self.is_partial = false;
            self.release_flight(id.slot);
            match (assembly.finish(), call) {
                (Some(body), Some(key)) => self.finish_with(key, arrived_reply(head, body), cost),
                _ => self.replies_in.consume(cost),
            }
        }
        Ok(())
    }

    fn receive_chunk_of_cast(
        &mut self,
        now: Instant,
        on: ByteStreamId,
        slot: u16,
        payload: &[u8],
    ) -> Result<(), CloseReason> {
        let place = self.wire.get_mut(on).partial_casts.get_mut(usize::from(slot)).filter(|place| place.is_some());
        let Some(place) = place else { return self.anomaly("a chunk of an unknown cast") };
        if let Some(Partial { head: mut call, cost, assembly }) = Partial::complete(place, now, payload)? {
            self.is_partial = false;
            match assembly.finish() {
                Some(body) => {
                    call.body = body;
                    self.cast_arrived(call, cost);
                }
                // The cast was refused.
                None => self.casts_in.consume(1),
            }
        }
        Ok(())
    }

    /// Describes the peer's calls and casts of which only a part has arrived, if there are any.
    #[doc(hidden)]
    #[must_use]
    pub fn incomplete_requests(&self) -> Option<IncompleteRequests> {
        let calls =
            self.inbound.incomplete().map(|(_, call)| (&call.assembly, growth(&call.head.0, call), Some(call.head.1)));
        let casts = self.wire.iter().flat_map(|stream| &stream.partial_casts).flatten();
        let is_alone = self.inbound.busy() == 1 && self.casts_in.held() == 0;
        let mut all = IncompleteRequests { received: 0, left: 0, deadline_if_alone: None };
        for (assembly, growth, deadline) in
            calls.chain(casts.map(|cast| (&cast.assembly, growth(&cast.head, cast), None)))
        {
            if !assembly.is_discarded() {
                all.received = all.received.saturating_add(assembly.received());
                all.left = all.left.saturating_add(assembly.left()).saturating_add(growth);
                all.deadline_if_alone = if is_alone { deadline } else { None };
            }
        }
        if all.left > 0 { Some(all) } else { None }
    }

    /// Drops all incomplete messages from the peer because memory is short.
    ///
    /// Calls are answered with `Overloaded`. Casts are reported as `Event::Refused`, with the same error. This node's
    /// calls whose replies were arriving fail with `ReplyTooLarge`. Streams of items that hold much end with `Overloaded`.
    ///
    /// # Errors
    /// Fails if the names of the methods that the peer has defined are so long that only the end of the session frees
    /// enough memory. The owner then proceeds as for [`receive`](Self::receive).
    pub fn refuse_incomplete(&mut self) -> Result<(), CloseReason> {
        // This runs for each read while memory is short, and the search takes long if many calls are in flight.
        if self.has_unread_data() {
            self.drop_unread_data();
        }
        let is_small = self.wire.methods_bytes() <= METHODS_LENGTH_MAX && self.streams_bytes() <= STREAMS_BYTES_MAX;
        if is_small { Ok(()) } else { self.fail(CloseReason::NoMemory) }
    }

    fn drop_unread_data(&mut self) {
        let error = SystemError::Overloaded {
            what: "the node's limit for bytes of messages is reached (see `Limits::inbound_bytes_per_node_max`)".into(),
        };
        let calls: Vec<_> = self.inbound.incomplete().map(|(id, _)| id).collect();
        for id in calls {
            self.refuse_rest(id, &error);
        }
        let casts = self.wire.iter_mut().flat_map(|stream| &mut stream.partial_casts);
        for cast in casts.flatten().filter(|cast| !cast.assembly.is_discarded()) {
            cast.assembly.discard();
            self.requests_in.consume(std::mem::take(&mut cast.cost));
            let instance = cast.head.instance;
            let method = cast.head.method.clone();
            self.events.push_back(Event::Refused { instance, method, error: error.clone() });
        }
        let mut failed = Vec::new();
        for (call, assembly) in self.flights.incomplete_replies() {
            let error = SystemError::ReplyTooLarge { length: assembly.total(), limit: assembly.received() };
            assembly.discard();
            if let Some(call) = call.take() {
                failed.push((call, error));
            }
        }
        for (call, error) in failed {
            self.finish(call, Err(error), 0);
        }
        self.refuse_items(&error);
    }

    /// Answers an incomplete call with an error. Its remaining chunks are dropped when they arrive.
    pub(super) fn refuse_rest(&mut self, id: CallId, error: &SystemError) {
        let epoch = self.wire.main.output.epoch();
        let Some(slot) = self.inbound.latest(id) else { return };
        let InboundState::Receiving(receiving) = &slot.state else { return };
        let left = receiving.assembly.left();
        let cost = slot.cost;
        slot.state = InboundState::Refused { left };
        slot.epoch = epoch;
        self.requests_in.consume(cost);
        self.refuse(id, error);
    }

    /// Returns the earliest time at which the peer is overdue: with the next chunk of a call or a cast, or with a schema
    /// that this node has asked for.
    pub(super) fn stalls_at(&self) -> Option<Instant> {
        let casts =
            self.wire.iter().flat_map(|stream| &stream.partial_casts).flatten().map(|cast| cast.assembly.latest());
        let calls = self.inbound.incomplete().map(|(_, receiving)| receiving.assembly.latest());
        let waits_since = calls.chain(casts).chain(self.schema_asked).min()?;
        Some(later(waits_since, self.limits.message_stall_max))
    }

    /// Makes sure that `handle_timeout` checks the peer's incomplete messages by this time.
    pub(super) fn note_expiry(&mut self, expiry: Instant) {
        if keep_earlier(&mut self.expiry_next, expiry) {
            self.timeout_moved = true;
        }
    }

    /// Notes that the first part of a chunked message has arrived.
    #[inline]
    pub(super) fn note_part(&mut self, total: Option<u64>, payload: &[u8]) {
        if total.is_some() {
            self.is_partial = true;
            // On streams for large messages all bytes are counted, not only these.
            if self.wire.bulk.is_empty() {
                self.window_in.arrive(payload.len());
            }
        }
    }

    /// Returns the method that the peer has defined under this index. Each request lowers `unused_methods`, by which
    /// `receive_method` notices a peer that keeps defining methods without calling them.
    #[inline]
    fn method(&mut self, on: ByteStreamId, index: u32) -> Result<Arc<RemoteMethod>, CloseReason> {
        self.unused_methods = self.unused_methods.saturating_sub(1);
        self.wire.get_mut(on).methods_in.get(index).cloned().ok_or(CloseReason::UndefinedMethod { index })
    }

    #[inline]
    fn check_length(&self, length: u64) -> Result<(), CloseReason> {
        let limit = self.agreed.message_length_max;
        if length > limit { Err(CloseReason::MessageLength { length, limit }) } else { Ok(()) }
    }
}

/// Takes the peer's credit for a message that begins to arrive. Returns its cost.
#[inline]
fn charge(credit: &mut CreditIn, length: u64, of: &'static str) -> Result<u64, CloseReason> {
    let cost = credit.cost(length);
    if credit.begin(cost) { Ok(cost) } else { Err(CloseReason::CreditExceeded { of }) }
}

/// Checks that a message in one frame is not longer than a chunk.
#[inline]
pub(super) fn check_whole(payload: &[u8], chunk: u32) -> Result<(), CloseReason> {
    let length = payload.len() as u64;
    let expected = u64::from(chunk);
    if length > expected { Err(CloseReason::ChunkLength { length, expected }) } else { Ok(()) }
}

#[inline(always)]
fn inbound_call(
    request: &Request<'_>,
    method: Arc<RemoteMethod>,
    remaining: Duration,
    compression: Option<Compression>,
    body: Bytes,
) -> InboundCall {
    let &Request { instance, trace, chain, .. } = request;
    let has_ancestry = trace.is_some() || !chain.is_empty();
    let ancestry = if has_ancestry { Some(Box::new(Ancestry { trace, chain: chain.into() })) } else { None };
    InboundCall { instance, method, remaining, ancestry, body, compression }
}

#[inline(always)]
fn arrived_reply(ReplyHead { thrown, compression }: ReplyHead, body: Bytes) -> ArrivedReply {
    let body = if thrown { ReplyBody::Thrown(body) } else { ReplyBody::Value(body) };
    ArrivedReply { body, compression }
}

/// Returns how many bytes an incomplete request gains when it is decompressed. Its cost counts its plain length.
fn growth<H>(request: &InboundCall, partial: &Partial<H>) -> u64 {
    if request.compression.is_some() { partial.cost.saturating_sub(partial.assembly.total()) } else { 0 }
}
