//! How a server has done lately, and whether it is avoided.
//!
//! A server that times out or refuses calls is *avoided*: it gets requests only if no other can take them. That ends with
//! its next reply, or runs out. So that a reply can come, the server gets a single call now and then, its *trial*.

use std::time::Duration;

use actor_wire::{Instant, now};

/// A trial that times out fails its call, so such trials are rare.
const AFTER_TIMEOUT: Penalty =
    Penalty { trial_requests: 200, trial_pause: Duration::from_secs(5), time: Duration::from_secs(60) };
/// A trial that is refused is retried elsewhere, so it only has to fit into the budget for that.
const AFTER_REFUSAL: Penalty =
    Penalty { trial_requests: 20, trial_pause: Duration::ZERO, time: Duration::from_secs(5) };
/// How often the time of a penalty doubles at most.
const DOUBLINGS_MAX: u32 = 6;
/// For this long after a failure, a server is not taken to have spare capacity.
const FAILURE_MEMORY: Duration = Duration::from_secs(30);

/// What has happened since a server's latest reply.
#[derive(Default)]
pub(super) struct Record {
    avoidance: Option<Avoidance>,
    timeouts: u32,
    has_panicked: bool,
    /// Number of avoidances that have run out.
    expiries: u32,
    /// When a caller has first given up.
    abandoned_at: Option<Instant>,
    /// Number of reviews in a row at which it had requests in flight.
    quiet_reviews: u32,
    /// When it was last penalized. Only this field outlasts a reply.
    failed_at: Option<Instant>,
}

/// What the end of a request says about its server.
#[derive(Clone, Copy)]
pub(super) enum Verdict {
    Replied,
    /// A message had room.
    Accepted,
    Refused,
    Panicked,
    TimedOut,
    /// The caller has given up long before the deadline.
    Abandoned {
        sent_at: Instant,
    },
    Neutral,
}

struct Avoidance {
    penalty: &'static Penalty,
    /// The time and the number of requests at the latest failure or trial.
    since: Instant,
    since_request: u64,
}

struct Penalty {
    /// A trial needs this many requests to other servers, and this pause.
    trial_requests: u64,
    trial_pause: Duration,
    /// After this time without a trial, the avoidance runs out.
    time: Duration,
}

/// A parameter `requests` is the number of requests to all servers so far.
impl Record {
    pub(super) fn add(&mut self, verdict: Verdict, requests: u64) {
        match verdict {
            Verdict::Replied => *self = Self { failed_at: self.failed_at, ..Self::default() },
            // A stuck actor accepts messages, too.
            Verdict::Accepted if self.timeouts == 0 => {
                self.avoidance = None;
                self.expiries = 0;
            }
            Verdict::Refused => self.avoid(&AFTER_REFUSAL, requests),
            // One panic may be the fault of its call. A server that keeps panicking would attract calls, as it ends them fast.
            Verdict::Panicked if self.has_panicked => self.avoid(&AFTER_REFUSAL, requests),
            Verdict::Panicked => self.has_panicked = true,
            Verdict::TimedOut => self.time_out(requests),
            // A caller may just have lost interest. If a later one gives up, too, callers have timers of their own.
            Verdict::Abandoned { sent_at } => match self.abandoned_at {
                None => self.abandoned_at = Some(now()),
                Some(abandoned_at) if abandoned_at <= sent_at => self.time_out(requests),
                Some(_) => {}
            },
            Verdict::Accepted | Verdict::Neutral => {}
        }
    }

    /// Notes that time has passed, and ends an avoidance that has run out.
    pub(super) fn review(&mut self, in_flight: usize) {
        self.quiet_reviews = if in_flight > 0 { self.quiet_reviews.saturating_add(1) } else { 0 };
        // Without the doubling, a client that calls once a minute would try a stuck server with each call.
        if let Some(avoidance) = &self.avoidance
            && avoidance.age() >= avoidance.penalty.time * 2_u32.pow(self.expiries)
        {
            self.avoidance = None;
            self.expiries = DOUBLINGS_MAX.min(self.expiries + 1);
        }
    }

    pub(super) fn is_avoided(&self) -> bool {
        self.avoidance.is_some()
    }

    pub(super) fn has_failed_lately(&self) -> bool {
        self.failed_at.is_some_and(|failed_at| now().saturating_duration_since(failed_at) < FAILURE_MEMORY)
    }

    /// Returns `true` if the server was busy from one review to the next, and has not replied.
    pub(super) fn is_quiet(&self) -> bool {
        self.quiet_reviews > 1
    }

    /// Returns the number of timeouts for which the server is avoided.
    pub(super) fn timeouts(&self) -> u32 {
        if self.is_avoided() { self.timeouts } else { 0 }
    }

    pub(super) fn is_due_for_trial(&self, requests: u64) -> bool {
        let Some(avoidance) = &self.avoidance else { return false };
        let Penalty { trial_requests, trial_pause, .. } = *avoidance.penalty;
        requests - avoidance.since_request >= trial_requests && avoidance.age() >= trial_pause
    }

    pub(super) fn begin_trial(&mut self, requests: u64) {
        if let Some(avoidance) = &self.avoidance {
            self.avoid(avoidance.penalty, requests);
        }
    }

    fn time_out(&mut self, requests: u64) {
        self.timeouts = self.timeouts.saturating_add(1);
        self.avoid(&AFTER_TIMEOUT, requests);
    }

    fn avoid(&mut self, penalty: &'static Penalty, since_request: u64) {
        self.failed_at = Some(now());
        self.avoidance = Some(Avoidance { penalty, since: now(), since_request });
    }
}

impl Avoidance {
    fn age(&self) -> Duration {
        now().saturating_duration_since(self.since)
    }
}
