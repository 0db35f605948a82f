//! The rule for every end: an actor has ended when all that it owns has been dropped.
//!
//! The state is dropped by its holder. Its inputs, timers, tasks and workers run elsewhere, so they are cancelled, and the
//! announcement of the end waits for them.

use std::sync::Arc;

use actor_wire::OnDrop;

use super::CellCore;
use crate::{
    ActorSystem, BoxFuture, call::cancel::Latch, lifecycle::hooks::within_limit, scheduler::abandon::DropInLoop,
    system::SharedContext,
};

/// The tasks or workers that still exist after a state was dropped.
pub(crate) enum Remains {
    Nothing,
    /// Set when the last task has been dropped. Inputs, timers and monitors are tasks, too.
    Tasks(Arc<Latch>),
    /// Completes when the workers of a pool have ended.
    Workers(BoxFuture<'static, ()>),
}

impl Remains {
    /// Returns the tasks of a context that has been dropped.
    pub(super) fn of_context<S: ActorSystem>(shared: &SharedContext<S>) -> Self {
        shared.tasks.close().map_or(Self::Nothing, Self::Tasks)
    }

    /// Calls `announce` when nothing remains, or when there is no runtime to wait on.
    pub(super) fn when_gone<S: ActorSystem>(self, actor: &CellCore<S>, announce: impl FnOnce() + Send + 'static) {
        let gone: BoxFuture<'static, ()> = match self {
            Self::Nothing => return announce(),
            Self::Tasks(dropped) => Box::pin(await_tasks(actor.clone(), dropped)),
            Self::Workers(ended) => ended,
        };
        let mut announce = Some(announce);
        let announce = DropInLoop(Some(OnDrop(move || announce.take().into_iter().for_each(|announce| announce()))));
        // A shutdown waits for such a task.
        drop(actor.system.execute_delivery(Box::pin(async move {
            gone.await;
            drop(announce);
        })));
    }
}

/// A task is dropped at its next await. One that blocks or computes may never get there.
async fn await_tasks<S: ActorSystem>(actor: CellCore<S>, dropped: Arc<Latch>) {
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
