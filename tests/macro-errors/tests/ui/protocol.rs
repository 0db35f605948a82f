#![allow(unused)]

use distributed_actor::{ActorRef, distributed_actor};

#[distributed_actor]
trait Borrowing<'a> {
    fn hello(&mut self, value: u8);
}

#[distributed_actor]
trait More {
    const LIMIT: u8;
    fn hello(&mut self, name: &mut String) -> u8;
    fn friends(&self) -> Vec<ActorRef<Self>>;
}

fn main() {}
