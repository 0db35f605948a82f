#![allow(unused)]

use std::time::Duration;

use distributed_actor::{Context, distributed_actor};

struct Forgetful;

#[distributed_actor]
impl Forgetful {
    #[distributed]
    fn plan(&mut self, #[ctx] ctx: &Context<Self>) {
        ctx.remind("later", Duration::from_secs(60));
    }
}

fn main() {}
