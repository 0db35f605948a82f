//! What each worker of a pool is doing, and which one takes the next job.

use std::sync::Arc;

use crate::{
    ActorSystem,
    cell::{ActorCell, Envelope, mailbox::MailboxItem},
};

/// What a pool knows of one worker. Jobs that did not come through the pool's queue show only in the worker's mailbox.
#[derive(Default)]
pub(super) struct Load {
    pub(super) life: Life,
    /// The number of jobs that it was handed, and that have not ended.
    pub(super) running: usize,
    /// The number of turns that [claim](Hold::Claim) it.
    claims: usize,
    /// The number of turns that are [coming](Hold::Coming).
    coming: usize,
    /// `true` if the present state was handed a job.
    pub(super) has_served: bool,
    /// `true` if calls wait there for their condition.
    pub(super) has_aside: bool,
}

#[derive(Default, Clone, Copy, PartialEq)]
pub(super) enum Life {
    /// The worker has no state.
    #[default]
    Vacant,
    Starting,
    Started,
}

/// What a turn means for further jobs.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Hold {
    /// The worker can begin no other job, perhaps for long.
    Claim,
    /// The job interleaves, and is about to begin.
    Coming,
    /// The job interleaves, and waits.
    Nothing,
}

impl Load {
    pub(super) fn change(&mut self, from: Hold, to: Hold) {
        self.claims = self.claims + usize::from(to == Hold::Claim) - usize::from(from == Hold::Claim);
        self.coming = self.coming + usize::from(to == Hold::Coming) - usize::from(from == Hold::Coming);
    }

    pub(super) fn is_available<S: ActorSystem>(&self, cell: &ActorCell<S>) -> bool {
        self.life == Life::Started && self.claims == 0 && !cell.mailbox.is_stopping()
    }
}

/// What a job needs.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Need {
    /// A worker to itself.
    Worker,
    /// A share of a worker.
    Share,
    /// Nothing but the end of the jobs before it.
    Mark,
}

impl Need {
    pub(super) fn of<S: ActorSystem>(job: &Envelope<S>) -> Self {
        match job {
            job if job.is_mark() => Self::Mark,
            job if job.is_shared() => Self::Share,
            _ => Self::Worker,
        }
    }
}

/// The workers, for one choice.
pub(super) struct Candidates<'a, S: ActorSystem> {
    pub(super) cells: &'a [Arc<ActorCell<S>>],
    pub(super) loads: &'a [Load],
    /// A worker that is about to become idle, although its mailbox does not show that yet.
    pub(super) freed: Option<usize>,
}

impl<S: ActorSystem> Candidates<'_, S> {
    /// Returns the workers that run no job of the pool. Some may be busy with work of their own.
    pub(super) fn unused(&self) -> impl Iterator<Item = usize> {
        self.available().filter(|worker| self.loads[*worker].running == 0)
    }

    /// Returns a worker for a job that needs one to itself.
    pub(super) fn for_whole(&self) -> Option<(usize, Hold)> {
        Some((self.unused().find(|worker| self.begins_soon(*worker))?, Hold::Claim))
    }

    /// Returns a worker for a job that interleaves.
    ///
    /// If the least loaded worker is about to begin a job, this waits for it. Otherwise one worker could take a whole burst
    /// while the threads of the others wake up, and then compute all of it on one core.
    pub(super) fn for_share(&self) -> Option<(usize, Hold)> {
        let has_room = |worker: &usize| self.loads[*worker].running < self.cells[*worker].mailbox.room();
        let rank = |worker: &usize| {
            let load = &self.loads[*worker];
            (load.coming == 0 && !self.begins_soon(*worker), load.running, load.coming)
        };
        let worker = self.available().filter(has_room).min_by_key(rank)?;
        let hold = if self.begins_soon(worker) { Hold::Coming } else { Hold::Claim };
        (self.loads[worker].coming == 0).then_some((worker, hold))
    }

    fn available(&self) -> impl Iterator<Item = usize> {
        (0..self.cells.len()).filter(|worker| self.loads[*worker].is_available(&self.cells[*worker]))
    }

    fn begins_soon(&self, worker: usize) -> bool {
        let mailbox = &self.cells[worker].mailbox;
        self.freed == Some(worker)
            || if self.loads[worker].running == 0 { mailbox.seems_idle() } else { mailbox.is_empty() }
    }
}
