//! Guests: peers that reach only what they were given.
//!
//! A guest can claim any node id. So calls find a guest's link only through its [`Guest`], and never by an id alone.
//!
//! A `Guest` outlasts its connections, and has the same user in all of them.
//!
//! An untrusted server has the rights of a guest (`rights.rs`), but no `Guest`: this node has dialed it, and finds it by its id.

pub(crate) mod claims;
pub(crate) mod metadata;
pub(crate) mod references;
pub(crate) mod rights;
pub(crate) mod servers;

use std::{
    hash::RandomState,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use actor_core::{LogLimit, NodeId};
use actor_transport::Address;
use actor_wire::{lock, runtime::sleep, split_mix};

use super::connect::{identity::PeerIdentity, terms::Standing};
use crate::{
    connect::{known_nodes::KnownAs, trust::takes_guests},
    link::peer_key::PeerKey,
    node::{Inner, Node, PeerLink},
    protocol::{PeerHello, Reject, SessionToken},
    weak_table::WeakTable,
};

const ID_IS_TAKEN: &str = "the guest has the id of a node that this one knows; to let that node in, give it a listener \
                           without `guests()`";

/// `servers.rs` explains the last two.
#[derive(Clone, Copy, PartialEq)]
enum GuestKind {
    Client,
    Server,
    Rival,
}

/// The guests of a node.
#[derive(Default)]
pub(crate) struct Guests {
    /// The latest guest with each id, apart from rivals.
    by_id: WeakTable<NodeId, Guest>,
    pub(crate) by_alias: WeakTable<NodeId, Guest>,
    /// By alias: see `servers.rs`.
    rivals: WeakTable<NodeId, Guest>,
    /// Set once the program has made a service at a guest's connection. Until then, no call has to look for one.
    has_services: AtomicBool,
    /// Set once a login, a hook or a peer has named a user.
    has_users: AtomicBool,
    /// Limits the lines about guests that claim a user.
    claim_lines: LogLimit,
    /// Limits the lines about guests that call an actor which they were not given.
    reach_lines: LogLimit,
    /// The key of the ids in `Guest::id_shown_to`, so that guests cannot find out whose an id is by trying names.
    id_key: RandomState,
}

impl Guests {
    /// Records that this node serves users. Call this before a method runs for one.
    pub(crate) fn note_user(&self) {
        // A store for each call would move the cache line between threads.
        if !self.has_users() {
            self.has_users.store(true, Ordering::Relaxed);
        }
    }

    pub(crate) fn has_users(&self) -> bool {
        self.has_users.load(Ordering::Relaxed)
    }
}

/// A guest, over all its connections. Its links, the wait for its return and the references to its actors keep this alive.
pub(crate) struct Guest {
    node: NodeId,
    /// The user of all its connections. With another one, the peer is a new guest.
    user: Option<Arc<str>>,
    /// An id that this node has chosen, and that no other node or guest has.
    pub(crate) alias: NodeId,
    /// Its node id, or else its alias (`servers.rs`).
    key: PeerKey,
    kind: GuestKind,
    /// `true` if a certificate has proven its node id.
    is_proven: bool,
    /// Set once the alias was written, perhaps to a store.
    is_alias_used: AtomicBool,
    /// The guest's token for its latest session, which it has to show when it comes back.
    token: Mutex<Option<SessionToken>>,
    /// Set when the guest cannot come back. A later peer with its id is another guest.
    has_left: AtomicBool,
}

impl Guest {
    pub(crate) fn key(&self) -> PeerKey {
        self.key
    }

    pub(crate) fn token(&self) -> Option<SessionToken> {
        *lock(&self.token)
    }

    pub(crate) fn has_left(&self) -> bool {
        self.has_left.load(Ordering::Acquire)
    }

    /// Ends the guest's references, and those to its actors.
    pub(crate) fn leave(&self, inner: &Inner) {
        if !self.has_left.swap(true, Ordering::AcqRel) {
            inner.lent.forget(self.key);
        }
    }

    /// Handles the end of one of the guest's links. A guest that has ended, or has no token, leaves at once. Any other
    /// can prove who it is when it comes back, so its loans and its alias last a while.
    pub(crate) fn lost(self: &Arc<Self>, inner: &Arc<Inner>, has_ended: bool) {
        let token = self.token();
        if has_ended || token.is_none() {
            return self.leave(inner);
        }
        let is_needed = inner.lent.has(self.key) || self.is_alias_used.load(Ordering::Relaxed);
        if !is_needed || self.link(inner).is_some_and(|link| !link.is_closed()) {
            return;
        }
        // Absent guests have no limit on their number, so they must not keep references that others need.
        let time = if inner.lent.is_scarce(&inner.limits) { Duration::ZERO } else { inner.limits.reconnect_time_max };
        let guest = self.clone();
        inner.clone().run_until_closed(move |inner| async move {
            sleep(time).await;
            // Each session has another token, so an unchanged token means that the guest has not come back.
            if guest.token() == token && !guest.has_left() {
                inner.lent.forget(guest.key);
            }
        });
    }

    /// Ends the guest's references and its connection.
    fn dismiss(self: &Arc<Self>, inner: &Inner) {
        self.leave(inner);
        if let Some(link) = self.latest_link(inner) {
            link.hang_up();
        }
    }

    /// Returns the guest's link, if it is connected.
    pub(crate) fn link(self: &Arc<Self>, inner: &Inner) -> Option<Arc<PeerLink>> {
        let link = self.latest_link(inner)?;
        if self.has_left() { None } else { Some(link) }
    }

    /// Returns the link to the peer with this guest's id, unless it belongs to another peer that has claimed that id.
    fn latest_link(self: &Arc<Self>, inner: &Inner) -> Option<Arc<PeerLink>> {
        let is_its = |link: &Arc<PeerLink>| link.guest.as_ref().is_some_and(|guest| Arc::ptr_eq(guest, self));
        inner.peers.any_link(self.key.listed_id()).filter(is_its)
    }
}

impl PeerLink {
    /// Ends the session, because the program no longer wants it. A guest is dismissed, unless it has made a newer connection.
    pub(crate) fn dismiss(self: &Arc<Self>) {
        if let Some(guest) = &self.guest
            && (self.side().is_none() || self.token_of_peer() == guest.token())
        {
            guest.dismiss(&self.inner);
        }
        self.hang_up();
    }
}

impl Node {
    /// Ends the connections, streams and subscriptions of a user at this node and its gateways, as at a logout. Returns how many
    /// connections it has ended, plus the number of other streams. A followed log can take two of those.
    ///
    /// - A connection that is [logged in](crate::Accept::user) as the user ends. Each of the user's guests is
    ///   [dismissed](Self::dismiss), even one that is disconnected at the moment. A login in flight is refused, or its hook is asked again.
    /// - Any other connection stays, because it may carry other users. On it, the streams in the arguments and results of the user's calls
    ///   fail with `Unauthorized`, and so do the user's subscriptions. That includes the streams of calls in flight.
    ///
    /// Calls that are already running or queued may still finish.
    ///
    /// Clients dial and subscribe again, so end the user's session first. Call this on each node that accepts the user.
    ///
    /// ```
    /// # use std::collections::HashMap;
    /// fn log_out(node: &actor_node::Node, sessions: &mut HashMap<String, String>, cookie: &str) {
    ///     if let Some(user) = sessions.remove(cookie) {
    ///         node.dismiss_user(&user);
    ///     }
    /// }
    /// ```
    pub fn dismiss_user(&self, user: &str) -> usize {
        let inner = &self.inner;
        // First, so that a handshake either learns of the logout, or is found below.
        let streams = inner.log_out(user);
        // Both are listed before any ends, because a client may log in again at once.
        let mut links = inner.peers.links();
        links.retain(|link| link.user() == Some(user));
        let mut guests = inner.guests.by_alias.values();
        guests.retain(|guest| guest.user.as_deref() == Some(user));
        for guest in &guests {
            guest.dismiss(inner);
        }
        for link in &links {
            link.hang_up();
        }
        links.len() + streams
    }

    /// Ends the connection of a [guest](crate::NodeBuilder::trust) that has dialed this node. Returns `false` if no guest has this id.
    ///
    /// At a logout, use [`dismiss_user`](Self::dismiss_user), which also finds the user's other tabs and devices.
    ///
    /// A method finds the id of its caller in [`ctx.peer()`](actor_core::Context::peer). Calls in flight are lost, also the
    /// one that calls this.
    ///
    /// The guest loses its references, and the references to its actors no longer work. It may connect again as a new guest.
    /// The references that it passes then are equal to the earlier ones, so replace those in your tables.
    pub fn dismiss(&self, guest: NodeId) -> bool {
        self.inner.dismiss_guest(guest)
    }

    /// Records that a gateway makes a call for a user, whose metadata guests must not see.
    #[doc(hidden)]
    pub fn note_user(&self) {
        self.inner.guests.note_user();
    }

    /// Returns `true` once a login, a hook or a peer has named a user to this node.
    #[doc(hidden)]
    #[must_use]
    pub fn has_users(&self) -> bool {
        self.inner.guests.has_users()
    }

    /// Returns the addresses of the listeners that are only for guests. They are the first of the node's addresses. For the testkit.
    #[doc(hidden)]
    #[must_use]
    pub fn addresses_for_guests(&self) -> &[Address] {
        &self.inner.addresses[..self.inner.connector.guest_addresses]
    }

    /// Takes back addresses that this node was introduced to, unless it has used them. For the testkit.
    #[doc(hidden)]
    pub fn forget_addresses(&self, node: NodeId, addresses: &[Address]) {
        self.inner.peers.forget_addresses(node, addresses);
        // A guest with the id of a known node would be refused.
        if !self.addresses_for_guests().is_empty() {
            self.inner.peers.forget_unless_reachable(node);
        }
    }
}

impl Inner {
    /// Returns the guest that has this id at present. It may be away for a moment.
    pub(crate) fn guest(&self, node: NodeId) -> Option<Arc<Guest>> {
        self.guests.by_id.get(&node).filter(|guest| !guest.has_left())
    }

    /// Returns the other nodes that this one may ask for something. Those that have come as guests are not among them.
    ///
    /// If it trusts one that it can dial, these are only the trusted ones. A server that it merely calls could claim any entity.
    pub(crate) fn peers_to_ask(&self) -> Vec<crate::PeerInfo> {
        let mut peers = self.peers.list();
        // A guest has no addresses, even if a node that was dialed has its id.
        peers.retain(|peer| peer.id != self.id && (self.guest(peer.id).is_none() || !peer.addresses.is_empty()));
        if peers.iter().any(|peer| !peer.addresses.is_empty() && self.peers.is_trusted(peer.id)) {
            peers.retain(|peer| self.peers.is_trusted(peer.id) || !(peer.connected || self.peers.is_server(peer.id)));
        }
        peers
    }

    /// Returns the token that a guest with this id has to show. One that was dismissed keeps its id, too.
    pub(crate) fn token_of_guest(&self, node: NodeId) -> Option<SessionToken> {
        self.guests.by_id.get(&node)?.token()
    }

    /// Dismisses a guest that comes back as another user, so that it can be admitted as a new guest. The token in its
    /// hello must prove that it is that guest.
    pub(crate) fn end_former_login(&self, hello: &PeerHello, user: Option<&Arc<str>>) {
        if let Some(former) = self.guest(hello.node)
            && former.user.as_ref() != user
            && hello.lost_token.is_some()
            && hello.lost_token == former.token()
        {
            former.dismiss(self);
        }
    }

    /// Returns the guest who has sent a hello: an earlier one that shows its token and has the same user, or a new one.
    ///
    /// Rejects an id that is in use. `known` says as what the table of peers has another node with that id.
    pub(crate) fn admit_guest(
        &self,
        hello: &PeerHello,
        user: Option<&Arc<str>>,
        peer: &PeerIdentity,
        known: KnownAs,
        standing: Standing,
    ) -> Result<Arc<Guest>, Reject> {
        let node = hello.node;
        let mut former = self.guest(hello.node);
        let is_id_taken = match known {
            // A member would take its connection as a guest for its link to this node.
            KnownAs::Member => return Err(self.refusal_of_member(peer, standing)),
            KnownAs::Node | KnownAs::Server => true,
            // A client that does not listen leaves the table of peers with its connection, so its loans are checked, too.
            KnownAs::Nothing => former.is_none() && (self.lent.awaits(node) || self.held.has_trusted_at(node)),
        };
        if is_id_taken && !takes_guests(hello) {
            if standing != Standing::ByRule {
                return Err(Reject::Unauthorized(ID_IS_TAKEN.into()));
            }
            // This node is dialing that one, whose references would not hold on a guest's connection.
            if matches!(known, KnownAs::Server) && self.lent.awaits(node) {
                return Err(Reject::Duplicate);
            }
        }
        // The tables now have a node under the key of the former guest.
        if is_id_taken && let Some(client) = former.take_if(|former| !former.is_server()) {
            client.leave(self);
        }
        let is_server = takes_guests(hello) || is_id_taken;
        let is_proven = peer.proven_name().is_some();
        let new_guest = |kind| self.new_guest(node, user.cloned(), kind, is_proven);
        let token = self.token_of_guest(node);
        let is_other_token = token.is_some() && token != hello.lost_token;
        // The former guest itself would show no token while it still has its session.
        if is_server && is_other_token && hello.lost_token.is_some() {
            return Ok(new_guest(GuestKind::Rival));
        }
        let guest = match former {
            _ if is_other_token => return Err(Reject::Duplicate),
            Some(guest) if token.is_some() && guest.user.as_ref() == user => guest,
            None if is_server => new_guest(GuestKind::Server),
            None if !self.lent.has(PeerKey::of_node(node)) => new_guest(GuestKind::Client),
            _ => return Err(Reject::Duplicate),
        };
        *lock(&guest.token) = hello.connection.token;
        Ok(guest)
    }

    fn refusal_of_member(&self, peer: &PeerIdentity, standing: Standing) -> Reject {
        let cure = match standing {
            Standing::ByRule => format!(
                "node {} has to trust all members (see `NodeBuilder::trust`); {}",
                self.id,
                peer.describe_proof()
            ),
            Standing::Guest | Standing::Page => "a member has to dial the second listener, which is for peers".into(),
        };
        Reject::Unauthorized(format!(
            "the guest has the id of a node that this one knows as a member of its cluster; {cure}"
        ))
    }

    /// Creates a guest with a new alias, and lists it under both its id and that alias.
    fn new_guest(&self, node: NodeId, user: Option<Arc<str>>, kind: GuestKind, is_proven: bool) -> Arc<Guest> {
        // Derived from the node's random id, so that a simulated run can be repeated.
        let upper_half = u128::from(split_mix(self.mint_call())) << 64;
        let alias = NodeId::from_bits(self.id.to_bits() ^ upper_half ^ 1);
        let guest = Arc::new(Guest {
            node,
            user,
            alias,
            key: if kind == GuestKind::Client { PeerKey::of_node(node) } else { PeerKey::of_alias(alias) },
            kind,
            is_proven,
            is_alias_used: AtomicBool::new(false),
            token: Mutex::default(),
            has_left: AtomicBool::new(false),
        });
        if kind == GuestKind::Rival {
            self.guests.rivals.insert(alias, &guest);
        } else {
            self.guests.by_id.insert(node, &guest);
        }
        self.guests.by_alias.insert(alias, &guest);
        guest
    }

    /// Ends the references and the connections of the guests with this id. Returns `false` if there is none.
    pub(crate) fn dismiss_guest(&self, node: NodeId) -> bool {
        let guests = self.claimants_of(node);
        for guest in guests.iter().filter(|guest| guest.is_server()) {
            guest.dismiss(self);
        }
        self.dismiss_client(node);
        !guests.is_empty()
    }

    /// Dismisses the guest that the tables list under this node id, if there is one.
    pub(crate) fn dismiss_client(&self, node: NodeId) {
        if let Some(guest) = self.guest(node).filter(|guest| !guest.is_server()) {
            guest.leave(self);
        }
        if let Some(link) = self.peers.any_link(node).filter(|link| link.guest.is_some()) {
            link.dismiss();
        }
    }
}
