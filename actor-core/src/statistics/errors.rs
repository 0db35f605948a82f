//! The failures of methods, by type of error.

use std::{any::type_name, cell::Cell, collections::BTreeMap, sync::Mutex};

use actor_wire::{lock, system_error};

use super::latency::{CallSide, LATENCY_BUCKETS, bucket_of};
use crate::{CallError, MethodInfo, Outcome, SystemError, SystemFailure};

/// The class of a call's error, which OpenTelemetry calls `error.type`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ErrorType {
    name: &'static str,
    is_own: bool,
    may_have_run: bool,
}

thread_local! {
    /// The error of the method that has just ended on this thread. It passes from the code that sends the result to the
    /// code that records the method's time.
    static ENDED_WITH: Cell<Option<ErrorType>> = const { Cell::new(None) };
}

impl ErrorType {
    /// Returns the class of a method's own error.
    #[must_use]
    pub fn own<E>() -> Self {
        Self { name: type_name::<E>(), is_own: true, may_have_run: true }
    }

    /// Returns the class of a call's error.
    pub fn of_call<E, F: SystemFailure>(error: &CallError<E, F>) -> Self {
        match error {
            CallError::Actor(_) => Self::own::<E>(),
            CallError::System(error) => Self::of(&system_error(error)),
        }
    }

    /// Returns the class of an error of the system.
    #[must_use]
    pub fn of(error: &SystemError) -> Self {
        Self { name: error.variant_name(), is_own: false, may_have_run: error.outcome() != Outcome::NotExecuted }
    }

    /// Returns this class for a call of which the system knows whether its method has begun. An outcome does not always show that.
    #[doc(hidden)]
    #[must_use]
    pub fn with_begun(self, has_begun: bool) -> Self {
        Self { may_have_run: has_begun, ..self }
    }

    /// Returns OpenTelemetry's class for errors of which nothing more is known.
    pub(super) fn other(is_own: bool) -> Self {
        Self { name: "_OTHER", is_own, may_have_run: true }
    }

    /// Returns the name of the method's error type, or of the variant of [`SystemError`].
    #[must_use]
    pub fn name(self) -> &'static str {
        self.name
    }

    /// Returns `true` for an error that the method has returned.
    #[must_use]
    pub fn is_own(self) -> bool {
        self.is_own
    }

    /// Notes how the running method ends.
    #[inline]
    pub(crate) fn set_latest(error: Option<Self>) {
        ENDED_WITH.replace(error);
    }

    #[inline]
    pub(crate) fn take_latest() -> Option<Self> {
        ENDED_WITH.take()
    }
}

/// The failures that one thread has counted.
#[derive(Default)]
pub(super) struct Errors(Mutex<ErrorSums>);

/// By the method's name, the side and the error's name.
pub(super) type ErrorSums = BTreeMap<(&'static str, CallSide, &'static str), ErrorSum>;

pub(super) struct ErrorSum {
    pub(super) is_own: bool,
    pub(super) calls: u64,
    /// How many of the calls were counted as runs of the method.
    pub(super) runs: u64,
    /// The latencies of those that were measured.
    pub(super) measured: [u64; LATENCY_BUCKETS],
    pub(super) nanos: u64,
}

impl Errors {
    /// Counts a failed call. At the callee it also counts as a run, unless the error shows that the method has not run.
    pub(super) fn count(&self, method: &'static MethodInfo, side: CallSide, error: ErrorType) {
        let mut sums = lock(&self.0);
        let sum = ErrorSum::within(&mut sums, (method.name(), side, error.name), error.is_own);
        sum.calls += 1;
        if side == CallSide::Callee && error.may_have_run {
            sum.runs += 1;
        }
    }

    /// Records the latency of a failed call. The call itself is counted by `count`.
    pub(super) fn took(&self, method: &'static MethodInfo, side: CallSide, error: ErrorType, nanos: u64) {
        let mut sums = lock(&self.0);
        let sum = ErrorSum::within(&mut sums, (method.name(), side, error.name), error.is_own);
        sum.measured[bucket_of(nanos)] += 1;
        sum.nanos = sum.nanos.wrapping_add(nanos);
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
        }
    }
}

impl ErrorSum {
    /// Returns the sum for `key`, and adds an empty one if there is none.
    fn within<'a>(sums: &'a mut ErrorSums, key: (&'static str, CallSide, &'static str), is_own: bool) -> &'a mut Self {
        sums.entry(key).or_insert_with(|| Self { is_own, calls: 0, runs: 0, measured: [0; LATENCY_BUCKETS], nanos: 0 })
    }
}
