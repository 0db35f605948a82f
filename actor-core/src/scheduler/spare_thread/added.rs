//! The threads that are added to a runtime, and how many of them may work.
//!
//! A method may take long because it computes, because the machine is busy, or because it blocks. Many threads help only
//! in the last case. Linux reports which threads sleep. On other systems, the time of a poll has to tell.

use std::{
    collections::BTreeMap,
    fs,
    path::Path,
    sync::Arc,
    thread::{self, Thread, ThreadId},
    time::Duration,
};

use actor_wire::Instant;

use crate::scheduler::turns::LineId;

/// The threads that may work while none is stuck. One would be enough, but it often gets the core of a busy worker.
const WORKING_MIN: usize = 2;
/// The threads that may work while none blocks. They let other calls pass a few long ones.
const COMPUTING_MAX: usize = 4;
/// Further threads, only for lines that have none at work. Quick calls would otherwise wait for a long one at each await.
const RESERVE: usize = 3;
/// Added threads are tokio's threads for blocking work, of which there are 512 by default. File I/O and DNS need some, too.
const ADDED_MAX: usize = 128;

/// A thread is *stuck* once its poll has taken this long.
const STUCK_TIME: Duration = Duration::from_micros(100);
/// After this time a poll counts as blocking, if the system does not report whether its thread sleeps.
const UNREPORTED_TIME_MAX: Duration = Duration::from_millis(1);
/// After this time a poll counts as blocking although it computes, because it may be waiting in a loop.
const COMPUTING_TIME_MAX: Duration = Duration::from_secs(1);
/// How many more looks have to find blocking threads than computing ones. A short lock also puts threads to sleep, if the
/// system has interrupted its holder.
const EVIDENCE_MIN: u32 = 10;
/// About how many threads of one line a look examines. Asking the system about many would keep the spare worker busy.
const SAMPLES: usize = 6;
/// How long work waits for a thread that does not start, or for one of `ADDED_MAX` threads that all block.
const PATIENCE: Duration = Duration::from_millis(100);
/// How often the last worker is offered to other threads while a requested one has not started. Each offer takes memory
/// in tokio's queue until a thread is free, which may never happen. Quick polls must not reach this while one is only late.
const OFFERS_MAX: usize = 100_000;

pub(super) struct AddedThreads {
    threads: Vec<AddedThread>,
    /// The threads that are parked. The latest one goes first, so that the same few do the work, and keep their cores.
    idle: Vec<Thread>,
    /// Set from the request for a thread until its start. Only one is requested at a time, however slowly it starts.
    requested_at: Option<Instant>,
    /// How often the last worker was offered since that request.
    offers: usize,
    /// How many threads may work at present.
    allowed: usize,
    allowed_with_reserve: usize,
    allowed_min: usize,
    /// Rises with each look that finds blocking threads, and falls with each one that finds only computing ones.
    evidence: u32,
}

#[derive(Clone)]
pub(super) struct AddedThread {
    id: ThreadId,
    /// The file in which Linux reports the state of the thread.
    report: Option<Arc<Path>>,
    poll: Option<RunningPoll>,
}

#[derive(Clone, Copy)]
pub(super) struct RunningPoll {
    pub(super) line: LineId,
    pub(super) began: Instant,
}

/// The threads that are stuck. They are examined without the queue's lock, which would put them to sleep.
pub(super) struct StuckThreads(BTreeMap<LineId, Vec<AddedThread>>);

pub(super) struct ThreadsLook {
    pub(super) stuck: usize,
    /// About how many of them block, for each of their lines.
    pub(super) blocking: BTreeMap<LineId, usize>,
}

/// How one more thread gets to work.
pub(super) enum Helper {
    Parked(Thread),
    New,
}

impl AddedThreads {
    pub(super) fn new(workers: usize) -> Self {
        let allowed = workers.min(WORKING_MIN);
        Self {
            threads: Vec::new(),
            idle: Vec::new(),
            requested_at: None,
            offers: 0,
            allowed,
            allowed_with_reserve: allowed,
            allowed_min: allowed,
            evidence: 0,
        }
    }

    /// Counts one more thread as working, unless one is starting. The caller wakes or starts it.
    pub(super) fn find_helper(&mut self) -> Option<Helper> {
        if let Some(thread) = self.idle.pop() {
            return Some(Helper::Parked(thread));
        }
        if self.requested_at.is_some() {
            return None;
        }
        self.requested_at = Some(Instant::now());
        self.offers = 0;
        Some(Helper::New)
    }

    /// Returns `true` if work may wait for an added thread in vain. The program may have taken all of tokio's threads for
    /// blocking work, or the added ones may all wait for that very work.
    pub(super) fn are_used_up(&self) -> bool {
        match self.requested_at {
            Some(requested_at) => requested_at.elapsed() > PATIENCE,
            None => self.working() == ADDED_MAX && self.threads.iter().all(|thread| thread.poll_time() > PATIENCE),
        }
    }

    /// Counts one offer of the last worker. Returns `false` if no thread is requested, or after `OFFERS_MAX` offers.
    pub(super) fn count_offer(&mut self) -> bool {
        if self.requested_at.is_none() || self.offers == OFFERS_MAX {
            return false;
        }
        self.offers += 1;
        true
    }

    pub(super) fn allowed(&self) -> usize {
        self.allowed
    }

    pub(super) fn allowed_with_reserve(&self) -> usize {
        self.allowed_with_reserve
    }

    pub(super) fn add(&mut self, thread: AddedThread) {
        self.requested_at = None;
        self.threads.push(thread);
    }

    pub(super) fn remove(&mut self, thread: &Thread) {
        self.threads.retain(|added| added.id != thread.id());
        self.idle.retain(|idle| idle.id() != thread.id());
    }

    pub(super) fn set_idle(&mut self, thread: &Thread) {
        self.idle.push(thread.clone());
    }

    pub(super) fn is_idle(&self, thread: &Thread) -> bool {
        self.idle.iter().any(|idle| idle.id() == thread.id())
    }

    pub(super) fn set_poll(&mut self, thread: &Thread, poll: Option<RunningPoll>) {
        if let Some(added) = self.threads.iter_mut().find(|added| added.id == thread.id()) {
            added.poll = poll;
        }
    }

    /// Begins a look. Called at intervals, while work waits for a thread.
    pub(super) fn stuck(&self) -> StuckThreads {
        let mut stuck: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for thread in &self.threads {
            if let Some(poll) = thread.poll
                && poll.began.elapsed() > STUCK_TIME
            {
                stuck.entry(poll.line).or_default().push(thread.clone());
            }
        }
        StuckThreads(stuck)
    }

    /// Ends a look, and decides how many threads may work.
    pub(super) fn adjust(&mut self, stuck: usize, blocking: usize) {
        if blocking > 0 {
            self.evidence = EVIDENCE_MIN.min(self.evidence + 1);
        } else if stuck > 0 {
            self.evidence = self.evidence.saturating_sub(1);
        }
        let surely_blocking = if self.evidence == EVIDENCE_MIN { blocking } else { 0 };
        let limit = COMPUTING_MAX + 2 * surely_blocking;
        // The waiting calls are likely to get stuck, too. So the number doubles with each look.
        let wanted = ADDED_MAX.min(self.allowed_min + 2 * stuck);
        self.allowed = wanted.min(limit);
        self.allowed_with_reserve = wanted.min(limit + RESERVE);
    }

    pub(super) fn working(&self) -> usize {
        self.threads.len() - self.idle.len()
    }
}

impl StuckThreads {
    pub(super) fn examine(self) -> ThreadsLook {
        let mut found = ThreadsLook { stuck: 0, blocking: BTreeMap::new() };
        for (line, threads) in self.0 {
            // The first thread of each group stands for the others.
            let groups = threads.chunks(threads.len().div_ceil(SAMPLES));
            let blocking_groups = groups.filter(|group| group.first().is_some_and(AddedThread::blocks));
            found.blocking.insert(line, blocking_groups.map(<[_]>::len).sum());
            found.stuck += threads.len();
        }
        found
    }
}

impl AddedThread {
    pub(super) fn current() -> Self {
        let report = if cfg!(target_os = "linux") { fs::canonicalize("/proc/thread-self/stat").ok() } else { None };
        Self { id: thread::current().id(), report: report.map(Arc::from), poll: None }
    }

    fn poll_time(&self) -> Duration {
        self.poll.map_or(Duration::ZERO, |poll| poll.began.elapsed())
    }

    fn blocks(&self) -> bool {
        match self.is_asleep() {
            Some(true) => true,
            Some(false) => self.poll_time() > COMPUTING_TIME_MAX,
            None => self.poll_time() > UNREPORTED_TIME_MAX,
        }
    }

    /// Returns `false` if the thread runs, or waits for a core. See proc_pid_stat(5).
    fn is_asleep(&self) -> Option<bool> {
        let report = fs::read(self.report.as_ref()?).ok()?;
        // The state follows the thread's name, which stands in brackets, and may contain any bytes.
        let after_name = report.rsplit(|byte| *byte == b')').next()?;
        Some(!after_name.starts_with(b" R"))
    }
}

#[cfg(all(test, not(loom)))]
mod tests {
    use super::*;

    /// Returns how many threads are allowed after these looks, each with its stuck and its blocking threads.
    fn allowed_after(looks: &[&[(usize, usize)]]) -> usize {
        let mut threads = AddedThreads::new(2);
        for (stuck, blocking) in looks.concat() {
            threads.adjust(stuck, blocking);
        }
        threads.allowed()
    }

    #[test]
    fn threads_that_block_are_replaced_even_beside_ones_that_compute() {
        assert_eq!(allowed_after(&[&[(6, 1); 10]]), COMPUTING_MAX + 2);
        assert_eq!(allowed_after(&[&[(6, 6); 10], &[(100, 100)]]), ADDED_MAX);
    }

    #[test]
    fn each_request_for_a_thread_allows_a_limited_number_of_offers() {
        let mut threads = AddedThreads::new(2);
        for _ in 0..2 {
            assert!(!threads.count_offer());
            threads.find_helper();
            assert_eq!((0..2 * OFFERS_MAX).filter(|_| threads.count_offer()).count(), OFFERS_MAX);
            threads.add(AddedThread::current());
        }
    }

    #[test]
    fn threads_that_compute_get_no_more_even_after_some_have_blocked() {
        assert_eq!(allowed_after(&[&[(6, 6); 9], &[(6, 0); 9], &[(6, 6); 9]]), COMPUTING_MAX);
        assert_eq!(allowed_after(&[&[(100, 100); 50], &[(100, 0)]]), COMPUTING_MAX);
    }
}
