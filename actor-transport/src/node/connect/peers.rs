//! The nodes that are known, the links to them, and their addresses.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use actor_core::{NodeId, SystemError, later};
use actor_wire::{Instant, lock, now};

use super::tokens::has_lost;
use crate::{
    Address,
    node::{
        Inner, PeerLink,
        link::{
            session_order::{SessionOrder, SessionOrders},
            writer,
        },
    },
    protocol::{PeerHello, Reject, Session, SessionStats},
};

/// Maximum number of known nodes. When it is reached, those without a link are forgotten.
const PEERS_MAX: usize = 65_536;
/// Maximum number of nodes known only by hearsay: from an introduction, or from a connection that they made. When it is
/// reached, those without a link are forgotten. Nodes that the user has named, that this node has dialed or has
/// references to are kept.
const HEARSAY_MAX: usize = 8192;
/// The table is searched for peers to forget each time that a sixteenth of its peers have departed.
const DEPARTED_SHARE: usize = 16;
/// The longest pause between attempts to reach a member of the cluster, so that calls succeed soon after a partition
/// ends. Also applies to addresses without a listener, because such an attempt is short.
const SHORT_PAUSE_MAX: Duration = Duration::from_millis(500);
/// How far `backoff_min` can raise that pause for addresses without a listener. Calls fail at once until it has passed.
const GONE_PAUSE_MAX: Duration = Duration::from_secs(5);
/// Calls do not wait for a refusal that has taken this long before.
const SLOW_REFUSAL_MIN: Duration = Duration::from_secs(1);
/// Maximum number of addresses remembered for one node.
const ADDRESSES_MAX: usize = 16;

/// The table of known nodes. Its lock also decides which of two connections to a node survives.
#[derive(Default)]
pub(crate) struct Peers {
    table: Mutex<PeerTable>,
}

#[derive(Default)]
struct PeerTable {
    peers: BTreeMap<NodeId, KnownNode>,
    orders: SessionOrders,
    /// Number of peers known only by hearsay.
    hearsay: usize,
    /// Number of members of the cluster.
    members: usize,
    /// The number of peers that were left after room was last made. They have links, so the next search waits until the
    /// table has doubled.
    peers_left: usize,
    /// Like `peers_left`, for the peers that are known only by hearsay.
    hearsay_left: usize,
    /// Number of departures since departed peers were last looked for.
    departures: usize,
    /// No node is forgotten before this time.
    forget_next: Option<Instant>,
    closed: bool,
}

#[derive(Default)]
struct KnownNode {
    addresses: Vec<Address>,
    /// The addresses that the peer, the membership or the user has called the peer's own. Others may be shared.
    announced: Vec<Address>,
    link: Option<Arc<PeerLink>>,
    /// `true` if this node has a reason of its own to know the peer. Otherwise, the peer is hearsay.
    is_wanted: bool,
    /// `true` if the user or the membership has named the peer. It is then remembered after it has departed.
    is_named: bool,
    /// `true` if the peer has made the first connection, and no other node has introduced it. It will do so again if
    /// it comes back, whereas nodes are introduced only once.
    is_client: bool,
    /// Set once the peer has departed: the time from which it is forgotten, unless this node has references to it.
    forget_at: Option<Instant>,
    /// `true` for a member of the cluster. The pauses between attempts to reach it stay short.
    is_member: bool,
    replaced_by: Option<NodeId>,
    /// Number of sessions with the peer so far. Tells a dial that crossed this node's own from one after a lost
    /// connection.
    sessions: u64,
    failures: u32,
    /// The peer is not dialed before this time.
    retry_at: Option<Instant>,
    /// The error of calls until `retry_at`, set if none of the peer's addresses had a listener.
    gone: Option<SystemError>,
    refusal: RefusalSpeed,
    /// `true` if the peer was found at an address, as a server is by its clients.
    is_server: bool,
    /// `true` if the peer's latest connection has had a user. One that this node dials would have none, and would outlast a logout.
    needs_login: bool,
    dial: DialStage,
}

/// How long it takes to learn that a peer's addresses have no listener.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum RefusalSpeed {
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

/// What is known about the relation of a node to one of its addresses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ownership {
    /// The node is a member, and announces the address.
    OfMember,
    /// The node is a member, and announces other addresses.
    NotOfMember,
    /// The node announces the address.
    Announced,
    /// The node has answered there, or is said to. It may be the address of a load balancer.
    Unknown,
}

/// The link for a connection that was accepted. Its writer runs.
pub(crate) struct AcceptedLink {
    pub(crate) link: Arc<PeerLink>,
    /// The link that it replaces.
    pub(crate) superseded: Option<Arc<PeerLink>>,
}

/// Information about a known node.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct PeerInfo {
    /// The node's id.
    pub id: NodeId,
    /// The node's known addresses.
    pub addresses: Vec<Address>,
    /// `true` if there is a connection to the node.
    pub connected: bool,
    /// Statistics of the session, such as calls, bytes and anomalies. Present while there is a connection or one is
    /// being made.
    pub session: Option<SessionStats>,
}

impl Peers {
    /// Returns the link to a node, and `true` if it was created just now.
    pub(crate) fn link(&self, inner: &Arc<Inner>, node: NodeId) -> Result<(Arc<PeerLink>, bool), SystemError> {
        let mut table = lock(&self.table);
        if table.closed {
            return Err(SystemError::ShuttingDown);
        }
        let PeerTable { peers, orders, .. } = &mut *table;
        let peer = peers.get_mut(&node).ok_or(SystemError::UnknownNode { node })?;
        if let Some(new) = peer.replaced_by {
            return Err(SystemError::NodeReplaced { old: node, new });
        }
        if let Some(link) = &peer.link {
            if peer.refusal == RefusalSpeed::Probing
                && let Some(error) = &peer.gone
            {
                return Err(error.clone());
            }
            return Ok((link.clone(), false));
        }
        if peer.addresses.is_empty() || (peer.needs_login && !peer.is_member) {
            return Err(SystemError::UnknownNode { node });
        }
        if let Some(error) = &peer.gone
            && let Some(retry_at) = peer.retry_at
            && now() < retry_at
        {
            return Err(error.clone());
        }
        let link = PeerLink::new(inner, node, None, SessionOrder::next(orders, node));
        peer.link = Some(link.clone());
        peer.dial = DialStage::Waiting;
        Ok((link, true))
    }

    /// Returns `true` if there is a connection, or one is being made.
    pub(crate) fn has_links(&self) -> bool {
        lock(&self.table).peers.values().any(|peer| peer.link.is_some())
    }

    /// Makes a connection the link to its node, unless there is another one. `wins` says whether it goes before a dial of
    /// this node that is under way.
    pub(crate) fn take_connection(
        &self,
        inner: &Arc<Inner>,
        hello: &PeerHello,
        wins: bool,
    ) -> Result<AcceptedLink, Reject> {
        // A guest must not keep a node out by claiming its id.
        inner.dismiss_guest(hello.node);
        let mut table = lock(&self.table);
        if table.closed {
            return Err(Reject::ShuttingDown);
        }
        if !table.peers.contains_key(&hello.node) {
            table.heard_of(hello.node).is_client = true;
        }
        let PeerTable { peers, orders, .. } = &mut *table;
        let peer = peers.entry(hello.node).or_default();
        let mut superseded = None;
        // The existing link, if it still waits for a connection and can take this one.
        let known = match peer.link.take() {
            Some(link) if link.guest.is_some() => {
                peer.link = Some(link);
                return Err(Reject::Duplicate);
            }
            // Another thread may be about to attach an accepted connection.
            Some(link) if link.is_attached() || (peer.dial == DialStage::Accepted && !link.is_closed()) => {
                if !has_lost(hello, link.token_of_peer(), peer.sessions) {
                    peer.link = Some(link);
                    return Err(Reject::Duplicate);
                }
                superseded = Some(link);
                None
            }
            Some(link) if link.is_closed() => None,
            Some(link) if peer.dial != DialStage::UnderWay || wins => Some(link),
            Some(link) => {
                peer.link = Some(link);
                return Err(Reject::Duplicate);
            }
            None => None,
        };
        let is_new = known.is_none();
        let link =
            known.unwrap_or_else(|| PeerLink::new(inner, hello.node, None, SessionOrder::next(orders, hello.node)));
        peer.link = Some(link.clone());
        peer.dial = DialStage::Accepted;
        peer.session_began(hello);
        drop(table);
        if is_new {
            writer::start(&link);
        }
        Ok(AcceptedLink { link, superseded })
    }

    /// Makes a connection the link to a guest. It replaces an earlier one only if the guest has proved to be the same.
    pub(crate) fn take_guest(
        &self,
        inner: &Arc<Inner>,
        hello: &PeerHello,
        user: Option<&Arc<str>>,
    ) -> Result<AcceptedLink, Reject> {
        let mut table = lock(&self.table);
        if table.closed {
            return Err(Reject::ShuttingDown);
        }
        // A guest has an entry only while it has a link. Any other entry belongs to a node, whose id the guest must not
        // take.
        let is_other = |peer: &KnownNode| peer.link.as_ref().is_none_or(|link| link.guest.is_none());
        let is_id_taken = table.peers.get(&hello.node).is_some_and(is_other);
        let guest = inner.admit_guest(hello, user, is_id_taken)?;
        let link = PeerLink::new(inner, hello.node, Some(guest), SessionOrder::next(&table.orders, hello.node));
        let superseded = table.heard_of(hello.node).link.replace(link.clone());
        drop(table);
        writer::start(&link);
        Ok(AcceptedLink { link, superseded })
    }

    /// Records that a peer has logged in. It is dialed only if it is a member, or if the program connects to its address.
    pub(super) fn require_login(&self, node: NodeId) {
        if let Some(peer) = lock(&self.table).peers.get_mut(&node) {
            peer.needs_login = true;
        }
    }

    /// Records that a dialed connection has succeeded.
    pub(crate) fn connected(&self, hello: &PeerHello) {
        lock(&self.table).wanted(hello.node).session_began(hello);
    }

    /// Gives up the attempt to connect this link, so that the next call starts a new one. Returns `false` if the peer's
    /// connection was accepted in the meantime.
    pub(crate) fn give_up(&self, link: &Arc<PeerLink>) -> bool {
        let gives_up = self.set_dial(link, DialStage::Waiting).is_some();
        if gives_up {
            self.lost(link);
        }
        gives_up
    }

    /// Records whether a connection is being made for this link. Returns the number of sessions so far, or `None` if the
    /// peer's connection was accepted, so that no dial is needed.
    pub(super) fn set_dial(&self, link: &Arc<PeerLink>, dial: DialStage) -> Option<u64> {
        match lock(&self.table).peers.get_mut(&link.peer()) {
            Some(peer)
                if peer.dial != DialStage::Accepted
                    && peer.link.as_ref().is_some_and(|known| Arc::ptr_eq(known, link)) =>
            {
                peer.dial = dial;
                Some(peer.sessions)
            }
            _ => None,
        }
    }

    /// Records that the node has just answered at this address. The next dial starts there, without a pause.
    pub(crate) fn answered(&self, node: NodeId, address: &Address) {
        let mut table = lock(&self.table);
        let peer = table.named(node);
        peer.is_server = true;
        peer.needs_login = false;
        peer.clear_failures();
        peer.addresses.retain(|known| known != address);
        peer.addresses.insert(0, address.clone());
        peer.addresses.truncate(ADDRESSES_MAX);
    }

    /// Forgets the addresses of a node for which `is_kept` returns `false`.
    pub(crate) fn retain_addresses(&self, node: NodeId, is_kept: impl Fn(&Address) -> bool) {
        if let Some(peer) = lock(&self.table).peers.get_mut(&node) {
            peer.addresses.retain(is_kept);
        }
    }

    /// Records that a node was restarted and has a new id.
    pub(crate) fn replaced(&self, old: NodeId, new: NodeId) {
        if let Some(peer) = lock(&self.table).peers.get_mut(&old) {
            peer.replaced_by = Some(new);
        }
    }

    /// Removes a link that has failed or was lost.
    pub(crate) fn lost(&self, link: &Arc<PeerLink>) {
        let mut table = lock(&self.table);
        let Some(peer) = table.peers.get_mut(&link.peer()) else { return };
        if !peer.link.as_ref().is_some_and(|known| Arc::ptr_eq(known, link)) {
            return;
        }
        peer.link = None;
        // A client that cannot be dialed is unknown until it connects again, whether or not there are references to it.
        if peer.addresses.is_empty() && !peer.is_member && peer.replaced_by.is_none() {
            if !peer.is_wanted {
                table.hearsay -= 1;
            }
            table.peers.remove(&link.peer());
        }
    }

    /// Schedules when a peer is forgotten: at once if it `has_ended`, and after `time` if it is a client that has lost
    /// its connection. A peer that the user or the membership has named is kept.
    pub(crate) fn departed(&self, node: NodeId, has_ended: bool, time: Duration) {
        let mut table = lock(&self.table);
        let Some(peer) = table.peers.get_mut(&node) else { return };
        let may_be_forgotten = !peer.is_named && (has_ended || peer.is_client);
        if !may_be_forgotten {
            return;
        }
        let at = if has_ended { now() } else { later(now(), time) };
        peer.forget_at = Some(at);
        table.forget_next = Some(table.forget_next.map_or(at, |next| next.min(at)));
    }

    /// Counts a departure. Returns `true` if enough have come together to be worth a look at all peers.
    pub(crate) fn count_departure(&self) -> bool {
        let mut table = lock(&self.table);
        table.departures += 1;
        let is_time = table.departures * DEPARTED_SHARE >= table.peers.len();
        if is_time {
            table.departures = 0;
        }
        is_time
    }

    /// Forgets the departed peers whose time has come, except for those to which this node has references.
    pub(crate) fn forget_departed(&self, is_referenced: impl Fn(NodeId) -> bool) {
        let now = now();
        let mut table = lock(&self.table);
        if table.forget_next.is_none_or(|next| next > now) {
            return;
        }
        table.retain(|node, peer| peer.forget_at.is_none_or(|at| at > now) || is_referenced(*node));
        table.forget_next = table.peers.values().filter_map(|peer| peer.forget_at).min();
    }

    /// Records a dial that has failed after `time`. The next one has to wait. If the addresses had no listener, calls fail
    /// with `gone` until then. `least` is the shortest pause that the program wants. `pause` returns the backoff for
    /// the number of earlier failures.
    pub(crate) fn failed(
        &self,
        node: NodeId,
        gone: Option<SystemError>,
        time: Duration,
        least: Duration,
        pause: impl FnOnce(u32) -> Duration,
    ) {
        if let Some(peer) = lock(&self.table).peers.get_mut(&node) {
            peer.refusal = if time < SLOW_REFUSAL_MIN { RefusalSpeed::Fast } else { RefusalSpeed::Slow };
            peer.gone = gone;
            let pause = pause(peer.failures);
            let pause = if peer.is_member {
                pause.min(SHORT_PAUSE_MAX)
            } else if peer.gone.is_some() {
                pause.min(SHORT_PAUSE_MAX).max(least.min(GONE_PAUSE_MAX))
            } else {
                pause.max(least)
            };
            peer.retry_at = Some(later(now(), pause));
            peer.failures = peer.failures.saturating_add(1);
        }
    }

    /// Lets the next call dial a node at once.
    pub(crate) fn end_pause(&self, node: NodeId) {
        if let Some(peer) = lock(&self.table).peers.get_mut(&node) {
            peer.retry_at = None;
            peer.gone = None;
        }
    }

    /// Returns the error of the last dial, if that was refused slowly and calls wait for the present one.
    pub(crate) fn slow_refusal(&self, node: NodeId) -> Option<SystemError> {
        lock(&self.table).peers.get(&node).filter(|peer| peer.refusal == RefusalSpeed::Slow)?.gone.clone()
    }

    /// Lets calls fail with the error of the last dial, until the next one has ended.
    pub(crate) fn begin_probing(&self, node: NodeId) {
        if let Some(peer) = lock(&self.table).peers.get_mut(&node) {
            peer.refusal = RefusalSpeed::Probing;
        }
    }

    /// Returns `true` if this node has found the peer at an address, and no cluster looks after it.
    pub(crate) fn is_server(&self, node: NodeId) -> bool {
        lock(&self.table).peers.get(&node).is_some_and(|peer| peer.is_server && !peer.is_member)
    }

    /// Returns `true` if a node with this address is connected or being dialed, or is a member, which may be at any time.
    pub(crate) fn may_have_link_at(&self, address: &Address) -> bool {
        let is_there = |peer: &KnownNode| (peer.link.is_some() || peer.is_member) && peer.addresses.contains(address);
        lock(&self.table).peers.values().any(is_there)
    }

    /// Returns `true` if the node had a connection or was dialed in vain, and has no connection now.
    pub(crate) fn is_lost(&self, node: NodeId) -> bool {
        let has_history = |peer: &KnownNode| peer.sessions > 0 || peer.failures > 0 || peer.replaced_by.is_some();
        let was_tried = lock(&self.table).peers.get(&node).is_some_and(has_history);
        was_tried && self.attached(node).is_none()
    }

    pub(crate) fn retry_at(&self, node: NodeId) -> Option<Instant> {
        lock(&self.table).peers.get(&node)?.retry_at
    }

    pub(crate) fn addresses(&self, node: NodeId) -> Vec<Address> {
        lock(&self.table).peers.get(&node).map(|peer| peer.addresses.clone()).unwrap_or_default()
    }

    /// Returns the nodes that are dialed at this address.
    pub(crate) fn with_address(&self, address: &Address) -> Vec<NodeId> {
        let table = lock(&self.table);
        table.peers.iter().filter(|(_, peer)| peer.addresses.contains(address)).map(|(node, _)| *node).collect()
    }

    /// Returns whose address this is, as far as this node can tell.
    pub(crate) fn ownership(&self, node: NodeId, address: &Address) -> Ownership {
        match lock(&self.table).peers.get(&node) {
            Some(peer) if peer.announced.contains(address) && peer.is_member => Ownership::OfMember,
            Some(peer) if peer.announced.contains(address) => Ownership::Announced,
            Some(peer) if peer.is_member && !peer.announced.is_empty() => Ownership::NotOfMember,
            _ => Ownership::Unknown,
        }
    }

    /// Returns `true` if the node is known. The caller makes a reference to it, so the node is no longer hearsay.
    ///
    /// `is_counted` is `true` if this node will notice when the reference is dropped. Otherwise the reference may exist
    /// at any later time, so the node is remembered even after it has departed.
    pub(crate) fn knows(&self, node: NodeId, is_counted: bool) -> bool {
        let mut table = lock(&self.table);
        let is_known = table.peers.contains_key(&node);
        if is_known && is_counted {
            table.wanted(node);
        } else if is_known {
            table.named(node);
        }
        is_known
    }

    /// Adds addresses of a node that the user or the membership has named. Known addresses stay.
    pub(crate) fn learn(&self, node: NodeId, addresses: impl IntoIterator<Item = Address>) {
        lock(&self.table).named(node).learn_own(addresses);
    }

    /// Forgets addresses of a node with which this one has had nothing to do.
    pub(crate) fn forget_addresses(&self, node: NodeId, addresses: &[Address]) {
        if let Some(peer) = lock(&self.table).peers.get_mut(&node).filter(|peer| peer.is_unused()) {
            peer.addresses.retain(|known| !addresses.contains(known));
            peer.announced.retain(|known| !addresses.contains(known));
        }
    }

    /// Forgets a node that has no address left, unless it has had a session, has a link, or is a member.
    pub(crate) fn forget_unless_reachable(&self, node: NodeId) {
        lock(&self.table).retain(|id, peer| *id != node || !peer.is_unused() || !peer.addresses.is_empty());
    }

    /// Records whether the node is a member of the cluster.
    pub(crate) fn set_member(&self, node: NodeId, is_member: bool) {
        let mut table = lock(&self.table);
        let peer = if is_member { Some(table.named(node)) } else { table.peers.get_mut(&node) };
        let Some(peer) = peer else { return };
        let was_member = std::mem::replace(&mut peer.is_member, is_member);
        if is_member && !was_member {
            table.members += 1;
        } else if was_member && !is_member {
            table.members -= 1;
        }
    }

    /// Returns `true` if this node knows members of a cluster, and the peer is not one of them.
    pub(crate) fn is_outsider(&self, node: NodeId) -> bool {
        let table = lock(&self.table);
        table.members > 0 && !table.peers.get(&node).is_some_and(|peer| peer.is_member)
    }

    /// Adds addresses of a node that a peer has named.
    pub(crate) fn hear(&self, node: NodeId, addresses: impl IntoIterator<Item = Address>) {
        let mut table = lock(&self.table);
        let peer = table.heard_of(node);
        peer.is_client = false;
        peer.forget_at = None;
        peer.learn(addresses);
    }

    pub(crate) fn list(&self) -> Vec<PeerInfo> {
        lock(&self.table)
            .peers
            .iter()
            .map(|(id, peer)| PeerInfo {
                id: *id,
                addresses: peer.addresses.clone(),
                connected: peer.link.as_ref().is_some_and(|link| link.is_attached()),
                session: peer.link.as_ref().map(|link| link.session.peek(Session::stats)),
            })
            .collect()
    }

    pub(crate) fn links(&self) -> Vec<Arc<PeerLink>> {
        lock(&self.table).peers.values().filter_map(|peer| peer.link.clone()).collect()
    }

    /// Returns the link to a node, if it has a connection and the node is no guest.
    pub(crate) fn attached(&self, node: NodeId) -> Option<Arc<PeerLink>> {
        self.attached_or_guest(node).filter(|link| link.guest.is_none())
    }

    /// Returns the link to a node or a guest, if it has a connection.
    pub(crate) fn attached_or_guest(&self, node: NodeId) -> Option<Arc<PeerLink>> {
        self.any_link(node).filter(|link| link.is_attached())
    }

    /// Returns the link to a node or a guest, even if it still waits for a connection.
    pub(crate) fn any_link(&self, node: NodeId) -> Option<Arc<PeerLink>> {
        lock(&self.table).peers.get(&node)?.link.clone()
    }

    /// Prevents new links, and returns the existing ones.
    pub(crate) fn close(&self) -> Vec<Arc<PeerLink>> {
        let mut table = lock(&self.table);
        table.closed = true;
        table.peers.values_mut().filter_map(|peer| peer.link.take()).collect()
    }
}

impl PeerTable {
    /// Returns the entry of a node that is known by hearsay, and adds it if necessary.
    fn heard_of(&mut self, node: NodeId) -> &mut KnownNode {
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
    fn wanted(&mut self, node: NodeId) -> &mut KnownNode {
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
    fn named(&mut self, node: NodeId) -> &mut KnownNode {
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
    fn retain(&mut self, keep: impl Fn(&NodeId, &KnownNode) -> bool) {
        self.peers.retain(|node, peer| peer.link.is_some() || keep(node, peer));
        self.hearsay = self.peers.values().filter(|peer| !peer.is_wanted).count();
        self.members = self.peers.values().filter(|peer| peer.is_member).count();
    }
}

impl KnownNode {
    /// Returns `true` if the node has never had a session, has no link, and is not a member.
    fn is_unused(&self) -> bool {
        self.sessions == 0 && self.link.is_none() && !self.is_member
    }

    /// Counts a new session, forgets earlier failures, and learns the addresses in the peer's hello.
    fn session_began(&mut self, hello: &PeerHello) {
        self.sessions = self.sessions.max(hello.sessions).saturating_add(1);
        self.forget_at = None;
        self.needs_login = false;
        self.clear_failures();
        self.learn_own(hello.addresses.iter().filter_map(|address| address.parse().ok()));
    }

    fn clear_failures(&mut self) {
        self.failures = 0;
        self.retry_at = None;
        self.gone = None;
        self.replaced_by = None;
    }

    /// Adds addresses that are known to be the peer's own.
    fn learn_own(&mut self, addresses: impl IntoIterator<Item = Address>) {
        for address in addresses {
            if self.announced.len() < ADDRESSES_MAX && !self.announced.contains(&address) {
                self.announced.push(address.clone());
            }
            self.learn([address]);
        }
    }

    /// Adds addresses at which the peer may be dialed, up to `ADDRESSES_MAX`. A direct one replaces all relays.
    fn learn(&mut self, addresses: impl IntoIterator<Item = Address>) {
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

#[cfg(test)]
mod tests {
    use bytes::BytesMut;

    use super::*;
    use crate::{
        Limits, Node,
        protocol::{Handshake, HelloConfig, Progress},
    };

    const OWN: NodeId = NodeId::from_bits(1);
    const PEER: NodeId = NodeId::from_bits(2);

    #[tokio::test]
    async fn two_connections_that_arrive_at_once_never_get_the_same_link() {
        let config = |node| HelloConfig::new(node, Limits::default());
        let mut wire = BytesMut::from(&Handshake::dial(config(PEER)).transmit().unwrap()[..]);
        let Ok(Some(Progress::Offered(mut hello))) = Handshake::listen(config(OWN)).receive(&mut wire) else {
            panic!("a hello is offered")
        };
        let node = Node::builder().id(OWN).start().await.unwrap();
        let take = |hello: &PeerHello| node.inner.peers.take_connection(&node.inner, hello, false);
        let first = take(&hello).unwrap();
        assert!(matches!(take(&hello), Err(Reject::Duplicate)));

        hello.expected = Some(OWN);
        hello.sessions = 1;
        let second = take(&hello).unwrap();
        assert!(!Arc::ptr_eq(&second.link, &first.link) && Arc::ptr_eq(&second.superseded.unwrap(), &first.link));
    }
}
