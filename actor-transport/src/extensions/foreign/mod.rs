//! Calls of foreign actors: services that speak another protocol.

pub(crate) mod table;

use std::{
    any::TypeId,
    future::{pending, poll_fn},
    sync::Arc,
};

use actor_core::{
    ActorId, ActorRef, AnyLocal, AnyRef, BoxFuture, CallError, CallSide, CancelToken, DeadLetter, ErrorType, Hold,
    MethodList, Outcome, SystemError, Terminated,
};
use actor_wire::now;

use self::table::{Foreign, ForeignActor, ForeignActors, ForeignCall};
use crate::{
    node::{
        Inner, Node,
        calls::{
            encoded::Encoded,
            send::{RoutedCall, RoutedReply},
        },
        extension::{BeginService, Extension, Route, Service},
        runtimes::before,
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
        let actor = ForeignActors::of(&self.inner).add(&self.inner, service, TypeId::of::<A>(), any);
        // The reference holds the actor from now on.
        ActorRef::remote(self, actor.id)
    }
}

impl Extension for ForeignActors {
    fn into_route(self: Arc<Self>) -> Option<Arc<dyn Route>> {
        Some(self)
    }

    fn service(
        &self,
        inner: &Arc<Inner>,
        instance: u64,
        method: &RemoteMethod,
    ) -> Option<Result<Service, SystemError>> {
        let actor = self.get(&ActorId::new(inner.id, instance))?.any();
        let Some((info, types)) = actor.methods().into_iter().find(|(info, _)| info.hash() == method.hash) else {
            return Some(Err(SystemError::UnknownMethod { method: method.name.clone() }));
        };
        let begin: BeginService = Box::new(move |link, mut decoder, written, mut reply, incoming| {
            reply.found(info);
            decoder.set_written(written);
            let (running, token) = (actor.call(info, decoder, reply.into(), incoming), CancelToken::new());
            let cancel = token.clone();
            link.inner.runtimes.run(Box::pin(async move { cancel.unless_cancelled(running).await }));
            Some(token)
        });
        Some(Ok(Service { info, types, begin }))
    }
}

impl Route for ForeignActors {
    fn claims(&self, id: &ActorId) -> bool {
        self.get(id).is_some()
    }

    fn resolve(&self, id: &ActorId, protocol: TypeId, type_name: &str) -> Result<Option<AnyLocal<Node>>, SystemError> {
        self.find(id)?.check_type(protocol, type_name).map(|()| None)
    }

    fn keep(&self, id: &ActorId) -> Option<Hold> {
        Some(self.get(id)?)
    }

    fn hold(&self, inner: &Arc<Inner>, id: &ActorId) -> Option<Hold> {
        Some(Arc::new((inner.hold(id), self.get(id))))
    }

    fn call(&self, _: &Arc<Inner>, call: RoutedCall) -> BoxFuture<'static, Result<RoutedReply, SystemError>> {
        let (actor, method) = (self.find(&call.target), call.method);
        Box::pin(async move {
            let (actor, begun) = (actor?, now());
            let result = run(&actor, call).await;
            let (statistics, elapsed) = (&actor.inner.statistics, now().saturating_duration_since(begun));
            statistics.count_and_time(method, CallSide::Caller, elapsed);
            let result = result.inspect_err(|error| {
                statistics.failed_after(method, CallSide::Caller, ErrorType::of(error), elapsed)
            })?;
            Ok(RoutedReply::OfThisNode { result, elapsed })
        })
    }

    /// A message that fails is a dead letter.
    fn cast(&self, inner: &Arc<Inner>, call: RoutedCall) -> BoxFuture<'static, Result<(), SystemError>> {
        let sent = self.find(&call.target).map(|actor| {
            inner.runtimes.run(Box::pin(async move {
                let method = call.method;
                if let Err(error) = run(&actor, call).await {
                    actor.inner.dead_letter(&DeadLetter::new(actor.id.to_string(), method.name(), error));
                }
            }));
        });
        Box::pin(std::future::ready(sent))
    }

    /// Nothing tells when such a service ends, and the next call may find it again.
    fn watch(&self, inner: &Arc<Inner>, _: &ActorId) -> Option<BoxFuture<'static, Terminated>> {
        let inner = inner.clone();
        Some(Box::pin(async move { inner.unless_closed(pending()).await.unwrap_or(Terminated::Stopped) }))
    }
}

/// Runs a call until its deadline. Returns the service's value or its own error.
async fn run(actor: &ForeignActor, call: RoutedCall) -> Result<Result<Encoded, Encoded>, SystemError> {
    let (RoutedCall { method, arguments, options, .. }, runtimes) = (call, &actor.inner.runtimes);
    arguments.check(method.name())?;
    let arguments = Encoded::departing(arguments.body, arguments.references);
    let (passed, expired) = (options.deadline_passed(Outcome::Unknown), runtimes.sleep_until(options.deadline));
    let mut running = actor.service.call(ForeignCall { method, arguments, options });
    let running = poll_fn(|cx| {
        // The caller may run outside of the node's runtime.
        let _runtime = runtimes.actors.enter();
        running.as_mut().poll(cx)
    });
    match before(expired, running).await.ok_or(passed)? {
        Ok(value) => Ok(Ok(value)),
        Err(CallError::Actor(error)) => Ok(Err(error)),
        Err(CallError::System(error)) => Err(error),
    }
}
