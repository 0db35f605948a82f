#![allow(unused)]

use distributed_actor::{ActorRef, distributed_actor};

struct Counter(u64);

#[distributed_actor]
impl Counter {
    #[distributed]
    fn count(&self) -> u64 {
        self.0
    }

    fn reset(&mut self, to: u64) {}
}

async fn unwrapped(counter: ActorRef<Counter>) -> u64 {
    counter.count().unwrap()
}

fn expected(counter: ActorRef<Counter>) -> u64 {
    counter.count().expect("a count")
}

async fn tried(counter: ActorRef<Counter>) -> Result<u64, distributed_actor::CallError> {
    Ok(counter.count()?)
}

fn main() {}
