//! Calls that wait for slow actors leave room on their connection for others.

use std::{sync::Arc, time::Duration};

use actor_testkit::Network;
use tokio::{sync::Semaphore, task::JoinSet, time::sleep};

use crate::support::{Worker, place, worker};

#[tokio::test(start_paused = true)]
async fn a_healthy_actor_answers_while_more_calls_wait_for_slow_ones_than_may_be_in_flight() {
    let network = Network::seeded(1);
    let [server, client] = network.nodes().await;
    let (_local, healthy) = worker(&server, &client).await;
    let gate = Arc::new(Semaphore::new(0));
    let mut calls = JoinSet::new();
    let mut slow = Vec::new();
    for count in [1500, 100, 100] {
        let (local, remote) = place(&server, &client, Worker::gated(&gate)).await;
        for number in 0..count {
            let remote = remote.clone();
            calls.spawn(async move { remote.wait(number).await });
        }
        slow.push((local, count));
        sleep(Duration::from_millis(100)).await;
        assert_eq!(healthy.halve(8).timeout(Duration::from_millis(100)).await, Ok(4));
    }
    gate.add_permits(1700);
    assert!(calls.join_all().await.iter().all(Result::is_ok));
    for (local, count) in slow {
        assert_eq!(local.seen().await.unwrap(), Vec::from_iter(0..count));
    }
}
