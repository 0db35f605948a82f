//! What a caller learns of a method that has run, and whose change was not saved.

use std::{
    assert_matches,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering::SeqCst},
    },
    time::Duration,
};

use actor_testkit::{CapturedLog, Network, alone_in_virtual_time, in_own_process};
use distributed_actor::{
    ActorRef, CallError, Context, MemoryStore, Node, NodeBuilder, NodeId, Outcome, SystemError, distributed_actor,
    entities::{Claim, Claimed, Entities, EntityId, StateStore},
    error::Code,
};
use serde::{Deserialize, Serialize, Serializer, ser::Error as _};
use tokio::time::sleep;

/// Counts what has happened outside of the store.
#[derive(Clone, Default)]
struct Charges(Arc<AtomicU32>);

struct Bank(Charges);

#[distributed_actor]
impl Bank {
    #[distributed]
    fn charge(&self) {
        self.0.0.fetch_add(1, SeqCst);
    }
}

struct Job(Charges);

#[distributed_actor]
impl Job {
    #[on_start]
    fn charge(&mut self) {
        self.0.0.fetch_add(1, SeqCst);
    }
}

/// Why a change is refused.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
enum Flaw {
    None,
    FullOutbox,
    LongKey,
    UnwritableState,
}

/// How a method that is no `async fn` reaches the bank.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
enum Way {
    Message,
    Task,
    Actor,
}

#[derive(Default, Serialize, Deserialize)]
struct Order {
    #[serde(serialize_with = "unless_broken")]
    payments: u32,
}

fn unless_broken<S: Serializer>(payments: &u32, serializer: S) -> Result<S::Ok, S::Error> {
    if *payments == u32::MAX { Err(S::Error::custom("it is broken")) } else { payments.serialize(serializer) }
}

#[distributed_actor]
impl Order {
    #[distributed]
    async fn pay(&mut self, #[ctx] ctx: &Context<Self>, flaw: Flaw) {
        ctx.system().service::<Bank>(ctx.system().address(), "bank").unwrap().charge().await.unwrap();
        self.book(ctx, flaw);
    }

    #[distributed]
    fn pay_later(&mut self, #[ctx] ctx: &Context<Self>, way: Way, flaw: Flaw) {
        let charges = ctx.get::<Charges>().clone();
        match way {
            Way::Message => ctx.system().spawn(Bank(charges)).charge().send().unwrap(),
            Way::Actor => drop(ctx.system().spawn(Job(charges))),
            Way::Task => drop(ctx.spawn_task(async move { _ = charges.0.fetch_add(1, SeqCst) })),
        }
        self.book(ctx, flaw);
    }

    #[distributed]
    fn book(&mut self, #[ctx] ctx: &Context<Self>, flaw: Flaw) {
        self.payments += 1;
        match flaw {
            Flaw::None => {}
            Flaw::FullOutbox => (0..1001).for_each(|_| _ = ctx.post(ctx.entity::<Self>("other").payments())),
            Flaw::LongKey => _ = ctx.post(ctx.entity::<Self>("k".repeat(2000)).payments()),
            Flaw::UnwritableState => self.payments = u32::MAX,
        }
    }

    #[distributed]
    fn payments(&self) -> u32 {
        self.payments
    }
}

struct Shop {
    host: Node,
    store: MemoryStore,
    charges: Charges,
    /// A reference on the host, and one on another node.
    orders: [ActorRef<Order>; 2],
}

impl Shop {
    async fn open(build: fn(NodeBuilder) -> NodeBuilder) -> Self {
        let network = Network::seeded(1);
        let store = MemoryStore::new();
        let charges = Charges::default();
        let orders = Entities::new(store.clone()).open_to_guests().guest_methods(["pay"]);
        let host =
            network.node_with(|node| build(node).provide(charges.clone()).entities::<Order>("Order", orders)).await;
        host.register("bank", &host.spawn(Bank(charges.clone()))).unwrap();
        let orders = [host.entity("a"), network.node().await.entity("a")];
        Self { host, store, charges, orders }
    }

    /// Returns the number of charges since the last call.
    async fn take_charges(&self) -> u32 {
        sleep(Duration::from_millis(100)).await;
        self.charges.0.swap(0, SeqCst)
    }

    /// Lets another node claim the loaded order, so that the host cannot save its next change.
    async fn take_over(&self) {
        self.host.entity::<Order>("a").book(Flaw::None).await.unwrap();
        let claim = async |replaces| {
            let claims = vec![Claim { id: EntityId::new("Order", "a"), replaces }];
            self.store.claim(NodeId::from_bits(1), claims).await.unwrap().remove(0)
        };
        let Claimed::Held { epoch, .. } = claim(None).await else { panic!("the order is not loaded") };
        assert_matches!(claim(Some(epoch)).await, Claimed::Won { .. });
    }
}

fn failure(result: Result<(), CallError>) -> SystemError {
    result.unwrap_err().into()
}

#[tokio::test(start_paused = true)]
async fn an_async_method_whose_change_is_refused_has_the_outcome_unknown_and_is_not_repeated() {
    let shop = Shop::open(|node| node).await;
    for order in &shop.orders {
        for (flaw, cause) in
            [(Flaw::FullOutbox, "1001 open posts"), (Flaw::LongKey, "1024"), (Flaw::UnwritableState, "broken")]
        {
            let plain = failure(order.pay(flaw).await);
            let once = failure(order.pay(flaw).exactly_once().await);
            let keyed = failure(order.pay(flaw).exactly_once().key("order-1001").await);
            for error in [plain, once, keyed] {
                assert_eq!((error.outcome(), error.code()), (Outcome::Unknown, Code::Aborted), "{error}");
                assert!(error.to_string().contains(cause) && !error.to_string().contains("did not run"), "{error}");
            }
            assert_eq!((shop.take_charges().await, order.payments().await), (3, Ok(0)), "{flaw:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_guest_learns_that_the_change_was_refused_but_not_why() {
    let shop = Shop::open(NodeBuilder::guests).await;
    let error = failure(shop.orders[1].pay(Flaw::UnwritableState).exactly_once().await);
    assert_eq!((error.outcome(), error.code(), shop.take_charges().await), (Outcome::Unknown, Code::Aborted, 1));
    assert!(error.to_string().contains("was not saved") && !error.to_string().contains("broken"), "{error}");
}

async fn check_plain_methods() {
    let shop = Shop::open(|node| node).await;
    for order in &shop.orders {
        for way in [Way::Message, Way::Task, Way::Actor] {
            let error = failure(order.pay_later(way, Flaw::FullOutbox).exactly_once().await);
            assert_eq!(error.outcome(), Outcome::Unknown, "{way:?}: {error}");
            assert!(shop.take_charges().await <= 1, "{way:?}");
        }
        assert_matches!(failure(order.book(Flaw::FullOutbox).await), SystemError::Overloaded { .. });
    }
}

#[tokio::test(start_paused = true)]
async fn a_plain_method_counts_as_run_only_if_it_has_sent_something() {
    check_plain_methods().await;
}

#[test]
fn a_message_is_also_noticed_in_the_span_of_a_call() {
    in_own_process(|| {
        alone_in_virtual_time(async {
            let _log = CapturedLog::start();
            check_plain_methods().await;
        });
    });
}

#[tokio::test(start_paused = true)]
async fn a_change_that_is_lost_to_another_owner_is_unknown_and_exactly_once_repeats_it() {
    let shop = Shop::open(|node| node).await;
    for order in &shop.orders {
        shop.take_over().await;
        assert_matches!(failure(order.pay(Flaw::None).await), SystemError::Storage { outcome: Outcome::Unknown, .. });
        shop.take_over().await;
        let sent = order.pay_later(Way::Message, Flaw::None).await;
        assert_matches!(failure(sent), SystemError::Storage { outcome: Outcome::Unknown, .. });
        shop.take_over().await;
        let plain = order.book(Flaw::None).await;
        assert_matches!(failure(plain), SystemError::Storage { outcome: Outcome::NotExecuted, .. });
        assert_eq!(shop.take_charges().await, 2);

        shop.take_over().await;
        let before = order.payments().await.unwrap();
        assert_eq!(order.pay(Flaw::None).exactly_once().await, Ok(()));
        assert_eq!((shop.take_charges().await, order.payments().await), (2, Ok(before + 1)));
    }
}
