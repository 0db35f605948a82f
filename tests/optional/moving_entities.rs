//! The statistics of calls to entities that move.

use std::time::Duration;

use actor_testkit::Network;
use distributed_actor::{
    ActorRef, MemoryStore, distributed_actor,
    snapshot::{Side, SnapshotRequest},
};
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

#[derive(Default, Serialize, Deserialize)]
struct Mover(u64);

#[distributed_actor]
impl Mover {
    #[distributed]
    fn step(&mut self) {
        self.0 += 1;
    }
}

#[tokio::test(start_paused = true)]
async fn each_call_of_an_entity_that_moves_is_counted_once() {
    let network = Network::seeded(1);
    network.latency(Duration::from_millis(5));
    let store = MemoryStore::new();
    let hosts: [_; 2] = network.cluster(|builder| builder.entities::<Mover>("Mover", store.clone())).await;
    let client = network.node().await;
    let movers: Vec<ActorRef<Mover>> = (0..10).map(|key| client.entity(format!("mover {key}"))).collect();
    let calls = async {
        for mover in movers.iter().cycle().take(300) {
            mover.step().await.unwrap();
        }
    };
    tokio::join!(calls, async {
        sleep(Duration::from_secs(1)).await;
        hosts[0].shutdown().await;
    });
    let methods = client.snapshot(&SnapshotRequest::default()).methods;
    let step = methods.iter().find(|it| it.method == "step" && it.side == Side::Caller).unwrap();
    assert_eq!((step.calls, step.failures), (300, 0));
}
