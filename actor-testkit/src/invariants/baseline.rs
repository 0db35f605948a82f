//! The resources in use before a test, which must be free again afterwards.

use std::{fmt, time::Duration};

use tokio::runtime::Handle;

use crate::Heap;

/// Time that the checks wait for calls and resources to end.
const PATIENCE: Duration = Duration::from_secs(20);

/// The tasks of the runtime, and the sockets and heap of the process, at one point in time.
///
/// ```
/// # use actor_testkit::Baseline;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() {
/// let before = Baseline::take();
/// let task = tokio::spawn(async { tokio::task::yield_now().await });
/// task.await.unwrap();
/// before.regained(4096).await.unwrap();
/// # }
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Baseline {
    /// Running tasks of the runtime.
    pub tasks: usize,
    /// Open sockets, or 0 if the system has no `/proc`.
    pub sockets: usize,
    /// The heap, if it is [counted](crate::count_heap).
    pub heap: Option<Heap>,
}

/// An error: tasks, sockets or memory were not released.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NotAtRest {
    /// The resources before the test.
    pub before: Baseline,
    /// The resources now.
    pub now: Baseline,
}

impl Baseline {
    /// Measures the resources that are in use now.
    ///
    /// # Panics
    /// Outside a tokio runtime.
    #[must_use]
    pub fn take() -> Self {
        Self { tasks: Handle::current().metrics().num_alive_tasks(), sockets: sockets(), heap: Heap::counted() }
    }

    /// Waits until there are no more tasks and sockets than before, and the heap has grown by at most `heap_growth_max`
    /// bytes.
    ///
    /// # Errors
    /// If that takes longer than 20 s.
    pub async fn regained(&self, heap_growth_max: usize) -> Result<(), NotAtRest> {
        let mut checked = Ok(());
        // A single successful check is enough: while the process is busy, the next one may find more again.
        settled(|| {
            checked = self.check(heap_growth_max);
            checked.is_ok()
        })
        .await;
        checked
    }

    /// Checks the resources once, without waiting.
    ///
    /// # Errors
    /// If there are more tasks or sockets than before, or the heap has grown by more than `heap_growth_max` bytes.
    ///
    /// # Panics
    /// Outside a tokio runtime.
    pub fn check(&self, heap_growth_max: usize) -> Result<(), NotAtRest> {
        let now = Self::take();
        let is_back =
            now.tasks <= self.tasks && now.sockets <= self.sockets && self.heap_growth(&now) <= heap_growth_max;
        if is_back { Ok(()) } else { Err(NotAtRest { before: *self, now }) }
    }

    fn heap_growth(&self, now: &Self) -> usize {
        match (self.heap, now.heap) {
            (Some(before), Some(now)) => now.bytes.saturating_sub(before.bytes),
            _ => 0,
        }
    }
}

impl fmt::Display for NotAtRest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let before = &self.before;
        let now = &self.now;
        write!(
            f,
            "{} tasks where there were {}, {} sockets where there were {}",
            now.tasks, before.tasks, now.sockets, before.sockets
        )?;
        match (before.heap, now.heap) {
            (Some(before), Some(now)) => {
                write!(f, ", {} bytes of heap where there were {}", now.bytes, before.bytes)
            }
            _ => Ok(()),
        }
    }
}

impl std::error::Error for NotAtRest {}

/// Counts the open sockets of this process. Returns 0 on a system without `/proc`.
fn sockets() -> usize {
    let Ok(entries) = std::fs::read_dir("/proc/self/fd") else { return 0 };
    entries
        .filter_map(|entry| std::fs::read_link(entry.ok()?.path()).ok())
        .filter(|target| target.to_string_lossy().starts_with("socket:"))
        .count()
}

/// Lets other tasks run until `done` returns `true`. Returns `false` if that takes too long.
pub(super) async fn settled(mut done: impl FnMut() -> bool) -> bool {
    // Real sockets need real time. Virtual time passes during the sleeps.
    let end = std::time::Instant::now() + PATIENCE;
    let mut naps = 0;
    while !done() {
        if std::time::Instant::now() > end || naps > 100_000 {
            return false;
        }
        naps += 1;
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    true
}
