//! The ports of a socket's peers. A host reports that one is closed when a packet reaches it after its process has ended.
#![cfg_attr(not(any(target_os = "linux", target_os = "android")), allow(dead_code, reason = "only Linux reports them"))]

use std::{
    collections::HashMap,
    net::{IpAddr, SocketAddr},
    sync::{Arc, Mutex},
};

use actor_wire::lock;
use tokio::{sync::SetOnce, time::Instant};

/// Set once a peer's port is known to be closed, and all that the peer has sent was read from the socket.
pub(crate) type PortClosed = Arc<SetOnce<()>>;

/// The beginning of a packet that identifies it: a byte of flags, and the peer's connection id (RFC 8999, section 5.2).
pub(crate) const QUOTE_LENGTH: usize = 9;

/// The peers whose ports are watched.
#[derive(Default)]
pub(crate) struct PeerPorts(Mutex<HashMap<(IpAddr, u16), PeerPort>>);

struct PeerPort {
    /// The connection id in the latest packet to the peer.
    sent_id: Option<[u8; QUOTE_LENGTH - 1]>,
    /// When the latest packet has come from there. Only a listener notes that.
    heard: Instant,
    closed: PortClosed,
}

impl PeerPorts {
    /// Watches a port until the result is dropped. Of several connections with one port, only the latest is notified.
    pub(crate) fn watch(self: &Arc<Self>, address: SocketAddr) -> PortWatch {
        let closed = PortClosed::default();
        lock(&self.0).insert(key(address), PeerPort { sent_id: None, heard: Instant::now(), closed: closed.clone() });
        PortWatch { peers: self.clone(), address, closed }
    }

    /// Notes a packet for a peer. Returns `false` if its port is closed: a host sends few reports, so none must be wasted.
    pub(crate) fn note_packet(&self, to: SocketAddr, packet: &[u8]) -> bool {
        let mut peers = lock(&self.0);
        let Some(peer) = peers.get_mut(&key(to)) else { return true };
        peer.sent_id = connection_id(packet);
        !peer.closed.initialized()
    }

    /// Notes a packet from a peer.
    pub(crate) fn note_arrival(&self, from: SocketAddr) {
        if let Some(peer) = lock(&self.0).get_mut(&key(from)) {
            peer.heard = Instant::now();
        }
    }

    /// Returns `true` if `quote` is the beginning of a recent packet to this peer.
    pub(crate) fn was_sent(&self, to: SocketAddr, quote: &[u8]) -> bool {
        let Some(id) = connection_id(quote) else { return false };
        lock(&self.0).get(&key(to)).is_some_and(|peer| peer.sent_id == Some(id))
    }

    /// Returns what notifies the watcher of a port, if it has one.
    pub(crate) fn watcher(&self, address: SocketAddr) -> Option<PortClosed> {
        lock(&self.0).get(&key(address)).map(|peer| peer.closed.clone())
    }
}

/// Leaves out the flow label and the scope of IPv6, in which a report may differ.
fn key(address: SocketAddr) -> (IpAddr, u16) {
    (address.ip().to_canonical(), address.port())
}

fn connection_id(packet: &[u8]) -> Option<[u8; QUOTE_LENGTH - 1]> {
    packet.get(1..QUOTE_LENGTH)?.try_into().ok()
}

/// Watches the port of one peer.
pub(crate) struct PortWatch {
    peers: Arc<PeerPorts>,
    pub(crate) address: SocketAddr,
    pub(crate) closed: PortClosed,
}

impl PortWatch {
    /// Returns when a listener has last received a packet from the port.
    pub(crate) fn heard(&self) -> Option<Instant> {
        lock(&self.peers.0).get(&key(self.address)).map(|peer| peer.heard)
    }
}

impl Drop for PortWatch {
    fn drop(&mut self) {
        let mut peers = lock(&self.peers.0);
        let key = key(self.address);
        if peers.get(&key).is_some_and(|peer| Arc::ptr_eq(&peer.closed, &self.closed)) {
            peers.remove(&key);
        }
    }
}
