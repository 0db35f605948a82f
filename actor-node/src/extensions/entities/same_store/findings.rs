//! What a host has found out about the stores of the others.

use std::collections::{BTreeMap, BTreeSet};

use actor_core::NodeId;
use actor_entity::StoreError;

use super::standing::{Stage, Standing, Verdict};

#[derive(Default)]
pub(super) struct Findings {
    /// `true` once the node's start has ended.
    pub(super) has_started: bool,
    pub(super) stage: Stage,
    /// Why this host loads nothing.
    pub(super) refusal: Option<String>,
    /// `true` while the store does not work, and other hosts stand in for that reason.
    pub(super) is_store_lost: bool,
    /// How often this host could not set its beacon, and the latest error.
    pub(super) failures: Option<(u64, StoreError)>,
    stores: BTreeMap<NodeId, OtherStore>,
    /// For each other host, whether this one had saved an entity when they met.
    had_saved: BTreeMap<NodeId, bool>,
    /// The hosts that were found to have the same store while this one did not refuse. So a further host settles no dispute.
    companions: BTreeSet<NodeId>,
}

/// What is known of another host's store.
#[derive(Clone, Copy)]
pub(super) enum OtherStore {
    Same {
        serves: bool,
        has_saved: bool,
    },
    /// The host cannot be asked. It counts as having the same store.
    Assumed,
    /// The host or its store has not answered. It counts as having the same store, and is asked again.
    Unanswered,
    /// The host has not seen one beacon, which a failover may have lost.
    Missed,
    Different(Standing),
}

impl Findings {
    /// Returns `true` unless other hosts have to stand in for this one.
    pub(super) fn has_store(&self) -> bool {
        !self.is_store_lost && self.refusal.is_none()
    }

    pub(super) fn serves(&self) -> bool {
        self.has_started && self.stage == Stage::Serving && self.refusal.is_none()
    }

    /// Returns `true` unless this host counts as having the same store.
    pub(super) fn doubts(&self, host: NodeId) -> bool {
        matches!(self.stores.get(&host), None | Some(OtherStore::Missed | OtherStore::Different(_)))
    }

    /// Returns `true` if loads have to wait for the answers of these hosts.
    pub(super) fn waits_for(&self, mut hosts: impl Iterator<Item = NodeId>) -> bool {
        // No host serves a type that is not used, but the companion's node may have saved other types.
        let is_confirmed = (self.stage == Stage::Serving && self.has_companion()) || self.has_companion_that_saved();
        !is_confirmed && hosts.any(|host| matches!(self.stores.get(&host), None | Some(OtherStore::Missed)))
    }

    /// Forgets all but these hosts, and returns those that have to be asked.
    pub(super) fn hosts_to_ask(&mut self, hosts: &BTreeSet<NodeId>, has_saved: bool) -> Vec<NodeId> {
        self.had_saved = hosts.iter().map(|host| (*host, *self.had_saved.get(host).unwrap_or(&has_saved))).collect();
        self.stores.retain(|host, _| hosts.contains(host));
        self.companions.retain(|host| hosts.contains(host));
        // A decision needs the present state of all hosts.
        let is_open = self.refusal.is_some() || self.has_missed() || self.rivals().next().is_some();
        let is_asked = |host: &NodeId| match self.stores.get(host) {
            None | Some(OtherStore::Unanswered) => true,
            Some(OtherStore::Assumed) => false,
            Some(_) => is_open,
        };
        hosts.iter().copied().filter(is_asked).collect()
    }

    /// Records the result of one look. Returns `true` if that shows for the first time that the stores differ.
    pub(super) fn add(&mut self, host: NodeId, found: OtherStore) -> bool {
        let before = self.stores.get(&host).copied();
        let now = match (before, found) {
            (Some(OtherStore::Missed | OtherStore::Different(_)), OtherStore::Different(_)) => found,
            (_, OtherStore::Different(_)) => OtherStore::Missed,
            (Some(known @ (OtherStore::Different(_) | OtherStore::Same { .. })), OtherStore::Unanswered) => known,
            _ => found,
        };
        self.stores.insert(host, now);
        if let OtherStore::Same { serves, .. } = now
            && self.refusal.is_none()
        {
            self.companions.insert(host);
            if serves {
                self.stage = Stage::Serving;
            }
        }
        let is_different = matches!(now, OtherStore::Different(_));
        if is_different {
            self.companions.remove(&host);
        }
        is_different && matches!(before, Some(OtherStore::Missed))
    }

    /// Returns what this host has to do, and because of which host, unless it may serve.
    pub(super) fn verdict(&self, own: Standing) -> Option<(Verdict, NodeId)> {
        let verdicts = self.rivals().map(|(host, other)| (self.towards(host, own).against(other), host));
        verdicts.max().filter(|(verdict, _)| *verdict != Verdict::Serves)
    }

    /// Returns this host's standing towards another one. What it has saved since they met is no reason for both to refuse.
    pub(super) fn towards(&self, host: NodeId, mut own: Standing) -> Standing {
        if self.had_saved.get(&host) == Some(&false) && !self.has_companion_that_saved() {
            own.merit.had_saved = false;
        }
        own
    }

    /// Returns `true` if this host has yielded, and no serving host has its store. It must not begin to serve only because the others
    /// have ended, as in a rolling restart.
    pub(super) fn stays_yielded(&self) -> bool {
        let serves_same = |store: &OtherStore| matches!(store, OtherStore::Same { serves: true, .. });
        self.stage == Stage::Yielded && !self.stores.values().any(serves_same)
    }

    /// Lets a host that has refused serve again.
    pub(super) fn resume(&mut self) {
        self.refusal = None;
        self.stage = Stage::Serving;
        let same = self.stores.iter().filter(|(_, store)| matches!(store, OtherStore::Same { .. }));
        self.companions = same.map(|(host, _)| *host).collect();
    }

    pub(super) fn has_missed(&self) -> bool {
        self.stores.values().any(|store| matches!(store, OtherStore::Missed))
    }

    pub(super) fn has_companion(&self) -> bool {
        !self.companions.is_empty()
    }

    pub(super) fn has_companion_that_saved(&self) -> bool {
        self.companions
            .iter()
            .any(|host| matches!(self.stores.get(host), Some(OtherStore::Same { has_saved: true, .. })))
    }

    /// Returns the hosts that have another store, and have not yielded.
    pub(super) fn rivals(&self) -> impl Iterator<Item = (NodeId, Standing)> {
        self.stores.iter().filter_map(|(host, store)| match store {
            OtherStore::Different(other) if other.stage != Stage::Yielded => Some((*host, *other)),
            _ => None,
        })
    }
}
