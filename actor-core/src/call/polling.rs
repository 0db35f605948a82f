//! A local call that polls its method: see `cell/caller_polled.rs`.

use std::{
    pin::Pin,
    task::{Context, Poll},
};

use super::queued::QueuedCall;
use crate::{
    ActorSystem,
    cell::{ActorCell, caller_polled::Polled},
    system::any_result::{AnyResult, AwaitedResult},
};

/// The caller's side of a method that has begun on its task, and is pending.
pub(super) struct PollingCall<'a, S: ActorSystem> {
    actor: &'a ActorCell<S>,
    /// The number of the call, as long as it polls the method.
    number: Option<u64>,
    /// Set once the scheduler has taken the method over.
    queued: Option<Box<QueuedCall<'a, S>>>,
}

impl<'a, S: ActorSystem> PollingCall<'a, S> {
    pub(super) fn new(actor: &'a ActorCell<S>, number: u64) -> Self {
        Self { actor, number: Some(number), queued: None }
    }

    /// Hands the method over to the actor's task, and waits for its reply like a queued call from then on.
    #[cold]
    fn leave(&mut self, number: u64) {
        self.queued = self.actor.leave_method(number).map(|reply| Box::new(QueuedCall::new(self.actor, reply, None)));
    }
}

impl<S: ActorSystem> AwaitedResult<S> for PollingCall<'_, S> {
    fn poll_result(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        result: &mut dyn AnyResult<S>,
    ) -> Poll<Result<(), S::Error>> {
        if let Some(number) = self.number.take() {
            match self.actor.poll_for_caller(number, cx.waker(), result) {
                Polled::Returned => return Poll::Ready(Ok(())),
                Polled::Panicked(error) => return Poll::Ready(Err((*error).into())),
                Polled::Pending => self.number = Some(number),
                Polled::NotHere => self.leave(number),
            }
        }
        self.queued.as_deref_mut().map_or(Poll::Pending, |queued| Pin::new(queued).poll_result(cx, result))
    }
}

impl<S: ActorSystem> Drop for PollingCall<'_, S> {
    /// Turns the call into a queued one, whose drop then gives the call up as any queued call does.
    fn drop(&mut self) {
        if let Some(number) = self.number {
            self.leave(number);
        }
    }
}
