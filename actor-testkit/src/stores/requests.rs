//! Requests about single rows.

use actor_core::NodeId;
use actor_entity::{Change, Claim, Claimed, EntityId, Epoch, Record, Saved, StateStore};

pub(super) const A: NodeId = NodeId::from_bits(1);
pub(super) const B: NodeId = NodeId::from_bits(2);
pub(super) const C: NodeId = NodeId::from_bits(3);

pub(super) fn record(text: &str, remind_at: Option<u64>) -> Record {
    Record { bytes: text.to_owned().into(), version: 7, remind_at }
}

pub(super) async fn claim(store: &dyn StateStore, owner: NodeId, id: &EntityId, replaces: Option<Epoch>) -> Claimed {
    store.claim(owner, vec![Claim { id: id.clone(), replaces }]).await.unwrap().remove(0)
}

pub(super) async fn save(store: &dyn StateStore, id: &EntityId, epoch: Epoch, record: Record) -> Saved {
    store.save(vec![Change { id: id.clone(), epoch, record }]).await.unwrap().remove(0)
}

pub(super) async fn release(store: &dyn StateStore, id: &EntityId, epoch: Epoch) {
    store.release(vec![(id.clone(), epoch)]).await.unwrap();
}

/// Returns the epoch and the record of a claim that has to succeed.
pub(super) fn won(claimed: Claimed) -> (Epoch, Option<Record>) {
    match claimed {
        Claimed::Won { epoch, record } => (epoch, record),
        Claimed::Held { .. } => panic!("the entity is held: {claimed:?}"),
    }
}

/// Claims an entity that has no owner, and saves a record if there is one.
pub(super) async fn create(store: &dyn StateStore, id: &EntityId, record: Option<Record>) -> Epoch {
    let (epoch, _) = won(claim(store, A, id, None).await);
    if let Some(record) = record {
        assert_eq!(save(store, id, epoch, record).await, Saved::Written);
    }
    epoch
}
