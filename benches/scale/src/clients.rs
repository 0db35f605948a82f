//! A server with many clients or guests. Each has a cart there, and has left a callback.

use std::time::Duration;

use actor_testkit::Network;
use distributed_actor::{ActorRef, Context, Limits, Node, NodeBuilder, distributed_actor};
use tokio::time::sleep;

use crate::{
    Outcome,
    actors::Worker,
    meter::{Limit, Meter, settle, until},
};

const ADDRESS: &str = "mem://shop";
/// How many guests join a server that holds many callbacks, and how many guests have left those.
const NEWCOMERS: usize = 200;
const REGULARS: usize = 100;

#[derive(Default)]
struct Shop {
    callbacks: Vec<ActorRef<Worker>>,
}

#[distributed_actor]
impl Shop {
    /// Keeps the callbacks, and returns a cart.
    #[distributed]
    fn enter(&mut self, #[ctx] ctx: &Context<Self>, callbacks: Vec<ActorRef<Worker>>) -> ActorRef<Worker> {
        self.callbacks.extend(callbacks);
        ctx.system().spawn(Worker)
    }

    #[distributed]
    fn greet(&self) {}
}

struct Client {
    node: Node,
    shop: ActorRef<Shop>,
    cart: Option<ActorRef<Worker>>,
}

pub(crate) async fn trusted(meter: &mut Meter, size: usize) -> Outcome {
    come_and_go(meter, size, listening().trust(|_| true)).await
}

pub(crate) async fn guests(meter: &mut Meter, size: usize) -> Outcome {
    come_and_go(meter, size, listening()).await
}

/// Measures what it costs for `size` clients to join a server, and then to leave until all their carts have ended.
async fn come_and_go(meter: &mut Meter, size: usize, builder: NodeBuilder) -> Outcome {
    let server = builder.start().await?;
    open_shop(&server)?;

    meter.begin()?;
    let clients = Client::many(&server, size, 1).await?;
    meter.end("join", size)?;

    meter.begin()?;
    for client in clients {
        client.node.shutdown().await;
    }
    until("all carts have ended", || server.actor_count() == 1).await?;
    meter.end("leave", size)?;
    server.shutdown().await;
    Ok(())
}

/// Guests join a server that holds `size` callbacks.
pub(crate) async fn callbacks(meter: &mut Meter, size: usize) -> Outcome {
    let server = listening().start().await?;
    open_shop(&server)?;
    let _regulars = Client::many(&server, REGULARS, size / REGULARS).await?;
    settle().await;

    meter.begin()?;
    let _newcomers = Client::many(&server, NEWCOMERS, 1).await?;
    meter.end("join", NEWCOMERS)?;
    server.shutdown().await;
    Ok(())
}

/// Guests drop their carts while they have no connection, and come back.
pub(crate) async fn carts(meter: &mut Meter, size: usize) -> Outcome {
    let network = Network::seeded(1);
    network.latency(Duration::from_millis(100));
    let server = network.node_with(NodeBuilder::guests).await;
    open_shop(&server)?;
    let mut guests = Vec::new();
    for _ in 0..size {
        guests.push(Client::enter(network.node().await, &server, 0).await?);
    }

    network.pause(&server);
    for guest in &mut guests {
        network.reset(&server, &guest.node);
    }
    settle().await;
    for guest in &mut guests {
        drop(guest.cart.take());
    }
    sleep(Duration::from_secs(2)).await;
    network.resume(&server);
    for guest in &guests {
        let shop = guest.shop.clone();
        tokio::spawn(async move { shop.greet().await });
    }
    let time = until("all carts have ended", || server.actor_count() == 1).await?;
    // A lost release is made up for when the node next asks its peers, which it does every 30 s, and all at once.
    meter.record("time", time.as_secs_f64(), Limit::AtMost(32.0));
    Ok(())
}

fn listening() -> NodeBuilder {
    let mut limits = Limits::default();
    limits.connections_per_listener_max = 20_000;
    limits.connections_per_address_max = 20_000;
    Node::builder().limits(limits).listen(ADDRESS)
}

fn open_shop(server: &Node) -> Outcome {
    server.register("shop", &server.spawn(Shop::default()))?;
    Ok(())
}

impl Client {
    async fn many(server: &Node, count: usize, callbacks: usize) -> Outcome<Vec<Self>> {
        let mut clients = Vec::new();
        for _ in 0..count {
            clients.push(Self::enter(Node::builder().start().await?, server, callbacks).await?);
        }
        Ok(clients)
    }

    async fn enter(node: Node, server: &Node, callbacks: usize) -> Outcome<Self> {
        let shop: ActorRef<Shop> = node.service(server.address(), "shop")?;
        let callbacks = (0..callbacks).map(|_| node.spawn(Worker)).collect();
        let cart = shop.enter(callbacks).await?;
        Ok(Self { node, shop, cart: Some(cart) })
    }
}
