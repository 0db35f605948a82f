//! Random calls of a cloned server, and a random end: each call runs at most once, and its caller learns the truth.

use std::sync::Arc;

use distributed_actor::{ActorRef, CallError, Node, Outcome, SystemError};
use futures::future::join_all;
use tokio::{task::yield_now, time::timeout};

use super::{SECOND, server};

async fn run(seed: u64) {
    let mut state = seed;
    let mut below = move |end: u64| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) % end
    };
    let node = Node::builder().start().await.unwrap();
    let (server, shared) = server();
    let server = node.spawn_cloned(server);
    let end = below(5);
    let count = 1 + below(300);
    let mut calls = Vec::new();
    for number in 1..=count {
        let server = server.clone();
        let number = if below(10) == 0 { 0 } else { number };
        calls.push(tokio::spawn(async move { (number, server.add_later(number).await) }));
        if below(8) == 0 {
            shared.gate.add_permits(usize::try_from(below(12)).unwrap());
            yield_now().await;
        }
    }
    let ended = server.terminated();
    match end {
        0 => drop(crate::stopping::stop_after_method(&server)),
        1 => drop(server.stop()),
        2 => drop(ActorRef::kill(&server)),
        3 => drop(tokio::spawn({
            let node = node.clone();
            async move { node.shutdown().await }
        })),
        _ => {}
    }
    drop(server);
    shared.gate.add_permits(300);
    let results = timeout(20 * SECOND, join_all(calls)).await.unwrap();
    timeout(20 * SECOND, ended).await.unwrap();
    let log = shared.log();
    for (number, result) in results.into_iter().map(Result::unwrap) {
        let runs = log.iter().filter(|line| **line == number.to_string()).count();
        let is_true = match &result {
            Ok(sum) => *sum == 100 + number && runs == 1,
            Err(CallError::System(SystemError::Panicked { .. })) => number == 0,
            Err(CallError::System(error)) if error.outcome() == Outcome::NotExecuted => {
                end != 4 && (number == 0 || runs == 0)
            }
            Err(_) => matches!(end, 2 | 3),
        };
        assert!(is_true, "seed {seed}, end {end}: call {number} ran {runs} times, and returned {result:?}");
    }
    assert!(end == 2 || log.last().unwrap() == "Stopped with 100", "seed {seed}: {log:?}");
    assert_eq!(Arc::strong_count(&shared), 1, "seed {seed}: a clone is left");
}

#[tokio::test(start_paused = true)]
async fn random_calls_and_ends_on_one_thread() {
    for seed in actor_testkit::seeds(1000) {
        run(seed).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn random_calls_and_ends_on_four_threads() {
    for seed in actor_testkit::seeds(1000) {
        run(seed).await;
    }
}
