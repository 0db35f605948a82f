//! Limits the connections of a listener, or the guests that the program accepts.

use std::{
    collections::HashMap,
    net::IpAddr,
    sync::{Arc, Mutex},
};

use actor_transport::Address;
use actor_wire::lock;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::{
    network::{network_of, site_of},
    turns::{HandshakeQueue, HandshakeTurn},
};
use crate::{Limits, node::Inner};

/// Maximum number of connections that are told at the same time that there is no room. Others are closed without an
/// answer.
const REFUSALS_MAX: usize = 32;

/// Counts the open connections, in total and by remote network, and their handshakes.
pub(super) struct Entrance {
    in_all_max: usize,
    per_network_max: usize,
    /// The addresses to which `per_network_max` does not apply.
    unlimited: Vec<IpAddr>,
    /// `true` if `per_network_max` does not apply to loopback addresses. A sidecar proxy may connect from any of them.
    spares_loopback: bool,
    /// `true` if `per_network_max` applies only to IP addresses. The program may describe all its connections by the
    /// same text.
    limits_only_ips: bool,
    open: Arc<OpenConnections>,
    turns: Arc<HandshakeQueue>,
    refusals: Arc<Semaphore>,
}

/// The number of open connections: in total, and by network.
type OpenConnections = Mutex<(usize, HashMap<String, usize>)>;

/// A slot for one connection, freed on drop.
pub(crate) struct ConnectionSlot {
    open: Arc<OpenConnections>,
    network: String,
}

impl Entrance {
    /// Creates the limits for a listener. Without one, they are for the guests that the program accepts.
    pub(super) fn new(inner: &Inner, listener: Option<&Address>) -> Self {
        let limit = inner.limits.connections_per_address_max;
        // All clients on this machine share an address, so the limit applies to them only if the user has lowered it.
        let is_lowered = limit < Limits::default().connections_per_address_max;
        let is_local = listener.is_some_and(|address| inner.is_local(address));
        Self {
            in_all_max: inner.limits.connections_per_listener_max,
            per_network_max: if !is_lowered && is_local { usize::MAX } else { limit },
            unlimited: inner.connector.trusted_proxies.clone(),
            spares_loopback: !is_lowered,
            limits_only_ips: listener.is_none(),
            open: Arc::default(),
            turns: HandshakeQueue::new(inner.limits.handshakes_pending_max),
            refusals: Arc::new(Semaphore::new(REFUSALS_MAX)),
        }
    }

    /// Returns a connection's turn for its handshake, and its slot, or `None` if there is no room. If all slots are
    /// taken, it displaces an unfinished handshake of the site that has the most, unless its own site has as many.
    /// A *site* is an IPv4 address or a /48 network.
    ///
    /// Connections beyond the handshake limit wait for their turn. Those beyond the connection limit do not wait, or a single
    /// address could keep all others out.
    pub(super) async fn enter(&self, remote: &str) -> Option<(HandshakeTurn, ConnectionSlot)> {
        let network = network_of(remote);
        let site = site_of(remote);
        let is_unlimited = match remote.parse::<IpAddr>() {
            Ok(ip) => {
                let ip = ip.to_canonical();
                self.unlimited.contains(&ip) || (self.spares_loopback && ip.is_loopback())
            }
            Err(_) => self.limits_only_ips,
        };
        loop {
            {
                let (in_all, by_network) = &mut *lock(&self.open);
                let here = by_network.get(&network).copied().unwrap_or(0);
                if here >= self.per_network_max && !is_unlimited {
                    return None;
                }
                if *in_all < self.in_all_max {
                    *in_all += 1;
                    by_network.insert(network.clone(), here + 1);
                    break;
                }
            }
            self.turns.displace(&site)?.await;
        }
        Some((self.turns.queue(&site), ConnectionSlot { open: self.open.clone(), network }))
    }

    /// Returns the permit to tell a connection that there is no room.
    pub(super) fn refusal(&self) -> Option<OwnedSemaphorePermit> {
        self.refusals.clone().try_acquire_owned().ok()
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        let (in_all, by_network) = &mut *lock(&self.open);
        *in_all -= 1;
        if let Some(here) = by_network.get_mut(&self.network) {
            *here -= 1;
            if *here == 0 {
                by_network.remove(&self.network);
            }
        }
    }
}
