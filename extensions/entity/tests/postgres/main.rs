//! `PostgresStore` on a real server.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod additions;
mod addresses;
#[path = "../entities/chats.rs"]
#[allow(dead_code, reason = "the tests of entities use all of it")]
mod chats;
mod different_stores;
mod entries;
#[path = "../entities/failing_over.rs"]
mod failing_over;
mod failover;
mod health;
mod histories;
#[path = "../entities/history.rs"]
#[allow(dead_code, reason = "the simulations use all of it")]
mod history;
#[path = "../entities/journal.rs"]
#[allow(dead_code, reason = "the simulations use all of it")]
mod journal;
mod locks;
mod pooling;
mod processes;
mod proxy;
#[path = "../entities/removal.rs"]
mod removal;
mod restores;
mod server;
mod shop;
mod table;
#[path = "../entities/two_hosts.rs"]
mod two_hosts;

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use actor_entity::PostgresStore;
use distributed_actor::{ActorRef, Address, Node, distributed_actor, entities::Entities};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use self::server::Server;

actor_testkit::store_contract!(
    #[ignore = "needs a PostgreSQL server: see .ci/servers"]
    Server::shared().store().await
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

async fn member(address: &str, contact: Option<&Address>) -> Node {
    let store = PostgresStore::connect(address).await.unwrap();
    let counters = Entities::new(store).store_timeout(Duration::from_secs(1));
    Node::builder()
        .trust(|_| true)
        .listen("tcp://127.0.0.1:0")
        .join(contact.cloned())
        .entities::<Counter>("Counter", counters)
        .start()
        .await
        .unwrap()
}

/// Three nodes count while their server is killed and frozen.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a PostgreSQL server: see .ci/servers"]
async fn no_acknowledged_change_is_lost_when_the_server_is_killed_or_silent() {
    const KEYS: usize = 20;
    let server = Server::start();
    let database = server.database().await;
    let first = member(&database, None).await;
    let mut nodes = vec![first];
    for _ in 0..2 {
        nodes.push(member(&database, Some(nodes[0].address())).await);
    }
    for node in &nodes {
        node.cluster().wait_until(|view| view.alive() == 3, Duration::from_secs(30)).await.unwrap();
    }
    let is_over = Arc::new(AtomicBool::new(false));
    let calling: Vec<_> = (0..KEYS * 3)
        .map(|n| {
            let counter = nodes[n % 3].entity::<Counter>((n / 3).to_string());
            let is_over = is_over.clone();
            tokio::spawn(async move {
                let mut acknowledged = 0;
                let mut unknown = 0;
                while !is_over.load(Ordering::Relaxed) {
                    match counter.add(1).timeout(Duration::from_secs(3)).await {
                        Ok(_) => acknowledged += 1,
                        Err(_) => unknown += 1,
                    }
                }
                (acknowledged, unknown)
            })
        })
        .collect();
    for round in 0..6 {
        sleep(Duration::from_millis(500)).await;
        if round % 2 == 0 {
            server.kill();
        } else {
            server.freeze();
            sleep(Duration::from_millis(1500)).await;
            server.thaw();
        }
    }
    sleep(Duration::from_secs(1)).await;
    is_over.store(true, Ordering::Relaxed);
    let mut at_least = [0; KEYS];
    let mut at_most = [0; KEYS];
    for (n, caller) in calling.into_iter().enumerate() {
        let (acknowledged, unknown) = caller.await.unwrap();
        at_least[n / 3] += acknowledged;
        at_most[n / 3] += acknowledged + unknown;
    }
    for key in 0..KEYS {
        let counter: ActorRef<Counter> = nodes[0].entity(key.to_string());
        let count = counter.add(0).exactly_once().await.unwrap();
        let at_least = at_least[key];
        let at_most = at_most[key];
        assert!(
            (at_least..=at_most).contains(&count),
            "{count} changes of {key}: {at_least} to {at_most} were expected"
        );
        assert!(at_least > 0);
    }
}

#[tokio::test]
#[ignore = "needs a PostgreSQL server: see .ci/servers"]
async fn a_store_connects_again_when_its_server_is_back() {
    let server = Server::start();
    let node = member(&server.database().await, None).await;
    let counter: ActorRef<Counter> = node.entity("a");
    assert_eq!(counter.add(1).await, Ok(1));
    server.kill();
    let killed = Instant::now();
    assert_eq!(counter.add(1).exactly_once().await, Ok(2));
    assert!(killed.elapsed() < Duration::from_secs(20));
}
