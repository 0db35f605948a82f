//! The trait for stores.
//!
//! A removed row loses its epoch, but the epoch of a former owner must never become valid again. So most stores of this
//! crate remember the highest epoch of all removed rows, and start each new row above it. `EtcdStore` need not, because
//! its epochs are revisions of etcd, which never repeat.

pub(crate) mod edit;
#[cfg(any(feature = "etcd", feature = "file"))]
mod encoded;
#[cfg(feature = "etcd")]
pub(crate) mod etcd;
#[cfg(feature = "file")]
pub(crate) mod file;
pub(crate) mod key_range;
pub(crate) mod lock_wait;
pub(crate) mod memory;
#[cfg(feature = "postgres")]
pub(crate) mod postgres;
pub(crate) mod row;
#[cfg(any(feature = "etcd", feature = "postgres"))]
mod tls;
pub(crate) mod versions;

use std::{
    fmt::{self, Display},
    num::NonZeroU64,
    sync::Arc,
};

use actor_core::{ActorId, BoxFuture, NodeId};
use bytes::Bytes;
use sha2::{Digest, Sha256};

use crate::{Edit, KeyRange, store::key_range::least};

/// Keeps the state of entities, one row each.
///
/// A row has an owner, which is a node, and an epoch, which rises with each new owner. A change is written only by the
/// latest epoch. So a former owner, however late its requests arrive, can never overwrite what a newer one has written.
///
/// Every method takes a batch, and returns when its effects are durable. `claim` and `save` answer in the order of the
/// batch. No id occurs twice in a batch.
///
/// After an error, the outcome is unknown: the request may still arrive at the store later. The entity is then claimed
/// again, which fences such a request. A batch that has failed is sent again in halves, so a store may refuse a whole
/// batch because of one row: only that row's entity sees the error.
///
/// A store that wraps another one must pass on the methods that have defaults, too.
///
/// `actor_testkit::store_contract!` generates the tests that every store must pass.
///
/// Nodes also write rows of their own. The row `distributed-actor/names/<type>` has the names of a type's fields, with which
/// each node compares its own when it starts. After an error, a node writes `distributed-actor/probe` to test whether the
/// store works again. A store with more than a thousand rows also has a row `distributed-actor/checked/<type>`, which
/// notes that the times at which that type's rows are due were checked. When hosts meet, each claims and releases a row
/// `distributed-actor/beacon/..`, to test whether they have the same store.
///
/// # Restores
/// The stores of this library notice that they were restored from a backup, because each change names the version of
/// the row that it builds on. That also works through a wrapper, unless it passes requests to another task. A store of
/// your own does not see these versions, so reads may return a state that the restore has lost until the entity's next
/// change. The rest depends on the store:
///
/// - If it has [entries](Self::entries), the node claims the entity again after each change of entries, so that a
///   restored row has an outdated epoch. That costs a second request.
/// - If it has none, a node that keeps running through a restore writes its whole later state back with the entity's
///   next change.
pub trait StateStore: Send + Sync + 'static {
    /// Makes `owner` the owner of entities, and reads their state.
    ///
    /// # Errors
    /// If the store cannot be reached, or cannot write.
    fn claim(&self, owner: NodeId, claims: Vec<Claim>) -> BoxFuture<'_, Result<Vec<Claimed>, StoreError>>;

    /// Writes each change whose epoch is the row's epoch.
    ///
    /// # Errors
    /// If the store cannot be reached, or cannot write.
    fn save(&self, changes: Vec<Change>) -> BoxFuture<'_, Result<Vec<Saved>, StoreError>>;

    /// Gives entities up, so that any node can claim them. Rows with another epoch stay as they are.
    ///
    /// A store may remove a row that has no record or a [vacant](Record::is_vacant) one, with its entries. The later
    /// epochs of that key must still be higher than all before. A store that cannot ensure this keeps the row.
    ///
    /// # Errors
    /// If the store cannot be reached, or cannot write.
    fn release(&self, held: Vec<(EntityId, Epoch)>) -> BoxFuture<'_, Result<(), StoreError>>;

    /// Returns entities whose [`remind_at`](Record::remind_at) is at most `now`, the earliest first, at most `limit`.
    ///
    /// # Errors
    /// If the store cannot be reached.
    fn due(&self, now: u64, limit: usize) -> BoxFuture<'_, Result<Vec<EntityId>, StoreError>>;

    /// Returns a page of the entities of one kind whose reminders are due at `now`, the earliest first.
    ///
    /// The page has at most `limit` entities, and begins behind `after`, which is [`DuePage::next`] of the page before.
    /// Implement this if the store may hold many reminders. The default calls [`due`](Self::due) and returns one long
    /// page, of all kinds: the caller ignores those of other kinds.
    ///
    /// # Errors
    /// If the store cannot be reached.
    fn due_of_kind<'a>(
        &'a self,
        kind: &'a str,
        now: u64,
        after: Option<(u64, EntityId)>,
        limit: usize,
    ) -> BoxFuture<'a, Result<DuePage, StoreError>> {
        let _ = (kind, after, limit);
        Box::pin(async move { Ok(DuePage { ids: self.due(now, UNPAGED_MAX).await?, next: None }) })
    }

    /// Returns the first `limit` entities in a range that have a state, in the order of their keys' bytes.
    ///
    /// Leaves out rows without a record, and [deleted](Record::as_deleted) entities. Returns fewer than `limit` only at
    /// the end of the range.
    ///
    /// # Errors
    /// If the store cannot be reached. The default always fails.
    fn keys(&self, range: KeyRange, limit: usize) -> BoxFuture<'_, Result<Vec<EntityId>, StoreError>> {
        let _ = (range, limit);
        let store = std::any::type_name::<Self>();
        let error = StoreError::new(format_args!("`{store}` cannot list keys: it lacks `StateStore::keys`"));
        Box::pin(std::future::ready(Err(error)))
    }

    /// Returns a page of the rows of a kind that [`release`](Self::release) would remove.
    ///
    /// A node that crashes leaves such rows behind, and another one then releases them. `after` is
    /// [`VacantPage::next`] of the page before. The default returns none, which suits a store that removes no rows.
    ///
    /// # Errors
    /// If the store cannot be reached.
    fn vacant(&self, kind: String, after: Option<String>) -> BoxFuture<'_, Result<VacantPage, StoreError>> {
        let _ = (kind, after);
        Box::pin(std::future::ready(Ok(VacantPage::default())))
    }

    /// Returns the store's entries, if it has them. Without them, each change writes an entity's whole state.
    ///
    /// Entries hold the elements of tables and logs. Open posts and the results of `exactly_once` calls also become
    /// entries, once they take more than a kilobyte together.
    fn entries(&self) -> Option<&dyn EntryStore> {
        None
    }

    /// Returns the lists of all that the store contains, if it has them.
    ///
    /// Without them, the store cannot be [copied](crate::copy_store), and states that no type claims may go unnoticed.
    /// The results and deleted rows that version 0.1.2 or earlier has left then stay until their entity is loaded.
    fn inventory(&self) -> Option<&dyn Inventory> {
        None
    }

    /// Returns `false` if only this process can open the store, so that the nodes of a cluster cannot share it.
    fn is_shared(&self) -> bool {
        true
    }

    /// Returns the damage that the store has seen in its data, although it still works. The node reports it as a problem
    /// of its health. Must not block.
    fn damage(&self) -> Option<StoreError> {
        None
    }
}

/// Keeps entries beside each row of a [`StateStore`], so that a large state can be written in parts.
///
/// An entry is a key and a value, and belongs to one entity. [`StateStore::save`] leaves entries as they are.
pub trait EntryStore: Send + Sync {
    /// Writes each change whose epoch is the row's epoch, and applies its edits in their order.
    ///
    /// A change and its edits are written together, or not at all.
    ///
    /// # Errors
    /// If the store cannot be reached or cannot write, or if the key of an entry is too long.
    fn save_with(&self, changes: Vec<(Change, Vec<Edit>)>) -> BoxFuture<'_, Result<Vec<Saved>, StoreError>>;

    /// Returns a page of the entries behind `after`, in the order of their keys' bytes. An empty page is the end.
    ///
    /// Returns `None` if `epoch` is not the row's epoch.
    ///
    /// # Errors
    /// If the store cannot be reached.
    fn read(
        &self,
        id: EntityId,
        epoch: Epoch,
        after: Option<Bytes>,
    ) -> BoxFuture<'_, Result<Option<EntryPage>, StoreError>>;
}

/// Lists what a [`StateStore`] contains, of all kinds.
pub trait Inventory: Send + Sync {
    /// Returns the kinds of which an entity has a state, as [`StateStore::keys`] would list it, in any order.
    ///
    /// # Errors
    /// If the store cannot be reached.
    fn kinds(&self) -> BoxFuture<'_, Result<Vec<String>, StoreError>>;

    /// Returns a page of the rows behind `after`, in an order of the store's choice. An empty page is the end.
    ///
    /// Includes each row that has a record, also that of a deleted entity. Rows without a record may be left out.
    ///
    /// # Errors
    /// If the store cannot be reached.
    fn rows(&self, after: Option<EntityId>) -> BoxFuture<'_, Result<Vec<EntityId>, StoreError>>;
}

/// How many rows a page of an [`Inventory`] has, unless the store needs shorter ones.
pub(crate) const INVENTORY_PAGE_MAX: usize = 1 << 16;

/// The keys and values of some entries: see [`EntryStore::read`].
pub type EntryPage = Vec<(Bytes, Bytes)>;

/// Fails if the key of an entry is too long.
pub(crate) fn check_edits(changes: &[(Change, Vec<Edit>)]) -> Result<(), StoreError> {
    for (Change { id, .. }, edits) in changes {
        for edit in edits {
            if let Edit::Put { key, .. } = edit
                && key.len() > Edit::KEY_LENGTH_MAX
            {
                let length = key.len();
                let limit = Edit::KEY_LENGTH_MAX;
                let why = format!("an entry of {id} has a key of {length} bytes, and the limit is {limit}");
                return Err(StoreError::new(why));
            }
        }
    }
    Ok(())
}

/// How many due entities are read from a store that has no pages.
const UNPAGED_MAX: usize = 1 << 17;

/// Identifies an entity: the kind of its type, and its key.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct EntityId {
    kind: Arc<str>,
    key: Arc<str>,
}

/// The number of an entity's owner, counted from the first. Each claim raises it, not always by one.
pub type Epoch = NonZeroU64;

/// A request to own an entity.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Claim {
    /// The entity.
    pub id: EntityId,
    /// The epoch to replace. The claim of an entity that has an owner succeeds only if this is its epoch.
    pub replaces: Option<Epoch>,
}

/// The result of a claim.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Claimed {
    /// The caller owns the entity.
    Won {
        /// The caller's epoch.
        epoch: Epoch,
        /// The last state; `None` if none was saved yet.
        record: Option<Record>,
    },
    /// Another node owns the entity.
    Held {
        /// The owner's epoch.
        epoch: Epoch,
        /// The owner.
        owner: NodeId,
    },
}

/// A new state of an entity.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    /// The entity.
    pub id: EntityId,
    /// The epoch in which the caller owns it.
    pub epoch: Epoch,
    /// The new state.
    pub record: Record,
}

/// The stored state of an entity.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    /// The encoded state.
    pub bytes: Bytes,
    /// The version of the state's type.
    pub version: u32,
    /// The time of the entity's next reminder, in milliseconds since 1970.
    pub remind_at: Option<u64>,
}

/// What the record of a deleted entity begins with. Its version is 0, which a state may have as well.
pub(crate) const DELETED: &[u8] = &[0xc1, 4];

impl Record {
    /// Creates the record of an entity without a state. `rest` is what outlives the state, such as open posts.
    #[must_use]
    pub fn deleted(rest: &[u8], remind_at: Option<u64>) -> Self {
        Self { bytes: [DELETED, rest].concat().into(), version: 0, remind_at }
    }

    /// Returns what is left of a deleted entity, or `None` if the record has a state.
    #[must_use]
    pub fn as_deleted(&self) -> Option<&[u8]> {
        if self.version == 0 { self.bytes.strip_prefix(DELETED) } else { None }
    }

    /// Returns `true` if the entity is deleted, and nothing of it has to be kept.
    #[must_use]
    pub fn is_vacant(&self) -> bool {
        self.as_deleted().is_some_and(<[u8]>::is_empty) && self.remind_at.is_none()
    }
}

/// The result of a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Saved {
    /// The change is durable.
    Written,
    /// The entity has another owner, or the store has gone back to an earlier state of it. Nothing was changed.
    Fenced,
}

/// Entities whose reminders are due: see [`StateStore::due_of_kind`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DuePage {
    /// The entities, the earliest first.
    pub ids: Vec<EntityId>,
    /// The time and the id of the last row that was read, if more may follow.
    pub next: Option<(u64, EntityId)>,
}

/// Rows with nothing to keep: see [`StateStore::vacant`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct VacantPage {
    /// Each row's entity, epoch and owner. A page may be empty although more follow.
    pub rows: Vec<(EntityId, Epoch, Option<NodeId>)>,
    /// The last key that was read, if more may follow.
    pub next: Option<String>,
}

/// How many rows are looked at for a [`VacantPage`].
pub(crate) const VACANT_PAGE_MAX: usize = 4096;

/// An error of a store. Whether the request has had an effect is unknown.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{why}")]
pub struct StoreError {
    why: Box<str>,
    /// Set if the request has had no effect, because it met a lock. Has the locked rows, as far as they are known.
    locked: Option<Arc<[EntityId]>>,
}

impl VacantPage {
    /// Creates the page of the least of these rows.
    pub(crate) fn of(rows: impl Iterator<Item = (EntityId, Epoch, Option<NodeId>)>) -> Self {
        let rows = least(rows, VACANT_PAGE_MAX);
        let next = if rows.len() == VACANT_PAGE_MAX { rows.last().map(|(id, ..)| id.key().into()) } else { None };
        Self { rows, next }
    }
}

impl StoreError {
    /// Creates an error with this description.
    pub fn new(why: impl Display) -> Self {
        Self { why: why.to_string().into(), locked: None }
    }

    /// Creates the error of a request that has had no effect, because another transaction has locked some rows.
    #[cfg(feature = "postgres")]
    pub(crate) fn of_lock(rows: Vec<EntityId>) -> Self {
        Self { why: "another transaction has locked its row in the database".into(), locked: Some(rows.into()) }
    }

    /// Returns the locked rows, as far as they are known, if the request has failed because of a lock.
    pub(crate) fn locked(&self) -> Option<&[EntityId]> {
        self.locked.as_deref()
    }
}

impl EntityId {
    /// Creates an id. Neither text may contain a zero byte.
    #[must_use]
    pub fn new(kind: &str, key: &str) -> Self {
        Self { kind: kind.into(), key: key.into() }
    }

    /// Creates an id that shares its texts with others.
    pub(crate) fn of(kind: Arc<str>, key: Arc<str>) -> Self {
        Self { kind, key }
    }

    /// Returns the name of the entity's type.
    #[must_use]
    pub fn kind(&self) -> &str {
        &self.kind
    }

    /// Returns the entity's key.
    #[must_use]
    pub fn key(&self) -> &str {
        &self.key
    }

    /// Returns the id of references to the entity, which is the same on every node.
    ///
    /// It is a hash, so that users who choose keys cannot make two entities look like one.
    #[must_use]
    pub fn actor_id(&self) -> ActorId {
        actor_id(&self.kind, &self.key)
    }
}

/// Returns the id of references to the entity of this kind and key.
pub(crate) fn actor_id(kind: &str, key: &str) -> ActorId {
    let mut hash = Sha256::new();
    hash.update(kind.as_bytes());
    hash.update([0]);
    hash.update(key.as_bytes());
    let hash = hash.finalize();
    let mut node = [0; 16];
    let mut instance = [0; 8];
    node.copy_from_slice(&hash[..16]);
    instance.copy_from_slice(&hash[16..24]);
    ActorId::of_entity(u128::from_be_bytes(node), u64::from_be_bytes(instance))
}

impl Display for EntityId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.kind, self.key)
    }
}

impl fmt::Debug for EntityId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "EntityId({self})")
    }
}

impl<S: StateStore + ?Sized> StateStore for Arc<S> {
    fn claim(&self, owner: NodeId, claims: Vec<Claim>) -> BoxFuture<'_, Result<Vec<Claimed>, StoreError>> {
        (**self).claim(owner, claims)
    }

    fn save(&self, changes: Vec<Change>) -> BoxFuture<'_, Result<Vec<Saved>, StoreError>> {
        (**self).save(changes)
    }

    fn release(&self, held: Vec<(EntityId, Epoch)>) -> BoxFuture<'_, Result<(), StoreError>> {
        (**self).release(held)
    }

    fn due(&self, now: u64, limit: usize) -> BoxFuture<'_, Result<Vec<EntityId>, StoreError>> {
        (**self).due(now, limit)
    }

    fn due_of_kind<'a>(
        &'a self,
        kind: &'a str,
        now: u64,
        after: Option<(u64, EntityId)>,
        limit: usize,
    ) -> BoxFuture<'a, Result<DuePage, StoreError>> {
        (**self).due_of_kind(kind, now, after, limit)
    }

    fn keys(&self, range: KeyRange, limit: usize) -> BoxFuture<'_, Result<Vec<EntityId>, StoreError>> {
        (**self).keys(range, limit)
    }

    fn vacant(&self, kind: String, after: Option<String>) -> BoxFuture<'_, Result<VacantPage, StoreError>> {
        (**self).vacant(kind, after)
    }

    fn entries(&self) -> Option<&dyn EntryStore> {
        (**self).entries()
    }

    fn inventory(&self) -> Option<&dyn Inventory> {
        (**self).inventory()
    }

    fn is_shared(&self) -> bool {
        (**self).is_shared()
    }

    fn damage(&self) -> Option<StoreError> {
        (**self).damage()
    }
}
