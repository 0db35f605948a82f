//! Accepts connections from other nodes.

use std::{
    future::poll_fn,
    pin::pin,
    sync::{Arc, Mutex, OnceLock},
    time::Duration,
};

use actor_core::{BoxFuture, Pauses, SystemError};
use actor_transport::{
    __private::{Carries, FileUser, warn_of_few_files},
    Address, Connection, Listener, Receiver, Sender,
};
use actor_wire::{
    lock,
    runtime::{self, timeout},
};
use bytes::BytesMut;
use tokio::sync::OwnedSemaphorePermit;

use super::{
    announced::retain_meaningful,
    entrance::{ConnectionSlot, Entrance},
    failure::{not_connected, unauthorized},
    handshake::{receive, send},
    identity::{PeerIdentity, check},
    login::log_in,
    own_user::{NO_USER, hash_of_user},
    refused::RefusedReason,
    terms::{Standing, Terms},
    tls_proxy::dismiss_stand_in,
    turns::HandshakeTurn,
};
use crate::{
    connect::trust::takes_guests,
    link::{
        guard::{LinkGuard, LinkTask},
        origin::{MadeBy, Side},
    },
    node::{Inner, NodeStage, PeerLink},
    protocol::{CloseReason, Goodbye, Handshake, HandshakeError, PeerHello, Progress, Reject, feature, survives},
    runtime::before,
    server::reader,
};

/// Pauses after a connection could not be accepted, for example for lack of file descriptors.
const PAUSES: Pauses = Pauses::new(Duration::from_millis(10), Duration::from_millis(500));

/// Starts a task that accepts connections until the node ends. Its guests are told the addresses in `shown`.
pub(crate) fn listen(inner: &Arc<Inner>, listener: Box<dyn Listener>, standing: Standing, shown: Arc<[Address]>) {
    if listener.opens_files() {
        warn_of_few_files();
    }
    if let Some(release) = listener.address_release() {
        inner.connector.listening.add_release(release);
    }
    inner.connector.listening.start(&inner.runtimes, Box::pin(accept(inner.clone(), listener, standing, shown)));
}

/// Gives each new connection of a listener a task for its handshake. A connection for which there is no room is told
/// so, or is just closed if there is no room for that either.
async fn accept(inner: Arc<Inner>, mut listener: Box<dyn Listener>, standing: Standing, shown: Arc<[Address]>) {
    let entrance = Entrance::new(&inner, Some(&listener.address()));
    let mut pauses = PAUSES;
    let opens_files = listener.opens_files();
    loop {
        match listener.accept().await {
            Ok(connection) => {
                pauses = PAUSES;
                let remote = connection.remote();
                let terms = Terms { standing, shown_to_guest: shown.clone(), ..Terms::default() };
                let lacks_files = opens_files && !FileUser::Peer.has_room();
                if lacks_files && let Some(line) = inner.connector.lines.admit("open files") {
                    tracing::warn!(skipped = line.skipped, "refusing nodes for lack of open files; raise `ulimit -n`");
                }
                if !lacks_files && let Some((turn, slot)) = entrance.enter(&remote).await {
                    let node = inner.clone();
                    inner.runtimes.serve(Box::pin(async move {
                        welcome(&InboundConnection::new(&node, &*connection, terms), connection, turn, slot).await;
                    }));
                } else if (!opens_files || FileUser::Refusal.has_room())
                    && let Some(permit) = entrance.refusal()
                {
                    inner.runtimes.serve(Box::pin(turn_away(inner.clone(), connection, terms, permit)));
                } else {
                    inner.connector.refused(&remote, RefusedReason::Rejected(Reject::TooManyConnections));
                }
            }
            Err(error) => {
                let error = actor_core::OneLine(error).to_string();
                let address = listener.address();
                if let Some(line) = inner.connector.lines.admit(&error) {
                    tracing::warn!(%error, address = %address.shown(), skipped = line.skipped, "a connection could not be accepted");
                }
                runtime::sleep(pauses.take()).await;
            }
        }
    }
}

/// Performs the handshake of a new connection when its turn comes, and keeps its slot until the link ends.
///
/// If no link is made, the slot is freed before the turn ends: parameters are dropped from the last to the first.
async fn welcome(
    inbound: &InboundConnection<'_>,
    connection: Box<dyn Connection>,
    mut turn: HandshakeTurn,
    slot: ConnectionSlot,
) -> Option<Arc<PeerLink>> {
    inbound.inner.unless_closed(turn.comes()).await?;
    let Some(greeted) = before(pin!(turn.is_lost()), greet(inbound, connection, Capacity::Available)).await else {
        inbound.refused(RefusedReason::Displaced);
        return None;
    };
    let link = greeted?;
    link.keep_slot(slot);
    Some(link)
}

/// Performs the handshake of a connection that has not come through a listener.
pub(crate) async fn welcome_unlisted(
    inner: Arc<Inner>,
    connection: Box<dyn Connection>,
    terms: Terms,
) -> Result<Arc<PeerLink>, SystemError> {
    let is_guest = terms.standing != Standing::ByRule;
    let inbound = InboundConnection::new(&inner, &*connection, terms);
    let link = if is_guest {
        let entrance = entrance_of_given(&inner);
        match entrance.enter(&inbound.remote).await {
            Some((turn, slot)) => welcome(&inbound, connection, turn, slot).await,
            None => {
                inbound.refused(RefusedReason::Rejected(Reject::TooManyConnections));
                if let Some(_permit) = entrance.refusal() {
                    greet(&inbound, connection, Capacity::Exhausted).await
                } else {
                    None
                }
            }
        }
    } else {
        greet(&inbound, connection, Capacity::Available).await
    };
    link.ok_or_else(|| match inbound.refusal.get() {
        Some(reason) if reason.is_about_identity() => unauthorized(&inbound.remote, reason.to_string()),
        Some(reason) => not_connected(&inbound.remote, reason.to_string()),
        None if inner.stage() == NodeStage::Closed => SystemError::ShuttingDown,
        None => not_connected(&inbound.remote, "the connection has failed during the handshake".into()),
    })
}

/// Returns the limits of the guests that do not come through a listener.
fn entrance_of_given(inner: &Inner) -> &Entrance {
    inner.connector.given_guests.get_or_init(|| Entrance::new(inner, None))
}

/// Returns the link for a connection that a peer has dialed, if this connection is to have one.
fn link_for(
    inner: &Arc<Inner>,
    hello: &PeerHello,
    terms: &Terms,
    peer: &PeerIdentity,
) -> Result<Arc<PeerLink>, Reject> {
    if inner.stage() != NodeStage::Running {
        return Err(Reject::ShuttingDown);
    }
    let accepted = if peer.is_guest() {
        if link_for_guest_to_share(inner, hello).is_some() {
            return Err(Reject::Duplicate);
        }
        let user = terms.user.as_ref().map(|user| &user.name);
        inner.end_former_login(hello, user);
        let accepted = inner.peers.take_guest(inner, hello, user, peer, terms.standing)?;
        // If the guest has released references while it was away, those messages were lost.
        inner.lent.check_all(accepted.link.key());
        inner.check_loans();
        accepted
    } else {
        // This node's calls would use that connection, and lose their user.
        if inner.connector.own_user.is_named_by(hello.node) && inner.peers.attached(hello.node).is_none() {
            return Err(Reject::Unauthorized(
                "the node has logged in at this server, and so connects by itself".into(),
            ));
        }
        dismiss_stand_in(inner, peer.proof(), hello);
        // The dialer has one link to this node, so it has given up any connection as a guest.
        inner.dismiss_guest(hello.node);
        // If two nodes dial each other at the same time, both choose the same connection (`docs/protocol.md`, section 3).
        let accepted = inner.peers.take_connection(inner, hello, survives(hello.node, inner.id))?;
        if terms.has_user() {
            inner.peers.require_login(hello.node);
        }
        accepted
    };
    if let Some(superseded) = accepted.superseded {
        superseded.say_goodbye(Goodbye::Duplicate);
    }
    Ok(accepted.link)
}

/// Returns the existing link that a node has to use instead of coming as a guest. It cannot if this node has dialed it, and is its guest.
fn link_for_guest_to_share(inner: &Inner, hello: &PeerHello) -> Option<Arc<PeerLink>> {
    let link = inner.peers.attached(hello.node)?;
    let has_dialed = matches!(link.side(), Some(Side::Acceptor { .. }));
    if !takes_guests(hello) || has_dialed || inner.peers.is_member(hello.node) { Some(link) } else { None }
}

/// Returns the connections of this node that the sender of a refused hello may have as its own.
fn links_of_dialer(inner: &Inner, hello: &PeerHello, peer: &PeerIdentity) -> Vec<Arc<PeerLink>> {
    let is_server_and_guest = peer.is_guest() && takes_guests(hello);
    if is_server_and_guest && link_for_guest_to_share(inner, hello).is_none() {
        return inner.claimants_of(hello.node).iter().filter_map(|guest| guest.link(inner)).collect();
    }
    inner.peers.any_link(hello.node).into_iter().collect()
}

/// Returns the refusal of a second connection from a node that is connected already.
///
/// A dialer that must not use the login of another connection gets this node's id if both connections have the same user,
/// or if neither has a login. That allows it to share the first one.
fn refuse_duplicate(inner: &Inner, hello: &PeerHello, terms: &Terms, peer: &PeerIdentity) -> Reject {
    let is_asking = hello.features & feature::LOGIN != 0;
    let may_share = |link: &Arc<PeerLink>| match &terms.user {
        _ if !link.is_attached() => false,
        Some(user) => link.user() == Some(&*user.name),
        None => !terms.has_login() && link.side() != Some(Side::Acceptor { has_login: true }),
    };
    let links = links_of_dialer(inner, hello, peer);
    if is_asking && !links.is_empty() && links.iter().all(may_share) {
        // The answer to a dialer that only asks for this node's id.
        Reject::NodeReplaced { actual: inner.id }
    } else {
        Reject::Duplicate
    }
}

/// Tells the peer that there is no room for its connection.
async fn turn_away(inner: Arc<Inner>, connection: Box<dyn Connection>, terms: Terms, _permit: OwnedSemaphorePermit) {
    greet(&InboundConnection::new(&inner, &*connection, terms), connection, Capacity::Exhausted).await;
}

/// Performs the handshake within its time limit.
async fn greet(
    inbound: &InboundConnection<'_>,
    connection: Box<dyn Connection>,
    capacity: Capacity,
) -> Option<Arc<PeerLink>> {
    let inner = inbound.inner;
    let time = lock(&inbound.terms).handshake_time(&inner.limits);
    let shake_hands: BoxFuture<'_, _> = Box::pin(shake_hands(inbound, connection, capacity));
    let greeted = inner.unless_closed(timeout(time, shake_hands)).await?;
    let Ok(link) = greeted else {
        inbound.refused(RefusedReason::TimedOut);
        return None;
    };
    link
}

/// Whether there is room for an incoming connection. If not, its handshake only tells the peer so.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Capacity {
    Available,
    Exhausted,
}

/// An incoming connection during its handshake.
struct InboundConnection<'a> {
    inner: &'a Arc<Inner>,
    remote: String,
    /// Set once the refusal was reported. The handshake may go on for a while, so that the peer can read the reason.
    refusal: OnceLock<RefusedReason>,
    terms: Mutex<Terms>,
}

impl<'a> InboundConnection<'a> {
    fn new(inner: &'a Arc<Inner>, connection: &dyn Connection, terms: Terms) -> Self {
        Self { inner, remote: connection.remote(), refusal: OnceLock::new(), terms: Mutex::new(terms) }
    }

    /// Reports that the connection was refused. Only the first reason counts.
    fn refused(&self, reason: RefusedReason) {
        if self.refusal.set(reason.clone()).is_ok() {
            self.inner.connector.refused(&self.remote, reason);
        }
    }
}

/// Performs the acceptor's side of the handshake: reads the peer's hello, checks its identity and its login, and
/// attaches the connection to a link. Returns `None` if the connection is refused or breaks.
async fn shake_hands(
    inbound: &InboundConnection<'_>,
    mut connection: Box<dyn Connection>,
    capacity: Capacity,
) -> Option<Arc<PeerLink>> {
    let inner = inbound.inner;
    connection.establish().await.map_err(|error| inbound.refused(error.into())).ok()?;
    let proof = connection.proof();
    let carries = Carries::of(&*connection);
    let mut terms = std::mem::take(&mut *lock(&inbound.terms));
    let has_room = capacity == Capacity::Available;
    let is_given = terms.made_by == MadeBy::Program;
    let mut own = inner.hello(None);
    // A `silence_max` of its own is the only sign that a connection may be a serial line. Without one, the dialer may
    // make its next connection while this one is open.
    if terms.silence_max.is_none() {
        own.features |= feature::SEPARATE;
    }
    if terms.standing == Standing::Page {
        own.cluster = None;
    } else {
        own.secret = inner.connector.secret(&*connection).ok()?;
    }
    let (mut receiver, mut sender) = connection.split();
    let shares_secret = own.secret.is_some();
    let token = inner.connector.tokens.mint();
    let mut handshake = Handshake::listen_over(own, carries.facts(token.token));
    let mut input = BytesMut::new();
    let identify = |hello: &PeerHello| {
        let peer = PeerIdentity::new(hello, shares_secret, proof.clone(), inbound.remote.clone(), carries.process);
        let may_be_trusted = terms.standing == Standing::ByRule && has_room && check(&proof, hello).is_ok();
        if may_be_trusted { peer.judged_by(&inner.connector.trust) } else { peer }
    };
    // Set while the dialer is asked for a token.
    let mut asked = None;
    let (mut hello, peer) = loop {
        match handshake.receive(&mut input) {
            Ok(Some(Progress::Offered(hello))) => {
                if let Some(peer) = asked {
                    break (hello, peer);
                }
                let peer = identify(&hello);
                // If this node still has a session with the dialer, it asks whether the dialer has lost that (see
                // `tokens.rs`). The hello is then offered again, with the answer.
                let former = if peer.is_guest() {
                    inner.token_of_guest(hello.node)
                } else {
                    inner.peers.attached(hello.node).and_then(|link| link.token_of_peer())
                };
                let has_asked = match former {
                    Some(token) if has_room && check(&proof, &hello).is_ok() => handshake.ask_for_token(token.tag),
                    _ => false,
                };
                if !has_asked {
                    break (hello, peer);
                }
                asked = Some(peer);
                send(&mut handshake, &mut *sender).await.ok()?;
            }
            Ok(Some(Progress::Rejected(reject))) => {
                inbound.refused(RefusedReason::RejectedByPeer(reject));
                return None;
            }
            Ok(_) => send(&mut handshake, &mut *sender).await.ok()?,
            Err(error) => {
                // A serial line stays open when its nodes restart, so these may be frames of an old session. A refusal
                // ends that session at the other end.
                if is_given && matches!(error, HandshakeError::WrongMagic { .. }) {
                    handshake = Handshake::listen(inner.hello(None));
                    handshake.reject(&Reject::Malformed(error.to_string()));
                }
                inbound.refused(RefusedReason::Handshake(error));
                send_refusal(handshake, receiver, sender, is_given).await;
                return None;
            }
        }
        let received = receive(&mut *receiver, &mut input).await.map_err(|error| inbound.refused(error.into())).ok()?;
        if received == 0 {
            inbound.refused(RefusedReason::Broken(CloseReason::EndOfStream.to_string().into()));
            return None;
        }
    };
    retain_meaningful(&mut hello.addresses, &inbound.remote, &proof);
    let mut allowed = if has_room { check(&proof, &hello) } else { Err(Reject::TooManyConnections) };
    // Only now is it known that the limits of guests apply to this connection.
    let mut slot = None;
    if allowed.is_ok() && is_given && peer.is_guest() && terms.standing == Standing::ByRule {
        match entrance_of_given(inner).enter(&inbound.remote).await {
            Some((_turn, taken)) => slot = Some(taken),
            None => allowed = Err(Reject::TooManyConnections),
        }
    }
    if allowed.is_ok() {
        allowed = log_in(inner, &mut terms).await;
    }
    // The peer's connection would lose against a dial of this node, which may be in flight (see `crossing.rs`).
    if allowed.is_ok() && !peer.is_guest() && survives(inner.id, hello.node) {
        inner.connector.crossings.admit_larger().await;
    }
    // `link_for` takes effect at once, so it comes last.
    let link = match allowed.and_then(|()| link_for(inner, &hello, &terms, &peer)) {
        Ok(link) => link,
        Err(reject) => {
            match reject {
                Reject::Duplicate => handshake.reject(&refuse_duplicate(inner, &hello, &terms, &peer)),
                _ => handshake.reject(&reject),
            }
            inbound.refused(RefusedReason::Rejected(reject));
            send_refusal(handshake, receiver, sender, is_given).await;
            return None;
        }
    };
    handshake.announce_addresses(addresses_for(inner, &terms, &peer));
    let user = terms.user.clone();
    handshake.announce_user(user.as_ref().map_or(NO_USER, |user| hash_of_user(&user.name)));
    if user.is_some() {
        inner.guests.note_user();
    }
    // Attach the link before sending the answer, so that a simultaneous dial of this node finds it taken.
    let agreed = handshake.accept().ok()?;
    terms.side = Side::Acceptor { has_login: terms.has_login() };
    if !link.attach(agreed, peer, carries, terms, token) {
        return None;
    }
    if let Some(slot) = slot {
        link.keep_slot(slot);
    }
    // A logout finds only attached links. So check again for one that has happened since `log_in`.
    if let Some(Err(reject)) = user.as_ref().map(|user| user.check(inner)) {
        link.dismiss();
        inbound.refused(RefusedReason::Rejected(reject));
        return None;
    }
    let guard = LinkGuard::new(&link, LinkTask::Acceptor);
    if let Err(error) = send(&mut handshake, &mut *sender).await {
        link.end(&CloseReason::TransportError(error.to_string().into()));
        return None;
    }
    link.set_sender(sender, carries.bulk_streams);
    reader::start(&link, receiver, input, carries);
    guard.release();
    Some(link)
}

/// Returns the addresses of this node that the peer of an accepted connection is told.
fn addresses_for(inner: &Inner, terms: &Terms, peer: &PeerIdentity) -> Vec<String> {
    // If the peer dialed one of them, it would bypass the login.
    if terms.has_user() {
        return Vec::new();
    }
    let shown = if peer.is_guest() { &*terms.shown_to_guest } else { &inner.connector.shown_to_trusted };
    let mut addresses = shown.iter().map(Address::to_string).collect();
    retain_meaningful(&mut addresses, peer.remote(), peer.proof());
    addresses
}

/// Sends the refusal, and gives the peer time to read it. Closing the connection with unread input would discard the
/// refusal. `is_given` is `true` for a connection that the program has given to the node, such as a serial line.
async fn send_refusal(
    mut handshake: Handshake,
    mut receiver: Box<dyn Receiver>,
    mut sender: Box<dyn Sender>,
    is_given: bool,
) {
    if send(&mut handshake, &mut *sender).await.is_err() {
        return;
    }
    let _ = poll_fn(|cx| sender.poll_close(cx)).await;
    // On a line that is used again, the next bytes are the next hello.
    if is_given {
        return;
    }
    let mut ignored = BytesMut::new();
    // Bounded by the handshake's time limit, and by the length that a hello may have.
    for _ in 0..8 {
        match receive(&mut *receiver, &mut ignored).await {
            Ok(0) | Err(_) => return,
            Ok(_) => ignored.clear(),
        }
    }
}
