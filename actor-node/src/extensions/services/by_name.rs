//! The methods of a node that make references from names, without waiting.

use actor_core::{ActorRef, Callable, SystemError};
use actor_transport::{Address, IntoAddresses};

use super::{
    Services, SharedRole,
    role::{Role, RoleKind},
    servers::{GivenServers, IntoServers},
};
use crate::{Dial, Node, node::extension::Extension, operations::lookup::ExpectedType};

impl Node {
    /// Returns a reference to whichever actor is registered under `name` at one of these addresses. Sends nothing.
    ///
    /// The reference connects at its first call, so the server may start later. It finds the name again after the server
    /// was restarted, or another actor was registered. In place of addresses, it takes a [`Dial`](crate::Dial).
    ///
    /// It tries the addresses in their order, and each IP address of a host name. That goes on if the call gives up, so a
    /// later one finds the server. It stays with one server until that is gone, shuts down, or loses the name. After a lost
    /// connection, it dials only that server for a second and some round trips. To use all servers, see
    /// [`replicas`](Self::replicas).
    ///
    /// - **Calls** wait until the actor is found. A call that is known not to have run is sent again, until its deadline.
    ///   It then fails with the reason: `Connect` with the addresses, `UnknownName`, or `UnknownActor` if the registered
    ///   actor has ended. A call that may have run is never repeated: if the connection breaks, it fails with `Network`.
    /// - **One-way messages** wait likewise, for their own timeout or that of a call. Those without one wait on while their
    ///   server is connected. They are not repeated once they have left. A server that shuts down accepts them until their
    ///   senders have noticed, which takes about 750 ms. It then has its drain time to run them: up to 1,024 for each
    ///   client. The rest become dead letters there.
    /// - **Order** holds among the references with the same addresses and name, while one of them exists. It does not hold
    ///   with other references to the same actor. If a server shuts down, later requests wait
    ///   until its actor has begun the earlier calls, and could begin a call after the earlier messages. They may time out
    ///   meanwhile. A server that loses the name or its connection
    ///   may still run earlier requests while the next one runs later ones.
    /// - **Monitors, links, `stop` and `kill`** concern the actor that has the name at that time. A monitor reports when that
    ///   actor ends, when its connection is lost, or when none is found in the time of a call. The reference stays valid.
    /// - **Streams** end with their connection. Call again for a new one. A call with a stream among its arguments is
    ///   sent only once.
    /// - **A copy in a message** carries the addresses and the name. Its receiver connects by itself, with its own
    ///   transports and certificates. The login, the query and the fragment of an address stay on this node, also in a stored
    ///   result or a live value. So the copy of such a reference does not equal it. An entity's state keeps them.
    ///
    /// The reference keeps no actor alive. Its id belongs to no node, and is the same for the same addresses and name.
    ///
    /// # Errors
    /// - [`SystemError::BadAddress`] if an address is invalid or no transport serves it, or unless there are 1 to 64.
    /// - [`SystemError::BadLimits`] if the `silence_max` of a `Dial` is too short, or differs from that of a clone in use.
    /// - [`SystemError::WrongType`] if this node refers to the same service as another instance of the same generic actor.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../../examples/service.md"))]
    pub fn service<A: Callable<System = Node> + ?Sized + 'static>(
        &self,
        addresses: impl IntoAddresses,
        name: &str,
    ) -> Result<ActorRef<A>, SystemError> {
        self.refer_to_role(RoleKind::Service, addresses, name)
    }

    /// Returns a reference that spreads its calls over all servers that have registered `name`. Sends nothing.
    ///
    /// It takes the same addresses as [`service`](Self::service), and a host name stands for all of its IP addresses. The
    /// reference connects to all servers at its first call. While it is in use, it dials those that are down, and
    /// resolves host names every 5 s. For a list that changes, or for a load balancer, pass [`Servers`](crate::Servers).
    /// **Its requests have no order.**
    ///
    /// - **Calls** prefer the servers that have few of them, and reply quickly. A call that a server cannot take goes to
    ///   another one, within its deadline. So does a call of a `#[distributed(idempotent)]` method whose server is lost.
    ///   Any other call never runs twice. After an attempt that may have run, the outcome is never `NotExecuted`.
    /// - **If no server is left,** a call fails at once with the reason, such as `Connect` or `UnknownName`. So a
    ///   single address is useful, too: its calls fail while the server is down, and work again after a restart.
    /// - **A server that is slow, or keeps returning errors,** gets few calls, unless all are alike. It is tried again after
    ///   about a minute and 30 calls. One that is [not ready](Self::not_ready) gets none while another one is
    ///   ready.
    /// - **One-way messages** go to the servers in turn, and are not repeated once they have left.
    /// - **Streams** end with their connection. A call with a stream among its arguments is sent only once.
    /// - **Monitors and links** only log a warning, and `kill` fails with `Unauthorized`. `stop` and `terminated` do
    ///   nothing, and return `NodeLost` with the reason.
    /// - **A copy in a message** carries the name, and the addresses without their logins and queries. Its receiver connects by itself.
    ///
    /// The reference keeps no actor alive. It does not equal a service with the same addresses. Keep it, or a clone: what
    /// it has learned of its servers ends with the last one.
    ///
    /// # Retries
    /// A call that a server refuses with `Overloaded` goes to another one within a budget: 10 retries, and one more for every 7 recent
    /// calls. Beyond the budget, it goes only to a server that is answering, and has not been overloaded for 30 s. The call waits at
    /// most a second for such a server.
    ///
    /// # Poor servers
    /// A client learns only from its own calls, and a method's own errors count, too. So it loses a few calls to a broken or stuck
    /// server, and then about one a minute. A server that has recovered has its share again within 90 s. A client that calls less
    /// often than every 2 s loses about one call in 30 to a stuck server, and needs that many to notice a recovery.
    ///
    /// One-way messages go around a server that has no room for them. A stuck actor first takes up to 1,024 of them.
    ///
    /// # Finding servers
    /// - The first calls, and those after a pause, wait up to 200 ms for servers that are still being dialed.
    /// - A call that finds no server dials again, and waits for the result. It fails at once if dials are frequent already, or take a
    ///   second to fail.
    /// - Servers that are down are dialed each second. A raised `Limits::backoff_min` or `backoff_max` slows all dials.
    /// - The connection to a server that has left a host name or a list is closed once nothing uses it.
    /// - One IP address is one server, except with [`Servers::behind`](crate::Servers::behind). A web page cannot resolve host names.
    ///
    /// # Errors
    /// Those of [`service`](Self::service).
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../../examples/replicas.md"))]
    #[doc(alias("load_balancing", "balance", "failover"))]
    pub fn replicas<A: Callable<System = Node> + ?Sized + 'static>(
        &self,
        servers: impl IntoServers,
        name: &str,
    ) -> Result<ActorRef<A>, SystemError> {
        match servers.into_servers() {
            GivenServers::Fixed(addresses) => self.refer_to_role(RoleKind::Replicas, addresses, name),
            GivenServers::Changing(servers) => {
                self.refer_to(&|expected| servers.share_role(&self.inner, name, expected))
            }
        }
    }

    /// Returns the actor that is [registered](Node::register) under `name` on this node, which need not listen.
    ///
    /// The usual way is to keep the reference that [`spawn`](Self::spawn) returns. For an actor of another node, use
    /// [`service`](Self::service).
    ///
    /// # Errors
    /// - [`SystemError::UnknownName`] if no actor has this name.
    /// - [`SystemError::WrongType`] if the actor is not an `A`, or does not implement the protocol `A`.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../../examples/service.md"))]
    pub fn find<A: Callable<System = Node> + ?Sized + 'static>(&self, name: &str) -> Result<ActorRef<A>, SystemError> {
        let (id, _alive) = self.inner.kept.actor(name).ok_or_else(|| SystemError::UnknownName { name: name.into() })?;
        self.resolve(&id)
    }

    fn refer_to_role<A: Callable<System = Node> + ?Sized + 'static>(
        &self,
        kind: RoleKind,
        addresses: impl IntoAddresses,
        name: &str,
    ) -> Result<ActorRef<A>, SystemError> {
        // The node holds the closure weakly, so this variable keeps it until the role does.
        let _closure = Dial::among(&addresses).map(|dial| dial.lend_to(&self.inner)).transpose()?;
        let addresses = addresses.into_addresses()?;
        self.refer_to(&|expected| self.share_role(kind, &addresses, name, expected))
    }

    /// Returns a reference to the role that `share` finds or makes.
    fn refer_to<A: Callable<System = Node> + ?Sized + 'static>(
        &self,
        share: &dyn Fn(ExpectedType) -> Result<SharedRole, SystemError>,
    ) -> Result<ActorRef<A>, SystemError> {
        let expected = ExpectedType::of::<A>();
        let shared = share(expected)?;
        shared.role().expect_also(expected)?;
        // The reference holds the role from now on.
        Ok(ActorRef::remote(self, shared.role().id))
    }

    /// Does the part of `refer_to_role` that needs no type.
    fn share_role(
        &self,
        kind: RoleKind,
        addresses: &[Address],
        name: &str,
        expected: ExpectedType,
    ) -> Result<SharedRole, SystemError> {
        let inner = &self.inner;
        Role::check(inner, addresses, name)?;
        let id = kind.id_for(addresses, name);
        Ok(Services::of(inner).get_or_add(id, || Role::new(inner, id, addresses.to_vec(), name, Some(expected))))
    }
}
