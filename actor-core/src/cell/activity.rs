//! Runs the jobs of an actor until none is left.

use std::{
    any::Any,
    mem,
    ops::ControlFlow::{self, Break, Continue},
    pin::Pin,
    sync::Arc,
    task::{Context as TaskContext, Poll, Waker},
};

use actor_wire::{now, now_or_never};

use super::{
    actor_cell::{ActorCell, CellState, JobEnd, PendingMethod, Ran, StateParts},
    held::{Held, take_dropped, taking_back},
    implementation::entry,
    interleaving::interleave,
    mailbox::{Batch, MailboxItem, Next},
    running_job::{Interruption, PendingJob, RunningJob},
    spare,
};
use crate::{
    ActorSystem, BoxFuture, Context, DistributedActor, MethodInfo, SystemError, Terminated,
    call::{
        surroundings::{Surroundings, catch_within},
        trace::spans_are_wanted,
    },
    catch_panic,
    lifecycle::hooks,
    scheduler::{
        estimate::{Estimate, RunMode, is_sample},
        round::{TURN_MAX, keep_order, step_aside},
    },
    system::{AnyLocalActor, Envelope, JobKind, Message, MethodKinds, OneWay, Open},
};

/// How many short methods count as one long method.
///
/// While an actor pauses, all callers on its thread queue their calls. If it paused after as many short methods as
/// there are callers, they would never find the actor idle again.
const SHORT_TO_LONG: usize = 8;

/// The result of an actor's turn.
pub(super) struct Progress<A: DistributedActor> {
    /// About how long the turn took.
    pub(super) nanos: u32,
    /// Set if a method, or other work, is pending. Otherwise the actor is idle, has ended, or waits for its next turn.
    pub(super) pending: Option<(Option<&'static MethodInfo>, PendingMethod<A>)>,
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

    fn waits_for<A: DistributedActor>(
        self,
        method: Option<&'static MethodInfo>,
        rest: PendingMethod<A>,
    ) -> Progress<A> {
        Progress { nanos: self.nanos, pending: Some((method, rest)) }
    }
}

/// Messages that were taken out of the mailbox together, if any were.
type Taken<A> = Option<Batch<Envelope<A>>>;

impl<A: DistributedActor> ActorCell<A> {
    /// Runs the first job, and then the jobs in the mailbox. With `inline`, runs only the first job, because this is
    /// its caller's task.
    #[inline(always)]
    pub(super) fn work(self: &Arc<Self>, mut state: Box<CellState<A>>, inline: bool) -> Progress<A> {
        let mut turn = Turn { inline, ..Turn::NEW };
        // Most turns consist of one message.
        if !A::HAS_CONDITIONS
            && self.owner_of_jobs().is_none()
            && let Some(Envelope::Message(message)) = &state.first
        {
            let method = message.method();
            let estimate = self.begin_job(Some(method), &mut turn);
            state = match self.run_message(state, method, estimate) {
                Ok((state, JobEnd::Done)) => state,
                Ok((state, end)) => return self.end(state, &end, turn),
                Err(rest) => return turn.waits_for(Some(method), rest),
            };
            state = match self.mailbox.restore(state) {
                Some(state) => state,
                None => return turn.over(),
            };
        }
        self.work_on(state, turn)
    }

    /// Goes on after a method that has waited. `nanos` is what the turn has taken so far.
    pub(super) fn resume(self: &Arc<Self>, state: Box<CellState<A>>, end: JobEnd, nanos: u32) -> Progress<A> {
        let turn = Turn { nanos, has_waited: true, ..Turn::NEW };
        if let JobEnd::Done = end { self.work_on(state, turn) } else { self.end(state, &end, turn) }
    }

    /// Runs jobs until none is left, or until other actors have to run.
    #[inline(never)]
    fn work_on(self: &Arc<Self>, mut state: Box<CellState<A>>, mut turn: Turn) -> Progress<A> {
        let mut taken = None;
        loop {
            state = match self.take_next(state, turn, &mut taken) {
                Continue(state) => state,
                Break(progress) => {
                    // Actors whose state is loaded for their jobs are idle most of the time, and there are many of them.
                    if self.owner_of_jobs().is_some() {
                        self.mailbox.shrink();
                    }
                    return progress;
                }
            };
            if let Some(owner) = self.owner_of_jobs() {
                state = match owner.prepare(self, state) {
                    Ok(state) => state,
                    Err(first) => {
                        self.mailbox.put_back(&mut taken);
                        return turn.waits_for(None, first);
                    }
                };
            }
            let method = state.first.as_ref().and_then(Envelope::method);
            let estimate = self.begin_job(method, &mut turn);
            let ran = match (method, &state.first) {
                (Some(method), Some(job)) if job.is_message() => self.run_message(state, method, estimate),
                _ => self.run_job(state, estimate),
            };
            if !matches!(ran, Ok((_, JobEnd::Done))) {
                self.mailbox.put_back(&mut taken);
            }
            state = match ran {
                Ok((state, JobEnd::Done)) => state,
                Ok((state, end)) => return self.end(state, &end, turn),
                Err(rest) => return turn.waits_for(method, rest),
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
                if !turn.has_waited && const { !A::IS_REENTRANT } {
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

    /// Runs `state.first`, which [is a message](Envelope::is_message). Most work between actors is of this kind.
    ///
    /// A message that has proved short has no caller, no deadline and no span, and is not measured. So it becomes a
    /// [`RunningJob`] only if it panics, waits or calls another actor.
    #[inline(always)]
    fn run_message(
        self: &Arc<Self>,
        mut state: Box<CellState<A>>,
        method: &'static MethodInfo,
        estimate: Estimate,
    ) -> Ran<A> {
        if spans_are_wanted() || !self.is_known_short(Some(method), estimate) {
            // If only other actors know the method, this run is the sample.
            let mode = if estimate.is_of_others { RunMode::InlineAndMeasure } else { estimate.mode };
            return self.run_job(state, Estimate { mode, ..estimate });
        }
        let _running = self.count(method);
        if const { MethodKinds::of(A::METHODS).has_async } && method.is_async() {
            let Some(Envelope::Message(message)) = state.first.take() else { return Ok((state, JobEnd::Done)) };
            return message.open(Begin(self, state));
        }
        let StateParts { actor, context, first, .. } = &mut **state;
        let ran = catch_panic(|| match first.take() {
            Some(Envelope::Message(message)) => message.open(Run(actor, context)),
            Some(Envelope::Job(mut job)) => job.work.run(actor, context),
            None => {}
        });
        match ran {
            Ok(()) => Ok((state, JobEnd::Done)),
            Err(message) => self.settle_message(method, Surroundings::default(), Err(message), Some(state), None),
        }
    }

    /// Goes on with a message whose method has panicked, is pending, or has made a call that the mailbox knows of.
    #[inline(never)]
    fn settle_message(
        &self,
        method: &'static MethodInfo,
        surroundings: Surroundings,
        polled: Result<Poll<()>, Option<Box<str>>>,
        state: Option<Box<CellState<A>>>,
        future: Option<BoxFuture<'static, ()>>,
    ) -> Ran<A> {
        settle(self, &mut RunningJob::of_plain(method, surroundings), Interruption::of(polled), state, future)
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
    fn run_job(self: &Arc<Self>, mut state: Box<CellState<A>>, estimate: Estimate) -> Ran<A> {
        let Some(job) = state.first.take().map(Envelope::into_job) else { return Ok((state, JobEnd::Done)) };
        let _away = if estimate.may_be_long() { step_aside(&self.system, estimate.nanos > 0) } else { None };
        if const { A::IS_REENTRANT }
            && job.kind == JobKind::Shared
            && let Some(lend) = job.method.and_then(|method| (entry::<A>(method)?.lend)())
        {
            return interleave(self, state, (job, lend), self.turn_length_max() / SHORT_TO_LONG);
        }
        let mode = match job.kind {
            JobKind::Now if self.is_known_short(job.method, estimate) => RunMode::Inline,
            JobKind::Now if !estimate.may_be_long() => RunMode::InlineAndMeasure,
            _ => estimate.mode,
        };
        let mut running = RunningJob::default();
        let Some(mut job) = running.begin_queued(self, job, mode.measured()) else { return Ok((state, JobEnd::Done)) };
        state.context.scope = running.scope().cloned();
        if job.kind == JobKind::Now {
            let StateParts { actor, context, .. } = &mut **state;
            let ran = running.run(&**self, &mut || {
                job.work.run(actor, context);
                Poll::Ready(())
            });
            return settle(self, &mut running, ran, Some(state), None);
        }
        let (mut parts, mut future) = (Some((job, Held::new(state))), None);
        let mut begin = || {
            let Some((mut job, mut state)) = parts.take() else { return Poll::Ready(()) };
            let begin = || async move {
                let (actor, context) = state.get();
                job.work.begin(actor, context).await;
            };
            spare::poll_once(spare::key_of::<A>(0), begin, &mut future)
        };
        let (polled, state) = taking_back(|| running.run(&**self, &mut begin));
        settle(self, &mut running, polled, state, future)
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

    /// Stops the actor in order: refuses further jobs, unless it can get another state, and runs the stop hook first.
    fn stop_in_order(self: &Arc<Self>, mut state: Box<CellState<A>>, turn: Turn) -> Progress<A> {
        if !A::HAS_ON_STOP {
            self.finish(Some(state), Terminated::Stopped);
            return turn.over();
        }
        if !self.may_return() {
            self.refuse_waiting();
        }
        // If a linked actor has stopped this one, that is its exit reason.
        if let Some(asked) = self.listeners.get().and_then(|listeners| listeners.link_state().links.asked.clone()) {
            state.context.note_exit(asked);
        }
        let cell = self.clone();
        turn.waits_for(
            None,
            Box::pin(async move {
                let StateParts { actor, context, .. } = &mut **state;
                hooks::stop(actor, context, |waker| cell.mailbox.poll_stop_now(waker)).await;
                (state, JobEnd::StoppedNow)
            }),
        )
    }
}

/// Returns `true` if the condition of the job's method holds. A condition that panics holds: the method then runs, and
/// finds out itself.
fn is_ready<A: DistributedActor>(actor: &A, job: &Envelope<A>) -> bool {
    let own = job.method().filter(|method| !method.is_of_protocol());
    let ready = own.and_then(|method| A::METHODS.get(method.position())?.ready);
    ready.is_none_or(|ready| catch_panic(|| ready(actor)).unwrap_or(true))
}

/// Ends a job that has the actor to itself after its first poll. If it is pending, its future still holds the state.
#[inline]
pub(super) fn settle<A: DistributedActor>(
    cell: &ActorCell<A>,
    job: &mut RunningJob,
    polled: Poll<Result<(), Interruption>>,
    state: Option<Box<CellState<A>>>,
    future: Option<BoxFuture<'static, ()>>,
) -> Ran<A> {
    if let (Poll::Ready(ran), Some(state)) = (polled, state) {
        return Ok(end_job(cell, job, ran, state));
    }
    #[allow(clippy::expect_used, reason = "the task that runs an actor has a reference to it")]
    let cell = cell.me.upgrade().expect("a running actor");
    Err(Box::pin(Alone::<A>(PendingJob::new(cell, mem::take(job), future))))
}

/// Ends a job that had the actor to itself. A panic is recorded as the reason for the actor's end.
#[inline]
fn end_job<A: DistributedActor>(
    cell: &dyn AnyLocalActor<A::System>,
    job: &mut RunningJob,
    ran: Result<(), Interruption>,
    mut state: Box<CellState<A>>,
) -> (Box<CellState<A>>, JobEnd) {
    state.context.scope = None;
    if let Err(Interruption::Panicked(text)) = &ran {
        state.context.panicked(job.method, text.as_deref());
    }
    (state, job.end(cell, ran))
}

/// A pending job that has the actor to itself.
struct Alone<A: DistributedActor>(PendingJob<A::System>);

/// Nothing in it is structurally pinned.
impl<A: DistributedActor> Unpin for Alone<A> {}

impl<A: DistributedActor> Future for Alone<A> {
    type Output = (Box<CellState<A>>, JobEnd);

    fn poll(mut self: Pin<&mut Self>, cx: &mut TaskContext<'_>) -> Poll<Self::Output> {
        let pending = &mut self.0;
        match taking_back(|| pending.poll(true, cx)) {
            (Poll::Ready(ran), Some(state)) => Poll::Ready(end_job(&*pending.cell, &mut pending.job, ran, state)),
            _ => Poll::Pending,
        }
    }
}

impl<A: DistributedActor> Drop for Alone<A> {
    fn drop(&mut self) {
        CellState::<A>::end(taking_back(|| self.0.abandon()).1);
    }
}

/// Opens a message by running its `fn`.
struct Run<'a, A: DistributedActor>(&'a mut A, &'a Context<A>);

impl<A: DistributedActor> Open<A> for Run<'_, A> {
    type Output = ();

    #[inline]
    fn with<M: OneWay<A>>(self, args: M::Args) {
        if const { !M::INFO.is_async() } {
            now_or_never(M::invoke(self.0, self.1, args));
        }
    }
}

/// Opens a message by polling its `async fn` for the first time.
struct Begin<'a, A: DistributedActor>(&'a Arc<ActorCell<A>>, Box<CellState<A>>);

impl<A: DistributedActor> Open<A> for Begin<'_, A> {
    type Output = Ran<A>;

    #[inline(always)]
    fn with<M: OneWay<A>>(self, args: M::Args) -> Ran<A> {
        let Self(cell, state) = self;
        if const { !M::INFO.is_async() } {
            return Ok((state, JobEnd::Done));
        }
        let mut state = Held::new(state);
        // The future is put in its place first, so that the arguments are moved only once.
        let (future, key) = spare::reuse(const { M::INFO.hash() }, move || async move {
            let (actor, context) = state.get();
            M::invoke(actor, context, args).await;
            state
        });
        cell.poll_message(M::INFO, future, key)
    }
}

/// The future of a message's `async fn`. It returns the state that it has held.
trait MessageFuture<A: DistributedActor>: Future<Output = Held<A>> + Unpin + Any + Send {}

impl<A: DistributedActor, F: Future<Output = Held<A>> + Send + 'static> MessageFuture<A> for Pin<Box<F>> {}

impl<A: DistributedActor> ActorCell<A> {
    /// Polls the `async fn` of a message for the first time. Not inlined, because each method would have a copy.
    #[inline(never)]
    fn poll_message(
        self: &Arc<Self>,
        method: &'static MethodInfo,
        mut future: Box<dyn MessageFuture<A>>,
        key: Option<u64>,
    ) -> Ran<A> {
        let mut surroundings = Surroundings::unopened(self.clone(), method, None, None);
        let (mut polled, mut cx) = (Poll::Pending, TaskContext::from_waker(Waker::noop()));
        let ran = catch_within(&mut surroundings, true, &mut || polled = Pin::new(&mut *future).poll(&mut cx));
        if let Err(message) = ran {
            return self.settle_message(method, surroundings, Err(message), take_dropped(), None);
        }
        let Poll::Ready(held) = polled else {
            let rest = Box::pin(async move { drop(future.await) });
            return self.settle_message(method, surroundings, Ok(Poll::Pending), None, Some(rest));
        };
        spare::keep_future(key, future);
        match held.into_state() {
            Some(state) if surroundings.scope().is_none() => Ok((state, JobEnd::Done)),
            state => self.settle_message(method, surroundings, Ok(Poll::Ready(())), state, None),
        }
    }
}
