//! Lets the scheduler run on any actor system.

use actor_wire::Instant;

use crate::{ActorSystem, BoxFuture, Settings, scheduler::executor::Executor};

impl<S: ActorSystem> Executor for S {
    #[inline(always)]
    fn settings(&self) -> &Settings {
        ActorSystem::settings(self)
    }

    #[inline(always)]
    fn execute(&self, task: BoxFuture<'static, ()>) -> Result<(), BoxFuture<'static, ()>> {
        ActorSystem::execute(self, task)
    }

    #[inline(always)]
    fn sleep_until(&self, deadline: Instant) -> BoxFuture<'static, ()> {
        ActorSystem::sleep_until(self, deadline)
    }

    #[inline(always)]
    fn unguarded(&self) -> Self {
        ActorSystem::unguarded(self)
    }

    #[inline(always)]
    fn keeps_runtime(&self) -> bool {
        self.internals().is_some()
    }
}
