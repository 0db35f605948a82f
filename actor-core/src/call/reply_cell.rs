//! Passes the result of a queued local call to its caller.

use std::task::{Poll, Waker};

use actor_wire::{store_waker, wake};

use crate::{
    CallError, SystemError,
    cell::sync::{Mutex, lock},
    scheduler::{next_task::wake_after_methods, tick::Listed},
};

/// The receiver of a job's result.
pub(crate) trait ReplyReceiver: Send + Sync {
    /// Called when the job is about to run. Returns `false` if the result is no longer wanted: then the job must not
    /// run.
    fn begin(&self) -> bool;
    /// Reports that the job did not run, or not to its end. Does nothing if the result is there already.
    fn fail(&self, error: SystemError);
    /// Keeps the result back until [`release`](Self::release). A later failure replaces it. Called when the job runs.
    fn hold(&self) {}
    /// Delivers the result that was kept back.
    fn release(&self) {}
    /// Returns `true` if the job is a one-way message of another node.
    fn is_one_way(&self) -> bool {
        false
    }
    /// Reports that such a message was forwarded to another node.
    fn forwarded(&self) {}
}

/// The result of one queued call, and the waker of its caller.
pub(crate) struct ReplyCell<V, E, F> {
    state: Mutex<ReplyState<V, E, F>>,
}

enum ReplyState<V, E, F> {
    Queued(Option<Waker>),
    Running(Option<Waker>),
    /// Runs, or has run. The result is not delivered yet.
    Held(Option<Waker>, Option<Result<V, CallError<E, F>>>),
    Done(Result<V, CallError<E, F>>),
    Taken,
    /// The caller has given up. The function counts the reply if it still comes.
    Abandoned(Box<dyn FnOnce() + Send>),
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
        Self { state: Mutex::new(ReplyState::Queued(None)) }
    }

    /// Stores the result. Only the first one counts.
    #[inline]
    pub(crate) fn fill(&self, result: Result<V, CallError<E, F>>) {
        let waker = {
            let mut state = lock(&self.state);
            match &mut *state {
                ReplyState::Queued(waker) | ReplyState::Running(waker) => {
                    let waker = waker.take();
                    *state = ReplyState::Done(result);
                    waker
                }
                ReplyState::Held(_, held) => {
                    held.get_or_insert(result);
                    return;
                }
                ReplyState::Done(_) | ReplyState::Taken => return,
                ReplyState::Abandoned(_) => {
                    if let ReplyState::Abandoned(count) = std::mem::replace(&mut *state, ReplyState::Taken)
                        && !matches!(result, Err(CallError::System(_)))
                    {
                        count();
                    }
                    return;
                }
            }
        };
        wake_after_methods(waker);
    }

    /// Returns the result as soon as it is there.
    #[inline]
    pub(crate) fn poll(&self, waker: &Waker) -> Poll<Result<V, CallError<E, F>>> {
        let mut state = lock(&self.state);
        match &mut *state {
            ReplyState::Queued(known) | ReplyState::Running(known) | ReplyState::Held(known, _) => {
                store_waker(known, waker);
                return Poll::Pending;
            }
            ReplyState::Taken | ReplyState::Abandoned(_) => return Poll::Pending,
            ReplyState::Done(_) => {}
        }
        match std::mem::replace(&mut *state, ReplyState::Taken) {
            ReplyState::Done(result) => Poll::Ready(result),
            _ => Poll::Pending,
        }
    }

    /// Gives up waiting for the result. If it may still come, `late` returns the function that counts it.
    pub(crate) fn abandon(&self, late: &dyn Fn() -> Option<Box<dyn FnOnce() + Send>>) -> Waited<V, E, F> {
        let mut state = lock(&self.state);
        match std::mem::replace(&mut *state, ReplyState::Taken) {
            ReplyState::Queued(_) => Waited::NeverBegan,
            ReplyState::Done(result) => Waited::Done(result),
            ReplyState::Running(_) | ReplyState::Held(..) => {
                *state = late().map_or(ReplyState::Taken, ReplyState::Abandoned);
                Waited::Running
            }
            before @ (ReplyState::Taken | ReplyState::Abandoned(_)) => {
                *state = before;
                Waited::Running
            }
        }
    }

    /// Returns `true` if the job has not begun.
    pub(crate) fn is_queued(&self) -> bool {
        matches!(*lock(&self.state), ReplyState::Queued(_))
    }

    /// Goes back to the state before `hold`, and returns the result that was kept back.
    fn end_hold(&self) -> Option<Result<V, CallError<E, F>>> {
        let mut state = lock(&self.state);
        let ReplyState::Held(waker, held) = &mut *state else { return None };
        let (waker, held) = (waker.take(), held.take());
        *state = ReplyState::Running(waker);
        held
    }
}

impl<V: Send, E: Send, F: From<SystemError> + Send> ReplyReceiver for ReplyCell<V, E, F> {
    fn begin(&self) -> bool {
        let mut state = lock(&self.state);
        match &mut *state {
            ReplyState::Queued(waker) => {
                *state = ReplyState::Running(waker.take());
                true
            }
            _ => false,
        }
    }

    fn fail(&self, error: SystemError) {
        drop(self.end_hold());
        self.fill(Err(CallError::System(error.into())));
    }

    fn hold(&self) {
        let mut state = lock(&self.state);
        if let ReplyState::Running(waker) = &mut *state {
            *state = ReplyState::Held(waker.take(), None);
        }
    }

    fn release(&self) {
        if let Some(result) = self.end_hold() {
            self.fill(result);
        }
    }
}

/// A caller that still waits at the tick has to set the timer of its deadline.
impl<V: Send, E: Send, F: Send> Listed for ReplyCell<V, E, F> {
    fn tick(&self) {
        let caller = match &mut *lock(&self.state) {
            ReplyState::Queued(caller) | ReplyState::Running(caller) | ReplyState::Held(caller, _) => caller.take(),
            ReplyState::Done(_) | ReplyState::Taken | ReplyState::Abandoned(_) => None,
        };
        wake(caller);
    }
}
