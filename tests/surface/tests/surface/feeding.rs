//! Inputs, pools, reservations and kills.

use std::time::Duration;

use actor_testkit::Network;
use distributed_actor::{
    ActorRef, Context, MemoryStore, Node, distributed_actor,
    supervision::{Child, Strategy, Supervisor},
};
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

const SECOND: Duration = Duration::from_secs(1);

#[derive(Default)]
struct Reader {
    pending: Vec<String>,
    flushed: Vec<String>,
}

async fn fetch(url: &str) -> String {
    sleep(SECOND / 2).await;
    format!("page of {url}")
}

#[distributed_actor]
impl Reader {
    #[on_start]
    fn begin(&mut self, #[ctx] ctx: &Context<Self>) {
        self.pending.push("begun".into());
        let lines = futures::stream::iter(["a", "b"].map(String::from));
        let url = "home";
        ctx.attach(lines, |me, line| me.on_line(line));
        ctx.pipe(fetch(url), |me, page| me.on_page(page));
        ctx.call_every(Duration::from_secs(1), |me| me.flush());
    }

    #[distributed]
    async fn on_line(&mut self, line: String) {
        sleep(SECOND / 10).await;
        self.pending.push(line);
    }

    #[distributed]
    fn on_page(&mut self, page: String) {
        self.pending.push(page);
    }

    #[distributed]
    fn flush(&mut self) {
        self.flushed.append(&mut self.pending);
    }

    /// Has the name of a function of `ActorRef`.
    #[distributed]
    fn kill(&mut self) -> Vec<String> {
        std::mem::take(&mut self.flushed)
    }
}

#[tokio::test(start_paused = true)]
async fn a_stream_a_future_and_a_timer_feed_an_actor_and_its_next_state() {
    let node = Node::builder().start().await.unwrap();
    let tree = Supervisor::builder(Strategy::OneForOne).child(Child::new("reader", Reader::default));
    let tree = tree.start(&node).await.unwrap();
    let reader: ActorRef<Reader> = tree.child("reader").unwrap();
    for _ in 0..2 {
        sleep(2 * SECOND).await;
        assert_eq!(reader.kill().await.unwrap(), ["begun", "a", "b", "page of home"]);
        ActorRef::kill(&reader).await.unwrap();
    }
}

#[derive(Default, Serialize, Deserialize)]
struct Resizer {
    resized: u32,
}

impl Resizer {
    fn new() -> Self {
        Self::default()
    }
}

#[distributed_actor]
impl Resizer {
    /// Returns how many pictures this actor has resized.
    #[distributed]
    async fn resize(&mut self, seconds: u32) -> u32 {
        self.resized += 1;
        sleep(seconds * SECOND).await;
        self.resized
    }
}

#[tokio::test(start_paused = true)]
#[allow(clippy::redundant_closure, reason = "as users write it")]
async fn local_and_remote_calls_go_to_a_worker_that_is_free() -> Result<(), Box<dyn std::error::Error>> {
    let [node, client] = Network::seeded(1).nodes().await;
    let cores = 2;
    let resizer: ActorRef<Resizer> = node.spawn_pool(cores, || Resizer::new());
    node.register("resize", &resizer)?;
    let near: ActorRef<Resizer> = node.find("resize")?;
    let far: ActorRef<Resizer> = client.lookup(node.address(), "resize").await?;
    assert_eq!(tokio::try_join!(near.resize(5), far.resize(1), far.resize(1))?, (1, 1, 2));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_supervisor_restarts_a_pool_with_its_reference_and_its_queue() {
    let node = Node::builder().start().await.unwrap();
    let tree = Supervisor::builder(Strategy::OneForOne).child(Child::pool("resize", 2, Resizer::new));
    let tree = tree.start(&node).await.unwrap();
    let pool: ActorRef<Resizer> = tree.child("resize").unwrap();
    let actors = node.actor_count();
    let kill = async {
        sleep(SECOND).await;
        ActorRef::kill(&pool).await.unwrap();
    };
    let (first, second, queued, ()) = tokio::join!(biased; pool.resize(60), pool.resize(60), pool.resize(0), kill);
    assert!(first.is_err() && second.is_err());
    assert_eq!((queued, node.actor_count()), (Ok(1), actors));
    pool.resize(1).send().unwrap();
    node.shutdown().await;
    assert_eq!((node.dead_letters(), node.actor_count()), (0, 0));
}

#[tokio::test(start_paused = true)]
async fn a_pool_whose_workers_cannot_start_fails_the_start_of_its_tree() {
    let node = Node::builder().start().await.unwrap();
    let pool = Child::pool("resize", 2, || -> Resizer { panic!("expected") });
    let error = Supervisor::builder(Strategy::OneForOne).child(pool).start(&node).await.unwrap_err();
    assert!(error.to_string().contains("the factory panicked"), "{error}");
    node.all_actors_ended().await;
}

#[tokio::test(start_paused = true)]
async fn a_killed_entity_loses_only_the_change_of_its_running_method() {
    let network = Network::seeded(1);
    let host = network.node_with(|node| node.entities::<Resizer>("Resizer", MemoryStore::new())).await;
    let client = network.node_with(|node| node).await;
    client.connect(host.address()).await.unwrap();
    for (key, node) in [("near", &host), ("far", &client)] {
        let entity: ActorRef<Resizer> = node.entity(key);
        ActorRef::kill(&entity).await.unwrap();
        assert_eq!(entity.resize(0).await, Ok(1));
        entity.resize(1_000_000).send().unwrap();
        sleep(SECOND).await;
        ActorRef::kill(&entity).await.unwrap();
        assert_eq!(entity.resize(0).await, Ok(2));
    }
}

struct Ping {
    pong: ActorRef<Pong>,
}

struct Pong {
    ping: ActorRef<Ping>,
}

#[distributed_actor]
impl Ping {
    #[distributed]
    fn partner(&self) -> ActorRef<Pong> {
        self.pong.clone()
    }
}

#[distributed_actor]
impl Pong {
    #[distributed]
    fn partner(&self) -> ActorRef<Ping> {
        self.ping.clone()
    }
}

#[tokio::test]
#[allow(clippy::similar_names, reason = "as users write it")]
async fn two_actors_know_each_other_from_the_start() {
    let node = Node::builder().start().await.unwrap();
    let (ping, reserved) = node.reserve::<Ping>();
    let pong = node.spawn(Pong { ping: ping.clone() });
    reserved.spawn(Ping { pong });
    assert_eq!(ping.partner().await.unwrap().partner().await.unwrap(), ping);
}
