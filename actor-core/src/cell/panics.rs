//! What a panic means for an actor: it ends, unless it was spawned with `resume_after_panic`.

use std::future::poll_fn;

use actor_wire::drop_safely;

use super::{ActorCell, CellState, JobEnd, running_job::RunningJob};
use crate::{ActorSystem, BoxFuture, Terminated, catch_panic, context::frame::PanicText};

impl<S: ActorSystem> ActorCell<S> {
    pub(crate) fn resumes_after_panic(&self) -> bool {
        self.rare.as_ref().is_some_and(|rare| rare.options.resumes_after_panic)
    }

    /// Returns `true` if the actor goes on when this job panics.
    pub(super) fn outlives_panic_of(&self, job: &RunningJob) -> bool {
        (self.resumes_after_panic() || job.frame.is_on_clone) && !job.is_hook()
    }

    /// Returns what the panic of a `fn` from the mailbox means for the actor. Hooks never run as such a job.
    #[cold]
    pub(super) fn end_of_panicked_fn(&self) -> JobEnd {
        if self.resumes_after_panic() { JobEnd::Done } else { JobEnd::Panicked }
    }

    /// Takes the state back from a caller on whose task a method has panicked.
    #[cold]
    pub(super) fn take_back_after_panic(&self, state: Box<CellState<S>>) {
        if self.resumes_after_panic() {
            self.give_back(state);
        } else {
            self.finish_elsewhere(state, Terminated::Panicked);
        }
    }
}

impl<S: ActorSystem> CellState<S> {
    /// Records the panic of a job as the reason for the actor's end, unless the actor goes on.
    #[cold]
    pub(super) fn note_panic(&self, cell: &ActorCell<S>, job: &RunningJob, text: &PanicText) {
        if !cell.outlives_panic_of(job) {
            let text = if cell.system.settings().send_panic_text { text.as_deref() } else { None };
            self.shared().panicked(job.frame.method, text);
        }
    }
}

/// Runs a user's task and drops it. Fails with the text of its panic.
pub(crate) async fn contained<T>(mut task: BoxFuture<'_, T>) -> Result<T, Option<Box<str>>> {
    let ran = poll_fn(|cx| catch_panic(|| task.as_mut().poll(cx))?.map(Ok)).await;
    drop_safely(task);
    ran
}

/// Runs a hook whose panic does not end its actor. The panic hook reports it.
pub(crate) fn despite_panic(hook: BoxFuture<'_, ()>) -> BoxFuture<'_, ()> {
    Box::pin(async move { drop(contained(hook).await) })
}
