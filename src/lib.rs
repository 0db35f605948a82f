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
//! The core of this crate is that macro, the runtime that runs the actors, and the transports between nodes.
//! [Features](#features) add the rest. This page introduces the concepts. **[The manual][manual]** teaches them step by step,
//! and has [a page for users of actix, kameo and tarpc][coming-from].
//!
#![doc = concat!("[manual]: ", env!("CARGO_PKG_REPOSITORY"), "/blob/HEAD/README.md#manual")]
#![doc = concat!("[coming-from]: ", env!("CARGO_PKG_REPOSITORY"), "/blob/HEAD/docs/coming-from.md")]
//!
//! - [Actors](#actors)
//! - [References](#references)
//! - [Errors and outcomes](#errors-and-outcomes)
//! - [Deadlines and one-way messages](#deadlines-and-one-way-messages)
//! - [Lifecycle](#lifecycle)
//! - [Inputs and pools](#inputs-and-pools)
//! - [Several nodes](#several-nodes)
//! - [Testing](#testing)
//! - [Clusters](#clusters)
//! - [Supervision](#supervision)
//! - [Features](#features)
//!
//! # Actors
//!
//! An actor is a struct whose methods run one at a time, so it needs no locks. Methods may be `fn` or `async fn`, with
//! `&self` or `&mut self`. Two attributes let others call a method through a reference:
//!
//! | attribute | who can call the method | its arguments and result |
//! |---|---|---|
//! | `#[distributed]` | any node | need serde's traits |
//! | `#[local]` | only the actor's own node | may be any `Send` values, such as sockets and channels |
//!
//! [`standalone::spawn`] runs an actor on the current tokio runtime. [`Node::spawn`] runs one that other processes can reach.
//!
//! ```
//! # use distributed_actor::{distributed_actor, standalone};
//! struct Counter {
//!     value: u64,
//! }
//!
//! #[distributed_actor]
//! impl Counter {
//!     #[distributed]
//!     fn add(&mut self, n: u64) -> u64 {
//!         self.value += n;
//!         self.value
//!     }
//! }
//!
//! # #[tokio::main]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let counter = standalone::spawn(Counter { value: 0 });
//! assert_eq!(counter.add(2).await?, 2);
//! assert_eq!(counter.add(3).await?, 5);
//! # Ok(())
//! # }
//! ```
//!
//! # References
//!
//! [`ActorRef`] is the only reference type, for local and remote actors. It can be cloned, compared, and sent as an
//! argument or result, over any number of nodes. An actor ends when its last reference is dropped.
//!
//! ```
//! # use distributed_actor::{ActorRef, distributed_actor};
//! struct Player {
//!     friends: Vec<ActorRef<Player>>,
//! }
//!
//! #[distributed_actor]
//! impl Player {
//!     #[distributed]
//!     fn befriend(&mut self, friend: ActorRef<Player>) -> Vec<ActorRef<Player>> {
//!         self.friends.push(friend);
//!         self.friends.clone()
//!     }
//! }
//! ```
//!
//! # Errors and outcomes
//!
//! A call fails with a [`CallError`]: either the method's own error, with its type, or a [`SystemError`]. Each system
//! error has an [`Outcome`], which tells whether the method ran.
//!
//! ```
//! # use distributed_actor::{ActorRef, CallError, Outcome, distributed_actor};
//! # use serde::{Deserialize, Serialize};
//! #[derive(Debug, Serialize, Deserialize)]
//! struct Refused {
//!     missing: u64,
//! }
//!
//! struct Account {
//!     cents: u64,
//! }
//!
//! #[distributed_actor]
//! impl Account {
//!     #[distributed]
//!     fn withdraw(&mut self, cents: u64) -> Result<u64, Refused> {
//!         self.cents = self.cents.checked_sub(cents).ok_or_else(|| Refused { missing: cents - self.cents })?;
//!         Ok(self.cents)
//!     }
//! }
//!
//! async fn pay(account: &ActorRef<Account>) {
//!     match account.withdraw(500).await {
//!         Ok(left) => println!("{left} cents are left"),
//!         Err(CallError::Actor(Refused { missing })) => println!("{missing} cents are missing"),
//!         Err(CallError::System(error)) => match error.outcome() {
//!             Outcome::NotExecuted => println!("it did not run, so it is safe to call again: {error}"),
//!             Outcome::Unknown => println!("it may have run: {error}"),
//!             Outcome::Executed => println!("it ran, but there is no result: {error}"),
//!         },
//!     }
//! }
//! ```
//!
//! # Deadlines and one-way messages
//!
//! A call has a deadline of 10 s unless you choose another [`timeout`](Call::timeout). Calls that a method makes
//! never get more time than the method has left. To cancel a call, drop it. If the caller is on another node, an `async fn`
//! then ends at its next await, unless it is marked `#[distributed(complete)]`.
//!
//! [`cast`](Call::cast) and [`send`](Call::send) turn a call into a one-way message, which has no reply.
//!
//! ```
//! # use std::time::Duration;
//! # use distributed_actor::{ActorRef, distributed_actor};
//! # struct Log;
//! # #[distributed_actor]
//! # impl Log {
//! #     #[distributed]
//! #     fn write(&mut self, line: String) { drop(line) }
//! # }
//! # async fn write(log: &ActorRef<Log>) -> Result<(), Box<dyn std::error::Error>> {
//! log.write("a call".into()).timeout(Duration::from_millis(50)).await?;
//! log.write("waits for room in the mailbox".into()).cast().await?;
//! log.write("never waits".into()).send()?;
//! # Ok(())
//! # }
//! ```
//!
//! # Lifecycle
//!
//! The runtime calls methods under `#[on_start]`, `#[on_stop]` and `#[on_terminated]`. A `#[ctx]` parameter gives a
//! method its [`Context`]: the actor's own reference, its caller, timers, and more.
//!
//! ```
//! # use std::time::Duration;
//! # use distributed_actor::{ActorId, ActorRef, Context, ExitReason, Terminated, distributed_actor};
//! # struct Sensor;
//! # #[distributed_actor]
//! # impl Sensor {
//! #     #[distributed]
//! #     fn unplug(&self) {}
//! # }
//! struct Heater {
//!     sensor: ActorRef<Sensor>,
//!     minutes: u64,
//! }
//!
//! #[distributed_actor]
//! impl Heater {
//!     #[on_start]
//!     fn begin(&mut self, #[ctx] ctx: &Context<Self>) {
//!         ctx.monitor(&self.sensor);
//!         ctx.call_every(Duration::from_secs(60), |me| me.tick());
//!     }
//!
//!     #[local]
//!     fn tick(&mut self) {
//!         self.minutes += 1;
//!     }
//!
//!     #[on_terminated]
//!     fn sensor_ended(&mut self, _sensor: ActorId, how: Terminated, #[ctx] ctx: &Context<Self>) {
//!         println!("the sensor has ended: {how}");
//!         ctx.stop();
//!     }
//!
//!     #[on_stop]
//!     fn switch_off(&mut self, reason: &ExitReason) {
//!         println!("off after {} minutes: {reason}", self.minutes);
//!     }
//! }
//! ```
//!
//! # Inputs and pools
//!
//! An *input* calls a method of its actor: [`Context::call_every`] for each tick of a timer, as above, and
//! [`Context::attach`] for each item of a stream. The call waits for its turn like any other.
//!
//! One actor uses one core at a time. [`Node::spawn_cloned`] runs each call on a clone instead, on all of tokio's threads. A
//! [pool](Node::spawn_pool) puts a fixed number of workers behind one reference, and gives each call to one that is free.
//!
//! ```
//! # use distributed_actor::{Node, distributed_actor};
//! struct Checker;
//!
//! #[distributed_actor]
//! impl Checker {
//!     #[local]
//!     fn is_prime(&self, n: u64) -> bool {
//!         n > 1 && (2..=n.isqrt()).all(|divisor| n % divisor != 0)
//!     }
//! }
//!
//! # #[tokio::main]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let node = Node::builder().start().await?;
//! let checkers = node.spawn_pool(4, || Checker);
//! let (first, second) = tokio::join!(checkers.is_prime(97), checkers.is_prime(99));
//! assert_eq!((first?, second?), (true, false));
//! # Ok(())
//! # }
//! ```
//!
//! # Several nodes
//!
//! A node is reached by its address. The scheme selects the transport: `tcp://`, `unix://`, `tls://`, `quic://`,
//! `ws://`, `wss://`, `nats://` or `mem://`. A node can have several at once, and [your own](transport::Transport).
//!
//! A server [registers](Node::register) an actor under a name, and a client reaches it with [`Node::service`], as in the first
//! program. That reference outlives restarts of the server. Further references usually arrive as arguments and results. So
//! do [streams](Streaming), for data that is large or arrives over time.
//!
//! Plain TCP is for one machine. Between machines, use certificates: see [`security`]. A peer can only call, unless the node
//! [trusts](NodeBuilder::trust) it. A client can also be a web page in Rust: see [`Pages`].
//!
//! # Testing
//!
//! An actor is a struct, so a test can call its methods directly. `actor_testkit::remote(actor)` returns a reference
//! whose calls are encoded and sent as between machines, but in memory.
//!
//! The crate `actor-testkit` also simulates a network in virtual time. A test can cut connections, lose replies and crash
//! nodes, and it runs the same way each time.
//!
//! ```
//! use std::time::Duration;
//!
//! use actor_testkit::Network;
//! # use distributed_actor::{ActorRef, CallError, Outcome, distributed_actor};
//! # struct Counter(u64);
//! # #[distributed_actor]
//! # impl Counter {
//! #     #[distributed]
//! #     fn add(&mut self, n: u64) -> u64 { self.0 += n; self.0 }
//! # }
//!
//! # #[tokio::main(flavor = "current_thread", start_paused = true)]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let network = Network::seeded(7);
//! let [server, client] = network.nodes().await;
//! let counter = server.spawn(Counter(0));
//! let remote: ActorRef<Counter> = client.resolve(counter.id())?;
//!
//! network.partition(&server, &client);
//! let result = remote.add(1).timeout(Duration::from_secs(1)).await;
//! assert!(result.is_err()); // takes no time at all
//! # Ok(())
//! # }
//! ```
//!
//! # Clusters
//!
//! Nodes that are built with [`join`](NodeBuilder::join) find each other from any contact, without a coordinator. They
//! share names, groups and routers in a [`Registry`](cluster::Registry). This needs the feature `cluster`.
//!
#![cfg_attr(feature = "cluster", doc = "```")]
#![cfg_attr(not(feature = "cluster"), doc = "```ignore")]
//! # use std::time::Duration;
//! # use distributed_actor::{Node, cluster::Registry, distributed_actor};
//! # struct Queue;
//! # #[distributed_actor]
//! # impl Queue {
//! #     #[distributed]
//! #     fn take(&mut self) -> Option<String> { None }
//! # }
//! # #[tokio::main]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let contacts: Option<&str> = None;
//! let builder = Node::builder().name("node0").listen("tcp://127.0.0.1:0").join(contacts);
//! let node = builder.trust(|_| true).start().await?;
//! let view = node.cluster().wait_until(|view| view.named("node0").is_some(), Duration::from_secs(5)).await?;
//! println!("{} nodes are alive", view.alive());
//!
//! let queue = node.spawn(Queue);
//! Registry::of(&node)?.claim("queue", &queue)?; // found by its name from every node
//! # Ok(())
//! # }
//! ```
//!
//! # Supervision
//!
//! A supervisor restarts actors that crash. References and queued calls survive. Repeated crashes escalate to the
//! parent supervisor. This needs the feature `supervision`.
//!
#![cfg_attr(feature = "supervision", doc = "```")]
#![cfg_attr(not(feature = "supervision"), doc = "```ignore")]
//! # use distributed_actor::{ActorRef, Node, distributed_actor};
//! use distributed_actor::supervision::{Child, Strategy, Supervisor};
//! # struct Parser;
//! # #[distributed_actor]
//! # impl Parser {
//! #     #[distributed]
//! #     fn parse(&mut self, text: String) -> usize { assert!(!text.is_empty()); text.len() }
//! # }
//!
//! # #[tokio::main]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let node = Node::builder().start().await?;
//! let supervisor = Supervisor::builder(Strategy::OneForOne).child(Child::new("parser", || Parser));
//! let tree = supervisor.start(&node).await?;
//! let parser: ActorRef<Parser> = tree.child("parser")?;
//! assert!(parser.parse("".into()).await.is_err()); // panics, and is restarted
//! assert_eq!(parser.parse("text".into()).await?, 4);
//! # Ok(())
//! # }
//! ```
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
pub use actor_transport::Compression;
#[cfg(feature = "entities")]
pub use actor_transport::Live;
#[cfg(not(target_family = "wasm"))]
pub use actor_transport::TestContext;
pub use actor_transport::{Address, Dial, Limits, Node, NodeBuilder, Publisher, Servers, SlowSubscriber, Streaming};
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
pub use actor_transport::health;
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
pub use actor_transport::snapshot;
/// Actors that need no node: for libraries, tests and programs with one process.
///
/// [`spawn`](crate::standalone::spawn) works wherever `tokio::spawn` does, and returns an ordinary [`ActorRef`].
///
/// The standalone actors of one runtime share a [`Node`] with the default settings, which does not listen. It starts with the
/// first of them, and goes away at most 20 ms after the last one. [`ActorRef::system`] returns it. A program without a standalone
/// actor of its own can spawn an empty one to get that node.
///
/// # At the end of a program
/// A runtime that ends drops its actors, as it drops its tasks, and does not wait for `#[on_stop]`. To wait for one actor, await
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
    pub use actor_transport::Node as DefaultSystem;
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
    actor_transport::cluster::DefaultMembership(|| std::sync::Arc::new(cluster::Gossip::new()))
}

#[cfg(feature = "cluster")]
actor_transport::__private::inventory::submit! {
    actor_transport::__private::DiscoveryFromEnv(|address| Ok(std::sync::Arc::new(cluster::DnsName::new(address)?)))
}
