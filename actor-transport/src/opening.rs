//! The first bytes of a connection, which show a client that speaks another protocol.

use std::io;

use actor_session::HandshakeError;

use crate::TransportError;

/// The first bytes that a client has sent.
#[derive(Debug, Default)]
pub struct Opening {
    /// As many as tell the protocols apart.
    pub bytes: [u8; 4],
    /// The number of bytes that have arrived.
    pub length: usize,
}

impl Opening {
    /// Replaces the error of a transport's handshake, if the client has not begun as `expected`.
    #[must_use]
    pub fn explain(&self, error: TransportError, expected: &[u8]) -> TransportError {
        let start = self.bytes.get(..self.length).unwrap_or_default();
        let is_refusal = matches!(error, TransportError::Refused(_) | TransportError::RefusedByPeer(_));
        if is_refusal || start.starts_with(expected) || expected.starts_with(start) {
            return error;
        }
        io::Error::new(io::ErrorKind::InvalidData, HandshakeError::WrongMagic { start: start.to_vec() }).into()
    }
}
