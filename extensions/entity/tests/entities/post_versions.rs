//! Posts that are open while the program is upgraded.

use std::time::Duration;

use actor_entity::{AnyHost, Host, Placement};
use distributed_actor::{
    Node, NodeId,
    entities::{Entities, EntityId},
    system::BoxFuture,
};
use tokio::time::sleep;

use crate::{
    purses::{Purse, purse, purses},
    tripwire::{Tripwire, until},
};

mod old {
    use distributed_actor::{Context, distributed_actor};
    use serde::{Deserialize, Serialize};

    #[derive(Default, Serialize, Deserialize)]
    pub(super) struct Parcel {
        weight: u32,
        color: String,
    }

    #[derive(Default, Serialize, Deserialize)]
    pub(super) struct Depot {
        events: Vec<String>,
    }

    #[distributed_actor(name = "Depot")]
    impl Depot {
        #[distributed]
        pub(super) fn ship(&mut self, #[ctx] ctx: &Context<Self>) {
            let parcel = || Parcel { weight: 3, color: "red".into() };
            ctx.post(ctx.entity::<Depot>("far").weigh(parcel())).then(Self::reply_weighed(parcel()));
        }

        #[distributed]
        pub(super) fn ship_by_air(&mut self, #[ctx] ctx: &Context<Self>) {
            ctx.post(ctx.entity::<Depot>("far").fly());
        }

        #[distributed]
        pub(super) fn fly(&mut self) {
            self.events.push("flown".into());
        }

        #[distributed]
        pub(super) fn weigh(&mut self, parcel: Parcel) -> Parcel {
            Parcel { weight: parcel.weight + 1, ..parcel }
        }

        #[on_reply]
        async fn weighed(&mut self, _before: Parcel, _after: Parcel) {
            std::panic::resume_unwind(Box::new("expected by the test"))
        }

        #[distributed]
        pub(super) fn events(&self) -> Vec<String> {
            self.events.clone()
        }
    }
}

mod new {
    use distributed_actor::distributed_actor;
    use serde::{Deserialize, Serialize};

    #[derive(Debug, Default, Serialize, Deserialize)]
    pub(super) struct Parcel {
        #[serde(default)]
        is_fragile: bool,
        weight: u32,
    }

    #[derive(Default, Serialize, Deserialize)]
    pub(super) struct Depot {
        events: Vec<String>,
    }

    #[distributed_actor(name = "Depot")]
    impl Depot {
        #[distributed]
        pub(super) fn weigh(&mut self, parcel: Parcel) -> Parcel {
            Parcel { weight: parcel.weight + 1, ..parcel }
        }

        #[on_reply]
        fn weighed(&mut self, before: Parcel, after: Parcel) {
            self.events.push(format!("{} {} {}", before.weight, after.weight, before.is_fragile || after.is_fragile));
        }

        #[distributed]
        pub(super) fn events(&self) -> Vec<String> {
            self.events.clone()
        }
    }
}

/// The same type in two modules. The second one has added a parameter and a field.
mod moved {
    macro_rules! shelf {
        ($module:ident $(, $added:ident)?) => {
            pub(super) mod $module {
                use distributed_actor::{Context, distributed_actor};
                use serde::{Deserialize, Serialize};

                #[derive(Default, Serialize, Deserialize)]
                pub(crate) struct Book {
                    pub(crate) title: Option<String>,
                    $(pub(crate) $added: Option<u8>,)?
                }

                #[derive(Default, Serialize, Deserialize)]
                pub(crate) struct Shelf(u32);

                #[distributed_actor]
                impl Shelf {
                    #[distributed]
                    pub(crate) fn put(&mut self, _book: Book, _row: Option<u8> $(, $added: Option<u8>)?) -> u32 {
                        $(let _ = $added;)?
                        self.0 += 1;
                        self.0
                    }

                    #[distributed]
                    pub(crate) fn lend(&mut self, #[ctx] ctx: &Context<Self>) {
                        $(let $added = None;)?
                        ctx.post(ctx.entity::<Shelf>("far").put(Book::default(), None $(, $added)?)).then(Self::reply_lent());
                    }

                    #[on_reply]
                    fn lent(&mut self, count: u32) {
                        self.0 += 100 * count;
                    }
                }
            }
        };
    }
    shelf!(before);
    shelf!(after, added);
}

#[tokio::test(start_paused = true)]
async fn a_type_that_moves_to_another_module_keeps_its_states_and_its_open_posts() {
    use moved::{after, before};
    let store = Tripwire::default();
    let node = Node::builder().entities::<before::Shelf>("Shelf", store.clone()).start().await.unwrap();
    node.entity::<before::Shelf>("far").put(before::Book::default(), None).await.unwrap();
    store.trip(1, false);
    node.entity::<before::Shelf>("near").lend().await.unwrap();
    node.close();
    store.seen(|seen| seen.trip = None);
    let node = Node::builder().entities::<after::Shelf>("Shelf", store.clone()).start().await.unwrap();
    crate::posts::settled(&store).await;
    assert_eq!(node.entity::<after::Shelf>("near").put(after::Book::default(), None, None).await, Ok(201));
}

#[tokio::test(start_paused = true)]
async fn a_key_survives_an_upgrade_that_adds_an_optional_parameter_and_an_optional_field() {
    use moved::{after, before};
    let store = Tripwire::default();
    let node = Node::builder().entities::<before::Shelf>("Shelf", store.clone()).start().await.unwrap();
    let shelf = node.entity::<before::Shelf>("1");
    assert_eq!(shelf.put(before::Book::default(), None).exactly_once().key("a").await, Ok(1));
    assert_eq!(shelf.put(before::Book::default(), Some(1)).exactly_once().key("b").await, Ok(2));
    node.shutdown().await;
    let node = Node::builder().entities::<after::Shelf>("Shelf", store).start().await.unwrap();
    let shelf = node.entity::<after::Shelf>("1");
    let put = |key, field, row, added| {
        shelf.put(after::Book { title: None, added: field }, row, added).exactly_once().key(key)
    };
    assert_eq!((put("a", None, None, None).await, put("b", None, Some(1), None).await), (Ok(1), Ok(2)));
    for other in [put("a", Some(1), None, None), put("a", None, None, Some(1)), put("b", None, None, Some(1))] {
        assert!(other.await.unwrap_err().to_string().contains("used before"));
    }
}

async fn old_node(store: &Tripwire) -> Node {
    Node::builder().entities::<old::Depot>("Depot", store.clone()).start().await.unwrap()
}

async fn new_node(store: &Tripwire) -> Node {
    let depots = Entities::new(store.clone()).remove_field("color");
    Node::builder().entities::<new::Depot>("Depot", depots).start().await.unwrap()
}

#[tokio::test(start_paused = true)]
async fn arguments_and_results_of_another_version_are_bridged() {
    for has_run in [false, true] {
        let store = Tripwire::default();
        let node = old_node(&store).await;
        if !has_run {
            store.trip(1, false);
        }
        node.entity::<old::Depot>("near").ship().await.unwrap();
        sleep(Duration::from_millis(10)).await;
        assert_eq!(store.seen(|seen| seen.records.contains_key("far")), has_run);
        node.close();
        let node = new_node(&store).await;
        let near = node.entity::<new::Depot>("near");
        until("the reply arrives", async || !near.events().await.unwrap().is_empty()).await;
        assert_eq!(near.events().await.unwrap(), ["3 4 false"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_post_to_a_method_that_is_gone_waits_for_a_version_that_has_it() {
    let store = Tripwire::default();
    let node = old_node(&store).await;
    store.trip(1, false);
    node.entity::<old::Depot>("near").ship_by_air().await.unwrap();
    node.close();
    let node = new_node(&store).await;
    sleep(Duration::from_secs(200)).await;
    node.shutdown().await;
    let node = old_node(&store).await;
    let far = node.entity::<old::Depot>("far");
    until("the post arrives", async || !far.events().await.unwrap().is_empty()).await;
    assert_eq!(far.events().await.unwrap(), ["flown"]);
}

#[tokio::test(start_paused = true)]
async fn a_row_with_posts_has_format_3() {
    let store = Tripwire::default();
    let node = purses(store.clone()).await;
    purse(&node, "anna").donate("ben".into(), Duration::from_secs(100)).await.unwrap();
    let bytes = store.record("anna").bytes;
    let refusal = actor_entity::__fuzz::Records::read::<Purse>(&bytes).unwrap_err();
    assert!(refusal.contains("has format 3"), "{refusal}");
}

/// Runs all entities here, and reaches no receiver.
struct Island;

impl Placement for Island {
    fn is_here(&self, _: &EntityId) -> bool {
        true
    }

    fn refusal(&self, _: &EntityId) -> Option<String> {
        None
    }

    fn lets_go(&self, _: &EntityId, _: NodeId) -> BoxFuture<'static, bool> {
        Box::pin(async { true })
    }
}

#[tokio::test(start_paused = true)]
async fn a_host_reports_the_posts_that_fail() {
    let store = Tripwire::default();
    let node = purses(store.clone()).await;
    store.trip(1, false);
    purse(&node, "anna").pay("ben".into(), 1).await.unwrap();
    node.close();
    let node = Node::builder().start().await.unwrap();
    let host = Host::<Purse>::new(&node, node.id(), store.into(), std::sync::Arc::new(Island));
    sleep(Duration::from_secs(20)).await;
    let [post] = &host.store_report().failing_posts[..] else { panic!("{:?}", host.store_report()) };
    assert_eq!((post.sender.key(), &*post.receiver), ("anna", "Purse/ben"));
    assert!(
        post.method.ends_with("Purse::deposit") && post.attempts > 3 && post.error.contains("Purse/ben"),
        "{post:?}"
    );
    host.close();
}
