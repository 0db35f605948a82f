//! Latency and bandwidth between two nodes.

use std::time::Duration;

use tokio::time::Instant;

/// The latency and bandwidth in one direction between two places.
#[derive(Debug, Default)]
pub(super) struct Line {
    /// Replaces the latency of the network.
    pub(super) latency: Option<Duration>,
    pub(super) bytes_per_second: Option<u64>,
    /// The time at which all earlier data has been sent.
    free_at: Option<Instant>,
}

impl Line {
    /// Returns when the last of these bytes has been sent, at the bandwidth of the line.
    pub(super) fn reserve(&mut self, now: Instant, bytes: usize) -> Instant {
        let Some(most) = self.bytes_per_second else { return now };
        let time = Duration::from_nanos((bytes as u64).saturating_mul(1_000_000_000) / most.max(1));
        let left = self.free_at.map_or(now, |free_at| free_at.max(now)) + time;
        self.free_at = Some(left);
        left
    }
}
