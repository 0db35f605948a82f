//! The options of calls: how a caller sets them, how a method reads them, and how they become a header in between.

use std::{borrow::Cow, fmt, sync::Arc, time::Duration};

use actor_wire::{FOR_EVER, Instant, RareFields, lock, now};
use tracing::Span;

use super::nested;
use crate::{
    ActorSystem, Call, CallScope, Callable, Context, Method, MethodInfo, Outcome, Settings, SystemError, TraceParent,
    cell::{ActorCell, parts::Unsent},
    context::{
        follow_up::mark_follow_up,
        frame::{current_metadata, current_trace, has_trace_or_metadata},
        header::Header,
        metadata::Metadata,
        method_ending::MethodEnding,
        trace::{TRACE_STATE, checked_trace_state, trace_state_in},
    },
    system::{
        spans::{caller_span, message_has_span},
        stream_arguments::Parameters,
        target::Callee,
    },
};

impl<M: Method<A>, A: ?Sized + Callable> Call<'_, M, A> {
    /// Limits how long the call may take, counted from its first poll.
    ///
    /// Without this, the call gets the method's `#[distributed(timeout = ..)]`. If the method has none, the system's default
    /// applies (10 s), or 1 h if the method takes a `Streaming`. A local actor may have
    /// [a default of its own](crate::SpawnOptions::call_timeout). A call made by a method has to begin before that method's
    /// deadline, and has this time once it has begun.
    ///
    /// The stream may be anywhere in an argument, such as in a field. A local call encodes nothing, so it does not see a
    /// stream in a tagged enum or a flattened struct, or behind a key or a tuple's element that is no number or `String`.
    /// It then gets the hour only if the parameter's type is written with `Streaming`. That rule also decides for methods
    /// under `#[local]`, for constructors, and in programs with `panic = "abort"`.
    ///
    /// A timeout above `Limits::call_deadline_max` (1 h) is shortened to that, and the node warns of it once. The actor's node
    /// shortens it to its own limit, too.
    ///
    /// To find a stream, the first call of a method runs the `Deserialize` impls of its parameters, even if the call is local. It
    /// makes no values, but unwinds through the impls. That poisons a lock which an impl holds while it reads.
    ///
    #[doc = include_str!("../examples/timeout.md")]
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.options.timeout = Some(timeout);
        self
    }

    /// Makes the call part of the given trace. Without it, the call belongs to the trace of the method that makes it.
    pub fn trace_parent(mut self, parent: TraceParent) -> Self {
        let extras = self.options.extras.get_or_insert_default();
        extras.rare.trace = Some(parent);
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
    /// A value always reaches the actor that this call is for. Of the calls that follow, one to a guest carries it only if the
    /// guest is logged in as the call's user. One to an untrusted server carries no `authorization`, `cookie` or `api-key`.
    ///
    #[doc = include_str!("../examples/metadata.md")]
    pub fn metadata(mut self, key: &str, value: &str) -> Self {
        self.options.extras.get_or_insert_default().metadata.set(key, value);
        self
    }
}

impl<A: ?Sized + Callable> Context<A> {
    /// Returns the trace context of the running call.
    pub fn trace_parent(&self) -> Option<TraceParent> {
        self.scope.as_ref()?.trace()
    }

    /// Returns the W3C `tracestate` of the running call: see [`Call::trace_state`](crate::Call::trace_state).
    pub fn trace_state(&self) -> Option<&str> {
        self.scope.as_ref()?.trace_state()
    }

    /// Returns the value that the caller has sent with the running call, or with one that led to it, under this key.
    ///
    /// See [`Call::metadata`](crate::Call::metadata). A caller can send anything. To know who it is, use
    /// [`user`](Self::user) or [`peer`](Self::peer).
    pub fn metadata(&self, key: &str) -> Option<&str> {
        self.scope.as_ref()?.metadata()?.get(key)
    }

    /// Returns the user for whom the running call was made.
    ///
    /// The calls and messages of the method have that user, too. Its timers, tasks and posts have none.
    ///
    /// A node takes the user from the login of a connection, from its hook `admit`, or from the hook of a gateway. A guest cannot
    /// claim one. Code on this node names a user with the [metadata](crate::Call::metadata) `user`. So can a peer that is no guest,
    /// unless its login or the hook names its user.
    ///
    /// Returns `None` if the call has no user. Return an error then, because a panic would end the actor for all users.
    ///
    #[doc = include_str!("../examples/user.md")]
    pub fn user(&self) -> Option<&str> {
        self.scope.as_ref()?.user()
    }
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
    /// What the header gets.
    rare: RareFields,
    metadata: Metadata,
    /// The deadline of a call that starts again if its actor moves to this system, or away from it.
    retry_until: Option<Instant>,
    unsent: Option<Arc<Unsent>>,
    /// The span of a call to another node, until that has ended.
    span: Option<Span>,
}

impl CallOptions {
    /// Returns the options of a call that is passed on. Its metadata comes from the scope in which it is made.
    pub(super) fn passed_on(Header { timeout, rare, .. }: Header) -> Self {
        let extras = rare.map(|rare| Box::new(Extras { rare: Arc::unwrap_or_clone(rare), ..Extras::default() }));
        Self { timeout: Some(timeout), extras }
    }

    /// Marks the call by which a subscription reads an entity.
    #[cfg(feature = "entities")]
    pub(crate) fn mark_live(&mut self) {
        self.extras.get_or_insert_default().rare.is_live = true;
    }

    /// Gives a call the timeout of its method, unless the caller has set one.
    pub(crate) fn default_to(&mut self, method: &MethodInfo) {
        self.timeout = self.timeout.or(method.timeout());
    }

    /// Makes the header, from the clock and the current scope.
    pub(crate) fn open(&self, system: &impl ActorSystem) -> Result<Header, SystemError> {
        self.open_within(system, self.timeout_on(system.settings()), &|| false)
    }

    /// Opens a call of a local actor, which may have a timeout of its own.
    pub(crate) fn open_local<S: ActorSystem>(
        &self,
        actor: &ActorCell<S>,
        method: &MethodInfo,
        parameters: Parameters,
    ) -> Result<Header, SystemError> {
        let settings = actor.system.settings();
        let timeout = if parameters.can_hold_stream(method) && self.timeout.is_none() {
            timeout_for_stream(settings, actor.call_timeout())
        } else if let Some(of_actor) = actor.call_timeout() {
            self.timeout_beside(of_actor, settings)
        } else {
            self.timeout_on(settings)
        };
        let ends_at_deadline = || method.is_idempotent() || actor.ending_of(method) == MethodEnding::Cancellable;
        self.open_within(&actor.system, timeout, &ends_at_deadline)
    }

    /// Opens a call of an actor on another node.
    pub(crate) fn open_elsewhere(&self, system: &impl ActorSystem, method: &MethodInfo) -> Result<Header, SystemError> {
        let ends_at_deadline = || method.is_idempotent() || method.is_cancellable();
        self.open_within(system, self.timeout_on(system.settings()), &ends_at_deadline)
    }

    /// Makes the longest timeout the default, for a call whose arguments are encoded and can hold a stream.
    pub(crate) fn allow_for_stream(&mut self, settings: &Settings) {
        self.timeout.get_or_insert(settings.call_timeout_max);
    }

    /// Makes the deadline of the running method the default, if that is later than the system's.
    pub(super) fn keep_deadline<S: ActorSystem>(&mut self, callee: Callee<'_, S>) {
        let has_own_default = callee.local().is_some_and(|actor| actor.call_timeout().is_some());
        if self.timeout.is_none()
            && !has_own_default
            && let Some(deadline) = CallScope::current().and_then(|scope| scope.deadline())
        {
            let left = deadline.saturating_duration_since(now());
            self.timeout = Some(left.max(callee.system.settings().call_timeout));
        }
    }

    /// Returns the caller's timeout, or else the system's default, within the system's limit.
    #[inline]
    fn timeout_on(&self, settings: &Settings) -> Duration {
        settings.shorten(self.timeout.unwrap_or(settings.call_timeout))
    }

    /// Returns the timeout of a call whose actor has its own. That replaces the system's default, and may raise its limit.
    #[cold]
    fn timeout_beside(&self, of_actor: Duration, settings: &Settings) -> Duration {
        let timeout = match self.timeout {
            Some(asked) if asked <= of_actor => asked,
            Some(asked) => settings.shorten(asked).max(of_actor),
            None => of_actor,
        };
        timeout.min(FOR_EVER)
    }

    /// Makes the header of a call that may take `timeout`. `ends_at_deadline` returns `true` if it gets no overtime as a nested call.
    #[inline(always)]
    fn open_within(
        &self,
        system: &impl ActorSystem,
        timeout: Duration,
        ends_at_deadline: &dyn Fn() -> bool,
    ) -> Result<Header, SystemError> {
        let settings = system.settings();
        let header = match CallScope::current() {
            Some(caller) => nested::open(caller, timeout, ends_at_deadline, settings)?,
            None if timeout.is_zero() => {
                return Err(SystemError::Deadline { after: timeout, outcome: Outcome::NotExecuted });
            }
            None => Header { timeout, deadline: Some(now() + timeout), ..Header::default() },
        };
        let is_traced =
            settings.propagator().is_some() || header.parent.as_ref().is_some_and(|it| it.trace().is_some());
        if is_traced || self.extras.is_some() { self.complete(header, system) } else { Ok(header) }
    }

    /// Adds the rare fields and the metadata to the header of a call.
    #[inline(never)]
    fn complete(&self, mut header: Header, system: &impl ActorSystem) -> Result<Header, SystemError> {
        let trace = self.trace(header.parent.as_ref().and_then(CallScope::trace), system);
        header.rare = self.rare_fields(trace);
        if let Some(own) = self.added_metadata(trace, system) {
            header.parent = Some(CallScope::with_own_metadata(header.parent.as_ref(), &own)?);
        }
        Ok(header)
    }

    /// Opens a call to another node, and its span.
    pub(super) fn open_remote<S: ActorSystem>(
        &mut self,
        callee: Callee<'_, S>,
        method: &'static MethodInfo,
        takes_stream: bool,
    ) -> Result<Header, SystemError> {
        if takes_stream {
            self.allow_for_stream(callee.system.settings());
        }
        let span = self.span(callee.system.settings(), method, callee.id);
        let mut header = self.open_elsewhere(callee.system, method)?;
        callee.add_options(&mut header);
        mark_follow_up(&mut header, callee.id);
        if callee.may_move_here() {
            // A stream cannot be sent twice.
            let retry_until = if takes_stream { None } else { header.reply_deadline() };
            self.extras.get_or_insert_default().retry_until = retry_until;
        }
        if span.is_some() {
            self.extras.get_or_insert_default().span = span;
        }
        Ok(header)
    }

    /// Corrects the header of a remote call whose arguments have shown their stream only when they were encoded.
    #[cold]
    pub(super) fn reopen_for_stream(&mut self, system: &impl ActorSystem, method: &MethodInfo, header: &mut Header) {
        self.allow_for_stream(system.settings());
        if let Ok(longer) = self.open_elsewhere(system, method) {
            header.rest_ms = longer.rest_ms;
            header.has_overtime = longer.has_overtime;
            header.timeout = longer.timeout;
            header.deadline = longer.deadline;
        }
        if let Some(extras) = &mut self.extras {
            extras.retry_until = None;
        }
    }

    #[inline]
    pub(super) fn remote_span(&self) -> Option<&Span> {
        self.extras.as_ref()?.span.as_ref()
    }

    #[inline]
    pub(super) fn take_span(&mut self) -> Option<Span> {
        self.extras.as_mut()?.span.take()
    }

    /// Opens a one-way message. It starts a new chain of calls, and the deadline of the sending method does not apply
    /// to it.
    pub(crate) fn open_one_way(&self, system: &impl ActorSystem) -> Result<Header, SystemError> {
        let trace = self.trace(current_trace(), system);
        let mut parent = current_metadata().map(CallScope::of_message);
        if let Some(own) = self.added_metadata(trace, system) {
            parent = Some(CallScope::with_own_metadata(parent.as_ref(), &own)?);
        }
        let mut header =
            Header { timeout: FOR_EVER, deadline: None, parent, rare: self.rare_fields(trace), ..Header::default() };
        if let Some(timeout) = self.timeout {
            header.timeout = system.settings().shorten(timeout);
            if header.timeout.is_zero() {
                return Err(header.deadline_passed(Outcome::NotExecuted));
            }
            header.deadline = Some(now() + header.timeout);
        }
        Ok(header)
    }

    fn rare_fields(&self, trace: Option<TraceParent>) -> Option<Arc<RareFields>> {
        let mut rare = self.extras.as_ref().map(|extras| extras.rare.clone()).unwrap_or_default();
        rare.trace = trace;
        if rare.is_empty() { None } else { Some(Arc::new(rare)) }
    }

    /// Returns `true` for a one-way message with neither a deadline nor a trace, metadata or span.
    #[inline]
    pub(crate) fn is_bare(&self, settings: &Settings) -> bool {
        self.timeout.is_none() && self.passes_nothing_on() && !message_has_span(settings)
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
        if !settings.wants_spans() {
            return None;
        }
        let mut trace = self.extras.as_ref().and_then(|extras| extras.rare.trace);
        let state = self.own_metadata().and_then(|own| own.get(TRACE_STATE)).filter(|state| !state.is_empty());
        let span = caller_span(settings, method, actor, &mut trace, state);
        if span.is_some() {
            self.extras.get_or_insert_default().rare.trace = trace;
        }
        span
    }

    /// Lets a local call start again until `deadline`. Returns the place where its arguments come back if its actor
    /// moves away before the method has run.
    #[cold]
    pub(super) fn expect_move(&mut self, deadline: Option<Instant>) -> Arc<Unsent> {
        let extras = self.extras.get_or_insert_default();
        extras.retry_until = deadline;
        extras.unsent.insert(Arc::default()).clone()
    }

    /// Returns the arguments of a local call whose actor has moved away.
    pub(super) fn take_unsent(&mut self) -> Option<Box<dyn std::any::Any + Send>> {
        let unsent = self.extras.as_mut()?.unsent.take()?;
        lock(&unsent.0).take()
    }

    /// Returns the time that a call has left to start again. This takes `retry_until`, which the next attempt may set.
    pub(super) fn time_to_retry(&mut self) -> Option<Duration> {
        let deadline = self.extras.as_mut()?.retry_until.take()?;
        let left = deadline.checked_duration_since(now())?;
        if left.is_zero() { None } else { Some(left) }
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

    /// Returns the trace context that the call carries. The caller's own choice goes before the `inherited` one.
    fn trace(&self, inherited: Option<TraceParent>, system: &impl ActorSystem) -> Option<TraceParent> {
        let own = self.extras.as_ref().and_then(|extras| extras.rare.trace);
        // With a propagator, the callee's parent is a span that is exported, so its context is passed on unchanged.
        // Otherwise the call gets a new span id in the same trace.
        if let Some(propagator) = system.settings().propagator()
            && let Some(trace) = own.or_else(|| propagator.current())
        {
            return Some(trace);
        }
        let trace = own.or(inherited)?;
        Some(trace.child(system.mint_call_id()))
    }
}

/// Returns the default for a method that takes a stream: the system's longest timeout, or the actor's own if that is longer.
#[cold]
fn timeout_for_stream(settings: &Settings, of_actor: Option<Duration>) -> Duration {
    let longest = settings.call_timeout_max.max(of_actor.unwrap_or_default());
    longest.min(FOR_EVER)
}
