//! This project, with a node's defaults. Only the limits on connections are raised.

use bytes::Bytes;
use distributed_actor::{ActorRef, Limits, Node, distributed_actor, transport::stream_connection};
use tokio::net::TcpStream;

use super::callee::{Callee, Order, TIMER};
use crate::subject::Kept;

struct Desk;

#[distributed_actor]
impl Desk {
    #[distributed]
    fn echo(&mut self, body: Bytes) -> Bytes {
        body
    }
}

struct Orders;

#[distributed_actor(reentrant)]
impl Orders {
    #[distributed]
    async fn store(&self, order: Order) -> Order {
        tokio::time::sleep(TIMER).await;
        order
    }
}

#[derive(Clone)]
pub(crate) struct Ours {
    desk: ActorRef<Desk>,
    orders: ActorRef<Orders>,
}

impl Callee for Ours {
    async fn serve() -> (String, Kept) {
        let mut limits = Limits::default();
        limits.connections_per_listener_max = 20_000;
        limits.connections_per_address_max = 20_000;
        let node = Node::builder().limits(limits).listen("tcp://127.0.0.1:0").start().await.unwrap();
        node.register("desk", &node.spawn(Desk)).unwrap();
        node.register("orders", &node.spawn(Orders)).unwrap();
        (node.address().to_string(), Box::new(node))
    }

    async fn connect(address: String) -> Self {
        let node = Node::builder().start().await.unwrap();
        let desk = node.lookup(&address, "desk").await.unwrap();
        Self { desk, orders: node.lookup(&address, "orders").await.unwrap() }
    }

    /// A node cannot see where a given stream leads, so it keeps the checksums.
    async fn connect_checked(address: String) -> Self {
        let socket = TcpStream::connect(address.trim_start_matches("tcp://")).await.unwrap();
        socket.set_nodelay(true).unwrap();
        let node = Node::builder().start().await.unwrap();
        let (reader, writer) = socket.into_split();
        let server = node.connect_over(stream_connection(reader, writer, address, false)).await.unwrap();
        let desk = node.lookup(&server, "desk").await.unwrap();
        Self { desk, orders: node.lookup(&server, "orders").await.unwrap() }
    }

    async fn echo(&self, body: Bytes) -> Bytes {
        self.desk.echo(body).await.unwrap()
    }

    async fn store(&self, order: Order) -> u64 {
        self.orders.store(order).await.unwrap().id
    }
}
