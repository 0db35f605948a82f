//! Entities: actors that are addressed by key. Their state is in a store, and outlives every process.

pub(crate) mod leaving;
pub(crate) mod line;
pub(crate) mod listing;
pub(crate) mod moves;
pub(crate) mod names;
pub(crate) mod naming;
pub(crate) mod placement;
pub(crate) mod reminders;
pub(crate) mod route;
pub(crate) mod search;
pub(crate) mod stand_ins;
pub(crate) mod table;
pub(crate) mod troubles;
pub(crate) mod types;

use std::{any::TypeId, sync::Arc, time::Duration};

use actor_core::{ActorId, ActorRef, AnyLocal, DistributedActor, NodeId, SystemError};
use actor_entity::{Entities as EntityOptions, EntityId, Host, kind_of};
use serde::{Serialize, de::DeserializeOwned};

use self::{
    names::{POOLED, PRIVATE, entity_named, label, not_hosted, read_store_news},
    placement::Owners,
    search::ASK_THERE,
    table::Route,
    types::EntityType,
};
use crate::{
    builder::NodeBuilder,
    node::{Inner, Link, Node, NodeStage, calls::reply::NodeReply},
};

/// How long a look-up waits for an entity to leave. Then it fails with `ShuttingDown`, and the peer asks again.
const LET_GO_WAIT_MAX: Duration = Duration::from_secs(1);

impl NodeBuilder {
    /// Hosts entities of type `A`, whose state is kept in a store.
    ///
    /// An entity is an actor that is addressed by its key: see [`Node::entity`]. Call this once for each type.
    ///
    /// The type's state is created with `Default` and stored with serde. A method with `&mut self` replies when its
    /// change is durable. A method with `&self` writes nothing.
    ///
    /// In a cluster, the members that host the type share its entities. They must open the same store.
    ///
    /// Pass a store, or [`Entities`](EntityOptions) to set more than that. Needs the feature `entities`.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../../examples/entity.md"))]
    #[must_use]
    pub fn entities<A>(mut self, store: impl Into<EntityOptions<A>>) -> Self
    where
        A: DistributedActor<System = Node> + Default + Serialize + DeserializeOwned,
    {
        let former_kind = self.entity_types.former_kind::<A>();
        let options = store.into().with_former_kind(former_kind);
        // Only members that share the store share the entities.
        let is_shared = options.is_shared();
        let store = if is_shared { POOLED } else { PRIVATE };
        if let Some(kind) = former_kind {
            self = self.label(label(kind), store);
        }
        self.entity_types.0.push(EntityType {
            former_kind,
            ty: TypeId::of::<A>(),
            is_reentrant: A::METHODS.iter().any(|entry| entry.interleaves()),
            is_shared,
            host: Box::new(move |inner| {
                let node = Node::without_guard(inner.clone());
                Host::<A>::new(&node, inner.id, options, Arc::new(Owners(inner.clone())))
            }),
        });
        self.label(label(kind_of::<A>()), store)
    }
}

impl Link {
    /// Learns the name of an entity that the peer has sent a reference to. Returns `false` if this is not an entity.
    pub(crate) fn hear_of_entity(&self, node: NodeId, addresses: &[String]) -> bool {
        let Some(id) = addresses.first().and_then(|address| entity_named(address)) else { return false };
        // A peer cannot give an entity the id of another one.
        if id.actor_id().node() == node {
            let route = self.inner.entities.route(id);
            route.heard_from(self.peer());
            self.introduced.add(route);
        }
        true
    }

    /// Answers a peer that looks for an entity.
    pub(crate) fn look_up_entity(self: &Arc<Self>, name: &str, reply: NodeReply) {
        if let Some((kind, has_store)) = read_store_news(name) {
            return reply.answer_with(self.inner.hear_of_store(self.peer(), kind, has_store));
        }
        let Some(id) = entity_named(name) else {
            return reply.fail(SystemError::UnknownName { name: name.into() });
        };
        let (link, id) = (self.clone(), self.inner.with_current_kind(id));
        self.inner.run(Box::pin(async move {
            let found = link.inner.find_entity(&id).await;
            reply.answer_with(found.and_then(|(found, _entity)| {
                let passed = vec![link.inner.passed(&found)];
                link.lend(passed).map_err(|what| SystemError::Overloaded { what })?;
                Ok(found)
            }));
        }));
    }
}

impl Inner {
    /// Returns the id under which peers call an entity, and its handle, which keeps it alive until the peer does.
    /// Returns the node to ask instead if the entity does not run here. If it has to move, it is saved first, and the messages
    /// that have followed it arrive first.
    async fn find_entity(self: &Arc<Self>, id: &EntityId) -> Result<(ActorId, Option<AnyLocal<Node>>), SystemError> {
        let host = self.entities.host(id.kind());
        match (self.owner_of(id).unwrap_or(self.id), host) {
            (owner, Some(host)) if owner == self.id => {
                let entity = host.entity(id.key()).filter(|_| self.stage() == NodeStage::Running);
                let entity = entity.ok_or(SystemError::ShuttingDown)?;
                self.entities.moves.note_found();
                Ok((self.number(id, &entity), Some(entity)))
            }
            // The only host may be starting again, so the caller goes on looking.
            (owner, None) if owner == self.id => Err(not_hosted(id)),
            (owner, host) => {
                if let Some(host) = host {
                    let left = async {
                        host.let_go(id.key()).await;
                        // The entity's new node may be waiting for this answer before it gives its own.
                        let _ = tokio::time::timeout(LET_GO_WAIT_MAX / 2, self.deliver_messages(id)).await;
                    };
                    tokio::time::timeout(LET_GO_WAIT_MAX, left).await.map_err(|_| SystemError::ShuttingDown)?;
                }
                Ok((ActorId::new(owner, ASK_THERE), None))
            }
        }
    }

    fn number(&self, id: &EntityId, entity: &AnyLocal<Node>) -> ActorId {
        let number = self.entities.number(id, || self.actors.mint());
        self.actors.insert(number, entity.downgrade());
        ActorId::new(self.id, number)
    }
}

impl Node {
    /// Returns a reference to the entity of type `A` with this key. Sends no message and never fails.
    ///
    /// The entity need not have been created: it begins with the type's `Default`. The first call loads its state, on
    /// the node that runs it. The reference stays valid forever, on every node.
    ///
    /// The node need not [host](NodeBuilder::entities) the type. If it belongs to no cluster, it must be connected to a
    /// node that does. Needs the feature `entities`.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../../examples/entity.md"))]
    #[must_use]
    pub fn entity<A: DistributedActor<System = Self>>(&self, key: impl AsRef<str>) -> ActorRef<A> {
        let (key, hosts) = (key.as_ref(), self.inner.entities.hosts());
        let hosted = hosts.iter().find(|hosted| hosted.ty == TypeId::of::<A>());
        let local = hosted.and_then(|hosted| hosted.host.entity(key)?.downcast());
        match local {
            Some(local) => local.into(),
            None => {
                let id = EntityId::new(kind_of::<A>(), key);
                // The reference keeps it.
                let route = self.inner.entities.route(id);
                ActorRef::remote(self, route.id.actor_id())
            }
        }
    }

    /// Returns what a reference to an entity keeps.
    pub(crate) fn hold_entity(&self, id: &ActorId) -> Option<Arc<Route>> {
        self.inner.entities.known(id).ok()
    }
}
