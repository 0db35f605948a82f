//! Waiting for a deadline.

use std::task::{Context, Poll};

use actor_wire::Instant;

use crate::{ActorSystem, BoxFuture, scheduler::tick::is_polled_before};

/// The timer of a deadline, which is created when it is needed.
pub(crate) type Expiry = Option<BoxFuture<'static, ()>>;

/// Waits until `deadline`.
pub(crate) fn poll_expired(
    expiry: &mut Expiry,
    system: &impl ActorSystem,
    deadline: Instant,
    cx: &mut Context<'_>,
) -> Poll<()> {
    if expiry.is_none() && is_polled_before(cx.waker(), deadline) {
        return Poll::Pending;
    }
    expiry.get_or_insert_with(|| system.sleep_until(deadline)).as_mut().poll(cx)
}
