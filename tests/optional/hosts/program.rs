//! The program that runs on another host.

use std::{
    env,
    path::{Path, PathBuf},
    time::Duration,
};

use distributed_actor::{
    ActorRef, Limits, Node, NodeBuilder, distributed_actor,
    security::Tls,
    transport::{QuicTransport, TlsTransport},
};
use futures::FutureExt;
use serde::{Deserialize, Serialize};
use tokio::io::AsyncReadExt;

use crate::support::Worker;

/// The variable that tells the process what to do.
pub(super) const ORDERS: &str = "HOST_ORDERS";

/// What the process does until its input is closed. It then returns from `main`.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) enum Role {
    Server,
    /// Connects, and does nothing.
    Client,
    /// Fails in the end if it has lost its connection.
    Watcher,
    /// Holds the reference that a `Lender` has. It shuts down in the end.
    Borrower,
}

/// Hands out the only reference to an actor.
pub(super) struct Lender(pub(super) Option<ActorRef<Worker>>);

#[distributed_actor]
impl Lender {
    #[distributed]
    fn lend(&mut self) -> Option<ActorRef<Worker>> {
        self.0.take()
    }
}

pub(super) fn builder(certificates: &Path, ip: &str, silence_max: Duration) -> NodeBuilder {
    let [chain, key, ca] = [format!("{ip}.pem"), format!("{ip}.key"), "ca.pem".into()].map(|it| certificates.join(it));
    let tls = Tls::mutual_from_files(chain, key, ca).unwrap();
    let mut limits = Limits::default();
    limits.silence_max = silence_max;
    limits.connections_per_address_max = 1000;
    let builder = Node::builder().limits(limits).danger_allow_plaintext();
    builder.transport(TlsTransport::new(tls.clone())).transport(QuicTransport::new(tls))
}

/// Does nothing unless a test has started this process.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_other_process() {
    let Ok(orders) = env::var(ORDERS) else { return };
    let (role, address, certificates, ip, silence_max): (Role, String, PathBuf, String, Duration) =
        serde_json::from_str(&orders).unwrap();
    let builder = builder(&certificates, &ip, silence_max);
    match role {
        Role::Server => {
            let node = builder.listen(address).start().await.unwrap();
            node.register("worker", &node.spawn(Worker::default())).unwrap();
            ready().await;
        }
        Role::Client => {
            let node = builder.start().await.unwrap();
            node.connect(&address).await.unwrap();
            ready().await;
        }
        Role::Watcher => {
            let node = builder.start().await.unwrap();
            let worker: ActorRef<Worker> = node.lookup(&address, "worker").await.unwrap();
            let lost = node.watch_node(worker.id().node());
            ready().await;
            assert_eq!(worker.halve(2).await, Ok(1));
            assert_eq!(lost.now_or_never(), None);
        }
        Role::Borrower => {
            let node = builder.start().await.unwrap();
            let lender: ActorRef<Lender> = node.lookup(&address, "lender").await.unwrap();
            let _borrowed = lender.lend().await.unwrap();
            ready().await;
            node.shutdown().await;
        }
    }
}

/// Notifies the test, and waits until that closes the input.
async fn ready() {
    println!("\nready");
    let _ = tokio::io::stdin().read_u8().await;
}
