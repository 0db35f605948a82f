//! Ends an actor without waiting for its running methods.

use std::future::pending;

use crate::{
    ActorRef, ActorSystem, AnyLocal, BoxFuture, Callable, FailureOf, SystemError,
    context::{cancel::CancelOnDrop, wait_recording::await_request},
};

impl<A: ?Sized + Callable> ActorRef<A> {
    /// Ends the actor at the next await of its running method, even if that hangs.
    ///
    /// The method under `#[on_stop]` is skipped. One under `#[on_stop(always)]` runs up to its first await.
    ///
    /// The running calls and the queued ones fail with `ActorStopped`. This also cuts short a `complete` method. The exit
    /// reason is [`Killed`](crate::Exit::Killed), which counts as a failure for linked actors and for supervisors.
    ///
    /// The request takes effect even if the result is dropped. Await the result to wait until the actor's state, inputs and tasks
    /// are gone, and the [children](crate::Context::spawn) that end with it. Their methods are not killed, but are waited for
    /// only half a second. A method that blocks its thread has no next await, and is waited for.
    ///
    /// - **A pool** ends with all its workers.
    /// - **A supervised actor** is restarted as after a crash, and keeps its queued calls.
    /// - **An entity** loses the change of its running method, and is loaded again for its next call.
    ///
    /// This is an associated function, so that it hides no method of the actor.
    ///
    /// # Errors
    /// - [`SystemError::UnknownActor`] if the actor has ended already.
    /// - For an actor on another node, the errors of a call. The request needs the permission for `stop`.
    ///
    #[doc = include_str!("../examples/kill.md")]
    pub fn kill(this: &Self) -> BoxFuture<'static, Result<(), FailureOf<A>>> {
        let Some(local) = Self::local(this) else { return this.system().remote_kill(this.id()) };
        let killed = local.erase().kill();
        Box::pin(async { Ok(killed.await?) })
    }
}

impl<S: ActorSystem> AnyLocal<S> {
    /// Kills the actor like [`ActorRef::kill`]. The result waits until its state is gone.
    ///
    /// # Errors
    /// [`SystemError::UnknownActor`] if the actor has ended already.
    pub fn kill(&self) -> impl Future<Output = Result<(), SystemError>> + Send + use<S> {
        // Dropping the future cancels the token, so that `begin_kill` can remove it from the list of requests.
        let gone = self.0.begin_kill().map(CancelOnDrop);
        let waits = self.0.waits();
        async move {
            await_request(waits, gone?.0.or_cancelled(pending::<()>())).await;
            Ok(())
        }
    }
}
