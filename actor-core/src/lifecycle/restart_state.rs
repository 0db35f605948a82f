//! The owner of an actor that can be restarted.

use std::{
    mem,
    sync::{Arc, Mutex},
    task::{Poll, Waker},
};

use actor_wire::{lock, wake};

use crate::{
    ActorSystem, Exit, ExitReason, Terminated,
    cell::{ActorCell, CellState, Remains, StateOwner, enqueue::Stop},
    context::waits::Waits,
};

/// Tracks whether an actor has a state, and whether it can get another one.
pub(crate) struct RestartState {
    vacancy: Mutex<Vacancy>,
    is_supervised: bool,
}

#[derive(Default)]
struct Vacancy {
    /// The exit reason of the last state, while there is no state.
    vacant: Option<Box<ExitReason>>,
    /// What the last state has requested with `want_restart`.
    wants_restart: Option<bool>,
    /// `true` if there will be no further state.
    over: bool,
    waiting: Option<Waker>,
    supervisor: Option<Arc<Waits>>,
}

impl RestartState {
    pub(crate) fn new(is_supervised: bool) -> Self {
        Self { vacancy: Mutex::default(), is_supervised }
    }

    /// Creates the owner of an actor that waits for its first state.
    pub(crate) fn vacant(is_supervised: bool) -> Self {
        let vacant = Some(Box::new(ExitReason::new(Exit::Stopped, "it has not started yet")));
        Self { vacancy: Mutex::new(Vacancy { vacant, ..Vacancy::default() }), is_supervised }
    }

    /// Returns `true` if there is no state now, but may be one later.
    pub(crate) fn awaits_restart(&self) -> bool {
        let vacancy = lock(&self.vacancy);
        !vacancy.over && vacancy.vacant.is_some()
    }

    /// Returns what the last state has requested with `want_restart`.
    pub(crate) fn wants_restart(&self) -> Option<bool> {
        lock(&self.vacancy).wants_restart
    }

    /// Ends the actor forever: it gets no other state. Does nothing the second time.
    pub(crate) fn end<S: ActorSystem>(&self, cell: &ActorCell<S>, how: Terminated) {
        let mut vacancy = lock(&self.vacancy);
        if mem::replace(&mut vacancy.over, true) {
            return;
        }
        let has_state = vacancy.vacant.is_none();
        drop(vacancy);
        if has_state { cell.stop_itself(Stop::Now) } else { cell.finish_vacant(how) }
    }

    pub(crate) fn set_supervisor(&self, supervisor: Arc<Waits>) {
        lock(&self.vacancy).supervisor = Some(supervisor);
    }

    /// Notes that the actor has a new state.
    pub(crate) fn occupy(&self) {
        lock(&self.vacancy).vacant = None;
    }

    /// Waits until there is no state. Only the task that polled last is woken.
    pub(crate) fn poll_vacant(&self, waker: &Waker) -> Poll<ExitReason> {
        let mut vacancy = lock(&self.vacancy);
        if let Some(reason) = &vacancy.vacant {
            return Poll::Ready((**reason).clone());
        }
        vacancy.waiting = Some(waker.clone());
        Poll::Pending
    }
}

impl<S: ActorSystem> StateOwner<S> for RestartState {
    fn may_return(&self) -> bool {
        !lock(&self.vacancy).over
    }

    fn is_supervised(&self) -> bool {
        self.is_supervised
    }

    fn is_vacant(&self) -> bool {
        lock(&self.vacancy).vacant.is_some()
    }

    fn restarter(&self) -> Option<Arc<Waits>> {
        let vacancy = lock(&self.vacancy);
        if vacancy.vacant.is_some() { vacancy.supervisor.clone() } else { None }
    }

    fn drop_state(&self, state: Option<Box<CellState<S>>>) -> Remains {
        lock(&self.vacancy).wants_restart =
            state.as_ref().and_then(|state| *lock(&state.actor.shared().get()?.wants_restart));
        CellState::end(state)
    }

    fn state_has_ended(&self, _: &ActorCell<S>, reason: &ExitReason) -> bool {
        let mut vacancy = lock(&self.vacancy);
        if vacancy.over {
            return false;
        }
        vacancy.vacant = Some(Box::new(reason.clone()));
        let waiting = vacancy.waiting.take();
        drop(vacancy);
        wake(waiting);
        true
    }
}
