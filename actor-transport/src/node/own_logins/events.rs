//! Reports connections and logouts to the table of logins, and ends what depends on a former login.

use std::sync::{Arc, atomic::Ordering};

use actor_core::{NodeId, OneLine, SystemError};
use actor_wire::lock;

use super::{Stamp, login_ended, table::NewConnection};
use crate::{
    Address, IntoAddresses,
    node::{Inner, Node, PeerLink},
    protocol::Goodbye,
};

impl Node {
    /// Ends this node's login at a server, with its connection and its pending calls. The next call logs in anew.
    ///
    /// Pass what you have given to [`service`](Self::service): an address, a clone of the [`Dial`](crate::Dial), or a
    /// [connection](crate::PeerConnection). The login also ends at the other addresses of a service that has this one. Call this
    /// **after** the cookie or the password has changed, because a call in between would log the former user in again.
    ///
    /// - Calls and messages that were not sent fail with `Unauthorized`. A call that may have run has the outcome `Unknown`. So await
    ///   your last call first. A call that was not polled yet is not pending, and belongs to the next login.
    /// - Streams and live values end with an error, and the monitors of actors and services report `NodeLost`.
    /// - The server forgets the references and callbacks of a guest. References to services stay valid. So do those to entities, unless
    ///   you have dropped all services of the address.
    /// - The server's calls to this node are cancelled. So a callback that logs out has to do that in a task of its own.
    /// - A connection stands for its server, and so also for a later connection that you have given to the node.
    ///
    /// Returns when the connection is closed. The server may not have noticed that yet, and the user's session there goes on. An
    /// address that is invalid, or that the node does not use, ends no login and is reported in the log.
    ///
    /// ```
    /// # use std::sync::Mutex;
    /// # use actor_transport::{Dial, Node};
    /// /// `dial` sends `token` with each connection.
    /// async fn change_user(node: &Node, dial: &Dial, token: &Mutex<String>, next: String) {
    ///     *token.lock().unwrap() = next;
    ///     node.log_out(dial.clone()).await;
    /// }
    /// ```
    pub async fn log_out(&self, addresses: impl IntoAddresses) {
        match addresses.into_addresses() {
            Ok(addresses) => self.inner.log_out(&addresses).await,
            Err(error) => tracing::error!(error = %OneLine(error), "`log_out` has ended no login"),
        }
    }
}

impl Inner {
    /// Returns `true` if the program has logged out at an address after `stamp`.
    pub(crate) fn has_logged_out(&self, address: &Address, stamp: Stamp) -> bool {
        self.own_logins.read(|table| table.logout_at(address)) > stamp
    }

    /// Records that the requests for a server have to wait for a later dial.
    pub(crate) fn note_outage_of(&self, server: NodeId) {
        if self.own_logins.has_any() {
            self.own_logins.record(|table| table.note_outage(&|login| login.server == Some(server)));
        }
    }

    /// Records that the requests for an address have to wait for a later dial.
    pub(crate) fn note_outage_at(&self, address: &Address) {
        self.own_logins.record(|table| {
            table.note_outage(&|login| login.address == *address);
            table.note_answer(address, None);
        });
    }

    /// Records that a request causes no dial, but joins a wait that has begun at `stamp`. It then shares that wait's outage.
    pub(crate) fn note_joined_wait(&self, stamp: Stamp) {
        if self.own_logins.has_any() {
            self.own_logins.record(|table| table.note_outage(&|login| login.has_had_outage_since(stamp)));
        }
    }

    /// Records that the login at an address was refused.
    pub(crate) fn note_refusal(&self, address: &Address) {
        self.own_logins.record(|table| {
            table.note_refusal(address);
            table.note_answer(address, None);
        });
    }

    /// Records which node answers at an address.
    pub(crate) fn note_answer(&self, address: &Address, node: NodeId) {
        self.own_logins.record(|table| table.note_answer(address, Some(node)));
    }

    /// Records the user that a server has named, unless the program has logged out during the dial. Call this before the link
    /// gets the connection.
    pub(crate) fn note_login(&self, address: &Address, server: NodeId, user: u64, dialed: Stamp) {
        let logins = &self.own_logins;
        let replaced = logins.record(|table| {
            // The dialer has checked this, but without the lock.
            if table.logout_at(address) > dialed {
                return Vec::new();
            }
            let replaced = table.log_in(&NewConnection { address, server, user, dialed });
            table.note_answer(address, Some(server));
            replaced
        });
        if !logins.read(|table| table.knows(server)) {
            return;
        }
        logins.ended.notify_waiters();
        for former in replaced.into_iter().filter_map(|former| self.peers.attached(former)) {
            former.hang_up_with(Goodbye::Logout);
        }
        self.fail_waiting_link(server);
    }

    async fn log_out(&self, addresses: &[Address]) {
        if !addresses.iter().any(|address| self.uses_address(address)) {
            tracing::warn!("`log_out` has ended no login; pass the address of the service, or a clone of its `Dial`");
        }
        let addresses = lock(&self.own_logins.table).with_neighbours(addresses);
        // The connections go silent first. A call that another thread still sends is then older than the logout, and is not repeated
        // as the next user. They close last, so that no request that loses its link dials again.
        let mut connections: Vec<_> = addresses.iter().flat_map(|address| self.connections_at(address)).collect();
        for link in &connections {
            link.with(|session| session.goodbye(Goodbye::Logout));
        }
        let servers = self.end_logins(&addresses);
        for server in &servers {
            self.fail_waiting_link(*server);
            self.peers.end_pause(*server);
            // A dial may have ended meanwhile.
            connections.extend(self.peers.attached(*server));
        }
        for link in &connections {
            link.hang_up_with(Goodbye::Logout);
        }
        for server in servers {
            self.lent.forget(server);
        }
        for link in connections {
            if self.runtimes.within(self.limits.write_stall_max, link.gone()).await.is_none() {
                link.abort();
            }
        }
    }

    fn uses_address(&self, address: &Address) -> bool {
        let is_listed = lock(&self.own_logins.table).lists(address);
        is_listed || self.is_programs(address) || !self.peers.with_address(address).is_empty()
    }

    fn peers_at(&self, address: &Address) -> Vec<NodeId> {
        let mut peers = self.peers.with_address(address);
        peers.extend(self.peer_at(address));
        peers
    }

    /// Returns the connections that have the login of an address.
    fn connections_at(&self, address: &Address) -> Vec<Arc<PeerLink>> {
        let links = self.peers_at(address).into_iter().filter_map(|peer| self.peers.attached(peer));
        links.filter(|link| link.dialed.get().is_none_or(|(dialed, _)| dialed == address)).collect()
    }

    /// Records a logout, and returns the servers that it concerns.
    fn end_logins(&self, addresses: &[Address]) -> Vec<NodeId> {
        let mut servers = Vec::new();
        for address in addresses {
            let peers = self.peers_at(address);
            self.connector.known_at.end_pauses(address);
            // As after a refusal, only a request dials again.
            self.connector.known_at.set_denied(address, true);
            servers.extend(self.own_logins.record(|table| table.log_out(address, &peers)));
        }
        self.own_logins.ended.notify_waiters();
        servers
    }

    /// Fails the link to a server if requests of a former login wait in it. They would leave as soon as it has a connection.
    fn fail_waiting_link(&self, server: NodeId) {
        let first = self.own_logins.read(|table| table.first_of(server).by_server);
        if let Some(link) = self.peers.any_link(server)
            && link.side().is_none()
            && link.oldest_stamp.load(Ordering::Relaxed) < first
        {
            self.peers.lost(&link);
            link.fail(login_ended());
        }
    }
}

impl PeerLink {
    /// Checks that a request with this stamp may use the link.
    #[inline]
    pub(crate) fn check_login(&self, stamp: Stamp) -> Result<(), SystemError> {
        if stamp == self.inner.own_logins.stamp() { Ok(()) } else { self.check_earlier(stamp) }
    }

    #[cold]
    fn check_earlier(&self, stamp: Stamp) -> Result<(), SystemError> {
        let is_over = self.inner.own_logins.read(|table| {
            let is_over = table.refuses(self.key(), stamp);
            // Under the table's lock, so that `note_login` finds each request that has passed before it.
            if !is_over {
                self.oldest_stamp.fetch_min(stamp, Ordering::Relaxed);
            }
            is_over
        });
        if is_over { Err(login_ended()) } else { Ok(()) }
    }
}
