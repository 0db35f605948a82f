//! Spawns actors.

use std::sync::{Arc, OnceLock, Weak, atomic::Ordering::Relaxed};

use super::options::SpawnOptions;
use crate::{
    ActorRef, ActorSystem, Callable, Context, DistributedActor, Local, Never, Target, WeakLocal,
    cell::{
        ActorCell, CellCore, Job, StateOwner,
        access::{TypedActor, no_state},
        options::CellOptions,
    },
    context::frame::note_sent,
    lifecycle::hooks,
    system::SharedContext,
};

/// Spawns `actor` on `system`. The actor ends when the last reference to it is dropped.
///
/// This is for actor systems of your own. The usual ways are `standalone::spawn(actor)`, which needs no node, and `Node::spawn`.
#[must_use = "an actor ends when the last reference to it is dropped"]
#[rustfmt::skip] // The compiler shows the next line to a caller that passes no system, so the comment has to stay in it.
pub fn spawn<A: DistributedActor>(system: &A::System, actor: A) -> ActorRef<A> { // Without a node: `standalone::spawn`
    UnstartedActor::new(system).spawn(actor, CellOptions::plain())
}

/// Spawns the actor that `init` returns.
///
/// This is for actor systems of your own. The usual ways are `standalone::spawn_with(actor, options)`, which needs no node, and
/// `Node::spawn_with`.
///
/// `init` receives the context of the future actor. References taken from the context at this point never work, not
/// even later: take them in a method of the running actor.
#[must_use = "an actor ends when the last reference to it is dropped"]
#[rustfmt::skip] // As for `spawn`.
pub fn spawn_with<A: DistributedActor>( // Without a node: `standalone::spawn_with`
    system: &A::System,
    options: SpawnOptions<A>,
    init: impl FnOnce(&Context<A>) -> A,
) -> ActorRef<A> {
    let Ok(actor) = try_spawn_with(system, options, |context| Ok::<_, Never>(init(context)));
    actor
}

/// Spawns the actor that `init` returns, unless `init` fails. If it fails or panics, the actor's id is given back.
///
/// This is for actor systems of your own. The usual way is `Node::spawn`.
///
/// # Errors
/// Returns the error of `init`.
pub fn try_spawn_with<A: DistributedActor, E>(
    system: &A::System,
    options: SpawnOptions<A>,
    init: impl FnOnce(&Context<A>) -> Result<A, E>,
) -> Result<ActorRef<A>, E> {
    let unstarted = UnstartedActor::new(system);
    let actor = init(&unstarted.context)?;
    Ok(unstarted.spawn(actor, options.for_single_actor()))
}

/// Spawns an actor of which a cluster has only one. For crates that run singletons.
///
/// Its method under `#[on_start]` cannot start a supervision tree that would outlive it. If it is killed, so are its children.
#[must_use = "an actor ends when the last reference to it is dropped"]
pub fn spawn_singleton<A: DistributedActor>(system: &A::System, actor: A) -> ActorRef<A> {
    let start = hooks::unattended(|actor: &mut A, context| {
        let set_starting = |is_starting| {
            if let Some(me) = context.me.0.upgrade() {
                me.listeners().is_starting_singleton.store(is_starting, Relaxed);
            }
        };
        Box::pin(async move {
            set_starting(true);
            hooks::run_start(actor, context).await;
            set_starting(false);
        })
    });
    let start = if A::HAS_ON_START { Some(start) } else { None };
    let unstarted = UnstartedActor::<A>::new(system);
    unstarted.context.shared().is_singleton.store(true, Relaxed);
    let cell = unstarted.spawn_cell(actor, CellOptions::plain(), None, start);
    ActorRef::from_target(Target::resident(Local::of_cell(cell)))
}

/// An actor that is not spawned yet, with its id and its context. If dropped before `spawn`, it gives the id back.
pub(crate) struct UnstartedActor<A: DistributedActor> {
    pub(crate) context: Context<A>,
    pub(crate) assigned: AssignedId<A::System>,
}

/// An id that no actor has yet, and its system.
pub(crate) struct AssignedId<S: ActorSystem>(Option<(S, S::ActorId)>);

impl<S: ActorSystem> AssignedId<S> {
    /// Returns the core of the actor's cell, which takes over the id. The arguments are those of the actor's context.
    #[inline]
    fn into_core(mut self, system: &S, id: &S::ActorId, shared: &OnceLock<Arc<SharedContext<S>>>) -> CellCore<S> {
        let (system, id) = self.0.take().unwrap_or_else(|| (system.clone(), id.clone()));
        let core = CellCore::new(id, system);
        // `init` may have spawned children before there was a cell. A shutdown finds them through the cell.
        if let Some(shared) = shared.get().filter(|shared| shared.has_children()) {
            core.show_context(shared);
        }
        core
    }
}

impl<S: ActorSystem> Drop for AssignedId<S> {
    fn drop(&mut self) {
        if let Some((system, id)) = self.0.take() {
            system.resign_id(&id);
        }
    }
}

impl<A: DistributedActor> UnstartedActor<A> {
    pub(crate) fn new(system: &A::System) -> Self {
        if A::HAS_ON_START {
            note_sent();
        }
        let id = system.assign_id::<A>();
        // An actor must not keep its own system running, so it gets a handle that does not.
        let system = system.unguarded();
        let context = Context::new(system.clone(), id.clone(), WeakLocal(Weak::new(), None));
        Self { context, assigned: AssignedId(Some((system, id))) }
    }

    /// Spawns the actor.
    pub(crate) fn spawn(self, actor: A, options: CellOptions<A::System>) -> ActorRef<A> {
        // In a constant, the branch that is not taken adds no code to the program.
        let make_job: Option<fn() -> _> = const { if A::HAS_ON_START { Some(hooks::start::<A>) } else { None } };
        #[allow(clippy::manual_map, reason = "`map` adds functions for each actor")]
        let start = if let Some(make_job) = make_job { Some(make_job()) } else { None };
        let cell = self.spawn_cell(actor, options, None, start);
        ActorRef::from_target(Target::resident(Local::of_cell(cell)))
    }

    /// Spawns the actor and returns its cell. An `owner` can replace its state. `start` is its first job.
    pub(crate) fn spawn_cell(
        self,
        actor: A,
        options: CellOptions<A::System>,
        owner: Option<Arc<dyn StateOwner<A::System>>>,
        start: Option<Box<Job<A::System>>>,
    ) -> Arc<ActorCell<A::System>> {
        let Self { context, assigned } = self;
        let core = assigned.into_core(&context.system, &context.id, &context.shared);
        let mut parts = Some((actor, context));
        let cell = ActorCell::spawn(core, TypedActor::<A>::TYPE, options, owner, &mut |me| {
            let Some((actor, mut context)) = parts.take() else { no_state() };
            context.me.0 = me.clone();
            Some(TypedActor::state(actor, context))
        });
        announce_and_start::<A>(&cell, start);
        cell
    }
}

/// Makes a new actor known to its system, and then schedules its `start`.
///
/// The start hook may hand out references, so the system has to know the actor first. The state is taken meanwhile, so that
/// a call which the system delivers at once waits for the hook.
#[inline]
pub(crate) fn announce_and_start<A: DistributedActor>(cell: &ActorCell<A::System>, start: Option<Box<Job<A::System>>>) {
    let state = if start.is_some() { cell.mailbox.take_for_later() } else { None };
    cell.system.actor_ready::<A>(&cell.id, WeakLocal(cell.me.clone(), None));
    if let (Some(state), Some(start)) = (state, start) {
        cell.schedule(state, Some(start.into()));
    }
}

impl<A: ?Sized + Callable> Context<A> {
    /// Spawns a child actor, which this actor keeps alive.
    ///
    /// For an actor that is independent of this one, use the usual `Node::spawn`: `ctx.system().spawn(actor)`.
    ///
    /// The child ends with its parent's state, unless another reference or its [main work](Self::spawn_main) keeps it alive.
    /// [`is_stopping`](Self::is_stopping) then returns `true` in the child, which runs its pending calls and its method under
    /// `#[on_stop]`. To end a child that is kept alive, [`link`](Self::link) to it, and stop it under `#[on_stop]`.
    ///
    /// The parent's end, and so its restart, waits for a child that ends, for at most nine tenths of `hook_time_max` (9 s). It
    /// never waits for a child that is known to wait for it. So a child can call the next state of its parent.
    ///
    /// - A reference in a task or a queued message keeps the child alive, even if it is about to be dropped. The parent first
    ///   waits for its own [tasks](Self::spawn_task), and up to half a second for actors that only its state has referred to.
    ///   On several threads, it also waits up to 10 ms for other references, such as those in the tasks of its `JoinSet`.
    /// - The runtime cannot see a wait that leads through a channel, a spawned task, or a mailbox on another node.
    /// - The parent waits only half a second for what may never happen. That is a `when` condition, the end of an actor that is
    ///   not ending, or another node's reply to a method of the child. It is also the end of a new reference to the child.
    ///
    /// When the node shuts down, the child serves its parent's method under `#[on_stop]`, and stops afterwards.
    ///
    #[doc = include_str!("../examples/child.md")]
    pub fn spawn<B: DistributedActor<System = A::System>>(&self, child: B) -> ActorRef<B> {
        self.spawn_child(child, CellOptions::plain())
    }

    /// Spawns a [child actor](Self::spawn) with `options` in place of the system's defaults.
    ///
    /// # Panics
    /// If the options have [`supervised`](SpawnOptions::supervised).
    ///
    #[doc = include_str!("../examples/child_with.md")]
    #[track_caller]
    pub fn spawn_with<B: DistributedActor<System = A::System>>(
        &self,
        child: B,
        options: SpawnOptions<B>,
    ) -> ActorRef<B> {
        options.assert_unsupervised();
        self.spawn_child(child, options.for_single_actor())
    }

    fn spawn_child<B: DistributedActor<System = A::System>>(
        &self,
        child: B,
        mut options: CellOptions<A::System>,
    ) -> ActorRef<B> {
        options.is_child = true;
        let child = UnstartedActor::new(&self.system).spawn(child, options);
        // `keep_child` returns `true` for an only child. The cell then gets the list, so that a shutdown finds it.
        if let Some(local) = ActorRef::local(&child)
            && self.shared().keep_child(local.erase())
            && let Some(me) = self.me.0.upgrade()
        {
            me.show_context(self.shared());
        }
        child
    }
}
