//! One owner of an entity, and its changes that are not saved yet.

use std::sync::{Arc, Mutex, MutexGuard};

use actor_core::{ActorSystem, HeldReply, Outcome, SystemError, WeakAnyLocal};

use crate::{EntityId, Epoch, Record, record::Notes};

/// A loaded entity. It ends when the entity is unloaded, or when a change could not be saved.
pub(crate) struct Activation<S: ActorSystem> {
    pub(crate) id: EntityId,
    epoch: Mutex<Epoch>,
    actor: WeakAnyLocal<S>,
    unsaved: Mutex<Unsaved>,
    notes: Mutex<Notes>,
}

struct Unsaved {
    /// The latest state. A method that does not change it causes no write.
    latest: Option<Record>,
    /// `true` if the latest state has to be written.
    has_changed: bool,
    /// The replies that wait for the next commit.
    replies: Vec<HeldReply>,
    /// `true` while the committer has this activation in its queue.
    is_queued: bool,
    /// `true` once a change could not be saved. No later one may be, because it would contain that change.
    is_lost: bool,
}

impl<S: ActorSystem> Activation<S> {
    pub(crate) fn new(
        id: EntityId,
        epoch: Epoch,
        actor: WeakAnyLocal<S>,
        loaded: Option<Record>,
        notes: Notes,
    ) -> Arc<Self> {
        let unsaved =
            Unsaved { latest: loaded, has_changed: false, replies: Vec::new(), is_queued: false, is_lost: false };
        Arc::new(Self { id, epoch: Mutex::new(epoch), actor, unsaved: Mutex::new(unsaved), notes: Mutex::new(notes) })
    }

    pub(crate) fn epoch(&self) -> Epoch {
        *self.epoch.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
    }

    /// Continues in an epoch that this node has claimed again.
    pub(crate) fn renew(&self, epoch: Epoch) {
        *self.epoch.lock().unwrap_or_else(|poisoned| poisoned.into_inner()) = epoch;
    }

    /// Returns what is saved with the state.
    pub(crate) fn notes(&self) -> MutexGuard<'_, Notes> {
        self.notes.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
    }

    /// Adds a reply, and the state after its method if that may have changed. Returns `true` if the activation has to
    /// be queued.
    pub(crate) fn add(&self, state: Option<Record>, reply: HeldReply) -> bool {
        let mut unsaved = self.lock();
        if unsaved.is_lost {
            drop(unsaved);
            reply.finish(Err(self.error("an earlier change could not be saved", Outcome::NotExecuted)));
            return false;
        }
        if state.is_some() && state != unsaved.latest {
            unsaved.latest = state;
            unsaved.has_changed = true;
        }
        unsaved.replies.push(reply);
        !std::mem::replace(&mut unsaved.is_queued, true)
    }

    /// Takes what the next commit has to write, and the replies that wait for it.
    pub(crate) fn take(&self) -> (Option<Record>, Vec<HeldReply>) {
        let mut unsaved = self.lock();
        unsaved.is_queued = false;
        let has_changed = std::mem::take(&mut unsaved.has_changed) && !unsaved.is_lost;
        (unsaved.latest.clone().filter(|_| has_changed), std::mem::take(&mut unsaved.replies))
    }

    /// Sends replies for which nothing had to be written, or nothing could be.
    pub(crate) fn reply_unwritten(&self, replies: Vec<HeldReply>) {
        let is_lost = self.lock().is_lost;
        for reply in replies {
            reply.finish(match is_lost {
                true => Err(self.error("an earlier change could not be saved", Outcome::NotExecuted)),
                false => Ok(()),
            });
        }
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
