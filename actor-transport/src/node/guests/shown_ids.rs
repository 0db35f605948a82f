//! For which user a guest's node id stands in the references that other guests hold.
//!
//! A page keeps its node id when another user logs in. A guest that passes such a reference back could then mean either user. So
//! the id stays with its first user, and the actors of later ones are sent under their aliases.

use std::{
    collections::VecDeque,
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
}

/// The first user whose actors were sent under a node id.
pub(super) struct IdOwner {
    pub(super) user: Option<Arc<str>>,
}

impl ShownIds {
    /// Returns the owner of an id. If it has none yet, that is `user`.
    pub(super) fn owner_of(&self, node: NodeId, user: Option<Arc<str>>) -> Arc<IdOwner> {
        let owner = self.owners.get_or_add(node, || IdOwner { user });
        let mut recent = lock(&self.recent);
        if recent.len() >= RECENT_MAX {
            recent.pop_front();
        }
        recent.push_back(owner.clone());
        owner
    }
}
