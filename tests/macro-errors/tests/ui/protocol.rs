#![allow(unused)]

use distributed_actor::{ActorRef, distributed_actor};

#[distributed_actor]
trait Generic<T> {
    fn hello(&mut self, value: T);
}

#[distributed_actor]
trait Empty {}

#[distributed_actor]
trait More {
    const LIMIT: u8;
    fn hello(&mut self, name: &mut String) -> u8;
    fn friends(&self) -> Vec<ActorRef<Self>>;
}

fn main() {}
