//! The statistics count each call of a service once, however often it is sent.

use distributed_actor::{
    ActorRef, Node,
    snapshot::{Side, SnapshotRequest},
};

use super::ledger::SERVERS;
use crate::{support::Worker, switch::Switch};

/// Returns the calls that a node has made, and the failures among them.
fn counted(node: &Node) -> (u64, u64) {
    let methods = node.snapshot(&SnapshotRequest::default()).methods;
    let halve = methods.iter().find(|it| it.method == "halve" && it.side == Side::Caller).unwrap();
    (halve.calls, halve.failures)
}

#[tokio::test(start_paused = true)]
async fn the_calls_of_an_outage_are_counted_with_their_failures() {
    let switch = Switch::default();
    let (server, _) = switch.server(SERVERS[0]).await;
    let client = switch.client().await;
    let worker: ActorRef<Worker> = client.service(SERVERS[0], "worker").unwrap();
    worker.halve(2).await.unwrap();
    server.shutdown().await;
    for _ in 0..5 {
        worker.halve(2).await.unwrap_err();
    }
    assert_eq!(counted(&client), (6, 5));
}

#[tokio::test(start_paused = true)]
async fn a_call_that_is_refused_and_sent_again_is_counted_once() {
    let switch = Switch::default();
    let (first, _) = switch.server(SERVERS[0]).await;
    let _second = switch.server(SERVERS[1]).await;
    let client = switch.client().await;
    let worker: ActorRef<Worker> = client.service(&SERVERS[..2], "worker").unwrap();
    worker.halve(2).await.unwrap();
    first.unregister("worker");
    worker.halve(2).await.unwrap();
    worker.halve(1).await.unwrap_err();
    assert_eq!(counted(&client), (3, 1));
}

#[tokio::test(start_paused = true)]
async fn a_service_of_the_own_node_has_no_more_failures_than_calls() {
    let (server, _) = Switch::default().server(SERVERS[0]).await;
    let worker: ActorRef<Worker> = server.service(SERVERS[0], "worker").unwrap();
    worker.halve(2).await.unwrap();
    worker.halve(1).await.unwrap_err();
    assert_eq!(counted(&server), (2, 1));
}
