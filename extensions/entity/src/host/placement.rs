//! Where entities run.

use actor_core::{BoxFuture, NodeId, PostAddress, SystemError};

use crate::{Delivery, EntityId, Receipt, StoreError};

/// Decides which node runs an entity. For actor systems.
pub trait Placement: Send + Sync + 'static {
    /// Returns `true` if this node runs the entity, as far as it knows now.
    fn is_here(&self, id: &EntityId) -> bool;

    /// Returns `false` while this node's messages to the entity are on their way over other nodes. Until they have
    /// arrived, later ones follow them, even if the entity runs here.
    fn is_settled(&self, id: &EntityId) -> bool {
        let _ = id;
        true
    }

    /// Returns `true` if other nodes can run this node's entities of a kind, should it lose their store.
    fn has_stand_ins(&self, kind: &str) -> bool {
        let _ = kind;
        false
    }

    /// Reports that this node has lost the store of a kind, or has it again.
    fn set_has_store(&self, kind: &str, has_store: bool) {
        let _ = (kind, has_store);
    }

    /// Reports that `owner` has taken an entity that this node had loaded, without waiting for this node to let it go.
    fn was_taken(&self, id: &EntityId, owner: NodeId) {
        let _ = (id, owner);
    }

    /// Returns `false` if a node has ended, as far as this one knows. Its vacant rows are then removed.
    fn is_running(&self, node: NodeId) -> bool {
        let _ = node;
        true
    }

    /// Returns why this node must not load the entity, or `None` if it may.
    fn refusal(&self, id: &EntityId) -> Option<String>;

    /// Returns a future if this node does not know yet whether it may use its store for this kind. Each load waits for it, and fails
    /// with its error.
    fn clearance(&self, kind: &str) -> Option<BoxFuture<'static, Result<(), StoreError>>> {
        let _ = kind;
        None
    }

    /// Asks the entity's owner to save it and to let it go. Returns `false` if the owner needs more time, and `true` if
    /// it has let go, or cannot be expected to.
    fn lets_go(&self, id: &EntityId, owner: NodeId) -> BoxFuture<'static, bool>;

    /// Returns `true` if this node reads the due reminders of a kind for all nodes. By default, each reads its own.
    fn reads_reminders(&self, kind: &str) -> bool {
        let _ = kind;
        true
    }

    /// Returns a request for each other node that hosts the kind. It passes those of `ids` that the node runs, even if
    /// there are none, to [`AnyHost::call_reminders`](crate::AnyHost::call_reminders) there.
    fn pass_reminders(&self, kind: &str, ids: &[EntityId]) -> Vec<BoxFuture<'static, ()>> {
        let _ = (kind, ids);
        Vec::new()
    }

    /// Passes posts to [`AnyHost::receive`](crate::AnyHost::receive) on the node that runs their receiver, or to
    /// [`Delivery::run_first`] if that is a service.
    fn deliver(&self, to: &PostAddress, delivery: Delivery) -> BoxFuture<'static, Result<Receipt, SystemError>> {
        let _ = delivery;
        Box::pin(std::future::ready(Err(SystemError::UnknownName { name: to.to_string().into() })))
    }
}
