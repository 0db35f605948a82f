//! A running job: its frame, its caller, and what is recorded of it.
//!
//! Most running methods have a `RunningJob` on the stack. A `fn` that has proved short runs without one if its call has
//! nothing to pass on, and is neither timed nor traced: see `RunningJob::is_needed`.

use std::{
    pin::Pin,
    sync::atomic::Ordering::Relaxed,
    task::{Context as TaskContext, Poll},
    time::Duration,
};

use actor_wire::{Instant, now};
use tracing::Span;

use super::{
    ActorCell, JobEnd, JobHead,
    input_calls::pause_if_unreferenced,
    mailbox::LongRun,
    overload::{Approach, is_late},
};
use crate::{
    ActorSystem, CallScope, CancelToken, ErrorType, Measured, MethodInfo, Outcome, SystemError,
    cell::{
        enqueue::panicked,
        parts::{CallParts, Purpose},
    },
    context::{
        frame::{MethodFrame, MethodKind, OpensScope, PanicText},
        header::Header,
    },
    scheduler::{deadline::Expiry, estimate::RunMode, next_task::note_long_wait},
    statistics::Calling,
    system::spans::{JobSpans, callee_span, span_of_caller},
};

/// A shorter wait before a method begins is left out of its time, so that short calls need no record.
const WAIT_MIN: Duration = Duration::from_millis(1);

/// A job that has begun. It has to be [ended](Self::end).
#[derive(Default)]
pub(crate) struct RunningJob {
    pub(crate) frame: MethodFrame,
    /// `None` for a plain message, and while a method runs on its caller's task.
    pub(super) call: Option<Box<CallParts>>,
    /// `None` for most short jobs.
    record: Option<JobRecord>,
    /// Set if the clock was read when the job began, which saves reading it if the job waits.
    began: Option<Instant>,
}

/// What is recorded of a job, for tools and for the estimates.
#[derive(Default)]
struct JobRecord {
    /// Set if there is a span to run in. Boxed, since this struct is moved.
    spans: Option<Box<JobSpans>>,
    /// Set if the time to the job's end or its first await is measured.
    measured: Option<Measured>,
    time: JobTime,
    /// For how long the call has waited before it began, if that was at least `WAIT_MIN`.
    queued: Option<Duration>,
    /// `true` once the job has waited for something.
    has_waited: bool,
    /// `true` if the call had waited for half of its time when it began.
    began_late: bool,
    /// The job's number among the mailbox's waiting methods, once it is listed there for tools.
    long: Option<u64>,
}

/// What is known of the time that a job takes.
#[derive(Default)]
enum JobTime {
    #[default]
    Unknown,
    Since(Instant),
    Took(Duration),
}

/// Why a job did not run to its end.
pub(crate) enum Interruption {
    Panicked(PanicText),
    GivenUp(SystemError),
    StoppedNow,
}

impl Interruption {
    /// Returns the error for the caller of the method with this name, and what it means for the actor.
    pub(crate) fn split(self, method: &str) -> (SystemError, JobEnd) {
        match self {
            Self::GivenUp(error) => (error, JobEnd::Done),
            Self::StoppedNow => (SystemError::ActorStopped { outcome: Outcome::Unknown }, JobEnd::StoppedNow),
            Self::Panicked(message) => (panicked(method, message), JobEnd::Panicked),
        }
    }

    /// Returns an interruption if the call was cancelled or its deadline has passed. Otherwise the task is woken when
    /// that happens.
    pub(crate) fn of_caller(
        call: &CallParts,
        expiry: &mut Expiry,
        system: &impl ActorSystem,
        cx: &mut TaskContext<'_>,
    ) -> Option<Self> {
        if call.cancel.as_ref().is_some_and(|cancel| cancel.poll(cx.waker())) {
            return Some(Self::GivenUp(call.header.given_up(Outcome::Unknown)));
        }
        let is_late = expiry.poll(system, call.header.deadline?, cx).is_ready();
        if is_late { Some(Self::GivenUp(call.header.deadline_passed(Outcome::Unknown))) } else { None }
    }
}

impl RunningJob {
    /// Creates the job of a constructor, which has no cell yet. It needs no [end](Self::end).
    pub(crate) fn of_constructor(scope: CallScope, span: Option<Span>) -> Self {
        let record = JobRecord { spans: JobSpans::new(None, span), ..JobRecord::default() };
        Self { frame: Some(scope).into(), call: None, record: Some(record), began: None }
    }

    /// Creates a job that has not begun.
    #[inline(always)]
    pub(super) fn new(method: Option<&'static MethodInfo>, kind: MethodKind) -> Self {
        Self { frame: MethodFrame::new(method, kind), call: None, record: None, began: None }
    }

    /// Returns `true` if a `fn` needs a job even though its call has nothing to pass on.
    #[inline(always)]
    pub(super) fn is_needed<S: ActorSystem>(cell: &ActorCell<S>, method: &MethodInfo, mode: RunMode) -> bool {
        mode != RunMode::Inline || method.is_async() || cell.system.settings().wants_spans()
    }

    /// Begins a job from the mailbox. Returns `false` if the call has expired, was cancelled, or has waited too long.
    #[inline(never)]
    pub(super) fn begin_queued<S: ActorSystem>(
        &mut self,
        cell: &ActorCell<S>,
        job: &mut JobHead,
        measured: Option<Measured>,
    ) -> bool {
        let mut call = job.call.take();
        if call.as_ref().is_some_and(|call| call.header.deadline.is_some() || call.arrived().is_some()) {
            self.began = Some(now());
        }
        let began_late = call.as_ref().zip(self.began).is_some_and(|(call, now)| is_late(&call.header, now));
        let queued = call.as_ref().zip(self.began).and_then(|(call, now)| queue_time(call, now));
        if let Some(Err(error)) = call.as_deref().map(|call| is_wanted(cell, call, self.began, began_late)) {
            if let Some(error) = error {
                self.call = call;
                self.note_failure(&error);
                self.report(cell, error);
            }
            return false;
        }
        self.frame.is_input = call.as_ref().is_some_and(|call| call.purpose == Purpose::Input);
        if let Some(method) = job.method {
            if let Some(call) = &mut call {
                self.frame.header = Some(call.header.take());
            }
            let _entered = call.as_ref().and_then(|call| call.span.as_deref()).map(Span::enter);
            self.begin(cell, method, measured);
        }
        if queued.is_some() {
            self.record.get_or_insert_default().queued = queued;
        }
        if let Some(call) = call {
            if began_late && call.may_be_shed {
                self.record.get_or_insert_default().began_late = true;
            }
            self.follow_caller(cell, call);
        }
        true
    }

    /// Begins a call on its caller's task.
    #[inline(always)]
    pub(super) fn begin_call<S: ActorSystem>(
        &mut self,
        cell: &ActorCell<S>,
        method: &'static MethodInfo,
        header: &mut Header,
        mode: RunMode,
    ) {
        // Unlike an assignment, this has no earlier header to drop.
        self.frame.header.get_or_insert_with(|| header.take());
        self.begin(cell, method, mode.measured());
    }

    /// Begins a call of `method`, whose header is in the frame. This is not a constructor, so that the large
    /// struct need not be moved.
    #[inline(always)]
    pub(super) fn begin<S: ActorSystem>(
        &mut self,
        cell: &ActorCell<S>,
        method: &'static MethodInfo,
        measured: Option<Measured>,
    ) {
        cell.count_begun(method);
        // Most calls need a scope only if their method calls another actor.
        if let Some(header) = &self.frame.header
            && (!header.is_bare() || (method.uses_context() && (header.deadline.is_some() || header.parent.is_some())))
        {
            if let Some(approach) = header.rare.as_ref().and_then(|rare| rare.approach.as_ref()) {
                Approach::<S>::note_begin(approach);
            }
            self.frame.open(cell);
        }
        if measured.is_some() || cell.system.settings().wants_spans() {
            self.begin_record(cell, method, measured);
        }
    }

    /// Opens the method's span, and notes whether its time is measured.
    #[inline(never)]
    fn begin_record<S: ActorSystem>(
        &mut self,
        cell: &ActorCell<S>,
        method: &'static MethodInfo,
        measured: Option<Measured>,
    ) {
        let span = callee_span(cell.system.settings(), method, &cell.id, self.frame.scope(), || {
            self.frame.header.as_ref()?.trace()
        });
        self.record = Some(JobRecord { spans: JobSpans::new(None, span), measured, ..JobRecord::default() });
    }

    /// Keeps what ties the job to a caller on another task: where its reply goes, its span, and whether it still waits.
    #[inline]
    pub(super) fn follow_caller<S: ActorSystem>(&mut self, cell: &ActorCell<S>, mut call: Box<CallParts>) {
        self.run_in(call.span.take());
        // Once the caller has given up, it no longer waits for this call, so the call must stop descending from it.
        if let Some(given_up) = &call.cancel
            && self.frame.parent().is_some_and(|parent| parent.depth() > 0)
            && (self.frame.kind != MethodKind::Sync || self.frame.scope().is_some())
            && let Some(scope) = self.frame.open(cell)
        {
            scope.part_from_caller_on(given_up.clone());
        }
        self.call = Some(call);
    }

    /// Enters the span of the job's caller in all further polls.
    #[inline]
    fn run_in(&mut self, span: Option<Box<Span>>) {
        if let Some(span) = span {
            let spans = &mut self.record.get_or_insert_default().spans;
            let own = spans.take().and_then(|spans| spans.own);
            *spans = JobSpans::new(Some(*span), own);
        }
    }

    /// Runs the job to its end or its first await. `run` returns what is pending then.
    #[inline(always)]
    pub(super) fn run<S: ActorSystem, P>(
        &mut self,
        cell: &ActorCell<S>,
        run: impl FnOnce() -> Option<P>,
    ) -> Result<Option<P>, PanicText> {
        let ran = if self.record.is_some() {
            // `run_recorded` takes a `dyn FnMut`, so that it is not compiled for each closure. The `Option`s adapt
            // `run` to that.
            let mut run = Some(run);
            let mut pending = None;
            self.run_recorded(cell, &mut || {
                pending = run.take().and_then(|run| run());
                if pending.is_some() { Poll::Pending } else { Poll::Ready(()) }
            })
            .map(|_| pending)
        } else {
            let _running = note_running(&cell.system, self.frame.method);
            self.frame.catch(Some(cell), run)
        };
        cell.end_poll();
        ran
    }

    /// Runs the first poll of a job that has a record: in its spans, and timed if it is measured.
    #[inline(never)]
    fn run_recorded<S: ActorSystem>(
        &mut self,
        cell: &ActorCell<S>,
        run: &mut dyn FnMut() -> Poll<()>,
    ) -> Result<Poll<()>, PanicText> {
        let is_measured = self.record.as_ref().is_some_and(|record| record.measured.is_some());
        // Such a method may block for long.
        let may_take_long = self.record.as_ref().is_some_and(|record| record.measured == Some(Measured::Always));
        if may_take_long {
            let is_running = true;
            self.set_running(&cell.system, is_running);
        }
        let started = if is_measured { Some(now()) } else { None };
        ErrorType::set_latest(None);
        let polled = self.surround(&cell.system, Some(cell), run);
        if let (Some(started), Some(method), Some(record)) = (started, self.frame.method, &mut self.record) {
            let elapsed = now().saturating_duration_since(started);
            cell.measured(method, elapsed);
            record.time = if let Ok(Poll::Pending) = polled { JobTime::Since(started) } else { JobTime::Took(elapsed) };
        }
        if may_take_long {
            let is_running = false;
            self.set_running(&cell.system, is_running);
        }
        polled
    }

    /// Ends the job. Its caller learns how, unless it has its answer already.
    #[inline(always)]
    pub(super) fn end<S: ActorSystem>(&mut self, cell: &ActorCell<S>, ran: Result<(), Interruption>) -> JobEnd {
        let Err(interruption) = ran else {
            self.close(cell);
            return JobEnd::Done;
        };
        let (error, end) = self.fail(cell, interruption);
        self.report(cell, error);
        end
    }

    /// Ends the job without notifying its caller.
    #[inline(always)]
    pub(super) fn close<S: ActorSystem>(&mut self, cell: &ActorCell<S>) {
        if let Some(scope) = self.frame.scope() {
            cell.close_call(&self.frame, scope.call());
        }
        if self.record.is_some() {
            self.took(cell);
        }
        // The front of a cloned server does this before the call begins.
        if self.frame.is_input && !self.frame.is_on_clone {
            pause_if_unreferenced(cell);
        }
    }

    /// Closes a job that has failed. Returns the error for its caller, and what that means for the actor.
    #[cold]
    pub(super) fn fail<S: ActorSystem>(&mut self, cell: &ActorCell<S>, why: Interruption) -> (SystemError, JobEnd) {
        let (error, mut end) = why.split(self.frame.method.map_or("when_local", MethodInfo::name));
        self.note_failure(&error);
        if matches!(end, JobEnd::Panicked) && cell.outlives_panic_of(self) {
            end = JobEnd::Done;
        }
        if matches!(end, JobEnd::Panicked) {
            // The caller may learn of the panic before the state is dropped. If it is an input, it must take no further item.
            cell.mailbox.stop_input();
        }
        if !matches!(end, JobEnd::Done) {
            cell.listeners().has_cut_method.store(true, Relaxed);
        }
        self.close(cell);
        (error, end)
    }

    /// Polls the job's future, and drops it when it ends.
    ///
    /// `cut` returns why the job has to end early, if it has to. Unless the job `may_be_cut` already, it is called only
    /// after the poll: most jobs end there, and need not have left their waker anywhere.
    #[inline(always)]
    pub(crate) fn poll(
        &mut self,
        system: &impl ActorSystem,
        actor: Option<&dyn OpensScope>,
        future: &mut Option<impl Future<Output = ()> + Unpin>,
        may_be_cut: bool,
        mut cut: impl FnMut(&Self, &mut TaskContext<'_>) -> Option<Interruption>,
        cx: &mut TaskContext<'_>,
    ) -> Poll<Result<(), Interruption>> {
        let mut interruption = if may_be_cut { cut(self, cx) } else { None };
        if interruption.is_none() {
            let Some(pending) = future else { return Poll::Ready(Ok(())) };
            ErrorType::set_latest(None);
            match self.surround(system, actor, &mut || Pin::new(&mut *pending).poll(cx)) {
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
        Poll::Ready(Err(self.interrupt(system, actor, future, interruption)))
    }

    /// Drops the future of a job that ends early. Returns `why`, unless dropping it has panicked.
    #[cold]
    fn interrupt(
        &mut self,
        system: &impl ActorSystem,
        actor: Option<&dyn OpensScope>,
        future: &mut Option<impl Sized>,
        why: Interruption,
    ) -> Interruption {
        match (why, self.drop_future(system, actor, future)) {
            (Interruption::GivenUp(_) | Interruption::StoppedNow, Err(message)) => Interruption::Panicked(message),
            (why, _) => why,
        }
    }

    /// Drops the job's future. If the method was cancelled half-way, its locals are dropped now, as if it had returned.
    pub(super) fn drop_future(
        &mut self,
        system: &impl ActorSystem,
        actor: Option<&dyn OpensScope>,
        future: &mut Option<impl Sized>,
    ) -> Result<(), PanicText> {
        let mut future = future.take();
        let dropped = self.surround(system, actor, &mut || {
            future = None;
            Poll::Ready(())
        });
        dropped.map(drop)
    }

    /// Runs `run` in the job's frame and spans, and catches its panic.
    #[inline]
    fn surround(
        &self,
        system: &impl ActorSystem,
        actor: Option<&dyn OpensScope>,
        run: &mut dyn FnMut() -> Poll<()>,
    ) -> Result<Poll<()>, PanicText> {
        let _running = note_running(system, self.frame.method);
        let Some(spans) = self.spans() else { return self.frame.catch(actor, run) };
        let mut polled = Poll::Pending;
        self.frame.catch(actor, || spans.run(&mut || polled = run()))?;
        Ok(polled)
    }

    /// Returns `true` if the job runs a hook. Its panic ends even an actor that goes on after other panics.
    pub(super) fn is_hook(&self) -> bool {
        self.call.as_ref().is_some_and(|call| call.purpose == Purpose::Hook)
    }

    /// Returns `true` if the job takes no place under its actor's concurrency.
    #[inline]
    pub(super) fn is_nested(&self) -> bool {
        self.call.as_ref().is_some_and(|call| call.is_nested)
    }

    /// Returns how this run is measured for the estimate of its method, if it is.
    #[inline]
    pub(super) fn measured_for_estimate(&self) -> Option<Measured> {
        self.record.as_ref().filter(|record| !record.has_waited)?.measured
    }

    pub(super) fn spans(&self) -> Option<&JobSpans> {
        self.record.as_ref()?.spans.as_deref()
    }

    /// Polls the method again, for its caller.
    #[inline(always)]
    pub(super) fn go_on<S: ActorSystem>(
        &self,
        cell: &ActorCell<S>,
        poll: &mut dyn FnMut() -> Poll<()>,
    ) -> Result<Poll<()>, PanicText> {
        ErrorType::set_latest(None);
        let polled = self.surround(&cell.system, Some(cell), poll);
        cell.end_poll();
        polled
    }

    /// Notes that the method waits, and that its caller polls it.
    #[inline]
    pub(super) fn waits_with_caller<S: ActorSystem>(&mut self, cell: &ActorCell<S>) {
        self.run_in(span_of_caller());
        // The deadline is the start of the call plus its timeout, which saves reading the clock.
        let began = self.frame.header.as_ref().and_then(|header| header.deadline?.checked_sub(header.timeout));
        self.waits(&cell.system, began);
    }

    /// Notes when a method that has waited has ended, which saves reading the clock again.
    #[inline]
    pub(super) fn ends_at(&mut self, end: Instant) {
        if let Some(record) = &mut self.record
            && let JobTime::Since(since) = record.time
        {
            record.time = JobTime::Took(end.saturating_duration_since(since));
        }
    }

    /// Makes a method that waits for something known to tools.
    #[inline]
    pub(super) fn takes_long<S: ActorSystem>(&mut self, cell: &ActorCell<S>) {
        if self.record.as_ref().is_some_and(|record| record.long.is_some()) {
            return;
        }
        let since = self.waits(&cell.system, self.began);
        // A cloned server lists all its calls.
        if self.frame.is_on_clone {
            return;
        }
        let run = LongRun {
            method: self.frame.method,
            since: Some(since),
            parent: self.frame.parent().cloned(),
            is_input: self.frame.is_input,
        };
        self.record.get_or_insert_default().long = Some(cell.mailbox.begin_long(run));
    }

    /// Counts the job as one that waits, whose time is always measured. Returns its start: the recorded one, else
    /// `began`, else now.
    #[inline]
    fn waits(&mut self, system: &impl ActorSystem, began: Option<Instant>) -> Instant {
        let record = self.record.get_or_insert_default();
        let since = if let JobTime::Since(since) = record.time { since } else { began.unwrap_or_else(now) };
        record.measured = Some(Measured::Always);
        record.time = JobTime::Since(since);
        if !record.has_waited {
            record.has_waited = true;
            let is_running = true;
            self.set_running(system, is_running);
        }
        since
    }

    /// Adds the method to the statistics' count of running calls, or takes it off.
    #[inline]
    fn set_running(&self, system: &impl ActorSystem, is_running: bool) {
        if let Some((method, statistics)) = self.frame.method.zip(system.statistics()) {
            statistics.set_running(method, is_running);
        }
    }

    /// Takes the job off the lists of waiting methods, and records how long it has taken.
    #[inline(never)]
    fn took<S: ActorSystem>(&mut self, cell: &ActorCell<S>) {
        let Some(record) = self.record.take() else { return };
        if record.began_late
            && let Some(call) = &self.call
        {
            cell.end_late_call(call);
        }
        if let Some(number) = record.long {
            cell.mailbox.end_long(number);
        }
        if record.has_waited {
            let is_running = false;
            self.set_running(&cell.system, is_running);
        }
        let measured = if record.queued.is_some() { Some(Measured::Always) } else { record.measured };
        let (Some(method), Some(measured)) = (self.frame.method, measured) else { return };
        let elapsed = match record.time {
            JobTime::Unknown if record.queued.is_some() => Duration::ZERO,
            JobTime::Unknown => return,
            JobTime::Since(since) => now().saturating_duration_since(since),
            JobTime::Took(elapsed) => elapsed,
        };
        if record.has_waited && elapsed > cell.system.settings().inline_time_max {
            note_long_wait();
            if let Some(scope) = self.frame.scope() {
                cell.check_overrun(scope, elapsed);
            }
        }
        if let Some(statistics) = cell.system.statistics() {
            statistics.method_took(method, record.queued.unwrap_or_default() + elapsed, measured);
        }
    }

    /// Shows tools that the job has failed.
    #[cold]
    fn note_failure(&self, error: &SystemError) {
        ErrorType::set_latest(Some(ErrorType::of(error)));
        if let Some(spans) = self.spans() {
            spans.note_failure(error);
        }
    }

    /// Passes an error to the job's caller. Without one, the job becomes a dead letter.
    #[cold]
    pub(super) fn report<S: ActorSystem>(&mut self, cell: &ActorCell<S>, error: SystemError) {
        match self.call.take().and_then(|call| call.answer) {
            Some(answer) => answer.fail(error),
            None => cell.dead_letter(self.frame.method, error),
        }
    }
}

/// Shows a tool that records the calls between actors which method runs, until the result is dropped.
#[inline(always)]
pub(super) fn note_running(system: &impl ActorSystem, method: Option<&'static MethodInfo>) -> Option<Calling> {
    system.statistics()?.note_running(method?)
}

/// Returns for how long a call has waited since it reached its actor's system, unless that is short or not known.
#[inline]
fn queue_time(call: &CallParts, now: Instant) -> Option<Duration> {
    let waited = match call.arrived() {
        Some(arrived) => now.saturating_duration_since(arrived),
        None => call.header.timeout.saturating_sub(call.header.deadline?.saturating_duration_since(now)),
    };
    if waited >= WAIT_MIN { Some(waited) } else { None }
}

/// Checks that the call still has to run. The error says why not; it is `None` if the caller has given up.
#[inline]
fn is_wanted<S: ActorSystem>(
    cell: &ActorCell<S>,
    call: &CallParts,
    now: Option<Instant>,
    is_late: bool,
) -> Result<(), Option<SystemError>> {
    let is_overdue = is_late && call.header.begin_deadline().zip(now).is_some_and(|(deadline, now)| deadline <= now);
    // A post is sent until it has run. If it expired, it would only lose its place in the queue.
    if is_overdue && !call.once.as_ref().is_some_and(|once| once.is_post) {
        cell.end_before_turn(call);
        return Err(Some(call.header.times_to_begin().deadline_passed(Outcome::NotExecuted)));
    }
    if call.cancel.as_ref().is_some_and(CancelToken::is_cancelled) {
        return Err(Some(call.header.given_up(Outcome::NotExecuted)));
    }
    if call.may_be_shed
        && (is_late || cell.system.settings().queue_time_limit().is_some())
        && let Some(error) = now.and_then(|now| cell.check_wait(call, now))
    {
        return Err(Some(error));
    }
    match &call.answer {
        Some(answer) if !answer.begin() => Err(None),
        _ => Ok(()),
    }
}
