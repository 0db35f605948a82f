//! The running calls of a cloned server, and what its front has to learn of them.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    num::NonZeroUsize,
    sync::{
        Arc, Mutex, OnceLock,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    task::Waker,
};

use actor_wire::{Instant, lock, now, store_waker};

use super::mailbox::{LongRun, blocked_time};
use crate::{
    cell::parts::Purpose,
    context::scope::Named,
    scheduler::{
        coarse_clock,
        next_task::{wake_actor, wake_after_methods},
    },
};

/// Maximum number of calls that run at the same time, unless the server sets its concurrency. Further ones wait in the mailbox.
const RUNNING_MAX: usize = 65_536;
/// Maximum number of these that have not reached an await yet. Each may take a thread for blocking work, of which tokio has 512.
const BEGINNING_MAX: usize = 128;

/// The calls that run on clones. The front and the tasks of the calls share this.
pub(crate) struct Clones {
    state: Mutex<ClonesState>,
    /// `true` once the calls have to end at their next await. Each is woken afterwards, under the lock.
    are_cut: AtomicBool,
    /// The server, as the scopes of its calls know it.
    pub(super) named: OnceLock<Arc<dyn Named>>,
}

struct ClonesState {
    /// The calls, by the numbers that the front has given them.
    running: BTreeMap<u64, ListedCall>,
    /// How many more calls may run, of those that need a place.
    places: usize,
    /// The ids that running calls have in the chains of calls. They are not the numbers in `running`.
    open: BTreeSet<u64>,
    /// The number of running calls that have not reached an await.
    beginning: usize,
    /// The number of running calls that the server's own inputs have made.
    inputs: usize,
    /// Wakes the front. It is taken for that, and set again by `listen`.
    front: Option<Waker>,
    /// `false` if the front only has to learn when the last call has ended.
    is_each_end_needed: bool,
    /// `true` from the check of a condition until its method has returned, or reached an await.
    is_condition_in_use: bool,
    /// `true` if a hook or the main task has panicked. That ends the server, as it ends any actor.
    has_failed: bool,
}

struct ListedCall {
    /// Its `since` is set at the call's first await.
    run: LongRun,
    /// When the call was handed out, on the coarse clock. That times a call which blocks.
    began: u32,
    /// Set from the call's first await until it is woken here.
    task: Option<Waker>,
    /// `true` if a wake has found no `task`.
    has_missed_wake: bool,
}

impl ListedCall {
    /// Returns when the call was handed out, if that is so long ago that the coarse clock can tell.
    fn blocks_since(&self) -> Option<Instant> {
        let time = blocked_time(self.began)?;
        now().checked_sub(time)
    }
}

/// What the front has to know of a call.
#[derive(Clone, Copy)]
pub(crate) struct CallKind {
    pub(crate) purpose: Purpose,
    pub(crate) has_condition: bool,
    pub(crate) needs_place: bool,
}

/// How many more calls may begin.
pub(crate) struct Permits {
    pub(crate) calls: usize,
    /// How many of them may be calls that need a place.
    pub(crate) places: usize,
}

impl Clones {
    pub(crate) fn new(concurrency: Option<NonZeroUsize>) -> Self {
        let state = ClonesState {
            running: BTreeMap::new(),
            places: concurrency.map_or(RUNNING_MAX, NonZeroUsize::get),
            open: BTreeSet::new(),
            beginning: 0,
            inputs: 0,
            front: None,
            is_each_end_needed: false,
            is_condition_in_use: false,
            has_failed: false,
        };
        Self { state: Mutex::new(state), are_cut: AtomicBool::new(false), named: OnceLock::new() }
    }

    /// Stores the front's waker for the next change that concerns it. Returns `true` if the server has failed.
    pub(crate) fn listen(&self, front: &Waker, is_each_end_needed: bool) -> bool {
        let mut state = lock(&self.state);
        state.is_each_end_needed = is_each_end_needed;
        store_waker(&mut state.front, front);
        state.has_failed
    }

    /// Stores the front's waker until the last call has ended. Returns `false`, and stores nothing, if none runs.
    pub(crate) fn listen_if_busy(&self, front: &Waker) -> bool {
        let mut state = lock(&self.state);
        let is_busy = !state.running.is_empty();
        if is_busy {
            state.is_each_end_needed = false;
            store_waker(&mut state.front, front);
        }
        is_busy
    }

    pub(crate) fn wake_front(&self) {
        let front = lock(&self.state).front.take();
        wake_actor(front);
    }

    /// Has each running call polled again, so that it notices a stop.
    pub(crate) fn wake_all(&self) {
        let mut tasks = Vec::new();
        for call in lock(&self.state).running.values_mut() {
            match call.task.take() {
                Some(task) => tasks.push(task),
                None => call.has_missed_wake = true,
            }
        }
        for task in tasks {
            wake_actor(Some(task));
        }
    }

    /// Ends each running call at its next await.
    pub(crate) fn cut(&self) {
        self.are_cut.store(true, Relaxed);
        self.wake_all();
    }

    /// Returns the number of the oldest running call.
    pub(crate) fn oldest(&self) -> Option<u64> {
        lock(&self.state).running.first_key_value().map(|(number, _)| *number)
    }

    /// Returns `true` if no call runs, and then drops the front's waker, which may refer to the front.
    pub(crate) fn stop_listening_if_idle(&self) -> bool {
        let mut state = lock(&self.state);
        let is_idle = state.running.is_empty();
        let _front = if is_idle { state.front.take() } else { None };
        drop(state);
        is_idle
    }

    /// Records the id of a running call. The front then recognizes the calls that it makes, directly or through others.
    pub(super) fn open(&self, call: u64) {
        lock(&self.state).open.insert(call);
    }

    pub(super) fn close(&self, call: u64) {
        lock(&self.state).open.remove(&call);
    }

    pub(crate) fn is_open(&self, call: u64) -> bool {
        lock(&self.state).open.contains(&call)
    }

    pub(crate) fn permits(&self) -> Permits {
        let state = lock(&self.state);
        Permits { calls: BEGINNING_MAX.saturating_sub(state.beginning), places: state.places }
    }

    /// Returns how many more jobs a busy front could hand out at once.
    pub(crate) fn free_places(&self) -> usize {
        let state = lock(&self.state);
        let free = state.places.min(BEGINNING_MAX.saturating_sub(state.beginning));
        // Until a call runs, the front holds its first job outside the queue.
        if state.running.is_empty() { free.saturating_sub(1) } else { free }
    }

    pub(crate) fn count(&self) -> usize {
        lock(&self.state).running.len()
    }

    /// Describes the running calls for tools, the oldest first.
    pub(super) fn runs(&self) -> Vec<LongRun> {
        let mut runs = Vec::new();
        for call in lock(&self.state).running.values() {
            let since = call.run.since.or_else(|| call.blocks_since());
            runs.push(LongRun { since, ..call.run.clone() });
        }
        runs
    }

    pub(crate) fn is_condition_in_use(&self) -> bool {
        lock(&self.state).is_condition_in_use
    }

    pub(crate) fn has_failed(&self) -> bool {
        lock(&self.state).has_failed
    }

    /// Returns `true` if only the server's own inputs have running calls, or none runs.
    pub(crate) fn are_all_inputs(&self) -> bool {
        let state = lock(&self.state);
        state.inputs == state.running.len()
    }

    pub(crate) fn add(self: &Arc<Self>, number: u64, mut kind: CallKind, run: LongRun) -> CloneTurn {
        let mut state = lock(&self.state);
        state
            .running
            .insert(number, ListedCall { run, began: coarse_clock::read(), task: None, has_missed_wake: false });
        state.beginning += 1;
        // A server that stops begins the calls of its own methods without a place.
        if state.places == 0 {
            kind.needs_place = false;
        }
        if kind.needs_place {
            state.places -= 1;
        }
        if kind.purpose == Purpose::Input {
            state.inputs += 1;
        }
        if kind.has_condition {
            state.is_condition_in_use = true;
        }
        CloneTurn { clones: self.clone(), number, kind, has_begun: false, is_alone: state.running.len() == 1 }
    }
}

impl ClonesState {
    /// Notes that a call is no longer beginning. Returns `true` if the front may be waiting for that.
    fn end_beginning(&mut self, kind: CallKind) -> bool {
        self.beginning -= 1;
        if kind.has_condition {
            self.is_condition_in_use = false;
        }
        kind.has_condition || self.beginning == BEGINNING_MAX - 1
    }
}

/// The place of a call among those that run, until this is dropped.
pub(crate) struct CloneTurn {
    clones: Arc<Clones>,
    number: u64,
    kind: CallKind,
    /// `true` once the method has reached an await.
    has_begun: bool,
    is_alone: bool,
}

impl CloneTurn {
    /// Returns `true` if no other call was running when this one began.
    pub(super) fn is_alone(&self) -> bool {
        self.is_alone
    }

    pub(super) fn is_cut(&self) -> bool {
        self.clones.are_cut.load(Relaxed)
    }

    /// Notes that the method has reached an await, so that it no longer counts towards `BEGINNING_MAX`.
    pub(super) fn waits(&mut self, task: &Waker) {
        let mut state = lock(&self.clones.state);
        let mut has_missed_wake = false;
        if let Some(call) = state.running.get_mut(&self.number) {
            if call.run.since.is_none() {
                call.run.since = call.blocks_since().or_else(|| Some(now()));
            }
            store_waker(&mut call.task, task);
            has_missed_wake = mem::take(&mut call.has_missed_wake);
        }
        let had_begun = mem::replace(&mut self.has_begun, true);
        let front = if !had_begun && state.end_beginning(self.kind) { state.front.take() } else { None };
        drop(state);
        wake_actor(front);
        if has_missed_wake {
            task.wake_by_ref();
        }
    }

    /// Notes that the job has panicked. That ends the server only if the job is a hook.
    #[cold]
    pub(super) fn note_panic(&self) {
        if self.kind.purpose == Purpose::Hook {
            lock(&self.clones.state).has_failed = true;
        }
    }
}

impl Drop for CloneTurn {
    fn drop(&mut self) {
        let mut state = lock(&self.clones.state);
        let mut frees_room = false;
        if self.kind.needs_place {
            frees_room = state.places == 0;
            state.places += 1;
        }
        if !self.has_begun && state.end_beginning(self.kind) {
            frees_room = true;
        }
        if self.kind.purpose == Purpose::Input {
            state.inputs -= 1;
        }
        let listed = state.running.remove(&self.number);
        let is_news = state.is_each_end_needed || frees_room || state.has_failed || state.running.is_empty();
        let front = if is_news { state.front.take() } else { None };
        drop(state);
        // After the lock, because the scope of the caller may have the last reference to an actor.
        drop(listed);
        wake_after_methods(front);
    }
}
