//! The pending methods of a reentrant actor.
//!
//! Only the thread that has their set may run one of them, or begin another. That is the actor's *activity* (the code
//! that holds its state), or a caller that has borrowed the set from the mailbox.

use std::{
    any::Any,
    mem,
    pin::Pin,
    sync::Arc,
    task::{Context as TaskContext, Poll, Waker},
};

use actor_wire::drop_safely;

use super::{
    ActorCell, CellState, Envelope, JobEnd,
    access::{Borrowed, LentState, no_state},
    begin::Ran,
    mailbox::NextShared,
    pending_job::PendingJob,
    running_job::RunningJob,
    task::Rest,
};
use crate::{
    ActorSystem,
    scheduler::{budget::has_budget_remaining, estimate::Estimate, future_set::FutureSet, next_task::wake_actor},
};

/// The state of a reentrant actor, and the methods that share it.
pub(super) struct PendingSet<S: ActorSystem> {
    jobs: FutureSet<PendingJob<S>>,
    /// How many of them take no place under the actor's concurrency.
    nested: usize,
    lent: Arc<dyn LentState<S>>,
    /// Set if the actor has to end.
    end: Option<JobEnd>,
}

impl<S: ActorSystem> PendingSet<S> {
    /// Takes the set from the mailbox, if a caller may begin another method now.
    #[inline]
    pub(super) fn borrow(cell: &ActorCell<S>) -> Option<Box<Self>> {
        let set = cell.mailbox.borrow_pending()?.downcast::<Self>().ok()?;
        if set.end.is_none() && set.places_taken() < cell.concurrency().unwrap_or(cell.mailbox.room()) {
            return Some(set);
        }
        cell.mailbox.leave_pending(set);
        None
    }

    /// Lends the shared state to a job that has begun. If its method takes a context, that gets the job's scope.
    #[inline]
    pub(super) fn lend(&self, job: &RunningJob) -> Borrowed<S> {
        let context = match (job.frame.scope(), job.frame.method) {
            (Some(scope), Some(method)) if method.uses_context() => Some(self.lent.context_for(scope.clone())),
            _ => None,
        };
        Borrowed { lent: self.lent.clone(), context }
    }

    /// Notes how a job has ended at its first poll.
    pub(super) fn note_end(&mut self, end: JobEnd) {
        if !matches!(end, JobEnd::Done) {
            self.end = Some(end);
            self.add(None);
        }
    }

    /// Adds a pending job to the set, and wakes the activity to poll it. `None` only wakes it, so that it finds `end`.
    pub(super) fn add(&mut self, job: Option<PendingJob<S>>) {
        if job.as_ref().is_some_and(|pending| pending.job.is_nested()) {
            self.nested += 1;
        }
        wake_actor(self.jobs.add_woken(job));
    }

    /// Begins a job from the mailbox.
    fn begin(&mut self, cell: &ActorCell<S>, queued: Envelope<S>) {
        let Envelope::Job(mut queued) = queued else { return };
        // A mark passes by being dropped.
        if queued.head.method.is_none() {
            return;
        }
        let mut job = RunningJob::new(queued.head.method, queued.head.kind);
        let estimate = queued.head.method.map_or(Estimate::UNKNOWN, |method| cell.estimate(method));
        let _method = cell.prepare_thread(queued.head.method, estimate);
        if job.begin_queued(cell, &mut queued.head, estimate.mode.measured()) {
            return cell.begin_shared(self, &mut job, &mut Some(queued));
        }
        drop_safely(queued);
    }

    /// Begins the jobs that wait, and polls those that were woken: at most `jobs_max` of each.
    fn poll(&mut self, cell: &ActorCell<S>, jobs_max: usize, waker: &Waker) {
        let mut begun = 0;
        let mut polled = 0;
        while self.end.is_none() {
            // Jobs that are woken from now on, perhaps by themselves, wait until the mailbox has had its turn.
            let woken = self.jobs.stop_listening();
            for _ in 0..woken.min(jobs_max - polled) {
                if !has_budget_remaining() {
                    break;
                }
                let Some((mut job, place, waker)) = self.jobs.next_woken() else { break };
                polled += 1;
                let Poll::Ready(ran) = job.poll(&mut TaskContext::from_waker(&waker)) else {
                    self.jobs.settle(place, Some(job));
                    continue;
                };
                self.jobs.settle(place, None);
                if job.job.is_nested() {
                    self.nested -= 1;
                }
                if let end @ (JobEnd::Panicked | JobEnd::StoppedNow) = job.job.end(cell, ran) {
                    self.end = Some(end);
                    return;
                }
            }
            // Yield to the other tasks of this thread, and go on afterwards.
            if begun == jobs_max {
                return waker.wake_by_ref();
            }
            match cell.mailbox.next_shared(self.places_taken(), waker) {
                NextShared::Job(job) => self.begin(cell, job),
                NextShared::StopNow => self.end = Some(JobEnd::StoppedNow),
                NextShared::None if self.jobs.listen(waker) > 0 => return waker.wake_by_ref(),
                NextShared::None => return,
            }
            begun += 1;
        }
    }

    fn places_taken(&self) -> usize {
        self.jobs.len() - self.nested
    }

    /// Returns `true` if the actor has to end, or no method is pending any more.
    fn is_over(&self) -> bool {
        self.end.is_some() || self.jobs.len() == 0
    }

    /// Puts the state back into its box. The callers of pending jobs are notified before the actor's end is announced.
    fn finish(self, mut state: Box<CellState<S>>) -> (Box<CellState<S>>, JobEnd) {
        let Self { jobs, lent, end, .. } = self;
        drop(jobs);
        lent.give_back(&mut *state.actor);
        (state, end.unwrap_or(JobEnd::Done))
    }
}

/// Runs a job that may interleave, and all that may run beside it, until none is left. At most `jobs_max` of them run before
/// other tasks of the thread do.
pub(super) fn interleave<S: ActorSystem>(
    cell: &Arc<ActorCell<S>>,
    mut state: Box<CellState<S>>,
    job: Envelope<S>,
    jobs_max: usize,
) -> Ran<S> {
    let Some(lend) = job.method().and_then(|method| cell.entry(method)?.lend?()) else { no_state() };
    let mut set = PendingSet { jobs: FutureSet::new(), nested: 0, lent: lend.0(&mut *state.actor), end: None };
    cell.mailbox.begin_shared(None);
    if let Some(concurrency) = cell.concurrency() {
        cell.mailbox.limit_shared(concurrency);
    }
    set.begin(cell, job);
    if set.is_over() {
        return Ok(set.finish(state));
    }
    cell.mailbox.leave_pending(Box::new(set));
    let has_to_yield = cell.belongs_to_pool();
    Err(Rest::Method(Box::pin(Interleaving { cell: cell.clone(), state: Some(state), jobs_max, has_to_yield })))
}

/// The activity of an actor whose methods interleave. If it is dropped early, their callers learn that the actor was stopped.
struct Interleaving<S: ActorSystem> {
    cell: Arc<ActorCell<S>>,
    /// The empty box of the state, until it is returned.
    state: Option<Box<CellState<S>>>,
    jobs_max: usize,
    /// A worker of a pool lets the other workers begin their first jobs before its second, so that they share a burst evenly.
    has_to_yield: bool,
}

impl<S: ActorSystem> Future for Interleaving<S> {
    type Output = (Box<CellState<S>>, JobEnd);

    fn poll(mut self: Pin<&mut Self>, cx: &mut TaskContext<'_>) -> Poll<Self::Output> {
        if mem::take(&mut self.has_to_yield) {
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        let taken = self.cell.mailbox.take_pending(cx.waker()).map(<Box<dyn Any + Send>>::downcast::<PendingSet<S>>);
        let Some(Ok(mut set)) = taken else { return Poll::Pending };
        set.poll(&self.cell, self.jobs_max, cx.waker());
        if set.is_over()
            && let Some(state) = self.state.take()
        {
            return Poll::Ready(set.finish(state));
        }
        self.cell.mailbox.leave_pending(set);
        Poll::Pending
    }
}

impl<S: ActorSystem> Drop for Interleaving<S> {
    fn drop(&mut self) {
        if let Some(state) = self.state.take() {
            drop(self.cell.mailbox.take_pending(Waker::noop()));
            self.cell.discard(state);
        }
    }
}
