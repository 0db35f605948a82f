//! The runtime outside of web pages.

pub use std::time::Instant;
use std::{
    future::{pending, poll_fn},
    pin::pin,
    task::Context,
    time::SystemTime,
};

use tokio::runtime::RuntimeFlavor;
pub use tokio::{
    runtime::{EnterGuard, Handle, Id},
    task::{AbortHandle, Id as TaskId, JoinHandle, coop, spawn, try_id, yield_now},
    time::{Sleep, sleep, sleep_until, timeout, timeout_at},
};

use crate::{FOR_EVER, assumptions::tokio::poll_sleep_or_end};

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
/// A deadline that stands for "no limit" gets no timer. A paused clock would jump to it while another thread works.
pub fn sleep_until_or_end(deadline: tokio::time::Instant) -> impl Future<Output = ()> + Send {
    // Created outside of the future, so that both belong to the caller's runtime, wherever they are polled.
    let sleep = sleep_until(deadline);
    // "No limit" is a century from its start. Some of that has passed, for example if a nested call inherits it.
    let is_unlimited = deadline.into_std().saturating_duration_since(now()) > FOR_EVER / 2;
    let idle_task = if is_unlimited { Some(IdleTask(spawn(pending()))) } else { None };
    async move {
        if let Some(mut task) = idle_task {
            return drop((&mut task.0).await);
        }
        let mut sleep = pin!(sleep);
        // Registers the timer, which elapses at once if the runtime has ended already.
        sleep.as_mut().reset(deadline);
        poll_fn(|cx| poll_sleep_or_end(sleep.as_mut(), cx)).await;
    }
}

/// A task that ends only with its runtime, or when this is dropped.
struct IdleTask(JoinHandle<()>);

impl Drop for IdleTask {
    fn drop(&mut self) {
        self.0.abort();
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
///
/// # Panics
/// If the operating system has no random bits. A `HashMap` panics then, too.
#[must_use]
#[allow(clippy::expect_used, reason = "no program with a hash table gets this far without them")]
pub fn random() -> u64 {
    getrandom::u64().expect("the operating system has random bits")
}
