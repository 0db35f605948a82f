//! Incoming connections that were refused.

use std::fmt;

use actor_transport::{Refusal, TransportError};

use crate::protocol::{HandshakeError, Reject};

/// An incoming connection that was refused, as passed to [`NodeBuilder::on_refused`](crate::NodeBuilder::on_refused).
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct RefusedConnection {
    pub(super) remote: String,
    pub(super) reason: RefusedReason,
}

/// The reason why an incoming connection was refused.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum RefusedReason {
    /// This node does not accept the peer's certificate.
    Certificate(Refusal),
    /// The peer does not accept this node's certificate.
    CertificateByPeer(Refusal),
    /// The peer's handshake is not acceptable: another protocol or version, another cluster, or no proof of the shared
    /// secret.
    Handshake(HandshakeError),
    /// The peer may not have a session: its name is not in its certificate, it has no valid login, there is no room, or the
    /// node is shutting down.
    Rejected(Reject),
    /// The peer ended the handshake, for this reason.
    RejectedByPeer(Reject),
    /// The handshake did not finish in time.
    TimedOut,
    /// The connection had to make way for one from another address. There were too many handshakes, most of them from
    /// its own address, and it was the oldest of these.
    Displaced,
    /// The connection failed before it was established, with this error.
    Broken(Box<str>),
}

/// The hook that is called for refused connections.
pub(crate) type OnRefused = Box<dyn Fn(&RefusedConnection) + Send + Sync>;

impl RefusedConnection {
    /// Returns the address that the connection came from. The format depends on the transport.
    #[must_use]
    pub fn remote(&self) -> &str {
        &self.remote
    }

    /// Returns why the connection was refused.
    #[must_use]
    pub fn reason(&self) -> &RefusedReason {
        &self.reason
    }
}

impl RefusedReason {
    /// Returns `true` if the refusal is part of normal operation: the peer only asked for the node's id, dialed itself,
    /// or dialed a node to which it is already connected.
    pub(crate) fn is_usual(&self) -> bool {
        matches!(
            self,
            Self::Handshake(HandshakeError::NodeReplaced { .. } | HandshakeError::SelfConnection)
                | Self::Rejected(Reject::NodeReplaced { .. } | Reject::Duplicate | Reject::SelfConnection)
        )
    }

    /// Returns `true` if the nodes disagree on a certificate, the secret, the cluster's name or a login. That lasts until a
    /// configuration is changed, or a user logs in.
    pub(crate) fn is_about_identity(&self) -> bool {
        use HandshakeError::{NoSecret, OtherCluster, SecretDiffers, SecretRequired};
        match self {
            Self::Certificate(refusal) | Self::CertificateByPeer(refusal) => *refusal != Refusal::NoCommonProtocol,
            Self::Handshake(error) => matches!(error, SecretRequired | SecretDiffers | NoSecret | OtherCluster { .. }),
            Self::Rejected(reject) | Self::RejectedByPeer(reject) => matches!(
                reject,
                Reject::Unauthorized(_)
                    | Reject::SecretRequired
                    | Reject::SecretDiffers
                    | Reject::NoSecret
                    | Reject::NotItsName
                    | Reject::OtherCluster(_)
            ),
            Self::TimedOut | Self::Displaced | Self::Broken(_) => false,
        }
    }
}

impl From<TransportError> for RefusedReason {
    fn from(error: TransportError) -> Self {
        // The PROXY protocol breaks each connection, so the node has to recognize it on all transports, and warn.
        if let TransportError::Io(error) = &error
            && let Some(error) = error.get_ref().and_then(|source| source.downcast_ref::<HandshakeError>())
            && error.is_proxy_protocol()
        {
            return Self::Handshake(error.clone());
        }
        match error {
            TransportError::Refused(refusal) => Self::Certificate(refusal),
            TransportError::RefusedByPeer(refusal) => Self::CertificateByPeer(refusal),
            error => Self::Broken(error.to_string().into()),
        }
    }
}

impl fmt::Display for RefusedReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const CURE: &str = "see `connections_per_address_max` and `connections_per_listener_max` in the server's `Limits`; \
             if its clients come through a proxy, name that with the builder's `trusted_proxy`";
        match self {
            Self::Certificate(refusal) => write!(f, "refused the peer: {refusal}"),
            Self::CertificateByPeer(refusal) => write!(f, "refused by the peer: {refusal}"),
            Self::Handshake(error) => error.fmt(f),
            Self::Rejected(reject @ Reject::TooManyConnections) => write!(f, "refused the peer: {reject} ({CURE})"),
            Self::RejectedByPeer(reject @ Reject::TooManyConnections) => write!(f, "refused by the peer: {reject} ({CURE})"),
            Self::Rejected(reject) => write!(f, "refused the peer: {reject}"),
            Self::RejectedByPeer(reject) => write!(f, "refused by the peer: {reject}"),
            Self::TimedOut => f.write_str("no handshake in time (see `Limits::handshake_time_max`)"),
            Self::Displaced => f.write_str("too many pending handshakes from this network (see `handshakes_pending_max` and `connections_per_listener_max` in `Limits`)"),
            Self::Broken(why) => f.write_str(why),
        }
    }
}
