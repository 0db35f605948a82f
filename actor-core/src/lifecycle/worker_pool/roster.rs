//! Decides which worker takes which job. All of this is under one lock, and runs no user code.

use std::{
    collections::{BTreeSet, VecDeque},
    sync::Arc,
};

use super::load::{Hold, Loads, Place};
use crate::{
    ActorSystem,
    call::parts::Purpose,
    cell::{ActorCell, Envelope, Job, mailbox::MailboxItem},
};

pub(super) struct Roster<S: ActorSystem> {
    cells: Arc<[Arc<ActorCell<S>>]>,
    pub(super) loads: Loads,
    /// The numbers of the jobs that were handed out, and have not ended.
    running: BTreeSet<u64>,
    next_number: u64,
    /// The number of probes that have not ended. Calls that have waited for their condition may run meanwhile.
    probes: usize,
    /// The free workers check conditions in turn. This one does so now, and those from `unasked` on have not yet.
    asked: Option<usize>,
    unasked: usize,
    /// The workers that have set aside calls of their own, such as those of their inputs.
    with_aside: BTreeSet<usize>,
    /// Marks that have left the queue, each with the number of the job behind it. They hold up no job.
    marks: VecDeque<(u64, Box<Job<S>>)>,
    /// A worker that is about to become idle, although its mailbox does not show that yet. Forgotten with the lock.
    pub(super) freed: Option<usize>,
    /// The turns that have been counted, with their jobs unless they are probes. They are handed over after the lock.
    pub(super) handovers: Vec<(Place, Option<Box<Job<S>>>)>,
}

impl<S: ActorSystem> Roster<S> {
    pub(super) fn new(cells: Arc<[Arc<ActorCell<S>>]>) -> Self {
        let (running, next_number, probes, asked, with_aside, marks, freed, handovers) = Default::default();
        let (loads, unasked) = (Loads::new(cells.len()), cells.len());
        Self { cells, loads, running, next_number, probes, asked, unasked, with_aside, marks, freed, handovers }
    }

    /// Takes the first job of the queue. Returns `false` if there is none, or it has to wait.
    pub(super) fn take_job(&mut self, front: &ActorCell<S>) -> bool {
        let (mut chosen, mut needs_whole) = (None, false);
        let job = front.mailbox.displace_if(|job| {
            if job.purpose() == Purpose::Mark {
                return true;
            }
            needs_whole = !job.is_shared();
            chosen = if needs_whole {
                self.free_from(0).map(|worker| (worker, Hold::Claim))
            } else {
                self.loads.for_share(front.mailbox.room(), |worker| self.begins_soon(worker))
            };
            chosen.is_some()
        });
        // The front has each message in a job.
        let Some(Envelope::Job(job)) = job else {
            // The first of these to finish its own work takes the job.
            Vec::from_iter(self.loads.unused(0).take_while(|_| needs_whole)).into_iter().for_each(|it| self.probe(it));
            return false;
        };
        let Some((worker, hold)) = chosen else {
            self.marks.push_back((self.next_number, job));
            return true;
        };
        self.loads.update(worker, |load| {
            (load.running, load.has_served) = (load.running + 1, true);
            load.change(Hold::Nothing, hold);
        });
        self.handovers.push((Place { worker, number: Some(self.next_number), hold }, Some(job)));
        self.running.insert(self.next_number);
        self.next_number += 1;
        true
    }

    /// Claims a worker until it has done what it is doing now, and has checked the conditions of the waiting calls.
    pub(super) fn probe(&mut self, worker: usize) {
        self.probes += 1;
        self.loads.update(worker, |load| load.change(Hold::Nothing, Hold::Claim));
        self.handovers.push((Place { worker, number: None, hold: Hold::Claim }, None));
    }

    pub(super) fn end_turn(&mut self, Place { worker, number, hold }: Place) {
        let is_job = number.is_some_and(|number| self.running.remove(&number));
        self.probes -= usize::from(!is_job);
        self.loads.update(worker, |load| {
            load.change(hold, Hold::Nothing);
            load.running -= usize::from(is_job);
        });
        self.freed = (!is_job || self.cells[worker].mailbox.is_empty()).then_some(worker);
    }

    /// Notes that a worker has checked the conditions. If it `has_worked`, it may have changed what the workers share.
    pub(super) fn has_checked(&mut self, worker: usize, has_worked: bool) {
        self.asked.take_if(|asked| *asked == worker);
        self.unasked = if has_worked { 0 } else { self.unasked };
        self.with_aside.remove(&worker);
        self.with_aside.extend(self.cells[worker].mailbox.has_aside().then_some(worker));
    }

    /// Lets the next free worker check the conditions of the waiting calls. A busy one does that when its job has ended.
    pub(super) fn ask_next(&mut self, front: &ActorCell<S>) {
        let is_due = self.asked.is_none() && self.unasked < self.cells.len();
        if is_due && (!self.with_aside.is_empty() || front.mailbox.has_aside()) {
            self.asked = self.free_from(self.unasked);
            self.unasked = self.asked.map_or(self.cells.len(), |worker| worker + 1);
            self.asked.into_iter().for_each(|worker| self.probe(worker));
        }
    }

    /// Removes the marks that no job is left before.
    pub(super) fn passed_marks(&mut self) -> Vec<Box<Job<S>>> {
        let oldest = self.running.first().copied().unwrap_or(u64::MAX);
        let passed = self.marks.partition_point(|(behind, _)| self.probes == 0 && *behind <= oldest);
        self.marks.drain(..passed).map(|(_, mark)| mark).collect()
    }

    pub(super) fn is_idle(&self) -> bool {
        self.running.is_empty() && self.probes == 0
    }

    fn free_from(&self, first: usize) -> Option<usize> {
        self.loads.unused(first).find(|worker| self.begins_soon(*worker))
    }

    fn begins_soon(&self, worker: usize) -> bool {
        let mailbox = &self.cells[worker].mailbox;
        let is_next = || if self.loads[worker].running == 0 { mailbox.seems_idle() } else { mailbox.is_empty() };
        !mailbox.is_stopping() && (self.freed == Some(worker) || is_next())
    }
}
