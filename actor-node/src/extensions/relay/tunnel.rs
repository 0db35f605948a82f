//! A connection that other nodes relay.

use std::{
    collections::VecDeque,
    pin::Pin,
    sync::{Arc, OnceLock},
    task::{Context, Poll, ready},
};

use actor_core::{NodeId, SystemError};
use actor_transport::{
    __private::{Carries, Proven, next_message},
    Connection, Proof, Receiver, Sender, TransportError,
};
use actor_wire::runtime::JoinHandle;
use bytes::{Bytes, BytesMut};
use tokio::sync::mpsc;

use super::{
    packet::{Hops, Packet, TunnelNumber, send_packet},
    tunnels::{IncomingPacket, PACKETS_MAX, TunnelEnd, Tunnels},
};
use crate::node::{PeerLink, extension::Extension};

/// Maximum length of a packet, in bytes.
const PACKET_LENGTH: usize = 32 * 1024;
/// More than the route and the other fields of a packet take, in bytes.
const PACKET_OVERHEAD: u64 = 256;

struct TunnelReceiver {
    link: Arc<PeerLink>,
    end: Arc<TunnelEnd>,
    incoming: mpsc::Receiver<IncomingPacket>,
}

struct TunnelSender {
    /// The link to the first node on the route.
    link: Arc<PeerLink>,
    /// The nodes from this one to the other end.
    route: Vec<NodeId>,
    end: Arc<TunnelEnd>,
    /// For each packet that may be in flight, the task that waits for its answer.
    in_flight: Vec<JoinHandle<()>>,
}

/// Creates this node's end of a tunnel.
///
/// # Errors
/// [`SystemError::Overloaded`] if there are too many tunnels.
pub(super) fn open(
    link: Arc<PeerLink>,
    route: Vec<NodeId>,
    number: TunnelNumber,
) -> Result<Box<dyn Connection>, SystemError> {
    let to = route.last().copied().unwrap_or(link.inner.id);
    let end = Arc::new(TunnelEnd { to, relay: link.peer(), number, failure: OnceLock::new() });
    let incoming = Tunnels::of(&link.inner).open(&end, link.inner.limits.connections_per_listener_max)?;
    let proven =
        Proven { proof: Proof::Relayed { node: to, is_relay_trusted: link.is_trusted() }, channel_binding: None };
    let remote = format!("relay {}", link.peer());
    let receiver = TunnelReceiver { link: link.clone(), end: end.clone(), incoming };
    let sender = TunnelSender { link, route, end, in_flight: Vec::new() };
    // Each connection on the route protects the data, by itself or with checksums.
    Ok(Carries::INTACT.established(remote, (Box::new(receiver), Box::new(sender)), proven))
}

impl Receiver for TunnelReceiver {
    fn poll_receive(&mut self, cx: &mut Context<'_>, into: &mut BytesMut) -> Poll<Result<usize, TransportError>> {
        match ready!(self.incoming.poll_recv(cx)) {
            Some((bytes, reply)) => {
                into.extend_from_slice(&bytes);
                // Answered only now that it is read, so a slow reader holds the sender back.
                reply.send(Ok(Hops(None)));
                Poll::Ready(Ok(bytes.len()))
            }
            None => match self.end.failure.get() {
                Some(why) => Poll::Ready(Err(TransportError::Other(why.clone()))),
                None => Poll::Ready(Ok(0)),
            },
        }
    }
}

impl Drop for TunnelReceiver {
    fn drop(&mut self) {
        Tunnels::of(&self.link.inner).remove(&self.end);
    }
}

impl TunnelSender {
    /// Returns how many bytes fit into a message for the first relay.
    fn packet_length(&self) -> usize {
        let limit = self.link.session.peek(|session| session.agreed().message_length_max);
        usize::try_from(limit.saturating_sub(PACKET_OVERHEAD)).unwrap_or(PACKET_LENGTH).clamp(1, PACKET_LENGTH)
    }

    /// Sends one packet. A task awaits its answer, and fails the tunnel if that is an error.
    fn send(&mut self, bytes: Bytes) {
        let packet = Packet::Data { route: self.route.clone(), tunnel: self.end.number };
        let inner = self.link.inner.clone();
        let end = self.end.clone();
        let answer = send_packet(&self.link, packet, bytes);
        self.in_flight.push(self.link.inner.runtimes.serve(Box::pin(async move {
            if let Err(error) = answer.await {
                Tunnels::of(&inner).fail(&end, format!("node {}, which relays to it, says: {error}", end.relay));
            }
        })));
    }
}

impl Sender for TunnelSender {
    fn poll_send(&mut self, cx: &mut Context<'_>, batch: &mut VecDeque<Bytes>) -> Poll<Result<(), TransportError>> {
        loop {
            if let Some(why) = self.end.failure.get() {
                return Poll::Ready(Err(TransportError::Other(why.clone())));
            }
            if batch.is_empty() {
                return Poll::Ready(Ok(()));
            }
            if self.in_flight.len() < PACKETS_MAX {
                if let Some(packet) = next_packet(batch, self.packet_length()) {
                    self.send(packet);
                }
                continue;
            }
            self.in_flight.retain_mut(|answer| Pin::new(answer).poll(cx).is_pending());
            if self.in_flight.len() >= PACKETS_MAX {
                return Poll::Pending;
            }
        }
    }

    fn poll_close(&mut self, _: &mut Context<'_>) -> Poll<Result<(), TransportError>> {
        if self.end.failure.get().is_none() {
            // An empty packet means the end of the stream.
            self.send(Bytes::new());
        }
        Poll::Ready(Ok(()))
    }
}

/// Takes as much from the front of `batch` as fits into a packet.
fn next_packet(batch: &mut VecDeque<Bytes>, length: usize) -> Option<Bytes> {
    let first = next_message(batch, length)?;
    if first.len() == length || batch.is_empty() {
        return Some(first);
    }
    // The next piece does not fit, so its beginning fills the packet.
    let mut packet = BytesMut::from(first);
    packet.extend_from_slice(&next_message(batch, length - packet.len()).unwrap_or_default());
    Some(packet.freeze())
}
