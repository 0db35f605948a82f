#![allow(unused)]

use distributed_actor::{Context, distributed_actor};

#[distributed_actor]
trait Admin {
    fn reset(&mut self, #[ctx] ctx: &Context<Self>) {}
}

struct Mock;

impl Admin for Mock {}

fn main() {}
