//! The settings that the error of a deadline names.

use std::time::Duration;

use crate::Outcome;

/// Returns a hint to append to the message of a deadline's error. It lists several limits, because the wire has no
/// field for the one that has caused the error.
pub(crate) fn limits_of_deadline(after: Duration, outcome: Outcome) -> &'static str {
    // No limit is usually that short, so the caller has chosen the time.
    if after < Duration::from_secs(1) {
        return "";
    }
    if outcome == Outcome::NotExecuted {
        return "; it may have waited for room: see `Limits::calls_in_flight_max`, `casts_in_flight_max`, \
                `inbound_bytes_max` and `mailbox_length_max`; for more time, see `call_timeout`, and \
                `Limits::call_deadline` and `call_deadline_max`";
    }
    "; see `call_timeout`, and `Limits::call_deadline`, `call_deadline_max` and `stream_idle_max`"
}
