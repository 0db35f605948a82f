#![allow(unused)]

use distributed_actor::{ActorRef, CallError, Node, distributed_actor};

#[derive(Debug)]
enum ShopError {
    SoldOut,
}

struct Shop;

#[distributed_actor]
impl Shop {
    #[distributed]
    async fn buy(&mut self) -> Result<u64, ShopError> {
        Err(ShopError::SoldOut)
    }
}

async fn is_sold_out(node: Node) -> bool {
    matches!(node.spawn(Shop).buy().await, Err(CallError::Actor(ShopError::SoldOut)))
}

fn main() {}
