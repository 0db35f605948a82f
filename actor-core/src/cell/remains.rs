//! The rule for every end: an actor has ended when all that it owns has been dropped.
//!
//! The state is dropped by its holder. Its inputs, timers, tasks and workers run elsewhere, so they are cancelled, and the
//! announcement of the end waits for them. It also waits for the children and the supervision trees that end with the state.
//!
//! `CellState::end` drops the state, and returns these as its `Remains`.
//!
//! An actor without references leaves its node's table at once. Until its stop hook and its `Drop` have run, it holds
//! an `Ending`, for which a shutdown and `all_actors_ended` wait. Other actor systems know only ids. There, an actor
//! keeps its id until it has ended.

use std::{
    any::Any,
    mem::{self, DropGuard},
    sync::{Arc, atomic::Ordering::Relaxed},
};

use actor_wire::lock;

use super::{
    ActorCell, CellCore,
    access::no_state,
    children::{Child, Children, await_children, descendants},
    released::released_by,
};
use crate::{
    ActorSystem, BoxFuture,
    cell::ties::Ties,
    context::cancel::Latch,
    scheduler::{abandon::DropInLoop, deadline::within_limit},
    system::{SharedContext, internals},
};

/// The tasks, children or workers that still exist after a state was dropped.
pub(crate) enum Remains {
    Nothing,
    /// The [`OfContext`] of the actor's system.
    OfContext(Box<dyn Any + Send>),
    /// Completes when the workers of a pool have ended.
    Workers(BoxFuture<'static, ()>),
}

/// The tasks and children of a context that was dropped.
struct OfContext<S: ActorSystem> {
    /// Set when the last task has been dropped. Inputs, timers and monitors are tasks, too.
    tasks: Option<Arc<Latch>>,
    ties: Option<Ties>,
    children: Children<S>,
}

impl Remains {
    /// Drops a state with its context, releases its children, and returns them with its tasks.
    pub(super) fn of_context<S: ActorSystem>(shared: &SharedContext<S>, drop_state: &mut dyn FnMut()) -> Self {
        let mut released = Vec::new();
        if shared.has_children() {
            released = released_by(drop_state);
        } else {
            drop_state();
        }
        let tasks = shared.tasks.close();
        let children = mem::take(&mut *lock(&shared.children));
        let ties = shared.ties.get().cloned();
        if tasks.is_none() && ties.is_none() && children.is_empty() {
            return Self::Nothing;
        }
        // Before the release, with which a child may end and hide its own children.
        let killed_along = if shared.is_singleton.load(Relaxed) { descendants(&children) } else { Vec::new() };
        let children = Children { list: children.into_iter().map(Child::release).collect(), released, killed_along };
        Self::OfContext(Box::new(OfContext { tasks, ties, children }))
    }

    /// Returns the children that still have a cell.
    pub(super) fn children<S: ActorSystem>(&self) -> Vec<Arc<ActorCell<S>>> {
        let Self::OfContext(remains) = self else { return Vec::new() };
        let Some(remains) = remains.downcast_ref::<OfContext<S>>() else { no_state() };
        remains.children.list.iter().filter_map(|child| child.cell.upgrade()).collect()
    }

    /// Calls `announce` when nothing remains, or when there is no runtime to wait on. `cell` is set unless the actor has lost
    /// its last reference.
    pub(super) fn when_gone<S: ActorSystem>(
        self,
        actor: &CellCore<S>,
        cell: Option<&ActorCell<S>>,
        announce: impl FnOnce() + Send + 'static,
    ) {
        let gone: BoxFuture<'static, ()> = match self {
            Self::Nothing => return announce(),
            Self::OfContext(remains) => {
                let Ok(remains) = remains.downcast::<OfContext<S>>() else { no_state() };
                Box::pin(remains.gone(actor.shared_core(), cell.map(ActorCell::arc)))
            }
            Self::Workers(ended) => ended,
        };
        // The end is announced when this guard is dropped, so it is announced even if the task never runs.
        let announce = DropInLoop(Some(DropGuard::new(announce, |announce| announce())));
        // A shutdown waits for such a task.
        let _runtime = actor.enter_runtime();
        drop(internals::execute_delivery(
            &actor.system,
            Box::pin(async move {
                gone.await;
                drop(announce);
            }),
        ));
    }
}

impl<S: ActorSystem> OfContext<S> {
    async fn gone(self, actor: CellCore<S>, cell: Option<Arc<ActorCell<S>>>) {
        // Trees and tasks come first, because they may refer to the children.
        if let Some(ties) = self.ties {
            ties.end(cell.as_deref()).await;
        }
        if let Some(dropped) = self.tasks {
            await_tasks(&actor, dropped).await;
        }
        await_children(&actor, cell, self.children).await;
    }
}

/// Waits until the cancelled tasks are dropped, at most for `hook_time_max`. A task is dropped at its next await, and
/// one that blocks or computes may never get there.
async fn await_tasks<S: ActorSystem>(actor: &CellCore<S>, dropped: Arc<Latch>) {
    let limit = actor.system.settings().hook_time_max;
    if within_limit(&actor.system, limit, dropped.wait()).await.is_none() {
        tracing::warn!(
            target: "distributed_actor",
            "actor {} ends without one of its tasks or inputs, which has not reached an await within `hook_time_max` \
             ({limit:?})",
            actor.id
        );
    }
}
