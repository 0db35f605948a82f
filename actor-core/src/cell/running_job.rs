//! A running job: its surroundings, its caller, and what can end it early.

use std::{
    task::{Context as TaskContext, Poll, Waker},
    time::{Duration, Instant},
};

use actor_wire::{drop_safely, now};

use super::{
    actor_cell::{ActorCell, CellState, JobEnd, PendingMethod},
    mailbox::{LongRun, MailboxItem},
};
use crate::{
    ActorSystem, BoxFuture, CallScope, CancelToken, Context, DeadLetter, DistributedActor, ErrorType, Measured,
    MethodInfo, Outcome, SystemError,
    call::{
        deadline::{Expiry, poll_expired},
        parts::CallParts,
        spans::{callee_span, note_failure},
        surroundings::{Surroundings, within},
    },
    catch_panic,
    statistics::counting::{note_running, took},
    system::{AnyLocalActor, Envelope, report},
};

/// The state after a job, and how the job has ended. Or, as an error, the method if it is pending after its first
/// poll. It is then polled again without being woken.
pub(crate) type Ran<A> = Result<(Box<CellState<A>>, JobEnd), PendingMethod<A>>;

/// A job that runs. If it is dropped before its end, its caller learns that the actor was stopped.
pub(super) struct RunningJob<'a, S: ActorSystem> {
    cell: &'a dyn JobCell<S>,
    system: &'a S,
    /// `None` for the work of `when_local`.
    method: Option<&'static MethodInfo>,
    call: Option<Box<CallParts>>,
    is_over: bool,
    surroundings: Surroundings,
    /// Set if a tracing subscriber wants it. Boxed, since this struct is moved.
    span: Option<Box<tracing::Span>>,
    /// `true` if the job was polled before.
    begun: bool,
    /// Set if the time to the job's end or its first await is measured.
    measured: Option<Measured>,
    time: Time,
    /// Set once the mailbox knows the job as one that waits for something.
    long: Option<u64>,
    /// The timer of the job's deadline, once it is needed.
    expiry: Expiry,
}

/// What a running job needs of an actor's cell. The rest does not depend on the actor's type, and is compiled once.
trait JobCell<S: ActorSystem>: AnyLocalActor<S> {
    fn record_time(&self, method: &'static MethodInfo, elapsed: Duration);
    fn begin_long(&self, run: LongRun) -> u64;
    fn end_long(&self, number: u64);
}

impl<A: DistributedActor> JobCell<A::System> for ActorCell<A> {
    fn record_time(&self, method: &'static MethodInfo, elapsed: Duration) {
        self.measured(method, elapsed);
    }

    fn begin_long(&self, run: LongRun) -> u64 {
        self.mailbox.begin_long(run)
    }

    fn end_long(&self, number: u64) {
        self.mailbox.end_long(number);
    }
}

/// What is known of the time that a job takes.
enum Time {
    Unknown,
    Since(Instant),
    Took(Duration),
}

/// Why a job did not run to its end.
pub(super) enum Interruption {
    Panicked(Option<Box<str>>),
    GivenUp(SystemError),
    StoppedNow,
}

impl<'a, S: ActorSystem> RunningJob<'a, S> {
    /// Takes over the call of a job from the mailbox. [`begin`](Self::begin) is a second step, so that this large struct
    /// need not be moved.
    #[inline]
    pub(crate) fn of<A: DistributedActor<System = S>>(
        cell: &'a ActorCell<A>,
        mail: &mut Envelope<A>,
        measured: Option<Measured>,
    ) -> Self {
        Self::new(cell, mail.method(), mail.take_call(), measured)
    }

    /// Takes over a one-way message that was polled once.
    pub(super) fn of_polled<A: DistributedActor<System = S>>(
        cell: &'a ActorCell<A>,
        method: &'static MethodInfo,
        surroundings: Surroundings,
    ) -> Self {
        let mut job = Self::new(cell, Some(method), None, None);
        (job.surroundings, job.begun) = (surroundings, true);
        job
    }

    #[inline]
    fn new<A: DistributedActor<System = S>>(
        cell: &'a ActorCell<A>,
        method: Option<&'static MethodInfo>,
        call: Option<Box<CallParts>>,
        measured: Option<Measured>,
    ) -> Self {
        Self {
            cell,
            system: &cell.system,
            method,
            is_over: false,
            surroundings: Surroundings::default(),
            span: None,
            begun: false,
            measured,
            time: Time::Unknown,
            long: None,
            call,
            expiry: None,
        }
    }

    /// Begins the job, and returns it. Returns `None` if the call has expired or was cancelled.
    #[inline]
    pub(crate) fn begin<A: DistributedActor<System = S>>(
        &mut self,
        cell: &ActorCell<A>,
        mail: Envelope<A>,
    ) -> Option<Envelope<A>> {
        if let Some(Err(error)) = self.call.as_deref().map(is_wanted) {
            match error {
                Some(error) => self.fail(error),
                None => self.is_over = true,
            }
            drop_safely(mail);
            return None;
        }
        if let Some(method) = self.method {
            cell.count_begun(method);
            let (deadline, trace, parent) = match &mut self.call {
                Some(call) => (call.deadline, call.trace, call.parent.take()),
                None => (None, None, None),
            };
            if self.call.is_none() && method.is_async() && !mail.is_shared() {
                self.surroundings = cell.surround_message(method);
            } else if method.is_async()
                || method.uses_context()
                || parent.as_ref().is_some_and(|parent| parent.metadata().is_some())
            {
                self.surroundings = cell.open_scope(method, deadline, trace, parent).into();
            }
            self.span = callee_span(cell.system.settings(), method, &cell.id, self.scope(), || trace).map(Box::new);
        }
        Some(mail)
    }

    /// Returns the running method, or `None` for the work of `when_local`.
    pub(crate) fn method(&self) -> Option<&'static MethodInfo> {
        self.method
    }

    /// Returns the scope of the call, if others can descend from it.
    pub(crate) fn scope(&self) -> Option<&CallScope> {
        self.surroundings.scope()
    }

    /// Runs work that is not a future.
    pub(crate) fn run(&mut self, run: &mut dyn FnMut()) -> Result<(), Interruption> {
        self.surround(run).map_err(Interruption::Panicked)
    }

    /// Polls the job's future. `stopped` returns `true` if the whole actor has to end.
    pub(crate) fn poll(
        &mut self,
        future: &mut BoxFuture<'_, ()>,
        stopped: &dyn Fn(&Waker) -> bool,
        cx: &mut TaskContext<'_>,
    ) -> Poll<Result<(), Interruption>> {
        if self.begun
            && let Some(cut) = self.cut(stopped, cx)
        {
            return Poll::Ready(Err(cut));
        }
        let first = !std::mem::replace(&mut self.begun, true);
        let started = (first && self.measured.is_some()).then(now);
        ErrorType::set_latest(None);
        let polled = self.surround(|| future.as_mut().poll(cx));
        if let Some(started) = started {
            let elapsed = self.measured(started);
            self.time = if matches!(polled, Ok(Poll::Pending)) { Time::Since(started) } else { Time::Took(elapsed) };
        }
        match polled {
            Ok(Poll::Ready(())) => Poll::Ready(Ok(())),
            Ok(Poll::Pending) if first => match self.cut(stopped, cx) {
                Some(cut) => Poll::Ready(Err(cut)),
                None => Poll::Pending,
            },
            Ok(Poll::Pending) => {
                self.takes_long();
                Poll::Pending
            }
            Err(message) => Poll::Ready(Err(Interruption::Panicked(message))),
        }
    }

    /// Drops the job's future. If the method was cancelled half-way, its locals are dropped now, as if it had returned.
    pub(super) fn drop_future(
        &mut self,
        future: BoxFuture<'_, ()>,
        ran: Result<(), Interruption>,
    ) -> Result<(), Interruption> {
        let dropped = self.surround(|| drop(future));
        match (ran, dropped) {
            (Err(Interruption::GivenUp(_) | Interruption::StoppedNow), Err(message)) => {
                Err(Interruption::Panicked(message))
            }
            (ran, _) => ran,
        }
    }

    /// Ends a job that had the actor to itself. A panic is recorded as the reason for the actor's end.
    pub(super) fn end_in<A: DistributedActor>(
        &mut self,
        cell: &ActorCell<A>,
        context: &Context<A>,
        ran: Result<(), Interruption>,
    ) -> JobEnd {
        if self.scope().is_some() {
            cell.mailbox.set_running(0);
        }
        if let Err(Interruption::Panicked(text)) = &ran {
            context.panicked(self.method, text.as_deref());
        }
        self.end(ran)
    }

    /// Ends the job. Its caller learns how, unless it has its answer already.
    pub(crate) fn end(&mut self, ran: Result<(), Interruption>) -> JobEnd {
        match ran {
            Ok(()) => {
                self.is_over = true;
                self.took();
                JobEnd::Done
            }
            Err(Interruption::GivenUp(error)) => {
                self.fail(error);
                JobEnd::Done
            }
            Err(Interruption::StoppedNow) => {
                self.fail(SystemError::ActorStopped { outcome: Outcome::Unknown });
                JobEnd::StoppedNow
            }
            Err(Interruption::Panicked(message)) => {
                let method = self.method.map_or("when_local", MethodInfo::name).into();
                self.fail(SystemError::Panicked { method, message });
                JobEnd::Panicked
            }
        }
    }

    /// Runs `run` as a part of the call.
    fn surround<R>(&mut self, run: impl FnOnce() -> R) -> Result<R, Option<Box<str>>> {
        let _running = self.method.and_then(|method| note_running(self.system, method));
        let _entered = self.span.as_deref().map(tracing::Span::enter);
        within(&mut self.surroundings, || catch_panic(run))
    }

    /// Records the time that the method took to its end or its first await.
    fn measured(&self, started: Instant) -> Duration {
        let elapsed = now().saturating_duration_since(started);
        if let Some(method) = self.method {
            self.cell.record_time(method, elapsed);
        }
        elapsed
    }

    /// Makes a method that waits for something known to tools. One that only waits for actors of its own thread is over
    /// before this is called.
    fn takes_long(&mut self) {
        if self.long.is_some() {
            return;
        }
        // From now on, the time is known exactly.
        self.measured = Some(Measured::Always);
        let since = match self.time {
            Time::Since(since) => since,
            _ => now(),
        };
        self.time = Time::Since(since);
        let run = LongRun { method: self.method, since: Some(since), scope: self.scope().cloned() };
        self.long = Some(self.cell.begin_long(run));
        self.set_waiting(true);
    }

    fn set_waiting(&self, is_waiting: bool) {
        if let Some((method, statistics)) = self.method.zip(self.system.statistics()) {
            statistics.set_waiting(method, is_waiting);
        }
    }

    /// Records how long the call has taken.
    fn took(&mut self) {
        if let Some(number) = self.long.take() {
            self.cell.end_long(number);
            self.set_waiting(false);
        }
        let (Some(method), Some(measured)) = (self.method, self.measured) else { return };
        let elapsed = match self.time {
            Time::Unknown => return,
            Time::Since(since) => now().saturating_duration_since(since),
            Time::Took(elapsed) => elapsed,
        };
        took(self.system, method, elapsed, measured);
    }

    /// Returns why a pending method has to end early, if it has to.
    fn cut(&mut self, stopped: &dyn Fn(&Waker) -> bool, cx: &mut TaskContext<'_>) -> Option<Interruption> {
        if stopped(cx.waker()) {
            return Some(Interruption::StoppedNow);
        }
        // Only a call from another node can end early, and only if its method does not always run to completion.
        let call = self.call.as_ref()?;
        let completes =
            |method: &MethodInfo| method.completes() || (method.is_exclusive() && self.cell.owner().is_some());
        let cancel = call.cancel.as_ref().filter(|_| !self.method.is_some_and(completes))?;
        if cancel.poll(cx.waker()) {
            return Some(Interruption::GivenUp(SystemError::Cancelled));
        }
        let (deadline, timeout) = (call.deadline?, call.timeout);
        match poll_expired(&mut self.expiry, self.system, deadline, cx) {
            Poll::Ready(()) => {
                Some(Interruption::GivenUp(SystemError::Deadline { after: timeout, outcome: Outcome::Unknown }))
            }
            Poll::Pending => None,
        }
    }

    /// Reports that the job has failed.
    fn fail(&mut self, error: SystemError) {
        self.is_over = true;
        ErrorType::set_latest(Some(ErrorType::of(&error)));
        self.took();
        if let Some(span) = &self.span {
            span.in_scope(|| note_failure(&error));
        }
        match self.call.take().and_then(|call| call.answer) {
            Some(answer) => answer.fail(error),
            None => report(
                self.system,
                DeadLetter::new(self.cell.name(), self.method.map_or("when_local", MethodInfo::name), error),
            ),
        }
    }
}

impl<S: ActorSystem> Drop for RunningJob<'_, S> {
    fn drop(&mut self) {
        if !self.is_over {
            self.fail(SystemError::ActorStopped { outcome: Outcome::Unknown });
        }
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
