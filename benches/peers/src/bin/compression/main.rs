//! Measures what compression gains on a slow link, and what it costs for data that does not shrink.
//!
//! The arguments are the round, which seeds the data, and rows. A row is `compression-WORK`, with one of the works of
//! [`Work`]. With `-cpu` at its end, it has the processor time of both sides for a megabyte in place of the rate.

mod data;
mod link;
mod ours;
mod server;
mod tonic;

use std::{
    env,
    time::{Duration, Instant},
};

use futures::future::BoxFuture;
use tokio::runtime::{Builder, Runtime};

use crate::{data::Work, server::Server};

/// The contenders take turns so often in a round, so that a change in the machine's speed affects all of them.
const TURNS: usize = 8;
const TURN_TIME: Duration = Duration::from_millis(100);

/// The columns of the table.
#[derive(Clone, Copy, PartialEq)]
enum Contender {
    Lz4,
    Plain,
    TonicGzip,
    Tonic,
}

impl Contender {
    const ALL: [Self; 4] = [Self::Lz4, Self::Plain, Self::TonicGzip, Self::Tonic];

    fn name(self) -> &'static str {
        match self {
            Self::Lz4 => "distributed-actor",
            Self::Plain => "distributed-actor, off",
            Self::TonicGzip => "tonic, gzip",
            Self::Tonic => "tonic",
        }
    }

    fn is_ours(self) -> bool {
        matches!(self, Self::Lz4 | Self::Plain)
    }
}

/// Makes one call, and returns the bytes of the user's data that it has moved.
type Caller = std::sync::Arc<dyn Fn() -> BoxFuture<'static, usize> + Send + Sync>;

/// A contender that is ready, and what it has done so far.
struct Run {
    contender: Contender,
    server: Server,
    caller: Caller,
    bytes: usize,
    time: Duration,
    processor_time: Duration,
}

fn main() {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
    match &arguments[..] {
        [command, name] if command == "serve" => {
            let contender = Contender::ALL.into_iter().find(|contender| contender.name() == name).unwrap();
            server::serve(&runtime, contender);
        }
        [round, rows @ ..] => {
            for row in rows {
                measure(&runtime, round.parse().expect("the round is a number"), row);
            }
        }
        [] => eprintln!("usage: compression ROUND ROW.."),
    }
}

fn measure(runtime: &Runtime, round: u64, row: &str) {
    let name = row.trim_start_matches("compression-").trim_end_matches("-cpu");
    let work = Work::of(name, round).unwrap_or_else(|| panic!("there is no row {row}"));
    let contenders = Contender::ALL.into_iter().filter(|contender| contender.is_ours() || work.has_slow_link());
    let mut runs: Vec<Run> = contenders.map(|contender| runtime.block_on(Run::start(contender, &work))).collect();
    for _ in 0..TURNS {
        for run in &mut runs {
            run.take_turn(runtime, &work);
        }
        runs.reverse();
    }
    for run in runs {
        let megabytes = run.bytes as f64 / 1e6;
        let figure = if row.ends_with("-cpu") {
            run.processor_time.as_secs_f64() * 1e6 / megabytes
        } else {
            megabytes / run.time.as_secs_f64()
        };
        println!("{row}\t{}\t{figure}", run.contender.name());
    }
}

impl Run {
    /// Starts the server, connects, and warms up.
    async fn start(contender: Contender, work: &Work) -> Self {
        let server = Server::start(contender);
        let address = if work.has_slow_link() { link::slow_link_to(server.address()) } else { server.address() };
        let caller = if contender.is_ours() {
            ours::connect(contender, address, work).await
        } else {
            tonic::connect(contender, address, work).await
        };
        call_for_a_turn(&caller, work).await;
        Self { contender, server, caller, bytes: 0, time: Duration::ZERO, processor_time: Duration::ZERO }
    }

    fn take_turn(&mut self, runtime: &Runtime, work: &Work) {
        let used = self.server.processor_time_of_both();
        let began = Instant::now();
        self.bytes += runtime.block_on(call_for_a_turn(&self.caller, work));
        self.time += began.elapsed();
        self.processor_time += self.server.processor_time_of_both() - used;
    }
}

/// Keeps calls in flight for the time of a turn, and waits for the last ones. Returns their bytes.
async fn call_for_a_turn(caller: &Caller, work: &Work) -> usize {
    let end = Instant::now() + TURN_TIME;
    let mut tasks = Vec::new();
    for _ in 0..work.calls_in_flight() {
        let caller = caller.clone();
        tasks.push(tokio::spawn(async move {
            let mut bytes = 0;
            while Instant::now() < end {
                bytes += caller().await;
            }
            bytes
        }));
    }
    let mut bytes = 0;
    for task in tasks {
        bytes += task.await.unwrap();
    }
    bytes
}
