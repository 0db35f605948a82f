//! A clock that takes one instruction to read, so that every method can note when it began.
//!
//! The watchdog of the nodes advances it. It stands still in a process without a node.

use std::{
    sync::atomic::{AtomicU32, Ordering::Relaxed},
    time::Duration,
};

/// The time in milliseconds. It wraps around, and is always odd, so that 0 can stand for no time.
static MILLIS: AtomicU32 = AtomicU32::new(1);

/// Advances the clock by which methods that block are timed.
#[doc(hidden)]
pub fn advance_coarse_clock(time: Duration) {
    MILLIS.fetch_add(time.as_millis() as u32 & !1, Relaxed);
}

#[inline(always)]
pub(crate) fn read() -> u32 {
    MILLIS.load(Relaxed)
}

/// Returns the time since the clock has shown `then`.
pub(crate) fn since(then: u32) -> Duration {
    // Another thread may have read a later time than this one does.
    Duration::from_millis(read().wrapping_sub(then).cast_signed().max(0).cast_unsigned().into())
}
