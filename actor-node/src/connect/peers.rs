//! The nodes that are known, the links to them, and their addresses.

use std::{
    collections::BTreeMap,
    mem,
    sync::{Arc, Mutex},
    time::Duration,
};

use actor_core::{NodeId, SystemError, later};
use actor_transport::Address;
use actor_wire::{Instant, lock, now};

use super::{
    identity::PeerIdentity,
    known_nodes::{ADDRESSES_MAX, DialStage, KnownNode, PeerTable, RefusalSpeed},
    terms::Standing,
    tokens::has_lost,
};
use crate::{
    connect::known_nodes::KnownAs,
    link::{session_order::SessionOrder, writer},
    node::{Inner, PeerLink},
    protocol::{PeerHello, Reject, Session, SessionStats},
};

/// The table is searched for peers to forget each time that a sixteenth of its peers have departed.
const DEPARTED_SHARE: usize = 16;
/// The longest pause between attempts to reach a member of the cluster, so that calls succeed soon after a partition
/// ends. Also applies to addresses without a listener, because such an attempt is short.
const SHORT_PAUSE_MAX: Duration = Duration::from_millis(500);
/// How far `backoff_min` can raise that pause for addresses without a listener. Calls fail at once until it has passed.
const GONE_PAUSE_MAX: Duration = Duration::from_secs(5);
/// Calls do not wait for a refusal that has taken this long before. QUIC repeats its first packet after just under a second.
const SLOW_REFUSAL_MIN: Duration = Duration::from_millis(900);

/// The table of known nodes. Its lock also decides which of two connections to a node survives.
#[derive(Default)]
pub(crate) struct Peers {
    table: Mutex<PeerTable>,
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
        peer.keeps_guest_out = false;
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
        inner.dismiss_client(hello.node);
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
                if !has_lost(hello, link.token_of_peer()) {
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
        identity: &PeerIdentity,
        standing: Standing,
    ) -> Result<AcceptedLink, Reject> {
        let mut table = lock(&self.table);
        if table.closed {
            return Err(Reject::ShuttingDown);
        }
        // A guest has an entry only while it has a link. Any other entry belongs to a node, whose id the guest must not
        // take.
        let is_other = |peer: &KnownNode| peer.link.as_ref().is_none_or(|link| link.guest.is_none());
        let is_dialed = |peer: &KnownNode| peer.link.as_ref().is_some_and(|link| link.side().is_none());
        let known = match table.peers.get(&hello.node) {
            Some(peer) if peer.keeps_guest_out && is_dialed(peer) => return Err(Reject::Duplicate),
            Some(peer) if peer.is_member => KnownAs::Member,
            Some(peer) if is_other(peer) && !peer.addresses.is_empty() => KnownAs::Server,
            Some(peer) if is_other(peer) => KnownAs::Node,
            _ => KnownAs::Nothing,
        };
        let guest = inner.admit_guest(hello, user, identity, known, standing)?;
        let key = guest.key().listed_id();
        let link = PeerLink::new(inner, hello.node, Some(guest), SessionOrder::next(&table.orders, key));
        let superseded = table.heard_of(key).link.replace(link.clone());
        drop(table);
        writer::start(&link);
        Ok(AcceptedLink { link, superseded })
    }

    /// Refuses guests with this id until the present dial has ended.
    pub(super) fn keep_guest_out(&self, node: NodeId) {
        if let Some(peer) = lock(&self.table).peers.get_mut(&node) {
            peer.keeps_guest_out = true;
        }
    }

    /// Returns `true` if the table has an entry with this id.
    pub(crate) fn has(&self, node: NodeId) -> bool {
        lock(&self.table).peers.contains_key(&node)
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
        let gives_up = self.set_dial(link, DialStage::Waiting);
        if gives_up {
            self.lost(link);
        }
        gives_up
    }

    /// Records whether a connection is being made for this link. Returns `false` if the
    /// peer's connection was accepted, so that no dial is needed.
    pub(super) fn set_dial(&self, link: &Arc<PeerLink>, dial: DialStage) -> bool {
        match lock(&self.table).peers.get_mut(&link.peer()) {
            Some(peer)
                if peer.dial != DialStage::Accepted
                    && peer.link.as_ref().is_some_and(|known| Arc::ptr_eq(known, link)) =>
            {
                peer.dial = dial;
                true
            }
            _ => false,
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
        let mut table = lock(&self.table);
        if let Some(peer) = table.peers.get_mut(&old) {
            peer.replaced_by = Some(new);
            if mem::take(&mut peer.is_requested) {
                let addresses = peer.addresses.clone();
                let successor = table.named(new);
                successor.is_requested = true;
                successor.learn(addresses);
            }
        }
        // That node has just answered. After a failback, the two would otherwise lead to each other for good.
        if let Some(peer) = table.peers.get_mut(&new) {
            peer.replaced_by = None;
        }
    }

    /// Removes a link that has failed or was lost.
    pub(crate) fn lost(&self, link: &Arc<PeerLink>) {
        let mut table = lock(&self.table);
        let Some(peer) = table.peers.get_mut(&link.key().listed_id()) else { return };
        if !peer.link.as_ref().is_some_and(|known| Arc::ptr_eq(known, link)) {
            return;
        }
        peer.link = None;
        // A client that cannot be dialed is unknown until it connects again, whether or not there are references to it.
        if peer.addresses.is_empty() && !peer.is_member && peer.replaced_by.is_none() {
            if !peer.is_wanted {
                table.hearsay -= 1;
            }
            table.peers.remove(&link.key().listed_id());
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
            // A host limits its reports of closed UDP ports, so fast refusals alternate with slow ones.
            let was_slow = peer.gone.is_some() && peer.refusal != RefusalSpeed::Fast;
            peer.refusal = if was_slow || time >= SLOW_REFUSAL_MIN { RefusalSpeed::Slow } else { RefusalSpeed::Fast };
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

    /// Records that the program has asked for this node with `Node::connect`.
    pub(crate) fn set_requested(&self, node: NodeId) {
        if let Some(peer) = lock(&self.table).peers.get_mut(&node) {
            peer.is_requested = true;
        }
    }

    #[allow(dead_code, reason = "only an extension needs it, and a build may have none that does")]
    pub(crate) fn is_requested(&self, node: NodeId) -> bool {
        lock(&self.table).peers.get(&node).is_some_and(|peer| peer.is_requested)
    }

    /// Returns `true` if a node with this address is connected or being dialed, or is a member, which may be at any time.
    pub(crate) fn may_have_link_at(&self, address: &Address) -> bool {
        let is_there = |peer: &KnownNode| (peer.link.is_some() || peer.is_member) && peer.addresses.contains(address);
        lock(&self.table).peers.values().any(|peer| is_there(peer))
    }

    /// Returns `true` if the node had a connection or was dialed in vain, and has no connection now.
    pub(crate) fn is_lost(&self, node: NodeId) -> bool {
        let has_history = |peer: &KnownNode| peer.had_session || peer.failures > 0 || peer.replaced_by.is_some();
        let was_tried = lock(&self.table).peers.get(&node).is_some_and(|peer| has_history(peer));
        was_tried && self.attached(node).is_none()
    }

    pub(crate) fn retry_at(&self, node: NodeId) -> Option<Instant> {
        lock(&self.table).peers.get(&node)?.retry_at
    }

    pub(crate) fn addresses(&self, node: NodeId) -> Vec<Address> {
        lock(&self.table).peers.get(&node).map(|peer| peer.addresses.clone()).unwrap_or_default()
    }

    /// Returns the addresses of a node for another peer. They have no login or query, unless the node advertises that.
    pub(crate) fn addresses_to_pass_on(&self, node: NodeId) -> Vec<Address> {
        let table = lock(&self.table);
        let Some(peer) = table.peers.get(&node) else { return Vec::new() };
        let passed = |at: &Address| if peer.advertised.contains(at) { at.clone() } else { at.without_secrets() };
        peer.addresses.iter().filter(|address| !address.is_of_closure()).map(passed).collect()
    }

    /// Adds the addresses that a peer has sent as its own after the handshake.
    pub(crate) fn hear_advertised(&self, node: NodeId, addresses: Vec<Address>) {
        if let Some(peer) = lock(&self.table).peers.get_mut(&node) {
            peer.learn_advertised(addresses);
        }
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

    /// Records that a certificate has proven the id of a peer.
    pub(crate) fn set_proven(&self, node: NodeId) {
        if let Some(peer) = lock(&self.table).peers.get_mut(&node) {
            peer.is_proven = true;
        }
    }

    /// Records whether this node trusts the peer of a new connection.
    pub(crate) fn set_trusted(&self, node: NodeId, is_trusted: bool) {
        if let Some(peer) = lock(&self.table).peers.get_mut(&node) {
            peer.is_trusted = is_trusted;
        }
    }

    /// Returns `true` if this node has trusted the peer on their latest connection.
    pub(crate) fn is_trusted(&self, node: NodeId) -> bool {
        lock(&self.table).peers.get(&node).is_some_and(|peer| peer.is_trusted)
    }

    pub(super) fn is_proven(&self, node: NodeId) -> bool {
        lock(&self.table).peers.get(&node).is_some_and(|peer| peer.is_proven)
    }

    /// Records whether the node is a member of the cluster.
    pub(crate) fn set_member(&self, node: NodeId, is_member: bool) {
        let mut table = lock(&self.table);
        let peer = if is_member { Some(table.named(node)) } else { table.peers.get_mut(&node).map(Box::as_mut) };
        let Some(peer) = peer else { return };
        let was_member = mem::replace(&mut peer.is_member, is_member);
        if is_member && !was_member {
            table.members += 1;
        } else if was_member && !is_member {
            table.members -= 1;
        }
    }

    pub(crate) fn is_member(&self, node: NodeId) -> bool {
        lock(&self.table).peers.get(&node).is_some_and(|peer| peer.is_member)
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

    /// Lists the peers, with each id once. A guest is listed under the id that it claims. A node with that id gives the
    /// addresses, and also the session if it is connected.
    pub(crate) fn list(&self) -> Vec<PeerInfo> {
        let mut listed = BTreeMap::new();
        for (key, peer) in &lock(&self.table).peers {
            let id = peer.link.as_ref().map_or(*key, |link| link.peer());
            let info =
                listed.entry(id).or_insert(PeerInfo { id, addresses: Vec::new(), connected: false, session: None });
            let is_node = id == *key;
            if is_node {
                info.addresses.clone_from(&peer.addresses);
            }
            if let Some(link) = &peer.link
                && (!info.connected || (is_node && link.is_attached()))
            {
                info.connected = link.is_attached();
                info.session = Some(link.session.peek(Session::stats));
            }
        }
        listed.into_values().collect()
    }

    pub(crate) fn links(&self) -> Vec<Arc<PeerLink>> {
        lock(&self.table).peers.values().filter_map(|peer| peer.link.clone()).collect()
    }

    /// Returns the link to a node, if it has a connection and has not come as a guest.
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

#[cfg(test)]
mod tests {
    use std::assert_matches;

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
        let Ok(Some(Progress::Offered(hello))) = Handshake::listen(config(OWN)).receive(&mut wire) else {
            panic!("a hello is offered")
        };
        let node = Node::builder().id(OWN).start().await.unwrap();
        let take = |hello: &PeerHello| node.inner.peers.take_connection(&node.inner, hello, false);
        let _first = take(&hello).unwrap();
        assert_matches!(take(&hello).err(), Some(Reject::Duplicate));
    }
}
