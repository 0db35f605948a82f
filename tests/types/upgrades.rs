//! Two versions of a program whose values need names.

use std::collections::BTreeMap;

use actor_testkit::Network;
use distributed_actor::{ActorRef, Streaming, distributed_actor};
use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::zoo::types;

/// Panics at every made-up value, so the structure of a type that contains it is unknown.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "u16")]
pub(crate) struct Year(pub(crate) u16);

impl From<u16> for Year {
    fn from(year: u16) -> Self {
        assert!(year >= 1900, "{year} is too early");
        Self(year)
    }
}

pub(crate) mod v1 {
    use super::*;

    types! {
        pub(super) struct Order { pub(super) id: u32, pub(super) name: Option<String>, pub(super) extra: Option<Value> }
        #[serde(tag = "type")]
        pub(super) enum Event { Paid { sum: u32 } }
        pub(super) struct Line { pub(super) count: u32 }
        pub(crate) struct Totals { pub(crate) paid: u32, pub(crate) owed: u32 }
        pub(super) struct Invoice { pub(super) discount: Option<u8>, pub(super) total: Decimal }
    }

    #[derive(Serialize, Deserialize)]
    #[serde(tag = "type")]
    pub(super) enum Feed {
        Lines { lines: Streaming<Line> },
    }

    #[derive(Default, Serialize, Deserialize)]
    pub(crate) struct Shop {
        pub(crate) booked: Option<BTreeMap<Year, Totals>>,
    }

    #[distributed_actor(name = "types::Shop")]
    impl Shop {
        #[distributed]
        pub(super) fn echo(&self, order: Order, event: Event) -> (Order, Event) {
            (order, event)
        }

        #[distributed]
        pub(crate) fn book(&mut self, years: BTreeMap<Year, Totals>) -> Option<BTreeMap<Year, Totals>> {
            self.booked.replace(years)
        }

        #[distributed]
        pub(super) fn bill(&self, invoice: Invoice) -> Invoice {
            invoice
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
        pub(super) struct Totals { pub(super) owed: u32, pub(super) paid: u32 }
        pub(super) struct Invoice { #[serde(alias = "discount")] pub(super) rebate: Option<u8>, pub(super) total: Decimal }
    }

    #[derive(Serialize, Deserialize)]
    #[serde(tag = "type")]
    pub(super) enum Feed {
        Lines { lines: Streaming<Line> },
    }

    #[derive(Default, Serialize, Deserialize)]
    pub(super) struct Shop {
        pub(super) booked: Option<BTreeMap<Year, Totals>>,
    }

    #[distributed_actor(name = "types::Shop")]
    impl Shop {
        #[distributed]
        pub(super) fn echo(&self, order: Order, event: Event, note: Option<Value>) -> (Order, Event) {
            assert_eq!(note, None);
            (Order { gift: true, ..order }, event)
        }

        #[distributed]
        pub(super) fn book(&mut self, years: BTreeMap<Year, Totals>) -> Option<BTreeMap<Year, Totals>> {
            self.booked.replace(years)
        }

        #[distributed]
        pub(super) fn bill(&self, invoice: Invoice) -> Invoice {
            invoice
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
    let old_shop = old.spawn(v1::Shop::default());
    let new_shop = new.spawn(v2::Shop::default());
    let from_old = ActorRef::<v1::Shop>::resolve(&old, *new_shop.id()).unwrap();
    let from_new = ActorRef::<v2::Shop>::resolve(&new, *old_shop.id()).unwrap();
    // Without the extra, an order is compact.
    for extra in [Some(json!({ "a": [1, null] })), None] {
        let order = v1::Order { id: 7, name: Some("tea".into()), extra: extra.clone() };
        let event = v1::Event::Paid { sum: 3 };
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

#[test]
fn parts_of_unknown_structure_are_not_misread_and_their_panics_do_not_reach_the_hook() {
    actor_testkit::in_own_process(|| {
        let report = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            report(panic);
            std::process::exit(3);
        }));
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build().unwrap();
        runtime.block_on(async {
            let network = Network::seeded(54);
            let [old, new] = network.nodes().await;
            let shop = old.spawn(v1::Shop::default());
            let from_new = ActorRef::<v2::Shop>::resolve(&new, *shop.id()).unwrap();
            let years = BTreeMap::from([(Year(2024), v2::Totals { paid: 90, owed: 10 })]);
            assert_eq!(from_new.book(years).await, Ok(None));
            let booked = shop.book([(Year(2025), v1::Totals { paid: 1, owed: 2 })].into()).await;
            assert_eq!(booked, Ok(Some([(Year(2024), v1::Totals { paid: 90, owed: 10 })].into())));
            let booked = from_new.book(BTreeMap::new()).await;
            assert_eq!(booked, Ok(Some([(Year(2025), v2::Totals { paid: 1, owed: 2 })].into())));

            let invoice = v2::Invoice { rebate: Some(5), total: Decimal::TEN };
            assert_eq!(from_new.bill(invoice.clone()).await, Ok(invoice));
        });
    });
}
