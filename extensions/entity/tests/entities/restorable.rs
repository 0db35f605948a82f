//! A store that goes back in time while nodes use it.

use std::sync::{Arc, Mutex};

use distributed_actor::{
    Bytes, MemoryStore, NodeId,
    entities::{Change, Claim, Claimed, Edit, EntityId, EntryPage, EntryStore, Epoch, Saved, StateStore, StoreError},
    system::BoxFuture,
};
use futures::FutureExt;

/// Clones share their content.
#[derive(Clone, Default)]
pub(crate) struct Restorable {
    content: Arc<Mutex<(MemoryStore, Backup)>>,
    lacks_versions: bool,
}

/// All requests that have had an effect.
#[derive(Clone, Default)]
pub(crate) struct Backup(Vec<Request>);

#[derive(Clone)]
enum Request {
    Claim(NodeId, Vec<Claim>),
    Save(Vec<(Change, Vec<Edit>)>),
    Release(Vec<(EntityId, Epoch)>),
}

impl Restorable {
    /// Creates a store that checks only epochs, as a user's own one does.
    pub(crate) fn without_versions() -> Self {
        Self { lacks_versions: true, ..Self::default() }
    }

    pub(crate) fn backup(&self) -> Backup {
        self.content.lock().unwrap().1.clone()
    }

    pub(crate) fn restore(&self, backup: &Backup) {
        *self.content.lock().unwrap() = (backup.to_store(), backup.clone());
    }

    fn run<T: Send + 'static>(
        &self,
        request: impl FnOnce(&MemoryStore, &mut Vec<Request>) -> T + Send + 'static,
    ) -> BoxFuture<'_, Result<T, StoreError>> {
        let content = self.content.clone();
        let request = async move {
            let (store, Backup(requests)) = &mut *content.lock().unwrap();
            Ok(request(store, requests))
        };
        // Versions do not reach another task.
        if self.lacks_versions { Box::pin(async { tokio::spawn(request).await.unwrap() }) } else { Box::pin(request) }
    }
}

impl Backup {
    /// Returns a clone of the store as it was.
    pub(crate) fn to_store(&self) -> MemoryStore {
        let store = MemoryStore::new();
        for request in self.0.iter().cloned() {
            match request {
                Request::Claim(owner, claims) => drop(now(store.claim(owner, claims))),
                Request::Save(changes) => drop(now(store.save_with(changes))),
                Request::Release(held) => now(store.release(held)),
            }
        }
        store
    }
}

fn now<T>(request: BoxFuture<'_, Result<T, StoreError>>) -> T {
    request.now_or_never().unwrap().unwrap()
}

impl StateStore for Restorable {
    fn claim(&self, owner: NodeId, claims: Vec<Claim>) -> BoxFuture<'_, Result<Vec<Claimed>, StoreError>> {
        self.run(move |store, requests| {
            requests.push(Request::Claim(owner, claims.clone()));
            now(store.claim(owner, claims))
        })
    }

    fn save(&self, changes: Vec<Change>) -> BoxFuture<'_, Result<Vec<Saved>, StoreError>> {
        self.save_with(changes.into_iter().map(|change| (change, Vec::new())).collect())
    }

    fn release(&self, held: Vec<(EntityId, Epoch)>) -> BoxFuture<'_, Result<(), StoreError>> {
        self.run(move |store, requests| {
            requests.push(Request::Release(held.clone()));
            now(store.release(held));
        })
    }

    fn due(&self, time: u64, limit: usize) -> BoxFuture<'_, Result<Vec<EntityId>, StoreError>> {
        self.run(move |store, _| now(store.due(time, limit)))
    }

    fn entries(&self) -> Option<&dyn EntryStore> {
        Some(self)
    }
}

impl EntryStore for Restorable {
    fn save_with(&self, changes: Vec<(Change, Vec<Edit>)>) -> BoxFuture<'_, Result<Vec<Saved>, StoreError>> {
        self.run(move |store, requests| {
            let results = now(store.save_with(changes.clone()));
            let written = changes.into_iter().zip(&results).filter(|(_, saved)| **saved == Saved::Written);
            requests.push(Request::Save(written.map(|(change, _)| change).collect()));
            results
        })
    }

    fn read(
        &self,
        id: EntityId,
        epoch: Epoch,
        after: Option<Bytes>,
    ) -> BoxFuture<'_, Result<Option<EntryPage>, StoreError>> {
        self.run(move |store, _| now(store.read(id, epoch, after)))
    }
}
