//! Calls: futures that send nothing until they are awaited.

pub(crate) mod any_call;
pub(crate) mod cancel;
pub(crate) mod cast;
pub(crate) mod credential;
pub(crate) mod deadline;
pub(crate) mod delegated;
pub(crate) mod direct;
pub(crate) mod enqueue;
pub(crate) mod forward;
pub(crate) mod frame;
pub(crate) mod group;
pub(crate) mod header;
pub(crate) mod local_only;
pub(crate) mod metadata;
pub(crate) mod once;
pub(crate) mod overdue;
pub(crate) mod parts;
pub(crate) mod peer;
pub(crate) mod peer_answer;
pub(crate) mod progress;
pub(crate) mod queued;
pub(crate) mod recorder;
pub(crate) mod reference;
pub(crate) mod reply_cell;
pub(crate) mod result_to;
pub(crate) mod scope;
pub(crate) mod spans;
pub(crate) mod target;
pub(crate) mod trace;
mod unawaited;
pub(crate) mod when_local;
pub(crate) mod wire_form;

use std::{
    borrow::Cow,
    fmt,
    mem::ManuallyDrop,
    pin::Pin,
    sync::Arc,
    task::{Context as TaskContext, Poll},
    time::{Duration, Instant},
};

use actor_wire::{FOR_EVER, lock, now, system_error};
use tokio::task::coop;
use tracing::Span;

use crate::{
    ActorSystem, BoxFuture, CallError, CallResult, CallScope, Callable, Delegated, ErrorType, FailureOf, Method,
    MethodInfo, Outcome, Reply, RequirementOf, Settings, SystemError, Target, ThrownOf, TraceParent,
    call::{
        any_call::TypedCall,
        delegated::ReplySource,
        direct::{InPlace, run_method},
        enqueue::Tried,
        frame::{current_metadata, current_trace, has_own_budget, has_trace_or_metadata, may_go_on},
        local_only::not_here,
        metadata::Metadata,
        parts::{Opened, Unsent},
        progress::{Progress, Step, count_thrown, counted},
        spans::{caller_span, message_has_span},
        trace::{TRACE_STATE, checked_trace_state, trace_state_in},
    },
    cell::AnyActor,
    scheduler::{inline::note_caller, yielding::may_exceed_budget},
    system::{
        any_result::{Awaited, ResultSlot, untyped},
        encoding::{record_arguments, record_with},
        instance::info_of,
        method::Unopened,
    },
};

/// A call of an actor's method: a future that sends nothing until it is first polled.
///
/// Await it for the result, or send it one way with [`cast`](Self::cast) or [`send`](Self::send).
///
/// # Cancel safety
/// A call that is dropped before its method begins does not run. If it is dropped later, a `complete` method runs to
/// its end, and a `cancellable` one ends at its next await. Without either word, only a remote method ends early.
#[must_use = "a call does nothing until it is awaited, cast or sent"]
pub struct Call<'a, M: Method<A>, A: ?Sized + Callable> {
    pub(crate) target: &'a Target<A>,
    /// The arguments. A local call moves them into the method. A remote call keeps them until it has ended, because
    /// they keep alive the local actors that they refer to.
    ///
    /// They are taken field by field: moving out a whole call just after it was written costs 3 ns, because the
    /// processor cannot forward such stores to wider loads.
    pub(crate) args: Option<M::Args>,
    pub(crate) options: CallOptions,
    stage: CallStage,
    /// Set while the call waits. Boxed, because most calls never wait, and calls are moved.
    reply: Option<Awaited<'a, A::System>>,
}

/// The options that the caller has set.
#[derive(Debug, Clone, Default)]
pub(crate) struct CallOptions {
    pub(crate) timeout: Option<Duration>,
    /// Boxed, because it is rarely set and would be the largest part of a call, which is moved when it is awaited.
    extras: Option<Box<Extras>>,
}

#[derive(Debug, Clone, Default)]
struct Extras {
    trace: Option<TraceParent>,
    metadata: Metadata,
    /// The deadline of a call that starts again if its actor moves to this system, or away from it.
    retry_until: Option<Instant>,
    unsent: Option<Arc<Unsent>>,
    /// The span of a call to another node, until that has ended.
    span: Option<Span>,
}

impl<'a, M: Method<A>, A: ?Sized + Callable> Call<'a, M, A> {
    #[inline]
    pub(crate) fn new(target: &'a Target<A>, args: M::Args) -> Self {
        Self::with(target, args, CallOptions::default())
    }

    #[inline]
    pub(crate) fn with(target: &'a Target<A>, args: M::Args, options: CallOptions) -> Self {
        Self { target, args: Some(args), options, stage: CallStage::New, reply: None }
    }

    /// Limits how long the call may take, counted from its first poll.
    ///
    /// The limit is at most 1 h. Without it, the system's default applies (10 s), or 1 h if the method takes a
    /// `Streaming`. A call made by a method never gets more time than that method has left.
    ///
    #[doc = include_str!("../examples/timeout.md")]
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.options.timeout = Some(timeout);
        self
    }

    /// Makes the call part of the given trace. Without it, the call belongs to the trace of the method that makes it.
    pub fn trace_parent(mut self, parent: TraceParent) -> Self {
        let extras = self.options.extras.get_or_insert_default();
        extras.trace = Some(parent);
        // The state of the running method's trace does not belong to another trace.
        if current_metadata().is_some_and(|inherited| inherited.get(TRACE_STATE).is_some())
            && current_trace().is_none_or(|own| own.trace_id() != parent.trace_id())
            && extras.metadata.get(TRACE_STATE).is_none()
        {
            extras.metadata.set(TRACE_STATE, "");
        }
        self
    }

    /// Sends a W3C `tracestate` with the call's [trace](Self::trace_parent), in the format of the HTTP header.
    ///
    /// All calls and messages that follow from this call carry it, too. As W3C requires, a malformed state is dropped, and
    /// one above 1,024 bytes loses whole entries. It counts as [metadata](Self::metadata).
    pub fn trace_state(self, state: &str) -> Self {
        self.metadata(TRACE_STATE, &checked_trace_state(state))
    }

    /// Sends a value of your own with the call, such as a tenant or the id of a request.
    ///
    /// The method reads it with [`Context::metadata`](crate::Context::metadata). All calls and messages that follow
    /// from this call carry it, too, on other nodes as well, unless they set another value for the key. The keys and
    /// values of a call may have 4,096 bytes together.
    ///
    #[doc = include_str!("../examples/metadata.md")]
    pub fn metadata(mut self, key: &str, value: &str) -> Self {
        self.options.extras.get_or_insert_default().metadata.set(key, value);
        self
    }

    /// Returns the call as a future of its own, which keeps its target.
    fn into_owned(self) -> BoxFuture<'static, CallResult<M, A>>
    where
        A: 'static,
    {
        let Self { target, args, options, .. } = self;
        let target = target.clone();
        Box::pin(async move {
            let call = Call::<M, A> { target: &target, args, options, stage: CallStage::New, reply: None };
            call.await
        })
    }
}

impl<A: ?Sized + Callable> Target<A> {
    /// Creates the call of `M` with these arguments. Nothing is sent until it is awaited.
    #[inline]
    pub fn call<M: Method<A>>(&self, args: M::Args) -> Call<'_, M, A> {
        Call::new(self, args)
    }
}

impl<M: Method<A>, A: ?Sized + Callable> fmt::Debug for Call<'_, M, A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Call")
            .field("method", &info_of!(M, A).name())
            .field("target", &self.target)
            .finish_non_exhaustive()
    }
}

impl CallOptions {
    /// Determines the deadline, parent and trace from the clock and the current scope.
    pub(crate) fn open(&self, system: &impl ActorSystem) -> Result<Opened, SystemError> {
        let settings = system.settings();
        let parent = CallScope::current();
        let now = now();
        let mut timeout = self.timeout.unwrap_or(settings.call_timeout).min(settings.call_timeout_max).min(FOR_EVER);
        if let Some(inherited) = parent.as_ref().and_then(CallScope::deadline) {
            timeout = timeout.min(inherited.saturating_duration_since(now));
        }
        if timeout.is_zero() {
            return Err(SystemError::Deadline { after: timeout, outcome: Outcome::NotExecuted });
        }
        let limit = settings.chain_length_max;
        if parent.as_ref().is_some_and(|parent| parent.depth() >= limit) {
            return Err(SystemError::ChainTooLong { limit });
        }
        let trace = self.trace(parent.as_ref().and_then(CallScope::trace), system);
        let own = if trace.is_some() || self.extras.is_some() { self.added_metadata(trace, system) } else { None };
        let parent = match own {
            Some(own) => {
                let metadata = own.inherit(parent.as_ref().and_then(CallScope::metadata))?;
                Some(CallScope::with_metadata(parent, metadata))
            }
            None => parent,
        };
        Ok(Opened { deadline: Some(now + timeout), timeout, parent, trace })
    }

    /// Opens a call that waits in a mailbox of this process.
    fn open_queued<S: ActorSystem>(&mut self, system: &S, method: &'static MethodInfo) -> Result<Opened, SystemError> {
        self.allow_for_streams(system, method);
        self.open(system)
    }

    /// Opens a call to another node, and its span.
    fn open_remote<S: ActorSystem>(
        &mut self,
        system: &S,
        actor: &S::ActorId,
        method: &'static MethodInfo,
        may_move_here: bool,
    ) -> Result<Opened, SystemError> {
        self.allow_for_streams(system, method);
        let span = self.span(system.settings(), method, actor);
        let opened = self.open(system)?;
        if may_move_here {
            // A stream cannot be sent twice.
            self.extras.get_or_insert_default().retry_until = opened.deadline.filter(|_| !method.takes_stream());
        }
        if span.is_some() {
            self.extras.get_or_insert_default().span = span;
        }
        Ok(opened)
    }

    #[inline]
    fn remote_span(&self) -> Option<&Span> {
        self.extras.as_ref()?.span.as_ref()
    }

    #[inline]
    fn take_span(&mut self) -> Option<Span> {
        self.extras.as_mut()?.span.take()
    }

    /// A method that takes a stream runs for as long as the stream does, so the default timeout is not for it.
    #[inline]
    fn allow_for_streams(&mut self, system: &impl ActorSystem, method: &MethodInfo) {
        if method.takes_stream() && self.timeout.is_none() {
            self.timeout = Some(system.settings().call_timeout_max);
        }
    }

    /// Opens a one-way message. It starts a new chain of calls, and the deadline of the sending method does not apply
    /// to it.
    pub(crate) fn open_one_way(&self, system: &impl ActorSystem) -> Result<Opened, SystemError> {
        let trace = self.trace(current_trace(), system);
        let (own, inherited) = (self.added_metadata(trace, system), current_metadata());
        let parent = if own.is_some() || inherited.is_some() {
            let own = own.unwrap_or_default();
            Some(CallScope::with_metadata(None, own.inherit(inherited.as_deref())?))
        } else {
            None
        };
        let Some(timeout) = self.timeout else {
            return Ok(Opened { deadline: None, timeout: FOR_EVER, parent, trace });
        };
        let timeout = timeout.min(system.settings().call_timeout_max).min(FOR_EVER);
        if timeout.is_zero() {
            return Err(SystemError::Deadline { after: timeout, outcome: Outcome::NotExecuted });
        }
        Ok(Opened { deadline: Some(now() + timeout), timeout, parent, trace })
    }

    /// Returns `true` for a one-way message with neither a deadline nor a trace, metadata or span.
    #[inline]
    pub(crate) fn is_bare(&self) -> bool {
        self.timeout.is_none() && self.passes_nothing_on() && !message_has_span()
    }

    /// Returns `true` if the call has neither a trace nor metadata, of its own or inherited.
    #[inline]
    pub(crate) fn passes_nothing_on(&self) -> bool {
        self.extras.is_none() && !has_trace_or_metadata()
    }

    /// Begins the span of a call or message to another node. `None` if no subscriber wants it.
    #[inline]
    pub(crate) fn span(
        &mut self,
        settings: &Settings,
        method: &'static MethodInfo,
        actor: &dyn fmt::Display,
    ) -> Option<Span> {
        let mut trace = self.extras.as_ref().and_then(|extras| extras.trace);
        let state = self.own_metadata().and_then(|own| own.get(TRACE_STATE)).filter(|state| !state.is_empty());
        let span = caller_span(settings, method, actor, &mut trace, state);
        if span.is_some() {
            self.extras.get_or_insert_default().trace = trace;
        }
        span
    }

    /// Prepares a local call for a move of its actor.
    #[cold]
    fn expect_move(&mut self, deadline: Option<Instant>) -> Arc<Unsent> {
        let extras = self.extras.get_or_insert_default();
        extras.retry_until = deadline;
        extras.unsent.insert(Arc::default()).clone()
    }

    /// Returns the arguments of a local call whose actor has moved away.
    fn take_unsent(&mut self) -> Option<Box<dyn std::any::Any + Send>> {
        let unsent = self.extras.as_mut()?.unsent.take()?;
        lock(&unsent.0).take()
    }

    /// Returns the time that a call has left to start again.
    fn time_to_retry(&mut self) -> Option<Duration> {
        self.extras.as_mut()?.retry_until.take()?.checked_duration_since(now()).filter(|left| !left.is_zero())
    }

    fn own_metadata(&self) -> Option<&Metadata> {
        self.extras.as_ref().map(|extras| &extras.metadata).filter(|metadata| !metadata.is_empty())
    }

    /// Returns the caller's own metadata, and the `tracestate` of an exported span.
    #[inline]
    fn added_metadata(&self, trace: Option<TraceParent>, system: &impl ActorSystem) -> Option<Cow<'_, Metadata>> {
        let own = self.own_metadata();
        let Some(state) = trace.and_then(|trace| trace_state_in(system.settings().propagator()?, trace)) else {
            return own.map(Cow::Borrowed);
        };
        let mut added = own.cloned().unwrap_or_default();
        if added.get(TRACE_STATE).is_none() {
            added.set(TRACE_STATE, &state);
        }
        Some(Cow::Owned(added))
    }

    fn trace(&self, inherited: Option<TraceParent>, system: &impl ActorSystem) -> Option<TraceParent> {
        let own = self.extras.as_ref().and_then(|extras| extras.trace);
        // An exported span is the parent itself. Otherwise, the call stands for the span that it would have.
        if let Some(propagator) = system.settings().propagator()
            && let Some(trace) = own.or_else(|| propagator.current())
        {
            return Some(trace);
        }
        let trace = own.or(inherited)?;
        Some(trace.child(system.mint_call_id()))
    }
}

/// How far a call is.
#[derive(Clone, Copy, PartialEq)]
enum CallStage {
    /// It was not polled yet.
    New,
    Begun,
    /// The result is known, but the task yields before it returns it.
    Over,
}

/// Nothing in it is structurally pinned.
impl<M: Method<A>, A: ?Sized + Callable> Unpin for Call<'_, M, A> {}

impl<M: Method<A>, A: ?Sized + Callable> Future for Call<'_, M, A> {
    type Output = CallResult<M, A>;

    #[inline]
    fn poll(mut self: Pin<&mut Self>, cx: &mut TaskContext<'_>) -> Poll<Self::Output> {
        if self.stage != CallStage::New {
            return self.advance(Step::Wait, cx);
        }
        self.stage = CallStage::Begun;
        if const { M::INFO.is_local() } && !self.target.is_resident() {
            return Poll::Ready(Err(CallError::System(refused(self.target, info_of!(M, A)))));
        }
        let has_budget = has_budget(cx);
        let Self { target, args, options, reply, .. } = &mut *self;
        let target = *target;
        if const { M::FOLLOWS }
            && let Some(following) = M::follow(Unopened { target, args, open: &|| options.open(target.system()) })
        {
            *reply = Some(untyped::<M::Reply, _>(following));
        } else if const { !M::CAN_WAIT }
            && has_budget
            && let Some(local) = target.as_local()
        {
            // The result of a short `fn` is written where the caller wants it, because moving it is expensive: see `args`.
            let (mut result, info) = (ResultSlot(None), info_of!(M, A));
            let open = &mut || options.open(target.system());
            let run = &mut |actor: &mut dyn AnyActor<A::System>| {
                run_method::<M, A>(local.1, actor, args, &mut result, &mut InPlace)
            };
            return Poll::Ready(match local.0.try_run(info, options.passes_nothing_on(), open, run) {
                Tried::Ran => match result.0 {
                    Some(Ok(value)) => Ok(value),
                    Some(Err(error)) => {
                        count_thrown(target.callee(), info, ErrorType::own::<ThrownOf<M, A>>());
                        Err(CallError::Actor(error))
                    }
                    None => Err(CallError::System(failed(target, info, SystemError::Cancelled))),
                },
                Tried::NotNow => return self.advance(Step::Queue, cx),
                Tried::Refused(error) | Tried::Panicked(error) => Err(CallError::System(failed(target, info, error))),
            });
        }
        self.advance(if has_budget { Step::Start } else { Step::StartAndYield }, cx)
    }
}

impl<M: Method<A>, A: ?Sized + Callable> Call<'_, M, A> {
    /// Leaves the poll to code that is compiled once for all methods.
    #[inline(never)]
    fn advance(&mut self, step: Step, cx: &mut TaskContext<'_>) -> Poll<CallResult<M, A>> {
        let Self { target, args, options, stage, reply } = self;
        let (view, callee) = target.view_and_callee();
        let (mut call, method) = (TypedCall::<M, A>::new(view, args.take()), TypedCall::<M, A>::FACTS);
        match (Progress { call: &mut call, method, info: info_of!(M, A), callee, options, stage, reply })
            .advance(step, cx)
        {
            Poll::Ready(ended) => Poll::Ready(call.into_result(ended)),
            Poll::Pending => {
                *args = call.args;
                Poll::Pending
            }
        }
    }
}

#[cold]
fn failed<A: ?Sized + Callable>(target: &Target<A>, method: &'static MethodInfo, error: SystemError) -> FailureOf<A> {
    counted(target.callee(), method, error.into())
}

/// Returns the error for a call of a method under `#[local]` whose target is not always local.
#[cold]
fn refused<A: ?Sized + Callable>(target: &Target<A>, method: &'static MethodInfo) -> FailureOf<A> {
    counted(target.callee(), method, not_here(target.callee(), method))
}

/// Returns `true` if this task may continue without yielding. A loop of calls that never wait must let other tasks of
/// its thread run.
///
/// Without budget, the call begins all the same, so that calls keep the order in which they were polled. Its task is
/// woken again and gets the result then.
#[doc(hidden)]
#[inline(always)]
pub fn has_budget(cx: &mut TaskContext<'_>) -> bool {
    if !has_own_budget() {
        return task_has_budget(cx);
    }
    may_go_on() || {
        cx.waker().wake_by_ref();
        false
    }
}

#[cfg_attr(not(debug_assertions), inline(always))]
fn task_has_budget(cx: &mut TaskContext<'_>) -> bool {
    note_caller(cx.waker());
    if !coop::has_budget_remaining() {
        return goes_on_without_budget(cx);
    }
    // Dropping the unit would give it back.
    let _unit = ManuallyDrop::new(coop::poll_proceed(cx));
    true
}

/// Returns `true` if a task that has used up its budget may make one more call. Otherwise tokio wakes it again.
#[inline(never)]
fn goes_on_without_budget(cx: &mut TaskContext<'_>) -> bool {
    may_exceed_budget() || coop::poll_proceed(cx).is_ready()
}

/// Records an invocation of `M`.
pub(crate) fn record<M: Method<A>, A: ?Sized + Callable>(
    target: &Target<A>,
    args: &M::Args,
) -> Result<<A::System as ActorSystem>::Encoder, FailureOf<A>> {
    record_with(target.system(), target.id(), info_of!(M, A), &mut |encoder| record_arguments::<M, A>(args, encoder))
}

impl<T: Send + 'static> Delegated<T> {
    /// Replies with the result of a call of another actor.
    ///
    /// Such calls begin in the order in which their methods have returned.
    pub fn to<M, A>(call: Call<'_, M, A>) -> Self
    where
        A: ?Sized + Callable + 'static,
        M: Method<A, Reply: Reply<RequirementOf<A>, Declared = T>>,
    {
        let call = call.into_owned();
        Self(ReplySource::Later(Box::pin(async move {
            let result = match call.await {
                Ok(value) => Ok(value),
                Err(CallError::Actor(error)) => Err(error),
                Err(CallError::System(error)) => return Err(system_error(&error).after_execution()),
            };
            Ok(M::Reply::join(result))
        })))
    }
}
