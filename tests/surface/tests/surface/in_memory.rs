//! Tests of an actor in memory, and without a node.

use distributed_actor::{Context, TestContext, distributed_actor};

pub struct Shop {
    stock: Vec<String>,
}

impl Default for Shop {
    fn default() -> Self {
        Self { stock: vec!["tea".into()] }
    }
}

#[distributed_actor]
impl Shop {
    #[distributed]
    pub fn has(&self, item: &str) -> bool {
        self.stock.iter().any(|stocked| stocked == item)
    }

    fn sell_out(&mut self, ctx: &Context<Self>) {
        self.stock.clear();
        ctx.stop();
    }
}

#[tokio::test]
async fn a_shop_sells_tea() {
    let shop = actor_testkit::remote(Shop::default()).await;
    assert!(shop.has("tea").await.unwrap());
    assert!(!shop.is_local());
}

#[test]
fn a_shop_that_is_sold_out_closes() {
    let ctx = TestContext::default();
    assert!(!ctx.is_stopping());
    Shop::default().sell_out(&ctx);
    assert!(ctx.is_stopping());
}
