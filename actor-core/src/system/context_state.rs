//! What the runtime keeps in an actor's context: its exit reason, its children and its tasks.

use std::{
    fmt,
    sync::{
        Arc, Mutex, OnceLock, Weak,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
};

use actor_wire::lock;

use super::{HookStage, SharedContext};
use crate::{
    ActorSystem, AnyLocal, CallScope, Callable, Context, Exit, ExitReason, IdOf, MethodInfo, WeakLocal,
    cell::{ActorCell, enqueue::Stop},
    push_and_tidy,
    scheduler::cohort::Cohort,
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

    pub(crate) fn shared(&self) -> &Arc<SharedContext<A::System>> {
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
            hook_stage: Mutex::default(),
            main_backlog: OnceLock::new(),
            wants_restart: Mutex::default(),
            tokens: Mutex::new(Some(Vec::new())),
            tasks: Cohort::default(),
            ties: OnceLock::new(),
            is_singleton: AtomicBool::new(false),
            is_deleted: AtomicBool::new(false),
            entity: OnceLock::new(),
        }
    }
}

impl<S: ActorSystem> SharedContext<S> {
    /// Keeps a child actor alive for as long as this one lives. Returns `true` if there is no other child.
    pub(crate) fn keep_child(&self, child: AnyLocal<S>) -> bool {
        let mut children = lock(&self.children);
        push_and_tidy(&mut children, child, |child| !child.0.is_over());
        children.len() == 1
    }

    /// Returns `true` if the state has tasks, or other work is tied to it.
    pub(crate) fn has_tasks(&self) -> bool {
        self.ties.get().is_some() || lock(&self.tokens).as_ref().is_some_and(|tokens| !tokens.is_empty())
    }

    pub(crate) fn hook_stage(&self) -> HookStage {
        *lock(&self.hook_stage)
    }

    pub(crate) fn set_hook_stage(&self, stage: HookStage) {
        *lock(&self.hook_stage) = stage;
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
        // A task can tell an abort from the choice of the program.
        let is_chosen = self.is_deleted.load(Relaxed);
        for token in tokens.iter().flatten().filter(|token| !token.is_cancelled()) {
            if is_chosen { token.cancel() } else { token.abort() }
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

/// Returns the exit reason of an actor whose hook has panicked.
pub(crate) fn panicked_in(hook: &str) -> ExitReason {
    ExitReason::new(Exit::Panicked, format_args!("its method under `#[{hook}]` panicked"))
}
