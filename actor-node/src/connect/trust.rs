//! Decides which peers the node trusts. All others are guests.

use actor_core::catch_panic;
use actor_transport::{__private::covers_host, Proof};

use super::identity::PeerIdentity;
use crate::protocol::{PeerHello, feature};

type TrustHook = Box<dyn Fn(&PeerIdentity) -> bool + Send + Sync>;

/// The peers that a node trusts.
#[derive(Default)]
pub(crate) enum TrustRule {
    #[default]
    NoPeer,
    Hook(TrustHook),
    /// All that the node lets in. It then knows before a handshake that a server will not be its guest.
    AllPeers,
}

impl TrustRule {
    pub(crate) fn is_set(&self) -> bool {
        !matches!(self, Self::NoPeer)
    }

    /// Decides about the peer of a new connection.
    pub(super) fn accepts(&self, peer: &PeerIdentity) -> bool {
        match (peer.proof(), self) {
            (Proof::Relayed { is_relay_trusted, .. }, _) => *is_relay_trusted,
            // Other peers of this transport show certificates, and this one has proven nothing.
            #[cfg(feature = "proofs")]
            (Proof::Anonymous, _) if !peer.shares_secret() => false,
            (_, Self::NoPeer) => false,
            (_, Self::AllPeers) => true,
            (_, Self::Hook(hook)) => catch_panic(|| hook(peer)).unwrap_or(false),
        }
    }
}

/// Returns a hook for [`trust`](crate::NodeBuilder::trust) that accepts the peers whose certificates prove one of these names.
///
/// Each name in a certificate counts. In `*.orders.internal`, the star stands for one label. Letter case matters only in SPIFFE IDs.
///
/// ```
/// # use actor_node::{Node, named};
/// let builder = Node::builder().trust(named(["*.orders.internal", "admin"]));
/// ```
pub fn named(names: impl IntoIterator<Item = impl Into<String>>) -> TrustHook {
    let names: Vec<String> = names.into_iter().map(Into::into).collect();
    let is_listed = move |proven: &str| {
        let is_spiffe_id = proven.starts_with("spiffe://");
        names.iter().any(|name| if is_spiffe_id { name == proven } else { covers_host(name, proven) })
    };
    // With a wildcard in its certificate, the peer's own name is not among the certified ones.
    Box::new(move |peer| {
        peer.proven_name().is_some_and(&is_listed) || peer.certified_names().iter().any(|name| is_listed(name))
    })
}

/// Returns `true` if this node may be a guest of the sender of a hello.
pub(crate) fn takes_guests(hello: &PeerHello) -> bool {
    hello.features & feature::TAKES_GUESTS != 0
}
