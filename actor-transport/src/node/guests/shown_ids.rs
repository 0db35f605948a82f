//! For which user a guest's node id stands in the references that other guests hold.
//!
//! A page keeps its node id when another user logs in. A guest that passes such a reference back could then mean either user. So
//! the id stays with its first user, and the actors of later ones are sent under other ids.

use std::{
    collections::VecDeque,
    hash::{BuildHasher, RandomState},
    sync::{Arc, Mutex},
};

use actor_core::NodeId;
use actor_wire::lock;

use crate::weak_table::WeakTable;

/// How many ids keep their users after this node has forgotten their guests.
const RECENT_MAX: usize = 16_384;

/// The node ids of guests that other guests were sent.
#[derive(Default)]
pub(super) struct ShownIds {
    owners: WeakTable<NodeId, IdOwner>,
    /// A guest that was away for long has lost its loans, and may still have the references.
    recent: Mutex<VecDeque<Arc<IdOwner>>>,
    /// Keeps guests from finding out whose an id is, by trying names.
    key: RandomState,
}

/// The first user whose actors were sent under a node id.
pub(super) struct IdOwner {
    pub(super) user: Option<Arc<str>>,
}

impl ShownIds {
    /// Returns the owner of an id. If it has none yet, that is `user`.
    pub(super) fn owner_of(&self, node: NodeId, user: Option<Arc<str>>) -> Arc<IdOwner> {
        if let Some(owner) = self.owners.get(&node) {
            return owner;
        }
        let owner = self.owners.get_or_add(node, || IdOwner { user });
        let mut recent = lock(&self.recent);
        if recent.len() >= RECENT_MAX {
            recent.pop_front();
        }
        recent.push_back(owner.clone());
        owner
    }

    /// Returns the id for a user who is not the owner of a node's id. It is the same for each login of that user.
    pub(super) fn id_of_later_user(&self, node: NodeId, user: Option<&str>) -> NodeId {
        let hash = self.key.hash_one((node, user));
        NodeId::from_bits(node.to_bits() ^ u128::from(hash | 1))
    }
}
