//! Moves states that are stored under a former kind into the entity's own row.
//!
//! Version 0.1.0 leaves the arguments out of the kind of a generic type, and uses the whole path of a type without methods
//! of its own. Versions 0.1.1 to 0.1.7 keep a copy of the entity under that kind, which ends with a mark. So a state without
//! the mark is the latest one.
//!
//! A claim imports the former row, and then deletes it. No row that a deleted entity could come back from may remain.
//!
//! A listing of keys may miss a state until it has moved. If a program hosts several instances of one generic type, the instance
//! that it adds to its node first gets the old states.

use std::{
    collections::HashSet,
    sync::{Arc, OnceLock},
};

use actor_core::{__macro::implements_protocols, BoxFuture, DistributedActor, NodeId};
use actor_wire::fixed_names::fixed_name;
use bytes::Bytes;

use crate::{
    Change, Claim, Claimed, DuePage, Edit, Entities, EntityId, EntryPage, EntryStore, Epoch, Inventory, KeyRange,
    Record, Saved, StateStore, StoreError, VacantPage, former_kind_of, host::options::Settings, kind_of,
};

/// The end of a copy. The kind of its original stands before it, behind a zero byte.
const MARK: &[u8] = b"\0copy of an entity";

impl<A: DistributedActor> Entities<A> {
    /// Also finds the states under the [former kind](crate::former_kind_of), and those that were stored before the type had
    /// methods of its own. `inherited` is that kind, unless its states go to another instance of a generic type.
    #[doc(hidden)]
    #[must_use]
    pub fn with_former_kind(mut self, inherited: Option<&'static str>) -> Self {
        let role = if inherited.is_some() { Role::Heir } else { Role::OtherInstance };
        let former = former_kind_of::<A>().map(|kind| Former { kind, role });
        let path = if implements_protocols::<A>() { Some(fixed_name::<A>()) } else { None };
        add_former_kinds(&mut self.settings, kind_of::<A>(), former, path);
        self
    }
}

/// Wraps the store of a type that has former kinds. `path` is set for a type that has the methods of protocols.
fn add_former_kinds(settings: &mut Settings, kind: &'static str, former: Option<Former>, path: Option<&'static str>) {
    let mut formers = Vec::from_iter(former);
    if let Some(path) = path
        && path != kind
        && formers.iter().all(|former| former.kind != path)
    {
        formers.push(Former { kind: path, role: Role::Grown });
    }
    settings.former_kinds = formers.iter().map(|former| former.kind).collect();
    if !formers.is_empty() {
        let wrap = |store| Arc::new(FormerKinds { store, kind, formers, owner: OnceLock::new() }) as _;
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
}

struct Former {
    kind: &'static str,
    role: Role,
}

/// How a type is related to the rows of a former kind.
#[derive(Clone, Copy, PartialEq)]
enum Role {
    /// The type was stored there. A state without a mark replaces the entity's own, so each claim reads the row.
    Heir,
    /// The type was stored there before it had methods of its own. A state counts only if the entity has none.
    Grown,
    /// The states are those of another instance of the generic type. Only a copy may be this type's, from a program that
    /// has added the instances in another order.
    OtherInstance,
}

impl Role {
    /// Returns `true` if the former row matters to an entity that was claimed with this record.
    fn is_read_with(self, record: Option<&Record>) -> bool {
        match self {
            Self::Heir => true,
            // The former row may have the due time, too.
            Self::Grown => record.is_none_or(|record| record.remind_at.is_some()),
            Self::OtherInstance => false,
        }
    }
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
        for (entity, (id, epoch, stored)) in entities.into_iter().zip(&rows) {
            let Some(stored) = stored.as_ref().filter(|record| !record.is_vacant()) else { continue };
            let (state, original) = without_mark(stored.clone());
            let is_own = self.owns(former, original.as_deref());
            // A copy without its original is that of a deleted entity, or of a change that was never confirmed.
            let is_latest = original.is_none() && (entity.record.is_none() || former.role == Role::Heir);
            if is_own && is_latest {
                imports.push(Change { id: entity.id.clone(), epoch: entity.epoch, record: state.clone() });
                *entity.record = Some(state);
            }
            let record = if is_own && (is_latest || original.is_some()) {
                Record::deleted(&[], None)
            } else {
                // The row stays, and would be due forever.
                Record { remind_at: None, ..stored.clone() }
            };
            if record != *stored {
                updates.push(Change { id: id.clone(), epoch: *epoch, record });
            }
        }
        // In this order, so that a crash loses no state.
        self.write(imports).await?;
        self.write(updates).await?;
        self.store.release(rows.into_iter().map(|(id, epoch, _)| (id, epoch)).collect()).await
    }

    /// Removes the former rows of deleted entities, as far as their claims have not. They would be imported again.
    async fn remove_former_rows(&self, changes: Vec<&Change>) -> Result<(), StoreError> {
        let Some(owner) = self.owner.get() else { return Ok(()) };
        for former in self.formers.iter().filter(|former| former.role != Role::Heir) {
            let deleted =
                changes.iter().filter(|change| change.id.kind() == self.kind && change.record.as_deleted().is_some());
            let ids: Vec<_> = deleted.map(|change| EntityId::new(former.kind, change.id.key())).collect();
            if ids.is_empty() {
                continue;
            }
            let mut removals = Vec::new();
            let mut held = Vec::new();
            for (id, epoch, stored) in self.take_over(*owner, ids).await? {
                if stored.is_some_and(|stored| self.owns(former, without_mark(stored).1.as_deref())) {
                    removals.push(Change { id: id.clone(), epoch, record: Record::deleted(&[], None) });
                }
                held.push((id, epoch));
            }
            self.write(removals).await?;
            self.store.release(held).await?;
        }
        Ok(())
    }

    /// Returns `true` if a former row belongs to this type. `original` is the kind that its mark names, if it has one.
    fn owns(&self, former: &Former, original: Option<&[u8]>) -> bool {
        match original {
            Some(kind) => kind == self.kind.as_bytes(),
            None => former.role != Role::OtherInstance,
        }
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

    fn inner_entries(&self) -> Result<&dyn EntryStore, StoreError> {
        self.store.entries().ok_or_else(|| StoreError::new("the store has no entries"))
    }

    /// Saves changes, and fails if one of them is fenced.
    async fn write(&self, changes: Vec<Change>) -> Result<(), StoreError> {
        if !changes.is_empty() && self.store.save(changes).await?.contains(&Saved::Fenced) {
            return Err(self.contested());
        }
        Ok(())
    }

    fn contested(&self) -> StoreError {
        StoreError::new(format_args!("another node has claimed a state of `{}` under its former name", self.kind))
    }

    /// Returns the former kinds that may have states of this type.
    fn inherited(&self) -> impl Iterator<Item = &Former> {
        self.formers.iter().filter(|former| former.role != Role::OtherInstance)
    }

    /// Returns the ids with the current kind in place of a former one, each once.
    fn renamed(&self, ids: Vec<EntityId>) -> Vec<EntityId> {
        let is_former = |id: &EntityId| self.inherited().any(|former| former.kind == id.kind());
        let mut seen = HashSet::new();
        let ids = ids.into_iter().map(|id| if is_former(&id) { EntityId::new(self.kind, id.key()) } else { id });
        ids.filter(|id| seen.insert(id.clone())).collect()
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
                    if let Claimed::Won { epoch, record } = claimed
                        && id.kind() == self.kind
                        && former.role.is_read_with(record.as_ref())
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
            self.remove_former_rows(changes.iter().collect()).await?;
            self.store.save(changes).await
        })
    }

    fn release(&self, held: Vec<(EntityId, Epoch)>) -> BoxFuture<'_, Result<(), StoreError>> {
        self.store.release(held)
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
            let kinds: Vec<_> = [kind].into_iter().chain(self.inherited().map(|former| former.kind)).collect();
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
            for former in self.inherited().filter(|former| former.role == Role::Grown || !self.kind.contains('<')) {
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

    fn entries(&self) -> Option<&dyn EntryStore> {
        if self.store.entries().is_some() { Some(self) } else { None }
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
            self.remove_former_rows(changes.iter().map(|(change, _)| change).collect()).await?;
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
