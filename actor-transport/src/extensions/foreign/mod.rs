//! Calls of foreign actors: services that speak another protocol.

pub(crate) mod table;

use std::{any::TypeId, future::poll_fn, sync::Arc};

use actor_core::{
    ActorId, ActorRef, ActorSystem, AnyRef, CallError, CallSide, CodecError, DeadLetter, DecodeContext, ErrorType,
    MethodInfo, MethodList, Outcome, Postcard, RemoteCall, Reply, SystemError,
};
use bytes::Bytes;

use self::table::{Foreign, ForeignActor, ForeignCall};
use crate::{
    clock::now,
    node::{
        Inner, Node,
        calls::{
            arguments::NodeEncoder,
            encoded::Encoded,
            passing::{Passed, noting},
            send::decode,
        },
    },
};

impl Node {
    /// Returns a reference to a service that speaks another protocol. For gateways.
    ///
    /// Calls through the reference are passed to `service`, from other nodes, too. The service is dropped with the last
    /// reference.
    pub fn foreign<A: MethodList<System = Self> + ?Sized>(&self, service: Arc<dyn Foreign>) -> ActorRef<A> {
        let id = ActorId::new(self.inner.id, self.inner.actors.mint());
        let any = |node: &Self, id| AnyRef::new(ActorRef::<A>::remote(node, id));
        let _actor = self.inner.foreign.add(id, service, TypeId::of::<A>(), any);
        // The reference holds the actor from now on.
        ActorRef::remote(self, id)
    }

    /// Calls an actor that has an id of this node, but is not one of its local actors.
    pub(crate) async fn call_foreign<R: Reply<Postcard>>(
        &self,
        target: ActorId,
        method: &'static MethodInfo,
        mut invocation: NodeEncoder,
        call: RemoteCall,
    ) -> Result<R::Value, CallError<R::Error>> {
        let Some(foreign) = self.inner.foreign.get(&target) else {
            return Err(CallError::System(
                self.link_to(&target, method, &mut invocation)
                    .err()
                    .unwrap_or_else(|| SystemError::UnknownActor { actor: target.to_string().into() }),
            ));
        };
        let bad = |why| CallError::System(SystemError::BadReply { method: method.name().into(), why });
        let begun = now();
        let result = foreign.run(&self.inner, method, invocation, call).await;
        let elapsed = now().saturating_duration_since(begun);
        self.inner.statistics.count_and_time(method, CallSide::Caller, elapsed);
        let result = match result {
            Ok(value) => self.inner.decode_here(value, R::decode_value).map_err(bad),
            Err(CallError::Actor(error)) => {
                Err(self.inner.decode_here(error, R::decode_error).map_or_else(bad, CallError::Actor))
            }
            Err(CallError::System(error)) => Err(CallError::System(error)),
        };
        result.inspect_err(|error| {
            self.inner.statistics.failed_after(method, CallSide::Caller, ErrorType::of_call(error), elapsed)
        })
    }
}

impl ForeignActor<Node> {
    /// Sends a one-way message. If it fails, it is a dead letter.
    pub(crate) fn send(
        self: Arc<Self>,
        inner: &Arc<Inner>,
        method: &'static MethodInfo,
        invocation: NodeEncoder,
        call: RemoteCall,
    ) {
        let node = inner.clone();
        inner.run(Box::pin(async move {
            if let Err(CallError::System(error)) = self.run(&node, method, invocation, call).await {
                node.dead_letter(&DeadLetter::new(self.id.to_string(), method.name(), error));
            }
        }));
    }

    async fn run(
        &self,
        inner: &Arc<Inner>,
        method: &'static MethodInfo,
        invocation: NodeEncoder,
        call: RemoteCall,
    ) -> Result<Encoded, CallError<Encoded>> {
        if let Some(why) = invocation.failed {
            return Err(CallError::System(SystemError::Unencodable { method: method.name().into(), why }));
        }
        let arguments = Encoded::departing(invocation.body, invocation.references);
        let passed = call.deadline_passed(Outcome::Unknown);
        let mut expired = Node::without_guard(inner.clone()).sleep_until(call.deadline);
        let mut running = self.service.call(ForeignCall { method, arguments, options: call });
        poll_fn(|cx| {
            // The caller may run outside of the node's runtime.
            let _runtime = inner.runtime.enter();
            match running.as_mut().poll(cx) {
                std::task::Poll::Pending => expired.as_mut().poll(cx).map(|()| Err(CallError::System(passed.clone()))),
                ready => ready,
            }
        })
        .await
    }
}

/// Decodes a value of a reply.
type Read<T> = fn(&mut Bytes, &DecodeContext) -> Result<T, CodecError>;

impl Inner {
    /// Decodes a result that was encoded on this node, and begins to read its stream.
    fn decode_here<T>(self: &Arc<Self>, result: Encoded, read: Read<T>) -> Result<T, Box<str>> {
        let (context, mut streams) = (self.decode_context(), result.streams.into_iter().map(Some).collect::<Vec<_>>());
        let (decoded, passed) = noting(|| decode(result.body, |body| read(body, &context)));
        for passed in passed {
            if let Passed::Arriving(stream) = passed {
                stream.read_here(&mut streams, &context);
            }
        }
        decoded
    }
}
