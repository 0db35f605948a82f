//! The actors that other nodes have spawned here, and that this node keeps alive for them.
//!
//! Their number is limited, for each peer and in total. A peer that reconnects with another id still counts as the same
//! peer: it is counted by its proven name or, without one, by its address. If there is no room, the oldest actor of a
//! node that is no longer connected is stopped to make room.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering},
    },
};

use actor_core::{ActorSystem, AnyLocal, NodeId, Orphan, SystemError};

use crate::{Limits, lock::lock};

pub(crate) struct SpawnedActors<S: ActorSystem> {
    table: Mutex<SpawnTable<S>>,
    /// Number of these actors. If there are none, an actor that ends need not take the lock.
    count: AtomicUsize,
}

struct SpawnTable<S: ActorSystem> {
    /// The nodes that have spawned actors here.
    spawners: BTreeMap<NodeId, Spawner<S>>,
    /// The accounts, by proven name or address.
    accounts: HashMap<Arc<str>, Account>,
    /// The node that has spawned each actor, by the actor's instance number.
    spawner_of: HashMap<u64, NodeId>,
    /// Number of places taken in total.
    places: usize,
    closed: bool,
}

/// The nodes that count as one peer for the limit.
#[derive(Default)]
struct Account {
    nodes: BTreeSet<NodeId>,
    places: usize,
}

/// A node that has spawned actors here.
struct Spawner<S: ActorSystem> {
    account: Arc<str>,
    /// Number of places taken, by running actors and by those that are being spawned.
    places: usize,
    actors: BTreeMap<u64, SpawnedActor<S>>,
}

struct SpawnedActor<S: ActorSystem> {
    actor: AnyLocal<S>,
    /// What happens to the actor when its owner is gone. `None` if it has no owner.
    orphan: Option<Orphan>,
}

impl<S: ActorSystem> SpawnedActors<S> {
    pub(crate) fn new() -> Self {
        let table = SpawnTable {
            spawners: BTreeMap::new(),
            accounts: HashMap::new(),
            spawner_of: HashMap::new(),
            places: 0,
            closed: false,
        };
        Self { table: Mutex::new(table), count: AtomicUsize::new(0) }
    }

    /// Takes a place for an actor that a node wants to spawn. Returns the actor that has to make way, if any.
    ///
    /// # Errors
    /// [`SystemError::Overloaded`] if all places are taken by actors of nodes that are connected.
    pub(crate) fn admit(
        &self,
        node: NodeId,
        account: Arc<str>,
        limits: &Limits,
        is_connected: &impl Fn(NodeId) -> bool,
    ) -> Result<Option<AnyLocal<S>>, SystemError> {
        self.change(|table| {
            if table.closed {
                return Err(SystemError::ShuttingDown);
            }
            let evicted = table.make_room(&account, limits, is_connected)?;
            table.enter(node, account);
            Ok(evicted)
        })
    }

    /// Frees a place that no actor has taken.
    pub(crate) fn leave(&self, node: NodeId) {
        self.change(|table| table.leave(node));
    }

    /// Keeps an actor alive, in a place that was taken for it. Returns `false` if the node has ended.
    pub(crate) fn keep(&self, node: NodeId, instance: u64, actor: AnyLocal<S>, orphan: Option<Orphan>) -> bool {
        self.change(|table| {
            let Some(spawner) = table.spawners.get_mut(&node).filter(|_| !table.closed) else { return false };
            spawner.actors.insert(instance, SpawnedActor { actor, orphan });
            table.spawner_of.insert(instance, node);
            true
        })
    }

    /// Removes an actor that has ended, or is no longer to be kept alive.
    pub(crate) fn forget(&self, instance: u64) {
        if self.count.load(Ordering::Acquire) == 0 {
            return;
        }
        // Dropped without the lock, because this may be the actor's last reference.
        drop(self.change(|table| table.remove(instance)));
    }

    /// Stops the actors of an owner whose node is lost or has ended. Those that are set to keep running stop only if it
    /// has ended.
    pub(crate) fn without_owner(&self, owner: NodeId, has_ended: bool) {
        if self.count.load(Ordering::Acquire) == 0 {
            return;
        }
        let goes = |kept: &SpawnedActor<S>| match kept.orphan {
            Some(Orphan::Stop) => true,
            Some(_) => has_ended,
            None => false,
        };
        let gone: Vec<_> = {
            let table = lock(&self.table);
            let kept = table.spawners.get(&owner).map(|spawner| spawner.actors.values()).into_iter().flatten();
            kept.filter(|kept| goes(kept)).map(|kept| kept.actor.clone()).collect()
        };
        // The actors are removed from the table when they have ended.
        for actor in gone {
            actor.stop();
        }
    }

    /// Removes all actors, because the node ends.
    pub(crate) fn close(&self) {
        drop(self.change(|table| {
            table.closed = true;
            let instances: Vec<_> = table.spawner_of.keys().copied().collect();
            instances.into_iter().filter_map(|instance| table.remove(instance)).collect::<Vec<_>>()
        }));
    }

    fn change<R>(&self, change: impl FnOnce(&mut SpawnTable<S>) -> R) -> R {
        let mut table = lock(&self.table);
        let result = change(&mut table);
        self.count.store(table.spawner_of.len(), Ordering::Release);
        result
    }
}

impl<S: ActorSystem> SpawnTable<S> {
    /// Finds room for one more actor of an account. Returns the actor that has to make way, if any.
    fn make_room(
        &mut self,
        account: &str,
        limits: &Limits,
        is_connected: &impl Fn(NodeId) -> bool,
    ) -> Result<Option<AnyLocal<S>>, SystemError> {
        let full = |what: String| SystemError::Overloaded { what: what.into() };
        let taken = self.accounts.get(account).map_or(0, |account| account.places);
        if taken >= limits.spawned_per_peer_max {
            let gone = self.accounts.get(account).and_then(|account| self.gone(account, is_connected));
            let evicted = gone.and_then(|instance| self.remove(instance));
            let refused = || full(format!("remote spawn limit reached ({taken} actors started by {account})"));
            return evicted.ok_or_else(refused).map(Some);
        }
        if self.places < limits.spawned_max {
            return Ok(None);
        }
        // A peer never takes a place from one that has no more places than itself.
        let mut larger: Vec<_> = self.accounts.values().filter(|account| account.places > taken).collect();
        larger.sort_unstable_by_key(|account| Reverse(account.places));
        let gone = larger.into_iter().find_map(|account| self.gone(account, is_connected));
        let evicted = gone.and_then(|instance| self.remove(instance));
        evicted.ok_or_else(|| full(format!("remote spawn limit reached ({} actors)", self.places))).map(Some)
    }

    /// Returns the oldest actor of one of the account's nodes that is not connected.
    fn gone(&self, account: &Account, is_connected: &impl Fn(NodeId) -> bool) -> Option<u64> {
        let gone = account.nodes.iter().filter(|node| !is_connected(**node));
        gone.filter_map(|node| self.spawners.get(node)?.actors.keys().next().copied()).next()
    }

    fn enter(&mut self, node: NodeId, account: Arc<str>) {
        let spawner =
            self.spawners.entry(node).or_insert_with(|| Spawner { account, places: 0, actors: BTreeMap::new() });
        spawner.places += 1;
        let account = self.accounts.entry(spawner.account.clone()).or_default();
        account.nodes.insert(node);
        account.places += 1;
        self.places += 1;
    }

    /// Frees a place.
    fn leave(&mut self, node: NodeId) {
        let Some(spawner) = self.spawners.get_mut(&node) else { return };
        self.places -= 1;
        spawner.places -= 1;
        let is_last = spawner.places == 0;
        if let Some(account) = self.accounts.get_mut(&spawner.account) {
            account.places -= 1;
            if is_last {
                account.nodes.remove(&node);
            }
            if account.places == 0 {
                self.accounts.remove(&spawner.account);
            }
        }
        if is_last {
            self.spawners.remove(&node);
        }
    }

    /// Removes an actor, and frees its place.
    fn remove(&mut self, instance: u64) -> Option<AnyLocal<S>> {
        let node = self.spawner_of.remove(&instance)?;
        let kept = self.spawners.get_mut(&node)?.actors.remove(&instance);
        self.leave(node);
        kept.map(|kept| kept.actor)
    }
}
