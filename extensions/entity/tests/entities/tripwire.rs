//! A store that shows what was written, and fails at a chosen write.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use distributed_actor::{
    Bytes, MemoryStore, NodeId,
    entities::{
        Change, Claim, Claimed, Edit, EntityId, EntryPage, EntryStore, Epoch, Record, Saved, StateStore, StoreError,
    },
    system::BoxFuture,
};
use tokio::time::sleep;

/// Each write takes a millisecond.
#[derive(Clone, Default)]
pub(crate) struct Tripwire {
    store: MemoryStore,
    hides_entries: bool,
    seen: Arc<Mutex<Seen>>,
}

#[derive(Default)]
pub(crate) struct Seen {
    /// The latest record of each key.
    pub(crate) records: BTreeMap<String, Record>,
    pub(crate) longest: BTreeMap<String, usize>,
    pub(crate) writes: usize,
    pub(crate) bytes: usize,
    pub(crate) claims: usize,
    pub(crate) entries_read: usize,
    /// The number of the write that fails, and whether it is made all the same.
    pub(crate) trip: Option<(usize, bool)>,
    /// If set, the next read of entries loses its row to another node.
    pub(crate) steals_at_read: bool,
    /// If set, writes never end.
    pub(crate) is_stalled: bool,
    /// If set, no entity is due, so that none is loaded without a call.
    pub(crate) hides_due: bool,
}

impl Tripwire {
    /// Returns the same store, as a wrapper shows it that does not pass `entries` on.
    pub(crate) fn without_entries(&self) -> Self {
        Self { hides_entries: true, ..self.clone() }
    }

    pub(crate) fn seen<R>(&self, look: impl FnOnce(&mut Seen) -> R) -> R {
        look(&mut self.seen.lock().unwrap())
    }

    pub(crate) fn record(&self, key: &str) -> Record {
        self.seen(|seen| seen.records[key].clone())
    }

    /// Fails the write with this number, counted from the next one.
    pub(crate) fn trip(&self, number: usize, is_made: bool) {
        self.seen(|seen| seen.trip = Some((seen.writes + number, is_made)));
    }

    /// Takes a row from its owner. Returns the change that writes it again, if it has a record, and its entries.
    pub(crate) async fn steal(&self, kind: &str, key: &str) -> (Option<Change>, EntryPage) {
        let id = EntityId::new(kind, key);
        let mut replaces = None;
        loop {
            let claim = Claim { id: id.clone(), replaces };
            match self.store.claim(NodeId::from_bits(7), vec![claim]).await.unwrap().remove(0) {
                Claimed::Held { epoch, .. } => replaces = Some(epoch),
                Claimed::Won { epoch, record } => {
                    let entries = self.store.entries().unwrap().read(id.clone(), epoch, None).await.unwrap().unwrap();
                    return (record.map(|record| Change { id, epoch, record }), entries);
                }
            }
        }
    }

    async fn write(&self, changes: Vec<(Change, Vec<Edit>)>) -> Result<Vec<Saved>, StoreError> {
        if changes.iter().all(|(change, _)| is_row_of_names(&change.id)) {
            return self.store.entries().unwrap().save_with(changes).await;
        }
        sleep(Duration::from_millis(1)).await;
        if self.seen(|seen| seen.is_stalled) {
            std::future::pending::<()>().await;
        }
        let trip = self.seen(|seen| {
            seen.writes += 1;
            seen.trip.take_if(|(number, _)| *number < seen.writes).map(|(_, is_made)| is_made)
        });
        if trip == Some(false) {
            return Err(StoreError::new("the request was lost"));
        }
        let results = self.store.entries().unwrap().save_with(changes.clone()).await?;
        self.seen(|seen| {
            for ((change, edits), _) in changes.into_iter().zip(&results).filter(|(_, it)| **it == Saved::Written) {
                let key = change.id.key().to_owned();
                let length = change.record.bytes.len();
                seen.bytes += length + edits.iter().map(Edit::length).sum::<usize>();
                seen.longest.entry(key.clone()).and_modify(|longest| *longest = length.max(*longest)).or_insert(length);
                seen.records.insert(key, change.record);
            }
        });
        if trip.is_some() { Err(StoreError::new("the answer was lost")) } else { Ok(results) }
    }
}

impl StateStore for Tripwire {
    fn claim(&self, owner: NodeId, claims: Vec<Claim>) -> BoxFuture<'_, Result<Vec<Claimed>, StoreError>> {
        self.seen(|seen| seen.claims += claims.iter().filter(|claim| !is_row_of_names(&claim.id)).count());
        self.store.claim(owner, claims)
    }

    fn save(&self, changes: Vec<Change>) -> BoxFuture<'_, Result<Vec<Saved>, StoreError>> {
        self.save_with(changes.into_iter().map(|change| (change, Vec::new())).collect())
    }

    fn release(&self, held: Vec<(EntityId, Epoch)>) -> BoxFuture<'_, Result<(), StoreError>> {
        self.store.release(held)
    }

    fn due(&self, now: u64, limit: usize) -> BoxFuture<'_, Result<Vec<EntityId>, StoreError>> {
        if self.seen(|seen| seen.hides_due) { Box::pin(async { Ok(Vec::new()) }) } else { self.store.due(now, limit) }
    }

    fn entries(&self) -> Option<&dyn EntryStore> {
        (!self.hides_entries).then_some(self)
    }
}

impl EntryStore for Tripwire {
    fn save_with(&self, changes: Vec<(Change, Vec<Edit>)>) -> BoxFuture<'_, Result<Vec<Saved>, StoreError>> {
        Box::pin(self.write(changes))
    }

    fn read(
        &self,
        id: EntityId,
        epoch: Epoch,
        after: Option<Bytes>,
    ) -> BoxFuture<'_, Result<Option<EntryPage>, StoreError>> {
        Box::pin(async move {
            if after.is_some() && self.seen(|seen| std::mem::take(&mut seen.steals_at_read)) {
                self.steal(id.kind(), id.key()).await;
            }
            let page = self.store.entries().unwrap().read(id, epoch, after).await?;
            self.seen(|seen| seen.entries_read += page.as_ref().map_or(0, Vec::len));
            Ok(page)
        })
    }
}

/// Returns `true` for the row that a node reads and writes at its start, which the tests of entities do not count.
pub(crate) fn is_row_of_names(id: &EntityId) -> bool {
    id.kind() == "distributed-actor" && id.key().starts_with("names/")
}

pub(crate) fn contains(bytes: &[u8], text: &str) -> bool {
    bytes.windows(text.len()).any(|window| window == text.as_bytes())
}

/// Waits until a condition holds, for at most ten minutes of virtual time.
pub(crate) async fn until(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let begun = tokio::time::Instant::now();
    let mut pause = Duration::from_millis(10);
    while !holds().await {
        assert!(begun.elapsed() < Duration::from_mins(10), "it never happens that {what}");
        sleep(pause).await;
        pause = (pause * 2).min(Duration::from_secs(1));
    }
}
