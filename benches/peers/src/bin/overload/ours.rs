//! This library, with default limits.

use std::{future::pending, time::Duration};

use distributed_actor::{ActorRef, Node, Outcome, SpawnOptions, SystemError, distributed_actor};

use crate::{
    contender::{Contender, Failure},
    options::{Options, Shape},
    work,
};

#[derive(Clone)]
struct Computer;

#[distributed_actor]
impl Computer {
    #[distributed]
    async fn compute(&self, steps: u64) -> u64 {
        work::compute(steps)
    }
}

#[derive(Clone)]
pub(crate) struct Ours(ActorRef<Computer>);

impl Ours {
    /// Starts a server that lives as long as the runtime, and returns its address.
    pub(crate) async fn serve(options: &Options) -> String {
        let node = Node::builder().listen("tcp://127.0.0.1:0").start().await.unwrap();
        let calls = options.calls_at_once();
        let computer = match options.shape {
            Shape::Cloned => node.spawn_cloned_with(Computer, SpawnOptions::new().blocking().concurrency(calls)),
            Shape::Pool => node.spawn_pool(calls, || Computer),
            Shape::Actor => node.spawn(Computer),
        };
        node.register("computer", &computer).unwrap();
        let address = node.address().to_string();
        tokio::spawn(async move {
            let _node = node;
            pending::<()>().await;
        });
        address
    }
}

impl Contender for Ours {
    async fn connect(address: &str) -> Self {
        let node = Node::builder().start().await.unwrap();
        Self(node.service(address, "computer").unwrap())
    }

    async fn call(self, steps: u64, timeout: Duration) -> Result<u64, Failure> {
        let result = self.0.compute(steps).timeout(timeout).await;
        result.map_err(|error| match SystemError::from(error).outcome() {
            Outcome::NotExecuted => Failure::NotExecuted,
            outcome => Failure::Other(format!("{outcome:?}")),
        })
    }
}
