//! Records when a child actor waits for another actor, which may in turn wait for the end of the child's parent.
//!
//! Queued calls, remote calls and waits for the end of an actor record a `Wait` with the children in their chain of
//! calls. A parent does not wait for a child that is blocked in this way (`cell/children.rs`).

use std::{
    pin::Pin,
    sync::{Arc, OnceLock},
    task::{Context, Poll},
    time::Duration,
};

use actor_wire::{Instant, now};

use crate::{
    ActorSystem, CallScope,
    system::any_result::{AnyResult, Awaited, AwaitedResult},
};

/// A wait that lasts this long blocks its child. Shorter ones are usual for calls to an actor that is merely busy.
const BLOCKED_MIN: Duration = Duration::from_millis(100);

/// A wait for another actor. The waiting future owns it, and the children that it holds up have weak references.
pub(crate) struct Wait {
    /// Returns `false` once the other actor works on the request. Its own waits are then recorded instead.
    lasts: Box<dyn Fn() -> bool + Send + Sync>,
    first_seen: OnceLock<Instant>,
}

impl Wait {
    /// Records a wait with the children that wait for the call with this scope. Returns `None` if there are none.
    pub(crate) fn begin(
        scope: Option<&CallScope>,
        lasts: impl Fn() -> bool + Send + Sync + 'static,
    ) -> Option<Arc<Self>> {
        let mut children = scope?.waiting_children().peekable();
        children.peek()?;
        let wait = Arc::new(Self { lasts: Box::new(lasts), first_seen: OnceLock::new() });
        for child in children {
            child.add_wait(&wait);
        }
        Some(wait)
    }

    /// Returns `true` if the wait goes on, and `BLOCKED_MIN` has passed since the first call of this method.
    pub(crate) fn blocks(&self) -> bool {
        let first_seen = *self.first_seen.get_or_init(now);
        (self.lasts)() && now().saturating_duration_since(first_seen) >= BLOCKED_MIN
    }
}

/// Awaits `future`, which depends on the end of an actor. If a child is blocked by it, its parent ends without the child.
#[doc(hidden)]
pub async fn may_block_child<F: Future>(future: F) -> F::Output {
    let _wait = Wait::begin(CallScope::current().as_ref(), || true);
    future.await
}

/// Returns a call to another node that keeps `wait` until it ends.
#[inline]
pub(super) fn keep_wait<S: ActorSystem>(call: Awaited<'_, S>, wait: Option<Arc<Wait>>) -> Awaited<'_, S> {
    match wait {
        Some(wait) => Box::pin(CallOfChild { call, _wait: wait }),
        None => call,
    }
}

struct CallOfChild<'a, S: ActorSystem> {
    call: Awaited<'a, S>,
    _wait: Arc<Wait>,
}

impl<S: ActorSystem> AwaitedResult<S> for CallOfChild<'_, S> {
    fn poll_result(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        result: &mut dyn AnyResult<S>,
    ) -> Poll<Result<(), S::Error>> {
        self.call.as_mut().poll_result(cx, result)
    }
}
