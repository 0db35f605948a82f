//! Flow control for large messages: how many bytes may be in flight (`docs/protocol.md`, section 6).
//!
//! A small message cannot overtake bytes that were already sent: it waits behind everything in the buffers below. So
//! the sender keeps little in flight, and the receiver reports what has arrived.
//!
//! Large messages travel in chunks. The window limits the chunks in flight to what the path carries
//! (`delivery_rate.rs`). On a long path, the sender also paces them (`pacer.rs`), and backs off when the reports come
//! late (`congestion.rs`).

use std::time::Duration;

use actor_wire::Instant;

use crate::{congestion::Congestion, delivery_rate::DeliveryRate, pacer::Pacer};

/// Bytes that may be in flight while the round trip is measured. At other times the minimum depends on whether small
/// messages are sent.
const WINDOW_MIN: u64 = 128 * 1024;
/// The minimum in chunks. The sender can go on with some of them while the receiver reports the others.
const CHUNKS_MIN: u64 = 4;
/// While no small messages are sent, the window may be as long as what the path carries in this time. That keeps the path
/// full while either side encodes or decodes a large value. A small message that comes all the same waits this long.
const PATIENCE: Duration = Duration::from_millis(4);
/// The largest factor by which the window grows beyond its minimum for `PATIENCE`.
const ALONE: u64 = 4;
/// Divisor for the minimum while small messages are sent, on a path that needs no larger window. The result is four
/// times what the receiver reports at once.
const SHARED: u64 = 2;
/// Divisor for the minimum while small messages are sent, on a path with a round trip of less than [`NEAR`]. The result
/// is what the receiver reports at once. A larger window would carry more, but delay the small messages.
const SHARED_NEAR: u64 = 8;
const NEAR: Duration = Duration::from_micros(200);
/// How long a small message counts after it was sent. The smaller window slows large messages for this time, which is
/// not worth it for a few small messages in a second.
const SHARE_AGE: Duration = Duration::from_millis(50);
/// More small messages are expected after this many, each within `SHARE_AGE` of the one before.
const SHARE_FROM: u32 = 4;
/// From this round trip on, a path is long. Timers are then precise enough to pace chunks, and a late report shows a queue
/// rather than a busy thread.
const LONG: Duration = Duration::from_millis(8);
/// The window on other paths, in multiples of what they carry in a round trip.
const SHORT_GAIN: f64 = 2.0;
/// On a long path, at most the chunks of this part of a round trip leave at once.
const BURST: f64 = 0.125;
/// A longer round trip is not trusted if the peer sent chunks meanwhile: the report has probably queued behind them.
const CROSSED_MAX: Duration = Duration::from_millis(250);
/// The most that is assumed instead, if no round trip is known. Few paths on the ground take longer.
const ASSUMED_MAX: Duration = Duration::from_millis(400);
/// Roughly how many samples of the rate are taken for each window of chunks.
const SAMPLES: u64 = 64;
/// Least time between two measurements of the round trip. A measurement begins when nothing is in flight.
const SAMPLE_AGE: Duration = Duration::from_secs(1);
/// Age of a measurement after which the sender pauses until nothing is in flight, so that it can measure again.
const DRAIN_AGE: Duration = Duration::from_secs(10);

/// Sizes that both nodes know: the minimum of the window, and how many bytes have to arrive before the receiver reports
/// them.
#[derive(Debug, Clone, Copy, Default)]
struct Bounds {
    /// The minimum of the window.
    least: u64,
    /// The receiver sends a report when this many bytes have arrived.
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
/// The window is up to twice the number of bytes that the path carries in one round trip without queueing, at the highest
/// rate of the last two rounds. There is then always something to send, and bytes wait in buffers for at most as long as
/// they travel. A round lasts from the sending of a chunk to the report that it has arrived.
///
/// On a long path, the factor falls when a queue builds up, and the window is sent at an even pace.
#[derive(Debug, Default)]
pub(crate) struct WindowOut {
    bounds: Bounds,
    /// The largest window: what the receiver has room for.
    most: u64,
    /// The window that the measured rate and round trip call for. `allowed` adjusts it to the present traffic.
    length: u64,
    /// The window that a long path needs, which may be less than the minimum.
    needed: u64,
    /// Bytes that the path carries in [`PATIENCE`], up to [`ALONE`] times the minimum.
    in_patience: u64,
    /// Total bytes sent. `arrived` counts those that the receiver has reported.
    sent: u64,
    arrived: u64,
    /// Set while the round trip is measured: the value of `arrived` that ends the measurement, and when the last of
    /// those bytes was sent.
    measured: Option<(u64, Instant)>,
    /// Bytes of the peer's chunks that have arrived since the latest measurement began.
    crossed: u64,
    /// The measured round trip, or a later one that was shorter, and the time of the measurement.
    round_trip: Option<(Duration, Instant)>,
    round: Option<WindowRound>,
    rate: DeliveryRate,
    congestion: Congestion,
    pacer: Pacer,
    /// `true` while the sender pauses until nothing is in flight.
    drains: bool,
    /// Small messages are expected until this time.
    shared: Option<Instant>,
    /// The number of small messages that came at short intervals.
    small_count: u32,
    /// Until when the latest one counts.
    small_until: Option<Instant>,
    /// When bytes were last sent or reported.
    moved: Option<Instant>,
}

/// The time from the sending of one chunk to the report that it has arrived.
#[derive(Debug)]
struct WindowRound {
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
    fn in_flight(&self) -> u64 {
        self.sent.saturating_sub(self.arrived)
    }

    /// Returns `true` if less is in flight than the receiver reports at once.
    #[inline]
    fn is_empty(&self) -> bool {
        self.in_flight() < self.bounds.news
    }

    /// Returns `true` if another chunk may be sent.
    #[inline]
    pub(crate) fn is_open(&self) -> bool {
        !self.drains && self.in_flight() < self.allowed() && self.paced_until().is_none()
    }

    /// Returns the number of bytes that may be in flight at present.
    #[inline]
    fn allowed(&self) -> u64 {
        // Send no more than the minimum while a short round trip is measured. With the whole window in flight, a round
        // trip of 20 us can look like 400 us.
        match (self.measured, self.shared) {
            (Some(_), _) if !self.is_long() => self.bounds.least,
            // Small messages are expected, and would wait behind everything in flight.
            (_, Some(_)) if self.round_trip.is_some_and(|(time, _)| time < NEAR) => self.bounds.least / SHARED_NEAR,
            (_, Some(_)) if self.length <= self.bounds.least => self.needed.max(self.bounds.least / SHARED),
            (_, Some(_)) => self.length,
            // No small messages are expected, so throughput comes first.
            (_, None) => self.length.max(self.in_patience).min(self.most),
        }
    }

    /// Returns `true` if the path is known to be [long](LONG).
    #[inline]
    pub(crate) fn is_long(&self) -> bool {
        self.long_round_trip().is_some()
    }

    /// Returns the credit that keeps a long path full. It exceeds the window, because credit returns for whole messages.
    pub(crate) fn credit_needed(&self) -> u64 {
        if self.is_long() { self.length.saturating_add(self.length / 2) } else { 0 }
    }

    #[inline]
    fn long_round_trip(&self) -> Option<Duration> {
        self.round_trip.map(|(time, _)| time).filter(|time| *time >= LONG)
    }

    /// Returns the time until which the pace holds back chunks. It never holds back the minimum.
    #[inline]
    pub(crate) fn paced_until(&self) -> Option<Instant> {
        let until = self.pacer.paused_until()?;
        if self.in_flight() >= self.bounds.least { Some(until) } else { None }
    }

    /// Lets chunks go on if the time of [`paced_until`](Self::paced_until) has come.
    #[inline]
    pub(crate) fn advance(&mut self, now: Instant) {
        self.pacer.advance(now);
    }

    /// Counts bytes of the peer's chunks that have arrived. The peer's reports may have waited behind them, which makes
    /// a measured round trip look too long: see `end_measurement`.
    pub(crate) fn cross(&mut self, length: u64) {
        self.crossed = self.crossed.saturating_add(length);
    }

    /// Returns `true` if the round trip should be measured with a ping: the peer sends many chunks, and this side has sent
    /// none. Once the peer has filled the path, all reports wait behind its chunks.
    #[inline]
    pub(crate) fn wants_ping(&self) -> bool {
        self.crossed >= self.bounds.least && self.round_trip.is_none() && self.measured.is_none()
    }

    /// Notes the time from a ping to its answer. On a short path, that says little about chunks, which take much longer.
    pub(crate) fn note_ping(&mut self, now: Instant, time: Duration) {
        if time >= LONG {
            let (known, _) = self.round_trip.get_or_insert((time, now));
            *known = time.min(*known);
        }
    }

    /// Notes that a small message overtakes waiting chunks.
    pub(crate) fn share(&mut self, now: Instant) {
        let follows_closely = self.small_until.is_some_and(|until| until > now);
        self.small_count = if follows_closely { self.small_count.saturating_add(1) } else { 1 };
        self.small_until = now.checked_add(SHARE_AGE);
        if self.small_count >= SHARE_FROM {
            self.shared = self.small_until;
        }
    }

    /// Returns when bytes were last sent or reported. The session measures from then how long a closed window stalls.
    pub(crate) fn still_since(&self) -> Option<Instant> {
        self.moved
    }

    /// Lets the session postpone that time together with its other timers.
    pub(crate) fn still_since_mut(&mut self) -> Option<&mut Instant> {
        self.moved.as_mut()
    }

    /// Counts bytes of a chunked message that are sent.
    pub(crate) fn send(&mut self, now: Instant, length: usize) {
        self.moved = Some(now);
        self.shared = self.shared.filter(|until| *until > now);
        let was_empty = self.is_empty();
        self.sent = self.sent.saturating_add(length as u64);
        // Nothing is queued before these bytes, so their report shows the round trip of the path itself.
        if was_empty && !self.is_empty() {
            let age = self.round_trip.map(|(_, at)| now.saturating_duration_since(at));
            if age.is_none_or(|age| age >= SAMPLE_AGE) {
                self.measured = Some((self.sent, now));
                self.crossed = 0;
            }
            self.round = None;
            self.rate.restart(now, self.arrived);
        }
        if !self.is_empty() {
            self.rate.send(now, self.sent, self.bounds.news.max(self.length / SAMPLES));
        }
        if let Some(round_trip) = self.long_round_trip() {
            // The part of a round trip that these bytes take at the intended pace.
            let part = length as f64 / (self.length as f64 * self.congestion.gains(round_trip).pace);
            self.pacer.send(now, round_trip.mul_f64(part.min(1.0)), round_trip.mul_f64(BURST));
        }
        let length = if self.is_long() { self.allowed() } else { self.length };
        let is_full = self.in_flight() >= length || self.paced_until().is_some();
        let round = self.round.get_or_insert(WindowRound { ends: self.sent, was_full: false });
        if is_full {
            round.was_full = true;
        }
    }

    /// Counts bytes that the receiver reports. Returns `false` if that many were not in flight.
    pub(crate) fn arrive(&mut self, now: Instant, length: u64) -> bool {
        if length > self.in_flight() {
            return false;
        }
        self.moved = Some(now);
        self.advance(now);
        self.arrived = self.arrived.saturating_add(length);
        if let Some((until, sent)) = self.measured
            && until <= self.arrived
        {
            self.measured = None;
            self.end_measurement(now, now.saturating_duration_since(sent));
        }
        if let Some(delay) = self.rate.arrive(now, self.arrived) {
            self.resize(now, delay);
        }
        if let Some(round) = self.round.take_if(|round| round.ends <= self.arrived) {
            self.end_round(now, &round);
        }
        if self.is_empty() {
            self.drains = false;
        }
        true
    }

    /// Takes the measured `time` as the round trip, unless the peer's own chunks may have lengthened it.
    fn end_measurement(&mut self, now: Instant, time: Duration) {
        // The report may have waited behind the peer's chunks. If both sides took that for the path, each would lengthen
        // the other's queue without end. On a path that has really become longer, both windows shrink to the minimum.
        let least = self.bounds.least;
        let is_doubtful = self.crossed > 0 && (self.crossed.max(self.length) > least || time > CROSSED_MAX);
        let most = self.long_round_trip().unwrap_or(ASSUMED_MAX);
        let round_trip = if is_doubtful { time.min(most) } else { time };
        self.round_trip = Some((round_trip, now));
    }

    /// Sets the window after a report that came `delay` after its chunk was sent.
    fn resize(&mut self, now: Instant, delay: Duration) {
        let Some((known, _)) = &mut self.round_trip else { return };
        *known = delay.min(*known);
        let round_trip = *known;
        let mut gain = SHORT_GAIN;
        if self.is_long() {
            self.congestion.report(now, delay, round_trip, self.rate.carried_in(round_trip));
            gain = self.congestion.gains(round_trip).window;
        }
        let needed = self.rate.carried_in(round_trip.mul_f64(gain));
        self.needed = if self.is_long() { needed } else { 0 };
        self.length = needed.clamp(self.bounds.least, self.most);
        self.in_patience = self.rate.carried_in(PATIENCE).min(self.bounds.least.saturating_mul(ALONE));
    }

    /// Passes the end of a round on to the estimates of congestion and rate, and starts to drain if the round trip is old.
    fn end_round(&mut self, now: Instant, round: &WindowRound) {
        if round.was_full && self.is_long() {
            let is_least = self.length <= self.bounds.least;
            self.congestion.end_round(self.rate.per_second(), is_least);
        }
        // A lower rate says nothing about the path if the sender had little to send, or if nothing has queued.
        if round.was_full && (self.congestion.is_queued() || !self.is_long()) {
            self.rate.age();
        }
        // A new measurement needs an empty path, which a busy sender only gets by pausing.
        self.drains = self.round_trip.is_some_and(|(_, sampled)| now.saturating_duration_since(sampled) >= DRAIN_AGE);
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

    /// Makes the next report due at once. The sender may hold back frames until it learns that a message has arrived.
    pub(crate) fn hurry(&mut self) {
        self.is_urgent = true;
    }

    /// Returns `true` if the bytes that have arrived should be reported to the sender.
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
            let window = WindowOut::new(CHUNK, MOST);
            let receiver = WindowIn::new(CHUNK);
            let now = Instant::now();
            Self { window, receiver, now, rate, round_trip, free: now, news: VecDeque::new() }
        }

        /// Runs for this many seconds. Returns the number of bytes that arrive.
        fn run(&mut self, seconds: u64) -> u64 {
            let each = Duration::from_nanos(u64::from(CHUNK) * 1_000_000_000 / self.rate);
            let end = self.now + Duration::from_secs(seconds);
            let mut bytes = 0;
            while self.now < end {
                while self.window.is_open() {
                    self.window.send(self.now, CHUNK as usize);
                    self.free = self.free.max(self.now) + each;
                    self.receiver.arrive(CHUNK as usize);
                    if self.receiver.is_due() {
                        self.news.push_back((self.free + self.round_trip, self.receiver.take()));
                    }
                }
                let is_first = |at: &Instant| self.news.front().is_none_or(|(news, _)| at < news);
                if let Some(at) = self.window.paced_until().filter(is_first) {
                    self.now = at;
                    self.window.advance(at);
                    continue;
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
    fn the_window_doubles_with_each_round_trip() {
        // Six round trips lead from the minimum to the most.
        let mut sending = Sending::new(1_000_000_000, Duration::from_millis(125));
        sending.run(1);
        let bytes = sending.run(1);
        assert!(bytes > 7 * MOST, "{bytes} in eight round trips");
    }

    #[test]
    fn the_window_follows_a_path_that_becomes_slower_or_faster() {
        let mut sending = Sending::new(50_000_000, Duration::from_millis(50));
        sending.run(2);
        sending.rate = 5_000_000;
        sending.run(3);
        assert!(sending.window.length < 500_000, "the path carries 250,000: {:?}", sending.window);
        sending.rate = 100_000_000;
        sending.run(1);
        let bytes = sending.run(1);
        assert!(bytes > 90_000_000, "{bytes} of 100,000,000");
    }

    #[test]
    fn a_report_that_may_have_waited_behind_the_peers_chunks_makes_the_round_trip_no_longer() {
        let short = Duration::from_millis(50);
        let long = Duration::from_millis(80);
        let slow = 2 * CROSSED_MAX;
        let cases = [(0, slow, slow), (1, slow, short), (WINDOW_MIN, long, long), (WINDOW_MIN + 1, long, short)];
        for (crossed, measured, expected) in cases {
            let mut window = WindowOut::new(CHUNK, MOST);
            let now = Instant::now();
            window.note_ping(now, short);
            window.send(now + SAMPLE_AGE, CHUNK as usize);
            window.cross(crossed);
            assert!(window.arrive(now + SAMPLE_AGE + measured, CHUNK.into()));
            assert_eq!(window.long_round_trip(), Some(expected), "{crossed}");
        }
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
        let mut window = WindowOut::new(CHUNK, MOST);
        let now = Instant::now();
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
        let mut window = WindowOut::new(CHUNK, MOST);
        let now = Instant::now();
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
        window.length = longer;
        window.round_trip = Some((NEAR, now));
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
            let mut window = WindowOut::new(chunk, 0);
            let now = Instant::now();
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
            let mut window = WindowOut::new(chunk, 0);
            let mut receiver = WindowIn::new(chunk);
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
