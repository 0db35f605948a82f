//! Rounds: tasks that run ready actors one after the other.
//!
//! An idle actor that gets a short message needs no task of its own. It becomes *ready*: it joins the queue of the thread whose
//! method has sent the message. Actors that become ready elsewhere wait in the system's [`ReadyPool`], which spawns a *round*
//! unless one is about to begin. A round does this:
//!
//! 1. It takes what waits in the pool as the queue of its thread.
//! 2. It runs the actor that has waited longest. For a few microseconds it then runs those that became ready by that, the
//!    newest one first, while their data is in the processor's cache. Then it repeats this step.
//! 3. It gives an actor a task if its method waits or may take long. If a short method blocks, the watchdog moves the round's
//!    queue to the pool.
//! 4. After each [`STRETCH`] of work it balances: it takes more from the pool, or gives half of a long queue to a new round.
//! 5. After [`ROUND_MAX`], or when tokio's budget is spent, it yields to timers and sockets.
//! 6. It ends when its queue and the pool are empty.

use std::{
    borrow::Cow,
    cell::{Cell, RefCell},
    mem::{self, ManuallyDrop},
    pin::Pin,
    sync::{Arc, Weak, atomic::Ordering::Relaxed},
    task::{Context, Poll},
};

use actor_wire::{
    now,
    runtime::{Id, workers},
};

use super::{
    abandon::abandon,
    actor_runtime::RoundWatch,
    budget::has_budget_remaining,
    executor::Executor,
    inline::begin_to_run,
    next_task::{HeldWakes, free_next_task, note_possible_wake, wake_later},
    pool::{Queue, Ready, ReadyPool, RoundsLook, RunQueue, current_runtime, join, report_if_idle},
    shelf::ThreadQueue,
    turns::{NEWEST_FIRST, OVERHEAD, ROUND_MAX, STRETCH, STRETCHES_MAX},
};
use crate::{Settings, context::frame::as_method};

/// Waiting work that takes longer than this is worth another thread, in nanoseconds.
const BACKLOG_MAX: u32 = 50_000;
/// How many actors may wait for a round that has not begun. If there are more, the task that sends to them keeps the
/// thread, and another thread begins the round.
const COMING_MAX: usize = 64;

/// The [`key`] of a system, and the runtime of the rounds.
type PoolKey = (usize, Option<Id>);

thread_local! {
    /// The [`key`] of the system whose round runs on this thread; 0 for none.
    static OF: Cell<usize> = const { Cell::new(0) };
    /// The work that is ready on this thread while a round runs. Empty when the thread ends, so it needs no destructor.
    /// Without one, access takes a fraction of the time.
    static READY: RefCell<ManuallyDrop<Option<ThreadQueue>>> = const { RefCell::new(ManuallyDrop::new(None)) };
    /// How many actors at the front of the queue were there before the newest ones. The largest number if the newest
    /// ones have to wait for all others.
    static IN_ORDER: Cell<usize> = const { Cell::new(usize::MAX) };
    /// The pool that this thread used last, for systems without a pool of their own.
    static LAST: RefCell<Option<(PoolKey, Weak<ReadyPool>)>> = const { RefCell::new(None) };
}

/// Runs `ready` soon. If this thread runs a round of the same system, `ready` joins its queue.
#[inline]
pub(crate) fn submit<S: Executor>(system: &S, ready: Box<dyn Ready>) {
    let left = if is_here(system) { submit_here(ready) } else { Some(ready) };
    if let Some(ready) = left {
        submit_elsewhere(system, ready);
    }
}

/// Adds `ready` to the queue of this thread. Returns it if this thread has lost its queue.
fn submit_here(ready: Box<dyn Ready>) -> Option<Box<dyn Ready>> {
    with_thread_queue(|queue| match queue {
        Some(queue) => queue.push(ready),
        None => Some(ready),
    })
}

/// Returns `true` if what is submitted now joins the queue of this thread.
#[inline]
pub(crate) fn is_here<S: Executor>(system: &S) -> bool {
    OF.get() == key(system.settings())
}

/// Runs `ready` soon, in a round of the system's pool, or of the current runtime.
#[inline(never)]
pub(crate) fn submit_elsewhere<S: Executor>(system: &S, ready: Box<dyn Ready>) {
    pool_of(system).add(system, |shared| shared.ready.push_back(ready));
}

/// Looks for threads that have stalled while they ran actors. Called by the watchdog, at intervals.
#[doc(hidden)]
pub fn look_at_rounds(settings: &Settings) -> RoundsLook {
    settings.pool.as_ref().map(|pool| pool.look()).unwrap_or_default()
}

/// Begins another round if actors wait for one. The round that was to run them may be on a thread that is blocked.
#[doc(hidden)]
pub fn run_ready_actors<S: Executor>(system: &S) {
    if let Some(pool) = &system.settings().pool {
        run_work_of(pool, system);
    }
}

pub(super) fn run_work_of<S: Executor>(pool: &Arc<ReadyPool>, system: &S) {
    pool.add(system, |shared| {
        shared.clear_shelves();
        // The round that is coming may be stuck on the blocked thread. Forget it, so that `add` spawns another one.
        if !shared.ready.is_empty() {
            shared.coming = false;
        }
    });
}

/// Lets all work that is ready on this thread run before what becomes ready now.
#[inline]
pub(crate) fn keep_order() {
    IN_ORDER.replace(usize::MAX);
}

/// Takes the newest work that is ready on this thread. With `in_order`, or if none is new, takes what has waited longest.
#[inline]
fn next(in_order: bool) -> Option<Box<dyn Ready>> {
    let old = IN_ORDER.get();
    with_ready(|queue| {
        if !in_order && queue.len() > old {
            return queue.pop_back();
        }
        let next = queue.pop_front();
        // Actors that became ready since the last `keep_order` still go first. The oldest ones then wait long enough to
        // collect several messages, and most others are idle when one arrives, which is the cheapest case.
        IN_ORDER.replace(queue.len().min(old.saturating_sub(1)));
        next
    })
}

/// Calls `run` with all work that is ready on this thread.
#[inline]
fn with_ready<R>(run: impl FnOnce(&mut Queue) -> R) -> R {
    with_thread_queue(|queue| match queue {
        Some(queue) => queue.with(run),
        None => run(&mut Queue::new()),
    })
}

/// Calls `run` with the queue in `READY`. Unlike `with_borrow_mut`, this is inlined in builds with several codegen
/// units.
#[inline]
#[allow(clippy::expect_used, reason = "a thread-local without a destructor is always there")]
fn with_thread_queue<R>(run: impl FnOnce(&mut Option<ThreadQueue>) -> R) -> R {
    READY.try_with(|queue| run(&mut queue.borrow_mut())).expect("the queue of this thread")
}

/// Calls `run`, which runs actors on a task of the system with these settings. Meanwhile, `ready` is the queue of this thread.
fn with_queue(settings: &Settings, pool: &ReadyPool, ready: &mut Queue, run: &mut dyn FnMut()) {
    begin_to_run(settings.pool.as_deref());
    let mut queue = ThreadQueue::new(pool.shelf());
    queue.with(|queue| mem::swap(queue, ready));
    let outer_system = OF.replace(key(settings));
    let outer_queue = READY.replace(ManuallyDrop::new(Some(queue)));
    as_method(run);
    with_ready(|queue| mem::swap(queue, ready));
    OF.set(outer_system);
    drop(ManuallyDrop::into_inner(READY.replace(outer_queue)));
}

/// Calls `run`, which polls an actor's main task (`lifecycle/main_task.rs`). Actors that become ready meanwhile run in a
/// round afterwards.
pub(crate) fn poll_collecting_ready<S: Executor>(system: &S, run: &mut dyn FnMut()) {
    let pool = pool_of(system);
    let mut ready = Queue::new();
    with_queue(system.settings(), &pool, &mut ready, run);
    if !ready.is_empty() {
        pool.add(system, |shared| join(&mut shared.ready, &mut ready));
    }
}

/// Returns a number that identifies the system with these settings, as long as a round keeps that system alive.
#[inline(always)]
fn key(settings: &Settings) -> usize {
    std::ptr::from_ref(settings).addr()
}

/// Returns the system's own pool, or else the pool that this thread used last, or a new one.
fn pool_of<S: Executor>(system: &S) -> Cow<'_, Arc<ReadyPool>> {
    if let Some(pool) = &system.settings().pool {
        return Cow::Borrowed(pool);
    }
    let key = (key(system.settings()), current_runtime());
    // A thread that is ending may have lost this value.
    let last = LAST.try_with(|last| last.borrow().as_ref().filter(|(of, _)| *of == key)?.1.upgrade());
    if let Ok(Some(pool)) = last {
        return Cow::Owned(pool);
    }
    let pool = Arc::new(ReadyPool::default());
    let _ = LAST.try_with(|last| last.replace(Some((key, Arc::downgrade(&pool)))));
    Cow::Owned(pool)
}

impl ReadyPool {
    /// Lets `add` append to the queue, and makes sure that a round looks there.
    fn add<S: Executor>(self: &Arc<Self>, system: &S, add: impl FnOnce(&mut RunQueue)) {
        let (is_coming, waiting) = {
            let mut shared = self.lock();
            add(&mut shared);
            if shared.ready.is_empty() {
                return;
            }
            self.waiting.store(true, Relaxed);
            (mem::replace(&mut shared.coming, true), shared.ready.len())
        };
        if !is_coming {
            let round = Round {
                system: system.unguarded(),
                pool: self.clone(),
                ready: Queue::new(),
                stage: RoundStage::Coming,
                _watch: RoundWatch::of(system, self),
            };
            // Without a runtime the round is dropped, and abandons all work that waits here.
            drop(system.execute(Box::pin(round)));
            note_possible_wake();
        } else if waiting == COMING_MAX {
            free_next_task(system);
        }
    }
}

/// The task that runs ready work, and the work that becomes ready by that.
struct Round<S: Executor> {
    system: S,
    pool: Arc<ReadyPool>,
    /// The ready work, while the round is not being polled.
    ready: Queue,
    stage: RoundStage,
    _watch: Option<RoundWatch>,
}

#[derive(Clone, Copy, PartialEq)]
enum RoundStage {
    Coming,
    Running,
    Over,
}

/// Nothing in it is structurally pinned.
impl<S: Executor> Unpin for Round<S> {}

impl<S: Executor> Future for Round<S> {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        if mem::replace(&mut self.stage, RoundStage::Running) == RoundStage::Coming {
            let mut shared = self.pool.lock();
            shared.coming = false;
            shared.rounds += 1;
            self.pool.waiting.store(false, Relaxed);
            let ready = mem::take(&mut shared.ready);
            drop(shared);
            self.ready = ready;
        }
        let mut ready = mem::take(&mut self.ready);
        let mut is_over = false;
        let held = HeldWakes::begin(self.system.settings());
        with_queue(self.system.settings(), &self.pool, &mut ready, &mut || is_over = self.run());
        drop(held);
        if is_over {
            self.pool.reuse(&mut ready);
        }
        self.ready = ready;
        if is_over {
            self.stage = RoundStage::Over;
            return Poll::Ready(());
        }
        // Continue after timers and sockets have had their turn.
        wake_later([cx.waker().clone()]);
        Poll::Pending
    }
}

impl<S: Executor> Round<S> {
    /// Runs ready work. Returns `true` if nothing is left for this round.
    fn run(&self) -> bool {
        keep_order();
        let began = now();
        // When the clock was read last.
        let mut looked = began;
        // The estimated nanoseconds of work, and the turns, in the current stretch.
        let mut spent = 0_u32;
        let mut turns = 0_u32;
        let mut stretches = 0;
        // When `spent` reaches this, the actor that has waited longest runs next, even if newer ones are ready.
        let mut in_order_at = 0;
        loop {
            let in_order = spent >= in_order_at;
            if in_order {
                in_order_at = spent + NEWEST_FIRST;
            }
            let Some(ready) = next(in_order) else {
                let Some(mut queue) = self.pool.take() else { return true };
                with_ready(|ready| join(ready, &mut queue));
                keep_order();
                continue;
            };
            spent = spent.saturating_add(ready.run()).saturating_add(OVERHEAD);
            turns += 1;
            if !has_budget_remaining() {
                return false;
            }
            if spent < STRETCH {
                continue;
            }
            let waiting = u32::try_from(with_ready(|queue| queue.len())).unwrap_or(u32::MAX);
            // One interruption of the thread inflates an estimate for hundreds of runs, and the clock for one stretch. Work
            // is only split if both say that it is worth it.
            let before = mem::replace(&mut looked, now());
            let took = u32::try_from((looked - before).as_nanos()).map_or(spent, |took| took.min(spent));
            // The nanoseconds that the waiting actors will need, if they are like those of this stretch.
            let backlog = (took / turns).saturating_mul(waiting);
            if backlog > BACKLOG_MAX || self.pool.waiting.load(Relaxed) {
                let has_too_much = backlog > BACKLOG_MAX && waiting > 1;
                self.balance(has_too_much);
                keep_order();
            }
            spent = 0;
            turns = 0;
            stretches += 1;
            in_order_at = 0;
            // If the clock has not moved, time is virtual, so stretches are counted instead.
            let has_time = if looked == before { stretches < STRETCHES_MAX } else { looked - began < ROUND_MAX };
            if !has_time {
                return false;
            }
        }
    }

    /// Takes the work that waits for any round. A round that has too much work leaves it to others, or gives away half
    /// of its own.
    fn balance(&self, has_too_much: bool) {
        let mut half = Queue::new();
        {
            let mut shared = self.pool.lock();
            if has_too_much && shared.coming {
                return;
            }
            if !has_too_much || shared.rounds >= workers() {
                self.pool.waiting.store(false, Relaxed);
                return with_ready(|queue| join(queue, &mut shared.ready));
            }
            if shared.ready.is_empty() {
                half = with_ready(|queue| {
                    let kept = queue.len() / 2;
                    queue.split_off(kept)
                });
            }
        }
        self.pool.add(&self.system, |shared| join(&mut shared.ready, &mut half));
        free_next_task(&self.system);
    }
}

impl<S: Executor> Drop for Round<S> {
    /// Abandons the remaining work. There is some only if the runtime was shut down.
    fn drop(&mut self) {
        let mut ready = mem::take(&mut self.ready);
        match self.stage {
            RoundStage::Coming => {
                let mut shared = self.pool.lock();
                shared.coming = false;
                ready.append(&mut shared.ready);
            }
            RoundStage::Running => self.pool.lock().rounds -= 1,
            RoundStage::Over => {}
        }
        for work in ready {
            abandon(work);
        }
        if self.stage != RoundStage::Over {
            report_if_idle(self.pool.lock());
        }
    }
}
