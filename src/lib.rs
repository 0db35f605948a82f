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
//! [Features](#features) add the rest. This page introduces the concepts, one after the other. The repository has a
//! manual (`docs/`) and more examples.
//!
//! - [Actors](#actors)
//! - [References](#references)
//! - [Errors and outcomes](#errors-and-outcomes)
//! - [Deadlines and one-way messages](#deadlines-and-one-way-messages)
//! - [Lifecycle](#lifecycle)
//! - [Several nodes](#several-nodes)
//! - [Testing](#testing)
//! - [Clusters](#clusters)
//! - [Supervision](#supervision)
//! - [Features](#features)
//!
//! # Actors
//!
//! An actor is a struct whose methods run one at a time, so it needs no locks. Methods may be `fn` or `async fn`, with
//! `&self` or `&mut self`. Only those under `#[distributed]` can be called through a reference.
//!
//! A [`Node`] runs actors. One that does not listen opens no socket.
//!
//! ```
//! # use distributed_actor::{Node, distributed_actor};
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
//! let node = Node::builder().start().await?;
//! let counter = node.spawn(Counter { value: 0 });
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
//! No call waits forever: it has 10 s unless you choose another [`timeout`](Call::timeout). Calls that a method makes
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
//!         ctx.every(Duration::from_secs(60), |heater, _ctx| heater.minutes += 1);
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
//! # Several nodes
//!
//! A node is reached by its address. The scheme selects the transport: `tcp://`, `unix://`, `tls://`, `quic://`,
//! `ws://`, `wss://`, `nats://` or `mem://`. A node can have several at once, and [your own](transport::Transport).
//!
//! [`Node::service`] and [`Node::lookup`] find an actor that another node has registered.
//! [`Node::spawn_on`] starts one there:
//!
//! ```
//! # use distributed_actor::{Node, distributed_actor};
//! struct Worker {
//!     factor: u64,
//! }
//!
//! #[distributed_actor]
//! impl Worker {
//!     #[distributed(spawn)]
//!     fn create(factor: u64) -> Self {
//!         Worker { factor }
//!     }
//!
//!     #[distributed]
//!     fn scale(&self, n: u64) -> u64 {
//!         self.factor * n
//!     }
//! }
//!
//! # #[tokio::main]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let server = Node::builder().listen("tcp://127.0.0.1:0").start().await?;
//! # let client = Node::builder().start().await?;
//! let server_id = client.connect(server.address()).await?;
//! let worker = client.spawn_on(server_id, Worker::spawn_create(3)).await?;
//! assert_eq!(worker.scale(14).await?, 42);
//! # Ok(())
//! # }
//! ```
//!
//! Plain TCP is for one machine. Between machines, use certificates: see [`security`].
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
//! let node = Node::builder().name("node0").listen("tcp://127.0.0.1:0").join(contacts).start().await?;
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
//! | `memory` (default) | addresses `mem://name`: [`MemoryTransport`] |
//! | `tcp` (default) | addresses `tcp://host:port`: [`TcpTransport`] |
//! | `unix` | addresses `unix:///path`: [`UnixTransport`] |
//! | `tls` | addresses `tls://host:port`: [`TlsTransport`], [`security`] |
//! | `quic` | addresses `quic://host:port`: [`QuicTransport`], [`security`] |
//! | `websocket` | addresses `ws://host:port/path`, with `tls` also `wss://`: [`WebSocketTransport`] |
//! | `nats` | addresses `nats://server:port/subject`: [`NatsTransport`](transport::NatsTransport) |
//! | `cluster` | [`NodeBuilder::join`], [`cluster::Registry`] |
//! | `entities` | [`NodeBuilder::entities`], [`entities`]: actors that are addressed by key and outlive every process |
//! | `postgres`, `etcd` | [`PostgresStore`], [`EtcdStore`]: stores that the members of a cluster share |
//! | `gateway` | [`gateway`]: calls from other languages, with gRPC, or with HTTP and JSON, and calls of gRPC services |
//! | `console` | [`Console`]: a live page for the whole cluster, with metrics and JSON |
//! | `supervision` | [`supervision`]: supervisors, which restart actors that have crashed |
//! | `protobuf` | [`system::Protobuf`]: messages of `prost` as the encoding of an actor system of your own |
//! | `metrics` | `Node::publish_metrics`: figures for any exporter of the `metrics` crate |
//! | `process` | [`process`]: async functions with typed mailboxes and selective receive |
//! | `signal` | [`signal::wait_for_exit`]; comes with `cluster` |
//! | `shared-secret` | `NodeBuilder::shared_secret`: nodes prove that they know the same secret |
//! | `development-ca` | [`security::DevelopmentCa`], certificates for development and tests |
#![cfg_attr(docsrs, feature(doc_cfg))]

#[cfg(feature = "console")]
pub use actor_console::Console;
pub use actor_core::{
    ActorId, ActorRef, Attachment, Bytes, Call, CallError, Caller, CancelToken, Cast, Context, DeadLetter, Delegated,
    Dispatcher, ExactlyOnce, Exit, ExitReason, Group, IncomingCall, Monitor, NetworkError, NodeId, Outcome, Overflow,
    ReminderTime, Reserved, SpawnOptions, SystemError, Terminated, Termination, TextError, Timer, TraceParent,
    TracePropagator, WeakRef, broadcast, distributed, distributed_actor,
};
#[cfg(feature = "etcd")]
pub use actor_entity::EtcdStore;
#[cfg(feature = "postgres")]
pub use actor_entity::PostgresStore;
#[cfg(feature = "entities")]
pub use actor_entity::{Cursor, FileStore, Log, MemoryStore, Table};
#[cfg(feature = "gateway")]
pub use actor_gateway::{Gateway, GrpcService};
#[cfg(feature = "entities")]
pub use actor_transport::Live;
pub use actor_transport::{Address, Limits, Node, NodeBuilder, Publisher, SlowSubscriber, Streaming, TestContext};

/// Clusters: the types behind [`Node::cluster`], names, singletons, and the traits for custom discovery and membership.
pub mod cluster;
/// A live page for the whole cluster: see [`Console`].
#[cfg(feature = "console")]
pub mod console;
/// Entities: the stores for [`NodeBuilder::entities`], and the trait for your own.
#[cfg(feature = "entities")]
pub mod entities;
/// All errors: of calls, of ids, of limits, of transports.
pub mod error;
/// Earlier paths and names of what the modules export.
mod former;
/// Gateways: programs in other languages call actors with gRPC, or with HTTP and JSON. [`GrpcService`] is the other way
/// round.
#[cfg(feature = "gateway")]
pub mod gateway;
/// What is wrong with a node: see [`Node::health`].
pub use actor_transport::health;
/// Processes: async functions with typed mailboxes and selective receive.
#[cfg(feature = "process")]
pub mod process;
/// Certificates, and what a node knows about its peers.
pub mod security;
#[cfg(feature = "signal")]
pub mod signal;
/// What a node reports about itself: see [`Node::snapshot`].
pub use actor_transport::snapshot;
/// Supervision trees: supervisors start actors and restart them when they crash.
#[cfg(feature = "supervision")]
pub mod supervision;
/// For authors of actor systems: the traits and types that a custom [`ActorSystem`] needs.
pub mod system;
/// The built-in transports, and the traits for your own.
pub mod transport;

#[doc(hidden)]
pub use self::former::*;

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

#[cfg(feature = "tcp")]
actor_transport::__private::inventory::submit! {
    actor_transport::DefaultTransport(|| std::sync::Arc::new(transport::TcpTransport::new()))
}

#[cfg(all(feature = "unix", unix))]
actor_transport::__private::inventory::submit! {
    actor_transport::DefaultTransport(|| std::sync::Arc::new(transport::UnixTransport::new()))
}

#[cfg(feature = "websocket")]
actor_transport::__private::inventory::submit! {
    actor_transport::DefaultTransport(|| std::sync::Arc::new(transport::WebSocketTransport::new()))
}

#[cfg(feature = "nats")]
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
