#![allow(unused)]

use distributed_actor::{ActorRef, distributed_actor};

struct Shelf;

#[distributed_actor]
impl Shelf {
    #[distributed(for T in [u32, String])]
    fn echo<T>(&mut self, value: T) -> T {
        value
    }
}

async fn call(shelf: ActorRef<Shelf>) {
    shelf.echo(true).await;
}

fn main() {}
