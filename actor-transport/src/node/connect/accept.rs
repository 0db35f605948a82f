//! Accepts connections from other nodes.

use std::{
    collections::HashMap,
    future::poll_fn,
    net::IpAddr,
    pin::pin,
    sync::{Arc, Mutex, OnceLock},
    time::Duration,
};

use actor_core::{BoxFuture, Pauses, SystemError};
use actor_wire::lock;
use bytes::BytesMut;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::timeout,
};

use super::{
    announced::retain_meaningful,
    dial::{not_connected, receive, send},
    identity::check,
    network::{network_of, site_of},
    refused::RefusedReason,
    terms::{MadeBy, Terms},
    turns::{Turn, Turns},
};
use crate::{
    Address, Limits,
    node::{
        Inner, Link, NodeStage,
        link::{
            guard::{LinkGuard, LinkTask},
            reader,
        },
        runtimes::before,
    },
    protocol::{CloseReason, Goodbye, Handshake, HandshakeError, HelloConfig, PeerHello, Progress, Reject, survives},
    transport::{
        Connection, Listener, Receiver, Sender,
        connection::Carries,
        open_files::{FileUser, warn_of_few_files},
    },
};

/// Pauses after a connection could not be accepted, for example for lack of file descriptors.
const PAUSES: Pauses = Pauses::new(Duration::from_millis(10), Duration::from_millis(500));
/// Maximum number of connections that are told at the same time that there is no room. Others are closed without an
/// answer.
const REFUSALS_MAX: usize = 32;

/// Starts a task that accepts connections until the node ends.
pub(crate) fn listen(inner: &Arc<Inner>, listener: Box<dyn Listener>) {
    if listener.opens_files() {
        warn_of_few_files();
    }
    inner.connector.listening.start(&inner.runtimes, Box::pin(accept(inner.clone(), listener)));
}

async fn accept(inner: Arc<Inner>, mut listener: Box<dyn Listener>) {
    let turns = Turns::new(inner.limits.handshakes_pending_max);
    let refusals = Arc::new(Semaphore::new(REFUSALS_MAX));
    let open = Arc::new(OpenConnections::new(&inner, &listener.address()));
    let (mut pauses, opens_files) = (PAUSES, listener.opens_files());
    loop {
        match listener.accept().await {
            Ok(connection) => {
                pauses = PAUSES;
                let remote = connection.remote();
                let site = site_of(&remote);
                // Connections beyond the handshake limit wait for their turn. Those beyond the connection limit do not
                // wait, or a single address could keep all others out.
                let lacks_files = opens_files && !FileUser::Peer.has_room();
                if lacks_files && let Some(line) = inner.connector.lines.admit("open files") {
                    tracing::warn!(skipped = line.skipped, "refusing nodes for lack of open files; raise `ulimit -n`");
                }
                if !lacks_files && let Some(slot) = open.make_room(&remote, &site, &turns).await {
                    inner.runtimes.serve(Box::pin(welcome(inner.clone(), connection, turns.queue(&site), slot)));
                } else if (!opens_files || FileUser::Refusal.has_room())
                    && let Ok(permit) = refusals.clone().try_acquire_owned()
                {
                    inner.runtimes.serve(Box::pin(turn_away(inner.clone(), connection, permit)));
                } else {
                    inner.connector.refused(&remote, RefusedReason::Rejected(Reject::TooManyConnections));
                }
            }
            Err(error) => {
                let (error, address) = (actor_core::OneLine(error).to_string(), listener.address());
                if let Some(line) = inner.connector.lines.admit(&error) {
                    tracing::warn!(%error, %address, skipped = line.skipped, "a connection could not be accepted");
                }
                tokio::time::sleep(pauses.take()).await;
            }
        }
    }
}

/// Performs the handshake of a new connection when its turn comes, and keeps its slot until the link ends.
///
/// If no link is made, the slot is freed before the turn ends: parameters are dropped from the last to the first.
async fn welcome(inner: Arc<Inner>, connection: Box<dyn Connection>, mut turn: Turn, slot: ConnectionSlot) {
    let inbound = InboundConnection::new(&inner, &*connection);
    if inner.unless_closed(turn.comes()).await.is_none() {
        return;
    }
    // Boxed, so that the memory of the handshake is not kept for as long as the link.
    let greeted = Box::pin(async { before(pin!(turn.is_lost()), greet(&inbound, connection, true)).await }).await;
    let Some(link) = greeted else { return inbound.refused(RefusedReason::Displaced) };
    if let Some(link) = link {
        drop((turn, inbound));
        link.gone().await;
        drop(slot);
    }
}

/// Performs the handshake of a connection that has not come through a listener.
pub(crate) async fn welcome_unlisted(
    inner: Arc<Inner>,
    connection: Box<dyn Connection>,
    terms: Terms,
) -> Result<Arc<Link>, SystemError> {
    let inbound = InboundConnection { terms: Mutex::new(terms), ..InboundConnection::new(&inner, &*connection) };
    let link = greet(&inbound, connection, true).await;
    link.ok_or_else(|| match inbound.refusal.get() {
        Some(reason) => not_connected(&inbound.remote, reason.is_about_identity(), reason.to_string()),
        None if inner.stage() == NodeStage::Closed => SystemError::ShuttingDown,
        None => not_connected(&inbound.remote, false, "the connection has failed during the handshake".into()),
    })
}

/// Returns the link for a connection that a peer has dialed, if this connection is to have one.
fn link_for(inner: &Arc<Inner>, hello: &PeerHello) -> Result<Arc<Link>, Reject> {
    if inner.stage() != NodeStage::Running {
        return Err(Reject::ShuttingDown);
    }
    // If two nodes dial each other at the same time, both choose the same connection (`docs/protocol.md`, section 3).
    let accepted = inner.peers.take_connection(inner, hello, survives(hello.node, inner.id))?;
    if let Some(superseded) = accepted.superseded {
        superseded.say_goodbye(Goodbye::Duplicate);
    }
    Ok(accepted.link)
}

/// Tells the peer that there is no room for its connection.
async fn turn_away(inner: Arc<Inner>, connection: Box<dyn Connection>, _permit: OwnedSemaphorePermit) {
    greet(&InboundConnection::new(&inner, &*connection), connection, false).await;
}

/// Performs the handshake within its time limit.
async fn greet(inbound: &InboundConnection<'_>, connection: Box<dyn Connection>, admitted: bool) -> Option<Arc<Link>> {
    let inner = inbound.inner;
    let time = lock(&inbound.terms).handshake_time(&inner.limits);
    let shake_hands: BoxFuture<'_, _> = Box::pin(shake_hands(inbound, connection, admitted));
    let greeted = inner.unless_closed(timeout(time, shake_hands)).await?;
    greeted.map_err(|_| inbound.refused(RefusedReason::TimedOut)).ok()?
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
    fn new(inner: &'a Arc<Inner>, connection: &dyn Connection) -> Self {
        Self { inner, remote: connection.remote(), refusal: OnceLock::new(), terms: Mutex::default() }
    }

    fn refused(&self, reason: RefusedReason) {
        if self.refusal.set(reason.clone()).is_ok() {
            self.inner.connector.refused(&self.remote, reason);
        }
    }
}

async fn shake_hands(
    inbound: &InboundConnection<'_>,
    mut connection: Box<dyn Connection>,
    admitted: bool,
) -> Option<Arc<Link>> {
    let inner = inbound.inner;
    connection.establish().await.map_err(|error| inbound.refused(error.into())).ok()?;
    let (proof, carries) = (connection.proof(), Carries::of(&*connection));
    let secret = inner.connector.secret(&*connection).ok()?;
    let (mut receiver, mut sender) = connection.split();
    let mut own = HelloConfig { secret, ..inner.hello(None, 0) };
    retain_meaningful(&mut own.addresses, &inbound.remote, &proof);
    let token = inner.connector.tokens.mint();
    let mut handshake = Handshake::listen_over(own, carries.facts(token.token));
    let (mut input, mut has_asked) = (BytesMut::new(), false);
    let is_given = lock(&inbound.terms).made_by == MadeBy::Program;
    let mut hello = loop {
        match handshake.receive(&mut input) {
            Ok(Some(Progress::Offered(hello))) => {
                // The dialer may have lost the session that this node has with it.
                let former = inner.peers.attached(hello.node).and_then(|link| link.token_of_peer());
                let former = former.filter(|_| !has_asked && admitted && check(&proof, &hello).is_ok());
                has_asked = former.is_some_and(|token| handshake.ask_for_token(token.tag));
                if !has_asked {
                    break hello;
                }
                send(&mut handshake, &mut *sender).await.ok()?;
            }
            Ok(Some(Progress::Rejected(reject))) => {
                inbound.refused(RefusedReason::RejectedByPeer(reject));
                return None;
            }
            Ok(_) => send(&mut handshake, &mut *sender).await.ok()?,
            Err(error) => {
                // A line may outlast its nodes. These bytes end a session that the other end still has on it.
                if is_given && matches!(error, HandshakeError::WrongMagic { .. }) {
                    handshake = Handshake::listen(inner.hello(None, 0));
                    handshake.reject(&Reject::Malformed(error.to_string()));
                }
                inbound.refused(RefusedReason::Handshake(error));
                part(handshake, receiver, sender, is_given).await;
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
    let allowed = if admitted { check(&proof, &hello) } else { Err(Reject::TooManyConnections) };
    if allowed.is_ok() && survives(inner.id, hello.node) {
        inner.connector.crossings.admit_larger().await;
    }
    // `link_for` takes effect at once, so it comes last.
    let link = match allowed.and_then(|()| link_for(inner, &hello)) {
        Ok(link) => link,
        Err(reject) => {
            handshake.reject(&reject);
            inbound.refused(RefusedReason::Rejected(reject));
            part(handshake, receiver, sender, is_given).await;
            return None;
        }
    };
    // Attach the link before sending the answer, so that a simultaneous dial of this node finds it taken.
    let terms = std::mem::take(&mut *lock(&inbound.terms));
    let agreed = handshake.accept().ok()?;
    if !link.attach(agreed, proof, inbound.remote.clone(), carries, terms, token) {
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

/// Sends the refusal, and gives the peer time to read it. Closing the connection with unread input would discard the
/// refusal.
async fn part(mut handshake: Handshake, mut receiver: Box<dyn Receiver>, mut sender: Box<dyn Sender>, is_given: bool) {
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

/// Counts the open connections, in total and by remote network.
struct OpenConnections {
    in_all_max: usize,
    per_network_max: usize,
    /// The addresses to which `per_network_max` does not apply.
    unlimited: Vec<IpAddr>,
    /// `true` if it does not apply to loopback addresses either. A sidecar proxy may connect from any of them.
    spares_loopback: bool,
    state: Mutex<(usize, HashMap<String, usize>)>,
}

/// A slot for one connection, freed on drop.
struct ConnectionSlot {
    open: Arc<OpenConnections>,
    network: String,
}

impl OpenConnections {
    fn new(inner: &Inner, address: &Address) -> Self {
        let limit = inner.limits.connections_per_address_max;
        // The clients on this machine are not one stranger, unless the user has lowered the limit.
        let is_lowered = limit < Limits::default().connections_per_address_max;
        Self {
            in_all_max: inner.limits.connections_per_listener_max,
            per_network_max: if !is_lowered && inner.is_local(address) { usize::MAX } else { limit },
            unlimited: inner.connector.trusted_proxies.clone(),
            spares_loopback: !is_lowered,
            state: Mutex::default(),
        }
    }

    /// Returns a slot for a connection. If the listener is full, connections that have not finished their handshakes
    /// make way.
    async fn make_room(self: &Arc<Self>, remote: &str, site: &str, turns: &Turns) -> Option<ConnectionSlot> {
        let network = network_of(remote);
        let ip = remote.parse().map(|ip: IpAddr| ip.to_canonical());
        let is_unlimited =
            ip.is_ok_and(|ip| self.unlimited.contains(&ip) || (self.spares_loopback && ip.is_loopback()));
        loop {
            {
                let (in_all, by_network) = &mut *lock(&self.state);
                let here = by_network.get(&network).copied().unwrap_or(0);
                if here >= self.per_network_max && !is_unlimited {
                    return None;
                }
                if *in_all < self.in_all_max {
                    *in_all += 1;
                    by_network.insert(network.clone(), here + 1);
                    return Some(ConnectionSlot { open: self.clone(), network });
                }
            }
            turns.displace(site)?.await;
        }
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        let (in_all, by_network) = &mut *lock(&self.open.state);
        *in_all -= 1;
        if let Some(here) = by_network.get_mut(&self.network) {
            *here -= 1;
            if *here == 0 {
                by_network.remove(&self.network);
            }
        }
    }
}
