//! The runtime outside of web pages.

pub use std::time::Instant;
use std::{
    future::poll_fn,
    hash::{BuildHasher, RandomState},
    panic::{AssertUnwindSafe, catch_unwind},
    pin::pin,
    task::{Context, Poll},
    time::SystemTime,
};

use tokio::runtime::RuntimeFlavor;
pub use tokio::{
    runtime::{EnterGuard, Handle, Id},
    task::{AbortHandle, Id as TaskId, JoinHandle, coop, spawn, try_id, yield_now},
    time::{Sleep, sleep, sleep_until, timeout, timeout_at},
};

/// Reports a panic to a future that waits for another task, and would otherwise wait forever.
///
/// Only a web page needs that, because it cannot catch panics. Here the type is empty.
#[derive(Debug, Default)]
pub struct PanicWatch(());

impl PanicWatch {
    /// Returns `false`, because panics are caught here.
    #[inline(always)]
    pub fn has_panicked(&mut self, _: &mut Context<'_>) -> bool {
        false
    }
}

/// Returns the current time, which is virtual in a paused tokio runtime.
#[inline]
#[must_use]
pub fn now() -> Instant {
    tokio::time::Instant::now().into_std()
}

/// Waits until `deadline`, or until the current runtime has ended. For futures that may outlive that runtime.
///
/// A runtime that ends lets all its timers elapse, and a `Sleep` panics if it is polled after that.
pub fn sleep_until_or_end(deadline: tokio::time::Instant) -> impl Future<Output = ()> + Send {
    // Created outside of the future, so that the timer belongs to the caller's runtime, wherever it is polled.
    let sleep = sleep_until(deadline);
    async move {
        let mut sleep = pin!(sleep);
        // Registers the timer, which elapses at once if the runtime has ended already.
        sleep.as_mut().reset(deadline);
        poll_fn(|cx| {
            if sleep.is_elapsed() {
                // Uses up some of the task's budget, as a `Sleep` would. Otherwise a loop of such waits never yields.
                return coop::poll_proceed(cx).map(|budget| budget.made_progress());
            }
            // Another thread may end the runtime at this very moment.
            catch_unwind(AssertUnwindSafe(|| sleep.as_mut().poll(cx))).unwrap_or(Poll::Ready(()))
        })
        .await;
    }
}

/// Returns the system's time.
#[must_use]
pub fn system_time() -> SystemTime {
    SystemTime::now()
}

/// Returns the number of a runtime's worker threads, or 0 if its tasks run on the thread that drives it.
#[inline]
#[must_use]
pub fn workers_of(runtime: &Handle) -> usize {
    if runtime.runtime_flavor() == RuntimeFlavor::MultiThread { runtime.metrics().num_workers() } else { 0 }
}

/// Returns the number of threads that run tasks of the current runtime.
#[must_use]
pub fn workers() -> usize {
    match Handle::try_current() {
        Ok(runtime) if runtime.runtime_flavor() != RuntimeFlavor::CurrentThread => runtime.metrics().num_workers(),
        _ => 1,
    }
}

/// Returns a number that other processes cannot predict.
#[must_use]
pub fn random() -> u64 {
    // Each `RandomState` has other keys, which derive from the operating system's randomness.
    RandomState::new().hash_one(())
}
