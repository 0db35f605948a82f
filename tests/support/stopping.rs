//! Stops an actor as a supervisor does.

use actor_core::{ActorRef, Callable, StopTime, Termination};

/// Asks an actor to stop without running its queue.
pub(crate) fn stop_after_method<A: Callable + ?Sized>(actor: &ActorRef<A>) -> Termination {
    ActorRef::__stop_at(actor, StopTime::AfterMethod)
}
