//! The tunnels that end at this node: connections that other nodes relay.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, OnceLock},
};

use actor_core::{NodeId, SystemError};
use actor_wire::lock;
use bytes::Bytes;
use tokio::sync::mpsc;

use super::packet::{Hops, TunnelNumber};
use crate::node::calls::operation::Responder;

/// Maximum number of packets from one end that the other end has not taken yet.
pub(super) const PACKETS_MAX: usize = 8;

/// The tunnels that end at this node, by the node at the other end.
#[derive(Default)]
pub(crate) struct Tunnels(Mutex<HashMap<(NodeId, TunnelNumber), TunnelEntry>>);

struct TunnelEntry {
    end: Arc<TunnelEnd>,
    incoming: mpsc::Sender<IncomingPacket>,
}

/// Bytes from the other end, and the handler that answers them once they are read.
pub(super) type IncomingPacket = (Bytes, Responder<Hops>);

/// This node's end of a tunnel.
pub(super) struct TunnelEnd {
    /// The node at the other end.
    pub(super) to: NodeId,
    /// The first node on the way there.
    pub(super) relay: NodeId,
    pub(super) number: TunnelNumber,
    /// Why the tunnel has failed.
    pub(super) failure: OnceLock<String>,
}

impl Tunnels {
    /// Adds this node's end of a tunnel. Returns what receives its packets.
    ///
    /// # Errors
    /// [`SystemError::Overloaded`] if there are `limit` tunnels already.
    pub(super) fn open(
        &self,
        end: &Arc<TunnelEnd>,
        limit: usize,
    ) -> Result<mpsc::Receiver<IncomingPacket>, SystemError> {
        let mut tunnels = lock(&self.0);
        if tunnels.len() >= limit {
            return Err(SystemError::Overloaded {
                what: format!("{limit} connections through other nodes (see `Limits::connections_per_listener_max`)")
                    .into(),
            });
        }
        let (incoming, receiver) = mpsc::channel(PACKETS_MAX);
        tunnels.insert((end.to, end.number), TunnelEntry { end: end.clone(), incoming });
        Ok(receiver)
    }

    /// Delivers bytes that have arrived over a route.
    pub(super) fn receive(&self, route: &[NodeId], number: TunnelNumber, bytes: Bytes, reply: Responder<Hops>) {
        // If the other end has opened the tunnel, this one has not, and vice versa.
        let number = TunnelNumber { is_openers: !number.is_openers, ..number };
        let from = route.first().copied();
        let incoming = from.and_then(|from| Some(lock(&self.0).get(&(from, number))?.incoming.clone()));
        // Bytes that cannot be taken are dropped along with their reply, which reports the failure.
        if let Some(incoming) = incoming {
            let _ = incoming.try_send((bytes, reply));
        }
    }

    /// Fails the tunnels through a peer to which the connection was lost.
    pub(super) fn lost(&self, peer: NodeId, why: &str) {
        let of_peer = |tunnel: &&TunnelEntry| tunnel.end.relay == peer;
        let lost: Vec<_> = lock(&self.0).values().filter(of_peer).map(|tunnel| tunnel.end.clone()).collect();
        for end in lost {
            self.fail(&end, format!("lost node {peer}, which relays to it: {why}"));
        }
    }

    pub(super) fn fail(&self, end: &TunnelEnd, why: String) {
        let _ = end.failure.set(why);
        self.remove(end);
    }

    /// Removes a tunnel. This also ends the receiver's stream, because nothing more can arrive.
    pub(super) fn remove(&self, end: &TunnelEnd) {
        let removed = lock(&self.0).remove(&(end.to, end.number));
        drop(removed);
    }
}
