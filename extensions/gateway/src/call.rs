//! Calls a method for a client, whatever protocol the client speaks.

use std::{
    future::poll_fn,
    pin::{Pin, pin},
    task::{Context, Poll},
    time::Duration,
};

use actor_core::{__json::JsonForms, BoxFuture, CallError, IncomingCall, MethodInfo, OnceId, Outcome, SystemError};
use actor_node::{Encoded, NamedActor, WrittenArguments};
use axum::http::StatusCode;
use bytes::Bytes;
use futures_util::{Stream, future::Either, stream::BoxStream};
use tokio::{sync::watch, time::error::Elapsed};
use tonic::Code;

use crate::{
    catalog::{failure::Failure, options::Options},
    http::{
        idempotency::NEEDS_USER,
        json::{FORMS, Layout},
    },
    server::shared::Shared,
};

/// Waits for a future, but not longer than `time`.
///
/// Most calls are ready at their first poll, so the timer is set only after that.
pub(crate) async fn within<F: Future + Unpin>(time: Duration, mut future: F) -> Result<F::Output, Elapsed> {
    let first = poll_fn(|cx| Poll::Ready(Pin::new(&mut future).poll(cx)));
    match first.await {
        Poll::Ready(output) => Ok(output),
        Poll::Pending => Box::pin(tokio::time::timeout(time, future)).await,
    }
}

/// How the values of a call are encoded.
pub(crate) enum Encoding {
    /// In the encoding that nodes use among themselves. The schemas say which fields of the arguments may be absent.
    Compact(Option<WrittenArguments>),
    /// As JSON that is split into its tokens, which are called *pieces* (see `http/json/`).
    Json,
}

impl Encoding {
    fn parts(self) -> (Option<WrittenArguments>, Option<&'static JsonForms>) {
        match self {
            Self::Compact(written) => (written, None),
            Self::Json => (None, Some(&FORMS)),
        }
    }
}

/// Calls a method. Dropping the future cancels the call.
///
/// Streams in both directions end when the gateway stops. A call that reads a stream also ends with its lease.
pub(crate) async fn call(
    shared: &Shared,
    actor: &NamedActor,
    (method, error_layout): (&'static MethodInfo, &Layout),
    arguments: Encoded,
    encoding: Encoding,
    options: &Options,
) -> Result<Encoded, Failure> {
    let takes_stream = !arguments.streams.is_empty();
    let is_json = matches!(encoding, Encoding::Json);
    let called = if actor.has_interceptors() {
        Either::Left(Box::pin(call_intercepted(shared, actor, method, arguments, encoding, options)))
    } else if options.needs_user() {
        return Err(Failure::new(Code::InvalidArgument, NEEDS_USER));
    } else {
        Either::Right(try_call(shared, actor, method, arguments, encoding, options.to_call(shared)))
    };
    let result = if takes_stream {
        let until_end = Box::pin(async {
            tokio::select! {
                result = called => Ok(result),
                () = shared.stopping() => Err(Failure::new(Code::Unknown, "the server is shutting down")),
                end = poll_fn(|cx| options.lease.as_ref().map_or(Poll::Pending, |lease| lease.poll_end(cx))) => Err(end),
            }
        });
        until_end.await.map_err(|end| end.with_outcome(Outcome::Unknown))?
    } else {
        called.await
    };
    match result {
        Ok(mut result) => {
            if let Some(items) = result.streams.pop() {
                result.streams.push(Box::pin(UntilEnd::new(items, shared)));
            }
            Ok(result)
        }
        Err(CallError::Actor(error)) => Err(Failure::of_method(error, error_layout, options.style)),
        Err(CallError::System(error)) if OnceId::is_reused_key(&error) => {
            let why = "this `Idempotency-Key` was used before, with another method or other arguments";
            Err(Failure::new(Code::InvalidArgument, why)
                .named("key-reused")
                .with_http(StatusCode::UNPROCESSABLE_ENTITY))
        }
        Err(CallError::System(SystemError::BadArguments { why, .. })) if is_json => {
            Err(Failure::new(Code::InvalidArgument, why))
        }
        Err(CallError::System(error)) => Err(Failure::of_system(&error)),
    }
}

/// Calls a method within the request's time. Unlike [`call`], it passes no interceptors, and does not turn errors into a [`Failure`].
pub(crate) fn try_call(
    shared: &Shared,
    actor: &NamedActor,
    method: &'static MethodInfo,
    arguments: Encoded,
    encoding: Encoding,
    call: IncomingCall,
) -> impl Future<Output = Result<Encoded, CallError<Encoded>>> + use<> {
    let (written, json) = encoding.parts();
    let after = call.timeout;
    let called = actor.call_with(method, arguments, written, call, json, shared.judge.clone());
    let late = move |_| Err(SystemError::Deadline { after, outcome: Outcome::Unknown }.into());
    async move { within(after, called).await.unwrap_or_else(late) }
}

/// Does what [`try_call`] does, on a node with interceptors.
async fn call_intercepted(
    shared: &Shared,
    actor: &NamedActor,
    method: &'static MethodInfo,
    arguments: Encoded,
    encoding: Encoding,
    options: &Options,
) -> Result<Encoded, CallError<Encoded>> {
    let (written, json) = encoding.parts();
    let call = options.to_call(shared);
    let after = call.timeout;
    let length = arguments.body.len();
    let begin = |mut call: IncomingCall, user: Option<&str>| {
        if let Some(user) = user {
            call.repeat = options.repeat_of(Some(user));
            options.lease.iter().for_each(|lease| shared.leases.assign(lease, user));
        } else if options.needs_user() {
            return Err(SystemError::BadArguments { method: method.name().into(), why: NEEDS_USER.into() });
        }
        Ok(actor.begin_call(method, arguments, written, call, json, shared.judge.clone()))
    };
    let called = pin!(actor.call_intercepted(method, length, call, options.token(), begin));
    let late = |_| Err(SystemError::Deadline { after, outcome: Outcome::Unknown }.into());
    within(after, called).await.unwrap_or_else(late)
}

/// The items of a stream, which fails when the gateway stops.
pub(crate) struct UntilEnd<E> {
    /// `None` once the stream has failed for that reason.
    items: Option<BoxStream<'static, Result<Bytes, E>>>,
    /// Checked before each item. Any change means that the gateway stops.
    stop: watch::Receiver<bool>,
    /// Wakes a waiting stream when the gateway stops. Polling it takes a lock, so it is polled only if no item is
    /// ready.
    end: BoxFuture<'static, ()>,
}

impl<E> UntilEnd<E> {
    pub(crate) fn new(items: BoxStream<'static, Result<Bytes, E>>, shared: &Shared) -> Self {
        let mut stop = shared.stop.subscribe();
        // A new receiver counts the current value as seen, so it would miss an earlier stop.
        if *stop.borrow() {
            stop.mark_changed();
        }
        Self { items: Some(items), stop, end: Box::pin(shared.stopping()) }
    }
}

impl<E: From<SystemError>> Stream for UntilEnd<E> {
    type Item = Result<Bytes, E>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let Self { items, stop, end } = &mut *self;
        let Some(open) = items else { return Poll::Ready(None) };
        let is_running = stop.has_changed().is_ok_and(|has_changed| !has_changed);
        if is_running {
            if let next @ Poll::Ready(_) = open.as_mut().poll_next(cx) {
                return next;
            }
            std::task::ready!(end.as_mut().poll(cx));
        }
        *items = None;
        Poll::Ready(Some(Err(SystemError::ShuttingDown.into())))
    }
}
