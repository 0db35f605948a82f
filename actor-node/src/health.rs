//! What is wrong with a node: see [`Node::health`](crate::Node::health).

use std::fmt;

use actor_core::OneLine;
use serde::{Deserialize, Serialize};

pub use crate::extensions::readiness::outages::NotReady;

/// Something about a node that an operator should know. It is displayed as one line.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Problem {
    /// The kind of problem.
    pub kind: ProblemKind,
    /// What is wrong, and why.
    pub message: String,
    /// `true` if the node is not [ready](crate::Node::is_ready) because of it.
    pub blocks_readiness: bool,
}

/// A kind of [`Problem`]. It is serialized as its [name](Self::name).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
#[non_exhaustive]
pub enum ProblemKind {
    /// The node is shutting down, or has closed.
    ShuttingDown,
    /// A contact and this node disagree on a certificate, the secret or the cluster's name.
    Refused,
    /// The node has contacts, and has not found another member through them.
    Alone,
    /// The store of a type of entities does not work.
    StoreDown,
    /// A node outside this cluster takes entities from the same store.
    SharedStore,
    /// The stored state of an entity cannot be read.
    UnreadableState,
    /// Posts of entities keep failing, and are retried.
    FailingPost,
    /// A member cannot be reached, or is suspected.
    MemberUnreachable,
    /// A member has died, and no other has taken its place.
    MemberDead,
    /// Any other problem, such as a singleton that does not start, or a kind that only a later version knows.
    Other,
    /// A store has seen damage in its data, and still works.
    StoreDamaged,
    /// A store has states under a name that no type of entities has, as after a type was renamed.
    UnclaimedStates,
    /// Reminders of entities are due, and their type has no method under `#[on_reminder]`.
    UnhandledReminder,
    /// An actor or a connection has more calls or messages than it can finish in time.
    Overloaded,
    /// The program has called [`not_ready`](crate::Node::not_ready).
    NotReady,
    /// A topmost supervisor has given up, and the program does not await its end.
    SupervisorFailed,
    /// A method seems to hang, and keeps other calls waiting.
    HangingMethod,
}

impl Problem {
    pub(crate) fn new(kind: ProblemKind, blocks_readiness: bool, message: impl fmt::Display) -> Self {
        Self { kind, message: OneLine(message).to_string(), blocks_readiness }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // It may have come from a peer.
        OneLine(&self.message).fmt(f)
    }
}

impl ProblemKind {
    /// The kinds that this version reports.
    pub const ALL: &[Self] = &[
        Self::ShuttingDown,
        Self::Refused,
        Self::Alone,
        Self::StoreDown,
        Self::StoreDamaged,
        Self::SharedStore,
        Self::UnreadableState,
        Self::UnclaimedStates,
        Self::UnhandledReminder,
        Self::FailingPost,
        Self::MemberUnreachable,
        Self::MemberDead,
        Self::Overloaded,
        Self::HangingMethod,
        Self::SupervisorFailed,
        Self::NotReady,
        Self::Other,
    ];

    /// Returns the name in metrics and JSON, such as `store_down`.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.words().0
    }

    /// Returns a sentence without names and addresses.
    pub(crate) fn summary(self) -> &'static str {
        self.words().1
    }

    /// Returns the name and the summary.
    fn words(self) -> (&'static str, &'static str) {
        match self {
            Self::ShuttingDown => ("shutting_down", "the node is shutting down"),
            Self::Refused => ("refused", "a contact disagrees on a certificate, the secret or the cluster's name"),
            Self::Alone => ("alone", "the node has not joined its cluster: no contact leads to a member"),
            Self::StoreDown => ("store_down", "the store does not work"),
            Self::StoreDamaged => ("store_damaged", "the store is damaged"),
            Self::SharedStore => ("shared_store", "another cluster uses the same store"),
            Self::UnhandledReminder => ("unhandled_reminder", "a due reminder has no method"),
            Self::UnreadableState => ("unreadable_state", "the state of an entity cannot be read"),
            Self::UnclaimedStates => ("unclaimed_states", "the store has states that no type of entities claims"),
            Self::FailingPost => ("failing_post", "a post keeps failing"),
            Self::MemberUnreachable => ("member_unreachable", "a member cannot be reached"),
            Self::MemberDead => ("member_dead", "a member is dead"),
            Self::Overloaded => ("overloaded", "the node is overloaded"),
            Self::NotReady => ("not_ready", "the program has reported an outage"),
            Self::SupervisorFailed => ("supervisor_failed", "a supervisor has failed"),
            Self::HangingMethod => ("hanging_method", "a method hangs"),
            Self::Other => ("other", "the node has a problem"),
        }
    }
}

impl From<String> for ProblemKind {
    fn from(name: String) -> Self {
        Self::ALL.iter().copied().find(|kind| kind.name() == name).unwrap_or(Self::Other)
    }
}

impl From<ProblemKind> for String {
    fn from(kind: ProblemKind) -> Self {
        kind.name().into()
    }
}
