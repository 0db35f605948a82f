//! The kinds of links between actors, and an actor's end as a link reports it.

use crate::{Exit, ExitReason, Terminated};

/// What the end of one of two linked actors means for the other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct LinkKind {
    /// `true` if the end of either actor affects the other one.
    pub(crate) linked: bool,
    /// `true` if the other actor is a client, which is stopped before this one.
    pub(crate) client: bool,
    /// `true` if the other actor is a server, which is stopped after this one.
    pub(crate) server: bool,
}

impl LinkKind {
    pub(crate) const LINKED: Self = Self { linked: true, client: false, server: false };
    pub(crate) const TO_CLIENT: Self = Self { linked: false, client: true, server: false };
    pub(crate) const TO_SERVER: Self = Self { linked: false, client: false, server: true };

    /// Returns the union of both kinds.
    pub(crate) fn and(self, other: Self) -> Self {
        Self {
            linked: self.linked || other.linked,
            client: self.client || other.client,
            server: self.server || other.server,
        }
    }

    /// Returns what is left after an `unlink`. That clears `linked`, and the role that is set in `dependency`. A
    /// dependency that the other actor has requested stays.
    pub(crate) fn unlinked(self, dependency: Self) -> Self {
        Self { linked: false, client: self.client && !dependency.client, server: self.server && !dependency.server }
    }
}

/// How an actor ended: as reported to watchers, and with the full exit reason.
#[derive(Debug, Clone)]
pub(crate) struct ActorEnd {
    pub(crate) how: Terminated,
    pub(crate) reason: ExitReason,
}

impl ActorEnd {
    /// Describes an end. A stop that has a reason counts as a failure.
    pub(crate) fn of(how: Terminated, reason: Option<ExitReason>) -> Self {
        match (how, reason) {
            (Terminated::Stopped, Some(reason)) => Self { how: Terminated::Failed(Box::new(reason.clone())), reason },
            (how, Some(reason)) => Self { how, reason },
            (how, None) => Self { reason: ExitReason::from(&how), how },
        }
    }
}

impl From<ExitReason> for ActorEnd {
    fn from(reason: ExitReason) -> Self {
        let how = match reason.exit() {
            Exit::Stopped | Exit::Shutdown => Terminated::Stopped,
            Exit::Panicked => Terminated::Panicked,
            Exit::NoSuchActor => Terminated::NoSuchActor,
            _ => Terminated::Failed(Box::new(reason.clone())),
        };
        Self { how, reason }
    }
}
