//! The `tracing` spans of calls. Their fields follow OpenTelemetry's conventions for RPC.

use std::fmt;

use actor_wire::system_error;
use tracing::{Instrument, Span, field::Empty, level_filters::LevelFilter, span::Entered};

use super::{
    frame::in_method,
    trace::{TracePropagator, spans_are_wanted, trace_state_in},
};
use crate::{BoxFuture, CallScope, ErrorType, MethodInfo, OneLine, Settings, SystemError, SystemFailure, TraceParent};

/// Creates a span with the fields that caller and callee share, followed by further ones.
macro_rules! call_span {
    ($name:literal, $kind:literal, $method:ident, $($fields:tt)*) => {
        tracing::debug_span!(
            target: "distributed_actor",
            $name,
            otel.name = %$method.rpc_name(),
            otel.kind = $kind,
            otel.status_code = Empty,
            otel.status_description = Empty,
            rpc.system.name = "distributed_actor",
            rpc.method = %$method.rpc_name(),
            error.type = Empty,
            $($fields)*
        )
    };
}

/// The spans in which a job runs.
pub(crate) struct JobSpans {
    /// The caller's span, which is entered, too: a subscriber may see only this one.
    caller: Option<Span>,
    pub(crate) own: Option<Span>,
}

impl JobSpans {
    pub(crate) fn new(caller: Option<Span>, own: Option<Span>) -> Option<Box<Self>> {
        if caller.is_some() || own.is_some() { Some(Box::new(Self { caller, own })) } else { None }
    }

    /// Enters the spans. They are left in reverse order.
    pub(crate) fn enter(&self) -> [Option<Entered<'_>>; 2] {
        let caller = self.caller.as_ref().map(Span::enter);
        // An array drops its items from the first on, so the inner span comes first.
        [self.own.as_ref().map(Span::enter), caller]
    }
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
pub(crate) fn message_has_span() -> bool {
    has_subscriber() && (spans_are_wanted() || (!in_method() && current_span().is_some()))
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
    if spans_are_wanted() { Some(new_callee_span(settings, method, actor, scope, trace())) } else { None }
}

#[cold]
fn new_callee_span(
    settings: &Settings,
    method: &'static MethodInfo,
    actor: &dyn fmt::Display,
    scope: Option<&CallScope>,
    trace: Option<TraceParent>,
) -> Span {
    let span = call_span!("actor_call", "server", method, actor = %actor, traceparent = Empty);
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
    let span =
        call_span!("actor_call_out", "client", method, server.address = Empty, server.port = Empty, actor = %actor);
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

/// Runs a call or message to another node in its span. `note` marks the span as failed.
pub(crate) fn in_span<'a, T: 'a, E: 'a>(
    sending: BoxFuture<'a, Result<T, E>>,
    span: Span,
    note: fn(&E),
) -> BoxFuture<'a, Result<T, E>> {
    Box::pin(async move { sending.await.inspect_err(note) }.instrument(span))
}

/// Marks the current span as failed if a method has returned an error.
#[inline]
pub(crate) fn note_thrown(thrown: Option<ErrorType>) {
    if let Some(thrown) = thrown
        && spans_are_wanted()
    {
        note_error(thrown.name(), None);
    }
}

/// Marks the current span as failed with an error of the system.
pub(crate) fn note_failure<F: SystemFailure>(error: &F) {
    let error = system_error(error);
    note_error(ErrorType::of(&error).name(), Some(&error));
}

#[cold]
fn note_error(kind: &str, error: Option<&SystemError>) {
    let span = Span::current();
    // If a filter has disabled the span of the call, the current one is its caller's.
    if span.metadata().is_none_or(|span| span.target() != "distributed_actor") {
        return;
    }
    span.record("error.type", kind);
    span.record("otel.status_code", "error");
    if let Some(error) = error {
        span.record("otel.status_description", tracing::field::display(OneLine(error)));
    }
}
