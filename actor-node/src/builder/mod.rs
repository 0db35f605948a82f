//! The builder for nodes.

#[cfg(feature = "entities")]
pub(crate) mod entities;
pub(crate) mod env;
#[cfg(not(target_family = "wasm"))]
mod listeners;
pub(crate) mod standalone;
pub(crate) mod start;
#[cfg(not(target_family = "wasm"))]
pub(crate) mod test_context;
#[cfg(feature = "entities")]
pub(crate) mod test_post;

use std::{fmt, net::IpAddr, sync::Arc, time::Duration};

use actor_core::{BoxFuture, DeadLetter, MethodInfo, NodeId, SystemError, TracePropagator};
use actor_transport::{Address, IntoAddress, Transport};

use crate::{
    Limits,
    connect::{identity::PeerIdentity, refused::RefusedConnection, trust::TrustRule},
    extensions::cluster::{Discovery, Membership, discovery::Contained, join::Joining},
    message::error_policy::ErrorPolicy,
    node::{Node, inner::NodeOptions},
    runtime::{WrapTask, own_runtime::OwnRuntime},
    server::admission::Admission,
};

#[cfg(feature = "entities")]
use crate::extensions::entities::types::EntityTypes;
#[cfg(not(target_family = "wasm"))]
use actor_transport::__private::BoundSocket;

/// Configures and starts a [`Node`].
///
#[cfg_attr(not(doctest), doc = include_str!("../examples/builder.md"))]
#[derive(Default)]
pub struct NodeBuilder {
    pub(crate) id: Option<NodeId>,
    pub(crate) node: NodeOptions,
    pub(crate) listen: Vec<Result<Address, SystemError>>,
    /// The number of listeners at the start of `listen` that are for guests. `usize::MAX` stands for all, also later
    /// ones.
    pub(crate) guest_listeners: usize,
    /// The sockets for those of `listen` that are bound already.
    #[cfg(not(target_family = "wasm"))]
    pub(crate) sockets: std::collections::HashMap<Address, BoundSocket>,
    pub(crate) advertise: Vec<Result<Address, SystemError>>,
    /// The environment variables that addresses come from, for errors.
    pub(crate) sources: Vec<(Address, String)>,
    pub(crate) transports: Vec<Arc<dyn Transport>>,
    /// The timeout of calls, if it was set by itself. It then outlasts a later call of `limits`, as do the next two.
    pub(crate) call_timeout: Option<Duration>,
    pub(crate) drain_time: Option<Duration>,
    pub(crate) outbound_bytes: Option<u64>,
    pub(crate) plaintext: bool,
    pub(crate) has_unbounded_mailboxes: bool,
    pub(crate) joining: Joining,
    pub(crate) wrap_task: Option<WrapTask>,
    /// See [`Runtimes::timers`](crate::runtime::Runtimes::timers).
    pub(crate) timers: Option<OwnRuntime>,
    #[cfg(feature = "entities")]
    pub(crate) entity_types: EntityTypes,
}

/// Maximum number of contacts.
const CONTACTS_MAX: usize = 1024;

impl Node {
    /// Returns a builder for a node.
    #[must_use]
    pub fn builder() -> NodeBuilder {
        NodeBuilder::default()
    }
}

impl NodeBuilder {
    /// Sets a human-readable name. Only the first 255 bytes are sent to peers.
    ///
    /// If the node shows certificates to its peers, the name must be one of those in the certificates, or match one
    /// with a wildcard. The default is the first of them.
    #[must_use]
    pub fn name(mut self, name: impl Into<String>) -> Self {
        self.node.name = name.into();
        self
    }

    /// Listens on this address. Can be called several times.
    ///
    /// With port 0, the system chooses a free port. The node announces the address to its peers, with the host as it is
    /// given here, unless it [advertises](Self::advertise) another one.
    #[must_use]
    pub fn listen(mut self, address: impl IntoAddress) -> Self {
        self.listen.push(address.into_address());
        self
    }

    /// Accepts connections on a TCP or Unix listener that exists already. Can be called several times.
    ///
    /// The listener may come from systemd, or have options of your own. It can be one of tokio or of the standard library,
    /// or a plain descriptor. Its address has the scheme `tcp` or `unix`, with the same rules as in
    /// [`listen`](Self::listen). Any other socket makes [`start`](Self::start) fail.
    ///
    /// The node neither changes nor removes the file of a Unix socket. If that file lets all users connect, as with
    /// systemd's default mode 0666, the node refuses those that `UnixTransport::mode` does not allow.
    ///
    /// ```
    /// # use actor_node::Node;
    /// let listener = std::net::TcpListener::bind("127.0.0.1:0")?;
    /// let builder = Node::builder().listen_on(listener);
    /// # Ok::<(), std::io::Error>(())
    /// ```
    #[must_use]
    #[cfg(not(target_family = "wasm"))]
    pub fn listen_on(
        mut self,
        #[cfg(unix)] listener: impl std::os::fd::AsFd,
        #[cfg(windows)] listener: impl std::os::windows::io::AsSocket,
    ) -> Self {
        match BoundSocket::of(&listener) {
            Ok((address, socket)) => {
                self.sockets.insert(address.clone(), socket);
                self.listen.push(Ok(address));
            }
            Err(error) => self.listen.push(Err(error)),
        }
        self
    }

    /// Sets the hook that says which peers this node trusts. Every other peer is a *guest*, whichever side has dialed.
    ///
    /// A trusted peer may do everything: call any actor by its id, start, stop, link and inspect actors, use all entities, join
    /// the cluster, and name the user of its calls. [`admit`](Self::admit) and [`authorize`](Self::authorize) only take rights away.
    ///
    /// The hook is asked once for each connection, and must not block. If it panics, the peer is a guest. A certificate or the shared
    /// secret only lets a peer in. The hook cannot accept a peer that has neither, on a transport with certificates. A peer that
    /// other nodes relay is trusted if its last relay is.
    ///
    /// # Guests
    /// - A guest can call and watch only registered actors, and those whose references this node has sent to it. Any other id
    ///   is answered like one that does not exist. A call that passes another reference fails. A plain [`ActorId`] is not checked.
    /// - It reaches entities only of types with `Entities::open_to_guests`, and cannot make this node dial or relay.
    /// - Its calls have no `post_id`. Their metadata `user` is the [user of its connection](crate::Accept::user), or is removed.
    /// - It keeps its references if it is back within [`Limits::reconnect_time_max`], and proves that it is the same guest.
    /// - Only this node calls a guest's actors, and a guest calls only this node's actors and entities. It can pass other references
    ///   back, except for services. A service that is sent to a guest tells it the service's addresses.
    ///
    /// A server that this node has dialed is a guest with two differences. This node's calls carry their user and metadata to it,
    /// but no `authorization`, `cookie` or `api-key` that they have inherited. And this node dials the addresses that it gives for
    /// services, and for nodes that are not known here.
    ///
    /// The hook is also asked about the servers that this node dials. A later call of this method replaces it.
    ///
    /// # Rare cases
    /// - Two nodes that do not trust each other can call each other. Each dials a connection of its own, and a callback is valid
    ///   only on the connection that it came over.
    /// - This node reaches a guest by the references that it has passed, or by a [`lookup`](Node::lookup) or a
    ///   [`service`](Node::service) at its connection. A service that has other addresses, too, cannot send it references to
    ///   the actors of guests.
    /// - Only a listener knows the Unix user of its peer, so the members of a cluster cannot trust each other by that.
    /// - A weak reference holds no right. Nor does a reference in a stream's item that stays unread for a minute. But a dialed
    ///   server keeps its right to a callback while it watches that, as a `Group` does.
    /// - While items of a guest's stream wait for their reader, the references that it drops still count for its limit.
    /// - For `exactly_once`, all guests without a user count as one user, and share their keys. So let them use random keys.
    ///
    /// # Examples
    /// ```
    /// # use actor_node::{Node, named};
    /// let by_certificate = Node::builder().trust(named(["*.orders.internal", "admin"]));
    /// let by_secret = Node::builder().trust(|peer| peer.shares_secret());
    /// let by_unix_user = Node::builder().trust(|peer| peer.user_id() == Some(0));
    /// let all = Node::builder().trust(|_| true);
    /// ```
    ///
    /// [`ActorId`]: actor_core::ActorId
    #[doc(alias("trusted", "untrusted", "guest"))]
    #[must_use]
    pub fn trust(mut self, hook: impl Fn(&PeerIdentity) -> bool + Send + Sync + 'static) -> Self {
        self.node.connector.trust = TrustRule::Hook(Box::new(hook));
        self
    }

    /// Trusts all peers, unless the program has chosen, or all listeners are for guests. For the testkit.
    #[doc(hidden)]
    #[must_use]
    pub fn trust_by_default(mut self) -> Self {
        let has_only_guests = self.guest_listeners >= self.listen.len().max(1);
        if !self.node.connector.trust.is_set() && !has_only_guests {
            self.node.connector.trust = TrustRule::AllPeers;
        }
        self
    }

    /// Makes guests of the peers of the listeners that were added so far, whatever the hook [`trust`](Self::trust) says. Before the
    /// first listener, it applies to all.
    ///
    /// Use it for the public listener of a node that trusts the peers of a later one, such as the members of its cluster. Each kind
    /// of peer is told only its own addresses, but [`Node::address`] is the first listener's.
    ///
    /// ```
    /// # use actor_node::Node;
    /// let public = Node::builder().listen("tcp://127.0.0.1:5301").guests();
    /// let builder = public.listen("unix:///run/shop/admin").trust(|peer| peer.user_id() == Some(0));
    /// ```
    #[must_use]
    pub fn guests(mut self) -> Self {
        self.guest_listeners =
            if self.listen.is_empty() { usize::MAX } else { self.guest_listeners.max(self.listen.len()) };
        self
    }

    /// Announces this address to other nodes, in place of those on which the node listens with the same scheme.
    ///
    /// Use it for a node that listens on `0.0.0.0`, or is behind NAT or a published port. Can be called several times.
    /// Port 0 stands for the port of the listener. A `wss` address can stand for a `ws` listener behind a proxy.
    ///
    /// A node never announces `0.0.0.0` or `localhost` to a peer on another machine.
    ///
    /// ```
    /// # use actor_node::Node;
    /// let builder = Node::builder().listen("tls://0.0.0.0:5301").advertise("tls://shop-0.shop:5301");
    /// ```
    #[must_use]
    pub fn advertise(mut self, address: impl IntoAddress) -> Self {
        self.advertise.push(address.into_address());
        self
    }

    /// Adds a transport. It replaces any earlier transport for the same scheme.
    #[must_use]
    pub fn transport(mut self, transport: impl Transport) -> Self {
        self.transports.push(Arc::new(transport));
        self
    }

    /// Passes each task of the node and its actors through `wrap` before it is spawned. For the testkit.
    #[doc(hidden)]
    #[must_use]
    pub fn wrap_tasks(
        mut self,
        wrap: impl Fn(BoxFuture<'static, ()>) -> BoxFuture<'static, ()> + Send + Sync + 'static,
    ) -> Self {
        self.wrap_task = Some(Box::new(wrap));
        self
    }

    /// Replaces all limits.
    ///
    /// A [`call_timeout`](Self::call_timeout) that was set before stays, and so do the times of [`from_env`](Self::from_env),
    /// unless `limits` changes the same field. A `call_deadline_max` that you have lowered shortens that timeout.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../examples/limits.md"))]
    #[must_use]
    pub fn limits(mut self, mut limits: Limits) -> Self {
        let default = Limits::default();
        if let Some(timeout) = self.call_timeout
            && !timeout.is_zero()
            && limits.call_deadline == default.call_deadline
        {
            limits.call_deadline = timeout;
            // The effective maximum depends on `call_deadline`, so that had to be set first.
            limits.call_deadline = timeout.min(limits.effective().call_deadline_max);
        }
        if let Some(time) = self.drain_time
            && limits.drain_time_max == default.drain_time_max
        {
            limits.drain_time_max = time;
        }
        if let Some(bytes) = self.outbound_bytes
            && limits.outbound_bytes_per_node_max == default.outbound_bytes_per_node_max
        {
            limits.outbound_bytes_per_node_max = bytes;
        }
        self.node.limits = limits;
        self
    }

    /// Trusts a proxy to limit its own clients: [`Limits::connections_per_address_max`] does not apply to connections
    /// from this address. Can be called several times.
    ///
    /// All clients behind a proxy share its address, so they would otherwise share 64 connections.
    ///
    /// ```
    /// # use actor_node::Node;
    /// let builder = Node::builder().trusted_proxy([10, 0, 0, 5]);
    /// ```
    #[must_use]
    pub fn trusted_proxy(mut self, address: impl Into<IpAddr>) -> Self {
        self.node.connector.trusted_proxies.push(address.into().to_canonical());
        self
    }

    /// Lets any number of messages wait for each actor, as in actix, unless the actor is spawned with a limit of its own.
    ///
    /// This takes the place of [`Limits::mailbox_length_max`]. Nothing then slows down a local sender that is faster than an
    /// actor. What waits for a connection, or has come from other nodes, keeps its limits.
    #[must_use]
    pub fn unbounded_mailboxes(mut self) -> Self {
        self.has_unbounded_mailboxes = true;
        self
    }

    /// Sets the timeout of calls that do not set their own. The default is 10 s, and `Duration::MAX` means none.
    ///
    /// This sets [`Limits::call_deadline`], and [`Limits::call_deadline_max`] follows it. Another node ends a call after its own
    /// `call_deadline_max`, so set a timeout of more than an hour on both nodes.
    #[must_use]
    pub fn call_timeout(mut self, timeout: Duration) -> Self {
        self.call_timeout = Some(timeout);
        self.node.limits.call_deadline = timeout;
        self
    }

    /// Sets which method errors are sent with their types. The others arrive without their types. By default, all are
    /// sent with them.
    #[must_use]
    pub fn errors(mut self, policy: ErrorPolicy) -> Self {
        self.node.errors = policy;
        self
    }

    /// Sets a hook that is called for each one-way call that fails, or whose method returns an error.
    ///
    /// The hook runs on the node's own tasks, so it must not block. If it panics, nothing else is affected.
    /// If it sends messages, it also gets their dead letters, and has to ignore those.
    #[must_use]
    pub fn on_dead_letter(mut self, hook: impl Fn(&DeadLetter) + Send + Sync + 'static) -> Self {
        self.node.on_dead_letter = Some(Box::new(hook));
        self
    }

    /// Sets a hook that is called for each incoming connection that is refused, with the reason.
    ///
    /// Typical reasons are a bad certificate, another cluster or an unauthorized peer. The hook is not called for
    /// connections that are part of normal operation: a peer that only asks for the node's id, or two nodes that dial
    /// each other at the same time.
    ///
    /// The hook runs on the tasks that perform handshakes, so it must not block. If it panics, nothing else is
    /// affected.
    #[must_use]
    pub fn on_refused(mut self, hook: impl Fn(&RefusedConnection) + Send + Sync + 'static) -> Self {
        self.node.connector.on_refused = Some(Box::new(hook));
        self
    }

    /// Connects the spans of calls with a library that exports them, such as OpenTelemetry.
    ///
    /// The spans of a request are then in one trace, on whichever nodes they are. They have the level `INFO` instead of `DEBUG`.
    #[must_use]
    pub fn propagate_traces(mut self, propagator: impl TracePropagator) -> Self {
        self.node.settings = self.node.settings.propagate_traces(propagator);
        self
    }

    /// Lets all methods of this node's actors run to their end, however long that takes.
    ///
    /// By default, a `&self` method is dropped if it still runs three [`call_timeout`](Self::call_timeout)s after its caller's own
    /// timeout, and a shutdown cancels the calls of peers after its drain time. This turns both off. A method or actor that is
    /// marked `cancellable` keeps its own choice.
    #[must_use]
    pub fn complete(mut self) -> Self {
        self.node.settings.completes = Some(true);
        self
    }

    /// Lets all methods of this node's actors end at their next await if their callers give up, on any node.
    ///
    /// A method or actor that is marked `complete` keeps its own choice.
    #[must_use]
    pub fn cancellable(mut self) -> Self {
        self.node.settings.completes = Some(false);
        self
    }

    /// Sets whether a method that has proved short may run on its caller's task. The default is `true`.
    ///
    /// With `false`, every call goes through the mailbox, which is slower. No method then sees its caller's task-local
    /// values, blocks its caller's task, or pauses while its caller does not poll the call.
    ///
    /// This shortcut is what makes local calls fast. A method takes it if its earlier runs were short, its actor is idle, and the
    /// caller is a task of the node's runtime that has used little of its stack. After an await, the method goes on in that task. The
    /// node takes it over when other work waits for the actor, or within 20 ms. The method then differs in these cases:
    ///
    /// | case | difference |
    /// |---|---|
    /// | It reads a tokio task-local. | It may see its caller's value. |
    /// | It becomes slow, or blocks. | Its caller may miss its deadline. Up to 65 calls take the shortcut before the runtime notices. A [`Dispatcher`](actor_core::Dispatcher) with a thread avoids that. |
    /// | The caller keeps its call without polling it, as in a branch of `select!`. | The method may pause for up to 20 ms. |
    /// | The caller is tokio's `unconstrained`. | The method has no budget either. If it loops without waiting, it holds up its caller beyond the deadline. |
    ///
    /// On a runtime with several threads, `main` is no task, and its calls never take the shortcut. If `main` makes
    /// many calls in a loop, move that loop into `tokio::spawn`.
    #[must_use]
    pub fn run_on_callers(mut self, is_allowed: bool) -> Self {
        self.node.settings.run_on_callers = is_allowed;
        self
    }

    /// Offers a value to all actors of the node, such as a connection pool or settings.
    ///
    /// A method gets it with [`ctx.get::<T>()`](actor_core::Context::get). There is one value of each type: a later one
    /// replaces the earlier one.
    #[must_use]
    pub fn provide<T: Send + Sync + 'static>(mut self, value: T) -> Self {
        self.node.settings = self.node.settings.provide(value);
        self
    }

    /// Sets whether panic messages are sent to callers on other nodes. The default is `false`, because they may contain
    /// secrets.
    #[must_use]
    pub fn send_panic_text(mut self, send: bool) -> Self {
        self.node.settings.send_panic_text = send;
        self
    }

    /// Compresses the calls, replies and stream items that this node sends, if they have at least 1 KiB and shrink.
    ///
    /// This saves time on slow networks. It is off by default, because the length of a compressed message can reveal a secret in it
    /// to an attacker who controls another part of that message. Credentials and metadata are never compressed.
    ///
    /// Needs the feature `compression`. A peer that was built with that feature reads compressed messages, even if it does not
    /// compress its own. All other peers get plain messages. [`Limits`] apply to the plain length.
    ///
    /// ```
    /// # use actor_node::{Compression, Node};
    /// let builder = Node::builder().compression(Compression::Lz4);
    /// ```
    #[cfg(feature = "compression")]
    #[must_use]
    pub fn compression(mut self, algorithm: crate::Compression) -> Self {
        self.node.compression = Some(algorithm);
        self
    }

    /// Sets a hook that takes rights away from peers. It cannot give a guest those of a [trusted](Self::trust) peer.
    ///
    /// The usual way to write rules of your own is [`admit`](Self::admit), which also sees a call's credential. Use
    /// this hook to restrict `lookup` and `watch`.
    ///
    /// The node calls the hook for each call and cast of a peer. If it returns `false`, the call fails with
    /// [`SystemError::Unauthorized`], and its arguments are not decoded. The hook runs on the task that serves the
    /// peer, so it must not block. If it panics, the call fails with [`SystemError::Service`], and has not run.
    ///
    /// The hook also decides about the node's own operations:
    ///
    /// | method | what the peer can do with it |
    /// |---|---|
    /// | `distributed_actor::Node::lookup` | find actors by name, and entities by key |
    /// | `distributed_actor::Node::watch` | learn when an actor ends |
    /// | `distributed_actor::Node::stop` | stop or kill any actor |
    /// | `distributed_actor::Node::link` | link its actors to those of this node; also needs `stop` and `watch` |
    /// | `distributed_actor::Node::hold` | keep actors alive through references from a third node |
    /// | `distributed_actor::Node::relay` | reach other nodes through this one |
    /// | `distributed_actor::Node::register` | name an actor that it starts here |
    /// | `distributed_actor::Node::gossip` | take part in the cluster |
    /// | `distributed_actor::Node::remind` | as a member, have the due reminders of entities called |
    /// | `distributed_actor::Node::post` | deliver the posts of its entities; the hook also sees each of their methods |
    /// | `distributed_actor::Node::entity_keys` | list the keys of all stored entities |
    /// | `distributed_actor::Node::export_entity` | read the whole state and the open posts of any entity |
    /// | `distributed_actor::Node::import_entity` | replace the state of any entity, and retry or import its posts |
    /// | `distributed_actor::Node::delete_entity` | delete any entity, and drop its open posts |
    /// | `distributed_actor::Node::snapshot` | list the actors, entities, connections, problems and latest failures of this node |
    /// | `distributed_actor::Node::inspect` | see the calls, links and failures of one actor |
    ///
    /// The hook does not see the calls of this node's gateways, so those start only with a guard of their own.
    ///
    /// Guests have only `lookup` and `watch`. List what you allow: a hook that only excludes an actor's methods still lets
    /// trusted peers stop that actor.
    ///
    /// ```
    /// # use actor_node::Node;
    /// let builder = Node::builder().authorize(|peer, _method| peer.proven_name().is_some());
    /// ```
    #[must_use]
    pub fn authorize(mut self, hook: impl Fn(&PeerIdentity, &MethodInfo) -> bool + Send + Sync + 'static) -> Self {
        self.node.authorize = Some(Box::new(hook));
        self
    }

    /// Sets a hook that checks each call and message of another node, by its
    /// [credential](actor_core::ActorRef::with_credential), its metadata, its method or its peer.
    ///
    /// The hook returns the call to admit it, and may [attach values](Admission::with) for the method. If it returns an
    /// error, the call fails with [`SystemError::Unauthorized`] and that text, and its arguments are not decoded. The
    /// hook runs after that of [`authorize`](Self::authorize), on the task that serves the peer, so it must not block.
    /// If it panics, the call fails with [`SystemError::Service`], and has not run. For a check that has to await, use [`intercept`](Self::intercept).
    ///
    /// A refused caller does not learn whether the actor or the method exists, or which signature it has. So both hooks
    /// also see calls that lead nowhere. A method that this program does not have has empty names.
    ///
    /// It also sees the node's operations in the table of `authorize`, such as `stop` and `export_entity`, and the methods
    /// that peers post to or subscribe to as live values. Operations and posts have neither a credential nor a user. So in a
    /// cluster, admit those by their [`peer`](Admission::peer). Only `lookup` and `watch` pass unseen, so that a client can find the actor that it will call.
    ///
    /// The hook does not see calls within this node, which include those of its gateway. So a gateway on this node starts
    /// only with a guard of its own. A stream is checked once, with its call. If the connection has a [user](crate::Accept::user), or a
    /// trusted node passes one on, the hook finds that in `call.metadata("user")`.
    ///
    /// ```
    /// # use actor_node::Node;
    /// let builder = Node::builder().admit(|call| match call.credential() {
    ///     Some("a long random token") => Ok(call.user("admin")),
    ///     _ if call.metadata("user").is_some() || call.method().method() == "log_in" => Ok(call),
    ///     _ => Err("log in first"),
    /// });
    /// ```
    #[doc(alias("authorization", "authorize"))]
    #[must_use]
    pub fn admit<E: fmt::Display>(
        mut self,
        hook: impl Fn(Admission<'_>) -> Result<Admission<'_>, E> + Send + Sync + 'static,
    ) -> Self {
        self.node.admit = Some(Box::new(move |call| hook(call).map(|call| call.added).map_err(|why| why.to_string())));
        self
    }

    /// Adds code that runs around each call and message of another node or of a gateway. The first one is the outermost.
    ///
    /// An interceptor can await, for example to look a token up. It sees a call after [`authorize`](Self::authorize) and
    /// [`admit`](Self::admit), and before its arguments are decoded or its entity is loaded. Like them, it also sees calls that
    /// lead nowhere, so a rejected node does not learn which actors and methods exist.
    ///
    /// - A stream passes once, with its call. A subscription to a live value passes when it begins. If it comes from another
    ///   node, each of its reads passes, too.
    /// - The calls of a gateway have their bearer token as their credential. That token does not leave this node.
    /// - Calls within this node, timers, posts and the node's operations do not pass. Only [trusted](Self::trust) peers have
    ///   posts and operations.
    /// - The calls that members of a cluster make for each other have no token. Let those in that have a
    ///   [`user`](actor_core::Intercepted::user), which only a trusted peer can pass on. The calls of timers and tasks have none, so
    ///   give their references a credential.
    ///
    /// Calls that wait in an interceptor count towards the limits of their connection, and a shutdown waits for them. After
    /// a call's end, its interceptors have at least [`call_timeout`](Self::call_timeout) to finish.
    ///
    /// ```
    /// # use actor_core::Intercepted;
    /// # use actor_node::Node;
    /// let builder = Node::builder().intercept(async |mut call: Intercepted| {
    ///     let ended = call.run().await;
    ///     println!("{} {:?}", call.method().name(), ended.error_type());
    ///     Ok(ended)
    /// });
    /// ```
    #[doc(alias("middleware", "layer", "authentication"))]
    #[must_use]
    pub fn intercept(mut self, interceptor: impl actor_core::Interceptor) -> Self {
        self.node.interceptors.get_or_insert_default().push(interceptor);
        self
    }

    /// Sets a secret that all nodes of a cluster share.
    ///
    /// Both sides of each connection must prove that they know the secret before anything else about them is checked.
    /// The secret itself is never sent. Use 32 random bytes, not a password.
    ///
    /// The secret lets a peer in, and [`trust`](Self::trust) can accept it for that. It encrypts nothing. If others can reach the connection,
    /// use a transport with encryption; the proof is then bound to the encrypted connection.
    ///
    /// Needs the feature `shared-secret`.
    #[cfg(feature = "proofs")]
    #[must_use]
    pub fn shared_secret(mut self, secret: [u8; 32]) -> Self {
        self.node.connector.shared_secret = Some(secret);
        self
    }

    /// Sets the name of the cluster that the node belongs to.
    ///
    /// Nodes connect only to nodes with the same cluster name, or with none if they have none themselves.
    ///
    /// Give each cluster a name of its own if a wrong contact could otherwise merge two of them, such as staging and
    /// production. Clients that do not [join](Self::join) need the name as well. The name is no secret and proves
    /// nothing: see [`shared_secret`](Self::shared_secret).
    ///
    /// ```
    /// # use actor_node::Node;
    /// let builder = Node::builder().cluster_name("orders-staging");
    /// ```
    ///
    /// A call to a node of another cluster fails with [`SystemError::Unauthorized`], which contains the name of that
    /// cluster.
    #[must_use]
    pub fn cluster_name(mut self, name: impl Into<String>) -> Self {
        self.node.connector.cluster_name = Some(name.into());
        self
    }

    /// Makes the node join a cluster through any of these contacts.
    ///
    /// If no contact answers, the node forms a new cluster. Others join it when they are started with this node's
    /// address. Nodes can be started in any order: each contact is tried until it has answered once.
    ///
    /// Can be called several times, and takes the first 1,024 contacts each time. With an empty list or `None`, the
    /// node is the first of its cluster.
    ///
    /// The members must [`trust`](Self::trust) each other. A node without that hook does not start.
    ///
    /// The node must [`listen`](Self::listen) on an address that the other members can reach, or
    /// [`advertise`](Self::advertise) one. `0.0.0.0` is not such an address. The node does not start if a contact can
    /// never answer, because no transport serves its scheme or because it is `0.0.0.0`.
    ///
    /// On a runtime with several threads, the node serves its connections on two threads of its own, so that busy user
    /// code cannot make it look dead; see [`share_threads`](Self::share_threads).
    ///
    /// Needs the feature `cluster`, or a [`membership`](Self::membership).
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../examples/join.md"))]
    #[doc(alias("seed", "seed_nodes"))]
    #[must_use]
    pub fn join<C>(mut self, contacts: C) -> Self
    where
        C: IntoIterator,
        C::Item: IntoAddress,
    {
        let contacts = contacts.into_iter().take(CONTACTS_MAX).map(IntoAddress::into_address);
        self.joining.contacts.get_or_insert_default().extend(contacts);
        self
    }

    /// Makes the node join a cluster, as [`join`](Self::join) does, through contacts that `discovery` finds.
    ///
    /// Can be called several times.
    #[must_use]
    pub fn discover(mut self, discovery: impl Discovery) -> Self {
        self.joining.contacts.get_or_insert_default();
        self.joining.discoveries.push(Arc::new(Contained(discovery)));
        self
    }

    /// Adds a label that the other members see: [`Member::labels`](crate::cluster::Member::labels).
    ///
    /// All labels together may have at most 1 KiB.
    #[must_use]
    pub fn label(mut self, key: impl Into<String>, value: impl Into<String>) -> Self {
        self.joining.labels.insert(key.into(), value.into());
        self
    }

    /// Makes a member of a cluster serve its connections on the threads of your runtime, as other nodes do.
    ///
    /// A single call then takes some microseconds less. But if your code keeps all threads busy for 5 s, the node looks
    /// dead.
    #[must_use]
    pub fn share_threads(mut self, share: bool) -> Self {
        self.joining.shares_threads = share;
        self
    }

    /// Replaces the protocol that finds out which nodes are members.
    #[must_use]
    pub fn membership(mut self, membership: impl Membership) -> Self {
        self.joining.membership = Some(Arc::new(membership));
        self
    }

    /// Allows the node to listen without encryption on addresses that other machines can reach.
    ///
    /// Anyone on the network path can then read and change every call.
    #[must_use]
    pub fn danger_allow_plaintext(mut self) -> Self {
        self.plaintext = true;
        self
    }

    /// Sets the node's id, which is random by default. Meant for tests that must be repeatable.
    ///
    /// Never use an id twice: references rely on unique ids. Peers that check certificates refuse an id that was not
    /// made for the node's name.
    #[must_use]
    pub fn id(mut self, id: NodeId) -> Self {
        self.id = Some(id);
        self
    }
}

impl fmt::Debug for NodeBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NodeBuilder")
            .field("name", &self.node.name)
            .field("listen", &self.listen)
            .finish_non_exhaustive()
    }
}
