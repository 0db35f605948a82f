//! Finds the actor that has a service's name, and stays with its server.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use actor_core::{ActorId, BoxFuture, Header, SystemError};
use actor_wire::{
    lock,
    runtime::{sleep, timeout},
};

use super::{
    address_search::AddressSearch,
    causes::unanswered,
    look_up::{Answer, BUSY_PAUSE},
    offer::LEAVE_SERVICE,
    role::Role,
};
use crate::{
    client::forwarder::{Destination, Forwarder, Locator, RequestKind},
    connect::backoff,
    node::{Inner, PeerLink},
};

/// How long only the former server is dialed after its connection was lost. Some round trips are added to this.
const RETURN_TIME: Duration = Duration::from_secs(1);
/// Enough for a connection, TLS, a handshake with a secret, and a look-up.
const RETURN_ROUND_TRIPS: u32 = 8;

/// What the references to one service share on a node.
pub(super) struct Service {
    pub(super) role: Role,
    /// Where the name was found last.
    holder: Mutex<Option<Holder>>,
    pub(super) forwarder: Forwarder,
}

/// The actor that has the name, and where it was found.
#[derive(Clone)]
pub(super) struct Holder {
    answer: Answer,
    /// The position of the address among those of the service.
    address: usize,
    /// `true` once an attempt to reconnect to the server has failed.
    is_gone: bool,
    /// `true` once the server has said that it shuts down.
    is_leaving: bool,
}

impl Locator for Service {
    fn forwarder(&self) -> &Forwarder {
        &self.forwarder
    }

    fn name(&self) -> String {
        format!("service `{}`", self.role.name)
    }

    fn known(&self, _: &Arc<Inner>, kind: RequestKind) -> Option<(Destination, Duration)> {
        let holder = lock(&self.holder);
        let answer = &holder.as_ref()?.answer;
        if !answer.holds(&self.role) {
            return None;
        }
        // This node needs no promise of its own.
        let time_left = if answer.link.is_none() { Duration::MAX } else { answer.time_left(kind)? };
        Some((answer.to.clone(), time_left))
    }

    fn locate<'a>(&'a self, _: &'a Arc<Inner>) -> BoxFuture<'a, Result<Option<Destination>, SystemError>> {
        Box::pin(async {
            let Some(found) = self.find().await? else { return Ok(None) };
            let _former = lock(&self.holder).replace(found.clone());
            Ok(Some(found.answer.to))
        })
    }

    fn await_former<'a>(&'a self, inner: &'a Arc<Inner>, former: ActorId) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let Some(link) = inner.peers.attached(former.node()) else { return };
            let number = former.instance();
            let header = Header::new(inner.settings.call_timeout_max);
            let _ = LEAVE_SERVICE.ask_behind(&link, Some(number), &number, &header).await;
        })
    }
}

impl Service {
    pub(super) fn new(role: Role) -> Self {
        let confirms_messages = false;
        let forwarder = Forwarder::new(role.id, confirms_messages);
        Self { role, holder: Mutex::default(), forwarder }
    }

    /// Asks the former holder's node, and then all addresses. Returns `None` if the actor was not found this time.
    async fn find(&self) -> Result<Option<Holder>, SystemError> {
        let Some(former) = lock(&self.holder).clone() else { return AddressSearch::new(self).run(0).await };
        let (is_lost, misses, cause) = {
            let mut queue = self.forwarder.queue();
            let cause = queue.cause.take().or_else(|| self.role.addresses().get(former.address).map(unanswered));
            queue.cause.clone_from(&cause);
            (queue.is_lost, queue.misses, cause)
        };
        if is_lost && let Some(cause) = cause {
            self.lose(&cause);
        }
        // Ask the former server first, but not after repeated misses: it may have the name and still refuse the calls.
        if !is_lost || misses <= 1 {
            match self.ask(former.answer.link.as_ref(), former.address).await {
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
        holder.is_leaving && holder.answer.link.as_ref().is_some_and(|link| !link.is_closed())
    }

    /// Dials a server again whose connection was lost. Earlier requests may still wait in its mailbox, so no other server
    /// is tried meanwhile. Returns an error only if the server refuses the login.
    async fn reconnect(&self, former: &Holder) -> Option<Result<Holder, SystemError>> {
        let inner = &self.role.inner;
        let addresses = self.role.addresses();
        let address = addresses.get(former.address)?;
        let lost = former.answer.link.as_ref().filter(|link| link.is_closed() && !link.has_peer_ended())?;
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
        let time = former.answer.round_trip.saturating_mul(RETURN_ROUND_TRIPS).min(inner.limits.dial_time_max);
        let found = timeout(RETURN_TIME.saturating_add(time), attempts).await.ok().flatten();
        if let Some(holder) = &mut *lock(&self.holder) {
            holder.is_gone = !matches!(found, Some(Ok(_)));
        }
        found
    }

    /// Looks the name up on one server. `address` is the position of its address among those of the service.
    pub(super) async fn ask(&self, link: Option<&Arc<PeerLink>>, address: usize) -> Result<Holder, SystemError> {
        let sends_messages = self.forwarder.queue().has_unrepeatable;
        let answer = self.role.ask(link, sends_messages).await?;
        Ok(Holder { answer, address, is_gone: false, is_leaving: false })
    }
}
