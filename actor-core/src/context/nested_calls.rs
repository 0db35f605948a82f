//! What a running method knows of the calls that it has made.

use std::sync::{
    Mutex,
    atomic::{AtomicU32, Ordering::Relaxed},
};

use actor_wire::{Unexecuted, lock};

use super::{
    follow_up::Repliers,
    frame::{in_method, with_open_scope},
};
use crate::{CallScope, MethodInfo, SystemError};

/// How many calls that have not run a method remembers, for the texts of their errors.
const UNEXECUTED_MAX: usize = 8;

/// What a running method knows of the calls that it has made. Only one thread polls it at a time.
#[derive(Default)]
pub(crate) struct NestedCalls {
    pub(super) repliers: Repliers,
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

/// Returns `true` if the method's request would be left half done without further calls.
pub(crate) fn has_work_to_finish(method: &CallScope) -> bool {
    let header = &method.0.header;
    let has_effect = header.is_follow_up || header.finishes_work || method.nested_calls().effective.load(Relaxed) > 0;
    has_effect && !method.is_cancellable()
}

/// Remembers that a call of `method` has not run, so that the text of `error` can name it while its caller runs.
#[cold]
pub(crate) fn note_unexecuted(method: &'static MethodInfo, error: SystemError) {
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
