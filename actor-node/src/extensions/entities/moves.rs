//! What a node has to know when entities move between nodes.

use std::{collections::BTreeMap, sync::Mutex, time::Instant};

use actor_core::NodeId;
use actor_wire::{lock, now};

type HostOfKind = (NodeId, Box<str>);

/// The members whose entities run elsewhere, because they cannot reach their store.
#[derive(Default)]
pub(crate) struct Moves {
    /// Members that have lost the store of a kind, and when that report expires. This node's own entries do not expire.
    without_store: Mutex<BTreeMap<HostOfKind, Option<Instant>>>,
}

impl Moves {
    /// Returns `true` if the member has lost the store of this kind.
    pub(crate) fn lacks_store(&self, node: NodeId, kind: &str) -> bool {
        let without_store = lock(&self.without_store);
        !without_store.is_empty()
            && without_store.get(&(node, kind.into())).is_some_and(|until| until.is_none_or(|until| now() < until))
    }

    /// Records that a member has lost a store. Returns `true` if that was not known.
    pub(crate) fn has_lost_store(&self, node: NodeId, kind: &str, until: Option<Instant>) -> bool {
        lock(&self.without_store).insert((node, kind.into()), until).is_none()
    }

    /// Records that a member has its store again. Returns `true` if it was listed as lost.
    pub(crate) fn has_store_again(&self, node: NodeId, kind: &str) -> bool {
        lock(&self.without_store).remove(&(node, kind.into())).is_some()
    }
}
