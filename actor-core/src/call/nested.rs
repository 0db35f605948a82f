//! The time that a method gives to its own calls, so that it can finish or undo its work.
//!
//! A nested call inherits the method's deadline, which only limits when it may begin. The rest of its own timeout is its
//! *overtime*, in which the method waits for a call that has begun. After its deadline, a method can make further calls
//! only if it has something to finish.

use std::{
    sync::{
        Mutex,
        atomic::{AtomicU32, Ordering::Relaxed},
    },
    time::Duration,
};

use actor_wire::{Instant, Unexecuted, later, lock, now};

use crate::{
    CallScope, Header, MethodInfo, Outcome, Settings, SystemError,
    context::{
        follow_up::Repliers,
        frame::{in_method, with_open_scope},
    },
};

/// How many calls that have not run a method remembers, for the texts of their errors.
const UNEXECUTED_MAX: usize = 8;

/// What a running method knows of the calls that it has made. Only one thread polls it at a time.
#[derive(Default)]
pub(crate) struct NestedCalls {
    pub(crate) repliers: Repliers,
    /// The number of calls so far, apart from those of short `fn`s.
    made: AtomicU32,
    /// The number of calls that have run, or may have.
    effective: AtomicU32,
    /// The latest errors of calls that have not run, and their methods.
    unexecuted: Mutex<Vec<(SystemError, &'static str)>>,
}

/// The copies of a scope use the record of their original.
impl Clone for NestedCalls {
    fn clone(&self) -> Self {
        Self::default()
    }
}

impl NestedCalls {
    /// Counts a call, and returns the number of those before it.
    #[inline]
    pub(crate) fn count_made(&self) -> u32 {
        let before = self.made.load(Relaxed);
        self.made.store(before.saturating_add(1), Relaxed);
        before
    }

    pub(crate) fn has_made_any(&self) -> bool {
        self.made.load(Relaxed) > 0
    }

    /// Notes a call that has run, or is in flight.
    #[inline]
    pub(crate) fn add_effect(&self) {
        self.effective.store(self.effective.load(Relaxed).saturating_add(1), Relaxed);
    }

    /// Notes that a call in flight has not run after all.
    pub(crate) fn remove_effect(&self) {
        self.effective.store(self.effective.load(Relaxed).saturating_sub(1), Relaxed);
    }

    /// Returns the method whose call has failed with this error, if only one has.
    fn method_of(&self, error: &SystemError) -> Option<&'static str> {
        let unexecuted = lock(&self.unexecuted);
        let mut methods = unexecuted.iter().filter(|(known, _)| known == error).map(|(_, method)| *method);
        let first = methods.next()?;
        if methods.all(|method| method == first) { Some(first) } else { None }
    }
}

/// Makes the header of a call of `caller`, whose own timeout is `own`. Fails if no time is left, or if the chain of calls is too long.
#[inline(never)]
pub(crate) fn open(
    caller: CallScope,
    own: Duration,
    ends_at_deadline: &dyn Fn() -> bool,
    settings: &Settings,
) -> Result<Header, SystemError> {
    let now = now();
    let timeout = time_to_begin(&caller, own, now, settings);
    if timeout.is_zero() {
        return Err(SystemError::Deadline { after: timeout, outcome: Outcome::NotExecuted });
    }
    let limit = settings.chain_length_max;
    if caller.depth() >= limit {
        return Err(SystemError::ChainTooLong { limit });
    }
    let has_overtime = timeout < own && !caller.is_cancellable() && !ends_at_deadline();
    let mut header = Header { timeout, deadline: Some(now + timeout), parent: Some(caller), ..Header::default() };
    if has_overtime {
        header.set_overtime(own - timeout);
    }
    Ok(header)
}

/// Returns the time within which a call of `caller` has to begin. Zero refuses the call.
fn time_to_begin(caller: &CallScope, own: Duration, now: Instant, settings: &Settings) -> Duration {
    match caller.deadline() {
        None => own,
        Some(deadline) if now < deadline => own.min(deadline - now),
        Some(deadline) if has_work_to_finish(caller) && now < later(deadline, settings.time_to_finish()) => own,
        Some(_) => Duration::ZERO,
    }
}

/// Returns `true` if the method's request would be left half done without further calls.
fn has_work_to_finish(method: &CallScope) -> bool {
    let has_effect = method.0.header.is_follow_up || method.nested_calls().effective.load(Relaxed) > 0;
    has_effect && !method.is_cancellable()
}

/// Remembers that a call of `method` has not run, so that the text of `error` can name it while its caller runs.
#[cold]
pub(super) fn note_unexecuted(method: &'static MethodInfo, error: SystemError) {
    Unexecuted::find_with(find_unexecuted);
    let Some(caller) = CallScope::current() else { return };
    let mut unexecuted = lock(&caller.nested_calls().unexecuted);
    if unexecuted.len() == UNEXECUTED_MAX {
        unexecuted.remove(0);
    }
    unexecuted.push((error, method.name()));
}

fn find_unexecuted(error: &SystemError) -> Unexecuted {
    let mut method = None;
    with_open_scope(|scope| method = scope.nested_calls().method_of(error));
    match method {
        Some(method) => Unexecuted::Method(method),
        None if in_method() => Unexecuted::NestedCall,
        None => Unexecuted::OwnCall,
    }
}
