//! Under the requirement `Protobuf`, a reference has to be a `ProtoRef`.

#![allow(unused)]

use actor_testkit::LoopbackSystem;
use distributed_actor::{ActorRef, distributed_actor, system::Protobuf};

struct Person;

#[distributed_actor(system = LoopbackSystem<Protobuf>)]
impl Person {
    #[distributed]
    fn meet(&mut self, other: ActorRef<Person>) {}
}

fn main() {}
