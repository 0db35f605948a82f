//! Runs the interceptors of one call within each other.

use std::{
    borrow::Borrow,
    mem,
    sync::{Arc, MutexGuard},
    task::{Context, Poll},
};

use actor_wire::{drop_safely, forms, wake};

use super::{
    ended::End,
    intercepted::{Changes, Intercepted},
    interceptor::Around,
    state::{Shared, Stage, State},
};
use crate::{SystemError, catch_panic, system::spans::span_of_caller};

/// Runs the interceptors from one position on, and then the call. `S` owns or borrows the call's state.
pub(super) struct Run<S: Borrow<Arc<Shared>>> {
    pub(super) shared: S,
    position: usize,
    /// The number of the call's ends before this run began.
    ends: u32,
    phase: Phase,
}

enum Phase {
    New,
    /// The interceptor at the run's position has not returned.
    Intercepting(Around),
    /// An attempt is wanted or running. If its last waiter is dropped, a client gives it up.
    Waiting {
        /// The number of the call's ends before that of the attempt.
        awaited: u32,
        is_first: bool,
    },
    Over,
}

impl<S: Borrow<Arc<Shared>>> Run<S> {
    #[inline]
    pub(super) fn new(shared: S, position: usize) -> Self {
        Self { shared, position, ends: 0, phase: Phase::New }
    }

    #[inline]
    pub(super) fn is_over(&self) -> bool {
        matches!(self.phase, Phase::Over)
    }

    /// Returns the end of the run. `changes` are those of the interceptors around it, and gain those of the ones inside.
    #[inline]
    pub(super) fn poll(&mut self, cx: &mut Context<'_>, changes: &mut Option<Arc<Changes>>) -> Poll<End> {
        let Self { shared, position, ends, phase } = self;
        let shared: &Arc<Shared> = (*shared).borrow();
        let polled = match phase {
            Phase::New => phase.begin(shared, *position, ends, changes, cx),
            Phase::Intercepting(_) => phase.intercept(shared, *position, *ends, changes, cx),
            Phase::Waiting { .. } => phase.wait(&mut shared.state(), *ends, cx),
            Phase::Over => return Poll::Pending,
        };
        if polled.is_ready() {
            *phase = Phase::Over;
        }
        polled
    }

    /// Drops the interceptor that has not returned, or stops waiting for the attempt.
    #[inline]
    pub(super) fn cancel(&mut self) {
        match mem::replace(&mut self.phase, Phase::Over) {
            // A panic in the `Drop` of an interceptor must not end the task that serves a connection.
            Phase::Intercepting(around) => drop_safely(around),
            Phase::Waiting { awaited, .. } => stop_waiting(self.shared.borrow(), awaited),
            Phase::New | Phase::Over => {}
        }
    }
}

impl<S: Borrow<Arc<Shared>>> Drop for Run<S> {
    #[inline]
    fn drop(&mut self) {
        self.cancel();
    }
}

impl Phase {
    /// Calls the interceptor at this position. If there is none, asks the node for an attempt.
    fn begin(
        &mut self,
        shared: &Arc<Shared>,
        position: usize,
        ends: &mut u32,
        changes: &mut Option<Arc<Changes>>,
        cx: &mut Context<'_>,
    ) -> Poll<End> {
        let mut state = shared.state();
        *ends = state.record.ends();
        // An earlier `run` may have left an attempt behind. This one then waits for that, instead of making a second one.
        if !matches!(state.stage, Stage::Idle) {
            return self.begin_to_wait(&mut state, cx);
        }
        if !state.has_interrupted_run
            && let Some(error) = state.interruption.take()
        {
            state.has_interrupted_run = true;
            return Poll::Ready(settle(shared, state, *ends, Err(error)));
        }
        if !state.record.is_open() {
            return Poll::Ready(state.record.result());
        }
        if let Some(interceptor) = shared.call.interceptors.get(position) {
            if position > state.turn {
                state.wake_at_change(cx.waker());
                return Poll::Pending;
            }
            drop(state);
            let call = Intercepted::new(shared.clone(), position + 1, changes.clone());
            *self = Self::Intercepting(interceptor.clone().around_boxed(call));
            return self.intercept(shared, position, *ends, changes, cx);
        }
        state.stage = Stage::Wanted(changes.clone(), span_of_caller());
        let waiting = self.begin_to_wait(&mut state, cx);
        let node = state.node.take();
        drop(state);
        wake(node);
        waiting
    }

    /// Polls the interceptor until it returns, panics or is interrupted.
    fn intercept(
        &mut self,
        shared: &Shared,
        position: usize,
        ends: u32,
        changes: &mut Option<Arc<Changes>>,
        cx: &mut Context<'_>,
    ) -> Poll<End> {
        let Self::Intercepting(around) = self else { return Poll::Pending };
        let returned = match catch_panic(|| around.as_mut().poll(cx)) {
            Ok(Poll::Ready(returned)) => returned.map(drop).map_err(|rejection| rejection.0),
            Ok(Poll::Pending) => match note_wait(shared, position) {
                Some(error) => Err(error),
                None => return Poll::Pending,
            },
            Err(_) => Err(broken(shared, "an interceptor has panicked")),
        };
        drop_safely(mem::replace(self, Self::Over));
        // Declared first, and so dropped without the lock, because it may hold the user's values.
        let _former;
        let mut state = shared.state();
        _former = state.handed_back.take().and_then(|changed| changes.replace(changed));
        if matches!(state.stage, Stage::Running) {
            return self.begin_to_wait(&mut state, cx);
        }
        Poll::Ready(settle(shared, state, ends, returned))
    }

    #[inline]
    fn begin_to_wait(&mut self, state: &mut State, cx: &Context<'_>) -> Poll<End> {
        let is_first = state.waiters == 0;
        state.waiters += 1;
        state.wake_at_end(cx.waker(), is_first);
        *self = Self::Waiting { awaited: state.record.ends(), is_first };
        Poll::Pending
    }

    /// Waits for the end of the attempt, and returns the result of a run that began after `ends` ends.
    #[inline]
    fn wait(&self, state: &mut State, ends: u32, cx: &Context<'_>) -> Poll<End> {
        let Self::Waiting { awaited, is_first } = *self else { return Poll::Pending };
        if state.record.ends() == awaited {
            state.wake_at_end(cx.waker(), is_first);
            return Poll::Pending;
        }
        if is_first && state.record.ends() == awaited + 1 {
            state.unwoken = None;
        }
        Poll::Ready(state.record.result_since(ends))
    }
}

/// Notes that the interceptor at this position waits. Returns the error that interrupts it, if there is one.
#[inline]
fn note_wait(shared: &Shared, position: usize) -> Option<Arc<SystemError>> {
    let mut state = shared.state();
    let interruption = state.interruption.take();
    if position > state.entered {
        state.entered = position;
        // The node lets the next call enter, even if this is another task.
        let node = state.node.take();
        drop(state);
        wake(node);
    }
    interruption
}

/// Records what an interceptor has returned. Returns the result of the run that has called it after `ends` ends.
#[inline]
fn settle(shared: &Shared, state: MutexGuard<'_, State>, ends: u32, returned: Result<(), Arc<SystemError>>) -> End {
    let error = match returned {
        Ok(()) if state.record.ends() > ends => return state.record.result_since(ends),
        Ok(()) => broken(shared, "an interceptor has returned the end of another `run`"),
        Err(error) => error,
    };
    shared.fail(state, error);
    shared.state().record.result_since(ends)
}

/// Gives up the attempt that follows `awaited` ends, if nothing else waits for it. A server's running attempt goes on.
#[cold]
fn stop_waiting(shared: &Shared, awaited: u32) {
    let mut state = shared.state();
    if state.record.ends() != awaited {
        return;
    }
    state.waiters -= 1;
    if state.waiters > 0 {
        return;
    }
    match state.stage {
        Stage::Wanted(..) => {
            let _unsent = mem::replace(&mut state.stage, Stage::Idle);
            drop(state);
        }
        Stage::Running if !shared.call.is_served() => {
            state.has_abandoned = true;
            shared.fail(state, Arc::new(SystemError::Cancelled));
        }
        Stage::Running | Stage::Idle => {}
    }
}

#[cold]
fn broken(shared: &Shared, why: &str) -> Arc<SystemError> {
    Arc::new(forms::broken_interceptor(shared.call.method.name(), why))
}
