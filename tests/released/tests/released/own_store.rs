//! A store that was written for the released `StateStore`. It has the required methods only, and is never updated.

use std::{collections::HashMap, sync::Mutex};

use distributed_actor::{
    NodeId,
    entities::{Change, Claim, Claimed, EntityId, Epoch, Record, Saved, StateStore, StoreError},
    system::BoxFuture,
};

#[derive(Default)]
struct Rows(Mutex<HashMap<EntityId, Row>>);

#[derive(Default)]
struct Row {
    epoch: u64,
    owner: Option<NodeId>,
    record: Option<Record>,
}

impl Rows {
    fn each<I, T: Send + 'static>(
        &self,
        batch: Vec<I>,
        step: impl Fn(&mut HashMap<EntityId, Row>, I) -> T,
    ) -> BoxFuture<'_, Result<Vec<T>, StoreError>> {
        let mut rows = self.0.lock().unwrap();
        let results = batch.into_iter().map(|item| step(&mut rows, item)).collect();
        Box::pin(async { Ok(results) })
    }
}

impl StateStore for Rows {
    fn claim(&self, by: NodeId, claims: Vec<Claim>) -> BoxFuture<'_, Result<Vec<Claimed>, StoreError>> {
        self.each(claims, |rows, Claim { id, replaces }| {
            let row = rows.entry(id).or_default();
            if let Some((owner, epoch)) = row.owner.zip(Epoch::new(row.epoch))
                && replaces != Some(epoch)
            {
                return Claimed::Held { epoch, owner };
            }
            (row.epoch, row.owner) = (row.epoch + 1, Some(by));
            Claimed::Won { epoch: Epoch::new(row.epoch).unwrap(), record: row.record.clone() }
        })
    }

    fn save(&self, changes: Vec<Change>) -> BoxFuture<'_, Result<Vec<Saved>, StoreError>> {
        self.each(changes, |rows, Change { id, epoch, record: Record { bytes, version, remind_at } }| {
            let Some(row) = rows.get_mut(&id).filter(|row| row.epoch == epoch.get()) else { return Saved::Fenced };
            row.record = Some(Record { bytes, version, remind_at });
            Saved::Written
        })
    }

    fn release(&self, held: Vec<(EntityId, Epoch)>) -> BoxFuture<'_, Result<(), StoreError>> {
        let released = self.each(held, |rows, (id, epoch)| {
            if let Some(row) = rows.get_mut(&id).filter(|row| row.epoch == epoch.get()) {
                row.owner = None;
            }
        });
        Box::pin(async { released.await.map(drop) })
    }

    fn due(&self, now: u64, limit: usize) -> BoxFuture<'_, Result<Vec<EntityId>, StoreError>> {
        let rows = self.0.lock().unwrap();
        let times = rows.iter().filter_map(|(id, row)| Some((row.record.as_ref()?.remind_at?, id.clone())));
        let mut due: Vec<_> = times.filter(|(at, _)| *at <= now).collect();
        due.sort();
        Box::pin(async move { Ok(due.into_iter().take(limit).map(|(_, id)| id).collect()) })
    }
}

actor_testkit::store_contract!(Rows::default());

#[tokio::test(flavor = "multi_thread")]
async fn entities_with_reminders_and_results_work_on_it() {
    let store = std::sync::Arc::new(Rows::default());
    released::stored::write(store.clone(), 2).await.close();
    released::stored::read(store, 2).await;
}
