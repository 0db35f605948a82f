//! The running calls of one server, and what the front has to learn of them.

use std::{
    collections::{BTreeMap, BTreeSet},
    num::NonZeroUsize,
    sync::{Arc, Mutex},
    task::Waker,
    thread,
};

use actor_wire::{lock, store_waker};

use crate::{
    ActorSystem,
    call::parts::Purpose,
    cell::ActorCell,
    scheduler::next_task::{wake_actor, wake_after_methods},
};

/// Maximum number of calls that run at the same time, unless the server sets its concurrency. Further ones wait in the mailbox.
const RUNNING_MAX: usize = 65_536;
/// Maximum number of these that have not reached an await yet. Each may block a thread, and a node adds no more than these.
const BEGINNING_MAX: usize = 128;
/// Maximum number of workers that are kept for later calls.
const IDLE_MAX: usize = 1024;

/// The calls that run on clones. The front and its workers share this.
pub(super) struct Calls<S: ActorSystem>(Mutex<CallsState<S>>);

struct CallsState<S: ActorSystem> {
    /// The workers, by the numbers of their calls.
    running: BTreeMap<u64, Arc<ActorCell<S>>>,
    idle: Vec<Arc<ActorCell<S>>>,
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

/// What the front has to know of a call.
#[derive(Clone, Copy)]
pub(super) struct CallKind {
    pub(super) purpose: Purpose,
    pub(super) has_condition: bool,
    pub(super) needs_place: bool,
}

/// How many more calls may begin.
pub(super) struct Room {
    pub(super) calls: usize,
    /// How many of them may be calls that need a place.
    pub(super) places: usize,
}

impl<S: ActorSystem> Calls<S> {
    pub(super) fn new(concurrency: Option<NonZeroUsize>) -> Self {
        Self(Mutex::new(CallsState {
            running: BTreeMap::new(),
            idle: Vec::new(),
            places: concurrency.map_or(RUNNING_MAX, NonZeroUsize::get),
            open: BTreeSet::new(),
            beginning: 0,
            inputs: 0,
            front: None,
            is_each_end_needed: false,
            is_condition_in_use: false,
            has_failed: false,
        }))
    }

    /// Stores the front's waker for the next change that concerns it. Returns `true` if the server has failed.
    pub(super) fn listen(&self, front: &Waker, is_each_end_needed: bool) -> bool {
        let mut state = lock(&self.0);
        state.is_each_end_needed = is_each_end_needed;
        store_waker(&mut state.front, front);
        state.has_failed
    }

    pub(super) fn wake_front(&self) {
        let front = lock(&self.0).front.take();
        wake_actor(front);
    }

    /// Returns the number of the oldest running call.
    pub(super) fn oldest(&self) -> Option<u64> {
        lock(&self.0).running.first_key_value().map(|(number, _)| *number)
    }

    /// Returns `true` if no call runs, and then drops the front's waker, which may refer to the front.
    pub(super) fn stop_listening_if_idle(&self) -> bool {
        let mut state = lock(&self.0);
        let is_idle = state.running.is_empty();
        let _front = if is_idle { state.front.take() } else { None };
        drop(state);
        is_idle
    }

    /// Records the id of a running call. The front then recognizes the calls that it makes, directly or through others.
    pub(super) fn open(&self, call: u64) {
        lock(&self.0).open.insert(call);
    }

    pub(super) fn is_open(&self, call: u64) -> bool {
        lock(&self.0).open.contains(&call)
    }

    pub(super) fn room(&self) -> Room {
        let state = lock(&self.0);
        Room { calls: BEGINNING_MAX.saturating_sub(state.beginning), places: state.places }
    }

    /// Returns how many more jobs a busy front could hand out at once.
    pub(super) fn free_places(&self) -> usize {
        let state = lock(&self.0);
        let free = state.places.min(BEGINNING_MAX.saturating_sub(state.beginning));
        // Until a call runs, the front holds its first job outside the queue.
        if state.running.is_empty() { free.saturating_sub(1) } else { free }
    }

    pub(super) fn workers(&self) -> Vec<Arc<ActorCell<S>>> {
        lock(&self.0).running.values().cloned().collect()
    }

    pub(super) fn is_condition_in_use(&self) -> bool {
        lock(&self.0).is_condition_in_use
    }

    pub(super) fn has_failed(&self) -> bool {
        lock(&self.0).has_failed
    }

    /// Returns `true` if only the server's own inputs have running calls, or none runs.
    pub(super) fn are_all_inputs(&self) -> bool {
        let state = lock(&self.0);
        state.inputs == state.running.len()
    }

    /// Adds a call, and gives it an idle worker or a new one.
    pub(super) fn add(
        self: &Arc<Self>,
        number: u64,
        mut kind: CallKind,
        new_worker: &dyn Fn() -> Arc<ActorCell<S>>,
    ) -> CloneTurn<S> {
        let mut state = lock(&self.0);
        let worker = state.idle.pop().unwrap_or_else(new_worker);
        state.running.insert(number, worker.clone());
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
        CloneTurn { calls: self.clone(), worker, number, kind, has_begun: false, has_returned: false }
    }
}

impl<S: ActorSystem> CallsState<S> {
    /// Notes that a call is no longer beginning. Returns `true` if the front may be waiting for that.
    fn end_beginning(&mut self, kind: CallKind) -> bool {
        self.beginning -= 1;
        if kind.has_condition {
            self.is_condition_in_use = false;
        }
        kind.has_condition || self.beginning == BEGINNING_MAX - 1
    }
}

/// The place of a call among those that run. Dropping this frees its worker.
pub(super) struct CloneTurn<S: ActorSystem> {
    calls: Arc<Calls<S>>,
    pub(super) worker: Arc<ActorCell<S>>,
    number: u64,
    kind: CallKind,
    /// `true` once the method has reached an await.
    has_begun: bool,
    pub(super) has_returned: bool,
}

impl<S: ActorSystem> CloneTurn<S> {
    /// Notes that the method has reached an await, so that it no longer counts towards `BEGINNING_MAX`.
    pub(super) fn waits(&mut self) {
        if self.has_begun {
            return;
        }
        self.has_begun = true;
        let front_may_wait = lock(&self.calls.0).end_beginning(self.kind);
        if front_may_wait {
            self.calls.wake_front();
        }
    }
}

impl<S: ActorSystem> Drop for CloneTurn<S> {
    fn drop(&mut self) {
        let mut state = lock(&self.calls.0);
        let purpose = self.kind.purpose;
        let mut frees_room = false;
        if self.kind.needs_place {
            frees_room = state.places == 0;
            state.places += 1;
        }
        if !self.has_begun && state.end_beginning(self.kind) {
            frees_room = true;
        }
        // A worker whose method has not returned is not reused: after a panic, it is about to end.
        if let Some(worker) = state.running.remove(&self.number)
            && self.has_returned
            && state.idle.len() < IDLE_MAX
        {
            state.idle.push(worker);
        }
        state.open.remove(&self.worker.mailbox.running());
        if purpose == Purpose::Input {
            state.inputs -= 1;
        }
        if purpose == Purpose::Hook && !self.has_returned && thread::panicking() {
            state.has_failed = true;
        }
        let is_news = state.is_each_end_needed || frees_room || state.has_failed || state.running.is_empty();
        let front = if is_news { state.front.take() } else { None };
        drop(state);
        wake_after_methods(front);
    }
}
