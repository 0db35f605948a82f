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
use actor_wire::lock;
use tokio::sync::Notify;

use super::tally::Tally;

/// Actors, each with the references that one peer has sent.
pub(crate) type Tallies = Vec<(ActorId, Tally)>;

/// An actor of another node to which this node has references. Dropping the last clone reports that they are gone.
pub(crate) struct HeldActor {
    id: ActorId,
    table: Arc<HeldActors>,
    /// `true` if the actor is that of a guest.
    pub(crate) is_of_guest: AtomicBool,
    /// `true` if the actor's node has said that it has ended.
    pub(crate) has_ended: AtomicBool,
}

/// Marks an actor as passed on to a peer, until this is dropped.
pub(crate) struct PassedOn(Arc<HeldActor>);

/// The actors of other nodes to which this node has references, and the peers that have lent them.
#[derive(Default)]
pub(crate) struct HeldActors {
    table: Mutex<HeldTable>,
    /// Notified when references were dropped.
    dropped: Notify,
}

#[derive(Default)]
struct HeldTable {
    actors: HashMap<ActorId, HeldEntry>,
    /// The actors that each peer keeps alive for this node.
    by_lender: HashMap<NodeId, HashSet<ActorId>>,
    /// How many of the actors run on each node.
    counts: HashMap<NodeId, usize>,
    /// The actors that have become [suspect](HeldEntry::is_suspect), and that no task works on yet.
    suspects: HashSet<ActorId>,
    /// Dropped references that were not reported to the peers yet.
    released: BTreeMap<NodeId, Tallies>,
    /// `true` once a task reports dropped references.
    is_reporting: bool,
}

/// The loans by which this node holds one actor.
#[derive(Default)]
struct HeldEntry {
    actor: Weak<HeldActor>,
    /// The lenders: the peers that have sent references to the actor, each with their number.
    received: HashMap<NodeId, Tally>,
    /// `true` if the actor's own node is a lender, and no connection to it was lost since it has last said so.
    is_direct: bool,
    /// To how many peers the actor is passed on.
    borrowers: usize,
    /// The lenders that have come while it was passed on. They may have it only from this node.
    late: HashSet<NodeId>,
    /// `true` if a reference has arrived while the actor was passed on. It may have come back from a borrower, and a
    /// cycle of loans would keep the actor alive forever.
    is_suspect: bool,
}

impl HeldActors {
    /// Returns the actor, if this node has a reference to it that came in a message.
    pub(crate) fn get(&self, id: &ActorId) -> Option<Arc<HeldActor>> {
        lock(&self.table).actors.get(id)?.actor.upgrade()
    }

    /// Returns the actor for a reference that has just arrived, and `true` if the caller has to start the task that
    /// reports dropped references.
    pub(crate) fn get_or_insert(self: &Arc<Self>, id: &ActorId) -> (Arc<HeldActor>, bool) {
        let table = &mut *lock(&self.table);
        let entry = table.actors.entry(*id).or_insert_with(|| {
            *table.counts.entry(id.node()).or_default() += 1;
            HeldEntry::default()
        });
        if let Some(held) = entry.actor.upgrade() {
            return (held, false);
        }
        let held =
            Arc::new(HeldActor { id: *id, table: self.clone(), is_of_guest: false.into(), has_ended: false.into() });
        entry.actor = Arc::downgrade(&held);
        let was_reporting = mem::replace(&mut table.is_reporting, true);
        (held, !was_reporting)
    }

    /// Returns the actors that `peer` keeps alive for this node.
    pub(crate) fn from(&self, peer: NodeId) -> Vec<Arc<HeldActor>> {
        let table = lock(&self.table);
        let ids = table.by_lender.get(&peer).into_iter().flatten();
        let mut actors: Vec<_> = ids.filter_map(|id| table.actors.get(id)?.actor.upgrade()).collect();
        drop(table);
        actors.sort_unstable_by_key(|held| held.id);
        actors
    }

    /// Returns `true` if `peer` keeps an actor alive for this node.
    pub(crate) fn has_from(&self, peer: NodeId) -> bool {
        lock(&self.table).by_lender.contains_key(&peer)
    }

    /// Returns `true` if `node` has lent this node one of its own actors, and was not a guest then.
    pub(crate) fn has_trusted_at(&self, node: NodeId) -> bool {
        self.from(node).iter().any(|held| held.id.node() == node && !held.is_of_guest.load(Ordering::Relaxed))
    }

    /// Returns `true` if one of the held actors runs on `node`.
    pub(crate) fn has_at(&self, node: NodeId) -> bool {
        lock(&self.table).counts.contains_key(&node)
    }

    /// Takes the actors that have become suspect, ordered by id.
    pub(crate) fn take_suspects(&self) -> Vec<ActorId> {
        let mut suspects: Vec<_> = mem::take(&mut lock(&self.table).suspects).into_iter().collect();
        suspects.sort_unstable();
        suspects
    }

    /// Returns `true` if the actor may be in a cycle of loans, and that is not resolved yet.
    pub(crate) fn is_suspect(&self, id: &ActorId) -> bool {
        lock(&self.table).actors.get(id).is_some_and(|entry| entry.is_suspect)
    }

    /// Returns how many peers keep the actor alive for this node.
    pub(crate) fn lender_count(&self, id: &ActorId) -> usize {
        lock(&self.table).actors.get(id).map_or(0, |entry| entry.received.len())
    }

    /// Returns `true` if the actor's own node is sure to keep it alive for this one.
    pub(crate) fn is_direct(&self, id: &ActorId) -> bool {
        lock(&self.table).actors.get(id).is_some_and(|entry| entry.is_direct)
    }

    /// Stops suspecting the actor, and keeps all its lenders.
    pub(crate) fn keep_lenders(&self, id: &ActorId) {
        self.release_lenders(id, |_| Vec::new());
    }

    /// Releases the references of the lenders that have come since the actor was passed on.
    pub(crate) fn release_late(&self, id: &ActorId) {
        self.release_lenders(id, |entry| entry.late.iter().copied().collect());
    }

    /// Releases the references of all lenders but the actor's own node.
    pub(crate) fn release_indirect(&self, id: &ActorId) {
        self.release_lenders(id, |entry| entry.received.keys().copied().filter(|peer| *peer != id.node()).collect());
    }

    /// Releases the references of the lenders that `choose` returns, and stops suspecting the actor.
    fn release_lenders(&self, id: &ActorId, choose: impl FnOnce(&HeldEntry) -> Vec<NodeId>) {
        self.release(|table| {
            let Some(entry) = table.actors.get_mut(id) else { return };
            let chosen = choose(entry);
            let received: Vec<_> = chosen.iter().filter_map(|peer| entry.received.remove_entry(peer)).collect();
            entry.clear_suspicion();
            for (peer, references) in received {
                table.end_loan(peer, id, references);
            }
        });
    }

    /// Runs `change`. If that releases references, wakes the task that reports them to their lenders.
    fn release(&self, change: impl FnOnce(&mut HeldTable)) {
        let mut table = lock(&self.table);
        let had_none = table.released.is_empty();
        change(&mut table);
        let is_first = had_none && !table.released.is_empty();
        drop(table);
        if is_first {
            self.dropped.notify_one();
        }
    }

    /// Waits until references were dropped.
    pub(crate) async fn dropped(&self) {
        self.dropped.notified().await;
    }

    /// Takes the dropped references that were not reported yet.
    pub(crate) fn take_released(&self) -> BTreeMap<NodeId, Tallies> {
        mem::take(&mut lock(&self.table).released)
    }
}

impl HeldTable {
    /// Removes an actor without references. If one has arrived in the meantime, that has taken over the entry.
    fn remove(&mut self, id: &ActorId) {
        if self.actors.get(id).is_none_or(|entry| entry.actor.strong_count() > 0) {
            return;
        }
        for (peer, references) in self.actors.remove(id).unwrap_or_default().received {
            self.end_loan(peer, id, references);
        }
        if let Some(count) = self.counts.get_mut(&id.node()) {
            *count -= 1;
            if *count == 0 {
                self.counts.remove(&id.node());
            }
        }
    }

    /// Queues the report that tells `peer` of the dropped references, and no longer lists it as a lender of the actor.
    fn end_loan(&mut self, peer: NodeId, id: &ActorId, references: Tally) {
        self.released.entry(peer).or_default().push((*id, references));
        if let Some(actors) = self.by_lender.get_mut(&peer) {
            actors.remove(id);
            if actors.is_empty() {
                self.by_lender.remove(&peer);
            }
        }
    }
}

impl HeldEntry {
    fn clear_suspicion(&mut self) {
        self.late = HashSet::new();
        self.is_suspect = false;
    }
}

impl HeldActor {
    pub(crate) fn id(&self) -> ActorId {
        self.id
    }

    /// Returns `true` if `peer` keeps this actor alive for this node.
    pub(crate) fn is_from(&self, peer: NodeId) -> bool {
        lock(&self.table.table).actors.get(&self.id).is_some_and(|entry| entry.received.contains_key(&peer))
    }

    /// Counts a reference that `peer` has sent on the `link` with this number. Returns `true` if the caller has to start a task that
    /// [takes the suspects](HeldActors::take_suspects). That is never so if `peer` is the actor's own node.
    pub(crate) fn arrived_from(&self, peer: NodeId, link: u64) -> bool {
        // The actor may only have seemed to have ended: to a guest without a right to it, its node reports it as unknown.
        self.has_ended.store(false, Ordering::Relaxed);
        let table = &mut *lock(&self.table.table);
        let Some(entry) = table.actors.get_mut(&self.id) else { return false };
        let references = entry.received.entry(peer).or_default();
        references.add(link);
        let is_new = references.total() == 1;
        if is_new {
            table.by_lender.entry(peer).or_default().insert(self.id);
        }
        if peer == self.id.node() {
            entry.is_direct = true;
            return false;
        }
        if entry.borrowers == 0 {
            return false;
        }
        if is_new {
            entry.late.insert(peer);
        }
        if mem::replace(&mut entry.is_suspect, true) {
            return false;
        }
        let is_first = table.suspects.is_empty();
        table.suspects.insert(self.id);
        is_first
    }

    /// Records that a connection to `peer` was lost, so that it may stop keeping the actor alive for this node.
    pub(crate) fn doubt_loan(&self, peer: NodeId) {
        if peer == self.id.node()
            && let Some(entry) = lock(&self.table.table).actors.get_mut(&self.id)
        {
            entry.is_direct = false;
        }
    }

    /// Releases a reference that `peer` has just sent, without borrowing the actor from it. This is for a guest that
    /// sends back a reference which it has from this node: the two loans would keep the actor alive forever.
    pub(crate) fn hand_back(&self, peer: NodeId, link: u64) {
        self.table.release(|table| table.released.entry(peer).or_default().push((self.id, Tally::of_one(link))));
    }

    /// Counts one more peer that borrows the actor from this node, until the result is dropped.
    pub(crate) fn pass_on(self: &Arc<Self>) -> PassedOn {
        if let Some(entry) = lock(&self.table.table).actors.get_mut(&self.id) {
            entry.borrowers += 1;
        }
        PassedOn(self.clone())
    }
}

impl Drop for HeldActor {
    fn drop(&mut self) {
        self.table.release(|table| table.remove(&self.id));
    }
}

impl Drop for PassedOn {
    fn drop(&mut self) {
        if let Some(entry) = lock(&self.0.table.table).actors.get_mut(&self.0.id) {
            entry.borrowers -= 1;
            if entry.borrowers == 0 {
                entry.clear_suspicion();
            }
        }
    }
}
