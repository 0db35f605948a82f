//! Runs the jobs of an actor until none is left.

use std::{
    cell::Cell,
    future::poll_fn,
    pin::Pin,
    sync::Arc,
    task::{Context as TaskContext, Poll, Waker, ready},
};

use tracing::Span;

use super::{
    actor_cell::{ActorCell, CellState, StateParts},
    estimate::{Estimate, RunMode, is_sample},
    hooks,
    interleaving::{Interleaving, has_interleaving},
    mailbox::{Batch, MailboxItem, Next},
    round::{collect, keep_order},
    running_job::{Interruption, JobEnd, RunningJob},
};
use crate::{
    ActorSystem, BoxFuture, Context, DistributedActor, Measured, MethodInfo, Outcome, SystemError, Terminated,
    TraceParent, catch_panic,
    clock::now,
    panics::drop_safely,
    pool::Ready,
    spans::callee_span,
    surroundings::as_method,
    system::{Envelope, Job, JobKind, Message},
    trace::spans_are_wanted,
};

/// How many short methods count as one long method.
///
/// While an actor pauses, all callers on its thread queue their calls. If it paused after as many short methods as
/// there are callers, they would never find the actor idle again.
const SHORT_TO_LONG: usize = 8;

/// How many messages an actor handles one by one before it checks how many there are.
const MESSAGES_MAX: usize = 16;

/// An actor pauses after this much estimated work, however few messages that were. In nanoseconds.
const TURN_MAX: u32 = 100_000;

/// How many actors may run on one stack, each called by the one before. One-way calls could otherwise go on from actor
/// to actor forever.
const INLINE_DEPTH_MAX: u32 = 16;

/// A pending method, with the actor's state. Its output says what the method's end means for the actor.
pub(super) type PendingMethod<A> = BoxFuture<'static, (Box<CellState<A>>, JobEnd)>;

/// The result of an actor's turn.
pub(super) enum Progress<A: DistributedActor> {
    /// The actor is idle, has ended, or waits for its next turn. This turn took about this many nanoseconds.
    Over(u32),
    /// One of the actor's methods is pending.
    Waits(PendingMethod<A>),
}

/// An actor that has something to do, and waits for its turn.
impl<A: DistributedActor> Ready for CellState<A> {
    fn run(mut self: Box<Self>) -> u32 {
        let Some(cell) = self.cell.take() else { return 0 };
        match cell.work(self, false) {
            Progress::Over(nanos) => {
                if let Some(mut cell) = Arc::into_inner(cell) {
                    cell.end_unreferenced(true);
                }
                nanos
            }
            // The method may wait for an actor that is ready, too. So it is polled again after the ready actors.
            Progress::Waits(method) => {
                keep_order();
                cell.run_soon(Box::new(Suspended { cell: cell.clone(), method: Some(method) }));
                1000
            }
        }
    }

    fn abandon(mut self: Box<Self>) {
        let Some(cell) = self.cell.take() else { return };
        if let Some(job) = self.first.take() {
            cell.refuse(job, SystemError::ActorStopped { outcome: Outcome::NotExecuted });
        }
        cell.finish(Some(self), Terminated::Stopped);
    }
}

/// A pending method, which is polled once more before it gets a task.
impl<A: DistributedActor> Ready for Suspended<A> {
    fn run(mut self: Box<Self>) -> u32 {
        if self.go_on(&mut TaskContext::from_waker(Waker::noop())).is_pending() {
            let cell = self.cell.clone();
            cell.run_task(Box::into_pin(self));
        }
        1000
    }

    fn abandon(self: Box<Self>) {}
}

impl<A: DistributedActor> ActorCell<A> {
    /// Runs the first job, and then the jobs in the mailbox. With `inline`, runs only the first job, because this is
    /// its caller's task.
    #[inline]
    pub(super) fn work(self: &Arc<Self>, mut state: Box<CellState<A>>, inline: bool) -> Progress<A> {
        if self.stored().is_some() {
            return self.work_on(state, inline, 0);
        }
        let mut nanos = 0_u32;
        for _ in 0..MESSAGES_MAX {
            if A::HAS_CONDITIONS {
                break;
            }
            // Most jobs are short messages.
            let Some(Envelope::Message(message)) = &state.first else { break };
            let method = message.method();
            if method.is_async() {
                break;
            }
            let estimate = self.estimate(method);
            nanos = nanos.saturating_add(estimate.nanos);
            self.mailbox.begins(estimate.mode != RunMode::Schedule);
            let StateParts { actor, context, first, .. } = &mut **state;
            let end = self.run_message(method, estimate, context, || {
                A::Message::run(|| first.take()?.into_message(), actor, context);
            });
            if !matches!(end, JobEnd::Done) {
                return self.end(state, end, nanos);
            }
            state = match self.mailbox.restore(state) {
                Some(state) => state,
                None => return Progress::Over(nanos),
            };
            state.first = if inline || nanos >= TURN_MAX { None } else { self.mailbox.next_plain() };
        }
        self.work_on(state, inline, nanos)
    }

    #[cold]
    fn end(&self, state: Box<CellState<A>>, end: JobEnd, nanos: u32) -> Progress<A> {
        self.finish(
            Some(state),
            if matches!(end, JobEnd::Panicked) { Terminated::Panicked } else { Terminated::Stopped },
        );
        Progress::Over(nanos)
    }

    /// Runs jobs until none is left, or until other actors have to run. The turn has taken `nanos` so far.
    fn work_on(self: &Arc<Self>, mut state: Box<CellState<A>>, inline: bool, mut nanos: u32) -> Progress<A> {
        let limit = usize::try_from(self.system.settings().activity_length_max.max(1)).unwrap_or(usize::MAX);
        let limit = limit.saturating_mul(SHORT_TO_LONG);
        let mut handled = 0;
        // Created when several messages wait.
        let mut more: Option<Batch<Envelope<A>>> = None;
        // `true` if a call may be known to the mailbox as running.
        let mut is_known = true;
        loop {
            if self.mailbox.is_stopping() || nanos >= TURN_MAX {
                self.mailbox.put_back(&mut more);
            }
            let mut mail = if A::HAS_CONDITIONS { self.take_ready(&state.actor) } else { None };
            mail = mail.or_else(|| state.first.take()).or_else(|| more.as_mut()?.next());
            if mail.is_none() {
                if !is_known {
                    state = match self.mailbox.restore(state) {
                        Some(state) => state,
                        None => return Progress::Over(nanos),
                    };
                }
                match self.mailbox.next(state, inline || handled >= limit || nanos >= TURN_MAX) {
                    Next::Job(returned, next) => {
                        state = returned;
                        if next.is_plain() {
                            self.mailbox.take_more(&mut more);
                        }
                        mail = Some(next);
                    }
                    Next::Pause(state) => {
                        self.mailbox.begins(false);
                        keep_order();
                        self.schedule(state, None);
                        return Progress::Over(nanos);
                    }
                    Next::Idle => return Progress::Over(nanos),
                    Next::Stop(state) => return self.stop_in_order(state),
                }
            }
            if A::HAS_CONDITIONS {
                mail = mail.and_then(|job| self.unless_set_aside(&state.actor, job));
                if mail.is_none() {
                    is_known = false;
                    continue;
                }
            }
            if let Some(stored) = self.stored() {
                mail = mail.map(|mail| stored.steps.saves_after(mail));
            }
            let estimate =
                mail.as_ref().and_then(Envelope::method).map_or(Estimate::UNKNOWN, |method| self.estimate(method));
            let is_short = estimate.mode != RunMode::Schedule;
            self.mailbox.begins(is_short);
            handled += if is_short { 1 } else { SHORT_TO_LONG };
            nanos = nanos.saturating_add(estimate.nanos);
            is_known = false;
            let end = match &mail {
                Some(Envelope::Message(message)) if !message.method().is_async() => {
                    let method = message.method();
                    let StateParts { actor, context, .. } = &mut **state;
                    self.run_message(method, estimate, context, || {
                        A::Message::run(|| mail.take()?.into_message(), actor, context);
                    })
                }
                None => JobEnd::Done,
                Some(_) => {
                    let Some(job) = mail else { continue };
                    is_known = true;
                    match self.run_job(state, job, estimate, inline, (handled, limit)) {
                        Ok((returned, end)) => {
                            state = returned;
                            end
                        }
                        Err(method) => return Progress::Waits(method),
                    }
                }
            };
            if !matches!(end, JobEnd::Done) {
                self.mailbox.put_back(&mut more);
                return self.end(state, end, nanos);
            }
        }
    }

    /// Returns a job that was set aside and whose condition holds now.
    fn take_ready(&self, actor: &A) -> Option<Envelope<A>> {
        if self.mailbox.is_stopping() { None } else { self.mailbox.take_aside(|job| is_ready(actor, job)) }
    }

    /// Returns the job if it can run. Otherwise sets it aside until the condition of its method holds.
    fn unless_set_aside(&self, actor: &A, job: Envelope<A>) -> Option<Envelope<A>> {
        if is_ready(actor, &job) {
            return Some(job);
        }
        let now = now();
        if let Some(refused) = self.mailbox.set_aside(job, |job| job.is_over(now)) {
            let what = format!("too many calls of actor {} wait for their condition", self.id);
            self.refuse(refused, SystemError::Overloaded { what: what.into() });
        }
        None
    }

    /// Runs a job that is not a short message. Returns the method as an error if it is pending.
    fn run_job(
        self: &Arc<Self>,
        mut state: Box<CellState<A>>,
        mail: Envelope<A>,
        estimate: Estimate,
        inline: bool,
        bounds: (usize, usize),
    ) -> Result<(Box<CellState<A>>, JobEnd), PendingMethod<A>> {
        let (mail, is_shared) = match mail {
            Envelope::Job(mut job) if job.kind == JobKind::Now => {
                let StateParts { actor, context, .. } = &mut **state;
                let end = match job.method {
                    Some(method) if job.call.is_none() => {
                        self.run_message(method, estimate, context, || job.work.run(actor, context))
                    }
                    _ => self.run_call(&mut state, job, estimate),
                };
                return Ok((state, end));
            }
            mail => {
                let is_shared = mail.is_shared();
                (mail, is_shared)
            }
        };
        let mut method = if const { has_interleaving(A::METHODS) } && is_shared {
            self.clone().interleave(state, mail, inline, bounds)
        } else {
            let measured = match estimate.mode {
                RunMode::Schedule => Some(Measured::Always),
                RunMode::Inline => None,
                RunMode::InlineAndMeasure => Some(Measured::Sample),
            };
            self.clone().begin(state, mail, measured)
        };
        let _away = self.step_aside_if_long(estimate);
        match method.as_mut().poll(&mut TaskContext::from_waker(Waker::noop())) {
            Poll::Ready(ended) => Ok(ended),
            Poll::Pending => Err(method),
        }
    }

    /// Runs a `fn` that was called one way, with neither a deadline nor a trace.
    #[inline]
    fn run_message(
        &self,
        method: &'static MethodInfo,
        estimate: Estimate,
        context: &Context<A>,
        mut run: impl FnMut(),
    ) -> JobEnd {
        let _running = self.count(method);
        let is_short = self.is_known_short(Some(method), estimate);
        let ran = if is_short && !spans_are_wanted() {
            // By reference: moving a closure just after it was written stalls the processor.
            catch_panic(&mut run)
        } else {
            self.run_observed(method, estimate, is_short, &mut run)
        };
        match ran {
            Ok(()) => JobEnd::Done,
            Err(message) => self.has_panicked(method, context, message),
        }
    }

    /// Runs a `fn` that has to be measured, may take long, or may have a span.
    #[inline(never)]
    fn run_observed(
        &self,
        method: &'static MethodInfo,
        estimate: Estimate,
        is_short: bool,
        run: &mut dyn FnMut(),
    ) -> Result<(), Option<Box<str>>> {
        let span = callee_span(self.system.settings(), method, &self.id, Option::default);
        let _entered = span.as_ref().map(Span::enter);
        let mut ran = Ok(());
        let run = &mut || ran = catch_panic(&mut *run);
        if is_short {
            run()
        } else {
            self.timed(Some(method), estimate, run)
        }
        ran
    }

    #[cold]
    fn has_panicked(&self, method: &'static MethodInfo, context: &Context<A>, message: Option<Box<str>>) -> JobEnd {
        context.panicked(Some(method), message.as_deref());
        self.dead_letter(Some(method), SystemError::Panicked { method: method.name().into(), message });
        JobEnd::Panicked
    }

    /// Runs a `fn` in a span, if a subscriber wants it.
    #[inline]
    pub(super) fn in_span<R>(
        &self,
        method: &'static MethodInfo,
        trace: impl FnOnce() -> Option<TraceParent>,
        run: impl FnOnce() -> R,
    ) -> R {
        match callee_span(self.system.settings(), method, &self.id, trace) {
            None => run(),
            Some(span) => run_in(&span, run),
        }
    }

    /// Returns `true` if a `fn` is known to be short, and need not be measured this time. If it is known from other
    /// actors, this one takes over what they know.
    #[inline]
    fn is_known_short(&self, method: Option<&'static MethodInfo>, estimate: Estimate) -> bool {
        match estimate.mode {
            RunMode::Inline => true,
            RunMode::InlineAndMeasure => false,
            // If the method was short in other actors, it is measured only now and then.
            RunMode::Schedule => {
                let is_short = estimate.is_of_others && !is_sample();
                if is_short && let Some(method) = method {
                    self.estimates(method).adopt(method.place(), A::METHODS.len(), estimate);
                }
                is_short
            }
        }
    }

    /// Runs a `fn` and measures it. A long one does not keep other actors waiting.
    fn timed(&self, method: Option<&'static MethodInfo>, estimate: Estimate, run: &mut dyn FnMut()) {
        let away = self.step_aside_if_long(estimate);
        let started = now();
        run();
        let elapsed = now().saturating_duration_since(started);
        drop(away);
        if let Some(method) = method {
            self.has_run_for(method, elapsed, if estimate.may_be_long() { Measured::Always } else { Measured::Sample });
        }
    }

    /// Runs a `fn` that has a waiting caller, a deadline or a trace.
    fn run_call(&self, state: &mut CellState<A>, job: Box<Job<A>>, estimate: Estimate) -> JobEnd {
        let mut mail = job.into();
        let mut turn = RunningJob::of(self, &mut mail, None);
        let Some(Envelope::Job(mut job)) = turn.begin(self, mail) else { return JobEnd::Done };
        let StateParts { actor, context, .. } = &mut **state;
        enter(self, context, &turn);
        let method = turn.method();
        let mut ran = Ok(());
        let run = &mut || ran = turn.run(&mut || job.work.run(actor, context));
        if self.is_known_short(method, estimate) {
            run()
        } else {
            self.timed(method, estimate, run)
        }
        context.scope = None;
        note_panic(context, &turn, &ran);
        turn.end(ran)
    }

    /// Runs an `async fn` that has the actor to itself.
    fn begin(
        self: Arc<Self>,
        mut state: Box<CellState<A>>,
        mut mail: Envelope<A>,
        measured: Option<Measured>,
    ) -> PendingMethod<A> {
        Box::pin(async move {
            let mut turn = RunningJob::of(&self, &mut mail, measured);
            let Some(mail) = turn.begin(&self, mail) else { return (state, JobEnd::Done) };
            let ran = {
                let StateParts { actor, context, .. } = &mut **state;
                enter(&self, context, &turn);
                let is_message = matches!(mail, Envelope::Message(_));
                let mut future = mail.begin(actor, context);
                let ran = poll_fn(|cx| turn.poll(&mut future, &|waker| self.mailbox.poll_stop_now(waker), cx)).await;
                // The future of a message that ran to its end holds nothing of the user's.
                if is_message && ran.is_ok() { ran } else { turn.drop_future(future, ran) }
            };
            state.context.scope = None;
            note_panic(&state.context, &turn, &ran);
            let end = turn.end(ran);
            (state, end)
        })
    }

    /// Runs a method that can interleave with others, and those others.
    fn interleave(
        self: Arc<Self>,
        mut state: Box<CellState<A>>,
        mut mail: Envelope<A>,
        inline: bool,
        (handled, limit): (usize, usize),
    ) -> PendingMethod<A> {
        Box::pin(async move {
            let mut turn = RunningJob::of(&self, &mut mail, Some(Measured::Always));
            let Some(mut mail) = turn.begin(&self, mail) else {
                return (state, JobEnd::Done);
            };
            let Some(work) = mail.take_shared() else { return (state, JobEnd::Done) };
            let bounds = (handled / SHORT_TO_LONG, limit / SHORT_TO_LONG);
            let end = Interleaving::new(&self, &mut state, (turn, *work), inline, bounds).await;
            (state, end)
        })
    }

    /// Runs `job` with this state: on this task if it has proved short, else when the actor's turn comes.
    pub(super) fn start(&self, mut state: Box<CellState<A>>, job: Envelope<A>, mode: RunMode) {
        if mode != RunMode::Schedule
            && let Some(_depth) = InlineDepth::enter()
            && let Some(cell) = self.me().upgrade()
        {
            state.first = Some(job);
            return match as_method(|| cell.work(state, true)) {
                Progress::Over(_) => {}
                Progress::Waits(method) => cell.suspend(method),
            };
        }
        self.schedule(state, Some(job));
    }

    /// Gives a pending method a task of its own. The task then goes on with the actor's other jobs.
    pub(super) fn suspend(self: &Arc<Self>, method: PendingMethod<A>) {
        // Without a runtime the task is dropped, which fails the call and ends the actor.
        self.run_task(Box::pin(Suspended { cell: self.clone(), method: Some(method) }));
    }

    /// Stops the actor in order: refuses further jobs and runs the stop hook first.
    fn stop_in_order(self: &Arc<Self>, mut state: Box<CellState<A>>) -> Progress<A> {
        if !A::HAS_ON_STOP {
            self.finish(Some(state), Terminated::Stopped);
            return Progress::Over(0);
        }
        self.begins_to_stop();
        self.note_linked_end(&state.context);
        let cell = self.clone();
        Progress::Waits(Box::pin(async move {
            let StateParts { actor, context, .. } = &mut **state;
            hooks::stop(actor, context, |waker| cell.mailbox.poll_stop_now(waker)).await;
            (state, JobEnd::StoppedNow)
        }))
    }
}

/// Few programs want spans, so the code for them is kept apart.
#[cold]
#[inline(never)]
fn run_in<R>(span: &Span, run: impl FnOnce() -> R) -> R {
    span.in_scope(run)
}

/// Returns `true` if the condition of the job's method holds. A condition that panics holds: the method then runs, and
/// finds out itself.
fn is_ready<A: DistributedActor>(actor: &A, job: &Envelope<A>) -> bool {
    let own = job.method().filter(|method| !method.is_of_protocol());
    let ready = own.and_then(|method| A::METHODS.get(method.position())?.ready);
    ready.is_none_or(|ready| catch_panic(|| ready(actor)).unwrap_or(true))
}

/// The task of a pending method. If it is dropped before its end, because its runtime was shut down, it ends the actor.
struct Suspended<A: DistributedActor> {
    cell: Arc<ActorCell<A>>,
    /// `None` once the actor needs no task any more.
    method: Option<PendingMethod<A>>,
}

impl<A: DistributedActor> Future for Suspended<A> {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut TaskContext<'_>) -> Poll<()> {
        let system = self.cell.system.clone();
        collect(&system, || self.go_on(cx))
    }
}

impl<A: DistributedActor> Suspended<A> {
    fn go_on(&mut self, cx: &mut TaskContext<'_>) -> Poll<()> {
        while let Some(method) = &mut self.method {
            let (state, end) = ready!(method.as_mut().poll(cx));
            self.method = None;
            let how = match end {
                JobEnd::Done => match self.cell.work(state, false) {
                    Progress::Over(_) => break,
                    Progress::Waits(method) => {
                        self.method = Some(method);
                        continue;
                    }
                },
                JobEnd::Panicked => Terminated::Panicked,
                JobEnd::StoppedNow => Terminated::Stopped,
            };
            self.cell.finish(Some(state), how);
        }
        Poll::Ready(())
    }
}

impl<A: DistributedActor> Drop for Suspended<A> {
    fn drop(&mut self) {
        if let Some(method) = self.method.take() {
            drop_safely(method);
            self.cell.finish(None, Terminated::Stopped);
        }
    }
}

/// Records which method has ended the actor by a panic.
fn note_panic<A: DistributedActor>(
    context: &Context<A>,
    turn: &RunningJob<'_, A::System>,
    ran: &Result<(), Interruption>,
) {
    if let Err(Interruption::Panicked(text)) = ran {
        context.panicked(turn.method(), text.as_deref());
    }
}

/// Makes the call that runs known to the mailbox and to the method.
fn enter<A: DistributedActor>(cell: &ActorCell<A>, context: &mut Context<A>, turn: &RunningJob<'_, A::System>) {
    if let Some(scope) = turn.scope() {
        cell.mailbox.set_running(scope.call());
    }
    context.scope = turn.scope().cloned();
}

/// Counts an actor that runs on this stack, for as long as this value exists.
struct InlineDepth;

thread_local! {
    static INLINE_DEPTH: Cell<u32> = const { Cell::new(0) };
}

impl InlineDepth {
    /// Returns `None` if an `async fn` cannot begin here: too deep on the stack, or outside a runtime, whose timers and
    /// tasks it may need.
    fn enter() -> Option<Self> {
        tokio::runtime::Handle::try_current().ok()?;
        let depth = INLINE_DEPTH.get();
        (depth < INLINE_DEPTH_MAX).then(|| {
            INLINE_DEPTH.set(depth + 1);
            Self
        })
    }
}

impl Drop for InlineDepth {
    fn drop(&mut self) {
        INLINE_DEPTH.set(INLINE_DEPTH.get().saturating_sub(1));
    }
}
