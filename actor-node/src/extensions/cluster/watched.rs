//! Polling for the values of a watch channel.

use std::{
    fmt,
    task::{Context, Poll},
};

use actor_core::BoxFuture;
use tokio::sync::watch;

/// Polls the values of a [`watch`] channel, to build streams of them. The channel itself can only be awaited.
pub struct Watched<T> {
    receiver: watch::Receiver<T>,
    /// Completes with the next value. Returns `false` if there will be none.
    changed: Option<BoxFuture<'static, bool>>,
}

impl<T: Clone + Send + Sync + 'static> Watched<T> {
    /// Creates a poller for the values of that channel.
    #[must_use]
    pub fn new(receiver: watch::Receiver<T>) -> Self {
        Self { receiver, changed: None }
    }

    /// Returns the current value.
    pub fn latest(&mut self) -> T {
        self.changed = None;
        self.receiver.borrow_and_update().clone()
    }

    /// Waits until a newer value was posted than the one that [`latest`](Self::latest) last returned.
    ///
    /// Returns `false` if the sender is gone, so that no more values will follow.
    pub fn poll_changed(&mut self, cx: &mut Context<'_>) -> Poll<bool> {
        let changed = self.changed.get_or_insert_with(|| {
            let mut receiver = self.receiver.clone();
            Box::pin(async move { receiver.changed().await.is_ok() })
        });
        let is_there = std::task::ready!(changed.as_mut().poll(cx));
        self.changed = None;
        Poll::Ready(is_there)
    }
}

impl<T: fmt::Debug> fmt::Debug for Watched<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Watched").field(&self.receiver).finish()
    }
}
