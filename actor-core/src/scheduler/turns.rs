//! How long actors run before others do, in rounds and on dispatchers.

use std::time::Duration;

/// The estimated work of a round between two looks at the clock, in nanoseconds.
pub(crate) const STRETCH: u32 = 50_000;
/// An actor pauses after this much estimated work, however few messages that were. In nanoseconds. A count of
/// messages would let a backlog of slow methods starve timers and sockets.
pub(crate) const TURN_MAX: u32 = 100_000;
/// Before a method that takes longer than this, another thread is woken for the other tasks, sockets and timers. In nanoseconds.
/// For a shorter method, that would be a noticeable part of its time.
pub(crate) const THREAD_BUSY_MAX: u32 = 200_000;
/// The time that is assumed for work without an estimate, in nanoseconds.
pub(crate) const UNKNOWN_NANOS: u32 = 1000;
/// The cost of running an actor, beside its methods, in nanoseconds.
pub(super) const OVERHEAD: u32 = 40;
/// How long a round may keep its thread from timers, sockets and other tasks.
pub(super) const ROUND_MAX: Duration = Duration::from_micros(200);
/// The longest round in virtual time, where none passes while actors run. In stretches.
pub(super) const STRETCHES_MAX: u32 = 8;
/// How long the newest actors go first before the one that has waited longest, in estimated nanoseconds. Short methods
/// take less than half of their estimate, which includes reading the clock.
pub(super) const NEWEST_FIRST: u32 = 16_000;
