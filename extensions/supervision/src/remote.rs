//! A child on another node, owned by this node. Each start gives it a new reference.

use std::{
    any::Any,
    fmt::Display,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use actor_core::{
    ActorRef, BoxFuture, DistributedActor, ErasedRef, Exit, ExitReason, IdOf, Spawn, SpawnSystem, StopTime, Termination,
};

use crate::child_driver::{ChildDriver, not_started, run_users_code};

/// Returns the node for the next start.
pub(crate) type ChooseNode<S> = dyn Fn() -> Option<<S as SpawnSystem>::Node> + Send + Sync;

pub(crate) struct Remote<A: DistributedActor, E>
where
    A::System: SpawnSystem,
{
    spawn: Spawn<A, E>,
    choose_node: Arc<ChooseNode<A::System>>,
    running: Option<(ActorRef<A>, Termination)>,
}

impl<A: DistributedActor, E: Send + 'static> Remote<A, E>
where
    A::System: SpawnSystem,
{
    pub(crate) fn new(spawn: Spawn<A, E>, choose_node: Arc<ChooseNode<A::System>>) -> Self {
        Self { spawn: spawn.owned(), choose_node, running: None }
    }
}

impl<A, E> ChildDriver<A::System> for Remote<A, E>
where
    A: DistributedActor,
    A::System: SpawnSystem,
    E: Display + Send + 'static,
{
    fn start<'a>(&'a mut self, system: &'a A::System) -> BoxFuture<'a, Result<(), ExitReason>> {
        Box::pin(async move {
            let chosen = run_users_code(|| (self.choose_node)()).map_err(|text| {
                ExitReason::new(Exit::StartFailed, format_args!("the function that chooses its node panicked: {text}"))
            })?;
            let Some(node) = chosen else {
                return Err(ExitReason::new(Exit::StartFailed, "there is no node for it"));
            };
            let started = system.spawn_on(node, self.spawn.clone()).await;
            let actor = started.map_err(|error| not_started(&error))?;
            let ended = actor.terminated();
            self.running = Some((actor, ended));
            Ok(())
        })
    }

    fn poll_ended(&mut self, cx: &mut Context<'_>) -> Poll<ExitReason> {
        match &mut self.running {
            Some((_, ended)) => Pin::new(ended).poll(cx).map(|how| ExitReason::from(&how)),
            None => Poll::Pending,
        }
    }

    fn stop(&mut self) {
        if let Some((actor, _)) = &self.running {
            drop(ActorRef::__stop_at(actor, StopTime::AfterMethod));
        }
    }

    fn stop_after_queue(&mut self) -> Option<BoxFuture<'static, ()>> {
        drop(ActorRef::stop(&self.running.as_ref()?.0));
        // Only its node knows when the queue has run.
        Some(Box::pin(std::future::pending()))
    }

    fn kill(&mut self) {
        self.stop();
    }

    fn end(&mut self, _: &ExitReason) {
        self.running = None;
    }

    fn actor(&self) -> Option<Box<dyn Any + Send + Sync>> {
        Some(Box::new(self.running.as_ref()?.0.clone()))
    }

    fn erased(&self) -> Option<ErasedRef<A::System>> {
        Some(ErasedRef::of(&self.running.as_ref()?.0))
    }

    fn id(&self) -> Option<IdOf<A>> {
        Some(self.running.as_ref()?.0.id().clone())
    }
}
