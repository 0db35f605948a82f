//! What a reference to a service or to replicas names: a role, which any actor may have.

use std::{
    hash::Hasher,
    sync::{Arc, Mutex, atomic::Ordering},
};

use actor_core::{ActorId, NodeId, SystemError};
use actor_transport::Address;
use actor_wire::lock;

use crate::{connect::closure::Closure, node::Inner, operations::lookup::ExpectedType};

/// The instance numbers in the ids of roles. Actors are counted from one, and do not get that far.
const SERVICE_INSTANCE: u64 = 0x5e71 << 48;
const REPLICAS_INSTANCE: u64 = 0x5e72 << 48;
/// Maximum number of addresses of a role.
const ADDRESSES_MAX: usize = 64;
/// Maximum number of addresses of replicas whose list comes from a program's discovery.
pub(super) const SERVERS_MAX: usize = 1024;
/// Follows the addresses in a description if each has several servers behind it.
const BEHIND_MARK: &str = "behind://each";

/// A name, and the addresses at which an actor may have that name.
pub(super) struct Role {
    pub(super) id: ActorId,
    pub(super) inner: Arc<Inner>,
    addresses: Mutex<Arc<[Address]>>,
    /// `true` if each address has several servers behind it.
    pub(super) is_behind: bool,
    /// `true` if the program can change the addresses. The id is then no hash of them.
    pub(super) is_changing: bool,
    /// The alias of the first guest, if all addresses are connections of guests.
    pub(super) first_guest: Option<NodeId>,
    /// Keeps the closure for which an address stands.
    closure: Option<Arc<Closure>>,
    pub(super) name: String,
    /// `None` if the references have several types, or have come in messages.
    expected: Mutex<Option<ExpectedType>>,
}

/// Whether a reference stays with one server, or uses all.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum RoleKind {
    Service,
    Replicas,
}

impl Role {
    pub(super) fn new(
        inner: &Arc<Inner>,
        id: ActorId,
        mut addresses: Vec<Address>,
        name: &str,
        expected: Option<ExpectedType>,
    ) -> Self {
        let is_behind = addresses.pop_if(|last| last.as_str() == BEHIND_MARK).is_some();
        note_secrets(inner, &addresses);
        let closure = addresses.first().and_then(|address| inner.connector.closures.get(address));
        if let Some(closure) = &closure {
            closure.add_service();
        }
        let addresses = Arc::<[Address]>::from(addresses);
        inner.share_user(&addresses, &[]);
        Self {
            id,
            inner: inner.clone(),
            closure,
            first_guest: inner.first_guest_at(&addresses),
            addresses: Mutex::new(addresses),
            is_behind,
            is_changing: false,
            name: name.into(),
            expected: Mutex::new(expected),
        }
    }

    /// Lets the program change the addresses.
    pub(super) fn changing(mut self) -> Self {
        self.is_changing = true;
        self.first_guest = None;
        self
    }

    pub(super) fn addresses(&self) -> Arc<[Address]> {
        lock(&self.addresses).clone()
    }

    pub(super) fn set_addresses(&self, addresses: &[Address]) {
        note_secrets(&self.inner, addresses);
        let addresses = Arc::from(addresses);
        self.inner.share_user(&addresses, &self.addresses());
        *lock(&self.addresses) = addresses;
    }

    /// Checks the addresses of a reference that the user makes.
    pub(super) fn check(inner: &Inner, addresses: &[Address], name: &str) -> Result<(), SystemError> {
        if !(1..=ADDRESSES_MAX).contains(&addresses.len()) {
            let why = format!("service `{name}` has {} addresses, but needs 1 to {ADDRESSES_MAX}", addresses.len());
            return Err(SystemError::BadAddress { address: "".into(), why: why.into() });
        }
        for address in addresses {
            inner.can_dial(address)?;
        }
        Ok(())
    }

    /// Returns the addresses and the name of a reference that was received. Returns `None` unless they hash to `id`.
    pub(super) fn parse<'a>(id: &ActorId, description: &'a str) -> Option<(Vec<Address>, &'a str)> {
        let kind = RoleKind::of(id)?;
        let (addresses, name) = match description.strip_prefix('\0') {
            Some(name) if kind == RoleKind::Replicas => ("", name),
            _ => description.split_once("\0\0")?,
        };
        // One more, for the mark.
        let count_max = if kind == RoleKind::Replicas { SERVERS_MAX + 1 } else { ADDRESSES_MAX };
        let addresses = addresses.split_terminator('\0').take(count_max);
        let addresses: Vec<Address> =
            addresses.map(|address| Address::unchecked(address).ok()).collect::<Option<_>>()?;
        if kind.id_for(&addresses, name) == *id { Some((addresses, name)) } else { None }
    }

    /// Notes the type of a further reference. If references of different types share the role, none is expected.
    ///
    /// # Errors
    /// If another instance of the same generic actor is expected. The server could not tell the calls of the two apart.
    pub(super) fn expect_also(&self, expected: ExpectedType) -> Result<(), SystemError> {
        let mut known = lock(&self.expected);
        match *known {
            Some(other) if other.is_sibling_of(expected) => {
                let actor = format!("`{}`, which this node refers to as a `{}`,", self.name, other.name);
                return Err(SystemError::WrongType { actor: actor.into(), expected: expected.name.into() });
            }
            Some(other) if other.name != expected.name => *known = None,
            _ => {}
        }
        Ok(())
    }

    /// Returns `true` if an address has a login, a query or a fragment, which other nodes must not learn.
    pub(super) fn has_secrets(&self) -> bool {
        has_secrets(&self.addresses())
    }

    /// Returns the text from which a node can make the same role.
    pub(super) fn description(&self) -> String {
        describe(&self.marked_addresses(), &self.name)
    }

    /// Returns the addresses from which [`new`](Self::new) makes a role like this one.
    pub(super) fn marked_addresses(&self) -> Vec<Address> {
        with_mark(&self.addresses(), self.is_behind)
    }

    pub(super) fn expected(&self) -> Option<ExpectedType> {
        *lock(&self.expected)
    }
}

impl Drop for Role {
    fn drop(&mut self) {
        if let Some(closure) = self.closure.take() {
            closure.linger(&self.inner);
        }
    }
}

impl RoleKind {
    /// Returns `None` if `id` stands for one actor, and not for a role.
    pub(super) fn of(id: &ActorId) -> Option<Self> {
        match id.instance() {
            SERVICE_INSTANCE => Some(Self::Service),
            REPLICAS_INSTANCE => Some(Self::Replicas),
            _ => None,
        }
    }

    /// Returns an id that is the same on all nodes. It is a hash, so that a peer cannot give it other addresses.
    pub(super) fn id_for(self, addresses: &[Address], name: &str) -> ActorId {
        let description = describe(addresses, name);
        let half = |key: u64| {
            #[allow(deprecated, reason = "its successor may change its algorithm")]
            let mut hasher = std::hash::SipHasher::new_with_keys(key, 0);
            hasher.write(description.as_bytes());
            u128::from(hasher.finish())
        };
        let instance = match self {
            Self::Service => SERVICE_INSTANCE,
            Self::Replicas => REPLICAS_INSTANCE,
        };
        ActorId::new(NodeId::from_bits(half(0) << 64 | half(1)), instance)
    }
}

/// Returns the addresses as a description has them.
pub(super) fn with_mark(addresses: &[Address], is_behind: bool) -> Vec<Address> {
    let mut marked = addresses.to_vec();
    if is_behind {
        marked.extend(BEHIND_MARK.parse::<Address>());
    }
    marked
}

fn has_secrets(addresses: &[Address]) -> bool {
    addresses.iter().any(|address| address.without_secrets() != *address)
}

fn note_secrets(inner: &Inner, addresses: &[Address]) {
    if has_secrets(addresses) {
        inner.has_secret_addresses.store(true, Ordering::Relaxed);
    }
}

/// Joins the addresses and the name: a zero byte follows each address, and another one precedes the name.
fn describe(addresses: &[Address], name: &str) -> String {
    addresses.iter().flat_map(|address| [address.as_str(), "\0"]).chain(["\0", name]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_description_counts_only_for_its_own_id() {
        let addresses = vec!["tcp://a:1".parse().unwrap(), "tcp://b:1".parse().unwrap()];
        for kind in [RoleKind::Service, RoleKind::Replicas] {
            let id = kind.id_for(&addresses, "shop");
            assert_eq!(Role::parse(&id, "tcp://a:1\0tcp://b:1\0\0shop"), Some((addresses.clone(), "shop")));
            for other in ["tcp://c:1\0\0shop", "\0\0shop", "tcp://a:1", ""] {
                assert!(Role::parse(&id, other).is_none(), "{other:?}");
            }
        }
    }
}
