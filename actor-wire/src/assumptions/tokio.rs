//! Uses what tokio's scheduler does, but does not promise.
//!
//! tokio describes its LIFO slot only as its "behavior at the time of writing", and guarantees no order after a yield.
//! The tests also cover what needs no code: the order of tasks, the budget, ids, and the end of a runtime.

#[cfg(not(target_family = "wasm"))]
use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    pin::Pin,
    task::Poll,
    time::Duration,
};
use std::{
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    task::{Context, Wake, Waker},
};

#[cfg(not(target_family = "wasm"))]
use tokio::{runtime::RuntimeMetrics, task::coop, time::Sleep};

use crate::runtime::yield_now;

/// A task that is spawned only for its effect on the scheduler.
///
/// From a worker, it takes the LIFO slot, so another worker can steal the task that was there. From another thread, it
/// wakes a worker, which looks after the sockets and timers afterwards.
#[inline]
pub async fn empty_task() {}

/// Returns `true` if this thread still runs tasks. After `block_in_place`, tokio uses it for `spawn_blocking` instead.
#[must_use]
pub fn is_worker() -> bool {
    struct WakeFlag(AtomicBool);
    impl Wake for WakeFlag {
        fn wake(self: Arc<Self>) {
            self.0.store(true, Relaxed);
        }
    }
    thread_local! {
        static WOKEN: Arc<WakeFlag> = Arc::new(WakeFlag(AtomicBool::new(false)));
    }
    let is_put_off = WOKEN.try_with(|woken| {
        woken.0.store(false, Relaxed);
        defer_wake(&woken.clone().into());
        !woken.0.load(Relaxed)
    });
    is_put_off == Ok(true)
}

/// Wakes `waker` as if its task had yielded: when the tasks that are ready on this thread have run.
///
/// A thread that runs no tasks wakes it at once.
#[inline]
pub fn defer_wake(waker: &Waker) {
    let _ = pin!(yield_now()).poll(&mut Context::from_waker(waker));
}

/// Polls a timer that is registered with its runtime. It is also ready if that runtime has ended.
#[cfg(not(target_family = "wasm"))]
#[inline]
pub(crate) fn poll_sleep_or_end(mut sleep: Pin<&mut Sleep>, cx: &mut Context<'_>) -> Poll<()> {
    // A runtime that ends lets all its timers elapse, and a `Sleep` panics if it is polled after that.
    if sleep.is_elapsed() {
        // Uses up some of the task's budget, as a `Sleep` would. Otherwise a loop of such waits never yields.
        return coop::poll_proceed(cx).map(|budget| budget.made_progress());
    }
    // Another thread may end the runtime at this very moment.
    catch_unwind(AssertUnwindSafe(|| sleep.as_mut().poll(cx))).unwrap_or(Poll::Ready(()))
}

/// A value that changes while a worker runs tasks, and stays the same during one poll.
#[cfg(not(target_family = "wasm"))]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WorkerProgress {
    parks_and_unparks: u64,
    busy_time: Duration,
}

#[cfg(not(target_family = "wasm"))]
impl WorkerProgress {
    /// Returns the progress of the worker with this index.
    #[must_use]
    pub fn of(metrics: &RuntimeMetrics, worker: usize) -> Self {
        Self {
            parks_and_unparks: metrics.worker_park_unpark_count(worker),
            busy_time: metrics.worker_total_busy_duration(worker),
        }
    }

    /// Returns `true` unless the worker is parked.
    #[must_use]
    pub fn is_awake(self) -> bool {
        self.parks_and_unparks.is_multiple_of(2)
    }
}

#[cfg(test)]
mod tests;
