//! What the interceptors of one call share with each other, and with the node.
//!
//! An interceptor owns its `Intercepted`, and may move it to another task, or keep it. So this is behind a lock.

use std::{
    mem,
    sync::{Arc, Mutex, MutexGuard, OnceLock},
    task::Waker,
};

use actor_wire::{lock, store_waker, wake};
use tracing::Span;

use super::{
    ended::End,
    intercepted::Changes,
    interception::{InterceptedCall, TargetName},
    record::Record,
};
use crate::{Header, SystemError};

pub(super) struct Shared {
    pub(super) call: InterceptedCall,
    /// The header before any interceptor has changed it.
    pub(super) header: Header,
    target: OnceLock<Box<TargetName>>,
    state: Mutex<State>,
}

pub(super) struct State {
    pub(super) record: Record,
    pub(super) stage: Stage,
    /// The position of the innermost interceptor that the call may enter. Those behind it wait for earlier calls.
    pub(super) turn: usize,
    /// The position of the innermost interceptor that has begun to wait.
    pub(super) entered: usize,
    /// The first end of a call that has had no attempt, until the node takes it.
    pub(super) refusal: Option<Arc<SystemError>>,
    /// Set when a client's running attempt is given up, until the node takes it.
    pub(super) has_abandoned: bool,
    /// The innermost interceptor that waits takes this error, and is dropped.
    pub(super) interruption: Option<Arc<SystemError>>,
    /// `true` once a `run` has taken an interruption. Only one may, or a loop of them would never be dropped.
    pub(super) has_interrupted_run: bool,
    /// What the interceptor has set that has ended last.
    pub(super) handed_back: Option<Arc<Changes>>,
    /// Wakes the task that polls the outermost interceptor. It is set each time that task begins to wait.
    pub(super) node: Option<Waker>,
    /// The number of runs that wait for the attempt that is wanted or running.
    pub(super) waiters: u32,
    /// Wakes the first of these runs, which is nearly always the only one.
    first_waiter: Option<Waker>,
    /// Wake the others, and the runs that wait for their turn.
    other_waiters: Vec<Waker>,
    /// The first waiter of an attempt that has ended, if it has neither seen that nor been woken.
    pub(super) unwoken: Option<Waker>,
}

/// Whether the call has an attempt.
pub(super) enum Stage {
    Idle,
    /// The innermost `run` was called, with these changes and in this span.
    Wanted(Option<Arc<Changes>>, Option<Box<Span>>),
    Running,
}

impl Shared {
    #[inline]
    pub(super) fn new(call: InterceptedCall, header: Header) -> Arc<Self> {
        let state = State {
            record: Record::new(call.repeats),
            stage: Stage::Idle,
            turn: usize::MAX,
            entered: 0,
            refusal: None,
            has_abandoned: false,
            interruption: None,
            has_interrupted_run: false,
            handed_back: None,
            node: None,
            waiters: 0,
            first_waiter: None,
            other_waiters: Vec::new(),
            unwoken: None,
        };
        Arc::new(Self { call, header, target: OnceLock::new(), state: Mutex::new(state) })
    }

    #[inline]
    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    /// Returns the names or the key of the called actor. Few interceptors ask, so it is looked up on demand.
    pub(super) fn target(&self) -> &TargetName {
        self.target.get_or_init(|| Box::new(self.call.directory.name_of(&self.call.target)))
    }

    /// Records a failure, and wakes all that wait for the call.
    #[cold]
    pub(super) fn fail(&self, mut state: MutexGuard<'_, State>, error: Arc<SystemError>) {
        let error = state.record.explain(error, &self.header);
        if state.record.attempts() == 0 && state.record.ends() == 0 {
            state.refusal = Some(error.clone());
        }
        // Dropped without the lock, because it may hold the user's values.
        let _unsent = mem::replace(&mut state.stage, Stage::Idle);
        end(state, End::Failed(error), Waking::All);
    }
}

/// Whom the end of an attempt wakes.
#[derive(Clone, Copy)]
pub(super) enum Waking {
    All,
    /// The node is about to poll the interceptors, and a wake would cost its task a second poll. If that poll does not reach
    /// the first waiter, the node wakes it afterwards.
    AfterPoll,
}

/// Records an end, and wakes those that wait for the call.
#[inline]
pub(super) fn end(mut state: MutexGuard<'_, State>, end: End, waking: Waking) {
    state.record.add(end);
    state.stage = Stage::Idle;
    state.waiters = 0;
    let mut first = state.first_waiter.take();
    let mut node = None;
    match waking {
        Waking::All => node = state.node.take(),
        Waking::AfterPoll => mem::swap(&mut state.unwoken, &mut first),
    }
    wake_others(state);
    wake(node);
    wake(first);
}

/// Releases the lock, and wakes all waiting runs but the first waiter of an attempt.
#[inline]
pub(super) fn wake_others(mut state: MutexGuard<'_, State>) {
    if state.other_waiters.is_empty() {
        return;
    }
    let others = mem::take(&mut state.other_waiters);
    drop(state);
    others.into_iter().for_each(Waker::wake);
}

impl State {
    /// Has `waker` woken at the end of the attempt that is wanted or running.
    #[inline]
    pub(super) fn wake_at_end(&mut self, waker: &Waker, is_first: bool) {
        if is_first {
            store_waker(&mut self.first_waiter, waker);
        } else {
            self.wake_at_change(waker);
        }
    }

    /// Has `waker` woken at the next end, or by `wake_others`.
    pub(super) fn wake_at_change(&mut self, waker: &Waker) {
        if !self.other_waiters.iter().any(|known| known.will_wake(waker)) {
            self.other_waiters.push(waker.clone());
        }
    }
}
