//! One owner of an entity, and its changes that are not saved yet.

use std::{
    hash::{BuildHasher, RandomState},
    sync::{Arc, LazyLock, Mutex, MutexGuard},
};

use actor_core::{ActorSystem, HeldReply, Outcome, SystemError, WeakAnyLocal};

use crate::{EntityId, EntityReport, Epoch, Record, record::Notes};

/// A loaded entity. It ends when the entity is unloaded, or when a change could not be saved.
pub(crate) struct Activation<S: ActorSystem> {
    pub(crate) id: EntityId,
    actor: WeakAnyLocal<S>,
    unsaved: Mutex<Unsaved>,
    /// `None` while there are none, as most entities have.
    notes: Mutex<Option<Box<Notes>>>,
}

struct Unsaved {
    epoch: Epoch,
    /// The [`digest`] of the latest state. A method that does not change it causes no write.
    latest: u64,
    /// The length of the latest state.
    length: u32,
    /// Set while the committer has this activation in its queue. Boxed, because most entities are idle.
    next: Option<Box<Commit>>,
    /// `true` once a change could not be saved. No later one may be, because it would contain that change.
    is_lost: bool,
    /// `true` once the entity has moved, and only finishes its waiting calls here.
    is_leaving: bool,
}

#[derive(Default)]
struct Commit {
    /// The latest state, if it has to be written.
    record: Option<Record>,
    replies: Vec<HeldReply>,
}

impl<S: ActorSystem> Activation<S> {
    pub(crate) fn new(
        id: EntityId,
        epoch: Epoch,
        actor: WeakAnyLocal<S>,
        loaded: Option<&Record>,
        notes: Notes,
    ) -> Arc<Self> {
        let unsaved = Unsaved {
            epoch,
            latest: digest(loaded),
            length: loaded.map_or(0, length),
            next: None,
            is_lost: false,
            is_leaving: false,
        };
        let notes = (!notes.is_empty()).then(|| Box::new(notes));
        Arc::new(Self { id, actor, unsaved: Mutex::new(unsaved), notes: Mutex::new(notes) })
    }

    pub(crate) fn epoch(&self) -> Epoch {
        self.lock().epoch
    }

    pub(crate) fn report(&self) -> EntityReport {
        let bytes = self.lock().length.into();
        EntityReport { id: self.id.clone(), bytes, reminder: self.with_notes(|notes| notes.reminders.first()) }
    }

    /// Continues in an epoch that this node has claimed again.
    pub(crate) fn renew(&self, epoch: Epoch) {
        self.lock().epoch = epoch;
    }

    /// Reads or changes what is saved with the state.
    pub(crate) fn with_notes<R>(&self, run: impl FnOnce(&mut Notes) -> R) -> R {
        let mut notes = self.notes.lock().unwrap_or_else(|poisoned| poisoned.into_inner());
        if let Some(notes) = notes.as_deref_mut() {
            return run(notes);
        }
        let mut first = Notes::default();
        let result = run(&mut first);
        *notes = (!first.is_empty()).then(|| Box::new(first));
        result
    }

    /// Adds a reply, and the state after its method if that may have changed. Returns `true` if the activation has to
    /// be queued.
    pub(crate) fn add(&self, state: Option<Record>, reply: HeldReply) -> bool {
        let state = state.map(|record| (digest(Some(&record)), record));
        let mut unsaved = self.lock();
        if unsaved.is_lost {
            drop(unsaved);
            reply.finish(Err(self.error("an earlier change could not be saved", Outcome::NotExecuted)));
            return false;
        }
        let changed = state.filter(|(digest, _)| std::mem::replace(&mut unsaved.latest, *digest) != *digest);
        if let Some((_, record)) = &changed {
            unsaved.length = length(record);
        }
        let is_queued = unsaved.next.is_some();
        let next = unsaved.next.get_or_insert_default();
        if let Some((_, record)) = changed {
            next.record = Some(record);
        }
        next.replies.push(reply);
        !is_queued
    }

    /// Takes what the next commit has to write, and the replies that wait for it.
    pub(crate) fn take(&self) -> (Option<Record>, Vec<HeldReply>) {
        let mut unsaved = self.lock();
        let Commit { record, replies } = unsaved.next.take().map(|next| *next).unwrap_or_default();
        (record.filter(|_| !unsaved.is_lost), replies)
    }

    /// Sends replies for which nothing had to be written, or nothing could be. Returns them instead if the store has to
    /// confirm the owner first: a method that sets what this node has already may not have set what the store has.
    pub(crate) fn reply_unwritten(&self, replies: Vec<HeldReply>) -> Option<Vec<HeldReply>> {
        let is_lost = self.is_lost();
        if !is_lost && replies.iter().any(HeldReply::reports_change) {
            return Some(replies);
        }
        for reply in replies {
            reply.finish(match is_lost {
                true => Err(self.error("an earlier change could not be saved", Outcome::NotExecuted)),
                false => Ok(()),
            });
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

    /// Ends the activation, because a change could not be saved.
    pub(crate) fn lose(&self, replies: Vec<HeldReply>, why: &str, outcome: Outcome) {
        self.lock().is_lost = true;
        if let Some(actor) = self.actor.upgrade() {
            actor.stop_now();
        }
        for reply in replies {
            reply.finish(Err(self.error(why, outcome)));
        }
    }

    /// Ends the activation after a method whose state cannot be encoded.
    pub(crate) fn refuse(&self, reply: HeldReply, why: &str) {
        self.lose(vec![reply], why, Outcome::NotExecuted);
    }

    fn error(&self, why: &str, outcome: Outcome) -> SystemError {
        SystemError::Storage { actor: self.id.to_string().into(), why: why.into(), outcome }
    }

    fn lock(&self) -> MutexGuard<'_, Unsaved> {
        self.unsaved.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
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
