//! What all references to one service share on a node.

use std::{
    hash::Hasher,
    sync::{Arc, Mutex},
};

use actor_core::{ActorId, MethodInfo, NodeId, SystemError};
use actor_wire::lock;

use super::{Services, search::Holder};
use crate::{
    Address,
    node::{Inner, connect::closure::Closure, extension::Extension, forwarder::Forwarder},
};

/// The instance number in the ids of services. Actors are counted from one, and do not get that far.
const SERVICE_INSTANCE: u64 = 0x5e71 << 48;
/// Maximum number of addresses of a service.
const ADDRESSES_MAX: usize = 64;

/// A service as this node knows it: a name, and the addresses at which an actor may have that name.
pub(super) struct Role {
    pub(super) id: ActorId,
    pub(super) inner: Arc<Inner>,
    pub(super) addresses: Vec<Address>,
    /// `true` if all addresses are connections of peers that this node knows by an alias.
    pub(super) is_at_aliases: bool,
    /// Keeps the closure for which an address stands.
    closure: Option<Arc<Closure>>,
    pub(super) name: String,
    /// `None` if the references have several types, or have come in messages.
    expected: Mutex<Option<ExpectedType>>,
    /// Where the name was found last.
    pub(super) holder: Mutex<Option<Holder>>,
    pub(super) forwarder: Forwarder,
}

/// The type of the references to a service.
#[derive(Clone, Copy)]
pub(super) struct ExpectedType {
    pub(super) name: &'static str,
    pub(super) methods: &'static [&'static MethodInfo],
}

impl Role {
    /// Returns the role for a reference that the user makes.
    pub(super) fn checked(
        inner: &Arc<Inner>,
        addresses: Vec<Address>,
        name: &str,
        expected: ExpectedType,
    ) -> Result<Arc<Self>, SystemError> {
        if !(1..=ADDRESSES_MAX).contains(&addresses.len()) {
            let why = format!("service `{name}` has {} addresses, but needs 1 to {ADDRESSES_MAX}", addresses.len());
            return Err(SystemError::BadAddress { address: "".into(), why: why.into() });
        }
        for address in &addresses {
            inner.can_dial(address)?;
        }
        let role = Self::shared(inner, addresses, name, Some(expected));
        // References of different types share this role, so no single type can be expected.
        {
            let mut known = lock(&role.expected);
            if known.is_some_and(|known| known.name != expected.name) {
                *known = None;
            }
        }
        Ok(role)
    }

    /// Returns the role for a reference that was received. Returns `None` unless `description` hashes to `id`.
    pub(super) fn described(inner: &Arc<Inner>, id: &ActorId, description: &str) -> Option<Arc<Self>> {
        let (addresses, name) = description.split_once("\0\0")?;
        let addresses: Vec<Address> =
            addresses.split('\0').take(ADDRESSES_MAX).map(|address| address.parse().ok()).collect::<Option<_>>()?;
        let role = Self::shared(inner, addresses, name, None);
        if role.id == *id { Some(role) } else { None }
    }

    /// Returns the node's role for these addresses and this name, and adds it if there is none.
    fn shared(inner: &Arc<Inner>, addresses: Vec<Address>, name: &str, expected: Option<ExpectedType>) -> Arc<Self> {
        let id = id_of(&describe(&addresses, name));
        let confirms_messages = false;
        Services::of(inner).roles.get_or_add(id, || {
            let closure = addresses.first().and_then(|address| inner.connector.closures.get(address));
            if let Some(closure) = &closure {
                closure.add_service();
            }
            Self {
                id,
                inner: inner.clone(),
                closure,
                is_at_aliases: inner.are_aliases(&addresses),
                addresses,
                name: name.into(),
                expected: Mutex::new(expected),
                holder: Mutex::default(),
                forwarder: Forwarder::new(id, confirms_messages),
            }
        })
    }

    /// Returns `true` if `id` stands for a service, and not for one actor.
    pub(super) fn is_id(id: &ActorId) -> bool {
        id.instance() == SERVICE_INSTANCE
    }

    /// Returns the text from which another node can make the same role.
    pub(super) fn description(&self) -> String {
        describe(&self.addresses, &self.name)
    }

    pub(super) fn expected(&self) -> Option<ExpectedType> {
        *lock(&self.expected)
    }
}

impl Drop for Role {
    fn drop(&mut self) {
        Services::of(&self.inner).roles.forget(&self.id);
        if let Some(closure) = self.closure.take() {
            closure.linger(&self.inner);
        }
    }
}

/// Joins the addresses and the name: a zero byte follows each address, and another one precedes the name.
fn describe(addresses: &[Address], name: &str) -> String {
    addresses.iter().flat_map(|address| [address.as_str(), "\0"]).chain(["\0", name]).collect()
}

/// Returns an id that is the same on all nodes. It is a hash, so that a peer cannot give it other addresses.
fn id_of(description: &str) -> ActorId {
    let half = |key: u64| {
        #[allow(deprecated, reason = "its successor may change its algorithm")]
        let mut hasher = std::hash::SipHasher::new_with_keys(key, 0);
        hasher.write(description.as_bytes());
        u128::from(hasher.finish())
    };
    ActorId::new(NodeId::from_bits(half(0) << 64 | half(1)), SERVICE_INSTANCE)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Node;

    #[tokio::test]
    async fn a_description_counts_only_for_its_own_id() {
        let node = Node::builder().start().await.unwrap();
        let id = id_of("tcp://a:1\0tcp://b:1\0\0shop");
        let role = Role::described(&node.inner, &id, "tcp://a:1\0tcp://b:1\0\0shop").unwrap();
        assert_eq!((role.addresses.len(), &*role.name), (2, "shop"));
        for other in ["tcp://c:1\0\0shop", "\0\0shop", "tcp://a:1", ""] {
            assert!(Role::described(&node.inner, &id, other).is_none(), "{other:?}");
        }
        drop(role);
        assert!(Services::of(&node.inner).roles.is_empty());
    }
}
