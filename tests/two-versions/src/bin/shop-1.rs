//! Version 1 of the program.

#[path = "../program.rs"]
mod program;

use distributed_actor::{ActorRef, CallError, distributed_actor, system::Spawn};
use serde::{Deserialize, Serialize};

const VERSION: u8 = 1;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Order {
    item: String,
    buyer: String,
    count: u64,
}

#[derive(Default)]
struct Shop {
    first: Option<Order>,
}

#[distributed_actor(name = "Shop")]
impl Shop {
    #[distributed(spawn, name = "Shop::open")]
    fn open(first: Order) -> Self {
        Self { first: Some(first) }
    }

    /// Returns the order, the one that the shop was opened with, and the shop's version.
    #[distributed]
    fn buy(&mut self, order: Order) -> Result<(Order, Option<Order>, u8), String> {
        if order.count == 0 { Err("nothing was ordered".into()) } else { Ok((order, self.first.clone(), VERSION)) }
    }
}

fn order(number: u64) -> Order {
    Order { item: format!("item {number}"), buyer: format!("buyer {number}"), count: number }
}

fn open(number: u64) -> Spawn<Shop> {
    Shop::spawn_open(order(number))
}

async fn buy(shop: &ActorRef<Shop>, number: u64) -> Result<u8, CallError<String>> {
    let (bought, first, version) = shop.buy(order(number)).await?;
    assert_eq!(bought, order(number));
    assert!(first.is_none_or(|first| first == order(number)));
    Ok(version)
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    program::run()
}
