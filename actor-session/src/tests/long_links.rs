//! Large messages fill a long link soon, and small calls beside them take about two round trips at most.

use std::time::Duration;

use super::line::{Figures, Line, Load, Run};
use crate::{feature, limits::Limits};

const SECOND: Duration = Duration::from_secs(1);
const ROUND_TRIP: Duration = Duration::from_millis(200);
const FAST: Line = Line { round_trip: ROUND_TRIP, megabits: 8000, jitter: 20 };
const SLOW: Line = Line { megabits: 20, ..FAST };
const CALLS: [Load; 2] = [Load::Calls, Load::Nothing];
const STREAM: Load = Load::Stream(64 * 1024);

/// Returns the figures of the third second. Small calls are checked from the first one on.
fn after_two_seconds(mut run: Run) -> Figures {
    run.warm_up();
    let [first, then] = [2 * SECOND, SECOND].map(|time| run.run(time));
    assert!(first.wait_max.max(then.wait_max) < ROUND_TRIP * 3 / 2, "{first:?} {then:?}");
    then
}

#[test]
fn calls_fill_a_long_link_within_two_seconds() {
    for limits in [Limits::default(), Limits { inbound_bytes_max: 48 << 20, ..Limits::default() }] {
        let figures = after_two_seconds(Run::new(&limits, FAST, CALLS));
        assert!(figures.rates[0] >= 64, "{figures:?}");
    }
}

#[test]
fn calls_in_both_directions_do_not_slow_each_other() {
    let figures = after_two_seconds(Run::new(&Limits::default(), FAST, [Load::Calls; 2]));
    assert!(figures.rates.iter().all(|rate| *rate >= 64), "{figures:?}");
}

/// Seven of the calls have credit, which allows 33 MB/s with this jitter.
#[test]
fn without_a_reserve_calls_use_all_of_their_credit_and_small_ones_pass_the_rest() {
    let default = Limits::default();
    let old = feature::ALL & !feature::RESERVE;
    for run in [
        Run::new(&Limits { inbound_bytes_max: 15 << 20, ..default.clone() }, FAST, CALLS),
        Run::with_features([old, feature::ALL], &default, FAST, CALLS),
        Run::with_features([feature::ALL, old], &default, FAST, CALLS),
    ] {
        let figures = after_two_seconds(run);
        assert!((30..40).contains(&figures.rates[0]), "{figures:?}");
    }
}

#[test]
fn a_stream_fills_a_long_link_within_two_seconds() {
    let figures = after_two_seconds(Run::new(&Limits::default(), FAST, [STREAM, Load::Nothing]));
    assert!(figures.rates[0] >= 64, "{figures:?}");
}

#[test]
fn the_window_outlasts_a_pause_and_does_not_leave_in_one_burst() {
    let line = Line { megabits: 200, ..FAST };
    let mut run = Run::new(&Limits::default(), line, [Load::Calls, Load::Nothing]);
    run.run(3 * SECOND);
    run.loads[0] = Load::Bursts(SECOND * 3 / 2);
    let figures = run.run(6 * SECOND);
    // Of 25 MB/s. Each burst ends with a round trip in which nothing is sent.
    assert!(figures.rates[0] >= 14 && figures.wait_max <= ROUND_TRIP * 9 / 4, "{figures:?}");
}

/// The round trip is measured again after ten seconds, while the other side's chunks are in the way.
#[test]
fn a_slow_link_is_filled_in_both_directions_with_short_queues() {
    for loads in [[Load::Calls; 2], [STREAM; 2]] {
        let mut run = Run::new(&Limits::default(), SLOW, loads);
        run.warm_up();
        let start = run.run(3 * SECOND);
        assert!(start.wait_max <= ROUND_TRIP * 5 / 2, "{loads:?}: {start:?}");
        let figures = run.run(20 * SECOND);
        let with_jitter = ROUND_TRIP * (100 + SLOW.jitter) / 100;
        assert!(figures.wait_max <= 2 * with_jitter, "{loads:?}: {figures:?}");
        assert!(figures.wait_mean <= ROUND_TRIP * 7 / 4, "{loads:?}: {figures:?}");
    }
}

/// The smallest window would carry less than half of 1 MB/s.
#[test]
fn a_stream_that_begins_against_a_full_link_grows_and_adds_no_queue() {
    let mut run = Run::new(&Limits::default(), Line { megabits: 40, ..FAST }, [Load::Nothing, STREAM]);
    run.run(3 * SECOND);
    run.loads[0] = STREAM;
    run.run(5 * SECOND);
    let figures = run.run(3 * SECOND);
    assert!(figures.rates[0] >= 1 && figures.rates[1] >= 4, "of 5 MB/s: {figures:?}");
    assert!(figures.wait_max <= 2 * ROUND_TRIP, "{figures:?}");
}

#[test]
fn jitter_of_some_milliseconds_is_not_taken_for_a_queue() {
    let line = Line { round_trip: Duration::from_millis(20), megabits: 200, jitter: 100 };
    let mut run = Run::new(&Limits::default(), line, [STREAM, Load::Nothing]);
    run.run(2 * SECOND);
    let figures = run.run(2 * SECOND);
    assert!(figures.rates[0] >= 20, "of 25 MB/s: {figures:?}");
}

#[test]
fn of_two_opposite_streams_none_starves_on_a_link_with_jitter() {
    for jitter in [20, 50] {
        let line = Line { round_trip: Duration::from_millis(60), megabits: 400, jitter };
        let mut run = Run::new(&Limits::default(), line, [STREAM; 2]);
        run.warm_up();
        run.run(4 * SECOND);
        let figures = run.run(4 * SECOND);
        assert!(figures.rates.iter().all(|rate| *rate >= 25), "of 50 MB/s, with {jitter} %: {figures:?}");
        assert!(figures.wait_mean <= 2 * line.round_trip, "with {jitter} %: {figures:?}");
    }
}

/// Small calls halve the smallest window, which would then carry half of 1.25 MB/s.
#[test]
fn small_calls_do_not_keep_a_stream_from_filling_a_slow_link() {
    let line = Line { round_trip: Duration::from_millis(100), megabits: 10, jitter: 20 };
    let mut run = Run::new(&Limits::default(), line, [STREAM, Load::Nothing]);
    run.warm_up();
    run.run(2 * SECOND);
    let figures = run.run(5 * SECOND);
    assert!(figures.rates[0] == 1 && figures.wait_mean <= 2 * line.round_trip, "{figures:?}");
}

/// The smallest window takes a second to cross this link.
#[test]
fn a_very_slow_link_keeps_the_smallest_window() {
    let line = Line { round_trip: Duration::from_millis(50), megabits: 1, jitter: 0 };
    let figures = Run::new(&Limits::default(), line, [STREAM; 2]).run(40 * SECOND);
    assert!(figures.wait_max <= SECOND * 3 / 2, "{figures:?}");
}
