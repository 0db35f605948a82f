//! What an actor system knows about its calls and actors: counters, latencies, and the latest failures and exits.
//!
//! | topic | files |
//! |---|---|
//! | the counters of each thread | `table.rs`, `thread.rs` |
//! | latencies, and failures by their type of error | `latency.rs`, `durations.rs`, `errors.rs` |
//! | which types of actors call which others | `flows.rs` |
//! | the latest failures and exits | `recent.rs` |
//! | what actors and supervisors are doing | `actor_state.rs`, `supervisors.rs` |
//! | overloaded actors, and methods that hang | `overloads.rs`, `hanging_calls.rs` |

pub(crate) mod actor_state;
mod durations;
mod errors;
mod flows;
pub(crate) mod hanging_calls;
mod latency;
pub(crate) mod overloads;
mod recent;
mod supervisors;
mod table;
mod thread;

use std::{
    collections::BTreeMap,
    fmt,
    sync::{
        Mutex, OnceLock,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use actor_wire::{IN_PAGE, Instant, lock, now, try_lock};

use self::{
    durations::Reported,
    flows::CALLER,
    recent::Recent,
    table::{CounterTable, MethodCounters},
    thread::THREADS_MAX,
};
use crate::{
    ErrorType, ExitReason, LogLimit, MethodInfo, NodeId, OneLine, SystemError,
    statistics::{hanging_calls::HangingCalls, overloads::Overloads},
};

pub(crate) use self::flows::CallOrigin;
pub use self::{
    durations::DurationTotals,
    flows::{Calling, FlowTotals},
    hanging_calls::HangingMethod,
    latency::{CallSide, LATENCY_BOUNDS, LATENCY_BUCKETS, Measured},
    recent::{ExitEvent, FailureEvent, Shown},
    supervisors::{ChildReport, DescribeSupervisor, SupervisorReport, Supervisors},
    table::MethodTotals,
};

/// How long errors of methods are recorded after a tool has asked for them.
const WATCHED_TIME: Duration = Duration::from_mins(1);
/// How many faults of different methods or codes get a line in the log in each minute.
const FAULT_LINES_MAX: usize = 256;

/// Counts the calls of an actor system, and remembers its latest failures.
///
/// A system that returns one from [`ActorSystem::statistics`](crate::ActorSystem::statistics) can show it to users.
///
/// Each thread adds to counters of its own, so that no call waits for another core. A reader adds them up.
pub struct Statistics {
    tables: [OnceLock<Box<CounterTable>>; THREADS_MAX],
    /// For threads beyond [`THREADS_MAX`], and for those that are ending.
    shared: OnceLock<Box<CounterTable>>,
    reported: Reported,
    exits: Recent<ExitEvent>,
    failures: Recent<FailureEvent>,
    fault_lines: LogLimit,
    /// The ids of actors that have failed or could not start, each with the error for its callers.
    explained_ends: Recent<(String, SystemError)>,
    /// By type, how many actors have failed.
    failed_actors: Mutex<BTreeMap<&'static str, u64>>,
    /// The number of the recording of flows that is under way; zero if there is none.
    recording: AtomicU64,
    recordings: AtomicU64,
    supervisors: Supervisors,
    pub(crate) overloads: Overloads,
    /// Replies whose callers had given up.
    late_replies: AtomicU64,
    pub(crate) hanging: HangingCalls,
    pub(crate) skipped_hook_lines: LogLimit,
    begun: Instant,
    /// Milliseconds after `begun` until which errors of methods are recorded.
    watched_until: AtomicU64,
}

impl Statistics {
    /// Counts a call that begins or has ended.
    #[cfg_attr(not(debug_assertions), inline(always))]
    pub fn count(&self, method: &'static MethodInfo, side: CallSide) {
        match self.known_entry(method, side) {
            Some(entry) => {
                let is_own = true;
                entry.count(is_own);
            }
            None => self.count_first(method, side),
        }
    }

    #[cold]
    fn count_first(&self, method: &'static MethodInfo, side: CallSide) {
        let (entry, is_own) = self.find_entry(method, side);
        entry.count(is_own);
    }

    /// Returns the counters of a method, and whether only this thread writes to them.
    #[inline]
    fn entry(&self, method: &'static MethodInfo, side: CallSide) -> (&MethodCounters, bool) {
        match self.known_entry(method, side) {
            Some(entry) => (entry, true),
            None => self.find_entry(method, side),
        }
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn known_entry(&self, method: &MethodInfo, side: CallSide) -> Option<&MethodCounters> {
        self.own_table()?.known(method, side)
    }

    /// The slow path of `entry`: creates this thread's table and the method's counters if necessary.
    #[inline(never)]
    fn find_entry(&self, method: &'static MethodInfo, side: CallSide) -> (&MethodCounters, bool) {
        match self.own_table().or_else(|| self.make_own_table()) {
            Some(table) => (table.entry(method, side), true),
            None => (self.shared().entry(method, side), false),
        }
    }

    /// Returns the running methods that seem to hang, and that the runtime does not drop. No caller waits for them any more.
    #[must_use]
    pub fn hanging_methods(&self) -> Vec<HangingMethod> {
        self.hanging.describe()
    }

    /// Counts a reply that was dropped, because its caller had given up.
    pub fn late_reply(&self) {
        self.late_replies.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns how many replies were dropped, because their callers had given up.
    #[must_use]
    pub fn late_replies(&self) -> u64 {
        self.late_replies.load(Ordering::Relaxed)
    }

    /// Counts a call that has ended, and records how long it took.
    pub fn count_and_time(&self, method: &'static MethodInfo, side: CallSide, time: Duration) {
        let (entry, is_own) = self.entry(method, side);
        entry.count(is_own);
        entry.took(nanos(time), Measured::Always, is_own);
    }

    /// Records how long a call took. It has to be [counted](Self::count), too.
    #[inline]
    pub fn took(&self, method: &'static MethodInfo, side: CallSide, time: Duration, measured: Measured) {
        let (entry, is_own) = self.entry(method, side);
        entry.took(nanos(time), measured, is_own);
    }

    /// Records that a call has failed whose time was [measured](Measured::Always). It has to be counted as
    /// [failed](Self::failed_with), too.
    #[cold]
    pub fn failed_after(&self, method: &'static MethodInfo, side: CallSide, error: ErrorType, time: Duration) {
        self.table().errors.took(method, side, error, nanos(time));
    }

    /// Notes that a running method may take long, because it waits or is timed, or that such a method has ended.
    #[inline]
    pub(crate) fn set_running(&self, method: &'static MethodInfo, is_running: bool) {
        let (entry, is_own) = self.entry(method, CallSide::Callee);
        entry.set_running(is_running, is_own);
    }

    /// Counts a failed call. `error` is called only if the error is to be recorded.
    ///
    /// At most 100 errors are recorded in a second. Errors of methods that are no faults are part of their normal work, and
    /// are recorded only while a tool [watches](Self::watch).
    pub fn failed<I: Shown>(
        &self,
        method: &'static MethodInfo,
        side: CallSide,
        actor: &I,
        is_own_error: bool,
        error: &dyn Fn() -> String,
    ) {
        self.failed_with(method, side, actor, ErrorType::other(is_own_error), error);
    }

    /// Counts a failed call whose type of error is known: see [`failed`](Self::failed).
    ///
    /// If the error shows that the method has not run, a callee also counts the call itself.
    pub fn failed_with<I: Shown>(
        &self,
        method: &'static MethodInfo,
        side: CallSide,
        actor: &I,
        error_type: ErrorType,
        error: &dyn Fn() -> String,
    ) {
        let (entry, is_own) = self.entry(method, side);
        // In this order, a reader never sees more failures than calls.
        self.table().errors.count(method, side, error_type);
        entry.fail(is_own);
        if !error_type.is_own() || error_type.code().is_fault() || self.is_watched() {
            let one_way = false;
            self.note_failure(actor, method.name(), one_way, error);
        }
    }

    /// Counts an error that a method has returned. The callee logs a fault. `text` returns the error's text and causes.
    #[doc(hidden)]
    pub fn threw<I: Shown>(
        &self,
        method: &'static MethodInfo,
        side: CallSide,
        actor: &I,
        class: ErrorType,
        text: &dyn Fn() -> String,
    ) {
        self.count_error(method, side, actor, class, text);
        if side == CallSide::Callee {
            self.log_fault(method, actor, class, text);
        }
    }

    /// Counts an error that a method has returned, and does not log it.
    #[doc(hidden)]
    pub fn count_error<I: Shown>(
        &self,
        method: &'static MethodInfo,
        side: CallSide,
        actor: &I,
        class: ErrorType,
        text: &dyn Fn() -> String,
    ) {
        // The page of the console tells faults from other errors by these words.
        let describe = || match class.code() {
            code if code.is_fault() => format!("{code}: {}", OneLine(text())),
            code => format!("an error of type {} ({code})", class.name()),
        };
        self.failed_with(method, side, actor, class, &describe);
    }

    /// Writes a warning if a method's error is a fault, once a minute for each method and code.
    pub(crate) fn log_fault(
        &self,
        method: &MethodInfo,
        actor: &dyn fmt::Display,
        class: ErrorType,
        text: &dyn Fn() -> String,
    ) {
        let code = class.code();
        if code.is_fault()
            && let Some(line) = self.fault_lines.admit_among(FAULT_LINES_MAX, (method.name(), code))
        {
            tracing::warn!(
                target: "distributed_actor",
                method = method.name(),
                %actor,
                %code,
                error = %OneLine(text()),
                skipped = line.skipped,
                "a method has failed"
            );
        }
    }

    /// Records for how long a call has waited before it was refused. It has to be counted as [failed](Self::failed_with), too.
    #[doc(hidden)]
    pub fn refused_after(&self, method: &'static MethodInfo, error: ErrorType, time: Duration) {
        self.table().errors.waited(method, error, nanos(time));
    }

    /// Records a failed call or message without counting it.
    pub fn note_failure<I: Shown>(&self, actor: &I, method: &str, one_way: bool, error: &dyn Fn() -> String) {
        self.failures.push(|at| FailureEvent {
            at,
            actor: Box::new(actor.clone()),
            method: method.into(),
            error: error(),
            one_way,
        });
    }

    /// Records the end of an actor.
    pub(crate) fn ended<I: Shown>(&self, actor: &I, actor_type: &'static str, reason: &ExitReason) {
        if !reason.is_normal() {
            *lock(&self.failed_actors).entry(actor_type).or_default() += 1;
        }
        self.exits.push(|at| ExitEvent { at, actor: Box::new(actor.clone()), actor_type, reason: reason.clone() });
    }

    /// Counts a call or a message from the running method to another one, if a tool wants to know. `node` is `None` for
    /// actors of this system.
    #[inline]
    pub fn flow(&self, to: &'static MethodInfo, node: Option<NodeId>) {
        let recording = self.recording.load(Ordering::Relaxed);
        if !IN_PAGE && recording != 0 {
            self.record_flow(recording, to, node);
        }
    }

    /// Returns `true` if a tool records the calls between actors.
    #[must_use]
    #[inline]
    pub fn records_flows(&self) -> bool {
        !IN_PAGE && self.recording.load(Ordering::Relaxed) != 0
    }

    /// Notes that calls come from another node until the result is dropped. That node counts them itself.
    #[inline]
    pub fn calls_of_peer(&self) -> Option<Calling> {
        if self.records_flows() { Some(Calling::from(CallOrigin::Peer)) } else { None }
    }

    /// Counts a call between two methods. Ends the recording once no tool watches any more.
    #[inline(never)]
    fn record_flow(&self, recording: u64, to: &'static MethodInfo, node: Option<NodeId>) {
        let from = match CALLER.get() {
            CallOrigin::Method(method) => method.name(),
            CallOrigin::Outside => "",
            CallOrigin::Peer => return,
        };
        let own = self.own_table().or_else(|| self.make_own_table());
        // A reader may look at this thread's flows. The call does not wait for it.
        let flows = own.and_then(|table| try_lock(&table.flows));
        let flow = FlowTotals { from, to, node, calls: 1 };
        let mut flows = flows.unwrap_or_else(|| lock(&self.shared().flows));
        let is_due = flows.count(recording, flow);
        drop(flows);
        if is_due && !self.is_watched() {
            self.recording.store(0, Ordering::Relaxed);
        }
    }

    /// Records errors of methods and which actors call which others, for the next minute.
    pub fn watch(&self) {
        if self.recording.load(Ordering::Relaxed) == 0 {
            let next = self.recordings.fetch_add(1, Ordering::Relaxed) + 1;
            self.recording.store(next, Ordering::Relaxed);
        }
        let until = now().saturating_duration_since(self.begun) + WATCHED_TIME;
        self.watched_until.store(u64::try_from(until.as_millis()).unwrap_or(u64::MAX), Ordering::Relaxed);
    }

    fn is_watched(&self) -> bool {
        let until = self.watched_until.load(Ordering::Relaxed);
        until > 0 && now().saturating_duration_since(self.begun) < Duration::from_millis(until)
    }

    /// Adds up the calls of each method, including those that were refused. A call that is known to be running is left out.
    #[must_use]
    pub fn methods(&self) -> Vec<MethodTotals> {
        let (sums, errors) = self.sums();
        let mut totals: BTreeMap<_, _> = sums.into_iter().map(|(key, sum)| (key, sum.complete())).collect();
        for ((method, side, ..), sum) in errors {
            // A callee counts a call when its method begins, which that of a refused call never does.
            if side == CallSide::Callee
                && let Some(totals) = totals.get_mut(&(method, side))
            {
                let refused = sum.calls - sum.runs;
                totals.calls += refused;
                totals.latencies[0] += refused;
            }
        }
        totals.into_values().collect()
    }

    /// Adds up the calls that have ended, apart for each method and type of error.
    #[must_use]
    pub fn durations(&self) -> Vec<DurationTotals> {
        let (sums, errors) = self.sums();
        self.reported.update(sums.into_values().map(table::Sum::complete).collect(), &errors)
    }

    /// Adds up the counters and the errors of all threads.
    fn sums(&self) -> (BTreeMap<(&'static str, CallSide), table::Sum>, errors::ErrorSums) {
        let mut sums = BTreeMap::new();
        let mut errors = BTreeMap::new();
        // In this order, a call that fails meanwhile is not taken for a success.
        for table in self.all_tables() {
            table.add_to(&mut sums);
        }
        for table in self.all_tables() {
            table.errors.add_to(&mut errors);
        }
        (sums, errors)
    }

    /// Returns which methods have called which others since a tool began to [watch](Self::watch).
    #[must_use]
    pub fn flows(&self) -> Vec<FlowTotals> {
        let recording = self.recording.load(Ordering::Relaxed);
        let mut sums = BTreeMap::new();
        if recording != 0 {
            for table in self.all_tables() {
                lock(&table.flows).add_to(recording, &mut sums);
            }
        }
        sums.into_values().collect()
    }

    fn all_tables(&self) -> impl Iterator<Item = &CounterTable> {
        self.tables.iter().chain([&self.shared]).filter_map(OnceLock::get).map(|table| &**table)
    }

    /// Returns how many actors of each type have failed so far.
    #[must_use]
    pub fn failed_actors(&self) -> BTreeMap<&'static str, u64> {
        lock(&self.failed_actors).clone()
    }

    /// Calls `look` for the latest ends of actors, newest first. Actors whose last reference was dropped are not among
    /// them.
    pub fn exits(&self, look: impl FnMut(&ExitEvent)) {
        self.exits.for_each(look);
    }

    pub(crate) fn explain_end(&self, actor: String, error: SystemError) {
        self.explained_ends.push(|_| (actor, error));
    }

    /// Returns the error for a call of this actor, if it is one of the latest that have failed or could not start.
    /// Callers on other nodes need this, because their references do not keep the actor's cell.
    #[doc(hidden)]
    pub fn explained_end(&self, actor: &str) -> Option<SystemError> {
        let mut found = None;
        self.explained_ends.for_each(|(id, error)| {
            if id == actor {
                found = Some(error.clone());
            }
        });
        found
    }

    /// Calls `look` for the latest failures, newest first.
    pub fn failures(&self, look: impl FnMut(&FailureEvent)) {
        self.failures.for_each(look);
    }

    /// Returns the supervisors that describe themselves.
    #[must_use]
    pub fn supervisors(&self) -> &Supervisors {
        &self.supervisors
    }

    /// Returns the table of this thread, or else the shared one.
    fn table(&self) -> &CounterTable {
        self.make_own_table().unwrap_or_else(|| self.shared())
    }

    /// Returns the shared table. It is large, and most nodes never need it.
    fn shared(&self) -> &CounterTable {
        self.shared.get_or_init(Box::default)
    }

    #[inline]
    fn own_table(&self) -> Option<&CounterTable> {
        self.tables.get(thread::number())?.get().map(|table| &**table)
    }

    /// Returns the table of this thread, and creates it if necessary. `None` if the thread has to share one.
    fn make_own_table(&self) -> Option<&CounterTable> {
        Some(self.tables.get(thread::take_number())?.get_or_init(Box::default))
    }

    /// Notes which method runs, if a tool records the calls between actors. Keep the result until the method ends.
    #[inline(always)]
    pub(crate) fn note_running(&self, method: &'static MethodInfo) -> Option<Calling> {
        if self.records_flows() { Some(Calling::from(CallOrigin::Method(method))) } else { None }
    }

    /// Records how long a whole method took on this system. If the method was not merely sampled, and has just failed
    /// on this thread, also records that time for its type of error.
    #[inline]
    pub(crate) fn method_took(&self, method: &'static MethodInfo, elapsed: Duration, measured: Measured) {
        self.took(method, CallSide::Callee, elapsed, measured);
        if measured == Measured::Always
            && let Some(error) = ErrorType::take_latest()
        {
            self.failed_after(method, CallSide::Callee, error, elapsed);
        }
    }
}

/// Returns the time in nanoseconds, without multiplying 128 bits.
#[inline]
fn nanos(time: Duration) -> u64 {
    time.as_secs().saturating_mul(1_000_000_000).saturating_add(time.subsec_nanos().into())
}

impl Default for Statistics {
    fn default() -> Self {
        Self {
            tables: [const { OnceLock::new() }; THREADS_MAX],
            shared: OnceLock::new(),
            reported: Reported::default(),
            exits: Recent::default(),
            failures: Recent::default(),
            fault_lines: LogLimit::new(),
            explained_ends: Recent::default(),
            failed_actors: Mutex::default(),
            recording: AtomicU64::new(0),
            recordings: AtomicU64::new(0),
            supervisors: Supervisors::default(),
            overloads: Overloads::default(),
            late_replies: AtomicU64::new(0),
            hanging: HangingCalls::default(),
            skipped_hook_lines: LogLimit::default(),
            begun: now(),
            watched_until: AtomicU64::new(0),
        }
    }
}

impl fmt::Debug for Statistics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Statistics").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;
