//! All entities of one type on one node, and each of them: what connects its actor with the store.

use std::{
    collections::{HashMap, VecDeque},
    fmt,
    pin::pin,
    sync::{
        Arc, Mutex, MutexGuard, Weak,
        atomic::{AtomicBool, AtomicU8, Ordering},
    },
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
    time::{Instant, sleep},
};

use crate::{
    Claim, Claimed, Entities, EntityId, Epoch, Placement, Record, StoreError,
    activation::Activation,
    any_host::AnyHost,
    committer::{BATCH_MAX, Committer},
    kind_of,
    record::Notes,
    reminders::{Alarm, Tried},
};

/// How long a former owner may take to let an entity go. Then the entity is taken over.
const LET_GO_TIME_MAX: Duration = Duration::from_secs(5);
/// Maximum length of a key. Databases limit what an index can contain, and one bad key would fail a whole batch.
const KEY_LENGTH_MAX: usize = 1024;
/// An entity is unloaded when this many checks in a row have found it unused.
const UNUSED_CHECKS: u8 = 2;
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
    loaded: Mutex<LoadedEntities<A>>,
    unloaded: Notify,
    is_closed: AtomicBool,
    node: NodeId,
}

/// The entities to which this node has references, by key.
struct Known<A: DistributedActor> {
    entities: HashMap<Arc<str>, KnownEntity<A>>,
    /// The keys, by the first part of the ids of references.
    keys: HashMap<NodeId, Arc<str>>,
    next_serial: u64,
}

struct KnownEntity<A: DistributedActor> {
    serial: u64,
    actor: WeakLocal<A>,
    entity: Weak<Entity<A>>,
}

struct LoadedEntities<A: DistributedActor> {
    /// In the order in which they are unloaded if there are too many. May contain some that were unloaded since.
    order: VecDeque<Arc<Entity<A>>>,
    count: usize,
    is_checking: bool,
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
        let committer = Committer::new(options.store.take(), node, system.clone(), options.store_timeout);
        Arc::new_cyclic(|me| Self {
            me: me.clone(),
            kind: kind_of::<A>().into(),
            context: DecodeContext::new(system.clone()),
            system,
            options,
            placement,
            committer,
            known: Mutex::new(Known { entities: HashMap::new(), keys: HashMap::new(), next_serial: 0 }),
            loaded: Mutex::new(LoadedEntities { order: VecDeque::new(), count: 0, is_checking: false }),
            unloaded: Notify::new(),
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
        let id = EntityId::new(&self.kind, key);
        let serial = known.next_serial;
        known.next_serial += 1;
        let entity = Entity::new(self.me.upgrade()?, id.clone(), serial);
        let (actor_id, weak) = (id.actor_id(), Arc::downgrade(&entity));
        let actor = spawn_stored(&self.system, actor_id, entity);
        let key: Arc<str> = key.into();
        known.keys.insert(actor_id.node(), key.clone());
        known.entities.insert(key, KnownEntity { serial, actor: actor.downgrade(), entity: weak });
        Some(actor)
    }

    /// Makes this node the owner of an entity, and reads its state.
    pub(crate) async fn claim(&self, id: &EntityId) -> Result<(Epoch, Option<Record>), StoreError> {
        let (mut replaces, mut pauses) = (None, PAUSES);
        let patience_ends = Instant::now() + LET_GO_TIME_MAX;
        loop {
            let (epoch, owner) = match self.committer.claim(Claim { id: id.clone(), replaces }).await? {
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

    /// Removes an entity without references.
    pub(crate) fn forget(&self, id: &EntityId, serial: u64) {
        let mut known = lock(&self.known);
        // It may have been referred to again since.
        if known.entities.get(id.key()).is_some_and(|latest| latest.serial == serial) {
            known.entities.remove(id.key());
            known.keys.remove(&id.actor_id().node());
        }
    }

    /// Notes that an entity was loaded. Unloads another one if there are too many.
    pub(crate) fn was_loaded(&self, entity: &Arc<Entity<A>>) {
        let (victim, begins) = {
            let mut loaded = lock(&self.loaded);
            loaded.count += 1;
            if !entity.is_listed.swap(true, Ordering::AcqRel) {
                loaded.order.push_back(entity.clone());
            }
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

    pub(crate) fn was_unloaded(&self) {
        lock(&self.loaded).count -= 1;
        self.unloaded.notify_waiters();
    }

    /// Waits until `is_met` returns `true`. It is asked again whenever an entity was unloaded.
    pub(crate) async fn until_unloaded(&self, is_met: impl Fn() -> bool) {
        loop {
            let mut unloaded = pin!(self.unloaded.notified());
            unloaded.as_mut().enable();
            if is_met() {
                return;
            }
            unloaded.await;
        }
    }

    /// Unloads the entities that another node has taken over while it could not reach this one.
    async fn unload_lost(&self, entities: Vec<Arc<Entity<A>>>) {
        let owned: Vec<_> = entities.into_iter().filter_map(|entity| Some((entity.epoch()?, entity))).collect();
        for some in owned.chunks(BATCH_MAX) {
            let claims = some.iter().map(|(_, entity)| Claim { id: entity.id.clone(), replaces: None }).collect();
            // If this fails, the next check finds them.
            let Ok(claimed) = self.committer.claim_now(claims).await else { return };
            for ((epoch, entity), claimed) in some.iter().zip(claimed) {
                match claimed {
                    Claimed::Held { epoch: latest, .. } if latest == *epoch => continue,
                    Claimed::Held { .. } => {}
                    // The other node has given it up already.
                    Claimed::Won { epoch: latest, .. } => drop(self.committer.release(entity.id.clone(), latest)),
                }
                if entity.epoch() == Some(*epoch) {
                    entity.unload();
                }
            }
        }
    }

    async fn unload_all(&self) {
        self.is_closed.store(true, Ordering::Release);
        let entities: Vec<_> = lock(&self.loaded).order.iter().cloned().collect();
        for entity in entities {
            entity.unload();
        }
        self.until_unloaded(|| lock(&self.loaded).count == 0).await;
        self.committer.all_done().await;
    }
}

impl<A: DistributedActor> LoadedEntities<A> {
    /// Returns the entity to unload next: one that was not used for a while, if possible.
    fn next_victim(&mut self) -> Option<Arc<Entity<A>>> {
        for _ in 0..=self.order.len() {
            let entity = self.order.pop_front()?;
            if !entity.is_loaded() {
                entity.is_listed.store(false, Ordering::Release);
            } else {
                self.order.push_back(entity.clone());
                if !entity.presence.take_called() {
                    return Some(entity);
                }
            }
        }
        self.order.front().cloned()
    }
}

/// Unloads idle entities. Ends when none is loaded.
async fn check_regularly<A: DistributedActor>(host: Weak<Host<A>>, idle: Duration) {
    loop {
        sleep(idle / UNUSED_CHECKS.into()).await;
        let Some(host) = host.upgrade() else { return };
        let entities: Vec<_> = {
            let mut loaded = lock(&host.loaded);
            loaded.order.retain(|entity| {
                let is_loaded = entity.is_loaded();
                if !is_loaded {
                    entity.is_listed.store(false, Ordering::Release);
                }
                is_loaded
            });
            loaded.is_checking = loaded.count > 0;
            if !loaded.is_checking {
                return;
            }
            loaded.order.iter().cloned().collect()
        };
        let (used, unused) = entities.into_iter().partition::<Vec<_>, _>(|entity| entity.presence.take_called());
        unused.iter().for_each(|entity| entity.was_unused());
        used.iter().for_each(|entity| entity.unused_checks.store(0, Ordering::Relaxed));
        host.unload_lost(used).await;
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
        lock(&self.known).keys.get(&node).map(|key| EntityId::new(&self.kind, key))
    }

    fn loaded(&self) -> usize {
        lock(&self.loaded).count
    }

    fn rebalance(&self) {
        let entities: Vec<_> = lock(&self.known).entities.values().filter_map(|known| known.entity.upgrade()).collect();
        for entity in entities {
            entity.rebalance();
        }
    }

    fn check_owned(&self) {
        let Some(me) = self.me.upgrade() else { return };
        let entities = lock(&self.loaded).order.iter().cloned().collect();
        drop(self.system.execute(Box::pin(async move { me.unload_lost(entities).await })));
    }

    fn let_go(&self, key: &str) -> BoxFuture<'static, ()> {
        let entity = lock(&self.known).entities.get(key).and_then(|known| known.entity.upgrade());
        Box::pin(async move {
            if let Some(entity) = entity {
                entity.rebalance();
                entity.let_go().await;
            }
        })
    }

    fn call_reminders(&self, ids: Vec<EntityId>, reads_for_all: bool) -> BoxFuture<'static, ()> {
        if A::HAS_ON_REMINDER { self.alarm().pass(ids, reads_for_all) } else { Box::pin(std::future::ready(())) }
    }

    fn save_all(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.unload_all())
    }

    fn close(&self) {
        self.is_closed.store(true, Ordering::Release);
        let entities: Vec<_> = lock(&self.loaded).order.drain(..).collect();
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
    /// Tells this entity from a later one with the same key.
    serial: u64,
    loaded: Mutex<Option<Loaded<A>>>,
    presence: Arc<Presence>,
    /// How many checks in a row have found it unused.
    unused_checks: AtomicU8,
    /// `true` while it is in the host's list of loaded entities.
    pub(crate) is_listed: AtomicBool,
}

struct Loaded<A: DistributedActor> {
    activation: Arc<Activation<A::System>>,
    /// Keeps the state loaded.
    actor: Local<A>,
}

impl<A: DistributedActor> Entity<A> {
    pub(crate) fn new(host: Arc<Host<A>>, id: EntityId, serial: u64) -> Arc<Self> {
        let presence = Arc::new(Presence::new(host.placement().is_here(&id)));
        Arc::new_cyclic(|me| Self {
            me: me.clone(),
            presence,
            host,
            id,
            serial,
            loaded: Mutex::new(None),
            unused_checks: AtomicU8::new(0),
            is_listed: AtomicBool::new(false),
        })
    }

    pub(crate) fn is_loaded(&self) -> bool {
        self.lock().is_some()
    }

    /// Returns the number of this node's ownership, if the entity is loaded.
    fn epoch(&self) -> Option<Epoch> {
        Some(self.lock().as_ref()?.activation.epoch())
    }

    /// Called when a regular check has found the entity unused. Unloads it after several ones.
    fn was_unused(&self) {
        if self.unused_checks.fetch_add(1, Ordering::Relaxed) + 1 >= UNUSED_CHECKS {
            self.unload();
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
    pub(crate) fn rebalance(self: &Arc<Self>) {
        let is_here = self.host.placement().is_here(&self.id);
        if self.presence.set_here(is_here) && !is_here && self.is_loaded() {
            let entity = self.clone();
            drop(self.host.system().execute(Box::pin(async move { entity.let_go().await })));
        }
    }

    /// Runs the waiting calls, saves the state and gives the entity up.
    pub(crate) async fn let_go(&self) {
        let Some((activation, actor)) =
            self.lock().as_ref().map(|loaded| (loaded.activation.clone(), loaded.actor.clone()))
        else {
            return;
        };
        actor.idle().await;
        actor.erase().stop();
        drop(actor);
        self.host.until_unloaded(|| !self.is_loaded()).await;
        // The entity was released when it was unloaded. This waits until that is done.
        let _ = self.host.committer().release(activation.id.clone(), activation.epoch()).await;
    }

    /// Removes the next reminder that is due and was not tried yet. Returns its name.
    pub(crate) fn take_due_reminder(&self, tried: &Tried) -> Option<Box<str>> {
        self.lock().as_ref()?.activation.notes().reminders.take_due(&mut lock(tried))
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

impl<A> Entity<A>
where
    A: DistributedActor + Default + Serialize + DeserializeOwned,
    A::System: ActorSystem<ActorId = ActorId>,
{
    async fn activate(self: Arc<Self>, actor: Local<A>) -> Result<A, SystemError> {
        let has_moved =
            || SystemError::WrongNode { actor: self.id.to_string().into(), why: "it has moved to another node".into() };
        if !self.presence.is_here() {
            return Err(has_moved());
        }
        let key = self.id.key();
        if key.len() > KEY_LENGTH_MAX || key.contains('\0') {
            let why = format!("the key of an entity must have at most {KEY_LENGTH_MAX} bytes, and no zero byte");
            return Err(SystemError::BadAddress { address: "".into(), why: why.into() });
        }
        let failed = |why: &str| SystemError::Storage {
            actor: self.id.to_string().into(),
            why: why.into(),
            outcome: Outcome::NotExecuted,
        };
        if let Some(why) = self.host.placement().refusal(&self.id) {
            return Err(failed(&why));
        }
        let (epoch, record) = self.host.claim(&self.id).await.map_err(|error| {
            if self.host.placement().is_here(&self.id) { failed(&error.to_string()) } else { has_moved() }
        })?;
        // This runs the user's `Default` and `Deserialize`.
        let read = catch_panic(|| match &record {
            Some(record) => self.host.read(record),
            None => Ok((A::default(), Notes::default())),
        });
        let (state, notes) =
            read.unwrap_or_else(|_| Err("reading its state panicked".into())).map_err(|why| failed(&why))?;
        let activation = Activation::new(self.id.clone(), epoch, actor.erase().downgrade(), record, notes);
        self.presence.note_call();
        self.unused_checks.store(0, Ordering::Relaxed);
        *self.lock() = Some(Loaded { activation, actor });
        self.host.was_loaded(&self);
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
            Some(me) if !self.host.is_closed() => Box::pin(me.activate(actor)),
            _ => Box::pin(std::future::ready(Err(SystemError::ShuttingDown))),
        }
    }

    fn save(&self, state: Option<&A>, reply: HeldReply) {
        let Some(activation) = self.lock().as_ref().map(|loaded| loaded.activation.clone()) else { return };
        let record = match state.map(|state| self.host.write(state, &mut activation.notes())).transpose() {
            Ok(record) => record,
            Err(why) => return activation.refuse(reply, &format!("its state cannot be written: {why}")),
        };
        if activation.add(record, reply) {
            self.host.committer().save(activation);
        }
    }

    fn result_of(&self, call: OnceId) -> Option<Bytes> {
        self.lock().as_ref()?.activation.notes().results.get(call)
    }

    fn keep_result(&self, call: OnceId, result: Bytes) {
        if let Some(loaded) = &*self.lock() {
            loaded.activation.notes().results.add(call, result);
        }
    }

    fn set_reminder(&self, name: &str, at: Option<SystemTime>) {
        if let Some(loaded) = &*self.lock() {
            loaded.activation.notes().reminders.set(name, at);
        }
    }

    fn unloaded(&self) {
        let loaded = self.lock().take();
        if let Some(Loaded { activation, actor }) = loaded {
            drop(self.host.committer().release(activation.id.clone(), activation.epoch()));
            self.host.was_unloaded();
            drop(actor);
        }
    }
}

impl<A: DistributedActor> Drop for Entity<A> {
    fn drop(&mut self) {
        self.host.forget(&self.id, self.serial);
    }
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
}
