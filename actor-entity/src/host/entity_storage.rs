//! Loads and saves the state of one entity, and does what is due for it.

use std::{
    sync::{Arc, atomic::Ordering},
    time::SystemTime,
};

use actor_core::{
    ActorId, ActorSystem, BoxFuture, DistributedActor, HeldReply, Local, OnceId, Outcome, PostMark, Presence, Storage,
    SystemError, catch_panic,
};
use actor_wire::lock;
use bytes::Bytes;
use serde::{Serialize, de::DeserializeOwned};
use tokio::time::Instant;

use crate::{
    EntityId, Epoch, Record, StoreError,
    collections::plain::creating,
    host::{
        Entity, Host, Loaded,
        activation::{Activation, Stored},
    },
    ledger::{
        Ledger, Tables,
        open_ledger::{OpenLedger, Update},
        posts::{marks::Verdict, receive::Receiving},
        reminders::{Tried, milliseconds},
        results::{NewResult, User},
    },
    live::subscribers::RowMark,
    record::{self, Notes},
    store::versions::RowVersion,
};

/// Maximum length of a key. Databases limit what an index can contain, and one bad key would fail a whole batch.
const KEY_LENGTH_MAX: usize = 1024;
/// The default of `Entities::keys_max`, with entries and without.
const KEYS_MAX: usize = 1_000_000;
const ROW_KEYS_MAX: usize = 10_000;

impl<A> Host<A>
where
    A: DistributedActor + Default + Serialize + DeserializeOwned,
    A::System: ActorSystem<ActorId = ActorId>,
{
    /// Does what is due for an entity, and calls its next reminder. Returns `Ok(false)` if there is none, and `None` if the
    /// host was dropped in between.
    pub(crate) async fn call_reminder(&self, key: &str, tried: &Tried) -> Option<Result<bool, SystemError>> {
        let (entity, actor) = self.with_actor(key)?;
        let (running, now) = (entity.activation().filter(|activation| activation.is_running()), self.alarm().now());
        match running.as_ref().and_then(|it| it.with_ledger(|open| (open.is_only_posting(), open.has_expired()))) {
            Some((true, _)) => return Some(Ok(false)),
            // It is deleted when it is loaded again.
            Some((_, true)) => entity.unload(),
            // A first call also checks the owner. Later ones are only needed for further reminders.
            None if running.is_some_and(|it| it.with_notes(|notes| notes.reminders.are_done(now, &lock(tried)))) => {
                return Some(Ok(false));
            }
            _ => {}
        }
        let (entity, tried) = (Arc::downgrade(&entity), tried.clone());
        Some(actor.call_reminder(move || entity.upgrade()?.take_due(&tried)).await)
    }

    /// Claims an entity, if this node may run it.
    pub(crate) async fn claim_here(
        &self,
        id: &EntityId,
    ) -> Result<(Epoch, Option<Record>, Option<RowVersion>), SystemError> {
        let has_moved =
            || SystemError::WrongNode { actor: id.to_string().into(), why: "it has moved to another node".into() };
        if !self.placement().is_here(id) {
            return Err(has_moved());
        }
        if self.is_closed() {
            return Err(SystemError::ShuttingDown);
        }
        check_key(id.key())?;
        if let Some(why) = self.placement().refusal(id) {
            return Err(storage_error(id, &why));
        }
        let failed = |error: StoreError| storage_error(id, &error.to_string());
        self.claim(id).await.map_err(|error| if self.placement().is_here(id) { failed(error) } else { has_moved() })
    }

    /// Reads a state. `entries` are those that the store has for its tables.
    pub(crate) fn read(
        &self,
        state: Option<&Record>,
        tables: &Tables,
        entries: Vec<(Bytes, Bytes)>,
    ) -> Result<(A, Notes), Box<str>> {
        let entries = tables.inside.as_ref().map_or(entries, |inside| inside.clone().into_iter().collect());
        // This runs the user's `Default` and `Deserialize`.
        let read = catch_panic(|| match state {
            Some(state) => self.options.read(state, &tables.numbers, entries, &self.context),
            None => Ok((creating(A::default), Notes::default())),
        });
        read.unwrap_or_else(|_| Err("reading its state panicked".into()))
    }

    /// Reads a row that this node has claimed. Deletes its state if that has expired.
    async fn open(&self, id: &EntityId, epoch: Epoch, record: Option<Record>) -> Result<(A, Stored), Box<str>> {
        if record.as_ref().is_some_and(|record| record.remind_at.is_some()) {
            self.alarm().note_used();
        }
        let record = record.unwrap_or_else(|| Record::deleted(&[], None));
        let ((mut ledger, mut state), rules) = (Ledger::split(record.clone())?, self.latest_rules());
        let has_expired = ledger.as_ref().is_some_and(|ledger| rules.has_expired(ledger));
        let mut entries = Vec::new();
        if let Some(ledger) = ledger.as_mut().filter(|it| it.is_long() || (it.tables.are_outside() && !has_expired)) {
            entries = Box::pin(self.committer().read_entries(id, epoch)).await.map_err(|error| error.to_string())?;
            ledger.read_entries(&mut entries)?;
        }
        let (no_tables, kept) = (Tables::default(), state.as_ref().filter(|_| !has_expired));
        let (actor, notes) = self.read(kept, ledger.as_ref().map_or(&no_tables, |ledger| &ledger.tables), entries)?;
        let mut ledger = ledger.map(|ledger| OpenLedger::new(ledger, state.clone(), rules));
        if let Some(open) = ledger.as_mut().filter(|_| has_expired) {
            open.delete(id);
            state = None;
        }
        ledger.iter_mut().for_each(|open| open.check_time(record.remind_at));
        let has_state = state.is_some();
        // The entity stays new while it has this state. Its default may differ each time.
        if !has_state {
            state = self.plain(&actor);
        }
        Ok((actor, Stored { state, has_state, notes, ledger }))
    }

    /// Returns a record by which a state is compared with another one. It has no notes, and contains its collections.
    fn plain(&self, state: &A) -> Option<Record> {
        let bytes = catch_panic(|| self.context.scope(|| record::unchecked(state))).ok()??;
        Some(Record { bytes, version: 0, remind_at: None })
    }
}

impl<A> Entity<A>
where
    A: DistributedActor + Default + Serialize + DeserializeOwned,
    A::System: ActorSystem<ActorId = ActorId>,
{
    async fn activate(self: Arc<Self>, actor: Local<A>) -> Result<A, SystemError> {
        let (host, id) = (&self.host, &self.id);
        // Set first: an operator either sees this load and waits for it, or has added the gate before.
        self.is_loading.store(true, Ordering::SeqCst);
        let mut _turn = None;
        if let Some(gate) = host.gates.find(id.key()) {
            self.is_loading.store(false, Ordering::SeqCst);
            _turn = Some(gate.lock_owned().await);
            self.is_loading.store(true, Ordering::SeqCst);
        }
        let asked_at = Instant::now();
        let (epoch, record, version) = host.claim_here(id).await?;
        let row = RowMark::of(epoch, record.as_ref());
        let opened = host.open(id, epoch, record).await;
        host.committer().meter.was_read(id, opened.as_ref().err().map(|why| &**why));
        let (state, stored) = opened.map_err(|why| {
            host.committer().release(id.clone(), epoch);
            storage_error(id, &why)
        })?;
        let has_ledger = stored.ledger.is_some();
        let activation = Activation::new(id.clone(), epoch, actor.erase().downgrade(), stored);
        activation.set_version(version);
        self.presence.confirm(asked_at.into_std());
        self.presence.note_call();
        self.unused_checks.store(0, Ordering::Relaxed);
        *self.lock() = Some(Loaded { activation: activation.clone(), actor });
        if has_ledger {
            host.courier.take_late_receipts(&activation);
            self.tend(&activation);
        }
        host.was_loaded(&self);
        host.committer().watched.get(id.key()).inspect(|watchers| watchers.loaded(row));
        self.is_loading.store(false, Ordering::SeqCst);
        self.rebalance();
        Ok(state)
    }

    /// Sends the posts that are due, and saves what has changed in the ledger.
    fn tend(&self, activation: &Arc<Activation<A::System>>) {
        let courier = &self.host.courier;
        let may_be_long = self.host.rules().may_be_long;
        activation.change_ledger(|open, epoch| {
            open.set_may_be_long(may_be_long);
            open.tend(epoch, &|to| courier.stamp_of(to));
        });
        if activation.flush() {
            self.host.committer().save(activation.clone());
        }
        courier.start(activation);
    }

    /// Does what is due. Removes the next reminder that is due and was not tried yet, and returns its name.
    fn take_due(&self, tried: &Tried) -> Option<Box<str>> {
        let activation = self.activation()?;
        self.tend(&activation);
        // Without a method for them, reminders wait for a version of the program that has one.
        let now = A::HAS_ON_REMINDER.then(|| self.host.alarm().now())?;
        activation.with_notes(|notes| notes.reminders.take_due(now, &mut lock(tried)))
    }

    /// Returns all that a method has changed.
    fn update(
        &self,
        activation: &Activation<A::System>,
        state: &A,
        reply: &mut HeldReply,
    ) -> Result<Update, SystemError> {
        let (host, mut effects) = (&self.host, reply.take_effects());
        if let Some(effects) = &mut effects {
            effects.error.take().map_or(Ok(()), Err)?;
            let mut entities = effects.posts.iter().filter(|post| post.to.kind().is_some());
            entities.try_for_each(|post| check_key(post.to.name()))?;
        }
        let renews = reply.is_mutating() || effects.as_ref().is_some_and(|effects| effects.replied.is_some());
        let is_initial = || host.plain(state).is_some_and(|plain| activation.is_initial(&plain));
        // A method may post only while `is_new`, and must not do so twice.
        let has_acted =
            reply.is_mutating() && effects.as_ref().is_some_and(|it| !it.posts.is_empty() || it.expires_at.is_some());
        let stays_new = !has_acted
            && !activation.has_state()
            && activation.with_notes(|notes| notes.reminders.is_empty())
            && is_initial();
        let update = Update { state: None, result: activation.take_result(), effects, tables: None, renews };
        if stays_new || update.deletes() {
            return Ok(update);
        }
        activation.with_notes(|notes| {
            let (record, tables) = host.options.write(state, notes, &host.context).map_err(|why| {
                host.committer().meter.bad_state(&self.id, &why, "written");
                storage_error(&self.id, &format!("its state cannot be written: {why}"))
            })?;
            Ok(Update { state: Some(record), tables, ..update })
        })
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
            host.committer().confirm(&activation).await.map_err(|error| {
                host.watch_store();
                storage_error(&activation.id, &error.to_string())
            })
        })
    }

    fn save(&self, state: Option<&A>, mut reply: HeldReply) {
        let Some(activation) = self.activation() else { return };
        let update = match state.map(|state| self.update(&activation, state, &mut reply)).transpose() {
            Ok(update) => update,
            Err(error) => return activation.refuse(reply, error),
        };
        let effects = update.as_ref().and_then(|update| update.effects.as_ref());
        let (posts, deletes) = effects.map_or((false, false), |effects| (!effects.posts.is_empty(), effects.deletes));
        let courier = &self.host.courier;
        if activation.add(update, reply, self.host.rules(), &|to| courier.stamp_of(to)) {
            self.host.committer().save(activation.clone());
        }
        if posts {
            courier.start(&activation);
        }
        if deletes {
            self.unload();
        }
    }

    fn result_of(&self, call: OnceId) -> Option<Bytes> {
        self.activation()?.with_ledger(|open| open.ledger.results.get(call))?
    }

    fn keep_result(&self, call: OnceId, result: Bytes) {
        self.keep_result_of("", call, result);
    }

    fn keep_result_of(&self, user: &str, call: OnceId, result: Bytes) {
        if let Some(activation) = self.activation() {
            activation.keep_result(NewResult { user: User::named(user), call, result });
        }
    }

    fn has_room_for(&self, user: &str, call: OnceId) -> bool {
        let default = || if self.host.rules().has_entry_store { KEYS_MAX } else { ROW_KEYS_MAX };
        let (user, count_max) = (User::named(user), self.host.options.keys_max.unwrap_or_else(default));
        self.activation().and_then(|it| it.with_ledger(|open| open.ledger.results.has_room(user, call, count_max)))
            != Some(false)
    }

    fn set_reminder(&self, name: &str, at: Option<SystemTime>) {
        let at = at.map(|at| milliseconds(at.checked_add(self.host.options.clock_ahead).unwrap_or(at)));
        if let Some(loaded) = &*self.lock() {
            loaded.activation.with_notes(|notes| notes.reminders.set(name, at));
        }
    }

    fn key(&self) -> Option<Arc<str>> {
        Some(self.id.key().into())
    }

    fn is_new(&self) -> bool {
        self.activation().is_none_or(|activation| !activation.has_state())
    }

    fn present(&self) -> Vec<String> {
        self.host.committer().watched.get(self.id.key()).map(|watchers| watchers.present()).unwrap_or_default()
    }

    fn is_deleted(&self) -> bool {
        self.activation().is_some_and(|activation| !activation.has_state() && activation.with_ledger(|_| ()).is_some())
    }

    fn admits(&self, post: &PostMark) -> bool {
        self.activation().is_some_and(|it| it.is_running() && it.verdict(post) == Verdict::Runs)
    }

    fn unloaded(&self) {
        let loaded = self.lock().take();
        if let Some(Loaded { activation, actor }) = loaded {
            activation.end();
            if let Some(watchers) = self.host.committer().watched.get(self.id.key()) {
                let row = RowMark { epoch: activation.epoch(), has_state: activation.has_state() };
                watchers.unloaded(row, activation.is_lost());
            }
            // The next owner may be a former version that has joined just now.
            if activation.with_ledger(|open| open.ledger.is_long()) == Some(true) {
                let may_be_long = self.host.latest_rules().may_be_long;
                activation.with_ledger(|open| open.set_may_be_long(may_be_long));
            }
            if activation.flush() {
                self.host.committer().save(activation.clone());
            }
            self.host.committer().release(activation.id.clone(), activation.release());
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

impl<A: DistributedActor> Receiving<A::System> for (Arc<Entity<A>>, Local<A>) {
    fn running(&self) -> Option<Arc<Activation<A::System>>> {
        self.0.activation().filter(|activation| activation.is_running())
    }

    fn load(&self) -> BoxFuture<'_, Result<Arc<Activation<A::System>>, SystemError>> {
        let (entity, actor) = self;
        Box::pin(async move {
            // The posts are checked at their turn, even if this activation has ended by then.
            let (sender, loaded) = tokio::sync::oneshot::channel();
            let entity = entity.clone();
            actor.when_loaded(move || drop(sender.send(entity.activation()))).await?;
            loaded.await.ok().flatten().ok_or(SystemError::ActorStopped { outcome: Outcome::NotExecuted })
        })
    }

    fn check_owned(&self) -> BoxFuture<'_, Result<(), SystemError>> {
        Box::pin(async move { self.1.call_reminder(|| None).await.map(drop) })
    }
}

pub(crate) fn check_key(key: &str) -> Result<(), SystemError> {
    if key.len() <= KEY_LENGTH_MAX && !key.contains('\0') {
        return Ok(());
    }
    let why = format!("the key of an entity must have at most {KEY_LENGTH_MAX} bytes, and no zero byte");
    Err(SystemError::BadAddress { address: "".into(), why: why.into() })
}

pub(crate) fn storage_error(id: &EntityId, why: &str) -> SystemError {
    SystemError::Storage { actor: id.to_string().into(), why: why.into(), outcome: Outcome::NotExecuted }
}
