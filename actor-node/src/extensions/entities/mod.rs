//! Entities: actors that are addressed by key. Their state is in a store, and outlives every process.

pub(crate) mod guesses;
pub(crate) mod guest_methods;
pub(crate) mod leaving;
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
pub(crate) mod same_store;
pub(crate) mod search;
pub(crate) mod stand_ins;
pub(crate) mod stopping;
pub(crate) mod stored;
pub(crate) mod table;
pub(crate) mod transfer;
pub(crate) mod troubles;
pub(crate) mod types;

use std::{any::TypeId, sync::Arc};

use actor_core::{ActorId, ActorRef, AnyLocal, BoxFuture, DistributedActor, MethodInfo, SystemError};
use actor_entity::{EntityId, kind_of};

use self::{
    guest_methods::unlisted,
    leaving::{concerns_moving_entity, save_entities},
    lookup::look_up_entity,
    posts::{LONG_POST, POST, serve_long_posts, serve_posts},
    reminders::{REMIND, remind},
    same_store::comparison::{LOOK_FOR_BEACON, look_for_beacon},
    table::Entities,
};
use crate::{
    client::forwarder::Locator,
    node::{
        Inner, Node,
        extension::{Extension, ShutdownStep},
    },
    operations::{lookup::LOOK_UP, operation::Handler},
    server::reply::NodeReply,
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
    #[doc(alias("virtual_actor", "grain"))]
    #[must_use]
    pub fn entity<A: DistributedActor<System = Self>>(&self, key: impl AsRef<str>) -> ActorRef<A> {
        let key = key.as_ref();
        let hosts = Entities::of(&self.inner).hosts();
        let hosted = hosts.iter().find(|hosted| hosted.ty == TypeId::of::<A>());
        let local = hosted.and_then(|hosted| hosted.host.entity(key)?.downcast());
        match local {
            Some(local) => local.into(),
            None => {
                let id = EntityId::new(kind_of::<A>(), key);
                // The table holds the route weakly, so this variable keeps it until the reference does.
                let route = Entities::of(&self.inner).route(id);
                ActorRef::remote(self, route.id.actor_id())
            }
        }
    }
}

impl Extension for Entities {
    fn operations(&self) -> Vec<Handler> {
        let own = [
            REMIND.handler(remind),
            POST.handler(serve_posts),
            LONG_POST.handler(serve_long_posts),
            LOOK_FOR_BEACON.handler(look_for_beacon),
        ];
        let replaced = [LOOK_UP.handler(look_up_entity)].into_iter().chain(stopping::handlers());
        own.into_iter().chain(replaced).chain(requests::handlers()).collect()
    }

    fn check_guest_call(&self, inner: &Inner, actor: &AnyLocal<Node>, method: &MethodInfo) -> Result<(), SystemError> {
        if actor.actor_id().is_entity() && !self.is_listed(actor, method) {
            return Err(unlisted(method.name(), inner.id));
        }
        Ok(())
    }

    fn serves_while_leaving(&self, inner: &Inner, instance: u64, request: &NodeReply, body: &[u8]) -> bool {
        concerns_moving_entity(inner, instance, request, body)
    }

    fn destinations(&self) -> Vec<ActorId> {
        self.routes.values().iter().filter_map(|route| route.forwarder().actor()).collect()
    }

    fn shut_down(&self, inner: &Arc<Inner>, step: ShutdownStep) -> Option<BoxFuture<'static, ()>> {
        let inner = inner.clone();
        Some(Box::pin(async move {
            match step {
                ShutdownStep::Leave => {}
                ShutdownStep::Save => save_entities(&inner).await,
                ShutdownStep::Stop => Self::of(&inner).stop_all().await,
            }
        }))
    }

    fn closed(&self) {
        self.close();
    }

    fn runtime_ended(&self) {
        self.close();
    }
}
