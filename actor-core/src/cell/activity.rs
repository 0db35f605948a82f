//! Runs the jobs of an actor until none is left.

use std::{
    cell::Cell,
    future::poll_fn,
    ops::ControlFlow::{self, Break, Continue},
    pin::Pin,
    sync::Arc,
    task::{Context as TaskContext, Poll, Waker},
    time::Duration,
};

use actor_wire::{drop_safely, now};
use tracing::Span;

use super::{
    actor_cell::{ActorCell, CellState, JobEnd, PendingMethod, StateParts},
    interleaving::Interleaving,
    mailbox::{Batch, MailboxItem, Next},
    running_job::{Ran, RunningJob},
};
use crate::{
    ActorSystem, Context, DistributedActor, ErrorType, Measured, MethodInfo, Outcome, SystemError, Terminated,
    TraceParent,
    call::{
        spans::callee_span,
        surroundings::{as_method, notice_yield},
        trace::spans_are_wanted,
    },
    catch_panic,
    cell::spare,
    lifecycle::hooks,
    scheduler::{
        estimate::{Estimate, RunMode, is_sample},
        pool::{Ready, waited},
        round::{collect, keep_order, shelve_ready, step_aside},
    },
    system::{Envelope, Job, JobKind, Message, MethodKinds},
};

/// How many short methods count as one long method.
///
/// While an actor pauses, all callers on its thread queue their calls. If it paused after as many short methods as
/// there are callers, they would never find the actor idle again.
const SHORT_TO_LONG: usize = 8;

/// An actor pauses after this much estimated work, however few messages that were. In nanoseconds. A count of
/// messages would let a backlog of slow methods starve timers and sockets.
const TURN_MAX: u32 = 100_000;

/// The time that is assumed for work without an estimate, in nanoseconds.
const UNKNOWN_NANOS: u32 = 1000;

/// How many actors may run on one stack, each called by the one before. One-way calls could otherwise go on from actor
/// to actor forever.
const INLINE_DEPTH_MAX: u32 = 16;

/// The result of an actor's turn.
struct Progress<A: DistributedActor> {
    /// About how long the turn took.
    nanos: u32,
    /// Set if a method is pending. Otherwise the actor is idle, has ended, or waits for its next turn.
    pending: Option<PendingMethod<A>>,
}

/// What an actor has done since other actors of its thread have run.
#[derive(Clone, Copy)]
struct Turn {
    /// `true` if the actor runs on its caller's task, and so only runs its first job.
    inline: bool,
    /// The estimated time.
    nanos: u32,
    /// The number of jobs, in short methods.
    handled: usize,
    /// `true` if the mailbox may still know of a method that has waited, and has to be locked to forget it.
    has_waited: bool,
}

impl Turn {
    const NEW: Self = Self { inline: false, nanos: 0, handled: 0, has_waited: false };

    fn over<A: DistributedActor>(self) -> Progress<A> {
        Progress { nanos: self.nanos, pending: None }
    }

    fn waits_for<A: DistributedActor>(self, method: PendingMethod<A>) -> Progress<A> {
        Progress { nanos: self.nanos, pending: Some(method) }
    }
}

/// Messages that were taken out of the mailbox together, if any were.
type Taken<A> = Option<Batch<Envelope<A>>>;

/// An actor that has something to do, and waits for its turn.
impl<A: DistributedActor> Ready for CellState<A> {
    fn run(mut self: Box<Self>) -> u32 {
        let Some(cell) = self.cell.take() else {
            CellState::end(Some(self));
            return UNKNOWN_NANOS;
        };
        let Progress { nanos, pending } = cell.work(self, false);
        if let Some(method) = pending {
            // The method may wait for an actor that is ready, too. So it is polled again after the ready actors.
            Suspended::new(cell, method).go_on_soon();
        } else if let Some(mut cell) = Arc::into_inner(cell) {
            cell.end_unreferenced(true);
        }
        nanos
    }

    fn abandon(mut self: Box<Self>) {
        let Some(cell) = self.cell.take() else { return CellState::end(Some(self)) };
        if let Some(job) = self.first.take() {
            cell.refuse(job, SystemError::ActorStopped { outcome: Outcome::NotExecuted });
        }
        cell.finish(Some(self), Terminated::Stopped);
    }
}

impl<A: DistributedActor> ActorCell<A> {
    /// Runs the first job, and then the jobs in the mailbox. With `inline`, runs only the first job, because this is
    /// its caller's task.
    #[inline(always)]
    fn work(self: &Arc<Self>, mut state: Box<CellState<A>>, inline: bool) -> Progress<A> {
        let mut turn = Turn { inline, ..Turn::NEW };
        // Most turns consist of one message.
        if !A::HAS_CONDITIONS
            && self.owner().is_none()
            && let Some(Envelope::Message(message)) = &state.first
        {
            let method = message.method();
            let estimate = self.begin_job(Some(method), &mut turn);
            state = match self.run_message(state, method, estimate, turn) {
                Ok((state, JobEnd::Done)) => state,
                Ok((state, end)) => return self.end(state, &end, turn),
                Err(method) => return turn.waits_for(method),
            };
            state = match self.mailbox.restore(state) {
                Some(state) => state,
                None => return turn.over(),
            };
        }
        self.work_on(state, turn)
    }

    /// Runs jobs until none is left, or until other actors have to run.
    #[inline(never)]
    fn work_on(self: &Arc<Self>, mut state: Box<CellState<A>>, mut turn: Turn) -> Progress<A> {
        let mut taken = None;
        loop {
            state = match self.take_next(state, turn, &mut taken) {
                Continue(state) => state,
                Break(progress) => {
                    // Actors whose state comes and goes are idle most of the time, and there are many of them.
                    if self.owner().is_some() {
                        self.mailbox.shrink();
                    }
                    return progress;
                }
            };
            if let Some(owner) = self.owner() {
                state = match owner.prepare(self, state) {
                    Ok(state) => state,
                    Err(first) => {
                        self.mailbox.put_back(&mut taken);
                        return turn.waits_for(first);
                    }
                };
            }
            let method = state.first.as_ref().and_then(Envelope::method);
            let estimate = self.begin_job(method, &mut turn);
            let ran = match (method, &state.first) {
                (Some(method), Some(job)) if job.is_message() => self.run_message(state, method, estimate, turn),
                _ => self.run_job(state, estimate, turn),
            };
            if !matches!(ran, Ok((_, JobEnd::Done))) {
                self.mailbox.put_back(&mut taken);
            }
            state = match ran {
                Ok((state, JobEnd::Done)) => state,
                Ok((state, end)) => return self.end(state, &end, turn),
                Err(method) => return turn.waits_for(method),
            };
        }
    }

    /// Puts the job that runs next into `state.first`, or ends the turn.
    #[inline(always)]
    fn take_next(
        self: &Arc<Self>,
        mut state: Box<CellState<A>>,
        turn: Turn,
        taken: &mut Taken<A>,
    ) -> ControlFlow<Progress<A>, Box<CellState<A>>> {
        if self.mailbox.is_stopping() || turn.nanos >= TURN_MAX {
            self.mailbox.put_back(taken);
        }
        loop {
            if A::HAS_CONDITIONS
                && state.first.is_none()
                && let Some(job) = self.take_ready(&state.actor)
            {
                state.first = Some(job);
                return Continue(state);
            }
            if state.first.is_none() {
                state.first = taken.as_mut().and_then(Batch::next);
            }
            if state.first.is_none() {
                if !turn.has_waited && const { !MethodKinds::of(A::METHODS).has_interleaving } {
                    state = match self.mailbox.restore(state) {
                        Some(state) => state,
                        None => return Break(turn.over()),
                    };
                }
                let pauses = turn.inline || turn.handled >= self.turn_length_max() || turn.nanos >= TURN_MAX;
                match self.mailbox.next(state, pauses) {
                    Next::Job(returned, job) => {
                        state = returned;
                        if state.first.insert(job).is_plain() {
                            self.mailbox.take_more(taken);
                        }
                    }
                    Next::Pause(state) => {
                        self.mailbox.begins(false);
                        keep_order();
                        self.schedule(state, None);
                        return Break(turn.over());
                    }
                    Next::Idle => return Break(turn.over()),
                    Next::Stop(state) => return Break(self.stop_in_order(state, turn)),
                }
            }
            if A::HAS_CONDITIONS {
                state.first = state.first.take().and_then(|job| self.unless_set_aside(&state.actor, job));
            }
            if state.first.is_some() {
                return Continue(state);
            }
        }
    }

    /// Returns how many short methods may run in one turn.
    fn turn_length_max(&self) -> usize {
        let length_max = usize::try_from(self.system.settings().activity_length_max.max(1)).unwrap_or(usize::MAX);
        length_max.saturating_mul(SHORT_TO_LONG)
    }

    /// Counts a job that is about to run. Returns what is known of its run time.
    #[inline(always)]
    fn begin_job(&self, method: Option<&'static MethodInfo>, turn: &mut Turn) -> Estimate {
        let estimate = method.map_or(Estimate::UNKNOWN, |method| self.estimate(method));
        let is_short = estimate.mode != RunMode::Schedule;
        self.mailbox.begins(is_short);
        turn.handled += if is_short { 1 } else { SHORT_TO_LONG };
        turn.nanos = turn.nanos.saturating_add(estimate.nanos);
        estimate
    }

    /// Runs `state.first`, which [is a message](Envelope::is_message).
    #[inline(always)]
    fn run_message(
        self: &Arc<Self>,
        mut state: Box<CellState<A>>,
        method: &'static MethodInfo,
        estimate: Estimate,
        turn: Turn,
    ) -> Ran<A> {
        if spans_are_wanted() || !self.is_known_short(Some(method), estimate) {
            // If only other actors know the method, this run is the sample.
            let mode = if estimate.is_of_others { RunMode::InlineAndMeasure } else { estimate.mode };
            return self.run_job(state, Estimate { mode, ..estimate }, turn);
        }
        let _running = self.count(method);
        if const { MethodKinds::of(A::METHODS).has_async } && method.is_async() {
            return self.begin_short(state);
        }
        let end = self.run_short(&mut state, method);
        Ok((state, end))
    }

    /// Ends the actor after a job that has ended this way.
    #[cold]
    fn end(&self, state: Box<CellState<A>>, end: &JobEnd, turn: Turn) -> Progress<A> {
        let how = if matches!(end, JobEnd::Panicked) { Terminated::Panicked } else { Terminated::Stopped };
        self.finish(Some(state), how);
        turn.over()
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

    /// Runs `state.first`, whatever it is.
    #[inline(never)]
    fn run_job(self: &Arc<Self>, mut state: Box<CellState<A>>, estimate: Estimate, turn: Turn) -> Ran<A> {
        let Some(job) = state.first.take().map(Envelope::into_job) else { return Ok((state, JobEnd::Done)) };
        // A method that has proved short may block all the same. Local messages cost too little for this precaution.
        let is_of_peer = job.call.as_ref().is_some_and(|call| call.cancel.is_some());
        let _shelved = if is_of_peer && !estimate.may_be_long() { shelve_ready(&self.system) } else { None };
        if job.kind == JobKind::Now {
            let end = self.run_call(&mut state, job, estimate);
            return Ok((state, end));
        }
        let _away = self.step_aside_if_long(estimate);
        // The type of the future depends on the actor alone.
        let key = const { if let [first, ..] = A::METHODS { !first.info.hash() } else { 0 } };
        if const { MethodKinds::of(A::METHODS).has_interleaving } && job.kind == JobKind::Shared {
            let bounds = (turn.handled, self.turn_length_max());
            return spare::poll_once(key, || self.clone().interleave(state, job.into(), turn.inline, bounds));
        }
        let measured = match estimate.mode {
            RunMode::Schedule => Some(Measured::Always),
            RunMode::Inline => None,
            RunMode::InlineAndMeasure => Some(Measured::Sample),
        };
        spare::poll_once(key, || self.clone().begin(state, job.into(), measured))
    }

    /// Runs a `fn` in a span, if a subscriber wants it.
    #[inline]
    pub(crate) fn in_span<R>(
        &self,
        method: &'static MethodInfo,
        trace: impl FnOnce() -> Option<TraceParent>,
        run: impl FnOnce() -> R,
    ) -> R {
        match callee_span(self.system.settings(), method, &self.id, None, trace) {
            None => run(),
            Some(span) => run_in(&span, run),
        }
    }

    /// Returns `true` if a `fn` is known to be short, and need not be measured this time. If it is known from other
    /// actors, this one takes over what they know.
    #[inline(always)]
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
        ErrorType::set_latest(None);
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
        turn.end_in(self, context, ran)
    }

    /// Runs an `async fn` that has the actor to itself.
    async fn begin(
        self: Arc<Self>,
        mut state: Box<CellState<A>>,
        mut mail: Envelope<A>,
        measured: Option<Measured>,
    ) -> (Box<CellState<A>>, JobEnd) {
        let mut turn = RunningJob::of(&self, &mut mail, measured);
        let Some(Envelope::Job(mut job)) = turn.begin(&self, mail) else { return (state, JobEnd::Done) };
        let ran = {
            let StateParts { actor, context, .. } = &mut **state;
            enter(&self, context, &turn);
            let mut future = job.work.begin(actor, context);
            let ran = poll_fn(|cx| turn.poll(&mut future, &|waker| self.mailbox.poll_stop_now(waker), cx)).await;
            // A future that has ended holds nothing of the user's.
            if ran.is_ok() { ran } else { turn.drop_future(future, ran) }
        };
        state.context.scope = None;
        let end = turn.end_in(&self, &state.context, ran);
        (state, end)
    }

    /// Runs a method that can interleave with others, and those others.
    async fn interleave(
        self: Arc<Self>,
        mut state: Box<CellState<A>>,
        mut mail: Envelope<A>,
        inline: bool,
        (handled, limit): (usize, usize),
    ) -> (Box<CellState<A>>, JobEnd) {
        let mut turn = RunningJob::of(&self, &mut mail, Some(Measured::Always));
        let Some(mut mail) = turn.begin(&self, mail) else {
            return (state, JobEnd::Done);
        };
        let Some(work) = mail.take_shared() else { return (state, JobEnd::Done) };
        let bounds = (handled / SHORT_TO_LONG, limit / SHORT_TO_LONG);
        let end = Interleaving::new(&self, &mut state, (turn, *work), inline, bounds).await;
        (state, end)
    }

    /// Runs `job` with this state: on this task if it has proved short, else when the actor's turn comes.
    pub(crate) fn start(&self, mut state: Box<CellState<A>>, job: Envelope<A>, mode: RunMode) {
        if mode != RunMode::Schedule
            && let Some(_depth) = InlineDepth::enter()
            && let Some(cell) = self.me.upgrade()
        {
            state.first = Some(job);
            if let Some(method) = as_method(|| cell.work(state, true)).pending {
                Suspended::new(cell, method).go_on_in_task();
            }
            return;
        }
        self.schedule(state, Some(job));
    }

    /// Stops the actor in order: refuses further jobs and runs the stop hook first.
    fn stop_in_order(self: &Arc<Self>, mut state: Box<CellState<A>>, turn: Turn) -> Progress<A> {
        if !A::HAS_ON_STOP {
            self.finish(Some(state), Terminated::Stopped);
            return turn.over();
        }
        self.begins_to_stop();
        self.note_linked_end(&state.context);
        let cell = self.clone();
        turn.waits_for(Box::pin(async move {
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

/// A pending method. When it has ended, this goes on with the actor's other jobs.
///
/// It gets a task of its own if it waits for more than the actors that are ready on its thread. If it is dropped before its
/// end, because its runtime was shut down, it ends the actor.
struct Suspended<A: DistributedActor> {
    cell: Arc<ActorCell<A>>,
    /// `None` once the actor needs no task any more.
    method: Option<PendingMethod<A>>,
    /// Set if the method only yields, because it has made many calls: how many nanoseconds it ran before that. The largest
    /// number if that is not known.
    yielded_after: Option<u32>,
}

impl<A: DistributedActor> Ready for Suspended<A> {
    fn run(mut self: Box<Self>) -> u32 {
        let may_be_long = self.yielded_after.is_some_and(|nanos| nanos > TURN_MAX);
        let away = if may_be_long { step_aside(&self.cell.system, true) } else { None };
        let began = self.yielded_after.map(|_| (now(), waited()));
        let estimated = self.go_on(&mut TaskContext::from_waker(Waker::noop()));
        let measured = began.map(|(began, before)| (now().saturating_duration_since(began), waited() - before));
        let nanos = |time: Duration| u32::try_from(time.as_nanos()).unwrap_or(u32::MAX);
        drop(away);
        match (&self.method, self.yielded_after) {
            (None, _) => {}
            (Some(_), None) => self.go_on_in_task(),
            (Some(_), Some(unknown)) => {
                self.yielded_after =
                    Some(measured.map_or(unknown, |(took, waited)| nanos(took.saturating_sub(waited))));
                self.go_on_soon();
            }
        }
        estimated.max(measured.map_or(0, |(took, _)| nanos(took)))
    }

    fn abandon(self: Box<Self>) {}
}

impl<A: DistributedActor> Future for Suspended<A> {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut TaskContext<'_>) -> Poll<()> {
        let system = self.cell.system.clone();
        collect(&system, || {
            self.go_on(cx);
            // In a round, the method takes turns with the actors that it sends to, and no other thread has to be woken.
            if self.yielded_after.is_some() && self.method.is_some() {
                Box::new(Self { cell: self.cell.clone(), method: self.method.take(), ..*self }).go_on_soon();
            }
        });
        if self.method.is_some() { Poll::Pending } else { Poll::Ready(()) }
    }
}

impl<A: DistributedActor> Suspended<A> {
    fn new(cell: Arc<ActorCell<A>>, method: PendingMethod<A>) -> Box<Self> {
        Box::new(Self { cell, method: Some(method), yielded_after: None })
    }

    /// Has the method polled again after the actors that are ready.
    fn go_on_soon(self: Box<Self>) {
        keep_order();
        self.cell.clone().run_soon(self);
    }

    /// Gives the method a task. Without a runtime the task is dropped, which fails the call and ends the actor.
    fn go_on_in_task(self: Box<Self>) {
        self.cell.clone().run_task(Box::into_pin(self));
    }

    /// Polls the method, and runs the jobs behind it if it has ended. Returns the estimated nanoseconds.
    fn go_on(&mut self, cx: &mut TaskContext<'_>) -> u32 {
        let mut turn = Turn { nanos: UNKNOWN_NANOS, has_waited: true, ..Turn::NEW };
        while let Some(method) = &mut self.method {
            let (polled, has_yielded) = notice_yield(|| method.as_mut().poll(cx));
            self.yielded_after = has_yielded.then_some(u32::MAX);
            let Poll::Ready((state, end)) = polled else { break };
            self.method = None;
            Progress { nanos: turn.nanos, pending: self.method } = match end {
                JobEnd::Done => self.cell.work_on(state, turn),
                end => self.cell.end(state, &end, turn),
            };
        }
        turn.nanos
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
    #[inline]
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
    #[inline]
    fn drop(&mut self) {
        INLINE_DEPTH.set(INLINE_DEPTH.get().saturating_sub(1));
    }
}
