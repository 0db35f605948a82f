//! The throughput of a pool of two workers beside that of one actor, with handlers that compute. Needs two idle cores.
#![allow(missing_docs, clippy::unwrap_used)]

use std::{
    hint::black_box,
    time::{Duration, Instant},
};

use distributed_actor::{ActorRef, Node, distributed_actor};

/// The steps of one call.
const STEPS: u32 = 500_000;
const CALLERS: usize = 8;

fn compute(steps: u32) -> u64 {
    (0..steps).fold(1_u64, |state, _| black_box(state).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(17))
}

struct Worker;

#[distributed_actor]
impl Worker {
    #[distributed]
    fn work(&mut self, steps: u32) -> u64 {
        compute(steps)
    }
}

/// Returns how long it takes until each caller has made `calls` calls, one after the other.
async fn time(worker: &ActorRef<Worker>, calls: u32) -> Duration {
    let began = Instant::now();
    let callers = [(); CALLERS].map(|()| {
        let worker = worker.clone();
        tokio::spawn(async move {
            for _ in 0..calls {
                worker.work(STEPS).await.unwrap();
            }
        })
    });
    for caller in callers {
        caller.await.unwrap();
    }
    began.elapsed()
}

#[tokio::main(worker_threads = 2)]
async fn main() {
    // `cargo test` runs this without `--bench`, and without optimization.
    let (pairs, calls) = if std::env::args().any(|argument| argument == "--bench") { (15, 40) } else { (1, 1) };
    let node = Node::builder().start().await.unwrap();
    let one = node.spawn(Worker);
    let two = node.spawn_pool(2, || Worker);
    time(&two, 1).await;
    let mut ratios = Vec::new();
    for _ in 0..pairs {
        let alone = time(&one, calls).await;
        ratios.push(alone.div_duration_f64(time(&two, calls).await));
    }
    ratios.sort_by(f64::total_cmp);
    let least = ratios[0];
    let median = ratios[pairs / 2];
    let most = ratios[pairs - 1];
    println!(
        "a pool of two beside one worker: {median:.2} times the throughput (median of {pairs}, {least:.2} to {most:.2})"
    );
}
