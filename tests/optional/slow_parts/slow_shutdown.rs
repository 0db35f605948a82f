//! A shutdown of supervised actors and of entities, during which a call does not end.

use std::{
    sync::{Arc, Mutex, atomic::Ordering::SeqCst},
    time::Duration,
};

use bytes::Bytes;
use distributed_actor::{
    Limits, MemoryStore, Node, Outcome, distributed_actor,
    supervision::{Child, Strategy, Supervisor},
};
use serde::{Deserialize, Serialize};

use super::part::{Part, Shared, TCP, eventually, impatient, place};
use crate::support::{LONG, pair_with, system};

#[tokio::test]
async fn supervised_actors_stop_in_order_after_a_slow_call() {
    let (server, client) = pair_with(TCP, impatient()).await;
    let shared = Arc::<Shared>::default();
    let child = |name| {
        let shared = shared.clone();
        Child::new(name, move || Part { shared: shared.clone(), ..Part::default() })
    };
    let tree = Supervisor::builder(Strategy::OneForOne).child(child("first")).child(child("slow"));
    let tree = tree.start(&server).await.unwrap();
    server.register("slow", &tree.child::<Part>("slow").unwrap()).unwrap();
    let remote = client.lookup::<Part>(server.address(), "slow").await.unwrap();
    let (slow, ()) = tokio::join!(remote.wait().timeout(Duration::from_mins(10)), async {
        eventually(|| shared.begun.load(SeqCst) == 1).await;
        server.shutdown().await;
    });
    assert_eq!(system(slow).outcome(), Outcome::Unknown);
    assert_eq!(shared.log(), ["stopped"; 2]);
}

static EVENTS: Mutex<Vec<(u64, &str)>> = Mutex::new(Vec::new());

#[derive(Default, Serialize, Deserialize)]
struct Tally {
    number: u64,
    lines: Vec<u64>,
}

#[distributed_actor]
impl Tally {
    #[distributed]
    fn set(&mut self, number: u64) -> u64 {
        std::mem::replace(&mut self.number, number)
    }

    #[distributed]
    async fn sleep(&mut self, time: Duration) {
        EVENTS.lock().unwrap().push((self.number, "sleeps"));
        tokio::time::sleep(time).await;
    }

    #[distributed]
    fn line(&mut self, number: u64, _ballast: Bytes) {
        self.lines.push(number);
    }

    #[distributed]
    fn lines(&self) -> Vec<u64> {
        self.lines.clone()
    }

    #[on_stop]
    async fn stop_slowly(&self) {
        tokio::time::sleep(Duration::from_millis(50)).await;
        EVENTS.lock().unwrap().push((self.number, "stopped"));
    }
}

fn has(number: u64, event: &str) -> bool {
    EVENTS.lock().unwrap().contains(&(number, event))
}

#[tokio::test]
async fn entities_are_saved_and_the_cluster_is_left_although_one_entity_hangs() {
    let mut limits = impatient();
    limits.hook_time_max = Duration::from_secs(1);
    let store = MemoryStore::new();
    let builder = || Node::builder().trust(|_| true).listen(TCP).limits(limits.clone());
    let host = builder().entities::<Tally>("Tally", store.clone()).join(None::<&str>).start().await.unwrap();
    let member = builder().join([host.address()]).start().await.unwrap();
    member.cluster().wait_until(|view| view.alive() == 2, LONG).await.unwrap();
    let tally = |node: &Node, number: u64| node.entity::<Tally>(&number.to_string());
    for number in 1..=5 {
        tally(&member, number).set(number).await.unwrap();
    }
    let part = place(&host, &member);
    tally(&member, 1).sleep(Duration::from_mins(10)).cast().await.unwrap();
    eventually(|| has(1, "sleeps")).await;
    host.shutdown().await;
    assert!((2..=5).all(|number| has(number, "stopped")), "{EVENTS:?}");
    assert_eq!(part.shared.log(), ["stopped"]);
    assert_eq!(member.cluster().view().members().len(), 1);
    let next = Node::builder().entities::<Tally>("Tally", store).start().await.unwrap();
    assert_eq!(tally(&next, 2).set(0).await, Ok(2));
}

/// The look-up that follows the messages must not overtake those that wait for their entity.
#[tokio::test(start_paused = true)]
async fn messages_to_a_paused_entity_keep_their_order_when_it_moves() {
    let mut limits = Limits::default();
    limits.casts_in_flight_max = 4;
    let network = actor_testkit::Network::seeded(1);
    let store = MemoryStore::new();
    network.latency(Duration::from_millis(2));
    let host = |builder: distributed_actor::NodeBuilder| {
        builder.limits(limits.clone()).entities::<Tally>("Tally", store.clone())
    };
    let first = network.node_with(|builder| host(builder).join(None::<&str>)).await;
    let sender = network.node_with(|builder| builder.join([first.address()])).await;
    sender.cluster().wait_until(|view| view.alive() == 2, LONG).await.unwrap();
    let tallies = Vec::from_iter((100..108).map(|key| sender.entity::<Tally>(&key.to_string())));
    for tally in &tallies {
        tally.set(100).await.unwrap();
        tally.sleep(Duration::from_secs(3)).send().unwrap();
        (0..50).for_each(|number| tally.line(number, Bytes::new()).send().unwrap());
    }
    let second = network.node_with(|builder| host(builder).join([first.address()])).await;
    for number in 50..500 {
        tallies.iter().for_each(|tally| tally.line(number, Bytes::new()).send().unwrap());
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    for tally in &tallies {
        assert_eq!(tally.lines().timeout(LONG).await.unwrap(), Vec::from_iter(0..500));
    }
    assert_eq!([&first, &second, &sender].map(Node::dead_letters), [0; 3]);
}
