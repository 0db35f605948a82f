//! Waiting for a deadline.

use std::{
    task::{Context, Poll},
    time::Instant,
};

use crate::{ActorSystem, BoxFuture};

/// The timer of a deadline, which is created when it is needed.
pub(crate) type Expiry = Option<BoxFuture<'static, ()>>;

/// Waits until `deadline`.
pub(crate) fn poll_expired(
    expiry: &mut Expiry,
    system: &impl ActorSystem,
    deadline: Instant,
    cx: &mut Context<'_>,
) -> Poll<()> {
    expiry.get_or_insert_with(|| system.sleep_until(deadline)).as_mut().poll(cx)
}
