#![allow(unused)]

use std::rc::Rc;

use distributed_actor::{Context, distributed_actor};

struct Cache {
    entries: Rc<Vec<String>>,
}

#[distributed_actor]
impl Cache {
    #[distributed]
    fn length(&mut self) -> usize {
        self.entries.len()
    }

    #[distributed]
    async fn longest(&mut self, #[ctx] ctx: &Context<Self>) -> Option<String> {
        self.entries.iter().max_by_key(|entry| entry.len()).cloned()
    }
}

fn main() {}
