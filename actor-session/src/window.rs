//! Flow control for large messages: how many bytes may be in flight (`docs/protocol.md`, section 6).
//!
//! A small message cannot overtake bytes that were already sent: it waits behind everything in the buffers below. So
//! the sender keeps little in flight, and the receiver reports what has arrived.

use std::time::{Duration, Instant};

/// Bytes that may be in flight while the round trip is measured. At other times the minimum depends on whether small
/// messages are sent.
const WINDOW_MIN: u64 = 128 * 1024;
/// The minimum in chunks. The sender can go on with some of them while the receiver reports the others.
const CHUNKS_MIN: u64 = 4;
/// While no small messages are sent, the window may be as long as what the path carries in this time. Both sides then
/// sleep less often. A small message that comes all the same waits this long.
const PATIENCE: Duration = Duration::from_millis(1);
/// The largest factor by which the minimum grows for that. Larger ones made streams of 64 KiB items no faster.
const ALONE: u64 = 4;
/// Divisor for the minimum while small messages are sent, on a path that needs no larger window. The result is four times
/// what the receiver reports at once. Next to transfers of 16 MiB, small calls took half as long with it.
const SHARED: u64 = 2;
/// Divisor for the minimum on a path with a round trip of less than [`NEAR`]. The result is what the receiver reports at
/// once. Next to a stream of 64 KiB items, 99 of 100 small calls take at most 83 us with it. With twice as much in flight,
/// that is 130 us, and the stream carries 1.3 times as much.
const SHARED_NEAR: u64 = 8;
const NEAR: Duration = Duration::from_micros(200);
/// How long a small message counts after it was sent. A stream of 64 KiB items carries a fifth in this time, so this is
/// not worth it for a few small messages in a second.
const SHARE_AGE: Duration = Duration::from_millis(50);
/// So many small messages make it likely that more follow, if none is older than that when the next one comes.
const SHARE_FROM: u32 = 4;
/// Least time between two measurements of the round trip. A measurement begins when nothing is in flight, and causes a
/// pause on a long path.
const SAMPLE_AGE: Duration = Duration::from_secs(1);
/// Age of a measurement after which the sender pauses until nothing is in flight, so that it can measure again.
const DRAIN_AGE: Duration = Duration::from_secs(10);

/// Sizes that both nodes know: the minimum of the window, and how many bytes have to arrive before the receiver reports
/// them.
#[derive(Debug, Clone, Copy, Default)]
struct Bounds {
    least: u64,
    news: u64,
}

impl Bounds {
    fn new(chunk: u32) -> Self {
        let least = WINDOW_MIN.max(u64::from(chunk).saturating_mul(CHUNKS_MIN));
        Self { least, news: least / 8 }
    }
}

/// The sender's side.
///
/// The window is twice the number of bytes that the path carries in one round trip without queueing. There is then
/// always something to send, and bytes wait in buffers for about as long as they travel. The throughput is measured in
/// rounds. Each lasts from the sending of a chunk to the report that it has arrived.
#[derive(Debug, Default)]
pub(crate) struct WindowOut {
    bounds: Bounds,
    /// The largest window: what the receiver has room for.
    most: u64,
    length: u64,
    /// Bytes that the path carries in [`PATIENCE`], up to [`ALONE`] times the minimum.
    in_patience: u64,
    /// Total bytes sent. `arrived` counts those that the receiver has reported.
    sent: u64,
    arrived: u64,
    /// Set while the round trip is measured: the value of `arrived` that ends the measurement, and when the last of
    /// those bytes was sent.
    measured: Option<(u64, Instant)>,
    /// The measured round trip, or a later round that was shorter, and the time of the measurement.
    round_trip: Option<(Duration, Instant)>,
    round: Option<Round>,
    /// `true` while the sender pauses until nothing is in flight.
    drains: bool,
    /// Small messages are expected until this time.
    shared: Option<Instant>,
    /// The number of small messages that came at short intervals, and how long the latest one counts.
    small: (u32, Option<Instant>),
    /// When bytes were last sent or reported.
    moved: Option<Instant>,
}

#[derive(Debug)]
struct Round {
    began: Instant,
    arrived_before: u64,
    /// The round ends when `arrived` reaches this value.
    ends: u64,
    /// `true` if something may have waited for the window.
    was_full: bool,
}

impl WindowOut {
    /// Creates a window for this chunk length. `most` is what the receiver has room for.
    pub(crate) fn new(chunk: u32, most: u64) -> Self {
        let bounds = Bounds::new(chunk);
        Self { bounds, most: most.max(bounds.least), length: bounds.least, ..Self::default() }
    }

    #[inline]
    fn on_its_way(&self) -> u64 {
        self.sent.saturating_sub(self.arrived)
    }

    /// Returns `true` if less is in flight than the receiver reports at once.
    #[inline]
    fn is_empty(&self) -> bool {
        self.on_its_way() < self.bounds.news
    }

    /// Returns `true` if another chunk may be sent.
    #[inline]
    pub(crate) fn is_open(&self) -> bool {
        // Send no more than the minimum while the round trip is measured. With the whole window in flight, a round trip
        // of 20 us was measured as 400 us.
        let length = match (self.measured, self.shared) {
            (Some(_), _) => self.bounds.least,
            (None, Some(_)) if self.round_trip.is_some_and(|(time, _)| time < NEAR) => self.bounds.least / SHARED_NEAR,
            (None, Some(_)) if self.length <= self.bounds.least => self.bounds.least / SHARED,
            (None, Some(_)) => self.length,
            (None, None) => self.length.max(self.in_patience).min(self.most),
        };
        !self.drains && self.on_its_way() < length
    }

    /// Notes that a small message overtakes waiting chunks.
    pub(crate) fn share(&mut self, now: Instant) {
        let (count, counts_until) = &mut self.small;
        *count = if counts_until.is_some_and(|until| until > now) { count.saturating_add(1) } else { 1 };
        *counts_until = now.checked_add(SHARE_AGE);
        if *count >= SHARE_FROM {
            self.shared = *counts_until;
        }
    }

    /// Returns when bytes were last sent or reported.
    pub(crate) fn still_since(&self) -> Option<Instant> {
        self.moved
    }

    pub(crate) fn still_since_mut(&mut self) -> Option<&mut Instant> {
        self.moved.as_mut()
    }

    /// Counts bytes of a chunked message that are sent.
    pub(crate) fn send(&mut self, now: Instant, length: usize) {
        self.moved = Some(now);
        self.shared = self.shared.filter(|until| *until > now);
        let was_empty = self.is_empty();
        self.sent = self.sent.saturating_add(length as u64);
        if was_empty && !self.is_empty() {
            let age = self.round_trip.map(|(_, at)| now.saturating_duration_since(at));
            if age.is_none_or(|age| age >= SAMPLE_AGE) {
                self.measured = Some((self.sent, now));
            }
            self.round = None;
        }
        let (sent, arrived_before) = (self.sent, self.arrived);
        let round = self.round.get_or_insert(Round { began: now, arrived_before, ends: sent, was_full: false });
        round.was_full |= sent.saturating_sub(arrived_before) >= self.length;
    }

    /// Counts bytes that the receiver reports. Returns `false` if that many were not in flight.
    pub(crate) fn arrive(&mut self, now: Instant, length: u64) -> bool {
        if length > self.on_its_way() {
            return false;
        }
        self.moved = Some(now);
        self.arrived = self.arrived.saturating_add(length);
        if let Some((_, sent)) = self.measured.take_if(|(until, _)| *until <= self.arrived) {
            self.round_trip = Some((now.saturating_duration_since(sent), now));
        }
        if let Some(round) = self.round.take_if(|round| round.ends <= self.arrived) {
            self.end_round(now, &round);
        }
        self.drains &= !self.is_empty();
        true
    }

    fn end_round(&mut self, now: Instant, round: &Round) {
        let Some((known, sampled)) = self.round_trip else { return };
        let elapsed = now.saturating_duration_since(round.began);
        let round_trip = known.min(elapsed);
        self.round_trip = Some((round_trip, sampled));
        if round.was_full {
            let arrived = u128::from(self.arrived.saturating_sub(round.arrived_before));
            let carried_in = |time: Duration| {
                let carried = arrived.saturating_mul(time.as_nanos()).checked_div(elapsed.as_nanos());
                u64::try_from(carried.unwrap_or_default()).unwrap_or(u64::MAX)
            };
            self.length = carried_in(round_trip).saturating_mul(2).clamp(self.bounds.least, self.most);
            self.in_patience = carried_in(PATIENCE).min(self.bounds.least.saturating_mul(ALONE));
        }
        self.drains = now.saturating_duration_since(sampled) >= DRAIN_AGE;
    }
}

/// The receiver's side.
#[derive(Debug, Default)]
pub(crate) struct WindowIn {
    bounds: Bounds,
    /// Bytes that have arrived and have not been reported.
    arrived: u64,
    /// `true` if the sender needs the next report at once.
    is_urgent: bool,
}

impl WindowIn {
    pub(crate) fn new(chunk: u32) -> Self {
        Self { bounds: Bounds::new(chunk), arrived: 0, is_urgent: false }
    }

    #[inline]
    pub(crate) fn arrive(&mut self, length: usize) {
        self.arrived = self.arrived.saturating_add(length as u64);
    }

    /// Makes the next report due at once.
    pub(crate) fn hurry(&mut self) {
        self.is_urgent = true;
    }

    #[inline]
    pub(crate) fn is_due(&self) -> bool {
        self.arrived > 0 && (self.arrived >= self.bounds.news || self.is_urgent)
    }

    /// Returns `true` if the report should not wait until everything that has arrived was read.
    #[inline]
    pub(crate) fn is_late(&self) -> bool {
        self.arrived >= self.bounds.least
    }

    /// Takes the number of bytes to report to the sender.
    #[inline]
    pub(crate) fn take(&mut self) -> u64 {
        self.is_urgent = false;
        std::mem::take(&mut self.arrived)
    }
}

#[cfg(test)]
#[allow(clippy::expect_used, clippy::arithmetic_side_effects)]
mod tests {
    use std::collections::VecDeque;

    use super::*;

    const CHUNK: u32 = 16 * 1024;
    const MOST: u64 = 8 * 1024 * 1024;

    /// A sender that always has something to send, on a path with this many bytes per second and this round trip.
    struct Sending {
        window: WindowOut,
        receiver: WindowIn,
        now: Instant,
        rate: u64,
        round_trip: Duration,
        /// When the path will have taken in everything that was sent.
        free: Instant,
        news: VecDeque<(Instant, u64)>,
    }

    impl Sending {
        fn new(rate: u64, round_trip: Duration) -> Self {
            let (window, receiver) = (WindowOut::new(CHUNK, MOST), WindowIn::new(CHUNK));
            let now = Instant::now();
            Self { window, receiver, now, rate, round_trip, free: now, news: VecDeque::new() }
        }

        /// Runs for this many seconds. Returns the number of bytes that arrive.
        fn run(&mut self, seconds: u64) -> u64 {
            let each = Duration::from_nanos(u64::from(CHUNK) * 1_000_000_000 / self.rate);
            let (end, mut bytes) = (self.now + Duration::from_secs(seconds), 0);
            while self.now < end {
                while self.window.is_open() {
                    self.window.send(self.now, CHUNK as usize);
                    self.free = self.free.max(self.now) + each;
                    self.receiver.arrive(CHUNK as usize);
                    if self.receiver.is_due() {
                        self.news.push_back((self.free + self.round_trip, self.receiver.take()));
                    }
                }
                let (at, arrived) = self.news.pop_front().expect("a closed window, and nothing that would open it");
                self.now = at;
                bytes += arrived;
                assert!(self.window.arrive(at, arrived));
            }
            bytes
        }
    }

    #[test]
    fn a_long_path_is_filled_after_a_few_rounds() {
        let mut sending = Sending::new(50_000_000, Duration::from_millis(50));
        sending.run(1);
        let bytes = sending.run(5);
        assert!(bytes > 225_000_000, "{bytes} of 250,000,000");
        let length = sending.window.length;
        assert!(length < 6_000_000, "about twice of what the path carries, 2,500,000, and not {length}");
    }

    #[test]
    fn a_short_path_is_filled_with_little_that_waits_in_it() {
        let mut sending = Sending::new(1_000_000_000, Duration::from_micros(20));
        let bytes = sending.run(1);
        assert!(bytes > 980_000_000, "{bytes} of 1,000,000,000");
        assert!(sending.window.length < 256 * 1024, "{}", sending.window.length);
    }

    /// The path is never empty by itself.
    #[test]
    fn a_path_that_becomes_longer_under_load_is_filled_again() {
        let mut sending = Sending::new(50_000_000, Duration::from_millis(1));
        assert!(sending.run(5) > 240_000_000);
        sending.round_trip = Duration::from_millis(50);
        sending.run(60);
        let bytes = sending.run(10);
        assert!(bytes > 450_000_000, "{bytes} of 500,000,000, with {:?}", sending.window);
    }

    /// The measurement covers as many bytes as the receiver reports at once, so that its report is about them alone.
    #[test]
    fn a_round_trip_is_measured_from_the_first_chunk_that_the_receiver_tells_of() {
        let (mut window, now) = (WindowOut::new(CHUNK, MOST), Instant::now());
        let sent = |window: &WindowOut| window.measured.map(|(until, _)| until);
        let half = u64::from(CHUNK) / 2;
        for expected in [None, Some(2 * half), Some(2 * half)] {
            window.send(now, half as usize);
            assert_eq!(sent(&window), expected);
        }
        assert!(window.arrive(now + Duration::from_millis(1), 3 * half));
        assert_eq!(window.round_trip.map(|(time, _)| time), Some(Duration::from_millis(1)));
        // The measurement stays valid for a while.
        window.send(now + Duration::from_millis(2), 2 * CHUNK as usize);
        assert_eq!(sent(&window), None);
    }

    #[test]
    fn a_round_tells_how_long_the_window_should_be_only_if_something_may_have_waited_for_it() {
        let mut window = WindowOut::new(CHUNK, MOST);
        let was_full = |window: &WindowOut| window.round.as_ref().map(|round| round.was_full);
        for sent in 1..=8 {
            assert!(window.is_open());
            window.send(Instant::now(), CHUNK as usize);
            assert_eq!(was_full(&window), Some(sent == 8));
        }
        assert!(!window.is_open());
    }

    #[test]
    fn the_window_shrinks_after_some_small_messages_and_grows_again_later() {
        let (mut window, now) = (WindowOut::new(CHUNK, MOST), Instant::now());
        let fill = |window: &mut WindowOut, now: Instant| {
            let mut sent = 0;
            while window.is_open() {
                window.send(now, CHUNK as usize);
                sent += u64::from(CHUNK);
            }
            assert!(window.arrive(now, sent));
            // As on a fast path. Without it, the window is the minimum.
            window.in_patience = ALONE * WINDOW_MIN;
            sent
        };
        // While the round trip is measured.
        assert_eq!(fill(&mut window, now), WINDOW_MIN);
        assert_eq!(fill(&mut window, now), ALONE * WINDOW_MIN);
        for _ in 1..SHARE_FROM {
            window.share(now);
            assert_eq!(fill(&mut window, now), ALONE * WINDOW_MIN);
        }
        window.share(now);
        assert_eq!(fill(&mut window, now), WINDOW_MIN / SHARED_NEAR);
        window.round_trip = Some((NEAR, now));
        assert_eq!(fill(&mut window, now), WINDOW_MIN / SHARED);
        let longer = WINDOW_MIN + u64::from(CHUNK);
        (window.length, window.round_trip) = (longer, Some((NEAR, now)));
        assert_eq!(fill(&mut window, now), longer);
        // The round trip is measured again first.
        assert_eq!(fill(&mut window, now + SAMPLE_AGE), WINDOW_MIN);
        assert_eq!(fill(&mut window, now + SAMPLE_AGE), ALONE * WINDOW_MIN);
        // Never more than the receiver has room for.
        let mut narrow = WindowOut::new(CHUNK, WINDOW_MIN + 1);
        assert_eq!(fill(&mut narrow, now), WINDOW_MIN);
        assert_eq!(fill(&mut narrow, now), WINDOW_MIN + u64::from(CHUNK));
    }

    #[test]
    fn no_more_arrives_than_was_sent() {
        let mut window = WindowOut::new(CHUNK, MOST);
        let now = Instant::now();
        assert!(!window.arrive(now, 1));
        window.send(now, 10);
        assert!(!window.arrive(now, 11));
        assert!(window.arrive(now, 10) && !window.arrive(now, 1));
    }

    #[test]
    fn the_window_is_never_closed_by_what_the_receiver_does_not_tell_of() {
        for chunk in [1, 1024, 16 * 1024, 1 << 20] {
            let (mut window, now) = (WindowOut::new(chunk, 0), Instant::now());
            (0..SHARE_FROM).for_each(|_| window.share(now));
            window.round_trip = Some((Duration::ZERO, now));
            let untold = window.bounds.news - 1;
            window.send(now, usize::try_from(untold).expect("some MiB"));
            assert!(window.measured.is_none() && window.is_open());
        }
    }

    #[test]
    fn the_window_has_room_for_four_chunks_however_long_they_are() {
        for chunk in [1, 1024, 16 * 1024, 1 << 20] {
            let (mut window, mut receiver) = (WindowOut::new(chunk, 0), WindowIn::new(chunk));
            let mut sent = 0;
            while window.is_open() {
                window.send(Instant::now(), chunk as usize);
                receiver.arrive(chunk as usize);
                sent += 1;
            }
            assert!(sent >= 4 && receiver.is_due());
        }
    }
}
