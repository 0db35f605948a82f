//! The references that guests pass to supervisors, and those that they get from entities.

use std::{assert_matches, fmt::Debug, time::Duration};

use actor_testkit::Network;
use distributed_actor::{
    ActorRef, CallError, Context, MemoryStore, Node, NodeBuilder, SystemError, distributed_actor, entities::Entities,
    supervision::Supervisor,
};
use serde::{Deserialize, Serialize};
use tokio::{
    sync::mpsc::unbounded_channel,
    time::{Instant, sleep},
};

#[derive(Default)]
struct Cart(u32);

#[distributed_actor]
impl Cart {
    #[distributed]
    fn add(&mut self) -> u32 {
        self.0 += 1;
        self.0
    }
}

/// An entity that is closed to guests.
#[derive(Default, Serialize, Deserialize)]
struct Account(u32);

#[distributed_actor]
impl Account {
    #[distributed]
    fn deposit(&mut self) -> u32 {
        self.0 += 1;
        self.0
    }
}

/// An entity that is open to guests.
#[derive(Default, Serialize, Deserialize)]
struct Shop {
    cart: Option<ActorRef<Cart>>,
    visits: u32,
}

#[distributed_actor]
impl Shop {
    #[distributed]
    fn set(&mut self, cart: ActorRef<Cart>) {
        self.cart = Some(cart);
    }

    #[distributed]
    fn visit(&mut self, #[ctx] ctx: &Context<Self>) -> (u32, Option<ActorRef<Cart>>, ActorRef<Account>) {
        self.visits += 1;
        (self.visits, self.cart.clone(), ctx.system().entity("anna"))
    }

    #[distributed]
    async fn pay(&self, account: ActorRef<Account>) -> Option<u32> {
        account.deposit().await.ok()
    }

    #[distributed]
    async fn fill(&self, cart: ActorRef<Cart>) -> Option<u32> {
        cart.add().await.ok()
    }
}

async fn start_shop(network: &Network) -> Node {
    let store = MemoryStore::new();
    let open = Entities::new(store.clone()).open_to_guests().guest_methods(["set", "visit", "pay", "fill"]);
    let hosting = |node: NodeBuilder| {
        let node = node.guests().admit(|call| Ok::<_, &str>(call.user("anna")));
        node.entities::<Shop>("Shop", open).entities::<Account>("Account", store)
    };
    network.node_with(hosting).await
}

async fn enter(network: &Network, server: &Node) -> (Node, ActorRef<Shop>) {
    let guest = network.node().await;
    guest.connect(server.address()).await.unwrap();
    let shop = guest.entity("main");
    (guest, shop)
}

#[track_caller]
fn assert_lacks_trust<T: Debug, E: Debug>(result: Result<T, E>) {
    let error = format!("{:?}", result.unwrap_err());
    assert!(error.contains("a guest may pass only") && error.contains("`NodeBuilder::trust`"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_dynamic_supervisor_gives_its_child_only_references_that_the_guest_may_pass() {
    let network = Network::seeded(1);
    let server = start_shop(&network).await;
    let (given, mut received) = unbounded_channel();
    let factory = move |cart: ActorRef<Cart>| {
        given.send(cart).unwrap();
        Cart::default
    };
    let tree = Supervisor::dynamic(factory).open_to_peers().start(&server).await.unwrap();
    server.register("helpers", tree.actor()).unwrap();
    server.entity::<Shop>("main").set(server.spawn(Cart::default())).await.unwrap();
    let (anna, annas_shop) = enter(&network, &server).await;
    let (ben, _) = enter(&network, &server).await;
    let cart = annas_shop.visit().await.unwrap().1.unwrap();

    let start = async |guest: &Node, passed: ActorRef<Cart>| {
        let helpers: ActorRef<Supervisor<Node>> = guest.lookup(server.address(), "helpers").await.unwrap();
        Supervisor::start_at::<Cart, ActorRef<Cart>>(&helpers, &passed).await
    };
    assert_lacks_trust(start(&ben, ben.resolve(cart.id()).unwrap()).await);
    for (guest, passed, expected) in [(&anna, cart.clone(), 1), (&ben, ben.spawn(Cart(10)), 11)] {
        start(guest, passed.clone()).await.unwrap();
        assert_eq!(received.recv().await.unwrap().add().await, Ok(expected));
    }
}

#[tokio::test(start_paused = true)]
async fn a_guest_passes_back_an_entity_for_as_long_as_it_holds_it_and_never_calls_it() {
    let network = Network::seeded(1);
    let server = start_shop(&network).await;
    let (anna, shop) = enter(&network, &server).await;
    let (ben, bens_shop) = enter(&network, &server).await;
    let (_, _, account) = shop.visit().await.unwrap();
    assert_eq!(shop.pay(account.clone()).await, Ok(Some(1)));
    assert_matches!(account.deposit().await, Err(CallError::System(SystemError::Unauthorized { .. })));
    assert_lacks_trust(shop.pay(anna.entity("ben")).await);
    assert_lacks_trust(bens_shop.pay(ben.entity("anna")).await);

    sleep(Duration::from_mins(10)).await;
    network.reset(&anna, &server);
    sleep(Duration::from_secs(1)).await;
    assert_eq!(shop.pay(account.clone()).await, Ok(Some(2)));

    drop(account);
    sleep(Duration::from_secs(200)).await;
    assert_lacks_trust(shop.pay(anna.entity("anna")).await);

    let (_, _, account) = shop.visit().await.unwrap();
    assert!(server.dismiss(anna.id()));
    sleep(Duration::from_secs(1)).await;
    assert_lacks_trust(shop.pay(account).await);
}

#[tokio::test(start_paused = true)]
async fn a_repeated_result_gives_a_guest_its_references_again() {
    let network = Network::seeded(1);
    let server = start_shop(&network).await;
    let backend = network.node().await;
    backend.register("cart", &backend.spawn(Cart::default())).unwrap();
    let carts =
        [("near", server.spawn(Cart::default())), ("far", server.lookup(backend.address(), "cart").await.unwrap())];
    let (guest, shop) = enter(&network, &server).await;
    let mut payments = 0;
    for (visit, (key, cart)) in (1..).zip(&carts) {
        server.entity::<Shop>("main").set(cart.clone()).await.unwrap();
        for round in 1..4 {
            let (visits, given, account) = shop.visit().exactly_once().key(key).await.unwrap();
            let given = given.unwrap();
            payments += 1;
            assert_eq!(visits, visit);
            assert_eq!(shop.pay(account).await, Ok(Some(payments)));
            if *key == "near" {
                assert_eq!(given.add().await, Ok(round));
            } else {
                assert_eq!(shop.fill(given).await, Ok(Some(round)));
            }
            // The guest comes back without any rights.
            assert!(server.dismiss(guest.id()));
            sleep(Duration::from_secs(1)).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_repeated_reference_keeps_its_actor_alive_for_a_trusted_peer() {
    let network = Network::seeded(1);
    let server = network.node_with(|node| node.entities::<Shop>("Shop", MemoryStore::new())).await;
    let client = network.node().await;
    let here = server.entity::<Shop>("main");
    let shop = client.entity::<Shop>("main");
    here.set(server.spawn(Cart::default())).await.unwrap();
    drop(shop.visit().exactly_once().key("first").await.unwrap());
    sleep(Duration::from_secs(1)).await;
    let cart = shop.visit().exactly_once().key("first").await.unwrap().1.unwrap();
    here.set(server.spawn(Cart::default())).await.unwrap();
    sleep(Duration::from_secs(200)).await;
    assert_eq!(cart.add().await, Ok(1));
}

#[tokio::test(start_paused = true)]
async fn an_entity_on_another_member_is_refused_at_once_until_the_guest_connects_there() {
    let network = Network::seeded(1);
    let store = MemoryStore::new();
    let mut members = Vec::new();
    for number in 0..2 {
        let open = Entities::new(store.clone()).open_to_guests().guest_methods(["set", "visit", "pay", "fill"]);
        let build = |node: distributed_actor::NodeBuilder| {
            node.guests().listen(format!("sim://member{number}")).join(["sim://member0"]).entities::<Shop>("Shop", open)
        };
        members.push(network.node_with(build).await);
    }
    for member in &members {
        member.cluster().wait_until(|view| view.alive() == 2, Duration::from_secs(30)).await.unwrap();
    }
    let (guest, _) = enter(&network, &members[0]).await;
    let begun = Instant::now();
    let mut elsewhere = Vec::new();
    for key in 0..20 {
        let shop = guest.entity::<Shop>(key.to_string());
        let Err(CallError::System(error)) = shop.visit().await else { continue };
        assert_matches!(&error, SystemError::BadAddress { why, .. } if why.contains("another member"));
        assert_eq!(shop.visit().exactly_once().await.unwrap_err(), CallError::System(error));
        elsewhere.push(shop);
    }
    assert!((1..20).contains(&elsewhere.len()) && begun.elapsed() < Duration::from_secs(2), "{:?}", begun.elapsed());
    guest.connect(members[1].address()).await.unwrap();
    for shop in elsewhere {
        assert_eq!(shop.visit().await.unwrap().0, 1);
    }
}
