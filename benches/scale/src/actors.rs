//! Many watchers, children and subscribers.

use actor_testkit::Network;
use distributed_actor::{
    ActorRef, Context, Node, Publisher, Streaming, distributed_actor,
    supervision::{Child, Restart, Strategy, Supervisor},
};
use tokio::task::JoinSet;

use crate::{
    Outcome,
    meter::{Meter, settle},
};

/// How many items each subscriber gets.
const ITEMS: usize = 10;

pub(crate) struct Worker;

#[distributed_actor]
impl Worker {
    #[distributed]
    fn spawn_child(&self, #[ctx] ctx: &Context<Self>) -> ActorRef<Worker> {
        ctx.spawn(Worker)
    }
}

#[derive(Default)]
struct Feed {
    items: Publisher<u64>,
}

#[distributed_actor]
impl Feed {
    #[distributed]
    fn subscribe(&self) -> Streaming<u64> {
        self.items.subscribe()
    }

    #[distributed]
    fn publish(&self, item: u64) {
        self.items.publish(item);
    }
}

/// Tasks of another node wait for the ends of actors.
pub(crate) async fn watchers(meter: &mut Meter, size: usize) -> Outcome {
    let [server, client] = Network::seeded(1).nodes().await;

    let workers: Vec<_> = (0..size).map(|_| server.spawn(Worker)).collect();
    meter.begin()?;
    let mut watchers = JoinSet::new();
    for worker in &workers {
        watchers.spawn(client.resolve::<Worker>(worker.id())?.terminated());
        settle().await;
    }
    for worker in workers {
        worker.stop().await;
        settle().await;
    }
    watchers.join_all().await;
    meter.end("of-many", size)?;

    let worker = server.spawn(Worker);
    let remote: ActorRef<Worker> = client.resolve(worker.id())?;
    meter.begin()?;
    let mut watchers = JoinSet::new();
    for _ in 0..size {
        watchers.spawn(remote.terminated());
        settle().await;
    }
    worker.stop().await;
    watchers.join_all().await;
    meter.end("of-one", size)
}

/// Children start, and end one by one.
pub(crate) async fn children(meter: &mut Meter, size: usize) -> Outcome {
    let node = Node::builder().start().await?;

    let parent = node.spawn(Worker);
    meter.begin()?;
    let mut children = Vec::new();
    for _ in 0..size {
        children.push(parent.spawn_child().await?);
    }
    for child in children {
        child.stop().await;
    }
    meter.end("of-actor", size)?;

    let tree = Supervisor::builder(Strategy::OneForOne).start(&node).await?;
    let names: Vec<_> = (0..size).map(|number| number.to_string()).collect();
    meter.begin()?;
    for name in &names {
        tree.add(Child::new(name.as_str(), || Worker).restart(Restart::Transient)).await?;
    }
    for name in &names {
        tree.restart_child(name).await?;
    }
    for name in &names {
        tree.child::<Worker>(name)?.stop().await;
        settle().await;
        tree.remove_child(name).await?;
    }
    meter.end("of-supervisor", size)
}

/// Tasks of another node subscribe, get some items, and unsubscribe.
pub(crate) async fn subscribers(meter: &mut Meter, size: usize) -> Outcome {
    let [server, client] = Network::seeded(1).nodes().await;
    let feed = server.spawn(Feed::default());
    let remote: ActorRef<Feed> = client.resolve(feed.id())?;

    meter.begin()?;
    let mut readers = JoinSet::new();
    for _ in 0..size {
        let mut items = remote.subscribe().await?;
        readers.spawn(async move {
            for _ in 0..ITEMS {
                items.next().await?.ok()?;
            }
            Some(())
        });
    }
    meter.end("join", size)?;

    meter.begin()?;
    for item in 0..ITEMS {
        feed.publish(item as u64).await?;
        settle().await;
    }
    if readers.join_all().await.contains(&None) {
        return Err("a subscriber has missed an item".into());
    }
    settle().await;
    meter.end("item", size * ITEMS)
}
