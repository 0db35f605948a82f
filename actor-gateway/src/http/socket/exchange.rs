//! One request on a socket, and the messages of its answer.

use std::{
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU32, Ordering},
    },
    task::{Context, Poll, ready},
};

use actor_core::Outcome;
use axum::{
    body::{Body, HttpBody as _, to_bytes},
    http::{Extensions, HeaderName, HeaderValue, Request, Response, header, request::Parts},
};
use futures_util::{FutureExt as _, Stream, task::AtomicWaker};
use tokio::task::JoinHandle;
use tonic::Code;

use super::message::{self, Post};
use crate::{
    Client,
    catalog::failure::Failure,
    http::{self, readmission::copied},
    server::shared::Shared,
};

/// The parts of a stream that may be sent before the client has read them. A page cannot stop reading its socket.
const UNREAD_MAX: u32 = 16;
/// Events that are ready together are joined, until a part has this many bytes.
const PART_LENGTH: usize = 16 * 1024;

/// The headers that a message may always have. A proxy may rely on being the only one to set any other.
const OWN_HEADERS: [&str; 9] = [
    "accept",
    "authorization",
    "content-type",
    "grpc-timeout",
    "idempotency-key",
    "idempotency-oldest",
    "last-event-id",
    "traceparent",
    "tracestate",
];

/// What all requests of a socket take from its handshake.
pub(super) struct Handshake {
    pub(super) shared: Arc<Shared>,
    client: Client,
    headers: Box<[(HeaderName, HeaderValue)]>,
    extensions: Extensions,
}

impl Handshake {
    pub(super) fn new(shared: Arc<Shared>, client: Client, head: Parts) -> Self {
        let is_kept = |name: &str| {
            let is_of_one_request = OWN_HEADERS.contains(&name) || name.starts_with("content-");
            let is_of_socket = matches!(name, "connection" | "upgrade") || name.starts_with("sec-websocket-");
            name == "authorization" || !(is_of_one_request || is_of_socket)
        };
        let headers = head.headers.iter().filter(|(name, _)| is_kept(name.as_str()));
        let headers = headers.map(|(name, value)| (name.clone(), copied(value))).collect();
        Self { shared, client, headers, extensions: head.extensions }
    }

    /// Returns the request that a message stands for.
    fn request(&self, Post { path, mut headers, body }: Post) -> Result<Request<Body>, Failure> {
        let is_allowed = |name: &HeaderName| {
            let is_listed = self.shared.settings.socket_headers.iter().any(|known| **known == *name.as_str());
            OWN_HEADERS.contains(&name.as_str()) || (is_listed && self.headers.iter().all(|(known, _)| known != name))
        };
        if let Some(name) = headers.keys().find(|name| !is_allowed(name)) {
            let why = format!("a message cannot have the header `{name}` (see `Gateway::socket_header`)");
            return Err(Failure::new(Code::InvalidArgument, why).named("header-refused"));
        }
        let has_token = headers.contains_key(header::AUTHORIZATION);
        for (name, value) in self.headers.iter().filter(|(name, _)| !has_token || name != header::AUTHORIZATION) {
            headers.append(name, value.clone());
        }
        let mut request = Request::new(Body::from(body));
        (*request.method_mut(), *request.uri_mut()) = (axum::http::Method::POST, path);
        (*request.headers_mut(), *request.extensions_mut()) = (headers, self.extensions.clone());
        Ok(request)
    }
}

/// How the messages of the client reach an exchange.
#[derive(Default)]
pub(super) struct Control {
    unread: AtomicU32,
    is_cancelled: AtomicBool,
    waker: AtomicWaker,
}

impl Control {
    pub(super) fn read(&self, count: u32) {
        self.unread.store(self.unread.load(Ordering::Relaxed).saturating_sub(count), Ordering::Relaxed);
        self.waker.wake();
    }

    pub(super) fn cancel(&self) {
        self.is_cancelled.store(true, Ordering::Relaxed);
        self.waker.wake();
    }
}

/// The messages for one request.
pub(super) struct Exchange {
    id: u64,
    control: Arc<Control>,
    stage: Stage,
}

enum Stage {
    /// The call has a task, so that it ends and frees its permit even while the client does not read. `_counted` is a
    /// clone of the socket's counter of calls.
    Calling {
        task: Task,
        _counted: Arc<()>,
    },
    Streaming(Body),
    Ending,
    Over,
}

/// Returns the first message, and the rest of a stream. Dropping it cancels the call.
struct Task(JoinHandle<(Vec<u8>, Option<Body>)>);

impl Drop for Task {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// A message to the client.
pub(super) struct Outgoing {
    pub(super) text: Vec<u8>,
    /// The id of the request, if this is its last message.
    pub(super) ends: Option<u64>,
}

impl Exchange {
    /// Begins a request, and counts it among the `calls` until its answer begins.
    pub(super) fn begin(
        handshake: &Handshake,
        (id, post): (u64, Post),
        calls: &Arc<()>,
    ) -> Result<(Self, Arc<Control>), Failure> {
        let request = handshake.request(post)?;
        let (shared, client) = (handshake.shared.clone(), handshake.client.clone().with_token(&request));
        shared.settings.access.authenticate(&client)?;
        let task =
            Task(tokio::spawn(async move { first_message(id, http::serve(&shared, &client, request).await).await }));
        let control = Arc::new(Control::default());
        Ok((Self { id, control: control.clone(), stage: Stage::Calling { task, _counted: calls.clone() } }, control))
    }

    /// Returns the events that are ready as one part, or `None` at the end.
    fn poll_part(&mut self, cx: &mut Context<'_>) -> Poll<Option<Vec<u8>>> {
        let mut part: Option<Vec<u8>> = None;
        while let Stage::Streaming(body) = &mut self.stage
            && part.as_ref().is_none_or(|part| part.len() < PART_LENGTH)
        {
            match (Pin::new(body).poll_frame(cx).map(|frame| frame?.ok()?.into_data().ok()), &mut part) {
                (Poll::Ready(Some(event)), Some(part)) => part.extend_from_slice(&event),
                (Poll::Ready(Some(event)), None) => part = Some(message::part(self.id, &event)),
                (Poll::Ready(None), _) => self.stage = Stage::Ending,
                (Poll::Pending, Some(_)) => break,
                (Poll::Pending, None) => return Poll::Pending,
            }
        }
        Poll::Ready(part)
    }
}

impl Stream for Exchange {
    type Item = Outgoing;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Outgoing>> {
        let this = &mut *self;
        this.control.waker.register(cx.waker());
        let text = match &mut this.stage {
            _ if this.control.is_cancelled.load(Ordering::Relaxed) => return Poll::Ready(None),
            Stage::Over => return Poll::Ready(None),
            Stage::Calling { task, .. } => {
                let lost = |_| {
                    let failure = Failure::new(Code::Unknown, "the request was interrupted");
                    (refusal(this.id, &failure.with_outcome(Outcome::Unknown)), None)
                };
                let (text, rest) = ready!(task.0.poll_unpin(cx)).unwrap_or_else(lost);
                this.stage = rest.map_or(Stage::Over, Stage::Streaming);
                text
            }
            Stage::Streaming(_) if this.control.unread.load(Ordering::Relaxed) >= UNREAD_MAX => return Poll::Pending,
            Stage::Streaming(_) | Stage::Ending => {
                let part = ready!(this.poll_part(cx));
                this.control.unread.fetch_add(1, Ordering::Relaxed);
                part.unwrap_or_else(|| {
                    this.stage = Stage::Over;
                    message::end(this.id)
                })
            }
        };
        Poll::Ready(Some(Outgoing { text, ends: matches!(this.stage, Stage::Over).then_some(this.id) }))
    }
}

async fn first_message(id: u64, response: Response<Body>) -> (Vec<u8>, Option<Body>) {
    let (head, body) = response.into_parts();
    let head = (head.status.as_u16(), &head.headers);
    if body.size_hint().exact().is_none() {
        return (message::answer(id, head, true, &[]), Some(body));
    }
    // A body of a known length is in memory.
    (message::answer(id, head, false, &to_bytes(body, usize::MAX).await.unwrap_or_default()), None)
}

/// Returns the answer to a request that has failed.
pub(super) fn refusal(id: u64, failure: &Failure) -> Vec<u8> {
    let response = failure.to_response();
    message::answer(id, (response.status().as_u16(), response.headers()), false, failure.to_json().as_bytes())
}
