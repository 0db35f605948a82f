//! Lets the reader of a connection hand out its calls itself, so that each needs only its own task.
//!
//! Meanwhile the activity of the front is *parked*: it has no task, and ends with the last of these calls. Anything else
//! that concerns the front, such as a queued job or a stop, gives the activity a task until the server is idle.

use std::{
    mem,
    sync::{Arc, Mutex},
    task::{Wake, Waker},
};

use actor_wire::lock;

use super::serving::{ClonerActivity, Need};
use crate::{ActorSystem, scheduler::next_task::have_methods_ended};

/// The place of a parked activity, and its waker.
pub(super) struct Parking<S: ActorSystem>(Mutex<ParkingState<S>>);

struct ParkingState<S: ActorSystem> {
    activity: Option<ClonerActivity<S>>,
    /// `true` if a wake has not found the activity, which a reader may have had.
    has_missed_wake: bool,
}

impl<S: ActorSystem> Parking<S> {
    pub(super) fn new() -> Self {
        Self(Mutex::new(ParkingState { activity: None, has_missed_wake: false }))
    }

    /// Takes the activity, which has to be [parked](Self::park) again.
    pub(super) fn take(&self) -> Option<ClonerActivity<S>> {
        lock(&self.0).activity.take()
    }

    /// Parks the activity, unless it needs a task or is over.
    pub(super) fn park(self: &Arc<Self>, activity: ClonerActivity<S>) {
        let waker = Waker::from(self.clone());
        loop {
            match activity.listen(&waker) {
                Need::Task => return activity.spawn(),
                Need::End => return activity.end(),
                Need::Nothing => {}
            }
            let mut state = lock(&self.0);
            if !mem::take(&mut state.has_missed_wake) {
                state.activity = Some(activity);
                return;
            }
        }
    }
}

impl<S: ActorSystem> Wake for Parking<S> {
    fn wake(self: Arc<Self>) {
        let mut state = lock(&self.0);
        let Some(activity) = state.activity.take() else {
            state.has_missed_wake = true;
            return;
        };
        drop(state);
        // The activity may have the last reference to the server, whose end is too much work for any other waker.
        if have_methods_ended() { self.park(activity) } else { activity.spawn() }
    }
}
