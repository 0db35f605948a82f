//! The workers of a pool: they take the jobs of its queue, are replaced when they end, and stop together.

use std::{
    collections::{BTreeSet, VecDeque},
    sync::{Arc, Mutex, MutexGuard, Weak},
    task::{Poll, Waker},
    time::Duration,
};

use actor_wire::{after, lock, store_waker, wake};

use super::{
    load::{Candidates, Hold, Life, Load, Need},
    turn::Turn,
};
use crate::{
    ActorSystem, BoxFuture, Dispatcher, Exit, ExitReason, KEPT_LENGTH_MAX, Terminated, WeakAnyLocal,
    call::{
        enqueue::{EnqueueMode, Stop, WhenFull},
        frame::as_method,
        parts::Purpose,
    },
    catch_panic,
    cell::{ActorCell, ActorType, CellCore, CellState, Envelope, Job, StateOwner},
    lifecycle::{options::CellOptions, start_gate::StartGate},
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

pub(super) fn cell_options<S: ActorSystem>(dispatcher: Option<Dispatcher>) -> CellOptions<S> {
    CellOptions { mailbox_length_max: None, overflow: None, evicts: false, dispatcher, is_local_only: false }
}

pub(super) struct Workers<S: ActorSystem> {
    front: WeakAnyLocal<S>,
    cells: Box<[Arc<ActorCell<S>>]>,
    factory: Arc<dyn AnyFactory<S>>,
    /// Learns when all workers have started.
    gate: Option<Arc<StartGate>>,
    /// Never held while a turn is dropped, or a worker is given a job.
    roster: Mutex<Roster<S>>,
}

struct Roster<S: ActorSystem> {
    loads: Box<[Load]>,
    stop: Stop,
    /// Set while the front is busy. Only then may jobs leave its queue.
    serving: Option<Waker>,
    /// The numbers of the jobs that were handed out, and have not ended.
    running: BTreeSet<u64>,
    next_number: u64,
    /// Marks that have left the queue, each with the number of the job behind it. They hold up no job.
    marks: VecDeque<(u64, Box<Job<S>>)>,
}

/// A turn that is counted, and its job unless it is a probe.
type Handover<S> = (Turn<S>, Option<Box<Job<S>>>);

/// The lives of the workers.
impl<S: ActorSystem> Workers<S> {
    /// Creates workers that have no states yet.
    pub(super) fn new(
        front: &ActorCell<S>,
        count: usize,
        factory: Arc<dyn AnyFactory<S>>,
        dispatcher: Option<&Dispatcher>,
        gate: Option<Arc<StartGate>>,
    ) -> Arc<Self> {
        let roster = Mutex::new(Roster {
            loads: (0..count).map(|_| Load::default()).collect(),
            stop: Stop::No,
            serving: None,
            running: BTreeSet::new(),
            next_number: 0,
            marks: VecDeque::new(),
        });
        let this = Arc::new_cyclic(|workers| {
            let cell = |worker| {
                let (core, options) = (factory.core(&front.system), cell_options(dispatcher.cloned()));
                let owner = Arc::new(WorkerOwner { workers: workers.clone(), worker });
                ActorCell::spawn(core, factory.worker_type(), options, Some(owner), &mut |_| None)
            };
            Self { front: front.weak(), cells: (0..count).map(cell).collect(), factory, gate, roster }
        });
        this.cells.iter().for_each(|cell| this.factory.announce(cell));
        this
    }

    pub(super) fn start(self: &Arc<Self>) {
        (0..self.cells.len()).for_each(|worker| self.replace(worker, None));
    }

    /// Gives a vacant worker a state, on a task of its own.
    fn replace(self: &Arc<Self>, worker: usize, pause: Option<Duration>) {
        let (this, cell) = (self.clone(), &self.cells[worker]);
        let pause = pause.map(|pause| cell.system.sleep_until(after(pause)));
        cell.run_task(Box::pin(async move {
            if let Some(pause) = pause {
                pause.await;
            }
            this.occupy(worker);
        }));
    }

    fn occupy(self: &Arc<Self>, worker: usize) {
        let cell = &self.cells[worker];
        if self.roster().stop != Stop::No || self.front.upgrade().is_some_and(|front| front.0.mailbox.is_stopping()) {
            return;
        }
        let state = match as_method(|| catch_panic(|| self.factory.state(cell))) {
            Ok(state) => state,
            Err(text) => {
                let text = text.filter(|_| cell.system.settings().send_panic_text);
                let detail = text.map(|text| format!(": {text}")).unwrap_or_default();
                return self.fail(&ExitReason::new(Exit::Panicked, format_args!("the factory panicked{detail}")));
            }
        };
        let mut roster = self.roster();
        if roster.stop != Stop::No {
            drop(roster);
            return CellState::end(Some(state));
        }
        (roster.loads[worker].life, roster.loads[worker].has_served) = (Life::Starting, false);
        drop(roster);
        let this = self.clone();
        cell.occupy(state, Some(self.factory.start_job(Box::new(move || this.has_started(worker))).into()));
        // A new state forgets the requests to stop that have come before it.
        let stop = self.roster().stop;
        if stop != Stop::No {
            cell.stop_itself(stop);
        }
    }

    fn has_started(self: &Arc<Self>, worker: usize) {
        let mut roster = self.roster();
        roster.loads[worker].life = Life::Started;
        let gate = self.gate.as_ref().filter(|_| roster.loads.iter().all(|load| load.life == Life::Started));
        self.hand_out_with(roster, None, Vec::new());
        gate.inspect(|gate| gate.has_started.set());
    }

    /// Replaces a worker whose state has ended. Returns `false` if the pool stops.
    fn has_ended(self: &Arc<Self>, worker: usize, reason: &ExitReason) -> bool {
        let mut roster = self.roster();
        if roster.stop != Stop::No {
            return false;
        }
        let load = &mut roster.loads[worker];
        let (life, has_served) = (std::mem::take(&mut load.life), load.has_served);
        drop(roster);
        if life == Life::Starting && !reason.is_normal() && reason.exit() != Exit::Killed {
            self.fail(reason);
        } else {
            self.replace(worker, (!has_served).then_some(REPLACEMENT_PAUSE));
        }
        true
    }

    /// Ends the pool, because a worker cannot start.
    fn fail(&self, cause: &ExitReason) {
        // The front of a pool that stops may soon have other workers.
        let Some(front) = self.front.upgrade().filter(|_| self.roster().stop == Stop::No) else { return };
        front.0.note_start_failure(cause);
        front.0.stop_because(ExitReason::new(Exit::Failed, "a worker of the pool could not start").caused_by(cause));
    }

    /// Stops all workers for good.
    pub(super) fn stop(&self, stop: Stop) {
        let mut roster = self.roster();
        if roster.stop >= stop {
            return;
        }
        let is_first = std::mem::replace(&mut roster.stop, stop) == Stop::No;
        let are_vacant = Vec::from_iter(roster.loads.iter().map(|load| load.life == Life::Vacant));
        drop(roster);
        for (cell, is_vacant) in self.cells.iter().zip(are_vacant) {
            match stop {
                _ if is_vacant && is_first => cell.finish_vacant(Terminated::Stopped),
                _ if is_vacant => {}
                Stop::Now if cell.dispatcher().is_some() => cell.stop_itself(stop),
                // Here and not soon, so that the pool's end is announced after that of its idle workers.
                Stop::Now => {
                    cell.mailbox.stop(stop).into_iter().for_each(|idle| cell.finish(Some(idle), Terminated::Stopped))
                }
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

    fn roster(&self) -> MutexGuard<'_, Roster<S>> {
        lock(&self.roster)
    }
}

/// The way of a job from the queue to a worker.
impl<S: ActorSystem> Workers<S> {
    /// Lets jobs leave the queue, until none is queued or running.
    pub(super) fn poll_served(self: &Arc<Self>, waker: &Waker) -> Poll<()> {
        let mut roster = self.roster();
        store_waker(&mut roster.serving, waker);
        self.hand_out_with(roster, None, Vec::new());
        // A job that is queued from now on is found by the front's own activity.
        let mut roster = self.roster();
        if !roster.running.is_empty() || self.front.upgrade().is_some_and(|front| !front.0.mailbox.is_empty()) {
            return Poll::Pending;
        }
        roster.serving = None;
        roster.marks.shrink_to(KEPT_LENGTH_MAX);
        Poll::Ready(())
    }

    /// Hands queued jobs to the workers that are free.
    pub(super) fn hand_out(self: &Arc<Self>) {
        self.hand_out_with(self.roster(), None, Vec::new());
    }

    pub(super) fn change_hold(self: &Arc<Self>, worker: usize, from: Hold, to: Hold) {
        let mut roster = self.roster();
        roster.loads[worker].change(from, to);
        self.hand_out_with(roster, None, Vec::new());
    }

    pub(super) fn end_turn(self: &Arc<Self>, turn: &Turn<S>) {
        let (mut roster, mut probes) = (self.roster(), Vec::new());
        let (load, mailbox) = (&mut roster.loads[turn.worker], &self.cells[turn.worker].mailbox);
        let has_conditions = self.factory.worker_type().has_conditions;
        load.change(turn.hold, Hold::Nothing);
        load.has_aside = has_conditions && mailbox.has_aside();
        let Some(number) = turn.number else { return self.hand_out_with(roster, Some(turn.worker), probes) };
        load.running -= 1;
        roster.running.remove(&number);
        if turn.may_end_worker() {
            self.probe(&mut roster, turn.worker, &mut probes);
        }
        // The job may have changed what the workers share. A worker checks its conditions after each job, also after a probe.
        for other in (0..self.cells.len()).filter(|other| has_conditions && *other != turn.worker) {
            if roster.loads[other].has_aside && roster.loads[other].is_available(&self.cells[other]) {
                self.probe(&mut roster, other, &mut probes);
            }
        }
        self.hand_out_with(roster, mailbox.is_empty().then_some(turn.worker), probes);
    }

    /// Claims a worker until it has done what it is doing now.
    fn probe(self: &Arc<Self>, roster: &mut Roster<S>, worker: usize, handovers: &mut Vec<Handover<S>>) {
        if roster.stop == Stop::No {
            roster.loads[worker].change(Hold::Nothing, Hold::Claim);
            handovers.push((Turn::new(self.clone(), worker, None, Hold::Claim), None));
        }
    }

    /// Does all that has become possible by a change of `roster`. `freed` is a worker that is about to become idle.
    fn hand_out_with(
        self: &Arc<Self>,
        mut roster: MutexGuard<'_, Roster<S>>,
        freed: Option<usize>,
        mut handovers: Vec<Handover<S>>,
    ) {
        let front = self.front.upgrade();
        let mut served = None;
        if let Some(front) = front.as_ref().filter(|_| roster.serving.is_some() && roster.stop == Stop::No) {
            while !front.0.mailbox.is_stopping() && self.take_job(&front.0, &mut roster, freed, &mut handovers) {}
            if roster.running.is_empty() && front.0.mailbox.is_empty() {
                served = roster.serving.clone();
            }
        }
        let oldest = roster.running.first().copied().unwrap_or(u64::MAX);
        let passed = roster.marks.partition_point(|(behind, _)| *behind <= oldest);
        let passed = Vec::from_iter(roster.marks.drain(..passed));
        drop(roster);
        handovers.into_iter().for_each(|handover| self.hand_over(handover));
        if let Some(front) = &front {
            passed.into_iter().for_each(|(_, mark)| front.0.refuse(mark.into(), front.0.stopped()));
        }
        wake(served);
    }

    /// Takes the first job of the queue. Returns `false` if there is none, or it has to wait.
    fn take_job(
        self: &Arc<Self>,
        front: &ActorCell<S>,
        roster: &mut Roster<S>,
        freed: Option<usize>,
        handovers: &mut Vec<Handover<S>>,
    ) -> bool {
        let (candidates, mut need, mut chosen) =
            (Candidates { cells: &self.cells, loads: &roster.loads, freed }, None, None);
        let job = front.mailbox.displace_if(|job| {
            match need.insert(Need::of(job)) {
                Need::Worker => chosen = candidates.for_whole(),
                Need::Share => chosen = candidates.for_share(),
                Need::Mark => return true,
            }
            chosen.is_some()
        });
        // The front has each message in a job.
        let Some(Envelope::Job(job)) = job else {
            if need == Some(Need::Worker) {
                // The first of these to finish its own work takes the job.
                Vec::from_iter(candidates.unused())
                    .into_iter()
                    .for_each(|worker| self.probe(roster, worker, handovers));
            }
            return false;
        };
        let number = roster.next_number;
        let Some((worker, hold)) = chosen else {
            roster.marks.push_back((number, job));
            return true;
        };
        roster.next_number += 1;
        roster.running.insert(number);
        let load = &mut roster.loads[worker];
        (load.running, load.has_served) = (load.running + 1, true);
        load.change(Hold::Nothing, hold);
        handovers.push((Turn::new(self.clone(), worker, Some(number), hold), Some(job)));
        true
    }

    fn hand_over(&self, (turn, job): Handover<S>) {
        let cell = &*self.cells[turn.worker];
        let has_condition = |job: &Job<S>| {
            cell.actor_type.has_conditions && job.head.method.and_then(|method| cell.entry(method)?.ready).is_some()
        };
        match job {
            Some(job) if !has_condition(&job) => queue(cell, turn.around(job)),
            // A job that is set aside must not keep its turn.
            job => {
                job.into_iter().for_each(|job| queue(cell, job));
                // The mark ends the turn when the jobs before it have ended, or were set aside.
                cell.notify(Job::empty(Arc::new(turn)).meant_as(Purpose::Mark));
            }
        }
    }
}

fn queue<S: ActorSystem>(worker: &ActorCell<S>, job: Box<Job<S>>) {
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
}

impl<S: ActorSystem> StateOwner<S> for WorkerOwner<S> {
    fn may_return(&self) -> bool {
        self.workers.upgrade().is_some_and(|workers| workers.roster().stop == Stop::No)
    }

    fn is_supervised(&self) -> bool {
        true
    }

    fn state_has_ended(&self, _: &ActorCell<S>, reason: &ExitReason) -> bool {
        self.workers.upgrade().is_some_and(|workers| workers.has_ended(self.worker, reason))
    }

    fn is_vacant(&self) -> bool {
        self.workers.upgrade().is_some_and(|workers| workers.roster().loads[self.worker].life == Life::Vacant)
    }
}
