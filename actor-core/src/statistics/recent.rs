//! The latest events of one kind.

use std::{collections::VecDeque, fmt::Display, sync::Mutex, time::Duration};

use actor_wire::{Instant, lock, now};

use crate::ExitReason;

/// How many events are kept, and how many are recorded in a second.
const EVENTS_MAX: usize = 100;

/// An id that is formatted only when it is shown.
pub trait Shown: Display + Clone + Send + Sync + 'static {}

impl<T: Display + Clone + Send + Sync + 'static> Shown for T {}

/// The end of an actor.
#[non_exhaustive]
pub struct ExitEvent {
    /// When it ended.
    pub at: Instant,
    /// The actor's id.
    pub actor: Box<dyn Display + Send + Sync>,
    /// The name of the actor's type.
    pub actor_type: &'static str,
    /// Why it ended.
    pub reason: ExitReason,
}

/// A call or a one-way message that has failed.
#[non_exhaustive]
pub struct FailureEvent {
    /// When it failed.
    pub at: Instant,
    /// The id of the called actor.
    pub actor: Box<dyn Display + Send + Sync>,
    /// The name of the called method.
    pub method: String,
    /// The error.
    pub error: String,
    /// `true` for a one-way message.
    pub one_way: bool,
}

/// Keeps the latest events. If there are very many, most of them are skipped, so that failing stays cheap.
pub(super) struct Recent<T>(Mutex<VecDeque<(Instant, T)>>);

impl<T> Recent<T> {
    /// Adds the event that `make` returns, unless `EVENTS_MAX` events were added within the last second.
    pub(super) fn push(&self, make: impl FnOnce(Instant) -> T) {
        let now = now();
        let oldest = lock(&self.0).get(EVENTS_MAX - 1).map(|(at, _)| *at);
        if oldest.is_some_and(|at| now.saturating_duration_since(at) < Duration::from_secs(1)) {
            return;
        }
        // Made without the lock, because this may run user code.
        let event = make(now);
        let mut events = lock(&self.0);
        events.push_front((now, event));
        let dropped = if events.len() > EVENTS_MAX { events.pop_back() } else { None };
        drop(events);
        drop(dropped);
    }

    pub(super) fn for_each(&self, mut look: impl FnMut(&T)) {
        for (_, event) in lock(&self.0).iter() {
            look(event);
        }
    }
}

impl<T> Default for Recent<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}
