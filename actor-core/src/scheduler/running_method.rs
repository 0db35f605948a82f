//! Shows the watchdog which method each worker runs, so that it can name one that blocks.

use std::{
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use actor_wire::{Instant, lock};
use crossbeam_utils::atomic::AtomicCell;

use super::next_task::has_workers;
use crate::{LogLimit, MethodInfo};

/// A method that keeps a worker for this long is reported.
const REPORTED_TIME_MIN: Duration = Duration::from_secs(1);

thread_local! {
    static SLOT: Arc<MethodSlot> = MethodSlot::of_this_thread();
}

static WATCHED: Mutex<Vec<WatchedSlot>> = Mutex::new(Vec::new());
static LINES: LogLimit = LogLimit::new();

/// Only its own thread writes it. Aligned, so that the slots of two threads share no cache line.
#[derive(Default)]
#[repr(align(64))]
struct MethodSlot {
    method: AtomicCell<Option<&'static MethodInfo>>,
    changes: AtomicU64,
}

struct WatchedSlot {
    slot: Weak<MethodSlot>,
    /// The slot's `changes` at the last look, and since when they have stood still.
    seen: Option<(u64, Instant)>,
}

/// Names the method that this thread runs, until it is dropped.
#[doc(hidden)]
#[derive(Debug)]
pub struct RunningMethod {
    outer: Option<&'static MethodInfo>,
}

impl RunningMethod {
    /// Notes that this thread polls `method`.
    #[inline]
    #[must_use]
    pub fn begin(method: Option<&'static MethodInfo>) -> Self {
        Self { outer: replace(method) }
    }
}

impl Drop for RunningMethod {
    #[inline]
    fn drop(&mut self) {
        replace(self.outer);
    }
}

#[inline]
fn replace(method: Option<&'static MethodInfo>) -> Option<&'static MethodInfo> {
    let replace = |slot: &Arc<MethodSlot>| {
        let outer = slot.method.load();
        slot.method.store(method);
        slot.changes.store(slot.changes.load(Relaxed).wrapping_add(1), Relaxed);
        outer
    };
    SLOT.try_with(replace).unwrap_or_default()
}

impl MethodSlot {
    fn of_this_thread() -> Arc<Self> {
        let slot = Arc::<Self>::default();
        // A runtime without workers has no other thread to which the method could move.
        if has_workers() {
            let mut watched = lock(&WATCHED);
            watched.retain(|watched| watched.slot.strong_count() > 0);
            watched.push(WatchedSlot { slot: Arc::downgrade(&slot), seen: None });
        }
        slot
    }
}

/// Logs each method that has kept its thread for a second. The watchdog calls this while a worker is stalled.
#[cfg_attr(target_family = "wasm", allow(dead_code, reason = "a page has no watchdog"))]
pub(super) fn report_blocking_methods() {
    let blocking: Vec<_> = lock(&WATCHED).iter_mut().filter_map(WatchedSlot::blocking_method).collect();
    for method in blocking {
        if LINES.admit(method.name()).is_some() {
            tracing::warn!(
                target: "distributed_actor",
                method = method.name(),
                "a method has blocked a worker thread for a second; give a cloned server or a pool \
                 `SpawnOptions::blocking()`, or move the work to `spawn_blocking` or a dispatcher"
            );
        }
    }
}

impl WatchedSlot {
    fn blocking_method(&mut self) -> Option<&'static MethodInfo> {
        let slot = self.slot.upgrade()?;
        let method = slot.method.load();
        let changes = slot.changes.load(Relaxed);
        self.seen.take_if(|(seen, _)| *seen != changes);
        let (_, since) = self.seen.get_or_insert_with(|| (changes, Instant::now()));
        if since.elapsed() >= REPORTED_TIME_MIN { method } else { None }
    }
}
