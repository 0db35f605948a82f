//! Estimates which methods are short enough to run on their caller's task.

use std::{
    cell::Cell,
    sync::{
        OnceLock,
        atomic::{AtomicU8, AtomicU32, AtomicU64, Ordering},
    },
    time::Duration,
};

use actor_wire::OF_PROTOCOLS;

use crate::Measured;

/// How many times a short method runs between two measurements. Reading the clock twice costs more than the call itself.
const SAMPLE_EVERY: u8 = 60;

/// How many methods have room for their estimates from the beginning. Most actors have no more, and need no extra
/// memory for this.
const FEW: usize = 4;

/// The run times of methods that have proved short in any actor of this process. A hint for an actor that runs a method
/// for the first time.
///
/// An entry holds the upper bits of a method's hash, and nanoseconds in the lower bits. Its index comes from the hash.
static SHORT: [AtomicU64; 256] = [const { AtomicU64::new(0) }; 256];
/// The bits of an entry that hold the nanoseconds.
const NANOS: u64 = 0xffff;

/// Returns how many nanoseconds the method with this hash has taken in another actor, if it has proved short there.
#[inline]
pub(crate) fn nanos_elsewhere(hash: u64) -> Option<u32> {
    let known = SHORT.get(slot(hash))?.load(Ordering::Relaxed);
    let is_same_method = (known ^ hash) & !NANOS == 0;
    if is_same_method { Some((known & NANOS) as u32) } else { None }
}

/// Records for other actors how long the method took. `elapsed` is `None` if it was not short, which clears the entry.
pub(crate) fn tell_others(hash: u64, elapsed: Option<Duration>) {
    let nanos = elapsed.map_or(0, |elapsed| u64::try_from(elapsed.as_nanos()).unwrap_or(NANOS).clamp(1, NANOS));
    let known = u64::from(nanos_elsewhere(hash).unwrap_or(0));
    // Small changes are not worth a write that all threads see.
    if (known / 2..=known * 2).contains(&nanos) {
        return;
    }
    if let Some(short) = SHORT.get(slot(hash)) {
        let entry = if nanos > 0 { (hash & !NANOS) | nanos } else { 0 };
        short.store(entry, Ordering::Relaxed);
    }
}

fn slot(hash: u64) -> usize {
    usize::from((hash >> 16) as u8)
}

/// A running estimate of the time that each method of one actor takes: until its first await, or in a long poll after that.
///
/// An estimate belongs to one actor, not to its type. Actors share no state this way, and a simulated network does not
/// depend on anything outside it. Several threads may write at once, and a few changes may get lost.
#[derive(Debug, Default)]
pub(crate) struct Estimates {
    /// For the first methods.
    few: [RunTime; FEW],
    /// For the other methods, and for those of protocols. Boxed, since every actor has room for a
    /// pointer to it.
    others: OnceLock<Box<Others>>,
}

#[derive(Debug, Default)]
struct RunTime {
    /// Zero until the method was measured once.
    nanos: AtomicU32,
    /// How many more runs may pass without a measurement.
    unmeasured_runs: AtomicU8,
}

#[derive(Debug)]
struct Others {
    of_protocols: [RunTime; OF_PROTOCOLS],
    own: Box<[RunTime]>,
}

impl Others {
    fn of(methods: usize) -> Box<Self> {
        let own = (FEW..methods).map(|_| RunTime::default()).collect();
        Box::new(Self { of_protocols: Default::default(), own })
    }

    fn get(&self, place: usize) -> Option<&RunTime> {
        // The places of protocols' methods count down from `usize::MAX`. Those of the actor's own count up from 0.
        self.of_protocols.get(usize::MAX - place).or_else(|| self.own.get(place.checked_sub(FEW)?))
    }
}

/// How a method should run, by what is known of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RunMode {
    /// It has not proved short.
    Schedule,
    /// It is short.
    Inline,
    /// It is short as far as is known, and has to be measured again.
    InlineAndMeasure,
}

impl RunMode {
    /// Returns how the time of a method that runs in this mode is measured, if it is.
    #[inline]
    pub(crate) fn measured(self) -> Option<Measured> {
        match self {
            Self::Schedule => Some(Measured::Always),
            Self::Inline => None,
            Self::InlineAndMeasure => Some(Measured::Sample),
        }
    }
}

/// How a method should run, and how many nanoseconds it has taken; 0 if nothing is known.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Estimate {
    pub(crate) mode: RunMode,
    pub(crate) nanos: u32,
    /// `true` if the time comes from other actors. `mode` does not depend on it, so that a simulated run does not
    /// depend on anything outside it.
    pub(crate) is_of_others: bool,
}

impl Estimate {
    pub(crate) const UNKNOWN: Self = Self { mode: RunMode::Schedule, nanos: 0, is_of_others: false };

    /// Returns `true` unless the method has proved short, in this actor or in others.
    #[inline]
    pub(crate) fn may_be_long(self) -> bool {
        self.mode == RunMode::Schedule && !self.is_of_others
    }
}

impl Estimates {
    /// Returns what is known of the method at `place`, which is its `MethodInfo::place`. It is short if it takes at
    /// most `limit`. Each result `Inline` counts as one run towards the next measurement.
    #[inline(always)]
    pub(crate) fn estimate(&self, place: usize, limit: Duration) -> Estimate {
        let Some(known) = self.get(place) else { return Estimate::UNKNOWN };
        let nanos = known.nanos.load(Ordering::Relaxed);
        let mode = if nanos == 0 || nanos > nanos_of(limit) {
            RunMode::Schedule
        } else if let Some(runs) = known.unmeasured_runs.load(Ordering::Relaxed).checked_sub(1) {
            known.unmeasured_runs.store(runs, Ordering::Relaxed);
            RunMode::Inline
        } else {
            RunMode::InlineAndMeasure
        };
        Estimate { mode, nanos, is_of_others: false }
    }

    /// Returns how the method at `place` should run, and counts that run as `estimate` does.
    #[inline(always)]
    pub(crate) fn judge(&self, place: usize, limit: Duration) -> RunMode {
        self.estimate(place, limit).mode
    }

    /// Returns `true` if the method at `place` has run before.
    #[inline]
    pub(crate) fn knows(&self, place: usize) -> bool {
        self.get(place).is_some_and(|known| known.nanos.load(Ordering::Relaxed) > 0)
    }

    /// Records a measurement. After one slow run, the next runs are scheduled; several fast runs are needed to run
    /// inline again. `methods` is the number of the actor's own methods, for which room is made when it is needed.
    pub(crate) fn record(&self, place: usize, methods: usize, elapsed: Duration) {
        let others = || self.others.get_or_init(|| Others::of(methods));
        let Some(RunTime { nanos, unmeasured_runs }) = self.few.get(place).or_else(|| others().get(place)) else {
            return;
        };
        let measured = u32::try_from(elapsed.as_nanos()).unwrap_or(u32::MAX).max(1);
        let now = match nanos.load(Ordering::Relaxed) {
            0 => measured,
            known if measured > known => measured,
            known => known - (known - measured) / 4,
        };
        nanos.store(now, Ordering::Relaxed);
        unmeasured_runs.store(SAMPLE_EVERY, Ordering::Relaxed);
    }

    #[inline]
    fn get(&self, place: usize) -> Option<&RunTime> {
        self.few.get(place).or_else(|| self.others.get()?.get(place))
    }
}

/// Returns `true` if a method is measured at its first run in an actor, although other actors know it as short.
#[inline]
pub(crate) fn is_sample() -> bool {
    thread_local! {
        static UNTIL: Cell<u8> = const { Cell::new(SAMPLE_EVERY) };
    }
    let left = UNTIL.get().checked_sub(1);
    UNTIL.replace(left.unwrap_or(SAMPLE_EVERY));
    left.is_none()
}

/// Returns the limit in the unit of the estimates. A limit of a second or more is no limit. `Duration::as_nanos` would
/// multiply 128 bits.
#[inline]
fn nanos_of(limit: Duration) -> u32 {
    if limit.as_secs() > 0 { u32::MAX } else { limit.subsec_nanos() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use actor_wire::estimate_place;

    const LIMIT: Duration = Duration::from_micros(10);

    #[test]
    fn a_method_runs_inline_only_after_it_has_proved_short() {
        let estimates = Estimates::default();
        assert_eq!(estimates.judge(1, LIMIT), RunMode::Schedule);
        estimates.record(1, 2, Duration::from_nanos(50));
        assert_eq!(estimates.judge(1, LIMIT), RunMode::Inline);
        assert_eq!(estimates.judge(0, LIMIT), RunMode::Schedule);
    }

    #[test]
    fn each_method_has_an_estimate_of_its_own_however_many_there_are() {
        let estimates = Estimates::default();
        for position in (0..20).step_by(2) {
            estimates.record(position, 20, Duration::from_nanos(50));
        }
        for position in 0..21 {
            assert_eq!(
                (estimates.judge(position, LIMIT) != RunMode::Schedule),
                position < 20 && position.is_multiple_of(2),
                "{position}"
            );
        }
    }

    #[test]
    fn a_method_of_a_protocol_shares_no_estimate_with_the_actors_own_methods() {
        for methods in [0, 2, 20] {
            let estimates = Estimates::default();
            estimates.record(estimate_place(3), methods, Duration::from_nanos(50));
            assert_ne!(estimates.judge(estimate_place(3), LIMIT), RunMode::Schedule);
            assert_eq!(estimates.judge(estimate_place(4), LIMIT), RunMode::Schedule);
            assert!((0..methods).all(|own| estimates.judge(own, LIMIT) == RunMode::Schedule));
        }
    }

    #[test]
    fn a_short_method_is_measured_again_whatever_runs_in_between() {
        for others in 0..130 {
            let estimates = Estimates::default();
            (0..2).for_each(|place| estimates.record(place, 2, Duration::from_nanos(50)));
            let unmeasured = (0..1000).take_while(|_| {
                (0..others).for_each(|_| _ = estimates.judge(1, LIMIT));
                estimates.judge(0, LIMIT) == RunMode::Inline
            });
            assert_eq!(unmeasured.count(), usize::from(SAMPLE_EVERY));
        }
    }

    #[test]
    fn one_slow_run_is_enough_to_schedule_the_next() {
        let estimates = Estimates::default();
        estimates.record(0, 1, Duration::from_nanos(50));
        estimates.record(0, 1, Duration::from_millis(50));
        assert_eq!(estimates.judge(0, LIMIT), RunMode::Schedule);
        for _ in 0..40 {
            estimates.record(0, 1, Duration::from_nanos(50));
        }
        assert_ne!(estimates.judge(0, LIMIT), RunMode::Schedule);
    }
}
