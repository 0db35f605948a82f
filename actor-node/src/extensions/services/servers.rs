//! A list of servers that a program changes, or an address with several servers behind it.

use std::{
    fmt,
    sync::{Arc, Mutex, Weak},
};

use actor_core::SystemError;
use actor_transport::{Address, IntoAddress, IntoAddresses};
use actor_wire::{lock, runtime::random};

use super::{
    Services, SharedRole,
    replicas::Replicas,
    role::{Role, RoleKind, SERVERS_MAX, with_mark},
};
use crate::{
    Dial,
    node::{Inner, extension::Extension},
    operations::lookup::ExpectedType,
};

/// The servers for [`Node::replicas`](crate::Node::replicas): a list that the program changes, or those behind a load balancer.
///
/// Clones share the list. Another `Servers` with the same addresses does not, and its references are not equal to those of
/// this one. A reference that is sent in a message, or stored, has the list of that moment.
///
/// ```
/// # use actor_core::{ActorRef, Callable};
/// # use actor_node::{Node, Servers};
/// # fn example<Catalog: Callable<System = Node> + 'static>(node: Node) -> Result<(), Box<dyn std::error::Error>> {
/// let servers = Servers::new(["tls://10.0.0.1:5301"])?;
/// let catalog: ActorRef<Catalog> = node.replicas(&servers, "catalog")?;
/// servers.set(["tls://10.0.0.1:5301", "tls://10.0.0.2:5301"])?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct Servers(Arc<SharedServers>);

struct SharedServers {
    /// Makes the ids of its references differ from all others.
    key: u64,
    is_behind: bool,
    list: Mutex<List>,
}

struct List {
    addresses: Vec<Address>,
    /// The references that follow the list.
    followers: Vec<Weak<Replicas>>,
}

impl Servers {
    /// Creates a list. It may be empty: calls then fail at once with [`SystemError::Connect`].
    ///
    /// # Errors
    /// [`SystemError::BadAddress`] if an address is invalid, if there are more than 1,024, or for a [`Dial`](crate::Dial).
    ///
    /// ```
    /// let servers = actor_node::Servers::new(Vec::<String>::new())?;
    /// # Ok::<_, actor_core::SystemError>(())
    /// ```
    pub fn new(addresses: impl IntoAddresses) -> Result<Self, SystemError> {
        let is_behind = false;
        Ok(Self::of(parse(addresses)?, is_behind))
    }

    /// Stands for all servers behind one address, such as that of a load balancer for TCP or a cluster IP.
    ///
    /// A reference keeps a connection to each server that has answered there, and spreads its calls over them. While it is in
    /// use, it dials the address to find new ones: about once in 5 s for each server, and more often after one has come or gone.
    /// It uses a server until that shuts down or is [not ready](crate::Node::not_ready), or until the balancer has led only to other
    /// servers for a minute. It then closes the connection, once nothing uses that.
    ///
    /// # Errors
    /// [`SystemError::BadAddress`] if the address is invalid.
    ///
    /// ```
    /// let servers = actor_node::Servers::behind("tls://catalog:5301")?;
    /// # Ok::<_, actor_core::SystemError>(())
    /// ```
    pub fn behind(address: impl IntoAddress) -> Result<Self, SystemError> {
        let is_behind = true;
        Ok(Self::of(parse(address)?, is_behind))
    }

    /// Replaces the addresses, for all references that were made with this list or a clone of it.
    ///
    /// A server that leaves the list gets no further requests, and finishes its calls and streams. After
    /// [`behind`](Self::behind), each new address has servers behind it, too.
    ///
    /// # Errors
    /// Those of [`new`](Self::new), and [`SystemError::BadAddress`] if the node of a reference has no transport for an address.
    /// The list then stays as it was.
    ///
    /// ```
    /// # let servers = actor_node::Servers::new("tls://10.0.0.1:5301")?;
    /// servers.set(["tls://10.0.0.2:5301", "tls://10.0.0.3:5301"])?;
    /// # Ok::<_, actor_core::SystemError>(())
    /// ```
    pub fn set(&self, addresses: impl IntoAddresses) -> Result<(), SystemError> {
        let addresses = parse(addresses)?;
        // Held to the end, so that two changes reach all references in the same order.
        let mut list = lock(&self.0.list);
        let followers: Vec<_> = list.followers.iter().filter_map(Weak::upgrade).collect();
        for replicas in &followers {
            check(&replicas.role.inner, &addresses)?;
        }
        if list.addresses != addresses {
            for replicas in &followers {
                replicas.set_addresses(&addresses);
            }
            list.addresses = addresses;
        }
        Ok(())
    }

    /// Returns the role that follows this list on a node.
    pub(super) fn share_role(
        &self,
        inner: &Arc<Inner>,
        name: &str,
        expected: ExpectedType,
    ) -> Result<SharedRole, SystemError> {
        let mut list = lock(&self.0.list);
        check(inner, &list.addresses)?;
        let id = RoleKind::Replicas.id_for(&[], &format!("{:x}\0{name}", self.0.key));
        let replicas = Services::of(inner).replicas.get_or_add(id, || {
            let addresses = with_mark(&list.addresses, self.0.is_behind);
            Replicas::new(Role::new(inner, id, addresses, name, Some(expected)).changing())
        });
        let follower = Arc::downgrade(&replicas);
        list.followers.retain(|other| other.strong_count() > 0 && !other.ptr_eq(&follower));
        list.followers.push(follower);
        Ok(SharedRole::Replicas(replicas))
    }

    fn of(addresses: Vec<Address>, is_behind: bool) -> Self {
        let list = Mutex::new(List { addresses, followers: Vec::new() });
        Self(Arc::new(SharedServers { key: random(), is_behind, list }))
    }
}

impl fmt::Debug for Servers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let addresses = lock(&self.0.list).addresses.clone();
        f.debug_struct("Servers").field("addresses", &addresses).field("is_behind", &self.0.is_behind).finish()
    }
}

/// What [`Node::replicas`](crate::Node::replicas) takes: [`Servers`], or all that is [`IntoAddresses`].
///
/// ```
/// fn takes(_: impl actor_node::IntoServers) {}
///
/// takes(["tcp://a:5301", "tcp://b:5301"]);
/// takes(&actor_node::Servers::behind("tcp://all:5301")?);
/// # Ok::<_, actor_core::SystemError>(())
/// ```
pub trait IntoServers {
    #[doc(hidden)]
    fn into_servers(self) -> GivenServers<impl IntoAddresses>;
}

/// Not exported, so that only this crate implements [`IntoServers`].
#[derive(Debug)]
pub enum GivenServers<T> {
    Fixed(T),
    Changing(Servers),
}

impl<T: IntoAddresses> IntoServers for T {
    fn into_servers(self) -> GivenServers<impl IntoAddresses> {
        GivenServers::Fixed(self)
    }
}

impl IntoServers for Servers {
    fn into_servers(self) -> GivenServers<impl IntoAddresses> {
        GivenServers::<Address>::Changing(self)
    }
}

impl IntoServers for &Servers {
    fn into_servers(self) -> GivenServers<impl IntoAddresses> {
        GivenServers::<Address>::Changing(self.clone())
    }
}

fn parse(addresses: impl IntoAddresses) -> Result<Vec<Address>, SystemError> {
    if Dial::among(&addresses).is_some() {
        return Err(bad_list("`Servers` takes no `Dial`; give that to `replicas` itself".into()));
    }
    let addresses = addresses.into_addresses()?;
    if addresses.len() > SERVERS_MAX {
        return Err(bad_list(format!("`Servers` has {} addresses, but takes at most {SERVERS_MAX}", addresses.len())));
    }
    Ok(addresses)
}

/// Checks that a node can dial the addresses.
fn check(inner: &Inner, addresses: &[Address]) -> Result<(), SystemError> {
    for address in addresses {
        // Whether requests go to a guest is decided when a reference is made.
        if inner.is_programs(address) {
            return Err(bad_list("`Servers` takes no given connection; give that to `replicas` itself".into()));
        }
        inner.can_dial(address)?;
    }
    Ok(())
}

fn bad_list(why: String) -> SystemError {
    SystemError::BadAddress { address: "".into(), why: why.into() }
}
