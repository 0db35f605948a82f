//! The workers of a pool: they take the jobs of its queue, are replaced when they end, and stop together.
//!
//! The *front* is the cell that callers refer to, and whose mailbox is that queue. The *roster* chooses the worker for
//! each job (`roster.rs`). A *probe* is a turn without a job, which only waits for its worker.

use std::{
    mem,
    sync::{Arc, Mutex, MutexGuard, Weak},
    task::{Poll, Waker},
    time::Duration,
};

use actor_wire::{after, lock, store_waker, try_lock, wake};

use super::{
    load::{Assignment, Life},
    roster::Roster,
    turn::WorkerTurn,
};
use crate::{
    ActorSystem, BoxFuture, Exit, ExitReason, Terminated, catch_panic,
    cell::{
        ActorCell, ActorType, CellCore, CellState, Envelope, Job, PendingMethod, StateOwner,
        enqueue::{EnqueueMode, Stop, WhenFull},
        options::CellOptions,
        parts::Purpose,
    },
    context::frame::as_method,
    lifecycle::start_gate::StartGate,
};

/// The pause before a worker is replaced that has taken no call. Workers that end by themselves would otherwise keep a core
/// busy.
const REPLACEMENT_PAUSE: Duration = Duration::from_millis(100);

/// Makes the cells and states of one type of worker.
pub(super) trait AnyFactory<S: ActorSystem>: Send + Sync {
    fn worker_type(&self) -> &'static ActorType<S>;
    /// Assigns an id.
    fn core(&self, system: &S) -> CellCore<S>;
    /// Makes a cell known to its system.
    fn announce(&self, cell: &ActorCell<S>);
    /// Calls the user's function.
    fn state(&self, cell: &ActorCell<S>) -> Box<CellState<S>>;
    /// Returns the first job of a state.
    fn start_job(&self, on_started: OnStarted) -> Box<Job<S>>;
}

pub(super) type OnStarted = Box<dyn FnOnce() + Send>;

pub(super) struct Workers<S: ActorSystem> {
    front: Weak<ActorCell<S>>,
    pub(super) cells: Arc<[Arc<ActorCell<S>>]>,
    factory: Arc<dyn AnyFactory<S>>,
    /// Learns when all workers have started.
    gate: Option<Arc<StartGate>>,
    /// Never held while a turn is dropped, or a worker is given a job.
    state: Mutex<WorkersState<S>>,
    /// Held by the worker that checks the conditions of the waiting calls.
    checking: Mutex<()>,
}

struct WorkersState<S: ActorSystem> {
    roster: Roster<S>,
    /// The number of workers that have started.
    started: usize,
    stop: Stop,
    /// Set while the front is busy. Only then may jobs leave its queue.
    serving: Option<Waker>,
}

/// The lives of the workers.
impl<S: ActorSystem> Workers<S> {
    /// Creates workers that have no states yet.
    pub(super) fn new(
        front: &ActorCell<S>,
        count: usize,
        factory: Arc<dyn AnyFactory<S>>,
        options: &CellOptions<S>,
        gate: Option<Arc<StartGate>>,
    ) -> Arc<Self> {
        let has_conditions = factory.worker_type().has_conditions;
        let this = Arc::new_cyclic(|workers| {
            let cell = |worker| {
                let core = factory.core(&front.system);
                let options = options.of_worker();
                let owner = Arc::new(WorkerOwner { workers: workers.clone(), worker, has_conditions });
                ActorCell::spawn(core, factory.worker_type(), options, Some(owner), &mut |_| None)
            };
            let cells: Arc<[_]> = (0..count).map(cell).collect();
            let state = WorkersState { roster: Roster::new(cells.clone()), started: 0, stop: Stop::No, serving: None };
            Self { front: front.me.clone(), cells, factory, gate, state: state.into(), checking: Mutex::default() }
        });
        for cell in this.cells.iter() {
            this.factory.announce(cell);
        }
        this
    }

    /// Gives a vacant worker a state, on a task of its own.
    pub(super) fn replace(self: &Arc<Self>, worker: usize, pause: Option<Duration>) {
        let this = Arc::downgrade(self);
        let cell = &self.cells[worker];
        let pause = pause.map(|pause| cell.system.sleep_until(after(pause)));
        cell.run_task(Box::pin(async move {
            if let Some(pause) = pause {
                pause.await;
            }
            // With a second task, the first worker would take a whole burst of calls before the others have started.
            let start = this.upgrade().and_then(|this| this.occupy(worker));
            if let Some(start) = start {
                start.await;
            }
        }));
    }

    /// Makes a state for the worker, and returns the future that starts and runs it. `None` if the pool stops, or if the
    /// factory has panicked.
    fn occupy(self: &Arc<Self>, worker: usize) -> Option<BoxFuture<'static, ()>> {
        let cell = &self.cells[worker];
        let mut state = self.state();
        if state.stop != Stop::No {
            return None;
        }
        // From here on, the end of the pool waits for the new state.
        state.roster.loads.update(worker, |load| {
            load.life = Life::Starting;
            load.has_served = false;
        });
        drop(state);
        let turn = WorkerTurn::new(self, None);
        let mut made = Err(None);
        turn.compute(&mut || made = as_method(|| catch_panic(|| self.factory.state(cell))));
        let made = match made {
            Ok(made) => made,
            Err(text) => {
                self.fail(&ExitReason::new(Exit::Panicked, cell.describe_panic("the factory", text)));
                cell.finish(None, Terminated::Stopped);
                return None;
            }
        };
        let this = self.clone();
        let start_job = self.factory.start_job(Box::new(move || this.has_started(worker)));
        let start = cell.occupy_in_task(made, turn.around(start_job).into());
        // A new state forgets the requests to stop that have come before it.
        let stop = self.state().stop;
        if stop != Stop::No {
            cell.stop_itself(stop);
        }
        Some(start)
    }

    /// Makes a worker available for jobs. Notifies the gate once all workers have started.
    fn has_started(self: &Arc<Self>, worker: usize) {
        let mut state = self.state();
        state.roster.loads.update(worker, |load| load.life = Life::Started);
        state.started += 1;
        let have_all_started = state.started == self.cells.len();
        self.hand_out(state);
        if have_all_started && let Some(gate) = &self.gate {
            gate.has_started.set();
        }
    }

    /// Replaces a worker whose state has ended. Returns `false` if the pool stops.
    fn has_ended(self: &Arc<Self>, worker: usize, reason: &ExitReason) -> bool {
        let mut state = self.state();
        if state.stop != Stop::No {
            return false;
        }
        let life = state.roster.loads.update(worker, |load| mem::replace(&mut load.life, Life::Vacant));
        let has_served = state.roster.loads.all[worker].has_served;
        if life == Life::Started {
            state.started -= 1;
        }
        let has_found = false;
        state.roster.has_checked(worker, has_found);
        self.hand_out(state);
        // A worker that fails in its start would probably fail again, so it is not replaced.
        if life == Life::Starting && !reason.is_normal() && reason.exit() != Exit::Killed {
            self.fail(reason);
        } else {
            let pause = if has_served { None } else { Some(REPLACEMENT_PAUSE) };
            self.replace(worker, pause);
        }
        true
    }

    /// Ends the pool, because a worker cannot start.
    fn fail(&self, cause: &ExitReason) {
        let Some(front) = self.front.upgrade() else { return };
        // Workers that are stopping must not stop the front, which a restart may soon give new workers.
        if self.state().stop != Stop::No {
            return;
        }
        front.note_start_failure(cause);
        front.stop_because(ExitReason::new(Exit::Failed, "a worker of the pool could not start").caused_by(cause));
    }

    /// Stops all workers for good.
    pub(super) fn stop(&self, stop: Stop) {
        let mut state = self.state();
        if state.stop >= stop {
            return;
        }
        let is_first = mem::replace(&mut state.stop, stop) == Stop::No;
        let lives: Vec<_> = state.roster.loads.all.iter().map(|load| load.life).collect();
        drop(state);
        for (cell, life) in self.cells.iter().zip(lives) {
            match life {
                Life::Vacant if is_first => cell.finish_vacant(Terminated::Stopped),
                Life::Vacant => {}
                _ if stop == Stop::Now => cell.stop_itself(stop),
                _ => cell.stop(),
            }
        }
    }

    /// Waits until all workers have ended for good.
    pub(super) fn ended(&self) -> BoxFuture<'static, ()> {
        let ends = Vec::from_iter(self.cells.iter().map(|cell| cell.ended()));
        Box::pin(async {
            for end in ends {
                end.await;
            }
        })
    }

    fn state(&self) -> MutexGuard<'_, WorkersState<S>> {
        lock(&self.state)
    }
}

/// Moves jobs from the front's queue to the workers.
impl<S: ActorSystem> Workers<S> {
    /// Lets jobs leave the queue, until none is queued or running.
    pub(super) fn poll_served(self: &Arc<Self>, front: &ActorCell<S>, waker: &Waker) -> Poll<()> {
        let mut state = self.state();
        store_waker(&mut state.serving, waker);
        self.hand_out(state);
        // A job that is queued from now on is found by the front's own activity.
        let mut state = self.state();
        let is_served = state.roster.is_idle() && front.mailbox.is_empty();
        if is_served && state.serving.is_some() {
            state.serving = None;
            return Poll::Ready(());
        }
        Poll::Pending
    }

    /// Returns how many more jobs the workers of a busy front could take at once.
    pub(super) fn free_places(&self, front: &ActorCell<S>) -> usize {
        let state = self.state();
        let free = state.roster.free_places(front);
        // Until it serves, the front holds its first job outside the queue.
        if state.serving.is_some() { free } else { free.saturating_sub(1) }
    }

    /// Changes the roster, and then hands out the jobs that workers can take now.
    pub(super) fn change(self: &Arc<Self>, change: impl FnOnce(&mut Roster<S>)) {
        let mut state = self.state();
        change(&mut state.roster);
        self.hand_out(state);
    }

    /// Assigns queued jobs to free workers, and delivers them once the lock is released. Also ends each *mark* whose
    /// earlier jobs have all ended. A mark is a job that does nothing but hold a place in the queue.
    fn hand_out(self: &Arc<Self>, mut state: MutexGuard<'_, WorkersState<S>>) {
        // Dropped after the lock, because it may be the last reference.
        let Some(front) = &self.front.upgrade() else { return };
        let WorkersState { roster, serving, stop, .. } = &mut *state;
        if *stop == Stop::No {
            while serving.is_some() && !front.mailbox.is_stopping() && roster.take_job(front) {}
            // A worker that checks has taken the waiting calls out of the mailbox.
            roster.ask_next(|| try_lock(&self.checking).is_none_or(|_alone| front.mailbox.has_aside()));
        }
        roster.freed = None;
        let is_served = serving.is_some() && roster.is_idle() && front.mailbox.is_empty();
        let served = if is_served { serving.clone() } else { None };
        let handovers = mem::take(&mut roster.handovers);
        let passed = roster.passed_marks();
        let seems_idle = serving.is_none() && !roster.is_idle();
        let goes_on = *stop == Stop::No;
        drop(state);
        // A worker has begun a call that was waiting. The front has to be busy, so that an end waits for that call.
        if seems_idle && goes_on && !handovers.is_empty() {
            front.notify(Job::mark(()));
        }
        if goes_on {
            for (assignment, job) in handovers {
                self.hand_over(front, assignment, job);
            }
        } else {
            drop(handovers);
        }
        for mark in passed {
            front.refuse(mark.into(), front.stopped());
        }
        wake(served);
    }

    /// Queues a job at the worker that the roster has chosen. Without a job, the turn is a probe.
    fn hand_over(self: &Arc<Self>, front: &ActorCell<S>, assignment: Assignment, job: Option<Box<Job<S>>>) {
        let cell = &*self.cells[assignment.worker];
        let turn = WorkerTurn::new(self, Some(assignment));
        // A worker with conditions checks them after each job. Its turn ends with a mark behind the job, so that the
        // turn includes the waiting calls that the check finds ready.
        match job {
            Some(job) if !cell.actor_type.has_conditions => return queue(cell, turn.around(job)),
            Some(job) if !cell.has_condition(job.head.method) => queue(cell, WorkerTurn::new(self, None).around(job)),
            Some(job) => {
                // The call has a condition, so it waits at the front, where any worker can take it. The hook counts as a job of
                // this worker, which then checks the condition.
                front.set_aside(job.into());
                cell.notify(Job::mark(()).meant_as(Purpose::Hook));
            }
            None if cell.actor_type.has_conditions => cell.notify(Job::mark(())),
            None => {}
        }
        cell.notify(Job::mark(turn));
    }
}

/// Queues a job at a worker, however full its mailbox is. If the worker refuses, the job fails.
pub(super) fn queue<S: ActorSystem>(worker: &ActorCell<S>, job: Box<Job<S>>) {
    let method = job.head.method;
    let Err(refused) = worker.enqueue(job, EnqueueMode { inline: false, full: WhenFull::Ignore }) else { return };
    match refused.answer {
        Some(answer) => answer.fail(refused.error),
        None => worker.dead_letter(method, refused.error),
    }
}

/// The owner of one worker.
struct WorkerOwner<S: ActorSystem> {
    workers: Weak<Workers<S>>,
    worker: usize,
    has_conditions: bool,
}

impl<S: ActorSystem> StateOwner<S> for WorkerOwner<S> {
    fn may_return(&self) -> bool {
        self.workers.upgrade().is_some_and(|workers| workers.state().stop == Stop::No)
    }

    fn is_supervised(&self) -> bool {
        true
    }

    fn is_of_worker(&self) -> bool {
        true
    }

    fn belongs_to_pool(&self) -> bool {
        true
    }

    fn front(&self) -> Option<Arc<ActorCell<S>>> {
        self.workers.upgrade()?.front.upgrade()
    }

    fn state_has_ended(&self, _: &ActorCell<S>, reason: &ExitReason) -> bool {
        self.workers.upgrade().is_some_and(|workers| workers.has_ended(self.worker, reason))
    }

    fn is_vacant(&self) -> bool {
        self.workers.upgrade().is_some_and(|workers| workers.state().roster.loads.all[self.worker].life == Life::Vacant)
    }

    fn takes_input(&self) -> bool {
        self.workers.upgrade().and_then(|workers| workers.front.upgrade()).is_some_and(|front| front.takes_input())
    }

    fn sees_jobs(&self) -> bool {
        self.has_conditions
    }

    /// Takes a call that waits at the front and whose condition holds for this worker's state.
    fn take_ready(&self, is_ready: &mut dyn FnMut(&Envelope<S>) -> bool) -> Option<Envelope<S>> {
        let workers = self.workers.upgrade()?;
        let front = workers.front.upgrade().filter(|front| !front.mailbox.is_stopping())?;
        let alone = lock(&workers.checking);
        let job = front.take_wanted(is_ready);
        drop(alone);
        workers.change(|roster| roster.has_checked(self.worker, job.is_some()));
        let Envelope::Job(job) = job? else { return None };
        Some(WorkerTurn::new(&workers, None).around(job).into())
    }

    /// Reports to the roster that the worker begins a job, after which it will check the conditions anyway.
    fn prepare(&self, _: &Arc<ActorCell<S>>, state: Box<CellState<S>>) -> Result<Box<CellState<S>>, PendingMethod<S>> {
        if state.first.as_ref().is_some_and(|job| job.purpose() != Purpose::Mark)
            && let Some(workers) = self.workers.upgrade()
        {
            workers.change(|roster| roster.begins(self.worker));
        }
        Ok(state)
    }
}
