//! Whether an actor has a state, and whether it can get another one.

use std::{
    mem,
    sync::{Arc, Mutex, MutexGuard},
    task::{Poll, Waker},
};

use actor_wire::{lock, wake};

use crate::{Exit, ExitReason};

/// Tracks whether a kept actor has a state, and whether it can get another one.
pub(crate) struct RestartState {
    inner: Mutex<Vacancy>,
}

#[derive(Default)]
struct Vacancy {
    /// The exit reason of the last state, while there is no state.
    vacant: Option<Box<ExitReason>>,
    /// What the last state has requested with `want_restart`.
    wants_restart: Option<bool>,
    /// `true` if there will be no further state.
    over: bool,
    is_supervised: bool,
    waiting: Option<Waker>,
}

impl RestartState {
    pub(crate) fn new(is_supervised: bool) -> Self {
        Self { inner: Mutex::new(Vacancy { is_supervised, ..Vacancy::default() }) }
    }

    /// Creates the record of an actor that has no state yet.
    pub(crate) fn vacant() -> Arc<Self> {
        let reason = ExitReason::new(Exit::Stopped, "it was not loaded yet");
        let inner = Vacancy { vacant: Some(Box::new(reason)), is_supervised: true, ..Vacancy::default() };
        Arc::new(Self { inner: Mutex::new(inner) })
    }

    /// Notes that the state has ended, for this reason. Returns `false` if it was the last one.
    pub(crate) fn vacate(&self, reason: ExitReason, wants_restart: Option<bool>) -> bool {
        let waiting = {
            let mut inner = self.lock();
            if inner.over {
                return false;
            }
            inner.vacant = Some(Box::new(reason));
            inner.wants_restart = wants_restart;
            inner.waiting.take()
        };
        wake(waiting);
        true
    }

    /// Returns `true` if a supervisor stops the actor in its turn, so that system shutdown can skip it.
    pub(crate) fn is_supervised(&self) -> bool {
        self.lock().is_supervised
    }

    pub(crate) fn is_over(&self) -> bool {
        self.lock().over
    }

    /// Returns `true` if there is no state now, but may be one later.
    pub(crate) fn is_vacant(&self) -> bool {
        let inner = self.lock();
        !inner.over && inner.vacant.is_some()
    }

    /// Returns what the last state has requested with `want_restart`.
    pub(crate) fn wants_restart(&self) -> Option<bool> {
        self.lock().wants_restart
    }

    /// Rules out any further state. Returns `true` if there is a state now, and `None` if this was called before.
    pub(crate) fn end(&self) -> Option<bool> {
        let mut inner = self.lock();
        if mem::replace(&mut inner.over, true) { None } else { Some(inner.vacant.is_none()) }
    }

    /// Notes that the actor has a new state.
    pub(crate) fn occupy(&self) {
        self.lock().vacant = None;
    }

    /// Waits until there is no state. Only the task that polled last is woken.
    pub(super) fn poll_vacant(&self, waker: &Waker) -> Poll<ExitReason> {
        let mut inner = self.lock();
        match &inner.vacant {
            Some(reason) => Poll::Ready((**reason).clone()),
            None => {
                inner.waiting = Some(waker.clone());
                Poll::Pending
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, Vacancy> {
        lock(&self.inner)
    }
}
