//! What each worker of a pool is doing.

use std::collections::BTreeSet;

/// What a pool knows of one worker. Jobs that did not come through the pool's queue show only in the worker's mailbox.
#[derive(Default)]
pub(super) struct Load {
    pub(super) life: Life,
    /// The number of jobs that it was handed, and that have not ended.
    pub(super) running: usize,
    /// The number of turns that [claim](WorkerUse::Claim) it.
    claims: usize,
    /// The number of turns that are [coming](WorkerUse::Coming).
    coming: usize,
    /// `true` if the present state was handed a job.
    pub(super) has_served: bool,
    /// The number of the job that it was handed last.
    pub(super) latest: u64,
    /// `true` if it has begun a job since it has checked the conditions of the waiting calls.
    pub(super) has_worked: bool,
}

#[derive(Default, Clone, Copy, PartialEq)]
pub(super) enum Life {
    /// The worker has no state.
    #[default]
    Vacant,
    Starting,
    Started,
}

/// How far a turn keeps its worker from taking further jobs. A *turn* is one job's or probe's use of a worker.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum WorkerUse {
    /// The worker can begin no other job, perhaps for long.
    Claim,
    /// The job interleaves, and is about to begin.
    Coming,
    /// The job interleaves, and waits.
    Nothing,
}

/// The roster's record of one turn.
#[derive(Clone, Copy)]
pub(super) struct Assignment {
    pub(super) worker: usize,
    /// The job's place in the order of the pool. `None` for a probe, which only waits for the worker.
    pub(super) number: Option<u64>,
    pub(super) usage: WorkerUse,
}

impl Load {
    /// Notes that one turn of this worker goes from one usage to another.
    pub(super) fn change(&mut self, from: WorkerUse, to: WorkerUse) {
        match to {
            WorkerUse::Claim => self.claims += 1,
            WorkerUse::Coming => self.coming += 1,
            WorkerUse::Nothing => {}
        }
        match from {
            WorkerUse::Claim => self.claims -= 1,
            WorkerUse::Coming => self.coming -= 1,
            WorkerUse::Nothing => {}
        }
    }
}

/// The loads of all workers, with an index, so that a choice takes no longer in a large pool.
pub(super) struct Loads {
    /// Changed only by [`update`](Self::update).
    pub(super) all: Vec<Load>,
    /// The workers that have started and are not claimed, as `(running, coming, worker)`. So the least loaded one is first.
    available: BTreeSet<(usize, usize, usize)>,
}

impl Loads {
    pub(super) fn new(count: usize) -> Self {
        Self { all: (0..count).map(|_| Load::default()).collect(), available: BTreeSet::new() }
    }

    /// Changes the load of a worker, and keeps the index in step.
    pub(super) fn update<R>(&mut self, worker: usize, change: impl FnOnce(&mut Load) -> R) -> R {
        let load = &mut self.all[worker];
        let key = |load: &Load| {
            let is_available = load.life == Life::Started && load.claims == 0;
            if is_available { Some((load.running, load.coming, worker)) } else { None }
        };
        if let Some(before) = key(load) {
            self.available.remove(&before);
        }
        let result = change(load);
        if let Some(after) = key(load) {
            self.available.insert(after);
        }
        result
    }

    /// Returns the workers from `first` on that run no job of the pool. Some may be busy with work of their own.
    pub(super) fn unused(&self, first: usize) -> impl Iterator<Item = usize> {
        // These are the keys in which both `running` and `coming` are 0.
        self.available.range((0, 0, first)..(0, 1, 0)).map(|(.., worker)| *worker)
    }

    /// Chooses a worker for a job that interleaves, among the available ones that run fewer than `room` jobs.
    /// `begins_soon` returns `true` for a worker that would probably begin the job at once.
    ///
    /// Returns `None` if the job has to wait: there is no such worker, or the best one is about to begin another job.
    /// Otherwise one worker could take a whole burst while the threads of the others wake up, and then compute all of
    /// it on one core.
    pub(super) fn for_share(&self, room: usize, begins_soon: impl Fn(usize) -> bool) -> Option<(usize, WorkerUse)> {
        let mut workers = self.available.range(..(room, 0, 0)).copied().peekable();
        let (.., least_loaded) = *workers.peek()?;
        match workers.find(|(_, coming, worker)| *coming > 0 || begins_soon(*worker)) {
            Some((_, 0, worker)) => Some((worker, WorkerUse::Coming)),
            Some(_) => None,
            // All are busy with work of their own. The job queues at one of them, which takes no other meanwhile.
            None => Some((least_loaded, WorkerUse::Claim)),
        }
    }
}
