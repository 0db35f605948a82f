//! The way of one call through its interceptors. It adds the call's turn and its time limit to them.

use std::{
    future::{pending, poll_fn},
    sync::{Arc, atomic::Ordering},
    task::{Context, Poll, ready},
};

use actor_core::{
    __intercept::{InterceptedCall, Interception, Step, Waiting},
    BoxFuture, Header, Outcome, SystemError,
};
use actor_wire::{after, now};

use super::lines::{LineKey, Lines, Place};
use crate::node::Inner;

/// A call in its interceptors.
pub(super) struct Passage {
    pub(super) inner: Arc<Inner>,
    interception: Interception,
    is_served: bool,
    /// `true` once a served call has begun, or was refused.
    is_answered: bool,
    turn: Turn,
    /// Completes when the present wait of the interceptors has to end.
    limit: Option<BoxFuture<'static, SystemError>>,
    /// `true` if a shutdown waits for this call.
    is_counted: bool,
}

/// Where a call stands among the other calls to its actor.
enum Turn {
    /// It has not had to wait so far.
    Unplaced(Order),
    Placed {
        place: Place,
        waits: bool,
    },
    /// It has passed or was rejected, or keeps no order.
    Over,
}

/// The line in which a call takes a place if it has to wait.
#[derive(Clone, Copy)]
pub(super) struct Order {
    pub(super) key: LineKey,
    /// `false` if the call may overtake earlier ones. It takes a place all the same, because other requests wait for it.
    pub(super) waits: bool,
    /// The length of its arguments.
    pub(super) bytes: u64,
}

impl Passage {
    #[inline(always)]
    pub(super) fn new(inner: &Arc<Inner>, call: InterceptedCall, header: Header, order: Option<Order>) -> Self {
        Self {
            inner: inner.clone(),
            is_served: call.is_served(),
            is_answered: false,
            interception: Interception::new(call, header),
            turn: order.map_or(Turn::Over, Turn::Unplaced),
            limit: None,
            is_counted: false,
        }
    }

    /// Runs the interceptors until there is something to do. Call `leave_line` once the call has begun, or was refused.
    ///
    /// The first polls of the calls decide their order.
    pub(super) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Step> {
        loop {
            let has_turn = self.has_turn(cx);
            match self.interception.poll(cx, has_turn) {
                Ok(step) => {
                    self.is_answered = self.is_served;
                    self.limit = None;
                    return Poll::Ready(step);
                }
                Err(Waiting::ForAttempt) => {
                    self.limit = None;
                    return Poll::Pending;
                }
                Err(Waiting::ForInterceptors) => self.take_place(),
            }
            let header = self.interception.header();
            let limit = self.limit.get_or_insert_with(|| limit_of(&self.inner, header, self.is_answered));
            let error = ready!(limit.as_mut().poll(cx));
            self.limit = None;
            self.interception.interrupt(error);
        }
    }

    /// Lets the next call to the same actor go on.
    pub(super) fn leave_line(&mut self) {
        self.turn = Turn::Over;
    }

    /// Returns `true` if later calls may be waiting for this one.
    pub(super) fn is_in_line(&self) -> bool {
        matches!(self.turn, Turn::Placed { .. })
    }

    pub(super) fn header(&self) -> &Header {
        self.interception.header()
    }

    pub(super) fn is_finished(&self) -> bool {
        self.interception.is_finished()
    }

    /// Fails a call that has not begun, at the next poll.
    pub(super) fn interrupt(&mut self, error: SystemError) {
        self.interception.interrupt(error);
    }

    /// Has a shutdown wait until this is dropped.
    pub(super) fn count(&mut self) {
        if !self.is_counted {
            self.is_counted = true;
            self.inner.intercepting.unfinished.fetch_add(1, Ordering::AcqRel);
        }
    }

    /// Runs the interceptors of a served call to their end, after that call has begun or was refused.
    pub(super) async fn finish(mut self) {
        while !matches!(poll_fn(|cx| self.poll(cx)).await, Step::Finished(_)) {}
    }

    fn has_turn(&mut self, cx: &Context<'_>) -> bool {
        if let Turn::Unplaced(order) = &self.turn
            && order.waits
            && self.lines().length(&order.key).0 > 0
        {
            self.take_place();
        }
        match &self.turn {
            Turn::Placed { place, waits: true } => place.is_first(cx.waker()),
            _ => true,
        }
    }

    /// Takes a place in the line, unless the call has one or has left.
    pub(super) fn take_place(&mut self) {
        if let Turn::Unplaced(Order { key, waits, bytes }) = self.turn {
            self.turn = Turn::Placed { place: self.lines().join(key, bytes), waits };
        }
    }

    fn lines(&self) -> &Arc<Lines> {
        let intercepting = &self.inner.intercepting;
        if self.is_served { &intercepting.arriving } else { &intercepting.leaving }
    }
}

impl Drop for Passage {
    fn drop(&mut self) {
        if self.is_counted {
            self.inner.intercepting.unfinished.fetch_sub(1, Ordering::AcqRel);
        }
    }
}

/// Waits until the call's deadline, or until the node is closed. Returns the call's error.
fn limit_of(inner: &Arc<Inner>, header: &Header, is_answered: bool) -> BoxFuture<'static, SystemError> {
    let end = match header.deadline {
        // No caller waits for what a server's interceptors do after the deadline. They get time to record the failure.
        Some(deadline) if is_answered && deadline <= now() => Some(after(inner.settings.call_timeout)),
        deadline => deadline,
    };
    let late = header.deadline_passed(Outcome::NotExecuted);
    let inner = inner.clone();
    Box::pin(async move {
        let sleep = match end {
            Some(end) if end <= now() => return late,
            Some(end) => inner.runtimes.sleep_until(end),
            None => Box::pin(pending()),
        };
        match inner.unless_closed(sleep).await {
            Some(()) => inner.unless_runtime_has_ended(late),
            None => SystemError::ShuttingDown,
        }
    })
}
