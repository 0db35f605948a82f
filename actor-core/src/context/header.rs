//! The header of a call: all that travels with it beside its method and its arguments.

use std::{sync::Arc, time::Duration};

use actor_wire::{FOR_EVER, Instant, RareFields, after, forms, now};

use crate::{CallScope, CodecError, Outcome, SystemError, TraceParent, later};

/// The options of a call that has begun.
///
/// It is made at the call's first poll, and ends in the frame of the running method. On its way it may wait in a
/// mailbox, or be encoded for another node.
#[doc(hidden)]
#[derive(Debug, Clone, Default)]
pub struct Header {
    /// The time within which the call has to begin, and by which its method should reply.
    pub timeout: Duration,
    /// The end of that time. `None` for a one-way message without a timeout.
    pub deadline: Option<Instant>,
    /// The call that has made this one. It holds the metadata.
    pub parent: Option<CallScope>,
    /// Behind a pointer, because the header is moved several times. `None` if no field is set.
    pub rare: Option<Arc<RareFields>>,
    /// By how much the own timeout of a nested call is longer than the `timeout` that it has inherited.
    pub rest_ms: u32,
    /// `true` if the caller waits for that long after the deadline, once the method has begun: see `call/nested.rs`.
    pub has_overtime: bool,
    /// `true` if the calling method has work to finish, which the called one then has, too.
    pub finishes_work: bool,
    /// `true` if the call goes on with a request that its actor has begun to serve: see `follow_up.rs`.
    pub is_follow_up: bool,
    /// `true` if the call may also begin in its overtime.
    pub may_begin_late: bool,
}

impl Header {
    /// Creates the header of a root call with this timeout, counted from now.
    #[must_use]
    pub fn new(timeout: Duration) -> Self {
        Self::begun(now(), timeout)
    }

    /// Creates the header of a root call that had `timeout` left at this time. A century or more means no deadline.
    #[inline]
    #[must_use]
    pub fn begun(at: Instant, timeout: Duration) -> Self {
        let deadline = if timeout < FOR_EVER { Some(later(at, timeout)) } else { None };
        Self { timeout, deadline, ..Self::default() }
    }

    /// Returns the deadline, or a time in a century if there is none.
    #[inline]
    #[must_use]
    pub fn end(&self) -> Instant {
        self.deadline.unwrap_or_else(|| after(FOR_EVER))
    }

    /// Returns for how long after the deadline the caller waits for a method that has begun.
    #[inline]
    #[must_use]
    pub fn overtime_ms(&self) -> u32 {
        if self.has_overtime { self.rest_ms } else { 0 }
    }

    /// Sets the overtime, which is at most 49 days.
    #[inline]
    pub fn set_overtime(&mut self, time: Duration) {
        self.rest_ms = u32::try_from(time.as_millis()).unwrap_or(u32::MAX);
        self.has_overtime = self.rest_ms > 0;
    }

    /// Returns the timeout that the call would have without a deadline that it inherits.
    pub(crate) fn own_timeout(&self) -> Duration {
        self.timeout.saturating_add(self.rest())
    }

    /// Returns the end of that time.
    pub(crate) fn own_end(&self) -> Instant {
        later(self.end(), self.rest())
    }

    fn rest(&self) -> Duration {
        Duration::from_millis(self.rest_ms.into())
    }

    /// Returns when the caller stops waiting for a method that has begun.
    #[inline]
    #[must_use]
    pub(crate) fn reply_deadline(&self) -> Option<Instant> {
        if self.has_overtime { self.times_with_overtime().deadline } else { self.deadline }
    }

    /// Returns when a call that has not begun fails.
    #[inline]
    pub(crate) fn begin_deadline(&self) -> Option<Instant> {
        if self.may_begin_late { self.reply_deadline() } else { self.deadline }
    }

    /// Returns the times until the caller stops waiting for a method that has begun.
    #[inline]
    #[must_use]
    pub fn times_to_reply(&self) -> Self {
        if self.has_overtime { self.times_with_overtime() } else { self.times() }
    }

    /// Returns the times until a call that has not begun fails.
    #[inline]
    #[must_use]
    pub fn times_to_begin(&self) -> Self {
        if self.may_begin_late { self.times_to_reply() } else { self.times() }
    }

    #[inline(never)]
    fn times_with_overtime(&self) -> Self {
        let deadline = self.deadline.map(|deadline| later(deadline, self.rest()));
        Self { timeout: self.own_timeout(), deadline, rest_ms: 0, has_overtime: false, ..self.times() }
    }

    /// Returns `true` if a method has made the call.
    #[inline]
    #[must_use]
    pub fn is_nested(&self) -> bool {
        self.parent.as_ref().is_some_and(|parent| parent.depth() > 0)
    }

    /// Returns the error for a deadline that has passed.
    #[must_use]
    pub fn deadline_passed(&self, outcome: Outcome) -> SystemError {
        SystemError::Deadline { after: self.timeout, outcome }
    }

    /// Returns the error for a call whose caller has given up. `outcome` says how far the call has come.
    ///
    /// The deadline of a caller on another node arrives as a cancellation, which may travel faster than the call did. So one in the
    /// last tenth of the time counts as the deadline.
    #[cold]
    #[must_use]
    pub fn given_up(&self, outcome: Outcome) -> SystemError {
        let left = self.deadline.map(|deadline| deadline.saturating_duration_since(now()));
        let is_due = left.is_some_and(|left| left <= self.timeout / 10);
        if is_due { self.deadline_passed(outcome) } else { SystemError::Cancelled }
    }

    /// Returns the trace context.
    #[inline]
    #[must_use]
    pub fn trace(&self) -> Option<TraceParent> {
        self.rare.as_ref()?.trace
    }

    /// Returns `true` for a gateway's call whose arguments and result are JSON, in the form of `codec/named/piece.rs`.
    #[inline]
    #[must_use]
    pub fn is_json(&self) -> bool {
        self.rare.as_ref().is_some_and(|rare| rare.is_json)
    }

    /// Returns `true` for the call by which a subscription reads an entity.
    #[inline]
    pub(crate) fn is_live(&self) -> bool {
        self.rare.as_ref().is_some_and(|rare| rare.is_live)
    }

    /// Reads or changes the rare fields.
    pub fn with_rare<R>(&mut self, change: impl FnOnce(&mut RareFields) -> R) -> R {
        let result = change(Arc::make_mut(self.rare.get_or_insert_default()));
        if self.rare.as_ref().is_some_and(|rare| rare.is_empty()) {
            self.rare = None;
        }
        result
    }

    /// Removes the fields that concern only the way to the actor's node.
    #[inline]
    pub(crate) fn arrive(&mut self) {
        if self.rare.is_some() {
            self.with_rare(|rare| {
                rare.credential = None;
                rare.once = None;
                rare.is_json = false;
                rare.interceptors = None;
                rare.untied_once = None;
            });
        }
    }

    /// Returns `true` if the call has neither rare fields nor metadata. Its method then needs no scope.
    #[inline]
    pub(crate) fn is_bare(&self) -> bool {
        self.rare.is_none() && self.parent.as_ref().is_none_or(|parent| parent.metadata().is_none())
    }

    /// Returns a header with only the times of this one.
    #[inline]
    #[must_use]
    pub fn times(&self) -> Self {
        Self { parent: None, rare: None, ..*self }
    }

    /// Moves the header out, and leaves a copy of its times.
    #[inline]
    pub(crate) fn take(&mut self) -> Self {
        Self { parent: self.parent.take(), rare: self.rare.take(), ..*self }
    }

    /// Encodes the parent, and the fields that the wire protocol has no place for.
    #[inline]
    #[must_use]
    pub fn encode_chain(&self) -> Vec<u8> {
        if self.parent.is_none() && self.rare.is_none() {
            return Vec::new();
        }
        self.encode_with(self.parent.as_ref().map(CallScope::to_chain))
    }

    /// Does what [`encode_chain`](Self::encode_chain) does, with `chain` in place of the parent's whole chain.
    #[must_use]
    pub fn encode_with(&self, mut chain: Option<forms::Chain<'_>>) -> Vec<u8> {
        if self.is_nested()
            && let Some(chain) = &mut chain
        {
            chain.nested =
                Some(forms::NestedCall { own_timeout: self.own_timeout(), finishes_work: self.finishes_work });
        }
        forms::encode_chain(chain.as_ref(), self.rare.as_deref().unwrap_or(&RareFields::default()), self.is_follow_up)
    }

    /// Reads a peer's [chain](Self::encode_chain) and trace. The header's parent has to be the scope of that peer.
    ///
    /// `correct` removes or replaces what the peer must not claim. A nested call gets at most `overtime_max`, and all of that if it
    /// does not state its own timeout.
    ///
    /// # Errors
    /// If the bytes are no chain.
    pub fn decode_chain<'a>(
        &mut self,
        chain: &'a [u8],
        trace: Option<TraceParent>,
        overtime_max: Duration,
        correct: impl FnOnce(&mut forms::Chain<'a>, &mut RareFields),
    ) -> Result<(), CodecError> {
        let mut rare = RareFields { trace, ..RareFields::default() };
        let mut decoded = forms::decode_chain(chain, &mut rare)?;
        correct(&mut decoded, &mut rare);
        let peer = self.parent.as_ref().and_then(CallScope::peer).cloned();
        let nested = decoded.nested;
        self.parent = CallScope::from_chain(decoded, peer).or(self.parent.take());
        if self.is_nested() {
            // A caller that waits for less cancels its call.
            let rest = nested.map_or(overtime_max, |nested| nested.own_timeout.saturating_sub(self.timeout));
            self.set_overtime(rest.min(overtime_max));
            self.finishes_work = nested.is_some_and(|nested| nested.finishes_work);
        }
        self.is_follow_up = forms::is_follow_up(chain);
        // The result of a call that takes effect once is kept only for a time after its deadline.
        self.may_begin_late = self.is_follow_up && rare.once.is_none();
        self.rare = if rare.is_empty() { None } else { Some(Arc::new(rare)) };
        Ok(())
    }
}
