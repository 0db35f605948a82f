//! All entities of one type on one node, and each of them: what connects its actor with the store.

use std::{
    collections::HashMap,
    fmt,
    future::poll_fn,
    pin::pin,
    sync::{
        Arc, Mutex, MutexGuard, Weak,
        atomic::{AtomicBool, AtomicU8, Ordering},
    },
    task::Poll,
    time::{Duration, SystemTime},
};

use actor_core::{
    ActorId, ActorSystem, AnyLocal, BoxFuture, DecodeContext, DistributedActor, HeldReply, Local, NodeId, OnceId,
    Outcome, Pauses, Presence, Storage, SystemError, WeakLocal, catch_panic, spawn_stored,
};
use bytes::Bytes;
use serde::{Serialize, de::DeserializeOwned};
use tokio::{
    sync::Notify,
    time::{Instant, sleep, timeout},
};

use crate::{
    Claim, Claimed, Entities, EntityId, EntityReport, Epoch, Placement, Record, StoreError, StoreReport,
    activation::Activation,
    any_host::AnyHost,
    committer::Committer,
    kind_of,
    loaded::{Listed, LoadedEntities},
    record::Notes,
    reminders::{Alarm, Tried},
    store_watch::StoreWatch,
};

/// How long a former owner may insist that it runs an entity. Then the entity is taken over.
const LET_GO_TIME_MAX: Duration = Duration::from_secs(5);
/// Maximum length of a key. Databases limit what an index can contain, and one bad key would fail a whole batch.
const KEY_LENGTH_MAX: usize = 1024;
/// An entity is unloaded when this many checks in a row have found it unused.
const UNUSED_CHECKS: u8 = 2;
/// How often a node that shuts down asks its entities to unload.
const UNLOAD_PAUSE: Duration = Duration::from_millis(100);
/// The pauses between questions to a former owner.
const PAUSES: Pauses = Pauses::new(Duration::from_millis(5), Duration::from_millis(200));

/// Keeps the entities of type `A` on one node. For actor systems.
pub struct Host<A: DistributedActor> {
    me: Weak<Self>,
    kind: Arc<str>,
    system: A::System,
    options: Entities<A>,
    placement: Arc<dyn Placement>,
    context: DecodeContext,
    committer: Arc<Committer<A::System>>,
    known: Mutex<Known<A>>,
    loaded: Mutex<LoadedEntities<Entity<A>>>,
    all_unloaded: Notify,
    store_watch: Arc<StoreWatch<A::System>>,
    is_closed: AtomicBool,
    node: NodeId,
}

/// The entities to which this node has references, by key.
struct Known<A: DistributedActor> {
    entities: HashMap<Arc<str>, KnownEntity<A>>,
    /// The entities, by the first part of the ids of references.
    by_id: HashMap<NodeId, Weak<Entity<A>>>,
}

struct KnownEntity<A: DistributedActor> {
    actor: WeakLocal<A>,
    entity: Weak<Entity<A>>,
}

impl<A> Host<A>
where
    A: DistributedActor + Default + Serialize + DeserializeOwned,
    A::System: ActorSystem<ActorId = ActorId>,
{
    /// Creates the host of a type on `system`, which is known to the store as `node`. Its reminders are not called yet.
    pub(crate) fn without_reminders(
        system: &A::System,
        node: NodeId,
        mut options: Entities<A>,
        placement: Arc<dyn Placement>,
    ) -> Arc<Self> {
        let system = system.unguarded();
        let is_shared = options.is_shared();
        if !is_shared {
            options.stale_max = Duration::MAX;
        }
        let committer =
            Committer::new(options.store.take(), node, system.clone(), placement.clone(), options.store_timeout);
        let store_watch = StoreWatch::new(&committer, placement.clone(), kind_of::<A>().into());
        // A store of this process alone does not go away by itself.
        if is_shared {
            let checking = StoreWatch::check_regularly(Arc::downgrade(&store_watch));
            drop(system.execute(Box::pin(async move { checking.await.unwrap_or_default() })));
        }
        Arc::new_cyclic(|me| Self {
            me: me.clone(),
            kind: kind_of::<A>().into(),
            context: DecodeContext::new(system.clone()),
            system,
            options,
            placement,
            committer,
            known: Mutex::new(Known { entities: HashMap::new(), by_id: HashMap::new() }),
            loaded: Mutex::new(LoadedEntities::new()),
            all_unloaded: Notify::new(),
            store_watch,
            is_closed: AtomicBool::new(false),
            node,
        })
    }

    fn find(&self, key: &str) -> Option<Local<A>> {
        let mut known = lock(&self.known);
        if let Some(KnownEntity { actor, .. }) = known.entities.get(key)
            && let Some(actor) = actor.upgrade()
        {
            return Some(actor);
        }
        let key: Arc<str> = key.into();
        let id = EntityId::of(self.kind.clone(), key.clone());
        let actor_id = id.actor_id();
        let entity = Entity::new(self.me.upgrade()?, id);
        let weak = Arc::downgrade(&entity);
        let actor = spawn_stored(&self.system, actor_id, entity);
        known.by_id.insert(actor_id.node(), weak.clone());
        known.entities.insert(key, KnownEntity { actor: actor.downgrade(), entity: weak });
        Some(actor)
    }

    /// Makes this node the owner of an entity, and reads its state.
    pub(crate) async fn claim(&self, id: &EntityId) -> Result<(Epoch, Option<Record>), StoreError> {
        let (mut replaces, mut pauses) = (None, PAUSES);
        let patience_ends = Instant::now() + LET_GO_TIME_MAX;
        loop {
            let claimed = self.committer.claim(Claim { id: id.clone(), replaces }).await;
            let (epoch, owner) = match claimed.inspect_err(|_| self.watch_store())? {
                Claimed::Won { epoch, record } => return Ok((epoch, record)),
                Claimed::Held { epoch, owner } => (epoch, owner),
            };
            let lets_go = owner == self.node || self.placement.lets_go(id, owner).await;
            replaces = (lets_go || Instant::now() >= patience_ends).then_some(epoch);
            if replaces.is_none() {
                sleep(pauses.take()).await;
            }
            if self.is_closed() {
                return Err(StoreError::new("the node is shutting down"));
            }
            // This node may have learned meanwhile that the former owner is the right one.
            if !self.placement.is_here(id) {
                return Err(StoreError::new("it has moved to another node"));
            }
        }
    }

    /// Calls the next reminder of an entity that is due. Returns `Ok(false)` if there is none, and `None` if the entity was
    /// dropped in between.
    pub(crate) async fn call_reminder(&self, key: &str, tried: &Tried) -> Option<Result<bool, SystemError>> {
        let actor = self.find(key)?;
        let entity = lock(&self.known).entities.get(key)?.entity.clone();
        let tried = tried.clone();
        Some(actor.call_reminder(move || entity.upgrade()?.take_due_reminder(&tried)).await)
    }

    pub(crate) fn read(&self, record: &Record) -> Result<(A, Notes), Box<str>> {
        self.options.read(record, &self.context)
    }

    pub(crate) fn write(&self, state: &A, notes: &mut Notes) -> Result<Record, Box<str>> {
        self.options.write(state, notes, &self.context)
    }
}

impl<A: DistributedActor> Host<A> {
    pub(crate) fn kind(&self) -> &str {
        &self.kind
    }

    pub(crate) fn alarm(&self) -> &Arc<Alarm> {
        self.committer.alarm()
    }

    pub(crate) fn system(&self) -> &A::System {
        &self.system
    }

    pub(crate) fn placement(&self) -> &dyn Placement {
        &*self.placement
    }

    pub(crate) fn committer(&self) -> &Arc<Committer<A::System>> {
        &self.committer
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::Acquire)
    }

    /// Returns an entity and its actor, if there are references to it.
    fn known(&self, key: &str) -> Option<(Arc<Entity<A>>, Local<A>)> {
        // Upgraded without the lock, because dropping the last reference takes it.
        let known = lock(&self.known).entities.get(key).map(|known| (known.entity.clone(), known.actor.clone()));
        known.and_then(|(entity, actor)| entity.upgrade().zip(actor.upgrade()))
    }

    /// Removes an entity without references.
    fn forget(&self, entity: &Entity<A>) {
        let node = entity.id.actor_id().node();
        let mut known = lock(&self.known);
        // It may have been referred to again since.
        if known.entities.get(entity.id.key()).is_some_and(|latest| latest.entity.ptr_eq(&entity.me)) {
            known.entities.remove(entity.id.key());
            known.by_id.remove(&node);
        }
    }

    /// Notes that an entity was loaded. Unloads another one if there are too many.
    fn was_loaded(&self, entity: &Arc<Entity<A>>) {
        let (victim, begins) = {
            let mut loaded = lock(&self.loaded);
            loaded.add(entity);
            let victim = if loaded.count > self.options.loaded_max { loaded.next_victim() } else { None };
            (victim, !std::mem::replace(&mut loaded.is_checking, true))
        };
        if let Some(victim) = victim {
            victim.unload();
        }
        if begins {
            drop(self.system.execute(Box::pin(check_regularly(self.me.clone(), self.options.idle))));
        }
    }

    fn was_unloaded(&self) {
        let mut loaded = lock(&self.loaded);
        loaded.count -= 1;
        if loaded.count == 0 {
            self.all_unloaded.notify_waiters();
        }
    }

    /// Called after an error of the store. If this node has lost it, others run its entities.
    fn watch_store(&self) {
        if !self.is_closed() && self.store_watch.begins() {
            drop(self.system.execute(Box::pin(self.store_watch.clone().probe())));
        }
    }

    async fn unload_all(&self) {
        let actors: Vec<_> = lock(&self.known).entities.values().map(|known| known.actor.clone()).collect();
        // All marks are queued first, so that calls which keep coming do not add up.
        let mut draining = Vec::new();
        for actor in actors.iter().filter_map(WeakLocal::upgrade) {
            let mut drained = Box::pin(async move { actor.drained().await });
            if poll_fn(|cx| Poll::Ready(drained.as_mut().poll(cx).is_pending())).await {
                draining.push(drained);
            }
        }
        for drained in draining {
            drained.await;
        }
        self.unload_loaded().await;
    }

    async fn unload_loaded(&self) {
        self.is_closed.store(true, Ordering::Release);
        loop {
            let mut all_unloaded = pin!(self.all_unloaded.notified());
            all_unloaded.as_mut().enable();
            let entities = lock(&self.loaded).all();
            entities.iter().for_each(|entity| entity.unload());
            if lock(&self.loaded).count == 0 {
                break;
            }
            // An entity that was being loaded has not seen the request.
            let _ = timeout(UNLOAD_PAUSE, all_unloaded).await;
        }
        self.committer.all_done().await;
    }
}

/// Unloads idle entities. Ends when none is loaded.
async fn check_regularly<A: DistributedActor>(host: Weak<Host<A>>, idle: Duration) {
    loop {
        sleep(idle / UNUSED_CHECKS.into()).await;
        let Some(host) = host.upgrade() else { return };
        let entities = {
            let mut loaded = lock(&host.loaded);
            loaded.is_checking = loaded.count > 0;
            let entities = loaded.all();
            if !loaded.is_checking {
                return;
            }
            entities
        };
        entities.iter().for_each(|entity| entity.unload_if_idle());
    }
}

impl<A> AnyHost<A::System> for Host<A>
where
    A: DistributedActor + Default + Serialize + DeserializeOwned,
    A::System: ActorSystem<ActorId = ActorId>,
{
    fn kind(&self) -> &str {
        &self.kind
    }

    fn entity(&self, key: &str) -> Option<AnyLocal<A::System>> {
        self.find(key).map(|entity| entity.erase())
    }

    fn id_of(&self, node: NodeId) -> Option<EntityId> {
        let entity = lock(&self.known).by_id.get(&node)?.clone();
        entity.upgrade().map(|entity| entity.id.clone())
    }

    fn loaded(&self) -> usize {
        lock(&self.loaded).count
    }

    fn store_report(&self) -> StoreReport {
        self.committer.meter.report()
    }

    fn search(&self, text: &str, limit: usize) -> Vec<EntityReport> {
        let (exact, loaded) = (self.known(text).map(|(entity, _)| entity), lock(&self.loaded).all());
        let others = loaded.into_iter().filter(|entity| entity.id.key() != text && entity.id.key().contains(text));
        exact.into_iter().chain(others).filter_map(|entity| Some(entity.activation()?.report())).take(limit).collect()
    }

    fn rebalance(&self) {
        let entities: Vec<_> = lock(&self.known).entities.values().filter_map(|known| known.entity.upgrade()).collect();
        for entity in entities {
            entity.rebalance();
        }
    }

    fn arrive(&self, key: &str) -> bool {
        let is_here = |(entity, _): &(Arc<Entity<A>>, _)| self.placement.is_here(&entity.id);
        self.known(key).filter(is_here).map(|(entity, _)| entity.presence.set_here(true)).is_some()
    }

    fn check_owned(&self) {
        let entities = lock(&self.loaded).all();
        entities.iter().for_each(|entity| entity.presence.doubt());
    }

    fn let_go(&self, key: &str) -> BoxFuture<'static, ()> {
        let (known, committer) = (self.known(key), self.committer.clone());
        // Without the store nothing can be saved, and waiting for that takes long.
        let waits = !self.store_watch.is_lost();
        Box::pin(async move {
            if let Some((entity, actor)) = known {
                entity.rebalance();
                if waits {
                    entity.let_go(actor).await;
                }
            }
            // Even an entity that is gone may have changes on their way.
            if waits {
                committer.flushed().await;
            }
        })
    }

    fn call_reminders(&self, ids: Vec<EntityId>, reads_for_all: bool) -> BoxFuture<'static, ()> {
        if A::HAS_ON_REMINDER { self.alarm().pass(ids, reads_for_all) } else { Box::pin(std::future::ready(())) }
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
        self.committer.close();
    }
}

impl<A: DistributedActor> fmt::Debug for Host<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Host").field("kind", &self.kind).field("options", &self.options).finish_non_exhaustive()
    }
}

/// An entity that this node has a reference to, or has loaded.
pub(crate) struct Entity<A: DistributedActor> {
    me: Weak<Self>,
    host: Arc<Host<A>>,
    id: EntityId,
    loaded: Mutex<Option<Loaded<A>>>,
    presence: Arc<Presence>,
    /// How many checks in a row have found it unused.
    unused_checks: AtomicU8,
    /// `true` while it is in the host's list of loaded entities.
    is_listed: AtomicBool,
    is_loading: AtomicBool,
}

struct Loaded<A: DistributedActor> {
    activation: Arc<Activation<A::System>>,
    /// Keeps the state loaded.
    actor: Local<A>,
}

impl<A: DistributedActor> Entity<A> {
    fn new(host: Arc<Host<A>>, id: EntityId) -> Arc<Self> {
        let is_here = host.placement.is_here(&id) && host.placement.is_settled(&id);
        Arc::new_cyclic(|me| Self {
            me: me.clone(),
            presence: Arc::new(Presence::new(is_here).stale_max(host.options.stale_max)),
            host,
            id,
            loaded: Mutex::new(None),
            unused_checks: AtomicU8::new(0),
            is_listed: AtomicBool::new(false),
            is_loading: AtomicBool::new(false),
        })
    }

    fn activation(&self) -> Option<Arc<Activation<A::System>>> {
        Some(self.lock().as_ref()?.activation.clone())
    }

    /// Called by the regular check. Unloads the entity when several ones in a row have found it unused.
    fn unload_if_idle(&self) {
        if self.presence.take_called() {
            self.unused_checks.store(0, Ordering::Relaxed);
        } else if self.unused_checks.load(Ordering::Relaxed) + 1 >= UNUSED_CHECKS {
            self.unload();
        } else {
            self.unused_checks.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Unloads the entity when its running method has ended. It is loaded again if calls wait.
    pub(crate) fn unload(&self) {
        let actor = self.lock().as_ref().map(|loaded| loaded.actor.erase());
        if let Some(actor) = actor {
            actor.stop();
        }
    }

    /// Checks again whether the entity runs here. If it does no longer, unloads it once the waiting calls have run.
    fn rebalance(self: &Arc<Self>) {
        let placement = self.host.placement();
        if placement.is_here(&self.id) {
            if !self.presence.is_here() && placement.is_settled(&self.id) {
                self.presence.set_here(true);
            }
            return;
        }
        // While it is loading, later messages line up behind those that wait for it. This is called again after that.
        if !self.is_loading.load(Ordering::SeqCst) {
            self.presence.set_here(false);
            let actor =
                self.lock().as_ref().and_then(|loaded| loaded.activation.leaves().then(|| loaded.actor.clone()));
            if let Some(actor) = actor {
                let entity = self.clone();
                drop(self.host.system().execute(Box::pin(async move { entity.let_go(actor).await })));
            }
        }
    }

    /// Runs the waiting calls and unloads the entity. Those that have come since follow it to its new node.
    async fn let_go(&self, actor: Local<A>) {
        actor.drained().await;
        self.unload();
        actor.drained().await;
    }

    /// Removes the next reminder that is due and was not tried yet. Returns its name.
    pub(crate) fn take_due_reminder(&self, tried: &Tried) -> Option<Box<str>> {
        self.activation()?.with_notes(|notes| notes.reminders.take_due(&mut lock(tried)))
    }

    /// Drops the state at once.
    pub(crate) fn end(&self) {
        let actor = self.lock().as_ref().map(|loaded| loaded.actor.erase());
        if let Some(actor) = actor {
            actor.stop_now();
        }
    }

    fn lock(&self) -> MutexGuard<'_, Option<Loaded<A>>> {
        self.loaded.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
    }
}

impl<A: DistributedActor> Listed for Entity<A> {
    fn is_loaded(&self) -> bool {
        self.lock().is_some()
    }

    fn take_called(&self) -> bool {
        self.presence.take_called()
    }

    fn set_listed(&self, is_listed: bool) -> bool {
        self.is_listed.swap(is_listed, Ordering::AcqRel)
    }
}

impl<A> Entity<A>
where
    A: DistributedActor + Default + Serialize + DeserializeOwned,
    A::System: ActorSystem<ActorId = ActorId>,
{
    async fn activate(self: Arc<Self>, actor: Local<A>) -> Result<A, SystemError> {
        let has_moved =
            || SystemError::WrongNode { actor: self.id.to_string().into(), why: "it has moved to another node".into() };
        self.is_loading.store(true, Ordering::SeqCst);
        if !self.host.placement().is_here(&self.id) {
            return Err(has_moved());
        }
        if self.host.is_closed() {
            return Err(SystemError::ShuttingDown);
        }
        let key = self.id.key();
        if key.len() > KEY_LENGTH_MAX || key.contains('\0') {
            let why = format!("the key of an entity must have at most {KEY_LENGTH_MAX} bytes, and no zero byte");
            return Err(SystemError::BadAddress { address: "".into(), why: why.into() });
        }
        let failed = |why: &str| storage_error(&self.id, why);
        if let Some(why) = self.host.placement().refusal(&self.id) {
            return Err(failed(&why));
        }
        let asked_at = Instant::now();
        let (epoch, record) = self.host.claim(&self.id).await.map_err(|error| {
            if self.host.placement().is_here(&self.id) { failed(&error.to_string()) } else { has_moved() }
        })?;
        // This runs the user's `Default` and `Deserialize`.
        let read = catch_panic(|| match &record {
            Some(record) => self.host.read(record),
            None => Ok((A::default(), Notes::default())),
        });
        let read = read.unwrap_or_else(|_| Err("reading its state panicked".into()));
        self.host.committer.meter.was_read(&self.id, read.as_ref().err().map(|why| &**why));
        let (state, notes) = read.map_err(|why| failed(&why))?;
        let activation = Activation::new(self.id.clone(), epoch, actor.erase().downgrade(), record.as_ref(), notes);
        self.presence.confirm(asked_at.into_std());
        self.presence.note_call();
        self.unused_checks.store(0, Ordering::Relaxed);
        *self.lock() = Some(Loaded { activation, actor });
        self.host.was_loaded(&self);
        self.is_loading.store(false, Ordering::SeqCst);
        self.rebalance();
        Ok(state)
    }
}

impl<A> Storage<A> for Entity<A>
where
    A: DistributedActor + Default + Serialize + DeserializeOwned,
    A::System: ActorSystem<ActorId = ActorId>,
{
    fn presence(&self) -> &Arc<Presence> {
        &self.presence
    }

    fn load(&self, actor: Local<A>) -> BoxFuture<'static, Result<A, SystemError>> {
        match self.me.upgrade() {
            Some(me) => Box::pin(me.activate(actor)),
            None => Box::pin(std::future::ready(Err(SystemError::ShuttingDown))),
        }
    }

    fn confirm(&self) -> BoxFuture<'static, Result<bool, SystemError>> {
        let (host, activation) = (self.host.clone(), self.activation());
        Box::pin(async move {
            let Some(activation) = activation else { return Ok(false) };
            match host.committer.claim(Claim { id: activation.id.clone(), replaces: None }).await {
                Ok(claimed) => Ok(host.committer.still_owns(&activation, &claimed)),
                Err(error) => {
                    host.watch_store();
                    Err(storage_error(&activation.id, &error.to_string()))
                }
            }
        })
    }

    fn save(&self, state: Option<&A>, reply: HeldReply) {
        let Some(activation) = self.activation() else { return };
        let record = match state.map(|state| activation.with_notes(|notes| self.host.write(state, notes))).transpose() {
            Ok(record) => record,
            Err(why) => {
                self.host.committer.meter.bad_state(&self.id, &why, "written");
                return activation.refuse(reply, &format!("its state cannot be written: {why}"));
            }
        };
        if activation.add(record, reply) {
            self.host.committer().save(activation);
        }
    }

    fn result_of(&self, call: OnceId) -> Option<Bytes> {
        self.activation()?.with_notes(|notes| notes.results.get(call))
    }

    fn keep_result(&self, call: OnceId, result: Bytes) {
        if let Some(loaded) = &*self.lock() {
            loaded.activation.with_notes(|notes| notes.results.add(call, result));
        }
    }

    fn set_reminder(&self, name: &str, at: Option<SystemTime>) {
        if let Some(loaded) = &*self.lock() {
            loaded.activation.with_notes(|notes| notes.reminders.set(name, at));
        }
    }

    fn unloaded(&self) {
        let loaded = self.lock().take();
        if let Some(Loaded { activation, actor }) = loaded {
            drop(self.host.committer().release(activation.id.clone(), activation.epoch()));
            self.host.was_unloaded();
            if activation.is_lost() {
                self.host.watch_store();
            }
            drop(actor);
        } else if let Some(me) = self.me.upgrade() {
            self.is_loading.store(false, Ordering::SeqCst);
            me.rebalance();
        }
    }
}

impl<A: DistributedActor> Drop for Entity<A> {
    fn drop(&mut self) {
        self.host.forget(self);
    }
}

fn storage_error(id: &EntityId, why: &str) -> SystemError {
    SystemError::Storage { actor: id.to_string().into(), why: why.into(), outcome: Outcome::NotExecuted }
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
}
