//! The frame of a running method: what it passes on to the calls that it makes.
//!
//! A thread-local points to the frame while the method is polled. A task that the method starts with `tokio::spawn` does
//! not inherit it.
//!
//! The frame holds the header of the method's own call. Nested calls take their deadline, their trace and their chain
//! of calls from there.

use std::{
    cell::{Cell, OnceCell},
    mem::DropGuard,
    sync::Arc,
};

use super::{header::Header, metadata::Metadata, scope::Named, waits::Waits};
use crate::{CallScope, MethodInfo, OwnError, TraceParent, catch_panic, context::method_ending::MethodEnding};

// One pointer, because the processor stalls if it copies a wider value that was just written in parts.
scoped_tls_hkt::scoped_thread_local!(static CURRENT: for<'a> &'a Current<'a>);

thread_local! {
    static MODE: Cell<Mode> = const { Cell::new(Mode(0)) };
    /// Set when a method yields because it has made many calls.
    static HAS_YIELDED: Cell<bool> = const { Cell::new(false) };
}

/// The frame that this thread runs in, and the actor that can create its scope on demand.
struct Current<'a> {
    frame: &'a MethodFrame,
    /// `None` for code that is not a method, but acts for a call.
    actor: Option<&'a dyn OpensScope>,
}

/// The most frequently needed facts, which can be read without access to the frame.
///
/// The lowest bits are the flags from [`IN_METHOD`] to [`IN_OWN_FRAME`]. Above them is the
/// number of calls that the method or the main work has made without waiting, since it was last polled. All this is one
/// number because it is read just after it was written: the processor would stall if only a part of it had been written.
#[derive(Clone, Copy)]
struct Mode(u32);

/// Set while this thread runs a method of an actor.
const IN_METHOD: u32 = 1;
/// Set if [`CURRENT`] is the frame of the running method.
const HAS_FRAME: u32 = 2;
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
/// Set if the running method has a span of its own. Otherwise the current span may be that of another call.
const IN_OWN_SPAN: u32 = 128;
/// Set once a method whose change has to be saved has sent a message, or has started other work.
const HAS_SENT: u32 = 256;
/// Set if [`CURRENT`] is the frame of the running method, even if that has nothing to pass on.
const IN_OWN_FRAME: u32 = 512;
/// One call in the count of a `Mode`: the first bit above the flags.
const STEP: u32 = 1024;

impl Mode {
    /// Returns `true` if any bit of `flag` is set.
    fn has(self, flag: u32) -> bool {
        self.0 & flag != 0
    }
}

/// The number of calls that a method may make without waiting before other tasks of its thread run.
const STEPS_MAX: u32 = 128;

/// The three ways in which a method begins.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MethodKind {
    /// It runs to its end: a `fn`, or an `async fn` without an await.
    #[default]
    Sync,
    /// It may wait, and has the actor to itself meanwhile.
    Async,
    /// It interleaves with others of its kind.
    Shared,
}

/// A running method, as its own calls see it.
#[derive(Default)]
pub(crate) struct MethodFrame {
    /// `None` for work that is not a method call.
    pub(crate) method: Option<&'static MethodInfo>,
    pub(crate) kind: MethodKind,
    /// `true` if one of the actor's own inputs has made the call.
    pub(crate) is_input: bool,
    /// `true` if the method runs on a clone of its server, beside any number of others.
    pub(crate) is_on_clone: bool,
    /// `None` for a plain message, and for a `fn` that cannot see it.
    pub(crate) header: Option<Header>,
    /// Created when it is needed, as when the method calls another actor. Most methods do not.
    scope: OnceCell<CallScope>,
    /// Set if the method has called a short `fn`, which needs no scope.
    has_called: Cell<bool>,
}

/// An actor that runs a method.
pub(crate) trait OpensScope: Named {
    /// Lets other calls descend from a running method. Returns the number of its call, and the actor.
    fn open_call(&self, frame: &MethodFrame) -> Option<(u64, Arc<dyn Named>)>;

    /// Returns what becomes of `method` when its caller gives up.
    fn ending(&self, method: &MethodInfo) -> MethodEnding;

    fn is_starting_singleton(&self) -> bool;
}

impl MethodFrame {
    #[inline(always)]
    pub(crate) fn new(method: Option<&'static MethodInfo>, kind: MethodKind) -> Self {
        Self {
            method,
            kind,
            is_input: false,
            is_on_clone: false,
            header: None,
            scope: OnceCell::new(),
            has_called: Cell::new(false),
        }
    }

    /// Returns the scope of the caller.
    pub(crate) fn parent(&self) -> Option<&CallScope> {
        self.header.as_ref()?.parent.as_ref()
    }

    /// Returns the scope, if it has been created.
    #[inline]
    pub(crate) fn scope(&self) -> Option<&CallScope> {
        self.scope.get()
    }

    /// Returns the scope, and creates it if necessary. A call with rare fields or metadata has to do this when it
    /// begins, because `enter` sets `HAS_TRACE` and `HAS_METADATA` only from a scope that exists.
    pub(crate) fn open(&self, actor: &dyn OpensScope) -> Option<&CallScope> {
        if let Some(scope) = self.scope() {
            return Some(scope);
        }
        let method = self.method?;
        let ending = actor.ending(method);
        let (call, actor) = actor.open_call(self)?;
        let scope =
            CallScope::enter_method(call, actor, method.name(), self.header.clone().unwrap_or_default(), ending);
        if self.has_called.get() {
            scope.nested_calls().add_effect();
        }
        Some(self.scope.get_or_init(|| scope))
    }

    /// Runs user code as a part of this call, and catches its panic.
    #[inline(always)]
    pub(crate) fn catch<R>(&self, actor: Option<&dyn OpensScope>, run: impl FnOnce() -> R) -> Result<R, PanicText> {
        self.enter(actor, || catch_panic(run))
    }

    /// Makes this the thread's current frame while `run` runs. The count of calls begins at zero.
    #[inline(always)]
    fn enter<R>(&self, actor: Option<&dyn OpensScope>, run: impl FnOnce() -> R) -> R {
        let facts = match self.scope() {
            Some(scope) => facts_of(scope),
            // A `fn` awaits no calls, so without a scope it has nothing to pass on. Any `async fn` may ask for its scope.
            None if self.kind == MethodKind::Sync && !self.method.is_some_and(MethodInfo::is_async) => 0,
            None => HAS_FRAME,
        };
        let _restore = RestoreMode(MODE.replace(Mode(IN_METHOD | IN_OWN_FRAME | facts)));
        CURRENT.set(&Current { frame: self, actor }, run)
    }
}

/// Returns the flags of a `Mode` for code that runs with this scope.
#[inline(always)]
fn facts_of(scope: &CallScope) -> u32 {
    let has_metadata = if scope.0.metadata.is_some() { HAS_METADATA } else { 0 };
    let has_trace = if scope.trace().is_some() { HAS_TRACE } else { 0 };
    HAS_FRAME | has_metadata | has_trace
}

/// The message of a panic, if it has one.
pub(crate) type PanicText = Option<Box<str>>;

/// Runs a `fn` that has nothing to pass on, and catches its panic.
#[inline(always)]
pub(crate) fn catch_without_frame(run: impl FnOnce()) -> Result<(), PanicText> {
    let _restore = RestoreMode(MODE.replace(Mode(IN_METHOD)));
    catch_panic(run)
}

/// The frame of code that acts for the call with this scope.
impl From<Option<CallScope>> for MethodFrame {
    fn from(scope: Option<CallScope>) -> Self {
        Self { kind: MethodKind::Async, scope: scope.map_or_else(OnceCell::new, OnceCell::from), ..Self::default() }
    }
}

/// Runs `run` as a part of the call with this frame. The frame is not `Sync`, so futures have to borrow it mutably.
pub(crate) fn within<R>(frame: &mut MethodFrame, run: impl FnOnce() -> R) -> R {
    frame.enter(None, run)
}

/// Runs `run` with this scope for its calls. Unlike in [`within`], the code does not become a method by that.
pub(crate) fn with_scope(scope: CallScope, run: &mut dyn FnMut()) {
    const OF_SCOPE: u32 = HAS_FRAME | HAS_METADATA | HAS_TRACE;
    // The other bits may change meanwhile: they count the calls of the running method.
    let set_facts = |facts: u32| MODE.set(Mode(MODE.get().0 & !OF_SCOPE | facts));
    let outer = MODE.get().0 & OF_SCOPE;
    let _restore = DropGuard::new(outer, set_facts);
    set_facts(facts_of(&scope));
    CURRENT.set(&Current { frame: &MethodFrame::from(Some(scope)), actor: None }, run);
}

impl CallScope {
    /// Returns the scope of the method that this thread is polling.
    #[must_use]
    #[inline]
    pub fn current() -> Option<Self> {
        if MODE.get().has(HAS_FRAME) { current_scope() } else { None }
    }
}

/// Returns the scope of the current frame, and creates it at the first use. Requires `HAS_FRAME`.
fn current_scope() -> Option<CallScope> {
    CURRENT.with(|&Current { frame, actor }| frame.scope().or_else(|| frame.open(actor?)).cloned())
}

/// Calls `look` with the scope of the running method, if it has one already.
#[inline]
pub(crate) fn with_open_scope(look: impl FnOnce(&CallScope)) {
    if MODE.get().has(HAS_FRAME) {
        CURRENT.with(|current| current.frame.scope().map(look));
    }
}

/// Returns `true` if this thread polls a method that can make calls of its own.
#[inline]
pub(crate) fn has_frame() -> bool {
    MODE.get().has(HAS_FRAME)
}

/// Notes that a call or a message of the running method has run, or is in flight.
#[inline]
pub(crate) fn note_effect() {
    #[inline(never)]
    fn note() {
        note_sent();
        if has_frame() {
            CURRENT.with(|current| match current.frame.scope() {
                Some(scope) => scope.nested_calls().add_effect(),
                None => current.frame.has_called.set(true),
            });
        }
    }
    if MODE.get().has(HAS_FRAME | IN_STORED_METHOD) {
        note();
    }
}

/// Notes that the running method of a stored actor has done something that outlasts the loss of its change.
pub(crate) fn note_sent() {
    let mode = MODE.get();
    if mode.has(IN_STORED_METHOD) {
        MODE.set(Mode(mode.0 | HAS_SENT));
    }
}

/// Returns the method of the current frame. A `fn` that runs without a frame finds that of its caller.
#[cold]
pub(crate) fn running_method() -> Option<&'static MethodInfo> {
    if CURRENT.is_set() { CURRENT.with(|current| current.frame.method) } else { None }
}

/// The code that sends a message.
#[derive(Clone, Copy)]
pub(crate) enum Sender {
    Method(&'static MethodInfo),
    /// A hook, a constructor or a closure of an actor.
    Hook,
    Task,
}

/// Returns the code that this thread runs, or `None` in a `fn` that runs without a frame.
pub(crate) fn current_sender() -> Option<Sender> {
    if !in_method() {
        return Some(Sender::Task);
    }
    if MODE.get().has(IN_OWN_FRAME) { Some(running_method().map_or(Sender::Hook, Sender::Method)) } else { None }
}

/// Reports the running method, which has returned `error` and has no caller, as a dead letter.
#[cold]
pub(crate) fn report_failure(error: OwnError<'_>) {
    let Some(method) = running_method() else { return };
    CURRENT.with(|&Current { frame, actor }| match (actor, frame.scope()) {
        (Some(actor), _) => actor.report_failure(method, error.to_failure(method)),
        (None, Some(scope)) => scope.dead_letter(method, error.to_failure(method)),
        (None, None) => {}
    });
}

/// Returns the waits of the actor whose method or hook this thread is polling.
pub(super) fn current_waits() -> Option<Arc<Waits>> {
    if MODE.get().has(HAS_FRAME) { CURRENT.with(|current| current.actor?.waits()) } else { None }
}

/// Returns `true` if this thread is polling the method under `#[on_start]` of an actor from [`spawn_singleton`](crate::spawn_singleton).
#[must_use]
pub fn in_start_of_singleton() -> bool {
    has_frame() && CURRENT.with(|current| current.actor.is_some_and(OpensScope::is_starting_singleton))
}

/// Returns `true` if this thread runs a method, hook or constructor of an actor. Messages sent there must not wait for
/// room: the receiver may be waiting for the sender.
#[doc(hidden)]
#[inline]
#[must_use]
pub fn in_method() -> bool {
    MODE.get().has(IN_METHOD)
}

/// Returns `true` if this thread runs a method, a hook, a constructor or the main work of an actor.
#[must_use]
pub fn in_actor() -> bool {
    has_own_budget()
}

/// Returns the trace of the running method.
pub(crate) fn current_trace() -> Option<TraceParent> {
    if MODE.get().has(HAS_TRACE) { CURRENT.with(|current| current.frame.scope()?.trace()) } else { None }
}

/// Returns `true` if the running method has a trace or metadata, which its calls and messages inherit.
#[inline]
pub(crate) fn has_trace_or_metadata() -> bool {
    MODE.get().has(HAS_TRACE | HAS_METADATA)
}

/// Returns the metadata of the running method.
pub(crate) fn current_metadata() -> Option<Arc<Metadata>> {
    if MODE.get().has(HAS_METADATA) { CURRENT.with(|current| current.frame.scope()?.0.metadata.clone()) } else { None }
}

/// Returns `true` if this thread runs a method, or the main work of an actor. The tokio task around it also runs others, so
/// the calls of each are counted by [`may_go_on`], and not by tokio.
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
        // Reset the count, and keep the flags.
        MODE.replace(Mode(mode.0 % STEP));
        HAS_YIELDED.set(true);
    }
    may
}

/// Runs `poll`. Also returns `true` if a method has used up its budget in it, and so can go on without being woken.
#[inline]
pub(crate) fn notice_yield<R>(poll: impl FnOnce() -> R) -> (R, bool) {
    HAS_YIELDED.set(false);
    let polled = poll();
    (polled, HAS_YIELDED.get())
}

/// Runs `run` as a part of a method, without a frame of its own. It does not inherit the flags of a stored actor that
/// this thread may be running.
#[cfg_attr(not(debug_assertions), inline(always))]
pub(crate) fn as_method<R>(run: impl FnOnce() -> R) -> R {
    let mode = MODE.get();
    let _restore = RestoreMode(mode);
    let kept = mode.0 & !(IN_STORED_METHOD | IN_UNLOADING);
    MODE.replace(Mode(kept | IN_METHOD));
    run()
}

/// Runs `run` as a part of a method whose change has to be saved. Other actors that it calls do not inherit this. Also returns
/// `true` if it [has sent](note_sent) something.
#[cfg(feature = "entities")]
pub(crate) fn as_stored_method<R>(run: impl FnOnce() -> R) -> (R, bool) {
    with_flag(IN_STORED_METHOD, || (run(), MODE.get().has(HAS_SENT)))
}

#[inline]
pub(crate) fn in_stored_method() -> bool {
    MODE.get().has(IN_STORED_METHOD)
}

/// Runs `run`, which drops the state of a stored actor.
#[cfg(feature = "entities")]
pub(crate) fn as_unloading<R>(run: impl FnOnce() -> R) -> R {
    with_flag(IN_UNLOADING, run)
}

pub(crate) fn in_unloading() -> bool {
    MODE.get().has(IN_UNLOADING)
}

/// Runs `run` with `IN_STORED_METHOD` or `IN_UNLOADING`, and without the other of the two.
#[cfg(feature = "entities")]
fn with_flag<R>(flag: u32, run: impl FnOnce() -> R) -> R {
    let kept = MODE.get().0 & !(IN_STORED_METHOD | IN_UNLOADING | HAS_SENT);
    let _restore = RestoreMode(MODE.replace(Mode(kept | flag)));
    run()
}

/// Runs a part of a call whose own span was just entered.
pub(crate) fn with_own_span(run: &mut dyn FnMut()) {
    let _restore = RestoreMode(MODE.replace(Mode(MODE.get().0 | IN_OWN_SPAN)));
    run();
}

#[inline]
pub(crate) fn in_own_span() -> bool {
    MODE.get().has(IN_OWN_SPAN)
}

/// Runs `run` as the main work of an actor, even if this thread runs a method.
#[inline]
pub(crate) fn as_main<R>(run: impl FnOnce() -> R) -> R {
    let _restore = RestoreMode(MODE.replace(Mode(IN_MAIN)));
    run()
}

/// Puts the thread's previous mode back when it is dropped, also after a panic.
struct RestoreMode(Mode);

impl Drop for RestoreMode {
    #[inline]
    fn drop(&mut self) {
        MODE.replace(self.0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_outer_scope_is_back_after_a_panic() {
        let link = actor_wire::forms::link(1, "a".into(), "m".into());
        let mut inner = MethodFrame::from(CallScope::from_links(vec![link], None));
        let result =
            std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| within(&mut inner, || panic!("expected"))));
        assert!(result.is_err());
        assert!(CallScope::current().is_none());
        assert!(inner.scope().is_some());
    }
}
