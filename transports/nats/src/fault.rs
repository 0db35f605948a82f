//! Why a connection cannot be made, or has ended.

use std::{io, sync::Arc};

use actor_transport::TransportError;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Fault {
    /// The server has no subscriber for the subject.
    #[error("no node listens at this subject, or the node has gone")]
    Unanswered,
    #[error("the node does not accept the connection")]
    Refused,
    #[error("the peer has closed the connection")]
    Closed,
    /// NATS delivers at most once: it drops messages for clients that are too slow or were away.
    #[error("the NATS server lost messages of the peer: expected byte {expected}, received byte {received}")]
    Gap { expected: u64, received: u64 },
    #[error("the peer sent more than this node allowed")]
    Excess,
    #[error("a message is damaged, or is not from a node")]
    Foreign,
    #[error("the NATS server refused an operation: {0}")]
    Denied(Arc<str>),
    #[error("no random bits for a subject")]
    Random,
    #[error("lost the connection to the NATS server: {0}")]
    Server(Arc<str>),
}

impl From<Fault> for io::Error {
    fn from(fault: Fault) -> Self {
        let kind = match fault {
            Fault::Unanswered | Fault::Refused => io::ErrorKind::ConnectionRefused,
            Fault::Closed => io::ErrorKind::BrokenPipe,
            Fault::Gap { .. } | Fault::Excess | Fault::Foreign => io::ErrorKind::InvalidData,
            Fault::Denied(_) => io::ErrorKind::PermissionDenied,
            Fault::Server(_) => io::ErrorKind::ConnectionReset,
            Fault::Random => io::ErrorKind::Other,
        };
        Self::new(kind, fault)
    }
}

impl From<Fault> for TransportError {
    fn from(fault: Fault) -> Self {
        Self::Io(fault.into())
    }
}
