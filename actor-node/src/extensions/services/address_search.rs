//! Tries all addresses of a service, and all servers of their hosts, until one has the name.

use std::{
    collections::BTreeMap,
    pin::pin,
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use actor_core::SystemError;
use actor_transport::{
    __private::{HEAD_START, first_success},
    Address,
};
use actor_wire::{
    later, lock, now,
    runtime::{sleep, timeout},
};
use tokio::sync::watch;

use super::{
    causes::{main_cause, unanswered, weight},
    look_up::Pace,
    search::{Holder, Service},
};
use crate::{
    connect::{backoff, known_addresses::Endpoint},
    node::PeerLink,
    runtime::before,
};

/// One search through the addresses.
///
/// It tries each address once even if no request waits any more, so that the next one finds the actor. After that, it goes
/// on for as long as requests wait.
pub(super) struct AddressSearch<'a> {
    service: &'a Service,
    /// One more than the latest turn that has failed. The addresses up to that turn begin without further delay.
    failed: watch::Sender<u32>,
    /// Number of addresses whose first attempt has not ended.
    untried: AtomicUsize,
    /// Why the name was not found, by the positions of the addresses.
    causes: Mutex<BTreeMap<usize, SystemError>>,
}

/// Why the name was not found at an address.
struct Miss {
    error: SystemError,
    /// `true` if a later attempt may succeed.
    may_pass: bool,
    /// `true` if a server of the host is still being dialed.
    is_pending: bool,
}

impl<'a> AddressSearch<'a> {
    pub(super) fn new(service: &'a Service) -> Self {
        let untried = AtomicUsize::new(service.role.addresses().len());
        Self { service, failed: watch::Sender::new(0), untried, causes: Mutex::default() }
    }

    /// Begins with the address at position `first`. Each further one begins when the one before it has failed, or is slow.
    /// Returns `None` if no request waits any more.
    ///
    /// # Errors
    /// Fails if all addresses have failed permanently.
    pub(super) async fn run(&self, first: usize) -> Result<Option<Holder>, SystemError> {
        let addresses = self.service.role.addresses();
        let in_order = addresses.iter().enumerate().cycle().skip(first).take(addresses.len());
        let attempts = (0..).zip(in_order).map(|(turn, (position, address))| self.try_address(turn, position, address));
        first_success(attempts.collect(), Duration::ZERO)
            .await
            .map_err(|mut errors| errors.pop().unwrap_or(SystemError::Cancelled))
    }

    /// Tries one address again and again. `turn` is its rank in this search, and `position` its index in the service's
    /// list.
    async fn try_address(&self, turn: u32, position: usize, address: &Address) -> Result<Option<Holder>, SystemError> {
        let mut failures = self.failed.subscribe();
        // Wait until the address before this one has failed, or has had its head start.
        before(pin!(sleep(HEAD_START * turn)), async { failures.wait_for(|count| *count >= turn).await.is_ok() }).await;
        self.note(position, unanswered(address));
        let mut pauses = backoff::of_search(&self.service.role.inner.limits);
        let mut is_tried = false;
        let dials_end = later(now(), self.service.role.inner.limits.dial_time_max);
        loop {
            // While the former server shuts down, this extends the wait of messages that have no deadline.
            if self.service.awaits_successor() {
                self.service.forwarder.queue().reached_at = Some(now());
            }
            // A miss lets the next address begin. In the first attempt, that happens as soon as one server has missed.
            let missed = |error: &SystemError| {
                self.failed.send_modify(|count| *count = (*count).max(turn + 1));
                self.note(position, error.clone());
            };
            let missed_first = |error: &SystemError| {
                if !is_tried {
                    missed(error);
                }
            };
            let miss = match self.try_servers(position, address, missed_first).await {
                Ok(holder) => return Ok(Some(holder)),
                Err(miss) => miss,
            };
            missed(&miss.error);
            let has_attempt_ended = !miss.is_pending || now() >= dials_end;
            if has_attempt_ended && !is_tried {
                is_tried = true;
                self.untried.fetch_sub(1, Ordering::Relaxed);
            }
            if !miss.may_pass {
                return Err(miss.error);
            }
            sleep(pauses.take()).await;
            if self.untried.load(Ordering::Relaxed) == 0 && !self.service.forwarder.queue().has_waiting() {
                return Ok(None);
            }
        }
    }

    /// Asks the server that answers at an address. If that lacks the name, reports its error to `missed` at once, and
    /// then asks the other servers of its host.
    async fn try_servers(
        &self,
        position: usize,
        address: &Address,
        missed: impl Fn(&SystemError),
    ) -> Result<Holder, Miss> {
        let any = Endpoint::any(address);
        let link = self.service.role.link_at(&any, Pace::Shared).await.map_err(Miss::of)?;
        let first = match self.ask(&any, link.as_ref(), position).await {
            Ok(holder) => return Ok(holder),
            Err(error) => Miss::of(error),
        };
        missed(&first.error);
        // Neither a slow name server nor a silent server holds up the next attempt. Their work goes on meanwhile.
        let pending = || Miss { error: unanswered(address), may_pass: true, is_pending: true };
        let Ok(endpoints) = timeout(HEAD_START, self.service.role.inner.endpoints_of(address)).await else {
            return Err(first.and(&pending()));
        };
        let asked = link.map(|link| link.peer());
        let attempts = endpoints.iter().map(|endpoint| async move {
            match timeout(HEAD_START, self.service.role.link_at(endpoint, Pace::Shared)).await {
                Ok(Ok(link)) if link.as_ref().map(|link| link.peer()) != asked => {
                    self.ask(endpoint, link.as_ref(), position).await.map_err(|error| Some(Miss::of(error)))
                }
                // Many hosts have an IP address at which nothing listens.
                Ok(_) => Err(None),
                Err(_) => Err(Some(pending())),
            }
        });
        let found = first_success(attempts.collect(), Duration::ZERO).await;
        found.map_err(|misses| misses.iter().flatten().fold(first, Miss::and))
    }

    /// Asks the server at an endpoint. If it lacks the name, decides whether to dial there again.
    async fn ask(
        &self,
        endpoint: &Endpoint,
        link: Option<&Arc<PeerLink>>,
        position: usize,
    ) -> Result<Holder, SystemError> {
        // Messages can wait for the end of a shutdown, and each dial may be a login.
        let is_urgent = || self.service.forwarder.queue().has_waiting_calls();
        let asked = self.service.ask(link, position).await;
        asked.map_err(|error| self.service.role.missed(endpoint, link, error, &is_urgent))
    }

    /// Records what is known of an address, for the requests that wait until their deadlines.
    fn note(&self, position: usize, error: SystemError) {
        let mut causes = lock(&self.causes);
        causes.insert(position, error);
        let causes: Vec<_> = causes.values().collect();
        self.service.forwarder.queue().cause = main_cause(&causes);
    }
}

impl Miss {
    fn of(error: SystemError) -> Self {
        let is_temporary = matches!(error, SystemError::UnknownName { .. } | SystemError::Overloaded { .. });
        Self { may_pass: is_temporary || error.may_have_moved(), is_pending: false, error }
    }

    /// Adds the miss at another server of the same host.
    fn and(self, other: &Self) -> Self {
        let error = if weight(&other.error) > weight(&self.error) { other.error.clone() } else { self.error };
        Self { error, may_pass: self.may_pass || other.may_pass, is_pending: self.is_pending || other.is_pending }
    }
}
