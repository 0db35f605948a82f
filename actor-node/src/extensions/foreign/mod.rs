//! Calls of foreign actors: services that speak another protocol.

pub(crate) mod table;

use std::{any::TypeId, future::poll_fn, sync::Arc, task::Waker};

use actor_core::{
    ActorId, ActorRef, AnyLocal, AnyRef, CallSide, CancelToken, DeadLetter, ErrorType, Hold, MethodList, RemoteCall,
    SystemError,
};
use actor_wire::now;

use self::table::{Foreign, ForeignActor, ForeignActors, ForeignCall};
use crate::{
    client::{
        here::await_result,
        request::Request,
        send::{Reply, Sending},
    },
    message::encoded::Encoded,
    node::{
        Inner, Node,
        extension::{BeginCall, Extension, ExtensionMethod, FoundMethod, Route},
    },
    protocol::RemoteMethod,
};

impl Node {
    /// Returns a reference to a service that speaks another protocol. For gateways.
    ///
    /// Calls through the reference are passed to `service`, from other nodes, too. The service is dropped with the last
    /// reference.
    pub fn foreign<A: MethodList<System = Self> + ?Sized>(&self, service: Arc<dyn Foreign>) -> ActorRef<A> {
        let any = |node: &Self, id| AnyRef::new(ActorRef::<A>::remote(node, id));
        let inner = self.inner.clone();
        let protocol = TypeId::of::<A>();
        let id = ActorId::new(inner.id, inner.actors.mint());
        let _actor =
            ForeignActors::of(&self.inner).0.get_or_add(id, || ForeignActor { id, inner, service, protocol, any });
        // The reference holds the actor from now on.
        ActorRef::remote(self, id)
    }
}

impl Extension for ForeignActors {
    /// Serves a peer's call of a foreign actor by making it again through a reference, which leads to `send` below.
    fn method(&self, inner: &Arc<Inner>, instance: u64, method: &RemoteMethod) -> Option<FoundMethod> {
        let foreign = self.0.get(&ActorId::new(inner.id, instance))?;
        let actor = (foreign.any)(&Node::without_guard(inner.clone()), foreign.id);
        let Some((info, types)) = actor.methods().into_iter().find(|(info, _)| info.hash() == method.hash) else {
            return Some(Err(SystemError::UnknownMethod { method: method.name.clone() }));
        };
        let begin: BeginCall = Arc::new(move |link, decoder, mut reply, incoming| {
            reply.call.begin(&link.inner, info);
            let running = actor.call(info, decoder, reply.into(), incoming);
            let token = CancelToken::new();
            let cancel = token.clone();
            link.inner.runtimes.run(Box::pin(async move { cancel.unless_cancelled(running).await }));
            Some(token)
        });
        Some(Ok(ExtensionMethod { info, types, begin }))
    }
}

impl Route for ForeignActors {
    fn claims(&self, id: &ActorId) -> bool {
        self.0.get(id).is_some()
    }

    fn resolve(&self, id: &ActorId, protocol: TypeId, type_name: &str) -> Result<Option<AnyLocal<Node>>, SystemError> {
        if self.find(id)?.protocol != protocol {
            return Err(SystemError::WrongType { actor: id.to_string().into(), expected: type_name.into() });
        }
        Ok(None)
    }

    fn hold(&self, _: &Arc<Inner>, id: &ActorId) -> Option<Hold> {
        Some(self.0.get(id)?)
    }

    /// Passes a request to the foreign service. A one-way message runs on a task of its own, and becomes a dead letter
    /// if it fails.
    fn send(&self, _: &Arc<Inner>, request: Request, _: &Waker) -> Sending {
        let actor = self.find(&request.target);
        let method = request.method;
        Sending::Later(Box::pin(async move {
            let actor = actor?;
            let begun = now();
            if request.is_one_way {
                actor.inner.clone().runtimes.run(Box::pin(async move {
                    if let Err(error) = run(&actor, request).await {
                        actor.inner.dead_letter(&DeadLetter::new(actor.id.to_string(), method.name(), error));
                    }
                }));
                return Ok(Reply::None);
            }
            let reply = run(&actor, request).await;
            let statistics = &actor.inner.statistics;
            let elapsed = now().saturating_duration_since(begun);
            statistics.count_and_time(method, CallSide::Caller, elapsed);
            reply.inspect_err(|error| statistics.failed_after(method, CallSide::Caller, ErrorType::of(error), elapsed))
        }))
    }
}

/// Runs a call until its deadline.
async fn run(actor: &ForeignActor, request: Request) -> Result<Reply, SystemError> {
    let Request { method, types, header, arguments, .. } = request;
    arguments.check(method.name())?;
    let times = header.times();
    let arguments = Encoded::departing(arguments.body, arguments.references);
    let mut running = actor.service.call(ForeignCall { method, arguments, options: RemoteCall::of(header, types) });
    let running = poll_fn(|cx| {
        // The caller may run outside of the node's runtime.
        let _runtime = actor.inner.runtimes.actors.enter();
        running.as_mut().poll(cx)
    });
    await_result(&actor.inner, &times, running).await
}
