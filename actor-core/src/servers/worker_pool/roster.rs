//! Decides which worker takes which job. All of this is under one lock, and runs no user code.
//!
//! - Jobs get rising numbers as they leave the front's queue.
//! - A *mark* is a job that runs nothing, and only reports that the jobs before it have ended.
//! - A *turn* is one use of a worker by the pool. It counts in the worker's load until it ends.
//! - A *probe* is a turn without a job. It ends when its worker has finished what it is doing now.
//! - In a *sweep*, the free workers check the conditions of the waiting calls, one after the other. Each job causes a sweep,
//!   because it may have changed data that the workers share.

use std::{
    collections::{BTreeSet, VecDeque},
    mem,
    sync::Arc,
};

use super::load::{Assignment, Loads, WorkerUse};
use crate::{
    ActorSystem,
    cell::{ActorCell, Envelope, Job, mailbox::MailboxItem, parts::Purpose},
};

/// Stands for the number of a job that did not come through the queue. No mark waits for such a job.
const OWN_WORK: u64 = u64::MAX;

pub(super) struct Roster<S: ActorSystem> {
    cells: Arc<[Arc<ActorCell<S>>]>,
    pub(super) loads: Loads,
    /// The jobs that were handed out and have not ended, by their number and their worker.
    running: BTreeSet<(u64, usize)>,
    /// The numbers of those that take no place under the pool's concurrency.
    nested: BTreeSet<u64>,
    next_number: u64,
    /// The worker that checks the conditions for the sweep now.
    asked: Option<usize>,
    /// The sweep that is under way.
    sweep: Option<Sweep>,
    /// The sweep that follows it. All jobs that end meanwhile share this one.
    next_sweep: Option<Sweep>,
    /// The workers that have set aside calls of their own, such as those of their inputs.
    with_aside: BTreeSet<usize>,
    /// Marks that have left the queue, so that later jobs need not wait for them. Each has the number of the next job.
    marks: VecDeque<(u64, Box<Job<S>>)>,
    /// A worker that is about to become idle, although its mailbox does not show that yet. Reset before the lock is released.
    pub(super) freed: Option<usize>,
    /// The turns that have been counted, with their jobs unless they are probes. They are handed over after the lock.
    pub(super) handovers: Vec<(Assignment, Option<Box<Job<S>>>)>,
}

#[derive(Clone, Copy)]
struct Sweep {
    /// The number of the oldest job that has caused the sweep.
    cause: u64,
    /// The workers from this one on have not been asked yet.
    next_worker: usize,
}

impl<S: ActorSystem> Roster<S> {
    pub(super) fn new(cells: Arc<[Arc<ActorCell<S>>]>) -> Self {
        let loads = Loads::new(cells.len());
        Self {
            cells,
            loads,
            running: BTreeSet::new(),
            nested: BTreeSet::new(),
            next_number: 0,
            asked: None,
            sweep: None,
            next_sweep: None,
            with_aside: BTreeSet::new(),
            marks: VecDeque::new(),
            freed: None,
            handovers: Vec::new(),
        }
    }

    /// Assigns the first job of the queue to a worker. Returns `false` if there is no job, or no worker for it yet.
    pub(super) fn take_job(&mut self, front: &ActorCell<S>) -> bool {
        let mut chosen = None;
        let mut needs_whole = false;
        let job = front.mailbox.displace_if(|job| {
            if job.purpose() == Purpose::Mark {
                return true;
            }
            if front.concurrency().is_some_and(|limit| self.places_taken() >= limit) && job.needs_place() {
                return false;
            }
            // A job that does not interleave needs a worker to itself.
            needs_whole = !job.is_shared();
            chosen = if needs_whole {
                self.loads.unused(0).find(|worker| self.begins_soon(*worker)).map(|worker| (worker, WorkerUse::Claim))
            } else {
                self.loads.for_share(share_max(front), |worker| self.begins_soon(worker))
            };
            chosen.is_some()
        });
        // A front's mailbox holds only jobs, so this fails only if nothing was taken.
        let Some(Envelope::Job(job)) = job else {
            if needs_whole {
                // The unused workers are busy with work that did not come through the queue. The first to finish takes the job.
                let workers: Vec<_> = self.loads.unused(0).collect();
                for worker in workers {
                    self.probe(worker);
                }
            }
            return false;
        };
        let Some((worker, usage)) = chosen else {
            // Only a mark leaves the queue without a worker.
            self.marks.push_back((self.next_number, job));
            return true;
        };
        if !job.needs_place() {
            self.nested.insert(self.next_number);
        }
        self.add_turn(Assignment { worker, number: Some(self.next_number), usage }, Some(job));
        self.next_number += 1;
        true
    }

    /// Returns how many more jobs could run at once. A reentrant worker counts for one, unless the pool has a concurrency.
    pub(super) fn free_places(&self, front: &ActorCell<S>) -> usize {
        let places = match front.concurrency() {
            Some(limit) if self.cells[0].actor_type.is_reentrant => limit,
            Some(limit) => limit.min(self.cells.len()),
            None => self.cells.len(),
        };
        places.saturating_sub(self.places_taken())
    }

    fn places_taken(&self) -> usize {
        self.running.len() - self.nested.len()
    }

    /// Claims a worker until it has done what it is doing now, and has checked the conditions of the waiting calls.
    pub(super) fn probe(&mut self, worker: usize) {
        self.add_turn(Assignment { worker, number: None, usage: WorkerUse::Claim }, None);
    }

    /// Counts a turn in its worker's load, and lists it to be handed over once the lock is released.
    fn add_turn(&mut self, assignment: Assignment, job: Option<Box<Job<S>>>) {
        let Assignment { worker, number, usage } = assignment;
        if let Some(number) = number {
            self.running.insert((number, worker));
        }
        self.loads.update(worker, |load| {
            load.change(WorkerUse::Nothing, usage);
            if let Some(number) = number {
                load.running += 1;
                load.has_served = true;
                load.latest = number;
            }
        });
        self.handovers.push((assignment, job));
    }

    /// Removes a turn from its worker's load, and notes whether that worker is about to become idle.
    pub(super) fn end_turn(&mut self, Assignment { worker, number, usage }: Assignment) {
        let is_job = match number {
            Some(number) => {
                self.nested.remove(&number);
                self.running.remove(&(number, worker))
            }
            None => false,
        };
        self.loads.update(worker, |load| {
            load.change(usage, WorkerUse::Nothing);
            if is_job {
                load.running -= 1;
            }
        });
        let becomes_idle = !is_job || self.cells[worker].mailbox.is_empty();
        self.freed = if becomes_idle { Some(worker) } else { None };
    }

    /// Notes that a worker begins a job. It will check the conditions afterwards, so the sweep goes on without it.
    pub(super) fn begins(&mut self, worker: usize) {
        self.loads.update(worker, |load| load.has_worked = true);
        if self.asked == Some(worker) {
            self.asked = None;
        }
    }

    /// Notes that a worker has checked the conditions, or has ended. `has_found` is `true` if it runs a waiting call now.
    pub(super) fn has_checked(&mut self, worker: usize, has_found: bool) {
        let mut sweep_cause = OWN_WORK;
        if self.asked == Some(worker) {
            self.asked = None;
            sweep_cause = self.sweep.map_or(OWN_WORK, |sweep| sweep.cause);
        }
        let has_worked = self.loads.update(worker, |load| mem::take(&mut load.has_worked));
        // Its job may have changed what the workers share.
        if has_worked {
            let load = &self.loads.all[worker];
            let mut cause = if load.running > 0 { load.latest } else { OWN_WORK };
            if let Some(planned) = self.next_sweep {
                cause = cause.min(planned.cause);
            }
            self.next_sweep = Some(Sweep { cause, next_worker: 0 });
        }
        if has_found && self.loads.all[worker].running == 0 {
            // The waiting call runs without a turn so far. It gets the number of the job that has caused the sweep, so that
            // the marks behind that job wait for this call, too.
            let number = Some(sweep_cause.min(self.next_number));
            self.add_turn(Assignment { worker, number, usage: WorkerUse::Claim }, None);
            self.next_number += 1;
        }
        if self.cells[worker].mailbox.has_aside() {
            self.with_aside.insert(worker);
        } else {
            self.with_aside.remove(&worker);
        }
    }

    /// Lets the next free worker check the conditions. `has_waiting` returns `true` if calls wait in the front's mailbox.
    pub(super) fn ask_next(&mut self, has_waiting: impl Fn() -> bool) {
        while self.asked.is_none() && (self.sweep.is_some() || self.next_sweep.is_some()) {
            let Some(sweep) = self.sweep else {
                self.sweep = self.next_sweep.take();
                continue;
            };
            let do_calls_wait = !self.with_aside.is_empty() || has_waiting();
            let is_free = |it: &usize| !self.loads.all[*it].has_worked && !self.cells[*it].mailbox.is_stopping();
            self.asked = if do_calls_wait { self.loads.unused(sweep.next_worker).find(is_free) } else { None };
            match self.asked {
                Some(worker) => {
                    self.sweep = Some(Sweep { next_worker: worker + 1, ..sweep });
                    self.probe(worker);
                }
                None => self.sweep = self.next_sweep.take(),
            }
        }
    }

    /// Removes the marks whose earlier jobs have all ended.
    pub(super) fn passed_marks(&mut self) -> Vec<Box<Job<S>>> {
        let passed = self.marks.partition_point(|(behind, _)| *behind <= self.oldest());
        self.marks.drain(..passed).map(|(_, mark)| mark).collect()
    }

    /// Returns `true` if no job of the queue runs, and no sweep for one is pending.
    pub(super) fn is_idle(&self) -> bool {
        self.oldest() == OWN_WORK
    }

    /// Returns the lowest number of a job that is running, or whose sweep has not ended. `OWN_WORK` if there is none.
    fn oldest(&self) -> u64 {
        let mut oldest = self.running.first().map_or(OWN_WORK, |(number, _)| *number);
        for sweep in [self.sweep, self.next_sweep].into_iter().flatten() {
            oldest = oldest.min(sweep.cause);
        }
        oldest
    }

    /// Returns `true` if the worker would probably begin a new job at once.
    fn begins_soon(&self, worker: usize) -> bool {
        let mailbox = &self.cells[worker].mailbox;
        let is_next = || if self.loads.all[worker].running == 0 { mailbox.seems_idle() } else { mailbox.is_empty() };
        !mailbox.is_stopping() && (self.freed == Some(worker) || is_next())
    }
}

/// Returns how many jobs one worker may interleave. A concurrency replaces that limit by one for the whole pool.
fn share_max<S: ActorSystem>(front: &ActorCell<S>) -> usize {
    if front.concurrency().is_some() { usize::MAX } else { front.mailbox.room() }
}
