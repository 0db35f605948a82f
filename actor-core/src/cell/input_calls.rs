//! Keeps the calls of an actor's own inputs from putting off its end, or the shutdown of its system.
//!
//! An actor without references ends when it becomes idle, because its activity holds the cell. Inputs that overlap would never
//! let it become idle. So they pause if only their calls refer to the cell. They go on if the actor is still there afterwards.

use std::{
    mem,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed},
    },
    task::{Poll, Waker},
    time::Duration,
};

use actor_wire::{OnDrop, after, lock};

use super::{ActorCell, Job};
use crate::{
    ActorSystem, Settings,
    call::frame::{MethodKind, in_input},
};

/// Time for an activity to let go of the cell, after its last job.
const RELEASE_TIME: Duration = Duration::from_millis(1);

/// Whether an input goes on while its system shuts down.
#[derive(Clone, Copy)]
pub(crate) enum AtShutdown {
    Stops,
    /// It has one item, for which an accepted call may wait.
    GoesOnIfAwaited,
    /// It has one item, and is a part of the accepted work.
    GoesOn,
}

impl AtShutdown {
    /// Returns the value for an input that starts now.
    pub(crate) fn of(repeats: bool, settings: &Settings) -> Self {
        match settings.is_leaving() {
            // An input that starts the next one repeats, too.
            is_leaving if repeats || (is_leaving && in_input()) => Self::Stops,
            false => Self::GoesOnIfAwaited,
            true => Self::GoesOn,
        }
    }

    /// Returns `true` if the input may take an item now.
    pub(crate) fn allows<S: ActorSystem>(self, cell: &ActorCell<S>) -> bool {
        let settings = cell.system.settings();
        let has_delegated = || settings.pool.as_ref().is_some_and(|pool| Arc::strong_count(&pool.delegated_count) > 1);
        match self {
            _ if !settings.is_leaving() => true,
            Self::Stops => false,
            Self::GoesOnIfAwaited => has_delegated() || cell.mailbox.interleaves(),
            Self::GoesOn => true,
        }
    }
}

/// What a cell knows of the calls of its inputs.
#[derive(Default)]
pub(crate) struct InputCalls {
    /// `true` if an input of the present state has made a call.
    pub(crate) has_any: AtomicBool,
    /// The calls that wait for something. Each has a reference to the cell.
    pub(super) pending: AtomicUsize,
    /// The number of pauses, and the inputs that wait for their end.
    pauses: Mutex<(usize, Vec<Waker>)>,
}

impl InputCalls {
    /// Waits until the inputs do not pause.
    pub(crate) fn poll_resumed(&self, waker: &Waker) -> Poll<()> {
        let (1.., waiting) = &mut *lock(&self.pauses) else { return Poll::Ready(()) };
        waiting.push(waker.clone());
        Poll::Pending
    }

    fn end_pause(&self) {
        let mut pauses = lock(&self.pauses);
        pauses.0 -= 1;
        let waiting = if pauses.0 == 0 { mem::take(&mut pauses.1) } else { Vec::new() };
        drop(pauses);
        waiting.into_iter().for_each(Waker::wake);
    }
}

/// If the actor has no references, pauses its inputs until the jobs that are queued now have run. Called by its
/// activity, when the call of an input ends.
#[cold]
pub(super) fn pause_if_abandoned<S: ActorSystem>(cell: &ActorCell<S>, kind: MethodKind) {
    // The activity has one reference, and `Interleaving` another one.
    let (calls, of_activity) = (cell.input_calls(), 1 + usize::from(kind == MethodKind::Shared));
    if cell.me.strong_count() != of_activity + calls.pending.load(Relaxed) {
        return;
    }
    lock(&calls.pauses).0 += 1;
    let (calls, system) = (calls.clone(), cell.system.clone());
    cell.notify(Job::mark(OnDrop(move || {
        let (calls, clock) = (Arc::clone(&calls), system.clone());
        drop(system.execute(Box::pin(async move {
            clock.sleep_until(after(RELEASE_TIME)).await;
            calls.end_pause();
        })));
    })));
}
