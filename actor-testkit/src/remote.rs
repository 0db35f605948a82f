//! A reference to an actor on another node, in one line.

use std::sync::{
    Arc, Mutex, Weak,
    atomic::{AtomicU64, Ordering},
};

use actor_core::{ActorRef, ActorSystem, BoxFuture, DistributedActor};
use actor_node::{Node, NodeBuilder};
use actor_transport::{Address, Connection, Listener, Transport, TransportError};
use actor_wire::lock;
use async_trait::async_trait;
use tokio::{runtime, sync::oneshot};
use transport_memory::MemoryTransport;

/// The number of earlier pairs of nodes that a new pair is introduced to. Without a limit, the work would be quadratic.
const INTRODUCED_MAX: usize = 64;

/// Spawns `actor` on a node of its own, and returns a reference to it from a second node, which is a guest of the first.
///
/// Calls are encoded, sent and decoded as between machines, but in memory. Both nodes run until the reference and its
/// clones are dropped, and then the actor stops. `reference.system()` is the calling node: spawn actors there that the
/// actor is to call back.
///
/// The actor is registered as `remote`. To stop it, to name a user, or to send it the references of other nodes, use [`remote_with`]
/// and `trust`. Up to 65 such actors on one runtime can then be sent each other's references. Send a clone, because a reference that
/// was sent does not keep the nodes running.
///
/// # Panics
/// Outside a tokio runtime.
///
/// # Examples
/// ```
/// # use distributed_actor::distributed_actor;
/// struct Counter(u64);
///
/// #[distributed_actor]
/// impl Counter {
///     #[distributed]
///     fn add(&mut self, n: u64) -> u64 {
///         self.0 += n;
///         self.0
///     }
/// }
///
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() {
/// let counter = actor_testkit::remote(Counter(0)).await;
/// assert!(!counter.is_local());
/// assert_eq!(counter.add(2).await.unwrap(), 2);
/// # }
/// ```
pub async fn remote<A: DistributedActor<System = Node>>(actor: A) -> ActorRef<A> {
    remote_with(actor, |node| node).await
}

/// Spawns `actor` like [`remote`], with both nodes configured by `build`, for example to provide a value or set limits.
///
/// # Panics
/// Outside a tokio runtime, or if a node cannot start with this configuration.
#[allow(clippy::expect_used, reason = "the two nodes are connected")]
pub async fn remote_with<A: DistributedActor<System = Node>>(
    actor: A,
    mut build: impl FnMut(NodeBuilder) -> NodeBuilder,
) -> ActorRef<A> {
    let (server, client) = pair(&mut build).await;
    let local = server.spawn(actor);
    // An actor that has ended already needs nothing that keeps it. Its calls report its end.
    let _ = server.register("remote", &local);
    client.resolve(local.id()).expect("the client knows the server")
}

/// Starts two connected nodes. The server shuts down when the client closes.
#[allow(clippy::panic, reason = "a test that cannot set its nodes up has failed")]
fn pair(build: &mut dyn FnMut(NodeBuilder) -> NodeBuilder) -> BoxFuture<'static, (Node, Node)> {
    static NEXT: AtomicU64 = AtomicU64::new(1);
    let number = NEXT.fetch_add(1, Ordering::Relaxed);
    let node = |role: &str| Node::builder().name(role).listen(format!("mem://testkit-{role}-{number}"));
    let (listens, stopped) = oneshot::channel();
    let server = build(node("server").transport(MemoryTransport::shared()));
    let client = build(node("client")).transport(Watched(Mutex::new(Some(listens))));
    Box::pin(async move {
        let started = async {
            let server = server.start().await?;
            let client = client.start().await?;
            client.connect(server.address()).await.map(|_| (server, client))
        };
        let (server, client) = started.await.unwrap_or_else(|error| panic!("the nodes could not start: {error}"));
        let kept = server.clone();
        let known = introduce([server.unguarded(), client.unguarded()]);
        tokio::spawn(async move {
            let _ = stopped.await;
            drop(known);
            kept.shutdown().await;
        });
        (server, client)
    })
}

/// Introduces a pair to the others on its runtime, so that a test can send the reference from one pair to another. Later
/// pairs are introduced to it until the result is dropped.
fn introduce(nodes: [Node; 2]) -> Arc<[Node; 2]> {
    static PAIRS: Mutex<Vec<(runtime::Id, Weak<[Node; 2]>)>> = Mutex::new(Vec::new());
    let nodes = Arc::new(nodes);
    let runtime = runtime::Handle::current().id();
    let mut pairs = lock(&PAIRS);
    pairs.retain(|(_, pair)| pair.strong_count() > 0);
    let others = pairs.iter().rev().filter(|(of, _)| *of == runtime).filter_map(|(_, pair)| pair.upgrade());
    for others in others.take(INTRODUCED_MAX) {
        for node in &*nodes {
            for other in &*others {
                node.introduce(other.id(), other.addresses());
                other.introduce(node.id(), node.addresses());
            }
        }
    }
    pairs.push((runtime, Arc::downgrade(&nodes)));
    nodes
}

/// The transport of a client. It passes a sender to its listener, which the node drops when it closes.
struct Watched(Mutex<Option<oneshot::Sender<()>>>);

#[async_trait]
impl Transport for Watched {
    fn scheme(&self) -> &str {
        "mem"
    }

    async fn listen(&self, address: &Address) -> Result<Box<dyn Listener>, TransportError> {
        let listener = MemoryTransport::shared().listen(address).await?;
        Ok(Box::new(WatchedListener { listener, _listens: lock(&self.0).take() }))
    }

    async fn connect(&self, address: &Address) -> Result<Box<dyn Connection>, TransportError> {
        MemoryTransport::shared().connect(address).await
    }

    fn is_local(&self) -> bool {
        true
    }

    fn is_exposed(&self, _: &Address) -> bool {
        false
    }
}

struct WatchedListener {
    listener: Box<dyn Listener>,
    _listens: Option<oneshot::Sender<()>>,
}

#[async_trait]
impl Listener for WatchedListener {
    fn address(&self) -> Address {
        self.listener.address()
    }

    async fn accept(&mut self) -> Result<Box<dyn Connection>, TransportError> {
        self.listener.accept().await
    }
}
