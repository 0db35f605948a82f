//! A shutdown during which a call does not end.

use std::{sync::atomic::Ordering::SeqCst, time::Duration};

use distributed_actor::{Limits, Outcome, Streaming};

use super::part::{TCP, eventually, place};
use crate::support::{pair_with, system};

fn impatient() -> Limits {
    let mut limits = Limits::default();
    limits.drain_time_max = Duration::from_millis(100);
    limits
}

#[tokio::test]
async fn all_stop_hooks_run_after_a_slow_call_or_an_open_upload() {
    for uploads in [false, true] {
        let (server, client) = pair_with(TCP, impatient()).await;
        let parts = [(); 3].map(|()| place(&server, &client));
        let slow = async {
            let remote = &parts[0].remote;
            let endless = Streaming::new(futures::stream::pending());
            if uploads { remote.upload(endless).await } else { remote.wait().timeout(Duration::from_secs(600)).await }
        };
        let (slow, ()) = tokio::join!(slow, async {
            eventually(|| parts[0].shared.begun.load(SeqCst) == 1).await;
            server.shutdown().await;
        });
        assert_eq!(system(slow).outcome(), Outcome::Unknown);
        assert_eq!(parts.map(|part| part.shared.log()), [["stopped"]; 3]);
    }
}

#[tokio::test]
async fn a_cast_that_never_ends_costs_only_its_own_actor_the_stop_hook() {
    let mut limits = impatient();
    limits.hook_time_max = Duration::from_secs(1);
    let (server, client) = pair_with(TCP, limits).await;
    let [slow, other] = [(); 2].map(|()| place(&server, &client));
    slow.remote.wait().cast().await.unwrap();
    eventually(|| slow.shared.begun.load(SeqCst) == 1).await;
    server.shutdown().await;
    assert_eq!((slow.shared.log(), other.shared.log()), (vec![], vec!["stopped"]));
    server.all_actors_ended().await;
}

#[cfg(feature = "optional")]
#[tokio::test]
async fn supervised_actors_stop_in_order_after_a_slow_call() {
    use distributed_actor::supervision::{Child, Strategy, Supervisor};

    use super::part::{Part, Shared};

    let (server, client) = pair_with(TCP, impatient()).await;
    let shared = std::sync::Arc::<Shared>::default();
    let child = |name| {
        let shared = shared.clone();
        Child::new(name, move || Part { shared: shared.clone(), ..Part::default() })
    };
    let tree = Supervisor::builder(Strategy::OneForOne).child(child("first")).child(child("slow"));
    let tree = tree.start(&server).await.unwrap();
    server.register("slow", &tree.child::<Part>("slow").unwrap()).unwrap();
    let remote = client.lookup::<Part>(server.address(), "slow").await.unwrap();
    let (slow, ()) = tokio::join!(remote.wait().timeout(Duration::from_secs(600)), async {
        eventually(|| shared.begun.load(SeqCst) == 1).await;
        server.shutdown().await;
    });
    assert_eq!(system(slow).outcome(), Outcome::Unknown);
    assert_eq!(shared.log(), ["stopped"; 2]);
}

#[cfg(feature = "optional")]
mod entities {
    use std::sync::Mutex;

    use distributed_actor::Node;

    use bytes::Bytes;
    use distributed_actor::{MemoryStore, distributed_actor};
    use serde::{Deserialize, Serialize};

    use super::*;
    use crate::support::LONG;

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
        async fn stop_slowly(&mut self) {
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
        let builder = || Node::builder().listen(TCP).limits(limits.clone());
        let host = builder().entities::<Tally>(store.clone()).join(None::<&str>).start().await.unwrap();
        let member = builder().join([host.address()]).start().await.unwrap();
        member.cluster().wait_until(|view| view.alive() == 2, LONG).await.unwrap();
        let tally = |node: &Node, number: u64| node.entity::<Tally>(&number.to_string());
        for number in 1..=5 {
            tally(&member, number).set(number).await.unwrap();
        }
        let part = place(&host, &member);
        tally(&member, 1).sleep(Duration::from_secs(600)).cast().await.unwrap();
        eventually(|| has(1, "sleeps")).await;
        host.shutdown().await;
        assert!((2..=5).all(|number| has(number, "stopped")), "{EVENTS:?}");
        assert_eq!(part.shared.log(), ["stopped"]);
        assert_eq!(member.cluster().view().members().len(), 1);
        let next = Node::builder().entities::<Tally>(store).start().await.unwrap();
        assert_eq!(tally(&next, 2).set(0).await, Ok(2));
    }

    /// The look-up that follows the messages must not overtake those that wait for their entity.
    #[tokio::test(start_paused = true)]
    async fn messages_to_a_paused_entity_keep_their_order_when_it_moves() {
        let mut limits = Limits::default();
        limits.casts_in_flight_max = 4;
        let (network, store) = (actor_testkit::Network::seeded(1), MemoryStore::new());
        network.latency(Duration::from_millis(2));
        let host =
            |builder: distributed_actor::NodeBuilder| builder.limits(limits.clone()).entities::<Tally>(store.clone());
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
}
