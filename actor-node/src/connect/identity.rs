//! The identity of a peer, and how it is proven.

use std::{any::Any, sync::Arc};

use actor_core::{MethodInfo, NodeId, SystemError};
use actor_transport::Proof;
use actor_wire::PeerProcess;

use super::{network::network_of, trust::TrustRule};
use crate::protocol::{PeerHello, Reject};

/// What the program attaches to a connection, for the methods that the peer calls.
pub(crate) type PeerValues = Vec<Arc<dyn Any + Send + Sync>>;

/// Returns `true` if a hello that has passed [`check`] with this proof has the right name and node id.
pub(super) fn proves_id(proof: &Proof) -> bool {
    match proof {
        #[cfg(feature = "proofs")]
        Proof::Certificate(_) => true,
        _ => false,
    }
}

/// The identity of a peer, as the hooks [`NodeBuilder::trust`](crate::NodeBuilder::trust) and `authorize` see it.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct PeerIdentity {
    node: NodeId,
    name: String,
    remote: String,
    proof: Proof,
    shares_secret: bool,
    account: Arc<str>,
    process: Option<PeerProcess>,
    is_guest: bool,
}

impl PeerIdentity {
    /// Creates the identity of a guest.
    pub(super) fn new(
        hello: &PeerHello,
        shares_secret: bool,
        proof: Proof,
        remote: String,
        process: Option<PeerProcess>,
    ) -> Self {
        let node = hello.node;
        let name = hello.name.clone();
        let mut identity =
            Self { node, name, remote, proof, shares_secret, account: Arc::default(), process, is_guest: true };
        identity.account = match identity.proven_name() {
            Some(name) => format!("`{name}`").into(),
            None => network_of(&identity.remote).into(),
        };
        identity
    }

    /// Makes the peer a trusted one if the rule accepts it.
    pub(super) fn judged_by(mut self, rule: &TrustRule) -> Self {
        self.is_guest = !rule.accepts(&self);
        self
    }

    /// Returns the key by which limits count the peer, whatever its node id: its proven name or, without one, the
    /// network that it connects from.
    pub(crate) fn account(&self) -> &Arc<str> {
        &self.account
    }

    /// Returns the peer's node id.
    ///
    /// The id is proven if [`proven_name`](Self::proven_name) returns a name: no certificate for another name fits this
    /// id.
    #[must_use]
    pub fn node(&self) -> NodeId {
        self.node
    }

    /// Returns the name that the peer claims, proven or not. Empty if it claims none.
    #[must_use]
    pub fn claimed_name(&self) -> &str {
        &self.name
    }

    /// Returns the peer's name if its certificate proves it.
    #[must_use]
    pub fn proven_name(&self) -> Option<&str> {
        if proves_id(&self.proof) { Some(&self.name) } else { None }
    }

    /// Returns all names in the peer's certificate.
    pub(super) fn certified_names(&self) -> &[String] {
        match &self.proof {
            #[cfg(feature = "proofs")]
            Proof::Certificate(certificate) => certificate.names(),
            _ => &[],
        }
    }

    /// Describes by which names the hook `trust` could have accepted the peer.
    pub(crate) fn describe_proof(&self) -> String {
        match (self.certified_names(), &self.proof) {
            ([], Proof::None | Proof::Relayed { .. }) => "the peer's transport proves no names".into(),
            ([], _) => "the peer has shown no certificate, and so has proved no names".into(),
            (names, _) => format!("the peer has proved the names `{}`", names.join("`, `")),
        }
    }

    /// Returns what the transport has proven about the peer.
    #[must_use]
    pub fn proof(&self) -> &Proof {
        &self.proof
    }

    /// Returns `true` if the peer has proven that it knows this node's shared secret.
    #[must_use]
    pub fn shares_secret(&self) -> bool {
        self.shares_secret
    }

    /// Returns `true` if this node does not [trust](crate::NodeBuilder::trust) the peer.
    #[must_use]
    pub fn is_guest(&self) -> bool {
        self.is_guest
    }

    /// Returns `true` if the peer cannot connect to this node directly, and other nodes relay its traffic.
    ///
    /// Only the relaying nodes vouch for the peer's identity.
    #[must_use]
    pub fn is_relayed(&self) -> bool {
        matches!(self.proof, Proof::Relayed { .. })
    }

    /// Returns the address that the peer connects from. The format depends on the transport.
    #[must_use]
    pub fn remote(&self) -> &str {
        &self.remote
    }

    /// Returns the id of the user as which the peer has connected to a Unix socket of this node, if that
    /// [is known](actor_core::Peer::user_id).
    #[must_use]
    pub fn user_id(&self) -> Option<u32> {
        self.process?.user
    }
}

/// A program can get a transport with certificates from that transport's own crate, which does not know the node.
const LACKS_PROOFS: &str = "this node cannot check certificates: enable the feature `tls` of `distributed-actor`";

/// The hook that decides which peer may call which method.
pub(crate) type Authorize = Box<dyn Fn(&PeerIdentity, &MethodInfo) -> bool + Send + Sync>;

/// Checks that a hello agrees with what the connection has proven.
///
/// A peer with a certificate must use a name from it, and an id made for that name or its wildcard. A peer without a certificate must
/// not use an id made for a name.
pub(crate) fn check(proof: &Proof, hello: &PeerHello) -> Result<(), Reject> {
    let holds = match proof {
        Proof::None => true,
        Proof::Relayed { node, .. } => *node == hello.node,
        #[cfg(feature = "proofs")]
        Proof::Anonymous => is_id_for(hello.node, ""),
        #[cfg(feature = "proofs")]
        Proof::Certificate(certificate) => {
            let covers = |name: &str| actor_transport::__private::covers(name, &hello.name);
            certificate.names().iter().any(|name| covers(name) && is_id_for(hello.node, name))
        }
        _ => return Err(Reject::Unauthorized(LACKS_PROOFS.into())),
    };
    if holds { Ok(()) } else { Err(Reject::NotItsName) }
}

/// Creates a random id for a node that starts. `proven` is the name that the node's certificates prove, or empty.
///
/// 64 bits of the id are random. The others are a hash of these bits and the name. So a node with a certificate for
/// another name, or with none, cannot claim this id.
pub(crate) fn mint_id(proven: &str) -> Result<NodeId, SystemError> {
    if !proven.is_empty() && !cfg!(feature = "proofs") {
        return Err(SystemError::Unauthorized { why: LACKS_PROOFS.into() });
    }
    let mut bits = [0; 16];
    getrandom::fill(&mut bits)
        .map_err(|error| SystemError::BadLimits { why: format!("no random bits for the node's id: {error}").into() })?;
    Ok(commit(bits, proven))
}

/// Makes an id that is bound to a name: the second half of `bits` is replaced with a hash of the first half and the
/// name.
#[cfg(feature = "proofs")]
fn commit(mut bits: [u8; 16], name: &str) -> NodeId {
    use sha2::{Digest, Sha256};

    let (random, proof) = bits.split_at_mut(8);
    let hash = Sha256::new().chain_update(b"distributed-actor, node id").chain_update(random).chain_update(name);
    proof.copy_from_slice(&hash.finalize()[..8]);
    NodeId::from_bits(u128::from_be_bytes(bits))
}

/// Returns `true` if `mint_id` could have made this id for this name.
#[cfg(feature = "proofs")]
pub(crate) fn is_id_for(node: NodeId, name: &str) -> bool {
    commit(node.to_bits().to_be_bytes(), name) == node
}

#[cfg(not(feature = "proofs"))]
pub(crate) fn is_id_for(_: NodeId, _: &str) -> bool {
    false
}

/// Without proofs, there is no name to bind the id to, so all bits are random.
#[cfg(not(feature = "proofs"))]
fn commit(bits: [u8; 16], _: &str) -> NodeId {
    NodeId::from_bits(u128::from_be_bytes(bits))
}

#[cfg(all(test, feature = "proofs"))]
mod tests {
    use super::*;

    #[test]
    fn an_id_is_good_for_the_name_that_it_was_made_for() {
        let one = mint_id("node0").unwrap();
        let other = mint_id("node0").unwrap();
        assert_ne!(one, other);
        assert!(is_id_for(one, "node0") && is_id_for(other, "node0"));
        assert!(!is_id_for(one, "node1") && !is_id_for(one, ""));
        assert!(is_id_for(mint_id("").unwrap(), ""));
    }
}
