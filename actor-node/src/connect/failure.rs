//! Why a dial has failed, and the error that the waiting calls get.

use std::io;

use actor_core::{NodeId, OneLine, SystemError};
use actor_transport::{Address, DialTarget, TransportError};

use super::refused::RefusedReason;
use crate::protocol::{HandshakeError, Reject};

/// The reason why a connection could not be made.
pub(crate) enum Failure {
    /// Another node answers at the address.
    Replaced(NodeId),
    /// There is already a connection, or one is being made, or the node has dialed itself.
    Duplicate,
    /// One side does not accept the other's identity.
    Refused(String),
    /// The login was refused. To dial again is useless until the user has logged in.
    Denied(String),
    /// The address has no listener.
    Gone(String),
    /// The transport cannot use the address.
    Address(String),
    Other(String),
}

impl Failure {
    /// Converts the error of a transport that has dialed `target`.
    pub(super) fn of_dial(error: TransportError, target: &DialTarget) -> Self {
        match (Self::from(error), target.refusal_detail()) {
            (Self::Refused(why), Some(detail)) => Self::Refused(format!("{why} ({})", OneLine(detail))),
            (failure, _) => failure,
        }
    }

    /// Hides the query and the login of the dialed address, which a user's transport may quote.
    pub(super) fn without_secrets_of(mut self, address: &Address) -> Self {
        if let Self::Refused(why) | Self::Denied(why) | Self::Gone(why) | Self::Address(why) | Self::Other(why) =
            &mut self
        {
            *why = address.hide_in(why);
        }
        self
    }

    /// Returns the error for a node that could not be reached at this address.
    pub(super) fn at(self, address: &str) -> SystemError {
        match self {
            Self::Replaced(node) => not_connected(address, format!("node {node} answers there")),
            Self::Duplicate => not_connected(address, Reject::Duplicate.to_string()),
            Self::Refused(why) | Self::Denied(why) => unauthorized(address, why),
            Self::Address(why) => SystemError::BadAddress { address: address.into(), why: why.into() },
            Self::Gone(why) | Self::Other(why) => not_connected(address, why),
        }
    }
}

impl From<TransportError> for Failure {
    fn from(error: TransportError) -> Self {
        match error {
            TransportError::Refused(_) | TransportError::RefusedByPeer(_) => Self::Refused(error.to_string()),
            TransportError::Address { why, .. } => Self::Address(why),
            // A socket in the file system is removed with its listener.
            TransportError::Io(error)
                if matches!(error.kind(), io::ErrorKind::ConnectionRefused | io::ErrorKind::NotFound) =>
            {
                Self::Gone(error.to_string())
            }
            TransportError::Io(error) if is_refused_login(&error) => Self::Denied(error.to_string()),
            error => Self::Other(error.to_string()),
        }
    }
}

/// Returns `true` if a server has refused a login. Errors of the operating system do not count: they may be temporary,
/// as when the mode of a socket is not set yet.
pub(super) fn is_refused_login(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::PermissionDenied && error.raw_os_error().is_none()
}

impl From<SystemError> for Failure {
    fn from(error: SystemError) -> Self {
        match error {
            SystemError::Unauthorized { why } => Self::Refused(why.into()),
            SystemError::Connect { address, why } if address.parse().is_ok_and(|at: Address| at.is_of_closure()) => {
                Self::Other(why.into())
            }
            error => Self::Other(error.to_string()),
        }
    }
}

/// The reasons to refuse an incoming connection also end a dial.
impl From<RefusedReason> for Failure {
    fn from(reason: RefusedReason) -> Self {
        use RefusedReason::{Handshake, RejectedByPeer};
        match &reason {
            RejectedByPeer(Reject::NodeReplaced { actual })
            | Handshake(HandshakeError::NodeReplaced { actual, .. }) => Self::Replaced(*actual),
            RejectedByPeer(Reject::Duplicate | Reject::SelfConnection) => Self::Duplicate,
            RejectedByPeer(Reject::Unauthorized(_)) => Self::Denied(reason.to_string()),
            _ if !reason.is_about_identity() => Self::Other(reason.to_string()),
            Handshake(error) => Self::Refused(format!("refused the peer: {error}")),
            _ => Self::Refused(reason.to_string()),
        }
    }
}

/// Returns the error for calls that wait for a connection that could not be made.
pub(super) fn not_connected(tried: &str, why: String) -> SystemError {
    SystemError::Connect { address: tried.into(), why: why.into() }
}

/// Returns the error for calls that wait for a connection, if one node did not accept the other's identity.
pub(super) fn unauthorized(tried: &str, why: String) -> SystemError {
    SystemError::Unauthorized { why: format!("{tried}: {why}").into() }
}
