//! Measures the heap of the process.

use stats_alloc::INSTRUMENTED_SYSTEM;

/// Counts the heap allocations of the process. Use it at the top of a test file, once per process.
///
/// ```
/// use actor_testkit::Heap;
///
/// actor_testkit::count_heap!();
///
/// let before = Heap::now();
/// let kept = vec![0_u8; 4096];
/// assert!(Heap::now().bytes >= before.bytes + 4096);
/// drop(kept);
/// ```
#[macro_export]
macro_rules! count_heap {
    () => {
        #[global_allocator]
        static COUNTED_HEAP: $crate::__private::CountingAllocator = $crate::__private::COUNTING_ALLOCATOR;
    };
}

/// The type of the allocator that [`count_heap!`](crate::count_heap) installs.
pub type CountingAllocator = &'static stats_alloc::StatsAlloc<std::alloc::System>;

/// The allocator that [`count_heap!`](crate::count_heap) installs.
pub static COUNTING_ALLOCATOR: CountingAllocator = &INSTRUMENTED_SYSTEM;

/// A measurement of the heap, for all threads together.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct Heap {
    /// Bytes that are currently allocated.
    pub bytes: usize,
    /// Allocations that currently exist.
    pub pieces: usize,
    /// Allocations since the process started, including reallocations.
    pub allocations: usize,
}

impl Heap {
    /// Measures the heap now.
    ///
    /// # Panics
    /// If [`count_heap!`](crate::count_heap) is not used: assertions about the heap could never fail.
    #[must_use]
    pub fn now() -> Self {
        #[allow(clippy::expect_used, reason = "a test that measures nothing has failed")]
        Self::counted().expect("`actor_testkit::count_heap!()` belongs at the top of this test file")
    }

    /// Measures the heap now. Returns `None` if the heap is not counted.
    #[must_use]
    pub fn counted() -> Option<Self> {
        let stats = INSTRUMENTED_SYSTEM.stats();
        if stats.allocations == 0 {
            return None;
        }
        // Other threads can allocate and free between these loads, so the figures can be slightly off.
        Some(Self {
            bytes: stats.bytes_allocated.saturating_sub(stats.bytes_deallocated),
            pieces: stats.allocations.saturating_sub(stats.deallocations),
            allocations: stats.allocations + stats.reallocations,
        })
    }
}
