//! Exports, imports and deletes an entity for an operator.
//!
//! Each operation unloads the entity, and claims its row as a load would. That fences every former owner, and works
//! without reading the state. Calls wait at the entity's gate meanwhile, and then load the new state.

mod collections;
pub(crate) mod copy;
mod due_times;
mod export;
mod exported_posts;
mod posts;
mod rows;

use std::{sync::atomic::Ordering, time::Duration};

use actor_core::{ActorSystem, OneLine, Outcome, Pauses, SystemError};
use bytes::Bytes;
use tokio::time::{Instant, sleep};

use crate::{
    Change, Edit, EntityId, Epoch, KeyRange, Record, Saved, StoreError,
    collections::{entry::Marker, scope::Origin},
    commit::{batches::LENGTH_MAX, committer::EDITS_PER_LIMIT},
    host::{
        HostCore,
        entity_storage::{check_key, storage_error},
    },
    ledger::{Expiry, Ledger},
    operations::{
        export::{Import, from_json, to_json},
        exported_posts::knows_received,
    },
    store::edit::successor,
};

/// How long a running method may go on.
const METHOD_TIME_MAX: Duration = Duration::from_secs(5);
const PAUSES: Pauses = Pauses::new(Duration::from_millis(1), Duration::from_millis(100));
const UNKNOWN_POSTS: &str = "the entity has run posts that the export does not know, and would lose their effects: \
                             export it again, or delete it first to give them up";

/// A row that this node has claimed. It is released when this is dropped.
struct ClaimedRow<'a, S: ActorSystem> {
    host: &'a HostCore<S>,
    id: EntityId,
    epoch: Epoch,
    record: Option<Record>,
    is_released: bool,
    _turn: tokio::sync::OwnedMutexGuard<()>,
}

/// What a row has.
#[derive(Default)]
struct Contents {
    ledger: Ledger,
    state: Option<Record>,
    /// The entries of the state's tables, if they were asked for.
    entries: Vec<(Bytes, Bytes)>,
    /// Why the ledger has only some of its entries.
    damage: Option<Box<str>>,
}

/// Whether an operation needs the entries of the state's tables.
#[derive(Clone, Copy, PartialEq, Eq)]
enum TableEntries {
    Read,
    Skip,
}

/// What happens to a method that runs for too long.
#[derive(Clone, Copy, PartialEq, Eq)]
enum SlowMethod {
    GoesOn,
    Ends,
}

impl<S: ActorSystem> HostCore<S> {
    pub(crate) async fn list_keys(&self, range: KeyRange, limit: usize) -> Result<Vec<EntityId>, SystemError> {
        let listed = EntityId::new(&range.kind, &range.prefix);
        self.committer()
            .request(|store| store.keys(range, limit))
            .await
            .map_err(|error| storage_error(&listed, &error.to_string()))
    }

    /// Returns the entity as JSON. An expired state counts as deleted.
    pub(crate) async fn export_state(&self, key: &str) -> Result<Option<String>, SystemError> {
        let row = self.take_row(key, SlowMethod::GoesOn).await?;
        let failed = |why: &str| storage_error(&row.id, &format!("its state cannot be exported: {why}"));
        let mut contents = row.read_despite_damage(TableEntries::Read).await?.map_err(|why| failed(&why))?;
        if self.rules().has_expired(&contents.ledger) {
            contents.ledger.delete(&row.id, 0);
            contents.state = None;
            // The entity is woken, because its load deletes the expired state from the store.
            self.alarm().set_again(row.id.clone());
        }
        let json = to_json(key, contents).map_err(|why| failed(&why))?;
        row.release().await;
        Ok(json)
    }

    /// Replaces the entity's state with an export. Fails if the entity has run posts that the export does not know, or if
    /// the export has expired and would delete its state.
    pub(crate) async fn import_state(&self, key: &str, json: &str) -> Result<(), SystemError> {
        let bad = |why| SystemError::BadArguments { method: "import_entity".into(), why };
        let rules = self.rules();
        // Checked first, so that a bad import does not disturb the entity.
        let Import { state, tables, edits, expires_at, posts } = from_json(json, rules.has_entry_store).map_err(bad)?;
        let entries = edits.iter().cloned().filter_map(Edit::into_entry).collect();
        // An export also has the fields that the store keeps for other programs.
        let admission = &self.committer().admission;
        let id = EntityId::new(self.kind(), key);
        admission.admit(self.committer()).await.map_err(|error| storage_error(&id, &error.to_string()))?;
        let excused = [admission.foreign_names(), self.settings.removed_fields.clone()].concat();
        drop(self.read(state.as_ref(), &tables, entries, &Origin::Import { excused }).map_err(bad)?);
        let row = self.take_row(key, SlowMethod::Ends).await?;
        let Contents { mut ledger, .. } = row.read().await?.unwrap_or_default();
        let has_state = row.state().is_some() && !rules.has_expired(&ledger);
        if has_state && let Some(at) = expires_at.filter(|at| *at <= rules.now()) {
            let why = format!(
                "its `expires_at` of {at} has passed, so it would delete the entity: remove that field, or set a later time"
            );
            return Err(bad(why.into()));
        }
        if has_state && !knows_received(posts.as_ref(), &ledger.marks) {
            return Err(bad(UNKNOWN_POSTS.into()));
        }
        let is_new = !has_state && ledger.outbox.count() == 0;
        let mut has_posts = false;
        match posts {
            Some(posts) if is_new && posts.sender == key => {
                has_posts = posts.count() > 0;
                posts.add_to(&mut ledger);
            }
            _ if state.is_none() => {
                return Err(bad("it has only posts, which need their own key and a new entity".into()));
            }
            Some(posts) if posts.sender == key => posts.merge_into(&mut ledger).map_err(bad)?,
            // An import under another key is a copy, which must not send the posts of its original again.
            Some(posts) if posts.count() > 0 => {
                let entity = OneLine(&row.id);
                let count = posts.count();
                tracing::warn!(%entity, count, "an import has left out the open posts of another key");
            }
            _ => {}
        }
        self.courier.failures.note_import(has_posts.then_some(&row.id));
        let renewed = if rules.lifetime.is_some() && state.is_some() { Some(Expiry::Since(rules.now())) } else { None };
        ledger.tables = tables;
        ledger.expiry = expires_at.map(Expiry::At).or(renewed);
        row.replace(ledger, state, edits).await
    }

    /// Deletes the entity's state, even if its row cannot be read. Returns `false` if it had no state.
    pub(crate) async fn delete_state(&self, key: &str) -> Result<bool, SystemError> {
        let row = self.take_row(key, SlowMethod::Ends).await?;
        let had_state = row.state().is_some();
        let contents = row.read_despite_damage(TableEntries::Skip).await?.unwrap_or_default();
        let mut ledger = match contents.damage {
            Some(_) => Ledger::default(),
            None if had_state => contents.ledger,
            None => {
                row.release().await;
                return Ok(false);
            }
        };
        ledger.delete(&row.id, 0);
        let edits = if self.rules().has_entry_store { vec![Edit::Clear] } else { Vec::new() };
        row.replace(ledger, None, edits).await?;
        Ok(had_state)
    }

    /// Unloads an entity and claims its row. The entity is not loaded until the result is dropped.
    async fn take_row(&self, key: &str, slow: SlowMethod) -> Result<ClaimedRow<'_, S>, SystemError> {
        check_key(key)?;
        let id = EntityId::new(self.kind(), key);
        let turn = self.gates.find_or_add(key).lock_owned().await;
        let (entity, _actor) = self.with_actor(key).ok_or(SystemError::ShuttingDown)?;
        let begun = Instant::now();
        let mut pauses = PAUSES;
        // In this order: a load sets the activation before it ends.
        while entity.is_loading.load(Ordering::SeqCst) || entity.activation().is_some() {
            if begun.elapsed() < METHOD_TIME_MAX {
                entity.unload();
            } else if slow == SlowMethod::Ends && begun.elapsed() < 2 * METHOD_TIME_MAX {
                entity.end();
            } else {
                let why =
                    format!("its running method or its load has not ended within {} s", begun.elapsed().as_secs());
                return Err(storage_error(&id, &why));
            }
            sleep(pauses.take()).await;
        }
        let (epoch, record, _) = self.claim_here(&id).await?;
        Ok(ClaimedRow { host: self, id, epoch, record, is_released: false, _turn: turn })
    }
}

impl<S: ActorSystem> ClaimedRow<'_, S> {
    /// Returns the record, if it has a state.
    fn state(&self) -> Option<&Record> {
        self.record.as_ref().filter(|record| record.as_deleted().is_none())
    }

    /// Reads the row, without its tables. The outer error is the store's, and the inner one says why the row cannot be read.
    async fn read(&self) -> Result<Result<Contents, Box<str>>, SystemError> {
        let contents = self.read_despite_damage(TableEntries::Skip).await?;
        match contents {
            Ok(Contents { damage: Some(why), .. }) => Ok(Err(why)),
            contents => Ok(contents),
        }
    }

    /// Reads the row, with its tables if `tables` asks for them. Missing entries of the ledger are no error, and are
    /// reported in `damage`. The two errors are those of [`read`](Self::read).
    async fn read_despite_damage(&self, tables: TableEntries) -> Result<Result<Contents, Box<str>>, SystemError> {
        let (mut ledger, state) = match self.record.clone().map(Ledger::split) {
            Some(Ok((ledger, state))) => (ledger.unwrap_or_default(), state),
            Some(Err(why)) => return Ok(Err(why)),
            None => return Ok(Ok(Contents::default())),
        };
        let mut entries = Vec::new();
        if ledger.is_long() || (tables == TableEntries::Read && ledger.tables.are_outside()) {
            let read = self.host.committer().read_entries(&self.id, self.epoch, None).await;
            entries = read.map_err(|error| storage_error(&self.id, &error.to_string()))?;
        }
        let damage = ledger.read_entries(&mut entries).err();
        Ok(Ok(Contents { ledger, state, entries, damage }))
    }

    /// Writes the row. `edits` are those of the state's tables.
    async fn replace(self, mut ledger: Ledger, state: Option<Record>, edits: Vec<Edit>) -> Result<(), SystemError> {
        let committer = self.host.committer();
        let actor = self.id.to_string().into();
        let mut edits = self.stage(edits).await.map_err(|error| storage_error(&self.id, &error.to_string()))?;
        let rules = self.host.rules();
        ledger.marks.tend(state.is_some(), rules.now());
        let record = ledger.write(state.as_ref(), rules.lifetime, rules.has_entry_store, &mut edits);
        // `removed` lengthens the write's time limit. It also counts the new record's entries, because a failed import
        // may have left as many.
        let removed = self.record.iter().chain([&record]).map(|record| Marker::entries_in(&record.bytes)).sum();
        let remind_at = record.remind_at;
        let change = Change { id: self.id.clone(), epoch: self.epoch, record };
        let written = committer.write(vec![(change, edits)], removed).await;
        committer.watched.doubt(self.id.key());
        match written.map(|results| results.first().copied()) {
            Ok(Some(Saved::Written)) => {}
            Ok(_) => return Err(SystemError::WrongNode { actor, why: "another node has taken it over".into() }),
            Err(error) => {
                return Err(SystemError::Storage { actor, why: error.to_string().into(), outcome: Outcome::Unknown });
            }
        }
        committer.alarm().stuck.remove(&self.id);
        committer.alarm().set([(&self.id, remind_at)].into_iter());
        committer.meter.was_read(&self.id, None);
        self.release().await;
        Ok(())
    }

    /// Writes the entries of a large import in parts, beside the current state. Returns the edits that remove all others.
    ///
    /// Imported collections have new numbers, and a load ignores entries that its record does not name. So the entity is
    /// as before until its record is replaced. The next import or deletion removes what a failed one has left.
    async fn stage(&self, edits: Vec<Edit>) -> Result<Vec<Edit>, StoreError> {
        let parts = parts_of(edits.strip_prefix(&[Edit::Clear]).unwrap_or_default());
        if parts.len() <= 1 {
            return Ok(edits);
        }
        let record = self.record.clone().unwrap_or_else(|| Record::deleted(&[], None));
        for part in parts {
            let change = Change { id: self.id.clone(), epoch: self.epoch, record: record.clone() };
            if self.host.committer().write(vec![(change, part.to_vec())], 0).await? != [Saved::Written] {
                return Err(StoreError::new("another node has taken it over"));
            }
        }
        let staged_keys = edits.into_iter().filter_map(Edit::into_entry).map(|(key, _)| key).collect();
        Ok(removing_others(staged_keys))
    }

    /// Releases the row and waits for that, so that a vacant one is gone when the operation returns.
    async fn release(mut self) {
        self.is_released = true;
        self.host.committer().released(vec![(self.id.clone(), self.epoch)]).await;
    }
}

impl<S: ActorSystem> Drop for ClaimedRow<'_, S> {
    fn drop(&mut self) {
        if !self.is_released {
            self.host.committer().release(self.id.clone(), self.epoch);
        }
    }
}

/// Divides edits into parts that a store writes well within its time limit.
fn parts_of(mut edits: &[Edit]) -> Vec<&[Edit]> {
    let mut parts = Vec::new();
    while !edits.is_empty() {
        let mut count = 0;
        let mut length = 0;
        while count < edits.len().min(EDITS_PER_LIMIT / 2) && length < LENGTH_MAX {
            length += edits[count].length();
            count += 1;
        }
        parts.extend(edits.split_off(..count));
    }
    parts
}

/// Returns the edits that remove all entries before, between and behind the collections of these keys.
fn removing_others(mut keys: Vec<Bytes>) -> Vec<Edit> {
    keys.sort_unstable();
    let number = |key: &Bytes| key.first_chunk::<8>().copied();
    let mut edits = Vec::new();
    let mut from = Bytes::new();
    for collection in keys.chunk_by(|left, right| number(left) == number(right)) {
        edits.push(Edit::Remove { from, to: collection[0].clone() });
        from = successor(&collection[collection.len() - 1]).into();
    }
    edits.extend(Edit::Clear.removed().map(|(_, end)| Edit::Remove { from, to: Bytes::copy_from_slice(end) }));
    edits
}
