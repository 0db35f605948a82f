//! How a job, or a request to stop, reaches an actor.

use crate::SystemError;

/// How a job enters a mailbox.
#[derive(Debug, Clone, Copy)]
pub(crate) struct EnqueueMode {
    /// `true` if a method that has proved short may run on this task, before `enqueue` returns.
    pub(crate) inline: bool,
    /// What happens if the mailbox is full. Applies only to actors that let messages wait.
    pub(crate) full: WhenFull,
}

impl EnqueueMode {
    /// Waits for room, and never runs at once.
    pub(crate) const QUEUED: Self = Self { inline: false, full: WhenFull::Wait };
    /// Waits for room, unless it can run at once.
    pub(crate) const INLINE: Self = Self { inline: true, full: WhenFull::Wait };
}

/// What happens to a job if the mailbox is full.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WhenFull {
    /// It is queued beyond the limit, and its sender waits until it is within the limit.
    Wait,
    /// It fails.
    Fail,
    /// It is accepted all the same, up to a far higher limit. For senders that are running methods, which must not
    /// wait.
    Exceed,
    /// It is accepted, whatever the actor's overflow policy is. For work that is not a message.
    Ignore,
}

/// The result of an attempt to run a method at once.
pub(crate) enum Tried {
    /// It ran.
    Ran,
    /// It ran and panicked. The actor ends, unless it resumes after panics.
    Panicked(SystemError),
    /// The call is not possible at all.
    Refused(SystemError),
    /// The call has to be queued.
    NotNow,
}

/// Returns the error of a method that has panicked.
#[cold]
pub(crate) fn panicked(method: &str, message: Option<Box<str>>) -> SystemError {
    SystemError::Panicked { method: method.into(), message }
}

/// How urgently an actor has to stop.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stop {
    /// Not at all.
    No,
    /// When the running method has ended.
    AfterCurrent,
    /// At the next await of the running method.
    Now,
}
