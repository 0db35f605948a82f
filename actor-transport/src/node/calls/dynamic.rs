//! Calls of actors whose type is not known when the program is compiled.

use std::{
    any::Any,
    fmt,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use actor_core::{
    __json::JsonForms, ActorId, AnyLocal, AnyRef, BoxFuture, CallError, CancelToken, Codec, CodecError, DeadLetter,
    EncodeBuffer, IncomingCall, MethodInfo, MethodSchema, MethodTypes, Outcome, Postcard, ResultHandler, SystemError,
};
use bytes::Bytes;
use futures_core::Stream;
use tokio::sync::oneshot;

use super::{
    arguments::NodeDecoder,
    encoded::{Encoded, EncodedItems, ErrorJudge, ErrorReport, WrittenArguments},
    error_policy::opaque_text,
    passing::{ItemBatch, ItemSource, Passed, noting},
    reply::NodeReply,
};
use crate::{
    clock::now,
    node::{Inner, Node, NodeStage, link::takeover},
    protocol::{ItemsRoom, OutgoingItems},
};

impl Encoded {
    /// Takes the streams out of a message that was just encoded.
    pub(crate) fn departing(body: EncodeBuffer, passed: Vec<Passed>) -> Self {
        Self::departing_as(body, passed, false)
    }

    fn departing_as(body: EncodeBuffer, passed: Vec<Passed>, is_json: bool) -> Self {
        let streams = passed.into_iter().filter_map(|passed| match passed {
            Passed::Departing(stream) => {
                Some(Box::pin(ReturnedItems { source: Some(stream.into_source()), is_json }) as EncodedItems)
            }
            Passed::Actor { .. } | Passed::Arriving(_) => None,
        });
        Self::new(body.into_bytes(), streams.collect())
    }
}

/// An actor without its type: one of this node that is registered under a name, or one of any node to which there is a
/// reference. For gateways to other protocols.
///
/// Keeps the actor alive.
#[derive(Clone)]
pub struct NamedActor {
    inner: Arc<Inner>,
    id: ActorId,
    way: Way,
}

#[derive(Clone)]
enum Way {
    Local(AnyLocal<Node>),
    Reference(AnyRef<Node>),
}

impl Node {
    /// Returns the names under which actors of this node are registered, in alphabetical order.
    #[must_use]
    pub fn registered_names(&self) -> Vec<String> {
        let mut names: Vec<_> = self.inner.retained.names().into_values().flatten().collect();
        names.sort_unstable();
        names
    }

    /// Returns the actor of this node that is registered under `name`, without its type.
    ///
    /// Returns `None` if there is none, or if it is closed to other nodes.
    #[must_use]
    pub fn registered(&self, name: &str) -> Option<NamedActor> {
        let (id, actor) = self.inner.retained.actor(name)?;
        (!actor.is_local_only()).then(|| NamedActor { inner: self.inner.clone(), id, way: Way::Local(actor) })
    }

    /// Returns the actor of a reference, which may live on another node.
    #[must_use]
    pub fn referenced(&self, actor: &AnyRef<Self>) -> NamedActor {
        NamedActor { inner: self.inner.clone(), id: *actor.id(), way: Way::Reference(actor.clone()) }
    }

    /// Returns the structure of a method's types.
    #[must_use]
    pub fn schema(&self, types: MethodTypes) -> MethodSchema {
        types.schema(&self.inner.decode_context())
    }

    /// Returns the structure of a method's types in JSON.
    #[doc(hidden)]
    #[must_use]
    pub fn json_schema(&self, types: MethodTypes, forms: &'static JsonForms) -> MethodSchema {
        types.schema(&self.inner.decode_context().with_json(Some(forms)))
    }

    /// Waits until the node is closed.
    pub async fn closed(&self) {
        self.inner.unless_closed(std::future::pending::<()>()).await;
    }
}

impl NamedActor {
    /// Returns the actor's id.
    #[must_use]
    pub fn id(&self) -> ActorId {
        self.id
    }

    /// Returns the actor's methods, and the types of their arguments and results.
    #[must_use]
    pub fn methods(&self) -> Vec<(&'static MethodInfo, MethodTypes)> {
        match &self.way {
            Way::Local(actor) => actor.methods(),
            Way::Reference(actor) => actor.methods(),
        }
    }

    /// Calls a method with encoded arguments. The call begins at once. Dropping the future cancels it.
    pub fn call(
        &self,
        method: &'static MethodInfo,
        arguments: Encoded,
        written: Option<WrittenArguments>,
        call: IncomingCall,
    ) -> EncodedCall {
        self.call_with(method, arguments, written, call, None, None)
    }

    /// Calls a method like [`call`](Self::call). With `json`, arguments, results and items are the pieces of JSON.
    #[doc(hidden)]
    pub fn call_with(
        &self,
        method: &'static MethodInfo,
        arguments: Encoded,
        written: Option<WrittenArguments>,
        mut call: IncomingCall,
        json: Option<&'static JsonForms>,
        judge: Option<ErrorJudge>,
    ) -> EncodedCall {
        let (sender, reply) = oneshot::channel();
        let (inner, sender, is_json) = (self.inner.clone(), Some(sender), json.is_some());
        let handler = EncodedReply { inner, method, sender, message_to: None, is_json, judge: judge.map(Box::new) };
        if self.inner.stage() != NodeStage::Running {
            handler.on_failure(SystemError::ShuttingDown);
            return EncodedCall { reply, running: None };
        }
        let mut decoder = NodeDecoder::new(arguments.body, self.inner.decode_context().with_json(json));
        decoder.set_streams(arguments.streams);
        decoder.set_written(written);
        let handler = NodeHandler::Encoded(handler);
        let running = match &self.way {
            Way::Local(actor) => {
                // As for a local call, the caller's own task runs short methods.
                call.inline = true;
                call.trace = call.trace.map(|trace| trace.child(self.inner.mint_call()));
                actor.execute(method, decoder, handler, call).map(RunningCall::Here)
            }
            Way::Reference(actor) => Some(RunningCall::Elsewhere(actor.call(method, decoder, handler, call))),
        };
        EncodedCall { reply, running }
    }
}

impl fmt::Debug for NamedActor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("NamedActor").field(&self.id).finish()
    }
}

type EncodedResult = Result<Encoded, CallError<Encoded>>;

/// A call with an encoded result. If it is dropped early, the call is cancelled.
pub struct EncodedCall {
    reply: oneshot::Receiver<EncodedResult>,
    running: Option<RunningCall>,
}

enum RunningCall {
    Here(CancelToken),
    /// Passes the call on, and has to be polled.
    Elsewhere(BoxFuture<'static, ()>),
}

impl fmt::Debug for EncodedCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("EncodedCall")
    }
}

impl Future for EncodedCall {
    type Output = EncodedResult;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<EncodedResult> {
        if let Some(RunningCall::Elsewhere(running)) = &mut self.running
            && running.as_mut().poll(cx).is_ready()
        {
            self.running = None;
        }
        Pin::new(&mut self.reply).poll(cx).map(|reply| {
            self.running = None;
            reply.unwrap_or(Err(CallError::System(SystemError::Cancelled)))
        })
    }
}

impl Drop for EncodedCall {
    fn drop(&mut self) {
        if let Some(RunningCall::Here(running)) = &self.running {
            running.cancel();
        }
    }
}

/// Receives the result of a call: from a peer, or through a gateway.
pub enum NodeHandler {
    /// Sends the result to a peer.
    Peer(NodeReply),
    /// Keeps the result encoded.
    Encoded(EncodedReply),
}

impl From<NodeReply> for NodeHandler {
    fn from(reply: NodeReply) -> Self {
        Self::Peer(reply)
    }
}

impl ResultHandler for NodeHandler {
    type Requirement = Postcard;

    #[inline]
    fn on_begin() {
        takeover::allow();
    }

    #[inline]
    fn on_return<T: 'static>(self, value: &T)
    where
        Postcard: Codec<T>,
    {
        match self {
            Self::Peer(reply) => reply.on_return(value),
            Self::Encoded(reply) => reply.on_return(value),
        }
    }

    fn on_throw<E: 'static>(self, error: &E)
    where
        Postcard: Codec<E>,
    {
        match self {
            Self::Peer(reply) => reply.on_throw(error),
            Self::Encoded(reply) => reply.on_throw(error),
        }
    }

    fn on_failure(self, error: SystemError) {
        match self {
            Self::Peer(reply) => reply.on_failure(error),
            Self::Encoded(reply) => reply.on_failure(error),
        }
    }

    fn is_one_way(&self) -> bool {
        match self {
            Self::Peer(reply) => reply.is_one_way(),
            Self::Encoded(reply) => reply.message_to.is_some(),
        }
    }

    fn on_forwarded(self) {
        if let Self::Peer(reply) = self {
            reply.on_forwarded();
        }
    }
}

#[cfg(feature = "entities")]
impl Inner {
    /// Queues an encoded one-way message for an actor of this node.
    pub(crate) fn send_here(
        self: &Arc<Self>,
        (id, actor): (ActorId, &AnyLocal<Node>),
        method: &'static MethodInfo,
        arguments: Encoded,
        call: IncomingCall,
    ) {
        let (inner, message_to) = (self.clone(), Some(id));
        let handler = EncodedReply { inner, method, sender: None, message_to, is_json: false, judge: None };
        let mut decoder = NodeDecoder::new(arguments.body, self.decode_context());
        decoder.set_streams(arguments.streams);
        actor.execute(method, decoder, NodeHandler::Encoded(handler), call);
    }
}

/// Encodes the result of a call. If it is dropped without one, the call fails.
pub struct EncodedReply {
    inner: Arc<Inner>,
    method: &'static MethodInfo,
    sender: Option<oneshot::Sender<EncodedResult>>,
    /// The actor of a one-way message, which has no sender.
    message_to: Option<ActorId>,
    is_json: bool,
    /// Boxed, so that the handler of a peer's call is cheap to move.
    judge: Option<Box<ErrorJudge>>,
}

type Encode<'a> = &'a dyn Fn(&mut EncodeBuffer) -> Result<(), CodecError>;

const NO_JSON: &str = "it contains a reference to an actor or a stream, which JSON cannot carry";

impl EncodedReply {
    fn encode(&self, encode: Encode<'_>, is_json: bool) -> Result<Encoded, SystemError> {
        let mut buffer = EncodeBuffer::new();
        buffer.set_json(is_json);
        let (mut encoded, passed) = noting(|| encode(&mut buffer));
        if is_json && passed.iter().any(|passed| matches!(passed, Passed::Actor { .. })) {
            encoded = Err(CodecError::new(NO_JSON));
        }
        encoded.map_err(|error| SystemError::BadReply {
            method: self.method.name().into(),
            why: format!("it could not be encoded: {error}").into(),
        })?;
        Ok(Encoded::departing_as(buffer, passed, is_json))
    }

    /// Encodes the method's own error. Gateways show its JSON in every protocol.
    fn encode_error(&self, error: &dyn Any, encode: Encode<'_>) -> Result<Encoded, SystemError> {
        let mut encoded = self.encode(encode, self.is_json)?;
        if self.sender.is_some() {
            let json =
                if self.is_json { encoded.body.clone() } else { self.encode(encode, true).unwrap_or_default().body };
            let verdict = self.judge.as_ref().and_then(|judge| judge(error));
            encoded.report = Some(Box::new(ErrorReport { json, verdict }));
        }
        Ok(encoded)
    }

    fn send(&mut self, result: EncodedResult) {
        if let Some(sender) = self.sender.take() {
            // The caller may have given up.
            let _ = sender.send(result);
        }
    }

    fn on_return<T: 'static>(mut self, value: &T)
    where
        Postcard: Codec<T>,
    {
        let result = self.encode(&|out| Postcard::encode(value, out), self.is_json).map_err(CallError::System);
        self.send(result);
    }

    fn on_throw<E: 'static>(mut self, error: &E)
    where
        Postcard: Codec<E>,
    {
        let error = if self.inner.errors.allows::<E>() {
            self.encode_error(error, &|out| Postcard::encode(error, out))
                .map_or_else(CallError::System, CallError::Actor)
        } else {
            CallError::System(SystemError::Opaque { text: opaque_text(error) })
        };
        self.send(Err(error));
    }

    fn on_failure(mut self, error: SystemError) {
        if let Some(actor) = self.message_to {
            return self.inner.dead_letter(&DeadLetter::new(actor.to_string(), self.method.name(), error));
        }
        self.send(Err(CallError::System(self.inner.without_panic_text(error))));
    }
}

impl Drop for EncodedReply {
    fn drop(&mut self) {
        if self.sender.is_some() {
            let error = if std::thread::panicking() {
                SystemError::Panicked { method: self.method.name().into(), message: None }
            } else {
                SystemError::ActorStopped { outcome: Outcome::Unknown }
            };
            self.send(Err(CallError::System(error)));
        }
    }
}

/// The items of a stream that a method has returned.
struct ReturnedItems {
    /// `None` after the end.
    source: Option<Box<dyn ItemSource>>,
    is_json: bool,
}

impl Stream for ReturnedItems {
    type Item = Result<Bytes, SystemError>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let is_json = self.is_json;
        let Some(source) = &mut self.source else { return Poll::Ready(None) };
        let mut items = OutgoingItems::default();
        items.body.set_json(is_json);
        let room = ItemsRoom { count: 1, bytes: u64::MAX, item_bytes_max: u64::MAX };
        let (polled, passed) = noting(|| ItemBatch::fill(&mut items, &mut **source, cx, room, now()));
        let next = match polled {
            Ok(Poll::Pending) => return Poll::Pending,
            // The batch's time was over before its first item, because the thread was interrupted.
            Ok(Poll::Ready(())) if items.count == 0 && items.end.is_none() => {
                cx.waker().wake_by_ref();
                return Poll::Pending;
            }
            Ok(Poll::Ready(())) if is_json && !passed.is_empty() => {
                Some(Err(SystemError::Unencodable { method: source.name().into(), why: NO_JSON.into() }))
            }
            Ok(Poll::Ready(())) if items.count > 0 => Some(Ok(items.body.into_bytes())),
            Ok(Poll::Ready(())) => items.end.and_then(Result::err).map(Err),
            Err(_) => Some(Err(SystemError::Panicked { method: source.name().into(), message: None })),
        };
        if !matches!(next, Some(Ok(_))) {
            self.source = None;
        }
        Poll::Ready(next)
    }
}
