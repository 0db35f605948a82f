//! The runtime outside of web pages.

pub use std::time::Instant;
use std::{
    hash::{BuildHasher, RandomState},
    task::Context,
    time::SystemTime,
};

use tokio::runtime::RuntimeFlavor;
pub use tokio::{
    runtime::{EnterGuard, Handle, Id},
    task::{AbortHandle, JoinHandle, coop, spawn, try_id, yield_now},
    time::{Sleep, sleep, sleep_until, timeout, timeout_at},
};

/// Tells a future that waits for another task that it may wait for ever, as it may after a panic in a web page.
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
    RandomState::new().hash_one(())
}
