//! Implements the actor system for the node.

use std::{
    any::{TypeId, type_name},
    sync::Arc,
    time::Instant,
};

use actor_core::{
    ActorId, ActorSystem, BoxFuture, CallError, Callable, DeadLetter, DistributedActor, Hold, LinkSignal, Local,
    MethodInfo, OnceNumbers, Postcard, RemoteCall, Reply, Settings, Statistics, SystemError, Terminated, WeakLocal,
};

use super::{
    Node,
    calls::{
        arguments::{NodeDecoder, NodeEncoder},
        dynamic::NodeHandler,
        operation::Operation,
        passing::{is_noting, note},
        send::{Calling, PendingCast, encode_chain, key_of, name_method, outgoing},
    },
};
use crate::clock::now;
#[cfg(feature = "entities")]
use crate::extensions::entities::table::table_name;

impl ActorSystem for Node {
    type ActorId = ActorId;
    type Requirement = Postcard;
    type Encoder = NodeEncoder;
    type Decoder = NodeDecoder;
    type ResultHandler = NodeHandler;
    type Error = SystemError;

    fn assign_id<A: DistributedActor<System = Self>>(&self) -> ActorId {
        ActorId::new(self.inner.id, self.inner.actors.mint())
    }

    fn actor_ready<A: DistributedActor<System = Self>>(&self, id: &ActorId, actor: WeakLocal<A>) {
        // Entities are found by their keys.
        if !id.is_entity()
            && let Some(actor) = actor.erase()
        {
            self.inner.add_actor(id, actor, type_name::<A>());
        }
    }

    fn resign_id(&self, id: &ActorId) {
        if id.is_entity() {
            #[cfg(feature = "entities")]
            if let Some(number) = self.inner.entities.resign(id) {
                self.inner.actors.remove(number);
            }
            return;
        }
        self.inner.actors.remove(id.instance());
        self.inner.retained.forget(id.instance());
        self.inner.spawned.forget(id.instance());
    }

    fn resolve<A: Callable<System = Self> + ?Sized + 'static>(
        &self,
        id: &ActorId,
    ) -> Result<Option<Local<A>>, SystemError> {
        #[cfg(feature = "entities")]
        if id.is_entity() {
            return self.inner.entities.resolve(id);
        }
        let Some(local) = self.inner.resolve(id, TypeId::of::<A>(), type_name::<A>())? else { return Ok(None) };
        let wrong = || SystemError::WrongType { actor: id.to_string().into(), expected: type_name::<A>().into() };
        local.downcast().ok_or_else(wrong).map(Some)
    }

    #[inline]
    fn make_invocation_encoder(&self) -> NodeEncoder {
        NodeEncoder::default()
    }

    fn remote_call<R: Reply<Postcard>>(
        &self,
        target: &ActorId,
        method: &'static MethodInfo,
        invocation: NodeEncoder,
        call: RemoteCall,
    ) -> impl Future<Output = Result<R::Value, CallError<R::Error>>> + Send {
        Calling::<R>::new(self, *target, method, invocation, call)
    }

    async fn remote_call_void(
        &self,
        target: &ActorId,
        method: &'static MethodInfo,
        mut invocation: NodeEncoder,
        call: RemoteCall,
    ) -> Result<(), SystemError> {
        #[cfg(feature = "entities")]
        if target.is_entity() {
            self.inner.statistics.flow(method, None);
            return self.cast_to_entity(*target, method, invocation, call).await;
        }
        if target.node() == self.inner.id
            && let Some(foreign) = self.inner.foreign.get(target)
        {
            self.inner.statistics.flow(method, None);
            foreign.send(&self.inner, method, invocation, call);
            return Ok(());
        }
        self.inner.statistics.flow(method, Some(target.node()));
        let link = self.link_to(target, method, &mut invocation)?;
        let chain = encode_chain(&call);
        let key = key_of(method, call.types.map(|types| (types, &*link)));
        let outgoing = outgoing(target.instance(), key, &call, &chain);
        let key = link
            .with(|session| {
                link.admit(invocation.body.len())?;
                session.cast(now(), &outgoing, invocation.body)
            })
            .map_err(|error| name_method(error, method))?;
        // Otherwise the release of the last reference could overtake a cast that waits for its actor.
        let _held = key.is_waiting().then(|| self.inner.held.get(target));
        PendingCast::new(&link, key).await
    }

    fn remote_stop(&self, target: &ActorId) {
        if target.node() != self.inner.id {
            self.inner.tell_node(target.node(), Operation::Stop, &target.instance());
        } else if let Ok(actor) = self.inner.local(target) {
            actor.stop();
        }
    }

    fn remote_terminated(&self, target: &ActorId) -> BoxFuture<'static, Terminated> {
        let (node, target) = (self.clone(), *target);
        Box::pin(async move { node.inner.watch(target).await })
    }

    fn remote_link(&self, target: &ActorId, from: &ActorId, signal: LinkSignal) {
        if target.node() != self.inner.id {
            self.inner.tell_node(target.node(), Operation::Link, &(target.instance(), *from, signal));
        } else if let Ok(actor) = self.inner.local(target) {
            actor.link_signal(*from, signal);
        }
    }

    #[inline]
    fn settings(&self) -> &Settings {
        &self.inner.settings
    }

    fn execute(&self, task: BoxFuture<'static, ()>) -> Result<(), BoxFuture<'static, ()>> {
        self.inner.run(task);
        Ok(())
    }

    fn sleep_until(&self, deadline: Instant) -> BoxFuture<'static, ()> {
        self.inner.sleep_until(deadline)
    }

    fn mint_call_id(&self) -> u64 {
        self.inner.mint_call()
    }

    fn once_numbers(&self) -> Option<&OnceNumbers> {
        Some(&self.inner.once_numbers)
    }

    fn stores_results(&self, id: &ActorId) -> bool {
        id.is_entity()
    }

    fn dead_letter(&self, letter: DeadLetter) {
        self.inner.dead_letter(&letter);
    }

    #[inline]
    fn statistics(&self) -> Option<&Statistics> {
        Some(&self.inner.statistics)
    }

    #[inline]
    fn unguarded(&self) -> Self {
        Self::without_guard(self.inner.clone())
    }

    fn reference_encoded(&self, id: &ActorId) {
        #[cfg(feature = "entities")]
        if id.is_entity() {
            actor_core::EntityNames::note(id.node(), || self.inner.entities.id_of(id.node()).map(|id| table_name(&id)));
        }
        if is_noting() {
            note(self.inner.passed(id));
        }
    }

    fn hold(&self, id: &ActorId) -> Option<Hold> {
        #[cfg(feature = "entities")]
        if id.is_entity() {
            return Some(self.hold_entity(id)?);
        }
        let held = self.inner.hold(id);
        match self.inner.foreign.get(id) {
            Some(foreign) => Some(Arc::new((held, foreign))),
            None => Some(held?),
        }
    }
}
