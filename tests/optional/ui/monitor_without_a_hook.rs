#![allow(unused)]

use distributed_actor::{ActorRef, Context, distributed_actor};

struct Deaf;

#[distributed_actor]
impl Deaf {
    #[distributed]
    fn watch(&mut self, #[ctx] ctx: &Context<Self>, other: ActorRef<Deaf>) {
        ctx.monitor(&other);
    }
}

fn main() {}
