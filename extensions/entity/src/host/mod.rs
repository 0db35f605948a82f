//! The host of all entities of one type on one node.

pub(crate) mod activation;
pub(crate) mod any_host;
mod entity;
pub(crate) mod entity_storage;
pub(crate) mod entity_type;
pub(crate) mod gates;
pub(crate) mod loaded;
pub(crate) mod options;
pub(crate) mod placement;
pub(crate) mod programs;
pub(crate) mod report;
pub(crate) mod typed;

use std::{
    collections::{HashMap, hash_map::Entry},
    future::poll_fn,
    pin::pin,
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicBool, Ordering},
    },
    task::Poll,
    time::Duration,
};

use actor_core::{ActorSystem, AnyLocal, BoxFuture, DecodeContext, NodeId, Pauses, SystemError, WeakAnyLocal};
use actor_wire::lock;
use tokio::{
    sync::Notify,
    time::{Instant, sleep, timeout},
};

pub(crate) use self::entity::{Entity, Loaded};
use crate::{
    Beacon, Claim, Claimed, Delivery, EntityId, EntityReport, Epoch, KeyRange, OpenPost, Placement, Receipt, Record,
    RunPost, StoreError, StoreReport,
    commit::{
        admission::Admission,
        committer::Committer,
        kinds::{self, list_kinds_regularly},
        probe::StoreProbe,
        sweep::sweep_regularly,
    },
    host::{
        activation::Activation, any_host::AnyHost, entity_type::EntityType, gates::Gates, loaded::LoadedEntities,
        options::Settings,
    },
    ledger::{
        open_ledger::Rules,
        posts::{courier::Courier, receive::receive},
        reminders::Alarm,
    },
    live::subscribers::Watch,
    store::{actor_id, versions::RowVersion},
};

/// How long a former owner may insist that it runs an entity. Then the entity is taken over.
const LET_GO_TIME_MAX: Duration = Duration::from_secs(5);
/// An entity is unloaded when this many checks in a row have found it unused.
const UNUSED_CHECKS: u8 = 2;
/// How often a node that shuts down asks its entities to unload.
const UNLOAD_PAUSE: Duration = Duration::from_millis(100);
/// The pauses between questions to a former owner.
const PAUSES: Pauses = Pauses::new(Duration::from_millis(5), Duration::from_millis(200));

/// Keeps the entities of one type on one node. It knows that type only as an [`EntityType`].
pub(crate) struct HostCore<S: ActorSystem> {
    me: Weak<Self>,
    kind: Arc<str>,
    system: S,
    pub(crate) ty: Box<dyn EntityType<S>>,
    pub(crate) settings: Settings,
    rules: Rules,
    placement: Arc<dyn Placement>,
    pub(crate) context: DecodeContext,
    pub(crate) courier: Arc<Courier<S>>,
    committer: Arc<Committer<S>>,
    pub(crate) gates: Gates,
    /// The entities to which this node has references, by the first part of their ids. A table by key would have to follow
    /// a pointer for each entry whenever it grows.
    known: Mutex<HashMap<NodeId, KnownEntity<S>>>,
    loaded: Mutex<LoadedEntities<Entity<S>>>,
    /// The activations that a failed method has ended since the last check for idle entities. The next load takes their
    /// entries, instead of reading them all from the store again.
    failed: Mutex<HashMap<EntityId, Arc<Activation<S>>>>,
    all_unloaded: Notify,
    store_watch: Arc<StoreProbe<S>>,
    is_closed: AtomicBool,
    pub(crate) node: NodeId,
}

struct KnownEntity<S: ActorSystem> {
    actor: WeakAnyLocal<S>,
    entity: Weak<Entity<S>>,
}

impl<S: ActorSystem> HostCore<S> {
    /// Creates the host of a type on `system`, which is known to the store as `node`. No entity is woken yet.
    pub(crate) fn new(
        system: &S,
        node: NodeId,
        (ty, mut settings): (Box<dyn EntityType<S>>, Settings),
        placement: Arc<dyn Placement>,
    ) -> Arc<Self> {
        let system = system.unguarded();
        let kind = ty.kind();
        let is_shared = settings.is_shared();
        if !is_shared {
            settings.stale_max = Duration::MAX;
        }
        let context = DecodeContext::new(system.clone());
        let program = context.scope(|| ty.program(&settings));
        let committer = Committer::new(
            settings.store.take(),
            node,
            system.clone(),
            placement.clone(),
            settings.store_timeout,
            Alarm::new(settings.clock_ahead),
            Admission::new(kind, program),
        );
        let milliseconds = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        let lifetime = settings.expire_after.map(milliseconds);
        let clock_ahead = milliseconds(settings.clock_ahead);
        let rules = Rules { lifetime, has_entry_store: committer.has_entries(), clock_ahead };
        let store_watch = StoreProbe::new(&committer, placement.clone(), kind.into());
        // A store of this process alone does not go away by itself.
        if is_shared {
            let checking = StoreProbe::check_regularly(Arc::downgrade(&store_watch));
            drop(system.execute(Box::pin(async move { checking.await.unwrap_or_default() })));
        }
        let sweeping = sweep_regularly(Arc::downgrade(&committer), Arc::downgrade(&placement), kind.into());
        drop(system.execute(Box::pin(sweeping)));
        drop(system.execute(Box::pin(list_kinds_regularly(Arc::downgrade(&committer), kind))));
        Arc::new_cyclic(|me| Self {
            me: me.clone(),
            kind: kind.into(),
            context,
            courier: Courier::new(
                system.clone(),
                placement.clone(),
                committer.clone(),
                ty.call_reply(),
                &settings.removed_fields,
                {
                    let me: Weak<Self> = me.clone();
                    Box::new(move |key| me.upgrade()?.known(key)?.0.activation())
                },
            ),
            system,
            ty,
            settings,
            rules,
            placement,
            committer,
            gates: Gates::default(),
            known: Mutex::default(),
            loaded: Mutex::new(LoadedEntities::new()),
            failed: Mutex::default(),
            all_unloaded: Notify::new(),
            store_watch,
            is_closed: AtomicBool::new(false),
            node,
        })
    }

    /// Starts the background work: waking due entities, and correcting wrong due times.
    pub(crate) fn start_work(self: &Arc<Self>) {
        self.wake_due();
        self.correct_due_times();
    }

    /// Returns the actor of an entity, and creates it if no reference to it exists. Does not load the state.
    fn find(&self, key: &str) -> Option<AnyLocal<S>> {
        let actor_id = actor_id(&self.kind, key);
        let mut known = lock(&self.known);
        if let Some(actor) = known.get(&actor_id.node()).and_then(|known| known.actor.upgrade()) {
            return Some(actor);
        }
        let entity = Entity::new(self.me.upgrade()?, EntityId::of(self.kind.clone(), key.into()));
        let weak = Arc::downgrade(&entity);
        let actor = self.ty.spawn(&self.system, actor_id, entity);
        known.insert(actor_id.node(), KnownEntity { actor: actor.downgrade(), entity: weak });
        Some(actor)
    }

    /// Makes this node the owner of an entity, and reads its state. A former owner is asked to let go of the entity,
    /// and is replaced anyway after `LET_GO_TIME_MAX`. Fails if this program must not use the states of its type, or this store.
    pub(crate) async fn claim(&self, id: &EntityId) -> Result<(Epoch, Option<Record>, Option<RowVersion>), StoreError> {
        self.committer.admission.admit(&self.committer).await.inspect_err(|_| self.watch_store())?;
        if let Some(clearance) = self.placement.clearance(&self.kind) {
            clearance.await?;
            self.check_placement(id)?;
        }
        let mut replaces = None;
        let mut pauses = PAUSES;
        let patience_ends = Instant::now() + LET_GO_TIME_MAX;
        loop {
            let claimed = self.committer.claim_with_version(Claim { id: id.clone(), replaces }).await;
            let (epoch, owner) = match claimed.inspect_err(|_| self.watch_store())? {
                (Claimed::Won { epoch, record }, version) => return Ok((epoch, record, version)),
                (Claimed::Held { epoch, owner }, _) => (epoch, owner),
            };
            // If this node holds the row itself, an earlier activation has left it, and no other node has to be asked.
            let lets_go = owner == self.node || self.placement.lets_go(id, owner).await;
            if lets_go || Instant::now() >= patience_ends {
                replaces = Some(epoch);
            } else {
                replaces = None;
                // Boxed, like all rare waits of a load: above 1 KiB, its future would miss the allocator's caches.
                Box::pin(sleep(pauses.take())).await;
            }
            // This node may have learned meanwhile that the former owner is the right one.
            self.check_placement(id)?;
        }
    }

    /// Checks after a wait that this node may still take an entity.
    fn check_placement(&self, id: &EntityId) -> Result<(), StoreError> {
        if self.is_closed() {
            return Err(StoreError::new("the node is shutting down"));
        }
        if !self.placement.is_here(id) {
            return Err(StoreError::new("it has moved to another node"));
        }
        Ok(())
    }

    /// Returns an entity and its actor. Returns `None` only while the host is dropped.
    pub(crate) fn with_actor(&self, key: &str) -> Option<(Arc<Entity<S>>, AnyLocal<S>)> {
        if let Some(known) = self.known(key) {
            return Some(known);
        }
        // The host knows the entity only while a reference to it exists.
        let _actor = self.find(key)?;
        self.known(key)
    }

    pub(crate) fn kind(&self) -> &str {
        &self.kind
    }

    /// Returns the settings for ledgers. The store is asked again while it has no entries, because an administrator may
    /// add their table while the node runs, and other nodes then use it.
    pub(crate) fn rules(&self) -> Rules {
        let has_entry_store = self.rules.has_entry_store || self.committer.has_entries();
        Rules { has_entry_store, ..self.rules }
    }

    pub(crate) fn alarm(&self) -> &Arc<Alarm> {
        self.committer.alarm()
    }

    pub(crate) fn system(&self) -> &S {
        &self.system
    }

    pub(crate) fn placement(&self) -> &dyn Placement {
        &*self.placement
    }

    pub(crate) fn committer(&self) -> &Arc<Committer<S>> {
        &self.committer
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::Acquire)
    }

    /// Returns an entity and its actor, if there are references to it.
    fn known(&self, key: &str) -> Option<(Arc<Entity<S>>, AnyLocal<S>)> {
        let node = actor_id(&self.kind, key).node();
        // Upgraded without the lock, because dropping the last reference takes it.
        let known = lock(&self.known).get(&node).map(|known| (known.entity.clone(), known.actor.clone()));
        known.and_then(|(entity, actor)| entity.upgrade().zip(actor.upgrade()))
    }

    /// Removes an entity without references.
    fn forget(&self, entity: &Entity<S>) {
        let node = entity.id.actor_id().node();
        let mut known = lock(&self.known);
        // It may have been referred to again since.
        if let Entry::Occupied(latest) = known.entry(node)
            && latest.get().entity.ptr_eq(&entity.me)
        {
            latest.remove();
        }
    }

    /// Notes that an entity was loaded. Unloads another one if there are too many, and starts the checks for idle
    /// entities unless they are running.
    pub(crate) fn was_loaded(&self, entity: &Arc<Entity<S>>) {
        let (victim, begins) = {
            let mut loaded = lock(&self.loaded);
            loaded.add(entity);
            let victim = if loaded.count > self.settings.loaded_max { loaded.next_victim() } else { None };
            (victim, !std::mem::replace(&mut loaded.is_checking, true))
        };
        if let Some(victim) = victim {
            victim.unload();
        }
        if begins {
            drop(self.system.execute(Box::pin(check_regularly(self.me.clone(), self.settings.idle))));
        }
    }

    pub(crate) fn was_unloaded(&self) {
        let mut loaded = lock(&self.loaded);
        loaded.count -= 1;
        if loaded.count == 0 {
            self.all_unloaded.notify_waiters();
        }
    }

    /// Starts to probe the store after an error. If this node has lost the store, other nodes run its entities.
    pub(crate) fn watch_store(&self) {
        if !self.is_closed() && self.store_watch.begins() {
            drop(self.system.execute(Box::pin(self.store_watch.clone().probe())));
        }
    }

    /// Runs the calls that are queued now, and then unloads all entities.
    async fn unload_all(&self) {
        let actors: Vec<_> = lock(&self.known).values().map(|known| known.actor.clone()).collect();
        // The first poll of `drained` marks the end of an entity's queue. All are polled before any is awaited, so that
        // calls which keep coming do not prolong the wait with each entity.
        let mut draining = Vec::new();
        for actor in actors.iter().filter_map(WeakAnyLocal::upgrade) {
            let mut drained = self.ty.drained(&actor);
            if poll_fn(|cx| Poll::Ready(drained.as_mut().poll(cx).is_pending())).await {
                draining.push(drained);
            }
        }
        for drained in draining {
            drained.await;
        }
        self.unload_loaded().await;
    }

    /// Closes the host for loads, unloads each entity after its running method, and waits until all changes are saved.
    async fn unload_loaded(&self) {
        self.is_closed.store(true, Ordering::Release);
        loop {
            let mut all_unloaded = pin!(self.all_unloaded.notified());
            all_unloaded.as_mut().enable();
            self.unload_entities();
            if lock(&self.loaded).count == 0 {
                break;
            }
            // An entity that was being loaded has not seen the request.
            let _ = timeout(UNLOAD_PAUSE, all_unloaded).await;
        }
        self.committer.all_done().await;
        self.committer.end_checks().await;
    }
}

/// Unloads idle entities. Ends when none is loaded.
async fn check_regularly<S: ActorSystem>(host: Weak<HostCore<S>>, idle: Duration) {
    loop {
        sleep(idle / u32::from(UNUSED_CHECKS)).await;
        let Some(host) = host.upgrade() else { return };
        drop(std::mem::take(&mut *lock(&host.failed)));
        let entities = {
            let mut loaded = lock(&host.loaded);
            loaded.is_checking = loaded.count > 0;
            let entities = loaded.all();
            if !loaded.is_checking {
                return;
            }
            entities
        };
        for entity in &entities {
            entity.unload_if_idle();
        }
    }
}

impl<S: ActorSystem> AnyHost<S> for HostCore<S> {
    fn kind(&self) -> &str {
        &self.kind
    }

    fn reads_kind(&self, kind: &str) -> bool {
        *self.kind == *kind || self.settings.former_kinds.contains(&kind)
    }

    fn compare_program(&self) -> BoxFuture<'_, Result<(), Box<str>>> {
        Box::pin(async {
            let admission = &self.committer.admission;
            admission.compare(&self.committer).await;
            admission.refusal().map_or(Ok(()), Err)
        })
    }

    fn start(&self) -> BoxFuture<'_, Result<(), Box<str>>> {
        Box::pin(async {
            let admission = &self.committer.admission;
            // The start waits for a store that is down only once. The probe admits the program when the store is back.
            if admission.outage().is_some() || admission.record(&self.committer).await.is_err() {
                self.watch_store();
            }
            if let Some(why) = admission.refusal() {
                return Err(why);
            }
            if let Some(me) = self.me.upgrade() {
                me.start_work();
            }
            Ok(())
        })
    }

    fn entity(&self, key: &str) -> Option<AnyLocal<S>> {
        self.find(key)
    }

    fn watch(&self, key: &str) -> Option<(AnyLocal<S>, Watch)> {
        self.begin_watch(key)
    }

    fn id_of(&self, node: NodeId) -> Option<EntityId> {
        let entity = lock(&self.known).get(&node)?.entity.clone();
        entity.upgrade().map(|entity| entity.id.clone())
    }

    fn loaded(&self) -> usize {
        lock(&self.loaded).count
    }

    fn store_report(&self) -> StoreReport {
        let failing_posts = self.courier.failures.report();
        let damage = self.committer.damage();
        let unhandled_reminders = self.alarm().stuck.unhandled(self.alarm().now());
        let refusal = self.committer.admission.refusal();
        StoreReport { failing_posts, damage, refusal, unhandled_reminders, ..self.committer.meter.report() }
    }

    fn set_beacon(&self, beacon: Beacon) -> BoxFuture<'_, Result<Epoch, StoreError>> {
        Box::pin(async move { beacon.set(&self.committer).await.inspect_err(|_| self.watch_store()) })
    }

    fn sees_beacon(&self, beacon: Beacon) -> BoxFuture<'_, Result<bool, StoreError>> {
        Box::pin(beacon.is_in(&self.committer))
    }

    fn remove_beacon(&self, beacon: Beacon, epoch: Epoch) -> BoxFuture<'_, ()> {
        Box::pin(beacon.remove(&self.committer, epoch))
    }

    fn is_store_empty(&self) -> BoxFuture<'_, bool> {
        Box::pin(kinds::is_empty(&self.committer))
    }

    fn unload_entities(&self) {
        let entities = lock(&self.loaded).all();
        for entity in &entities {
            entity.unload();
        }
    }

    fn search(&self, text: &str, limit: usize) -> Vec<EntityReport> {
        let exact = self.known(text).map(|(entity, _)| entity);
        let loaded = lock(&self.loaded).all();
        let others = loaded.into_iter().filter(|entity| entity.id.key() != text && entity.id.key().contains(text));
        exact.into_iter().chain(others).filter_map(|entity| Some(entity.activation()?.report())).take(limit).collect()
    }

    fn rebalance(&self) {
        self.alarm().doubt();
        let entities: Vec<_> = lock(&self.known).values().filter_map(|known| known.entity.upgrade()).collect();
        for entity in entities {
            entity.rebalance();
        }
    }

    fn arrive(&self, key: &str) -> bool {
        let Some((entity, _actor)) = self.known(key) else { return false };
        let is_here = self.placement.is_here(&entity.id);
        if is_here {
            entity.presence.set_here(true);
        }
        is_here
    }

    fn is_present(&self, key: &str) -> bool {
        self.known(key).is_some_and(|(entity, _)| entity.presence.is_here())
    }

    fn check_owned(&self) {
        let entities = lock(&self.loaded).all();
        for entity in &entities {
            entity.presence.doubt();
        }
    }

    fn let_go(&self, key: &str) -> BoxFuture<'static, ()> {
        let known = self.known(key);
        let committer = self.committer.clone();
        // Without the store nothing can be saved, and waiting for that takes long.
        let waits = !self.store_watch.is_lost();
        Box::pin(async move {
            if let Some((entity, actor)) = known {
                entity.rebalance();
                if waits {
                    entity.let_go(actor).await;
                }
            }
            // Even an entity that is gone may have changes that are not saved yet.
            if waits {
                committer.flushed().await;
            }
        })
    }

    fn call_reminders(&self, ids: Vec<EntityId>, reads_for_all: bool) -> BoxFuture<'static, ()> {
        self.alarm().pass(ids, reads_for_all)
    }

    fn receive<'a>(
        &'a self,
        key: &'a str,
        delivery: &'a Delivery,
        run: RunPost<'a, S>,
    ) -> BoxFuture<'a, Result<Receipt, SystemError>> {
        Box::pin(async move {
            let entity = self.with_actor(key).ok_or(SystemError::ShuttingDown)?;
            let delivery = delivery.with_removed(&self.settings.removed_fields);
            receive(&entity, &self.committer, &delivery, &|attempt| run(&entity.1, attempt)).await
        })
    }

    fn keys(&self, range: KeyRange, limit: usize) -> BoxFuture<'_, Result<Vec<EntityId>, SystemError>> {
        Box::pin(self.list_keys(range, limit))
    }

    fn export<'a>(&'a self, key: &'a str) -> BoxFuture<'a, Result<Option<String>, SystemError>> {
        Box::pin(self.export_state(key))
    }

    fn import<'a>(&'a self, key: &'a str, json: &'a str) -> BoxFuture<'a, Result<(), SystemError>> {
        Box::pin(self.import_state(key, json))
    }

    fn delete<'a>(&'a self, key: &'a str) -> BoxFuture<'a, Result<bool, SystemError>> {
        Box::pin(self.delete_state(key))
    }

    fn senders(&self) -> BoxFuture<'_, Result<Vec<String>, SystemError>> {
        Box::pin(self.list_senders())
    }

    fn posts<'a>(&'a self, key: &'a str) -> BoxFuture<'a, Result<Vec<OpenPost>, SystemError>> {
        Box::pin(self.list_posts(key))
    }

    fn retry_posts(&self, key: &str) -> Result<(), SystemError> {
        self.retry_posts_of(key)
    }

    fn drop_posts<'a>(&'a self, key: &'a str, ids: &'a [String]) -> BoxFuture<'a, Result<usize, SystemError>> {
        Box::pin(self.drop_posts_of(key, ids))
    }

    fn save_all(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.unload_all())
    }

    fn stop_all(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.unload_loaded())
    }

    fn close(&self) {
        self.is_closed.store(true, Ordering::Release);
        let entities = lock(&self.loaded).take_all();
        for entity in entities {
            entity.end();
        }
        self.committer.watched.end_all();
        self.committer.close();
    }
}
