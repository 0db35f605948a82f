//! Spawns actors.

use std::sync::{Arc, Weak};

use super::options::SpawnOptions;
use crate::{
    ActorRef, ActorSystem, Callable, Context, DistributedActor, Local, Never, WeakLocal,
    cell::{ActorCell, CellCore, StateOwner, access::TypedActor},
    lifecycle::hooks,
};

/// Spawns `actor` on `system`. The actor ends when the last reference to it is dropped.
///
/// This is for actor systems of your own. The usual way is `Node::spawn`.
#[must_use = "an actor ends when the last reference to it is dropped"]
pub fn spawn<A: DistributedActor>(system: &A::System, actor: A) -> ActorRef<A> {
    spawn_with(system, SpawnOptions::new(), |_| actor)
}

/// Spawns the actor that `init` returns.
///
/// This is for actor systems of your own. The usual way is `Node::spawn`.
///
/// `init` receives the context of the future actor. References taken from the context at this point never work, not
/// even later: take them in a method of the running actor.
#[must_use = "an actor ends when the last reference to it is dropped"]
pub fn spawn_with<A: DistributedActor>(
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
    Ok(unstarted.spawn(actor, options))
}

/// An actor that is not spawned yet, with its id and its context. If dropped before `spawn`, it gives the id back.
pub(super) struct UnstartedActor<A: DistributedActor> {
    pub(crate) context: Context<A>,
    pub(super) assigned: AssignedId<A::System>,
}

/// An id that no actor has yet, and its system.
pub(super) struct AssignedId<S: ActorSystem>(Option<(S, S::ActorId)>);

impl<S: ActorSystem> Drop for AssignedId<S> {
    fn drop(&mut self) {
        if let Some((system, id)) = self.0.take() {
            system.resign_id(&id);
        }
    }
}

impl<A: DistributedActor> UnstartedActor<A> {
    pub(crate) fn new(system: &A::System) -> Self {
        let id = system.assign_id::<A>();
        let system = system.unguarded();
        let context = Context::new(system.clone(), id.clone(), WeakLocal(Weak::new(), None));
        Self { context, assigned: AssignedId(Some((system, id))) }
    }

    /// Spawns the actor.
    pub(crate) fn spawn(self, actor: A, options: SpawnOptions<A>) -> ActorRef<A> {
        ActorRef::of_local(Local(self.spawn_cell(actor, options, None), None))
    }

    /// Spawns the actor and returns its cell. An `owner` can replace its state, and has to start it.
    pub(super) fn spawn_cell(
        self,
        actor: A,
        options: SpawnOptions<A>,
        owner: Option<Arc<dyn StateOwner<A::System>>>,
    ) -> Arc<ActorCell<A::System>> {
        let Self { context, mut assigned } = self;
        let known = || (context.system().clone(), context.id().clone());
        let (system, id) = assigned.0.take().unwrap_or_else(known);
        let starts_itself = A::HAS_ON_START && owner.is_none();
        let core = CellCore::new(id, system);
        if let Some(shared) = context.shared.get().filter(|shared| shared.has_children()) {
            core.show_children(shared);
        }
        let mut parts = Some((actor, context));
        let cell = ActorCell::spawn(core, TypedActor::<A>::TYPE, options.into(), owner, &mut |me| {
            let (actor, mut context) = parts.take()?;
            context.me = WeakLocal(me.clone(), None);
            Some(TypedActor::state(actor, context))
        });
        if starts_itself {
            cell.notify(hooks::start::<A>());
        }
        cell.system.actor_ready::<A>(&cell.id, WeakLocal(cell.me.clone(), None));
        cell
    }
}

impl<A: ?Sized + Callable> Context<A> {
    /// Spawns a child actor, which this actor keeps alive.
    ///
    /// For an actor that is independent of this one, use the usual `Node::spawn`: `ctx.system().spawn(actor)`.
    ///
    /// The child ends soon after its parent, unless there are other references to it. The parent's end does not wait for that.
    /// When the node shuts down, the child serves its parent's method under `#[on_stop]`, and stops afterwards.
    ///
    #[doc = include_str!("../examples/child.md")]
    pub fn spawn<B: DistributedActor<System = A::System>>(&self, child: B) -> ActorRef<B> {
        let child = spawn(&self.system, child);
        if let Some(local) = ActorRef::local(&child)
            && self.shared().keep_child(local.erase())
            && let Some(me) = self.me.upgrade()
        {
            me.0.show_children(self.shared());
        }
        child
    }
}
