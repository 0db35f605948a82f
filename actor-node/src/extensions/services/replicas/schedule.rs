//! Says when one host name or endpoint is probed again.
//!
//! The upkeep repeats a probe when it is due. A request that finds no server *hastens* it, and waits for its result. So a
//! call right after a restart succeeds, and one to a server that is down fails as fast as its dial.

use std::time::Duration;

use actor_wire::{Instant, later, now};

/// Requests hasten one probe in this time, on average. Further requests fail with the last error.
const HASTE_INTERVAL: Duration = Duration::from_millis(250);
/// How many more they may hasten after a calm time.
const HASTE_BURST: u32 = 3;
/// If a probe has taken this long to fail, as for a host that is switched off, requests do not wait for the next one.
const SLOW_FAILURE: Duration = Duration::from_secs(1);

pub(super) struct Schedule {
    /// Set while a probe runs.
    begun_at: Option<Instant>,
    due_at: Instant,
    /// Each hastened probe moves this time on by [`HASTE_INTERVAL`]. If it is too far ahead, no more are allowed.
    hastened_until: Instant,
    /// Until this time, requests do not wait for a probe.
    slow_until: Instant,
    /// The number of the latest probe among all that have ended in the directory, or zero.
    latest: u64,
}

impl Schedule {
    pub(super) fn new() -> Self {
        let now = now();
        Self { begun_at: None, due_at: now, hastened_until: now, slow_until: now, latest: 0 }
    }

    pub(super) fn begin(&mut self) {
        self.begun_at = Some(now());
    }

    pub(super) fn is_due(&self) -> bool {
        now() >= self.due_at
    }

    /// Counts a probe for a request. Returns `false` if one is running, or if requests have caused too many.
    pub(super) fn hasten(&mut self) -> bool {
        let now = now();
        if self.hastened_until > later(now, HASTE_INTERVAL * HASTE_BURST) || self.is_running() {
            return false;
        }
        self.hastened_until = later(self.hastened_until.max(now), HASTE_INTERVAL);
        true
    }

    /// Ends the probe with this number, which has got an answer. The next one is due `interval` after it has begun.
    pub(super) fn end(&mut self, number: u64, interval: Duration) {
        self.slow_until = self.close(number, interval);
    }

    /// Ends a probe that has reached no server. A quick failure may only repeat the error of a slow one, so it changes nothing.
    pub(super) fn fail(&mut self, number: u64, interval: Duration) {
        let begun_at = self.close(number, interval);
        let time = now().saturating_duration_since(begun_at);
        if time >= SLOW_FAILURE {
            // That outlasts the next probe, but not a long time in which the reference is unused.
            self.slow_until = later(now(), interval + time * 2);
        }
    }

    /// Lets requests wait for the next probe, however long the last one took to fail.
    pub(super) fn forget_slowness(&mut self) {
        self.slow_until = now();
    }

    pub(super) fn is_running(&self) -> bool {
        self.begun_at.is_some()
    }

    /// Returns `true` if a probe is running for which requests wait.
    pub(super) fn is_awaited(&self) -> bool {
        self.is_running() && now() >= self.slow_until
    }

    /// Returns `true` if a probe has ended after the one with this number.
    pub(super) fn has_ended_after(&self, number: u64) -> bool {
        self.latest > number
    }

    /// Ends the running probe, and returns when it has begun.
    fn close(&mut self, number: u64, interval: Duration) -> Instant {
        let begun_at = self.begun_at.take().unwrap_or_else(now);
        self.due_at = later(begun_at, interval);
        self.latest = number;
        begun_at
    }
}
