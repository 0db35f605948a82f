//! The pauses between attempts to reach a peer.
//!
//! With the default limits, some attempts are repeated sooner than `backoff_min` and `backoff_max` say, because they are
//! cheap. If a program raises one of the two, its attempts count as expensive, for example because each one logs in.

use std::time::Duration;

use actor_core::Pauses;

use crate::Limits;

/// The first and the longest pause of a search for an actor, unless the limits are lower.
const SEARCH_PAUSE_MIN: Duration = Duration::from_millis(10);
const SEARCH_PAUSE_MAX: Duration = Duration::from_millis(500);

/// Returns `true` if the program wants longer pauses than the default ones.
pub(crate) fn is_raised(limits: &Limits) -> bool {
    let default = Limits::default();
    limits.backoff_min > default.backoff_min || limits.backoff_max > default.backoff_max
}

/// Returns the pauses of a search for an actor. They need not be raised, because its dials have pauses of their own.
pub(crate) fn of_search(limits: &Limits) -> Pauses {
    let (first, longest) = short_range(limits);
    Pauses::new(first, longest)
}

/// Returns the pauses after failed dials of an address. During one, a caller that retries gets the last error without a
/// new dial.
pub(crate) fn of_address(limits: &Limits) -> Pauses {
    if is_raised(limits) {
        return Pauses::new(limits.backoff_min, limits.backoff_max);
    }
    // Half of the pauses of a search, so that they delay one only if others use the same address.
    let (first, longest) = short_range(limits);
    Pauses::new(first / 2, longest / 2)
}

/// Returns the least pause before a known node is dialed again.
pub(crate) fn least(limits: &Limits) -> Duration {
    if is_raised(limits) { limits.backoff_min } else { Duration::ZERO }
}

/// Returns the first and the longest pause between cheap attempts. The limits can only shorten them.
fn short_range(limits: &Limits) -> (Duration, Duration) {
    let is_lowered = limits.backoff_min < Limits::default().backoff_min;
    let first = if is_lowered { limits.backoff_min } else { SEARCH_PAUSE_MIN };
    (first, limits.backoff_max.min(SEARCH_PAUSE_MAX))
}
