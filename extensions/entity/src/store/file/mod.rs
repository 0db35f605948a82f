//! A store in a folder of this machine.
//!
//! The engine is a checksummed log (`log.rs`) with an index in memory (`index.rs`). It must report all damage without
//! making it worse, tell a torn write from a lost one, and go on after a full disk. The libraries fall short of that:
//!
//! | engine | falls short because |
//! |---|---|
//! | fjall 2 | it drops a write's error, cuts its journal at the first fault, and reads segments without their checksums |
//! | redb 2 | reads skip the checksums, a damaged last commit may be rolled back, and after an I/O error it must be reopened |
//! | SQLite | pages have no checksums, and a damaged write-ahead log is taken to end at the fault |
//!
//! Later versions of fjall and redb have not been examined. The price of our own engine is that all keys are in memory, and that opening reads the whole log.

mod compactor;
mod disk;
mod entry;
mod erasure;
mod folder;
mod format_1;
mod index;
mod log;
mod reserve;
mod salvage;
mod table;

use std::{
    fmt, io,
    path::Path,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use actor_core::{BoxFuture, NodeId};
use bytes::Bytes;

pub use self::salvage::Salvaged;
use self::{
    compactor::{Compactor, SEGMENT_PAUSE},
    disk::{Damage, is_damage},
    folder::Folder,
    table::RowTable,
};
use crate::{
    Change, Claim, Claimed, DuePage, Edit, EntityId, EntryPage, EntryStore, Epoch, Inventory, KeyRange, Saved,
    StateStore, StoreError, VacantPage,
    collections::scope::random,
    store::{
        check_edits,
        versions::{RowVersion, Versions, version_of},
    },
};

/// Keeps entities in a folder. Needs no server.
///
/// A change is durable when the disk has confirmed it. Changes that arrive in the meantime are written together. While
/// the disk is full, entities can be read and deleted. Other changes fail until there is room.
///
/// The folder belongs to one process. Clones share it, so several types of entities can be in one store.
///
/// A state may have at most 1 GiB. A running store notices damage when it loads an entity, makes a backup, or rewrites
/// a file. The node's health then has the problem `store_damaged`.
///
/// ```no_run
/// # #[tokio::main]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let store = actor_entity::FileStore::open("accounts")?;
/// store.backup("backups/monday").await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct FileStore {
    files: Arc<Files>,
}

struct Files {
    compactor: Compactor,
    table: Arc<Mutex<RowTable>>,
    damage: Damage,
    /// The version of all rows. An open folder never goes back, but a wrapper may turn to one that was restored.
    version: RowVersion,
    /// Keeps other processes out. Declared last, so that it is dropped last.
    _folder: Folder,
}

impl FileStore {
    /// Opens the store in this folder, and checks all of its data. Creates the folder if it does not exist.
    ///
    /// A folder in an earlier format is migrated. Programs that know only that format then refuse it. A damaged folder is not
    /// migrated. To give up everything after the damage in its journal, open a copy of it once with your former program, and
    /// migrate that copy.
    ///
    /// If a crash has cut the last write short, that write is dropped. Damage to the last writes before a power failure
    /// looks the same, so those are dropped too.
    ///
    /// A folder in which a backup was copied over later files is refused. If the store is not sure that it has found
    /// such a mixture, it opens, and the node's health has the problem `store_damaged`.
    ///
    /// # Errors
    /// If another process, or another `FileStore`, has opened the folder, if it cannot be read, or if it is damaged. A
    /// damaged store is left as it is: see [`salvage`](Self::salvage).
    pub fn open(folder: impl AsRef<Path>) -> Result<Self, StoreError> {
        let path = folder.as_ref();
        let files = Folder::lock(path).and_then(|folder| {
            let table = folder.open()?;
            let damage = table.damage.clone();
            let table = Arc::new(Mutex::new(table));
            Ok(Files {
                compactor: Compactor::start(table.clone())?,
                table,
                damage,
                version: version_of(random()),
                _folder: folder,
            })
        });
        let files = files.map_err(|why| StoreError::new(format_args!("cannot open {}: {why}", path.display())))?;
        Ok(Self { files: Arc::new(files) })
    }

    /// Copies what is intact of a damaged store to a folder that is missing or empty, and lists the rest.
    ///
    /// The damaged store must be closed, and stays as it is. This blocks, like [`open`](Self::open), which opens the copy.
    ///
    /// A single flipped bit in a write of up to 8 MiB is repaired, and the entities of that write are listed as
    /// doubtful. An entity that occurred only in the destroyed bytes is in none of the lists. An entity that has lost
    /// some of its entries cannot be loaded: export it to get the others.
    ///
    /// ```no_run
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let salvaged = actor_entity::FileStore::salvage("accounts", "accounts-salvaged")?;
    /// println!("lost: {:?}; to be checked: {:?}", salvaged.lost, salvaged.doubtful);
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// If `from` is open, is no store or is one of version 0.1.0, or if `to` is not empty or cannot be written.
    pub fn salvage(from: impl AsRef<Path>, to: impl AsRef<Path>) -> Result<Salvaged, StoreError> {
        let from = from.as_ref();
        let to = to.as_ref();
        salvage::salvage(from, to).map_err(|why| {
            StoreError::new(format_args!("cannot salvage {} to {}: {why}", from.display(), to.display()))
        })
    }

    /// Copies the store to a folder that is missing or empty, while changes go on. [`open`](Self::open) opens the copy.
    ///
    /// The copy has all entities as they were at one moment, with every change that was confirmed before the call. A copy
    /// that was interrupted does not open. If outdated data is damaged, the store is [compacted](Self::compact) first.
    ///
    /// # Errors
    /// If the folder is not empty or cannot be written, or if current data is damaged. What was copied is then
    /// removed.
    ///
    /// # Cancel safety
    /// A backup that has begun runs to its end, and keeps the store open until then.
    pub async fn backup(&self, folder: impl AsRef<Path>) -> Result<(), StoreError> {
        let path = folder.as_ref().to_owned();
        self.run(move |files| {
            let back_up = || {
                let snapshot = files.lock()?.log().snapshot();
                Folder::back_up(&snapshot, &path)
            };
            let result = match back_up() {
                Err(error) if is_damage(&error) => {
                    files.damage.note(&error);
                    files.compact().map_err(|_| error).and_then(|()| back_up())
                }
                result => result,
            };
            result.map_err(|why| io::Error::other(format!("cannot back up to {}: {why}", path.display())))
        })
        .await
    }

    /// Rewrites the store's files while changes go on, so that they keep nothing that was deleted or replaced before.
    ///
    /// Waits for backups that are running.
    ///
    /// Without this call, deleting entities frees room once about 3 % of the data is outdated. Rewriting files needs
    /// room itself, so the store reserves some in its file `lock`: at least the size of its largest file, and 3 % of
    /// its whole size.
    ///
    /// If only outdated data is damaged, the compaction leaves that data out, and succeeds.
    ///
    /// # Errors
    /// If the disk is too full even with the store's reserve, or if current data is damaged. Nothing is lost.
    ///
    /// # Cancel safety
    /// A compaction that has begun runs to its end, and keeps the store open until then.
    pub async fn compact(&self) -> Result<(), StoreError> {
        self.run(Files::compact).await
    }

    /// Sets how often the store erases deleted entities and entries from its files. It rewrites only files that have some.
    ///
    /// The default is an hour. The first time is at most a minute after [`open`](Self::open). Clones share the setting.
    #[must_use]
    pub fn compact_every(self, period: Duration) -> Self {
        self.files.compactor.set_period(period);
        self
    }

    /// Runs `run` on a thread that may block. An error that shows damage is also kept for the node's health.
    fn run<T: Send + 'static>(
        &self,
        run: impl FnOnce(&Files) -> io::Result<T> + Send + 'static,
    ) -> BoxFuture<'_, Result<T, StoreError>> {
        let files = self.files.clone();
        let run = move || run(&files).inspect_err(|error| files.damage.note(error)).map_err(StoreError::new);
        Box::pin(async move { tokio::task::spawn_blocking(run).await.map_err(StoreError::new)? })
    }
}

impl StateStore for FileStore {
    fn claim(&self, owner: NodeId, claims: Vec<Claim>) -> BoxFuture<'_, Result<Vec<Claimed>, StoreError>> {
        let versions = Versions::current();
        self.run(move |files| {
            for claim in &claims {
                versions.found(&claim.id, files.version);
            }
            files.lock()?.claim(owner, claims)
        })
    }

    fn save(&self, changes: Vec<Change>) -> BoxFuture<'_, Result<Vec<Saved>, StoreError>> {
        self.save_with(changes.into_iter().map(|change| (change, Vec::new())).collect())
    }

    fn release(&self, held: Vec<(EntityId, Epoch)>) -> BoxFuture<'_, Result<(), StoreError>> {
        self.run(move |files| files.lock()?.release(held))
    }

    fn due(&self, now: u64, limit: usize) -> BoxFuture<'_, Result<Vec<EntityId>, StoreError>> {
        self.run(move |files| Ok(files.lock()?.index().due(now, limit)))
    }

    fn due_of_kind<'a>(
        &'a self,
        kind: &'a str,
        now: u64,
        after: Option<(u64, EntityId)>,
        limit: usize,
    ) -> BoxFuture<'a, Result<DuePage, StoreError>> {
        let kind = kind.to_owned();
        self.run(move |files| Ok(files.lock()?.index().due_of_kind(&kind, now, after, limit)))
    }

    fn keys(&self, range: KeyRange, limit: usize) -> BoxFuture<'_, Result<Vec<EntityId>, StoreError>> {
        self.run(move |files| Ok(files.lock()?.index().keys(&range, limit)))
    }

    fn vacant(&self, kind: String, after: Option<String>) -> BoxFuture<'_, Result<VacantPage, StoreError>> {
        self.run(move |files| Ok(files.lock()?.index().vacant(&KeyRange { kind, prefix: String::new(), after })))
    }

    fn entries(&self) -> Option<&dyn EntryStore> {
        Some(self)
    }

    fn inventory(&self) -> Option<&dyn Inventory> {
        Some(self)
    }

    fn is_shared(&self) -> bool {
        false
    }

    fn damage(&self) -> Option<StoreError> {
        self.files.damage.get()
    }
}

impl EntryStore for FileStore {
    fn save_with(&self, changes: Vec<(Change, Vec<Edit>)>) -> BoxFuture<'_, Result<Vec<Saved>, StoreError>> {
        let versions = Versions::current();
        self.run(move |files| {
            check_edits(&changes).map_err(io::Error::other)?;
            // Fences a change to a row that was read from another folder, which may have had other data.
            let builds_on = |id: &EntityId| {
                let is_own = versions.base(id).is_none_or(|base| base == files.version);
                versions.written(id, files.version);
                is_own
            };
            files.lock()?.save(changes, builds_on)
        })
    }

    fn read(
        &self,
        id: EntityId,
        epoch: Epoch,
        after: Option<Bytes>,
    ) -> BoxFuture<'_, Result<Option<EntryPage>, StoreError>> {
        self.run(move |files| files.lock()?.read(&id, epoch, after.as_deref()))
    }
}

impl Inventory for FileStore {
    fn kinds(&self) -> BoxFuture<'_, Result<Vec<String>, StoreError>> {
        self.run(|files| Ok(files.lock()?.index().kinds()))
    }

    fn rows(&self, after: Option<EntityId>) -> BoxFuture<'_, Result<Vec<EntityId>, StoreError>> {
        self.run(move |files| Ok(files.lock()?.index().rows(after.as_ref())))
    }
}

impl Files {
    fn lock(&self) -> io::Result<MutexGuard<'_, RowTable>> {
        compactor::lock(&self.table)
    }

    /// Rewrites all segments that the log has now, the oldest first. Other work can take the lock between two of them.
    fn compact(&self) -> io::Result<()> {
        let end = self.lock()?.log().end();
        while self.lock()?.clean_before(end)? {
            std::thread::sleep(SEGMENT_PAUSE);
        }
        Ok(())
    }
}

impl fmt::Debug for FileStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FileStore").finish_non_exhaustive()
    }
}
