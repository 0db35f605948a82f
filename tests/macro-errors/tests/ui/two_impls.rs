#![allow(unused)]

use distributed_actor::distributed_actor;

struct Account {
    cents: u64,
}

#[distributed_actor]
impl Account {
    #[distributed]
    fn balance(&self) -> u64 {
        self.cents
    }
}

#[distributed_actor]
impl Account {
    #[distributed]
    fn deposit(&mut self, cents: u64) {
        self.cents += cents;
    }
}

fn main() {}
