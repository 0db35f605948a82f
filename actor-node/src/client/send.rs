//! Sends calls and one-way messages, wherever their actors run, and decodes the replies.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, Waker, ready},
    time::Duration,
};

use actor_core::{
    __intercept::Interceptors, __json::Piece, AnyResult, Awaited, AwaitedResult, BoxFuture, CallSide, CodecError,
    ErrorType, Header, MethodInfo, MethodTypes, NameTable, NodeId, Outcome, SystemError, catch_panic,
};
use actor_wire::{IN_PAGE, forms::Refusal, now};
use bytes::Bytes;
use tracing::Span;

use super::{
    pending::{PendingCast, PendingReply},
    request::Request,
};
use crate::{
    client::{forwarder::Forwarded, intercepted},
    message::{arguments::decode_here, encoded::Encoded, stream_list::is_stream_list},
    node::{Inner, Node, PeerLink},
    protocol::{ReplyBody, feature},
    runtime::before,
    streams::remote::end_with_call,
};

impl Node {
    /// Sends a request. The result has to be polled at once, so that requests keep their order.
    ///
    /// A caller that passes its `waker` can leave out that poll if the result [has it](Sending::has_waker).
    #[inline(always)]
    pub(crate) fn send(&self, mut request: Request, waker: &Waker) -> Sending {
        let inner = &self.inner;
        let target = request.target;
        if !request.is_attempt
            && !request.is_intercepted
            && let Some(interceptors) = Interceptors::of_call(&request.header)
        {
            return Sending::Later(intercepted::send(self.clone(), interceptors, request));
        }
        if self.known_link(target.node()).is_none() {
            if let Some(route) = inner.extensions.route(&target) {
                // The node on which the method will run is not known yet.
                inner.statistics.flow(request.method, None);
                return route.send(inner, request, waker);
            } else if target.node() == inner.id {
                return Sending::Later(failed(not_here(inner, &request)));
            }
        }
        if !IN_PAGE && (inner.is_behind() || request.header.is_json()) {
            return Sending::Later(self.clone().send_later(request));
        }
        self.send_to_peer(&mut request, waker)
    }

    /// Sends a call, for a caller that knows the type of its result.
    #[inline(never)]
    pub(crate) fn begin_call(&self, request: Request, waker: &Waker) -> Awaited<'_, Self> {
        Box::pin(TypedReply { inner: &self.inner, method: request.method, sending: self.send(request, waker) })
    }

    /// Sends a request that has to wait first. After a stall of the runtime, it waits until the node has caught up with
    /// its connections. A call in JSON waits until the peer is known to take JSON.
    #[cold]
    fn send_later(self, mut request: Request) -> Replying {
        let inner = self.inner.clone();
        let header = request.header.times_to_begin();
        request.is_new = false;
        let sending = Box::pin(async move {
            if !IN_PAGE && request.header.is_json() {
                let checked = self.check_json(request.target.node(), request.method, &request.header).await;
                checked.map_err(|error| SentCall::of(&request).failed(&self.inner, error))?;
            }
            self.send_to_peer(&mut request, Waker::noop()).await
        });
        if inner.is_behind() {
            Box::pin(async move { inner.catching_up.requests.in_turn(&inner, &header, sending).await })
        } else {
            sending
        }
    }

    /// Waits for the connection to a node, and checks that it takes calls in JSON.
    async fn check_json(&self, node: NodeId, method: &MethodInfo, header: &Header) -> Result<(), SystemError> {
        let link = self.link_to(node)?;
        if link.features().is_none() {
            let header = header.times_to_begin();
            let settled = before(self.inner.runtimes.sleep_until(header.end()), link.settled()).await;
            settled.ok_or_else(|| self.inner.unless_runtime_has_ended(header.deadline_passed(Outcome::NotExecuted)))?;
        }
        match link.features() {
            Some(features) if features & feature::JSON != 0 => Ok(()),
            Some(_) => Err(Refusal::NeedsTypes.error(method.name())),
            None => Err(link.failure().unwrap_or(SystemError::Cancelled)),
        }
    }

    /// Hands a request to the link of its actor's node. If that fails, the returned future has the error.
    fn send_to_peer(&self, request: &mut Request, waker: &Waker) -> Sending {
        let method = request.method;
        self.inner.statistics.flow(method, Some(request.target.node()));
        let sent = if request.is_one_way {
            let pending = self.link_for(request).and_then(|link| PendingCast::begin(link, request));
            pending.map(Sending::Cast).map_err(|error| name_method(error, method))
        } else {
            request.arguments.references.as_deref().inspect(|references| end_with_call(references));
            match self.link_for(request).and_then(|link| PendingReply::begin(link, request, None, waker)) {
                Ok(pending) => return Sending::Call { pending, call: SentCall::of(request) },
                Err(error) => Err(SentCall::of(request).failed(&self.inner, error)),
            }
        };
        sent.unwrap_or_else(|error| Sending::Later(failed(error)))
    }

    /// Returns the link to the node of a request's actor, which is dialed if necessary.
    #[inline(always)]
    fn link_for(&self, request: &Request) -> Result<Arc<PeerLink>, SystemError> {
        request.arguments.check(request.method.name())?;
        let node = request.target.node();
        let link = match self.known_link(node) {
            Some(link) => link.clone(),
            None => self.find_link(node)?,
        };
        if self.inner.settings.wants_spans() {
            self.note_address(node);
        }
        Ok(link)
    }

    /// Returns the link for a request whose handle knows no open one.
    #[inline(never)]
    fn find_link(&self, node: NodeId) -> Result<Arc<PeerLink>, SystemError> {
        self.link_to(node).inspect(|link| self.remember_link(link))
    }

    /// Adds the address of a called node to the span of the call.
    #[cold]
    fn note_address(&self, node: NodeId) {
        let span = Span::current();
        if let Some(address) = self.inner.peers.addresses(node).first()
            && !span.is_disabled()
        {
            let (server, port) = address.shown_server();
            span.record("server.address", server.as_str());
            if let Some(port) = port {
                span.record("server.port", port);
            }
        }
    }
}

/// A request on its way. Dropping this cancels a call, and takes back a message that is not handed over yet.
pub(crate) enum Sending {
    Call {
        pending: PendingReply,
        call: SentCall,
    },
    Cast(PendingCast),
    /// The request is in the queue of a forwarder.
    Forwarded(Forwarded),
    /// The request does not go straight into a link.
    Later(Replying),
}

/// What is needed of a call when it has ended.
pub(crate) struct SentCall {
    method: &'static MethodInfo,
    header: Header,
    instance: u64,
    is_attempt: bool,
}

impl SentCall {
    #[inline(always)]
    fn of(request: &Request) -> Self {
        let Request { method, is_attempt, .. } = *request;
        Self { method, header: request.header.times(), instance: request.target.instance(), is_attempt }
    }

    /// Does what `failed` does, for a call that was given to a link. If the peer does not know the actor, this also
    /// notes that the actor has ended.
    #[cold]
    fn failed_at(&self, link: &PeerLink, error: SystemError) -> SystemError {
        if matches!(error, SystemError::UnknownActor { .. }) {
            link.note_ended(self.instance);
        }
        self.failed(&link.inner, error)
    }

    /// Counts a failed call, unless a forwarder may send it again. Returns the error with the method's name.
    #[cold]
    fn failed(&self, inner: &Inner, error: SystemError) -> SystemError {
        if !self.is_attempt {
            count_failed_call(inner, self.method, &self.header, &error);
        }
        name_method(error, self.method)
    }
}

/// The future of a request. The request is sent at its first poll, at the latest.
pub(crate) type Replying = BoxFuture<'static, Result<Reply, SystemError>>;

/// Returns a request that has failed before it was sent.
pub(crate) fn failed(error: SystemError) -> Replying {
    Box::pin(std::future::ready(Err(error)))
}

impl Sending {
    /// Returns `true` if the waker that the request was sent with will be woken, even without a first poll.
    pub(crate) fn has_waker(&self) -> bool {
        match self {
            Self::Call { .. } => true,
            Self::Forwarded(forwarded) => forwarded.has_waker(),
            Self::Cast(_) | Self::Later(_) => false,
        }
    }

    /// Takes the request back if it waits for room on its connection, and returns `true` then.
    /// A service's forwarder does this when its actor is lost, so that the request can go to the next one.
    pub(crate) fn withdraw(&mut self) -> bool {
        match self {
            Self::Call { pending, .. } => pending.withdraw(),
            Self::Cast(pending) => pending.withdraw(),
            Self::Forwarded(_) | Self::Later(_) => false,
        }
    }
}

impl Future for Sending {
    type Output = Result<Reply, SystemError>;

    #[inline(always)]
    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        match &mut *self {
            Self::Call { pending, call } => {
                let replied = ready!(Pin::new(&mut *pending).poll(cx));
                let link = pending.link.clone();
                let body = replied.map_err(|error| call.failed_at(&link, error))?;
                // Computed, because reading the clock takes longer.
                let elapsed = link.time_since_start(&call.header);
                link.inner.statistics.count_and_time(call.method, CallSide::Caller, elapsed);
                Poll::Ready(Ok(Reply::OfPeer { link, body, structure: pending.structure, elapsed }))
            }
            Self::Cast(pending) => Pin::new(pending).poll(cx).map_ok(|()| Reply::None),
            Self::Forwarded(forwarded) => Pin::new(forwarded).poll(cx),
            Self::Later(replying) => replying.as_mut().poll(cx),
        }
    }
}

/// A method's value or its own error, not decoded yet, and the time that the call has taken.
pub(crate) enum Reply {
    /// The reply of a peer. `structure` is this node's structure of the method's types.
    OfPeer { link: Arc<PeerLink>, body: ReplyBody, structure: u64, elapsed: Duration },
    /// A result that was encoded on this node.
    OfThisNode { result: Box<Result<Encoded, Encoded>>, elapsed: Duration },
    /// A one-way message was handed over.
    None,
}

impl Reply {
    /// Returns the class of the method's own error, if that is the reply to this call. In a call that `is_json`, that error
    /// follows its JSON.
    #[inline]
    pub(crate) fn thrown(
        &self,
        inner: &Arc<Inner>,
        method: &MethodInfo,
        types: Option<MethodTypes>,
        is_json: bool,
    ) -> Option<ErrorType> {
        match self {
            Self::OfPeer { link, body: reply @ ReplyBody::Thrown(body), structure, .. } => {
                let json_length = if is_json { Piece::take_value(&mut &body[..]).map_or(0, <[u8]>::len) } else { 0 };
                Some(ErrorType::of_encoded(
                    method,
                    types,
                    &body.slice(json_length..),
                    &link.context_of(reply, *structure),
                ))
            }
            Self::OfThisNode { result, .. } => {
                let error = result.as_ref().as_ref().err()?;
                Some(ErrorType::of_encoded(method, types, &error.body, &inner.decode_context()))
            }
            Self::OfPeer { .. } | Self::None => None,
        }
    }
}

/// Waits for a reply, and decodes it into the place for its result.
struct TypedReply<'a> {
    inner: &'a Arc<Inner>,
    method: &'static MethodInfo,
    sending: Sending,
}

impl AwaitedResult<Node> for TypedReply<'_> {
    fn poll_result(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        result: &mut dyn AnyResult<Node>,
    ) -> Poll<Result<(), SystemError>> {
        let (decoded, elapsed) = match ready!(Pin::new(&mut self.sending).poll(cx))? {
            Reply::OfPeer { link, body, structure, elapsed } => {
                let context = link.context_of(&body, structure);
                let is_value = matches!(body, ReplyBody::Value(_));
                let (ReplyBody::Value(body) | ReplyBody::Thrown(body)) = body;
                (decode(body, |body| link.decode(body, None, |body| result.decode(is_value, body, &context))), elapsed)
            }
            Reply::OfThisNode { result: encoded, elapsed } => (decode_own(self.inner, *encoded, result), elapsed),
            Reply::None => return Poll::Ready(Err(SystemError::Cancelled)),
        };
        let ended = decoded.map_err(|why| SystemError::BadReply { method: self.method.name().into(), why });
        let class = match &ended {
            Ok(()) => result.thrown().map(|thrown| thrown.class(self.method)),
            Err(error) => Some(ErrorType::of(error)),
        };
        if let Some(class) = class {
            self.inner.statistics.failed_after(self.method, CallSide::Caller, class, elapsed);
        }
        Poll::Ready(ended)
    }

    fn has_waker(&self) -> bool {
        self.sending.has_waker()
    }
}

/// Decodes a result that was encoded on this node. The actors that it refers to stay alive until it is decoded.
#[inline(never)]
fn decode_own(
    inner: &Arc<Inner>,
    encoded: Result<Encoded, Encoded>,
    result: &mut dyn AnyResult<Node>,
) -> Result<(), Box<str>> {
    let is_value = encoded.is_ok();
    let context = inner.decode_context();
    let (Ok(encoded) | Err(encoded)) = encoded;
    let Encoded { body, streams, actors: _alive, .. } = encoded;
    let mut streams: Vec<_> = streams.into_iter().map(Some).collect();
    // A stored result is followed by the names of its entities.
    let names = NameTable::at_end_of(&body);
    let decode_named = |body: &mut Bytes| {
        NameTable::scope(names.as_ref(), || result.decode(is_value, body, &context))?;
        if names.as_ref().is_some_and(|names| names.bytes().len() == body.len()) {
            body.clear();
        }
        Ok(())
    };
    decode_here(&mut streams, &context, || decode(body, decode_named))
}

/// Decodes a reply. No bytes may be left over, except a list of streams after its last value.
///
/// This runs the user's `Deserialize` impl on data from a peer. If the impl panics, the reply counts as bad, and the
/// caller does not panic.
pub(crate) fn decode<T>(
    mut body: Bytes,
    decode: impl FnOnce(&mut Bytes) -> Result<T, CodecError>,
) -> Result<T, Box<str>> {
    match catch_panic(|| decode(&mut body)) {
        Ok(Ok(value)) => match body.len() {
            0 => Ok(value),
            _ if is_stream_list(&body) => Ok(value),
            left => Err(format!("{left} bytes follow it").into()),
        },
        Ok(Err(error)) => Err(error.to_string().into()),
        Err(_) => Err("a `Deserialize` impl panicked".into()),
    }
}

/// Returns the error of a remote request to an id of this node. Its actor has ended, or is of another type.
#[cold]
fn not_here(inner: &Inner, Request { target, method, arguments, .. }: &Request) -> SystemError {
    match (arguments.check(method.name()), inner.local(target).map(|actor| actor.method(method.hash()))) {
        (Err(error), _) => error,
        (_, Ok(None)) => SystemError::UnknownMethod { method: method.name().into() },
        _ => {
            let actor = target.to_string();
            inner.statistics.explained_end(&actor).unwrap_or(SystemError::UnknownActor { actor: actor.into() })
        }
    }
}

/// Counts a call that has failed without a reply.
#[cold]
pub(crate) fn count_failed_call(inner: &Inner, method: &'static MethodInfo, header: &Header, error: &SystemError) {
    // The call is about to be sent again, and is counted then.
    if Refusal::of(error) == Some(Refusal::NeedsTypes) {
        return;
    }
    let elapsed = now().saturating_duration_since(header.end().checked_sub(header.timeout).unwrap_or_else(now));
    inner.statistics.count_and_time(method, CallSide::Caller, elapsed);
    inner.statistics.failed_after(method, CallSide::Caller, ErrorType::of(error), elapsed);
    inner.failure_log.note_no_server(method, error);
}

/// Adds the method's name to an error. The protocol does not always know it.
fn name_method(error: SystemError, method: &'static MethodInfo) -> SystemError {
    match error {
        SystemError::Unencodable { why, .. } => SystemError::Unencodable { method: method.name().into(), why },
        error => error,
    }
}
