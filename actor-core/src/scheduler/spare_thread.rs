//! Keeps one thread of the runtime for connections and timers, while the workers of pools compute on all cores.

use std::{
    hint::spin_loop,
    sync::atomic::{AtomicUsize, Ordering::Relaxed},
    time::Duration,
};

use actor_wire::{
    Instant, OnDrop,
    runtime::{self, Handle},
};

use super::{actor_runtime::ActorRuntime, inline::is_worker};
use crate::Settings;

/// How long a method waits for another one to leave its thread. That is about what an added thread costs.
const WAIT_TIME_MAX: Duration = Duration::from_micros(20);
/// Added threads are tokio's threads for blocking work, of which there are 512 by default. File I/O and DNS need some, too.
const ADDED_MAX: usize = 128;

/// Calls `run`, in which a worker of a pool of the system with these settings may compute for long.
pub(crate) fn compute(settings: &Settings, run: &mut dyn FnMut()) {
    if let Some(runtime) = settings.pool.as_ref().and_then(|pool| pool.runtime.get()) {
        return runtime.spare_thread.compute(run);
    }
    match ActorRuntime::current() {
        Some(runtime) if runtime.has_workers() && is_worker() => runtime.spare_thread.compute(run),
        _ => run(),
    }
}

/// Counts the threads on which workers of pools run a method.
#[derive(Default)]
pub(crate) struct SpareThread {
    /// The threads of the runtime, or 0 if it cannot add one.
    threads: usize,
    /// The methods that run on the runtime's own threads. It stays below `threads`, which leaves one thread spare.
    taken: AtomicUsize,
    /// The methods that run in `block_in_place`, so that another thread has taken the place of theirs.
    added: AtomicUsize,
}

impl SpareThread {
    pub(super) fn of(runtime: &Handle) -> Self {
        Self { threads: runtime::workers_of(runtime), ..Self::default() }
    }

    /// Returns the counters for the runtime of this task. A task in a `LocalSet` cannot give its thread away.
    pub(super) fn of_this_task() -> Self {
        match Handle::try_current() {
            Ok(runtime) if runtime::workers_of(&runtime) > 0 && is_worker() => Self::of(&runtime),
            _ => Self::default(),
        }
    }

    /// Calls `run`. If that would take the last thread of the runtime, another thread takes the place of this one.
    fn compute(&self, run: &mut dyn FnMut()) {
        if self.threads == 0 {
            return run();
        }
        let mut began = None;
        loop {
            if let Some(_taken) = count(&self.taken, self.threads - 1) {
                return run();
            }
            // A single worker is always the last one, so there is nothing to wait for.
            if self.threads == 1 || began.get_or_insert_with(Instant::now).elapsed() > WAIT_TIME_MAX {
                break;
            }
            spin_loop();
        }
        let Some(_added) = count(&self.added, ADDED_MAX) else { return run() };
        // Within `block_on`, the method has a budget, as it has on any task.
        #[cfg(not(target_family = "wasm"))]
        match Handle::try_current() {
            Ok(runtime) if runtime::workers_of(&runtime) > 0 => {
                tokio::task::block_in_place(|| runtime.block_on(async { run() }));
            }
            _ => run(),
        }
    }
}

/// Adds one to `counter` until the result is dropped, unless it has reached `max`.
fn count(counter: &AtomicUsize, max: usize) -> Option<OnDrop<impl FnMut()>> {
    counter.fetch_update(Relaxed, Relaxed, |count| (count < max).then_some(count + 1)).ok()?;
    Some(OnDrop(|| _ = counter.fetch_sub(1, Relaxed)))
}
