//! Waiting for a deadline.

use std::{
    future::poll_fn,
    pin::pin,
    sync::{Arc, Mutex},
    task::{Context, Poll, Waker, ready},
    time::Duration,
};

use actor_wire::{Instant, after, lock, now, wake};

use super::executor::Executor;
use crate::{
    BoxFuture,
    scheduler::{budget::poll_without_budget, tick::Listed},
};

/// Wakes a future for its deadline.
///
/// At first, the future only waits for the node's next tick. Most futures end before that, and never get a timer.
#[derive(Default)]
pub(crate) enum Expiry {
    #[default]
    Unset,
    /// The next tick wakes the future with this waker.
    Listed(TickWaker),
    /// The next tick wakes the future through an entry of its own, such as its reply cell. The next poll sets a timer, even
    /// if it comes before the tick.
    ListedElsewhere,
    Timer(BoxFuture<'static, ()>),
    /// The timer has ended, and must not be polled again.
    Passed,
}

/// Holds a waker until the next tick, or until it is dropped.
pub(crate) struct TickWaker(Arc<Mutex<Option<Waker>>>);

impl Expiry {
    /// Lists `entry`, which has the waker of the future, for the next tick, if that is early enough. Otherwise sets a
    /// timer, and returns `false`.
    #[inline]
    pub(crate) fn list(&mut self, system: &impl Executor, deadline: Instant, entry: Arc<dyn Listed>) -> bool {
        let pool = system.settings().pool.as_ref();
        let is_listed = pool.is_some_and(|pool| pool.ticker.list(system, Some(deadline), entry));
        *self = if is_listed { Self::ListedElsewhere } else { Self::Timer(system.sleep_until(deadline)) };
        is_listed
    }

    /// Waits until `deadline`.
    pub(crate) fn poll(&mut self, system: &impl Executor, deadline: Instant, cx: &mut Context<'_>) -> Poll<()> {
        // Each arm returns, or leaves a timer in `self`, which is polled below.
        match self {
            // A method in a round is polled without a waker. It gets one if it waits, but not if it only yields.
            Self::Unset if cx.waker().will_wake(Waker::noop()) => {
                return if now() < deadline { Poll::Pending } else { Poll::Ready(()) };
            }
            Self::Unset => {
                let waker = TickWaker(Arc::new(Mutex::new(Some(cx.waker().clone()))));
                if self.list(system, deadline, waker.0.clone()) {
                    *self = Self::Listed(waker);
                    return Poll::Pending;
                }
            }
            Self::Listed(waker) if waker.renew(cx.waker()) => return Poll::Pending,
            Self::Listed(_) | Self::ListedElsewhere => *self = Self::Timer(system.sleep_until(deadline)),
            Self::Timer(_) | Self::Passed => {}
        }
        self.poll_timer(cx)
    }

    /// Waits for a timer that was set.
    pub(crate) fn poll_timer(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let timer = match self {
            Self::Timer(timer) => timer,
            Self::Passed => return Poll::Ready(()),
            Self::Unset | Self::Listed(_) | Self::ListedElsewhere => return Poll::Pending,
        };
        ready!(poll_without_budget(timer.as_mut(), cx));
        *self = Self::Passed;
        Poll::Ready(())
    }

    /// Returns `true` if the deadline may have passed. Until the tick, it cannot have.
    #[inline]
    pub(crate) fn has_timer(&self) -> bool {
        matches!(self, Self::Timer(_) | Self::Passed)
    }
}

impl TickWaker {
    /// Replaces the waker. Returns `false` if the tick has come.
    fn renew(&self, waker: &Waker) -> bool {
        let Some(known) = &mut *lock(&self.0) else { return false };
        known.clone_from(waker);
        true
    }
}

impl Drop for TickWaker {
    /// The waker would keep the memory of its task until the tick.
    fn drop(&mut self) {
        let _waker = lock(&self.0).take();
    }
}

impl Listed for Mutex<Option<Waker>> {
    fn tick(&self) {
        let waker = lock(self).take();
        wake(waker);
    }
}

/// Returns the output of `future`, if it ends within this time.
pub(crate) async fn within_limit<S: Executor, T>(
    system: &S,
    limit: Duration,
    future: impl Future<Output = T>,
) -> Option<T> {
    let mut future = pin!(future);
    let deadline = after(limit);
    let mut expiry = Expiry::Unset;
    poll_fn(|cx| {
        if let Poll::Ready(output) = future.as_mut().poll(cx) {
            return Poll::Ready(Some(output));
        }
        expiry.poll(system, deadline, cx).map(|()| None)
    })
    .await
}
