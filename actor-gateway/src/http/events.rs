//! Streams as server-sent events.

use std::{
    convert::Infallible,
    pin::Pin,
    task::{Context, Poll, ready},
    time::Duration,
};

use axum::{
    body::{Body, Bytes, HttpBody},
    http::{Response, header},
    response::IntoResponse as _,
};
use futures_util::stream::BoxStream;
use hyper::body::Frame;
use tokio::{
    sync::OwnedSemaphorePermit,
    time::{Instant, Sleep, sleep},
};

use crate::{catalog::failure::Failure, server::handover::Lasting};

/// A comment is sent after this time, so that proxies and clients know that the stream is alive.
const COMMENT_INTERVAL: Duration = Duration::from_secs(15);

/// Events as they are sent, until a failure.
pub(crate) type Frames = BoxStream<'static, Result<Bytes, Failure>>;

/// Returns the event for a value. `id` and `json` are one line each.
pub(crate) fn frame(id: Option<&str>, json: &str) -> Bytes {
    let id = id.map(|id| format!("id: {id}\n")).unwrap_or_default();
    [&id, "data: ", json, "\n\n"].concat().into()
}

/// The body of a stream. Its last event is `end` or `error`.
pub(crate) struct Events {
    /// `None` after the end.
    frames: Option<Frames>,
    /// `true` if the client may come back after an error. It then needs to know the error's status.
    is_resumable: bool,
    comment: Pin<Box<Sleep>>,
    _permit: Option<OwnedSemaphorePermit>,
}

impl Events {
    pub(crate) fn respond(frames: Frames, is_resumable: bool, permit: Option<OwnedSemaphorePermit>) -> Response<Body> {
        let comment = Box::pin(sleep(COMMENT_INTERVAL));
        let events = Self { frames: Some(frames), is_resumable, comment, _permit: permit };
        let headers = [(header::CONTENT_TYPE, "text/event-stream"), (header::CACHE_CONTROL, "no-cache")];
        // nginx would otherwise hold events back.
        let mut response = (headers, [("x-accel-buffering", "no")], Body::new(events)).into_response();
        if is_resumable {
            response.extensions_mut().insert(Lasting);
        }
        response
    }

    fn poll_bytes(&mut self, cx: &mut Context<'_>) -> Poll<Option<Bytes>> {
        let Some(frames) = &mut self.frames else { return Poll::Ready(None) };
        let last = match frames.as_mut().poll_next(cx) {
            Poll::Ready(Some(Ok(frame))) => return Poll::Ready(Some(frame)),
            Poll::Ready(Some(Err(failure))) if self.is_resumable => {
                let fields = failure.to_json().split_off(1);
                let retry = if failure.is_transient() { "retry: 250\n" } else { "" };
                format!("event: error\n{retry}data: {{\"status\":{},{fields}\n\n", failure.status().as_u16())
            }
            Poll::Ready(Some(Err(failure))) => format!("event: error\ndata: {}\n\n", failure.to_json()),
            Poll::Ready(None) => "event: end\ndata: null\n\n".into(),
            Poll::Pending => {
                ready!(self.comment.as_mut().poll(cx));
                self.comment.as_mut().reset(Instant::now() + COMMENT_INTERVAL);
                return Poll::Ready(Some(Bytes::from_static(b":\n\n")));
            }
        };
        self.frames = None;
        Poll::Ready(Some(last.into()))
    }
}

impl HttpBody for Events {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        self.poll_bytes(cx).map(|bytes| bytes.map(|bytes| Ok(Frame::data(bytes))))
    }
}
