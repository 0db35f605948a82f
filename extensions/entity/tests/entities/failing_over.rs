//! A store whose server fails over in the middle of a comparison.

use std::sync::Mutex;

use distributed_actor::{
    NodeId,
    entities::{Change, Claim, Claimed, EntityId, EntryStore, Epoch, Saved, StateStore, StoreError},
    system::BoxFuture,
};

/// Awaits `failover` when the store has taken the first beacon, before the other host is asked to look for it.
pub(crate) struct FailingOver<S> {
    pub(crate) store: S,
    pub(crate) failover: Mutex<Option<BoxFuture<'static, ()>>>,
}

impl<S: StateStore> StateStore for FailingOver<S> {
    fn claim(&self, owner: NodeId, claims: Vec<Claim>) -> BoxFuture<'_, Result<Vec<Claimed>, StoreError>> {
        let is_own_beacon = claims.iter().any(|claim| claim.id.key().starts_with(&format!("beacon/{owner}")));
        Box::pin(async move {
            let claimed = self.store.claim(owner, claims).await;
            let failover = self.failover.lock().unwrap().take_if(|_| is_own_beacon);
            if let Some(failover) = failover {
                failover.await;
            }
            claimed
        })
    }

    fn save(&self, changes: Vec<Change>) -> BoxFuture<'_, Result<Vec<Saved>, StoreError>> {
        self.store.save(changes)
    }

    fn release(&self, held: Vec<(EntityId, Epoch)>) -> BoxFuture<'_, Result<(), StoreError>> {
        self.store.release(held)
    }

    fn due(&self, now: u64, limit: usize) -> BoxFuture<'_, Result<Vec<EntityId>, StoreError>> {
        self.store.due(now, limit)
    }

    fn entries(&self) -> Option<&dyn EntryStore> {
        self.store.entries()
    }
}
