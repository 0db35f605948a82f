#![allow(unused)]

use distributed_actor::{ActorRef, distributed_actor};

#[distributed_actor]
trait Store {
    async fn put(&mut self, value: &mut String);
    async fn length(&self) -> usize;
}

#[distributed_actor]
#[async_trait::async_trait]
trait Old {
    async fn hello(&self);
}

struct Memory;

#[distributed_actor]
impl Store for Memory {
    async fn put(&mut self, value: &mut String) {}

    async fn length(&self) -> usize {
        0
    }
}

async fn length(store: ActorRef<dyn Store>) -> usize {
    store.length().await.unwrap()
}

fn main() {}
