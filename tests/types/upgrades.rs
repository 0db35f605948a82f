//! Two versions of a program whose values need names.

use actor_testkit::Network;
use distributed_actor::{ActorRef, Streaming, distributed_actor};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::zoo::types;

mod v1 {
    use super::*;

    types! {
        pub(super) struct Order { pub(super) id: u32, pub(super) name: Option<String>, pub(super) extra: Option<Value> }
        #[serde(tag = "type")]
        pub(super) enum Event { Paid { sum: u32 } }
        pub(super) struct Line { pub(super) count: u32 }
    }

    #[derive(Serialize, Deserialize)]
    #[serde(tag = "type")]
    pub(super) enum Feed {
        Lines { lines: Streaming<Line> },
    }

    pub(super) struct Shop;

    #[distributed_actor(name = "types::Shop")]
    impl Shop {
        #[distributed]
        pub(super) fn echo(&self, order: Order, event: Event) -> (Order, Event) {
            (order, event)
        }

        #[distributed]
        pub(super) fn feed(&self) -> Feed {
            Feed::Lines { lines: Streaming::from_iter([Line { count: 4 }]) }
        }
    }
}

mod v2 {
    use super::*;

    types! {
        pub(super) struct Order {
            #[serde(default)]
            pub(super) gift: bool,
            pub(super) extra: Option<Value>,
            #[serde(alias = "name")]
            pub(super) title: Option<String>,
            pub(super) id: u32,
        }
        #[serde(tag = "type")]
        pub(super) enum Event { Refunded, Paid { #[serde(default)] tip: u32, sum: u32 } }
        pub(super) struct Line { #[serde(default)] pub(super) price: u32, pub(super) count: u32 }
    }

    #[derive(Serialize, Deserialize)]
    #[serde(tag = "type")]
    pub(super) enum Feed {
        Lines { lines: Streaming<Line> },
    }

    pub(super) struct Shop;

    #[distributed_actor(name = "types::Shop")]
    impl Shop {
        #[distributed]
        pub(super) fn echo(&self, order: Order, event: Event, note: Option<Value>) -> (Order, Event) {
            assert_eq!(note, None);
            (Order { gift: true, ..order }, event)
        }

        #[distributed]
        pub(super) fn feed(&self) -> Feed {
            Feed::Lines { lines: Streaming::from_iter([Line { price: 9, count: 4 }]) }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn fields_and_parameters_are_added_removed_and_renamed_around_values_with_names() {
    let network = Network::seeded(38);
    let [old, new] = network.nodes().await;
    let (old_shop, new_shop) = (old.spawn(v1::Shop), new.spawn(v2::Shop));
    let from_old = ActorRef::<v1::Shop>::resolve(&old, *new_shop.id()).unwrap();
    let from_new = ActorRef::<v2::Shop>::resolve(&new, *old_shop.id()).unwrap();
    // Without the extra, an order is compact.
    for extra in [Some(json!({ "a": [1, null] })), None] {
        let (order, event) =
            (v1::Order { id: 7, name: Some("tea".into()), extra: extra.clone() }, v1::Event::Paid { sum: 3 });
        assert_eq!(from_old.echo(order.clone(), event.clone()).await, Ok((order, event)));

        let order = v2::Order { gift: true, extra, title: Some("tea".into()), id: 7 };
        let echoed = from_new.echo(order.clone(), v2::Event::Paid { tip: 1, sum: 3 }, Some(json!(1))).await;
        assert_eq!(echoed, Ok((v2::Order { gift: false, ..order.clone() }, v2::Event::Paid { tip: 0, sum: 3 })));
        let error = from_new.echo(order, v2::Event::Refunded, None).await.unwrap_err();
        assert!(error.to_string().contains("unknown variant `Refunded`"), "{error}");
    }
    let v1::Feed::Lines { mut lines } = from_old.feed().await.unwrap();
    assert_eq!(lines.next().await, Some(Ok(v1::Line { count: 4 })));
    let v2::Feed::Lines { mut lines } = from_new.feed().await.unwrap();
    assert_eq!(lines.next().await, Some(Ok(v2::Line { price: 0, count: 4 })));
}
