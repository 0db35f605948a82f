//! Calls and casts to the peer, as seen by their callers.

use std::{
    sync::Arc,
    task::{Poll, Waker},
    time::Duration,
};

use actor_wire::{EncodeBuffer, FOR_EVER, Instant, SystemError, forms::has_credential, store_waker};
use bytes::Bytes;

use super::{Leaving, Session, keep_earlier};
use crate::{
    close::clip,
    event::{CallKey, CastKey, OutgoingCall, Recipient, ReplyBody},
    flights::FlightStage,
    frame::{CHAIN_LENGTH_MAX, Frame, METHOD_NAME_LENGTH_MAX, Request, SIGNATURE_LENGTH_MAX},
    lanes::LaneKey,
    methods::{MethodKey, RemoteMethod},
    payload::ArrivedReply,
    request::{CallState, Pending},
    shares::Claim,
};

/// The bytes that wait for one paused actor may be at most this multiple of the bytes that are still free.
const PAUSED_BYTES_PER_FREE: u64 = 3;

impl Session {
    /// Calls a method of an actor on the peer, with the arguments in `body`.
    ///
    /// The call begins at once if the peer has room for it. Otherwise it waits, in order with all others, until its
    /// deadline.
    ///
    /// # Errors
    /// If this fails, nothing was sent. The errors are `MessageTooLarge`, `Overloaded` if too much is waiting already,
    /// `Unencodable` if the method's name, its signature or the call chain is longer than the protocol allows,
    /// and the error with which the session was closed.
    pub fn call(
        &mut self,
        now: Instant,
        call: &OutgoingCall<'_>,
        mut body: EncodeBuffer,
    ) -> Result<CallKey, SystemError> {
        self.call_for(None, call.deadline.saturating_duration_since(now), call, &mut body)
    }

    /// Makes a [call](Self::call) that has `remaining` left until its deadline. `body` is taken if it cannot be copied
    /// at once.
    ///
    /// A short reply is delivered to `recipient`, and the key is then no longer valid. For any other outcome,
    /// `recipient` is only notified, and [`poll_reply`](Self::poll_reply) returns the outcome.
    ///
    /// # Errors
    /// See [`call`](Self::call).
    #[inline(always)]
    pub fn call_for(
        &mut self,
        recipient: Option<Arc<dyn Recipient>>,
        mut remaining: Duration,
        call: &OutgoingCall<'_>,
        body: &mut EncodeBuffer,
    ) -> Result<CallKey, SystemError> {
        self.admit(call, body)?;
        // The current time follows from the deadline. Only the rare cases compute it.
        let now = move || call.deadline.checked_sub(remaining).unwrap_or(call.deadline);
        let mut deadline = call.deadline;
        if remaining > self.limits.call_deadline_max {
            deadline = self.latest_deadline(now());
            remaining = self.limits.call_deadline_max;
        }
        self.timeout_moved |= keep_earlier(&mut self.deadline_next, deadline);
        // The common case: write the call straight to the output. Credit is taken last, because no later check may fail.
        if let Some(payload) = self.writable_at_once(call.instance, body)
            && !self.flights.is_crowded()
            && let Some(slot) = self.flights.next_slot()
            && let cost = self.requests_out.cost(cost_length(call, payload))
            && self.requests_out.take(cost)
        {
            let key = self.calls.insert(deadline, call, recipient, CallState::Begun { slot });
            let claim = Claim { instance: call.instance, cost };
            if let Some(id) = self.flights.take(FlightStage::Sent, key, claim) {
                let method = self.method_index(None, &call.method);
                let request = request_of(method, millis(remaining), call, payload);
                self.wire.main.output.message(&Frame::Call { id, request });
            }
            return Ok(key);
        }
        let is_cast = false;
        let pending = self.pending(is_cast, Some(deadline), call, std::mem::take(body));
        Ok(self.wait(now(), pending, call, recipient))
    }

    /// Makes a [call](Self::call_for) that stays behind the earlier calls and casts to the actor `behind`.
    #[doc(hidden)]
    pub fn call_behind(
        &mut self,
        now: Instant,
        behind: u64,
        recipient: Arc<dyn Recipient>,
        call: &OutgoingCall<'_>,
        mut body: EncodeBuffer,
    ) -> Result<CallKey, SystemError> {
        self.admit(call, &mut body)?;
        let deadline = call.deadline.min(self.latest_deadline(now));
        self.timeout_moved |= keep_earlier(&mut self.deadline_next, deadline);
        let is_cast = false;
        let pending = Pending { behind, ..self.pending(is_cast, Some(deadline), call, body) };
        Ok(self.wait(now, pending, call, Some(recipient)))
    }

    /// Sends a message without a reply to an actor on the peer. It waits for room as a call does.
    ///
    /// # Errors
    /// See [`call`](Self::call).
    #[inline]
    pub fn cast(
        &mut self,
        now: Instant,
        call: &OutgoingCall<'_>,
        mut body: EncodeBuffer,
    ) -> Result<CastKey, SystemError> {
        self.admit(call, &mut body)?;
        if self.leaving >= Leaving::Finishing {
            return Err(SystemError::ShuttingDown);
        }
        let has_deadline = call.timeout < FOR_EVER;
        let deadline = if has_deadline { Some(call.deadline.min(self.latest_deadline(now))) } else { None };
        // A cast needs two kinds of credit. The first is only checked here, so it is not lost if the second is missing.
        if let Some(payload) = self.writable_at_once(call.instance, &body)
            && self.casts_out.has(1)
            && self.requests_out.take(self.requests_out.cost(cost_length(call, payload)))
        {
            self.casts_out.take(1);
            let method = self.method_index(None, &call.method);
            let request = request_of(method, remaining_ms(now, deadline), call, payload);
            self.wire.main.output.message(&Frame::Cast { slot: 0, request });
            self.cast_sent(call.instance, &call.method);
            return Ok(CastKey(None));
        }
        if let Some(deadline) = deadline {
            self.timeout_moved |= keep_earlier(&mut self.deadline_next, deadline);
        }
        let is_cast = true;
        let pending = self.pending(is_cast, deadline, call, body);
        Ok(CastKey(Some(self.wait(now, pending, call, None))))
    }

    /// Returns the outcome of a call, once.
    ///
    /// After `Ready` the key is no longer valid. `Pending` stores the waker and replaces an earlier one.
    #[inline]
    pub fn poll_reply(&mut self, key: CallKey, waker: &Waker) -> Poll<Result<ReplyBody, SystemError>> {
        self.poll_arrived_reply(key, waker).map(|reply| reply?.into_plain())
    }

    /// Acts like [`poll_reply`](Self::poll_reply), but leaves it to the caller to decompress the reply.
    #[inline]
    #[doc(hidden)]
    pub fn poll_arrived_reply(&mut self, key: CallKey, waker: &Waker) -> Poll<Result<ArrivedReply, SystemError>> {
        let Some(entry) = self.calls.get_mut(key) else { return Poll::Ready(Err(SystemError::Cancelled)) };
        if !matches!(entry.state, CallState::Answered { .. }) {
            store_waker(&mut entry.waker, waker);
            return Poll::Pending;
        }
        match self.calls.remove(key) {
            Some(CallState::Answered { result, cost }) => {
                self.answer_taken(cost);
                Poll::Ready(result)
            }
            _ => Poll::Ready(Err(SystemError::Cancelled)),
        }
    }

    /// Returns `Ready` when a cast has begun or failed.
    ///
    /// There is no further news of a cast that has begun. After `Ready` the key is no longer valid.
    #[inline]
    pub fn poll_cast(&mut self, key: CastKey, waker: &Waker) -> Poll<Result<(), SystemError>> {
        match key.0 {
            None => Poll::Ready(Ok(())),
            Some(key) => self.poll_arrived_reply(key, waker).map_ok(|_| ()),
        }
    }

    /// Cancels a call. The key is no longer valid.
    ///
    /// If the call has not begun, nothing is sent. Otherwise the peer is told. The call keeps its slot until the peer
    /// has answered, because its handler may still be running.
    pub fn cancel(&mut self, now: Instant, key: CallKey) {
        match self.calls.remove(key) {
            Some(CallState::Waiting(pending)) => self.forget_waiting(pending.queued()),
            Some(CallState::Begun { slot }) => {
                self.abandon(slot);
            }
            Some(CallState::Answered { cost, .. }) => self.answer_taken(cost),
            Some(CallState::Free { .. }) | None => {}
        }
        // The cancelled call may have been the one that blocked the queue.
        self.begin_waiting(now);
    }

    /// Cancels a cast. If it has not begun, it is not sent. The key is no longer valid.
    pub fn cancel_cast(&mut self, now: Instant, key: CastKey) {
        if let Some(key) = key.0 {
            self.cancel(now, key);
        }
    }

    /// Takes a call back if it has not begun, and returns `true` then. The key is no longer valid in that case.
    #[doc(hidden)]
    pub fn withdraw(&mut self, now: Instant, key: CallKey) -> bool {
        let is_waiting = self.calls.waiting(key).is_some();
        if is_waiting {
            self.cancel(now, key);
        }
        is_waiting
    }

    /// Acts like [`withdraw`](Self::withdraw), for a cast.
    #[doc(hidden)]
    pub fn withdraw_cast(&mut self, now: Instant, key: CastKey) -> bool {
        key.0.is_some_and(|key| self.withdraw(now, key))
    }

    /// Notes that an outcome has left the session, and frees the credit that it held.
    #[inline]
    fn answer_taken(&mut self, cost: u64) {
        self.replies_in.consume(cost);
        self.answered = self.answered.saturating_sub(1);
        self.answered_bytes = self.answered_bytes.saturating_sub(cost);
        self.all_taken = self.answered == 0;
    }

    /// Returns the longest plain length of a compressed message, as far as is known. That is 0 if the peer reads none.
    #[doc(hidden)]
    pub fn compressed_length_max(&self) -> u64 {
        if self.may_compress { self.agreed.message_length_max } else { 0 }
    }

    /// Gives the latest call or cast a shorter chain for the case that the peer is not trusted. The session has no connection yet.
    pub fn set_untrusted_chain(&mut self, chain: &[u8]) {
        if let Some(pending) = self.waiting.back().and_then(|key| self.calls.waiting(*key)) {
            pending.untrusted_chain = Some(chain.into());
        }
    }

    /// Has the calls and casts that wait for the connection use their [chains for an untrusted peer](Self::set_untrusted_chain).
    pub fn use_untrusted_chains(&mut self) {
        for key in &self.waiting {
            let Some(pending) = self.calls.waiting(*key) else { continue };
            let Some(chain) = pending.untrusted_chain.take() else { continue };
            self.waiting_bytes = self.waiting_bytes.saturating_sub(pending.length());
            pending.chain = chain.into();
            self.waiting_bytes = self.waiting_bytes.saturating_add(pending.length());
        }
    }

    /// Fits the calls and casts that have waited to the connection's limit.
    pub(super) fn fit_waiting(&mut self) {
        for key in &self.waiting {
            let Some(pending) = self.calls.waiting(*key) else { continue };
            self.waiting_bytes = self.waiting_bytes.saturating_sub(pending.length());
            pending.body.fit(self.agreed.message_length_max);
            self.waiting_bytes = self.waiting_bytes.saturating_add(pending.length());
        }
    }

    /// Fits `body` to the limit of a message. Refuses a request that cannot be sent, or has no room to
    /// wait, before it takes any credit or slot.
    #[inline]
    fn admit(&self, call: &OutgoingCall<'_>, body: &mut EncodeBuffer) -> Result<(), SystemError> {
        self.check_open()?;
        body.fit(self.agreed.message_length_max);
        let length = body.len();
        let limit = self.agreed.message_length_max;
        if length as u64 > limit {
            return Err(SystemError::MessageTooLarge { length: length as u64, limit });
        }
        let why = if call.chain.len() > CHAIN_LENGTH_MAX {
            if has_credential(call.chain) {
                "the credential, with the metadata and the call chain, is longer than 8 KiB"
            } else {
                "the call chain is longer than 8 KiB"
            }
        } else if call.method.name.len() > METHOD_NAME_LENGTH_MAX {
            "the method's name is longer than 1 KiB"
        } else if call.method.signature.len() > SIGNATURE_LENGTH_MAX {
            "the method's signature is longer than 4 KiB"
        } else {
            return self.admit_waiting(call.instance, length as u64);
        };
        Err(SystemError::Unencodable { method: clip(call.method.name, METHOD_NAME_LENGTH_MAX).into(), why: why.into() })
    }

    /// Fails with `Overloaded` if the queues have no room for one more request of this length.
    #[inline]
    fn admit_waiting(&self, instance: u64, length: u64) -> Result<(), SystemError> {
        if self.waiting.is_empty() && self.paused.count() == 0 {
            return Ok(());
        }
        let count_max = self.limits.calls_waiting_max;
        let bytes_max = self.limits.calls_waiting_bytes_max;
        let count = self.waiting.len().saturating_sub(self.waiting_stale);
        let (own_count, own_bytes) = self.paused.waiting_for(instance);
        let free_bytes = bytes_max.saturating_sub(self.waiting_bytes);
        // A paused actor gets only a part of the room that is free, so that some is always left for the others.
        let is_over_share = own_count > 0
            && (own_count.saturating_add(self.paused.count()) >= count_max.saturating_mul(2)
                || own_bytes.saturating_add(length) > free_bytes.saturating_mul(PAUSED_BYTES_PER_FREE));
        let what = if is_over_share {
            "too many messages wait for this actor, which does not keep up \
             (see `Limits::calls_waiting_max` and `calls_waiting_bytes_max`)"
        } else if count >= count_max || self.paused.count() >= count_max.saturating_mul(2) {
            "too many calls wait for room on the connection (see `Limits::calls_waiting_max`)"
        } else if length > free_bytes {
            "calls with too many bytes wait for room on the connection (see `Limits::calls_waiting_bytes_max`)"
        } else {
            return Ok(());
        };
        Err(SystemError::Overloaded { what: what.into() })
    }

    /// Returns the message if it can be written at once, provided that there is credit and a free slot. This requires
    /// that nothing is queued before it.
    #[inline]
    fn writable_at_once<'a>(&self, instance: u64, body: &'a EncodeBuffer) -> Option<&'a [u8]> {
        let can_begin = self.is_attached() && self.waiting.is_empty() && self.failed.is_none();
        if !can_begin || self.lanes.contains(LaneKey::To(instance)) || self.paused.contains(instance) {
            return None;
        }
        if body.compressed().is_some() {
            return None;
        }
        body.as_slice().filter(|payload| payload.len() <= self.agreed.chunk_length_max as usize)
    }

    /// Copies what a request borrows from its caller, so that it can wait.
    fn pending(
        &mut self,
        is_cast: bool,
        deadline: Option<Instant>,
        call: &OutgoingCall<'_>,
        body: EncodeBuffer,
    ) -> Pending {
        let &OutgoingCall { instance, method, trace, chain, .. } = call;
        let method = self.remembered(method);
        let chain = Bytes::copy_from_slice(chain);
        Pending {
            is_cast,
            instance,
            behind: instance,
            place: None,
            method,
            deadline,
            trace,
            chain,
            untrusted_chain: None,
            body,
        }
    }

    /// Appends a request to the connection's queue, and begins those that have room.
    fn wait(
        &mut self,
        now: Instant,
        pending: Pending,
        call: &OutgoingCall<'_>,
        recipient: Option<Arc<dyn Recipient>>,
    ) -> CallKey {
        self.waiting_bytes = self.waiting_bytes.saturating_add(pending.length());
        let expires = pending.deadline.unwrap_or(call.deadline);
        let key = self.calls.insert(expires, call, recipient, CallState::Waiting(Box::new(pending)));
        self.waiting.push_back(key);
        self.begin_waiting(now);
        self.note_wait(now, key);
        key
    }

    /// Returns an owned copy of the method. The latest one is reused: waiting calls often use the same method, and each
    /// copy takes three allocations.
    fn remembered(&mut self, method: MethodKey<'_>) -> Arc<RemoteMethod> {
        match &self.method_waiting {
            Some(last) if last.key().id() == method.id() => last.clone(),
            _ => self.method_waiting.insert(RemoteMethod::new(method)).clone(),
        }
    }
}

/// Returns the length that counts for credit: payload and call chain.
#[inline]
fn cost_length(call: &OutgoingCall<'_>, payload: &[u8]) -> u64 {
    (payload.len() as u64).saturating_add(call.chain.len() as u64)
}

#[inline]
fn request_of<'a>(method: u32, remaining_ms: u64, call: &OutgoingCall<'a>, payload: &'a [u8]) -> Request<'a> {
    let &OutgoingCall { instance, trace, chain, .. } = call;
    Request { instance, method, remaining_ms, trace, chain, total: None, payload }
}

/// Returns the remaining time in milliseconds, or 0 for a cast without a deadline.
#[inline]
pub(super) fn remaining_ms(now: Instant, deadline: Option<Instant>) -> u64 {
    deadline.map_or(0, |deadline| millis(deadline.saturating_duration_since(now)))
}

/// Rounds up, so that the callee does not give up before the caller.
#[inline]
fn millis(remaining: Duration) -> u64 {
    let partial = u64::from(!remaining.subsec_nanos().is_multiple_of(1_000_000));
    remaining
        .as_secs()
        .saturating_mul(1000)
        .saturating_add(u64::from(remaining.subsec_millis()))
        .saturating_add(partial)
}
