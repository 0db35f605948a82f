//! The tunnels that end at this node: connections that other nodes relay.

use std::{
    collections::{HashMap, HashSet},
    sync::{Arc, Mutex, OnceLock},
};

use actor_core::{NodeId, SystemError};
use actor_wire::lock;
use bytes::Bytes;
use tokio::sync::mpsc;

use super::packet::{Hops, TunnelNumber};
use crate::operations::operation::Responder;

/// Maximum number of packets from one end that the other end has not taken yet.
pub(super) const PACKETS_MAX: usize = 8;

/// The tunnels that end at this node.
#[derive(Default)]
pub(crate) struct Tunnels(Mutex<TunnelTable>);

/// The node at the other end of a tunnel, and the tunnel's number.
type TunnelKey = (NodeId, TunnelNumber);

#[derive(Default)]
struct TunnelTable {
    entries: HashMap<TunnelKey, TunnelEntry>,
    /// The tunnels through each peer.
    by_relay: HashMap<NodeId, HashSet<TunnelKey>>,
}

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
        if tunnels.entries.len() >= limit {
            return Err(SystemError::Overloaded {
                what: format!("{limit} connections through other nodes (see `Limits::connections_per_listener_max`)")
                    .into(),
            });
        }
        let (incoming, receiver) = mpsc::channel(PACKETS_MAX);
        let key = (end.to, end.number);
        tunnels.remove(&key);
        tunnels.entries.insert(key, TunnelEntry { end: end.clone(), incoming });
        tunnels.by_relay.entry(end.relay).or_default().insert(key);
        Ok(receiver)
    }

    /// Delivers bytes that have arrived over a route, whose last node before this one is `relay`.
    pub(super) fn receive(
        &self,
        relay: NodeId,
        route: &[NodeId],
        number: TunnelNumber,
        bytes: Bytes,
        reply: Responder<Hops>,
    ) {
        // If the other end has opened the tunnel, this one has not, and vice versa.
        let number = TunnelNumber { is_openers: !number.is_openers, ..number };
        let from = route.first().copied();
        let incoming = from.and_then(|from| {
            let tunnels = lock(&self.0);
            let entry = tunnels.entries.get(&(from, number)).filter(|entry| entry.end.relay == relay)?;
            Some(entry.incoming.clone())
        });
        // Bytes that cannot be taken are dropped along with their reply, which reports the failure.
        if let Some(incoming) = incoming {
            let _ = incoming.try_send((bytes, reply));
        }
    }

    /// Fails the tunnels through a peer to which the connection was lost.
    pub(super) fn lost(&self, peer: NodeId, why: &str) {
        let lost = lock(&self.0).through(peer);
        for end in lost {
            self.fail(&end, format!("lost node {peer}, which relays to it: {why}"));
        }
    }

    /// Ends a tunnel with an error, which both of its halves report.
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

impl TunnelTable {
    fn through(&self, relay: NodeId) -> Vec<Arc<TunnelEnd>> {
        let keys = self.by_relay.get(&relay).into_iter().flatten();
        keys.filter_map(|key| Some(self.entries.get(key)?.end.clone())).collect()
    }

    fn remove(&mut self, key: &TunnelKey) -> Option<TunnelEntry> {
        let removed = self.entries.remove(key)?;
        if let Some(keys) = self.by_relay.get_mut(&removed.end.relay) {
            keys.remove(key);
            if keys.is_empty() {
                self.by_relay.remove(&removed.end.relay);
            }
        }
        Some(removed)
    }
}
