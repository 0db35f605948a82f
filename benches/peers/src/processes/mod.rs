//! Processes that send each other messages, beside those of Erlang and beside tasks with tokio's channels.

mod channels;
mod erlang;
mod ours;

use std::time::{Duration, Instant};

pub(crate) use self::{
    channels::measure as channels,
    erlang::{measure as erlang, version as erlang_version},
    ours::measure as ours,
};
use crate::row::{Better, Row, Work};

pub(crate) const ROWS: &[Row] = &[
    row("process-ping-pong", "a message between two processes"),
    row("process-ring", "a message in a ring of 100 processes"),
    row("process-request", "request to a process, and its reply"),
    row("process-selective", "request and reply, while 10,000 other messages wait"),
];

/// How many messages go round a ring between two looks at the clock.
const MESSAGES: u64 = 10_000;
/// How many requests are made between two looks at the clock.
const REQUESTS: u64 = 1000;

const fn row(id: &'static str, title: &'static str) -> Row {
    Row { id, title, unit: "ns", better: Better::Less, work: Work::Processes(id) }
}

/// The number of processes that pass a message on, or `None` for the rows with requests.
fn ring(id: &str) -> Option<u64> {
    match id {
        "process-ping-pong" => Some(2),
        "process-ring" => Some(100),
        _ => None,
    }
}

/// What is repeated until the time is over.
trait Round {
    /// How many messages one round sends.
    const COUNT: u64;

    fn run(&mut self) -> impl Future<Output = ()> + Send;
}

/// Returns the nanoseconds for each message.
async fn nanoseconds<R: Round>(mut round: R, time: Duration) -> f64 {
    repeat(&mut round, time / 4).await;
    repeat(&mut round, time).await
}

async fn repeat<R: Round>(round: &mut R, time: Duration) -> f64 {
    let (began, mut count) = (Instant::now(), 0);
    while began.elapsed() < time {
        round.run().await;
        count += R::COUNT;
    }
    began.elapsed().as_secs_f64() / count as f64 * 1e9
}
