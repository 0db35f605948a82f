//! A local call that waits for its result.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
    time::{Duration, Instant},
};

use super::{
    deadline::{Expiry, poll_expired},
    header::Header,
    parts::CallParts,
    reply_cell::{ReplyCell, Waited},
    result_to::ResultCell,
};
use crate::{
    ActorSystem, CallError, CancelToken, MethodInfo, Never, Outcome, SystemError,
    cell::{ActorCell, Ticket},
    system::any_result::{AnyResult, AwaitedResult},
};

/// The caller's side of a call in a mailbox.
pub(crate) struct QueuedCall<'a, S: ActorSystem> {
    pub(crate) cell: Arc<ResultCell<S>>,
    actor: &'a ActorCell<S>,
    /// `None` once the method runs.
    pub(crate) ticket: Option<Ticket<S>>,
    deadline: Option<Instant>,
    timeout: Duration,
    expiry: Expiry,
    /// Tells the method that its caller has given up.
    cancel: Option<CancelToken>,
    /// `true` once the result was taken.
    is_over: bool,
}

impl<'a, S: ActorSystem> QueuedCall<'a, S> {
    /// Returns the caller's side of a call, and the side that goes into the mailbox.
    #[inline]
    pub(crate) fn new(
        actor: &'a ActorCell<S>,
        header: Header,
        method: &MethodInfo,
        delegates: bool,
    ) -> (Self, Box<CallParts>) {
        let (cell, cancel) = (Arc::new(ReplyCell::new()), cancel_token(actor, &header, method, delegates));
        let Header { deadline, timeout, .. } = header;
        let mut parts = CallParts::of_call(cell.clone(), header);
        (parts.cancel, parts.is_local) = (cancel.clone(), true);
        (Self { cell, actor, ticket: None, deadline, timeout, expiry: None, cancel, is_over: false }, parts)
    }

    /// Gives up waiting. A call that has not begun is removed from the mailbox, and its arguments are dropped.
    fn abandon(&mut self) -> Waited<Box<dyn AnyResult<S>>, Never, SystemError> {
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

impl<S: ActorSystem> AwaitedResult<S> for QueuedCall<'_, S> {
    fn poll_result(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        result: &mut dyn AnyResult<S>,
    ) -> Poll<Result<(), S::Error>> {
        let ended = if let Poll::Ready(ended) = self.cell.poll(cx.waker()) {
            self.is_over = true;
            ended
        } else {
            let Some(deadline) = self.deadline else { return Poll::Pending };
            let system = &self.actor.system;
            ready!(poll_expired(&mut self.expiry, system, deadline, cx));
            let after = self.timeout;
            match self.abandon() {
                Waited::NeverBegan => {
                    Err(CallError::System(SystemError::Deadline { after, outcome: Outcome::NotExecuted }))
                }
                Waited::Running => Err(CallError::System(SystemError::Deadline { after, outcome: Outcome::Unknown })),
                Waited::Done(ended) => ended,
            }
        };
        let ended = ended.map_err(|error| SystemError::from(error).into());
        Poll::Ready(ended.map(|mut returned| result.take_from(&mut *returned)))
    }
}

impl<S: ActorSystem> Drop for QueuedCall<'_, S> {
    fn drop(&mut self) {
        if !self.is_over {
            self.abandon();
        }
    }
}

/// Returns a token if it matters to a local call that its caller gives up: if that ends the method or what it has delegated,
/// or if the method may call back, which is no deadlock then.
fn cancel_token<S: ActorSystem>(
    actor: &ActorCell<S>,
    header: &Header,
    method: &MethodInfo,
    delegates: bool,
) -> Option<CancelToken> {
    let may_call_back = header.parent.is_some() && (method.is_async() || method.uses_context());
    let may_be_cut = || method.is_async() && actor.completes_method(method) == Some(false);
    (delegates || may_call_back || may_be_cut()).then(CancelToken::new)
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
