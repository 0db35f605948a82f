#![allow(unused)]

use distributed_actor::distributed_actor;

struct Account(u64);

#[distributed_actor(extend)]
impl Account {
    #[distributed]
    fn balance(&self) -> u64 {
        self.0
    }
}

fn main() {}
