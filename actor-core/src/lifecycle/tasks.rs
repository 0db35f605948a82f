//! Tasks that end with their actor.

use std::{any::Any, future::poll_fn, panic::resume_unwind, pin::pin};

use actor_wire::drop_safely;

use super::main_task::MainTask;
use crate::{
    ActorSystem, BoxFuture, Callable, CancelToken, Context, call::cancel::CancelOnDrop, catch_panic, cell::Job,
};

impl<A: ?Sized + Callable> Context<A> {
    /// Spawns a task that ends with this actor.
    ///
    /// The usual way to bring the results of background work to the actor is [`attach`](Self::attach), or
    /// [`pipe`](Self::pipe) for one result. Use a task for work that does not call the actor.
    ///
    /// The task also ends when a supervisor replaces the actor's state. It runs concurrently with the actor's methods,
    /// and is dropped at its next await when the actor has ended.
    ///
    /// The returned token cancels the task earlier; dropping the token changes nothing. A task that holds a reference
    /// to its own actor keeps the actor alive: give it a [downgraded](crate::ActorRef::downgrade) one.
    ///
    #[doc = include_str!("../examples/tasks.md")]
    pub fn spawn_task(&self, task: impl Future<Output = ()> + Send + 'static) -> CancelToken {
        let (token, task) = self.end_with_actor(task);
        // Without a runtime the task is dropped.
        drop(self.system().execute(task));
        token
    }

    /// Makes a task that ends with this actor, and a token that ends it earlier.
    fn end_with_actor(&self, task: impl Future<Output = ()> + Send + 'static) -> (CancelToken, BoxFuture<'static, ()>) {
        let token = CancelToken::new();
        self.keep_token(token.clone());
        // Lets the context forget the token of a finished task, even if the task panicked.
        let ended = CancelOnDrop(token.clone());
        let task = Box::pin(async move {
            ended.0.or_cancelled(pin!(task)).await;
        });
        (token, task)
    }

    /// Spawns a task for the actor's main work. The actor ends when the work does.
    ///
    /// Most actors need none: they wait for calls, and take other input with [`attach`](Self::attach).
    ///
    /// The actor lives at least as long as its main work, even without references. If the work panics, so does the
    /// actor. To end with an error, the work calls [`fail`](Self::fail) on the context that it receives. In all other
    /// respects, this is like [`spawn_task`](Self::spawn_task).
    pub fn spawn_main<F>(&self, main: impl FnOnce(Self) -> F + Send + 'static) -> CancelToken
    where
        A: Sized + 'static,
        F: Future<Output = ()> + Send + 'static,
    {
        let (me, context, state) = (self.me.upgrade(), self.for_call(None), self.state_mark());
        let (token, task) = self.end_with_actor(async move {
            let ran = contained(Box::pin(async move { main(context).await })).await;
            // The state may have ended during the last poll. The next one must not end with this work.
            let Some(me) = me.filter(|_| !state.has_ended()) else { return };
            match ran {
                Ok(()) => me.0.stop(),
                // The panic hook has reported the panic. The actor continues it, and so ends as after any other.
                Err(text) => {
                    let payload: Box<dyn Any + Send> = match text {
                        Some(text) => Box::new(String::from(text)),
                        None => Box::new(()),
                    };
                    let panics = async move {
                        if !state.has_ended() {
                            resume_unwind(payload);
                        }
                    };
                    me.0.notify(Job::unattended(|_| Box::pin(panics)));
                }
            }
        });
        drop(self.system().execute(Box::pin(MainTask::new(self.system(), task))));
        token
    }
}

/// Runs a user's task and drops it. Fails with the text of its panic.
pub(super) async fn contained(mut task: BoxFuture<'static, ()>) -> Result<(), Option<Box<str>>> {
    let ran = poll_fn(|cx| catch_panic(|| task.as_mut().poll(cx))?.map(Ok)).await;
    drop_safely(task);
    ran
}
