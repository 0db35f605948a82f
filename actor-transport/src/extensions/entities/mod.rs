//! Entities: actors that are addressed by key. Their state is in a store, and outlives every process.

pub(crate) mod leaving;
pub(crate) mod line;
pub(crate) mod listing;
pub(crate) mod live;
pub(crate) mod lookup;
pub(crate) mod moves;
pub(crate) mod names;
pub(crate) mod naming;
pub(crate) mod owners;
pub(crate) mod placement;
pub(crate) mod posts;
pub(crate) mod reminders;
pub(crate) mod requests;
pub(crate) mod route;
pub(crate) mod search;
pub(crate) mod stand_ins;
pub(crate) mod stored;
pub(crate) mod table;
pub(crate) mod transfer;
pub(crate) mod troubles;
pub(crate) mod types;

use std::{any::TypeId, sync::Arc};

use actor_core::{ActorId, ActorRef, AnyLocal, BoxFuture, DistributedActor, EntityNames, Hold, NodeId, SystemError};
use actor_entity::{EntityId, kind_of};

use self::{
    leaving::{await_last_messages, concerns_moving_entity, save_entities},
    lookup::{hear_of_entity, look_up_entity},
    naming::name_entities,
    posts::{LONG_POST, POST, serve_long_posts, serve_posts},
    reminders::{REMIND, remind},
    route::{call_entity, cast_to_entity},
    table::{Entities, table_name},
};
use crate::{
    Address,
    node::{
        Inner, Link, Node,
        actors::lookup::LOOK_UP,
        calls::{
            operation::Handler,
            passing::Passed,
            reply::NodeReply,
            send::{RoutedCall, RoutedReply},
        },
        extension::{Extension, Killing, Route, ShutdownStep},
    },
};

impl Node {
    /// Returns a reference to the entity of type `A` with this key. Sends no message and never fails.
    ///
    /// The entity need not have been created: it begins with the type's `Default`. The first call loads its state, on
    /// the node that runs it. The reference stays valid forever, on every node.
    ///
    /// The node need not [host](crate::NodeBuilder::entities) the type. If it belongs to no cluster, it must be connected to a
    /// node that does. Needs the feature `entities`.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../../examples/entity.md"))]
    #[must_use]
    pub fn entity<A: DistributedActor<System = Self>>(&self, key: impl AsRef<str>) -> ActorRef<A> {
        let (key, hosts) = (key.as_ref(), Entities::of(&self.inner).hosts());
        let hosted = hosts.iter().find(|hosted| hosted.ty == TypeId::of::<A>());
        let local = hosted.and_then(|hosted| hosted.host.entity(key)?.downcast());
        match local {
            Some(local) => local.into(),
            None => {
                let id = EntityId::new(kind_of::<A>(), key);
                // The reference keeps it.
                let route = Entities::of(&self.inner).route(id);
                ActorRef::remote(self, route.id.actor_id())
            }
        }
    }
}

impl Extension for Entities {
    fn operations(&self) -> Vec<Handler> {
        let own = [REMIND.handler(remind), POST.handler(serve_posts), LONG_POST.handler(serve_long_posts)];
        own.into_iter().chain([LOOK_UP.handler(look_up_entity)]).chain(requests::handlers()).collect()
    }

    fn into_route(self: Arc<Self>) -> Option<Arc<dyn Route>> {
        Some(self)
    }

    fn introduced(&self, link: &Link, id: NodeId, sent: &[String], _: &mut Vec<Address>) -> bool {
        hear_of_entity(link, id, sent)
    }

    fn send_references(
        &self,
        link: &Link,
        references: &mut Vec<Passed>,
        names: &mut EntityNames,
    ) -> Result<(), Box<str>> {
        name_entities(link, references, names)
    }

    fn serves_while_leaving(&self, inner: &Inner, instance: u64, request: &NodeReply, body: &[u8]) -> bool {
        concerns_moving_entity(inner, instance, request, body)
    }

    fn shut_down(&self, inner: &Arc<Inner>, step: ShutdownStep) -> Option<BoxFuture<'static, ()>> {
        let inner = inner.clone();
        Some(Box::pin(async move {
            match step {
                ShutdownStep::Leave => {}
                ShutdownStep::Drain => await_last_messages(&inner).await,
                ShutdownStep::Save => save_entities(&inner).await,
                ShutdownStep::Stop => Self::of(&inner).stop_all().await,
            }
        }))
    }

    fn closed(&self) {
        self.close();
    }
}

impl Route for Entities {
    fn claims(&self, id: &ActorId) -> bool {
        id.is_entity()
    }

    /// Returns the local handle of an entity, if this node hosts its type.
    fn resolve(&self, id: &ActorId, _: TypeId, _: &str) -> Result<Option<AnyLocal<Node>>, SystemError> {
        let entity = self.id_of(id.node()).ok_or(SystemError::UnknownNode { node: id.node() })?;
        Ok(self.host(entity.kind()).and_then(|host| host.entity(entity.key())))
    }

    fn is_here(&self, inner: &Inner, id: &ActorId) -> bool {
        let hosted = self.id_of(id.node()).filter(|entity| self.host(entity.kind()).is_some());
        hosted.is_some_and(|entity| placement::owner_of(inner, &entity).is_none_or(|owner| owner == inner.id))
    }

    fn keep(&self, id: &ActorId) -> Option<Hold> {
        Some(self.known(id).ok()?)
    }

    fn call(&self, inner: &Arc<Inner>, call: RoutedCall) -> BoxFuture<'static, Result<RoutedReply, SystemError>> {
        Box::pin(call_entity(inner.clone(), call))
    }

    fn cast(&self, inner: &Arc<Inner>, call: RoutedCall) -> BoxFuture<'static, Result<(), SystemError>> {
        Box::pin(cast_to_entity(inner.clone(), call))
    }

    fn name(&self, id: &ActorId) -> Option<String> {
        self.id_of(id.node()).map(|entity| entity.to_string())
    }

    fn reference_encoded(&self, id: &ActorId) {
        EntityNames::note(id.node(), || self.id_of(id.node()).map(|id| table_name(&id)));
    }

    fn resign(&self, inner: &Inner, id: &ActorId) {
        if let Some(number) = self.forget_number(id) {
            inner.actors.remove(number);
        }
    }

    fn kill(&self, inner: &Arc<Inner>, id: &ActorId) -> Option<Killing> {
        let (inner, entity) =
            (inner.clone(), self.id_of(id.node()).ok_or(SystemError::UnknownNode { node: id.node() }));
        Some(Box::pin(async move {
            let entity = entity?;
            requests::KILL.send(&inner, entity.kind(), entity.key(), ()).await
        }))
    }

    fn stores_results(&self) -> bool {
        true
    }
}
