//! This project, with a node's defaults.

use distributed_actor::{ActorRef, Node, distributed_actor};

use super::{Client, Frontend};

struct Asker(Client);

#[distributed_actor]
impl Asker {
    #[distributed]
    async fn ask(&mut self, n: u64) -> u64 {
        self.0.ask(n).await
    }
}

#[derive(Clone)]
pub(crate) struct Ours(ActorRef<Asker>);

impl Frontend for Ours {
    type Host = Node;

    async fn host() -> Node {
        Node::builder().start().await.unwrap()
    }

    async fn spawn(node: &Node, client: Client) -> Self {
        Self(node.spawn(Asker(client)))
    }

    async fn ask(&self, n: u64) -> u64 {
        self.0.ask(n).await.unwrap()
    }
}
