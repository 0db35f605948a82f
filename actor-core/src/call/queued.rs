//! A local call that waits for its result.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
    time::{Duration, Instant},
};

use super::{
    deadline::{Expiry, poll_expired},
    parts::{CallParts, Opened},
    reply_cell::{ReplyCell, Waited},
};
use crate::{
    ActorSystem, BoxFuture, CallError, CancelToken, Outcome, SystemError,
    system::{AnyLocalActor, Ticket},
};

/// Depends only on the types of the result, so that methods share its code.
pub(crate) struct QueuedCall<'a, V, E, S: ActorSystem> {
    pub(crate) cell: Arc<ReplyCell<V, E, S::Error>>,
    actor: &'a dyn AnyLocalActor<S>,
    /// `None` once the method runs.
    pub(crate) ticket: Option<Ticket<S>>,
    deadline: Option<Instant>,
    timeout: Duration,
    expiry: Expiry,
    /// Ends what a method waits for that has delegated its reply. Other methods always complete.
    cancel: Option<CancelToken>,
    /// `true` once the result was taken.
    is_over: bool,
}

impl<'a, V: Send + 'static, E: Send + 'static, S: ActorSystem> QueuedCall<'a, V, E, S> {
    /// Returns the caller's side of a call, and the side that goes into the mailbox.
    #[inline]
    pub(crate) fn new(actor: &'a dyn AnyLocalActor<S>, opened: Opened, delegates: bool) -> (Self, Box<CallParts>) {
        let (cell, cancel) = (Arc::new(ReplyCell::new()), delegates.then(CancelToken::new));
        let Opened { deadline, timeout, .. } = opened;
        let mut parts = CallParts::of_call(cell.clone(), opened);
        parts.cancel.clone_from(&cancel);
        (Self { cell, actor, ticket: None, deadline, timeout, expiry: None, cancel, is_over: false }, parts)
    }

    pub(crate) fn pinned(self) -> BoxFuture<'a, Result<V, CallError<E, S::Error>>> {
        Box::pin(self)
    }
}

impl<V, E, S: ActorSystem> QueuedCall<'_, V, E, S> {
    /// Gives up waiting. A call that has not begun is removed from the mailbox, and its arguments are dropped.
    fn abandon(&mut self) -> Waited<V, E, S::Error> {
        let waited = self.cell.abandon(&|| late_reply(&self.actor.system));
        if let Some(cancel) = self.cancel.take() {
            cancel.cancel();
        }
        if let (Waited::NeverBegan, Some(ticket)) = (&waited, self.ticket.take()) {
            ticket.withdraw(self.actor);
        }
        waited
    }
}

impl<V, E, S: ActorSystem> Future for QueuedCall<'_, V, E, S> {
    type Output = Result<V, CallError<E, S::Error>>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        if let Poll::Ready(result) = self.cell.poll(cx.waker()) {
            self.is_over = true;
            return Poll::Ready(result);
        }
        let Some(deadline) = self.deadline else { return Poll::Pending };
        let system = &self.actor.system;
        ready!(poll_expired(&mut self.expiry, system, deadline, cx));
        let outcome = match self.abandon() {
            Waited::NeverBegan => Outcome::NotExecuted,
            Waited::Running => Outcome::Unknown,
            Waited::Done(result) => return Poll::Ready(result),
        };
        Poll::Ready(Err(CallError::System(SystemError::Deadline { after: self.timeout, outcome }.into())))
    }
}

impl<V, E, S: ActorSystem> Drop for QueuedCall<'_, V, E, S> {
    fn drop(&mut self) {
        if !self.is_over {
            self.abandon();
        }
    }
}

/// Returns a function that counts a reply which comes when its caller has gone.
fn late_reply<S: ActorSystem>(system: &S) -> Option<Box<dyn FnOnce() + Send>> {
    system.statistics()?;
    let system = system.unguarded();
    Some(Box::new(move || {
        if let Some(statistics) = system.statistics() {
            statistics.late_reply();
        }
    }))
}
