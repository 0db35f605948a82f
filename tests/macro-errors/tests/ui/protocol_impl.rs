#![allow(unused)]

use distributed_actor::distributed_actor;

#[distributed_actor]
trait Greeter {
    async fn hello(&mut self, name: String) -> String;
    fn greeted(&self) -> u64;
}

struct Missing;

#[distributed_actor]
impl Greeter for Missing {
    async fn hello(&mut self, name: String) -> String {
        name
    }
}

struct Different;

#[distributed_actor]
impl Greeter for Different {
    async fn hello(&mut self, name: u8) -> String {
        String::new()
    }

    async fn greeted(&self) -> u64 {
        0
    }
}

fn main() {}
