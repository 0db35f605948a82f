//! This project, with a node for each client. Only the limit on connections from one address is raised.

use std::future::pending;

use distributed_actor::{
    ActorRef, Limits, Node, SpawnOptions,
    intercept::{Ended, Intercepted, Rejection},
};

use crate::{
    api::{Api, bytes, labels},
    cell::{Cell, Method, ServerKind},
    contender::Contender,
};

const TOKEN: &str = "7c9e6679742540de944be07fc1f90ae7";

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
        let mut builder = Node::builder().limits(limits).listen("tcp://127.0.0.1:0");
        if cell.method == Method::Login {
            builder = builder.intercept(log_in);
        }
        let node = builder.start().await.unwrap();
        let api = match cell.server {
            ServerKind::Cloned => node.spawn_cloned(api),
            ServerKind::Blocking => node.spawn_cloned_with(api, SpawnOptions::new().blocking()),
            ServerKind::Actor => node.spawn(api),
        };
        node.register("api", &api).unwrap();
        println!("{}", node.address());
        pending().await
    }

    async fn connect(cell: Cell, address: &str) -> Self {
        let node = Node::builder().start().await.unwrap();
        let mut api = node.service(address, "api").unwrap();
        if cell.method == Method::Login {
            api = ActorRef::with_credential(&api, TOKEN);
        }
        Self { api, node }
    }

    async fn call(&self, method: Method, size: usize) -> usize {
        match method {
            Method::Get | Method::Login => self.api.get(size as u64).await.unwrap().id as usize,
            Method::Tagged => {
                let call = self.api.get(size as u64).metadata("tenant", "north").metadata("locale", "en-GB");
                call.metadata("request-id", "0f8fad5b-d9cb-469f-a165-70867728950e").await.unwrap().id as usize
            }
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

async fn log_in(mut call: Intercepted) -> Result<Ended, Rejection> {
    if call.credential() != Some(TOKEN) {
        return Err(Rejection::unauthorized("unknown token"));
    }
    call.set_user("customer-4711");
    Ok(call.run().await)
}
