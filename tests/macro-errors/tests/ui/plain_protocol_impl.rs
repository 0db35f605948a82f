#![allow(unused)]

use distributed_actor::{ActorRef, Node, distributed_actor};

#[distributed_actor]
trait Admin {
    async fn reset(&mut self);
}

struct Mock;

impl Admin for Mock {
    async fn reset(&mut self) {}
}

fn start(node: &Node) -> ActorRef<dyn Admin> {
    node.spawn(Mock).into()
}

fn main() {}
