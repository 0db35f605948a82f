//! Version 2 of the program.

#[path = "../program.rs"]
mod program;

use distributed_actor::{ActorRef, CallError, distributed_actor, system::Spawn};
use serde::{Deserialize, Serialize};

const VERSION: u8 = 2;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Order {
    buyer: String,
    #[serde(default)]
    gift: bool,
    item: String,
    count: u64,
}

/// A parameter that version 1 does not send.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct Terms {
    days: u32,
}

#[derive(Default)]
struct Shop {
    first: Option<Order>,
}

#[distributed_actor(name = "Shop")]
impl Shop {
    #[distributed(spawn, name = "Shop::open")]
    fn open(first: Order, note: Option<String>) -> Self {
        assert_eq!(note, None);
        Self { first: Some(first) }
    }

    /// Returns the order, the one that the shop was opened with, and the shop's version.
    #[distributed]
    fn buy(&mut self, order: Order, terms: Terms) -> Result<(Order, Option<Order>, u8), String> {
        assert_eq!(terms.days, 0);
        if order.count == 0 { Err("nothing was ordered".into()) } else { Ok((order, self.first.clone(), VERSION)) }
    }
}

fn order(number: u64) -> Order {
    Order { item: format!("item {number}"), buyer: format!("buyer {number}"), count: number, gift: false }
}

fn open(number: u64) -> Spawn<Shop> {
    Shop::spawn_open(order(number), None)
}

async fn buy(shop: &ActorRef<Shop>, number: u64) -> Result<u8, CallError<String>> {
    let (bought, first, version) = shop.buy(order(number), Terms::default()).await?;
    assert_eq!(bought, order(number));
    assert!(first.is_none_or(|first| first == order(number)));
    Ok(version)
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    program::run()
}
