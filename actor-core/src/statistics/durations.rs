//! The durations of calls that have ended, apart for each type of error.

use std::{collections::BTreeMap, sync::Mutex};

use actor_wire::lock;

use super::{
    errors::{ErrorSum, ErrorSums},
    latency::{CallSide, LATENCY_BOUNDS, LATENCY_BUCKETS},
    table::MethodTotals,
};
use crate::{Code, MethodInfo};

/// The calls of a method that have succeeded, or those that have failed with one type and code of error. No figure ever falls.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct DurationTotals {
    /// The method.
    pub method: &'static MethodInfo,
    /// The side of the calls.
    pub side: CallSide,
    /// The [name](crate::ErrorType::name) of the error; `None` for calls that have succeeded.
    pub error_type: Option<&'static str>,
    /// The code of the error; `None` for calls that have succeeded.
    pub code: Option<Code>,
    /// `true` if the method has returned the error.
    pub is_own_error: bool,
    /// The number of calls in each latency bucket: see [`LATENCY_BOUNDS`].
    pub latencies: [u64; LATENCY_BUCKETS],
    /// The sum of all latencies, in seconds.
    pub seconds: f64,
}

/// The totals that were reported so far, so that no figure ever falls.
///
/// A later sample can move short calls to another bucket. A monitoring system would mistake the falling counter for a restart.
#[derive(Default)]
pub(super) struct Reported(Mutex<BTreeMap<Series, DurationTotals>>);

type Series = (&'static str, CallSide, Option<&'static str>, Option<Code>);

impl Reported {
    /// Divides the calls of each method by their errors, and adds those that were not reported before.
    pub(super) fn update(&self, methods: Vec<MethodTotals>, errors: &ErrorSums) -> Vec<DurationTotals> {
        let mut reported = lock(&self.0);
        for MethodTotals { method, side, latencies, seconds, .. } in methods {
            // `rest` begins with all calls. Each type of error takes its part out, which leaves the successful ones.
            let mut rest =
                DurationTotals { method, side, error_type: None, code: None, is_own_error: false, latencies, seconds };
            let own = errors.range((method.name(), side, "", Code::Cancelled)..);
            let own = own.take_while(|((name, of, ..), _)| (*name, *of) == (method.name(), side));
            // The measured calls first, because their buckets are known.
            let mut parts: Vec<_> =
                own.clone().map(|((.., name, code), sum)| rest.take_measured(name, *code, sum)).collect();
            for (part, (_, sum)) in parts.iter_mut().zip(own) {
                rest.move_unmeasured(part, sum);
            }
            for part in parts.into_iter().chain([rest]) {
                let known = reported.entry((method.name(), side, part.error_type, part.code));
                known.and_modify(|known| known.raise_to(&part)).or_insert(part);
            }
        }
        reported.values().cloned().collect()
    }
}

impl DurationTotals {
    /// Removes the measured calls that have failed with one type of error, and returns them.
    fn take_measured(&mut self, name: &'static str, code: Code, sum: &ErrorSum) -> Self {
        let seconds = sum.nanos as f64 / 1e9;
        for (rest, taken) in self.latencies.iter_mut().zip(sum.measured) {
            *rest = rest.saturating_sub(taken);
        }
        self.seconds = (self.seconds - seconds).max(0.0);
        Self {
            error_type: Some(name),
            code: Some(code),
            is_own_error: sum.is_own,
            latencies: sum.measured,
            seconds,
            ..*self
        }
    }

    /// Moves the failed calls that were not measured to `part`. Those that ran were short, unless their caller gave up
    /// waiting. The others took only the time that they have waited.
    fn move_unmeasured(&mut self, part: &mut Self, sum: &ErrorSum) {
        let measured: u64 = sum.measured.iter().sum();
        let mut runs = sum.runs.saturating_sub(measured);
        let mut left = sum.calls.saturating_sub(measured);
        for step in 0..LATENCY_BUCKETS {
            // Calls that have timed out come from the slowest buckets, and all others from the fastest.
            let bucket = if part.error_type == Some("Deadline") { LATENCY_BUCKETS - 1 - step } else { step };
            let moved = self.latencies[bucket].min(runs);
            let lower_bound = bucket.checked_sub(1).map_or(0, |below| LATENCY_BOUNDS[below]);
            let seconds = (moved as f64 * lower_bound as f64 / 1e9).min(self.seconds);
            self.latencies[bucket] -= moved;
            self.seconds -= seconds;
            part.latencies[bucket] += moved;
            part.seconds += seconds;
            runs -= moved;
            left -= moved;
        }
        // A run that is missing is still in progress.
        let refused = left - runs;
        for (latency, waited) in part.latencies.iter_mut().zip(sum.waited) {
            *latency += waited;
        }
        part.latencies[0] += refused.saturating_sub(sum.waited.iter().sum());
        part.seconds += sum.waited_nanos as f64 / 1e9;
    }

    /// Adds the calls that are new in `now`, without lowering any bucket.
    fn raise_to(&mut self, now: &Self) {
        let mut left = now.latencies.iter().sum::<u64>().saturating_sub(self.latencies.iter().sum());
        // The slowest first: they were measured.
        for (before, now) in self.latencies.iter_mut().zip(now.latencies).rev() {
            let more = now.saturating_sub(*before).min(left);
            *before += more;
            left -= more;
        }
        self.seconds = self.seconds.max(now.seconds);
    }
}
