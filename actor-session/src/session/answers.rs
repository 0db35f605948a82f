//! Replies to the peer's calls, from the owner to the wire.

use std::task::{Poll, Waker};

use actor_wire::{EncodeBuffer, Instant, SystemError, Terminated};

use super::Session;
use crate::{
    answer_queue::Answer,
    close::CloseReason,
    errors,
    event::{InboundKey, Reply},
    frame::{CallId, Frame},
    inbound::InboundState,
    lanes::{LaneKey, MessageKind},
    payload::Payload,
};

/// Number of extra slots that may wait for the peer even when memory is used up.
const UNREAD_EXTRA_MAX: usize = 256;

impl Session {
    /// Answers a call from the peer. Returns `false` if the session was closed, or the call was answered before: the reply
    /// is then dropped.
    ///
    /// The caller gets `ReplyTooLarge` instead if the result is longer than a message may be. Any other reply waits until the
    /// peer takes it. To bound their memory, let new calls wait while their actor [is paced](Self::is_paced).
    pub fn reply(&mut self, key: InboundKey, reply: Reply) -> bool {
        match reply {
            Reply::Value(mut body) => {
                let thrown = false;
                self.reply_with(key, thrown, &mut body)
            }
            Reply::Thrown(mut body) => {
                let thrown = true;
                self.reply_with(key, thrown, &mut body)
            }
            Reply::System(error) => {
                let Some(instance) = self.end_call(key) else { return false };
                if matches!(error, SystemError::ShuttingDown) {
                    // The connection may end before the actor's earlier replies have left, and the caller could then not
                    // tell that this call has not run.
                    self.refuse(key.0, &error);
                    self.inbound.release(key.0, self.wire.main.output.epoch());
                } else {
                    self.answer_error(key.0, instance, &error);
                }
                true
            }
        }
    }

    /// [Replies](Self::reply) with the method's result, or with its own error if `thrown` is set. `body` is taken if it
    /// cannot be copied at once.
    #[inline(always)]
    #[doc(hidden)]
    pub fn reply_with(&mut self, key: InboundKey, thrown: bool, body: &mut EncodeBuffer) -> bool {
        let Some(instance) = self.end_call(key) else { return false };
        self.answer_call(key.0, instance, thrown, body);
        true
    }

    /// Frees the credit of a call. Returns the actor that it called, or `None` if the call was not running.
    #[inline(always)]
    fn end_call(&mut self, InboundKey(id): InboundKey) -> Option<u64> {
        let slot = self.inbound.latest(id).filter(|slot| matches!(slot.state, InboundState::Running))?;
        slot.state = InboundState::Replying;
        self.requests_in.consume(slot.cost);
        Some(slot.instance)
    }

    /// Sends the result of a call, or `ReplyTooLarge`.
    #[inline(always)]
    fn answer_call(&mut self, id: CallId, instance: u64, thrown: bool, body: &mut EncodeBuffer) {
        let length = body.len() as u64;
        let limit = self.agreed.message_length_max;
        if length > limit {
            let error = SystemError::ReplyTooLarge { length, limit };
            return self.answer_error(id, instance, &error);
        }
        // The common case: a short reply that has credit, and nothing to stay behind, goes straight to the output.
        if self.answers.is_empty()
            && !self.lanes.contains(LaneKey::From(instance))
            && body.compressed().is_none()
            && let Some(payload) = body.as_slice()
            && payload.len() <= self.agreed.chunk_length_max as usize
            && self.replies_out.take(self.replies_out.cost(length))
        {
            // Instance 0 is the node itself. It answers each packet of a relayed connection, so waiting for a receipt of
            // its replies might never end.
            self.needs_receipt |= instance != 0;
            self.wire.main.output.message(&Frame::Reply { id, thrown, total: None, payload });
            self.inbound.release(id, self.wire.main.output.epoch());
            return;
        }
        self.answer(instance, MessageKind::Reply { id, thrown }, std::mem::take(body));
    }

    /// Returns `true` if the owner is processing this call, and the peer has not cancelled it.
    #[doc(hidden)]
    pub fn is_wanted(&mut self, InboundKey(id): InboundKey) -> bool {
        self.inbound.latest(id).is_some_and(|slot| matches!(slot.state, InboundState::Running) && !slot.cancelled)
    }

    /// Returns `true` if too many replies wait for the peer, and some of them are of this actor.
    #[must_use]
    pub fn is_paced(&self, instance: u64) -> bool {
        self.answers.is_paced(instance)
    }

    /// Waits until a new call of an actor that [is paced](Self::is_paced) may begin, because one of its replies has left.
    pub fn poll_paced_call(&mut self, instance: u64, waker: &Waker) -> Poll<()> {
        self.answers.poll_permit(instance, waker)
    }

    /// Makes [`poll_paced_call`](Self::poll_paced_call) ready from now on. The actors still count as paced.
    pub fn release_paced_calls(&mut self) {
        self.answers.release(&mut self.wakers);
    }

    /// Returns the calls that the owner is processing, each with its actor.
    #[doc(hidden)]
    pub fn running_calls(&mut self) -> Vec<(InboundKey, u64)> {
        self.inbound.running().into_iter().filter_map(|key| Some((key, self.callee(key)?))).collect()
    }

    /// Returns the actor of a call that the owner is processing.
    #[doc(hidden)]
    pub fn callee(&mut self, InboundKey(id): InboundKey) -> Option<u64> {
        self.inbound.latest(id).filter(|slot| matches!(slot.state, InboundState::Running)).map(|slot| slot.instance)
    }

    /// Tells the peer that an actor of this node has terminated, if the peer watches it. This is sent after all replies
    /// of the actor.
    pub fn terminated(&mut self, instance: u64, how: Terminated) {
        if self.is_attached() && self.failed.is_none() && self.control.terminated(instance) {
            let what = MessageKind::Terminated { instance, how };
            self.answer(instance, what, EncodeBuffer::new());
        }
    }

    /// Returns `true` if replies have waited for too long for a peer that takes none of them. This is checked when
    /// bytes arrive: a silent peer is given up sooner.
    pub(super) fn is_unread(&mut self, now: Instant) -> bool {
        if self.answers.is_empty() {
            self.answers_wait_since = None;
            return false;
        }
        self.excuse_absence(now);
        let since = *self.answers_wait_since.get_or_insert(now);
        now.saturating_duration_since(since) >= self.limits.message_stall_max
    }

    /// Ends the session if the peer leaves many answers unread. The owner calls this when its memory is used up. Refusing the
    /// peer's calls does not help then, because each refusal takes memory, too.
    #[doc(hidden)]
    pub fn check_unread_answers(&mut self) -> Result<(), CloseReason> {
        if self.inbound.extra_awaiting_peer() > UNREAD_EXTRA_MAX { self.fail(CloseReason::Unread) } else { Ok(()) }
    }

    /// Sends waiting replies while there is credit for the next one.
    pub(super) fn pump_answers(&mut self) {
        while self.answers.front().is_some_and(|answer| self.replies_out.take(answer.cost))
            && let Some(answer) = self.answers.pop(self.limits.replies_waiting_bytes_max, &mut self.wakers)
        {
            self.begin_answer(answer);
        }
    }

    /// Answers with an error a call that never ran. The error need not wait for other replies.
    #[inline]
    pub(super) fn refuse(&mut self, id: CallId, error: &SystemError) {
        self.wire.main.output.frame(&Frame::Error { id, error: &errors::encode(error) });
    }

    /// Queues a message of an actor behind the waiting replies, and sends those that have credit.
    fn answer(&mut self, instance: u64, what: MessageKind, body: EncodeBuffer) {
        let length = body.len() as u64;
        let cost = if matches!(what, MessageKind::Reply { .. }) { self.replies_out.cost(length) } else { 0 };
        let is_large = what.is_cut(length, self.agreed.chunk_length_max);
        let answer = Answer { instance, what, body, cost, is_large, _counted: self.unsent.count(length) };
        self.answers.push(answer, &self.agreed, self.limits.replies_waiting_bytes_max);
        self.pump_answers();
    }

    /// Answers with an error a call that the owner has seen. The error stays behind the actor's earlier replies.
    fn answer_error(&mut self, id: CallId, instance: u64, error: &SystemError) {
        let mut body = EncodeBuffer::new();
        body.put_slice(&errors::encode(error));
        self.answer(instance, MessageKind::Error { id }, body);
    }

    /// Writes a message for which credit was taken. It goes to its actor's lane instead if it needs chunks, or if it
    /// would overtake that lane.
    fn begin_answer(&mut self, answer: Answer) {
        let Answer { instance, what, body, .. } = answer;
        let lane = LaneKey::From(instance);
        let body = Payload::of(body, self.may_compress);
        if what.is_cut(body.length, self.agreed.chunk_length_max) || self.lanes.contains(lane) {
            return self.queue(lane, what, body);
        }
        self.needs_receipt |= matches!(what, MessageKind::Reply { .. });
        let output = &mut self.wire.main.output;
        let (id, frame) = match what {
            MessageKind::Reply { id, thrown } => (id, Frame::Reply { id, thrown, total: None, payload: &[] }),
            MessageKind::Error { id } => (id, Frame::Error { id, error: &[] }),
            MessageKind::Terminated { instance, how } => {
                return output.unbounded_frame(&Frame::Terminated { instance, how });
            }
            MessageKind::Call { .. }
            | MessageKind::Cast { .. }
            | MessageKind::Items { .. }
            | MessageKind::ItemsEnd { .. } => return,
        };
        output.frame_of_pieces(&frame, body.compression, &body.pieces);
        self.inbound.release(id, output.epoch());
    }
}
