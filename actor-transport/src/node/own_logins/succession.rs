//! Holds the requests for a server back, until it is known whether a new `Dial` or URL replaces the login there.
//!
//! A service dials only for its first call. Until then, entities and plain references would go on using the former user's
//! connection. So the first of their requests has the new address dialed, and all wait for the result, in their order.

use std::sync::{
    Arc, OnceLock,
    atomic::{AtomicBool, Ordering},
};

use actor_core::{BoxFuture, Header, NodeId, SystemError};
use actor_wire::OnDrop;

use super::{Stamp, login::Successor, login_ended};
use crate::{
    Address,
    node::{Inner, PeerLink, calls::held_back::HeldBack, connect::known_addresses::Endpoint},
};

/// The dial of a login's successor, and the requests that wait for it.
#[derive(Default)]
pub(crate) struct Succession {
    requests: HeldBack,
    /// `true` once a request through a reference waits here. Later ones must not overtake it.
    holds_references: AtomicBool,
    failure: OnceLock<SystemError>,
}

/// How the program has got the reference for a request.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Reached {
    /// The server has sent it, under the former login.
    ByReference,
    /// It names an entity, which any user can do.
    ByName,
}

impl Inner {
    /// Returns `true` if a request for a server has to go through [`after_succession`](Self::after_succession).
    #[inline]
    pub(crate) fn has_succession_at(&self, server: NodeId) -> bool {
        self.own_logins.has_any() && self.looks_for_successor(server)
    }

    /// Has `request` polled once it may use the login at a server, after the earlier requests.
    ///
    /// # Errors
    /// Fails with the error of the dial, if the successor cannot log in. A reference goes on if the successor only cannot connect.
    pub(crate) async fn after_succession<T: Send + 'static>(
        self: &Arc<Self>,
        server: NodeId,
        (stamp, reached): (Stamp, Reached),
        header: &Header,
        request: BoxFuture<'static, Result<T, SystemError>>,
    ) -> Result<T, SystemError> {
        let has_successor = self.awaits_successor(server, stamp, reached);
        let succession = if has_successor {
            self.begin_succession(server)
        } else if let Some(succession) = self.connector.successions.get(&server) {
            succession
        } else {
            return request.await;
        };
        if reached == Reached::ByReference && !succession.holds_references.load(Ordering::Relaxed) {
            // Each attempt at a host that is off takes seconds. So a login that is connected waits only for the first one.
            if has_successor && self.peers.attached(server).is_some() && self.has_only_unreachable_successors(server) {
                return request.await;
            }
            succession.holds_references.store(true, Ordering::Relaxed);
        }
        let inner = self.clone();
        let ended = Arc::downgrade(&succession);
        let checked = Box::pin(async move {
            if !inner.awaits_successor(server, stamp, reached) {
                return request.await;
            }
            let failure = ended.upgrade().and_then(|ended| ended.failure.get().cloned());
            let failure = failure.unwrap_or_else(login_ended);
            let is_refused = matches!(failure, SystemError::Unauthorized { .. });
            if reached == Reached::ByReference && !is_refused && inner.has_only_unreachable_successors(server) {
                return request.await;
            }
            Err(failure)
        });
        succession.requests.in_turn(self, header, checked).await
    }

    /// Waits until a new request for an entity may use the login at a server.
    #[allow(dead_code, reason = "only extensions need it, and a build may have none that does")]
    pub(crate) async fn await_succession(self: &Arc<Self>, server: NodeId) -> Result<(), SystemError> {
        if !self.has_succession_at(server) {
            return Ok(());
        }
        let request = (self.own_logins.stamp(), Reached::ByName);
        let header = Header::new(self.settings.call_timeout);
        Box::pin(self.after_succession(server, request, &header, Box::pin(async { Ok(()) }))).await
    }

    /// Returns `true` if the program has changed from the login of a link to this address.
    pub(crate) fn is_successor(&self, link: &PeerLink, address: &Address) -> bool {
        let successors = self.successors_of(link.peer());
        let Some(successor) = successors.iter().find(|successor| successor.address == *address) else { return false };
        // References keep their login against a rival, unless the request of an entity waits for that.
        !successor.is_rival || !link.has_references_or_streams() || self.holds_requests_for(link.peer())
    }

    #[inline(never)]
    fn looks_for_successor(&self, server: NodeId) -> bool {
        !self.successors_of(server).is_empty() || self.holds_requests_for(server)
    }

    fn holds_requests_for(&self, server: NodeId) -> bool {
        self.connector.successions.get(&server).is_some_and(|succession| succession.requests.is_holding())
    }

    fn successors_of(&self, server: NodeId) -> Vec<Successor> {
        if !self.own_logins.has_successors.load(Ordering::Acquire) {
            return Vec::new();
        }
        self.own_logins.read(|table| table.successors_of(server))
    }

    /// Returns `true` if another address has to be dialed before a request may go to a server.
    fn awaits_successor(&self, server: NodeId, stamp: Stamp, reached: Reached) -> bool {
        let concerns_request =
            |successor: &Successor| stamp >= successor.since && (!successor.is_rival || reached == Reached::ByName);
        self.successors_of(server).iter().any(concerns_request)
    }

    /// Returns `true` if nothing shows that the program has changed its user: its new addresses may be those of other servers.
    fn has_only_unreachable_successors(&self, server: NodeId) -> bool {
        let is_unreachable =
            |successor: &Successor| successor.is_in_doubt && !self.connector.known_at.is_denied(&successor.address);
        self.successors_of(server).iter().filter(|successor| !successor.is_rival).all(is_unreachable)
    }

    /// Returns the succession at a server, and starts its task if it has none.
    fn begin_succession(self: &Arc<Self>, server: NodeId) -> Arc<Succession> {
        let mut is_new = false;
        let is_running = |succession: &Succession| succession.requests.is_holding();
        let succession = self.connector.successions.get_usable_or_add(server, is_running, || {
            is_new = true;
            let succession = Succession::default();
            succession.requests.hold();
            succession
        });
        if is_new {
            let dialed = succession.clone();
            let held = succession.clone();
            // The requests go on even if the task never runs.
            let release = OnDrop(move || held.requests.release());
            self.clone().run_until_closed(|inner| async move {
                if let Err(error) = inner.dial_successors(server).await {
                    let _ = dialed.failure.set(error);
                }
                drop(release);
            });
        }
        succession
    }

    /// Dials the successors of a login, until one has replaced it. An older one must not stand in for a newer one that fails.
    async fn dial_successors(self: &Arc<Self>, server: NodeId) -> Result<(), SystemError> {
        let mut dialed = Vec::new();
        while let Some(successor) = self.successors_of(server).into_iter().find(|next| !dialed.contains(next)) {
            let link = self.link_at_shared_pace(&Endpoint::any(&successor.address)).await?;
            // The address may have had a connection already.
            self.note_answer(&successor.address, link.peer());
            dialed.push(successor);
        }
        Ok(())
    }
}
