//! Probes: frames without a meaning, which make a peer that has restarted on the same line show itself.
//!
//! Pings cannot do that for long. A peer that was only frozen reads them all at once, and takes them for a flood.

use std::time::Duration;

use actor_wire::{Instant, later};

use crate::limits::Limits;

/// The longest time in which nothing is sent to a silent peer, unless pings are meant to be rarer.
const INTERVAL: Duration = Duration::from_secs(3);

/// The probes of one connection, in both directions.
#[derive(Debug)]
pub(crate) struct Probes {
    begun: Instant,
    sent_at: Instant,
    received: u64,
}

impl Probes {
    pub(crate) fn new(now: Instant) -> Self {
        Self { begun: now, sent_at: now, received: 0 }
    }

    /// Returns when the next probe is due. `None` if the peer was heard after the latest ping.
    pub(crate) fn due_at(&self, heard: Instant, pinged: Instant, limits: &Limits) -> Option<Instant> {
        if pinged <= heard {
            return None;
        }
        Some(later(pinged.max(self.sent_at), limits.ping_interval.max(INTERVAL)))
    }

    pub(crate) fn note_sent(&mut self, now: Instant) {
        self.sent_at = now;
    }

    /// Notes a probe of the peer. Returns `false` if it has sent more than one for each second of the connection.
    pub(crate) fn receive(&mut self, now: Instant) -> bool {
        self.received = self.received.saturating_add(1);
        self.received <= now.saturating_duration_since(self.begun).as_secs()
    }
}
