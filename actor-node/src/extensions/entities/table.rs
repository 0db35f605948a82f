//! The entities of a node, and those that it has references to.

use std::{
    any::TypeId,
    collections::{BTreeMap, HashMap},
    sync::{Arc, Mutex},
    time::Instant,
};

use actor_core::{ActorId, AnyLocal, LogLimit, MethodInfo, NameTable, NodeId, SystemError};
use actor_entity::{AnyHost, EntityId};
use actor_wire::{forms, lock};
use futures_util::future::join_all;

use super::{guesses::Guesses, guest_methods::GuestMethods, moves::Moves, same_store::StoreCheck, search::Whereabouts};
use crate::{
    node::{Node, PeerLink},
    snapshot::EntityTypeSnapshot,
    weak_table::WeakTable,
};

/// The entities extension.
#[derive(Default)]
pub(crate) struct Entities {
    hosts: Mutex<Arc<[HostedType]>>,
    /// Entities that may run elsewhere, by the first part of their ids.
    pub(super) routes: Arc<WeakTable<NodeId, Whereabouts>>,
    /// The numbers under which other nodes call the entities of this one.
    numbers: Mutex<HashMap<ActorId, u64>>,
    pub(crate) moves: Moves,
    pub(crate) guesses: Guesses,
    /// By kind, the latest node outside the cluster that has taken an entity from this one, and when.
    pub(crate) strangers: Mutex<BTreeMap<String, (NodeId, Instant)>>,
    pub(crate) stranger_lines: LogLimit,
}

/// A type of entities that the node hosts.
pub(crate) struct HostedType {
    pub(crate) ty: TypeId,
    /// `None` if the type is closed to guests.
    pub(crate) guest_methods: Option<GuestMethods>,
    /// The kind that it has in states and references which version 0.1.0 has stored, if that is another one.
    pub(crate) former_kind: Option<&'static str>,
    pub(crate) host: Arc<dyn AnyHost<Node>>,
    pub(crate) check: Arc<StoreCheck>,
}

impl HostedType {
    fn has_kind(&self, kind: &str) -> bool {
        self.host.kind() == kind || self.former_kind == Some(kind)
    }
}

impl Entities {
    /// Sets the types that the node hosts, when it starts.
    pub(crate) fn host_types(&self, hosts: Vec<HostedType>) {
        *lock(&self.hosts) = hosts.into();
    }

    pub(crate) fn hosts(&self) -> Arc<[HostedType]> {
        lock(&self.hosts).clone()
    }

    pub(crate) fn host(&self, kind: &str) -> Option<Arc<dyn AnyHost<Node>>> {
        self.hosts().iter().find(|hosted| hosted.host.kind() == kind).map(|hosted| hosted.host.clone())
    }

    pub(crate) fn store_check(&self, kind: &str) -> Option<Arc<StoreCheck>> {
        self.hosts().iter().find(|hosted| hosted.host.kind() == kind).map(|hosted| hosted.check.clone())
    }

    /// Returns `true` if this node hosts entities of this kind, and lets guests reach them.
    pub(crate) fn is_open(&self, kind: &str) -> bool {
        self.hosts().iter().any(|hosted| hosted.guest_methods.is_some() && hosted.has_kind(kind))
    }

    /// Checks that the peer may reach this entity. A guest does not learn which other kinds there are.
    pub(crate) fn check_access(&self, link: &PeerLink, id: &EntityId) -> Result<(), SystemError> {
        let kind = id.kind();
        let is_exposed = link.may_name(kind) || link.inner.lent.get(link.key(), &id.actor_id()).is_some();
        if link.is_trusted() || (is_exposed && self.is_open(kind)) {
            return Ok(());
        }
        let node = link.inner.id;
        let why = if is_exposed {
            format!(
                "entities `{kind}` are not open to guests: on node {node}, use `Entities::open_to_guests`, or accept this \
                 peer in `NodeBuilder::trust`; {}",
                link.proven_names()
            )
        } else {
            format!("entities `{kind}` are not open to the visitors of node {node} (see `Pages::expose`)")
        };
        Err(forms::forbidden(&why))
    }

    /// Returns `true` if guests may call this method of an entity of this node.
    pub(super) fn is_listed(&self, entity: &AnyLocal<Node>, method: &MethodInfo) -> bool {
        let ty = entity.actor_type_id();
        let hosts = lock(&self.hosts);
        let hosted = hosts.iter().find(|hosted| hosted.ty == ty);
        hosted.and_then(|hosted| hosted.guest_methods.as_ref()).is_some_and(|listed| listed.contains(method))
    }

    /// Returns what is known of an entity that may run elsewhere.
    pub(crate) fn route(&self, id: EntityId) -> Arc<Whereabouts> {
        self.routes.get_or_add(id.actor_id().node(), || Whereabouts::new(id, self.routes.clone()))
    }

    /// Returns the route to an entity, if one is in use.
    pub(crate) fn existing(&self, id: &EntityId) -> Option<Arc<Whereabouts>> {
        self.routes.get(&id.actor_id().node())
    }

    /// Returns what is known of the entity with this id.
    pub(crate) fn known(&self, id: &ActorId) -> Result<Arc<Whereabouts>, SystemError> {
        let node = id.node();
        let known = self.routes.get(&node).or_else(|| Some(self.route(self.id_of(node)?)));
        known.ok_or(SystemError::UnknownNode { node })
    }

    /// Returns the kind and key of the entity whose references have `node` in their id, if this node knows them. In the
    /// id of an entity, that part identifies the entity, and not a node.
    pub(crate) fn id_of(&self, node: NodeId) -> Option<EntityId> {
        let hosted = self.hosts().iter().find_map(|hosted| hosted.host.id_of(node));
        hosted.or_else(|| self.routes.get(&node).map(|route| route.id.clone())).or_else(|| in_name_table(node))
    }

    /// Returns the number under which other nodes call an entity. `mint` makes a new one.
    pub(crate) fn number(&self, id: &EntityId, mint: impl FnOnce() -> u64) -> u64 {
        *lock(&self.numbers).entry(id.actor_id()).or_insert_with(mint)
    }

    /// Returns the number of an entity, if it has one.
    pub(crate) fn existing_number(&self, id: &EntityId) -> Option<u64> {
        lock(&self.numbers).get(&id.actor_id()).copied()
    }

    /// Forgets and returns the number of an entity that has no references left.
    pub(crate) fn forget_number(&self, id: &ActorId) -> Option<u64> {
        lock(&self.numbers).remove(id)
    }

    /// Returns the types that the node hosts, and how many entities of each are loaded.
    pub(crate) fn loaded(&self) -> Vec<EntityTypeSnapshot> {
        let describe = |HostedType { host, .. }: &HostedType| EntityTypeSnapshot {
            name: host.kind().to_owned(),
            loaded: host.loaded() as u64,
        };
        self.hosts().iter().map(describe).collect()
    }

    /// Saves and unloads all entities.
    pub(crate) async fn save_all(&self) {
        for hosted in &*self.hosts() {
            hosted.host.save_all().await;
        }
    }

    /// Saves and unloads the entities of all types side by side, without running their waiting calls.
    pub(crate) async fn stop_all(&self) {
        join_all(self.hosts().iter().map(|hosted| hosted.host.stop_all())).await;
    }

    /// Ends all entities at once.
    pub(crate) fn close(&self) {
        // The hosts refer to the node, so keeping them would keep the node alive.
        let hosts = std::mem::replace(&mut *lock(&self.hosts), Arc::new([]));
        for hosted in &*hosts {
            hosted.host.close();
        }
    }
}

/// Returns the name of an entity as a [`NameTable`] has it.
pub(crate) fn table_name(id: &EntityId) -> String {
    [id.kind(), id.key()].join("\0")
}

/// Returns an entity of the message or the state that is being decoded.
fn in_name_table(node: NodeId) -> Option<EntityId> {
    let name = NameTable::find(node)?;
    let (kind, key) = name.split_once('\0')?;
    let id = EntityId::new(kind, key);
    // A peer cannot give an entity the id of another one.
    if id.actor_id().node() == node { Some(id) } else { None }
}
