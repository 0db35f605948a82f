//! Spreads chunks over time, so that they do not queue in front of the slowest part of the path.

use std::time::Duration;

use actor_wire::{Instant, later};

/// A leaky bucket that is measured in time.
#[derive(Debug, Default)]
pub(crate) struct Pacer {
    /// When everything would have left, had it been sent evenly.
    done: Option<Instant>,
    paused_until: Option<Instant>,
}

impl Pacer {
    /// Counts a chunk that takes `time` at the intended rate. Pauses if the sender is then more than `lead` ahead.
    pub(crate) fn send(&mut self, now: Instant, time: Duration, lead: Duration) {
        let start = self.done.map_or(now, |done| done.max(now));
        let done = later(start, time);
        self.done = Some(done);
        // The pause lasts until half of the lead is left, so that the timer is rare, and may be late.
        self.paused_until = if done > later(now, lead) { done.checked_sub(lead.div_f64(2.0)) } else { None };
    }

    /// Ends the pause if its time has come.
    #[inline]
    pub(crate) fn advance(&mut self, now: Instant) {
        if self.paused_until.is_some_and(|until| until <= now) {
            self.paused_until = None;
        }
    }

    #[inline]
    pub(crate) fn paused_until(&self) -> Option<Instant> {
        self.paused_until
    }
}
