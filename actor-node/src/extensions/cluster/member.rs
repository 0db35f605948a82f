//! The members of a cluster.

use std::{collections::BTreeMap, fmt, sync::Arc};

use actor_core::{NodeId, OneLine};
use actor_transport::Address;

/// Labels that a node publishes to the cluster, by key: for example a zone or a role. At most 1 KiB together.
pub type Labels = BTreeMap<String, String>;

/// A member of a cluster, as one node sees it. Cheap to clone.
#[derive(Clone, PartialEq, Eq)]
pub struct Member {
    about: Arc<MemberDetails>,
    state: MemberState,
}

#[derive(PartialEq, Eq)]
struct MemberDetails {
    id: NodeId,
    name: String,
    addresses: Vec<Address>,
    labels: Labels,
}

/// The state of a member, as this node sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum MemberState {
    /// The member is alive, as far as this node knows.
    Alive,
    /// This node cannot connect to the member, though others may. Calls to it fail with the reason.
    Unreachable,
    /// The member has answered neither this node nor the others that were asked. It has some seconds to object.
    Suspect,
    /// The node did not object, and is no longer a member. If it was alive after all, it joins again.
    Dead,
    /// The node has left in an orderly way, and is no longer a member.
    Left,
    /// Another incarnation of the node was started at its address. This one is no longer a member, and cannot come
    /// back.
    Replaced,
}

impl Member {
    /// Creates a member. For implementations of [`Membership`](crate::cluster::Membership).
    #[must_use]
    pub fn new(id: NodeId, name: String, addresses: Vec<Address>, labels: Labels, state: MemberState) -> Self {
        Self { about: Arc::new(MemberDetails { id, name, addresses, labels }), state }
    }

    /// Returns this member in another state.
    #[must_use]
    pub fn with_state(&self, state: MemberState) -> Self {
        Self { about: self.about.clone(), state }
    }

    /// Returns the id of this incarnation of the node.
    #[must_use]
    pub fn id(&self) -> NodeId {
        self.about.id
    }

    /// Returns the name, for display. It is empty if the node has none. Several nodes may have the same name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.about.name
    }

    /// Returns the addresses at which the node can be reached.
    #[must_use]
    pub fn addresses(&self) -> &[Address] {
        &self.about.addresses
    }

    /// Returns the labels that the node publishes.
    #[must_use]
    pub fn labels(&self) -> &Labels {
        &self.about.labels
    }

    /// Returns the state of the member.
    #[must_use]
    pub fn state(&self) -> MemberState {
        self.state
    }

    /// Returns `true` if the state is [`Alive`](MemberState::Alive).
    #[must_use]
    pub fn is_alive(&self) -> bool {
        self.state == MemberState::Alive
    }

    /// Returns the name for a log line, or the beginning of the id.
    pub(crate) fn short_name(&self) -> String {
        if self.name().is_empty() { short_id(self.id()) } else { OneLine(self.name()).to_string() }
    }

    /// Returns the name and the addresses, for a log line.
    pub(crate) fn title(&self) -> String {
        self.title_at(self.addresses())
    }

    pub(crate) fn title_at(&self, addresses: &[Address]) -> String {
        let name = self.short_name();
        let addresses = addresses.iter().map(Address::shown).collect::<Vec<_>>();
        if addresses.is_empty() { name } else { format!("{name} at {}", OneLine(addresses.join(", "))) }
    }
}

/// Returns the beginning of an id, as the console shows it.
pub(crate) fn short_id(id: NodeId) -> String {
    id.to_string().chars().take(8).collect()
}

impl fmt::Display for MemberState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Alive => "alive",
            Self::Unreachable => "unreachable",
            Self::Suspect => "suspect",
            Self::Dead => "dead",
            Self::Left => "left",
            Self::Replaced => "replaced",
        })
    }
}

impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.name().is_empty() {
            write!(f, "{} ({})", self.id(), self.state)
        } else {
            write!(f, "{} ({})", OneLine(self.name()), self.state)
        }
    }
}

impl fmt::Debug for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Member")
            .field("id", &self.id())
            .field("name", &self.name())
            .field("addresses", &self.addresses())
            .field("labels", &self.labels())
            .field("state", &self.state)
            .finish()
    }
}
