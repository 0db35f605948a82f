//! Detects whether the peer is still alive.

use std::time::Duration;

use actor_wire::{Instant, NodeId, later};

use crate::{
    close::{CloseReason, milliseconds},
    limits::Limits,
    probes::Probes,
};

/// Number of reads in a row with nothing but pings and pongs, after which a connection may rest.
const QUIET_READS: u32 = 5;
/// How many times as long as usual a connection that rests waits before a ping.
const REST_FACTOR: u32 = 3;
/// After this many intervals of silence, each pause between pings is three times the silence so far. A peer that was frozen
/// reads all pings at once, and must not take them for a flood.
const STEADY_PINGS: u32 = 4;

/// Pings a silent peer, and reports one that stays silent.
#[derive(Debug)]
pub(crate) struct Keepalive {
    /// When bytes last arrived. If `pinged` is later, the peer has been silent since the latest ping.
    heard: Instant,
    pinged: Instant,
    /// Number of unanswered pings.
    unanswered: u32,
    /// When the ping was sent whose answer is timed.
    timed: Option<Instant>,
    round_trip: Option<Duration>,
    pong_due: bool,
    pings: Rate,
    /// Number of reads in a row with nothing but pings and pongs.
    quiet_reads: u32,
    rest: Rest,
    /// Added to the pause of a rest. The two sides differ in it, so that one pings and the other only answers.
    stagger: Duration,
    pub(crate) probes: Probes,
}

/// Whether pings are rare, because nothing depends on the connection. `silence_max` still applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Rest {
    No,
    Yes,
    /// The rest has just ended. The peer was not pinged during it, so the next timeout excuses most of that silence.
    Interrupted,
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
            quiet_reads: 0,
            rest: Rest::No,
            stagger: Duration::ZERO,
            probes: Probes::new(now),
        }
    }

    /// Notes that bytes have arrived. Any byte is a sign of life.
    #[inline]
    pub(crate) fn heard(&mut self, now: Instant) {
        self.heard = now;
    }

    /// Notes that frames have arrived. `is_quiet` means only pings and pongs. Returns `true` if the frames end a rest.
    #[inline]
    pub(crate) fn read(&mut self, is_quiet: bool) -> bool {
        if is_quiet {
            self.quiet_reads = self.quiet_reads.saturating_add(1);
            return false;
        }
        self.end_rest()
    }

    #[inline]
    pub(crate) fn is_quiet(&self) -> bool {
        self.quiet_reads > 0
    }

    pub(crate) fn can_rest(&self) -> bool {
        self.rest != Rest::Yes && self.quiet_reads >= QUIET_READS
    }

    /// Begins a rest. Its stagger comes from a hash of the peer's id, because a session has no randomness.
    pub(crate) fn rest(&mut self, peer: NodeId, limits: &Limits) {
        let [.., part] = (peer.to_bits() as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15).to_le_bytes();
        // Less than half of an interval.
        self.stagger = limits.ping_interval.checked_div(512).unwrap_or_default().saturating_mul(part.into());
        self.rest = Rest::Yes;
    }

    /// Notes traffic other than pings and pongs. Returns `true` if that ends a rest, so that the next ping is due
    /// earlier.
    #[inline]
    pub(crate) fn end_rest(&mut self) -> bool {
        self.quiet_reads = 0;
        let has_rested = self.rest == Rest::Yes;
        if has_rested {
            self.rest = Rest::Interrupted;
        }
        has_rested
    }

    /// Moves the beginning of the silence, and of the round trip that is being measured. The session calls this when it
    /// has run late, so that its own absence is not blamed on the peer.
    pub(crate) fn postpone(&mut self, postpone: impl Fn(&mut Instant)) {
        postpone(&mut self.heard);
        if let Some(timed) = &mut self.timed {
            postpone(timed);
        }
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

    /// Returns when the ping was sent that the next pong answers, if that is certain.
    pub(crate) fn only_ping(&self) -> Option<Instant> {
        if self.unanswered == 1 { self.timed } else { None }
    }

    pub(crate) fn unanswered(&self) -> u32 {
        self.unanswered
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
        self.pinged = now;
        self.timed = Some(now);
        self.unanswered = self.unanswered.saturating_add(1);
        true
    }

    /// Returns `true` if a ping must be sent while nothing is read. Its answer cannot be timed.
    pub(crate) fn take_unheard_ping(&mut self, now: Instant, limits: &Limits) -> bool {
        if now < later(self.pinged, limits.ping_interval) {
            return false;
        }
        self.pinged = now;
        self.unanswered = self.unanswered.saturating_add(1);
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
        if self.rest == Rest::Interrupted {
            self.rest = Rest::No;
            // A call after a rest waits as long for a slow peer as any other, unless a ping is unanswered already.
            if self.pinged <= self.heard {
                self.heard = self.heard.max(now.checked_sub(limits.ping_interval).unwrap_or(now));
            }
        }
        let silence = now.saturating_duration_since(self.heard);
        if silence >= limits.silence_max {
            return Err(CloseReason::Silent { ms: milliseconds(limits.silence_max) });
        }
        if now < self.ping_at(limits) {
            return Ok(false);
        }
        self.pinged = now;
        self.timed.get_or_insert(now);
        self.unanswered = self.unanswered.saturating_add(1);
        Ok(true)
    }

    /// Returns `true` if a probe must be sent, because the pings have become rare.
    pub(crate) fn take_probe(&mut self, now: Instant, limits: &Limits) -> bool {
        let is_due = self.probes.due_at(self.heard, self.pinged, limits).is_some_and(|at| at <= now);
        if is_due {
            self.probes.note_sent(now);
        }
        is_due
    }

    pub(crate) fn next_timeout(&self, limits: &Limits) -> Instant {
        let next = self.ping_at(limits).min(later(self.heard, limits.silence_max));
        self.probes.due_at(self.heard, self.pinged, limits).map_or(next, |probe| probe.min(next))
    }

    /// Returns when the next ping is due. The pause is longer during a rest, and grows once the peer has long been silent.
    fn ping_at(&self, limits: &Limits) -> Instant {
        let usual = limits.ping_interval;
        if self.rest == Rest::Yes && self.pinged <= self.heard {
            // There is time for two pings before the peer is given up.
            let longest = limits.silence_max.saturating_sub(usual.saturating_mul(2));
            let pause = usual.saturating_mul(REST_FACTOR).min(longest).saturating_add(self.stagger);
            return later(self.heard, if longest > usual { pause } else { usual });
        }
        let silence = self.pinged.saturating_duration_since(self.heard);
        let pause = if silence < usual.saturating_mul(STEADY_PINGS) { usual } else { silence.saturating_mul(3) };
        later(self.heard.max(self.pinged), pause)
    }
}
