//! Recognizes a TCP connection whose bytes never leave the machine, and so need no checksum.
//!
//! A loopback address does not show that: it may belong to a proxy or a tunnel. So the two nodes compare their ports.

use std::net::SocketAddr;

use crate::wire::{Malformed, Put, Reader};

/// The ports of a connection between two loopback addresses, as one of its ends sees them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LoopbackPorts {
    own: u16,
    peer: u16,
}

impl LoopbackPorts {
    /// Returns the ports of a socket, if both of its addresses are loopback addresses.
    #[must_use]
    pub fn of(own: SocketAddr, peer: SocketAddr) -> Option<Self> {
        let is_loopback = [own, peer].iter().all(|socket| socket.ip().to_canonical().is_loopback());
        if is_loopback { Some(Self { own: own.port(), peer: peer.port() }) } else { None }
    }

    /// Returns the ports as the other end of the same connection sees them.
    pub(crate) fn mirrored(self) -> Self {
        Self { own: self.peer, peer: self.own }
    }

    pub(crate) fn read(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(Self { own: reader.u16("port")?, peer: reader.u16("port")? })
    }

    /// Writes the value of the hello's extension, with its length.
    pub(crate) fn put(self, out: &mut impl Put) {
        out.put_bytes([self.own, self.peer].map(u16::to_le_bytes).as_flattened());
    }
}
