//! Answers the questions of a host about where entities run.

use std::sync::Arc;

use actor_core::{BoxFuture, NodeId, PostAddress, SystemError};
use actor_entity::{Delivery, EntityId, Placement, Receipt, StoreError};

use super::{
    placement::{conflict, lets_go, owner_of},
    posts::deliver,
    reminders::{pass_reminders, reads_reminders},
    same_store::clearance::clearance,
    stand_ins::stand_ins,
    table::Entities,
    troubles::was_taken,
};
use crate::{
    client::forwarder::Locator,
    extensions::cluster::state::board,
    node::{Inner, extension::Extension},
};

/// The placement of a node's entities.
pub(crate) struct Owners(pub(crate) Arc<Inner>);

impl Placement for Owners {
    fn is_here(&self, id: &EntityId) -> bool {
        owner_of(&self.0, id).is_none_or(|owner| owner == self.0.id)
    }

    fn is_settled(&self, id: &EntityId) -> bool {
        Entities::of(&self.0).existing(id).is_none_or(|route| !route.forwarder().queue().is_searching)
    }

    fn has_stand_ins(&self, kind: &str) -> bool {
        !stand_ins(&self.0, kind).is_empty()
    }

    fn set_has_store(&self, kind: &str, has_store: bool) {
        if let Some(check) = Entities::of(&self.0).store_check(kind) {
            check.set_works(&self.0, has_store);
        }
    }

    fn was_taken(&self, id: &EntityId, owner: NodeId) {
        was_taken(&self.0, id, owner);
    }

    fn is_running(&self, node: NodeId) -> bool {
        node == self.0.id || board(&self.0).view().get(node).is_some() || self.0.peers.attached(node).is_some()
    }

    fn refusal(&self, id: &EntityId) -> Option<String> {
        conflict(&board(&self.0).view(), id.kind())
    }

    fn clearance(&self, kind: &str) -> Option<BoxFuture<'static, Result<(), StoreError>>> {
        clearance(&self.0, kind)
    }

    fn lets_go(&self, id: &EntityId, owner: NodeId) -> BoxFuture<'static, bool> {
        let inner = self.0.clone();
        let id = id.clone();
        Box::pin(async move { lets_go(&inner, &id, owner).await })
    }

    fn reads_reminders(&self, kind: &str) -> bool {
        reads_reminders(&self.0, kind)
    }

    fn pass_reminders(&self, kind: &str, ids: &[EntityId]) -> Vec<BoxFuture<'static, ()>> {
        pass_reminders(&self.0, kind, ids)
    }

    fn deliver(&self, to: &PostAddress, delivery: Delivery) -> BoxFuture<'static, Result<Receipt, SystemError>> {
        deliver(self.0.clone(), to.clone(), delivery)
    }
}
