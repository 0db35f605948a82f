//! Ends calls and one-way messages to other nodes at their deadline, for actor systems that do not.

use std::{
    future::poll_fn,
    pin::Pin,
    task::{Context, Poll, ready},
    time::Duration,
};

use actor_wire::{FOR_EVER, after};

use crate::{
    ActorSystem, BoxFuture, Outcome, SystemError,
    scheduler::budget::poll_without_budget,
    system::any_result::{AnyResult, Awaited, AwaitedResult},
};

/// The head start of a system that has a timer of its own. Its error may say more, such as that nothing was sent.
const GRACE: Duration = Duration::from_millis(5);

/// Returns a call that ends after `timeout` at the latest.
#[inline]
pub(crate) fn limit_call<'a, S: ActorSystem>(system: &'a S, timeout: Duration, call: Awaited<'a, S>) -> Awaited<'a, S> {
    if const { S::ENFORCES_DEADLINES } {
        call
    } else {
        Box::pin(LimitedCall { call, overdue: Overdue { system, timeout, expiry: None } })
    }
}

/// Returns the sending of a one-way message, which ends after `timeout` at the latest.
#[inline]
pub(crate) fn limit_message<S: ActorSystem>(
    system: &S,
    timeout: Duration,
    mut sending: Pin<&mut impl Future<Output = Result<(), S::Error>>>,
) -> impl Future<Output = Result<(), S::Error>> {
    let mut overdue = Overdue { system, timeout, expiry: None };
    poll_fn(move |cx| match sending.as_mut().poll(cx) {
        Poll::Pending if const { !S::ENFORCES_DEADLINES } && timeout < FOR_EVER => overdue.poll(cx),
        sent => sent,
    })
}

struct LimitedCall<'a, S: ActorSystem> {
    call: Awaited<'a, S>,
    overdue: Overdue<'a, S>,
}

impl<S: ActorSystem> AwaitedResult<S> for LimitedCall<'_, S> {
    fn poll_result(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        result: &mut dyn AnyResult<S>,
    ) -> Poll<Result<(), S::Error>> {
        match self.call.as_mut().poll_result(cx, result) {
            Poll::Pending => self.overdue.poll(cx),
            ended => ended,
        }
    }
}

struct Overdue<'a, S> {
    system: &'a S,
    timeout: Duration,
    expiry: Option<BoxFuture<'static, ()>>,
}

impl<S: ActorSystem> Overdue<'_, S> {
    /// Fails when the time is over.
    ///
    /// The time counts from the first poll, which follows that of the system. So the system's own timer is never later.
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        let expiry = self.expiry.get_or_insert_with(|| self.system.sleep_until(after(self.timeout + GRACE)));
        ready!(poll_without_budget(expiry.as_mut(), cx));
        Poll::Ready(Err(SystemError::Deadline { after: self.timeout, outcome: Outcome::Unknown }.into()))
    }
}
