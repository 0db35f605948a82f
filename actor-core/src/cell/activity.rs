//! Runs the jobs of an actor until none is left.
//!
//! An actor's *activity* is the code that holds its state and runs its jobs: a caller, a round, or the actor's own
//! task. It works in *turns*. A turn ends when the mailbox is empty, when a method is pending, or when other actors
//! have to run.

use std::{
    mem::{DropGuard, ManuallyDrop},
    ops::ControlFlow::{self, Break, Continue},
    sync::Arc,
    task::Waker,
    time::Duration,
};

use actor_wire::{drop_safely, now};

use super::{
    ActorCell, CellState, Envelope, Invoking, Job, JobEnd, JobHead, MessageInfo, NextMessage, PendingMethod,
    admission::MAILBOX_LIMIT,
    begin::Ran,
    interleaving::interleave,
    mailbox::{Batch, MailboxItem, Next},
    running_job::RunningJob,
    task::Rest,
};
use crate::{
    ActorSystem, MethodInfo, SystemError, Terminated, catch_panic,
    cell::stop_hook::StopHookRun,
    context::frame::MethodKind,
    scheduler::{
        estimate::{Estimate, RunMode, is_sample},
        next_task::{begin_long_method, free_thread, has_other_workers, has_workers, release_stranded},
        round::keep_order,
        turns::{THREAD_BUSY_MAX, TURN_MAX},
    },
};

/// How many short methods count as one long method.
///
/// While an actor pauses, all callers on its thread queue their calls. If it paused after as many short methods as
/// there are callers, they would never find the actor idle again.
const SHORT_TO_LONG: usize = 8;

/// The task on which an actor's jobs run.
#[derive(Clone, Copy)]
pub(super) enum Runner<'a> {
    /// The task of the first job's caller, which runs no further job.
    Caller,
    /// A round or a dispatcher, which runs other actors, too.
    Round,
    /// The actor's own task, with its waker.
    Task(&'a Waker),
}

impl<'a> Runner<'a> {
    /// Returns the waker for a method. One that waits elsewhere moves to the actor's task, and gets its waker there.
    #[inline(always)]
    pub(super) fn waker(self) -> &'a Waker {
        if let Self::Task(waker) = self { waker } else { Waker::noop() }
    }
}

/// The result of an actor's turn.
pub(super) struct TurnEnd<S: ActorSystem> {
    /// About how long the turn took.
    pub(super) nanos: u32,
    /// Set if the actor has to go on in its own task. Otherwise it is idle, has ended, or waits for its next turn in a round.
    pub(super) rest: Option<Rest<S>>,
}

/// What an actor has done since other actors of its thread have run.
#[derive(Clone, Copy)]
struct TurnProgress<'a> {
    runner: Runner<'a>,
    /// The estimated time.
    nanos: u32,
    /// The number of jobs, in short methods.
    handled: usize,
    /// `true` if the mailbox may still know of a method that has waited, and has to be locked to forget it.
    has_waited: bool,
}

impl<'a> TurnProgress<'a> {
    fn new(runner: Runner<'a>) -> Self {
        Self { runner, nanos: 0, handled: 0, has_waited: false }
    }

    /// Ends the turn, and leaves nothing for the actor's task.
    fn over<S: ActorSystem>(self) -> TurnEnd<S> {
        TurnEnd { nanos: self.nanos, rest: None }
    }

    /// Ends the turn with a pending method, which has the state.
    fn waits_for<S: ActorSystem>(self, method: PendingMethod<S>) -> TurnEnd<S> {
        TurnEnd { nanos: self.nanos, rest: Some(Rest::Method(method)) }
    }

    /// Ends the turn, and leaves the remaining jobs to the actor's task.
    fn leaves_jobs<S: ActorSystem>(self, state: Box<CellState<S>>) -> TurnEnd<S> {
        TurnEnd { nanos: self.nanos, rest: Some(Rest::Jobs(state)) }
    }
}

/// The job of a plain message, with a cheaper `Drop`. Once the job has ended or has moved to the heap, only its scope
/// can still own anything.
struct MessageJob(ManuallyDrop<RunningJob>);

impl Drop for MessageJob {
    #[inline]
    fn drop(&mut self) {
        if self.0.frame.scope().is_some() {
            *self.0 = RunningJob::default();
        }
    }
}

/// Messages that were taken out of the mailbox together, if any were.
type Taken<S> = Option<Batch<Envelope<S>>>;

impl<S: ActorSystem> ActorCell<S> {
    /// Runs the first job, and then the jobs in the mailbox.
    #[inline(always)]
    pub(super) fn work(self: &Arc<Self>, mut state: Box<CellState<S>>, runner: Runner<'_>) -> TurnEnd<S> {
        let mut turn = TurnProgress::new(runner);
        // Most turns consist of one message that has found a plain actor idle. They skip the loop, which does the same.
        if let Some(Envelope::Message(message)) = state.first
            && self.rare.is_none()
            && !self.actor_type.is_reentrant
        {
            let estimate = self.estimate(message.method);
            if self.has_to_leave_round(estimate, runner) {
                return turn.leaves_jobs(state);
            }
            state.first = None;
            // `restore` returns the state only if more jobs or a stop have arrived meanwhile.
            state = match self.run_job(state, Envelope::Message(message), estimate, &mut turn) {
                Ok((state, JobEnd::Done)) => match self.mailbox.restore(state) {
                    Some(state) => state,
                    None => return turn.over(),
                },
                ran => return self.interrupt(ran, turn),
            };
        }
        self.work_on(state, turn)
    }

    /// Goes on after a method that has waited. `nanos` is what the turn has taken so far.
    #[inline]
    pub(super) fn resume(
        self: &Arc<Self>,
        state: Box<CellState<S>>,
        end: JobEnd,
        runner: Runner<'_>,
        nanos: u32,
    ) -> TurnEnd<S> {
        let turn = TurnProgress { nanos, has_waited: true, ..TurnProgress::new(runner) };
        match end {
            JobEnd::Done => self.work_on(state, turn),
            JobEnd::Panicked | JobEnd::StoppedNow => self.end(state, &end, turn),
        }
    }

    /// Runs jobs until none is left, or until other actors have to run.
    #[inline(never)]
    fn work_on(self: &Arc<Self>, mut state: Box<CellState<S>>, mut turn: TurnProgress<'_>) -> TurnEnd<S> {
        let mut taken = None;
        loop {
            // With conditions, even a job that is already chosen may have to be set aside.
            if state.first.is_none() || self.actor_type.has_conditions {
                state = match self.take_next(state, &turn, &mut taken) {
                    Continue(state) => state,
                    Break(end) => {
                        // Actors whose state is loaded for their jobs are idle most of the time, and there are many of them.
                        if self.owner_of_jobs().is_some() {
                            self.mailbox.shrink();
                        }
                        return end;
                    }
                };
            }
            let method = state.first.as_ref().and_then(Envelope::method);
            let estimate = method.map_or(Estimate::UNKNOWN, |method| self.estimate(method));
            if self.has_to_leave_round(estimate, turn.runner) {
                self.mailbox.put_back(&mut taken);
                return turn.leaves_jobs(state);
            }
            if let Some(owner) = self.owner_of_jobs() {
                state = match owner.prepare(self, state) {
                    Ok(state) => state,
                    Err(first) => {
                        self.mailbox.put_back(&mut taken);
                        return turn.waits_for(first);
                    }
                };
            }
            let Some(first) = state.first.take() else { continue };
            state = match self.run_job(state, first, estimate, &mut turn) {
                Ok((state, JobEnd::Done)) => state,
                ran => {
                    self.mailbox.put_back(&mut taken);
                    return self.interrupt(ran, turn);
                }
            };
        }
    }

    /// Puts the job that runs next into `state.first`, or ends the turn.
    #[inline(always)]
    fn take_next(
        self: &Arc<Self>,
        mut state: Box<CellState<S>>,
        turn: &TurnProgress<'_>,
        taken: &mut Taken<S>,
    ) -> ControlFlow<TurnEnd<S>, Box<CellState<S>>> {
        let has_conditions = self.actor_type.has_conditions;
        // A stop or the end of the turn must not wait for the rest of a batch.
        if self.mailbox.is_stopping() || turn.nanos >= TURN_MAX {
            self.mailbox.put_back(taken);
        } else if !has_conditions && let Some(job) = taken.as_mut().and_then(Batch::next) {
            state.first = Some(job);
            return Continue(state);
        }
        loop {
            // Jobs that were set aside go first, because the last job may have made their condition true.
            if has_conditions
                && state.first.is_none()
                && let Some(job) = self.take_ready(&mut state, &|_| true)
            {
                state.first = Some(job);
                return Continue(state);
            }
            if state.first.is_none() {
                state.first = taken.as_mut().and_then(Batch::next);
            }
            if state.first.is_none() {
                // Try to become idle without the lock. A method that has waited or interleaved leaves entries in the
                // mailbox, which only `next` clears.
                if !turn.has_waited && !self.actor_type.is_reentrant {
                    state = match self.mailbox.restore(state) {
                        Some(state) => state,
                        None => return Break(turn.over()),
                    };
                }
                let is_on_caller = matches!(turn.runner, Runner::Caller);
                let pauses = is_on_caller || turn.handled >= self.turn_length_max() || turn.nanos >= TURN_MAX;
                match self.mailbox.next(state, pauses) {
                    Next::Job(returned, job) => {
                        state = returned;
                        // Take no batch after a method that has waited. The next one is likely to wait, too, and would
                        // have to put the batch back.
                        let job = state.first.insert(job);
                        let is_plain = job.is_plain();
                        if is_plain && !turn.has_waited {
                            self.mailbox.take_more(taken);
                        }
                    }
                    Next::Pause(state) => return Break(self.pause(state, *turn)),
                    Next::Idle => return Break(turn.over()),
                    Next::Stop(state) => return Break(self.stop_in_order(state, *turn)),
                }
            }
            if has_conditions {
                state.first = state.first.take().and_then(|job| self.unless_set_aside(&mut state, job));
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

    /// Lets other work run before the next job.
    #[inline(never)]
    fn pause(&self, state: Box<CellState<S>>, turn: TurnProgress<'_>) -> TurnEnd<S> {
        // The state stays taken during the pause, so callers should not wait for it.
        let is_short = false;
        self.mailbox.begins(is_short);
        // The actor's own task yields by itself, and keeps the jobs. Otherwise the actor is scheduled again.
        if matches!(turn.runner, Runner::Task(_)) && self.dispatcher().is_none() {
            return turn.leaves_jobs(state);
        }
        keep_order();
        self.schedule(state, None);
        turn.over()
    }

    /// Returns `true` if a job with this estimate would hold up the other actors of a round.
    #[inline(always)]
    fn has_to_leave_round(&self, estimate: Estimate, runner: Runner<'_>) -> bool {
        // On a dispatcher or a single thread, it holds them up wherever it runs. And a simulated run must not depend on the
        // estimates of other actors.
        estimate.may_be_long()
            && matches!(runner, Runner::Round)
            && self.dispatcher().is_none()
            && (has_other_workers(self.system.settings()) || has_workers())
    }

    /// Runs a job to its end or its first await.
    #[inline(always)]
    fn run_job(
        self: &Arc<Self>,
        state: Box<CellState<S>>,
        first: Envelope<S>,
        estimate: Estimate,
        turn: &mut TurnProgress<'_>,
    ) -> Ran<S> {
        let is_short = estimate.mode != RunMode::Schedule;
        // The actor's own task keeps the state for long, however short its jobs are.
        if !matches!(turn.runner, Runner::Task(_)) {
            self.mailbox.begins(is_short);
        }
        turn.handled += if is_short { 1 } else { SHORT_TO_LONG };
        turn.nanos = turn.nanos.saturating_add(estimate.nanos);
        match first {
            Envelope::Message(message) if estimate.mode == RunMode::Inline => {
                self.run_message(state, message, RunMode::Inline, turn.runner)
            }
            first => self.run_apart(state, first, estimate, turn.runner),
        }
    }

    /// Runs a job that may take long, has to be measured, or has options. This keeps their code out of `run_job`.
    #[inline(never)]
    fn run_apart(
        self: &Arc<Self>,
        state: Box<CellState<S>>,
        first: Envelope<S>,
        estimate: Estimate,
        runner: Runner<'_>,
    ) -> Ran<S> {
        let _method = self.prepare_thread(first.method(), estimate);
        match first {
            Envelope::Message(message) => {
                let mode = self.mode_of(Some(message.method), estimate);
                self.run_message(state, message, mode, runner)
            }
            Envelope::Job(queued) => self.run_queued(state, queued, estimate, runner),
        }
    }

    /// Keeps a job that may take long from holding up other tasks of this thread. Keep the result while the job runs.
    #[inline]
    pub(super) fn prepare_thread(
        &self,
        method: Option<&'static MethodInfo>,
        estimate: Estimate,
    ) -> Option<impl Sized + use<S>> {
        let running = if estimate.may_be_long() { self.note_on_worker(method) } else { None };
        if running.is_some() {
            // A method that is unknown (0 ns) or very long also needs another thread to serve sockets and timers.
            if method.is_none() {
                release_stranded(&self.system);
            } else if estimate.nanos == 0 || estimate.nanos > THREAD_BUSY_MAX {
                free_thread(&self.system);
            }
        }
        if estimate.mode == RunMode::Schedule { Some((begin_long_method(), running)) } else { None }
    }

    /// Runs or begins a message without options. Its arguments are in the actor's own queue of messages.
    #[inline(always)]
    fn run_message(
        &self,
        mut state: Box<CellState<S>>,
        message: &MessageInfo,
        mode: RunMode,
        runner: Runner<'_>,
    ) -> Ran<S> {
        // The envelope names only the method. Fetch the arguments of all queued messages under one lock.
        if state.packed == 0 {
            state.packed = self.mailbox.with_packed(|queued| state.actor.take_messages(queued));
        }
        state.packed = state.packed.saturating_sub(1);
        let method = message.method;
        if message.kind == MethodKind::Async {
            return self.begin_message(state, method, mode, runner);
        }
        if RunningJob::is_needed(self, method, mode) {
            return self.run_message_as_job(state, method, mode);
        }
        self.run_sync_message(state, method, None)
    }

    /// Runs the `fn` of a message that needs a `RunningJob`, as when it is measured or traced.
    #[inline(never)]
    fn run_message_as_job(&self, state: Box<CellState<S>>, method: &'static MethodInfo, mode: RunMode) -> Ran<S> {
        let mut job = RunningJob::new(Some(method), MethodKind::Sync);
        job.begin(self, method, mode.measured());
        self.run_sync_message(state, method, Some(&mut job))
    }

    /// Runs the `fn` of a message. A message has no caller, so a panic becomes a dead letter.
    #[inline(always)]
    fn run_sync_message(
        &self,
        mut state: Box<CellState<S>>,
        method: &'static MethodInfo,
        job: Option<&mut RunningJob>,
    ) -> Ran<S> {
        let Err(error) = self.run_sync(&mut state, Some(method), job, |actor| actor.run_message()) else {
            return Ok((state, JobEnd::Done));
        };
        self.dead_letter(Some(method), *error);
        Ok((state, self.end_of_panicked_fn()))
    }

    /// Begins the `async fn` of a message.
    #[inline(never)]
    fn begin_message(
        &self,
        state: Box<CellState<S>>,
        method: &'static MethodInfo,
        mode: RunMode,
        runner: Runner<'_>,
    ) -> Ran<S> {
        let mut message_job = MessageJob(ManuallyDrop::new(RunningJob::new(Some(method), MethodKind::Async)));
        let job = &mut message_job.0;
        job.begin(self, method, mode.measured());
        self.begin_async(state, job, &mut NextMessage(self.actor_type), runner)
    }

    /// Runs or begins a boxed job, in the way that its kind needs.
    fn run_queued(
        self: &Arc<Self>,
        state: Box<CellState<S>>,
        queued: Box<Job<S>>,
        estimate: Estimate,
        runner: Runner<'_>,
    ) -> Ran<S> {
        let JobHead { method, kind, .. } = queued.head;
        if kind == MethodKind::Shared && method.is_some() {
            let jobs_max = self.turn_length_max() / SHORT_TO_LONG;
            return interleave(self, state, queued.into(), jobs_max);
        }
        self.run_alone(state, queued, &mut RunningJob::new(method, kind), estimate, runner)
    }

    /// Runs or begins a boxed job that has `state` to itself, as `job`. Drops it if it has expired or was cancelled.
    pub(super) fn run_alone(
        &self,
        mut state: Box<CellState<S>>,
        mut queued: Box<Job<S>>,
        job: &mut RunningJob,
        estimate: Estimate,
        runner: Runner<'_>,
    ) -> Ran<S> {
        let JobHead { method, kind, .. } = queued.head;
        // A call that may wait is measured the first time, whatever other actors know.
        let mode = if kind == MethodKind::Sync { self.mode_of(method, estimate) } else { estimate.mode };
        if !job.begin_queued(self, &mut queued.head, mode.measured()) {
            drop_safely(queued);
            return Ok((state, JobEnd::Done));
        }
        if kind == MethodKind::Async {
            return match Invoking::of(self, queued) {
                Ok(mut invoking) => self.begin_async(state, job, &mut invoking, runner),
                Err(queued) => self.begin_async(state, job, &mut Some(queued), runner),
            };
        }
        let Err(error) = self.run_sync(&mut state, method, Some(job), |actor| queued.work.run(actor)) else {
            return Ok((state, JobEnd::Done));
        };
        job.report(self, *error);
        Ok((state, self.end_of_panicked_fn()))
    }

    /// Ends a turn whose last job is pending, or has ended the actor.
    #[inline]
    fn interrupt(&self, ran: Ran<S>, turn: TurnProgress<'_>) -> TurnEnd<S> {
        match ran {
            Ok((state, end)) => self.end(state, &end, turn),
            Err(rest) => TurnEnd { nanos: turn.nanos, rest: Some(rest) },
        }
    }

    /// Ends the actor after a job that has panicked or was stopped.
    #[cold]
    fn end(&self, state: Box<CellState<S>>, end: &JobEnd, turn: TurnProgress<'_>) -> TurnEnd<S> {
        let how = if matches!(end, JobEnd::Panicked) { Terminated::Panicked } else { Terminated::Stopped };
        self.finish(Some(state), how);
        turn.over()
    }

    /// Returns a job that was set aside, `fits`, and whose condition holds now.
    #[inline(never)]
    pub(crate) fn take_ready(
        &self,
        state: &mut CellState<S>,
        fits: &dyn Fn(&Envelope<S>) -> bool,
    ) -> Option<Envelope<S>> {
        let mut is_ready = |job: &Envelope<S>| !self.mailbox.is_stopping() && fits(job) && self.is_ready(state, job);
        self.mailbox.take_aside(&mut is_ready).or_else(|| self.owner()?.take_ready(&mut is_ready))
    }

    /// Returns the job if it can run. Otherwise sets it aside until the condition of its method holds.
    #[inline(never)]
    pub(crate) fn unless_set_aside(&self, state: &mut CellState<S>, mut job: Envelope<S>) -> Option<Envelope<S>> {
        if self.is_ready(state, &job) {
            return Some(job);
        }
        job.has_waited_for_condition();
        self.set_aside(job);
        None
    }

    /// Returns the first job that was set aside and that `is_ready` accepts. Fails earlier ones whose callers have
    /// given up.
    pub(crate) fn take_wanted(&self, is_ready: &mut dyn FnMut(&Envelope<S>) -> bool) -> Option<Envelope<S>> {
        loop {
            let now = now();
            let mut is_over = false;
            let job = self.mailbox.take_aside(|job| {
                is_over = job.is_over(now);
                is_over || is_ready(job)
            })?;
            if !is_over {
                return Some(job);
            }
            let error = job.given_up();
            self.refuse(job, error);
        }
    }

    /// Lets a job wait for the condition of its method.
    pub(crate) fn set_aside(&self, job: Envelope<S>) {
        let now = now();
        if let Some(refused) = self.mailbox.set_aside(job, |job| job.is_over(now)) {
            let what = format!("too many calls of actor {} wait for their condition ({MAILBOX_LIMIT})", self.id).into();
            let error = if self.mailbox.has_ended() { self.stopped() } else { SystemError::Overloaded { what } };
            self.refuse(refused, error);
        }
        self.wake_ends();
    }

    /// Returns `true` if calls of this method wait for a condition.
    pub(crate) fn has_condition(&self, method: Option<&'static MethodInfo>) -> bool {
        method.and_then(|method| self.entry(method)?.ready).is_some()
    }

    /// Returns `true` if the condition of the job's method holds. A condition that panics counts as true, so that its call
    /// runs instead of waiting forever.
    fn is_ready(&self, state: &mut CellState<S>, job: &Envelope<S>) -> bool {
        let own = job.method().filter(|method| !method.is_of_protocol());
        let ready = own.and_then(|method| (self.actor_type.own_methods)(method.position())?.ready);
        ready.is_none_or(|ready| catch_panic(|| ready(&mut *state.actor)).unwrap_or(true))
    }

    /// Returns the mode of this run, which decides whether it is measured. If only other actors know the method as
    /// short, this actor adopts their time instead of measuring, except for an occasional sample.
    #[inline(always)]
    fn mode_of(&self, method: Option<&'static MethodInfo>, estimate: Estimate) -> RunMode {
        match method {
            Some(method) if estimate.is_of_others && !is_sample() => {
                let time = Duration::from_nanos(estimate.nanos.into());
                self.estimates(method).record(method.place(), self.actor_type.own_methods_count, time);
                RunMode::Inline
            }
            _ if estimate.is_of_others => RunMode::InlineAndMeasure,
            _ => estimate.mode,
        }
    }

    /// Stops the actor in order: refuses further jobs, unless it can get another state, and runs the stop hook first.
    #[inline(never)]
    fn stop_in_order(self: &Arc<Self>, mut state: Box<CellState<S>>, turn: TurnProgress<'_>) -> TurnEnd<S> {
        if !self.has_on_stop() || self.mailbox.was_killed() {
            self.finish(Some(state), Terminated::Stopped);
            return turn.over();
        }
        self.return_messages(&mut state);
        if !self.may_return() {
            self.refuse_waiting();
        }
        // If a linked actor has stopped this one, that is its exit reason.
        if let Some(asked) = self.listeners.get().and_then(|listeners| listeners.link_state().links.asked.clone()) {
            state.shared().note_exit(asked);
        }
        let cell = self.clone();
        let mut ending =
            DropGuard::new((StopHookRun::of(self), state), |(hook, mut state)| hook.run_at_abrupt_end(&mut state));
        turn.waits_for(Box::pin(async move {
            let (hook, state) = &mut *ending;
            hook.run(state, &|waker| cell.mailbox.poll_stop_now(waker)).await;
            let (_, state) = DropGuard::dismiss(ending);
            (state, JobEnd::StoppedNow)
        }))
    }
}
