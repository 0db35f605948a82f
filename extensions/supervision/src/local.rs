//! A child on the supervisor's own node. Its reference and its mailbox survive restarts.

use std::{
    any::{Any, type_name},
    fmt::Display,
    future::poll_fn,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use actor_core::{
    ActorSystem, BoxFuture, Dispatcher, DistributedActor, ErasedRef, Exit, ExitReason, IdOf, RestartableActor,
    SpawnOptions, SpawnSystem, Waits, WorkerFactory, later, options_of_child,
};
use actor_wire::{lock, now};

use crate::{
    child_driver::{AnyOptions, ChildDriver, not_started},
    recipe::Recipe,
    siblings::Given,
};

pub(crate) struct Local<A: DistributedActor, E> {
    recipe: Recipe<A, E>,
    restartable: Option<RestartableActor<A>>,
    dispatcher: Option<Dispatcher>,
    options: Option<Arc<SpawnOptions<A>>>,
    /// `true` if the last wait for the former state to end was in vain.
    is_stuck: bool,
    /// Set for a wired child.
    siblings: Option<Given>,
}

impl<A: DistributedActor, E> Local<A, E> {
    pub(crate) fn new(recipe: Recipe<A, E>) -> Self {
        Self { recipe, restartable: None, dispatcher: None, options: None, is_stuck: false, siblings: None }
    }

    pub(crate) fn wired(recipe: Recipe<A, E>, siblings: Given) -> Self {
        Self { siblings: Some(siblings), ..Self::new(recipe) }
    }
}

impl<A, E> ChildDriver<A::System> for Local<A, E>
where
    A: DistributedActor,
    A::System: SpawnSystem,
    E: Display + Send + 'static,
{
    fn start<'a>(&'a mut self, system: &'a A::System) -> BoxFuture<'a, Result<(), ExitReason>> {
        Box::pin(async move {
            match &mut self.restartable {
                Some(restartable) if !has_ended(restartable, &mut self.is_stuck, system).await => Err(ExitReason::new(
                    Exit::StartFailed,
                    "its previous state has not ended, because it blocks its thread",
                )),
                Some(restartable) => self.recipe.restart(restartable).await.map_err(|error| not_started(&error)),
                none => {
                    let options = options_of_child(self.options.as_deref(), self.dispatcher.as_ref());
                    let started = self.recipe.start(system, options).await;
                    *none = Some(started.map_err(|error| not_started(&error))?);
                    Ok(())
                }
            }
        })
    }

    fn reserve(&mut self, system: &A::System) {
        let options = options_of_child(self.options.as_deref(), self.dispatcher.as_ref());
        self.restartable.get_or_insert_with(|| self.recipe.reserve(system, options));
    }

    /// Only a start hook can wait for a sibling. It may call any of those whose references the child was given.
    fn needed_to_start(&self) -> Vec<Arc<str>> {
        match &self.siblings {
            Some(siblings) if A::HAS_ON_START => lock(siblings).keys().cloned().collect(),
            _ => Vec::new(),
        }
    }

    fn is_ending(&self) -> bool {
        self.restartable.as_ref().is_some_and(RestartableActor::is_ending)
    }

    fn poll_ended(&mut self, cx: &mut Context<'_>) -> Poll<ExitReason> {
        self.restartable.as_ref().map_or(Poll::Pending, |restartable| restartable.poll_vacant(cx))
    }

    fn refuse_calls(&mut self) {
        if let Some(actor) = &self.restartable {
            actor.refuse_calls();
        }
    }

    fn stop(&mut self) {
        if let Some(actor) = &self.restartable {
            actor.stop();
        }
    }

    fn stop_after_queue(&mut self) -> Option<BoxFuture<'static, ()>> {
        self.restartable.as_ref()?.stop_after_queue()
    }

    fn end_queue(&mut self) {
        if let Some(actor) = &self.restartable {
            actor.end_queue();
        }
    }

    fn kill(&mut self) {
        if let Some(actor) = &self.restartable {
            actor.kill();
        }
    }

    fn may_be_in_hook(&self) -> bool {
        self.restartable.as_ref().is_some_and(ChildDriver::may_be_in_hook)
    }

    fn awaits_children(&self) -> bool {
        self.restartable.as_ref().is_some_and(RestartableActor::awaits_children)
    }

    fn waits(&self) -> Option<Arc<Waits>> {
        self.restartable.as_ref().map(RestartableActor::waits)
    }

    fn set_supervisor(&self, supervisor: &Arc<Waits>) {
        if let Some(actor) = &self.restartable {
            actor.set_supervisor(supervisor.clone());
        }
    }

    fn end(&mut self, reason: &ExitReason) {
        self.is_stuck = false;
        if let Some(mut restartable) = self.restartable.take() {
            ChildDriver::end(&mut restartable, reason);
        }
    }

    fn actor(&self) -> Option<Box<dyn Any + Send + Sync>> {
        self.restartable.as_ref()?.actor()
    }

    fn erased(&self) -> Option<ErasedRef<A::System>> {
        self.restartable.as_ref()?.erased()
    }

    fn bind(&mut self, dispatcher: &Dispatcher) {
        self.dispatcher = Some(dispatcher.clone());
    }

    fn set_options(&mut self, options: &AnyOptions) -> Result<(), ExitReason> {
        let Ok(options) = options.clone().downcast::<SpawnOptions<A>>() else {
            let why = format!("its `options` are for another type of actor than `{}`", type_name::<A>());
            return Err(ExitReason::new(Exit::StartFailed, why));
        };
        if let Recipe::Pool(_) = self.recipe {
            WorkerFactory::check(&options).map_err(|why| ExitReason::new(Exit::StartFailed, why))?;
        }
        self.options = Some(options);
        Ok(())
    }

    fn id(&self) -> Option<IdOf<A>> {
        self.restartable.as_ref()?.id()
    }

    fn wants_restart(&self) -> Option<bool> {
        self.restartable.as_ref()?.wants_restart()
    }
}

/// Returns `true` if the former state has ended.
///
/// A killed state ends at its next await, or when its time for a graceful stop is over. A state that blocks its thread
/// may never end. Only the first attempt waits for that. Later attempts just check.
async fn has_ended<A: DistributedActor>(
    restartable: &RestartableActor<A>,
    is_stuck: &mut bool,
    system: &A::System,
) -> bool
where
    A::System: SpawnSystem,
{
    let time = if *is_stuck { Duration::ZERO } else { system.settings().hook_time_max };
    let mut late = None;
    *is_stuck = poll_fn(|cx| {
        if restartable.poll_vacant(cx).is_ready() {
            return Poll::Ready(false);
        }
        let late = late.get_or_insert_with(|| system.sleep_until(later(now(), time)));
        late.as_mut().poll(cx).map(|()| true)
    })
    .await;
    !*is_stuck
}
