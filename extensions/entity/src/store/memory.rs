//! A store for tests.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    fmt,
    ops::Bound,
    sync::{Arc, Mutex, MutexGuard},
};

use actor_core::{BoxFuture, NodeId};
use bytes::Bytes;

use crate::{
    Change, Claim, Claimed, DuePage, Edit, EntityId, EntryPage, EntryStore, Epoch, Inventory, KeyRange, Record, Saved,
    StateStore, StoreError, VacantPage,
    commit::kinds::OWN_KINDS,
    record::print_of,
    store::{
        INVENTORY_PAGE_MAX, check_edits,
        edit::{page, remove_range},
        key_range::least,
        row::Row,
        versions::{RowVersion, Versions, version_of},
    },
};

/// Keeps entities in memory, for tests.
///
/// Clones share their content. So nodes of one process can share a store, and a test can start a node again with the
/// state of the last one.
///
/// # Examples
/// ```
/// use distributed_actor::{MemoryStore, Node, distributed_actor};
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Default, Serialize, Deserialize)]
/// struct Account {
///     cents: u64,
/// }
///
/// #[distributed_actor]
/// impl Account {
///     #[distributed]
///     fn deposit(&mut self, cents: u64) -> u64 {
///         self.cents += cents;
///         self.cents
///     }
/// }
///
/// # #[tokio::main]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let store = MemoryStore::new();
/// let node = Node::builder().entities::<Account>("Account", store.clone()).start().await?;
/// node.entity::<Account>("anna").deposit(500).await?;
/// node.shutdown().await;
///
/// let node = Node::builder().entities::<Account>("Account", store).start().await?;
/// assert_eq!(node.entity::<Account>("anna").deposit(1).await?, 501);
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Default)]
pub struct MemoryStore {
    content: Arc<Mutex<Content>>,
}

#[derive(Default)]
struct Content {
    rows: HashMap<EntityId, Row>,
    entries: HashMap<EntityId, BTreeMap<Bytes, Bytes>>,
    /// The highest epoch of all rows that were removed.
    removed: Option<Epoch>,
    /// The times of the next reminders, by kind.
    reminders: HashMap<Box<str>, BTreeSet<(u64, EntityId)>>,
}

impl MemoryStore {
    /// Creates an empty store.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    fn lock(&self) -> MutexGuard<'_, Content> {
        actor_wire::lock(&self.content)
    }
}

impl StateStore for MemoryStore {
    fn claim(&self, owner: NodeId, claims: Vec<Claim>) -> BoxFuture<'_, Result<Vec<Claimed>, StoreError>> {
        Box::pin(async move {
            let Content { rows, removed, .. } = &mut *self.lock();
            let versions = Versions::current();
            let claim = |Claim { id, replaces }| {
                let row = rows.entry(id.clone()).or_default();
                versions.found(&id, version(row.record.as_ref()));
                row.claim(owner, replaces, *removed)
            };
            Ok(claims.into_iter().map(claim).collect())
        })
    }

    fn save(&self, changes: Vec<Change>) -> BoxFuture<'_, Result<Vec<Saved>, StoreError>> {
        Box::pin(async move {
            let mut content = self.lock();
            let versions = Versions::current();
            Ok(changes.into_iter().map(|change| content.save(change, &versions)).collect())
        })
    }

    fn release(&self, held: Vec<(EntityId, Epoch)>) -> BoxFuture<'_, Result<(), StoreError>> {
        Box::pin(async move {
            let mut content = self.lock();
            for (id, epoch) in &held {
                content.release(id, *epoch);
            }
            Ok(())
        })
    }

    fn due(&self, now: u64, limit: usize) -> BoxFuture<'_, Result<Vec<EntityId>, StoreError>> {
        Box::pin(async move {
            let content = self.lock();
            let of_kinds = content.reminders.values();
            let mut due: Vec<_> =
                of_kinds.flat_map(|times| times.iter().take_while(|(at, _)| *at <= now).take(limit)).collect();
            due.sort();
            Ok(due.into_iter().take(limit).map(|(_, id)| id.clone()).collect())
        })
    }

    fn due_of_kind<'a>(
        &'a self,
        kind: &'a str,
        now: u64,
        after: Option<(u64, EntityId)>,
        limit: usize,
    ) -> BoxFuture<'a, Result<DuePage, StoreError>> {
        Box::pin(async move {
            let content = self.lock();
            let Some(times) = content.reminders.get(kind) else { return Ok(DuePage::default()) };
            let later = times.range((after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded));
            let due: Vec<_> = later.take_while(|(at, _)| *at <= now).take(limit).collect();
            let next = if due.len() == limit { due.last().copied().cloned() } else { None };
            Ok(DuePage { ids: due.into_iter().map(|(_, id)| id.clone()).collect(), next })
        })
    }

    fn keys(&self, range: KeyRange, limit: usize) -> BoxFuture<'_, Result<Vec<EntityId>, StoreError>> {
        Box::pin(async move {
            let content = self.lock();
            let ids = content.rows_in(&range).filter(|(_, row)| has_state(row)).map(|(id, _)| id);
            Ok(least(ids, limit).into_iter().cloned().collect())
        })
    }

    fn vacant(&self, kind: String, after: Option<String>) -> BoxFuture<'_, Result<VacantPage, StoreError>> {
        Box::pin(async move {
            let content = self.lock();
            let range = KeyRange { kind, prefix: String::new(), after };
            let rows = content.rows_in(&range).filter(|(_, row)| is_vacant(row));
            Ok(VacantPage::of(rows.filter_map(|(id, row)| Some((id.clone(), row.epoch?, row.owner)))))
        })
    }

    fn entries(&self) -> Option<&dyn EntryStore> {
        Some(self)
    }

    fn inventory(&self) -> Option<&dyn Inventory> {
        Some(self)
    }
}

impl Inventory for MemoryStore {
    fn kinds(&self) -> BoxFuture<'_, Result<Vec<String>, StoreError>> {
        Box::pin(async move {
            let content = self.lock();
            let kinds = content.rows.iter().filter(|(_, row)| has_state(row)).map(|(id, _)| id.kind());
            Ok(kinds.collect::<BTreeSet<_>>().into_iter().map(String::from).collect())
        })
    }

    fn rows(&self, after: Option<EntityId>) -> BoxFuture<'_, Result<Vec<EntityId>, StoreError>> {
        Box::pin(async move {
            let content = self.lock();
            let later = content.rows.keys().filter(|id| Some(*id) > after.as_ref());
            Ok(least(later, INVENTORY_PAGE_MAX).into_iter().cloned().collect())
        })
    }
}

impl EntryStore for MemoryStore {
    fn save_with(&self, changes: Vec<(Change, Vec<Edit>)>) -> BoxFuture<'_, Result<Vec<Saved>, StoreError>> {
        Box::pin(async move {
            check_edits(&changes)?;
            let mut content = self.lock();
            let versions = Versions::current();
            Ok(changes.into_iter().map(|(change, edits)| content.save_with(change, edits, &versions)).collect())
        })
    }

    fn read(
        &self,
        id: EntityId,
        epoch: Epoch,
        after: Option<Bytes>,
    ) -> BoxFuture<'_, Result<Option<EntryPage>, StoreError>> {
        Box::pin(async move {
            let content = self.lock();
            let is_owner = content.rows.get(&id).is_some_and(|row| row.epoch == Some(epoch));
            if !is_owner {
                return Ok(None);
            }
            let entries = content.entries.get(&id).into_iter().flat_map(|all| page(all, after.as_deref(), Bytes::len));
            Ok(Some(entries.map(|(key, value)| (key.clone(), value.clone())).collect()))
        })
    }
}

/// Returns the version of a row, which is a hash of its record's bytes.
fn version(record: Option<&Record>) -> RowVersion {
    version_of(print_of(record.map_or(&[], |record| &record.bytes)))
}

fn has_state(row: &Row) -> bool {
    row.record.as_ref().is_some_and(|record| record.as_deleted().is_none())
}

fn is_vacant(row: &Row) -> bool {
    row.record.as_ref().is_none_or(Record::is_vacant)
}

impl Content {
    fn rows_in(&self, range: &KeyRange) -> impl Iterator<Item = (&EntityId, &Row)> {
        self.rows.iter().filter(|(id, _)| id.kind() == range.kind && range.contains(id.key()))
    }

    fn release(&mut self, id: &EntityId, epoch: Epoch) {
        let Some(row) = self.rows.get_mut(id).filter(|row| row.epoch == Some(epoch)) else { return };
        row.release(epoch);
        if is_vacant(row) {
            self.rows.remove(id);
            self.entries.remove(id);
            self.removed = self.removed.max(Some(epoch));
        }
    }

    fn save_with(&mut self, change: Change, edits: Vec<Edit>, versions: &Versions) -> Saved {
        let id = change.id.clone();
        let saved = self.save(change, versions);
        if saved == Saved::Written && !edits.is_empty() {
            let entries = self.entries.entry(id).or_default();
            for edit in edits {
                if let Some((from, to)) = edit.removed() {
                    remove_range(entries, from, to);
                } else if let Edit::Put { key, value } = edit {
                    entries.insert(key, value);
                }
            }
        }
        saved
    }

    fn save(&mut self, Change { id, epoch, record }: Change, versions: &Versions) -> Saved {
        let Some(row) = self.rows.get_mut(&id) else { return Saved::Fenced };
        let before = row.remind_at();
        let stored = version(row.record.as_ref());
        let new = version(Some(&record));
        // A change that builds on another version of the row is fenced, unless the row has its content already: a
        // change may be sent again after its answer was lost.
        if versions.base(&id).is_some_and(|base| stored != base && stored != new) {
            return Saved::Fenced;
        }
        let saved = row.save(epoch, record);
        if saved == Saved::Written {
            versions.written(&id, new);
        }
        if row.remind_at() != before {
            let times = self.reminders.entry(id.kind().into()).or_default();
            if let Some(at) = before {
                times.remove(&(at, id.clone()));
            }
            times.extend(row.remind_at().map(|at| (at, id)));
        }
        saved
    }
}

impl fmt::Debug for MemoryStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let entities = self.lock().rows.keys().filter(|id| id.kind() != OWN_KINDS).count();
        f.debug_struct("MemoryStore").field("entities", &entities).finish()
    }
}
