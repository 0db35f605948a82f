#![allow(unused)]

use distributed_actor::{Terminated, distributed_actor};

struct Greeter;

#[distributed_actor]
impl Greeter {
    #[on_start]
    async fn number(&mut self) -> u64 {
        7
    }

    #[on_terminated]
    fn other_words(&mut self, how: String) {}
}

fn main() {}
