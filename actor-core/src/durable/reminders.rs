//! Reminders: timers of entities, kept with their state in a store.

use std::time::{Duration, SystemTime};

use actor_wire::FOR_EVER;

#[cfg(feature = "entities")]
use super::stored::Stored;
use crate::{Context, DistributedActor, ReminderHandler, scheduler::calendar::calendar_time};

/// The time of a reminder: a [`SystemTime`], or a [`Duration`] from now.
pub trait ReminderTime {
    /// Returns the time on the calendar.
    fn on_calendar(self) -> SystemTime;
}

impl ReminderTime for SystemTime {
    fn on_calendar(self) -> SystemTime {
        self
    }
}

impl ReminderTime for Duration {
    fn on_calendar(self) -> SystemTime {
        let now = calendar_time();
        now.checked_add(self).unwrap_or(now + FOR_EVER)
    }
}

impl<A: DistributedActor> Context<A> {
    /// Calls this entity's method under `#[on_reminder]` at `at`, with this name.
    ///
    /// The time is a `SystemTime`, or a `Duration` from now. A reminder is saved with the entity's state. So it is called
    /// even if every process has been restarted in between, on the node that runs the entity then. It is removed in the
    /// same write that saves what its method has changed, so it takes effect once. If the method panics, or its change
    /// cannot be saved, it is called again later.
    ///
    /// A second reminder of the same name replaces the first. An entity has at most 1000 reminders: a method that sets
    /// more fails, and changes nothing.
    ///
    /// If you go back to a program without `#[on_reminder]`, due reminders wait for one that has it, and the node's
    /// health has the problem `unhandled_reminder`.
    ///
    /// In a cluster, one host of each type asks the store for due reminders, and notifies their owners. If the other
    /// hosts hear nothing from it for 3 s, they ask the store themselves.
    ///
    /// # Panics
    /// If the actor is not an entity: use [`after`](Self::after) for other actors. Also under `#[on_stop]`, after which nothing is saved.
    ///
    #[doc = include_str!("../examples/remind.md")]
    pub fn remind(&self, name: &str, at: impl ReminderTime)
    where
        // Here and not on the impl, so that rustc reports what is missing.
        A: ReminderHandler,
    {
        self.set_reminder(name, Some(at.on_calendar()));
    }

    /// Removes the reminder of this name, if there is one.
    ///
    /// # Panics
    /// If the actor is not an entity, and under `#[on_stop]`.
    pub fn cancel_reminder(&self, name: &str)
    where
        A: ReminderHandler,
    {
        self.set_reminder(name, None);
    }

    #[allow(clippy::panic, reason = "a mistake in the program, which every call of the method shows")]
    #[cfg_attr(not(feature = "entities"), expect(unused_variables))]
    fn set_reminder(&self, name: &str, at: Option<SystemTime>) {
        let Some(me) = self.me.upgrade() else { return };
        #[cfg(feature = "entities")]
        if let Some(stored) = Stored::<A>::of(&me.0) {
            self.assert_saved(if at.is_some() { "remind" } else { "cancel_reminder" });
            return stored.set_reminder(name, at);
        }
        panic!("only entities have reminders, and {:?} is an ordinary actor: use `ctx.after`", self.id());
    }
}
