//! A running job: its surroundings, its caller, and what can end it early.
//!
//! Nothing here depends on the actor's type, except for what is inlined at a job's beginning.

use std::{
    sync::Arc,
    task::{Context as TaskContext, Poll},
    time::{Duration, Instant},
};

use actor_wire::{drop_safely, now};
use tracing::Span;

use super::{
    actor_cell::{ActorCell, JobEnd},
    mailbox::LongRun,
};
use crate::{
    ActorSystem, BoxFuture, CallScope, CancelToken, DistributedActor, ErrorType, Measured, MethodInfo, Outcome,
    SystemError, TraceParent,
    call::{
        deadline::{Expiry, poll_expired},
        enqueue::panicked,
        parts::{CallParts, Opened},
        spans::{JobSpans, callee_span, note_failure},
        surroundings::{OpensScope, Surroundings, catch_within},
        trace::spans_are_wanted,
    },
    statistics::warnings::Warnings,
    system::{AnyLocalActor, DirectCall, Job, Owner},
};

/// A job that has begun. It has to be [ended](Self::end).
#[derive(Default)]
pub(crate) struct RunningJob {
    /// `None` for work that is not a method call.
    pub(super) method: Option<&'static MethodInfo>,
    /// `None` for a plain message, and while a method runs on its caller's task.
    pub(super) call: Option<Box<CallParts>>,
    pub(super) surroundings: Surroundings,
    /// Set if there is a span to run in. Boxed, since this struct is moved.
    spans: Option<Box<JobSpans>>,
    /// Set if the time to the job's end or its first await is measured.
    measured: Option<Measured>,
    time: Time,
    /// Set once the mailbox knows the job as one that waits for something.
    long: Option<u64>,
}

/// What is known of the time that a job takes.
#[derive(Default)]
enum Time {
    #[default]
    Unknown,
    Since(Instant),
    Took(Duration),
}

/// Why a job did not run to its end.
pub(crate) enum Interruption {
    Panicked(Option<Box<str>>),
    GivenUp(SystemError),
    StoppedNow,
}

impl Interruption {
    /// Converts the result of a poll whose panic was caught.
    #[inline]
    pub(super) fn of(polled: Result<Poll<()>, Option<Box<str>>>) -> Poll<Result<(), Self>> {
        polled.map_or_else(|message| Poll::Ready(Err(Self::Panicked(message))), |polled| polled.map(Ok))
    }

    /// Returns the error for the caller of the method with this name, and what it means for the actor.
    pub(crate) fn split(self, method: &str) -> (SystemError, JobEnd) {
        match self {
            Self::GivenUp(error) => (error, JobEnd::Done),
            Self::StoppedNow => (SystemError::ActorStopped { outcome: Outcome::Unknown }, JobEnd::StoppedNow),
            Self::Panicked(message) => (panicked(method, message), JobEnd::Panicked),
        }
    }

    /// Returns why the caller of a pending call no longer waits, if it does not. Otherwise the task is woken then.
    pub(crate) fn of_caller(
        call: &CallParts,
        expiry: &mut Expiry,
        system: &impl ActorSystem,
        cx: &mut TaskContext<'_>,
    ) -> Option<Self> {
        if call.cancel.as_ref().is_some_and(|cancel| cancel.poll(cx.waker())) {
            return Some(Self::GivenUp(SystemError::Cancelled));
        }
        let late = SystemError::Deadline { after: call.timeout, outcome: Outcome::Unknown };
        poll_expired(expiry, system, call.deadline?, cx).is_ready().then_some(Self::GivenUp(late))
    }
}

/// The deadline, trace and parent of a call.
type Origin = (Option<Instant>, Option<TraceParent>, Option<CallScope>);

impl RunningJob {
    /// Creates the job of a constructor, which has no cell yet. It needs no [end](Self::end).
    pub(crate) fn of_constructor(scope: CallScope, span: Option<Span>) -> Self {
        Self { surroundings: Some(scope).into(), spans: JobSpans::new(None, span), ..Self::default() }
    }

    /// Creates the job of a method that has begun without one.
    pub(super) fn of_plain(method: &'static MethodInfo, surroundings: Surroundings) -> Self {
        Self { method: Some(method), surroundings, ..Self::default() }
    }

    /// Begins a job from the mailbox. Returns `None` if the call has expired or was cancelled.
    #[inline]
    pub(super) fn begin_queued<A: DistributedActor>(
        &mut self,
        cell: &ActorCell<A>,
        mut job: Box<Job<A>>,
        measured: Option<Measured>,
    ) -> Option<Box<Job<A>>> {
        (self.method, self.call) = (job.method, job.call.take());
        if let Some(Err(error)) = self.call.as_deref().map(is_wanted) {
            if let Some(error) = error {
                self.fail(cell, error);
            }
            drop_safely(job);
            return None;
        }
        if let Some(method) = job.method {
            let origin = self.call.as_mut().map(|call| (call.deadline, call.trace, call.parent.take()));
            let span = self.call.as_mut().and_then(|call| call.span.take());
            let entered = span.as_deref().map(Span::enter);
            self.begin(cell, method, origin.unwrap_or_default(), measured);
            drop(entered);
            self.follow_caller(span);
        }
        Some(job)
    }

    /// Begins a call of `method`. This is not a constructor, so that the large struct need not be moved.
    #[inline]
    pub(super) fn begin<A: DistributedActor>(
        &mut self,
        cell: &ActorCell<A>,
        method: &'static MethodInfo,
        (deadline, trace, parent): Origin,
        measured: Option<Measured>,
    ) {
        (self.method, self.measured) = (Some(method), measured);
        cell.count_begun(method);
        let needs_scope = needs_scope(method, trace.is_some(), parent.as_ref());
        if (needs_scope || method.is_async())
            && let Some(me) = cell.me.upgrade()
        {
            self.surroundings = match needs_scope {
                true => Some(CallScope::enter_method(me.open_call(method), me, method.name(), deadline, trace, parent))
                    .into(),
                false => Surroundings::unopened(me, method, deadline, parent),
            };
        }
        if let Some(span) = callee_span(cell.system.settings(), method, &cell.id, self.scope(), || trace) {
            self.spans = JobSpans::new(None, Some(span));
        }
    }

    /// Takes over a call that has begun on its caller's task, unless the method has returned. The caller then has to wait.
    /// Returns the rest of a pending method.
    pub(super) fn take_over<S: ActorSystem>(
        &mut self,
        polled: &Poll<Result<(), Interruption>>,
        opened: &mut Opened,
        caller: &mut dyn DirectCall<S>,
    ) -> Option<BoxFuture<'static, ()>> {
        if let Poll::Ready(Ok(())) = polled {
            return None;
        }
        opened.parent = self.surroundings.parent().cloned();
        let (future, mut call) = caller.wait(opened);
        let span = call.span.take();
        self.call = Some(call);
        self.follow_caller(span);
        future
    }

    /// Keeps what ties the job to a caller on another task: its span, and whether it still waits.
    fn follow_caller(&mut self, span: Option<Box<Span>>) {
        if span.is_some() {
            self.spans = JobSpans::new(span.map(|span| *span), self.spans.take().and_then(|spans| spans.own));
        }
        if let Some(given_up) = self.call.as_ref().and_then(|call| call.cancel.as_ref())
            && self.surroundings.parent().is_some_and(|parent| parent.depth() > 0)
            && let Some(scope) = self.surroundings.open()
        {
            scope.part_from_caller_on(given_up.clone());
        }
    }

    /// Returns the scope of the call, if others can descend from it.
    #[inline]
    pub(crate) fn scope(&self) -> Option<&CallScope> {
        self.surroundings.scope()
    }

    /// Runs the job to its end or its first await. `run` has no waker: a pending job is polled again without a wake.
    pub(super) fn run<S: ActorSystem>(
        &mut self,
        cell: &dyn AnyLocalActor<S>,
        run: &mut dyn FnMut() -> Poll<()>,
    ) -> Poll<Result<(), Interruption>> {
        let started = self.measured.map(|_| now());
        ErrorType::set_latest(None);
        let polled = self.surround(&cell.system, run);
        if let Some((started, method)) = started.zip(self.method) {
            let elapsed = now().saturating_duration_since(started);
            cell.record_time(method, elapsed);
            self.time = if matches!(polled, Ok(Poll::Pending)) { Time::Since(started) } else { Time::Took(elapsed) };
        }
        Interruption::of(polled)
    }

    /// Ends the job. Its caller learns how, unless it has its answer already.
    pub(super) fn end<S: ActorSystem>(&mut self, cell: &dyn AnyLocalActor<S>, ran: Result<(), Interruption>) -> JobEnd {
        if let Some((method, scope)) = self.method.zip(self.scope()) {
            cell.leave(method, scope.call());
        }
        let Err(interruption) = ran else {
            self.took(cell);
            return JobEnd::Done;
        };
        let (error, end) = interruption.split(self.method.map_or("when_local", MethodInfo::name));
        self.fail(cell, error);
        end
    }

    /// Polls the job's future, and drops it when it ends.
    ///
    /// `cut` returns why the job has to end early, if it has to. Unless the job `may_be_cut` already, it is called only
    /// after the poll: most jobs end there, and need not have left their waker anywhere.
    #[inline(always)]
    pub(crate) fn poll(
        &mut self,
        system: &impl ActorSystem,
        future: &mut Option<BoxFuture<'_, ()>>,
        may_be_cut: bool,
        mut cut: impl FnMut(&Self, &mut TaskContext<'_>) -> Option<Interruption>,
        cx: &mut TaskContext<'_>,
    ) -> Poll<Result<(), Interruption>> {
        let mut interruption = if may_be_cut { cut(self, cx) } else { None };
        if interruption.is_none() {
            let Some(pending) = future else { return Poll::Ready(Ok(())) };
            ErrorType::set_latest(None);
            match self.surround(system, &mut || pending.as_mut().poll(cx)) {
                Ok(Poll::Ready(())) => {
                    // A future that has ended holds nothing of the user's.
                    *future = None;
                    return Poll::Ready(Ok(()));
                }
                Ok(Poll::Pending) if may_be_cut => {}
                Ok(Poll::Pending) => interruption = cut(self, cx),
                Err(message) => interruption = Some(Interruption::Panicked(message)),
            }
        }
        let Some(interruption) = interruption else { return Poll::Pending };
        Poll::Ready(Err(match (interruption, self.drop_future(system, future)) {
            (Interruption::GivenUp(_) | Interruption::StoppedNow, Err(message)) => Interruption::Panicked(message),
            (interruption, _) => interruption,
        }))
    }

    /// Drops the job's future. If the method was cancelled half-way, its locals are dropped now, as if it had returned.
    fn drop_future(
        &mut self,
        system: &impl ActorSystem,
        future: &mut Option<BoxFuture<'_, ()>>,
    ) -> Result<(), Option<Box<str>>> {
        let mut future = future.take();
        let dropped = self.surround(system, &mut || {
            future = None;
            Poll::Ready(())
        });
        dropped.map(drop)
    }

    /// Runs `run` as a part of the call.
    fn surround(
        &mut self,
        system: &impl ActorSystem,
        run: &mut dyn FnMut() -> Poll<()>,
    ) -> Result<Poll<()>, Option<Box<str>>> {
        let _running = self.method.and_then(|method| system.statistics()?.note_running(method));
        let _entered = self.spans.as_deref().map(JobSpans::enter);
        let (may_yield, mut polled) = (self.method.is_none_or(MethodInfo::is_async), Poll::Pending);
        catch_within(&mut self.surroundings, may_yield, &mut || polled = run()).map(|()| polled)
    }

    /// Makes a method that waits for something known to tools. One that only waits for actors of its own thread is over
    /// before this is called.
    fn takes_long<S: ActorSystem>(&mut self, cell: &dyn AnyLocalActor<S>) {
        // From now on, the time is known exactly.
        self.measured = Some(Measured::Always);
        let since = if let Time::Since(since) = self.time { since } else { now() };
        self.time = Time::Since(since);
        let run = LongRun { method: self.method, since: Some(since), parent: self.surroundings.parent().cloned() };
        self.long = Some(cell.begin_long(run));
        self.set_waiting(&cell.system, true);
    }

    fn set_waiting(&self, system: &impl ActorSystem, is_waiting: bool) {
        if let Some((method, statistics)) = self.method.zip(system.statistics()) {
            statistics.set_waiting(method, is_waiting);
        }
    }

    /// Records how long the call has taken.
    fn took<S: ActorSystem>(&mut self, cell: &dyn AnyLocalActor<S>) {
        if let Some(number) = self.long.take() {
            cell.end_long(number);
            self.set_waiting(&cell.system, false);
        }
        let (Some(method), Some(measured)) = (self.method, self.measured) else { return };
        let elapsed = match self.time {
            Time::Unknown => return,
            Time::Since(since) => now().saturating_duration_since(since),
            Time::Took(elapsed) => elapsed,
        };
        if let Some(statistics) = cell.system.statistics() {
            statistics.method_took(method, elapsed, measured);
        }
    }

    /// Reports that the job has failed.
    #[cold]
    fn fail<S: ActorSystem>(&mut self, cell: &dyn AnyLocalActor<S>, error: SystemError) {
        ErrorType::set_latest(Some(ErrorType::of(&error)));
        self.took(cell);
        if let Some(span) = self.spans.as_ref().and_then(|spans| spans.own.as_ref()) {
            span.in_scope(|| note_failure(&error));
        }
        match self.call.take().and_then(|call| call.answer) {
            Some(answer) => answer.fail(error),
            None => cell.dead_letter(self.method, error),
        }
    }
}

/// Returns `true` if a call needs its scope from the beginning, and not only when its method calls another actor.
#[inline]
pub(super) fn needs_scope(method: &MethodInfo, has_trace: bool, parent: Option<&CallScope>) -> bool {
    method.uses_context()
        || parent.is_some_and(|parent| parent.metadata().is_some())
        || (method.is_async() && (has_trace || spans_are_wanted()))
}

/// A job that was pending at its first poll. If it is dropped before its end, its caller learns that the actor was stopped.
pub(super) struct PendingJob<S: ActorSystem> {
    pub(super) cell: Arc<dyn AnyLocalActor<S>>,
    pub(super) job: RunningJob,
    /// `None` once the job only has to be [ended](RunningJob::end).
    future: Option<BoxFuture<'static, ()>>,
    /// The timer of the job's deadline, once it is needed.
    expiry: Expiry,
}

impl<S: ActorSystem> PendingJob<S> {
    pub(super) fn new(
        cell: Arc<dyn AnyLocalActor<S>>,
        job: RunningJob,
        future: Option<BoxFuture<'static, ()>>,
    ) -> Self {
        Self { cell, job, future, expiry: None }
    }

    /// Polls the job, and drops its future when it ends. `is_alone` makes it watch for requests to stop the actor.
    pub(super) fn poll(&mut self, is_alone: bool, cx: &mut TaskContext<'_>) -> Poll<Result<(), Interruption>> {
        let Self { cell, job, future, expiry } = self;
        let cancel = job.call.as_ref().and_then(|call| call.cancel.as_ref());
        let may_be_cut = expiry.is_some() || cell.is_stopping() || cancel.is_some_and(CancelToken::is_cancelled);
        let cut = |job: &RunningJob, cx: &mut TaskContext<'_>| {
            if is_alone && cell.poll_stop_now(cx.waker()) {
                return Some(Interruption::StoppedNow);
            }
            let (call, method) = job.call.as_ref().zip(job.method)?;
            let completes = cell.completes_method(method);
            if completes.unwrap_or(call.is_local || call.cancel.is_none()) {
                return None;
            }
            let interruption = Interruption::of_caller(call, expiry, &cell.system, cx)?;
            if completes.is_none() && method.is_exclusive() {
                warn_of_cut(&cell.system, method);
            }
            Some(interruption)
        };
        let polled = job.poll(&cell.system, future, may_be_cut, cut, cx);
        if polled.is_pending() && job.long.is_none() {
            job.takes_long(&**cell);
        }
        polled
    }

    /// Ends the job if it is pending. A panic while its locals are dropped is reported, but changes nothing.
    pub(super) fn abandon(&mut self) {
        if self.future.is_some() {
            drop(self.job.drop_future(&self.cell.system, &mut self.future));
            self.job.end(&*self.cell, Err(Interruption::StoppedNow));
        }
    }
}

impl<S: ActorSystem> Drop for PendingJob<S> {
    fn drop(&mut self) {
        self.abandon();
    }
}

impl<S: ActorSystem> dyn AnyLocalActor<S> + '_ {
    /// Returns what was chosen for `method` if its caller gives up: see [`Settings::completes`](crate::Settings::completes).
    pub(crate) fn completes_method(&self, method: &MethodInfo) -> Option<bool> {
        // Half a change of an entity would be saved.
        if method.completes() || (method.is_exclusive() && self.owner().is_some_and(Owner::sees_jobs)) {
            return Some(true);
        }
        method.is_cancellable().then_some(false).or(self.completes()).or(self.system.settings().completes)
    }
}

#[cold]
fn warn_of_cut(system: &impl ActorSystem, method: &'static MethodInfo) {
    static WITHOUT_STATISTICS: Warnings = Warnings::new();
    if system.statistics().map_or(&WITHOUT_STATISTICS, |statistics| &statistics.cut_methods).is_first(method) {
        tracing::warn!(
            target: "distributed_actor",
            "`{}` takes `&mut self`, and was cut short at an await because its caller gave up, so its actor may be half \
             changed; mark it `#[distributed(complete)]` to let it finish, or `#[distributed(cancellable)]` to allow this",
            method.name()
        );
    }
}

/// Checks that the call still has to run. The error says why not; it is `None` if the caller has given up.
fn is_wanted(call: &CallParts) -> Result<(), Option<SystemError>> {
    match &call.answer {
        // No local caller waits for the result: this is a call from another node, or a one-way message.
        _ if (call.cancel.is_some() || call.answer.is_none())
            && call.deadline.is_some_and(|deadline| deadline <= now()) =>
        {
            Err(Some(SystemError::Deadline { after: call.timeout, outcome: Outcome::NotExecuted }))
        }
        _ if call.cancel.as_ref().is_some_and(CancelToken::is_cancelled) => Err(Some(SystemError::Cancelled)),
        Some(answer) if !answer.begin() => Err(None),
        _ => Ok(()),
    }
}
