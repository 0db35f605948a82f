//! Repeats one operation, so that callgrind can count its instructions. `benches/figures speed` runs this program.
//!
//!     instructions ROW OPERATIONS
//!
//! The runtime has one thread, and its clock stands still. Otherwise the counts would depend on the machine's speed and load,
//! because a node measures how long methods take, and treats slow ones differently. In the remote rows, both nodes are in this
//! process, and talk over TCP. The client is a guest, as by default, unless the row is named `trusted`.
#![allow(clippy::unwrap_used, reason = "a benchmark that cannot go on has failed")]

use distributed_actor::{
    ActorRef, Address, Node, SystemError, distributed_actor,
    intercept::{Ended, Intercepted, Rejection},
    snapshot::SnapshotRequest,
};
use serde::{Deserialize, Serialize};
use tokio::{
    sync::{Notify, mpsc, oneshot},
    task::JoinSet,
};

const RING: usize = 100;

/// Notified when the message in the ring has made its last hop.
static ARRIVED: Notify = Notify::const_new();

#[derive(Clone, Default)]
struct Subject {
    sum: u64,
    next: Option<ActorRef<Subject>>,
}

#[distributed_actor]
impl Subject {
    #[distributed]
    fn add(&mut self, n: u64) -> u64 {
        self.sum += n;
        self.sum
    }

    #[distributed]
    async fn add_async(&mut self, n: u64, yields: bool) -> u64 {
        if yields {
            tokio::task::yield_now().await;
        }
        self.add(n)
    }

    #[distributed]
    fn link(&mut self, next: ActorRef<Subject>) {
        self.next = Some(next);
    }

    #[distributed]
    async fn pass(&mut self, hops: u64) {
        match hops {
            0 => ARRIVED.notify_one(),
            _ => self.next.as_ref().unwrap().pass(hops - 1).cast().await.unwrap(),
        }
    }

    #[distributed]
    fn order(&mut self, order: Order) -> Order {
        self.sum += 1;
        order
    }

    #[distributed]
    fn named(&mut self, order: Named) -> Named {
        self.sum += 1;
        order
    }
}

struct Worker;

#[distributed_actor]
impl Worker {
    #[distributed]
    async fn work(&mut self, hangs: bool) {
        if hangs {
            std::future::pending::<()>().await;
        }
    }
}

/// Sends each number to a backend task, and awaits its reply.
struct Asker(mpsc::Sender<(u64, oneshot::Sender<u64>)>);

#[distributed_actor]
impl Asker {
    #[distributed]
    async fn ask(&mut self, n: u64) -> u64 {
        let (reply_to, reply) = oneshot::channel();
        self.0.send((n, reply_to)).await.unwrap();
        reply.await.unwrap()
    }
}

#[derive(Serialize, Deserialize)]
struct Order {
    id: u64,
    customer: String,
    lines: Vec<Line>,
    note: Option<String>,
}

#[derive(Serialize, Deserialize)]
struct Line {
    item: String,
    count: u32,
    cents: u64,
}

/// `flatten` needs the encoding with names.
#[derive(Serialize, Deserialize)]
struct Named {
    #[serde(flatten)]
    order: Order,
}

fn order() -> Order {
    let lines = ["bicycle", "bell", "lamp"].map(|item| Line { item: item.into(), count: 3, cents: 129_900 });
    Order { id: 4711, customer: "Example Ltd".into(), lines: lines.into(), note: None }
}

fn main() {
    let arguments: Vec<_> = std::env::args().collect();
    let [_, row, operations] = &arguments[..] else { panic!("usage: instructions ROW OPERATIONS") };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build().unwrap();
    // A paused clock jumps to the next timer whenever the runtime waits for a socket, except while a blocking task runs.
    let (_running, ended) = std::sync::mpsc::channel::<()>();
    runtime.spawn_blocking(move || ended.recv());
    runtime.block_on(runtime.spawn(run(row.clone(), operations.parse().unwrap()))).unwrap();
}

async fn run(row: String, operations: u64) {
    let mut builder = Node::builder().listen("tcp://127.0.0.1:0");
    if row == "count-remote-trusted-64" {
        builder = builder.trust(|_| true);
    }
    let node = builder.start().await.unwrap();
    let actor = node.spawn(Subject::default());
    // A macro, so that each loop is compiled like one in a user's program.
    macro_rules! repeat {
        ($actor:ident, $times:expr, $operation:expr) => {{
            for _ in 0..$times {
                $operation.await.unwrap();
            }
            assert_eq!($actor.add(0).await.unwrap(), $times);
        }};
    }
    // Each caller has a task and an actor of its own.
    macro_rules! remote {
        ($callers:expr, |$actor:ident| $operation:expr) => {{
            let mut callers = JoinSet::new();
            for $actor in remote_actors(&node, $callers).await {
                callers.spawn(async move { repeat!($actor, operations / $callers, $operation) });
            }
            callers.join_all().await;
        }};
    }
    match row.as_str() {
        "count-local" => repeat!(actor, operations, actor.add(1)),
        "count-local-async" => repeat!(actor, operations, actor.add_async(1, false)),
        "count-local-waiting" => repeat!(actor, operations, actor.add_async(1, true)),
        "count-local-backend" => backend(&node, operations).await,
        "count-local-recorded" => {
            node.snapshot_of(node.id(), &SnapshotRequest::new()).await.unwrap();
            repeat!(actor, operations, actor.add(1));
        }
        "count-one-way" => repeat!(actor, operations, actor.add(1).cast()),
        "count-ring" => ring(&node, operations).await,
        "count-spawn" => {
            for _ in 0..operations {
                assert_eq!(node.spawn(Subject::default()).add(1).await.unwrap(), 1);
            }
        }
        "count-pool-300" => pool(&node, 300, operations).await,
        "count-pool-3000" => pool(&node, 3000, operations).await,
        "count-when-0" => beside_waiting(&node, 0, operations).await,
        "count-when-900" => beside_waiting(&node, 900, operations).await,
        "count-remote" => remote!(1, |actor| actor.add(1)),
        "count-remote-64" | "count-remote-trusted-64" => remote!(64, |actor| actor.add(1)),
        "count-remote-waiting" => remote!(64, |actor| actor.add_async(1, true)),
        "count-remote-order" => remote!(64, |actor| actor.order(order())),
        "count-remote-named" => remote!(64, |actor| actor.named(Named { order: order() })),
        "count-remote-cloned" => cloned(&node, 1, operations).await,
        "count-remote-cloned-64" => cloned(&node, 64, operations).await,
        "count-remote-service" => by_name(|client, all| client.service(all, "subject"), &node, operations).await,
        "count-remote-replicas" => by_name(|client, all| client.replicas(all, "subject"), &node, operations).await,
        "count-remote-intercepted" => intercepted(Side::Server, 1, operations).await,
        "count-remote-intercepted-64" => intercepted(Side::Server, 64, operations).await,
        "count-remote-intercepting" => intercepted(Side::Client, 1, operations).await,
        "count-remote-intercepting-64" => intercepted(Side::Client, 64, operations).await,
        _ => panic!("there is no row {row}"),
    }
}

enum Side {
    Server,
    Client,
}

async fn let_through(mut call: Intercepted) -> Result<Ended, Rejection> {
    Ok(call.run().await)
}

/// Makes remote calls that pass one interceptor on this side. Each caller has a task and an actor of its own.
async fn intercepted(side: Side, callers: u64, calls: u64) {
    let builder = match side {
        Side::Server => Node::builder().intercept(let_through),
        Side::Client => Node::builder(),
    };
    let server = builder.listen("tcp://127.0.0.1:0").start().await.unwrap();
    let mut tasks = JoinSet::new();
    for actor in remote_actors(&server, callers).await {
        let actor = match side {
            Side::Server => actor,
            Side::Client => ActorRef::with_interceptor(&actor, let_through),
        };
        tasks.spawn(async move {
            for _ in 0..calls / callers {
                actor.add(1).await.unwrap();
            }
            assert_eq!(actor.add(0).await.unwrap(), calls / callers);
        });
    }
    tasks.join_all().await;
}

#[derive(Clone)]
struct Server;

#[distributed_actor]
impl Server {
    #[distributed]
    async fn add_async(&self, n: u64, yields: bool) -> u64 {
        if yields {
            tokio::task::yield_now().await;
        }
        n
    }
}

/// Calls one cloned server from another node. Each caller has a task of its own.
async fn cloned(server: &Node, callers: u64, calls: u64) {
    server.register("subject", &server.spawn_cloned(Server)).unwrap();
    let client = Node::builder().start().await.unwrap();
    let actor: ActorRef<Server> = client.lookup(server.address(), "subject").await.unwrap();
    let mut tasks = JoinSet::new();
    for _ in 0..callers {
        let actor = actor.clone();
        tasks.spawn(async move {
            for _ in 0..calls / callers {
                assert_eq!(actor.add_async(1, false).await.unwrap(), 1);
            }
        });
    }
    tasks.join_all().await;
}

/// Calls an actor whose method awaits a backend task.
async fn backend(node: &Node, calls: u64) {
    let (sender, mut requests) = mpsc::channel(1024);
    let asker = node.spawn(Asker(sender));
    tokio::spawn(async move {
        while let Some((n, reply_to)) = requests.recv().await {
            reply_to.send(n).unwrap();
        }
    });
    for n in 0..calls {
        assert_eq!(asker.ask(n).await.unwrap(), n);
    }
}

struct Gate;

#[distributed_actor]
impl Gate {
    fn is_open(&self) -> bool {
        false
    }

    #[distributed(when = is_open)]
    fn pass(&self) {}

    #[distributed]
    fn knock(&self) {}
}

/// Calls an actor while that many messages wait for their condition.
async fn beside_waiting(node: &Node, waiting: usize, calls: u64) {
    let gate = node.spawn(Gate);
    for _ in 0..waiting {
        gate.pass().cast().await.unwrap();
    }
    for _ in 0..calls {
        gate.knock().await.unwrap();
    }
}

async fn ring(node: &Node, hops: u64) {
    let members: Vec<_> = (0..RING).map(|_| node.spawn(Subject::default())).collect();
    for (member, next) in members.iter().zip(members.iter().cycle().skip(1)) {
        member.link(next.clone()).await.unwrap();
    }
    members[0].pass(hops).cast().await.unwrap();
    ARRIVED.notified().await;
}

/// Calls a pool in which all workers but one are busy.
async fn pool(node: &Node, workers: usize, calls: u64) {
    let pool = node.spawn_pool(workers, || Worker);
    for _ in 1..workers {
        pool.work(true).cast().await.unwrap();
    }
    for _ in 0..calls {
        pool.work(false).await.unwrap();
    }
}

/// Calls three servers, one call at a time, through the reference that `refer` makes.
async fn by_name(refer: fn(&Node, Vec<Address>) -> Result<ActorRef<Subject>, SystemError>, client: &Node, calls: u64) {
    let mut servers = Vec::new();
    for _ in 0..3 {
        let server = Node::builder().listen("tcp://127.0.0.1:0").start().await.unwrap();
        server.register("subject", &server.spawn(Subject::default())).unwrap();
        servers.push(server);
    }
    let addresses = servers.iter().map(|server| server.address().clone()).collect();
    let actor = refer(client, addresses).unwrap();
    for _ in 0..calls {
        actor.add(1).await.unwrap();
    }
}

/// Spawns actors on `server`, and returns another node's references to them.
async fn remote_actors(server: &Node, count: u64) -> Vec<ActorRef<Subject>> {
    let client = Node::builder().start().await.unwrap();
    let mut actors = Vec::new();
    for name in (0..count).map(|number| format!("subject-{number}")) {
        server.register(&name, &server.spawn(Subject::default())).unwrap();
        actors.push(client.lookup(server.address(), &name).await.unwrap());
    }
    actors
}
