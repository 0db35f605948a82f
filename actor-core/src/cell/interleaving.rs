//! The pending methods of a reentrant actor. One task polls them all, so that one runs at a time.

use std::{
    pin::Pin,
    task::{Context as TaskContext, Poll, Waker},
};

use super::{
    actor_cell::{ActorCell, CellState, JobEnd, StateParts},
    mailbox::NextShared,
    running_job::{Interruption, RunningJob},
};
use crate::{
    BoxFuture, CallScope, Context, DistributedActor, Measured,
    scheduler::future_set::{FutureSet, Reserved},
    system::{SharedWork, lend::Lent},
};

/// Runs a job that may interleave, and all that may run beside it, until none is left. The output says what this means
/// for the actor.
///
/// If it is dropped early, the callers of pending jobs learn that the actor was stopped.
pub(super) struct Interleaving<'a, A: DistributedActor> {
    cell: &'a ActorCell<A>,
    actor: Lent<'a, A>,
    context: &'a Context<A>,
    /// The first job, until the first poll.
    first: Option<InterleavedJob<'a, A>>,
    /// `true` if the first poll is on the caller's task, which only the first job may hold up.
    inline: bool,
    futures: FutureSet<InterleavedJob<'a, A>>,
    handled: usize,
    /// How many jobs may begin, and how many may be polled again, before other tasks of the thread run.
    handled_max: usize,
}

impl<'a, A: DistributedActor> Interleaving<'a, A> {
    /// Begins with `work`, whose turn has come.
    pub(crate) fn new(
        cell: &'a ActorCell<A>,
        state: &'a mut CellState<A>,
        (turn, work): (RunningJob<'a, A::System>, SharedWork<A>),
        inline: bool,
        (handled, handled_max): (usize, usize),
    ) -> Self {
        let StateParts { actor, context, .. } = &**state;
        let actor = work.lend(actor);
        let first = Some(InterleavedJob::new(cell, turn, work, actor, context));
        Self { cell, actor, context, first, inline, futures: FutureSet::new(), handled, handled_max }
    }

    /// Runs the jobs beside the first one. Returns `Some` if the actor has to end.
    fn poll_others(&mut self, cx: &mut TaskContext<'_>) -> Option<JobEnd> {
        // Jobs that are woken from now on, perhaps by themselves, wait for the next poll.
        let woken = self.futures.listen(cx.waker());
        if woken > self.handled_max {
            cx.waker().wake_by_ref();
        }
        for _ in 0..woken.min(self.handled_max) {
            let Some((pending, place, waker)) = self.futures.next_woken() else { break };
            if let Some(end) = self.poll_one(pending, place, &waker) {
                return Some(end);
            }
        }
        while self.handled < self.handled_max {
            let mut job = match self.cell.mailbox.next_shared(self.futures.len(), cx.waker()) {
                NextShared::Job(job) => job,
                NextShared::None => return None,
                NextShared::StopNow => return Some(JobEnd::StoppedNow),
            };
            self.handled += 1;
            let mut turn = RunningJob::of(self.cell, &mut job, Some(Measured::Always));
            let Some(mut mail) = turn.begin(self.cell, job) else { continue };
            let Some(work) = mail.take_shared() else { continue };
            if let Some(end) = self.begin(InterleavedJob::new(self.cell, turn, *work, self.actor, self.context)) {
                return Some(end);
            }
        }
        cx.waker().wake_by_ref();
        None
    }

    fn begin(&mut self, pending: InterleavedJob<'a, A>) -> Option<JobEnd> {
        let (place, waker) = self.futures.reserve();
        self.poll_one(pending, place, &waker)
    }

    /// Polls one job. Returns `Some` if the actor has to end.
    fn poll_one(&mut self, mut pending: InterleavedJob<'a, A>, place: Reserved, waker: &Waker) -> Option<JobEnd> {
        match pending.poll(&mut TaskContext::from_waker(waker)) {
            Poll::Pending => {
                self.futures.settle(place, Some(pending));
                None
            }
            Poll::Ready(ran) => {
                self.futures.settle(place, None);
                match pending.end(ran) {
                    JobEnd::Done => None,
                    end => Some(end),
                }
            }
        }
    }
}

/// Nothing in it is structurally pinned.
impl<A: DistributedActor> Unpin for Interleaving<'_, A> {}

impl<A: DistributedActor> Future for Interleaving<'_, A> {
    type Output = JobEnd;

    fn poll(self: Pin<&mut Self>, cx: &mut TaskContext<'_>) -> Poll<Self::Output> {
        let this = self.get_mut();
        let inline = std::mem::take(&mut this.inline);
        let mut end = None;
        if let Some(first) = this.first.take() {
            this.futures.listen(cx.waker());
            end = this.begin(first);
        }
        if end.is_none() && !inline {
            end = this.poll_others(cx);
        }
        match end {
            Some(end) => {
                // The callers of the pending jobs are notified before the actor's end is announced.
                this.futures = FutureSet::new();
                Poll::Ready(end)
            }
            None if this.futures.len() == 0 => Poll::Ready(JobEnd::Done),
            None => {
                this.handled = 0;
                Poll::Pending
            }
        }
    }
}

/// One job that has begun.
struct InterleavedJob<'a, A: DistributedActor> {
    /// `None` once the job has ended.
    parts: Option<(BoxFuture<'a, ()>, RunningJob<'a, A::System>)>,
    cell: &'a ActorCell<A>,
    call: Option<u64>,
}

impl<'a, A: DistributedActor> InterleavedJob<'a, A> {
    fn new(
        cell: &'a ActorCell<A>,
        turn: RunningJob<'a, A::System>,
        work: SharedWork<A>,
        actor: Lent<'a, A>,
        context: &'a Context<A>,
    ) -> Self {
        let call = turn.scope().map(CallScope::call);
        cell.mailbox.begin_shared(call);
        let future = work.run(actor, context.for_call(turn.scope().cloned()));
        Self { parts: Some((future, turn)), cell, call }
    }

    fn poll(&mut self, cx: &mut TaskContext<'_>) -> Poll<Result<(), Interruption>> {
        match &mut self.parts {
            // Requests to stop the actor are checked once for all jobs, not for each of them.
            Some((future, turn)) => turn.poll(future, &|_| false, cx),
            None => Poll::Ready(Ok(())),
        }
    }

    fn end(mut self, ran: Result<(), Interruption>) -> JobEnd {
        match self.parts.take() {
            Some((future, mut turn)) => {
                let ran = turn.drop_future(future, ran);
                turn.end(ran)
            }
            None => JobEnd::Done,
        }
    }
}

impl<A: DistributedActor> Drop for InterleavedJob<'_, A> {
    fn drop(&mut self) {
        if let Some((future, mut turn)) = self.parts.take() {
            // A panic while its locals are dropped is reported, but changes nothing: the actor ends.
            drop(turn.drop_future(future, Err(Interruption::StoppedNow)));
        }
        if let Some(call) = self.call {
            self.cell.mailbox.end_shared(call);
        }
    }
}
