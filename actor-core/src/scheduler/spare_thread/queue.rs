//! The work that waits for a thread, and the two ways on which it leaves: to a worker, or to an added thread.

use std::{
    mem,
    sync::{Arc, Mutex, MutexGuard},
    task::{Context, Poll, Waker},
    thread::{self, Thread},
    time::Duration,
};

use actor_wire::{
    Instant, after,
    assumptions::tokio::is_worker,
    lock,
    runtime::{self, Handle},
};

use super::{
    added::{AddedThread, AddedThreads, Helper, RunningPoll},
    lines::Lines,
    loan::{Lender, LentWork, lend},
};
use crate::{
    ActorSystem, BoxFuture, catch_panic,
    scheduler::{
        next_task::{HeldWakes, note_poll, release_stranded, wake_after_methods},
        turns::LineId,
    },
};

/// After a shorter poll, the queue waits for a worker. That is sooner than another thread would wake up.
const QUICK_TIME_MAX: Duration = Duration::from_micros(20);
/// The pause between two looks at a queue that is not empty.
const LOOK_PAUSE: Duration = Duration::from_millis(1);
/// For how long after its start an added thread waits for more work. Other blocking work may need it, and so does the end
/// of the runtime.
const STAY_TIME: Duration = Duration::from_millis(20);

/// Counts the workers that pools have taken, and queues the work for which none is left.
pub(crate) struct SpareThread {
    runtime: Handle,
    state: Mutex<QueueState>,
}

/// Invariant: while `queue` or `held` has an entry, a task looks at them.
struct QueueState {
    workers: usize,
    /// The workers that poll the work of pools, including those that another thread has replaced meanwhile.
    taken: usize,
    queue: Lines<LentWork>,
    /// `true` if a worker is likely to be free in a moment.
    are_workers_quick: bool,
    added: AddedThreads,
    is_watched: bool,
    /// The wakes that the last `held_polls` polls have caused. They wait for each other, so that replies share a write.
    held: Vec<Waker>,
    held_polls: usize,
}

/// What has become of the work of a task in one of its polls.
pub(super) enum Polled {
    Ended,
    Pending(BoxFuture<'static, ()>),
    Lent(Lender),
}

impl Polled {
    /// Polls `work` on this thread. A panic ends it, as it ends a task.
    pub(super) fn of(mut work: BoxFuture<'static, ()>, cx: &mut Context<'_>) -> Self {
        match catch_panic(|| work.as_mut().poll(cx)) {
            Ok(Poll::Pending) => Self::Pending(work),
            Ok(Poll::Ready(())) | Err(_) => Self::Ended,
        }
    }

    /// Polls `work` on this thread, and lets another one take over as the worker.
    ///
    /// tokio does not tell whether it has no thread to add, or whether one is only late. Without a thread, the work still
    /// runs. With a late one, the runtime gets its worker back, even if the work blocks.
    #[cold]
    fn offering_worker(work: BoxFuture<'static, ()>, cx: &mut Context<'_>) -> Self {
        if let Ok(runtime) = Handle::try_current()
            && runtime::workers_of(&runtime) > 0
            && is_worker()
        {
            // Within `block_on`, the work has a budget, as it has on its task.
            return tokio::task::block_in_place(|| runtime.block_on(async { Self::of(work, cx) }));
        }
        Self::of(work, cx)
    }
}

impl SpareThread {
    /// Returns `None` for a runtime without workers, to which no thread can be added.
    pub(crate) fn of(runtime: &Handle) -> Option<Arc<Self>> {
        let workers = runtime::workers_of(runtime);
        if workers == 0 {
            return None;
        }
        let state = QueueState {
            workers,
            taken: 0,
            queue: Lines::new(),
            are_workers_quick: false,
            added: AddedThreads::new(workers),
            is_watched: false,
            held: Vec::new(),
            held_polls: 0,
        };
        Some(Arc::new(Self { runtime: runtime.clone(), state: Mutex::new(state) }))
    }

    /// Returns `None` also for a task in a `LocalSet`, whose work has to stay on its thread.
    pub(crate) fn of_this_task() -> Option<Arc<Self>> {
        let spare_thread = Self::of(&Handle::try_current().ok()?)?;
        if is_worker() { Some(spare_thread) } else { None }
    }

    /// Polls `work` on this worker, or queues it if this is the last one.
    pub(super) fn poll(
        self: &Arc<Self>,
        system: &impl ActorSystem,
        work: BoxFuture<'static, ()>,
        line: LineId,
        cx: &mut Context<'_>,
    ) -> Polled {
        // This may wake another worker, which should not find this one taken yet.
        note_poll();
        release_stranded(system);
        let mut state = self.state();
        if state.is_last_worker() && state.are_workers_quick {
            // This thread may have just taken the core of the one that it would wait for.
            drop(state);
            thread::yield_now();
            state = self.state();
        }
        if state.is_last_worker() && !state.added.are_used_up() {
            let (lender, lent) = lend(work, cx.waker());
            state.queue.push(line, lent);
            let was_watched = mem::replace(&mut state.is_watched, true);
            self.get_help(state);
            if !was_watched {
                self.watch(system);
            }
            return Polled::Lent(lender);
        }
        let offers_worker = state.is_last_worker() && state.added.count_offer();
        state.taken += 1;
        drop(state);
        let held = HeldWakes::always();
        let began = Instant::now();
        let polled = if offers_worker { Polled::offering_worker(work, cx) } else { Polled::of(work, cx) };
        self.free_worker(held, began.elapsed());
        polled
    }

    /// Passes this worker on to the next work in the queue.
    fn free_worker(&self, held: HeldWakes, poll_time: Duration) {
        let mut state = self.state();
        state.taken -= 1;
        state.are_workers_quick = state.workers > 1 && poll_time < QUICK_TIME_MAX;
        let next = state.queue.pop();
        end_poll(state, held);
        if let Some(next) = next {
            next.give_back();
        }
    }

    /// Has one more added thread work, if the queue needs that and it is allowed.
    fn get_help(self: &Arc<Self>, mut state: MutexGuard<'_, QueueState>) {
        if state.are_workers_quick || state.added.working() >= state.threads_allowed() {
            return;
        }
        let helper = state.added.find_helper();
        drop(state);
        match helper {
            Some(Helper::Parked(thread)) => thread.unpark(),
            Some(Helper::New) => {
                let this = self.clone();
                self.runtime.spawn_blocking(move || this.help());
            }
            None => {}
        }
    }

    /// Polls queued work on an added thread.
    fn help(self: &Arc<Self>) {
        let thread = thread::current();
        let stay_end = Instant::now() + STAY_TIME;
        let added = AddedThread::current();
        self.state().added.add(added);
        while let Some((line, work)) = self.next_work(&thread, stay_end) {
            let held = HeldWakes::always();
            // Within `block_on`, the work has a budget, as it has on its task.
            let task = self.runtime.block_on(async { work.poll() });
            wake_after_methods(task);
            let mut state = self.state();
            state.added.set_poll(&thread, None);
            state.queue.free_thread(line);
            end_poll(state, held);
        }
    }

    /// Waits for work for an added thread. Returns `None` when that thread has to leave.
    fn next_work(self: &Arc<Self>, thread: &Thread, stay_end: Instant) -> Option<(LineId, LentWork)> {
        let mut state = self.state();
        while state.added.working() > state.threads_allowed() {
            state.added.set_idle(thread);
            while state.added.is_idle(thread) {
                let time_left = match stay_end.checked_duration_since(Instant::now()) {
                    Some(time_left) => time_left,
                    // While work waits, the thread may be needed again before tokio has it back. tokio would start one more.
                    None if state.is_watched && !state.queue.is_empty() => STAY_TIME,
                    None => {
                        state.added.remove(thread);
                        return None;
                    }
                };
                drop(state);
                thread::park_timeout(time_left);
                state = self.state();
            }
        }
        let work = state.queue.pop_for_thread();
        let poll = work.as_ref().map(|&(line, _)| RunningPoll { line, began: Instant::now() });
        state.added.set_poll(thread, poll);
        self.get_help(state);
        work
    }

    /// Starts the task that looks at the queue. The spare worker runs it.
    fn watch(self: &Arc<Self>, system: &impl ActorSystem) {
        let watcher = Watcher(Some(self.clone()));
        drop(system.execute(Box::pin(watcher.run(system.unguarded()))));
    }

    /// Keeps methods that block from holding up the queue and the held wakes. Returns `false` if nothing is left.
    fn look(self: &Arc<Self>) -> bool {
        let mut state = self.state();
        let held = HeldWakes::always();
        state.release_held(&held);
        if state.queue.is_empty() {
            state.is_watched = false;
            drop(state);
            return false;
        }
        let stuck = state.added.stuck();
        drop(state);
        drop(held);
        let found = stuck.examine();
        let mut state = self.state();
        state.added.adjust(found.stuck, found.blocking.values().sum());
        for (line, threads) in found.blocking {
            state.queue.set_blocking(line, threads);
        }
        state.are_workers_quick = false;
        // Without added threads, it is better to take the last worker than to serve no calls.
        let next = if state.added.are_used_up() { state.queue.pop() } else { None };
        self.get_help(state);
        if let Some(next) = next {
            next.give_back();
        }
        true
    }

    fn state(&self) -> MutexGuard<'_, QueueState> {
        lock(&self.state)
    }
}

/// The task that looks at the queue. It holds `None` once nothing is left.
struct Watcher(Option<Arc<SpareThread>>);

impl Watcher {
    async fn run(mut self, system: impl ActorSystem) {
        while let Some(spare_thread) = &self.0 {
            system.sleep_until(after(LOOK_PAUSE)).await;
            if !spare_thread.look() {
                self.0 = None;
            }
        }
    }
}

/// At the end of the runtime, no wake may stay held.
impl Drop for Watcher {
    fn drop(&mut self) {
        let Some(spare_thread) = &self.0 else { return };
        let mut state = spare_thread.state();
        state.is_watched = false;
        let held = mem::take(&mut state.held);
        drop(state);
        for task in held {
            task.wake();
        }
    }
}

impl QueueState {
    fn is_last_worker(&self) -> bool {
        self.taken + 1 >= self.workers
    }

    /// Returns how many added threads may work, including the one that would take the next work.
    fn threads_allowed(&self) -> usize {
        match self.queue.threads_of_next() {
            None => 0,
            Some(0) => self.added.allowed_with_reserve(),
            Some(_) => self.added.allowed(),
        }
    }

    fn release_held(&mut self, to: &HeldWakes) {
        self.held_polls = 0;
        to.take_from(&mut self.held);
    }
}

/// Holds back the wakes of a poll until half of the queued work is done. The callers can then call again in time.
fn end_poll(mut state: MutexGuard<'_, QueueState>, held: HeldWakes) {
    state.held_polls += 1;
    if state.is_watched && state.held_polls < state.queue.len() {
        held.move_to(&mut state.held);
    } else {
        state.release_held(&held);
    }
    // The wakes come after the lock, because they may send replies.
    drop(state);
    drop(held);
}
