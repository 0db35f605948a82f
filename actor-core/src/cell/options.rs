//! The options that an actor was spawned with, without its type.

use std::{
    num::{NonZeroU32, NonZeroUsize},
    time::Duration,
};

use super::OverflowPolicy;
use crate::{ActorSystem, scheduler::dispatcher::Dispatcher};

/// The options of a cell, which does not know its actor's type.
pub(crate) struct CellOptions<S: ActorSystem> {
    pub(crate) mailbox_length_max: Option<NonZeroU32>,
    /// `None` if jobs wait for room.
    pub(crate) overflow: Option<OverflowPolicy<S>>,
    /// `true` if the policy may remove a job that waits.
    pub(crate) evicts: bool,
    pub(crate) concurrency: Option<NonZeroUsize>,
    pub(crate) dispatcher: Option<Dispatcher>,
    pub(crate) is_local_only: bool,
    pub(crate) call_timeout: Option<Duration>,
    pub(crate) resumes_after_panic: bool,
    /// `Some(true)` if the cell's methods are polled on threads for blocking work.
    pub(crate) is_blocking: Option<bool>,
    /// `true` for an actor from `Context::spawn`.
    pub(crate) is_child: bool,
}

impl<S: ActorSystem> CellOptions<S> {
    /// Returns the options of a cell with the system's default mailbox.
    #[inline]
    pub(crate) fn plain() -> Self {
        Self {
            mailbox_length_max: None,
            overflow: None,
            evicts: false,
            concurrency: None,
            is_child: false,
            dispatcher: None,
            is_local_only: false,
            call_timeout: None,
            resumes_after_panic: false,
            is_blocking: None,
        }
    }

    /// Returns `true` if the program has set anything but the length of the mailbox. The cell then has to keep its options.
    #[inline]
    pub(crate) fn are_rare(&self) -> bool {
        self.overflow.is_some()
            || self.dispatcher.is_some()
            || self.concurrency.is_some()
            || self.is_local_only
            || self.call_timeout.is_some()
            || self.resumes_after_panic
    }

    /// Returns the options of a worker whose pool has these. The overflow policy is for the pool's own queue.
    pub(crate) fn of_worker(&self) -> Self {
        let is_blocking = self.is_blocking.or(Some(true));
        Self { overflow: None, evicts: false, dispatcher: self.dispatcher.clone(), is_blocking, ..*self }
    }
}
