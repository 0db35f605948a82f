//! A connection that other nodes relay.

use std::{
    collections::VecDeque,
    sync::Arc,
    task::{Context, Poll, ready},
};

use actor_core::{NodeId, SystemError};
use bytes::{Bytes, BytesMut};
use tokio::sync::mpsc;

use super::{
    packet::{Hops, Packet, TunnelNumber, send_packet},
    tunnels::{IncomingPacket, TunnelEnd, Tunnels},
};
use crate::{
    Proof,
    node::{Link, extension::Extension},
    transport::{
        Connection, Receiver, Sender, TransportError,
        connection::{Carries, Proven},
    },
};

/// Maximum length of a packet, in bytes.
const PACKET_LENGTH: usize = 32 * 1024;

struct TunnelReceiver {
    link: Arc<Link>,
    end: Arc<TunnelEnd>,
    incoming: mpsc::Receiver<IncomingPacket>,
}

struct TunnelSender {
    /// The link to the first node on the route.
    link: Arc<Link>,
    /// The nodes from this one to the other end.
    route: Vec<NodeId>,
    end: Arc<TunnelEnd>,
}

/// Creates this node's end of a tunnel.
///
/// # Errors
/// [`SystemError::Overloaded`] if there are too many tunnels.
pub(super) fn open(
    link: Arc<Link>,
    route: Vec<NodeId>,
    number: TunnelNumber,
) -> Result<Box<dyn Connection>, SystemError> {
    let to = route.last().copied().unwrap_or(link.inner.id);
    let end = Arc::new(TunnelEnd::new(to, link.peer(), number));
    let incoming = Tunnels::of(&link.inner).open(&end, link.inner.limits.connections_per_listener_max)?;
    let has_certificates = link.identity.get().is_some_and(|relay| *relay.proof() != Proof::None);
    let proven = Proven { proof: Proof::Relayed { node: to, has_certificates }, channel_binding: None };
    let remote = format!("relay {}", link.peer());
    let receiver = TunnelReceiver { link: link.clone(), end: end.clone(), incoming };
    // Each connection on the route protects the data, by itself or with checksums.
    Ok(Carries::INTACT.established(remote, (Box::new(receiver), Box::new(TunnelSender { link, route, end })), proven))
}

impl Receiver for TunnelReceiver {
    fn poll_receive(&mut self, cx: &mut Context<'_>, into: &mut BytesMut) -> Poll<Result<usize, TransportError>> {
        match ready!(self.incoming.poll_recv(cx)) {
            Some((bytes, reply)) => {
                into.extend_from_slice(&bytes);
                reply.send(Ok(Hops(None)));
                Poll::Ready(Ok(bytes.len()))
            }
            None => Poll::Ready(self.end.failure().map_or(Ok(0), |why| Err(TransportError::Other(why.clone())))),
        }
    }
}

impl Drop for TunnelReceiver {
    fn drop(&mut self) {
        Tunnels::of(&self.link.inner).remove(&self.end);
    }
}

impl TunnelSender {
    fn send(&self, bytes: Bytes) {
        self.end.sent();
        let packet = Packet::Data { route: self.route.clone(), tunnel: self.end.number };
        let (inner, end) = (self.link.inner.clone(), self.end.clone());
        let answer = send_packet(&self.link, packet, bytes);
        self.link.inner.runtimes.serve(Box::pin(async move {
            if let Err(error) = answer.await {
                Tunnels::of(&inner).fail(&end, format!("node {}, which relays to it, says: {error}", end.relay));
            }
            end.answered();
        }));
    }
}

impl Sender for TunnelSender {
    fn poll_send(&mut self, cx: &mut Context<'_>, batch: &mut VecDeque<Bytes>) -> Poll<Result<(), TransportError>> {
        loop {
            if let Some(why) = self.end.failure() {
                return Poll::Ready(Err(TransportError::Other(why.clone())));
            }
            if batch.is_empty() {
                return Poll::Ready(Ok(()));
            }
            if !self.end.has_room(cx) {
                return Poll::Pending;
            }
            self.send(packet_of(batch));
        }
    }

    fn poll_close(&mut self, _: &mut Context<'_>) -> Poll<Result<(), TransportError>> {
        if self.end.failure().is_none() {
            self.send(Bytes::new());
        }
        Poll::Ready(Ok(()))
    }
}

/// Takes as much from the front of `batch` as fits into a packet.
fn packet_of(batch: &mut VecDeque<Bytes>) -> Bytes {
    let mut packet = BytesMut::new();
    while let Some(mut front) = batch.pop_front() {
        let room = PACKET_LENGTH - packet.len();
        let part = front.split_to(room.min(front.len()));
        if !front.is_empty() {
            batch.push_front(front);
        }
        if packet.is_empty() && (part.len() == PACKET_LENGTH || batch.is_empty()) {
            return part;
        }
        packet.extend_from_slice(&part);
        if packet.len() == PACKET_LENGTH {
            break;
        }
    }
    packet.freeze()
}
