//! Predicts how long a new call would wait, if it has to pass interceptors first. This file has no clock, lock or task.
//!
//! Refusing a call when it has become late is not enough there: its login has then used the database that may be the bottleneck.
//! So an overloaded actor lets only as many calls *approach* as can begin in good time.
//!
//! A login that hangs must not look like a queue. So a call no longer counts once a later one has begun, and only calls that
//! have begun say how fast the others move.

use std::{collections::BTreeSet, time::Duration};

use actor_wire::{Instant, later};

/// If fewer calls in a row run out of time, their own logins may hang.
const EXPIRED_MIN: u32 = 4;

/// The calls that are on their way to one actor.
#[derive(Default)]
pub(super) struct Entrance {
    /// The numbers of the calls that have neither begun nor been overtaken.
    waiting: BTreeSet<u64>,
    last_number: u64,
    begun: u64,
    pace: Option<Pace>,
    /// How many calls have run out of time since the latest one has begun.
    expired: u32,
    /// How long the method that has ended last has taken. It may have waited for the same database as its login.
    method_time: Duration,
}

/// What the calls that have begun say about the queue.
#[derive(Clone, Copy)]
struct Pace {
    /// The time from one call's begin to the next, while the latest one has waited.
    interval: Duration,
    /// How long the latest call has waited.
    wait: Duration,
    /// The shortest wait so far, which interceptors take even without a queue.
    shortest_wait: Duration,
    /// Set if the latest call had waited for half of its time, to one timeout after its begin.
    late_until: Option<Instant>,
}

/// The place of a call.
#[derive(Clone, Copy)]
pub(super) struct Place {
    number: u64,
    begun_before: u64,
}

impl Entrance {
    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Returns `true` if a new call would use up more than half of the time that it is `allowed` to queue, or nearly all of its `timeout`.
    pub(super) fn is_full(&self, allowed: Duration, timeout: Duration) -> bool {
        let Some(pace) = self.pace else { return false };
        let expected = pace.interval.saturating_mul(u32::try_from(self.waiting.len()).unwrap_or(u32::MAX));
        // A single long method says nothing about the others.
        let until_reply = expected.saturating_add(self.method_time.min(expected));
        expected > allowed.saturating_add(pace.shortest_wait) / 2 || until_reply > timeout - timeout / 8
    }

    pub(super) fn join(&mut self) -> Place {
        self.last_number += 1;
        self.waiting.insert(self.last_number);
        Place { number: self.last_number, begun_before: self.begun }
    }

    /// Notes that a call with this `timeout` begins, after it has `waited`.
    pub(super) fn begin(&mut self, place: Place, waited: Duration, timeout: Duration, now: Instant) {
        self.begun += 1;
        if !self.waiting.contains(&place.number) {
            return;
        }
        while self.waiting.pop_first().is_some_and(|first| first < place.number) {}
        let begun_meanwhile = u32::try_from(self.begun - place.begun_before).unwrap_or(u32::MAX);
        self.expired = 0;
        self.pace = Some(Pace {
            wait: waited,
            interval: waited / begun_meanwhile,
            shortest_wait: self.pace.map_or(waited, |pace| pace.shortest_wait.min(waited)),
            late_until: if waited >= timeout / 2 { Some(later(now, timeout)) } else { None },
        });
    }

    /// Notes that a method has ended after this time.
    pub(super) fn end(&mut self, method_time: Duration) {
        self.method_time = method_time;
    }

    /// Notes that a call has ended without having begun. Returns `false` if it was overtaken.
    pub(super) fn leave(&mut self, place: Place) -> bool {
        self.waiting.remove(&place.number)
    }

    /// Notes that a waiting call with this `timeout` has run out of time. Returns `true` if that is due to a growing queue.
    pub(super) fn expire(&mut self, timeout: Duration, now: Instant) -> bool {
        let is_late = |pace: Pace| pace.late_until.is_some_and(|until| now <= until) && pace.wait < timeout;
        if !self.pace.is_some_and(is_late) {
            return false;
        }
        self.expired = self.expired.saturating_add(1);
        self.expired >= EXPIRED_MIN
    }
}
