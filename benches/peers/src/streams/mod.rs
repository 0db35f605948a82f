//! Streams of items from another process, beside tonic's, remoc's, and blocks over a plain socket. And what it takes to
//! read messages of another version of the program.

mod ours;
mod raw;
mod remoc;
mod source;
pub(crate) mod tonic;
mod versions;

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use futures::future::join_all;

use self::source::{LONG, MANY, Streams};
use crate::{
    contender::{Contender, Kind, OURS},
    load::{self, Call},
    process::Server,
    row::{Figures, Row, Work, row},
    subject::Serve,
};

pub(crate) const ROWS: &[Row] = &[
    row("streams-items", Work::Streams("items")),
    row("streams-blocks", Work::Streams("blocks")),
    row("streams-alone", Work::Streams("beside")),
    row("streams-beside", Work::Streams("beside")),
    row("streams-memory", Work::Streams("memory")),
    row("versions-same", Work::Streams("versions")),
    row("versions-other", Work::Streams("versions")),
];

/// Adds the contenders of this section to those that have rows elsewhere.
pub(crate) fn enter(contenders: &mut Vec<Contender>) {
    enter_one::<ours::Ours>(contenders, Kind::Ours, OURS);
    enter_one::<raw::Raw>(contenders, Kind::Floor, "raw TCP");
    enter_one::<tonic::Tonic>(contenders, Kind::Peer, "tonic");
    enter_one::<remoc::Remoc>(contenders, Kind::Peer, "remoc");
}

/// Lets the contender with this name measure streams with `S`. Adds the contender if it is not listed yet.
fn enter_one<S: Streams>(contenders: &mut Vec<Contender>, kind: Kind, name: &'static str) {
    let position = contenders.iter().position(|contender| contender.name == name).unwrap_or_else(|| {
        contenders.push(Contender::new(kind, name));
        contenders.len() - 1
    });
    let serve: Serve = || Box::pin(S::serve());
    contenders[position] = contenders[position].streams(|work, time| Box::pin(measure::<S>(work, time)), serve);
}

/// Measures the rows of one kind of work. Except for `versions`, the source of the streams runs in a child process.
async fn measure<S: Streams>(work: Work, time: Duration) -> Figures {
    let Work::Streams(what) = work else { unreachable!("{work:?} is not of this section") };
    if what == "versions" {
        let [same, other] = versions::measure(time).await;
        return vec![("versions-same", same), ("versions-other", other)];
    }
    let server = Server::start(Some(crate::process::STREAMS));
    let streams = Arc::new(S::connect(server.address().to_owned()).await);
    let per_second = |count: u64, began: Instant| count as f64 / began.elapsed().as_secs_f64();
    match what {
        "items" => {
            streams.read_numbers(Instant::now() + time / 4).await;
            let began = Instant::now();
            vec![("streams-items", per_second(streams.read_numbers(began + time).await, began) / 1e6)]
        }
        "blocks" => {
            streams.read_blocks(Instant::now() + time / 4).await;
            let began = Instant::now();
            let blocks = per_second(streams.read_blocks(began + time).await, began);
            vec![("streams-blocks", blocks * LONG as f64 / 1e9)]
        }
        "beside" => {
            let call = Small(streams.clone());
            load::for_a_time(1, 1, time / 4, &call).await;
            let alone = load::quantile(&load::latencies(time, &call).await, 0.99);
            let reading = tokio::spawn(async move { streams.read_blocks(Instant::now() + time + time / 4).await });
            tokio::time::sleep(time / 8).await;
            let beside = load::quantile(&load::latencies(time, &call).await, 0.99);
            assert!(reading.await.unwrap() > 0);
            vec![("streams-alone", alone), ("streams-beside", beside)]
        }
        _ => {
            // What the first streams take is not counted.
            let first = join_all((0..100).map(|_| streams.open())).await;
            let before = server.resident_of_both();
            let mut open = Vec::new();
            for _ in 0..MANY / 100 {
                open.extend(join_all((0..100).map(|_| streams.open())).await);
            }
            tokio::time::sleep(time / 4).await;
            let bytes = server.resident_of_both().saturating_sub(before);
            drop((first, open));
            vec![("streams-memory", bytes as f64 / MANY as f64)]
        }
    }
}

/// The small call whose latency is measured, alone and beside a stream of blocks.
struct Small<S>(Arc<S>);

impl<S> Clone for Small<S> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<S: Streams> Call for Small<S> {
    async fn once(&self) {
        self.0.call().await;
    }
}
