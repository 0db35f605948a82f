//! Proofs of a peer's identity.

use actor_wire::NodeId;
use bytes::Bytes;

/// The proof of a peer's identity that a connection provides.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[non_exhaustive]
pub enum Proof {
    /// No proof: the transport does not ask for any.
    #[default]
    None,
    /// Other nodes relay the connection. They alone vouch for the identity of the peer.
    Relayed {
        /// The node at the other end.
        node: NodeId,
        /// `true` if this node trusts the relay that it is connected to.
        is_relay_trusted: bool,
    },
    /// The transport asks for certificates but accepts peers without one, and this peer has shown none. Or the peer is a
    /// server behind a proxy that ends TLS.
    Anonymous,
    /// A trusted certificate, whose private key the peer holds.
    Certificate(PeerCertificate),
}

/// A peer's certificate from a trusted issuer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerCertificate {
    names: Vec<String>,
    der: Bytes,
}

impl PeerCertificate {
    /// Creates a certificate from its DNS names and its DER encoding. Only for certificates that a transport has
    /// verified.
    #[must_use]
    pub fn new(names: Vec<String>, der: impl Into<Bytes>) -> Self {
        Self { names, der: der.into() }
    }

    /// Returns the DNS names that the issuer vouches for (subject alternative names), followed by the SPIFFE ID if there
    /// is one. The peer's node name is one of them, or matches one with a wildcard.
    #[must_use]
    pub fn names(&self) -> &[String] {
        &self.names
    }

    /// Returns the SPIFFE ID in the certificate, such as `spiffe://example.org/shop`.
    #[must_use]
    pub fn spiffe_id(&self) -> Option<&str> {
        self.names.iter().map(String::as_str).find(|name| name.starts_with("spiffe://"))
    }

    /// Returns the certificate in DER encoding.
    #[must_use]
    pub fn der(&self) -> &[u8] {
        &self.der
    }
}
