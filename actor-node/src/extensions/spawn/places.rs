//! Counts the actors that other nodes have spawned here.
//!
//! Their number is limited, for each peer and in total. A peer that reconnects with another id still counts as the same
//! peer: it is counted by its proven name or, without one, by its address. If there is no room, the oldest actor of a
//! node that is no longer connected is stopped to make room.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
};

use actor_core::{NodeId, Orphan, SystemError};

use crate::Limits;

/// The places that other nodes have taken. Each actor that is running or being spawned takes one.
#[derive(Default)]
pub(super) struct SpawnQuota {
    /// The nodes that have spawned actors here.
    spawners: HashMap<NodeId, Spawner>,
    /// The accounts, by proven name or address.
    accounts: HashMap<Arc<str>, Account>,

    /// Number of places taken in total.
    places: usize,
}

/// The nodes that count as one peer for the limit.
#[derive(Default)]
struct Account {
    nodes: BTreeSet<NodeId>,
    places: usize,
}

/// A node that has spawned actors here.
struct Spawner {
    account: Arc<str>,
    /// Number of places taken, by running actors and by those that are being spawned.
    places: usize,
    /// The running actors, each with what happens to it when its owner is gone. `None` if it has no owner.
    actors: BTreeMap<u64, Option<Orphan>>,
}

impl SpawnQuota {
    /// Takes a place for an actor that a node wants to spawn. Returns the actor that has to make way, if any.
    ///
    /// # Errors
    /// [`SystemError::Overloaded`] if all places are taken by actors of nodes that are connected.
    pub(super) fn admit(
        &mut self,
        node: NodeId,
        account: Arc<str>,
        limits: &Limits,
        is_connected: &impl Fn(NodeId) -> bool,
    ) -> Result<Option<u64>, SystemError> {
        let evicted = self.make_room(&account, limits, is_connected)?;
        if let Some((node, instance)) = evicted {
            self.leave(node, Some(instance));
        }
        self.enter(node, account);
        Ok(evicted.map(|(_, instance)| instance))
    }

    /// Gives an actor the place that was taken for it.
    pub(super) fn occupy(&mut self, node: NodeId, instance: u64, orphan: Option<Orphan>) {
        if let Some(spawner) = self.spawners.get_mut(&node) {
            spawner.actors.insert(instance, orphan);
        }
    }

    /// Returns the actors that stop because their owner's node is lost or has ended. Those that are set to keep running
    /// stop only if it has ended.
    pub(super) fn orphans(&self, owner: NodeId, has_ended: bool) -> Vec<u64> {
        let actors = self.spawners.get(&owner).into_iter().flat_map(|spawner| &spawner.actors);
        let stops = |orphan: &Option<Orphan>| matches!(orphan, Some(Orphan::Stop)) || (orphan.is_some() && has_ended);
        actors.filter(|(_, orphan)| stops(orphan)).map(|(instance, _)| *instance).collect()
    }

    /// Finds room for one more actor of an account. Returns the actor that has to make way, if any.
    fn make_room(
        &self,
        account: &str,
        limits: &Limits,
        is_connected: &impl Fn(NodeId) -> bool,
    ) -> Result<Option<(NodeId, u64)>, SystemError> {
        let full = |what: String| SystemError::Overloaded { what: what.into() };
        let taken = self.accounts.get(account).map_or(0, |account| account.places);
        if taken >= limits.spawned_per_peer_max {
            let gone = self.accounts.get(account).and_then(|account| self.gone(account, is_connected));

            if gone.is_some() {
                return Ok(gone);
            }
            return Err(full(format!(
                "remote spawn limit reached ({taken} actors started by {account}; see `Limits::spawned_per_peer_max`)"
            )));
        }
        if self.places < limits.spawned_max {
            return Ok(None);
        }
        // A peer never takes a place from one that has no more places than itself.
        let larger = self.accounts.values().filter(|account| account.places > taken);
        let candidates = larger.filter_map(|account| Some((account.places, self.gone(account, is_connected)?)));
        match candidates.max() {
            Some((_, gone)) => Ok(Some(gone)),
            None => {
                Err(full(format!("remote spawn limit reached ({} actors; see `Limits::spawned_max`)", self.places)))
            }
        }
    }

    /// Returns the oldest actor of one of the account's nodes that is not connected.
    fn gone(&self, account: &Account, is_connected: &impl Fn(NodeId) -> bool) -> Option<(NodeId, u64)> {
        let gone = account.nodes.iter().filter(|node| !is_connected(**node));
        gone.filter_map(|node| Some((*node, *self.spawners.get(node)?.actors.keys().next()?))).next()
    }

    /// Counts one more place for a node and its account.
    fn enter(&mut self, node: NodeId, account: Arc<str>) {
        let spawner =
            self.spawners.entry(node).or_insert_with(|| Spawner { account, places: 0, actors: BTreeMap::new() });
        spawner.places += 1;
        let account = self.accounts.entry(spawner.account.clone()).or_default();
        account.nodes.insert(node);
        account.places += 1;
        self.places += 1;
    }

    /// Frees the place of an actor, or one that no actor has taken.
    pub(super) fn leave(&mut self, node: NodeId, instance: Option<u64>) {
        let Some(spawner) = self.spawners.get_mut(&node) else { return };
        // An actor that had to make way has left already.
        if let Some(instance) = instance
            && spawner.actors.remove(&instance).is_none()
        {
            return;
        }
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
}
