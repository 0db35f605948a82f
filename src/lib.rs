//! Call an object in another process, or on another machine, as if it were in yours.
//!
//! Put [`#[distributed_actor]`](macro@distributed_actor) on an `impl` block. Its methods can then be called from any
//! process, with typed arguments, results and errors.
//!
//! ```
//! use distributed_actor::{ActorRef, Node, distributed_actor};
//!
//! struct Greeter {
//!     greeting: String,
//! }
//!
//! #[distributed_actor]
//! impl Greeter {
//!     /// Runs on whichever node the greeter lives on.
//!     #[distributed]
//!     fn hello(&mut self, name: String) -> String {
//!         format!("{}, {name}!", self.greeting)
//!     }
//! }
//!
//! # #[tokio::main]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let server = Node::builder().listen("tcp://127.0.0.1:0").start().await?;
//! let greeter = server.spawn(Greeter { greeting: "Hello".into() });
//! server.register("greeter", &greeter)?;
//!
//! // Usually in another process:
//! let client = Node::builder().start().await?;
//! let greeter: ActorRef<Greeter> = client.service(server.address(), "greeter")?;
//! assert_eq!(greeter.hello("world".into()).await?, "Hello, world!");
//! # Ok(())
//! # }
//! ```
//!
//! An *actor* is a struct whose methods run one at a time, so it needs no locks. An [`ActorRef`] reaches it, whether it is local or
//! remote, and can itself be an argument or a result. A [`Node`] runs the actors of a process, and connects it to others.
//!
//! # A service
//!
//! A [cloned server](Node::spawn_cloned) runs calls at the same time. An [interceptor](intercept) checks tokens, and
//! [`replicas`](Node::replicas) spreads a client's calls over several servers.
//!
//! ```
//! use distributed_actor::{
//!     ActorRef, Context, Node, SystemError, distributed_actor,
//!     intercept::{Ended, Intercepted, Rejection},
//! };
//!
//! // Each call gets a clone, so keep what changes in an `Arc` or a database.
//! #[derive(Clone)]
//! struct Shop;
//!
//! #[distributed_actor]
//! impl Shop {
//!     // If a server is lost, another one repeats the call.
//!     #[distributed(idempotent)]
//!     async fn greet(&self, #[ctx] ctx: &Context<Self>) -> String {
//!         format!("Hello, {}", ctx.user().unwrap_or("stranger"))
//!     }
//! }
//!
//! async fn login(mut call: Intercepted) -> Result<Ended, Rejection> {
//!     match call.credential() {
//!         Some("anna's token") => call.set_user("anna"),
//!         _ if call.user().is_some() => {} // a trusted node has passed its user on
//!         _ => return Err(Rejection::unauthorized("log in first")),
//!     }
//!     Ok(call.run().await)
//! }
//!
//! async fn start_server() -> Result<Node, SystemError> {
//!     let node = Node::builder().listen("tcp://127.0.0.1:0").intercept(login).start().await?;
//!     node.register("shop", &node.spawn_cloned(Shop))?;
//!     Ok(node)
//! }
//!
//! # #[tokio::main]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let first = start_server().await?;
//! let second = start_server().await?;
//!
//! let client = Node::builder().start().await?;
//! let shop: ActorRef<Shop> = client.replicas([first.address(), second.address()], "shop")?;
//! assert!(shop.greet().await.is_err());
//!
//! let shop = ActorRef::with_credential(&shop, "anna's token");
//! first.shutdown().await;
//! assert_eq!(shop.greet().await?, "Hello, anna");
//! # Ok(())
//! # }
//! ```
//!
//! # Where to go next
//!
//! **[The manual][manual]** teaches the library step by step, and has
//! [a page for users of tonic, tarpc, actix and kameo][coming-from].
//!
#![doc = concat!("[manual]: ", env!("CARGO_PKG_REPOSITORY"), "/blob/HEAD/README.md#manual")]
#![doc = concat!("[coming-from]: ", env!("CARGO_PKG_REPOSITORY"), "/blob/HEAD/docs/coming-from.md")]
//!
//! | to | see |
//! |---|---|
//! | write methods, service traits, and hooks for start and stop | [`#[distributed_actor]`](macro@distributed_actor), [`Context`] |
//! | set a timeout, or send a one-way message | [`Call`] |
//! | handle an error, and learn whether the method ran | [`CallError`], [`Outcome`] |
//! | send data that is large, or arrives over time | [`Streaming`] |
//! | connect machines with TLS, and decide which peers are trusted | [`security`], [`NodeBuilder::trust`] |
//! | limit the load, and shut down gracefully | [`SpawnOptions`], [`Limits`], [`Node::shutdown`] |
//! | use actors within one process, without a node | [`standalone`] |
//! | test in memory, with partitions and virtual time | the crate `actor-testkit` |
//! | write a transport, or replace `Node` | [`transport::Transport`], [`system::ActorSystem`] |
//!
//! # Features
//!
//! | feature | enables |
//! |---|---|
//! | `memory` (default) | addresses `mem://name`: [`transport::MemoryTransport`] |
//! | `tcp` (default) | addresses `tcp://host:port`: [`transport::TcpTransport`] |
//! | `unix` | addresses `unix:///path`: [`transport::UnixTransport`] |
//! | `tls` | addresses `tls://host:port`: [`transport::TlsTransport`], [`security`] |
//! | `quic` | addresses `quic://host:port`: [`transport::QuicTransport`], [`security`] |
//! | `websocket` | addresses `ws://host:port/path`, with `tls` also `wss://`: [`transport::WebSocketTransport`] |
//! | `pages` | [`Pages`]: a service for axum that accepts nodes in web pages. The page itself needs no feature |
//! | `nats` | addresses `nats://server:port/subject`: [`transport::NatsTransport`] |
//! | `cluster` | [`NodeBuilder::join`], [`cluster::Registry`] |
//! | `entities` | [`NodeBuilder::entities`], [`entities`]: actors that are addressed by key and outlive every process |
//! | `postgres`, `etcd` | [`PostgresStore`], [`EtcdStore`]: stores that the members of a cluster share |
//! | `gateway` | [`gateway`]: calls from other languages, with gRPC, or with HTTP and JSON, and calls of gRPC services |
//! | `console` | [`Console`]: a live page for the whole cluster, with metrics and JSON |
//! | `supervision` | [`supervision`]: supervisors, which restart actors that have crashed |
//! | `protobuf` | [`system::Protobuf`]: messages of `prost` in a [`Via`], or as the encoding of an actor system of your own |
//! | `metrics` | `Node::publish_metrics`: figures for any exporter of the `metrics` crate |
//! | `process` | [`process`]: async functions with typed mailboxes and selective receive |
//! | `signal` | [`signal::wait_for_exit`]; comes with `cluster` |
//! | `shared-secret` | `NodeBuilder::shared_secret`: nodes prove that they know the same secret |
//! | `compression` | `NodeBuilder::compression`: long messages are compressed, for slow networks |
//! | `development-ca` | [`security::DevelopmentCa`], certificates for development and tests |
#![cfg_attr(docsrs, feature(doc_cfg))]

#[cfg(feature = "console")]
pub use actor_console::Console;
pub use actor_core::{
    ActorId, ActorRef, Attachment, Bytes, Call, CallError, Caller, CancelToken, Cast, Context, DeadLetter, Delegated,
    Dispatcher, ExactlyOnce, Exit, ExitReason, Group, IncomingCall, Monitor, NetworkError, NodeId, Outcome, Overflow,
    ReminderTime, Reserved, SpawnOptions, SystemError, Terminated, Termination, TextError, Timer, TraceParent,
    TracePropagator, Via, WeakRef, broadcast, distributed, distributed_actor,
};
#[cfg(feature = "etcd")]
pub use actor_entity::EtcdStore;
#[cfg(feature = "postgres")]
pub use actor_entity::PostgresStore;
#[cfg(feature = "entities")]
pub use actor_entity::{Cursor, FileStore, Log, MemoryStore, Table};
#[cfg(feature = "gateway")]
pub use actor_gateway::{Gateway, GrpcService};
#[cfg(feature = "compression")]
pub use actor_node::Compression;
#[cfg(feature = "entities")]
pub use actor_node::Live;
#[cfg(not(target_family = "wasm"))]
pub use actor_node::TestContext;
pub use actor_node::{Dial, Limits, Node, NodeBuilder, Publisher, Servers, SlowSubscriber, Streaming};
pub use actor_transport::Address;
#[cfg(all(feature = "pages", not(target_family = "wasm")))]
pub use transport_websocket::{Login, Pages};

/// Clusters, whose nodes find each other and share names.
///
/// [`NodeBuilder::join`] makes a node a member, and [`Node::cluster`] lists the others. With the feature `cluster`, the
/// `Registry` finds actors by name on any member, spreads work over groups, and runs singletons. Implement
/// [`Discovery`](crate::cluster::Discovery) to find members in your own way.
pub mod cluster;
/// A live web page for the whole cluster.
///
/// [`Console::serve`] starts it on any node. It shows problems, calls, failures and stuck actors, and serves metrics for
/// Prometheus. Use [`Console::builder`] to require a token, or to allow changes.
#[cfg(feature = "console")]
pub mod console;
/// Entities: actors that are addressed by a key, and whose state is saved.
///
/// Give [`NodeBuilder::entities`] a store for each type, and get a reference with [`Node::entity`]. Use a [`MemoryStore`] in
/// tests, a [`FileStore`] for one node, and PostgreSQL or etcd for a cluster. Implement
/// [`StateStore`](crate::entities::StateStore) for another database.
#[cfg(feature = "entities")]
pub mod entities;
/// All errors: of calls, of ids, of limits, of transports.
///
/// Most programs need only three. A call fails with a [`CallError`], which holds the method's own error or a [`SystemError`].
/// The latter has an [`Outcome`], which tells whether the method ran.
pub mod error;
/// Calls from other languages, with HTTP and JSON or with gRPC.
///
/// A [`Gateway`] serves the actors of a node, and generates their OpenAPI description and TypeScript client. A
/// [`GrpcService`] lets Rust call a gRPC server like an actor.
///
/// The features `gateway` and `console` bring in `serde_json`, whose comparisons make `assert_eq!(numbers, [])` ambiguous.
/// Write `assert!(numbers.is_empty())`.
#[cfg(feature = "gateway")]
pub mod gateway;
/// What is wrong with a node: see [`Node::health`].
pub use actor_node::health;
/// Code around calls: logs, logins, rate limits, and tokens that expire.
///
/// Give an [`Interceptor`](crate::intercept::Interceptor) to a server with [`NodeBuilder::intercept`], or to a reference with
/// [`ActorRef::with_interceptor`].
pub mod intercept;
/// Processes: async functions with typed mailboxes and selective receive.
///
/// Use a process in place of an actor if a conversation has several steps, and other messages must wait.
/// [`spawn`](crate::process::spawn) starts one, and its [`Handle`](crate::process::Handle) chooses the next message.
#[cfg(feature = "process")]
pub mod process;
/// Certificates, and what a node knows about its peers.
///
/// Between machines, load a `Tls` and pass it to the transport for TLS or QUIC. A certificate lets a peer in as a guest, which can
/// only call. [`NodeBuilder::trust`] gives more to the peers that are [`named`](crate::security::named), and
/// [`NodeBuilder::admit`] decides about each call.
pub mod security;
#[cfg(feature = "signal")]
pub mod signal;
/// What a node reports about itself: see [`Node::snapshot`].
pub use actor_node::snapshot;
/// Actors that need no node: for libraries, tests and programs with one process.
///
/// [`spawn`](crate::standalone::spawn) works wherever `tokio::spawn` does, and returns an ordinary [`ActorRef`].
///
/// The standalone actors of one runtime share a [`Node`] with the default settings, which does not listen. It starts with the
/// first of them, and goes away at most 20 ms after the last one. [`ActorRef::system`] returns it. A program without a standalone
/// actor of its own can spawn an empty one to get that node.
///
/// # At the end of a program
/// A runtime that ends drops its actors, as it drops its tasks, and skips an `#[on_stop]` that is `async`. To wait for one actor, await
/// [`stop`](ActorRef::stop). To stop all standalone actors of the runtime in order, also those of libraries, await
/// `actor.system().shutdown()` on any of them.
///
/// **A library must not shut down or close that node,** because the actors of other libraries end with it. A library stops or drops
/// its own actors.
///
/// # Limits
/// - Other nodes cannot reach these actors. [`Node::register`] and [`Node::retain`] of your node fail with `WrongNode`. A call that
///   would send such a reference to a peer fails with `Unencodable`, and a reply with `BadReply`. An entity cannot store the
///   reference either. Spawn such an actor with [`Node::spawn`].
/// - Calls within the process can pass the reference, except for constructor calls and `exactly_once`, which always encode their
///   arguments. To give it to a supervised child, let the child's function capture it.
/// - These actors can link to any actor of the process. They can call and monitor an actor of a peer, but a link to one fails at once.
/// - On a runtime without `enable_time`, a further thread keeps the time. tokio reveals that timers are missing only by a panic,
///   which is caught but printed. With `panic = "abort"`, the runtime needs timers.
pub mod standalone;
/// Supervisors, which start actors and restart them when they crash.
///
/// Build a [`Supervisor`](crate::supervision::Supervisor) with a [`Child`](crate::supervision::Child) for each actor. A restart
/// gives the child a new state, but its references and queued calls survive. Repeated crashes escalate to the parent.
#[cfg(feature = "supervision")]
pub mod supervision;
pub mod system;
/// The built-in transports, and the traits for your own.
///
/// The scheme of an address chooses the transport. Those without certificates need no setup. Pass others to
/// [`NodeBuilder::transport`]. To use a stream that you have already, pass it to [`Node::connect_over`] or
/// [`Node::accept`]. With a [`Dial`], a service makes such connections whenever it needs one.
pub mod transport;

/// Items that the code generated by `#[distributed_actor]` refers to. Not for direct use.
#[doc(hidden)]
pub mod __macro {
    pub use actor_core::__macro::*;
    pub use actor_node::Node as DefaultSystem;
}

#[cfg(feature = "memory")]
actor_transport::__private::inventory::submit! {
    actor_transport::DefaultTransport(|| std::sync::Arc::new(transport::MemoryTransport::shared()))
}

#[cfg(all(feature = "tcp", not(target_family = "wasm")))]
actor_transport::__private::inventory::submit! {
    actor_transport::DefaultTransport(|| std::sync::Arc::new(transport::TcpTransport::new()))
}

#[cfg(all(feature = "unix", unix))]
actor_transport::__private::inventory::submit! {
    actor_transport::DefaultTransport(|| std::sync::Arc::new(transport::UnixTransport::new()))
}

#[cfg(all(feature = "websocket", not(target_family = "wasm")))]
actor_transport::__private::inventory::submit! {
    actor_transport::DefaultTransport(|| std::sync::Arc::new(transport::WebSocketTransport::new()))
}

#[cfg(all(feature = "nats", not(target_family = "wasm")))]
actor_transport::__private::inventory::submit! {
    actor_transport::DefaultTransport(|| std::sync::Arc::new(transport::NatsTransport::new()))
}

#[cfg(feature = "cluster")]
actor_transport::__private::inventory::submit! {
    actor_node::cluster::DefaultMembership(|| std::sync::Arc::new(cluster::Gossip::new()))
}

#[cfg(feature = "cluster")]
actor_transport::__private::inventory::submit! {
    actor_node::__private::DiscoveryFromEnv(|address| Ok(std::sync::Arc::new(cluster::DnsName::new(address)?)))
}
