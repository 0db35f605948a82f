//! A job whose method waits, and what can end it early.

use std::{
    sync::Arc,
    task::{Context as TaskContext, Poll, Waker},
};

use actor_wire::now;

use super::{
    ActorCell,
    running_job::{Interruption, RunningJob},
};
use crate::{
    ActorSystem, CancelToken, Measured, Outcome,
    cell::{
        hanging::{HangWatch, IfHanging, WatchedCall},
        parts::CallParts,
        result_to::Delivering,
    },
    context::{
        frame::MethodKind,
        method_ending::{Caller, MethodEnding},
    },
    scheduler::next_task::begin_long_method,
};

/// A job that was pending at its first poll. If it is dropped before its end, its caller learns that the actor was stopped.
pub(super) struct PendingJob<S: ActorSystem> {
    pub(super) cell: Arc<ActorCell<S>>,
    pub(super) job: RunningJob,
    /// `None` once the job only has to be [ended](RunningJob::end).
    future: Option<Delivering<S>>,
    watch: HangWatch,
    /// Set if this run is measured for the estimate of its method, so that each of its polls is timed.
    measured: Option<Measured>,
}

impl<S: ActorSystem> PendingJob<S> {
    #[inline]
    pub(super) fn new(cell: Arc<ActorCell<S>>, job: RunningJob, future: Delivering<S>) -> Self {
        let measured = match job.frame.method {
            Some(_) => job.measured_for_estimate(),
            // A hook has no estimate, and so never proves short.
            None => Some(Measured::Always),
        };
        Self { cell, job, future: Some(future), watch: HangWatch::default(), measured }
    }

    /// Has `task` woken if the job is interrupted. The method has just had its first poll, with the same waker.
    #[inline]
    pub(super) fn wait_on_task(&mut self, task: &Waker) {
        let cx = &mut TaskContext::from_waker(task);
        if interruption(&self.cell, &self.job, &mut self.watch, cx).is_some() {
            // The next poll finds the same reason, before it polls the method.
            task.wake_by_ref();
        }
        self.job.takes_long(&self.cell);
    }

    pub(super) fn is_pending(&self) -> bool {
        self.future.is_some()
    }

    /// Polls the job, and drops its future when it ends.
    #[inline]
    pub(super) fn poll(&mut self, cx: &mut TaskContext<'_>) -> Poll<Result<(), Interruption>> {
        let polled = match self.measured {
            Some(measured) => self.poll_measured(measured, cx),
            None => self.poll_method(cx),
        };
        self.cell.end_poll();
        if polled.is_pending() {
            self.job.takes_long(&self.cell);
        }
        polled
    }

    /// Polls and times the method, so that long work after an await counts in its estimate.
    #[cold]
    fn poll_measured(&mut self, measured: Measured, cx: &mut TaskContext<'_>) -> Poll<Result<(), Interruption>> {
        // Only a method that has not proved short is measured always.
        let _method = if measured == Measured::Always { Some(begin_long_method()) } else { None };
        let began = now();
        let polled = self.poll_method(cx);
        if let Some(method) = self.job.frame.method {
            self.cell.measured_after_await(method, now().saturating_duration_since(began));
        }
        polled
    }

    /// Polls the method, and ends it early if it is interrupted. That is checked before the poll only if it may have
    /// happened: the deadline has a timer, the actor stops, or the call is cancelled.
    #[inline]
    fn poll_method(&mut self, cx: &mut TaskContext<'_>) -> Poll<Result<(), Interruption>> {
        let Self { cell, job, future, watch, .. } = self;
        let cancel = job.call.as_ref().and_then(|call| call.cancel.as_ref());
        let may_be_cut =
            watch.expiry.has_timer() || cell.mailbox.is_stopping() || cancel.is_some_and(CancelToken::is_cancelled);
        let task = cx.waker();
        let of_method = watch.method_waker(task);
        let _running = cell.note_on_worker(job.frame.method);
        let cut = |job: &RunningJob, _: &mut TaskContext<'_>| {
            interruption(cell, job, watch, &mut TaskContext::from_waker(task))
        };
        let cx = &mut TaskContext::from_waker(of_method.as_ref().unwrap_or(task));
        job.poll(&cell.system, Some(&**cell), future, may_be_cut, cut, cx)
    }

    /// Ends the job if it is pending. A panic while its locals are dropped is reported, but changes nothing.
    pub(super) fn abandon(&mut self) {
        if self.is_pending() {
            drop(self.job.drop_future(&self.cell.system, Some(&*self.cell), &mut self.future));
            self.job.end(&self.cell, Err(Interruption::StoppedNow));
        }
    }
}

impl<S: ActorSystem> Drop for PendingJob<S> {
    fn drop(&mut self) {
        self.abandon();
    }
}

/// Returns why a pending job has to end early, if it has to. Otherwise its task is woken when it has to.
#[inline]
fn interruption<S: ActorSystem>(
    cell: &ActorCell<S>,
    job: &RunningJob,
    watch: &mut HangWatch,
    cx: &mut TaskContext<'_>,
) -> Option<Interruption> {
    // For methods that run side by side, their set or their server's front checks this once.
    if job.frame.kind != MethodKind::Shared && !job.frame.is_on_clone && cell.mailbox.poll_stop_now(cx.waker()) {
        return Some(Interruption::StoppedNow);
    }
    let method = job.frame.method?;
    let call = job.call.as_deref();
    let ending = cell.ending_of(method);
    // The choice of an actor or a node is about the delegated reply.
    if ending == MethodEnding::Cancellable
        && (method.is_cancellable() || !method.is_delegating())
        && let Some(call) = call
    {
        let interruption = Interruption::of_caller(call, &mut watch.expiry, &cell.system, cx);
        if interruption.is_some() || call.header.deadline.is_some() {
            return interruption;
        }
    }
    let caller = call.map_or(Caller::Absent, CallParts::caller);
    if caller == Caller::Local && !call?.answer.as_ref()?.poll_given_up(cx.waker()) {
        return None;
    }
    let watched = WatchedCall {
        actor: cell,
        cell: &cell.me,
        method,
        caller,
        cancel: call.and_then(|call| call.cancel.as_ref()),
        times: call.map(|call| &call.header),
        if_hanging: IfHanging::of_method(method, ending, caller),
    };
    if watch.poll(&watched, cx).is_pending() {
        return None;
    }
    Some(Interruption::GivenUp(call?.header.given_up(Outcome::Unknown)))
}
