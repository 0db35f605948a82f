//! The context that an actor's methods run in.

use std::{
    error::Error,
    fmt,
    sync::{Arc, Mutex, OnceLock, Weak},
};

use actor_wire::{Instant, lock};

use crate::{
    ActorRef, ActorSystem, AnyLocal, CallScope, Callable, Context, Exit, ExitReason, IdOf, Local, MethodInfo, NodeId,
    Peer, Target, Termination, WeakLocal,
    cell::{ActorCell, CellCore, Counted, enqueue::Stop, references::Fate},
    push_and_tidy,
    scheduler::cohort::Cohort,
    system::SharedContext,
};

impl<A: ?Sized + Callable> Context<A> {
    pub(crate) fn new(system: A::System, id: IdOf<A>, me: WeakLocal<A>) -> Self {
        Self {
            system,
            id,
            me,
            scope: None,
            shared: OnceLock::new(),
            is_own: true,
            can_move: false,
            is_unstarted: false,
            is_detached: false,
        }
    }

    /// Creates the context for the next state of a cell.
    pub(crate) fn of_cell(cell: &ActorCell<A::System>) -> Self {
        Self::new(cell.system.clone(), cell.id.clone(), WeakLocal(cell.me.clone(), None))
    }

    /// Creates the context of one of several interleaved calls, or of the actor's main work. It has its own scope and
    /// shares everything else.
    pub(crate) fn for_call(&self, scope: Option<CallScope>) -> Self {
        let mut context = Self::new(self.system.clone(), self.id.clone(), self.me.clone());
        context.scope = scope;
        context.shared = OnceLock::from(self.shared().clone());
        context.is_own = false;
        context.can_move = self.can_move;
        context
    }

    pub(super) fn shared(&self) -> &Arc<SharedContext<A::System>> {
        self.shared.get_or_init(Arc::default)
    }

    /// Returns the exit reason, if the actor ends itself.
    pub(crate) fn exit_reason(&self) -> Option<ExitReason> {
        self.shared.get()?.exit_reason()
    }

    /// Ends the actor for this reason, unless it is already ending for another one. Does not wait for its clients to
    /// stop.
    pub(crate) fn end(&self, reason: ExitReason) {
        self.shared().note_exit(reason);
        if let Some(me) = self.me.0.upgrade() {
            me.stop_itself(Stop::AfterCurrent);
        }
    }

    /// Records that a hook panics. A hook is not called like a method, so `panicked` has no name to report afterwards.
    #[cold]
    pub(crate) fn panics_in(&self, hook: &'static str) {
        *lock(&self.shared().exit) = Some(panicked_in(hook));
    }

    /// Returns a mark of the actor's current state. The mailbox survives a restart, so work that a state has queued for
    /// itself has to check that the state is still there.
    pub(crate) fn state_mark(&self) -> StateMark<A::System> {
        StateMark(Arc::downgrade(self.shared()))
    }

    /// Returns the actor's id.
    pub fn id(&self) -> &IdOf<A> {
        &self.id
    }

    /// Returns a reference to this actor.
    ///
    /// Do not store it in the actor's own state: it would keep the actor alive forever. Store a
    /// [`downgrade`](ActorRef::downgrade)d reference there.
    #[inline]
    pub fn actor_ref(&self) -> ActorRef<A> {
        match self.me.0.upgrade() {
            Some(me) if !self.can_move => ActorRef::from_target(Target::resident(Local(Counted::own(me), self.me.1))),
            me => *self.ref_of_moving(me),
        }
    }

    /// Returns a reference to an actor that may be on another node. Boxed, because the common case is faster if nothing
    /// else writes to its result.
    #[cold]
    fn ref_of_moving(&self, me: Option<Arc<ActorCell<A::System>>>) -> Box<ActorRef<A>> {
        Box::new(match me {
            Some(me) => ActorRef::of_local(Local(Counted::new(me), self.me.1)),
            None => ActorRef::of_remote(self.id.clone(), self.system.clone()),
        })
    }

    /// Returns the system that the actor lives on.
    pub fn system(&self) -> &A::System {
        &self.system
    }

    /// Returns the value of type `T` that was passed to `NodeBuilder::provide`, such as a pool or settings.
    ///
    /// A value that `NodeBuilder::admit` has attached to the running call comes first, and then one that
    /// `node.accept(..).with(value)` has attached to its connection. The methods that this one calls get neither.
    ///
    /// # Panics
    /// If there is none. Use [`try_get`](Self::try_get) for a value that only some callers have, such as a user. Otherwise one
    /// call without it ends the actor for all callers.
    #[track_caller]
    pub fn get<T: Send + Sync + 'static>(&self) -> &T {
        #[allow(clippy::panic, reason = "a mistake in the program, which every call of the method shows")]
        let Some(value) = self.try_get() else {
            panic!("no `{}` was provided: pass one to `NodeBuilder::provide` on each node", std::any::type_name::<T>())
        };
        value
    }

    /// Returns the value of type `T` as [`get`](Self::get) does, or `None` if there is none.
    pub fn try_get<T: Send + Sync + 'static>(&self) -> Option<&T> {
        self.peer().and_then(Peer::value).or_else(|| self.system.settings().provided())
    }

    /// Returns the deadline of the running call. Calls made by the method have to begin by then, and may outlast it.
    ///
    /// In a web page, where the clock of `std` panics, this is an `Instant` of the crate `web-time`.
    ///
    #[doc = include_str!("../examples/deadline.md")]
    pub fn deadline(&self) -> Option<Instant> {
        self.scope.as_ref()?.deadline()
    }

    /// Returns the method that made the running call; `None` for a call from outside any actor.
    ///
    #[doc = include_str!("../examples/caller.md")]
    pub fn caller(&self) -> Option<Caller> {
        let parent = self.scope.as_ref()?.parent().filter(|parent| parent.is_call())?;
        Some(Caller { scope: parent.clone() })
    }

    /// Returns the node that the running call came from; `None` for a call from this node.
    ///
    /// Use it to identify the caller: the arguments of a call can contain anything. The example `chat` shows how.
    pub fn peer(&self) -> Option<&Peer> {
        self.scope.as_ref()?.parent()?.peer()
    }

    /// Waits for the end of another actor, without keeping it alive. Completes at once if the actor has already ended.
    ///
    #[doc = include_str!("../examples/watch.md")]
    pub fn watch<B: Callable<System = A::System> + ?Sized>(&self, other: &ActorRef<B>) -> Termination {
        other.terminated()
    }

    /// Asks this actor to stop when the running method has ended. Queued calls fail with `ActorStopped`, and queued messages
    /// become dead letters.
    ///
    #[doc = include_str!("../examples/stop_itself.md")]
    pub fn stop(&self) {
        if let Some(me) = self.me.0.upgrade() {
            me.stop();
        } else if self.is_detached {
            self.shared().note_exit(ExitReason::new(Exit::Stopped, "it was stopped"));
        }
    }

    /// Returns `true` if this actor was asked to stop or its node shuts down, so that a long method can end early.
    ///
    /// It is also `true` in a [child](Self::spawn) whose parent has ended, if nothing else refers to the child.
    ///
    /// When this changes, a pending `async fn` with `&mut self` is polled again.
    #[must_use]
    pub fn is_stopping(&self) -> bool {
        if self.is_detached {
            return self.exit_reason().is_some();
        }
        let Some(me) = self.me.0.upgrade() else { return true };
        let is_abandoned = me.references.fate() == Fate::Abandoned;
        me.is_leaving() || me.mailbox.is_stopping() || is_abandoned || !me.takes_input() || me.serves_last_clients()
    }

    /// Sets whether a supervisor restarts this actor when it has ended, however it ends.
    ///
    /// This affects only supervisors that leave the decision to the actor. The last value counts. It is forgotten when
    /// the actor's state is dropped.
    pub fn want_restart(&self, wants: bool) {
        *lock(&self.shared().wants_restart) = Some(wants);
    }

    /// Stops this actor because of an error, when the running method has ended.
    ///
    /// Watchers of this actor get [`Terminated::Failed`](crate::Terminated), with the error and its sources. If this is
    /// called several times, the first error counts. The running method still answers its own call.
    ///
    #[doc = include_str!("../examples/fail.md")]
    pub fn fail(&self, error: impl Into<Box<dyn Error + Send + Sync>>) {
        self.end(ExitReason::of_error(Exit::Failed, &*error.into()));
    }
}

impl<A: ?Sized + Callable> fmt::Debug for Context<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Context").field("id", &self.id).field("scope", &self.scope).finish_non_exhaustive()
    }
}

/// Cancels the actor's tasks when its state is dropped. The drop of `SharedContext` could be too late for that, because
/// the context of the actor's main work may keep it alive.
impl<A: ?Sized + Callable> Drop for Context<A> {
    fn drop(&mut self) {
        if self.is_own
            && let Some(shared) = self.shared.get()
        {
            shared.cancel_tasks();
        }
    }
}

/// Identifies one of the states that an actor has in turn.
pub(crate) struct StateMark<S: ActorSystem>(Weak<SharedContext<S>>);

impl<S: ActorSystem> StateMark<S> {
    /// Returns `true` if the marked state was dropped. The next one begins only after that.
    pub(crate) fn has_ended(&self) -> bool {
        self.0.upgrade().is_none_or(|shared| lock(&shared.tokens).is_none())
    }
}

impl<S: ActorSystem> Default for SharedContext<S> {
    fn default() -> Self {
        Self {
            children: Mutex::default(),
            exit: Mutex::default(),
            stop_hook: OnceLock::new(),
            wants_restart: Mutex::default(),
            tokens: Mutex::new(Some(Vec::new())),
            tasks: Cohort::default(),
            entity: OnceLock::new(),
        }
    }
}

impl<S: ActorSystem> CellCore<S> {
    /// Makes the children in this context known, so that a shutdown finds them while the actor's state is in use.
    pub(crate) fn show_children(&self, context: &Arc<SharedContext<S>>) {
        self.listeners().link_state().context = Arc::downgrade(context);
    }

    /// Returns the children of the actor's present state.
    pub(crate) fn children(&self) -> Vec<AnyLocal<S>> {
        let context = self.listeners.get().and_then(|listeners| listeners.link_state().context.upgrade());
        context.map(|context| lock(&context.children).clone()).unwrap_or_default()
    }
}

impl<S: ActorSystem> SharedContext<S> {
    /// Keeps a child actor alive for as long as this one lives. Returns `true` if there is no other child.
    pub(super) fn keep_child(&self, child: AnyLocal<S>) -> bool {
        let mut children = lock(&self.children);
        push_and_tidy(&mut children, child, |child| !child.0.is_over());
        children.len() == 1
    }

    pub(crate) fn has_tasks(&self) -> bool {
        lock(&self.tokens).as_ref().is_some_and(|tokens| !tokens.is_empty())
    }

    pub(crate) fn has_run_stop_hook(&self) -> bool {
        self.stop_hook.get().is_some()
    }

    pub(crate) fn has_children(&self) -> bool {
        !lock(&self.children).is_empty()
    }

    pub(crate) fn exit_reason(&self) -> Option<ExitReason> {
        lock(&self.exit).clone()
    }

    /// Cancels all tasks of the state. Taking the list also marks the state as ended, so that no further task starts.
    fn cancel_tasks(&self) {
        let tokens = lock(&self.tokens).take();
        for token in tokens.iter().flatten() {
            token.cancel();
        }
    }

    /// Records why the actor ends, unless a reason is known already.
    pub(crate) fn note_exit(&self, reason: ExitReason) {
        lock(&self.exit).get_or_insert(reason);
    }

    /// Records that a method has panicked, with the panic's text if that may be sent.
    #[cold]
    pub(crate) fn panicked(&self, method: Option<&'static MethodInfo>, text: Option<&str>) {
        let mut exit = lock(&self.exit);
        let why = match (method, &*exit) {
            (Some(method), _) => format!("`{}` panicked", method.name()),
            // The hook has already recorded the reason.
            (None, Some(reason)) if reason.exit() == Exit::Panicked => reason.why().into(),
            (None, _) => "its own work panicked".into(),
        };
        let why = text.map_or_else(|| why.clone(), |text| format!("{why}: {text}"));
        *exit = Some(ExitReason::new(Exit::Panicked, why));
    }
}

/// The actor and method that made a call.
///
#[doc = include_str!("../examples/caller.md")]
#[derive(Clone)]
pub struct Caller {
    scope: CallScope,
}

impl Caller {
    /// Returns the node that the call came from; `None` for this node.
    #[must_use]
    pub fn node(&self) -> Option<NodeId> {
        self.scope.peer().map(Peer::node)
    }

    /// Returns the id of the calling actor, as printed.
    #[must_use]
    pub fn actor(&self) -> String {
        self.scope.actor()
    }

    /// Returns the mangled name of the calling method.
    #[must_use]
    pub fn method(&self) -> String {
        self.scope.method().into()
    }
}

impl fmt::Debug for Caller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Caller").field("actor", &self.actor()).field("method", &self.method()).finish_non_exhaustive()
    }
}

/// Returns the exit reason of an actor whose hook has panicked.
pub(crate) fn panicked_in(hook: &str) -> ExitReason {
    ExitReason::new(Exit::Panicked, format_args!("its method under `#[{hook}]` panicked"))
}
