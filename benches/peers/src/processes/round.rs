//! What the contenders of this section repeat.

use std::time::{Duration, Instant};

/// How many messages go round a ring between two looks at the clock.
pub(super) const MESSAGES: u64 = 10_000;
/// How many requests are made between two looks at the clock.
pub(super) const REQUESTS: u64 = 1000;

/// The number of processes that pass a message on, or `None` for the rows with requests.
pub(super) fn ring(id: &str) -> Option<u64> {
    match id {
        "process-ping-pong" => Some(2),
        "process-ring" => Some(100),
        _ => None,
    }
}

/// What is repeated until the time is over.
pub(super) trait Round {
    /// How many messages one round sends.
    const COUNT: u64;

    fn run(&mut self) -> impl Future<Output = ()> + Send;
}

/// Warms up for a quarter of `time`, then measures for `time`. Returns the nanoseconds for each message.
pub(super) async fn nanoseconds<R: Round>(mut round: R, time: Duration) -> f64 {
    repeat(&mut round, time / 4).await;
    repeat(&mut round, time).await
}

async fn repeat<R: Round>(round: &mut R, time: Duration) -> f64 {
    let began = Instant::now();
    let mut count = 0;
    while began.elapsed() < time {
        round.run().await;
        count += R::COUNT;
    }
    began.elapsed().as_secs_f64() / count as f64 * 1e9
}
