//! The pending methods of a reentrant actor.
//!
//! Only the thread that has their set may run one of them, or begin another. That is the actor's activity, or a caller that
//! has borrowed the set from the mailbox.

use std::{
    any::Any,
    pin::Pin,
    sync::Arc,
    task::{Context as TaskContext, Poll, Waker},
};

use super::{
    actor_cell::{ActorCell, CellState, JobEnd, Ran},
    held::Borrowed,
    mailbox::NextShared,
    running_job::{Interruption, PendingJob, RunningJob},
    spare,
};
use crate::{
    BoxFuture, Context, DistributedActor, Measured,
    scheduler::{future_set::FutureSet, pool::note_use},
    system::{Job, LendOf, lend::Lent},
};

/// The state of a reentrant actor, and the methods that share it.
pub(super) struct PendingSet<A: DistributedActor> {
    jobs: FutureSet<PendingJob<A::System>>,
    lent: Lent<A, Context<A>>,
    /// Set if the actor has to end.
    end: Option<JobEnd>,
    /// The thread that has borrowed the set last.
    thread: usize,
}

impl<A: DistributedActor> PendingSet<A> {
    /// Takes the set from the mailbox, if a caller may begin another method now.
    #[inline]
    pub(super) fn borrow(cell: &ActorCell<A>) -> Option<Box<Self>> {
        let mut set = cell.mailbox.borrow_pending()?.downcast::<Self>().ok()?;
        note_use(&mut set.thread);
        if set.end.is_none() && set.jobs.len() < cell.mailbox.room() {
            return Some(set);
        }
        cell.mailbox.leave_pending(set);
        None
    }

    /// Returns the state for a job that has begun.
    #[inline]
    pub(super) fn lend(&self, job: &RunningJob) -> Borrowed<A> {
        let uses_context = job.method.is_some_and(|method| method.uses_context());
        let context = uses_context.then(|| Box::new(self.lent.get().1.for_call(job.scope().cloned())));
        Borrowed { lent: self.lent.clone(), context }
    }

    /// Ends a job after its first poll, or adds it to the set.
    #[inline]
    pub(super) fn settle(
        &mut self,
        cell: &ActorCell<A>,
        job: &mut RunningJob,
        polled: Poll<Result<(), Interruption>>,
        future: Option<BoxFuture<'static, ()>>,
    ) {
        let pending = match polled {
            Poll::Pending => cell.me.upgrade().map(|cell| PendingJob::new(cell, std::mem::take(job), future)),
            Poll::Ready(ran) => match job.end(cell, ran) {
                JobEnd::Done => return,
                end => {
                    self.end = Some(end);
                    None
                }
            },
        };
        // The activity has to poll the job, or to end the actor.
        let (place, waker) = self.jobs.reserve();
        self.jobs.settle(place, pending);
        waker.wake();
    }

    /// Begins a job from the mailbox.
    fn begin(&mut self, cell: &ActorCell<A>, job: Box<Job<A>>) {
        let mut running = RunningJob::default();
        let Some(job) = running.begin_queued(cell, job, Some(Measured::Always)) else { return };
        let (mut parts, mut future) = (Some((job, self.lend(&running))), None);
        let polled = running.run(cell, &mut || {
            let Some((mut job, state)) = parts.take() else { return Poll::Ready(()) };
            let share = || async move {
                let method = {
                    let (actor, context) = state.get();
                    job.work.share(actor, context)
                };
                method.await;
            };
            spare::poll_once(spare::key_of::<A>(1), share, &mut future)
        });
        self.settle(cell, &mut running, polled, future);
    }

    /// Begins the jobs that wait, and polls those that were woken: at most `jobs_max` of each.
    fn poll(&mut self, cell: &ActorCell<A>, jobs_max: usize, waker: &Waker) {
        let (mut begun, mut polled) = (0, 0);
        while self.end.is_none() {
            // Jobs that are woken from now on, perhaps by themselves, wait until the mailbox has had its turn.
            for _ in 0..self.jobs.stop_listening().min(jobs_max - polled) {
                let Some((mut job, place, waker)) = self.jobs.next_woken() else { break };
                polled += 1;
                // Requests to stop the actor are checked once for all jobs, not for each of them.
                let Poll::Ready(ran) = job.poll(false, &mut TaskContext::from_waker(&waker)) else {
                    self.jobs.settle(place, Some(job));
                    continue;
                };
                self.jobs.settle(place, None);
                if let end @ (JobEnd::Panicked | JobEnd::StoppedNow) = job.job.end(cell, ran) {
                    self.end = Some(end);
                    return;
                }
            }
            if begun == jobs_max {
                return waker.wake_by_ref();
            }
            match cell.mailbox.next_shared(self.jobs.len(), waker) {
                NextShared::Job(job) => self.begin(cell, job.into_job()),
                NextShared::StopNow => self.end = Some(JobEnd::StoppedNow),
                NextShared::None if self.jobs.listen(waker) > 0 => return waker.wake_by_ref(),
                NextShared::None => return,
            }
            begun += 1;
        }
    }

    fn is_over(&self) -> bool {
        self.end.is_some() || self.jobs.len() == 0
    }

    /// Puts the state back into its box. The callers of pending jobs are notified before the actor's end is announced.
    fn finish(self, mut state: Box<CellState<A>>) -> (Box<CellState<A>>, JobEnd) {
        let Self { jobs, lent, end, .. } = self;
        drop(jobs);
        state.refill(lent.take_back());
        (state, end.unwrap_or(JobEnd::Done))
    }
}

/// Runs a job that may interleave, and all that may run beside it, until none is left. At most `jobs_max` of them run before
/// other tasks of the thread do.
pub(super) fn interleave<A: DistributedActor>(
    cell: &Arc<ActorCell<A>>,
    mut state: Box<CellState<A>>,
    (job, lend): (Box<Job<A>>, LendOf<A>),
    jobs_max: usize,
) -> Ran<A> {
    let (actor, context) = state.take_out();
    let mut set = PendingSet { jobs: FutureSet::new(), lent: lend.0(actor, context), end: None, thread: 0 };
    cell.mailbox.begin_shared(None);
    set.begin(cell, job);
    if set.is_over() {
        return Ok(set.finish(state));
    }
    cell.mailbox.leave_pending(Box::new(set));
    Err(Box::pin(Interleaving { cell: cell.clone(), state: Some(state), jobs_max }))
}

/// The activity of an actor whose methods interleave. If it is dropped early, their callers learn that the actor was stopped.
struct Interleaving<A: DistributedActor> {
    cell: Arc<ActorCell<A>>,
    /// The empty box of the state, until it is returned.
    state: Option<Box<CellState<A>>>,
    jobs_max: usize,
}

impl<A: DistributedActor> Future for Interleaving<A> {
    type Output = (Box<CellState<A>>, JobEnd);

    fn poll(mut self: Pin<&mut Self>, cx: &mut TaskContext<'_>) -> Poll<Self::Output> {
        let taken = self.cell.mailbox.take_pending(cx.waker()).map(<Box<dyn Any + Send>>::downcast::<PendingSet<A>>);
        let Some(Ok(mut set)) = taken else { return Poll::Pending };
        set.poll(&self.cell, self.jobs_max, cx.waker());
        if let Some(state) = self.state.take_if(|_| set.is_over()) {
            return Poll::Ready(set.finish(state));
        }
        self.cell.mailbox.leave_pending(set);
        Poll::Pending
    }
}

impl<A: DistributedActor> Drop for Interleaving<A> {
    fn drop(&mut self) {
        if self.state.is_some() {
            drop(self.cell.mailbox.take_pending(Waker::noop()));
        }
    }
}
