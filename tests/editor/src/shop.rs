//! An actor with several impls.

use distributed_actor::{Context, distributed_actor};
use library::{Greeter, Named, Sink};

pub struct Shop {
    pub stock: u32,
}

#[distributed_actor]
impl Shop {
    #[distributed]
    pub fn sell(&mut self, count: u32) -> u32 {
        self.stock -= count;
        self.stock
    }
}

#[distributed_actor(extend)]
impl Shop {
    #[distributed]
    pub fn audit(&self) -> u64 {
        0
    }
}

#[distributed_actor(extend)]
impl Shop {
    #[distributed]
    pub async fn order(&mut self, #[ctx] _ctx: &Context<Self>, item: &str) -> Result<u16, String> {
        Err(item.to_owned())
    }
}

#[distributed_actor]
impl Named for Shop {
    fn title(&self) -> String {
        String::new()
    }
}

#[distributed_actor]
impl Greeter for Shop {
    fn greet(&mut self, _guest: &str) -> char {
        'a'
    }
}

type Alias = Shop;

#[distributed_actor]
impl Sink<u8> for Alias {
    fn put(&mut self, _event: u8) -> bool {
        true
    }
}
