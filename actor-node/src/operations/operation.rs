//! Requests to a node itself (`docs/protocol.md`, section 5). The `authorize` hook sees them as methods.

use std::{
    fmt,
    marker::PhantomData,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, Waker, ready},
    time::Duration,
};

use actor_core::{ActorId, EncodeBuffer, Header, SystemError};
use bytes::Bytes;

use crate::{
    client::{
        pending::{PendingCast, PendingReply},
        request::Request,
    },
    message::{arguments::NodeEncoder, payload::Payload},
    node::PeerLink,
    operation_names::NODE_INSTANCE,
    protocol::ReplyBody,
    server::{permission::Permission, reply::NodeReply},
};

/// The permission that the node checks before it reads the arguments of an operation.
pub(crate) enum Needs {
    /// The permission with the operation's name.
    Own,
    Other(&'static Permission),
    /// None. The handler checks what it needs.
    Nothing,
}

/// A request to a node, with arguments of type `A` and a result of type `R`. Each one is a static.
pub(crate) struct Operation<A, R> {
    pub(crate) permission: Permission,
    needs: Needs,
    /// Maximum length of the arguments, in bytes.
    length_max: usize,
    types: PhantomData<fn(A) -> R>,
}

impl<A: Payload, R: Payload> Operation<A, R> {
    /// Creates an operation with the name of this permission.
    pub(crate) const fn new(permission: Permission, needs: Needs) -> Self {
        Self { permission, needs, length_max: usize::MAX, types: PhantomData }
    }

    pub(crate) const fn with_length_max(self, length_max: usize) -> Self {
        Self { length_max, ..self }
    }

    pub(crate) fn name(&self) -> &'static str {
        self.permission.info().name()
    }

    pub(crate) fn bad_arguments(&self, why: &dyn fmt::Display) -> SystemError {
        SystemError::BadArguments { method: self.name().into(), why: why.to_string().into() }
    }

    /// Asks a peer, and waits for the answer as long as for a call.
    pub(crate) fn ask(&'static self, link: &Arc<PeerLink>, arguments: &A) -> Asking<R> {
        self.ask_within(link, arguments, link.inner.settings.call_timeout)
    }

    pub(crate) fn ask_within(&'static self, link: &Arc<PeerLink>, arguments: &A, timeout: Duration) -> Asking<R> {
        self.ask_behind(link, None, arguments, &Header::new(timeout))
    }

    /// Asks a peer once the earlier calls and casts to its actor `behind` have been sent.
    ///
    /// Like the other ways to ask, this queues the request before it returns, so requests keep their order.
    pub(crate) fn ask_behind(
        &'static self,
        link: &Arc<PeerLink>,
        behind: Option<u64>,
        arguments: &A,
        header: &Header,
    ) -> Asking<R> {
        let request = self.request(link, arguments, header.times());
        let pending =
            request.and_then(|mut request| PendingReply::begin(link.clone(), &mut request, behind, Waker::noop()));
        Asking { name: self.name(), pending, result: PhantomData }
    }

    /// Sends the request without waiting for an answer.
    pub(crate) fn tell(&'static self, link: &Arc<PeerLink>, arguments: &A) {
        let request = self.request(link, arguments, Header::new(link.inner.settings.call_timeout));
        // Sent here, so that it keeps its order with earlier messages. A task then waits until it is handed over,
        // because dropping the cast before would cancel it.
        if let Ok(cast) = request.and_then(|mut request| PendingCast::begin(link.clone(), &mut request)) {
            link.inner.runtimes.run(Box::pin(async move { drop(cast.await) }));
        }
    }

    /// Returns what serves this operation. `serve` runs on the reader's task, for requests that are authorized and valid.
    pub(crate) fn handler(
        &'static self,
        serve: impl Fn(&Arc<PeerLink>, A, Responder<R>) + Send + Sync + 'static,
    ) -> Handler {
        let serve = Box::new(move |link: &Arc<PeerLink>, body: &Bytes, _: ReadHeader<'_>, reply: NodeReply| match self
            .read(link, body)
        {
            Ok(arguments) => serve(link, arguments, Responder(reply, PhantomData)),
            Err(error) => reply.fail(error),
        });
        Handler { name: self.name(), serve }
    }

    /// Checks the peer's permission and the length of the arguments, and only then decodes them.
    fn read(&self, link: &PeerLink, body: &Bytes) -> Result<A, SystemError> {
        match self.needs {
            Needs::Own => self.permission.check(link)?,
            Needs::Other(permission) => permission.check(link)?,
            Needs::Nothing => {}
        }
        if body.len() > self.length_max {
            return Err(self.bad_arguments(&format_args!("it is longer than {} bytes", self.length_max)));
        }
        A::read(body).map_err(|error| self.bad_arguments(&error))
    }

    fn request(&'static self, link: &PeerLink, arguments: &A, header: Header) -> Result<Request, SystemError> {
        let method = self.permission.info();
        let mut body = EncodeBuffer::new();
        if let Err(why) = arguments.write(&mut body) {
            return Err(SystemError::Unencodable { method: method.name().into(), why: why.to_string().into() });
        }
        let target = ActorId::new(link.peer(), NODE_INSTANCE);
        Ok(Request::new(target, method, None, header, NodeEncoder::of(body)))
    }
}

/// Waits for the result of an operation. If it is dropped early, the request is cancelled.
pub(crate) struct Asking<R> {
    name: &'static str,
    pending: Result<PendingReply, SystemError>,
    result: PhantomData<fn() -> R>,
}

impl<R: Payload> Future for Asking<R> {
    type Output = Result<R, SystemError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let result = match ready!(Pin::new(self.pending.as_mut().map_err(|error| error.clone())?).poll(cx))? {
            ReplyBody::Value(body) => R::read(&body).map_err(|error| error.to_string()),
            ReplyBody::Thrown(_) => Err("it has no error of its own".into()),
        };
        Poll::Ready(result.map_err(|why| SystemError::BadReply { method: self.name.into(), why: why.into() }))
    }
}

/// Serves one operation.
pub(crate) struct Handler {
    pub(crate) name: &'static str,
    #[allow(clippy::type_complexity, reason = "an alias would be used once")]
    pub(crate) serve: Box<dyn Fn(&Arc<PeerLink>, &Bytes, ReadHeader<'_>, NodeReply) + Send + Sync>,
}

/// Decodes the header of a request, which few operations need.
pub(crate) type ReadHeader<'a> = &'a dyn Fn() -> Result<Header, SystemError>;

/// Answers one request. If it is dropped without an answer, the request fails.
pub(crate) struct Responder<R>(NodeReply, PhantomData<fn(R)>);

impl<R: Payload> Responder<R> {
    pub(crate) fn send(mut self, result: Result<R, SystemError>) {
        match result {
            Ok(value) => self.0.answer(None, |body| value.write(body)),
            Err(error) => self.0.fail(error),
        }
    }

    /// Answers from a task of its own, so that the peer's other calls go on meanwhile.
    pub(crate) fn later(self, result: impl Future<Output = Result<R, SystemError>> + Send + 'static) {
        let inner = self.0.link.inner.clone();
        inner.runtimes.run(Box::pin(async move { self.send(result.await) }));
    }

    /// Returns the responder for a request whose result has another type than usual.
    pub(crate) fn of_type<T>(self) -> Responder<T> {
        Responder(self.0, PhantomData)
    }
}
