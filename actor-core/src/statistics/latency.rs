//! Where and how latencies are measured, and their buckets.

/// A side of a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum CallSide {
    /// The call runs on this system.
    Callee,
    /// The call was sent to another system.
    Caller,
}

/// How a latency was measured.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Measured {
    /// Each call of this kind is measured.
    Always,
    /// The measured call stands for other short ones, which were only counted.
    Sample,
}

/// The number of latency buckets. The last one holds what took longer than all bounds.
pub const LATENCY_BUCKETS: usize = LATENCY_BOUNDS.len() + 1;

/// The upper bounds of the latency buckets, in nanoseconds.
pub const LATENCY_BOUNDS: [u64; 23] = [
    1_000,
    2_000,
    5_000,
    10_000,
    20_000,
    50_000,
    100_000,
    200_000,
    500_000,
    1_000_000,
    2_000_000,
    5_000_000,
    10_000_000,
    20_000_000,
    50_000_000,
    100_000_000,
    200_000_000,
    500_000_000,
    1_000_000_000,
    2_000_000_000,
    5_000_000_000,
    10_000_000_000,
    60_000_000_000,
];

/// Returns the bucket of a latency, which is below [`LATENCY_BUCKETS`].
#[inline]
pub(super) fn bucket_of(nanos: u64) -> usize {
    LATENCY_BOUNDS.partition_point(|bound| *bound < nanos)
}
