//! Decides when an actor is overloaded, and which calls it then refuses. This file has no clock, lock or task.
//!
//! A mailbox serves its oldest call first. So under overload each call would begin just before its deadline, and be cut short.
//!
//! A call is *late* once it has waited for half of the time that it had on arrival. An actor is *behind* after a *miss*: a call that
//! began late has missed its deadline, or a follow-up (`context/follow_up.rs`) has not got its turn in time. Calls that arrive from then
//! on are refused if they become late, except for follow-ups. While those miss, the others are refused sooner.
//!
//! A job that keeps some calls in flight never lets the queue run empty. To the actor it looks like an overload, although no call
//! would fail without the refusals. Only trying can tell the two apart, so being behind runs out some time after the last miss.
//!
//! Where a backlog does lasting harm, it runs out gradually: the actor *relaxes*, and lets calls wait a little longer each second.
//! That is so after the miss of a follow-up, because each request that has begun has to be finished, and before interceptors.

use std::{fmt, time::Duration};

use actor_wire::{FOR_EVER, Instant, later};

use crate::{cell::parts::CallParts, context::header::Header};

/// An overload lasts at least this long after a refusal. With short deadlines the queue is short, too, and often runs empty by
/// chance. Each time, further calls would have to miss their deadlines to show that the overload goes on.
const AFTER_REFUSAL: Duration = Duration::from_millis(400);
/// The overload of an actor that is not behind ends this long after its last refusal, even if calls still wait. It is longer
/// than the usual period of metrics, so that they show it.
const AFTER_REFUSAL_MAX: Duration = Duration::from_secs(15);
/// An actor stays behind for two timeouts after a miss, and at least this long.
const HOLD_MIN: Duration = Duration::from_secs(2);
/// Each relapse doubles that time, up to this one. It applies at once after the miss of a follow-up, because each relapse then
/// makes many requests late.
const HOLD_MAX: Duration = Duration::from_secs(30);
/// How often the wait of a first call is halved, which leaves it a sixteenth of its time.
const HALVINGS_MAX: u32 = 3;

/// While an actor relaxes, the allowed wait grows by one second in this many.
const RELAXING_SLOWNESS: u32 = 8;

/// When a call has reached its actor's system, and how much time it had then.
#[derive(Clone, Copy)]
pub(crate) struct Arrival {
    at: Instant,
    timeout: Duration,
    /// The node's `queue_time_max`.
    limit: Duration,
    pub(super) is_follow_up: bool,
}

impl Arrival {
    pub(super) fn of(call: &CallParts, limit: Duration) -> Option<Self> {
        let Some(at) = call.arrived() else { return Self::of_header(&call.header, limit) };
        let timeout = call.header.deadline.map_or(FOR_EVER, |deadline| deadline.saturating_duration_since(at));
        Some(Self { at, timeout, limit, is_follow_up: call.header.is_follow_up })
    }

    pub(super) fn of_header(header: &Header, limit: Duration) -> Option<Self> {
        let Header { deadline, timeout, is_follow_up, .. } = *header;
        Some(Self { at: deadline?.checked_sub(timeout)?, timeout, limit, is_follow_up })
    }

    /// Returns for how long the call has waited, and how much time it had.
    pub(super) fn wait_and_timeout(self, now: Instant) -> (Duration, Duration) {
        (now.saturating_duration_since(self.at), self.timeout)
    }

    /// Returns when `queue_time_max` ends the call's wait. For a follow-up, that is only a miss.
    pub(super) fn limit_at(self) -> Option<Instant> {
        if self.limit < FOR_EVER { Some(later(self.at, self.limit)) } else { None }
    }

    /// Returns `true` if a call that ends at `end` has missed its deadline.
    ///
    /// The deadline of a caller on another node arrives as a cancellation, which may travel faster than the call did.
    /// So a cancellation in the last tenth of the time counts, too.
    pub(super) fn is_missed(self, end: Instant, is_cancelled: bool) -> bool {
        let margin = if is_cancelled { self.timeout / 10 } else { Duration::ZERO };
        end >= later(self.at, self.timeout - margin)
    }

    /// Returns the timeout, or the shorter one with which the call would become late at `queue_time_max`.
    fn time(self) -> Duration {
        self.timeout.min(self.limit.saturating_mul(2))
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

/// The state of the rule for one actor.
#[derive(Default)]
pub(super) struct Rule {
    /// Set while the actor is overloaded, to the way in which that has begun.
    cause: Option<Cause>,
    behind: Option<Behind>,
    /// The last time that the actor was behind, and when that has ended.
    earlier: Option<(Behind, Instant)>,
    /// When a call was last refused, or a follow-up has missed.
    last_refusal: Option<Instant>,
    /// When a call was last refused before its interceptors.
    last_early_refusal: Option<Instant>,
    /// `true` if no call was waiting at some time since the last miss or refusal.
    has_caught_up: bool,
}

struct Behind {
    since: Instant,
    last_miss: Instant,
    /// How long the actor stays behind after `last_miss`.
    hold: Duration,
    /// The call with the shortest timeout that has arrived since the first miss, apart from follow-ups.
    shortest: Option<Arrival>,
    /// Earlier calls are refused, too, if their timeout is at most this long.
    hopeless_timeout: Duration,
    /// How often the wait of first calls was halved, and when last.
    halvings: u32,
    halved_at: Instant,
}

impl Rule {
    /// Returns how the overload has begun, if the actor is overloaded.
    pub(super) fn cause(&self) -> Option<Cause> {
        self.cause
    }

    /// Notes a miss. Returns `true` if calls that are queued already may have to be refused sooner than planned.
    pub(super) fn note_miss(&mut self, call: Arrival, now: Instant) -> bool {
        self.cause.get_or_insert(Cause::Misses);
        self.has_caught_up = false;
        if call.is_follow_up {
            // Requests that have begun together also expire together, and leave the queue empty until their callers try again.
            self.last_refusal = Some(now);
        }
        let before = self.behind.as_ref().map(Behind::strictness);
        let behind = self.behind.get_or_insert_with(|| Behind::begin(self.earlier.take(), now));
        behind.note_miss(call, now);
        before != Some(behind.strictness())
    }

    pub(super) fn note_arrival(&mut self, call: Arrival) {
        if let Some(behind) = &mut self.behind
            && !call.is_follow_up
            && behind.shortest.is_none_or(|shortest| call.timeout < shortest.timeout)
        {
            behind.shortest = Some(call);
        }
    }

    pub(super) fn note_refusal(&mut self, cause: Cause, now: Instant) {
        self.cause.get_or_insert(cause);
        self.last_refusal = Some(now);
        self.has_caught_up = false;
    }

    pub(super) fn note_early_refusal(&mut self, now: Instant) {
        self.last_early_refusal = Some(now);
        self.has_caught_up = false;
    }

    /// Notes the time and whether a call waits, and ends what is over.
    pub(super) fn advance(&mut self, do_calls_wait: impl FnOnce() -> bool, now: Instant) {
        if self.cause.is_none() {
            return;
        }
        if !self.has_caught_up && !do_calls_wait() {
            self.has_caught_up = true;
        }
        let is_calm_for = |time| self.last_refusal.max(self.last_early_refusal).is_none_or(|at| now >= later(at, time));
        let has_recovered = self.has_caught_up && is_calm_for(AFTER_REFUSAL);
        let has_relaxed = |behind: &Behind| now >= behind.end_of_hold() && is_calm_for(AFTER_REFUSAL_MAX);
        if let Some(behind) = self.behind.take_if(|behind| has_recovered || has_relaxed(behind) || now >= behind.end())
        {
            let end = behind.end().min(now);
            self.earlier = Some((behind, end));
        }
        if has_recovered || (self.behind.is_none() && is_calm_for(AFTER_REFUSAL_MAX)) {
            self.cause = None;
        }
    }

    /// Returns for how long a new call may wait, for the check before its interceptors.
    pub(super) fn allowed_wait(&self, call: Arrival, now: Instant) -> Option<Duration> {
        if let Some(at) = self.refuses_at(call) {
            return Some(at.saturating_duration_since(call.at));
        }
        if call.time() >= FOR_EVER / 2 || (self.cause? == Cause::FullMailbox && call.limit_at().is_none()) {
            return None;
        }
        let end_of_hold = self.earlier.as_ref().map(|(_, end)| *end);
        let calm_since = end_of_hold.max(self.last_refusal.map(|at| later(at, HOLD_MIN)))?;
        // An entrance lets in only half of this.
        Some(call.time() / 2 + relaxation(calm_since, now) * 2)
    }

    /// Returns when a call is refused for being late, if it still waits then and the actor is still behind.
    pub(super) fn refuses_at(&self, call: Arrival) -> Option<Instant> {
        let behind = self.behind.as_ref()?;
        let is_spared = call.is_follow_up || (call.at < behind.since && call.timeout > behind.hopeless_timeout);
        // A call without a time limit never becomes late, although it may have a deadline in a century.
        if is_spared || call.time() >= FOR_EVER / 2 {
            return None;
        }
        // The calls that were queued at a halving make way for the requests that are running out of time.
        let makes_way = behind.halvings > 0 && call.at < behind.halved_at;
        let halvings = if makes_way { HALVINGS_MAX } else { behind.halvings };
        Some(later(call.at, call.time() / (2 << halvings) + relaxation(behind.end_of_hold(), call.at)))
    }
}

impl Behind {
    /// Begins with a miss. If the `earlier` time has ended only recently, this goes on where that has stopped, and lasts longer.
    fn begin(earlier: Option<(Self, Instant)>, now: Instant) -> Self {
        match earlier {
            Some((earlier, end)) if now < later(end, earlier.hold.saturating_mul(2)) => {
                let hold = earlier.hold.saturating_mul(2).min(HOLD_MAX);
                Self { since: now, last_miss: now, hold, halved_at: now, ..earlier }
            }
            _ => Self {
                since: now,
                last_miss: now,
                hold: HOLD_MIN,
                shortest: None,
                hopeless_timeout: Duration::ZERO,
                halvings: 0,
                halved_at: now,
            },
        }
    }

    /// One miss does not harm the calls that are queued already. But if misses go on while new calls wait, the queued calls that
    /// have about as much time would miss as well, and the actor would do nothing useful for a whole timeout.
    fn note_miss(&mut self, call: Arrival, now: Instant) {
        self.last_miss = now;
        self.hold = self.hold.max(call.time().saturating_mul(2));
        if self.shortest.is_some() {
            self.hopeless_timeout = self.hopeless_timeout.max(call.timeout.saturating_mul(2));
        }
        if call.is_follow_up {
            self.note_miss_of_follow_up(now);
        }
    }

    /// A follow-up has only the rest of its request's time, so the timeout of first calls counts instead.
    fn note_miss_of_follow_up(&mut self, now: Instant) {
        self.hold = self.hold.max(HOLD_MAX);
        let mut should_halve = self.halvings == 0;
        if let Some(first) = self.shortest {
            self.hold = self.hold.max(first.time().saturating_mul(2));
            self.hopeless_timeout = self.hopeless_timeout.max(first.timeout.saturating_mul(2));
            // The requests that had begun before a halving may still miss, so it takes a timeout to see whether it was enough.
            should_halve = should_halve || now >= later(self.halved_at, first.time());
        }
        if should_halve {
            self.halvings = HALVINGS_MAX.min(self.halvings + 1);
            self.halved_at = now;
        }
    }

    /// Returns what decides about the queued calls.
    fn strictness(&self) -> (u32, Instant, Duration) {
        (self.halvings, self.halved_at, self.hopeless_timeout)
    }

    fn end_of_hold(&self) -> Instant {
        later(self.last_miss, self.hold)
    }

    /// After the miss of a follow-up, the actor relaxes until first calls may wait for their whole time.
    fn end(&self) -> Instant {
        match self.shortest {
            Some(first) if self.halvings > 0 => {
                later(self.end_of_hold(), first.time().saturating_mul(RELAXING_SLOWNESS))
            }
            _ => self.end_of_hold(),
        }
    }
}

/// Returns how much longer a call may wait that arrives `at` this time, if the actor relaxes `from` that one.
fn relaxation(from: Instant, at: Instant) -> Duration {
    at.saturating_duration_since(from) / RELAXING_SLOWNESS
}
