//! Calls of a cloned server that block their threads for a while.

use std::{
    future::pending,
    sync::{Arc, OnceLock},
    time::Duration,
};

use distributed_actor::{ActorRef, Node, SpawnOptions, distributed_actor, snapshot::SnapshotRequest};
use tokio::{
    runtime::{Builder, Handle},
    sync::Notify,
    task,
    time::sleep,
};

#[derive(Clone, Default)]
struct Porch {
    door: Arc<OnceLock<()>>,
    has_awaited: Arc<Notify>,
}

#[distributed_actor]
impl Porch {
    #[distributed]
    async fn block_and_wait(&self) {
        self.door.wait();
        task::yield_now().await;
        self.has_awaited.notify_one();
        pending().await
    }

    #[distributed]
    fn one(&self) -> u32 {
        1
    }

    /// Returns how many calls of `server` have succeeded.
    #[distributed]
    async fn count_in_place(&self, server: ActorRef<Porch>, awaits_first: bool) -> u32 {
        if awaits_first {
            task::yield_now().await;
        }
        let call = || task::block_in_place(|| Handle::current().block_on(server.one().into_future()));
        (0..500).map_while(|_| call().ok()).sum()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_call_that_has_blocked_stays_stuck_at_its_first_await() {
    let node = Node::builder().start().await.unwrap();
    let porch = Porch::default();
    let server = node.spawn_cloned(porch.clone());
    let stuck = || node.snapshot(&SnapshotRequest::default()).stuck.len();
    server.block_and_wait().send().unwrap();
    while stuck() == 0 {
        sleep(Duration::from_millis(20)).await;
    }
    porch.door.set(()).unwrap();
    porch.has_awaited.notified().await;
    assert_eq!(stuck(), 1);
}

/// If each of these calls waited for the watchdog, the method would miss its deadline.
#[test]
fn a_call_within_block_in_place_runs_at_once_with_never_blocks() {
    for workers in [1, 2] {
        let runtime = Builder::new_multi_thread().worker_threads(workers).enable_all().build().unwrap();
        runtime.block_on(async {
            let node = Node::builder().start().await.unwrap();
            for awaits_first in [false, true] {
                let options = SpawnOptions::new().never_blocks();
                let cloned = node.spawn_cloned_with(Porch::default(), options.clone());
                let pool = node.spawn_pool_with(2, Porch::default, options);
                for (kind, server) in [("pool", pool), ("cloned", cloned)] {
                    let count = server.count_in_place(server.clone(), awaits_first).await;
                    assert_eq!(count, Ok(500), "{kind} {workers} {awaits_first}");
                }
            }
        });
    }
}
