//! The record of each known node, and the limits on how many are kept. `peers.rs` has the lock.

use std::{collections::BTreeMap, sync::Arc};

use actor_core::{NodeId, SystemError};
use actor_transport::Address;
use actor_wire::Instant;

use crate::{link::session_order::SessionOrders, node::PeerLink, protocol::PeerHello};

/// As what a node knows the id that a guest claims.
#[derive(Clone, Copy)]
pub(crate) enum KnownAs {
    Nothing,
    /// A node without an address.
    Node,
    /// A node that this one can dial.
    Server,
    Member,
}

/// Maximum number of known nodes. When it is reached, those without a link are forgotten.
const PEERS_MAX: usize = 65_536;
/// Maximum number of nodes known only by hearsay: from an introduction, or from a connection that they made. When it is
/// reached, those without a link are forgotten. Nodes that the user has named, that this node has dialed or has
/// references to are kept.
const HEARSAY_MAX: usize = 8192;
/// Maximum number of addresses remembered for one node.
pub(super) const ADDRESSES_MAX: usize = 16;

#[derive(Default)]
pub(super) struct PeerTable {
    /// Boxed, because the map makes room for eleven entries at once, and a client often knows a single node.
    pub(super) peers: BTreeMap<NodeId, Box<KnownNode>>,
    pub(super) orders: SessionOrders,
    /// Number of peers known only by hearsay.
    pub(super) hearsay: usize,
    /// Number of members of the cluster.
    pub(super) members: usize,
    /// The number of peers that were left after room was last made. They have links, so the next search waits until the
    /// table has doubled.
    peers_left: usize,
    /// Like `peers_left`, for the peers that are known only by hearsay.
    hearsay_left: usize,
    /// Number of departures since departed peers were last looked for.
    pub(super) departures: usize,
    /// No node is forgotten before this time.
    pub(super) forget_next: Option<Instant>,
    pub(super) closed: bool,
}

impl PeerTable {
    /// Returns the entry of a node that is known by hearsay, and adds it if necessary.
    pub(super) fn heard_of(&mut self, node: NodeId) -> &mut KnownNode {
        if !self.peers.contains_key(&node) {
            self.make_room();
            if self.hearsay >= HEARSAY_MAX.max(2 * self.hearsay_left) {
                self.retain(|_, peer| peer.is_wanted);
                self.hearsay_left = self.hearsay;
            }
            self.hearsay += 1;
        }
        self.peers.entry(node).or_default()
    }

    /// Returns the entry of a node that this one has its own reason to know, and adds it if necessary.
    pub(super) fn wanted(&mut self, node: NodeId) -> &mut KnownNode {
        if !self.peers.contains_key(&node) {
            self.make_room();
            // A new entry begins as hearsay, and stops being that below.
            self.hearsay += 1;
        }
        let peer = self.peers.entry(node).or_default();
        if !peer.is_wanted {
            peer.is_wanted = true;
            self.hearsay -= 1;
        }
        peer
    }

    /// Returns the entry of a node that is remembered even after it has departed, and adds it if necessary.
    pub(super) fn named(&mut self, node: NodeId) -> &mut KnownNode {
        let peer = self.wanted(node);
        peer.is_named = true;
        peer.forget_at = None;
        peer
    }

    /// Forgets all nodes without a link, if the table is full.
    fn make_room(&mut self) {
        if self.peers.len() >= PEERS_MAX.max(2 * self.peers_left) {
            self.retain(|_, _| false);
            self.peers_left = self.peers.len();
        }
    }

    /// Forgets the nodes that have no link, except for those to `keep`.
    pub(super) fn retain(&mut self, keep: impl Fn(&NodeId, &KnownNode) -> bool) {
        self.peers.retain(|node, peer| peer.link.is_some() || keep(node, peer));
        self.hearsay = self.peers.values().filter(|peer| !peer.is_wanted).count();
        self.members = self.peers.values().filter(|peer| peer.is_member).count();
    }
}

#[derive(Default)]
pub(super) struct KnownNode {
    pub(super) addresses: Vec<Address>,
    /// The addresses that the peer, the membership or the user has called the peer's own. Others may be shared.
    pub(super) announced: Vec<Address>,
    /// The addresses that the peer itself has sent to this node. Only these are passed on with their queries.
    pub(super) advertised: Vec<Address>,
    pub(super) link: Option<Arc<PeerLink>>,
    /// `true` if this node has a reason of its own to know the peer. Otherwise, the peer is hearsay.
    pub(super) is_wanted: bool,
    /// `true` if the user or the membership has named the peer. It is then remembered after it has departed.
    pub(super) is_named: bool,
    /// `true` if the peer has made the first connection, and no other node has introduced it. It will do so again if
    /// it comes back, whereas nodes are introduced only once.
    pub(super) is_client: bool,
    /// Set once the peer has departed: the time from which it is forgotten, unless this node has references to it.
    pub(super) forget_at: Option<Instant>,
    /// `true` for a member of the cluster. The pauses between attempts to reach it stay short.
    pub(super) is_member: bool,
    /// `true` once a certificate has proven the peer's id. No server behind a proxy can claim that id then.
    pub(super) is_proven: bool,
    /// `true` if this node has trusted the peer on their latest connection.
    pub(super) is_trusted: bool,
    pub(super) replaced_by: Option<NodeId>,
    pub(super) had_session: bool,
    pub(super) failures: u32,
    /// The peer is not dialed before this time.
    pub(super) retry_at: Option<Instant>,
    /// The error of calls until `retry_at`, set if none of the peer's addresses had a listener.
    pub(super) gone: Option<SystemError>,
    pub(super) refusal: RefusalSpeed,
    /// `true` if the peer was found at an address, as a server is by its clients.
    pub(super) is_server: bool,
    /// `true` if the program has asked for the peer with `Node::connect`, or for the node that it has replaced.
    pub(super) is_requested: bool,
    /// `true` if the peer's latest connection has had a user. One that this node dials would have none, and would outlast a logout.
    pub(super) needs_login: bool,
    pub(super) dial: DialStage,
    /// Set once the present dial has dismissed the peer as a guest. Until that dial ends, the guest is not admitted again.
    pub(super) keeps_guest_out: bool,
}

impl KnownNode {
    /// Returns `true` if the node has never had a session, has no link, and is not a member.
    pub(super) fn is_unused(&self) -> bool {
        !self.had_session && self.link.is_none() && !self.is_member
    }

    /// Notes a new session, forgets earlier failures, and learns the addresses in the peer's hello.
    pub(super) fn session_began(&mut self, hello: &PeerHello) {
        self.had_session = true;
        self.forget_at = None;
        self.needs_login = false;
        self.clear_failures();
        self.learn_advertised(hello.addresses.iter().filter_map(|address| address.parse().ok()).collect());
    }

    /// Adds the addresses that the peer has sent as its own.
    pub(super) fn learn_advertised(&mut self, addresses: Vec<Address>) {
        self.learn_own(addresses.iter().cloned());
        self.advertised = addresses;
    }

    pub(super) fn clear_failures(&mut self) {
        self.failures = 0;
        self.retry_at = None;
        self.gone = None;
        self.replaced_by = None;
    }

    /// Adds addresses that are known to be the peer's own.
    pub(super) fn learn_own(&mut self, addresses: impl IntoIterator<Item = Address>) {
        for address in addresses {
            if self.announced.len() < ADDRESSES_MAX && !self.announced.contains(&address) {
                self.announced.push(address.clone());
            }
            self.learn([address]);
        }
    }

    /// Adds addresses at which the peer may be dialed, up to `ADDRESSES_MAX`. A direct one replaces all relays.
    pub(super) fn learn(&mut self, addresses: impl IntoIterator<Item = Address>) {
        for address in addresses {
            // Relays are used only if no direct address is known.
            let is_relay = |address: &Address| address.through().is_some();
            if !is_relay(&address) {
                self.addresses.retain(|known| !is_relay(known));
            } else if !self.addresses.iter().all(is_relay) {
                continue;
            }
            if self.addresses.len() < ADDRESSES_MAX && !self.addresses.contains(&address) {
                self.addresses.push(address);
            }
        }
    }
}

/// How long it takes to learn that a peer's addresses have no listener.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum RefusalSpeed {
    #[default]
    Fast,
    /// Too long for calls to wait, as on Windows.
    Slow,
    /// Refusals are slow, and a dial is under way for which no call waits.
    Probing,
}

/// The state of the dial for a link that is not attached.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum DialStage {
    /// The dialer pauses, or waits for the peer to connect. Any connection from the peer is accepted.
    #[default]
    Waiting,
    /// A connection is being made. If the peer dials at the same time, one of the two connections survives.
    UnderWay,
    /// The peer's connection was accepted, so none has to be made.
    Accepted,
}
