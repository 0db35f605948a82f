//! The failures of methods, by type of error.

use std::{collections::BTreeMap, sync::Mutex};

use actor_wire::lock;

use super::latency::{CallSide, LATENCY_BUCKETS, bucket_of};
use crate::{Code, MethodInfo, context::error_type::ErrorType};

/// The failures that one thread has counted.
#[derive(Default)]
pub(super) struct Errors(Mutex<ErrorSums>);

pub(super) type ErrorSums = BTreeMap<ErrorKey, ErrorSum>;

/// The method's name, the side, and the error's name and code.
type ErrorKey = (&'static str, CallSide, &'static str, Code);

#[derive(Default)]
pub(super) struct ErrorSum {
    pub(super) is_own: bool,
    pub(super) calls: u64,
    /// How many of the calls were counted as runs of the method.
    pub(super) runs: u64,
    /// The latencies of those that were measured.
    pub(super) measured: [u64; LATENCY_BUCKETS],
    pub(super) nanos: u64,
    /// For how long calls have waited that were refused in the end.
    pub(super) waited: [u64; LATENCY_BUCKETS],
    pub(super) waited_nanos: u64,
}

impl Errors {
    /// Counts a failed call. At the callee it also counts as a run, unless the error shows that the method has not run.
    pub(super) fn count(&self, method: &'static MethodInfo, side: CallSide, error: ErrorType) {
        let mut sums = lock(&self.0);
        let sum = ErrorSum::within(&mut sums, (method.name(), side, error.name, error.code), error.is_own);
        sum.calls += 1;
        if side == CallSide::Callee && error.may_have_run {
            sum.runs += 1;
        }
    }

    /// Records the latency of a failed call. The call itself is counted by `count`.
    pub(super) fn took(&self, method: &'static MethodInfo, side: CallSide, error: ErrorType, nanos: u64) {
        let mut sums = lock(&self.0);
        let sum = ErrorSum::within(&mut sums, (method.name(), side, error.name, error.code), error.is_own);
        sum.measured[bucket_of(nanos)] += 1;
        sum.nanos = sum.nanos.wrapping_add(nanos);
    }

    /// Records for how long a call has waited whose method has not begun. The call itself is counted by `count`.
    pub(super) fn waited(&self, method: &'static MethodInfo, error: ErrorType, nanos: u64) {
        let mut sums = lock(&self.0);
        let sum = ErrorSum::within(&mut sums, (method.name(), CallSide::Callee, error.name, error.code), error.is_own);
        sum.waited[bucket_of(nanos)] += 1;
        sum.waited_nanos = sum.waited_nanos.wrapping_add(nanos);
    }

    pub(super) fn add_to(&self, sums: &mut ErrorSums) {
        for (key, more) in &*lock(&self.0) {
            let sum = ErrorSum::within(sums, *key, more.is_own);
            sum.calls += more.calls;
            sum.runs += more.runs;
            for (bucket, count) in sum.measured.iter_mut().zip(more.measured) {
                *bucket += count;
            }
            sum.nanos = sum.nanos.wrapping_add(more.nanos);
            for (bucket, count) in sum.waited.iter_mut().zip(more.waited) {
                *bucket += count;
            }
            sum.waited_nanos = sum.waited_nanos.wrapping_add(more.waited_nanos);
        }
    }
}

impl ErrorSum {
    /// Returns the sum for `key`, and adds an empty one if there is none.
    fn within(sums: &mut ErrorSums, key: ErrorKey, is_own: bool) -> &mut Self {
        sums.entry(key).or_insert_with(|| Self { is_own, ..Self::default() })
    }
}
