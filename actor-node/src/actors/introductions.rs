//! Tells trusted peers where the nodes are that a message refers to. Other peers learn no addresses.

use std::{collections::BTreeMap, mem, sync::Mutex};

use actor_core::NodeId;
use actor_transport::Address;
use actor_wire::lock;

use crate::{
    PeerIdentity, connect::announced::retain_meaningful, link::origin::Side, node::PeerLink, protocol::Session,
};

/// The introductions for a link that has no connection yet, so that it is not known whether its peer is trusted.
#[derive(Default)]
struct WaitingIntroductions(Mutex<BTreeMap<NodeId, Vec<String>>>);

impl PeerLink {
    /// Tells the peer the addresses of these nodes, if it is trusted.
    pub(crate) fn introduce(&self, nodes: impl IntoIterator<Item = NodeId>) {
        if self.guest.is_some() {
            return;
        }
        for node in nodes {
            let addresses = self.inner.peers.addresses_to_pass_on(node);
            // An address that leads through a relay is of no use without the relay's own addresses.
            for relay in addresses.iter().filter_map(Address::through) {
                self.introduce_one(relay, &self.inner.peers.addresses_to_pass_on(relay));
            }
            self.introduce_one(node, &addresses);
        }
    }

    /// Sends the introductions that have waited for the connection, or drops them.
    pub(crate) fn end_waiting_introductions(&self, session: &mut Session) {
        let waiting = mem::take(&mut *lock(&self.state::<WaitingIntroductions>().0));
        if self.is_trusted() {
            for (node, addresses) in waiting {
                session.introduce(node, &addresses);
            }
        }
    }

    /// Returns all addresses of this node if a trusted server has not had them in its hello, because some have secrets.
    pub(crate) fn addresses_after_hello(&self, peer: &PeerIdentity, side: Side) -> Vec<String> {
        let all = &self.inner.connector.shown_to_trusted;
        let has_secrets = all.iter().any(|address| address.without_secrets() != *address);
        if !has_secrets || peer.is_guest() || matches!(side, Side::Acceptor { .. }) {
            return Vec::new();
        }
        let mut addresses = all.iter().map(Address::to_string).collect();
        retain_meaningful(&mut addresses, peer.remote(), peer.proof());
        addresses
    }

    fn introduce_one(&self, node: NodeId, addresses: &[Address]) {
        // The peer would try to reach a guest through this node.
        if node == self.peer() || node == self.inner.id || self.inner.guests.by_alias.get(&node).is_some() {
            return;
        }
        let addresses: Vec<_> = addresses.iter().map(Address::to_string).collect();
        self.with(|session| {
            if self.is_trusted() {
                session.introduce(node, &addresses);
            } else if !session.is_attached() {
                lock(&self.state::<WaitingIntroductions>().0).insert(node, addresses);
            }
        });
    }
}
