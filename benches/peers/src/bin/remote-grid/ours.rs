//! This project, with a node for each client. Only the limit on connections from one address is raised.

use std::future::pending;

use distributed_actor::{ActorRef, Limits, Node, SpawnOptions};

use crate::{
    api::{Api, bytes, labels},
    cell::{Cell, Method, ServerKind},
    contender::Contender,
};

#[derive(Clone)]
pub(crate) struct Ours {
    api: ActorRef<Api>,
    node: Node,
}

impl Contender for Ours {
    const NAME: &str = "distributed-actor";

    async fn serve(cell: Cell, api: Api) {
        let mut limits = Limits::default();
        limits.connections_per_address_max = limits.connections_per_listener_max;
        let node = Node::builder().limits(limits).listen("tcp://127.0.0.1:0").start().await.unwrap();
        let api = match cell.server {
            ServerKind::Cloned => node.spawn_cloned(api),
            ServerKind::NeverBlocks => node.spawn_cloned_with(api, SpawnOptions::new().never_blocks()),
            ServerKind::Actor => node.spawn(api),
        };
        node.register("api", &api).unwrap();
        println!("{}", node.address());
        pending().await
    }

    async fn connect(_: Cell, address: &str) -> Self {
        let node = Node::builder().start().await.unwrap();
        Self { api: node.service(address, "api").unwrap(), node }
    }

    async fn call(&self, method: Method, size: usize) -> usize {
        match method {
            Method::Get => self.api.get(size as u64).await.unwrap().id as usize,
            Method::Query => self.api.query(size as u64).await.unwrap().id as usize,
            Method::Compute => self.api.compute(size as u64).await.unwrap().id as usize,
            Method::List => self.api.list(size as u64).await.unwrap().len(),
            Method::Profiles => self.api.profiles(size as u64).await.unwrap().len(),
            Method::Label => self.api.label(labels(size)).await.unwrap(),
            Method::Upload => self.api.upload(bytes(size)).await.unwrap(),
            Method::Download => self.api.download(size).await.unwrap().len(),
        }
    }

    async fn shut_down(self) {
        self.node.shutdown().await;
    }
}
