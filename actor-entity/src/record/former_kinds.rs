//! Finds states that version 0.1.0 has stored under another kind, and keeps them readable for it.
//!
//! That version leaves the arguments out of the kind of a generic type, and uses the whole path of a type without
//! methods of its own. An entity of such a type has a second row, under the former kind. Its owner claims both rows and
//! writes each change to both, so nodes of both versions fence each other, and a program can be rolled back.
//!
//! A copy in a former row ends with a mark, which version 0.1.0 ignores and does not write. So a state without the mark
//! is the latest one, and is imported when its entity is claimed.

use std::{
    any::type_name,
    collections::{HashMap, HashSet},
    sync::{Arc, Mutex, MutexGuard, OnceLock},
};

use actor_core::{__macro::implements_protocols, BoxFuture, DistributedActor, NodeId};
use bytes::Bytes;

use crate::{
    Change, Claim, Claimed, DuePage, Edit, Entities, EntityId, EntryPage, EntryStore, Epoch, Inventory, KeyRange,
    Record, Saved, StateStore, StoreError, VacantPage, host::options::Settings, kind_of,
};

/// The end of a copy. The kind of its original stands before it, behind a zero byte.
const MARK: &[u8] = b"\0copy of an entity";

impl<A: DistributedActor> Entities<A> {
    /// Also finds the states under the [`former`](crate::former_kind_of) kind, and those that were stored before the
    /// type had methods of its own.
    #[doc(hidden)]
    #[must_use]
    pub fn with_former_kind(mut self, former: Option<&'static str>) -> Self {
        let kind = kind_of::<A>();
        let path = type_name::<A>();
        add_former_kinds(&mut self.settings, kind, former, implements_protocols::<A>().then_some(path));
        self
    }
}

/// Wraps the store of a type that has former kinds. `path` is set for a type that has the methods of protocols.
fn add_former_kinds(
    settings: &mut Settings,
    kind: &'static str,
    former: Option<&'static str>,
    path: Option<&'static str>,
) {
    let mut formers = Vec::from_iter(former.map(|kind| Former { kind, gets_copies: true }));
    let path = path.filter(|path| former != Some(*path) && kind != *path);
    formers.extend(path.map(|kind| Former { kind, gets_copies: false }));
    settings.former_kinds = formers.iter().map(|former| former.kind).collect();
    if !formers.is_empty() {
        let wrap = |store| {
            Arc::new(FormerKinds { store, kind, formers, owner: OnceLock::new(), copies: Mutex::default() }) as _
        };
        settings.store = settings.store.take().map(wrap);
    }
}

/// A store in which the entities of one kind may have rows under other kinds.
struct FormerKinds {
    store: Arc<dyn StateStore>,
    kind: &'static str,
    formers: Vec<Former>,
    /// This node, once it has claimed an entity.
    owner: OnceLock<NodeId>,
    /// For each entity that this node owns in that epoch, the row that gets copies, and the epoch of that row.
    copies: Mutex<HashMap<(EntityId, Epoch), (EntityId, Epoch)>>,
}

struct Former {
    kind: &'static str,
    /// `false` for a row that is read only if the entity has no state yet.
    gets_copies: bool,
}

/// An entity that was just claimed.
struct Won<'a> {
    id: &'a EntityId,
    epoch: Epoch,
    record: &'a mut Option<Record>,
}

impl FormerKinds {
    /// Claims the former rows of these entities, and imports their states if they are the latest.
    async fn import(&self, owner: NodeId, former: &Former, entities: Vec<Won<'_>>) -> Result<(), StoreError> {
        let ids = entities.iter().map(|entity| EntityId::new(former.kind, entity.id.key())).collect();
        let rows = self.take_over(owner, ids).await?;
        let mut imports = Vec::new();
        let mut updates = Vec::new();
        let mut kept = Vec::new();
        let mut unneeded = Vec::new();
        for (entity, (id, epoch, stored)) in entities.into_iter().zip(rows) {
            let stored = stored.filter(|record| !record.is_vacant());
            let (state, original) = stored.clone().map(without_mark).unzip();
            let original = original.flatten();
            // All instances of a generic type have the same former kind.
            let is_own = original.as_ref().is_none_or(|original| original == self.kind.as_bytes());
            if is_own && let (Some(state), Some(mut record)) = (state, stored.clone()) {
                // Import if the entity has no state, or if version 0.1.0 has written last, which leaves no mark.
                if entity.record.is_none() || (former.gets_copies && original.is_none()) {
                    record = self.marked(&state);
                    imports.push(Change { id: entity.id.clone(), epoch: entity.epoch, record: state.clone() });
                    *entity.record = Some(state);
                }
                // Without copies, the row would stay due forever.
                if !former.gets_copies {
                    record.remind_at = None;
                }
                if stored.as_ref() != Some(&record) {
                    updates.push(Change { id: id.clone(), epoch, record });
                }
            }
            if is_own && former.gets_copies {
                kept.push(((entity.id.clone(), entity.epoch), (id, epoch)));
            } else {
                unneeded.push((id, epoch));
            }
        }
        // In this order: a row with the mark is not imported again.
        for changes in [imports, updates] {
            if !changes.is_empty() && self.store.save(changes).await?.contains(&Saved::Fenced) {
                return Err(self.contested());
            }
        }
        if !unneeded.is_empty() {
            self.store.release(unneeded).await?;
        }
        self.copies().extend(kept);
        Ok(())
    }

    /// Claims rows, whichever node owns them. Returns the id, the epoch and the state of each.
    async fn take_over(
        &self,
        owner: NodeId,
        ids: Vec<EntityId>,
    ) -> Result<Vec<(EntityId, Epoch, Option<Record>)>, StoreError> {
        let claims = ids.iter().map(|id| Claim { id: id.clone(), replaces: None }).collect();
        let first = self.store.claim(owner, claims).await?;
        let again = ids.iter().zip(&first).filter_map(|(id, claimed)| match claimed {
            Claimed::Held { epoch, .. } => Some(Claim { id: id.clone(), replaces: Some(*epoch) }),
            Claimed::Won { .. } => None,
        });
        let again: Vec<_> = again.collect();
        let second = if again.is_empty() { Vec::new() } else { self.store.claim(owner, again).await? };
        let mut first = first.into_iter();
        let mut second = second.into_iter();
        let mut rows = Vec::new();
        for id in ids {
            let claimed = match first.next() {
                Some(Claimed::Held { .. }) => second.next(),
                claimed => claimed,
            };
            let Some(Claimed::Won { epoch, record }) = claimed else { return Err(self.contested()) };
            rows.push((id, epoch, record));
        }
        Ok(rows)
    }

    /// Removes the rows from which deleted entities were imported. Otherwise they would be imported again.
    async fn remove_originals<'a>(&self, changes: impl Iterator<Item = &'a Change>) -> Result<(), StoreError> {
        let deleted = changes.filter(|change| change.id.kind() == self.kind && change.record.as_deleted().is_some());
        let formers = || self.formers.iter().filter(|former| !former.gets_copies);
        let ids = deleted.flat_map(|change| formers().map(|former| EntityId::new(former.kind, change.id.key())));
        let ids: Vec<_> = ids.collect();
        if ids.is_empty() {
            return Ok(());
        }
        let Some(owner) = self.owner.get() else { return Ok(()) };
        let rows = self.take_over(*owner, ids).await?;
        let removals = rows.iter().filter(|(.., record)| record.is_some());
        let removals =
            removals.map(|(id, epoch, _)| Change { id: id.clone(), epoch: *epoch, record: Record::deleted(&[], None) });
        let removals: Vec<_> = removals.collect();
        if !removals.is_empty() && self.store.save(removals).await?.contains(&Saved::Fenced) {
            return Err(self.contested());
        }
        self.store.release(rows.into_iter().map(|(id, epoch, _)| (id, epoch)).collect()).await
    }

    fn inner_entries(&self) -> Result<&dyn EntryStore, StoreError> {
        self.store.entries().ok_or_else(|| StoreError::new("the store has no entries"))
    }

    /// Saves changes, and writes the result of each into `results`, at the index that `places` has for it.
    async fn save_at(&self, changes: Vec<Change>, places: &[usize], results: &mut [Saved]) -> Result<(), StoreError> {
        let saved = if changes.is_empty() { Vec::new() } else { self.store.save(changes).await? };
        if saved.len() != places.len() {
            return Err(StoreError::new("the store has not answered for each change"));
        }
        for (place, saved) in places.iter().zip(saved) {
            results[*place] = saved;
        }
        Ok(())
    }

    fn contested(&self) -> StoreError {
        StoreError::new(format_args!("another node has claimed a state of `{}` under its former name", self.kind))
    }

    /// Returns the copy of a record. A vacant one gets no mark, so that its row is removed.
    fn marked(&self, record: &Record) -> Record {
        if record.is_vacant() {
            return record.clone();
        }
        Record { bytes: [&record.bytes, &[0][..], self.kind.as_bytes(), MARK].concat().into(), ..*record }
    }

    /// Returns the ids with the current kind in place of a former one, each once.
    fn renamed(&self, ids: Vec<EntityId>) -> Vec<EntityId> {
        let is_former = |id: &EntityId| self.formers.iter().any(|former| former.kind == id.kind());
        let mut seen = HashSet::new();
        let ids = ids.into_iter().map(|id| if is_former(&id) { EntityId::new(self.kind, id.key()) } else { id });
        ids.filter(|id| seen.insert(id.clone())).collect()
    }

    fn copies(&self) -> MutexGuard<'_, HashMap<(EntityId, Epoch), (EntityId, Epoch)>> {
        actor_wire::lock(&self.copies)
    }
}

/// Returns the state in a former row and, if it is a copy, the kind of its original.
fn without_mark(mut record: Record) -> (Record, Option<Bytes>) {
    let Some(rest) = record.bytes.strip_suffix(MARK) else { return (record, None) };
    let Some(end) = rest.iter().rposition(|byte| *byte == 0) else { return (record, None) };
    let original = record.bytes.slice(end + 1..rest.len());
    record.bytes.truncate(end);
    (record, Some(original))
}

impl StateStore for FormerKinds {
    fn claim(&self, owner: NodeId, claims: Vec<Claim>) -> BoxFuture<'_, Result<Vec<Claimed>, StoreError>> {
        Box::pin(async move {
            self.owner.get_or_init(|| owner);
            let mut results = self.store.claim(owner, claims.clone()).await?;
            for former in &self.formers {
                let mut entities = Vec::new();
                for (Claim { id, .. }, claimed) in claims.iter().zip(&mut results) {
                    // A former row without copies matters only if the entity has no state yet, or has a due time.
                    // `import` then clears the due time that the former row may still have.
                    if let Claimed::Won { epoch, record } = claimed
                        && id.kind() == self.kind
                        && (former.gets_copies || record.as_ref().is_none_or(|record| record.remind_at.is_some()))
                    {
                        entities.push(Won { id, epoch: *epoch, record });
                    }
                }
                if !entities.is_empty() {
                    self.import(owner, former, entities).await?;
                }
            }
            Ok(results)
        })
    }

    fn save(&self, changes: Vec<Change>) -> BoxFuture<'_, Result<Vec<Saved>, StoreError>> {
        Box::pin(async move {
            self.remove_originals(changes.iter()).await?;
            let mut places = Vec::new();
            let mut copies = Vec::new();
            for (place, change) in changes.iter().enumerate() {
                if let Some((id, epoch)) = self.copies().get(&(change.id.clone(), change.epoch)).cloned() {
                    places.push(place);
                    copies.push(Change { id, epoch, record: self.marked(&change.record) });
                }
            }
            // The copies come first: a change whose copy is fenced must not be written at all.
            let mut results = vec![Saved::Written; changes.len()];
            self.save_at(copies, &places, &mut results).await?;
            let unfenced = changes.into_iter().enumerate().filter(|(place, _)| results[*place] == Saved::Written);
            let (places, changes): (Vec<_>, Vec<_>) = unfenced.unzip();
            self.save_at(changes, &places, &mut results).await?;
            Ok(results)
        })
    }

    fn release(&self, held: Vec<(EntityId, Epoch)>) -> BoxFuture<'_, Result<(), StoreError>> {
        let copies: Vec<_> = held.iter().filter_map(|held| self.copies().remove(held)).collect();
        Box::pin(async move {
            if !copies.is_empty() {
                self.store.release(copies).await?;
            }
            self.store.release(held).await
        })
    }

    fn due(&self, now: u64, limit: usize) -> BoxFuture<'_, Result<Vec<EntityId>, StoreError>> {
        Box::pin(async move { Ok(self.renamed(self.store.due(now, limit).await?)) })
    }

    /// Reads the pages of the current kind, and then those of each former one.
    fn due_of_kind<'a>(
        &'a self,
        kind: &'a str,
        now: u64,
        mut after: Option<(u64, EntityId)>,
        limit: usize,
    ) -> BoxFuture<'a, Result<DuePage, StoreError>> {
        Box::pin(async move {
            let kinds: Vec<_> = [kind].into_iter().chain(self.formers.iter().map(|former| former.kind)).collect();
            let first = after.as_ref().and_then(|(_, id)| kinds.iter().position(|kind| *kind == id.kind()));
            let mut ids = Vec::new();
            for kind in kinds.into_iter().skip(first.unwrap_or(0)) {
                let page = self.store.due_of_kind(kind, now, after.take(), limit).await?;
                ids.extend(page.ids);
                if page.next.is_some() {
                    return Ok(DuePage { ids: self.renamed(ids), next: page.next });
                }
            }
            Ok(DuePage { ids: self.renamed(ids), next: None })
        })
    }

    /// Includes states that are not imported yet, unless other instances of a generic type share their kind.
    fn keys(&self, range: KeyRange, limit: usize) -> BoxFuture<'_, Result<Vec<EntityId>, StoreError>> {
        Box::pin(async move {
            let mut ids = self.store.keys(range.clone(), limit).await?;
            for former in self.formers.iter().filter(|former| !former.gets_copies || !self.kind.contains('<')) {
                ids.extend(self.store.keys(KeyRange { kind: former.kind.into(), ..range.clone() }, limit).await?);
            }
            let mut ids = self.renamed(ids);
            ids.sort_unstable();
            ids.truncate(limit);
            Ok(ids)
        })
    }

    fn vacant(&self, kind: String, after: Option<String>) -> BoxFuture<'_, Result<VacantPage, StoreError>> {
        self.store.vacant(kind, after)
    }

    /// Hides the store's entries if there are copies, because a copy has to contain the whole state.
    fn entries(&self) -> Option<&dyn EntryStore> {
        let has_copies = self.formers.iter().any(|former| former.gets_copies);
        if self.store.entries().is_some() && !has_copies { Some(self) } else { None }
    }

    fn inventory(&self) -> Option<&dyn Inventory> {
        self.store.inventory()
    }

    fn is_shared(&self) -> bool {
        self.store.is_shared()
    }

    fn damage(&self) -> Option<StoreError> {
        self.store.damage()
    }
}

impl EntryStore for FormerKinds {
    fn save_with(&self, changes: Vec<(Change, Vec<Edit>)>) -> BoxFuture<'_, Result<Vec<Saved>, StoreError>> {
        Box::pin(async move {
            self.remove_originals(changes.iter().map(|(change, _)| change)).await?;
            self.inner_entries()?.save_with(changes).await
        })
    }

    fn read(
        &self,
        id: EntityId,
        epoch: Epoch,
        after: Option<Bytes>,
    ) -> BoxFuture<'_, Result<Option<EntryPage>, StoreError>> {
        Box::pin(async move { self.inner_entries()?.read(id, epoch, after).await })
    }
}
