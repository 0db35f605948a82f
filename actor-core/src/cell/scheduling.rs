//! Chooses where an actor runs, and keeps the run times of its methods, on which that choice depends.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use actor_wire::{lock, runtime::try_id};

use super::{
    ActorCell, CellState, Envelope, MessageInfo, PendingMethod,
    task::{ActorTask, Rest},
};
#[cfg(not(target_family = "wasm"))]
use crate::scheduler::blocking::on_blocking_threads;
use crate::{
    ActorSystem, BoxFuture, CallSide, Dispatcher, MethodInfo, RunningMethod,
    scheduler::{
        estimate::{Estimate, Estimates, nanos_elsewhere, tell_others},
        next_task::{SpawnedTask, has_other_workers, note_task},
        pool::Ready,
        round::{is_here, submit, submit_elsewhere},
    },
};

/// The kind of thread that polls a task, unless its actor has a dispatcher.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum TaskThread {
    Worker,
    Blocking,
}

impl<S: ActorSystem> ActorCell<S> {
    /// Schedules the actor: when its turn comes, it runs `job` and what is in its mailbox.
    #[inline]
    pub(crate) fn schedule(&self, mut state: Box<CellState<S>>, job: Option<Envelope<S>>) {
        let Some(cell) = self.me.upgrade() else { return };
        state.first = job;
        if self.needs_task(state.first.as_ref()) {
            return ActorTask::new(cell, Rest::Jobs(state)).spawn();
        }
        state.cell = Some(cell);
        self.run_soon(state);
    }

    /// Returns `true` if an actor that begins with `job` gets a task at once, instead of a turn in a round.
    #[inline]
    fn needs_task(&self, job: Option<&Envelope<S>>) -> bool {
        let is_lone_call = job.is_some_and(|job| self.is_lone_call(job));
        (is_lone_call || self.belongs_to_pool()) && self.dispatcher().is_none()
    }

    /// Returns `true` for a local call that is made outside a round. Starting a round for it would only add a step, and
    /// take the lock of the system's pool.
    ///
    /// The first call of a method is an exception. Many actors get no other call, and a round ends them without a
    /// further task.
    #[inline]
    fn is_lone_call(&self, job: &Envelope<S>) -> bool {
        let has_run = |method: &MethodInfo| self.estimates(method).knows(method.place());
        job.has_local_caller() && !is_here(&self.system) && job.method().is_none_or(has_run)
    }

    /// Schedules an idle actor for a one-way message without a job. Its arguments are already stored in `state.actor`.
    pub(super) fn schedule_message(self: &Arc<Self>, mut state: Box<CellState<S>>, message: &'static MessageInfo) {
        // Both fields are `None` in an idle actor. Unlike an assignment, `get_or_insert_with` needs no code to drop an
        // old value.
        state.first.get_or_insert_with(|| Envelope::Message(message));
        state.cell.get_or_insert_with(|| self.clone());
        state.packed = 1;
        self.run_soon(state);
    }

    /// Returns the state to the mailbox, or schedules the actor if work has arrived meanwhile.
    #[cfg_attr(not(debug_assertions), inline(always))]
    pub(crate) fn give_back(&self, state: Box<CellState<S>>) {
        if let Some(state) = self.mailbox.restore(state) {
            self.go_on_later(state);
        }
    }

    /// Schedules an actor for which work has arrived while a caller had its state.
    #[inline(never)]
    fn go_on_later(&self, state: Box<CellState<S>>) {
        // `is_here`: this thread runs a round of the system, which the actor can join.
        if self.dispatcher().is_some() || is_here(&self.system) {
            self.schedule(state, None);
        } else if let Some(cell) = self.me.upgrade() {
            ActorTask::new(cell, Rest::Jobs(state)).spawn();
        }
    }

    /// Gives a task to a pending method that has the actor's state.
    pub(crate) fn go_on_in_task(self: Arc<Self>, method: PendingMethod<S>) {
        ActorTask::new(self, Rest::Method(method)).spawn();
    }

    pub(crate) fn dispatcher(&self) -> Option<&Dispatcher> {
        self.rare.as_ref()?.options.dispatcher.as_ref()
    }

    /// Runs a task of the actor, on its dispatcher if it has one. Without a runtime the task is dropped.
    pub(crate) fn run_task(&self, task: BoxFuture<'static, ()>) {
        self.run_task_on(self.thread_of_methods(), task);
    }

    /// Runs a task that begins with a method, so that a thread which blocks next does not hold it up.
    pub(super) fn spawn_task(self: Arc<Self>, thread: TaskThread, task: impl Future<Output = ()> + Send + 'static) {
        // A tokio worker keeps a newly spawned task for itself. That cannot happen outside a task.
        let may_be_stranded = has_other_workers(self.system.settings()) && try_id().is_some();
        if self.dispatcher().is_some() || !may_be_stranded {
            return self.run_task_on(thread, Box::pin(task));
        }
        let unstarted = Arc::new(UnstartedTask { work: Mutex::new(Some((self.clone(), task))), thread });
        note_task(Arc::downgrade(&unstarted) as _);
        let starting = async move {
            let Some((_, task)) = lock(&unstarted.work).take() else { return };
            drop(unstarted);
            task.await;
        };
        self.run_task_on(thread, Box::pin(starting));
    }

    /// Returns the kind of thread for the cell's methods and hooks.
    #[inline]
    pub(super) fn thread_of_methods(&self) -> TaskThread {
        if self.is_blocking() { TaskThread::Blocking } else { TaskThread::Worker }
    }

    /// Shows the watchdog that this thread polls `method`, unless the cell has threads that it may block.
    #[inline]
    pub(crate) fn note_on_worker(&self, method: Option<&'static MethodInfo>) -> Option<RunningMethod> {
        if self.dispatcher().is_none() && !self.is_blocking() { Some(RunningMethod::begin(method)) } else { None }
    }

    #[cfg_attr(target_family = "wasm", allow(unused_variables, reason = "a page has one thread"))]
    fn run_task_on(&self, thread: TaskThread, task: BoxFuture<'static, ()>) {
        let _runtime = self.enter_runtime();
        if let Some(dispatcher) = self.dispatcher() {
            return dispatcher.execute(&self.system, task);
        }
        #[cfg(not(target_family = "wasm"))]
        if thread == TaskThread::Blocking {
            return drop(self.system.execute(Box::pin(on_blocking_threads(task))));
        }
        drop(self.system.execute(task));
    }

    /// Runs `ready` soon, on the actor's dispatcher if it has one.
    pub(super) fn run_soon(&self, ready: Box<dyn Ready>) {
        let entered = self.enter_runtime();
        match self.dispatcher() {
            Some(dispatcher) => dispatcher.submit(&self.system, ready),
            // A round on this thread belongs to another runtime.
            None if entered.is_some() => submit_elsewhere(&self.system, ready),
            None => submit(&self.system, ready),
        }
    }

    /// Returns what is known of a method's run time. Without a measurement of this actor, uses that of other actors.
    #[inline(always)]
    pub(super) fn estimate(&self, method: &'static MethodInfo) -> Estimate {
        let place = method.place();
        let limit = self.system.settings().inline_time_max;
        let estimate = self.estimates(method).estimate(place, limit);
        if estimate.nanos > 0 {
            return estimate;
        }
        match nanos_elsewhere(method.hash()) {
            Some(nanos) => Estimate { nanos, is_of_others: true, ..estimate },
            None => estimate,
        }
    }

    /// Returns the estimates that `method` is in. Callers see only those of the mailbox, which leaves out the methods that
    /// they may not simply run: those on a dispatcher or on threads for blocking work, and those that the owner guards.
    #[inline]
    pub(super) fn estimates(&self, method: &MethodInfo) -> &Estimates {
        match &self.rare {
            Some(rare)
                if rare.options.dispatcher.is_some()
                    || self.is_blocking()
                    || self.owner_of_jobs().is_some_and(|owner| owner.guards(method)) =>
            {
                &rare.estimates
            }
            _ => self.mailbox.estimates(),
        }
    }

    /// Records how long the method took, for this actor and others.
    pub(super) fn measured(&self, method: &'static MethodInfo, elapsed: Duration) {
        let is_short = elapsed <= self.system.settings().inline_time_max;
        tell_others(method.hash(), if is_short { Some(elapsed) } else { None });
        self.estimates(method).record(method.place(), self.actor_type.own_methods_count, elapsed);
    }

    /// Records a poll of the method after an await. Returns `true` if that was long, so that its next runs are not short.
    pub(super) fn measured_after_await(&self, method: &'static MethodInfo, elapsed: Duration) -> bool {
        // Many short polls must not make up for a long one.
        let is_long = elapsed > self.system.settings().inline_time_max;
        if is_long {
            self.estimates(method).record(method.place(), self.actor_type.own_methods_count, elapsed);
        }
        is_long
    }

    /// Counts a method that begins. That is before its reply, so that its caller finds the call counted.
    #[inline(always)]
    pub(super) fn count_begun(&self, method: &'static MethodInfo) {
        self.mailbox.set_latest(method);
        if let Some(statistics) = self.system.statistics() {
            statistics.count(method, CallSide::Callee);
        }
    }
}

/// Holds the work until its task is first polled. If that task is stranded, the watchdog moves the work to another one.
struct UnstartedTask<S: ActorSystem, F> {
    work: Mutex<Option<(Arc<ActorCell<S>>, F)>>,
    thread: TaskThread,
}

impl<S: ActorSystem, F: Future<Output = ()> + Send + 'static> SpawnedTask for UnstartedTask<S, F> {
    fn spawn_again(&self) {
        let Some((cell, task)) = lock(&self.work).take() else { return };
        cell.run_task_on(self.thread, Box::pin(task));
    }
}
