//! The user of this node: the first one that a server has named for its connection.
//!
//! The node begins no session as another user. So no request has to know under which login it was made.

use std::{
    collections::HashSet,
    hash::Hasher,
    sync::{Arc, Mutex, Weak},
};

use actor_core::NodeId;
use actor_transport::Address;
use actor_wire::lock;

use super::{failure::Failure, given::address_of_session};
use crate::{link::origin::Side, node::Inner, protocol::PeerHello};

/// What an acceptor announces for a connection without a user.
pub(super) const NO_USER: u64 = 0;

/// The cure for each connection that would change the node's user.
pub(super) const ONE_USER: &str = "a node is one user for its life, so start a new node for another user";

#[derive(Default)]
pub(crate) struct OwnUser(Mutex<UserState>);

#[derive(Default)]
struct UserState {
    /// The hash of the user's name.
    hash: Option<u64>,
    /// The addresses that need the user: each that has had it, and the others of its services. A server is listed as the address
    /// of its session.
    addresses: HashSet<Address>,
    /// The lists of addresses of those services that have not had the user yet.
    services: Vec<Weak<[Address]>>,
}

impl UserState {
    /// Adds an address, and the others of its services. Returns `false` if it was listed already.
    fn name_at(&mut self, address: Address) -> bool {
        if self.addresses.contains(&address) {
            return false;
        }
        let Self { addresses, services, .. } = self;
        services.retain(|service| {
            let Some(service) = service.upgrade() else { return false };
            let has_user = service.contains(&address);
            if has_user {
                addresses.extend(service.iter().cloned());
            }
            !has_user
        });
        addresses.insert(address);
        true
    }
}

impl OwnUser {
    /// Records that a server would give an address the user of a connection that exists already.
    pub(super) fn confirm_at(&self, address: &Address) {
        lock(&self.0).name_at(address.clone());
    }

    pub(super) fn is_named(&self) -> bool {
        lock(&self.0).hash.is_some()
    }

    pub(super) fn is_named_at(&self, address: &Address) -> bool {
        lock(&self.0).addresses.contains(address)
    }

    pub(super) fn is_named_by(&self, server: NodeId) -> bool {
        self.is_named() && address_of_session(server).is_ok_and(|address| self.is_named_at(&address))
    }
}

impl Inner {
    /// Checks the user that a server has named for a new connection, and keeps the first one.
    ///
    /// # Errors
    /// Fails if that is another user, or if there is none where there has been one.
    pub(super) fn admit_user(&self, dialed: Option<&Address>, server: &PeerHello) -> Result<(), Failure> {
        let refuse =
            |named: &str| Err(Failure::Denied(format!("the server names {named} for this connection; {ONE_USER}")));
        let mut addresses = dialed.cloned().into_iter().chain(address_of_session(server.node));
        let mut own = lock(&self.connector.own_user.0);
        let Some(hash) = user_in(server) else {
            let has_had_user = addresses.any(|address| own.addresses.contains(&address));
            return if has_had_user { refuse("no user any more") } else { Ok(()) };
        };
        if *own.hash.get_or_insert(hash) != hash {
            return refuse("another user");
        }
        let mut is_news = false;
        for address in addresses {
            is_news |= own.name_at(address);
        }
        drop(own);
        if is_news {
            self.end_links_without_user();
        }
        Ok(())
    }

    /// Makes all addresses of a service need the user, as soon as one of them has had it. `former` are those that it had before.
    pub(crate) fn share_user(&self, addresses: &Arc<[Address]>, former: &[Address]) {
        let mut own = lock(&self.connector.own_user.0);
        if addresses.iter().chain(former).any(|address| own.addresses.contains(address)) {
            let count = own.addresses.len();
            own.addresses.extend(addresses.iter().cloned());
            let is_news = own.addresses.len() > count;
            drop(own);
            if is_news {
                self.end_links_without_user();
            }
        } else if addresses.len() > 1 {
            if own.services.len() == own.services.capacity() {
                own.services.retain(|service| service.strong_count() > 0);
            }
            own.services.push(Arc::downgrade(addresses));
        }
    }

    /// Ends the connections without a user at addresses that need it now. The next dial logs in.
    fn end_links_without_user(&self) {
        for link in self.peers.links() {
            let needs_user = |address: &Address| self.connector.own_user.is_named_at(address);
            if link.side() == Some(Side::Dialer) && self.peers.addresses(link.peer()).iter().any(needs_user) {
                link.hang_up();
            }
        }
    }
}

/// Returns the hash of the user that a server has named in its hello.
pub(super) fn user_in(server: &PeerHello) -> Option<u64> {
    server.connection.user.filter(|hash| *hash != NO_USER)
}

/// Returns what an acceptor announces for a user. All servers have the same hash, so that a restart is no change of the user.
pub(crate) fn hash_of_user(name: &str) -> u64 {
    #[allow(deprecated, reason = "its successor may change its algorithm")]
    let mut hasher = std::hash::SipHasher::new();
    hasher.write(name.as_bytes());
    hasher.finish().max(NO_USER + 1)
}
