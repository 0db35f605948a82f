#![allow(unused)]

use distributed_actor::distributed_actor;

struct Named;

#[distributed_actor]
impl Named {
    #[distributed(name = "one")]
    fn first(&self) {}
}

#[distributed_actor(extend)]
impl Named {
    #[distributed(name = "one")]
    fn second(&self) {}
}

#[distributed_actor]
trait Reader {
    fn read(&self) {}
}

struct Waiting;

#[distributed_actor]
impl Waiting {
    #[distributed(when = is_open)]
    fn enter(&mut self) {}

    fn is_open(&self) -> bool {
        true
    }
}

#[distributed_actor(reentrant)]
impl Reader for Waiting {}

fn main() {}
