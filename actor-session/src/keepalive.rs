//! Detects whether the peer is still alive.

use std::time::{Duration, Instant};

use actor_wire::later;

use crate::{close::CloseReason, limits::Limits};

/// Pings a silent peer, and reports one that stays silent.
#[derive(Debug)]
pub(crate) struct Keepalive {
    heard: Instant,
    pinged: Instant,
    /// Number of unanswered pings.
    unanswered: u32,
    /// When the ping was sent whose answer is timed.
    timed: Option<Instant>,
    round_trip: Option<Duration>,
    pong_due: bool,
    pings: Rate,
}

/// Counts frames that a peer sends within one second.
#[derive(Debug)]
pub(crate) struct Rate {
    /// When the current second began.
    since: Instant,
    count: u32,
}

impl Rate {
    pub(crate) fn new(now: Instant) -> Self {
        Self { since: now, count: 0 }
    }

    /// Counts one more frame. Returns `false` if there were more than `max` within the second.
    pub(crate) fn allows(&mut self, now: Instant, max: u32) -> bool {
        if now.saturating_duration_since(self.since) >= Duration::from_secs(1) {
            *self = Self::new(now);
        }
        self.count = self.count.saturating_add(1);
        self.count <= max
    }
}

impl Keepalive {
    pub(crate) fn new(now: Instant) -> Self {
        Self {
            heard: now,
            pinged: now,
            unanswered: 0,
            timed: None,
            round_trip: None,
            pong_due: false,
            pings: Rate::new(now),
        }
    }

    /// Notes that bytes have arrived. Any byte is a sign of life.
    #[inline]
    pub(crate) fn heard(&mut self, now: Instant) {
        self.heard = now;
    }

    /// Moves the beginning of the silence, and of the round trip that is being measured.
    pub(crate) fn postpone(&mut self, postpone: impl Fn(&mut Instant)) {
        postpone(&mut self.heard);
        self.timed.iter_mut().for_each(postpone);
    }

    /// Notes a ping. Returns `false` if the peer pings too often.
    pub(crate) fn receive_ping(&mut self, now: Instant, limits: &Limits) -> bool {
        self.pong_due = true;
        self.pings.allows(now, limits.pings_per_second_max)
    }

    /// Notes a pong. Returns `false` if there was no ping that it could answer.
    pub(crate) fn receive_pong(&mut self, now: Instant) -> bool {
        if let Some(sent) = self.timed.take() {
            self.round_trip = Some(now.saturating_duration_since(sent));
        }
        match self.unanswered.checked_sub(1) {
            Some(unanswered) => {
                self.unanswered = unanswered;
                true
            }
            None => false,
        }
    }

    /// Returns the latest measured time from a ping to its answer.
    pub(crate) fn round_trip(&self) -> Option<Duration> {
        self.round_trip
    }

    /// Returns `true` if a ping must be sent to measure the round trip. Measures at most once a second.
    pub(crate) fn measure(&mut self, now: Instant) -> bool {
        let is_fresh = self.round_trip.is_some() && now.saturating_duration_since(self.pinged) < Duration::from_secs(1);
        if is_fresh || self.timed.is_some() {
            return false;
        }
        (self.pinged, self.timed, self.unanswered) = (now, Some(now), self.unanswered.saturating_add(1));
        true
    }

    #[inline]
    pub(crate) fn pong_due(&self) -> bool {
        self.pong_due
    }

    /// Returns `true` if a pong must be sent. One pong answers all pings that were read together.
    pub(crate) fn take_pong(&mut self) -> bool {
        std::mem::take(&mut self.pong_due)
    }

    /// Returns `true` if a ping must be sent. Fails if the peer was silent for too long.
    pub(crate) fn handle_timeout(&mut self, now: Instant, limits: &Limits) -> Result<bool, CloseReason> {
        let silence = now.saturating_duration_since(self.heard);
        if silence >= limits.silence_max {
            let ms = u64::try_from(limits.silence_max.as_millis()).unwrap_or(u64::MAX);
            return Err(CloseReason::Silent { ms });
        }
        if now < self.ping_at(limits) {
            return Ok(false);
        }
        self.pinged = now;
        self.timed.get_or_insert(now);
        self.unanswered = self.unanswered.saturating_add(1);
        Ok(true)
    }

    pub(crate) fn next_timeout(&self, limits: &Limits) -> Instant {
        self.ping_at(limits).min(later(self.heard, limits.silence_max))
    }

    fn ping_at(&self, limits: &Limits) -> Instant {
        later(self.heard.max(self.pinged), limits.ping_interval)
    }
}
