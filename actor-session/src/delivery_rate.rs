//! Estimates how fast a path carries chunks, from the receiver's reports.

use std::{collections::VecDeque, time::Duration};

use actor_wire::Instant;

/// The highest rate at which chunks have arrived lately. Positions count all bytes of chunks that were sent.
///
/// The sender marks some chunks. When one is reported, the bytes that arrived while it was in flight give a sample.
#[derive(Debug, Default)]
pub(crate) struct DeliveryRate {
    /// The marked chunks that are in flight, in order.
    marks: VecDeque<Mark>,
    latest: Option<Report>,
    /// The highest samples of the previous and the current period, in bytes per second.
    highest: [f64; 2],
}

/// A chunk whose report will give a sample.
#[derive(Debug, Clone, Copy)]
struct Mark {
    /// The end of the chunk.
    position: u64,
    sent: Instant,
    /// The latest report when the chunk was sent.
    before: Report,
}

/// A position that has arrived, when its last marked chunk was sent, and when the report came.
#[derive(Debug, Clone, Copy)]
struct Report {
    position: u64,
    sent: Instant,
    reported: Instant,
}

impl DeliveryRate {
    /// Notes that the sender begins with nothing in flight, so that its pause is in no sample.
    pub(crate) fn restart(&mut self, now: Instant, position: u64) {
        self.marks.clear();
        self.latest = Some(Report { position, sent: now, reported: now });
    }

    /// Marks the chunk that ends at `position`, unless the last mark is less than `spacing` bytes before it.
    pub(crate) fn send(&mut self, now: Instant, position: u64, spacing: u64) {
        let Some(before) = self.latest else { return };
        if self.marks.back().is_none_or(|last| position.saturating_sub(last.position) >= spacing) {
            self.marks.push_back(Mark { position, sent: now, before });
        }
    }

    /// Notes that everything up to `position` has arrived. If that includes marked chunks, returns the time from the
    /// sending of the last one to this report.
    pub(crate) fn arrive(&mut self, now: Instant, position: u64) -> Option<Duration> {
        let passed = self.marks.partition_point(|mark| mark.position <= position);
        let Mark { sent, before, .. } = self.marks.drain(..passed).next_back()?;
        self.latest = Some(Report { position, sent, reported: now });
        // Delayed reports come in a bunch, which would overstate the rate. Bytes cannot arrive faster than they were
        // sent, so the longer of the two intervals counts.
        let between_reports = now.saturating_duration_since(before.reported);
        let between_sends = sent.saturating_duration_since(before.sent);
        let time = between_reports.max(between_sends);
        if !time.is_zero() {
            let [_, current] = &mut self.highest;
            let sample = position.saturating_sub(before.position) as f64 / time.as_secs_f64();
            *current = current.max(sample);
        }
        Some(now.saturating_duration_since(sent))
    }

    /// Begins a new period, and forgets the samples of the previous one.
    pub(crate) fn age(&mut self) {
        let [_, current] = self.highest;
        self.highest = [current, 0.0];
    }

    /// Returns the number of bytes that the path carries in this time.
    pub(crate) fn carried_in(&self, time: Duration) -> u64 {
        (self.per_second() * time.as_secs_f64()) as u64
    }

    /// Returns the rate in bytes per second.
    pub(crate) fn per_second(&self) -> f64 {
        let [previous, current] = self.highest;
        previous.max(current)
    }
}
