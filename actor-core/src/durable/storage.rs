//! The store of an actor's state, and replies that wait until the state is saved.

use std::{
    fmt,
    sync::Arc,
    time::{Duration, SystemTime},
};

use actor_wire::{Instant, forms, now};
use bytes::Bytes;

use super::{
    pending_change::OpenChange,
    post::{Effects, Signature},
};
use crate::{
    BoxFuture, DistributedActor, Local, MethodInfo, OnceId, Outcome, PostMark, Presence, SystemError,
    cell::reply_cell::ReplyReceiver, system::spans::JobSpans,
};

/// Loads and saves the state of one actor. For crates that keep actors in a store.
#[allow(unused_variables, reason = "default methods name their parameters for implementers")]
pub trait Storage<A: DistributedActor>: Send + Sync + 'static {
    /// Returns what says whether the actor runs on this system now. If it does not, its references send their calls
    /// through the system, as to any remote actor.
    fn presence(&self) -> &Arc<Presence>;

    /// Loads the state. Called when the actor is called and has none.
    ///
    /// The actor may be dropped once there are no references to it. Keep `actor` for as long as the state shall stay
    /// loaded. After [`SystemError::WrongNode`], the waiting calls and messages follow the actor to its new node.
    fn load(&self, actor: Local<A>) -> BoxFuture<'static, Result<A, SystemError>>;

    /// Asks the store whether this system still owns the state. Called before a state is read that may be
    /// [stale](Presence::stale_max). Unless the answer is `true`, the state is loaded again.
    fn confirm(&self) -> BoxFuture<'static, Result<bool, SystemError>> {
        Box::pin(std::future::ready(Ok(true)))
    }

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

    /// Does what [`keep_result`](Self::keep_result) does, and counts the result for a user. The user is empty for the
    /// program's own calls. `signature` describes the result for other versions of the program.
    #[doc(hidden)]
    fn keep_result_of(&self, user: &str, call: OnceId, result: Bytes, signature: Option<Signature>) {
        self.keep_result(call, result);
    }

    /// Returns a signature that was kept with a result, and whose results have this structure.
    #[doc(hidden)]
    fn signature_of(&self, results: u64) -> Option<Signature> {
        None
    }

    /// Returns `true` if a call of another user has run with this call's idempotency key. The call is then refused.
    #[doc(hidden)]
    fn is_key_of_other(&self, user: &str, call: OnceId) -> bool {
        false
    }

    /// Returns `false` if no further result of this user can be kept. The call is then refused.
    #[doc(hidden)]
    fn has_room_for(&self, user: &str, call: OnceId) -> bool {
        true
    }

    /// Returns the key of an entity. Methods of an actor with a key can have [effects](HeldReply::take_effects).
    fn key(&self) -> Option<Arc<str>> {
        None
    }

    /// Returns after how long without a call the state is dropped, if it is. No single timer of the actor may be longer.
    fn idle_time(&self) -> Option<Duration> {
        None
    }

    /// Returns `true` if the loaded state is not in the store, nor on its way there.
    fn is_new(&self) -> bool {
        false
    }

    /// Returns the users who watch the actor: see [`Context::present`](crate::Context::present).
    fn present(&self) -> Vec<String> {
        Vec::new()
    }

    /// Returns `true` if the loaded state stands for a deleted or new entity, whose row may be loaded without a call. Its
    /// method under `#[on_start]` waits for a call, because it could bring the entity back.
    fn is_deleted(&self) -> bool {
        false
    }

    /// Returns `true` if a post may run now: it has not run before, and it is its turn.
    fn admits(&self, post: &PostMark) -> bool {
        false
    }
}

/// The reply of a method, kept back until the actor's state is saved. If it is dropped, the call fails.
///
/// If the method is `async` or has sent a message, its call never fails as [`NotExecuted`](Outcome::NotExecuted), whatever error
/// the storage gives.
pub struct HeldReply {
    /// `None` once the reply is finished.
    answer: Option<Arc<dyn ReplyReceiver>>,
    /// Counts this reply until it is finished.
    presence: Arc<Presence>,
    pub(crate) change: OpenChange,
    pub(super) reports_change: bool,
    /// `None` for hooks, timers and other work.
    pub(super) method: Option<&'static MethodInfo>,
    pub(super) effects: Option<Box<Effects>>,
    held_at: Instant,
    /// Keeps the call's span open until the reply.
    spans: Option<Box<JobSpans>>,
}

/// Why a change was not saved.
#[derive(Clone, Copy)]
enum Unsaved {
    /// Another attempt may succeed.
    Lost,
    Refused,
}

impl HeldReply {
    pub(crate) fn new(answer: Arc<dyn ReplyReceiver>, presence: &Arc<Presence>) -> Self {
        presence.reply_held();
        let presence = presence.clone();
        let change = OpenChange::default();
        Self {
            answer: Some(answer),
            presence,
            change,
            reports_change: false,
            method: None,
            effects: None,
            held_at: now(),
            spans: JobSpans::of_running(None),
        }
    }

    /// Returns `true` if the method may change the state. Its caller then relies on the state being the stored one, even
    /// if nothing has changed. So the store has to confirm that this system owns it.
    #[must_use]
    pub fn reports_change(&self) -> bool {
        self.reports_change
    }

    /// Returns `true` for the reply of a method with `&mut self`, and `false` for hooks, timers and other work.
    #[must_use]
    pub fn is_mutating(&self) -> bool {
        self.method.is_some_and(MethodInfo::is_exclusive)
    }

    /// Returns `true` for the reply of a method with `&self`.
    #[doc(hidden)]
    #[must_use]
    pub fn is_reading(&self) -> bool {
        self.method.is_some_and(|method| !method.is_exclusive())
    }

    /// Takes what the method has done beside changing its state.
    pub fn take_effects(&mut self) -> Option<Box<Effects>> {
        self.effects.take()
    }

    /// Sends the reply, after the store has confirmed that this system owns the state.
    pub fn finish_confirmed(self) {
        self.presence.confirm(self.held_at);
        self.finish(Ok(()));
    }

    /// Sends the reply, or the error if the store has failed or has another owner. `exactly_once` then repeats the call.
    pub fn finish(mut self, saved: Result<(), SystemError>) {
        let saved = saved.map_err(|error| self.after_run(error, Unsaved::Lost));
        self.end(saved);
    }

    /// Fails the call because its change is not acceptable, as with too many posts. A method that has had effects is not repeated.
    pub fn refuse(mut self, error: SystemError) {
        let error = self.after_run(error, Unsaved::Refused);
        self.end(Err(error));
    }

    /// Returns the error that the caller gets for a change which was not saved.
    fn after_run(&self, error: SystemError, unsaved: Unsaved) -> SystemError {
        match (self.method, error, unsaved) {
            (_, error, _) if !self.change.has_effects => error,
            (_, SystemError::Storage { actor, why, .. }, Unsaved::Lost) => {
                SystemError::Storage { actor, why, outcome: Outcome::Unknown }
            }
            (Some(method), error, _) => forms::refused_change(method.name(), &error),
            // Hooks and timers have no caller that could repeat them.
            (None, error, _) => error,
        }
    }

    fn end(&mut self, saved: Result<(), SystemError>) {
        let Some(answer) = self.answer.take() else { return };
        // Before the caller continues, which may read the state next.
        self.change.decide(saved.is_ok());
        self.presence.reply_finished();
        match (saved, self.spans.take()) {
            (Ok(()), Some(spans)) => spans.run(&mut || answer.release()),
            (Ok(()), None) => answer.release(),
            (Err(error), spans) => {
                if let Some(spans) = spans {
                    spans.note_failure(&error);
                }
                answer.fail(error);
            }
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
