//! The methods of a builder do not undo each other, and errors name the setting that helps.

use std::time::Duration;

use distributed_actor::{Limits, Node, NodeBuilder, Outcome, SystemError};
use futures::future::join_all;
use tokio::time::{Instant, sleep};

use super::{SECOND, limits};
use crate::support::{Worker, pair_with, system, worker};

async fn timeout_of(builder: NodeBuilder) -> Duration {
    let node = builder.start().await.unwrap();
    match system(node.spawn(Worker::default()).hang().await) {
        SystemError::Deadline { after, .. } => after,
        error => panic!("{error}"),
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_timeout_outlasts_later_limits_that_do_not_set_one() {
    let hasty = || Node::builder().call_timeout(3 * SECOND);
    let own = limits(|it| it.call_deadline = 7 * SECOND);
    assert_eq!(timeout_of(hasty().limits(limits(|it| it.methods_max = 7))).await, 3 * SECOND);
    assert_eq!(timeout_of(hasty().limits(own.clone())).await, 7 * SECOND);
    assert_eq!(timeout_of(Node::builder().limits(own.clone()).call_timeout(SECOND)).await, SECOND);
    assert_eq!(timeout_of(Node::builder().limits(own).limits(Limits::default())).await, 10 * SECOND);

    let patient = || Node::builder().call_timeout(7200 * SECOND);
    assert_eq!(timeout_of(patient().limits(Limits::default())).await, 7200 * SECOND);
    assert_eq!(timeout_of(patient().limits(limits(|it| it.call_deadline_max = 60 * SECOND))).await, 60 * SECOND);
}

#[tokio::test(start_paused = true)]
async fn the_times_from_the_environment_outlast_later_limits() {
    let variables = [("SHOP_CALL_TIMEOUT", "3s"), ("SHOP_DRAIN_TIME", "2s")];
    let builder = || Node::builder().from_vars("SHOP", variables).unwrap().limits(Limits::default());
    assert_eq!(timeout_of(builder()).await, 3 * SECOND);
    let node = builder().start().await.unwrap();
    node.spawn(Worker::default()).hang().send().unwrap();
    let begun = Instant::now();
    node.shutdown().await;
    assert_eq!(begun.elapsed().as_secs(), 2);
}

#[tokio::test(start_paused = true)]
async fn the_memory_for_unsent_data_comes_from_the_environment_and_outlasts_later_limits() {
    let builder = |value| Node::builder().from_vars("SHOP", [("SHOP_OUTBOUND_BYTES_MAX", value)]);
    // The limit has to hold two messages, of 4 MiB by default.
    assert!(builder("1 GiB").is_ok() && builder("9M").is_ok());
    for value in ["8Mi", "8388608"] {
        let longer = limits(|it| it.message_length_max += 1);
        let error = builder(value).unwrap().limits(longer).start().await.unwrap_err();
        assert!(error.to_string().contains("`outbound_bytes_per_node_max` is 8388608"), "{error}");
    }
    for value in ["7Mi", "8388607", "8M", "1 ton", "-1Gi", "99999999999999Gi", "Mi"] {
        assert_eq!(builder(value).unwrap_err().variable(), "SHOP_OUTBOUND_BYTES_MAX");
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_behind_long_polls_names_the_limit_of_calls_in_flight() {
    let mut limits = Limits::default();
    limits.calls_in_flight_max = 1024;
    let (server, client) = pair_with("mem://?", limits).await;
    let (_local, remote) = worker(&server, &client).await;
    let polls = join_all((0..1100).map(|_| remote.hang().timeout(60 * SECOND).into_future()));
    let (_, error) = tokio::join!(polls, async {
        sleep(SECOND).await;
        system(remote.seen().await)
    });
    assert_eq!(error, SystemError::Deadline { after: 10 * SECOND, outcome: Outcome::NotExecuted });
    assert!(error.to_string().contains("`Limits::calls_in_flight_max`"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_given_connection_without_an_answer_names_the_time_for_handshakes() {
    let node = Node::builder().limits(limits(|it| it.handshake_time_max = SECOND)).start().await.unwrap();
    let (near, _far) = tokio::io::duplex(4096);
    let error = node.connect_over(near).await.unwrap_err().to_string();
    assert!(error.contains("1000 ms (see `Limits::handshake_time_max`)"), "{error}");
}
