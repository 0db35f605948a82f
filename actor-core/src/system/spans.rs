//! The `tracing` spans of calls. Their fields follow OpenTelemetry's conventions for RPC.
//!
//! They have the level `DEBUG`, or `INFO` in a system with a propagator. A span that the usual filter left out would break its trace.

use std::fmt;

use actor_wire::system_error;
use tracing::{Instrument, Span, field::Empty, level_filters::LevelFilter};

use crate::{
    BoxFuture, CallScope, ErrorType, MethodInfo, OneLine, OwnError, Settings, SystemError, SystemFailure, TraceParent,
    context::{
        frame::{in_method, in_own_span, running_method, with_own_span},
        header::Header,
        trace::{TracePropagator, trace_state_in},
    },
};

const TARGET: &str = "distributed_actor";

/// Creates a span with the fields that caller and callee share, followed by further ones.
macro_rules! call_span {
    ($settings:ident, $($rest:tt)*) => {
        // A level has to be a constant.
        if $settings.propagator().is_some() { call_span!(@INFO, $($rest)*) } else { call_span!(@DEBUG, $($rest)*) }
    };
    (@$level:ident, $name:literal, $kind:literal, $method:ident, $($fields:tt)*) => {
        tracing::span!(
            target: TARGET,
            tracing::Level::$level,
            $name,
            otel.name = %$method.rpc_name(),
            otel.kind = $kind,
            otel.status_code = Empty,
            otel.status_description = Empty,
            rpc.system.name = "distributed_actor",
            rpc.method = %$method.rpc_name(),
            rpc.response.status_code = Empty,
            error.type = Empty,
            $($fields)*
        )
    };
}

/// The spans in which a job runs.
#[derive(Clone)]
pub(crate) struct JobSpans {
    /// The caller's span, which is entered, too: a subscriber may see only this one.
    caller: Option<Span>,
    pub(crate) own: Option<Span>,
}

impl JobSpans {
    pub(crate) fn new(caller: Option<Span>, own: Option<Span>) -> Option<Box<Self>> {
        if caller.is_some() || own.is_some() { Some(Box::new(Self { caller, own })) } else { None }
    }

    /// Returns the spans for a part of the running method's call that comes after the method. They stay open until then.
    #[inline]
    pub(crate) fn of_running(caller: Option<Span>) -> Option<Box<Self>> {
        let own = if in_own_span() { current_span() } else { None };
        Self::new(caller, own)
    }

    /// Runs a part of the call in its spans. Call this within the frame of the method, which would hide them otherwise.
    #[inline(never)]
    pub(crate) fn run(&self, run: &mut dyn FnMut()) {
        let _caller = self.caller.as_ref().map(Span::enter);
        let _own = self.own.as_ref().map(Span::enter);
        if self.own.as_ref().is_some_and(|own| !own.is_disabled()) { with_own_span(run) } else { run() }
    }

    /// Marks the call's own span as failed.
    pub(crate) fn note_failure(&self, error: &SystemError) {
        if let Some(own) = &self.own {
            mark_failed(own, error);
        }
    }
}

/// Returns the current span if a method is running, for work that goes on after that method.
#[inline]
#[must_use]
pub fn span_of_method() -> Option<Box<Span>> {
    if in_method() { span_of_caller() } else { None }
}

/// Returns the current span, for a method that runs on another task than its caller.
#[inline]
pub(crate) fn span_of_caller() -> Option<Box<Span>> {
    if has_subscriber() { current_span().map(Box::new) } else { None }
}

/// Returns `true` if the current span is not the one in which the job with these spans was called.
#[inline]
pub(crate) fn is_in_other_span(spans: Option<&JobSpans>) -> bool {
    has_subscriber() && current_span().as_ref() != spans.and_then(|spans| spans.caller.as_ref())
}

/// Returns the span in which a one-way message runs that is sent now.
///
/// A method does not pass its span on to its messages. In a loop of messages, the spans would form a chain without an end.
pub(crate) fn span_of_sender() -> Option<Box<Span>> {
    if in_method() { None } else { span_of_caller() }
}

/// Returns `true` if a one-way message that is sent now has a span of its own, or runs in that of its sender.
#[inline]
pub(crate) fn message_has_span(settings: &Settings) -> bool {
    has_subscriber() && (settings.wants_spans() || (!in_method() && current_span().is_some()))
}

#[inline]
fn has_subscriber() -> bool {
    LevelFilter::current() != LevelFilter::OFF
}

#[inline(never)]
fn current_span() -> Option<Span> {
    let span = Span::current();
    if span.is_disabled() { None } else { Some(span) }
}

/// Returns the span of a method that runs, or `None` if no subscriber can want it. `trace` is called only if one does.
///
/// If any crate of the program enables the feature `log` of `tracing`, a span without a subscriber takes as long as the
/// rest of a local call. Even entering `Span::none()` has a cost, so the result is an `Option`.
#[inline]
pub(crate) fn callee_span(
    settings: &Settings,
    method: &'static MethodInfo,
    actor: &dyn fmt::Display,
    scope: Option<&CallScope>,
    trace: impl FnOnce() -> Option<TraceParent>,
) -> Option<Span> {
    if settings.wants_spans() { Some(new_callee_span(settings, method, actor, scope, trace())) } else { None }
}

#[cold]
fn new_callee_span(
    settings: &Settings,
    method: &'static MethodInfo,
    actor: &dyn fmt::Display,
    scope: Option<&CallScope>,
    trace: Option<TraceParent>,
) -> Span {
    let span = call_span!(settings, "actor_call", "server", method, actor = %actor, traceparent = Empty);
    if let Some(trace) = trace
        && !span.is_disabled()
    {
        span.record("traceparent", tracing::field::display(trace));
        if let Some(propagator) = settings.propagator() {
            set_parent(propagator, &span, trace, scope.and_then(CallScope::trace_state));
        }
    }
    span
}

/// Gives a span to a call that has failed before its method began.
#[cold]
pub fn note_refusal(
    settings: &Settings,
    method: &'static MethodInfo,
    actor: &dyn fmt::Display,
    trace: Option<TraceParent>,
    error: &SystemError,
) {
    if let Some(span) = callee_span(settings, method, actor, None, || trace) {
        mark_failed(&span, error);
    }
}

/// Returns the span in which a server's interceptors run, if the system has a propagator and the call a trace.
///
/// Without it, the spans and calls of an interceptor would begin a new trace.
#[inline]
#[must_use]
pub fn interceptors_span(settings: &Settings, header: &Header) -> Option<Box<Span>> {
    let propagator = settings.propagator()?;
    let trace = header.trace()?;
    let span = tracing::info_span!(target: TARGET, "actor_interceptors");
    if span.is_disabled() {
        return None;
    }
    set_parent(propagator, &span, trace, header.parent.as_ref().and_then(CallScope::trace_state));
    Some(Box::new(span))
}

/// Gives a span its parent. Without a state of its own, it keeps that of the current span, if both are in one trace.
fn set_parent(propagator: &dyn TracePropagator, span: &Span, parent: TraceParent, state: Option<&str>) {
    match state.map(Into::into).or_else(|| trace_state_in(propagator, parent)) {
        Some(state) => propagator.set_parent_and_state(span, parent, &state),
        None => propagator.set_parent(span, parent),
    }
}

/// Returns the span of a call to another node, from its beginning until the reply, or `None` if no subscriber wants it.
/// Changes `trace` to the span's own context, which the call carries.
#[cold]
pub(crate) fn caller_span(
    settings: &Settings,
    method: &'static MethodInfo,
    actor: &dyn fmt::Display,
    trace: &mut Option<TraceParent>,
    state: Option<&str>,
) -> Option<Span> {
    let span = call_span!(
        settings,
        "actor_call_out",
        "client",
        method,
        server.address = Empty,
        server.port = Empty,
        actor = %actor
    );
    if span.is_disabled() {
        return None;
    }
    if let Some(propagator) = settings.propagator() {
        if let Some(trace) = trace.take() {
            set_parent(propagator, &span, trace, state);
        }
        *trace = span.in_scope(|| propagator.current());
    }
    Some(span)
}

/// Runs a call or message to another node in its span, and marks that if it fails.
pub(crate) fn in_span<'a, T: 'a, F: SystemFailure>(
    sending: BoxFuture<'a, Result<T, F>>,
    span: Span,
) -> BoxFuture<'a, Result<T, F>> {
    let own = span.clone();
    let sending = async move { sending.await.inspect_err(|error| mark_failed(&own, &system_error(error))) };
    Box::pin(sending.instrument(span))
}

/// Marks the span of the running method if that has returned an error.
#[inline]
pub(crate) fn note_thrown(thrown: Option<OwnError<'_>>) {
    if let Some(thrown) = thrown
        && in_own_span()
        && let Some(method) = running_method()
    {
        mark_current(thrown.class(method));
    }
}

/// Marks the span of the running method, whose result cannot be sent.
#[cold]
pub fn note_unsent(error: &SystemError) {
    if in_own_span() {
        mark_failed(&Span::current(), error);
    }
}

/// Marks the current span with a method's own error, if it is the span of a call.
#[cold]
pub fn mark_current(thrown: ErrorType) {
    let span = Span::current();
    if span.metadata().is_some_and(|span| span.target() == TARGET) {
        mark(&span, thrown);
    }
}

#[cold]
pub(crate) fn mark_failed(span: &Span, error: &SystemError) {
    mark(span, ErrorType::of(error));
    span.record("otel.status_description", tracing::field::display(OneLine(error)));
}

fn mark(span: &Span, error: ErrorType) {
    span.record("error.type", error.name());
    span.record("rpc.response.status_code", error.code().name());
    span.record("otel.status_code", "error");
}
