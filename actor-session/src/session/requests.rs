//! Calls and casts to the peer, from the queue to the wire.

use std::collections::VecDeque;

use actor_wire::{Instant, SystemError};
use bytes::Bytes;

use super::{Session, calls::remaining_ms, pausing::Resumed};
use crate::{
    byte_stream::ByteStreamId,
    credit::CreditOut,
    event::{CallKey, Delivery, ReplyBody},
    flights::FlightStage,
    frame::{CallId, Frame, Request},
    lanes::{LaneKey, Message, MessageKind},
    methods::{Index, MethodKey},
    passing::Candidate,
    payload::{ArrivedReply, Payload},
    reply_bytes::COPIED_MAX,
    request::{CallState, Pending, Queued},
    shares::Claim,
};

impl Session {
    /// Begins waiting calls and casts while there is room for them. Those to one actor keep their order.
    pub(super) fn begin_waiting(&mut self, now: Instant) {
        if (self.waiting.is_empty() && self.paused.is_empty()) || !self.is_attached() || self.failed.is_some() {
            return;
        }
        loop {
            // The connection's queue and those of single actors take turns. A short request passes only if all are stuck.
            let resumed = self.begin_resumed(now);
            if resumed == Resumed::AwaitsCredit {
                break;
            }
            let has_taken = self.take_first_waiting(now);
            if !has_taken && resumed == Resumed::Nothing && !self.let_request_pass() {
                break;
            }
        }
    }

    /// Moves a short request ahead of large ones that wait for credit. Returns `false` if none may pass. Requests pass
    /// only on a path with a long round trip, where credit is slow to return.
    fn let_request_pass(&mut self) -> bool {
        if !self.window_out.is_long() {
            return false;
        }
        let chunk = self.agreed.chunk_length_max as usize;
        let candidates = self.waiting.iter().map(|key| {
            let pending = self.calls.waiting(*key)?;
            // A request that stays behind those to another actor must keep its place. Instance 0 ensures that: such a
            // request neither passes nor is passed.
            let instance = if pending.behind == pending.instance { pending.instance } else { 0 };
            Some(Candidate { instance, cost: pending.length(), is_large: pending.body.len() > chunk })
        });
        let position = self.passing_requests.choose(candidates, &self.agreed);
        let Some(key) = position.and_then(|position| self.waiting.remove(position)) else { return false };
        self.waiting.push_front(key);
        true
    }

    /// Begins the first request of the connection's queue, moves it to its actor's own queue, or fails it if it is too
    /// long. Returns `false` if there is none, or if it has to wait for credit or a slot.
    fn take_first_waiting(&mut self, now: Instant) -> bool {
        let Some(&key) = self.waiting.front() else { return false };
        self.widen_for(now, key);
        let is_over_share = self.is_over_share(key);
        match self.calls.waiting(key) {
            Some(pending) => {
                let length = pending.body.len() as u64;
                let whole_length = pending.length();
                let limit = self.agreed.message_length_max;
                // An actor that has used up its share gets a queue of its own. `push` below moves the request there.
                if length <= limit && is_over_share {
                    self.paused.hold_back(pending.behind);
                }
                // The peer may have a lower limit than this node.
                if length > limit {
                    self.waiting_bytes = self.waiting_bytes.saturating_sub(whole_length);
                    self.finish(key, Err(SystemError::MessageTooLarge { length, limit }), 0);
                } else if let Some(place) = self.paused.push(pending.behind, key, whole_length) {
                    pending.place = Some(place);
                } else if !is_over_share && self.take_room(key) {
                    let is_large = length > u64::from(self.agreed.chunk_length_max);
                    self.passing_requests.begin(is_large);
                    self.begin(now, key);
                } else {
                    return false;
                }
            }
            // Cancelled, or past its deadline.
            None => self.waiting_stale = self.waiting_stale.saturating_sub(1),
        }
        self.waiting.pop_front();
        true
    }

    /// Begins a call or a cast for which credit was taken.
    pub(super) fn begin(&mut self, now: Instant, key: CallKey) {
        self.note_begin(now);
        let Some(entry) = self.calls.get_mut(key) else { return };
        // Slot 0 is a placeholder. A call gets its real slot below, and a cast ends there.
        let CallState::Waiting(mut pending) = std::mem::replace(&mut entry.state, CallState::Begun { slot: 0 }) else {
            return;
        };
        let length = pending.length();
        self.waiting_bytes = self.waiting_bytes.saturating_sub(length);
        let claim = pending.claim(&self.requests_out);
        let body = Payload::of(std::mem::take(&mut pending.body), self.may_compress);
        self.needs_receipt |= pending.is_delivery();
        let lane = LaneKey::To(pending.behind);
        let whole = body.length <= u64::from(self.agreed.chunk_length_max) && !self.lanes.contains(lane);
        let id = if pending.is_cast {
            // The sender of a cast only waits for it to begin. An empty reply reports that.
            self.finish(key, Ok(ReplyBody::Value(Bytes::new())), 0);
            None
        } else {
            let stage = if whole { FlightStage::Sent } else { FlightStage::Queued };
            let Some(id) = self.flights.take(stage, key, claim) else { return };
            entry.state = CallState::Begun { slot: id.slot };
            Some(id)
        };
        if whole {
            return self.write_whole(now, id, &pending, body);
        }
        match id {
            Some(CallId { slot, .. }) => self.queue(lane, MessageKind::Call { slot, request: pending }, body),
            None => self.queue(lane, MessageKind::Cast { slot: 0, request: pending }, body),
        }
    }

    /// Appends a message to a lane: a queue whose messages are sent in order, in chunks if they are long.
    pub(super) fn queue(&mut self, lane: LaneKey, what: MessageKind, body: Payload) {
        self.needs_receipt |= !matches!(what, MessageKind::Call { .. });
        let Payload { compression, pieces, length: total } = body;
        let payload = VecDeque::from(pieces);
        let _counted = self.unsent.count(total);
        self.lanes.push(lane, Message { what, payload, total, compression, begun: false, _counted });
    }

    /// Writes a request as one frame on the first stream. `id` is `None` for a cast.
    fn write_whole(&mut self, now: Instant, id: Option<CallId>, pending: &Pending, body: Payload) {
        let method = self.method_index(None, &pending.method.key());
        let request = pending.request(now, method, None);
        let frame = match id {
            Some(id) => Frame::Call { id, request },
            None => Frame::Cast { slot: 0, request },
        };
        self.wire.main.output.frame_of_pieces(&frame, body.compression, &body.pieces);
        if id.is_none() {
            self.cast_sent(pending.instance, &pending.method.key());
        }
    }

    /// Returns the method's index. A new method is first defined at the peer.
    #[inline(always)]
    pub(super) fn method_index(&mut self, on: ByteStreamId, method: &MethodKey<'_>) -> u32 {
        let stream = self.wire.get_mut(on);
        match stream.methods_out.index(method.id()) {
            Index::Defined(index) => index,
            Index::New(index) => self.define_method(on, index, method),
        }
    }

    /// Sends the definition of a method, and returns its `index`. The peer may ask for one schema in return.
    #[cold]
    fn define_method(&mut self, on: ByteStreamId, index: u32, method: &MethodKey<'_>) -> u32 {
        let &MethodKey { hash, name, signature, structure } = method;
        self.wire.get_mut(on).output.frame(&Frame::DefineMethod { index, hash, name, signature, structure });
        self.schemas_due = self.schemas_due.saturating_add(1);
        index
    }

    /// Abandons the call in this slot, whose caller no longer waits. Returns `true` if the whole call was sent, so that
    /// the peer may have it.
    pub(super) fn abandon(&mut self, slot: u16) -> bool {
        let Some(flight) = self.flights.get_mut(slot) else { return false };
        flight.call = None;
        if let Some(reply) = &mut flight.reply {
            reply.assembly.discard();
        }
        let stage = flight.stage;
        let Claim { instance, cost, .. } = flight.claim;
        let id = CallId { slot, generation: flight.generation };
        match stage {
            FlightStage::Free => {}
            // The peer has seen nothing of the call, so its slot and its credit are free at once.
            FlightStage::Queued => {
                self.lanes.remove_call(LaneKey::To(instance), slot);
                self.release_flight(slot);
                self.requests_out.give(cost);
            }
            FlightStage::Partly => {
                self.lanes.remove_call(LaneKey::To(instance), slot);
                self.tell_cancelled(id);
                // Nothing more of the call will be sent: only the answer is missing.
                if let Some(flight) = self.flights.get_mut(slot) {
                    flight.stage = FlightStage::Sent;
                }
            }
            FlightStage::Sent => self.tell_cancelled(id),
        }
        stage == FlightStage::Sent
    }

    /// Ends a call, and notifies its caller. Every outcome takes this way.
    ///
    /// A short reply is a copy, and goes to its recipient at once. It then uses no room here, and none of the peer's
    /// credit. The session holds any other outcome until the caller takes it.
    #[inline(always)]
    pub(super) fn finish(&mut self, key: CallKey, result: Result<ReplyBody, SystemError>, cost: u64) {
        let reply = match result {
            Ok(reply) => reply,
            Err(error) => return self.hold(key, Err(error), cost),
        };
        let (ReplyBody::Value(body) | ReplyBody::Thrown(body)) = &reply;
        let recipient = if body.len() <= COPIED_MAX { self.calls.remove_recipient(key) } else { None };
        let Some(to) = recipient else {
            return self.hold(key, Ok(ArrivedReply { body: reply, compression: None }), cost);
        };
        self.replies_in.consume(cost);
        self.deliveries.push(Delivery { to, reply: Some(reply) });
    }

    /// Ends a call with its reply. A compressed one is held if its plain form would be, and its caller decompresses it.
    #[inline(always)]
    pub(super) fn finish_with(&mut self, key: CallKey, reply: ArrivedReply, cost: u64) {
        if reply.decompressed_length().is_some_and(|length| length > COPIED_MAX as u64) {
            self.hold(key, Ok(reply), cost);
        } else {
            self.finish(key, reply.into_plain(), cost);
        }
    }

    /// Keeps an outcome until its caller takes it, and notifies the caller.
    fn hold(&mut self, key: CallKey, result: Result<ArrivedReply, SystemError>, cost: u64) {
        let Some(entry) = self.calls.get_mut(key) else { return self.replies_in.consume(cost) };
        entry.state = CallState::Answered { result, cost };
        self.answered = self.answered.saturating_add(1);
        self.answered_bytes = self.answered_bytes.saturating_add(cost);
        self.wakers.extend(entry.waker.take());
        self.deliveries.extend(entry.recipient.take().map(|to| Delivery { to, reply: None }));
    }

    /// Notes that a waiting call has ended. Its key stays in the connection's queue for now.
    pub(super) fn forget_waiting(&mut self, Queued { behind, place, length }: Queued) {
        self.waiting_bytes = self.waiting_bytes.saturating_sub(length);
        if let Some(place) = place {
            return self.paused.remove(behind, place, length);
        }
        self.waiting_stale = self.waiting_stale.saturating_add(1);
        // Clean up, so that calls cancelled while they waited do not accumulate.
        if self.waiting_stale > self.waiting.len() / 2 {
            self.waiting.retain(|key| self.calls.waiting(*key).is_some());
            self.waiting_stale = 0;
        }
    }
}

impl Pending {
    pub(super) fn claim(&self, credit: &CreditOut) -> Claim {
        Claim { instance: self.behind, cost: credit.cost(self.length()) }
    }

    /// Returns the fields of this request's first frame. The payload is empty, because the caller appends it in pieces.
    pub(super) fn request(&self, now: Instant, method: u32, total: Option<u64>) -> Request<'_> {
        Request {
            instance: self.instance,
            method,
            remaining_ms: remaining_ms(now, self.deadline),
            trace: self.trace,
            chain: &self.chain,
            total,
            payload: &[],
        }
    }
}
