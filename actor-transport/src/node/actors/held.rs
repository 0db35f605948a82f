//! The actors of other nodes to which this node has references.
//!
//! Both nodes count every reference that a peer sends. When the last reference to an actor is dropped here, this node
//! tells the peer how many had arrived. If the peer has sent another one in the meantime, it still counts that one.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    mem,
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicBool, Ordering},
    },
};

use actor_core::{ActorId, NodeId};
use actor_wire::{lock, sort_by_key};
use tokio::sync::Notify;

/// Actors, each with a number of references.
pub(crate) type ReferenceCounts = Vec<(ActorId, u64)>;

/// An actor of another node to which this node has references. Dropping the last clone reports that they are gone.
pub(crate) struct HeldActor {
    id: ActorId,
    table: Arc<HeldActors>,
    /// The number of references to the actor that each peer has sent.
    received: Mutex<HashMap<NodeId, u64>>,
    /// `true` if the actor is that of a guest.
    pub(crate) is_of_guest: AtomicBool,
    /// `true` if the actor's node has said that it has ended.
    pub(crate) has_ended: AtomicBool,
}

#[derive(Default)]
pub(crate) struct HeldActors {
    table: Mutex<HeldTable>,
    /// Notified when references were dropped.
    dropped: Notify,
}

#[derive(Default)]
struct HeldTable {
    actors: HashMap<ActorId, Weak<HeldActor>>,
    /// Dropped references that were not reported to the peers yet.
    released: BTreeMap<NodeId, ReferenceCounts>,
    /// `true` once a task reports dropped references.
    is_reporting: bool,
}

impl HeldActors {
    /// Returns the actor, if this node has a reference to it that came in a message.
    pub(crate) fn get(&self, id: &ActorId) -> Option<Arc<HeldActor>> {
        lock(&self.table).actors.get(id)?.upgrade()
    }

    /// Returns the actor for a reference that has just arrived, and `true` if the caller has to start the task that
    /// reports dropped references.
    pub(crate) fn get_or_insert(self: &Arc<Self>, id: &ActorId) -> (Arc<HeldActor>, bool) {
        let mut table = lock(&self.table);
        if let Some(held) = table.actors.get(id).and_then(Weak::upgrade) {
            return (held, false);
        }
        let held = Arc::new(HeldActor {
            id: *id,
            table: self.clone(),
            received: Mutex::default(),
            is_of_guest: false.into(),
            has_ended: false.into(),
        });
        table.actors.insert(*id, Arc::downgrade(&held));
        (held, !mem::replace(&mut table.is_reporting, true))
    }

    /// Returns the actors that `peer` keeps alive for this node.
    pub(crate) fn from(&self, peer: NodeId) -> Vec<Arc<HeldActor>> {
        // Filtered without the lock, because dropping the last clone of one of them takes it.
        let mut actors: Vec<_> = lock(&self.table).actors.values().filter_map(Weak::upgrade).collect();
        actors.retain(|held| held.is_from(peer));
        sort_by_key(&mut actors, |held| held.id);
        actors
    }

    /// Returns `true` if this node has references to actors of a node with this id that was no guest.
    pub(crate) fn has_trusted_at(&self, node: NodeId) -> bool {
        let table = lock(&self.table);
        let actors: Vec<_> =
            table.actors.iter().filter(|(id, _)| id.node() == node).map(|(_, held)| held.upgrade()).collect();
        drop(table);
        actors.iter().flatten().any(|held| !held.is_of_guest.load(Ordering::Relaxed) && held.is_from(node))
    }

    /// Returns the nodes on which the actors run.
    pub(crate) fn nodes(&self) -> HashSet<NodeId> {
        lock(&self.table).actors.keys().map(ActorId::node).collect()
    }

    /// Waits until references were dropped.
    pub(crate) async fn dropped(&self) {
        self.dropped.notified().await;
    }

    /// Takes the dropped references that were not reported yet.
    pub(crate) fn take_released(&self) -> BTreeMap<NodeId, ReferenceCounts> {
        mem::take(&mut lock(&self.table).released)
    }
}

impl HeldActor {
    pub(crate) fn id(&self) -> ActorId {
        self.id
    }

    pub(crate) fn is_from(&self, peer: NodeId) -> bool {
        lock(&self.received).contains_key(&peer)
    }

    pub(crate) fn arrived_from(&self, peer: NodeId) {
        *lock(&self.received).entry(peer).or_default() += 1;
        // A guest is told that an actor is unknown for as long as it has no right to it.
        self.has_ended.store(false, Ordering::Relaxed);
    }
}

impl Drop for HeldActor {
    fn drop(&mut self) {
        let received = mem::take(&mut *lock(&self.received));
        let is_first = {
            let mut table = lock(&self.table.table);
            // A reference that has arrived in the meantime has an entry of its own, which stays.
            if table.actors.get(&self.id).is_some_and(|held| held.strong_count() == 0) {
                table.actors.remove(&self.id);
            }
            let is_first = table.released.is_empty() && !received.is_empty();
            for (peer, references) in &received {
                table.released.entry(*peer).or_default().push((self.id, *references));
            }
            is_first
        };
        if is_first {
            self.table.dropped.notify_one();
        }
    }
}
