//! Long values with names, between nodes.

use actor_testkit::Network;
use distributed_actor::{ActorRef, Limits, Node, Streaming, distributed_actor, transport::MemoryTransport};
use serde::{Deserialize, Serialize};

use crate::zoo::types;

types! {
    #[serde(try_from = "u16")]
    struct Year(u16);
    struct Stock { warehouse_number: u8, units_available: u32, units_reserved: u32, is_discontinued: bool }
}

impl TryFrom<u16> for Year {
    type Error = &'static str;

    fn try_from(year: u16) -> Result<Self, &'static str> {
        if year >= 1900 { Ok(Self(year)) } else { Err("it is too early") }
    }
}

type Rows = Vec<(Year, Stock)>;

fn rows(count: u32) -> Rows {
    let stock =
        |n: u32| Stock { warehouse_number: 1, units_available: n % 100, units_reserved: n % 7, is_discontinued: n < 9 };
    (0..count).map(|n| (Year(1900 + (n % 200) as u16), stock(n))).collect()
}

struct Depot;

#[distributed_actor]
impl Depot {
    #[distributed]
    fn join(&self, first: Rows, second: Rows) -> Rows {
        [first, second].concat()
    }

    #[distributed]
    fn list(&self, count: u32) -> Rows {
        rows(count)
    }

    #[distributed]
    fn pages(&self, count: u32) -> Streaming<Rows> {
        Streaming::from_iter([rows(count)])
    }
}

#[tokio::test(start_paused = true)]
async fn seventy_thousand_rows_with_a_checked_key_are_an_argument_a_result_and_an_item() {
    let network = Network::seeded(8);
    let [here, there] = network.nodes().await;
    let depot = there.spawn(Depot);
    let remote = ActorRef::<Depot>::resolve(&here, *depot.id()).unwrap();
    // Each of the arguments would fit by itself.
    let half = rows(35_000);
    assert!(remote.join(half.clone(), half.clone()).await.unwrap() == [half.clone(), half].concat());
    assert!(remote.pages(70_000).await.unwrap().next().await.unwrap().unwrap() == rows(70_000));
}

fn narrow() -> Limits {
    let mut limits = Limits::default();
    limits.message_length_max = 16 * 1024;
    limits
}

#[tokio::test(start_paused = true)]
async fn rows_are_packed_for_a_peer_with_a_lower_limit() {
    let memory = MemoryTransport::new();
    let here = Node::builder().transport(memory.clone()).start().await.unwrap();
    let there = Node::builder().transport(memory).limits(narrow()).listen("mem://there").start().await.unwrap();
    there.register("depot", &there.spawn(Depot)).unwrap();
    let remote: ActorRef<Depot> = here.lookup(there.address(), "depot").await.unwrap();
    assert_eq!(remote.join(rows(1000), Vec::new()).await, Ok(rows(1000)));
}
