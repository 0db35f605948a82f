//! Keeps the recorded wait of a call to another node until that call ends.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use crate::{
    ActorSystem,
    context::waits::Wait,
    system::any_result::{AnyResult, Awaited, AwaitedResult},
};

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
