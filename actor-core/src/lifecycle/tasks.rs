//! Tasks that end with their actor.

use std::{
    any::Any,
    panic::resume_unwind,
    pin::Pin,
    sync::Arc,
    task::{Context as TaskContext, Poll},
};

use actor_wire::lock;

use super::main_task::MainTask;
use crate::{
    ActorSystem, BoxFuture, Callable, CancelToken, Context,
    cell::{Job, panics::contained},
    context::{cancel::CancelOnDrop, frame::note_sent},
    push_and_tidy,
    scheduler::cohort::Membership,
    system::SharedContext,
};

impl<A: ?Sized + Callable> Context<A> {
    /// Spawns a task that ends with this actor.
    ///
    /// The usual way to bring the results of background work to the actor is [`attach`](Self::attach), or
    /// [`pipe`](Self::pipe) for one result. Use a task for work that does not call the actor.
    ///
    /// The task runs concurrently with the actor's methods. After the actor's state, it is dropped at its next await, and only
    /// then has the actor ended. That also holds if a supervisor replaces the state. If the task reaches no await within
    /// `hook_time_max` (10 s), the actor ends without it, and logs a warning.
    ///
    /// The returned token cancels the task earlier; dropping the token changes nothing. A task that holds a reference
    /// to its own actor keeps the actor alive: give it a [downgraded](crate::ActorRef::downgrade) one.
    ///
    #[doc = include_str!("../examples/tasks.md")]
    pub fn spawn_task(&self, task: impl Future<Output = ()> + Send + 'static) -> CancelToken {
        self.spawn_task_with(CancelToken::new(), Box::pin(task))
    }

    /// Spawns a [task](Self::spawn_task) that `token` cancels, and returns that token.
    pub(super) fn spawn_task_with(&self, token: CancelToken, task: BoxFuture<'static, ()>) -> CancelToken {
        // Without a runtime the task is dropped.
        self.shared().own(token, task, &|task| drop(self.system().execute(task)))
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
        let me = self.me.upgrade();
        let context = self.for_call(None);
        let state = self.state_mark();
        let work = Box::pin(async move {
            let ran = contained(Box::pin(async move { main(context).await })).await;
            // The state may have ended during the last poll. The next one must not end with this work.
            let Some(me) = me else { return };
            if state.has_ended() {
                return;
            }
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
        let spawn = |task| drop(self.system().execute(Box::pin(MainTask::new(self.system(), task))));
        self.shared().own(CancelToken::new(), work, &spawn)
    }
}

impl<S: ActorSystem> SharedContext<S> {
    /// Lets `spawn` run a future as a task that ends with the state. Returns `token`, which ends it earlier.
    fn own(
        &self,
        token: CancelToken,
        future: BoxFuture<'static, ()>,
        spawn: &dyn Fn(BoxFuture<'static, ()>),
    ) -> CancelToken {
        note_sent();
        let mut tokens = lock(&self.tokens);
        let ended = CancelOnDrop(token.clone());
        // The main work has a context of its own, which it may still use while the state ends.
        let Some(kept) = &mut *tokens else { return token };
        push_and_tidy(kept, token.clone(), |token| !token.is_cancelled());
        let task = OwnedTask { future, ended, _counted: self.tasks.join() };
        drop(tokens);
        spawn(Box::pin(task));
        token
    }
}

/// A task of an actor. The fields are dropped in this order, also after a panic.
struct OwnedTask {
    future: BoxFuture<'static, ()>,
    /// Lets the context forget the token.
    ended: CancelOnDrop,
    _counted: Arc<Membership>,
}

impl Future for OwnedTask {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut TaskContext<'_>) -> Poll<()> {
        if self.ended.0.poll(cx.waker()) { Poll::Ready(()) } else { self.future.as_mut().poll(cx) }
    }
}
