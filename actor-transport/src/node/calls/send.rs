//! Calls and messages to other nodes, from their first poll to the decoded reply.

use std::{
    future::poll_fn,
    ops::Deref,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, Waker, ready},
    time::Duration,
};

use actor_core::{
    ActorId, AnyResult, Awaited, AwaitedResult, BoxFuture, CallSide, ChainContent, EncodeBuffer, ErrorType, MethodInfo,
    MethodTypes, NodeId, Outcome, Refusal, RemoteCall, SystemError, catch_panic,
};
use actor_wire::now;
use bytes::Bytes;
use tracing::{Span, level_filters::LevelFilter};

use super::{
    arguments::{NodeEncoder, decode_here},
    encoded::Encoded,
    reply_cell::{CellContent, ReplyCell},
};
use crate::{
    node::{
        Inner, Link, Node,
        link::shared_session::SentBy,
        runtimes::before,
        streams::remote::{end_with_call, is_list},
    },
    protocol::{CallKey, CastKey, MethodKey, OutgoingCall, ReplyBody, begin_chain, feature},
};

/// A link. It is only reference-counted if the handle does not hold it.
pub(crate) enum ToLink<'a> {
    Known(&'a Link),
    Found(Arc<Link>),
}

impl Deref for ToLink<'_> {
    type Target = Link;

    #[inline]
    fn deref(&self) -> &Link {
        match self {
            Self::Known(link) => link,
            Self::Found(link) => link,
        }
    }
}

/// Decodes a reply, which must not have any bytes left over.
///
/// This runs the user's `Deserialize` impl on data from a peer. If the impl panics, the reply counts as bad, and the
/// caller does not panic.
pub(crate) fn decode<T>(
    mut body: Bytes,
    decode: impl FnOnce(&mut Bytes) -> Result<T, actor_core::CodecError>,
) -> Result<T, Box<str>> {
    match catch_panic(|| decode(&mut body)) {
        Ok(Ok(value)) => match body.len() {
            0 => Ok(value),
            _ if is_list(&body) => Ok(value),
            left => Err(format!("{left} bytes follow it").into()),
        },
        Ok(Err(error)) => Err(error.to_string().into()),
        Err(_) => Err("a `Deserialize` impl panicked".into()),
    }
}

/// Returns the key of a method. `types` are those of a call over this link.
#[inline]
pub(crate) fn key_of(method: &'static MethodInfo, types: Option<(MethodTypes, &Link)>) -> MethodKey<'static> {
    let structure = types.map_or(0, |(types, link)| types.structure(&link.context));
    MethodKey { hash: method.hash(), name: method.name(), signature: method.signature(), structure }
}

#[inline]
pub(crate) fn outgoing<'a>(
    instance: u64,
    method: MethodKey<'a>,
    call: &RemoteCall,
    chain: &'a [u8],
) -> OutgoingCall<'a> {
    OutgoingCall {
        instance,
        method,
        deadline: call.deadline,
        timeout: call.timeout,
        trace: call.trace.map(|trace| trace.to_bytes()),
        chain,
    }
}

#[inline]
pub(crate) fn encode_chain(call: &RemoteCall, is_json: bool) -> Vec<u8> {
    let is_empty = call.parent.is_none() && call.once.is_none() && call.credential.is_none() && !is_json;
    if is_empty { Vec::new() } else { encode_links(call, is_json) }
}

fn encode_links(call: &RemoteCall, is_json: bool) -> Vec<u8> {
    let links = ChainContent { parent: call.parent.clone(), once: call.once, is_json }.to_links();
    let front = call.credential.as_ref().map(|credential| begin_chain(credential.reveal().as_bytes()));
    // A chain consists of strings and numbers, so encoding it cannot fail.
    postcard::to_extend(&links, front.unwrap_or_default()).unwrap_or_default()
}

/// Adds the method's name to an error. The protocol does not always know it.
pub(crate) fn name_method(error: SystemError, method: &'static MethodInfo) -> SystemError {
    match error {
        SystemError::Unencodable { why, .. } => SystemError::Unencodable { method: method.name().into(), why },
        error => error,
    }
}

/// A call, from its start to its decoded reply. An `async fn` would hold the arguments and the link several times over.
struct Calling<'a> {
    node: &'a Node,
    target: ActorId,
    method: &'static MethodInfo,
    /// The arguments, which are sent at the first poll.
    invocation: Option<NodeEncoder>,
    call: RemoteCall,
    reply: Option<PendingReply<'a>>,
    /// The structure of the method's types.
    structure: u64,
    /// Set for a call that takes a route.
    routed: Option<BoxFuture<'static, Result<RoutedReply, SystemError>>>,
}

impl AwaitedResult<Node> for Calling<'_> {
    fn poll_result(mut self: Pin<&mut Self>, cx: &mut Context<'_>, result: &mut dyn AnyResult<Node>) -> Poll<Ended> {
        let Self { node, method, call, reply, structure, .. } = &mut *self;
        let Some(pending) = reply else { return self.poll_unsent(cx, result) };
        let reply = ready!(pending.poll(cx)).map_err(|error| node.call_failed(method, call, error))?;
        // Computed, because reading the clock takes longer.
        let elapsed = pending.link.time_since_start(call);
        node.inner.statistics.count_and_time(method, CallSide::Caller, elapsed);
        let decoded = decode_reply(reply, *structure, &pending.link, result);
        Poll::Ready(conclude(decoded, result, &node.inner, method, elapsed))
    }
}

impl Calling<'_> {
    #[inline]
    fn poll_unsent(&mut self, cx: &mut Context<'_>, result: &mut dyn AnyResult<Node>) -> Poll<Ended> {
        let Self { node, target, method, invocation, call, reply, structure, .. } = self;
        let is_plain = node.known_link(target.node()).is_some() || node.is_plain_and_remote(target);
        let Some(arguments) = invocation.as_mut().filter(|_| is_plain && !node.inner.is_behind()) else {
            return self.poll_routed(cx, result);
        };
        let sent = node.send_call(target, method, arguments, call, structure, cx.waker());
        *invocation = None;
        *reply = Some(sent.map_err(|error| node.call_failed(method, call, error))?);
        Poll::Pending
    }

    #[inline(never)]
    fn poll_routed(&mut self, cx: &mut Context<'_>, result: &mut dyn AnyResult<Node>) -> Poll<Ended> {
        let Self { node, target, method, invocation, call, routed, .. } = self;
        if let Some(arguments) = invocation.take() {
            let call = RoutedCall { target: *target, method, arguments, options: call.clone() };
            let is_plain = node.is_plain_and_remote(target);
            *routed = Some(if is_plain { Box::pin(node.clone().call_encoded(call)) } else { node.call_by_route(call) });
        }
        let answer = ready!(routed.as_mut().ok_or(SystemError::Cancelled)?.as_mut().poll(cx))?;
        let (decoded, elapsed) = answer.decode(&node.inner, result);
        Poll::Ready(conclude(decoded, result, &node.inner, method, elapsed))
    }
}

/// `Ok` if the method has returned a value or its own error.
type Ended = Result<(), SystemError>;

/// The error says why a reply could not be decoded.
type Decoded = Result<(), Box<str>>;

#[inline]
fn decode_reply(reply: ReplyBody, structure: u64, link: &Link, result: &mut dyn AnyResult<Node>) -> Decoded {
    let (context, is_value) = (link.context_of(&reply, structure), matches!(reply, ReplyBody::Value(_)));
    let (ReplyBody::Value(body) | ReplyBody::Thrown(body)) = reply;
    decode(body, |body| link.decode(body, |body| result.decode(is_value, body, &context)))
}

/// Ends a call that has a reply, and counts it if it has failed.
#[inline]
fn conclude(
    decoded: Decoded,
    result: &dyn AnyResult<Node>,
    inner: &Inner,
    method: &'static MethodInfo,
    elapsed: Duration,
) -> Ended {
    let ended = decoded.map_err(|why| SystemError::BadReply { method: method.name().into(), why });
    if let Some(class) = ended.as_ref().map_or_else(|error| Some(ErrorType::of(error)), |()| result.thrown()) {
        inner.statistics.failed_after(method, CallSide::Caller, class, elapsed);
    }
    ended
}

/// A call or a message with its arguments, for a route.
pub(crate) struct RoutedCall {
    pub(crate) target: ActorId,
    pub(crate) method: &'static MethodInfo,
    pub(crate) arguments: NodeEncoder,
    pub(crate) options: RemoteCall,
}

/// A method's value or its own error, not decoded yet, and the time that the call has taken.
pub(crate) enum RoutedReply {
    /// The reply of a peer. `structure` is this node's structure of the method's types.
    OfPeer { link: Arc<Link>, reply: ReplyBody, structure: u64, elapsed: Duration },
    /// A result that was encoded on this node.
    OfThisNode { result: Result<Encoded, Encoded>, elapsed: Duration },
}

impl RoutedReply {
    /// Decodes the reply into `result`. Also returns the time that the call has taken.
    fn decode(self, inner: &Arc<Inner>, result: &mut dyn AnyResult<Node>) -> (Decoded, Duration) {
        let (encoded, elapsed) = match self {
            Self::OfPeer { link, reply, structure, elapsed } => {
                return (decode_reply(reply, structure, &link, result), elapsed);
            }
            Self::OfThisNode { result, elapsed } => (result, elapsed),
        };
        let (is_value, context) = (encoded.is_ok(), inner.decode_context());
        let (Ok(encoded) | Err(encoded)) = encoded;
        let Encoded { body, streams, actors: _alive, .. } = encoded;
        let mut streams: Vec<_> = streams.into_iter().map(Some).collect();
        let read = || decode(body, |body| result.decode(is_value, body, &context));
        (decode_here(&mut streams, &context, read), elapsed)
    }
}

impl Node {
    /// Returns a call that its first poll sends.
    #[inline]
    pub(crate) fn begin_call(
        &self,
        target: ActorId,
        method: &'static MethodInfo,
        invocation: NodeEncoder,
        call: RemoteCall,
    ) -> Awaited<'_, Self> {
        let invocation = Some(invocation);
        Box::pin(Calling { node: self, target, method, invocation, call, reply: None, structure: 0, routed: None })
    }

    /// Calls a plain actor of another node, and leaves the reply encoded. The first poll sends the call.
    pub(crate) async fn call_encoded(self, call: RoutedCall) -> Result<RoutedReply, SystemError> {
        if !self.inner.is_behind() {
            return self.call_now(call).await;
        }
        let (inner, options) = (self.inner.clone(), call.options.clone());
        Box::pin(inner.in_turn(&options, Box::pin(self.call_now(call)))).await
    }

    async fn call_now(self, call: RoutedCall) -> Result<RoutedReply, SystemError> {
        let RoutedCall { target, method, mut arguments, options } = call;
        let (failed, mut structure) = (|error| self.call_failed(method, &options, error), 0);
        if arguments.is_json {
            self.check_json(&target, method, &options).await.map_err(failed)?;
        }
        let sent = self.send_call(&target, method, &mut arguments, &options, &mut structure, Waker::noop());
        let mut pending = sent.map_err(failed)?;
        let reply = poll_fn(|cx| pending.poll(cx)).await.map_err(failed)?;
        let elapsed = pending.link.time_since_start(&options);
        self.inner.statistics.count_and_time(method, CallSide::Caller, elapsed);
        Ok(RoutedReply::OfPeer { link: pending.link.this().ok_or(SystemError::Cancelled)?, reply, structure, elapsed })
    }

    /// Waits for the connection to an actor's node, and checks that this node takes calls in JSON.
    async fn check_json(&self, target: &ActorId, method: &MethodInfo, call: &RemoteCall) -> Result<(), SystemError> {
        let link = self.inner.link_by_id(target.node())?;
        if link.features().is_none() {
            let settled = before(self.inner.runtimes.sleep_until(call.deadline), link.settled()).await;
            settled.ok_or_else(|| call.deadline_passed(Outcome::NotExecuted))?;
        }
        match link.features() {
            Some(features) if features & feature::JSON != 0 => Ok(()),
            Some(_) => Err(Refusal::NeedsTypes.error(method.name())),
            None => Err(link.failure().unwrap_or(SystemError::Cancelled)),
        }
    }

    /// Sends a one-way message, and waits until it is handed over.
    pub(crate) async fn send_cast(
        &self,
        target: &ActorId,
        method: &'static MethodInfo,
        arguments: NodeEncoder,
        options: RemoteCall,
    ) -> Result<(), SystemError> {
        if self.known_link(target.node()).is_none()
            && let Some(route) = self.inner.extensions.route(target)
        {
            self.inner.statistics.flow(method, None);
            return route.cast(&self.inner, RoutedCall { target: *target, method, arguments, options }).await;
        }
        if self.inner.is_behind() {
            let (node, target, call) = (self.clone(), *target, options.clone());
            let cast = Box::pin(async move { node.cast_now(&target, method, arguments, options).await });
            return Box::pin(self.inner.in_turn(&call, cast)).await;
        }
        self.cast_now(target, method, arguments, options).await
    }

    async fn cast_now(
        &self,
        target: &ActorId,
        method: &'static MethodInfo,
        mut arguments: NodeEncoder,
        options: RemoteCall,
    ) -> Result<(), SystemError> {
        self.inner.statistics.flow(method, Some(target.node()));
        let link = self.link_to(target, method, &mut arguments)?;
        let chain = encode_chain(&options, false);
        let key = key_of(method, options.types.map(|types| (types, &*link)));
        let outgoing = outgoing(target.instance(), key, &options, &chain);
        let key = begin_cast(&link, &outgoing, arguments.body).map_err(|error| name_method(error, method))?;
        // Otherwise the release of the last reference could overtake a cast that waits for its actor.
        let _held = key.is_waiting().then(|| self.inner.held.get(target));
        PendingCast::new(&link, key).await
    }

    /// Returns `true` if calls of this actor go straight to the link of its node.
    pub(crate) fn is_plain_and_remote(&self, target: &ActorId) -> bool {
        target.node() != self.inner.id && self.inner.extensions.route(target).is_none()
    }

    /// Passes a call to the route that claims its target. Without one, the target is an actor that has ended here.
    pub(crate) fn call_by_route(&self, call: RoutedCall) -> BoxFuture<'static, Result<RoutedReply, SystemError>> {
        // The node on which the call will run is not known yet.
        self.inner.statistics.flow(call.method, None);
        match self.inner.extensions.route(&call.target) {
            Some(route) => route.call(&self.inner, call),
            None => {
                let error = call.arguments.check(call.method.name()).err();
                Box::pin(std::future::ready(Err(error.unwrap_or_else(|| self.not_here(&call.target, call.method)))))
            }
        }
    }

    /// Returns the error for a remote call to an id of this node. Its actor has ended, or is of another type.
    fn not_here(&self, target: &ActorId, method: &MethodInfo) -> SystemError {
        match self.inner.local(target).map(|actor| actor.method(method.hash())) {
            Ok(None) => SystemError::UnknownMethod { method: method.name().into() },
            _ => SystemError::UnknownActor { actor: target.to_string().into() },
        }
    }

    /// Sends a call to another node, and sets `structure` to that of the method's types.
    fn send_call(
        &self,
        target: &ActorId,
        method: &'static MethodInfo,
        invocation: &mut NodeEncoder,
        call: &RemoteCall,
        structure: &mut u64,
        waker: &Waker,
    ) -> Result<PendingReply<'_>, SystemError> {
        end_with_call(&invocation.references);
        self.inner.statistics.flow(method, Some(target.node()));
        let link = self.link_to(target, method, invocation)?;
        let chain = encode_chain(call, invocation.is_json);
        let key = key_of(method, call.types.map(|types| (types, &*link)));
        *structure = key.structure;
        let outgoing = outgoing(target.instance(), key, call, &chain);
        PendingReply::begin(link, call.timeout, &outgoing, &mut invocation.body, waker)
    }

    /// Counts a call that has failed without a reply. Returns its error.
    #[cold]
    fn call_failed(&self, method: &'static MethodInfo, call: &RemoteCall, error: SystemError) -> SystemError {
        // The call is about to be sent again, and is counted then.
        if Refusal::of(&error) == Some(Refusal::NeedsTypes) {
            return error;
        }
        let begun = call.deadline.checked_sub(call.timeout).unwrap_or(call.deadline);
        let elapsed = now().saturating_duration_since(begun);
        self.inner.statistics.count_and_time(method, CallSide::Caller, elapsed);
        self.inner.statistics.failed_after(method, CallSide::Caller, ErrorType::of(&error), elapsed);
        name_method(error, method)
    }

    /// Returns the link for a call to `target`, and prepares the peer for the references among the arguments.
    #[inline(always)]
    fn link_to(
        &self,
        target: &ActorId,
        method: &'static MethodInfo,
        invocation: &mut NodeEncoder,
    ) -> Result<ToLink<'_>, SystemError> {
        invocation.check(method.name())?;
        let link = match self.known_link(target.node()) {
            Some(link) => ToLink::Known(link),
            None => ToLink::Found(self.find_link(target, method)?),
        };
        if LevelFilter::current() >= LevelFilter::DEBUG {
            self.note_address(target.node());
        }
        let references = std::mem::take(&mut invocation.references);
        link.pass(references, &mut invocation.body).map_err(|what| SystemError::Overloaded { what })?;
        Ok(link)
    }

    /// Adds the address of a called node to the span of the call.
    #[cold]
    fn note_address(&self, node: NodeId) {
        let span = Span::current();
        if let Some(address) = self.inner.peers.addresses(node).first().filter(|_| !span.is_disabled()) {
            let (server, port) = address.server();
            span.record("server.address", server);
            if let Some(port) = port {
                span.record("server.port", port);
            }
        }
    }

    fn find_link(&self, target: &ActorId, method: &'static MethodInfo) -> Result<Arc<Link>, SystemError> {
        if target.node() == self.inner.id {
            return Err(self.not_here(target, method));
        }
        let link = self.inner.link_by_id(target.node())?;
        self.remember_link(&link);
        Ok(link)
    }
}

/// Starts a call over a known link. It stays behind the earlier calls and casts to the actor `behind`.
pub(crate) fn begin(
    link: Arc<Link>,
    behind: Option<u64>,
    call: &OutgoingCall<'_>,
    mut body: EncodeBuffer,
) -> Result<PendingReply<'static>, SystemError> {
    let Some(behind) = behind else {
        let remaining = call.deadline.saturating_duration_since(now());
        return PendingReply::begin(ToLink::Found(link), remaining, call, &mut body, Waker::noop());
    };
    let cell = Arc::new(ReplyCell::new(Waker::noop().clone()));
    let key = link.session.update(SentBy::LastCaller, |session| {
        link.admit(body.len())?;
        session.call_behind(now(), behind, cell.clone(), call, body)
    })?;
    Ok(PendingReply { link: ToLink::Found(link), key: Some(key), cell })
}

/// Queues a cast. A [`PendingCast`] then waits until it is handed over.
#[inline]
pub(crate) fn begin_cast(link: &Link, call: &OutgoingCall<'_>, body: EncodeBuffer) -> Result<CastKey, SystemError> {
    link.with(|session| {
        link.admit(body.len())?;
        session.cast(now(), call, body)
    })
}

/// Waits for the reply to a call. If dropped early, cancels the call.
pub(crate) struct PendingReply<'a> {
    link: ToLink<'a>,
    key: Option<CallKey>,
    cell: Arc<ReplyCell>,
}

impl<'a> PendingReply<'a> {
    /// Sends a call that has `remaining` left until its deadline.
    #[inline(always)]
    fn begin(
        link: ToLink<'a>,
        remaining: Duration,
        call: &OutgoingCall<'_>,
        body: &mut EncodeBuffer,
        waker: &Waker,
    ) -> Result<Self, SystemError> {
        let cell = Arc::new(ReplyCell::new(waker.clone()));
        let recipient = cell.clone();
        let key = link.session.update(SentBy::LastCaller, |session| {
            link.admit(body.len())?;
            session.call_for(Some(recipient), remaining, call, body)
        })?;
        Ok(Self { link, key: Some(key), cell })
    }

    #[inline]
    pub(crate) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Result<ReplyBody, SystemError>> {
        let Some(key) = self.key else { return Poll::Ready(Err(SystemError::Cancelled)) };
        let reply = match ready!(self.cell.poll(cx.waker())) {
            CellContent::Reply(reply) => {
                self.link.session.reply_taken();
                Ok(reply)
            }
            CellContent::Ended => ready!(self.link.with(|session| session.poll_reply(key, cx.waker()))),
        };
        self.key = None;
        Poll::Ready(reply)
    }

    fn cancel(&self, key: CallKey) {
        if self.cell.abandon() {
            self.link.session.reply_taken();
            self.link.inner.statistics.late_reply();
        }
        self.link.with(|session| session.cancel(now(), key));
    }
}

impl Drop for PendingReply<'_> {
    #[inline]
    fn drop(&mut self) {
        if let Some(key) = self.key.take() {
            self.cancel(key);
        }
    }
}

/// Waits until a cast is handed over. If dropped early, takes the cast back.
pub(crate) struct PendingCast<'a> {
    link: &'a Link,
    key: Option<CastKey>,
}

impl<'a> PendingCast<'a> {
    pub(crate) fn new(link: &'a Link, key: CastKey) -> Self {
        Self { link, key: Some(key) }
    }
}

impl Future for PendingCast<'_> {
    type Output = Result<(), SystemError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let Some(key) = self.key else { return Poll::Ready(Err(SystemError::Cancelled)) };
        let polled = self.link.session.update(SentBy::NextOperation, |session| session.poll_cast(key, cx.waker()));
        if polled.is_ready() {
            self.key = None;
        }
        polled
    }
}

impl Drop for PendingCast<'_> {
    fn drop(&mut self) {
        if let Some(key) = self.key.take() {
            self.link.with(|session| session.cancel_cast(now(), key));
        }
    }
}
