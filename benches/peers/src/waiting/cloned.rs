//! This project, with one server that is cloned for each call. Its methods are those of tarpc's server.

use bytes::Bytes;
use distributed_actor::{ActorRef, Node, distributed_actor};

use super::callee::{Callee, Kind, Order, TIMER};
use crate::subject::Kept;

#[derive(Clone)]
struct ClonedDesk;

#[distributed_actor]
impl ClonedDesk {
    #[distributed]
    async fn echo(&self, body: Bytes) -> Bytes {
        body
    }

    #[distributed]
    async fn wait(&self, body: Bytes) -> Bytes {
        tokio::task::yield_now().await;
        body
    }

    #[distributed]
    async fn store(&self, order: Order) -> Order {
        tokio::time::sleep(TIMER).await;
        order
    }
}

#[derive(Clone)]
pub(crate) struct Cloned(ActorRef<ClonedDesk>);

impl Callee for Cloned {
    async fn serve() -> (String, Kept) {
        let node = Node::builder().listen("tcp://127.0.0.1:0").start().await.unwrap();
        node.register("desk", &node.spawn_cloned(ClonedDesk)).unwrap();
        (node.address().to_string(), Box::new(node))
    }

    async fn connect(address: String, callees: usize) -> Vec<Self> {
        let node = Node::builder().start().await.unwrap();
        vec![Self(node.lookup(&address, "desk").await.unwrap()); callees]
    }

    async fn echo(&self, kind: Kind, body: Bytes) -> Bytes {
        match kind {
            Kind::Plain | Kind::Async => self.0.echo(body).await.unwrap(),
            Kind::Waits => self.0.wait(body).await.unwrap(),
        }
    }

    async fn store(&self, order: Order) -> u64 {
        self.0.store(order).await.unwrap().id
    }
}
