//! Connects to a node: tries its addresses, and the IP addresses of each.

use std::{pin::pin, sync::Arc, time::Duration};

use actor_core::{BoxFuture, NodeId, Pauses, SystemError, later};
use actor_transport::{
    __private::{HEAD_START, IsExpected, covers_host, first_success},
    Address, Connection, DialTarget,
};
use actor_wire::{
    IN_PAGE, now,
    runtime::{timeout, timeout_at},
};

use super::{
    by_address::SOCKETS_TIME,
    failure::{Failure, not_connected, unauthorized},
    handshake::{Connected, NO_NODE, shake_hands},
    identity::is_id_for,
    known_addresses::Endpoint,
    known_nodes::DialStage,
    peers::Ownership,
    terms::Terms,
};
use crate::{
    link::{
        guard::{LinkGuard, LinkTask},
        writer,
    },
    node::{Inner, PeerLink},
    protocol::Reject,
    runtime::before,
};

/// How long to wait for the connection that the peer prefers, before dialing again.
const DUPLICATE_WAIT: Duration = Duration::from_secs(1);
/// How long calls wait for a peer that was gone at the last attempt, if refusals are slow.
const RETURN_WAIT: Duration = Duration::from_millis(100);
/// How often in a row the same other node has to answer before it counts as a replacement: at an address that the
/// expected node has announced, and at any other. A load balancer would have chosen differently by then.
///
/// A server announces no address to its web pages, and all of them dial at once after its restart.
const ANSWERS_AT_OWN_ADDRESS: usize = 2;
const ANSWERS_AT_ANY_ADDRESS: usize = if IN_PAGE { ANSWERS_AT_OWN_ADDRESS } else { 8 };
/// Maximum number of connections through a load balancer in one dial.
const BALANCED_ATTEMPTS_MAX: usize = 64;

/// Dials the peer of a link without a connection, after the pause that follows a failure. If the last dial took long to
/// be refused, as on Windows, calls wait only for `RETURN_WAIT`, and then fail with that dial's error.
async fn dial(link: &Arc<PeerLink>) {
    let inner = &link.inner;
    let node = link.peer();
    if let Some(retry_at) = inner.peers.retry_at(node)
        && timeout_at(retry_at.into(), link.settled()).await.is_ok()
    {
        return;
    }
    let Some(error) = inner.peers.slow_refusal(node) else { return try_addresses(link).await };
    if timeout(RETURN_WAIT, try_addresses(link)).await.is_err() {
        inner.peers.begin_probing(node);
        if inner.peers.give_up(link) {
            // The dial begins anew, on a link for which no call waits.
            drop(inner.link_by_id(node));
            link.fail(error);
        }
    }
}

/// Tries the peer's addresses until the link has a connection. If none works, fails the link and sets the next pause.
async fn try_addresses(link: &Arc<PeerLink>) {
    let inner = &link.inner;
    let node = link.peer();
    let begun = now();
    let mut tried = Vec::new();
    let mut last = String::new();
    let mut replaced = None;
    let mut refused = false;
    // Stays `true` if no address has a listener.
    let mut is_gone = true;
    let mut addresses = inner.peers.addresses(node);
    // The other addresses of a server that has named the user would name none. The first one has answered last.
    let own_user = &inner.connector.own_user;
    if own_user.is_named_by(node) {
        let first = addresses.first().cloned();
        addresses.retain(|address| Some(address) == first.as_ref() || own_user.is_named_at(address));
    }
    // Addresses that do not leave the machine come first.
    addresses.sort_by_key(|address| !inner.is_local(address));
    // An address such as `0.0.0.0` that this node has, too, would lead to itself. Skip it if there is a specific one.
    if addresses.iter().any(|address| !address.is_unspecified()) {
        addresses.retain(|address| !(address.is_unspecified() && inner.addresses.contains(address)));
    }
    for address in addresses {
        let until = later(now(), inner.limits.handshake_time_max);
        let mut wait = DUPLICATE_WAIT;
        let attempt = loop {
            let attempt = if inner.peers.set_dial(link, DialStage::UnderWay) {
                before(pin!(link.settled()), reach(inner, &address, node)).await
            } else {
                // This node has accepted the peer's connection.
                Some(Err(Failure::Duplicate))
            };
            let Some(attempt) = attempt else { return };
            if !matches!(attempt, Err(Failure::Duplicate)) || now() >= until {
                break attempt;
            }
            // The peer's own dial may have made it a guest here, although it trusts this node. It has room for
            // only one connection to this node, which has to be the one on which that trust holds.
            if !link.is_attached() && inner.guest(node).is_some() {
                inner.peers.keep_guest_out(node);
                inner.dismiss_guest(node);
                // The refused guest waits for the whole time, so this dial comes again first.
                wait = DUPLICATE_WAIT / 2;
                continue;
            }
            // This node refuses that dial, which would come as a guest. At the same pace, the two would collide each time.
            if inner.lent.awaits(node) && !inner.peers.is_trusted(node) {
                wait = DUPLICATE_WAIT / 2;
            }
            // The peer prefers its own dial. That connection arrives soon, unless it fails.
            inner.peers.set_dial(link, DialStage::Waiting);
            if timeout(wait.min(inner.limits.handshake_time_max), link.settled()).await.is_ok() {
                return;
            }
        };
        if !matches!(attempt, Err(Failure::Gone(_))) {
            is_gone = false;
        }
        match attempt {
            Ok(connection) => {
                inner.peers.connected(&connection.hello());
                connection.forget_other_closures(inner, &address);
                connection.begin(link);
                return;
            }
            // The expected node may still answer at another address.
            Err(Failure::Replaced(new)) => {
                last = format!("node {new} answers there");
                if inner.proves_replacement(&address, node, new) {
                    replaced = Some(new);
                }
            }
            Err(Failure::Duplicate) => last = "the peer wanted to connect by itself, and did not".into(),
            Err(Failure::Refused(why) | Failure::Denied(why)) => {
                refused = true;
                last = why;
            }
            Err(Failure::Address(why) | Failure::Gone(why) | Failure::Other(why)) => last = why,
        }
        tried.push(address.shown());
        // Another address could go around the login.
        if refused && inner.connector.known_at.is_denied(&address) {
            break;
        }
    }
    if !inner.peers.give_up(link) {
        return;
    }
    if let Some(new) = replaced {
        inner.peers.replaced(node, new);
        return link.fail(SystemError::NodeReplaced { old: node, new });
    }
    let tried = tried.join(", ");
    let error = if refused { unauthorized(&tried, last) } else { not_connected(&tried, last) };
    let gone = if is_gone { Some(error.clone()) } else { None };
    let time = now().saturating_duration_since(begun);
    if inner.awaits_login_at(node) {
        inner.peers.failed(node, gone, time, Duration::ZERO, |_| Duration::ZERO);
    } else {
        let least = super::backoff::least(&inner.limits);
        inner.peers.failed(node, gone, time, least, |failures| backoff(inner, failures));
    }
    link.fail(error);
}

/// Connects to a node. If another one answers, tries again: the address may be that of a load balancer, which is
/// marked as *shared* once its answers change. `sessions` is as for `connect`.
async fn reach(inner: &Arc<Inner>, address: &Address, node: NodeId) -> Result<Connected, Failure> {
    // A closure has one connection at a time, to whichever node answers. `link_at` begins the session itself, so its
    // success is reported as `Duplicate`, on which the caller waits for the link.
    if inner.connector.closures.get(address).is_some() {
        let answered = match inner.link_at(address).await {
            Ok(link) => link.peer(),
            // The closure may lead to a successor of the node, which is connected with another login.
            Err(error @ SystemError::Unauthorized { .. }) => {
                let answered = inner.connector.known_at.get(&Endpoint::any(address));
                answered.filter(|other| *other != node && inner.peers.attached(*other).is_some()).ok_or(error)?
            }
            Err(error) => return Err(error.into()),
        };
        return Err(if answered == node { Failure::Duplicate } else { Failure::Replaced(answered) });
    }
    let until = later(now(), inner.limits.dial_time_max);
    let endpoint = &Endpoint::any(address);
    let answers_max = match inner.peers.ownership(node, address) {
        // The member's own addresses are tried next.
        Ownership::NotOfMember => return connect(inner, endpoint, Some(node)).await,
        Ownership::OfMember | Ownership::Announced => ANSWERS_AT_OWN_ADDRESS,
        Ownership::Unknown => ANSWERS_AT_ANY_ADDRESS,
    };
    let mut earlier = Vec::new();
    let mut attempts = 0;
    loop {
        let mut answers = Vec::new();
        let connecting: Connecting<'_> = Box::pin(try_sockets(inner, endpoint, Some(node), &mut answers));
        let attempt = inner.note_dial(address, connecting.await);
        attempts += 1;
        let answered = match &attempt {
            Ok(_) | Err(Failure::Duplicate) => node,
            Err(Failure::Replaced(new)) => *new,
            Err(_) => return attempt,
        };
        answers.push(answered);
        // A host may have a server at each IP address. Only behind a load balancer do they take turns.
        if earlier.iter().any(|other| !answers.contains(other)) {
            inner.connector.known_at.set_shared(address);
        }
        earlier = answers;
        let attempts_max =
            if inner.connector.known_at.is_shared(address) { BALANCED_ATTEMPTS_MAX } else { answers_max };
        if answered == node || attempts >= attempts_max || now() >= until {
            return attempt;
        }
    }
}

/// Returns half of the exponential pause plus a random part of up to the same length, so that many nodes do not
/// reconnect at once.
fn backoff(inner: &Inner, failures: u32) -> Duration {
    let mut pauses = Pauses::new(inner.limits.backoff_min, inner.limits.backoff_max);
    let pause = (0..=failures.min(16)).fold(Duration::ZERO, |_, _| pauses.take());
    // Derived from the node's random id, so that a simulated run can be repeated.
    let jitter = inner.id.to_bits().wrapping_mul(u128::from(failures) * 2 + 1) >> 64 & 0x3ff;
    pause / 2 + pause.mul_f64(jitter as f64 / 2048.0)
}

impl Inner {
    /// Returns the link to a node. If there is none, creates it and starts to dial. It is never a guest's link.
    pub(crate) fn link_by_id(self: &Arc<Self>, node: NodeId) -> Result<Arc<PeerLink>, SystemError> {
        let (link, is_new) = self.peers.link(self, node)?;
        if link.guest.is_some() {
            if self.peers.addresses(node).is_empty() {
                return Err(SystemError::UnknownNode { node });
            }
            // That peer has claimed the id before this node learned of its owner.
            link.dismiss();
            return self.link_by_id(node);
        }
        if is_new {
            writer::start(&link);
            let guard = LinkGuard::new(&link, LinkTask::Dialer);
            self.runtimes.serve(Box::pin(async move {
                dial(&guard.link).await;
                guard.release();
            }));
        }
        Ok(link)
    }

    /// Records the result of a dial. Drops its connection if that would change the user of this node.
    fn note_dial(&self, address: &Address, attempt: Result<Connected, Failure>) -> Result<Connected, Failure> {
        let attempt = attempt.and_then(|connection| {
            self.admit_user(Some(address), connection.agreed.peer())?;
            Ok(connection)
        });
        self.connector.known_at.set_denied(address, matches!(attempt, Err(Failure::Denied(_))));
        attempt.map_err(|failure| failure.without_secrets_of(address))
    }

    /// Begins a session on a connection that was not dialed for a link.
    pub(super) fn adopt(self: &Arc<Self>, mut connection: Connected) -> Result<Arc<PeerLink>, Reject> {
        let hello = connection.hello();
        let _open = connection.open_hello.take();
        // The peer has accepted this connection, and so rejects any other dial of this node.
        let wins_over_dial = true;
        let accepted = self.peers.take_connection(self, &hello, wins_over_dial)?;
        connection.begin(&accepted.link);
        Ok(accepted.link)
    }

    /// Returns `true` if a node has refused this one's latest login.
    pub(crate) fn is_denied_by(&self, node: NodeId) -> bool {
        self.peers.addresses(node).iter().any(|address| self.connector.known_at.is_denied(address))
    }

    /// Returns `true` if a node that has refused this one is dialed only for a request, and then without a pause.
    ///
    /// An address that has never had a user may only have a proxy that fails for a while. Its subscribers go on dialing.
    pub(crate) fn awaits_login_at(&self, node: NodeId) -> bool {
        let has_login =
            |address: &Address| IN_PAGE || address.is_of_closure() || self.connector.own_user.is_named_at(address);
        self.peers
            .addresses(node)
            .iter()
            .any(|address| self.connector.known_at.is_denied(address) && has_login(address))
    }

    pub(super) fn is_local(&self, address: &Address) -> bool {
        self.connector.transports.get(address).is_some_and(|transport| transport.is_local())
    }

    /// Returns `true` if `node` must have ended, given that `new` answers at `address`.
    fn proves_replacement(&self, address: &Address, node: NodeId, new: NodeId) -> bool {
        // A node with other addresses may be on another machine, where a local address leads to a different node.
        let is_elsewhere = || !self.peers.addresses(node).iter().all(|address| self.is_local(address));
        if self.connector.known_at.is_shared(address) || (self.is_local(address) && is_elsewhere()) {
            return false;
        }
        // A node with other addresses may be on another machine, behind a proxy on this one.
        let has_others = || self.peers.addresses(node).len() > 1;
        match self.peers.ownership(node, address) {
            Ownership::OfMember => true,
            Ownership::NotOfMember => false,
            _ if address.is_unspecified() => new != self.id && !has_others(),
            _ => !(address.is_loopback() && new == self.id && has_others()),
        }
    }

    /// Returns the test for the names that a certificate at an IP address may have in place of that address.
    fn expected_names(&self, address: &Address, expected: Option<NodeId>) -> Option<IsExpected> {
        if !address.is_numeric() {
            return None;
        }
        let services = self.connector.service_names.as_ref().map(|ask| ask()).unwrap_or_default();
        Some(Arc::new(move |name| {
            expected.is_some_and(|node| is_id_for(node, name)) || services.iter().any(|host| covers_host(name, host))
        }))
    }
}

/// Begins a session with the node at the other end of a connection that the program has made.
pub(super) async fn greet_over(
    inner: Arc<Inner>,
    connection: Box<dyn Connection>,
    terms: Terms,
) -> Result<Arc<PeerLink>, SystemError> {
    let remote = connection.remote();
    let time = terms.handshake_time(&inner.limits);
    let greeting = timeout(time, shake_hands(&inner, connection, None, terms));
    let connected = inner.unless_closed(greeting).await.ok_or(SystemError::ShuttingDown)?;
    let connected = connected
        .unwrap_or_else(|_| Err(silent_for(time, "handshake_time_max")))
        .map_err(|failure| failure.at(&remote))?;
    inner.admit_user(None, connected.agreed.peer()).map_err(|failure| failure.at(&remote))?;
    inner.adopt(connected).map_err(|reject| not_connected(&remote, reject.to_string()))
}

/// Returns the failure of a dial that has run into the named time limit.
fn silent_for(time: Duration, limit: &str) -> Failure {
    Failure::Other(format!("no reply within {} ms (see `Limits::{limit}`)", time.as_millis()))
}

/// Connects and performs the handshake, within the time limit of a dial.
pub(super) fn connect<'a>(inner: &'a Arc<Inner>, endpoint: &'a Endpoint, expected: Option<NodeId>) -> Connecting<'a> {
    Box::pin(async move {
        let attempt = try_sockets(inner, endpoint, expected, &mut Vec::new()).await;
        inner.note_dial(&endpoint.address, attempt)
    })
}

/// Boxed, so that the code that drops a handshake is not compiled into each future that waits for one.
type Connecting<'a> = BoxFuture<'a, Result<Connected, Failure>>;

/// Tries each IP address of an endpoint. If all fail, adds the nodes that have answered there to `others`.
async fn try_sockets(
    inner: &Arc<Inner>,
    Endpoint { address, socket }: &Endpoint,
    expected: Option<NodeId>,
    others: &mut Vec<NodeId>,
) -> Result<Connected, Failure> {
    let time = inner.limits.dial_time_max;
    let until = later(now(), time).into();
    let silent = |_| silent_for(time, "dial_time_max");
    let node = expected.unwrap_or(NO_NODE);
    if let Some(closure) = inner.connector.closures.get(address) {
        let attempt: Connecting<'_> = Box::pin(async move {
            let connection = closure.call(inner).await?;
            shake_hands(inner, connection, expected, closure.terms()).await
        });
        return timeout_at(until, attempt).await.map_err(silent)?;
    }
    if let Some(dialing) = inner.extensions.iter().find_map(|extension| extension.dial(inner, address, node)) {
        let attempt: Connecting<'_> =
            Box::pin(async move { shake_hands(inner, dialing.await?, expected, Terms::default()).await });
        return timeout_at(until, attempt).await.map_err(silent)?;
    }
    let transports = &inner.connector.transports;
    let transport = transports.get(address).ok_or_else(|| Failure::Other(transports.none_fits(address)))?;
    // A node that has just told its id is dialed at the same IP address, because the name server may be down.
    let just_answered = || inner.connector.known_at.socket_of(expected?, address, SOCKETS_TIME);
    let mut sockets = match socket.or_else(just_answered) {
        // The browser resolves names.
        _ if IN_PAGE => Vec::new(),
        Some(socket) => vec![socket],
        None => timeout_at(until, inner.connector.resolver.sockets_of(transport, address)).await.map_err(silent)??,
    };
    // Begin with the IP address at which the node has last answered, and not with the host's other servers.
    sockets.sort_by_key(|socket| {
        inner.connector.known_at.get(&Endpoint { address: address.clone(), socket: Some(*socket) }) != Some(node)
    });
    let is_asking = node == NO_NODE;
    // `Err` lets the next IP address be tried. `Ok(Err(..))` ends the search: the node that was asked has given its id.
    let attempt = |target: Option<DialTarget>| async move {
        let socket = if address.is_numeric() { None } else { target.as_ref().map(DialTarget::socket) };
        let attempt: Connecting<'_> = Box::pin(async move {
            let connection = match &target {
                Some(target) => {
                    transport.connect_to(address, target).await.map_err(|error| Failure::of_dial(error, target))?
                }
                None => transport.connect(address).await?,
            };
            shake_hands(inner, connection, expected, Terms::default()).await
        });
        let result = timeout_at(until, attempt).await.map_err(silent)?;
        // A search that tries each server of a host need not dial this one again.
        if socket.is_some()
            && let Ok(connected) = &result
        {
            inner.connector.known_at.set(&Endpoint { address: address.clone(), socket }, connected.agreed.peer().node);
        }
        match result {
            Err(Failure::Replaced(node)) if is_asking && node != inner.id => Ok(Err(Failure::Replaced(node))),
            result => result.map(Ok),
        }
    };
    let names = inner.expected_names(address, expected);
    let mut attempts: Vec<_> = sockets.iter().map(|at| attempt(Some(DialTarget::new(*at, names.clone())))).collect();
    if attempts.is_empty() {
        attempts.push(attempt(None));
    }
    // Even the last address gets half of the time.
    let head_start = HEAD_START.min(time / 2 / u32::try_from(attempts.len()).unwrap_or(u32::MAX));
    first_success(attempts, head_start).await.map_err(|failures| {
        for failure in &failures {
            if let Failure::Replaced(other) = failure {
                others.push(*other);
            }
        }
        // Report the failure that says most about the peer.
        let telling = failures.into_iter().min_by_key(|failure| match failure {
            Failure::Duplicate => 0,
            Failure::Refused(_) | Failure::Denied(_) => 1,
            Failure::Replaced(_) if is_asking => 2,
            // The expected node may be at an address that is silent.
            Failure::Address(_) | Failure::Other(_) => 3,
            Failure::Replaced(_) => 4,
            Failure::Gone(_) => 5,
        });
        telling.unwrap_or_else(|| Failure::Other("the host has no address".into()))
    })?
}
