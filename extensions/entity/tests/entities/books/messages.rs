//! Messages through a reference with interceptors, in situations that few seeds draw.

use std::{collections::BTreeMap, time::Duration};

use actor_testkit::Network;
use distributed_actor::{
    ActorRef, MemoryStore, NodeBuilder,
    intercept::{Intercepted, Interceptor},
};
use tokio::{join, time::sleep};

use super::actors::{Books, Till};

fn waiting(milliseconds: u64) -> impl Interceptor {
    move |mut call: Intercepted| async move {
        sleep(Duration::from_millis(milliseconds)).await;
        Ok(call.run().await)
    }
}

#[tokio::test(start_paused = true)]
async fn messages_keep_their_order_if_their_entity_moves_while_it_is_loaded() {
    const COUNT: u64 = 200;
    let network = Network::seeded(1);
    network.latency(Duration::from_millis(5));
    let books = Books::new(0);
    let store = MemoryStore::new();
    let hosting =
        |node: NodeBuilder| node.join(["sim://node1"]).provide(books.clone()).entities::<Till>("Till", store.clone());
    // It waits for the other host, which is its only contact, before it loads anything.
    let first = network.node_with(hosting).await;
    let till = |key: u32| ActorRef::with_interceptor(&first.entity::<Till>(key.to_string()), waiting(1));
    let tills: Vec<_> = (0..16).map(till).collect();
    let send = async {
        for number in 0..COUNT {
            tills.iter().for_each(|till| till.note(0, number).send().unwrap());
            sleep(Duration::from_millis(1)).await;
        }
    };
    let start = async {
        sleep(Duration::from_millis(20)).await;
        network.node_with(hosting).await
    };
    let ((), _second) = join!(send, start);
    for till in &tills {
        assert_eq!(till.close().await.unwrap().1, BTreeMap::from([(0, COUNT)]));
    }
    assert_eq!(books.open().disorders, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_message_in_an_interceptor_outlasts_the_last_reference() {
    let network = Network::seeded(1);
    let hosting = |node: NodeBuilder| node.provide(Books::new(0)).entities::<Till>("Till", MemoryStore::new());
    let host = network.node_with(hosting).await;
    let client = network.node().await;
    client.connect(host.address()).await.unwrap();
    for (sender, node) in [(0, &host), (1, &client)] {
        ActorRef::with_interceptor(&node.entity::<Till>("north"), waiting(100)).note(sender, 0).send().unwrap();
    }
    let served = host.spawn(Till::default());
    host.register("till", &served).unwrap();
    let service = client.service::<Till>(host.address(), "till").unwrap();
    ActorRef::with_interceptor(&service, waiting(100)).note(0, 0).send().unwrap();
    drop(service);
    sleep(Duration::from_secs(1)).await;
    assert_eq!(served.close().await.unwrap().1, BTreeMap::from([(0, 1)]));
    assert_eq!(host.entity::<Till>("north").close().await.unwrap().1, BTreeMap::from([(0, 1), (1, 1)]));
}
