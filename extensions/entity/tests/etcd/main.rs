//! `EtcdStore` on real servers.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test that cannot go on has failed")]

mod access;
#[path = "../entities/chats.rs"]
#[allow(dead_code, reason = "the tests of entities use all of it")]
mod chats;
mod different_stores;
#[path = "../entities/failing_over.rs"]
mod failing_over;
mod limits;
#[path = "../entities/removal.rs"]
mod removal;
mod restores;
mod rows;
mod servers;
#[path = "../entities/two_hosts.rs"]
mod two_hosts;

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use actor_entity::EtcdStore;
use distributed_actor::{ActorRef, Node, distributed_actor, entities::Entities};
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

use self::servers::Servers;

actor_testkit::store_contract!(
    #[ignore = "needs an etcd server: see .ci/servers"]
    Servers::shared().store().await
);

#[derive(Default, Serialize, Deserialize)]
struct Counter {
    count: u64,
}

#[distributed_actor]
impl Counter {
    #[distributed]
    fn add(&mut self, number: u64) -> u64 {
        self.count += number;
        self.count
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs an etcd server: see .ci/servers"]
async fn no_change_is_lost_when_one_of_three_servers_is_killed() {
    const KEYS: u64 = 10;
    let servers = Servers::start(3);
    let mut nodes = Vec::<Node>::new();
    for _ in 0..2 {
        let contact = nodes.first().map(|node| node.address().clone());
        let counters = Entities::new(servers.store().await);
        let builder = Node::builder()
            .trust(|_| true)
            .listen("tcp://127.0.0.1:0")
            .join(contact)
            .entities::<Counter>("Counter", counters);
        nodes.push(builder.start().await.unwrap());
    }
    for node in &nodes {
        node.cluster().wait_until(|view| view.alive() == 2, Duration::from_secs(30)).await.unwrap();
    }
    let is_over = Arc::new(AtomicBool::new(false));
    let calling: Vec<_> = (0..KEYS)
        .map(|key| {
            let counter = nodes[key as usize % 2].entity::<Counter>(key.to_string());
            let is_over = is_over.clone();
            tokio::spawn(async move {
                let mut count = 0;
                while !is_over.load(Ordering::Relaxed) {
                    count += 1;
                    assert_eq!(counter.add(1).exactly_once().timeout(Duration::from_mins(1)).await, Ok(count));
                }
                count
            })
        })
        .collect();
    sleep(Duration::from_secs(1)).await;
    // The store has asked the first one until now.
    servers.kill(0);
    sleep(Duration::from_secs(5)).await;
    is_over.store(true, Ordering::Relaxed);
    for (key, caller) in calling.into_iter().enumerate() {
        let count = caller.await.unwrap();
        let counter: ActorRef<Counter> = nodes[0].entity(key.to_string());
        assert!(count > 1);
        assert_eq!(counter.add(0).exactly_once().timeout(Duration::from_mins(1)).await, Ok(count));
    }
}

#[tokio::test]
async fn addresses_that_are_wrong_are_named_as_the_reason() {
    for address in ["10.0.0.1:2379", "etcd://10.0.0.1:2379", "http://etcd", "http://user@etcd:2379"] {
        let error = EtcdStore::connect([address]).await.unwrap_err().to_string();
        assert!(error.contains(&address.replace("user", "***")) && error.contains("http://10.0.0.1:2379"), "{error}");
    }
    let error = EtcdStore::connect(["http://127.0.0.1:1"]).await.unwrap_err().to_string();
    assert!(error.contains("127.0.0.1:1") && error.contains("refused"), "{error}");
}
