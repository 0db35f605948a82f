//! What a running method passes on to the calls that it makes.
//!
//! It is stored in a thread-local while the method is polled. A task that the method starts with `tokio::spawn` does not
//! inherit it.

use std::{cell::Cell, mem::ManuallyDrop, sync::Arc, time::Instant};

use super::{metadata::Metadata, scope::Named};
use crate::{
    CallScope, MethodInfo, TraceParent, catch_panic,
    scheduler::budget::{with_budget, without_budget},
};

// The parts of the running method's `Surroundings`. Each is a value of its own, because moving them together would stall
// the processor. They are empty when the thread ends, so they need no destructors, without which access is faster.
thread_local! {
    static ACTOR: Cell<ManuallyDrop<Option<Arc<dyn OpensScope>>>> = const { Cell::new(ManuallyDrop::new(None)) };
    static METHOD: Cell<Option<&'static MethodInfo>> = const { Cell::new(None) };
    static DEADLINE: Cell<Option<Instant>> = const { Cell::new(None) };
    static SCOPE: Cell<ManuallyDrop<Option<CallScope>>> = const { Cell::new(ManuallyDrop::new(None)) };
}

thread_local! {
    static MODE: Cell<Mode> = const { Cell::new(Mode(0)) };
    /// Set when a method yields because it has used up its budget.
    static HAS_YIELDED: Cell<bool> = const { Cell::new(false) };
}

/// The most frequently needed facts, which can be read without access to the surroundings.
///
/// The lowest bits are the flags from [`IN_METHOD`] to [`IN_UNLOADING`]. Above them is the
/// number of calls that the method or the main work has made without waiting, since it was last polled. All this is one
/// number because it is read just after it was written: the processor would stall if only a part of it had been written.
#[derive(Clone, Copy)]
struct Mode(u32);

/// Set while this thread runs a method of an actor.
const IN_METHOD: u32 = 1;
/// Set if the running method has surroundings.
const HAS_SCOPE: u32 = 2;
/// Set if the running method was called with metadata.
const HAS_METADATA: u32 = 4;
/// Set while this thread runs the main work of an actor.
const IN_MAIN: u32 = 8;
/// Set if the running method was called with a trace.
const HAS_TRACE: u32 = 16;
/// Set if the change of the running method has to be saved.
const IN_STORED_METHOD: u32 = 32;
/// Set while this thread drops the state of a stored actor.
const IN_UNLOADING: u32 = 64;
const STEP: u32 = 128;

impl Mode {
    fn has(self, flag: u32) -> bool {
        self.0 & flag != 0
    }
}

/// The number of calls that a method may make without waiting before other tasks of its thread run.
const STEPS_MAX: u32 = 128;

/// The scope of a running method, or what is needed to create it.
#[derive(Default)]
pub(crate) struct Surroundings {
    /// The method's scope. While `actor` is set, this is the scope of its caller.
    scope: Option<CallScope>,
    /// Set until the scope is created, which is when the method calls another actor. Most methods do not.
    actor: Option<Arc<dyn OpensScope>>,
    method: Option<&'static MethodInfo>,
    deadline: Option<Instant>,
}

/// An actor that runs a method.
pub(crate) trait OpensScope: Named {
    /// Lets other calls descend from a running method. Returns the number of its call.
    fn open_call(&self, method: &'static MethodInfo) -> u64;
}

impl Surroundings {
    /// Returns the surroundings of a call with neither a trace nor metadata, whose scope is created when it is needed.
    #[inline]
    pub(crate) fn unopened(
        actor: Arc<dyn OpensScope>,
        method: &'static MethodInfo,
        deadline: Option<Instant>,
        parent: Option<CallScope>,
    ) -> Self {
        Self { scope: parent, actor: Some(actor), method: Some(method), deadline }
    }

    /// Returns the scope, if it has been created.
    #[inline]
    pub(crate) fn scope(&self) -> Option<&CallScope> {
        self.scope.as_ref().filter(|_| self.actor.is_none())
    }

    /// Returns the scope of the caller.
    pub(crate) fn parent(&self) -> Option<&CallScope> {
        if self.actor.is_some() { self.scope.as_ref() } else { self.scope.as_ref()?.parent() }
    }

    /// Returns the scope, and creates it if necessary.
    pub(crate) fn open(&mut self) -> Option<CallScope> {
        if let Some((actor, method)) = self.actor.take().zip(self.method) {
            let (call, parent) = (actor.open_call(method), self.scope.take());
            self.scope = Some(CallScope::enter_method(call, actor, method.name(), self.deadline, None, parent));
        }
        self.scope.clone()
    }

    /// Exchanges these surroundings with those of the current thread.
    #[inline(always)]
    fn swap(&mut self) {
        self.scope = ManuallyDrop::into_inner(SCOPE.replace(ManuallyDrop::new(self.scope.take())));
        self.actor = ManuallyDrop::into_inner(ACTOR.replace(ManuallyDrop::new(self.actor.take())));
        self.method = METHOD.replace(self.method);
        // A deadline is too large to be moved for nothing.
        if self.deadline.is_some() || DEADLINE.get().is_some() {
            self.deadline = DEADLINE.replace(self.deadline);
        }
    }
}

impl From<Option<CallScope>> for Surroundings {
    fn from(scope: Option<CallScope>) -> Self {
        Self { scope, actor: None, method: None, deadline: None }
    }
}

impl CallScope {
    /// Returns the scope of the method that this thread is polling.
    #[must_use]
    pub fn current() -> Option<Self> {
        if !MODE.get().has(HAS_SCOPE) {
            return None;
        }
        // A method that makes many calls has its scope already.
        let actor = ManuallyDrop::into_inner(ACTOR.take());
        if actor.is_some() {
            let _ = ACTOR.replace(ManuallyDrop::new(actor));
            return with_current(Surroundings::open);
        }
        let scope = SCOPE.take();
        let current = Option::clone(&scope);
        let _ = SCOPE.replace(scope);
        current
    }
}

fn with_current<R>(run: impl FnOnce(&mut Surroundings) -> R) -> R {
    let mut current = Surroundings::default();
    current.swap();
    let result = run(&mut current);
    current.swap();
    result
}

/// Returns `true` if this thread runs a method, hook or constructor of an actor. Messages sent there must not wait for
/// room: the receiver may be waiting for the sender.
#[doc(hidden)]
#[inline]
#[must_use]
pub fn in_method() -> bool {
    MODE.get().has(IN_METHOD)
}

/// Returns the trace of the running method.
pub(crate) fn current_trace() -> Option<TraceParent> {
    if MODE.get().has(HAS_TRACE) { with_current(|current| current.scope()?.trace()) } else { None }
}

/// Returns `true` if the running method has a trace or metadata, which its messages inherit.
#[inline]
pub(crate) fn has_trace_or_metadata() -> bool {
    MODE.get().has(HAS_TRACE | HAS_METADATA)
}

/// Returns `true` if the running method was called with metadata, which the calls that it makes inherit.
#[inline]
pub(crate) fn has_metadata() -> bool {
    MODE.get().has(HAS_METADATA)
}

/// Returns the metadata of the running method.
pub(crate) fn current_metadata() -> Option<Arc<Metadata>> {
    if has_metadata() { with_current(|current| current.scope()?.0.metadata.clone()) } else { None }
}

/// Returns `true` if this thread runs a method, or the main work of an actor. The tokio task around it also runs others, so
/// each of them has a budget of its own.
#[inline]
pub(crate) fn has_own_budget() -> bool {
    MODE.get().has(IN_METHOD | IN_MAIN)
}

/// Counts one more call that was made without waiting. Returns `true` if the running method may continue at once.
#[inline]
pub(crate) fn may_go_on() -> bool {
    let mode = MODE.get();
    let may = mode.0 < STEPS_MAX * STEP;
    if may {
        MODE.replace(Mode(mode.0 + STEP));
    } else {
        MODE.replace(Mode(mode.0 % STEP));
        HAS_YIELDED.set(true);
    }
    may
}

/// Runs `poll`. Also returns `true` if a method has used up its budget in it, and so can go on without being woken.
pub(crate) fn notice_yield<R>(poll: impl FnOnce() -> R) -> (R, bool) {
    HAS_YIELDED.set(false);
    let polled = poll();
    (polled, HAS_YIELDED.get())
}

/// Runs `run` as a part of a method.
#[cfg_attr(not(debug_assertions), inline(always))]
pub(crate) fn as_method<R>(run: impl FnOnce() -> R) -> R {
    let mode = MODE.get();
    let _restore = RestoreMode(mode);
    MODE.replace(Mode(mode.0 & !(IN_STORED_METHOD | IN_UNLOADING) | IN_METHOD));
    run()
}

/// Runs `run` as a part of a method whose change has to be saved. Other actors that it calls do not inherit this.
pub(crate) fn as_stored_method<R>(run: impl FnOnce() -> R) -> R {
    with_flag(IN_STORED_METHOD, run)
}

#[inline]
pub(crate) fn in_stored_method() -> bool {
    MODE.get().has(IN_STORED_METHOD)
}

/// Runs `run`, which drops the state of a stored actor.
pub(crate) fn as_unloading(run: impl FnOnce()) {
    with_flag(IN_UNLOADING, run);
}

pub(crate) fn in_unloading() -> bool {
    MODE.get().has(IN_UNLOADING)
}

fn with_flag<R>(flag: u32, run: impl FnOnce() -> R) -> R {
    let _restore = RestoreMode(MODE.replace(Mode(MODE.get().0 & !(IN_STORED_METHOD | IN_UNLOADING) | flag)));
    run()
}

/// Runs `run` as the main work of an actor, even if this thread runs a method.
#[inline]
pub(crate) fn as_main<R>(run: impl FnOnce() -> R) -> R {
    let _restore = RestoreMode(MODE.replace(Mode(IN_MAIN)));
    run()
}

struct RestoreMode(Mode);

impl Drop for RestoreMode {
    #[inline]
    fn drop(&mut self) {
        MODE.replace(self.0);
    }
}

/// Runs `run` as a part of a method with these surroundings. They are moved there and back, so no reference count
/// changes.
#[inline(always)]
pub(crate) fn within<R>(surroundings: &mut Surroundings, run: impl FnOnce() -> R) -> R {
    struct SwapBack<'a>(&'a mut Surroundings);
    impl Drop for SwapBack<'_> {
        #[inline(always)]
        fn drop(&mut self) {
            self.0.swap();
        }
    }
    let facts = match &surroundings.scope {
        _ if surroundings.actor.is_some() => HAS_SCOPE,
        None => 0,
        Some(scope) => {
            let has_metadata = if scope.0.metadata.is_some() { HAS_METADATA } else { 0 };
            let has_trace = if scope.trace().is_some() { HAS_TRACE } else { 0 };
            HAS_SCOPE | has_metadata | has_trace
        }
    };
    let _restore = RestoreMode(MODE.replace(Mode(IN_METHOD | facts)));
    surroundings.swap();
    let _swap_back = SwapBack(surroundings);
    run()
}

/// Runs user code [`within`] these surroundings, and catches its panic. Not generic, so that it is compiled once.
///
/// Code that `may_yield` gets a budget of its own for tokio's locks and channels, and other code needs none.
pub(crate) fn catch_within(
    surroundings: &mut Surroundings,
    may_yield: bool,
    run: &mut dyn FnMut(),
) -> Result<(), Option<Box<str>>> {
    within(surroundings, || catch_panic(|| if may_yield { with_budget(run) } else { without_budget(run) }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ChainLink;

    #[test]
    fn the_outer_scope_is_back_after_a_panic() {
        let link = ChainLink { call: 1, actor: "a".into(), method: "m".into() };
        let mut inner = Surroundings::from(CallScope::from_links(vec![link], None));
        let result =
            std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| within(&mut inner, || panic!("expected"))));
        assert!(result.is_err());
        assert!(CallScope::current().is_none());
        assert!(inner.scope().is_some());
    }
}
