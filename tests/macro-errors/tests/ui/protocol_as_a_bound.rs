#![allow(unused)]

use distributed_actor::{ActorRef, distributed_actor};

#[distributed_actor]
trait Takes<T> {
    fn accept(&mut self, value: T);
}

fn feed<A: Takes<u8>>(to: ActorRef<A>) {}

fn main() {}
