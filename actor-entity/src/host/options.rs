//! How a node keeps the entities of one type.

use std::{collections::BTreeMap, fmt, sync::Arc, time::Duration};

use actor_core::DecodeContext;
use bytes::Bytes;
use serde::de::DeserializeOwned;

use crate::{
    Record, StateStore,
    collections::scope::{self, TableChanges, Upgrade},
    record::{self, Notes},
};

/// The settings for one type of entities: their store, and how long they stay in memory.
///
/// Where the defaults suit you, pass the store alone.
///
/// ```
/// # use std::time::Duration;
/// # use actor_entity::{Entities, MemoryStore};
/// # #[derive(Default, serde::Serialize, serde::Deserialize)]
/// # struct Account;
/// let accounts = Entities::<Account>::new(MemoryStore::new()).idle(Duration::from_secs(600)).loaded_max(50_000);
/// ```
pub struct Entities<A> {
    /// Taken by the host.
    pub(crate) store: Option<Arc<dyn StateStore>>,
    pub(crate) idle: Duration,
    pub(crate) loaded_max: usize,
    /// `None` for the default, which depends on the store.
    pub(crate) keys_max: Option<usize>,
    pub(crate) store_timeout: Duration,
    pub(crate) stale_max: Duration,
    pub(crate) expire_after: Option<Duration>,
    pub(crate) clock_ahead: Duration,
    version: u32,
    migrations: BTreeMap<u32, Migration<A>>,
    removed_fields: Vec<Box<str>>,
    /// The other kinds under which the host looks for states.
    pub(crate) former_kinds: Vec<&'static str>,
}

type Migration<A> = Box<dyn Fn(&[u8], &DecodeContext) -> Result<(A, Notes), Box<str>> + Send + Sync>;

impl<A> Entities<A> {
    /// Keeps entities in this store.
    pub fn new(store: impl StateStore) -> Self {
        Self {
            store: Some(Arc::new(store)),
            idle: Duration::from_secs(120),
            loaded_max: 100_000,
            keys_max: None,
            store_timeout: Duration::from_secs(5),
            stale_max: Duration::from_secs(2),
            expire_after: None,
            clock_ahead: Duration::ZERO,
            version: 1,
            migrations: BTreeMap::new(),
            removed_fields: Vec::new(),
            former_kinds: Vec::new(),
        }
    }

    /// Returns `false` if the store belongs to a single process.
    #[must_use]
    pub fn is_shared(&self) -> bool {
        self.store.as_ref().is_none_or(|store| store.is_shared())
    }

    /// Unloads an entity that was not called for this time. The default is 2 minutes.
    #[must_use]
    pub fn idle(mut self, time: Duration) -> Self {
        self.idle = time.max(Duration::from_millis(1));
        self
    }

    /// Limits how many entities are loaded, at least 1. Above that, one is unloaded for each that is loaded. The default
    /// is 100,000.
    #[must_use]
    pub fn loaded_max(mut self, count: usize) -> Self {
        self.loaded_max = count.max(1);
        self
    }

    /// Limits how many idempotency keys an entity keeps for one user, at least 1.
    ///
    /// The user is the call's metadata `user`, and the program's own calls count as one user. A call with a further key
    /// fails with `Overloaded` until older keys have ended. The default is a million. It is 10,000 in a store without
    /// [entries](StateStore::entries), where each change writes all keys.
    #[must_use]
    pub fn keys_max(mut self, count: usize) -> Self {
        self.keys_max = Some(count.max(1));
        self
    }

    /// Limits how long the store may take for one request. The default is 5 s.
    ///
    /// Calls whose change was not confirmed by then fail with the outcome `Unknown`.
    #[must_use]
    pub fn store_timeout(mut self, timeout: Duration) -> Self {
        self.store_timeout = timeout;
        self
    }

    /// Limits how stale a read may be. The default is 2 s.
    ///
    /// Another node may take an entity over without this one knowing, during a pause or a partition. So a method with
    /// `&self` first asks the store if that has not confirmed the owner for this time. With zero, each read asks, and none
    /// is stale. A store that is not [shared](StateStore::is_shared) is not asked.
    #[must_use]
    pub fn stale_max(mut self, time: Duration) -> Self {
        self.stale_max = time;
        self
    }

    /// [Deletes](actor_core::Context::delete) an entity when no method with `&mut self` has run for this time. By default,
    /// entities stay forever.
    ///
    /// Reads and reminders do not extend the time. An entity that was stored without it gets it with its next change.
    /// An import counts as a change.
    /// [`Context::expire_after`](actor_core::Context::expire_after) sets another time for one entity.
    #[must_use]
    pub fn expire_after(mut self, time: Duration) -> Self {
        self.expire_after = Some(time);
        self
    }

    /// Sets this host's clock ahead of the calendar, to simulate nodes whose clocks disagree.
    #[doc(hidden)]
    #[must_use]
    pub fn clock_ahead(mut self, time: Duration) -> Self {
        self.clock_ahead = time;
        self
    }

    /// Sets the version of the state's type. The default is 1.
    ///
    /// Fields may be added with `#[serde(default)]`, and [removed](Self::remove_field), without a new version. For all
    /// other changes, raise the version and say how to [migrate](Self::migrate) from the old one.
    #[must_use]
    pub fn version(mut self, version: u32) -> Self {
        self.version = version;
        self
    }

    /// Deletes a field that the state's type no longer has, with the next change of each entity.
    ///
    /// Otherwise a stored field that this program does not know is kept, because a newer program may have written it.
    /// `name` is the name that the field was stored under, in the state or in any struct within it, also in its tables
    /// and logs. A struct that has a field of this name is not affected.
    ///
    /// ```
    /// # use actor_entity::{Entities, MemoryStore};
    /// # #[derive(Default, serde::Serialize, serde::Deserialize)]
    /// # struct Account;
    /// let accounts = Entities::<Account>::new(MemoryStore::new()).remove_field("fax_number");
    /// ```
    #[must_use]
    pub fn remove_field(mut self, name: &str) -> Self {
        self.removed_fields.push(name.into());
        self
    }

    /// Converts states that were stored with an older version. `Old` is the type as it was then.
    ///
    /// ```
    /// # use actor_entity::{Entities, MemoryStore};
    /// # use serde::{Deserialize, Serialize};
    /// #[derive(Deserialize)]
    /// struct Dollars { dollars: u64 }
    ///
    /// #[derive(Default, Serialize, Deserialize)]
    /// struct Account { cents: u64 }
    ///
    /// let accounts = Entities::new(MemoryStore::new())
    ///     .version(2)
    ///     .migrate(1, |old: Dollars| Account { cents: old.dollars * 100 });
    /// ```
    #[must_use]
    pub fn migrate<Old: DeserializeOwned + 'static>(
        mut self,
        from: u32,
        migrate: impl Fn(Old) -> A + Send + Sync + 'static,
    ) -> Self {
        let migration: Migration<A> = Box::new(move |bytes, context| {
            let (old, notes) = record::decode_old(bytes, context)?;
            Ok((migrate(old), notes))
        });
        self.migrations.insert(from, migration);
        self
    }
}

impl<A: serde::Serialize + DeserializeOwned> Entities<A> {
    pub(crate) fn write(
        &self,
        state: &A,
        notes: &mut Notes,
        context: &DecodeContext,
    ) -> Result<(Record, Option<TableChanges>), Box<str>> {
        let (remind_at, removed) = (notes.reminders.next()?, &self.removed_fields);
        let (bytes, tables) = scope::saving(notes, removed, |notes| record::encode(state, notes, removed, context))?;
        Ok((Record { bytes, version: self.version, remind_at }, tables))
    }

    /// Reads a state. `tables` are the numbers of its collections.
    pub(crate) fn read(
        &self,
        record: &Record,
        tables: &[u64],
        entries: Vec<(Bytes, Bytes)>,
        context: &DecodeContext,
    ) -> Result<(A, Notes), Box<str>> {
        let version = record.version;
        let upgrade = Upgrade { removed: &self.removed_fields, migrates: version != self.version };
        let read = scope::loading(&record.bytes, tables, entries, upgrade, || match self.migrations.get(&version) {
            _ if version == self.version => record::decode(&record.bytes, &self.removed_fields, context),
            Some(migrate) => migrate(&record.bytes, context),
            None => Err(format!("this program reads version {}", self.version).into()),
        });
        read.map_err(|why| format!("its state has version {version} and cannot be read: {why}").into())
    }
}

impl<A, S: StateStore> From<S> for Entities<A> {
    fn from(store: S) -> Self {
        Self::new(store)
    }
}

impl<A> fmt::Debug for Entities<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Entities")
            .field("idle", &self.idle)
            .field("loaded_max", &self.loaded_max)
            .field("version", &self.version)
            .finish_non_exhaustive()
    }
}
