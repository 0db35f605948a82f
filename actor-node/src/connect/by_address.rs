//! Connects to whichever node answers at an address.
//!
//! Requests for an address share one dial. It has a task of its own, so it goes on when they give up.
//!
//! A session that has a user serves only the closures and addresses that have had this user: see `Inner::may_use`. If a login
//! is refused, the node remembers that for the address, and from then on dials it only when there is a request.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use actor_core::{BoxFuture, NodeId, SystemError, later};
use actor_transport::Address;
use actor_wire::{IN_PAGE, Instant, now, runtime::timeout};
use tokio::sync::oneshot;

use super::{
    backoff,
    closure::Closure,
    dial::connect,
    failure::{Failure, not_connected, unauthorized},
    handshake::{Connected, NO_NODE},
    known_addresses::{Endpoint, FailedDial},
    own_user::{ONE_USER, user_in},
};
use crate::{
    link::origin::Side,
    node::{Inner, NodeStage, PeerLink},
};

/// For how long the IP addresses of a host are used to try each of its servers.
pub(super) const SOCKETS_TIME: Duration = Duration::from_millis(250);

type Linked = Result<Arc<PeerLink>, SystemError>;

/// Decides whether a request that was made at the given time fails with the error of an earlier dial, or dials again.
type ReusesFailure = fn(&FailedDial, Instant) -> bool;

/// `true` for a link that the program has asked for with `Node::connect`.
#[derive(Default)]
struct IsRequested(AtomicBool);

impl PeerLink {
    /// Returns `true` if the program wants this connection, even while no reference uses it.
    pub(crate) fn is_requested(&self) -> bool {
        self.state::<IsRequested>().0.load(Relaxed)
    }
}

impl Inner {
    /// Connects to the node at `address`, and returns its id.
    pub(crate) fn connect(self: &Arc<Self>, address: Address) -> BoxFuture<'_, Result<NodeId, SystemError>> {
        let inner = self.clone();
        let connecting = Box::pin(async move {
            let link = inner.link_at(&address).await?;
            link.state::<IsRequested>().0.store(true, Relaxed);
            inner.peers.set_requested(link.peer());
            Ok(link.peer())
        });
        Box::pin(self.runtimes.on_runtime(self.settings.call_timeout, connecting))
    }

    /// Returns the link to the node that answers at `address`, once it has a connection.
    pub(crate) fn link_at(self: &Arc<Self>, address: &Address) -> BoxFuture<'_, Linked> {
        // The program wants long pauses between the calls of its closure. So references keep the same pauses as
        // services.
        if self.connector.closures.get(address).is_some() && backoff::is_raised(&self.limits) {
            return self.link_at_shared_pace(&Endpoint::any(address));
        }
        self.link_at_once(&Endpoint::any(address))
    }

    /// Returns the link to the node at an endpoint, without a pause after a failed dial.
    pub(crate) fn link_at_once(self: &Arc<Self>, endpoint: &Endpoint) -> BoxFuture<'_, Linked> {
        // Only a dial that began after this request can fail it: the server may have started since an earlier one.
        Box::pin(self.share_dial(endpoint.clone(), |failed, asked_at| failed.begun > asked_at))
    }

    /// Returns the link to the node at an endpoint, for a caller that retries. During the pause after a failed dial, it
    /// fails with the error of that dial.
    pub(crate) fn link_at_shared_pace(self: &Arc<Self>, endpoint: &Endpoint) -> BoxFuture<'_, Linked> {
        Box::pin(self.share_dial(endpoint.clone(), |failed, asked_at| asked_at < failed.retry_at))
    }

    /// Counts a connection that has ended before its first answer as a failed dial, if the program wants long pauses.
    pub(crate) fn note_failed_dial(&self, endpoint: &Endpoint, error: &SystemError) {
        if backoff::is_raised(&self.limits)
            && let Ok(mut failed) = self.connector.known_at.attempts(endpoint).dial.try_lock()
        {
            *failed = Some(FailedDial::new(error.clone(), now(), failed.take(), &self.limits));
        }
    }

    /// Returns an endpoint for each IP address of a host name.
    pub(crate) async fn endpoints_of(&self, address: &Address) -> Vec<Endpoint> {
        let Some(transport) = self.connector.transports.get(address) else { return Vec::new() };
        if IN_PAGE || address.is_numeric() {
            return Vec::new();
        }
        let attempts = self.connector.known_at.attempts(&Endpoint::any(address));
        let mut known = attempts.sockets.lock().await;
        if known.as_ref().is_none_or(|(found_at, _)| now() >= later(*found_at, SOCKETS_TIME)) {
            let sockets = self.connector.resolver.sockets_of(transport, address).await;
            *known = Some((now(), sockets.unwrap_or_default()));
        }
        let sockets = known.iter().flat_map(|(_, sockets)| sockets);
        sockets.map(|socket| Endpoint { address: address.clone(), socket: Some(*socket) }).collect()
    }

    /// Returns `true` if this node itself answers at an endpoint.
    pub(crate) fn is_at(&self, endpoint: &Endpoint) -> bool {
        (endpoint.socket.is_none() && self.addresses.contains(&endpoint.address))
            || self.connector.known_at.get(endpoint) == Some(self.id)
    }

    /// Checks that this node has a way to connect to an address.
    ///
    /// # Errors
    /// [`SystemError::BadAddress`] if it has none.
    pub(crate) fn can_dial(&self, address: &Address) -> Result<(), SystemError> {
        if self.is_programs(address) { Ok(()) } else { self.connector.transports.serving(address).map(drop) }
    }

    /// Returns `true` if the address stands for a closure or a connection that the program has given to this node.
    pub(crate) fn is_programs(&self, address: &Address) -> bool {
        self.peer_at(address).is_some() || self.connector.closures.get(address).is_some()
    }

    /// Returns the link for an endpoint. Concurrent requests share one dial, which has its own task and so outlives them.
    async fn share_dial(self: &Arc<Self>, endpoint: Endpoint, reuses_failure: ReusesFailure) -> Linked {
        let asked_at = now();
        let address = endpoint.address.clone();
        let fails = |why: &str| not_connected(&address.shown(), why.into());
        self.caught_up().await;
        if let Some(node) = self.peer_at(&address) {
            return self.given_link(node).ok_or_else(|| fails("the connection that the node was given has ended"));
        }
        if let Some(link) = self.attached_at(&endpoint) {
            return Ok(link);
        }
        self.can_dial(&address)?;
        // The dial's task holds this lock. A request that has waited for it finds the link or the failure of that dial.
        let mut failed = self.connector.known_at.attempts(&endpoint).dial.clone().lock_owned().await;
        if let Some(link) = self.attached_at(&endpoint) {
            return Ok(link);
        } else if let Some(failed) = failed.as_ref().filter(|failed| reuses_failure(failed, asked_at)) {
            return Err(failed.error.clone());
        }
        let (sender, linked) = oneshot::channel();
        let inner = self.clone();
        self.runtimes.serve(Box::pin(async move {
            let begun = now();
            let Some(linked) = inner.unless_closed(Box::pin(inner.dial_endpoint(&endpoint))).await else { return };
            inner.connector.known_at.end_doubt(&endpoint);
            *failed = match &linked {
                Ok(_) => None,
                Err(error) => Some(FailedDial::new(error.clone(), begun, failed.take(), &inner.limits)),
            };
            // A refused login fails only the requests that are older than the dial. The user may have logged in since.
            if let Some(failed) = &mut *failed
                && inner.connector.known_at.is_denied(&endpoint.address)
            {
                failed.retry_at = begun;
            }
            drop(failed);
            inner.connector.known_at.release_attempts(&endpoint);
            drop(sender.send(linked));
        }));
        linked.await.unwrap_or_else(|_| match self.stage() {
            NodeStage::Closed => Err(SystemError::ShuttingDown),
            _ => Err(fails("its transport has panicked, or the runtime that the node was started on has ended")),
        })
    }

    /// Returns the link to the node that has last answered at an endpoint, if it is connected and its login fits.
    fn attached_at(&self, endpoint: &Endpoint) -> Option<Arc<PeerLink>> {
        self.peers.attached(self.connector.known_at.get(endpoint)?).filter(|link| self.may_use(link, &endpoint.address))
    }

    /// Returns `false` if the requests for an address must not use this link, because it may have another login.
    pub(crate) fn may_use(&self, link: &Arc<PeerLink>, address: &Address) -> bool {
        let has_user = self.connector.own_user.is_named_at(address);
        match (link.side(), self.connector.closures.get(address)) {
            (None, _) => true,
            (Some(Side::User), _) => has_user,
            (Some(Side::Dialer), Some(closure)) => !has_user && closure.may_use(link),
            (Some(Side::Dialer | Side::Acceptor { .. }), _) => !has_user,
        }
    }

    /// Marks an address as denied because its node is connected with another login, and returns the error for that.
    fn other_login(&self, address: &Address) -> SystemError {
        self.connector.known_at.set_denied(address, true);
        unauthorized(&address.shown(), format!("its node is connected already, perhaps with another login; {ONE_USER}"))
    }

    /// Connects to whichever node answers at an endpoint.
    ///
    /// Usually one connection is enough. If there may be another one to that node, it is first asked for its id, and then
    /// dialed by that id, so that both nodes choose the surviving connection by the same rule.
    async fn dial_endpoint(self: &Arc<Self>, endpoint: &Endpoint) -> Linked {
        let address = &endpoint.address;
        if let Some(closure) = self.connector.closures.get(address) {
            return self.dial_closure(endpoint, &closure).await;
        }
        // No node has the id `NO_NODE`, so a dial that expects it fails with `Replaced` and the peer's real id.
        let expected = if self.peers.may_have_link_at(address) { Some(NO_NODE) } else { None };
        let had_user = self.connector.own_user.is_named();
        let linked = self.dial_expecting(endpoint, expected).await;
        // Another address has logged in meanwhile. Only a dial that asks can learn whether this one has the same user.
        if !had_user && self.connector.own_user.is_named() && matches!(linked, Err(SystemError::Unauthorized { .. })) {
            return Box::pin(self.dial_expecting(endpoint, None)).await;
        }
        linked
    }

    /// Dials an endpoint once, for any node or only to ask for its id, and returns the link to the node that answers.
    async fn dial_expecting(self: &Arc<Self>, endpoint: &Endpoint, expected: Option<NodeId>) -> Linked {
        let address = &endpoint.address;
        let asks_to_share = expected.is_none() && self.connector.own_user.is_named();
        let mut answer = connect(self, endpoint, expected).await;
        // A server that is connected already answers with its id if this address has the same user (see `refuse_duplicate`).
        if asks_to_share
            && let Err(Failure::Replaced(node)) = &answer
            && self.peers.attached(*node).is_some_and(|link| link.side() == Some(Side::User))
        {
            self.connector.own_user.confirm_at(address);
        }
        if expected.is_none() && matches!(answer, Err(Failure::Duplicate)) {
            answer = connect(self, endpoint, Some(NO_NODE)).await;
        }
        let node = match answer {
            Ok(connection) => {
                let node = connection.agreed.peer().node;
                match self.adopt_at(endpoint, connection, None) {
                    Some(link) => return Ok(link),
                    None => node,
                }
            }
            Err(Failure::Replaced(node)) => node,
            Err(failure) => return Err(failure.at(&address.shown())),
        };
        self.link_to_answering(endpoint, node).await
    }

    /// Returns the link to a node that has just told its id at an endpoint, and dials it by that id if necessary.
    pub(super) async fn link_to_answering(self: &Arc<Self>, endpoint: &Endpoint, node: NodeId) -> Linked {
        let address = &endpoint.address;
        self.connector.known_at.set(endpoint, node);
        if node == self.id {
            return Err(not_connected(&address.shown(), "it is this node itself".into()));
        } else if let Some(link) = self.peers.attached(node)
            && !self.may_use(&link, address)
        {
            return Err(self.other_login(address));
        }
        self.peers.answered(node, address);
        let link = self.link_by_id(node)?;
        link.settled().await;
        let Some(error) = link.failure() else {
            return if self.may_use(&link, address) { Ok(link) } else { Err(self.other_login(address)) };
        };
        // A load balancer may not lead to the same node again.
        if (matches!(error, SystemError::NodeReplaced { .. }) || self.connector.known_at.is_shared(address))
            && let Ok(connection) = connect(self, endpoint, None).await
            && let Some(link) = self.adopt_at(endpoint, connection, None)
        {
            return Ok(link);
        }
        Err(error)
    }

    /// Has a closure make a connection. If its node is connected already, the two share that connection unless their logins
    /// may differ. Then the first one makes way if its own closure no longer needs it.
    async fn dial_closure(self: &Arc<Self>, endpoint: &Endpoint, closure: &Closure) -> Linked {
        let address = &endpoint.address.shown();
        let try_again = || Failure::Duplicate.at(address);
        loop {
            // The peer's answer is about the connection that it has now, so it does not apply to a link that is
            // attached later.
            let mut earlier = self.peers.links();
            earlier.retain(|link| link.is_attached());
            let mut answer = connect(self, endpoint, None).await;
            // The peer refuses a second connection with its id if the two may be shared (see `refuse_duplicate`).
            let may_share = matches!(answer, Err(Failure::Replaced(_)));
            // Ask which node it is. That makes the peer's `accept` fail, so it happens only after a refusal.
            if matches!(answer, Err(Failure::Duplicate)) {
                answer = connect(self, endpoint, Some(NO_NODE)).await;
            }
            let node = match answer {
                Ok(connection) => return self.adopt_at(endpoint, connection, Some(closure)).ok_or_else(try_again),
                Err(Failure::Replaced(node)) => node,
                Err(failure) => return Err(failure.at(address)),
            };
            self.connector.known_at.set(endpoint, node);
            if node == self.id {
                return Err(not_connected(address, "it is this node itself".into()));
            }
            let link = self.peers.attached(node).ok_or_else(try_again)?;
            if self.may_use(&link, &endpoint.address) {
                return Ok(link);
            } else if !earlier.iter().any(|known| Arc::ptr_eq(known, &link)) {
                continue;
            }
            if !may_share {
                self.replace_connection(&link, &endpoint.address).await?;
                continue;
            }
            if link.side() == Some(Side::User) {
                self.connector.own_user.confirm_at(&endpoint.address);
            }
            closure.shares(&link);
            return if self.may_use(&link, &endpoint.address) {
                Ok(link)
            } else {
                Err(self.other_login(&endpoint.address))
            };
        }
    }

    /// Ends the link of another closure, so that the closure of `address` can connect to its peer.
    ///
    /// # Errors
    /// Fails unless a closure has made the link, and the program no longer uses it.
    async fn replace_connection(&self, link: &Arc<PeerLink>, address: &Address) -> Result<(), SystemError> {
        let owner = self.connector.closures.values().into_iter().find(|closure| closure.has_made(link));
        let owner = owner.ok_or_else(|| self.other_login(address))?;
        // The last messages of that closure have to arrive first.
        let round_trip = timeout(self.limits.dial_time_max, link.round_trip()).await;
        round_trip.map_err(|_| Failure::Duplicate.at(&address.shown()))?;
        if !link.is_closed() && owner.needs(link) {
            return Err(self.other_login(address));
        }
        owner.give_up();
        // This node may dial the peer as soon as the link has ended. It must then use the new closure, and no other.
        self.peers.answered(link.peer(), address);
        self.peers.retain_addresses(link.peer(), |known| known == address || !known.is_of_closure());
        link.dismiss();
        Ok(())
    }

    /// Begins a session with whichever node has answered at an endpoint, and records that it answers there. Returns
    /// `None` if this node rejects the connection.
    pub(super) fn adopt_at(
        self: &Arc<Self>,
        endpoint: &Endpoint,
        connection: Connected,
        closure: Option<&Closure>,
    ) -> Option<Arc<PeerLink>> {
        let node = connection.agreed.peer().node;
        self.connector.known_at.set(endpoint, node);
        self.peers.answered(node, &endpoint.address);
        connection.forget_other_closures(self, &endpoint.address);
        if user_in(connection.agreed.peer()).is_some() {
            // The login has moved, for example to a URL with a new token. The refused one must not hold back later dials.
            self.peers.retain_addresses(node, |known| !self.connector.known_at.is_denied(known));
        }
        let features = connection.agreed.peer().features;
        let link = self.adopt(connection).ok()?;
        if let Some(closure) = closure {
            closure.has_connected(&link, features);
        }
        Some(link)
    }
}
