//! Loads and saves the state of one entity, and does what is due for it.
//!
//! An *activation* is a loaded entity. It lasts until the entity is unloaded, or a change cannot be saved.

use std::{
    any::Any,
    sync::{Arc, atomic::Ordering},
    time::SystemTime,
};

use actor_core::{
    ActorSystem, AnyLocal, BoxFuture, HeldReply, OnceId, Outcome, PostMark, Signature, SystemError, catch_panic,
};
use actor_wire::lock;
use bytes::Bytes;
use tokio::time::Instant;

use crate::{
    EntityId, Epoch, Record, StoreError,
    collections::{
        plain::creating,
        scope::{self, Origin, TableChanges, Upgrade},
    },
    host::{
        Entity, HostCore, Loaded,
        activation::{Activation, Stored},
        entity_type::AnyState,
    },
    ledger::{
        Ledger, Tables, journal,
        open_ledger::{OpenLedger, Update},
        posts::{marks::Verdict, receive::Receiving},
        reminders::{Tried, milliseconds},
        results::{NewResult, User},
    },
    live::subscribers::RowMark,
    record::Notes,
    store::versions::RowVersion,
};

/// Maximum length of a key. Databases limit what an index can contain, and one bad key would fail a whole batch.
const KEY_LENGTH_MAX: usize = 1024;
/// The default of `Entities::keys_max`, with entries and without.
const KEYS_MAX: usize = 1_000_000;
const ROW_KEYS_MAX: usize = 10_000;
/// How many activations a host keeps after their methods have failed.
const FAILED_MAX: usize = 1024;

impl<S: ActorSystem> HostCore<S> {
    /// Does what is due for an entity, and calls its next reminder. Returns `Ok(false)` if there is none, and `None` if the
    /// host was dropped in between.
    pub(crate) async fn call_reminder(&self, key: &str, tried: &Tried) -> Option<Result<bool, SystemError>> {
        let (entity, actor) = self.with_actor(key)?;
        let running = entity.activation().filter(|activation| activation.is_running());
        let now = self.alarm().now();
        let of_ledger =
            running.as_ref().and_then(|it| it.with_ledger(|open| (open.is_only_posting(), open.has_expired())));
        match of_ledger {
            Some((is_only_posting, _)) if is_only_posting => return Some(Ok(false)),
            // An expired entity is deleted when it is loaded, so unload it. The call below loads it again.
            Some((_, has_expired)) if has_expired => entity.unload(),
            // A first call also checks the owner. Later ones are only needed for further reminders.
            None if running.is_some_and(|it| it.with_notes(|notes| notes.reminders.are_done(now, &lock(tried)))) => {
                return Some(Ok(false));
            }
            _ => {}
        }
        let entity = Arc::downgrade(&entity);
        let tried = tried.clone();
        Some(self.ty.call_reminder(&actor, Box::new(move || entity.upgrade()?.take_due(&tried))).await)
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
        origin: &Origin,
    ) -> Result<(AnyState, Notes), Box<str>> {
        let entries = tables.inside.as_ref().map_or(entries, |inside| inside.clone().into_iter().collect());
        // This runs the user's `Default` and `Deserialize`.
        let read = catch_panic(|| match state {
            Some(Record { bytes, version, .. }) => {
                let settings = &self.settings;
                let removed = &settings.removed_fields;
                let upgrade = Upgrade { removed, migrates: *version != settings.version, origin };
                let decode = || {
                    let (state, notes) = self.ty.decode(bytes, *version, settings, &self.context)?;
                    if let Origin::Import { excused } = origin {
                        let check = self.ty.check_spelling(*version, settings);
                        scope::with_stand_ins(|| check(bytes, excused, &self.context))?;
                        notes.check_spelling()?;
                    }
                    Ok((state, notes))
                };
                let read = scope::loading(bytes, &tables.numbers, entries, upgrade, decode);
                read.map_err(|why| format!("its state has version {version} and cannot be read: {why}").into())
            }
            None => Ok((creating(|| self.ty.create()), Notes::default())),
        });
        read.unwrap_or_else(|_| Err("reading its state panicked".into()))
    }

    /// Encodes a state with its notes. Also returns what has changed in its tables and logs.
    fn write(&self, state: &dyn Any, notes: &mut Notes) -> Result<(Record, Option<TableChanges>), Box<str>> {
        let remind_at = notes.reminders.next()?;
        let removed = &self.settings.removed_fields;
        let (bytes, tables) =
            scope::saving(notes, removed, |notes| self.ty.encode(state, notes, removed, &self.context))?;
        Ok((Record { bytes, version: self.settings.version, remind_at }, tables))
    }

    /// Reads a row that this node has claimed. Deletes its state if that has expired.
    /// Returns the state for the cell, and what the new activation has to know of the row.
    async fn open(&self, id: &EntityId, epoch: Epoch, record: Option<Record>) -> Result<(AnyState, Stored), Box<str>> {
        if record.as_ref().is_some_and(|record| record.remind_at.is_some()) {
            self.alarm().note_used();
        }
        let record = record.unwrap_or_else(|| Record::deleted(&[], None));
        let (mut ledger, mut state) = Ledger::split(record.clone())?;
        let rules = self.rules();
        let has_expired = ledger.as_ref().is_some_and(|ledger| rules.has_expired(ledger));
        let failed = lock(&self.failed).remove(id);
        let mut entries = Vec::new();
        if let Some(ledger) = &mut ledger
            && (ledger.is_long() || (ledger.tables.are_outside() && !has_expired))
        {
            entries = Box::pin(self.read_entries(id, epoch, ledger, failed.as_deref())).await?;
        }
        let are_outside = ledger.as_ref().is_some_and(|ledger| ledger.tables.are_outside());
        // An entity that has failed before keeps a copy of its entries, which spares a read after its next failure.
        let table_entries =
            if failed.is_some() && are_outside { Some(entries.iter().cloned().collect()) } else { None };
        drop(failed);
        let no_tables = Tables::default();
        let kept = if has_expired { None } else { state.as_ref() };
        let tables = ledger.as_ref().map_or(&no_tables, |ledger| &ledger.tables);
        let (actor, notes) = self.read(kept, tables, entries, &Origin::Store)?;
        let mut ledger = ledger.map(|ledger| OpenLedger::new(ledger, state.clone(), rules));
        if let Some(open) = &mut ledger {
            open.table_entries = table_entries;
            if has_expired {
                open.delete(id);
                state = None;
            }
            open.check_time(record.remind_at);
        }
        let has_state = state.is_some();
        // The entity stays new while it keeps this state. It is recorded now, because `Default` may differ each time.
        if !has_state {
            state = self.plain(&*actor);
        }
        Ok((actor, Stored { state, has_state, notes, ledger }))
    }

    /// Completes a ledger, and returns the entries of its tables. Asks the store only for what a `failed` activation lacks.
    async fn read_entries(
        &self,
        id: &EntityId,
        epoch: Epoch,
        ledger: &mut Ledger,
        failed: Option<&Activation<S>>,
    ) -> Result<Vec<(Bytes, Bytes)>, Box<str>> {
        let read = |after| self.committer().read_entries(id, epoch, after);
        if ledger.is_long() {
            let inherited = failed.and_then(|failed| failed.with_ledger(|open| ledger.inherit(&mut open.ledger)));
            if inherited.transpose()? != Some(true) {
                let mut entries = read(None).await.map_err(|error| error.to_string())?;
                ledger.read_entries(&mut entries)?;
                return Ok(entries);
            }
        }
        match failed.and_then(|it| it.with_ledger(|open| open.take_table_entries(&ledger.tables))?) {
            Some(entries) => Ok(entries.into_iter().collect()),
            None if ledger.tables.are_outside() => {
                // The ledger's own entries have keys below `END`, so this reads only those of the tables.
                Ok(read(Some(Bytes::from_static(&journal::END))).await.map_err(|error| error.to_string())?)
            }
            None => Ok(Vec::new()),
        }
    }

    /// Returns a record by which a state is compared with another one. It has no notes, and contains its collections.
    fn plain(&self, state: &dyn Any) -> Option<Record> {
        let bytes = catch_panic(|| self.context.scope(|| self.ty.encode_unchecked(state))).ok()??;
        Some(Record { bytes, version: 0, remind_at: None })
    }
}

impl<S: ActorSystem> Entity<S> {
    /// Loads the entity: claims its row, reads the state, and begins an activation.
    async fn activate(self: Arc<Self>, actor: AnyLocal<S>) -> Result<AnyState, SystemError> {
        let host = &self.host;
        let id = &self.id;
        // Set before the gate is looked up: an operator either sees this load and waits for it, or has added the gate
        // before.
        self.is_loading.store(true, Ordering::SeqCst);
        let mut _turn = None;
        if let Some(gate) = host.gates.find(id.key()) {
            // The operator who holds the gate waits until no load runs.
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
        let activation = Activation::new(id.clone(), epoch, actor.downgrade(), stored);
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
        if let Some(watchers) = host.committer().watched.get(id.key()) {
            watchers.loaded(row);
        }
        self.is_loading.store(false, Ordering::SeqCst);
        self.rebalance();
        Ok(state)
    }

    /// Sends the posts that are due, and saves what has changed in the ledger.
    fn tend(&self, activation: &Arc<Activation<S>>) {
        let courier = &self.host.courier;
        activation.change_ledger(|open, epoch| open.tend(epoch, &|to| courier.stamp_of(to)));
        if activation.flush() {
            self.host.committer().save(activation.clone());
        }
        courier.start(activation);
    }

    /// Tends the ledger. Then removes the next reminder that is due and was not tried yet, and returns its name.
    /// An entity with stuck posts, or a reminder without a method, stays due. So the alarm pauses for it.
    fn take_due(&self, tried: &Tried) -> Option<Box<str>> {
        let activation = self.activation()?;
        self.tend(&activation);
        let host = &self.host;
        let now = self.host.alarm().now();
        // Without a method for them, reminders wait for a version of the program that has one.
        let waiting = activation.with_notes(|notes| notes.reminders.first()).filter(|(_, at)| *at <= now);
        let unhandled = if host.ty.has_on_reminder() { None } else { waiting.map(|(name, _)| name) };
        let (is_posting, later_time) =
            activation.with_ledger(|open| (open.ledger.outbox.has_work(), open.later_time())).unwrap_or_default();
        if unhandled.is_some() || host.courier.is_stuck(&activation) {
            host.alarm().stuck.pause(&self.id, unhandled, is_posting, now, later_time);
        } else {
            host.alarm().stuck.remove(&self.id);
        }
        if !host.ty.has_on_reminder() {
            return None;
        }
        activation.with_notes(|notes| notes.reminders.take_due(now, &mut lock(tried)))
    }

    /// Collects what a method has changed, for the committer. The update has no state if the entity is being deleted,
    /// or if it is new and the method has left it as it was.
    fn update(
        &self,
        activation: &Activation<S>,
        state: &dyn Any,
        reply: &mut HeldReply,
    ) -> Result<Update, SystemError> {
        let host = &self.host;
        let mut effects = reply.take_effects();
        if let Some(effects) = &mut effects {
            if let Some(error) = effects.error.take() {
                return Err(error);
            }
            for post in &effects.posts {
                if post.to.kind().is_some() {
                    check_key(post.to.name())?;
                }
            }
        }
        // A method with `&mut self`, or one that takes the result of a post, starts the entity's lifetime again.
        let renews = reply.is_mutating() || effects.as_ref().is_some_and(|effects| effects.replied.is_some());
        let is_initial = || host.plain(state).is_some_and(|plain| activation.is_initial(&plain));
        // A post or an expiry creates the entity. Otherwise, code that posts `if is_new` would post again with each
        // call.
        // A post from a method that only reads is the exception, and creates nothing.
        let has_acted =
            effects.as_ref().is_some_and(|it| it.expires_at.is_some() || !(it.posts.is_empty() || reply.is_reading()));
        let stays_new = !has_acted
            && !activation.has_state()
            && activation.with_notes(|notes| notes.reminders.is_empty())
            && is_initial();
        let update = Update { state: None, result: activation.take_result(), effects, tables: None, renews };
        if stays_new || update.deletes() {
            return Ok(update);
        }
        activation.with_notes(|notes| {
            let (record, tables) = host.write(state, notes).map_err(|why| {
                host.committer().meter.bad_state(&self.id, &why, "written");
                storage_error(&self.id, &format!("its state cannot be written: {why}"))
            })?;
            Ok(Update { state: Some(record), tables, ..update })
        })
    }
}

/// The methods of [`Storage`](actor_core::Storage), for any type.
impl<S: ActorSystem> Entity<S> {
    pub(crate) fn load(&self, actor: AnyLocal<S>) -> BoxFuture<'static, Result<AnyState, SystemError>> {
        match self.me.upgrade() {
            Some(me) => Box::pin(me.activate(actor)),
            None => Box::pin(std::future::ready(Err(SystemError::ShuttingDown))),
        }
    }

    pub(crate) fn confirm(&self) -> BoxFuture<'static, Result<bool, SystemError>> {
        let host = self.host.clone();
        let activation = self.activation();
        Box::pin(async move {
            let Some(activation) = activation else { return Ok(false) };
            host.committer().confirm(&activation).await.map_err(|error| {
                host.watch_store();
                storage_error(&activation.id, &error.to_string())
            })
        })
    }

    /// Hands what a method has changed to the committer, which sends the reply once that is durable.
    pub(crate) fn save(&self, state: Option<&dyn Any>, mut reply: HeldReply) {
        let Some(activation) = self.activation() else { return };
        let update = match state.map(|state| self.update(&activation, state, &mut reply)).transpose() {
            Ok(update) => update,
            Err(error) => return activation.refuse(reply, error),
        };
        let effects = update.as_ref().and_then(|update| update.effects.as_ref());
        let has_posts = effects.is_some_and(|effects| !effects.posts.is_empty());
        let deletes = effects.is_some_and(|effects| effects.deletes);
        let courier = &self.host.courier;
        if activation.add(update, reply, self.host.rules(), &|to| courier.stamp_of(to)) {
            self.host.committer().save(activation.clone());
        }
        if has_posts {
            courier.start(&activation);
        }
        if deletes {
            self.unload();
        }
    }

    pub(crate) fn result_of(&self, call: OnceId) -> Option<Bytes> {
        self.activation()?.with_ledger(|open| open.ledger.results.get(call))?
    }

    pub(crate) fn keep_result(&self, user: &str, call: OnceId, result: Bytes, signature: Option<Signature>) {
        if let Some(activation) = self.activation() {
            activation.keep_result(NewResult { user: User::named(user), call, result, signature });
        }
    }

    pub(crate) fn signature_of(&self, results: u64) -> Option<Signature> {
        self.activation()?.with_ledger(|open| open.ledger.signatures.of_results(results).cloned())?
    }

    pub(crate) fn is_key_of_other(&self, user: &str, call: OnceId) -> bool {
        let Some(activation) = self.activation() else { return false };
        activation.with_ledger(|open| open.ledger.results.is_key_of_other(User::named(user), call)) == Some(true)
    }

    pub(crate) fn has_room_for(&self, user: &str, call: OnceId) -> bool {
        let default = || if self.host.rules().has_entry_store { KEYS_MAX } else { ROW_KEYS_MAX };
        let user = User::named(user);
        let count_max = self.host.settings.keys_max.unwrap_or_else(default);
        let Some(activation) = self.activation() else { return true };
        activation.with_ledger(|open| open.ledger.results.has_room(user, call, count_max)).unwrap_or(true)
    }

    pub(crate) fn set_reminder(&self, name: &str, at: Option<SystemTime>) {
        let at = at.map(|at| milliseconds(at.checked_add(self.host.settings.clock_ahead).unwrap_or(at)));
        if let Some(loaded) = &*self.lock() {
            loaded.activation.with_notes(|notes| notes.reminders.set(name, at));
        }
    }

    pub(crate) fn is_new(&self) -> bool {
        self.activation().is_none_or(|activation| !activation.has_state())
    }

    pub(crate) fn present(&self) -> Vec<String> {
        self.host.committer().watched.get(self.id.key()).map(|watchers| watchers.present()).unwrap_or_default()
    }

    /// Returns `true` if a post may run now. It is checked again when its method begins, because a repetition of it may
    /// have been queued, too.
    pub(crate) fn admits(&self, post: &PostMark) -> bool {
        self.activation().is_some_and(|it| it.is_running() && it.verdict(post) == Verdict::Runs)
    }

    /// Ends the activation after the state was dropped: queues its last changes, and then the release of its row.
    pub(crate) fn unloaded(&self) {
        let loaded = self.lock().take();
        if let Some(Loaded { activation, actor }) = loaded {
            activation.end();
            if let Some(watchers) = self.host.committer().watched.get(self.id.key()) {
                let row = RowMark { epoch: activation.epoch(), has_state: activation.has_state() };
                watchers.unloaded(row, activation.is_lost());
            }
            if activation.flush() {
                self.host.committer().save(activation.clone());
            }
            self.host.committer().release(activation.id.clone(), activation.release());
            let has_entries = |open: &mut OpenLedger| open.ledger.is_long() || open.ledger.tables.are_outside();
            // If the host has not asked for the unload, a failure has caused it. The next load can reuse the entries.
            if !self.is_unloading.swap(false, Ordering::Relaxed)
                && activation.with_ledger(has_entries) == Some(true)
                && let mut failed = lock(&self.host.failed)
                && failed.len() < FAILED_MAX
            {
                failed.insert(self.id.clone(), activation.clone());
            }
            self.host.was_unloaded();
            if activation.is_lost() {
                self.host.watch_store();
            }
            drop(actor);
        } else if let Some(me) = self.me.upgrade() {
            // No activation has begun, as after a failed load, for which `activate` leaves `is_loading` set.
            self.is_loading.store(false, Ordering::SeqCst);
            me.rebalance();
        }
    }
}

impl<S: ActorSystem> Receiving<S> for (Arc<Entity<S>>, AnyLocal<S>) {
    fn running(&self) -> Option<Arc<Activation<S>>> {
        self.0.activation().filter(|activation| activation.is_running())
    }

    fn load(&self) -> BoxFuture<'_, Result<Arc<Activation<S>>, SystemError>> {
        let (entity, actor) = self;
        Box::pin(async move {
            // The activation may end before the posts run. That does no harm, because each is checked again when it
            // begins.
            let (sender, loaded) = tokio::sync::oneshot::channel();
            let ty = &entity.host.ty;
            let entity = entity.clone();
            ty.when_loaded(actor, Box::new(move || drop(sender.send(entity.activation())))).await?;
            loaded.await.ok().flatten().ok_or(SystemError::ActorStopped { outcome: Outcome::NotExecuted })
        })
    }

    fn check_owned(&self) -> BoxFuture<'_, Result<(), SystemError>> {
        // This calls no reminder. But the job counts as a possible change, so the store has to confirm the owner.
        Box::pin(async move { self.0.host.ty.call_reminder(&self.1, Box::new(|| None)).await.map(drop) })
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
