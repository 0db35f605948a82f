//! A field of an argument is renamed while a post is pending.

use std::time::Duration;

use actor_testkit::Network;
use distributed_actor::{MemoryStore, Node, NodeBuilder, entities::Entities, health::ProblemKind};
use tokio::time::sleep;

use crate::{journal::all_see, tripwire::until};

macro_rules! program {
    ($module:ident, $discount:ident) => {
        mod $module {
            use distributed_actor::{Context, distributed_actor};
            use serde::{Deserialize, Serialize};

            #[derive(Serialize, Deserialize)]
            pub(super) struct Order {
                price: u32,
                #[serde(default)]
                $discount: u32,
            }

            #[derive(Default, Serialize, Deserialize)]
            pub(super) struct Shop(u32);

            #[distributed_actor(name = "Shop")]
            impl Shop {
                #[distributed]
                pub(super) fn sell(&mut self, #[ctx] ctx: &Context<Self>) {
                    let order = || Order { price: 100, $discount: 30 };
                    ctx.post(ctx.entity::<Bank>("bank").charge(order())).then(Self::reply_charged(order()));
                }

                #[on_reply]
                fn charged(&mut self, order: Order, _result: ()) {
                    self.0 += order.price - order.$discount;
                }

                #[distributed]
                pub(super) fn sum(&self) -> u32 {
                    self.0
                }
            }

            #[derive(Default, Serialize, Deserialize)]
            pub(super) struct Bank(u32);

            #[distributed_actor(name = "Bank")]
            impl Bank {
                #[distributed]
                pub(super) fn charge(&mut self, order: Order) {
                    self.0 += order.price - order.$discount;
                }

                #[distributed]
                pub(super) fn sum(&self) -> u32 {
                    self.0
                }
            }
        }
    };
}

program!(old, discount);
program!(new, rebate);

/// Returns a store with a pending post of the old program.
async fn pending() -> MemoryStore {
    let store = MemoryStore::new();
    let node = Node::builder().entities::<old::Shop>("Shop", store.clone()).start().await.unwrap();
    node.entity::<old::Shop>("shop").sell().await.unwrap();
    node.shutdown().await;
    store
}

/// Runs the new program for a while, with the sender and the receiver on two nodes. Returns their sums, and the reported posts.
async fn upgraded(store: &MemoryStore, by_sender: &str, by_receiver: &str) -> ([u32; 2], Vec<String>) {
    let network = Network::seeded(1);
    let member = |builder: NodeBuilder| builder.join(["sim://node0"]);
    let banks = Entities::new(store.clone()).remove_field(by_receiver);
    let bank = network.node_with(|builder| member(builder).entities::<new::Bank>("Bank", banks)).await;
    let shops = Entities::new(store.clone()).remove_field(by_sender);
    let shop = network.node_with(|builder| member(builder).entities::<new::Shop>("Shop", shops)).await;
    all_see([&bank, &shop], 2).await;
    sleep(Duration::from_secs(30)).await;
    let sums = [shop.entity::<new::Shop>("shop").sum().await, bank.entity::<new::Bank>("bank").sum().await];
    let failing = shop.health().into_iter().filter(|problem| problem.kind == ProblemKind::FailingPost);
    let reported = failing.map(|problem| problem.message).collect();
    shop.shutdown().await;
    bank.shutdown().await;
    (sums.map(Result::unwrap), reported)
}

#[tokio::test(start_paused = true)]
async fn a_post_with_a_renamed_field_waits_for_a_program_that_can_read_it() {
    let store = pending().await;
    let (sums, reported) = upgraded(&store, "rebate", "price").await;
    assert_eq!(sums, [0, 0]);
    assert!(["`discount`", "`rebate`", "remove_field"].iter().all(|word| reported[0].contains(word)), "{reported:?}");

    let builder = Node::builder().entities::<old::Shop>("Shop", store.clone());
    let node = builder.entities::<old::Bank>("Bank", store).start().await.unwrap();
    until("the reply arrives", async || node.entity::<old::Shop>("shop").sum().await == Ok(70)).await;
    assert_eq!(node.entity::<old::Bank>("bank").sum().await, Ok(70));
}

#[tokio::test(start_paused = true)]
async fn a_post_runs_without_a_field_that_its_sender_or_its_receiver_has_removed() {
    assert_eq!(upgraded(&pending().await, "discount", "other").await, ([100, 100], Vec::new()));
    // The arguments of the reply method are the sender's alone.
    let (sums, reported) = upgraded(&pending().await, "other", "discount").await;
    assert_eq!(sums, [0, 100]);
    assert!(reported[0].contains("charged") && reported[0].contains("`discount`"), "{reported:?}");
}
