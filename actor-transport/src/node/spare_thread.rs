//! Keeps one thread of the runtime for connections and timers, while the workers of pools compute on all cores.

use std::{
    sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed},
    time::{Duration, Instant},
};

use actor_wire::OnDrop;
use tokio::runtime::{Handle, RuntimeFlavor};

/// If the methods on all other threads have run for this long, the next one may take long, too.
const LONG: Duration = Duration::from_micros(100);

/// The threads of a runtime on which workers of pools run a method.
pub(super) struct SpareThread {
    /// 0 if the runtime cannot replace a thread.
    threads: usize,
    taken: AtomicUsize,
    origin: Instant,
    /// When the latest method began, in microseconds since `origin`.
    latest: AtomicU64,
}

impl SpareThread {
    pub(super) fn of(runtime: &Handle) -> Self {
        let has_workers = runtime.runtime_flavor() == RuntimeFlavor::MultiThread;
        let threads = if has_workers { runtime.metrics().num_workers() } else { 0 };
        Self { threads, taken: AtomicUsize::new(0), origin: Instant::now(), latest: AtomicU64::new(0) }
    }

    /// Calls `run`. If that could take the last thread of `runtime` for long, another thread takes the place of this one.
    pub(super) fn compute(&self, runtime: &Handle, may_be_long: bool, run: &mut dyn FnMut()) {
        if self.threads == 0 {
            return run();
        }
        let began = u64::try_from(self.origin.elapsed().as_micros()).unwrap_or(u64::MAX);
        let since_latest = Duration::from_micros(began.saturating_sub(self.latest.swap(began, Relaxed)));
        let others = self.taken.fetch_add(1, Relaxed);
        let taken = OnDrop(|| _ = self.taken.fetch_sub(1, Relaxed));
        if others + 1 < self.threads || !(may_be_long || (others > 0 && since_latest > LONG)) {
            return run();
        }
        drop(taken);
        // Within `block_on`, the method has a budget, as it has on any task.
        tokio::task::block_in_place(|| runtime.block_on(async { run() }));
    }
}
