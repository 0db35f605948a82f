//! One owner of an entity, and its changes that are not saved yet.

use std::{
    hash::{BuildHasher, RandomState},
    sync::{Arc, LazyLock, Mutex, MutexGuard},
};

use actor_core::{
    ActorSystem, AnyLocal, HeldReply, Outcome, PostAddress, PostMark, PostNumber, SystemError, WeakAnyLocal,
};
use tokio::sync::oneshot;

use crate::{
    EntityId, EntityReport, Epoch, Receipt, Record,
    ledger::{
        Ledger,
        open_ledger::{OpenLedger, Rules, Update, Write},
        posts::marks::{Marks, Verdict},
        results::NewResult,
    },
    record::Notes,
    store::versions::RowVersion,
};

/// A loaded entity. It ends when the entity is unloaded, or when a change could not be saved.
pub(crate) struct Activation<S: ActorSystem> {
    pub(crate) id: EntityId,
    actor: WeakAnyLocal<S>,
    unsaved: Mutex<Unsaved>,
    /// `None` while the notes are empty, as those of most entities are.
    notes: Mutex<Option<Box<Notes>>>,
}

/// The part of an activation that its methods and the committer share, behind one lock.
struct Unsaved {
    epoch: Epoch,
    /// The version of the row after the latest commit; `None` if the store has no versions.
    version: Option<RowVersion>,
    /// The [`digest`] of the latest state. A method that does not change it causes no write.
    latest: u64,
    /// The length of the latest state.
    length: u32,
    /// Set while the committer has this activation in its queue. Boxed, because most entities are idle.
    next: Option<Box<Commit>>,
    /// `None` until the entity needs a ledger. From then on, the ledger builds each record, and `next` has only
    /// replies.
    ledger: Option<Box<OpenLedger>>,
    /// The result of the method that has just returned, until its change is added.
    result: Option<Box<NewResult>>,
    /// `false` while the entity is new.
    has_state: bool,
    /// `true` once no more changes are taken. Earlier ones are still saved.
    is_over: bool,
    /// `true` once a change could not be saved. No later one may be, because it would contain that change.
    is_lost: bool,
    /// `true` once the entity has moved, and only finishes its waiting calls here.
    is_leaving: bool,
    /// `true` once the entity is unloaded, and gives its row up.
    is_released: bool,
}

/// What the committer takes next from an activation.
#[derive(Default)]
struct Commit {
    /// The latest state, if it has to be written.
    record: Option<Record>,
    replies: Vec<HeldReply>,
}

/// What an entity is loaded with.
pub(crate) struct Stored {
    /// The state, without the ledger. If the entity has none, this may be its initial one.
    pub(crate) state: Option<Record>,
    pub(crate) has_state: bool,
    pub(crate) notes: Notes,
    pub(crate) ledger: Option<Box<OpenLedger>>,
}

impl<S: ActorSystem> Activation<S> {
    pub(crate) fn new(id: EntityId, epoch: Epoch, actor: WeakAnyLocal<S>, stored: Stored) -> Arc<Self> {
        let Stored { state, has_state, notes, ledger } = stored;
        let unsaved = Unsaved {
            epoch,
            version: None,
            latest: digest(state.as_ref()),
            length: if has_state { state.as_ref().map_or(0, length) } else { 0 },
            next: None,
            ledger,
            result: None,
            has_state,
            is_lost: false,
            is_over: false,
            is_leaving: false,
            is_released: false,
        };
        let notes = if notes.is_empty() { None } else { Some(Box::new(notes)) };
        Arc::new(Self { id, actor, unsaved: Mutex::new(unsaved), notes: Mutex::new(notes) })
    }

    pub(crate) fn actor(&self) -> Option<AnyLocal<S>> {
        self.actor.upgrade()
    }

    pub(crate) fn epoch(&self) -> Epoch {
        self.lock().epoch
    }

    pub(crate) fn report(&self) -> EntityReport {
        let bytes = self.lock().length.into();
        EntityReport { id: self.id.clone(), bytes, reminder: self.with_notes(|notes| notes.reminders.first()) }
    }

    /// Continues in an epoch that this node has claimed again. Returns `false` if the row was given up meanwhile.
    pub(crate) fn renew(&self, epoch: Epoch) -> bool {
        let mut unsaved = self.lock();
        unsaved.epoch = epoch;
        !unsaved.is_released
    }

    /// Notes that the row is being given up, so that `renew` fails from now on. Returns the epoch to release.
    pub(crate) fn release(&self) -> Epoch {
        let mut unsaved = self.lock();
        unsaved.is_released = true;
        unsaved.epoch
    }

    pub(crate) fn version(&self) -> Option<RowVersion> {
        self.lock().version
    }

    pub(crate) fn set_version(&self, version: Option<RowVersion>) {
        self.lock().version = version;
    }

    /// Reads or changes what is saved with the state.
    pub(crate) fn with_notes<R>(&self, run: impl FnOnce(&mut Notes) -> R) -> R {
        let mut notes = actor_wire::lock(&self.notes);
        if let Some(notes) = notes.as_deref_mut() {
            return run(notes);
        }
        let mut first = Notes::default();
        let result = run(&mut first);
        if !first.is_empty() {
            *notes = Some(Box::new(first));
        }
        result
    }

    /// Reads the ledger, or changes what is not saved of it. Returns `None` if there is none.
    pub(crate) fn with_ledger<R>(&self, run: impl FnOnce(&mut OpenLedger) -> R) -> Option<R> {
        self.lock().ledger.as_deref_mut().map(run)
    }

    /// Changes the ledger in the current epoch. Returns `None` if there is none, or if the activation has ended.
    pub(crate) fn change_ledger<R>(&self, run: impl FnOnce(&mut OpenLedger, u64) -> R) -> Option<R> {
        let mut unsaved = self.lock();
        let epoch = unsaved.epoch.get();
        if !unsaved.is_running() {
            return None;
        }
        unsaved.ledger.as_deref_mut().map(|open| run(open, epoch))
    }

    /// Checks an arriving post against the entity's marks. An entity without a ledger has no marks.
    pub(crate) fn verdict(&self, post: &PostMark) -> Verdict {
        self.with_ledger(|open| open.ledger.marks.verdict(post)).unwrap_or_else(|| Marks::default().verdict(post))
    }

    /// Returns what a sender's posts have done, and the revision that has to be durable before the sender learns it.
    pub(crate) fn receipt(&self, sender: u128) -> (Receipt, u64) {
        let epoch = self.epoch().get();
        self.with_ledger(|open| open.receipt(sender, epoch)).unwrap_or_default()
    }

    /// Returns `true` if the entity has a ledger, and the store has recently confirmed its owner.
    pub(crate) fn is_confirmed(&self) -> bool {
        self.with_ledger(|open| open.is_confirmed()) == Some(true)
    }

    pub(crate) fn has_state(&self) -> bool {
        self.lock().has_state
    }

    /// Returns `true` if this is the state with which an entity without a stored one was loaded.
    pub(crate) fn is_initial(&self, state: &Record) -> bool {
        self.lock().latest == digest(Some(state))
    }

    /// Keeps a result for the change that is added next. It is saved with that, or not at all.
    pub(crate) fn keep_result(&self, result: NewResult) {
        self.lock().result = Some(Box::new(result));
    }

    pub(crate) fn take_result(&self) -> Option<Box<NewResult>> {
        self.lock().result.take()
    }

    /// Adds a reply, and what its method may have changed. Returns `true` if the activation has to be queued.
    ///
    /// `stamp_of` returns the latest stamp of a receiver.
    pub(crate) fn add(
        &self,
        update: Option<Update>,
        reply: HeldReply,
        rules: Rules,
        stamp_of: &dyn Fn(&PostAddress) -> PostNumber,
    ) -> bool {
        let latest = update.as_ref().and_then(|update| update.state.as_ref());
        let latest = latest.map(|state| (digest(Some(state)), length(state)));
        let mut unsaved = self.lock();
        if !unsaved.is_running() {
            drop(unsaved);
            reply.finish(Err(self.error("an earlier change could not be saved", Outcome::NotExecuted)));
            return false;
        }
        // A new entity counts as changed even if it has its initial state, because that is not stored yet.
        let is_other = latest.is_some_and(|(digest, _)| !unsaved.has_state || digest != unsaved.latest);
        let mut record = None;
        match update {
            Some(update) if unsaved.ledger.is_some() || update.needs_ledger(rules) => {
                let epoch = unsaved.epoch.get();
                let deletes = update.deletes();
                let before = unsaved.ledger.take();
                let is_first = before.is_none();
                let mut open = before.unwrap_or_else(|| OpenLedger::new(Ledger::default(), None, rules));
                // A new ledger has no state yet, so it has to write this one even if it is unchanged.
                let updated = open.update(&self.id, update, is_other || is_first, (epoch, stamp_of));
                // An update that fails changes nothing, so it must not leave a new, empty ledger behind.
                if updated.is_ok() || !is_first {
                    unsaved.ledger = Some(open);
                } else {
                    drop(open);
                }
                if let Err(error) = updated {
                    drop(unsaved);
                    self.refuse(reply, error);
                    return false;
                }
                if deletes {
                    // The state in memory is that of the deleted entity.
                    unsaved.is_over = true;
                    unsaved.has_state = false;
                    unsaved.length = 0;
                }
            }
            Some(update) if is_other => record = update.state,
            _ => {}
        }
        if let Some((digest, length)) = latest {
            unsaved.latest = digest;
            unsaved.length = length;
            unsaved.has_state = true;
        }
        let is_queued = unsaved.next.is_some();
        let next = unsaved.next.get_or_insert_default();
        if record.is_some() {
            next.record = record;
        }
        next.replies.push(reply);
        !is_queued
    }

    /// Prepares a commit if the ledger has changes that no commit will take. Returns `true` if the activation then has
    /// to be queued for the committer.
    pub(crate) fn flush(&self) -> bool {
        self.flush_revision(u64::MAX)
    }

    /// Prepares a commit if the ledger has unwritten changes up to `revision`, and none is queued. Returns `true` if
    /// the activation has to be queued.
    pub(crate) fn flush_revision(&self, revision: u64) -> bool {
        self.lock().flush(revision)
    }

    /// Returns `None` if a revision of the ledger is durable. Otherwise returns a channel that reports when it is, and
    /// `true` if the activation has to be queued.
    pub(crate) fn wait_for(&self, revision: u64) -> Option<(oneshot::Receiver<()>, bool)> {
        let unsaved = &mut *self.lock();
        let open = unsaved.ledger.as_mut()?;
        let saved = open.wait_for(revision)?;
        if unsaved.is_lost {
            open.was_lost();
        }
        Some((saved, unsaved.flush(revision)))
    }

    /// Takes what the next commit has to write, and the replies that wait for it.
    pub(crate) fn take(&self) -> (Option<Write>, Vec<HeldReply>) {
        let mut unsaved = self.lock();
        let Commit { record, replies } = unsaved.next.take().map(|next| *next).unwrap_or_default();
        let plain =
            |record: Record| Write { next_time: record.remind_at, record, edits: Vec::new(), removed: 0, revision: 0 };
        let write = unsaved.ledger.as_mut().and_then(|open| open.take_write()).or_else(|| record.map(plain));
        if unsaved.is_lost { (None, replies) } else { (write, replies) }
    }

    /// Called when a write is durable, before its replies leave.
    pub(crate) fn was_saved(&self, revision: u64) {
        // The revision is 0 for a write without a ledger.
        if revision > 0 {
            self.with_ledger(|open| open.was_saved(revision));
        }
    }

    /// Sends replies for which nothing had to be written, or nothing could be.
    ///
    /// Returns them instead if the store has to confirm the owner first. A method may have set a value that this node
    /// had already, while a new owner has stored another one.
    pub(crate) fn reply_unwritten(&self, replies: Vec<HeldReply>) -> Option<Vec<HeldReply>> {
        let is_lost = self.is_lost();
        if !is_lost && replies.iter().any(HeldReply::reports_change) {
            return Some(replies);
        }
        for reply in replies {
            if is_lost {
                reply.finish(Err(self.error("an earlier change could not be saved", Outcome::NotExecuted)));
            } else {
                reply.finish(Ok(()));
            }
        }
        None
    }

    /// Notes that the entity has moved. Returns `true` the first time.
    pub(crate) fn leaves(&self) -> bool {
        !std::mem::replace(&mut self.lock().is_leaving, true)
    }

    pub(crate) fn is_lost(&self) -> bool {
        self.lock().is_lost
    }

    /// Takes no more changes, and gives up those that are not saved.
    pub(crate) fn set_lost(&self) {
        self.lock().is_lost = true;
        self.with_ledger(OpenLedger::was_lost);
    }

    /// Ends the activation, because a change could not be saved.
    pub(crate) fn lose(&self, replies: Vec<HeldReply>, why: &str, outcome: Outcome) {
        self.set_lost();
        if let Some(actor) = self.actor.upgrade() {
            actor.stop_now();
        }
        for reply in replies {
            reply.finish(Err(self.error(why, outcome)));
        }
    }

    /// Ends the activation after a method whose change is not accepted. Earlier changes are still saved.
    pub(crate) fn refuse(&self, reply: HeldReply, error: SystemError) {
        self.end();
        if let Some(actor) = self.actor.upgrade() {
            actor.stop_now();
        }
        reply.refuse(error);
    }

    /// Takes no more changes.
    pub(crate) fn end(&self) {
        self.lock().is_over = true;
    }

    pub(crate) fn is_running(&self) -> bool {
        self.lock().is_running()
    }

    fn error(&self, why: &str, outcome: Outcome) -> SystemError {
        SystemError::Storage { actor: self.id.to_string().into(), why: why.into(), outcome }
    }

    fn lock(&self) -> MutexGuard<'_, Unsaved> {
        actor_wire::lock(&self.unsaved)
    }
}

impl Unsaved {
    fn is_running(&self) -> bool {
        !self.is_over && !self.is_lost
    }

    /// Prepares a commit if the ledger has changes up to `revision` and none is queued. Returns `true` if it has done
    /// so.
    fn flush(&mut self, revision: u64) -> bool {
        let is_needed =
            !self.is_lost && self.next.is_none() && self.ledger.as_ref().is_some_and(|it| it.has_unwritten(revision));
        if is_needed {
            self.next = Some(Box::default());
        }
        is_needed
    }
}

fn length(record: &Record) -> u32 {
    record.bytes.len().try_into().unwrap_or(u32::MAX)
}

/// Returns a hash of a state, which stands in for a second copy of it. Its key is random, so that no input can make two
/// states look alike.
fn digest(record: Option<&Record>) -> u64 {
    static KEY: LazyLock<RandomState> = LazyLock::new(RandomState::new);
    KEY.hash_one(record.map(|record| (&record.bytes[..], record.version, record.remind_at)))
}
