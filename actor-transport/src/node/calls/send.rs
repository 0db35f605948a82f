//! Calls and messages to other nodes, from their first poll to the decoded reply.

use std::{
    marker::PhantomData,
    ops::Deref,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, Waker, ready},
    time::Duration,
};

use actor_core::{
    ActorId, BoxFuture, CallError, CallScope, CallSide, EncodeBuffer, ErrorType, MethodInfo, MethodTypes, NodeId,
    OnceId, Postcard, RemoteCall, Reply, SystemError, catch_panic,
};
use bytes::Bytes;
use tracing::{Span, level_filters::LevelFilter};

use super::{
    arguments::NodeEncoder,
    reply_cell::{CellContent, ReplyCell},
};
use crate::{
    clock::now,
    node::{
        Link, Node,
        link::shared_session::SentBy,
        streams::remote::{end_with_call, is_list},
    },
    protocol::{CallKey, CastKey, MethodKey, OutgoingCall, ReplyBody},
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

pub(crate) fn encode<T>(value: &T, body: &mut EncodeBuffer, method: &str) -> Result<(), SystemError>
where
    Postcard: actor_core::Codec<T>,
{
    <Postcard as actor_core::Codec<T>>::encode(value, body)
        .map_err(|error| SystemError::Unencodable { method: method.into(), why: error.to_string().into() })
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
pub(crate) fn encode_chain(call: &RemoteCall) -> Vec<u8> {
    if call.parent.is_none() && call.once.is_none() { Vec::new() } else { encode_links(call) }
}

fn encode_links(call: &RemoteCall) -> Vec<u8> {
    let mut links = call.parent.as_ref().map(CallScope::to_links).unwrap_or_default();
    links.extend(call.once.map(OnceId::to_link));
    // A chain consists of strings and numbers, so encoding it cannot fail.
    postcard::to_allocvec(&links).unwrap_or_default()
}

/// Adds the method's name to an error. The protocol does not always know it.
pub(crate) fn name_method(error: SystemError, method: &'static MethodInfo) -> SystemError {
    match error {
        SystemError::Unencodable { why, .. } => SystemError::Unencodable { method: method.name().into(), why },
        error => error,
    }
}

/// A call, from its start to its decoded reply. An `async fn` would hold the arguments and the link several times over.
pub(crate) struct Calling<'a, R: Reply<Postcard>> {
    node: &'a Node,
    target: ActorId,
    method: &'static MethodInfo,
    /// The arguments, which are sent at the first poll.
    invocation: Option<NodeEncoder>,
    call: RemoteCall,
    reply: Option<PendingReply<'a>>,
    /// The structure of the method's types.
    structure: u64,
    /// Set for a call of an entity, which has to be found first, and for one of a foreign actor.
    boxed: Option<BoxFuture<'a, ResultOf<R>>>,
    value: PhantomData<fn() -> R>,
}

impl<R: Reply<Postcard>> Future for Calling<'_, R> {
    type Output = Result<R::Value, CallError<R::Error>>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let Self { node, method, call, reply, structure, .. } = &mut *self;
        let Some(pending) = reply else { return self.poll_unsent(cx) };
        let reply = match ready!(pending.poll(cx)) {
            Ok(reply) => reply,
            Err(error) => return Poll::Ready(Err(CallError::System(node.call_failed(method, call, error)))),
        };
        // Computed, because reading the clock takes longer.
        let elapsed = pending.link.time_since_start(call);
        node.inner.statistics.count_and_time(method, CallSide::Caller, elapsed);
        let result = decode_reply::<R>(reply, method, *structure, &pending.link);
        if let Err(error) = &result {
            node.inner.statistics.failed_after(method, CallSide::Caller, ErrorType::of_call(error), elapsed);
        }
        Poll::Ready(result)
    }
}

impl<'a, R: Reply<Postcard>> Calling<'a, R> {
    pub(crate) fn new(
        node: &'a Node,
        target: ActorId,
        method: &'static MethodInfo,
        invocation: NodeEncoder,
        call: RemoteCall,
    ) -> Self {
        Self {
            node,
            target,
            method,
            invocation: Some(invocation),
            call,
            reply: None,
            structure: 0,
            boxed: None,
            value: PhantomData,
        }
    }

    #[inline]
    fn poll_unsent(&mut self, cx: &mut Context<'_>) -> Poll<ResultOf<R>> {
        let Self { node, target, method, invocation, call, reply, structure, .. } = self;
        let is_boxed = target.node() == node.inner.id || target.is_entity();
        let Some(arguments) = invocation.as_mut().filter(|_| !is_boxed) else { return self.poll_boxed(cx) };
        let sent = node.send_call(target, method, arguments, call, structure, cx);
        *invocation = None;
        match sent {
            Ok(pending) => *reply = Some(pending),
            Err(error) => return Poll::Ready(Err(CallError::System(node.call_failed(method, call, error)))),
        }
        Poll::Pending
    }

    #[inline(never)]
    fn poll_boxed(&mut self, cx: &mut Context<'_>) -> Poll<ResultOf<R>> {
        if let Some(invocation) = self.invocation.take() {
            let call = self.call.clone();
            // Which node has the entity is not known yet.
            self.node.inner.statistics.flow(self.method, None);
            #[cfg(feature = "entities")]
            if self.target.is_entity() {
                self.boxed = Some(self.node.call_entity::<R>(self.target, self.method, invocation, call));
                return self.poll_boxed(cx);
            }
            self.boxed = Some(Box::pin(self.node.call_foreign::<R>(self.target, self.method, invocation, call)));
        }
        match &mut self.boxed {
            Some(calling) => calling.as_mut().poll(cx),
            None => Poll::Ready(Err(CallError::System(SystemError::Cancelled))),
        }
    }
}

type ResultOf<R> = Result<<R as Reply<Postcard>>::Value, CallError<<R as Reply<Postcard>>::Error>>;

#[inline]
fn decode_reply<R: Reply<Postcard>>(
    reply: ReplyBody,
    method: &'static MethodInfo,
    structure: u64,
    link: &Link,
) -> Result<R::Value, CallError<R::Error>> {
    let context = link.context_of(&reply, structure);
    let decoded = match reply {
        ReplyBody::Value(body) => {
            decode(body, |body| link.decode(body, |body| R::decode_value(body, &context))).map(Ok)
        }
        ReplyBody::Thrown(body) => {
            decode(body, |body| link.decode(body, |body| R::decode_error(body, &context))).map(Err)
        }
    };
    match decoded {
        Ok(result) => result.map_err(CallError::Actor),
        Err(why) => Err(CallError::System(SystemError::BadReply { method: method.name().into(), why })),
    }
}

impl Node {
    /// Sends a call to another node, and sets `structure` to that of the method's types.
    fn send_call(
        &self,
        target: &ActorId,
        method: &'static MethodInfo,
        invocation: &mut NodeEncoder,
        call: &RemoteCall,
        structure: &mut u64,
        cx: &Context<'_>,
    ) -> Result<PendingReply<'_>, SystemError> {
        end_with_call(&invocation.references);
        self.inner.statistics.flow(method, Some(target.node()));
        let link = self.link_to(target, method, invocation)?;
        let chain = encode_chain(call);
        let key = key_of(method, call.types.map(|types| (types, &*link)));
        *structure = key.structure;
        let outgoing = outgoing(target.instance(), key, call, &chain);
        PendingReply::begin(link, call.timeout, &outgoing, &mut invocation.body, cx.waker())
    }

    /// Counts a call that has failed without a reply. Returns its error.
    #[cold]
    fn call_failed(&self, method: &'static MethodInfo, call: &RemoteCall, error: SystemError) -> SystemError {
        let begun = call.deadline.checked_sub(call.timeout).unwrap_or(call.deadline);
        let elapsed = now().saturating_duration_since(begun);
        self.inner.statistics.count_and_time(method, CallSide::Caller, elapsed);
        self.inner.statistics.failed_after(method, CallSide::Caller, ErrorType::of(&error), elapsed);
        name_method(error, method)
    }

    /// Returns the link for a call to `target`, and prepares the peer for the references among the arguments.
    #[inline(always)]
    pub(crate) fn link_to(
        &self,
        target: &ActorId,
        method: &'static MethodInfo,
        invocation: &mut NodeEncoder,
    ) -> Result<ToLink<'_>, SystemError> {
        if let Some(why) = &invocation.failed {
            return Err(SystemError::Unencodable { method: method.name().into(), why: why.clone() });
        }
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
            // The reference is to an actor that has ended, or is of another type.
            return Err(match self.inner.local(target)?.method(method.hash()) {
                Some(_) => SystemError::UnknownActor { actor: target.to_string().into() },
                None => SystemError::UnknownMethod { method: method.name().into() },
            });
        }
        let link = self.inner.link_by_id(target.node())?;
        self.remember_link(&link);
        Ok(link)
    }
}

/// Starts a call over a known link.
pub(crate) fn begin(
    link: Arc<Link>,
    call: &OutgoingCall<'_>,
    mut body: EncodeBuffer,
) -> Result<PendingReply<'static>, SystemError> {
    let remaining = call.deadline.saturating_duration_since(now());
    PendingReply::begin(ToLink::Found(link), remaining, call, &mut body, Waker::noop())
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

    /// Sends a call that stays behind the earlier calls and casts to the actor `behind`.
    #[cfg(feature = "entities")]
    pub(crate) fn begin_behind(
        link: Arc<Link>,
        behind: u64,
        call: &OutgoingCall<'_>,
        body: EncodeBuffer,
    ) -> Result<Self, SystemError> {
        let cell = Arc::new(ReplyCell::new(Waker::noop().clone()));
        let key = link.session.update(SentBy::LastCaller, |session| {
            link.admit(body.len())?;
            session.call_behind(now(), behind, cell.clone(), call, body)
        })?;
        Ok(Self { link: ToLink::Found(link), key: Some(key), cell })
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
