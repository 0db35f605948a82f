//! Tests without sockets: `remote`, a frozen node, `TestContext`, and the errors of common mistakes.

use std::time::Duration;

use actor_testkit::{Network, remote, remote_with};
use distributed_actor::{
    ActorRef, CallError, Context, Exit, Node, Outcome, SystemError, TestContext, distributed_actor,
    transport::MemoryTransport,
};
use serde::{Deserialize, Serialize};
use tokio::{
    sync::mpsc::{UnboundedSender, unbounded_channel},
    time::{Instant, sleep, timeout},
};

const SECOND: Duration = Duration::from_secs(1);

#[derive(Default, Serialize, Deserialize)]
struct Tally {
    count: u64,
    /// Receives the time of each tick, and of the actor's stop.
    #[serde(skip)]
    events: Option<UnboundedSender<Instant>>,
}

#[distributed_actor]
impl Tally {
    /// Adds `more` and the provided number. Stops at 100, and fails above.
    #[distributed]
    fn add(&mut self, more: u64, #[ctx] ctx: &Context<Self>) -> u64 {
        self.count += more + ctx.try_get::<u64>().unwrap_or(&0);
        match self.count {
            ..100 => {}
            100 => ctx.stop(),
            count => ctx.fail(format!("{count} is too much")),
        }
        self.count
    }

    #[distributed]
    async fn add_to(&mut self, other: ActorRef<Tally>, delay: Duration) -> Result<u64, SystemError> {
        sleep(delay).await;
        self.note();
        Ok(other.add(1).await?)
    }

    #[on_start]
    fn tick(&mut self, #[ctx] ctx: &Context<Self>) {
        if self.count == TICKING {
            ctx.every(SECOND, |tally, _| tally.note());
        }
    }

    #[on_stop]
    fn stopped(&mut self) {
        self.note();
    }

    fn note(&self) {
        if let Some(events) = &self.events {
            let _ = events.send(Instant::now());
        }
    }
}

/// A tally that starts with this count has a timer.
const TICKING: u64 = 50;

#[tokio::test(start_paused = true)]
async fn a_remote_actor_lives_until_the_last_clone_of_its_reference_is_dropped() {
    let (events, mut stopped) = unbounded_channel();
    let tally = remote(Tally { count: 0, events: Some(events) }).await;
    assert!(!tally.is_local());
    assert_eq!(tally.add(1).await, Ok(1));
    let clone = tally.clone();
    drop(tally);
    sleep(120 * SECOND).await;
    assert_eq!(clone.add(1).await, Ok(2));
    assert!(stopped.is_empty());

    drop(clone);
    assert!(timeout(SECOND, stopped.recv()).await.unwrap().is_some(), "`#[on_stop]` runs");
    sleep(60 * SECOND).await;
    assert_eq!(tokio::runtime::Handle::current().metrics().num_alive_tasks(), 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_remote_actor_calls_back_and_reaches_other_remote_actors() {
    let one = remote_with(Tally::default(), |node| node.trust(|_| true));
    let other = remote_with(Tally::default(), |node| node.trust(|_| true).provide(10u64));
    let (one, other) = tokio::join!(one, other);
    let here = one.system().spawn(Tally::default());
    assert_eq!(one.add_to(here, Duration::ZERO).await, Ok(1));
    assert_eq!(one.add_to(other.clone(), Duration::ZERO).await, Ok(11));
    assert_eq!(other.add_to(one.clone(), Duration::ZERO).await, Ok(1));
}

fn failure(result: Result<u64, CallError>) -> SystemError {
    result.unwrap_err().into()
}

#[tokio::test(start_paused = true)]
async fn calls_of_an_actor_whose_node_was_dropped_say_so() {
    let node = Node::builder().start().await.unwrap();
    let tally = node.spawn(Tally::default());
    let stopped = node.spawn(Tally::default());
    stopped.stop().await;
    assert!(!failure(stopped.add(1).await).to_string().contains("node was dropped"));
    drop(node);
    tally.terminated().await;
    let error = failure(tally.add(1).await);
    assert!(error.to_string().contains("its node was dropped; keep the `Node`"), "{error}");
    assert_eq!(error.outcome(), Outcome::NotExecuted);
    let error = tally.add(1).send().unwrap_err();
    assert!(error.to_string().contains("its node was dropped"), "{error}");

    let node = Node::builder().start().await.unwrap();
    let closed = node.spawn(Tally::default());
    node.close();
    drop(node);
    assert!(!failure(closed.add(1).await).to_string().contains("node was dropped"));
}

#[tokio::test(start_paused = true)]
async fn calls_to_a_dropped_node_in_memory_say_so() {
    for is_connected in [false, true] {
        let server = Node::builder().listen("mem://?").start().await.unwrap();
        let client = Node::builder().start().await.unwrap();
        let local = server.spawn(Tally::default());
        server.register("tally", &local).unwrap();
        client.introduce(server.id(), server.addresses());
        let tally: ActorRef<Tally> = client.resolve(local.id()).unwrap();
        if is_connected {
            tally.add(1).await.unwrap();
        }
        drop((server, client));
        for _ in 0..3 {
            let error = failure(tally.add(1).await).to_string();
            assert!(error.contains("node was dropped"), "connected: {is_connected}, {error}");
        }
    }
}

#[tokio::test]
async fn both_cures_for_a_taken_name_in_memory_work() {
    let listen = |transport: &MemoryTransport, at| Node::builder().transport(transport.clone()).listen(at).start();
    let shared = MemoryTransport::new();
    let _first = listen(&shared, "mem://node-1").await.unwrap();
    let error = listen(&shared, "mem://node-1").await.unwrap_err().to_string();
    assert!(error.contains("`mem://?`") && error.contains("`MemoryTransport::new()`"), "{error}");
    assert_eq!(listen(&shared, "mem://?").await.unwrap().address().as_str(), "mem://node-2");
    listen(&MemoryTransport::new(), "mem://node-1").await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn timers_and_methods_of_a_frozen_node_wait_until_it_is_resumed() {
    let network = Network::seeded(1);
    let [server, client] = network.nodes().await;
    let (ticks, mut ticked) = unbounded_channel();
    let (wakes, mut woken) = unbounded_channel();
    let _ticking = server.spawn(Tally { count: TICKING, events: Some(ticks) });
    let sleeper = server.spawn(Tally { count: 0, events: Some(wakes) });
    let witness = client.spawn(Tally::default());

    network.pause(&server);
    assert!(timeout(2 * SECOND, ticked.recv()).await.is_ok(), "the timers of a paused node go on");
    network.resume(&server);

    sleeper.add_to(server.resolve(witness.id()).unwrap(), SECOND).send().unwrap();
    sleep(SECOND / 2).await;
    network.freeze(&server);
    network.freeze(&server);
    sleep(3 * SECOND).await;
    assert!(ticked.is_empty() && woken.is_empty());
    assert_eq!(witness.add(0).await, Ok(0), "other nodes go on");

    let resumed = Instant::now();
    network.resume(&server);
    assert_eq!((ticked.recv().await, woken.recv().await), (Some(resumed), Some(resumed)));
    sleep(SECOND / 4).await;
    assert!(ticked.is_empty(), "missed ticks are skipped");
    assert_eq!(witness.add(0).await, Ok(1));
}

#[tokio::test(start_paused = true)]
async fn a_frozen_node_can_crash_and_restart() {
    let network = Network::seeded(2);
    let [server, client] = network.nodes().await;
    let (ticks, mut ticked) = unbounded_channel();
    let tally = server.spawn(Tally { count: TICKING, events: Some(ticks) });
    sleep(SECOND / 2).await;
    network.freeze(&server);
    sleep(3 * SECOND).await;
    network.crash(&server);
    timeout(SECOND, tally.terminated()).await.unwrap();
    assert_eq!(ticked.recv().await, None, "its overdue timer never fires");
    let server = network.restart(&server).await;
    assert_eq!(client.connect(server.address()).await, Ok(server.id()));
}

#[test]
fn a_test_context_shows_how_an_ordinary_actor_would_end() {
    let mut tally = Tally::default();
    let ctx = TestContext::default().provide(1u64);
    assert_eq!(tally.add(1, &ctx), 2);
    assert!(!ctx.is_stopping() && ctx.exit_reason().is_none());
    assert_eq!(ctx.actor_ref().id(), ctx.id());
    tally.add(97, &ctx);
    assert!(ctx.is_stopping());
    assert_eq!(ctx.exit_reason().unwrap().exit(), Exit::Stopped);

    let ctx = TestContext::default();
    tally.add(1, &ctx);
    let reason = ctx.exit_reason().unwrap();
    assert_eq!((reason.exit(), reason.why()), (Exit::Failed, "101 is too much"));
    Tally { count: TICKING, events: None }.tick(&ctx);
}
