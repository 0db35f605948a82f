//! The wall clock, which follows the virtual time of a paused runtime.

use std::time::{Duration, SystemTime};

use actor_wire::{Instant, now};

/// Returns the time on the calendar. In a paused tokio runtime, it advances with the virtual time.
#[must_use]
pub fn calendar_time() -> SystemTime {
    let measured = now();
    let real = Instant::now();
    let time = actor_wire::runtime::system_time();
    match measured.checked_duration_since(real) {
        Some(ahead) => time + ahead,
        None => time - real.duration_since(measured),
    }
}

/// Returns the time between two readings of the calendar. A clock that was set back may hide a sleep, so that counts, too.
#[doc(hidden)]
#[must_use]
pub fn calendar_distance(one: SystemTime, other: SystemTime) -> Duration {
    other.duration_since(one).unwrap_or_else(|back| back.duration())
}
