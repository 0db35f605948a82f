//! What a call costs at one server, compared with the others.
//!
//! A server has a mean *time*, and a *doubt* that doubles with each error in a row. Each multiplies its cost by as much as it
//! exceeds the [`Tolerance`]. All of these fade, so a server that gets no calls is tried again.

use std::{mem, time::Duration};

use actor_wire::{Instant, now};

/// What is known falls to 37 % in this time.
const FADE_TIME: Duration = Duration::from_secs(10);
/// Each request lets what is known fade for at most this long. So a stuck server gets at most one of about 30.
const FADE_TIME_PER_REQUEST: Duration = Duration::from_secs(2);
/// The highest cost fades in this time.
const FADE_TIME_MAX: Duration = Duration::from_secs(70);
/// A refused call goes to another server, so a new try costs nothing. The doubt from refusals fades this many times faster.
const REFUSAL_FADE: i32 = 8;
/// The least weight of a new time in the mean.
const WEIGHT_MIN: f32 = 0.2;
/// The highest multiple of the tolerance.
const EXCESS_MAX: f32 = 1024.0;
/// The least tolerance: shorter times are mostly noise, and two errors in a row may be the faults of their calls.
const TOLERANCE_MIN: Tolerance = Tolerance { seconds: 0.01, doubt: 4.0 };
const DOUBT_MAX: f32 = TOLERANCE_MIN.doubt * EXCESS_MAX;
/// For this long after a refusal or a timeout, a server is not taken to have spare capacity.
const OVERLOAD_MEMORY: Duration = Duration::from_secs(30);

/// How a server has done lately.
#[derive(Default)]
pub(super) struct Record {
    seconds: f32,
    doubt: f32,
    /// The doubt after the latest error in a row. It does not fade, so the tries of a broken server become rarer.
    peak_doubt: f32,
    /// 1 right after a call has ended.
    freshness: f32,
    latest: Verdict,
    overloaded_at: Option<Instant>,
}

/// What the end of a request says about its server.
#[derive(Clone, Copy, Default, PartialEq)]
pub(super) enum Verdict {
    Replied(Duration),
    /// An error of the method or of the server.
    Failed(Duration),
    /// The caller has waited this long in vain.
    Silent(Duration),
    Refused,
    /// A message had room.
    Accepted,
    #[default]
    Neutral,
}

/// Up to which time and doubt servers count as equal: twice those of the best one.
///
/// It fades no faster than the records. So after a trouble of all servers, the first one to recover does not get all calls.
pub(super) struct Tolerance {
    seconds: f32,
    doubt: f32,
}

/// Says how far what is known has faded. That takes both time and requests: with time alone, a client that calls rarely
/// would forget a stuck server between its calls.
pub(super) struct Fading {
    looked_at: Instant,
    /// The time that has passed, and still lacks its requests.
    passed: Duration,
    /// The time that earlier requests still allow.
    allowed: Duration,
    /// Number of requests that are not yet part of `allowed`.
    requests: u32,
}

impl Record {
    #[inline]
    pub(super) fn add(&mut self, verdict: Verdict, tolerance: &Tolerance) {
        match verdict {
            Verdict::Replied(time) => {
                self.add_time(time, tolerance);
                self.set_doubt(1.0);
            }
            Verdict::Failed(time) => {
                self.add_time(time, tolerance);
                self.double_doubt();
            }
            Verdict::Silent(time) => self.add_silence(time, tolerance),
            Verdict::Refused => {
                self.double_doubt();
                self.overloaded_at = Some(now());
            }
            Verdict::Accepted if self.latest == Verdict::Refused => self.set_doubt(1.0),
            // A stuck or broken actor accepts messages, too.
            Verdict::Accepted | Verdict::Neutral => return,
        }
        self.latest = verdict;
    }

    pub(super) fn fade(&mut self, factor: f32) {
        self.seconds *= factor;
        self.freshness *= factor;
        self.doubt *= if self.latest == Verdict::Refused { factor.powi(REFUSAL_FADE) } else { factor };
    }

    /// Returns the cost of a call while the server has no other. It is 1 for a healthy server.
    #[inline]
    pub(super) fn cost(&self, tolerance: &Tolerance) -> f32 {
        (self.seconds / tolerance.seconds).max(1.0) * (self.doubt / tolerance.doubt).max(1.0)
    }

    pub(super) fn is_doubted(&self, tolerance: &Tolerance) -> bool {
        self.doubt > tolerance.doubt
    }

    pub(super) fn is_stuck(&self, tolerance: &Tolerance) -> bool {
        matches!(self.latest, Verdict::Silent(_)) && self.cost(tolerance) > 1.0
    }

    pub(super) fn was_overloaded_lately(&self) -> bool {
        self.overloaded_at.is_some_and(|at| now().saturating_duration_since(at) < OVERLOAD_MEMORY)
    }

    #[inline]
    fn add_time(&mut self, time: Duration, tolerance: &Tolerance) {
        let seconds = time.as_secs_f32().min(tolerance.seconds * EXCESS_MAX);
        self.seconds += (seconds - self.seconds) * WEIGHT_MIN.max(1.0 - self.freshness);
        self.freshness = 1.0;
    }

    fn add_silence(&mut self, time: Duration, tolerance: &Tolerance) {
        let now = now();
        // The reply would have taken even longer, so a short wait does not lower the mean.
        if time.as_secs_f32() > self.seconds {
            self.add_time(time, tolerance);
        }
        // One call may be too long, and so may a batch. If a call that was sent afterwards gets no reply either, the server is stuck.
        let is_later = self.overloaded_at.is_some_and(|at| now.saturating_duration_since(at) >= time);
        if matches!(self.latest, Verdict::Silent(_)) && is_later {
            self.set_doubt(DOUBT_MAX);
        }
        self.overloaded_at = Some(now);
    }

    fn double_doubt(&mut self) {
        self.set_doubt((2.0 * self.peak_doubt).clamp(2.0, DOUBT_MAX));
    }

    fn set_doubt(&mut self, doubt: f32) {
        self.doubt = doubt;
        self.peak_doubt = doubt;
    }
}

impl Tolerance {
    pub(super) fn new() -> Self {
        TOLERANCE_MIN
    }

    /// Raises the tolerance to twice the time and the doubt of the best of these servers. Each comes with its calls in flight.
    pub(super) fn raise<'a>(&mut self, servers: impl Iterator<Item = (&'a Record, usize)> + Clone) {
        let least_doubt = servers.clone().map(|(record, _)| record.doubt).reduce(f32::min);
        self.doubt = self.doubt.max(2.0 * least_doubt.unwrap_or_default());
        let mut least_seconds = f32::INFINITY;
        for (record, in_flight) in servers {
            // Neither a server with quick errors nor one that has not answered its first calls must pass for the fastest.
            let may_be_stuck = in_flight > 0 && record.freshness < WEIGHT_MIN;
            if !record.is_doubted(self) && !may_be_stuck {
                least_seconds = least_seconds.min(record.seconds);
            }
        }
        if least_seconds.is_finite() {
            self.seconds = self.seconds.max(2.0 * least_seconds);
        }
    }

    pub(super) fn fade(&mut self, factor: f32) {
        self.seconds = TOLERANCE_MIN.seconds.max(self.seconds * factor);
        self.doubt = TOLERANCE_MIN.doubt.max(self.doubt * factor);
    }
}

impl Fading {
    pub(super) fn new() -> Self {
        Self { looked_at: now(), passed: Duration::ZERO, allowed: Duration::ZERO, requests: 0 }
    }

    #[inline]
    pub(super) fn count_request(&mut self) {
        self.requests = self.requests.saturating_add(1);
    }

    /// Returns how much is left of what was known when this was last called.
    pub(super) fn take_factor(&mut self) -> f32 {
        let now = now();
        let requests = mem::take(&mut self.requests);
        self.passed = FADE_TIME_MAX.min(self.passed + now.saturating_duration_since(self.looked_at));
        self.allowed = FADE_TIME_MAX.min(self.allowed + FADE_TIME_PER_REQUEST * requests);
        self.looked_at = now;
        let time = self.passed.min(self.allowed);
        self.passed -= time;
        self.allowed -= time;
        (-time.div_duration_f32(FADE_TIME)).exp()
    }
}
