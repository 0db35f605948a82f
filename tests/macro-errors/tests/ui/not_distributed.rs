#![allow(unused)]

use distributed_actor::{ActorRef, distributed_actor};

struct Counter(u64);

#[distributed_actor]
impl Counter {
    #[distributed]
    fn count(&self) -> u64 {
        self.0
    }

    fn start_over(&mut self, to: u64) {}
}

async fn by_value(counter: ActorRef<Counter>) {
    counter.start_over(0).await;
}

async fn by_reference(counter: &ActorRef<Counter>) {
    counter.start_over(0).await;
}

fn main() {}
