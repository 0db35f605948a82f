//! The state of an actor, as a cell sees it.
//!
//! A cell does not know its actor's type, so its code is compiled once for each system. It reaches the actor through
//! [`AnyActor`] and [`ActorType`].

use std::{
    any::{Any, TypeId},
    sync::{Arc, OnceLock},
    task::Context,
    time::Duration,
};

use actor_wire::drop_safely;

use super::{
    ActorCell, Envelope, Job, Remains,
    access::Held,
    clones::{CloneTurn, Clones},
    mailbox::{LongRun, PackedMessages},
    nothing, spare,
};
use crate::{
    ActorSystem, BoxFuture, CallScope, Ending, ExitReason, MethodInfo, Presence, Terminated,
    context::{frame::PanicText, waits::Waits},
    system::{AnyEntry, SharedContext, StopHookForm, any_result::BegunMethod},
};

/// The clone of a server for one call, or the text of a panic in `Clone`.
pub(crate) type CloneAttempt<S> = Result<(Box<CellState<S>>, CloneTurn), PanicText>;

/// The part of an actor that the mailbox guards. Only its holder may run methods.
pub(crate) struct CellState<S: ActorSystem> {
    pub(crate) actor: Box<dyn AnyActor<S>>,
    /// The job to begin with at the actor's next turn, if it is not in the mailbox.
    pub(crate) first: Option<Envelope<S>>,
    /// For how many of the next messages `actor` has the arguments. Those of the others are in the mailbox.
    pub(crate) packed: usize,
    /// The cell, while the actor waits for its turn. `None` if the state only waits to be dropped.
    pub(crate) cell: Option<Arc<ActorCell<S>>>,
    /// Set while the state of an actor without references waits to be dropped.
    pub(super) ending: Option<Arc<Ending>>,
}

impl<S: ActorSystem> CellState<S> {
    pub(crate) fn new(actor: Box<dyn AnyActor<S>>) -> Box<Self> {
        Box::new(Self { actor, first: None, packed: 0, cell: None, ending: None })
    }

    /// Returns what all contexts of the actor share.
    pub(crate) fn shared(&self) -> &SharedContext<S> {
        self.actor.shared().get_or_init(Arc::default)
    }

    /// Returns the exit reason, if the actor ends itself.
    pub(crate) fn exit_reason(&self) -> Option<ExitReason> {
        self.actor.shared().get()?.exit_reason()
    }

    /// Drops the state of an actor that has ended, if there is one.
    pub(crate) fn end(state: Option<Box<Self>>) -> Remains {
        let Some(mut state) = state else { return Remains::Nothing };
        let remains = state.actor.clear();
        drop_safely(state.first.take());
        state.packed = 0;
        state.ending = None;
        spare::keep_state(state);
        remains
    }
}

/// The user's value with its context and its next messages. `TypedActor` implements this. The defaults are for
/// the states of pools, which hold no such value.
pub(crate) trait AnyActor<S: ActorSystem>: Any + Send {
    /// Sets the call that the context describes.
    fn set_scope(&mut self, scope: Option<CallScope>);
    /// Returns what all contexts of the actor share.
    fn shared(&self) -> &OnceLock<Arc<SharedContext<S>>>;
    /// Runs the next message, which calls a `fn`.
    fn run_message(&mut self) {}
    /// Takes the arguments of all queued messages from the mailbox. Called when the actor has used up those that it took
    /// before. Returns their number.
    fn take_messages(&mut self, _queued: &mut PackedMessages) -> usize {
        0
    }
    /// Puts back the arguments that it has taken.
    fn return_messages(&mut self, _queued: &mut PackedMessages) {}
    /// Runs the method under `#[on_terminated]`.
    fn on_terminated(&mut self, _who: S::ActorId, _how: Terminated) -> BoxFuture<'_, ()> {
        nothing()
    }
    /// Drops the user's value and messages. Another actor of the same type may then use the memory.
    fn clear(&mut self) -> Remains;
}

/// What all actors of one type have in common.
pub(crate) struct ActorType<S: ActorSystem> {
    pub(crate) name: fn() -> &'static str,
    pub(crate) id: fn() -> TypeId,
    pub(crate) own_methods: MethodTable<S>,
    pub(crate) own_methods_count: usize,
    /// Returns the implementations of protocols, each an `AnyImplementation`.
    pub(crate) protocols: fn() -> &'static [&'static (dyn Any + Send + Sync)],
    /// Begins the next message, which calls an `async fn`. `None` if the actor has no such method.
    pub(crate) begin_message: Option<BeginMessage<S>>,
    pub(crate) on_stop: Option<StopHook<S>>,
    pub(crate) stop_hook: StopHookForm,
    pub(crate) has_on_start: bool,
    /// What the actor has chosen for methods whose callers give up: see [`Settings::completes`](crate::Settings::completes).
    pub(crate) completes: Option<bool>,
    pub(crate) has_conditions: bool,
    pub(crate) is_reentrant: bool,
    pub(crate) needs_drop: bool,
}

/// Returns the method at this position of an impl.
pub(crate) type MethodTable<S> = fn(usize) -> Option<&'static AnyEntry<S>>;

pub(crate) type BeginMessage<S> = fn(Held<S>, &mut Context<'_>) -> Option<BegunMethod<S>>;

pub(crate) type StopHook<S> = for<'a> fn(&'a mut dyn AnyActor<S>, &'a ExitReason) -> BoxFuture<'a, ()>;

/// Owns an actor whose state comes and goes, because it is restarted or kept in a store, or whose jobs run elsewhere.
pub(crate) trait StateOwner<S: ActorSystem>: Any + Send + Sync {
    /// Returns `true` if the actor may get another state.
    fn may_return(&self) -> bool {
        false
    }
    /// Returns `true` if the owner stops the actor in its turn, so that system shutdown can skip it.
    fn is_supervised(&self) -> bool {
        false
    }
    /// Has the pending methods of a pool's workers polled again.
    fn wake_workers(&self) {}
    /// Drops a state that has ended.
    fn drop_state(&self, state: Option<Box<CellState<S>>>) -> Remains {
        CellState::end(state)
    }
    /// Called after a state has ended. Returns `true` if the actor may get another one, and `false` if it ends forever.
    fn state_has_ended(&self, _: &ActorCell<S>, _: &ExitReason) -> bool {
        false
    }

    /// Returns `true` if the actor waits for its next state.
    fn is_vacant(&self) -> bool {
        false
    }

    /// Returns the waits of the supervisor that has to give the actor its next state, while it has none.
    fn restarter(&self) -> Option<Arc<Waits>> {
        None
    }

    /// Returns `true` if the cell is a cloned server, or the front or a worker of a pool. It then never runs in a round,
    /// because any of its calls may block.
    fn belongs_to_pool(&self) -> bool {
        false
    }

    /// Returns `true` if the cell is such a worker.
    fn is_of_worker(&self) -> bool {
        false
    }

    /// Returns a clone of the server for a call that has not been in the mailbox, if that may begin at once.
    fn try_clone(&self, _: &ActorCell<S>, _: LongRun) -> Option<CloneAttempt<S>> {
        None
    }

    /// Offers the owner a job before the mailbox gets it, on a task that may run the actor's code. Returns the job unless
    /// it has begun.
    fn try_begin(&self, _: &ActorCell<S>, job: Box<Job<S>>) -> Option<Box<Job<S>>> {
        Some(job)
    }

    /// Returns the front of the pool whose worker the cell is.
    fn front(&self) -> Option<Arc<ActorCell<S>>> {
        None
    }

    /// Returns how many workers a call in the mailbox waits for, one of which takes it.
    fn workers(&self) -> usize {
        1
    }

    /// Returns how many more jobs a busy front could hand to its workers at once. They only pass through its mailbox.
    fn free_places(&self, _front: &ActorCell<S>) -> usize {
        0
    }

    /// Returns the running calls of a cloned server.
    fn clones(&self) -> Option<&Clones> {
        None
    }

    /// Returns `true` if one of the actor's workers or clones runs the call with this id.
    fn has_handed_out(&self, _call: u64) -> bool {
        false
    }

    /// Returns `true` if the stop hook of the actor's type runs none of the user's code, so that a shutdown can skip it.
    fn hides_stop_hook(&self) -> bool {
        false
    }

    /// Returns `false` if the actor is a part of something that has begun to end.
    fn takes_input(&self) -> bool {
        true
    }

    /// Returns `true` if a message that cannot wait fails when the mailbox is full.
    fn bounds_mailbox(&self) -> bool {
        false
    }

    /// Returns `false` if jobs may begin in any order.
    fn keeps_order(&self) -> bool {
        true
    }

    /// Returns the presence of an entity, which tells whether it runs on this system now. `None` for other actors.
    fn presence(&self) -> Option<&Arc<Presence>> {
        None
    }

    /// Returns the key of an entity.
    fn key(&self) -> Option<Arc<str>> {
        None
    }

    /// Returns after how long without a call an entity is unloaded.
    fn idle_time(&self) -> Option<Duration> {
        None
    }

    /// Returns `true` if the owner has to see each job. Only then are the methods below called. Never changes.
    fn sees_jobs(&self) -> bool {
        false
    }

    /// Returns `true` if calls of the method have to pass [`prepare`](Self::prepare), and so may not run on their caller's
    /// task.
    fn guards(&self, _: &MethodInfo) -> bool {
        false
    }

    /// Returns `true` if a caller that has taken the state may run a short method on its own task now. An entity
    /// refuses that while its state is stale or unsaved.
    fn may_read(&self) -> bool {
        true
    }

    /// Called when a job was queued. The actor may be without a state.
    fn state_is_needed(&self, _: &ActorCell<S>) {}

    /// Returns a job that waits at the owner for its condition, and `is_ready`. Called between the jobs of an actor that has
    /// conditions.
    fn take_ready(&self, _is_ready: &mut dyn FnMut(&Envelope<S>) -> bool) -> Option<Envelope<S>> {
        None
    }

    /// Prepares `state.first`, the job that runs next. The error is work that the job has to wait for.
    fn prepare(&self, _: &Arc<ActorCell<S>>, state: Box<CellState<S>>) -> Result<Box<CellState<S>>, PendingMethod<S>> {
        Ok(state)
    }
}

/// A pending method, with the actor's state. Its output says what the method's end means for the actor.
pub(crate) type PendingMethod<S> = BoxFuture<'static, (Box<CellState<S>>, JobEnd)>;

/// What the end of one job means for its actor.
pub(crate) enum JobEnd {
    /// The actor goes on.
    Done,
    /// The actor ends with the job.
    Panicked,
    /// The actor was asked to end.
    StoppedNow,
}
