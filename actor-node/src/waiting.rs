//! Ways to wait that several parts of a node share.

use std::{
    pin::Pin,
    task::{Context, Poll},
};

use actor_core::BoxFuture;
use tokio::sync::Notify;

/// Calls `check` now and after each notification, until it returns a value. No notification is missed.
pub(crate) async fn wait_for<T>(changed: &Notify, mut check: impl FnMut() -> Option<T>) -> T {
    loop {
        let notified = changed.notified();
        if let Some(value) = check() {
            return value;
        }
        notified.await;
    }
}

/// Polls a future. If this is dropped before the future has ended, the function takes the future over.
pub(crate) struct HandOver<T, F: FnMut(BoxFuture<'static, T>)>(Option<BoxFuture<'static, T>>, F);

impl<T, F: FnMut(BoxFuture<'static, T>)> HandOver<T, F> {
    pub(crate) fn if_dropped(future: BoxFuture<'static, T>, take_over: F) -> Self {
        Self(Some(future), take_over)
    }
}

impl<T, F: FnMut(BoxFuture<'static, T>) + Unpin> Future for HandOver<T, F> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<T> {
        // Taken out, so that a future which has ended or panicked is not handed over.
        let Some(mut future) = self.0.take() else { return Poll::Pending };
        let polled = future.as_mut().poll(cx);
        if polled.is_pending() {
            self.0 = Some(future);
        }
        polled
    }
}

impl<T, F: FnMut(BoxFuture<'static, T>)> Drop for HandOver<T, F> {
    fn drop(&mut self) {
        if let Some(future) = self.0.take() {
            self.1(future);
        }
    }
}
