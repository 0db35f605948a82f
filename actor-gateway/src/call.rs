//! Calls a method for a client, whatever protocol the client speaks.

use std::{
    borrow::Cow,
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

use actor_core::{ActorSystem, BoxFuture, CallError, CallScope, IncomingCall, MethodInfo, Outcome, SystemError};
use actor_transport::{Encoded, EncodedItems, NamedActor, WrittenArguments};
use axum::http::HeaderMap;
use futures_core::Stream;
use tokio::{sync::watch, time::error::Elapsed};

use crate::{
    Client,
    failure::Failure,
    json::{FORMS, Layout},
    shared::Shared,
};

/// The time and the trace of a call.
pub(crate) struct Options {
    scope: CallScope,
    timeout: Option<Duration>,
    trace: Option<actor_core::TraceParent>,
    /// `true` if the method takes a stream. It runs for as long as the stream does.
    pub(crate) reads_stream: bool,
}

impl Options {
    /// Reads the headers that gRPC and HTTP have in common. A trace that cannot be read is ignored, as W3C requires.
    ///
    /// `passed` are the names of the headers that the method can read.
    pub(crate) fn read(client: &Client, headers: &HeaderMap, passed: &[Box<str>]) -> Result<Self, Failure> {
        let timeout = match header(headers, "grpc-timeout")? {
            None => None,
            Some(text) => Some(timeout(&text).ok_or_else(|| {
                Failure::new(tonic::Code::InvalidArgument, format_args!("`{text}` is not a `grpc-timeout`"))
            })?),
        };
        let mut scope = client.scope();
        for name in passed {
            if let Some(value) = header(headers, name)? {
                let longer = scope.and_metadata(name, &value);
                scope = longer.map_err(|error| Failure::new(tonic::Code::InvalidArgument, error))?;
            }
        }
        let (trace, scope) = crate::trace::read(headers, scope);
        Ok(Self { scope, timeout, trace, reads_stream: false })
    }
}

/// Returns all values of a header. A value that is no text must not look like an absent one.
fn header<'a>(headers: &'a HeaderMap, name: &str) -> Result<Option<Cow<'a, str>>, Failure> {
    headers.get_all(name).iter().try_fold(None, |earlier: Option<Cow<'a, str>>, value| {
        let why = |_| Failure::new(tonic::Code::InvalidArgument, format_args!("`{name}` is not printable ASCII"));
        let value = value.to_str().map_err(why)?;
        Ok(Some(earlier.map_or(value.into(), |earlier| format!("{earlier}, {value}").into())))
    })
}

/// Parses a time such as `100m`.
fn timeout(text: &str) -> Option<Duration> {
    let (digits, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    if digits.is_empty() || digits.len() > 8 || !digits.bytes().all(|digit| digit.is_ascii_digit()) {
        return None;
    }
    let number: u64 = digits.parse().ok()?;
    Some(match unit {
        "H" => Duration::from_secs(number * 3600),
        "M" => Duration::from_secs(number * 60),
        "S" => Duration::from_secs(number),
        "m" => Duration::from_millis(number),
        "u" => Duration::from_micros(number),
        "n" => Duration::from_nanos(number),
        _ => return None,
    })
}

/// Waits for a future, but not longer than `time`. A future that never waits needs no timer, and most calls are one.
pub(crate) async fn within<F: Future + Unpin>(time: Duration, mut future: F) -> Result<F::Output, Elapsed> {
    let first = std::future::poll_fn(|cx| Poll::Ready(Pin::new(&mut future).poll(cx)));
    match first.await {
        Poll::Ready(output) => Ok(output),
        Poll::Pending => Box::pin(tokio::time::timeout(time, future)).await,
    }
}

/// How the values of a call are encoded.
pub(crate) enum Form<'a> {
    /// As between nodes.
    Compact(Option<WrittenArguments>),
    /// As the pieces of JSON. The layout is that of the method's own error.
    Json(Option<&'a Layout>),
}

/// Calls a method. Dropping the future cancels the call. Streams in both directions end when the gateway stops.
pub(crate) async fn call(
    shared: &Shared,
    actor: &NamedActor,
    method: &'static MethodInfo,
    arguments: Encoded,
    form: Form<'_>,
    options: Options,
) -> Result<Encoded, Failure> {
    let settings = shared.node.settings();
    let usual = if options.reads_stream { settings.call_timeout_max } else { settings.call_timeout };
    let timeout = options.timeout.unwrap_or(usual).min(settings.call_timeout_max);
    let mut call = IncomingCall::new(timeout);
    call.trace = options.trace;
    call.parent = Some(options.scope);
    let (written, json, layout) = match form {
        Form::Compact(written) => (written, None, None),
        Form::Json(layout) => (None, Some(&FORMS), layout),
    };
    let is_open = !arguments.streams.is_empty();
    let called = within(timeout, actor.call_with(method, arguments, written, call, json, shared.judge.clone()));
    let result = if is_open {
        let until_stop = Box::pin(async {
            tokio::select! {
                result = called => Ok(result),
                () = shared.stopping() => Err(Failure::stopped(Outcome::Unknown)),
            }
        });
        until_stop.await?
    } else {
        called.await
    };
    match result.unwrap_or_else(|_| Err(SystemError::Deadline { after: timeout, outcome: Outcome::Unknown }.into())) {
        Ok(mut result) => {
            if let Some(items) = result.streams.pop() {
                let (mut stop, stopping) = (shared.stop.subscribe(), Box::pin(shared.stopping()));
                if *stop.borrow() {
                    stop.mark_changed();
                }
                result.streams.push(Box::pin(UntilStop { items: Some(items), stop, stopping }));
            }
            Ok(result)
        }
        Err(CallError::Actor(error)) => Err(Failure::of_method(error, layout, shared.settings.style)),
        Err(CallError::System(SystemError::BadArguments { why, .. })) if json.is_some() => {
            Err(Failure::new(tonic::Code::InvalidArgument, why))
        }
        Err(CallError::System(error)) => Err(Failure::of_system(&error)),
    }
}

/// The items of a returned stream, which fails when the gateway stops.
struct UntilStop {
    /// `None` after that.
    items: Option<EncodedItems>,
    stop: watch::Receiver<bool>,
    /// Polling it takes a lock, so it only wakes a stream that waits.
    stopping: BoxFuture<'static, ()>,
}

impl Stream for UntilStop {
    type Item = Result<bytes::Bytes, SystemError>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let Self { items, stop, stopping } = &mut *self;
        let Some(open) = items else { return Poll::Ready(None) };
        if !stop.has_changed().unwrap_or(true) {
            let next = open.as_mut().poll_next(cx);
            if next.is_ready() || stopping.as_mut().poll(cx).is_pending() {
                return next;
            }
        }
        *items = None;
        Poll::Ready(Some(Err(SystemError::ShuttingDown)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timeout_has_up_to_eight_digits_and_a_unit() {
        let expected = [("1H", 3_600_000), ("2M", 120_000), ("3S", 3000), ("4m", 4), ("5000u", 5), ("6000000n", 6)];
        for (text, milliseconds) in expected {
            assert_eq!(timeout(text), Some(Duration::from_millis(milliseconds)), "{text}");
        }
        for text in ["", "S", "1", "1s", "-1S", "+1S", "123456789S", "1ü"] {
            assert_eq!(timeout(text), None, "{text}");
        }
    }
}
