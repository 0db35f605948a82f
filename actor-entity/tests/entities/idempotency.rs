//! Calls with a key of their caller's choice.

use std::{
    collections::{HashMap, HashSet},
    time::Duration,
};

use actor_testkit::Network;
use distributed_actor::{CallError, Node, Outcome, SystemError, distributed_actor};
use serde::{Deserialize, Serialize};

use crate::{
    purses::{Purse, Teller, purse, purses, read},
    tripwire::Tripwire,
};

fn check_refused<T: std::fmt::Debug>(result: Result<T, CallError>, cause: &str) {
    let CallError::System(error) = result.unwrap_err();
    assert!(matches!(&error, SystemError::BadArguments { why, .. } if why.contains(cause)), "{error}");
    assert_eq!(error.outcome(), Outcome::NotExecuted);
}

#[tokio::test(start_paused = true)]
async fn a_key_has_one_effect_through_any_node_and_across_a_crash() {
    let (network, store) = (Network::seeded(3), Tripwire::default());
    let host = network.node_with(|node| node.entities::<Purse>(store.clone())).await;
    let client = network.node().await;
    client.connect(host.address()).await.unwrap();
    store.trip(0, true);
    for node in [&host, &client] {
        assert_eq!(purse(node, "anna").add(5).exactly_once().key(17).await, Ok(5));
        check_refused(purse(node, "anna").add(6).exactly_once().key(17).await, "used before");
        check_refused(purse(node, "anna").is_new().exactly_once().key(17).await, "used before");
    }
    assert_eq!(purse(&client, "anna").add(5).exactly_once().key(18).await, Ok(10));
    assert_eq!(purse(&client, "ben").add(1).exactly_once().key(17).await, Ok(1));
    network.crash(&host);
    let node = purses(store).await;
    assert_eq!(purse(&node, "anna").add(5).exactly_once().key("17").await, Ok(5));
    assert_eq!(read(&node, "anna").await.cents, 10);
}

#[tokio::test(start_paused = true)]
async fn an_empty_key_and_a_key_for_an_ordinary_actor_are_refused() {
    let node = purses(Tripwire::default()).await;
    check_refused(purse(&node, "anna").add(5).exactly_once().key("").await, "is empty");
    check_refused(node.spawn(Teller::default()).rest().exactly_once().key(1).await, "only entities");
}

#[derive(Default, Serialize, Deserialize)]
struct Basket(u32);

#[distributed_actor]
impl Basket {
    #[distributed]
    fn fill(&mut self, _items: HashMap<String, u32>, _order: Vec<u8>) -> u32 {
        self.0 += 1;
        self.0
    }

    #[distributed]
    fn label(&mut self, _labels: Vec<HashSet<String>>, _sizes: HashSet<u8>) -> u32 {
        self.0 += 1;
        self.0
    }

    #[distributed]
    fn wrap(&mut self, length: usize) -> (u32, String) {
        self.0 += 1;
        (self.0, "x".repeat(length))
    }
}

#[tokio::test(start_paused = true)]
async fn the_order_of_a_map_does_not_count_and_that_of_a_list_does() {
    let node = Node::builder().entities::<Basket>(Tripwire::default()).start().await.unwrap();
    let basket = node.entity::<Basket>("1");
    let items = |shift: u32| (0..20).map(|item: u32| (item.to_string(), (item + shift) % 20)).collect();
    for _ in 0..3 {
        assert_eq!(basket.fill(items(0), vec![1, 2]).exactly_once().key("k").await, Ok(1));
    }
    check_refused(basket.fill(items(0), vec![2, 1]).exactly_once().key("k").await, "used before");
    check_refused(basket.fill(items(1), vec![1, 2]).exactly_once().key("k").await, "used before");
}

#[tokio::test(start_paused = true)]
async fn the_order_of_a_hash_set_does_not_count() {
    let node = Node::builder().entities::<Basket>(Tripwire::default()).start().await.unwrap();
    let basket = node.entity::<Basket>("1");
    let labels = |counts: [u8; 2]| counts.map(|count| (0..count).map(|label| label.to_string()).collect()).to_vec();
    let label = |counts, sizes: u8| basket.label(labels(counts), (0..sizes).collect()).exactly_once().key("k");
    for _ in 0..3 {
        assert_eq!(label([20, 0], 20).await, Ok(1));
    }
    for (counts, sizes) in [([0, 20], 20), ([21, 0], 20), ([20, 0], 19)] {
        check_refused(label(counts, sizes).await, "used before");
    }
}

#[tokio::test(start_paused = true)]
async fn keys_are_kept_for_a_day_and_only_the_latest() {
    let store = Tripwire::default();
    let node = Node::builder().entities::<Basket>(store.clone()).start().await.unwrap();
    let call =
        async |entity, key, length| node.entity::<Basket>(entity).wrap(length).exactly_once().key(key).await.unwrap().0;
    for key in 0..1000 {
        call("many", key, 0).await;
    }
    assert_eq!(call("many", 0, 0).await, 1);
    call("many", 1000, 0).await;
    assert_eq!((call("many", 1, 0).await, call("many", 0, 0).await), (2, 1002));
    for key in 0..10 {
        call("long", key, 100_000).await;
    }
    assert!(store.record("long").bytes.len() < 256 * 1024);
    tokio::time::sleep(Duration::from_secs(23 * 60 * 60)).await;
    assert_eq!(call("long", 9, 100_000).await, 10);
    tokio::time::sleep(Duration::from_secs(2 * 60 * 60)).await;
    assert_eq!(call("long", 9, 1).await, 11);
}
