//! Passes the result of a queued local call to its caller.

use std::{
    mem,
    task::{Poll, Waker},
};

use actor_wire::{runtime::try_id, store_waker, wake};

use crate::{
    CallError, SystemError,
    scheduler::{next_task::wake_after_methods, tick::Listed},
    sync::{Mutex, lock},
};

/// The receiver of a job's result.
pub(crate) trait ReplyReceiver: Send + Sync {
    /// Called when the job is about to run. Returns `false` if the result is no longer wanted: then the job must not
    /// run.
    fn begin(&self) -> bool;
    /// Reports that the job did not run, or not to its end. Does nothing if the result is there already.
    fn fail(&self, error: SystemError);
    /// Fails a job that has not begun, which then does not run. Returns `false` if it is too late for that.
    fn refuse(&self, _: SystemError) -> bool {
        false
    }
    /// Returns `true` if a local caller has given up. Otherwise `method` is woken when it does.
    fn poll_given_up(&self, _method: &Waker) -> bool {
        false
    }
    /// Keeps the result back until [`release`](Self::release). A later failure replaces it. Called when the job runs.
    /// An entity uses this to reply only after its change is saved.
    #[cfg(feature = "entities")]
    fn hold(&self) {}
    /// Delivers the result that was kept back.
    #[cfg(feature = "entities")]
    fn release(&self) {}
    /// Returns `true` if the job is a one-way message of another node.
    #[cfg(feature = "entities")]
    fn is_one_way(&self) -> bool {
        false
    }
    /// Reports that such a message was forwarded to another node.
    #[cfg(feature = "entities")]
    fn forwarded(&self) {}
}

/// The result of one queued call, and the waker of its caller.
pub(crate) struct ReplyCell<V, E, F> {
    state: Mutex<ReplyState<V, E, F>>,
}

struct ReplyState<V, E, F> {
    stage: ReplyStage,
    /// `true` if the job has failed while its result was kept back.
    has_failed_late: bool,
    caller: Option<Waker>,
    /// Wakes the pending method when the caller gives up. Only then does the method need a timer.
    method: Option<Waker>,
    /// `false` for a caller in `block_on`, such as `main`.
    is_caller_task: bool,
    result: Option<Result<V, CallError<E, F>>>,
    /// Set if the caller has given up. Counts the reply if it still comes.
    count_late: Option<CountLate<V>>,
}

pub(crate) type CountLate<V> = Box<dyn FnOnce(&V) + Send>;

#[derive(Clone, Copy, PartialEq)]
enum ReplyStage {
    Queued,
    Running,
    /// The job runs, or has run. Its result is not delivered yet.
    Held,
    Done,
    /// The caller has taken the result, or has given up.
    Over,
}

/// The state of a call when its caller gave up waiting.
pub(crate) enum Waited<V, E, F> {
    /// The call had not begun, and now never will.
    NeverBegan,
    /// It had begun, and goes on without the caller.
    Running,
    /// It had just ended.
    Done(Result<V, CallError<E, F>>),
}

impl<V, E, F> ReplyCell<V, E, F> {
    #[inline]
    pub(crate) fn new() -> Self {
        Self::waking(None)
    }

    /// Creates a cell that wakes `caller` even if that has not polled it.
    #[inline]
    pub(crate) fn waking(caller: Option<Waker>) -> Self {
        let state = ReplyState {
            stage: ReplyStage::Queued,
            has_failed_late: false,
            is_caller_task: caller.is_none() || try_id().is_some(),
            caller,
            method: None,
            result: None,
            count_late: None,
        };
        Self { state: Mutex::new(state) }
    }

    /// Stores the result. Only the first one counts.
    #[inline]
    pub(crate) fn fill(&self, result: Result<V, CallError<E, F>>) {
        let mut state = lock(&self.state);
        match state.stage {
            ReplyStage::Queued | ReplyStage::Running => {
                state.stage = ReplyStage::Done;
                state.result.get_or_insert(result);
                let caller = state.caller.take();
                let is_caller_task = state.is_caller_task;
                drop(state);
                // A caller with a thread of its own cannot be stranded on this one, and takes long to wake up.
                if is_caller_task { wake_after_methods(caller) } else { wake(caller) }
            }
            ReplyStage::Held => {
                state.result.get_or_insert(result);
            }
            ReplyStage::Done => {}
            ReplyStage::Over => {
                let count = state.count_late.take();
                drop(state);
                if let (Some(count), Ok(reply)) = (count, &result) {
                    count(reply);
                }
            }
        }
    }

    /// Returns the result as soon as it is there.
    #[inline]
    pub(crate) fn poll(&self, waker: &Waker) -> Poll<Result<V, CallError<E, F>>> {
        let mut state = lock(&self.state);
        match state.stage {
            ReplyStage::Queued | ReplyStage::Running | ReplyStage::Held => {
                store_waker(&mut state.caller, waker);
                state.is_caller_task = try_id().is_some();
                Poll::Pending
            }
            ReplyStage::Done => {
                state.stage = ReplyStage::Over;
                state.result.take().map_or(Poll::Pending, Poll::Ready)
            }
            ReplyStage::Over => Poll::Pending,
        }
    }

    /// Gives up waiting for the result. If it may still come, `late` returns the function that counts it.
    pub(crate) fn abandon(&self, late: &dyn Fn() -> Option<CountLate<V>>) -> Waited<V, E, F> {
        let mut state = lock(&self.state);
        let result = state.result.take();
        state.caller = None;
        match mem::replace(&mut state.stage, ReplyStage::Over) {
            ReplyStage::Queued => Waited::NeverBegan,
            ReplyStage::Running | ReplyStage::Held => {
                state.count_late = late();
                let method = state.method.take();
                drop(state);
                wake(method);
                Waited::Running
            }
            ReplyStage::Done | ReplyStage::Over => result.map_or(Waited::Running, Waited::Done),
        }
    }

    /// Returns `true` if the job has not begun, and its caller still waits.
    pub(crate) fn is_queued(&self) -> bool {
        lock(&self.state).stage == ReplyStage::Queued
    }

    pub(crate) fn has_failed_late(&self) -> bool {
        lock(&self.state).has_failed_late
    }

    /// Goes back to the stage before `hold`, and returns the result that was kept back.
    fn end_hold(&self) -> Option<Result<V, CallError<E, F>>> {
        let mut state = lock(&self.state);
        if state.stage != ReplyStage::Held {
            return None;
        }
        state.stage = ReplyStage::Running;
        state.result.take()
    }
}

impl<V: Send, E: Send, F: From<SystemError> + Send> ReplyReceiver for ReplyCell<V, E, F> {
    fn begin(&self) -> bool {
        let mut state = lock(&self.state);
        if state.stage != ReplyStage::Queued {
            return false;
        }
        state.stage = ReplyStage::Running;
        true
    }

    fn fail(&self, error: SystemError) {
        // The failure replaces a result that was kept back.
        if self.end_hold().is_some() {
            lock(&self.state).has_failed_late = true;
        }
        self.fill(Err(CallError::System(error.into())));
    }

    fn refuse(&self, error: SystemError) -> bool {
        // The job cannot begin once this has.
        let is_refused = self.begin();
        if is_refused {
            self.fill(Err(CallError::System(error.into())));
        }
        is_refused
    }

    #[inline]
    fn poll_given_up(&self, method: &Waker) -> bool {
        let mut state = lock(&self.state);
        if state.stage == ReplyStage::Over {
            return true;
        }
        store_waker(&mut state.method, method);
        false
    }

    #[cfg(feature = "entities")]
    fn hold(&self) {
        let mut state = lock(&self.state);
        if state.stage == ReplyStage::Running {
            state.stage = ReplyStage::Held;
        }
    }

    #[cfg(feature = "entities")]
    fn release(&self) {
        if let Some(result) = self.end_hold() {
            self.fill(result);
        }
    }
}

/// Wakes a caller that still waits at the system's next tick (`scheduler/tick.rs`). The caller sets the timer of its
/// deadline only when it is polled again, because a timer costs more than most calls.
impl<V: Send, E: Send, F: Send> Listed for ReplyCell<V, E, F> {
    fn tick(&self) {
        let caller = lock(&self.state).caller.take();
        wake(caller);
    }
}
