//! Decides from the delay of reports how far the sender may go beyond the rate that a long path has shown.
//!
//! A report travels as the reply to a small call does, so its delay is what such a call would take.
//!
//! Jitter and the peer's chunks delay reports, too. A smaller window does not help against those, and only lowers the rate.
//! So a sender whose rate has fallen makes a *probe*: it keeps a larger window for as long as its rate then grows.

use std::time::Duration;

use actor_wire::Instant;

/// The gains until the path is full. The window doubles with each round trip.
const START: Gains = Gains { window: 2.0, pace: 1.5 };
/// The pace on a full path.
const PACE: f64 = 1.1;
/// Queues are measured in round trips, but at least in this time. Radio links and busy machines delay reports by some
/// milliseconds without any queue.
const UNIT_MIN: Duration = Duration::from_millis(60);
/// The path is full if reports are late by more than this part of a round trip, and stay late for the same time.
const QUEUE_FULL: f64 = 0.25;
/// On a full path, the window has room for a queue of `ROOM - SLOPE * queue`, within these bounds. The queue settles at a
/// third of a round trip.
const ROOM: f64 = 0.8;
const SLOPE: f64 = 1.5;
const ROOM_MIN: f64 = 0.2;
const ROOM_MAX: f64 = 0.5;
/// A probe begins when the rate has fallen to this part of its peak.
const FALLEN: f64 = 0.5;
/// The window during a probe. Should the queue be the sender's own, a small call still takes less than two round trips.
const PROBE_WINDOW: f64 = 1.7;
/// A probe ends when the rate has not grown by this factor in so many rounds. The smallest window cannot lower the
/// rate any further, so with it the next probe begins after as many rounds.
const GROWTH: f64 = 1.1;
const PROBE_ROUNDS: u8 = 3;

/// Factors by which the sender goes beyond the measured rate.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Gains {
    /// The window, in multiples of what the path carries in a round trip.
    pub(crate) window: f64,
    /// The windows that may be sent in a round trip.
    pub(crate) pace: f64,
}

/// What the delays of reports have shown.
#[derive(Debug, Default)]
pub(crate) struct Congestion {
    /// The time that the latest report took beyond a round trip. The unit is the round trip, or [`UNIT_MIN`] if that is
    /// longer.
    queue: f64,
    /// Since when all reports have waited in a queue.
    queued_since: Option<Instant>,
    /// What the path carried in a round trip when it was last full, unless it has carried twice as much since.
    full_at: Option<u64>,
    /// The rate that later ones are compared with, in bytes per second.
    peak: f64,
    is_probing: bool,
    /// The rounds since the latest probe has begun, raised the rate or ended.
    rounds: u8,
}

impl Congestion {
    /// Notes a report that came `delay` after its chunk was sent. The path has `carried` so many bytes in a `round_trip`.
    pub(crate) fn report(&mut self, now: Instant, delay: Duration, round_trip: Duration, carried: u64) {
        let unit = round_trip.max(UNIT_MIN);
        self.queue = delay.saturating_sub(round_trip).div_duration_f64(unit);
        if !self.is_queued() {
            self.queued_since = None;
        } else if self.queued_since.is_none() {
            self.queued_since = Some(now);
        }
        // Jitter delays some reports, and a full path all of them.
        if self.queued_since.is_some_and(|since| now.saturating_duration_since(since) >= unit.mul_f64(QUEUE_FULL)) {
            self.full_at = Some(carried);
        }
        // The path now carries twice as much, so it was not full. The transport may still have been speeding up.
        if self.full_at.is_some_and(|full| carried / 2 > full) {
            self.full_at = None;
        }
    }

    /// Ends a round in which the window was full. `is_least` is `true` if the window cannot shrink any further.
    pub(crate) fn end_round(&mut self, rate: f64, is_least: bool) {
        self.rounds = self.rounds.saturating_add(1);
        let is_due = self.rounds >= PROBE_ROUNDS;
        let has_grown = rate > self.peak * GROWTH;
        let has_fallen = rate < self.peak * FALLEN;
        let should_probe = if self.is_probing { has_grown } else { has_fallen || (is_least && is_due) };
        // Begin or extend a probe, or end one that has stopped raising the rate.
        if should_probe || (self.is_probing && is_due) {
            self.is_probing = should_probe;
            self.peak = rate;
            self.rounds = 0;
        } else if !self.is_probing {
            self.peak = self.peak.max(rate);
        }
    }

    /// Returns `true` if the latest report has waited in a queue.
    pub(crate) fn is_queued(&self) -> bool {
        self.queue > QUEUE_FULL
    }

    /// Returns the gains for a path with this round trip, which is not zero.
    pub(crate) fn gains(&self, round_trip: Duration) -> Gains {
        if self.full_at.is_none() {
            return START;
        }
        let room = (ROOM - SLOPE * self.queue).clamp(ROOM_MIN, ROOM_MAX);
        let window = 1.0 + room * round_trip.max(UNIT_MIN).div_duration_f64(round_trip);
        let least = if self.is_probing { PROBE_WINDOW } else { 1.0 };
        Gains { window: window.clamp(least, START.window), pace: PACE }
    }
}
