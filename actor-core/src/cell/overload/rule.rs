//! Decides when an actor is overloaded, and which calls it then refuses. This file has no clock, lock or task.
//!
//! A mailbox serves its oldest call first. So under overload each call would begin just before its deadline, and be cut short.
//!
//! A call is *late* once it has waited for half of the time that it had on arrival. An actor is *behind* once a call that began
//! late has missed its deadline. Calls that arrive from then on are refused if they become late.

use std::{fmt, time::Duration};

use actor_wire::{FOR_EVER, Instant, later};

use crate::call::{header::Header, parts::CallParts};

/// An overload lasts at least this long after a refusal. With short deadlines the queue is short, too, and often runs empty by
/// chance. Each time, further calls would have to miss their deadlines to show that the overload goes on.
const AFTER_REFUSAL: Duration = Duration::from_millis(400);

/// When a call has reached its actor's system, and how much time it had then.
#[derive(Clone, Copy)]
pub(super) struct Arrival {
    pub(super) at: Instant,
    pub(super) timeout: Duration,
}

impl Arrival {
    pub(super) fn of(call: &CallParts) -> Option<Self> {
        let Header { deadline, timeout, .. } = call.header;
        let Some(at) = call.arrived else { return Some(Self { at: deadline?.checked_sub(timeout)?, timeout }) };
        let timeout = deadline.map_or(FOR_EVER, |deadline| deadline.saturating_duration_since(at));
        Some(Self { at, timeout })
    }

    /// Returns when the call becomes late. A call without a time limit never does, although it may have a deadline in a century.
    pub(super) fn late_at(self) -> Option<Instant> {
        if self.timeout < FOR_EVER / 2 { Some(later(self.at, self.timeout / 2)) } else { None }
    }

    /// Returns `true` if a call that ends at `end` has missed its deadline.
    ///
    /// The deadline of a caller on another node arrives as a cancellation, which may travel faster than the call did.
    /// So a cancellation in the last tenth of the time counts, too.
    pub(super) fn is_missed(self, end: Instant, is_cancelled: bool) -> bool {
        let margin = if is_cancelled { self.timeout / 10 } else { Duration::ZERO };
        end >= later(self.at, self.timeout - margin)
    }
}

/// How an overload shows.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Cause {
    Misses,
    QueueTime,
    FullMailbox,
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Misses => "calls have waited so long that they have missed their deadlines, so it refuses the excess",
            Self::QueueTime => "it refuses calls that have waited for `Limits::queue_time_max`",
            Self::FullMailbox => "its mailbox is full, so it refuses calls",
        })
    }
}

/// One overload of an actor. It begins with a miss or a refusal, and ends when no call waits.
pub(super) struct Episode {
    /// How it has begun.
    pub(super) cause: Cause,
    behind: Option<Behind>,
    last_refusal: Option<Instant>,
    /// `true` if no call was waiting at some time since the last miss or refusal.
    has_caught_up: bool,
}

struct Behind {
    since: Instant,
    /// `true` once a call has arrived since then.
    has_new_calls: bool,
    /// Earlier calls are refused, too, if their timeout is at most this long.
    hopeless_timeout: Duration,
}

impl Episode {
    pub(super) fn new(cause: Cause) -> Self {
        Self { cause, behind: None, last_refusal: None, has_caught_up: false }
    }

    /// Notes that a call which began late has missed its deadline.
    ///
    /// One miss does not harm the calls that are queued already. But if misses go on while new calls wait, the queued calls that
    /// have about as much time would miss as well, and the actor would do nothing useful for a whole timeout.
    pub(super) fn note_miss(&mut self, call: Arrival, now: Instant) {
        self.has_caught_up = false;
        let first = Behind { since: now, has_new_calls: false, hopeless_timeout: Duration::ZERO };
        let behind = self.behind.get_or_insert(first);
        if behind.has_new_calls {
            behind.hopeless_timeout = behind.hopeless_timeout.max(call.timeout.saturating_mul(2));
        }
    }

    /// Notes that a call arrives. Returns `true` if the actor is behind.
    pub(super) fn note_arrival(&mut self) -> bool {
        let Some(behind) = &mut self.behind else { return false };
        behind.has_new_calls = true;
        true
    }

    pub(super) fn note_refusal(&mut self, now: Instant) {
        self.last_refusal = Some(now);
        self.has_caught_up = false;
    }

    /// Notes whether a call waits, and returns `true` if the overload has ended.
    pub(super) fn has_ended(&mut self, do_calls_wait: impl FnOnce() -> bool, now: Instant) -> bool {
        if !self.has_caught_up && do_calls_wait() {
            return false;
        }
        self.has_caught_up = true;
        self.last_refusal.is_none_or(|refusal| now >= later(refusal, AFTER_REFUSAL))
    }

    /// Returns `true` if a call that has waited until `now` is refused for being late.
    pub(super) fn refuses(&self, call: Arrival, now: Instant) -> bool {
        let Some(behind) = &self.behind else { return false };
        let is_late = call.late_at().is_some_and(|late_at| late_at <= now);
        is_late && (call.at >= behind.since || call.timeout <= behind.hopeless_timeout)
    }
}
