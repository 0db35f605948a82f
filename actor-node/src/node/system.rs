//! Implements the actor system for the node.

use std::{
    any::{TypeId, type_name},
    sync::{Arc, atomic::Ordering},
    task::Waker,
};

use actor_core::{
    ActorId, ActorSystem, Awaited, BoxFuture, CallError, Callable, DeadLetter, DistributedActor, Ending, EntityNames,
    Header, Hold, Internals, LinkSignal, Local, MethodInfo, MethodTypes, NodeId, OnceNumbers, Postcard, RemoteCall,
    Reply, Settings, Statistics, StopTime, SystemError, Terminated, WeakLocal, typed_result,
};
use actor_wire::Instant;

use super::{Node, NodeStage};
use crate::{
    client::request::Request,
    message::{
        arguments::{NodeDecoder, NodeEncoder},
        passing::{Audience, is_noting, note},
    },
    operations::signals::{Signal, kill, request, signal},
    server::handler::NodeHandler,
};

impl ActorSystem for Node {
    type ActorId = ActorId;
    type Requirement = Postcard;
    type Encoder = NodeEncoder;
    type Decoder = NodeDecoder;
    type ResultHandler = NodeHandler;
    type Error = SystemError;

    const ENFORCES_DEADLINES: bool = true;

    fn assign_id<A: DistributedActor<System = Self>>(&self) -> ActorId {
        // The actor's constructor may block.
        actor_core::wake_watchdog();
        ActorId::new(self.inner.id, self.inner.actors.mint())
    }

    fn actor_ready<A: DistributedActor<System = Self>>(&self, id: &ActorId, actor: WeakLocal<A>) {
        // An actor with any other id is found by its route.
        if id.node() == self.inner.id
            && let Some(actor) = actor.erase()
        {
            self.inner.actors.insert_new(id.instance(), actor, type_name::<A>());
        }
    }

    fn resign_id(&self, id: &ActorId) {
        if id.node() == self.inner.id {
            self.inner.actors.remove(id.instance());
            self.inner.forget_names(id);
            if let Some((actor, names)) = self.inner.kept.forget(id) {
                self.inner.report_end(*id, &actor, names);
            }
        } else if let Some(route) = self.inner.extensions.route(id) {
            route.resign(&self.inner, id);
        }
    }

    fn resolve<A: Callable<System = Self> + ?Sized + 'static>(
        &self,
        id: &ActorId,
    ) -> Result<Option<Local<A>>, SystemError> {
        let Some(local) = self.inner.resolve(id, TypeId::of::<A>(), type_name::<A>())? else { return Ok(None) };
        local.downcast().ok_or_else(|| self.inner.wrong_type(id, type_name::<A>())).map(Some)
    }

    #[inline]
    fn make_invocation_encoder(&self) -> NodeEncoder {
        NodeEncoder::default()
    }

    #[inline]
    fn make_invocation_encoder_for(&self, target: &ActorId, _: &'static MethodInfo) -> NodeEncoder {
        let stays_here = self.inner.has_secret_addresses.load(Ordering::Relaxed) && self.inner.stays_here(target);
        let audience =
            if stays_here { Some(Audience::ThisNode) } else { self.guest_behind(target).map(Audience::Guest) };
        NodeEncoder { audience: audience.map(Box::new), ..NodeEncoder::default() }
    }

    fn remote_call<R: Reply<Postcard>>(
        &self,
        target: &ActorId,
        method: &'static MethodInfo,
        invocation: NodeEncoder,
        call: RemoteCall,
    ) -> impl Future<Output = Result<R::Value, CallError<R::Error>>> + Send {
        let request = Request::of(*target, method, invocation, call);
        async move { typed_result::<R, Self>(self.begin_call(request, Waker::noop())).await }
    }

    #[inline(always)]
    fn untyped_remote_call<'a, R: Reply<Postcard>>(
        &'a self,
        target: &'a ActorId,
        method: &'static MethodInfo,
        types: MethodTypes,
        arguments: NodeEncoder,
        header: Header,
        waker: &Waker,
    ) -> Awaited<'a, Self> {
        let mut request = Request::new(*target, method, Some(types), header, arguments);
        request.is_new = true;
        self.begin_call(request, waker)
    }

    fn remote_call_void(
        &self,
        target: &ActorId,
        method: &'static MethodInfo,
        invocation: NodeEncoder,
        call: RemoteCall,
    ) -> impl Future<Output = Result<(), SystemError>> + Send {
        let request = Request { is_one_way: true, ..Request::of(*target, method, invocation, call) };
        async move { self.send(request, Waker::noop()).await.map(drop) }
    }

    fn remote_stop(&self, target: &ActorId) {
        // The request goes out even though its future is dropped.
        drop(request(self, target, StopTime::AfterQueue));
    }

    fn remote_kill(&self, target: &ActorId) -> BoxFuture<'static, Result<(), SystemError>> {
        kill(self, target)
    }

    fn remote_terminated(&self, target: &ActorId) -> BoxFuture<'static, Terminated> {
        let node = self.clone();
        let target = *target;
        Box::pin(async move { crate::operations::watch::watch(&node, target).await })
    }

    fn remote_link(&self, target: &ActorId, from: &ActorId, news: LinkSignal) {
        signal(self, target, Signal::Link(*from, news));
    }

    #[inline]
    fn settings(&self) -> &Settings {
        &self.inner.settings
    }

    fn execute(&self, task: BoxFuture<'static, ()>) -> Result<(), BoxFuture<'static, ()>> {
        self.inner.runtimes.run(task);
        Ok(())
    }

    fn sleep_until(&self, deadline: Instant) -> BoxFuture<'static, ()> {
        self.inner.runtimes.sleep_until(deadline)
    }

    fn mint_call_id(&self) -> u64 {
        self.inner.mint_call()
    }

    fn once_numbers(&self) -> Option<&OnceNumbers> {
        Some(&self.inner.once_numbers)
    }

    fn stores_results(&self, id: &ActorId) -> bool {
        self.inner.extensions.route(id).is_some_and(|route| route.stores_results())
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
        if let Some(route) = self.inner.extensions.route(id) {
            EntityNames::note(id.node(), || route.description(id));
        }
        if is_noting() {
            note(self.passed_of_guest(id).unwrap_or_else(|| self.inner.passed(id)));
        }
    }

    fn hold(&self, id: &ActorId) -> Option<Hold> {
        match self.inner.extensions.route(id) {
            // A routed id of this node is lent to peers like that of a plain actor, so it needs both holds.
            Some(route) if id.node() == self.inner.id => {
                Some(Arc::new((self.inner.hold(id), route.hold(&self.inner, id))))
            }
            Some(route) => route.hold(&self.inner, id),
            None => Some(self.inner.hold(&self.held_id(id))?),
        }
    }

    #[inline(always)]
    fn internals(&self) -> Option<&dyn Internals<Self>> {
        Some(self)
    }
}

impl Internals<Self> for Node {
    fn count_ending(&self, id: &ActorId) -> Arc<Ending> {
        self.inner.actors.count_ending(id.instance())
    }

    fn execute_delivery(&self, task: BoxFuture<'static, ()>) -> Result<(), BoxFuture<'static, ()>> {
        // A shutdown counts the clones, to wait until these tasks have delivered or reported their messages.
        let counted = self.inner.deliveries.clone();
        self.execute(Box::pin(async move {
            task.await;
            drop(counted);
        }))
    }

    fn request_stop(&self, target: &ActorId, time: StopTime) -> BoxFuture<'static, Result<(), SystemError>> {
        request(self, target, time)
    }

    fn only_way_to(&self, id: &ActorId) -> Option<&Self> {
        if self.guest_at(id.node()).is_some() { Some(self) } else { None }
    }

    fn origin(&self, id: &ActorId) -> Option<NodeId> {
        self.origin_of(id)
    }

    fn for_reference(&self, id: &mut ActorId) -> Result<Self, String> {
        self.handle_for(id)
    }

    fn encoded_id(&self, id: &ActorId) -> Option<ActorId> {
        self.alias_of(id)
    }

    fn fixed_copy(&self, id: &ActorId) -> Option<(ActorId, Hold)> {
        self.inner.extensions.route(id)?.fixed_copy(&self.inner, id)
    }

    fn serves(&self, id: &ActorId) -> bool {
        match self.inner.extensions.route(id) {
            Some(route) => route.is_served_here(&self.inner, id),
            None => id.node() == self.inner.id,
        }
    }

    fn was_dropped(&self) -> bool {
        self.inner.was_dropped.load(Ordering::Relaxed)
    }

    fn was_closed(&self) -> bool {
        self.inner.stage() == NodeStage::Closed && !self.was_dropped()
    }

    fn has_lost_runtime(&self) -> bool {
        self.inner.has_lost_runtime()
    }

    fn is_connected_to(&self, id: &ActorId) -> Option<bool> {
        // Services and entities are found again.
        if self.inner.extensions.route(id).is_some() {
            return None;
        }
        Some(match self.guest_at(id.node()) {
            Some(guest) => guest.link(&self.inner).is_some(),
            None => self.inner.peers.attached(id.node()).is_some(),
        })
    }

    fn knows_as_gone(&self, id: &ActorId) -> bool {
        match self.guest_at(id.node()) {
            Some(guest) => guest.link(&self.inner).is_none_or(|link| link.knows_as_ended(id)),
            None => match self.inner.peers.attached(id.node()) {
                Some(link) => link.knows_as_ended(id),
                None => self.inner.peers.is_lost(id.node()),
            },
        }
    }

    fn hold_name(&self, id: &ActorId) -> Option<Hold> {
        let route = self.inner.extensions.route(id)?;
        let is_name = route.description(id).is_some();
        if is_name { route.hold(&self.inner, id) } else { None }
    }
}
