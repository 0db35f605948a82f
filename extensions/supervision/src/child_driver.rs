//! The interface between a supervisor and each kind of child.

use std::{
    any::Any,
    fmt::Display,
    sync::Arc,
    task::{Context, Poll},
};

use actor_core::{
    ActorSystem, BoxFuture, CallError, DescribeSupervisor, Dispatcher, DistributedActor, ErasedRef, Exit, ExitReason,
    IdOf, RestartableActor, SpawnSystem, Terminated, Waits,
};

use crate::{policy::Shutdown, report::ChildInfo};

/// The `SpawnOptions` of some type of actor.
pub(crate) type AnyOptions = Arc<dyn Any + Send + Sync>;

/// A child of a supervisor, or a member of an actor group.
pub(crate) trait ChildDriver<S>: Send {
    /// Starts the child, for the first time or again, and waits until it has started.
    fn start<'a>(&'a mut self, system: &'a S) -> BoxFuture<'a, Result<(), ExitReason>>;

    /// Gives the child its reference ahead of its start, if it has none and can get one. Calls wait until it has started.
    fn reserve(&mut self, _system: &S) {}

    /// Returns the names of the siblings that the child's start may wait for.
    fn needed_to_start(&self) -> Vec<Arc<str>> {
        Vec::new()
    }

    /// Returns `true` if the child is known to end, although `poll_ended` may not report that yet.
    fn is_ending(&self) -> bool {
        false
    }

    /// Lets a member of an actor group take calls. Other children do so as soon as they have started.
    fn open(&mut self) {}

    /// Returns the exit reason once the child has ended.
    fn poll_ended(&mut self, cx: &mut Context<'_>) -> Poll<ExitReason>;

    /// Asks the child to stop after its running method.
    fn stop(&mut self);

    /// Asks the child to stop when it has run its queue. Returns a future that has to be polled, and that completes when the
    /// queue has run, if that can be known. Returns `None` if nothing is queued.
    fn stop_after_queue(&mut self) -> Option<BoxFuture<'static, ()>>;

    /// Asks a child that is running its queue to begin no further message.
    fn end_queue(&mut self) {
        self.stop();
    }

    /// Returns `true` if the program waits for the child's end.
    fn is_watched(&self) -> bool {
        false
    }

    /// Asks the child to stop gracefully, with this exit reason if it can have one.
    fn stop_because(&mut self, _reason: &ExitReason) {
        self.stop();
    }

    /// Kills the child.
    fn kill(&mut self);

    /// Returns `true` if the child's state is gone, and its end waits for the actors that it has spawned.
    fn awaits_children(&self) -> bool {
        false
    }

    /// Returns what the child waits for, if it runs in this process.
    fn waits(&self) -> Option<Arc<Waits>> {
        None
    }

    /// Names the supervisor that restarts the actor. Its queued calls wait for that supervisor while it is down.
    fn set_supervisor(&self, _supervisor: &Arc<Waits>) {}

    /// Makes calls fail until the child has a new state. Called while it has none.
    fn refuse_calls(&mut self) {}

    /// Ends the child's references, because it will not be restarted.
    fn end(&mut self, reason: &ExitReason);

    /// Returns the child's `ActorRef`, or its handle if it is a supervisor or an actor group, while it has one.
    fn actor(&self) -> Option<Box<dyn Any + Send + Sync>>;

    /// Returns the child's reference without its type, if it is one actor.
    fn erased(&self) -> Option<ErasedRef<S>>
    where
        S: ActorSystem,
    {
        None
    }

    /// Returns `true` if `actor` returns a handle instead of a plain reference.
    ///
    /// A handle can be looked up by the child's name, even if that is a number. Callers that were only given a
    /// reference need this.
    fn has_handle(&self) -> bool {
        false
    }

    /// Returns the id of the child's actor.
    fn id(&self) -> Option<S::ActorId>
    where
        S: ActorSystem;

    /// Sets the dispatcher on which the child runs from its next start on. Has no effect on a child on another node.
    fn bind(&mut self, dispatcher: &Dispatcher) {
        let _ = dispatcher;
    }

    /// Sets the options of the child's actor, before its first start. Fails if the child cannot obey them.
    fn set_options(&mut self, _options: &AnyOptions) -> Result<(), ExitReason> {
        let why = "`options` are only for an actor or a pool on the supervisor's own node";
        Err(ExitReason::new(Exit::StartFailed, why))
    }

    /// Returns whether the child wants to be restarted, or `None` if it did not say.
    fn wants_restart(&self) -> Option<bool> {
        None
    }

    /// Returns `false` if a child that is stopping is known to wait for something other than its stop hook.
    fn may_be_in_hook(&self) -> bool {
        true
    }

    /// Returns the time limit for stopping the child if its specification sets none.
    fn shutdown(&self) -> Shutdown {
        Shutdown::default()
    }

    /// Returns the child if it is a supervisor, which knows its own children.
    fn below(&self) -> Option<Arc<dyn NestedSupervisor>> {
        None
    }
}

/// An actor that exists before it starts, and is not restarted: a member of an actor group, or an engine's own actor.
impl<A: DistributedActor<System: SpawnSystem>> ChildDriver<A::System> for RestartableActor<A> {
    fn start<'a>(&'a mut self, _: &'a A::System) -> BoxFuture<'a, Result<(), ExitReason>> {
        Box::pin(self.begin())
    }

    fn open(&mut self) {
        Self::open(self);
    }

    fn poll_ended(&mut self, cx: &mut Context<'_>) -> Poll<ExitReason> {
        self.poll_vacant(cx)
    }

    fn stop(&mut self) {
        Self::stop(self);
    }

    fn stop_after_queue(&mut self) -> Option<BoxFuture<'static, ()>> {
        Self::stop_after_queue(self)
    }

    fn end_queue(&mut self) {
        Self::end_queue(self);
    }

    fn is_watched(&self) -> bool {
        Self::is_watched(self)
    }

    fn stop_because(&mut self, reason: &ExitReason) {
        if reason.is_normal() { Self::stop(self) } else { Self::stop_because(self, reason.clone()) }
    }

    fn kill(&mut self) {
        Self::kill(self);
    }

    fn may_be_in_hook(&self) -> bool {
        !self.is_in_method() && !RestartableActor::awaits_children(self)
    }

    fn awaits_children(&self) -> bool {
        Self::awaits_children(self)
    }

    fn waits(&self) -> Option<Arc<Waits>> {
        Some(Self::waits(self))
    }

    fn set_supervisor(&self, supervisor: &Arc<Waits>) {
        Self::set_supervisor(self, supervisor.clone());
    }

    fn end(&mut self, reason: &ExitReason) {
        Self::end(
            self,
            if reason.is_normal() { Terminated::Stopped } else { Terminated::Failed(Box::new(reason.clone())) },
        );
    }

    fn actor(&self) -> Option<Box<dyn Any + Send + Sync>> {
        Some(Box::new(self.actor_ref()))
    }

    fn erased(&self) -> Option<ErasedRef<A::System>> {
        Some(ErasedRef::of(&self.actor_ref()))
    }

    fn id(&self) -> Option<IdOf<A>> {
        Some(self.actor_ref().id().clone())
    }
}

/// A supervisor, as the one above it sees it.
pub(crate) trait NestedSupervisor: DescribeSupervisor {
    /// Returns all children, including the children of child supervisors.
    fn list(&self) -> BoxFuture<'_, Vec<ChildInfo>>;
}

/// Runs a function that the user provided, and returns the message if it panics. Otherwise a panic would end the
/// supervisor and all its children.
pub(crate) fn run_users_code<T>(run: impl FnOnce() -> T) -> Result<T, String> {
    actor_core::catch_panic(run).map_err(|text| text.map_or_else(|| "no text".into(), String::from))
}

pub(crate) fn not_started<E: Display, F: Display>(error: &CallError<E, F>) -> ExitReason {
    ExitReason::new(Exit::StartFailed, error)
}
