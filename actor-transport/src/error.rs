//! Errors of transports.

use std::io;

use crate::Refusal;

/// An error of a transport.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TransportError {
    /// The address is not valid for this transport.
    #[error("`{address}` is not an address of this transport: {why}")]
    Address {
        /// The address.
        address: String,
        /// What is wrong with it.
        why: String,
    },
    /// This side refused the peer's identity, without reading anything that the peer sent.
    #[error("refused the peer: {0}")]
    Refused(Refusal),
    /// The peer refused the identity of this side.
    #[error("refused by the peer: {0}")]
    RefusedByPeer(Refusal),
    /// The operating system reported an error.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// Any other error.
    #[error("{0}")]
    Other(String),
}
