//! The store of an actor's state, and replies that wait until the state is saved.

use std::{
    fmt,
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicBool, Ordering},
    },
    time::SystemTime,
};

use bytes::Bytes;

use crate::{
    BoxFuture, DistributedActor, ExitReason, Local, OnceId, Outcome, Presence, SystemError, lock::lock,
    reply_cell::ReplyReceiver, system::Envelope,
};

/// Loads and saves the state of one actor. For crates that keep actors in a store.
pub trait Storage<A: DistributedActor>: Send + Sync + 'static {
    /// Returns what says whether the actor runs on this system now. If it does not, its references send their calls
    /// through the system, as to any remote actor.
    fn presence(&self) -> &Arc<Presence>;

    /// Loads the state. Called when the actor is called and has none.
    ///
    /// The actor may be dropped once there are no references to it. Keep `actor` for as long as the state shall stay
    /// loaded.
    fn load(&self, actor: Local<A>) -> BoxFuture<'static, Result<A, SystemError>>;

    /// Saves the state after a method that may have changed it, and then finishes `reply`.
    ///
    /// Without a state, nothing has changed, and `reply` only waits for earlier changes. Called while the actor waits,
    /// so it must not block.
    fn save(&self, state: Option<&A>, reply: HeldReply);

    /// Sets a reminder, or removes it if there is no time. It is stored together with the state that is saved next.
    fn set_reminder(&self, name: &str, at: Option<SystemTime>);

    /// Called when the state was dropped.
    fn unloaded(&self);

    /// Returns the stored result of an earlier attempt of a call, if it took effect.
    ///
    /// An attempt can arrive after its caller has reported the call as over: see [`OnceId::oldest`]. Return empty bytes
    /// for it, so that the method does not run again.
    fn result_of(&self, call: OnceId) -> Option<Bytes>;

    /// Stores the result of a call together with the state that is saved next.
    fn keep_result(&self, call: OnceId, result: Bytes);
}

/// The reply of a method, kept back until the actor's state is saved. If it is dropped, the call fails.
pub struct HeldReply {
    /// `None` once the reply is finished.
    answer: Option<Arc<dyn ReplyReceiver>>,
    /// Counts this reply until it is finished.
    presence: Arc<Presence>,
}

impl HeldReply {
    pub(super) fn new(answer: Arc<dyn ReplyReceiver>, presence: &Arc<Presence>) -> Self {
        presence.reply_held();
        Self { answer: Some(answer), presence: presence.clone() }
    }

    /// Sends the reply, or the error if the state could not be saved.
    pub fn finish(mut self, saved: Result<(), SystemError>) {
        self.end(saved);
    }

    fn end(&mut self, saved: Result<(), SystemError>) {
        let Some(answer) = self.answer.take() else { return };
        // Before the caller continues, which may read the state next.
        self.presence.reply_finished();
        match saved {
            Ok(()) => answer.release(),
            Err(error) => answer.fail(error),
        }
    }
}

impl Drop for HeldReply {
    fn drop(&mut self) {
        self.end(Err(SystemError::ActorStopped { outcome: Outcome::Unknown }));
    }
}

impl fmt::Debug for HeldReply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("HeldReply")
    }
}

/// The part of an actor's cell that its store needs.
pub(super) struct Stored<A: DistributedActor> {
    pub(super) storage: Arc<dyn Storage<A>>,
    pub(super) presence: Arc<Presence>,
    /// `true` if the running method has set or removed a reminder.
    pub(super) has_set_reminders: AtomicBool,
    pub(super) phase: Mutex<Phase>,
    pub(super) steps: Box<dyn StoredSteps<A>>,
}

/// What only stored actors do. Called through a pointer, so that it is not compiled for the others.
pub(super) trait StoredSteps<A: DistributedActor>: Send + Sync {
    /// Wraps a job, so that its reply waits until the state is saved.
    fn saves_after(&self, mail: Envelope<A>) -> Envelope<A>;
    /// Loads the state if jobs wait for it.
    fn load_if_wanted(&self);
    /// Called when the state has ended.
    fn was_unloaded(&self, reason: &ExitReason);
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    Unloaded,
    Loading,
    Loaded,
}

impl<A: DistributedActor> Stored<A> {
    pub(super) fn set_reminder(&self, name: &str, at: Option<SystemTime>) {
        self.storage.set_reminder(name, at);
        self.has_set_reminders.store(true, Ordering::Relaxed);
    }

    pub(super) fn phase(&self) -> MutexGuard<'_, Phase> {
        lock(&self.phase)
    }
}
