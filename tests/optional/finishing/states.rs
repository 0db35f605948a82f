//! Each kind of caller leaves an actor in the same state, whenever it gives up.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use actor_testkit::{LoopbackSystem, Network, seeds};
use axum::{body::Body, http::Request};
use distributed_actor::{
    ActorRef, Delegated, Node, distributed_actor,
    gateway::Gateway,
    intercept::{Ended, Intercepted, Interceptor, Rejection},
};
use tokio::time::{sleep, timeout};
use tower::ServiceExt as _;

use super::{MS, SECOND};

const PAYMENT: Duration = Duration::from_millis(100);
const METHODS: [&str; 4] = ["buy", "buy_shared", "buy_later", "buy_elsewhere"];

/// How many items were taken, and how many were sold.
#[derive(Clone, Default)]
struct Books(Arc<Mutex<(u32, u32)>>);

impl Books {
    async fn sell(self) {
        self.0.lock().unwrap().0 += 1;
        sleep(PAYMENT).await;
        self.0.lock().unwrap().1 += 1;
    }

    fn take(&self) -> (u32, u32) {
        std::mem::take(&mut self.0.lock().unwrap())
    }
}

macro_rules! shop {
    ($name:ident, $system:ty) => {
        #[derive(Clone)]
        struct $name {
            books: Books,
            partner: Option<ActorRef<$name>>,
        }

        #[distributed_actor(system = $system)]
        impl $name {
            #[distributed]
            async fn buy(&self) {
                self.books.clone().sell().await;
            }

            #[distributed]
            async fn buy_shared(&self) {
                self.books.clone().sell().await;
            }

            #[distributed]
            fn buy_later(&self) -> Delegated<()> {
                Delegated::new(self.books.clone().sell())
            }

            #[distributed]
            fn buy_elsewhere(&self) -> Delegated<()> {
                Delegated::to(self.partner.as_ref().unwrap().buy())
            }

            #[distributed(cancellable)]
            async fn browse(&self) {
                self.books.clone().sell().await;
            }

            #[distributed(cancellable)]
            fn browse_later(&self) -> Delegated<()> {
                Delegated::new(self.books.clone().sell())
            }

            #[distributed]
            fn browse_elsewhere(&self) -> Delegated<()> {
                Delegated::to(self.partner.as_ref().unwrap().browse())
            }
        }
    };
}

shop!(Shop, Node);
shop!(Kiosk, LoopbackSystem);

/// Calls a method, and gives up after `$patience`: by the call's timeout, or by dropping it.
macro_rules! give_up {
    ($shop:expr, $method:expr, $patience:expr, $drops:expr) => {
        give_up!($shop, $method, $patience, $drops; buy buy_shared buy_later buy_elsewhere browse browse_later browse_elsewhere)
    };
    ($shop:expr, $method:expr, $patience:expr, $drops:expr; $($name:ident)*) => {
        match $method {
            $(
                stringify!($name) if $drops => assert!(timeout($patience, $shop.$name()).await.is_err()),
                stringify!($name) => assert!($shop.$name().timeout($patience).await.is_err()),
            )*
            other => panic!("no method {other}"),
        }
    };
}

struct Pause;

impl Interceptor for Pause {
    async fn around(&self, mut call: Intercepted) -> Result<Ended, Rejection> {
        sleep(MS).await;
        Ok(call.run().await)
    }
}

fn open(node: &Node, books: &Books) -> Shop {
    Shop { books: books.clone(), partner: Some(node.spawn(Shop { books: books.clone(), partner: None })) }
}

#[tokio::test(start_paused = true)]
async fn local_and_remote_callers_leave_the_same_state_whenever_they_give_up() {
    for seed in seeds(24) {
        let network = Network::seeded(seed);
        network.latency(MS);
        let server = network.node_with(|node| if seed % 2 == 0 { node } else { node.intercept(Pause) }).await;
        let client = network.node_with(|node| node).await;
        let books = Books::default();
        let shop = open(&server, &books);
        let near = match seed % 3 {
            0 => server.spawn(shop),
            1 => server.spawn_pool(2, move || shop.clone()),
            _ => server.spawn_cloned(shop),
        };
        server.register("shop", &near).unwrap();
        let far: ActorRef<Shop> = client.lookup(server.address(), "shop").await.unwrap();
        let patience = (10 + (seed % 85) as u32 * 37 % 85) * MS;
        for (shop, drops) in [(&near, false), (&near, true), (&far, false), (&far, true)] {
            for method in METHODS.into_iter().chain(["browse", "browse_later", "browse_elsewhere"]) {
                give_up!(shop, method, patience, drops);
                sleep(SECOND).await;
                let sold = u32::from(METHODS.contains(&method));
                assert_eq!(books.take(), (1, sold), "seed {seed}, {method}, {shop:?}, drops: {drops}");
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_method_ends_although_its_client_has_exited() {
    let network = Network::seeded(1);
    let server = network.node_with(|node| node).await;
    let books = Books::default();
    server.register("shop", &server.spawn_cloned(open(&server, &books))).unwrap();
    for method in METHODS {
        let client = network.node_with(|node| node).await;
        let shop: ActorRef<Shop> = client.lookup(server.address(), "shop").await.unwrap();
        let exits = async {
            sleep(20 * MS).await;
            network.crash(&client);
        };
        tokio::join!(exits, async { give_up!(shop, method, 50 * MS, false) });
        sleep(SECOND).await;
        assert_eq!(books.take(), (1, 1), "{method}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_method_ends_although_the_client_of_a_gateway_has_given_up() {
    let node = Node::builder().start().await.unwrap();
    let books = Books::default();
    let shop = node.spawn(open(&node, &books));
    node.register("shop", &shop).unwrap();
    let gateway = Gateway::new(&node).expose("shop").expose_actor("reference", &shop);
    let gateway = gateway.bearer_token("secret").into_service().unwrap();
    for (name, drops) in [("shop", false), ("shop", true), ("reference", false), ("reference", true)] {
        for method in METHODS {
            let request = Request::post(format!("/{name}/{method}"))
                .header("authorization", "Bearer secret")
                .header("content-type", "application/json")
                .header("grpc-timeout", if drops { "10S" } else { "30m" });
            let response = timeout(50 * MS, gateway.clone().oneshot(request.body(Body::from("{}")).unwrap())).await;
            let status = response.ok().map(|response| response.unwrap().status().as_u16());
            sleep(SECOND).await;
            assert_eq!((status, books.take()), (if drops { None } else { Some(504) }, (1, 1)), "{name}/{method}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_method_runs_to_its_end_on_another_actor_system() {
    let system = LoopbackSystem::new();
    let books = Books::default();
    let partner = Some(system.spawn(Kiosk { books: books.clone(), partner: None }));
    let near = system.spawn(Kiosk { books: books.clone(), partner });
    let far = ActorRef::<Kiosk>::remote(&system, *near.id());
    for drops in [false, true] {
        for method in METHODS {
            give_up!(far, method, 30 * MS, drops);
            sleep(SECOND).await;
            assert_eq!(books.take(), (1, 1), "{method}, drops: {drops}");
        }
    }
}
