//! Collects the requests of many entities, and sends them to their store in shared batches.
//!
//! `task.rs` decides the order of the batches, and `saving.rs` writes those with changes.

use std::{
    mem,
    ops::RangeInclusive,
    pin::pin,
    sync::{Arc, Mutex, MutexGuard, Weak},
    time::Duration,
};

use actor_core::{ActorSystem, BoxFuture, NodeId, OneLine, yield_now};
use actor_wire::lock;
use bytes::Bytes;
use tokio::{
    sync::{Notify, RwLock, RwLockReadGuard, oneshot},
    time::{Instant, sleep, timeout},
};

use crate::{
    Change, Claim, Claimed, DuePage, Edit, EntityId, Epoch, Placement, Record, Saved, StateStore, StoreError,
    commit::{
        admission::Admission,
        batches::{Batch, Batches, LENGTH_MAX},
        kinds::OWN_KINDS,
        queue::{Claiming, LOCKED_PAUSE, Queue},
        task::{CommitterTask, run},
    },
    host::{activation::Activation, report::StoreMeter},
    ledger::reminders::Alarm,
    live::subscribers::Watched,
    store::{
        lock_wait::waiting_at_most,
        versions::{RowVersion, with_versions},
    },
};

/// Maximum number of entities in one batch.
pub(crate) const BATCH_MAX: usize = 4096;
/// The least and the greatest number of entities that are loaded at once. The length of their states is not known
/// before, so the number begins low, and rises while they turn out to be short.
pub(super) const CLAIMS: RangeInclusive<usize> = 64..=1024;
/// After a commit of so many entities, the next one waits for other tasks: see [`Committer::gather`].
const GATHERED_MIN: usize = 64;
/// How often it yields to them at most.
const YIELDS_MAX: usize = 20;
/// How long a batch waits for a locked row, and with it all that is queued. Then the row is tried again by itself.
const LOCK_WAIT: Duration = Duration::from_millis(50);
/// A request's time limit grows by one `timeout` for each multiple of this number of entries that it writes or removes.
pub(crate) const EDITS_PER_LIMIT: usize = 20_000;

/// Collects requests while the store is busy with earlier ones. Runs a task only while there is something to do.
pub(crate) struct Committer<S: ActorSystem> {
    /// `None` once the node has closed, so that the store can be opened again.
    store: Mutex<Option<Arc<dyn StateStore>>>,
    owner: NodeId,
    pub(super) system: S,
    placement: Arc<dyn Placement>,
    pub(crate) admission: Admission,
    pub(crate) meter: StoreMeter,
    pub(crate) watched: Watched,
    /// Time limit for each request to the store.
    pub(super) timeout: Duration,
    queue: Mutex<Queue<S>>,
    /// Learns the next due time of each entity that is saved.
    alarm: Arc<Alarm>,
    /// Notified when nothing is left to do.
    pub(super) emptied: Notify,
    /// Wakes the task while it only waits for locked rows.
    pub(super) added: Notify,
    /// Set when the node shuts down. Background requests hold a read lock while they run, so setting it waits for them.
    is_ending: RwLock<bool>,
}

impl<S: ActorSystem> Committer<S> {
    pub(crate) fn new(
        store: Option<Arc<dyn StateStore>>,
        owner: NodeId,
        system: S,
        placement: Arc<dyn Placement>,
        timeout: Duration,
        alarm: Alarm,
        admission: Admission,
    ) -> Arc<Self> {
        Arc::new(Self {
            store: Mutex::new(store),
            owner,
            system,
            placement,
            admission,
            meter: StoreMeter::new(),
            watched: Watched::default(),
            timeout,
            queue: Mutex::new(Queue::new()),
            alarm: Arc::new(alarm),
            emptied: Notify::new(),
            added: Notify::new(),
            is_ending: RwLock::new(false),
        })
    }

    /// Queues an activation with changes, or with replies that wait for earlier ones.
    pub(crate) fn save(self: &Arc<Self>, activation: Arc<Activation<S>>) {
        self.add(|queue| queue.changed.push_back(activation));
    }

    /// Waits until a revision of an activation's ledger is durable. Returns `false` if it never will be.
    pub(crate) async fn saved(self: &Arc<Self>, activation: &Arc<Activation<S>>, revision: u64) -> bool {
        let Some((saved, has_to_queue)) = activation.wait_for(revision) else { return true };
        if has_to_queue {
            self.save(activation.clone());
        }
        saved.await.is_ok()
    }

    /// Returns `true` if the store keeps entries beside its records.
    pub(crate) fn has_entries(&self) -> bool {
        lock(&self.store).as_ref().is_some_and(|store| store.entries().is_some())
    }

    /// Returns the damage that the store has seen.
    pub(crate) fn damage(&self) -> Option<StoreError> {
        lock(&self.store).as_ref()?.damage()
    }

    /// Reads the entries of an entity that this node has claimed: all, or those behind `start`.
    pub(crate) async fn read_entries(
        &self,
        id: &EntityId,
        epoch: Epoch,
        start: Option<Bytes>,
    ) -> Result<Vec<(Bytes, Bytes)>, StoreError> {
        let mut entries = Vec::<(Bytes, Bytes)>::new();
        loop {
            let id = id.clone();
            let after = entries.last().map(|(key, _)| key).or(start.as_ref()).cloned();
            let page = self.within_limit(|store| match store.entries() {
                Some(store) => store.read(id, epoch, after),
                None => Box::pin(std::future::ready(Err(StoreError::new(NO_ENTRIES)))),
            });
            let page = page.await?.ok_or_else(|| StoreError::new(TAKEN_OVER))?;
            if page.is_empty() {
                return Ok(entries);
            }
            entries.extend(page);
        }
    }

    /// Writes changes at once, each with its edits. `removed` is the number of entries that these are known to remove.
    pub(crate) async fn write(
        &self,
        changes: Vec<(Change, Vec<Edit>)>,
        removed: usize,
    ) -> Result<Vec<Saved>, StoreError> {
        if changes.iter().any(|(change, _)| change.record.remind_at.is_some()) {
            self.alarm.note_used();
        }
        let has_entities = changes.iter().any(|(change, _)| change.id.kind() != OWN_KINDS);
        let edits: usize = changes.iter().map(|(_, edits)| edits.len()).sum();
        let entries_touched = edits.saturating_add(removed);
        let limits = u32::try_from(entries_touched / EDITS_PER_LIMIT + 1).unwrap_or(u32::MAX);
        let written = self.request_within(self.timeout.saturating_mul(limits), |store| match store.entries() {
            _ if edits == 0 => store.save(changes.into_iter().map(|(change, _)| change).collect()),
            Some(store) => store.save_with(changes),
            None => Box::pin(std::future::ready(Err(StoreError::new(NO_ENTRIES)))),
        });
        written.await.inspect(|_| self.meter.has_written(has_entities))
    }

    /// Gives an entity up, after its changes are saved.
    pub(crate) fn release(self: &Arc<Self>, id: EntityId, epoch: Epoch) {
        self.add(|queue| queue.released.push((id, epoch)));
    }

    /// Gives entities up, and waits until that is done.
    pub(crate) async fn released(self: &Arc<Self>, held: Vec<(EntityId, Epoch)>) {
        let (sender, receiver) = oneshot::channel();
        self.add(|queue| {
            queue.released.extend(held);
            queue.releasing.push(sender);
        });
        let _ = receiver.await;
    }

    /// Claims an entity, after earlier changes of it are saved. Tries again while its row is locked.
    pub(crate) async fn claim(self: &Arc<Self>, claim: Claim) -> Result<Claimed, StoreError> {
        self.claim_with_version(claim).await.map(|(claimed, _)| claimed)
    }

    /// Does what [`claim`](Self::claim) does. Also returns the version of the row, if the store has versions.
    pub(crate) async fn claim_with_version(
        self: &Arc<Self>,
        claim: Claim,
    ) -> Result<(Claimed, Option<RowVersion>), StoreError> {
        let mut locked_since = None;
        loop {
            let (sender, receiver) = oneshot::channel();
            self.add(|queue| queue.claims.push_back((claim.clone(), sender)));
            let Ok(claimed) = receiver.await else { return Err(StoreError::new("the node is shutting down")) };
            match &claimed {
                Err(error)
                    if error.locked().is_some()
                        && locked_since.get_or_insert_with(Instant::now).elapsed() + LOCKED_PAUSE < self.timeout =>
                {
                    Box::pin(sleep(LOCKED_PAUSE)).await;
                    continue;
                }
                Err(error) if self.is_open() => self.meter.not_loaded(&claim.id, error),
                _ => {}
            }
            return claimed;
        }
    }

    /// Claims several entities, without waiting for their earlier changes.
    pub(crate) async fn claim_now(&self, claims: Vec<Claim>) -> Result<Vec<Claimed>, StoreError> {
        self.within_limit(|store| store.claim(self.owner, claims)).await
    }

    /// Returns `true` if the activation is still the owner, and the store has all its changes. It asks with a claim
    /// that replaces no epoch, which cannot take the row from an owner.
    pub(crate) async fn confirm(self: &Arc<Self>, activation: &Activation<S>) -> Result<bool, StoreError> {
        let before = activation.version();
        let (claimed, found) = self.claim_with_version(Claim { id: activation.id.clone(), replaces: None }).await?;
        // A commit in between has checked the version itself.
        let expected = if activation.version() == before { before } else { None };
        Ok(self.still_owns(activation, &claimed) && self.has_version(activation, expected, found))
    }

    /// Returns `false` if both versions are known and differ, as after a restore of the store. The activation then
    /// saves nothing more.
    pub(super) fn has_version(
        &self,
        activation: &Activation<S>,
        expected: Option<RowVersion>,
        found: Option<RowVersion>,
    ) -> bool {
        let agrees = expected.zip(found).is_none_or(|(expected, found)| expected == found);
        if !agrees && !activation.is_lost() {
            activation.set_lost();
            self.watched.doubt(activation.id.key());
            self.meter.not_saved(1, WENT_BACK);
        }
        agrees
    }

    /// Returns `true` if the answer to a claim that replaces nothing shows that the activation is still the owner.
    pub(super) fn still_owns(self: &Arc<Self>, activation: &Activation<S>, claimed: &Claimed) -> bool {
        match claimed {
            Claimed::Held { epoch, owner } => {
                if *owner != self.owner {
                    self.placement.was_taken(&activation.id, *owner);
                }
                // A restored store gives its epochs out again.
                *owner == self.owner && *epoch == activation.epoch()
            }
            // Another node has had the entity, and has given it up.
            Claimed::Won { epoch, .. } => {
                self.release(activation.id.clone(), *epoch);
                false
            }
        }
    }

    /// Checks that the store answers. Asks who owns the entity that was saved last, so that another cluster in the same
    /// store is noticed without calls.
    pub(crate) async fn check(self: &Arc<Self>, kind: &str) -> Result<(), StoreError> {
        let saved = self.lock().saved.upgrade();
        match saved.filter(|activation| !activation.is_lost()) {
            Some(activation) => self.ask_for_owner(&activation).await.map(drop),
            None => self.due(kind, 0, None, 1).await.map(|_| self.meter.has_answered()),
        }
    }

    /// Asks the store at once whether the activation is still the owner. If it is not, `check` stops asking about it.
    pub(super) async fn ask_for_owner(self: &Arc<Self>, activation: &Activation<S>) -> Result<bool, StoreError> {
        for claimed in self.claim_now(vec![Claim { id: activation.id.clone(), replaces: None }]).await? {
            if !self.still_owns(activation, &claimed) {
                self.lock().saved = Weak::new();
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Checks that the store can be written, with a row that is no entity's, and that it admits this program.
    pub(crate) async fn probe(&self) -> Result<(), StoreError> {
        let Some(_running) = self.unless_ending().await else { return Ok(()) };
        let probed = self.write_own("probe", |_| Some(Bytes::from_static(b"probe"))).await;
        // A store that names a locked row works.
        if let Err(error) = probed
            && error.locked().is_none_or(<[_]>::is_empty)
        {
            return Err(error);
        }
        self.admission.record(self).await
    }

    /// Takes over a row that the library keeps for itself, and writes what `change` makes of its bytes. Writes nothing
    /// if `change` returns `None`, or if another node claims the row at the same time.
    pub(crate) async fn write_own(
        &self,
        key: &str,
        change: impl FnOnce(&[u8]) -> Option<Bytes>,
    ) -> Result<(), StoreError> {
        let id = EntityId::new(OWN_KINDS, key);
        let mut replaces = None;
        // The first claim may only learn the epoch that the second one has to replace.
        for _ in 0..2 {
            match one_each(self.claim_now(vec![Claim { id: id.clone(), replaces }]).await, 1)?.remove(0) {
                Claimed::Held { epoch, .. } => replaces = Some(epoch),
                Claimed::Won { epoch, record } => {
                    let Some(bytes) = change(&record.map(|it| it.bytes).unwrap_or_default()) else { break };
                    let record = Record { bytes, version: 0, remind_at: None };
                    return self.within_limit(|store| store.save(vec![Change { id, epoch, record }])).await.map(drop);
                }
            }
        }
        Ok(())
    }

    /// Returns a guard for a background request, or `None` if the node shuts down. [`end_checks`](Self::end_checks)
    /// waits for these guards.
    pub(crate) async fn unless_ending(&self) -> Option<RwLockReadGuard<'_, bool>> {
        let is_ending = self.is_ending.read().await;
        if *is_ending { None } else { Some(is_ending) }
    }

    pub(crate) fn is_open(&self) -> bool {
        actor_wire::lock(&self.store).is_some()
    }

    /// Waits until the changes that are queued now are saved, or have failed.
    pub(crate) async fn flushed(&self) {
        let (sender, receiver) = oneshot::channel();
        {
            let mut queue = self.lock();
            if !queue.is_running {
                return;
            }
            queue.flushes.push(sender);
        }
        let _ = receiver.await;
    }

    pub(crate) fn alarm(&self) -> &Arc<Alarm> {
        &self.alarm
    }

    /// Returns a page of the entities whose reminders are due.
    pub(crate) async fn due(
        &self,
        kind: &str,
        now: u64,
        after: Option<(u64, EntityId)>,
        limit: usize,
    ) -> Result<DuePage, StoreError> {
        let kind = kind.to_owned();
        let Some(_running) = self.unless_ending().await else {
            return Ok(DuePage::default());
        };
        // This does not count as a sign of life. It is asked so regularly that the store would never be checked as
        // idle.
        self.request(|store| Box::pin(async move { store.due_of_kind(&kind, now, after, limit).await })).await
    }

    /// Gives the store up. Later requests fail.
    pub(crate) fn close(&self) {
        let store = actor_wire::lock(&self.store).take();
        drop(store);
    }

    /// Waits for the background requests that are running, and allows no more. They would keep a store of this process
    /// open beyond the node's shutdown.
    pub(crate) async fn end_checks(&self) {
        if lock(&self.store).as_ref().is_some_and(|store| !store.is_shared()) {
            *self.is_ending.write().await = true;
        }
    }

    /// Waits until nothing is queued.
    pub(crate) async fn all_done(&self) {
        loop {
            let mut emptied = pin!(self.emptied.notified());
            emptied.as_mut().enable();
            if !self.lock().is_running {
                return;
            }
            emptied.await;
        }
    }

    /// Changes the queue, and makes sure that the task sees it: wakes the task if it pauses, or starts one.
    fn add(self: &Arc<Self>, add: impl FnOnce(&mut Queue<S>)) {
        let starts = {
            let mut queue = self.lock();
            add(&mut queue);
            if mem::take(&mut queue.is_paused) {
                self.added.notify_one();
            }
            !mem::replace(&mut queue.is_running, true)
        };
        if starts {
            let running = CommitterTask { committer: self.clone(), is_over: false };
            // Without a runtime the task is dropped, which fails all requests.
            drop(self.system.execute(Box::pin(run(running))));
        }
    }

    /// Yields after a large commit, so that the callers who got their replies can make their next changes. Otherwise
    /// the next commit would write the few rows that have changed so far, and most of them again soon after.
    pub(super) async fn gather(&self, saved: usize) {
        for _ in 0..YIELDS_MAX {
            if saved < GATHERED_MIN || self.lock().changed.len() >= saved {
                return;
            }
            yield_now().await;
        }
    }

    /// Claims entities in one request. One whose row is locked fails alone.
    pub(crate) async fn claim_each(&self, claims: Vec<Claim>) -> Vec<Result<Claimed, StoreError>> {
        let mut results = Vec::with_capacity(claims.len());
        let mut batches = Batches::new(claims.into_iter().enumerate().collect(), |_| 0, self.timeout);
        while let Some((batch, _)) = batches.take() {
            let claims = batch.rows.iter().map(|(_, claim)| claim.clone()).collect();
            match one_each(waiting_at_most(self.lock_wait(), self.claim_now(claims)).await, batch.rows.len()) {
                Ok(claimed) => results.extend(batch.rows.iter().zip(claimed).map(|((at, _), it)| (*at, Ok(it)))),
                Err(error) => {
                    let failed = match error.locked() {
                        Some(locked) => batches.met_lock(batch, locked, |(_, claim)| &claim.id),
                        None => batch.rows,
                    };
                    results.extend(failed.into_iter().map(|(at, _)| (at, Err(error.clone()))));
                }
            }
        }
        results.sort_by_key(|(at, _)| *at);
        results.into_iter().map(|(_, result)| result).collect()
    }

    /// Gives rows up in the store. A locked row is left out, and any other error ends the attempt.
    pub(super) async fn release_all(&self, mut released: Vec<(EntityId, Epoch)>) {
        // An entity may be released twice. Only its latest epoch counts.
        released.sort_unstable_by(|left, right| right.cmp(left));
        released.dedup_by(|next, kept| next.0 == kept.0);
        for some in released.chunks(BATCH_MAX) {
            let mut batches = Batches::new(some.to_vec(), |_| 0, self.timeout);
            while let Some((batch, _)) = batches.take() {
                let request = self.within_limit(|store| store.release(batch.rows.clone()));
                // If this fails, the next owner takes the entities over.
                let Err(error) = waiting_at_most(self.lock_wait(), request).await else { continue };
                tracing::debug!(error = %OneLine(&error), "entities could not be released");
                let Some(locked) = error.locked() else { return };
                batches.met_lock(batch, locked, |(id, _)| id);
            }
        }
    }

    /// Claims entities, and sends each its result. Returns how many may be claimed next, by the length of these states.
    pub(super) async fn claim_all(&self, claims: Vec<Claiming>) -> usize {
        let count = claims.len();
        let mut length = 0;
        let mut batches = Batches::new(claims, |_| 0, self.timeout);
        while let Some((Batch { rows, was_sent }, given_up)) = batches.take() {
            let (failed, error) = match given_up {
                Some(error) => (rows, error),
                None => {
                    let claims = rows.iter().map(|(claim, _)| claim.clone()).collect();
                    let ids = rows.iter().map(|(claim, _)| (claim.id.clone(), None)).collect();
                    let request = waiting_at_most(self.lock_wait(), self.claim_now(claims));
                    let (results, versions) = with_versions(ids, request).await;
                    match one_each(results, rows.len()) {
                        Ok(results) => {
                            batches.succeeded();
                            if results.iter().any(|claimed| matches!(claimed, Claimed::Won { .. })) {
                                self.meter.has_loaded();
                            }
                            for (((_, sender), claimed), version) in rows.into_iter().zip(results).zip(versions) {
                                if let Claimed::Won { record: Some(record), .. } = &claimed {
                                    length += record.bytes.len();
                                }
                                // The entity may have given up.
                                let _ = sender.send(Ok((claimed, version)));
                            }
                            continue;
                        }
                        Err(error) => match error.locked() {
                            Some(locked) => {
                                (batches.met_lock(Batch { rows, was_sent }, locked, |(claim, _)| &claim.id), error)
                            }
                            None => (batches.failed(rows, &error), error),
                        },
                    }
                }
            };
            for (_, sender) in failed {
                let _ = sender.send(Err(error.clone()));
            }
        }
        // Next time, claim as many states of this average length as fit into a batch, but at most four times as many.
        let average_length = length.div_ceil(count.max(1)).max(1);
        let fitting = LENGTH_MAX / average_length;
        fitting.min(count * 4).clamp(*CLAIMS.start(), *CLAIMS.end())
    }

    /// Returns how long a batch waits for a locked row.
    pub(super) fn lock_wait(&self) -> Duration {
        LOCK_WAIT.min(self.timeout / 10)
    }

    /// Sends a request with the usual time limit. Its success counts as a sign of the store's life.
    async fn within_limit<T>(
        &self,
        request: impl for<'a> FnOnce(&'a dyn StateStore) -> BoxFuture<'a, Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        self.request(request).await.inspect(|_| self.meter.has_answered())
    }

    /// Sends a request that does not count as a sign of the store's life.
    pub(crate) async fn request<T>(
        &self,
        request: impl for<'a> FnOnce(&'a dyn StateStore) -> BoxFuture<'a, Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        self.request_within(self.timeout, request).await
    }

    /// Sends a request to the store within `limit`, and records its latency and its error.
    async fn request_within<T>(
        &self,
        limit: Duration,
        request: impl for<'a> FnOnce(&'a dyn StateStore) -> BoxFuture<'a, Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        let store = actor_wire::lock(&self.store).clone();
        let store = store.ok_or_else(|| StoreError::new("the node is shutting down"))?;
        let late = || StoreError::new(format_args!("the store has not answered within {} ms", limit.as_millis()));
        let begun = Instant::now();
        let request = waiting_at_most(self.timeout / 2, request(&*store));
        let result = timeout(limit, request).await.unwrap_or_else(|_| Err(late()));
        self.meter.count(begun, result.as_ref().err());
        result
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, Queue<S>> {
        actor_wire::lock(&self.queue)
    }
}

const TAKEN_OVER: &str = "another node has taken the entity over";
pub(super) const WENT_BACK: &str =
    "the store has lost confirmed changes, as after a restore or the promotion of a standby that lags";
const NO_ENTRIES: &str = "its tables are stored as entries, but this store has none: a wrapper of a store has to pass \
                          `StateStore::entries` on";

/// Fails unless the store has returned `count` results, one for each entity of the request.
pub(super) fn one_each<T>(results: Result<Vec<T>, StoreError>, count: usize) -> Result<Vec<T>, StoreError> {
    match results? {
        results if results.len() == count => Ok(results),
        _ => Err(StoreError::new("the store has not answered for each entity")),
    }
}
