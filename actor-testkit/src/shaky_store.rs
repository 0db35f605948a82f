//! A store that fails, stalls, loses answers and writes late.

use std::{
    collections::BTreeMap,
    fmt,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use actor_core::{BoxFuture, NodeId};
use actor_entity::{
    __testkit::{OWN_KINDS, as_part_of_request},
    Change, Claim, Claimed, DuePage, Edit, Entities, EntityId, EntryPage, EntryStore, Epoch, Inventory, KeyRange,
    MemoryStore, Saved, StateStore, StoreError, VacantPage,
};
use actor_wire::lock;
use bytes::Bytes;
use tokio::time::sleep;

/// A store of entities behind a line that a test can break. Clones share their content and their line.
///
/// ```
/// use actor_entity::StateStore;
/// use actor_testkit::{ShakyStore, StoreLine};
///
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() {
/// let store = ShakyStore::steady();
/// store.set_line(StoreLine::Refused);
/// assert!(store.due(0, 1).await.is_err());
/// assert!(store.other_line().due(0, 1).await.is_ok());
/// # }
/// ```
#[derive(Clone)]
pub struct ShakyStore {
    store: Arc<dyn StateStore>,
    is_steady: bool,
    /// The number of the last request. It decides what happens to the next one.
    requests: Arc<AtomicU64>,
    seen: Arc<Mutex<Traffic>>,
    line: Arc<Mutex<StoreLine>>,
}

/// The state of the connection to a [`ShakyStore`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum StoreLine {
    /// Requests arrive.
    #[default]
    Works,
    /// Requests fail, and have no effect.
    Refused,
    /// Requests stall. They arrive when the line works again, even if their sender has given up.
    Silent,
}

/// The epoch that was last written for each entity, how often it was claimed, and the writes that came out of order.
#[derive(Default)]
struct Traffic {
    written: BTreeMap<EntityId, Epoch>,
    claimed: BTreeMap<EntityId, u64>,
    violations: Vec<String>,
}

impl ShakyStore {
    /// Creates a store in memory that also fails by itself, at requests that follow from `seed`.
    ///
    /// Of 200 requests, one takes 5 s, seven take 0.4 s, and two lose their answer after they had their effect.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self { requests: Arc::new(AtomicU64::new(seed << 32)), is_steady: false, ..Self::steady() }
    }

    /// Creates a store in memory that answers after a millisecond, until its line is [set](Self::set_line).
    #[must_use]
    pub fn steady() -> Self {
        Self::over(MemoryStore::new())
    }

    /// Puts another store behind a line that works until it is [set](Self::set_line).
    pub fn over(store: impl StateStore) -> Self {
        Self {
            store: Arc::new(store),
            is_steady: true,
            requests: Arc::default(),
            seen: Arc::default(),
            line: Arc::default(),
        }
    }

    /// Returns the same store, behind a line of its own. Give each node one, to cut it off alone.
    #[must_use]
    pub fn other_line(&self) -> Self {
        Self { line: Arc::default(), ..self.clone() }
    }

    /// Makes requests fail, stall, or work again.
    pub fn set_line(&self, line: StoreLine) {
        *lock(&self.line) = line;
    }

    /// Returns a number that rises with each request.
    #[must_use]
    pub fn requests(&self) -> u64 {
        self.requests.load(Ordering::Relaxed)
    }

    /// Returns how entities are kept in this store, with a time limit of a second for each request.
    #[must_use]
    pub fn entities<A>(&self) -> Entities<A> {
        Entities::new(self.clone()).store_timeout(Duration::from_secs(1))
    }

    /// Returns how often each entity was claimed.
    #[must_use]
    pub fn claims(&self) -> BTreeMap<EntityId, u64> {
        lock(&self.seen).claimed.clone()
    }

    /// Checks that no epoch was written after a higher one.
    ///
    /// # Panics
    /// If one was.
    pub fn check(&self) {
        assert_eq!(lock(&self.seen).violations, [""; 0]);
    }

    fn inner_entries(&self) -> Result<&dyn EntryStore, StoreError> {
        self.store.entries().ok_or_else(|| StoreError::new("the store behind the line has no entries"))
    }

    fn inner_inventory(&self) -> Result<&dyn Inventory, StoreError> {
        self.store.inventory().ok_or_else(|| StoreError::new("the store behind the line has no inventory"))
    }

    /// Sends a request. Like a real one, it goes on if its sender gives up.
    fn send<T: Send + 'static>(
        &self,
        request: impl Future<Output = Result<T, StoreError>> + Send + 'static,
    ) -> BoxFuture<'_, Result<T, StoreError>> {
        let number = self.requests.fetch_add(1, Ordering::Relaxed);
        // A multiplicative hash scatters the faults, and the same seed repeats them.
        let luck = number.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
        // The delay is in milliseconds. A request without an answer still has its effect.
        let (delay, has_answer) = match luck % 200 {
            _ if self.is_steady => (1, true),
            0 => (5000, true),
            1 | 2 => (20, false),
            3..=9 => (400, true),
            luck => (1 + luck % 8, true),
        };
        let line = self.line.clone();
        // The request runs on another task, which has to see the row versions of the caller's request.
        let request = as_part_of_request(request);
        let sent = tokio::spawn(async move {
            sleep(Duration::from_millis(delay)).await;
            loop {
                let line = *lock(&line);
                match line {
                    StoreLine::Works => break,
                    StoreLine::Refused => return Err(StoreError::new("connection refused")),
                    StoreLine::Silent => sleep(Duration::from_millis(250)).await,
                }
            }
            let answer = request.await?;
            if has_answer { Ok(answer) } else { Err(StoreError::new("the connection was lost")) }
        });
        Box::pin(async move { sent.await.map_err(StoreError::new)? })
    }
}

impl StateStore for ShakyStore {
    fn claim(&self, owner: NodeId, claims: Vec<Claim>) -> BoxFuture<'_, Result<Vec<Claimed>, StoreError>> {
        let me = self.clone();
        self.send(async move {
            let ids: Vec<_> = claims.iter().map(|claim| claim.id.clone()).collect();
            let results = me.store.claim(owner, claims).await?;
            let mut seen = lock(&me.seen);
            for (id, _) in ids.into_iter().zip(&results).filter(|(_, result)| matches!(result, Claimed::Won { .. })) {
                if id.kind() != OWN_KINDS {
                    *seen.claimed.entry(id).or_default() += 1;
                }
            }
            Ok(results)
        })
    }

    fn save(&self, changes: Vec<Change>) -> BoxFuture<'_, Result<Vec<Saved>, StoreError>> {
        let me = self.clone();
        let rows = changes.iter().map(|change| (change.id.clone(), change.epoch)).collect();
        self.send(async move { me.store.save(changes).await.inspect(|results| lock(&me.seen).note(rows, results)) })
    }

    fn release(&self, held: Vec<(EntityId, Epoch)>) -> BoxFuture<'_, Result<(), StoreError>> {
        let store = self.store.clone();
        self.send(async move { store.release(held).await })
    }

    fn due(&self, now: u64, limit: usize) -> BoxFuture<'_, Result<Vec<EntityId>, StoreError>> {
        let store = self.store.clone();
        self.send(async move { store.due(now, limit).await })
    }

    fn due_of_kind<'a>(
        &'a self,
        kind: &'a str,
        now: u64,
        after: Option<(u64, EntityId)>,
        limit: usize,
    ) -> BoxFuture<'a, Result<DuePage, StoreError>> {
        let store = self.store.clone();
        let kind = kind.to_owned();
        self.send(async move { store.due_of_kind(&kind, now, after, limit).await })
    }

    fn keys(&self, range: KeyRange, limit: usize) -> BoxFuture<'_, Result<Vec<EntityId>, StoreError>> {
        let store = self.store.clone();
        self.send(async move { store.keys(range, limit).await })
    }

    fn vacant(&self, kind: String, after: Option<String>) -> BoxFuture<'_, Result<VacantPage, StoreError>> {
        let store = self.store.clone();
        self.send(async move { store.vacant(kind, after).await })
    }

    fn entries(&self) -> Option<&dyn EntryStore> {
        self.store.entries().map(|_| self as _)
    }

    fn inventory(&self) -> Option<&dyn Inventory> {
        self.store.inventory().map(|_| self as _)
    }

    fn is_shared(&self) -> bool {
        self.store.is_shared()
    }

    fn damage(&self) -> Option<StoreError> {
        self.store.damage()
    }
}

impl EntryStore for ShakyStore {
    fn save_with(&self, changes: Vec<(Change, Vec<Edit>)>) -> BoxFuture<'_, Result<Vec<Saved>, StoreError>> {
        let me = self.clone();
        let rows = changes.iter().map(|(change, _)| (change.id.clone(), change.epoch)).collect();
        self.send(async move {
            me.inner_entries()?.save_with(changes).await.inspect(|results| lock(&me.seen).note(rows, results))
        })
    }

    fn read(
        &self,
        id: EntityId,
        epoch: Epoch,
        after: Option<Bytes>,
    ) -> BoxFuture<'_, Result<Option<EntryPage>, StoreError>> {
        let me = self.clone();
        self.send(async move { me.inner_entries()?.read(id, epoch, after).await })
    }
}

impl Inventory for ShakyStore {
    fn kinds(&self) -> BoxFuture<'_, Result<Vec<String>, StoreError>> {
        let me = self.clone();
        self.send(async move { me.inner_inventory()?.kinds().await })
    }

    fn rows(&self, after: Option<EntityId>) -> BoxFuture<'_, Result<Vec<EntityId>, StoreError>> {
        let me = self.clone();
        self.send(async move { me.inner_inventory()?.rows(after).await })
    }
}

impl Traffic {
    /// Records the epochs of the rows that were written, and a violation for each that is lower than the one before.
    fn note(&mut self, rows: Vec<(EntityId, Epoch)>, results: &[Saved]) {
        for ((id, epoch), _) in rows.into_iter().zip(results).filter(|(_, result)| **result == Saved::Written) {
            let last = self.written.insert(id.clone(), epoch);
            if last > Some(epoch) {
                self.violations.push(format!("{id}: epoch {epoch} was written after {last:?}"));
            }
        }
    }
}

impl fmt::Debug for ShakyStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ShakyStore").field("line", &*lock(&self.line)).finish_non_exhaustive()
    }
}
