//! A server behind a proxy that ends TLS. The certificate proves the host, and nothing about the node.

use actor_transport::{__private::TlsProxy, Proof};

use super::{failure::Failure, identity::check};
use crate::{
    node::Inner,
    protocol::{HandshakeError, PeerHello, Reject},
};

const CURE: &str = "if a proxy ends TLS in front of it, use `WebSocketTransport::allow_tls_proxy` on this node";

/// How a dialer knows the node that has answered.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Server {
    /// Its hello agrees with what the connection has proven.
    Direct,
    BehindProxy,
}

impl Server {
    /// Checks the hello of a server against the proof of its connection.
    pub(super) fn check(inner: &Inner, proof: &Proof, hello: &PeerHello, proxy: TlsProxy) -> Result<Self, Reject> {
        match check(proof, hello) {
            Ok(()) => Ok(Self::Direct),
            // Any id is possible: a server may have a certificate for other listeners, or be built without proofs.
            Err(_) if proxy == TlsProxy::Allowed && !inner.peers.is_proven(hello.node) => Ok(Self::BehindProxy),
            Err(reject) => Err(reject),
        }
    }

    /// Returns what a connection with this proof has proven about the node.
    pub(super) fn proof(self, of_connection: Proof) -> Proof {
        match self {
            #[cfg(feature = "proofs")]
            Self::BehindProxy => Proof::Anonymous,
            _ => of_connection,
        }
    }

    /// Removes the claims that would give a server behind a proxy more than a guest has.
    pub(super) fn restrict(self, hello: &mut PeerHello) {
        if self == Self::BehindProxy {
            // At its own listeners, it might be trusted, and the calls would not be encrypted.
            hello.addresses.retain(|address| address.starts_with("wss://"));
            // So it cannot claim to have lost a session that has begun since the check (see `tokens::has_lost`).
            hello.expected = None;
        }
    }
}

/// Ends the session through a proxy with a node that has just proven its id on another connection. That node
/// has one session at a time, so the first one is lost, or is another server's.
pub(super) fn dismiss_stand_in(inner: &Inner, proof: &Proof, hello: &PeerHello) {
    #[cfg(feature = "proofs")]
    if matches!(proof, Proof::Certificate(_))
        && let Some(link) = inner.peers.attached(hello.node)
        && link.identity.get().is_some_and(|peer| *peer.proof() == Proof::Anonymous)
    {
        inner.peers.set_proven(hello.node);
        link.dismiss();
    }
    #[cfg(not(feature = "proofs"))]
    let _ = (inner, proof, hello);
}

/// Explains why `Server::check` has failed, if a proxy may be the cause.
pub(super) fn explain_identity(hello: &PeerHello, proxy: TlsProxy) -> Option<Failure> {
    let why = match proxy {
        TlsProxy::Unsupported => return None,
        TlsProxy::Forbidden => format!("the certificate is valid for the host, but is not the node's; {CURE}"),
        TlsProxy::Allowed => {
            format!(
                "node {} has proven its id with a certificate before, so a proxy cannot stand in for it",
                hello.node
            )
        }
    };
    Some(Failure::Refused(format!("refused the peer: {why}")))
}

/// Explains an error of the handshake, if a proxy may be the cause.
pub(super) fn explain_secret(error: &HandshakeError, proxy: TlsProxy) -> Option<Failure> {
    if *error != HandshakeError::SecretDiffers || proxy != TlsProxy::Forbidden {
        return None;
    }
    Some(Failure::Refused(format!("refused the peer: {error}, or does not share this TLS connection; {CURE}")))
}
