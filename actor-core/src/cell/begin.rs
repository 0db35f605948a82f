//! The three ways in which a method begins: as a `fn`, as an `async fn`, and as one that shares its actor.
//!
//! Every method goes through one of them, whether it runs on its caller's task (`admission.rs`) or from the mailbox
//! (`activity.rs`). Its [`RunningJob`] is on the stack, and moves to the heap only if the method waits.
//!
//! `run_sync` runs a `fn`, or an `async fn` in which the macro sees no await. The method borrows the state.
//! `begin_alone` begins any other `async fn`, whose future takes the state and gives it back at its end. `begin_shared`
//! begins a `&self` method of a reentrant actor, which shares the state with the other pending methods
//! (`interleaving.rs`).

use std::{
    mem,
    pin::Pin,
    task::{Context, Poll, Waker},
};

use super::{
    ActorCell, AnyActor, CellState, JobEnd, PendingMethod,
    access::{Access, Held, Returning, no_state},
    activity::Runner,
    interleaving::PendingSet,
    pending_job::PendingJob,
    running_job::{Interruption, RunningJob, note_running},
    task::Rest,
};
use crate::{
    ActorSystem, MethodInfo, SystemError,
    cell::result_to::{MethodSource, Receiver},
    context::frame::{MethodKind, PanicText, catch_without_frame},
    scheduler::budget::{return_without_budget, without_budget},
    system::any_result::BegunMethod,
};

/// The state after a job, and how the job has ended. Or, as an error, the method if it is pending after its first poll.
pub(super) type Ran<S> = Result<(Box<CellState<S>>, JobEnd), Rest<S>>;

/// An `async fn` that has not returned at its first poll.
pub(super) enum Unfinished<S: ActorSystem> {
    Pending(BegunMethod<S>),
    Panicked(Box<CellState<S>>, PanicText),
}

impl<S: ActorSystem> ActorCell<S> {
    /// Runs a `fn`, and closes its job if it [needs one](RunningJob::is_needed). If it panics, returns the error for its caller.
    #[inline(always)]
    pub(super) fn run_sync(
        &self,
        state: &mut CellState<S>,
        method: Option<&'static MethodInfo>,
        mut job: Option<&mut RunningJob>,
        mut run: impl FnMut(&mut dyn AnyActor<S>),
    ) -> Result<(), Box<SystemError>> {
        let ran = if let Some(job) = &mut job {
            state.enter(job);
            let ran = job.run(self, || {
                without_budget(|| run(&mut *state.actor));
                // A `fn` is never pending.
                None::<()>
            });
            state.leave(job);
            ran.map(|_| job.close(self))
        } else {
            if let Some(method) = method {
                self.count_begun(method);
            }
            let _running = note_running(&self.system, method);
            let ran = catch_without_frame(|| without_budget(|| run(&mut *state.actor)));
            self.end_poll();
            ran
        };
        ran.map_err(|text| self.sync_panicked(state, method, job, text))
    }

    /// Records the panic of a `fn`, closes its job, and returns the error for its caller.
    #[cold]
    fn sync_panicked(
        &self,
        state: &CellState<S>,
        method: Option<&'static MethodInfo>,
        job: Option<&mut RunningJob>,
        text: PanicText,
    ) -> Box<SystemError> {
        // A short `fn` runs without a job, but reporting its panic needs one.
        let mut late = RunningJob::new(method, MethodKind::Sync);
        let job = job.unwrap_or(&mut late);
        state.note_panic(self, job, &text);
        let (error, _) = job.fail(self, Interruption::Panicked(text));
        Box::new(error)
    }

    /// Begins an `async fn` from the mailbox. Ends `job`, unless the method is pending.
    #[inline(always)]
    pub(super) fn begin_async(
        &self,
        state: Box<CellState<S>>,
        job: &mut RunningJob,
        source: &mut impl MethodSource<S>,
        runner: Runner<'_>,
    ) -> Ran<S> {
        match self.begin_alone(state, job, source, runner.waker()) {
            Ok(state) => Ok((state, JobEnd::Done)),
            Err(unfinished) => self.go_on_alone(unfinished, job, source, runner),
        }
    }

    /// Begins an `async fn` that has the actor to itself. If it returns at once, closes `job` and returns the state.
    #[inline(always)]
    pub(super) fn begin_alone(
        &self,
        mut state: Box<CellState<S>>,
        job: &mut RunningJob,
        source: &mut impl MethodSource<S>,
        waker: &Waker,
    ) -> Result<Box<CellState<S>>, Unfinished<S>> {
        state.enter(job);
        // The future owns the state. If it ends or panics in this poll, `returning` receives the state.
        let returning = Returning::expect();
        let polled = job.run(self, || source.begin(Access::Alone(Held::new(state)), &mut Context::from_waker(waker)));
        let mut state = match (polled, returning.take()) {
            (Ok(Some(method)), None) => return Err(Unfinished::Pending(method)),
            (Err(text), Some(state)) => return Err(Unfinished::Panicked(state, text)),
            (Ok(None), Some(state)) => state,
            // The future has the state exactly as long as it is pending.
            _ => no_state(),
        };
        state.leave(job);
        job.close(self);
        Ok(state)
    }

    /// Ends the job of a method that has panicked, or returns the rest of one that is pending.
    #[inline(never)]
    pub(super) fn go_on_alone(
        &self,
        unfinished: Unfinished<S>,
        job: &mut RunningJob,
        source: &mut impl MethodSource<S>,
        runner: Runner<'_>,
    ) -> Ran<S> {
        let receiver = self.let_caller_wait(job, source);
        match unfinished {
            Unfinished::Panicked(state, text) => Ok(self.end_alone(state, job, Err(Interruption::Panicked(text)))),
            Unfinished::Pending(method) => {
                let future = receiver.send_later(method);
                let mut pending = Box::pin(Alone(PendingJob::new(self.arc(), mem::take(job), future)));
                let Runner::Task(waker) = runner else { return Err(Rest::Method(pending)) };
                pending.0.wait_on_task(waker);
                Err(Rest::Waiting(pending))
            }
        }
    }

    /// Ends the job of an `async fn` that had the actor to itself, once the state has come back from its future.
    #[inline]
    fn end_alone(
        &self,
        mut state: Box<CellState<S>>,
        job: &mut RunningJob,
        ran: Result<(), Interruption>,
    ) -> (Box<CellState<S>>, JobEnd) {
        state.leave(job);
        if let Err(Interruption::Panicked(text)) = &ran {
            state.note_panic(self, job, text);
        }
        (state, job.end(self, ran))
    }

    /// Begins a method beside those that are pending in `set`. Ends `job`, or adds it to them.
    pub(super) fn begin_shared(
        &self,
        set: &mut PendingSet<S>,
        job: &mut RunningJob,
        source: &mut impl MethodSource<S>,
    ) {
        let access = Access::Shared(set.lend(job));
        let is_async = job.frame.method.is_some_and(MethodInfo::is_async);
        let begin = || source.begin(access, &mut Context::from_waker(Waker::noop()));
        // A `fn` cannot yield, so it must not run out of tokio's budget.
        let polled = job.run(self, || if is_async { begin() } else { return_without_budget(begin).flatten() });
        // `Ok(None)` means that the method has returned. What remains is a panic or a pending method.
        let Some(polled) = polled.transpose() else { return job.close(self) };
        let receiver = self.let_caller_wait(job, source);
        match polled {
            Err(text) => set.note_end(job.end(self, Err(Interruption::Panicked(text)))),
            Ok(method) => {
                let pending = PendingJob::new(self.arc(), mem::take(job), receiver.send_later(method));
                set.add(Some(pending));
            }
        }
    }

    /// Lets the caller wait for a method that has not returned. Returns where its result goes.
    #[inline]
    fn let_caller_wait(&self, job: &mut RunningJob, source: &mut impl MethodSource<S>) -> Receiver<S> {
        let (receiver, call) = source.wait(job.frame.header.as_ref());
        if let Some(call) = call {
            job.follow_caller(self, call);
        }
        receiver
    }
}

impl<S: ActorSystem> CellState<S> {
    /// Shows a job's call in the actor's context.
    #[inline(always)]
    fn enter(&mut self, job: &RunningJob) {
        if let Some(scope) = job.frame.scope() {
            self.actor.set_scope(Some(scope.clone()));
        }
    }

    /// Removes the job's call from the actor's context, or drops a clone within that call.
    #[inline(always)]
    pub(super) fn leave(&mut self, job: &RunningJob) {
        if job.frame.scope().is_some() {
            if job.frame.is_on_clone { self.drop_clone(job) } else { self.actor.set_scope(None) }
        }
    }

    /// Drops the user's value as a part of its call, so that the messages of its `Drop` have the call's trace and metadata.
    #[cold]
    fn drop_clone(&mut self, job: &RunningJob) {
        drop(job.frame.catch(None, || self.actor.clear()));
    }
}

/// Returns the rest of a job that has the actor to itself.
pub(super) fn pending_alone<S: ActorSystem>(job: PendingJob<S>) -> PendingMethod<S> {
    Box::pin(Alone(job))
}

/// The future of a pending method that has the actor to itself. It returns the state when the method ends.
struct Alone<S: ActorSystem>(PendingJob<S>);

/// Nothing in it is structurally pinned.
impl<S: ActorSystem> Unpin for Alone<S> {}

impl<S: ActorSystem> Future for Alone<S> {
    type Output = (Box<CellState<S>>, JobEnd);

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let pending = &mut self.0;
        let returning = Returning::expect();
        let (Poll::Ready(ran), Some(state)) = (pending.poll(cx), returning.take()) else { return Poll::Pending };
        Poll::Ready(pending.cell.end_alone(state, &mut pending.job, ran))
    }
}

/// Dropping a pending method releases the state that its future owns, which then has to be ended.
impl<S: ActorSystem> Drop for Alone<S> {
    fn drop(&mut self) {
        if !self.0.is_pending() {
            return;
        }
        let returning = Returning::expect();
        self.0.abandon();
        if let Some(mut state) = returning.take() {
            state.leave(&self.0.job);
            self.0.cell.discard(state);
        }
    }
}
