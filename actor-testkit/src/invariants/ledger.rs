//! Records calls, both from their callers and from their actors.

use std::{
    collections::HashMap,
    ops::AddAssign,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use actor_core::{CallError, Outcome, SystemFailure};
use tokio::time::Instant;

use super::Violation;

/// Time after its deadline by which a call must have ended.
const LATE_MAX: Duration = Duration::from_millis(250);

/// Records which calls were made, which were executed, and what their callers were told. Clones share the same records.
#[derive(Debug, Clone, Default)]
pub struct Ledger {
    state: Arc<Mutex<LedgerState>>,
}

#[derive(Debug, Default)]
struct LedgerState {
    calls: Vec<CallRecord>,
    /// The numbers of executed calls, in the order of their execution.
    executed: Vec<u64>,
    /// All names of pairs, so that each is stored only once.
    pairs: HashMap<Arc<str>, ()>,
}

#[derive(Debug)]
struct CallRecord {
    pair: Arc<str>,
    deadline: Instant,
    end: CallEnd,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum CallEnd {
    Open,
    /// The caller did not wait for the result, so any outcome is valid.
    Dropped,
    Told(Told, Instant),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Told {
    Acknowledged,
    Failed(Outcome),
}

/// A call in the ledger, until its caller knows the result. Dropping this records that the caller did not wait.
#[derive(Debug)]
pub struct Entry {
    ledger: Ledger,
    call: u64,
}

/// The number of calls with each outcome.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct Tally {
    /// All calls.
    pub calls: usize,
    /// Calls that were executed.
    pub executed: usize,
    /// Calls whose caller received the result, or the method's own error.
    pub acknowledged: usize,
    /// Calls that failed with [`Outcome::NotExecuted`].
    pub not_executed: usize,
    /// Calls that failed with [`Outcome::Unknown`].
    pub unknown: usize,
    /// Calls that failed with [`Outcome::Executed`].
    pub failed_after: usize,
    /// Calls whose callers did not wait.
    pub dropped: usize,
}

impl AddAssign for Tally {
    fn add_assign(&mut self, more: Self) {
        self.calls += more.calls;
        self.executed += more.executed;
        self.acknowledged += more.acknowledged;
        self.not_executed += more.not_executed;
        self.unknown += more.unknown;
        self.failed_after += more.failed_after;
        self.dropped += more.dropped;
    }
}

impl Ledger {
    /// Creates an empty ledger.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Makes a call and records its result.
    ///
    /// `call` receives the number that the actor has to pass to [`executed`](Self::executed). It must poll the call
    /// immediately, because calls of the same `pair` have to be executed in the order in which they begin here.
    ///
    /// # Errors
    /// Returns the error of the call.
    ///
    /// # Cancel safety
    /// A call that is dropped is recorded as dropped.
    pub async fn call<T, E, F: SystemFailure>(
        &self,
        pair: &str,
        time: Duration,
        call: impl AsyncFnOnce(u64) -> Result<T, CallError<E, F>>,
    ) -> Result<T, CallError<E, F>> {
        let entry = self.begin(pair, time);
        let result = call(entry.call()).await;
        entry.end(&result);
        result
    }

    /// Records the start of a call with this much time. `pair` names its caller and its actor.
    #[must_use]
    pub fn begin(&self, pair: &str, time: Duration) -> Entry {
        let mut state = self.lock();
        let pair = match state.pairs.get_key_value(pair) {
            Some((known, ())) => known.clone(),
            None => {
                let pair: Arc<str> = pair.into();
                state.pairs.insert(pair.clone(), ());
                pair
            }
        };
        state.calls.push(CallRecord { pair, deadline: Instant::now() + time, end: CallEnd::Open });
        Entry { ledger: self.clone(), call: state.calls.len() as u64 }
    }

    /// Records that the call with this number is being executed. Actors call this.
    pub fn executed(&self, call: u64) {
        self.lock().executed.push(call);
    }

    /// Checks the records against the invariants. Use this when no call is in flight.
    ///
    /// # Errors
    /// Returns all violations.
    pub fn check(&self) -> Result<Tally, Vec<Violation>> {
        self.check_with_timers_late_by(Duration::ZERO)
    }

    /// Checks the records, but lets calls end later by `late`: the delay of timers on a busy machine.
    pub(crate) fn check_with_timers_late_by(&self, late: Duration) -> Result<Tally, Vec<Violation>> {
        let state = self.lock();
        let mut violations = Vec::new();
        let mut executed = vec![0_usize; state.calls.len()];
        // The highest number that each pair has executed so far. A lower one after it was overtaken.
        let mut last_of: HashMap<&str, u64> = HashMap::new();
        for &call in &state.executed {
            let Some(index) = index(call).filter(|index| *index < executed.len()) else {
                violations.push(Violation::Unknown { call });
                continue;
            };
            executed[index] += 1;
            let last = last_of.entry(&state.calls[index].pair).or_default();
            if *last > call && executed[index] == 1 {
                violations.push(Violation::OutOfOrder { call: *last, before: call });
            }
            *last = call.max(*last);
        }
        let mut tally = Tally { calls: state.calls.len(), ..Tally::default() };
        for (record, (&times, call)) in state.calls.iter().zip(executed.iter().zip(1..)) {
            if times > 0 {
                tally.executed += 1;
            }
            if times > 1 {
                violations.push(Violation::ExecutedTwice { call });
            }
            violations.extend(record.violation(call, times > 0, LATE_MAX + late));
            record.end.count(&mut tally);
        }
        if violations.is_empty() { Ok(tally) } else { Err(violations) }
    }

    /// Deletes all records, so that they do not count when the heap is checked.
    pub(super) fn clear(&self) {
        *self.lock() = LedgerState::default();
    }

    fn lock(&self) -> MutexGuard<'_, LedgerState> {
        actor_wire::lock(&self.state)
    }
}

impl Entry {
    /// Returns the number of the call. The first one is 1.
    #[must_use]
    pub fn call(&self) -> u64 {
        self.call
    }

    /// Records the result that the caller received.
    pub fn end<T, E, F: SystemFailure>(self, result: &Result<T, CallError<E, F>>) {
        let told = match result {
            Ok(_) | Err(CallError::Actor(_)) => Told::Acknowledged,
            Err(CallError::System(error)) => Told::Failed(error.outcome()),
        };
        self.set(CallEnd::Told(told, Instant::now()));
    }

    /// Records how the call has ended. Only the first end counts, so the drop after `end` changes nothing.
    fn set(&self, end: CallEnd) {
        let mut state = self.ledger.lock();
        if let Some(record) = index(self.call).and_then(|index| state.calls.get_mut(index))
            && record.end == CallEnd::Open
        {
            record.end = end;
        }
    }
}

impl Drop for Entry {
    fn drop(&mut self) {
        self.set(CallEnd::Dropped);
    }
}

impl CallRecord {
    /// Compares what the caller was told, and when, with whether the call was executed.
    fn violation(&self, call: u64, executed: bool, late_max: Duration) -> Option<Violation> {
        let CallEnd::Told(told, at) = self.end else {
            return if self.end == CallEnd::Open { Some(Violation::Unended { call }) } else { None };
        };
        let by = at.saturating_duration_since(self.deadline);
        match (told, executed) {
            (Told::Acknowledged | Told::Failed(Outcome::Executed), false) => Some(Violation::NotExecuted { call }),
            (Told::Failed(Outcome::NotExecuted), true) => Some(Violation::Executed { call }),
            _ if by > late_max => Some(Violation::Late { call, by }),
            _ => None,
        }
    }
}

impl CallEnd {
    fn count(self, tally: &mut Tally) {
        let of = match self {
            Self::Open => return,
            Self::Dropped => &mut tally.dropped,
            Self::Told(Told::Acknowledged, _) => &mut tally.acknowledged,
            Self::Told(Told::Failed(Outcome::NotExecuted), _) => &mut tally.not_executed,
            Self::Told(Told::Failed(Outcome::Executed), _) => &mut tally.failed_after,
            Self::Told(Told::Failed(Outcome::Unknown), _) => &mut tally.unknown,
        };
        *of += 1;
    }
}

/// Returns the index of a call in the list of calls. Their numbers begin at 1.
fn index(call: u64) -> Option<usize> {
    usize::try_from(call).ok()?.checked_sub(1)
}
