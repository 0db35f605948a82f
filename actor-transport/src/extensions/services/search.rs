//! Finds the actor that has a service's name, and stays with its server.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use actor_core::{ActorId, BoxFuture, Header, SystemError};
use actor_wire::{
    Instant,
    compat::is_unknown_operation,
    lock, now,
    runtime::{sleep, timeout},
};

use super::{
    address_search::{AddressSearch, unanswered},
    offer::{self, LEAVE_SERVICE, LOOK_UP_SERVICE},
    role::Role,
};
use crate::node::{
    Inner, Node, PeerLink,
    actors::lookup::{LOOK_UP, Sought, hashes_of, naming_type},
    connect::{backoff, known_addresses::Endpoint},
    forwarder::{Destination, Forwarder, Locator, RequestKind, TRUST_TIME},
};

/// How long only the former server is dialed after its connection was lost. Some round trips are added to this.
const RETURN_TIME: Duration = Duration::from_secs(1);
/// Enough for a connection, TLS, a handshake with a secret, and a look-up.
const RETURN_ROUND_TRIPS: u32 = 8;
/// Pause after a look-up for which the server or its connection had no room.
const BUSY_PAUSE: Duration = Duration::from_millis(100);

/// The actor that has the name, and where it was found.
#[derive(Clone)]
pub(super) struct Holder {
    to: Destination,
    /// `None` for an actor of this node.
    link: Option<Arc<PeerLink>>,
    /// The position of the address among those of the service.
    address: usize,
    asked_at: Instant,
    /// How long the answer has taken.
    round_trip: Duration,
    promise: Promise,
    /// `true` once an attempt to reconnect to the server has failed.
    is_gone: bool,
    /// `true` once the server has said that it shuts down.
    is_leaving: bool,
}

/// What a server has promised with its answer.
#[derive(Clone, Copy)]
enum Promise {
    /// Nothing, because it is of version 0.1.2 or earlier. The actor may lose the name unnoticed.
    Nothing,
    /// The id stands for whichever actor has the name.
    Name,
    /// In addition, the server accepts requests for [`TRUST_TIME`], even if it shuts down.
    NameAndTime,
}

/// Set for a link to a node of version 0.1.2 or earlier.
#[derive(Default)]
struct KnowsNoServices(AtomicBool);

impl Locator for Role {
    fn forwarder(&self) -> &Forwarder {
        &self.forwarder
    }

    fn name(&self) -> String {
        format!("service `{}`", self.name)
    }

    fn known(&self, inner: &Arc<Inner>, kind: RequestKind) -> Option<(Destination, Duration)> {
        let holder = lock(&self.holder);
        let Holder { to, link, asked_at, promise, .. } = holder.as_ref()?;
        let time_left = match (link, promise) {
            (None, _) if inner.kept.id(&self.name) != Some(to.actor) => return None,
            (None, _) => Duration::MAX,
            (Some(link), _) if link.is_closed() => return None,
            // A call can be repeated if the server refuses it. Other requests cannot, so they need `NameAndTime`.
            (_, Promise::Name | Promise::NameAndTime) if kind == RequestKind::Call => Duration::MAX,
            (_, Promise::Name) => return None,
            _ => TRUST_TIME.saturating_sub(now().saturating_duration_since(*asked_at)),
        };
        Some((to.clone(), time_left))
    }

    fn locate<'a>(&'a self, _: &'a Arc<Inner>) -> BoxFuture<'a, Result<Option<Destination>, SystemError>> {
        Box::pin(async {
            let Some(found) = self.find().await? else { return Ok(None) };
            let _former = lock(&self.holder).replace(found.clone());
            Ok(Some(found.to))
        })
    }

    fn await_former<'a>(&'a self, inner: &'a Arc<Inner>, former: ActorId) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let Some(link) = inner.peers.attached(former.node()) else { return };
            // An earlier release refuses this at once. That still helps: its refusals of earlier requests arrive first.
            let number = former.instance();
            let header = Header::new(inner.settings.call_timeout_max);
            let _ = LEAVE_SERVICE.ask_behind(&link, Some(number), &number, &header).await;
        })
    }
}

impl Role {
    /// Asks the former holder's node, and then all addresses. Returns `None` if the actor was not found this time.
    async fn find(&self) -> Result<Option<Holder>, SystemError> {
        let Some(former) = lock(&self.holder).clone() else { return AddressSearch::new(self).run(0).await };
        let (is_lost, misses, cause) = {
            let mut queue = self.forwarder.queue();
            let cause = queue.cause.take().or_else(|| self.addresses.get(former.address).map(unanswered));
            queue.cause.clone_from(&cause);
            (queue.is_lost, queue.misses, cause)
        };
        if is_lost && let Some(cause) = cause {
            self.lose(&cause);
        }
        // Ask the former server first, but not after repeated misses: it may have the name and still refuse the calls.
        if !is_lost || misses <= 1 {
            match self.ask(former.link.as_ref(), former.address).await {
                Ok(found) => return Ok(Some(found)),
                // The connection is still open, so the server is only busy or frozen.
                Err(SystemError::Deadline { .. } | SystemError::Overloaded { .. }) if !is_lost => {
                    sleep(BUSY_PAUSE).await;
                    return Ok(None);
                }
                Err(error) => self.lose(&error),
            }
        }
        if let Some(found) = self.reconnect(&former).await {
            return found.map(Some);
        }
        AddressSearch::new(self).run(former.address + 1).await
    }

    /// Gives up the current holder: takes back the requests that have not left, and notes if its server shuts down.
    fn lose(&self, error: &SystemError) {
        self.forwarder.take_back(error);
        if let Some(holder) = &mut *lock(&self.holder)
            && *error == SystemError::ShuttingDown
        {
            holder.is_leaving = true;
        }
    }

    /// Returns `true` while the former server shuts down. Its successor may start only after that.
    pub(super) fn awaits_successor(&self) -> bool {
        let holder = lock(&self.holder);
        let Some(holder) = &*holder else { return false };
        holder.is_leaving && holder.link.as_ref().is_some_and(|link| !link.is_closed())
    }

    /// Dials a server again whose connection was lost. Earlier requests may still wait in its mailbox, so no other server
    /// is tried meanwhile. Returns an error only if the server refuses the login.
    async fn reconnect(&self, former: &Holder) -> Option<Result<Holder, SystemError>> {
        let inner = &self.inner;
        let address = self.addresses.get(former.address)?;
        let lost = former.link.as_ref().filter(|link| link.is_closed() && !link.has_peer_ended())?;
        if former.is_gone || inner.is_programs(address) || inner.is_denied_by(lost.peer()) {
            return None;
        }
        self.forwarder.queue().cause = Some(unanswered(address));
        let attempts = async {
            // If the address has several endpoints, first dial only the former server's own, and give up if that fails.
            // Otherwise the other servers would be asked several times for one that has crashed.
            let endpoints = inner.endpoints_of(address).await;
            let own = endpoints.iter().find(|endpoint| inner.connector.known_at.get(endpoint) == Some(lost.peer()));
            if let Some(own) = own
                && endpoints.len() > 1
            {
                inner.link_at_shared_pace(own).await.ok()?;
            }
            let mut pauses = backoff::of_search(&inner.limits);
            loop {
                // By its id, because the address may lead to other servers, too.
                let link = inner.link_by_id(lost.peer()).ok()?;
                link.settled().await;
                if !inner.may_use(&link, address) {
                    return None;
                }
                match self.ask(Some(&link), former.address).await {
                    Err(SystemError::Network(_)) => sleep(pauses.take().max(backoff::least(&inner.limits))).await,
                    Err(error) if inner.connector.known_at.is_denied(address) => return Some(Err(error)),
                    asked => return asked.ok().map(Ok),
                }
            }
        };
        let time = former.round_trip.saturating_mul(RETURN_ROUND_TRIPS).min(inner.limits.dial_time_max);
        let found = timeout(RETURN_TIME.saturating_add(time), attempts).await.ok().flatten();
        if let Some(holder) = &mut *lock(&self.holder) {
            holder.is_gone = !matches!(found, Some(Ok(_)));
        }
        found
    }

    /// Dials an endpoint if necessary, and returns the link. Returns `None` for this node itself.
    pub(super) async fn link_at(&self, endpoint: &Endpoint) -> Result<Option<Arc<PeerLink>>, SystemError> {
        if self.inner.is_at(endpoint) {
            return Ok(None);
        }
        match self.inner.link_at_shared_pace(endpoint).await {
            Err(_) if self.inner.is_at(endpoint) => Ok(None),
            linked => linked.map(Some),
        }
    }

    /// Looks the name up on the peer of `link`, or on this node if there is no link. `address` is the position of the
    /// server's address among those of the service.
    pub(super) async fn ask(&self, link: Option<&Arc<PeerLink>>, address: usize) -> Result<Holder, SystemError> {
        let Role { inner, name, .. } = self;
        let expected = self.expected();
        let asked_at = now();
        let methods = hashes_of(expected.map_or(&[], |expected| expected.methods));
        let node = link.and_then(|link| link.own_handle()).unwrap_or_else(|| Node::without_guard(inner.clone()));
        let found = match link {
            Some(link) => {
                node.remember_link(link);
                self.ask_peer(link, methods).await
            }
            None => offer::find(inner, name, &methods).map(|id| (id, Promise::Nothing)),
        };
        let (actor, promise) =
            found.map_err(|error| naming_type(error, expected.map_or("", |expected| expected.name)))?;
        let to = Destination { actor, node };
        let round_trip = now().saturating_duration_since(asked_at);
        Ok(Holder {
            to,
            link: link.cloned(),
            address,
            asked_at,
            round_trip,
            promise,
            is_gone: false,
            is_leaving: false,
        })
    }

    /// Asks a peer for the actor that has the name, and returns its id and what the peer promises. `methods` are the
    /// hashes of the expected methods. A peer without the operation for services gets ordinary look-ups from then on.
    async fn ask_peer(&self, link: &Arc<PeerLink>, methods: Vec<u64>) -> Result<(ActorId, Promise), SystemError> {
        let name = &self.name;
        let is_former = link.state::<KnowsNoServices>();
        // A short timeout for calls does not mean that a slow answer is useless.
        let time = self.inner.settings.call_timeout.max(self.inner.limits.dial_time_max);
        if !is_former.0.load(Ordering::Relaxed) {
            let sends_messages = self.forwarder.queue().has_unrepeatable;
            let promise = if sends_messages { Promise::NameAndTime } else { Promise::Name };
            match LOOK_UP_SERVICE.ask_within(link, &(name.clone(), methods.clone(), sends_messages), time).await {
                Err(error) if is_unknown_operation(&error) || matches!(error, SystemError::UnknownMethod { .. }) => {
                    is_former.0.store(true, Ordering::Relaxed);
                }
                found => return found.map(|number| (ActorId::new(link.peer(), number), promise)),
            }
        }
        let id = LOOK_UP.ask_within(link, &Sought(name.clone(), Some(methods)), time).await?;
        // Released, so that an actor which loses the name can end.
        drop(link.hold(&link.check_found(id)?));
        Ok((id, Promise::Nothing))
    }
}
