//! The counters of one thread.

use std::{
    collections::BTreeMap,
    sync::{
        Mutex, OnceLock,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

use super::{
    errors::Errors,
    flows::FlowCounts,
    latency::{CallSide, LATENCY_BUCKETS, Measured, bucket_of},
};
use crate::MethodInfo;

/// The number of entries in a table.
const ENTRIES: usize = 64;
/// A call that takes this long says nothing about those that were not measured.
const SLOW_NANOS: u64 = 1_000_000;

/// Counters by method. A method whose place is taken by another one has an entry in the next table, at another place.
///
/// The entries are not boxed, because each step from one part of the memory to the next delays a call by a nanosecond.
pub(super) struct CounterTable {
    entries: [MethodCounters; ENTRIES],
    next: OnceLock<Box<CounterTable>>,
    pub(super) flows: Mutex<FlowCounts>,
    pub(super) errors: Errors,
}

/// The counters of one method, on one side of its calls. Fills one line of the processor's cache.
#[derive(Default)]
#[repr(align(64))]
pub(super) struct MethodCounters {
    /// Identifies the method and the side. Zero for a free entry.
    key: AtomicU64,
    calls: AtomicU64,
    failures: AtomicU64,
    /// The running calls that may take long. One may end on another thread, so only the sum of all threads has a meaning.
    running: AtomicU64,
    method: OnceLock<&'static MethodInfo>,
    latencies: OnceLock<Box<Latencies>>,
}

#[derive(Default)]
struct Latencies {
    /// Calls of a kind of which each one is measured.
    always: Buckets,
    /// Samples of the other calls.
    samples: Buckets,
}

#[derive(Default)]
struct Buckets {
    counts: [AtomicU64; LATENCY_BUCKETS],
    nanos: AtomicU64,
}

/// The sum of all calls of a method on one side.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct MethodTotals {
    /// The method.
    pub method: &'static MethodInfo,
    /// The side of the calls.
    pub side: CallSide,
    /// The number of calls that have ended or were refused, and of short ones that have begun.
    pub calls: u64,
    /// The number of calls that are running, without the short ones.
    pub running: u64,
    /// The number of calls that have failed.
    pub failures: u64,
    /// The number of calls in each latency bucket: see [`LATENCY_BOUNDS`](crate::LATENCY_BOUNDS). Their sum is `calls`. Short calls are only
    /// sampled, and spread over the buckets like the samples.
    pub latencies: [u64; LATENCY_BUCKETS],
    /// The sum of all latencies, in seconds.
    pub seconds: f64,
}

/// A sum that is not complete yet.
pub(super) struct Sum {
    method: &'static MethodInfo,
    side: CallSide,
    calls: u64,
    failures: u64,
    running: u64,
    always: Spread,
    samples: Spread,
}

/// The `Buckets` of all threads, added up.
#[derive(Default)]
struct Spread {
    counts: [u64; LATENCY_BUCKETS],
    nanos: u64,
}

/// Identifies a method and a side in one number. The side changes only the lowest bit of the hash.
#[inline]
fn key(method: &MethodInfo, side: CallSide) -> u64 {
    method.hash() ^ side as u64
}

impl CounterTable {
    #[inline]
    fn at(&self, key: u64) -> &MethodCounters {
        &self.entries[key as usize % ENTRIES]
    }

    /// Returns the entry of a method if it is in this table. Unlike `entry`, this does not search the next tables.
    #[inline]
    pub(super) fn known(&self, method: &MethodInfo, side: CallSide) -> Option<&MethodCounters> {
        let key = key(method, side);
        let entry = self.at(key);
        if entry.key.load(Relaxed) == key { Some(entry) } else { None }
    }

    /// Returns the entry of a method, and creates it if necessary.
    pub(super) fn entry(&self, method: &'static MethodInfo, side: CallSide) -> &MethodCounters {
        let key = key(method, side);
        let mut table = self;
        let mut place = key;
        loop {
            let entry = table.at(place);
            let mut known = entry.key.load(Relaxed);
            if known == 0 {
                known = entry.key.compare_exchange(0, key, Relaxed, Relaxed).unwrap_or_else(|known| known);
            }
            // `known` is still 0 only if this thread has just claimed the entry.
            if known == 0 {
                let _ = entry.method.set(method);
            }
            if known == 0 || known == key {
                return entry;
            }
            table = table.next.get_or_init(Box::default);
            // Two keys differ in some of their bits, so their places differ in one of the tables.
            place = place.rotate_right(ENTRIES.ilog2());
        }
    }

    /// Adds the counters of this table, and of the tables behind it, to the sums of all threads.
    pub(super) fn add_to(&self, sums: &mut BTreeMap<(&'static str, CallSide), Sum>) {
        for entry in &self.entries {
            let Some(method) = entry.method.get() else { continue };
            let is_caller = entry.key.load(Relaxed) != key(method, CallSide::Callee);
            let side = if is_caller { CallSide::Caller } else { CallSide::Callee };
            let sum = sums.entry((method.name(), side)).or_insert_with(|| Sum::new(method, side));
            sum.calls += entry.calls.load(Relaxed);
            sum.failures += entry.failures.load(Relaxed);
            sum.running = sum.running.wrapping_add(entry.running.load(Relaxed));
            if let Some(latencies) = entry.latencies.get() {
                latencies.always.add_to(&mut sum.always);
                latencies.samples.add_to(&mut sum.samples);
            }
        }
        if let Some(next) = self.next.get() {
            next.add_to(sums);
        }
    }
}

impl Default for CounterTable {
    fn default() -> Self {
        Self {
            entries: std::array::from_fn(|_| MethodCounters::default()),
            next: OnceLock::new(),
            flows: Mutex::default(),
            errors: Errors::default(),
        }
    }
}

impl MethodCounters {
    /// Counts a call. If only one thread writes to this entry, no atomic addition is needed.
    #[inline]
    pub(super) fn count(&self, is_own: bool) {
        add(&self.calls, 1, is_own);
    }

    pub(super) fn fail(&self, is_own: bool) {
        add(&self.failures, 1, is_own);
    }

    /// Counts a call that may take long, or takes one off that has ended.
    #[inline]
    pub(super) fn set_running(&self, is_running: bool, is_own: bool) {
        add(&self.running, if is_running { 1 } else { 1_u64.wrapping_neg() }, is_own);
    }

    /// Records the latency of a call. Samples are kept apart, because they also stand for the calls that were not
    /// measured: see `Sum::complete`.
    #[inline]
    pub(super) fn took(&self, nanos: u64, measured: Measured, is_own: bool) {
        let latencies = self.latencies.get_or_init(Box::default);
        let buckets = match measured {
            Measured::Always => &latencies.always,
            Measured::Sample => &latencies.samples,
        };
        if let Some(count) = buckets.counts.get(bucket_of(nanos)) {
            add(count, 1, is_own);
        }
        add(&buckets.nanos, nanos, is_own);
    }
}

/// Adds to a counter. `is_own` says that only this thread writes to it, so that a load and a store are enough.
#[inline]
fn add(counter: &AtomicU64, more: u64, is_own: bool) {
    if is_own {
        counter.store(counter.load(Relaxed).wrapping_add(more), Relaxed);
    } else {
        counter.fetch_add(more, Relaxed);
    }
}

impl Buckets {
    fn add_to(&self, spread: &mut Spread) {
        for (sum, count) in spread.counts.iter_mut().zip(&self.counts) {
            *sum += count.load(Relaxed);
        }
        spread.nanos = spread.nanos.wrapping_add(self.nanos.load(Relaxed));
    }
}

impl Sum {
    fn new(method: &'static MethodInfo, side: CallSide) -> Self {
        Self { method, side, calls: 0, failures: 0, running: 0, always: Spread::default(), samples: Spread::default() }
    }

    /// Leaves out the running calls, and spreads those that were not measured over the buckets, like the samples.
    pub(super) fn complete(self) -> MethodTotals {
        let Self { method, side, calls, failures, running, always, samples } = self;
        // The threads' counters are read one after the other. If a call's end was read and its beginning was not,
        // `running` may have wrapped below zero.
        let running = if running <= calls { running } else { 0 };
        let calls = calls - running;
        let measured: u64 = always.counts.iter().sum();
        // A call may have been measured and not counted yet.
        let calls = calls.max(measured);
        let others = calls - measured;
        // If there are no samples, the calls are like those that were measured, unless some of those were slow.
        let has_slow = always.counts[bucket_of(SLOW_NANOS)..].iter().any(|count| *count > 0);
        let mut like = if has_slow || samples.counts.iter().any(|count| *count > 0) { &samples } else { &always };
        let mut short = Spread::default();
        if like.counts.iter().all(|count| *count == 0) {
            short.counts[0] = 1;
            like = &short;
        }
        let all: u64 = like.counts.iter().sum();
        let mut latencies = always.counts;
        let mut seen = 0_u64;
        let mut placed = 0_u64;
        for (latency, count) in latencies.iter_mut().zip(like.counts) {
            seen += count;
            // Rounding the running total, and not each share, makes the shares add up to exactly `others`.
            let upto = u64::try_from(u128::from(others) * u128::from(seen) / u128::from(all)).unwrap_or(u64::MAX);
            *latency += upto - placed;
            placed = upto;
        }
        let mean = like.nanos as f64 / all as f64;
        let seconds = (always.nanos as f64 + mean * others as f64) / 1e9;
        MethodTotals { method, side, calls, running, failures, latencies, seconds }
    }
}
