//! Asks one server for the actor that has a name, and sends requests to that actor.

use std::{sync::Arc, task::Waker, time::Duration};

use actor_core::{ActorId, Outcome, SystemError};
use actor_wire::{IN_PAGE, Instant, now};

use super::{
    causes::not_reached,
    offer::{self, LOOK_UP_SERVICE},
    role::{Role, RoleKind},
};
use crate::{
    actors::freshness::TRUST_TIME,
    client::{
        forwarder::{Destination, RequestKind},
        here::run_here,
        request::Request,
        send::Sending,
    },
    connect::{known_addresses::Endpoint, peers::Ownership},
    extensions::readiness::reports::ServerReadiness,
    node::{Node, PeerLink},
    operations::lookup::{ExpectedType, naming_type},
};

/// Pause after a look-up for which the server or its connection had no room.
pub(super) const BUSY_PAUSE: Duration = Duration::from_millis(100);

/// The actor that has the name on one server.
#[derive(Clone)]
pub(super) struct Answer {
    pub(super) to: Destination,
    /// `None` for an actor of this node.
    pub(super) link: Option<Arc<PeerLink>>,
    pub(super) asked_at: Instant,
    /// How long the answer has taken.
    pub(super) round_trip: Duration,
    promise: Promise,
    /// `None` for a service, which stays with a server that is not ready.
    readiness: Option<Arc<ServerReadiness>>,
}

/// What a server has promised with its answer.
#[derive(Clone, Copy)]
enum Promise {
    /// The id stands for whichever actor has the name.
    Name,
    /// In addition, the server accepts requests for [`TRUST_TIME`], even if it shuts down.
    NameAndTime,
}

/// Whether a dial keeps the pause that follows a failed one.
#[derive(Clone, Copy)]
pub(super) enum Pace {
    Shared,
    AtOnce,
}

impl Answer {
    /// Returns `false` if the connection has ended, or if an actor of this node has lost the name.
    pub(super) fn holds(&self, role: &Role) -> bool {
        match &self.link {
            Some(link) => !link.is_closed(),
            None => role.inner.kept.id(&role.name) == Some(self.to.actor),
        }
    }

    pub(super) fn is_ready(&self) -> bool {
        self.readiness.as_ref().is_none_or(|readiness| readiness.is_ready())
    }

    /// Returns `true` if the server has ended the connection with a goodbye.
    pub(super) fn has_left(&self) -> bool {
        self.link.as_ref().is_some_and(|link| link.has_peer_ended())
    }

    /// Returns for how long the promise covers a request of this kind, or `None` if it never did.
    pub(super) fn time_left(&self, kind: RequestKind) -> Option<Duration> {
        match self.promise {
            // A call can be repeated if the server refuses it. Other requests cannot, so they need `NameAndTime`.
            Promise::Name | Promise::NameAndTime if kind == RequestKind::Call => Some(Duration::MAX),
            Promise::Name => None,
            Promise::NameAndTime => Some(TRUST_TIME.saturating_sub(now().saturating_duration_since(self.asked_at))),
        }
    }
}

impl Promise {
    fn for_client(sends_messages: bool) -> Self {
        if sends_messages { Self::NameAndTime } else { Self::Name }
    }
}

impl Role {
    /// Dials an endpoint if necessary, and returns the link. Returns `None` for this node itself.
    pub(super) async fn link_at(&self, endpoint: &Endpoint, pace: Pace) -> Result<Option<Arc<PeerLink>>, SystemError> {
        if self.inner.is_at(endpoint) {
            return Ok(None);
        }
        let linking = match pace {
            Pace::Shared => self.inner.link_at_shared_pace(endpoint),
            Pace::AtOnce => self.inner.link_at_once(endpoint),
        };
        match linking.await {
            Err(_) if self.inner.is_at(endpoint) => Ok(None),
            linked => linked.map(Some),
        }
    }

    /// Looks the name up on the peer of `link`, or on this node if there is no link. A client that `sends_messages` is
    /// promised that the server accepts them for a while.
    pub(super) async fn ask(&self, link: Option<&Arc<PeerLink>>, sends_messages: bool) -> Result<Answer, SystemError> {
        let Role { inner, name, .. } = self;
        let expected = self.expected();
        let asked_at = now();
        let methods = expected.map(ExpectedType::hashes).unwrap_or_default();
        let node = link.and_then(|link| link.own_handle()).unwrap_or_else(|| Node::without_guard(inner.clone()));
        let readiness = match RoleKind::of(&self.id) {
            Some(RoleKind::Replicas) => Some(ServerReadiness::ask(inner, link)),
            _ => None,
        };
        let found = match link {
            Some(link) => {
                node.remember_link(link);
                self.ask_peer(link, methods, sends_messages).await
            }
            None => offer::find(inner, name, &methods),
        };
        let promise = Promise::for_client(sends_messages);
        let actor = found.map_err(|error| naming_type(error, expected.map_or("", |expected| expected.name)))?;
        let to = Destination { actor, node: Arc::new(node) };
        let round_trip = now().saturating_duration_since(asked_at);
        Ok(Answer { to, link: link.cloned(), asked_at, round_trip, promise, readiness })
    }

    /// Handles a look-up at an endpoint that has failed: decides whether to dial there again, and returns the error for
    /// the requests that have waited. `is_urgent` tells whether they need another connection from a closure.
    pub(super) fn missed(
        &self,
        endpoint: &Endpoint,
        link: Option<&Arc<PeerLink>>,
        error: SystemError,
        is_urgent: &dyn Fn() -> bool,
    ) -> SystemError {
        let inner = &self.inner;
        let address = &endpoint.address;
        let node = link.map_or(inner.id, |link| link.peer());
        if link.is_some_and(|link| link.is_closed()) {
            inner.note_failed_dial(endpoint, &not_reached(address, &error.to_string()));
        }
        if inner.is_programs(address) {
            // The program has supplied this connection or its closure. Such an address has one connection at a time,
            // unless the closure allows a second one while the server shuts down.
            let may_overlap = inner.connector.closures.get(address).is_some_and(|closure| closure.may_overlap());
            if may_overlap && error == SystemError::ShuttingDown {
                inner.connector.known_at.look_past(endpoint, node, is_urgent());
            }
        } else if error == SystemError::ShuttingDown {
            inner.connector.known_at.forget(endpoint, node);
        } else {
            let is_own = matches!(inner.peers.ownership(node, address), Ownership::Announced | Ownership::OfMember);
            inner.connector.known_at.doubt(endpoint, node, is_own);
        }
        match error {
            // Only the look-up may have run. The waiting requests were not sent, so their error must not say that they
            // may have.
            SystemError::Deadline { .. } => not_reached(address, &error.to_string()),
            error if error.outcome() != Outcome::NotExecuted => not_reached(address, &error.to_string()),
            error => error,
        }
    }

    /// Asks a peer for the actor that has the name. `methods` are the hashes of the expected methods.
    async fn ask_peer(
        &self,
        link: &Arc<PeerLink>,
        methods: Vec<u64>,
        sends_messages: bool,
    ) -> Result<ActorId, SystemError> {
        // A short timeout for calls does not mean that a slow answer is useless.
        let time = self.inner.settings.call_timeout.max(self.inner.limits.dial_time_max);
        let number = LOOK_UP_SERVICE.ask_within(link, &(self.name.clone(), methods, sends_messages), time).await?;
        Ok(ActorId::new(link.peer(), number))
    }
}

/// Sends a request to the actor that has the name, which may be on this node.
#[inline(always)]
pub(super) fn send_to_holder(node: &Node, request: Request, waker: &Waker) -> Sending {
    if !IN_PAGE && request.target.node() == node.id() {
        Sending::Later(run_here(&node.inner, node.inner.local(&request.target), request))
    } else {
        node.send(request, waker)
    }
}
