//! Live values, on a simulated network.

use std::{assert_matches, cell::Cell, time::Duration};

use actor_testkit::{Network, ShakyStore, StoreLine};
use distributed_actor::{ActorRef, CallError, Context, Live, Node, NodeId, SystemError, distributed_actor};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep, timeout};

thread_local! {
    static EVALUATIONS: Cell<usize> = const { Cell::new(0) };
}

#[derive(Default, Serialize, Deserialize)]
struct Tally {
    count: u64,
    other: u64,
}

#[distributed_actor]
impl Tally {
    #[distributed]
    fn add(&mut self) -> u64 {
        self.count += 1;
        self.count
    }

    #[distributed]
    fn touch(&mut self) {
        self.other += 1;
    }

    #[distributed]
    fn count(&self) -> u64 {
        EVALUATIONS.update(|count| count + 1);
        self.count
    }

    #[distributed]
    fn below(&self, limit: u64) -> Result<u64, String> {
        assert_ne!(self.count, 3, "expected by the test");
        if self.count == limit { Err("at the limit".into()) } else { Ok(self.count) }
    }

    #[distributed]
    fn seen_by(&self, #[ctx] ctx: &Context<Self>) -> (Option<String>, Vec<String>) {
        (ctx.metadata("user").map(Into::into), ctx.present())
    }

    #[distributed]
    fn next(&self, #[ctx] ctx: &Context<Self>) -> ActorRef<Tally> {
        ctx.system().entity(self.count.to_string())
    }

    #[distributed]
    fn node(&self, #[ctx] ctx: &Context<Self>) -> NodeId {
        ctx.system().id()
    }
}

const IDLE: Duration = Duration::from_secs(20);
const PATIENCE: Duration = Duration::from_mins(2);

fn tally(node: &Node) -> ActorRef<Tally> {
    node.entity("a")
}

/// Starts three members. The first runs the entity.
async fn members(network: &Network, store: &ShakyStore) -> [Node; 3] {
    let mut nodes: [Node; 3] =
        network.cluster(|node| node.entities("Tally", store.entities::<Tally>().idle(IDLE))).await;
    let host = tally(&nodes[0]).node().await.unwrap();
    nodes.sort_by_key(|node| node.id() != host);
    nodes
}

async fn next<T, E: std::fmt::Debug>(live: &mut Live<T, E>) -> T {
    timeout(PATIENCE, live.next()).await.unwrap().unwrap().unwrap()
}

async fn is_quiet<T, E>(live: &mut Live<T, E>) -> bool {
    timeout(Duration::from_secs(5), live.next()).await.is_err()
}

#[tokio::test(start_paused = true)]
async fn subscribers_get_the_value_now_and_after_each_change_with_one_evaluation_for_each_node() {
    let network = Network::seeded(1);
    let store = ShakyStore::steady();
    let [host, other, _third] = members(&network, &store).await;
    let client = network.node().await;
    client.connect(other.address()).await.unwrap();
    let mut all = Vec::new();
    for (user, node) in [&host, &other, &client].repeat(20).into_iter().enumerate() {
        all.push(tally(node).count().metadata("user", &user.to_string()).live().await.unwrap());
    }
    // Each subscriber on another node has made one call in its own name.
    EVALUATIONS.set(EVALUATIONS.get() - 40);
    for expected in 0..3 {
        for counts in &mut all {
            assert_eq!(next(counts).await, expected);
        }
        assert_eq!(EVALUATIONS.take(), 3);
        tally(&client).add().await.unwrap();
    }
    // A new subscriber reads what was just written, although its node has an older value.
    assert_eq!(next(&mut tally(&client).count().live().await.unwrap()).await, 3);
    assert_eq!(next(&mut all[1]).await, 3);
    tally(&host).touch().await.unwrap();
    assert!(is_quiet(&mut all[1]).await);
    for _ in 0..10 {
        tally(&host).add().await.unwrap();
    }
    sleep(Duration::from_secs(1)).await;
    assert_eq!(next(&mut all[2]).await, 13, "a slow reader skips to the newest");

    drop(all);
    sleep(Duration::from_secs(1)).await;
    EVALUATIONS.set(0);
    tally(&host).add().await.unwrap();
    sleep(Duration::from_secs(1)).await;
    assert_eq!(EVALUATIONS.get(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_value_whose_save_fails_is_never_seen() {
    let network = Network::seeded(2);
    let store = ShakyStore::steady();
    let [host, other, _third] = members(&network, &store).await;
    let mut all = [tally(&host).count().live().await.unwrap(), tally(&other).count().live().await.unwrap()];
    store.set_line(StoreLine::Refused);
    tally(&host).add().await.unwrap_err();
    for counts in &mut all {
        assert!(next(counts).await == 0 && is_quiet(counts).await);
    }
    assert_matches!(tally(&other).count().live().await, Err(SystemError::Storage { .. }));
    store.set_line(StoreLine::Works);
    assert!(is_quiet(&mut all[0]).await);
    assert_eq!(tally(&host).add().exactly_once().timeout(PATIENCE).await, Ok(1));
    assert_eq!([next(&mut all[0]).await, next(&mut all[1]).await], [1, 1]);
}

#[tokio::test(start_paused = true)]
async fn subscribers_do_not_keep_an_entity_loaded() {
    let network = Network::seeded(3);
    let store = ShakyStore::steady();
    let [host, other, _third] = members(&network, &store).await;
    tally(&host).add().await.unwrap();
    let mut all = [tally(&host).count().live().await.unwrap(), tally(&other).count().live().await.unwrap()];
    sleep(IDLE * 2).await;
    EVALUATIONS.set(0);
    // Neither a new member nor a new subscriber loads it.
    let _guest = network.node_with(|node| node.join([host.address()])).await;
    assert_eq!(next(&mut tally(&other).count().live().await.unwrap()).await, 1);
    sleep(IDLE * 2).await;
    assert_eq!((host.snapshot(&Default::default()).entities[0].loaded, EVALUATIONS.get()), (0, 0));
    tally(&other).add().await.unwrap();
    for counts in &mut all {
        assert_eq!([next(counts).await, next(counts).await], [1, 2]);
    }
    assert_eq!(EVALUATIONS.get(), 2);
}

#[tokio::test(start_paused = true)]
async fn subscribers_are_served_again_soon_after_a_crash_and_after_an_orderly_stop() {
    for (is_crash, limit) in [(true, Duration::from_secs(7)), (false, Duration::from_millis(500))] {
        let network = Network::seeded(4);
        let store = ShakyStore::steady();
        let [host, a, b] = members(&network, &store).await;
        let mut all = [tally(&a).count().live().await.unwrap(), tally(&b).count().live().await.unwrap()];
        let began = Instant::now();
        if is_crash {
            network.crash(&host);
        } else {
            tokio::spawn(async move { host.shutdown().await });
            sleep(Duration::from_millis(1)).await;
        }
        tally(&a).add().exactly_once().await.unwrap();
        for counts in &mut all {
            assert_eq!([next(counts).await, next(counts).await], [0, 1]);
        }
        assert!(began.elapsed() < limit, "{:?}", began.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn values_never_go_back_and_end_at_the_newest_through_partitions_and_pauses() {
    for seed in 0..6 {
        let network = Network::seeded(seed);
        let store = ShakyStore::steady();
        let nodes = members(&network, &store).await;
        network.jitter(Duration::from_millis(20));
        let mut readers = Vec::new();
        for node in &nodes {
            let mut counts = tally(node).count().live().await.unwrap();
            let latest = tokio::sync::watch::Sender::new(None);
            readers.push(latest.subscribe());
            tokio::spawn(async move {
                while let Some(Ok(count)) = counts.next().await {
                    assert!(latest.send_replace(Some(count)) < Some(count));
                }
            });
        }
        if seed % 2 == 0 {
            nodes[1..].iter().for_each(|other| network.partition(&nodes[0], other));
        } else {
            network.pause(&nodes[0]);
        }
        // In the later seeds, the former host has unloaded the entity when it comes back.
        let mut newest = 0;
        for _ in 0..3 {
            newest = tally(&nodes[1]).add().exactly_once().timeout(PATIENCE).await.unwrap();
            if seed == 0 {
                assert_eq!(
                    next(&mut tally(&nodes[0]).count().live().await.unwrap()).await,
                    newest,
                    "on the wrong side"
                );
            }
            sleep(Duration::from_secs(seed * 4)).await;
        }
        network.resume(&nodes[0]);
        network.heal();
        sleep(Duration::from_secs(30)).await;
        for reader in &readers {
            assert_eq!((reader.has_changed().is_ok(), *reader.borrow()), (true, Some(newest)), "seed {seed}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_entity_knows_who_is_present_and_each_user_gets_a_value_of_its_own() {
    let network = Network::seeded(5);
    let store = ShakyStore::steady();
    let [host, a, b] = members(&network, &store).await;
    let enter = async |node, user| tally(node).seen_by().metadata("user", user).live().await.unwrap();
    let seen = |user: &str, all: &[&str]| {
        (Some(user.to_owned()), all.iter().map(|user| (*user).to_owned()).collect::<Vec<_>>())
    };
    let mut anna = enter(&a, "anna").await;
    assert_eq!(next(&mut anna).await, seen("anna", &["anna"]));
    let mut bob = enter(&a, "bob").await;
    let again = enter(&b, "bob").await;
    assert_eq!(
        [next(&mut anna).await, next(&mut bob).await],
        [seen("anna", &["anna", "bob"]), seen("bob", &["anna", "bob"])]
    );
    drop(bob);
    assert!(is_quiet(&mut anna).await, "bob is still there through another node");
    network.crash(&b);
    assert_eq!(next(&mut anna).await, seen("anna", &["anna"]));
    host.shutdown().await;
    assert!(is_quiet(&mut anna).await);
    assert_eq!(tally(&a).seen_by().await, Ok((None, vec!["anna".into()])));
    drop(again);
}

#[tokio::test(start_paused = true)]
async fn errors_are_results_and_what_cannot_be_live_is_refused() {
    let network = Network::seeded(6);
    let store = ShakyStore::steady();
    let [host, other, _third] = members(&network, &store).await;
    let mut below = tally(&other).below(1).live().await.unwrap();
    let mut references = tally(&other).next().live().await.unwrap();
    for expected in [Ok(0), Err(CallError::Actor("at the limit".into())), Ok(2)] {
        assert_eq!(below.next().await, Some(expected));
        assert_eq!(next(&mut references).await.add().await, Ok(1));
        tally(&other).add().await.unwrap();
    }
    assert_matches!(below.next().await, Some(Err(CallError::System(SystemError::Panicked { .. }))));
    assert_eq!(below.next().await, None);

    let ordinary = host.spawn(Tally::default());
    let long = other.entity::<Tally>("k".repeat(1025));
    for (refused, why) in [
        (tally(&host).add().live().await, "`&self`"),
        (ordinary.count().live().await, "only an entity"),
        (long.count().live().await, "1024 bytes"),
    ] {
        let error = refused.unwrap_err().to_string();
        assert!(error.contains(why), "{error}");
    }
    let mut counts = tally(&other).count().live().await.unwrap();
    other.shutdown().await;
    assert_eq!(
        [counts.next().await, counts.next().await, counts.next().await],
        [Some(Ok(3)), Some(Err(SystemError::ShuttingDown.into())), None]
    );
}

#[tokio::test(start_paused = true)]
async fn a_peer_watches_only_with_a_method_that_it_may_call() {
    let network = Network::seeded(7);
    let may = |_: &_, method: &distributed_actor::system::MethodInfo| ["lookup", "count"].contains(&method.method());
    let host = network.node_with(|node| node.authorize(may).entities::<Tally>("Tally", ShakyStore::steady())).await;
    let client = network.node().await;
    client.connect(host.address()).await.unwrap();
    let refused = tally(&client).seen_by().metadata("user", "mallory").live().await;
    assert_matches!(refused, Err(SystemError::Unauthorized { .. }));
    assert_eq!(tally(&host).seen_by().await, Ok((None, Vec::new())));
    assert_eq!(next(&mut tally(&client).count().live().await.unwrap()).await, 0);
}

/// A later version of a tally.
#[derive(Default, Serialize, Deserialize)]
struct LaterTally;

#[distributed_actor(name = "Tally")]
impl LaterTally {
    #[distributed]
    fn average(&self) -> u64 {
        0
    }
}

#[tokio::test(start_paused = true)]
async fn a_refused_peer_does_not_learn_which_methods_an_entity_has() {
    let network = Network::seeded(7);
    let host =
        network.node_with(|node| node.admit(|_| Err("no")).entities::<Tally>("Tally", ShakyStore::steady())).await;
    let client = network.node().await;
    client.connect(host.address()).await.unwrap();
    let tally = client.entity::<Tally>("a");
    let later = client.entity::<LaterTally>("a");
    let refused = tally.count().live().await.unwrap_err();
    assert_matches!(refused, SystemError::Unauthorized { .. });
    assert_eq!(later.average().live().await.unwrap_err(), refused);
    let refused = later.average().await;
    assert_matches!(refused, Err(CallError::System(SystemError::Unauthorized { .. })));
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct StreamingQuality(String);

#[derive(Serialize, Deserialize)]
struct Film(distributed_actor::Streaming<u8>);

#[derive(Default, Serialize, Deserialize)]
struct Cinema;

#[distributed_actor]
impl Cinema {
    #[distributed]
    fn offer(&self, wanted: StreamingQuality) -> StreamingQuality {
        wanted
    }

    #[distributed]
    fn shows(&self) -> Film {
        Film(distributed_actor::Streaming::new(futures::stream::empty()))
    }
}

#[tokio::test(start_paused = true)]
async fn a_live_method_is_refused_for_a_stream_and_not_for_the_name_of_a_type() {
    let node =
        Node::builder().entities::<Cinema>("Cinema", distributed_actor::MemoryStore::new()).start().await.unwrap();
    let cinema = node.entity::<Cinema>("rex");
    let high = || StreamingQuality("high".into());
    assert_eq!(cinema.offer(high()).live().await.unwrap().next().await, Some(Ok(high())));
    let error = cinema.shows().live().await.err().unwrap();
    assert!(error.to_string().contains("neither takes nor returns a stream"), "{error}");
}
