//! A service that waits, servers with many connections, and the cost of checksums, between two processes.

mod callee;
mod ours;
#[cfg(feature = "rpc")]
mod tarpc;
#[cfg(feature = "rpc")]
mod thrift;
#[cfg(feature = "rpc")]
pub(crate) mod tonic;
#[cfg(feature = "rpc")]
mod volo;

use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::{StreamExt, future::try_join_all, stream};

use self::callee::Order;
pub(crate) use self::{callee::Callee, ours::Ours};
#[cfg(feature = "rpc")]
pub(crate) use self::{tarpc::Tarpc, tonic::Tonic, volo::Volo};
use crate::{
    load::{self, Call},
    process::{Server, WAITING},
    row::{Figures, Row, Work, row},
};

pub(crate) const ROWS: &[Row] = &[
    row("service-p50", Work::Waiting("service")),
    row("service-p99", Work::Waiting("service")),
    row("service-cpu", Work::Waiting("service")),
    row("connections-64", Work::Waiting("connections-64")),
    row("idle-memory", Work::Waiting("idle")),
    row("idle-cpu", Work::Waiting("idle")),
    row("checksums-off", Work::Waiting("checksums-off")),
    row("checksums-on", Work::Waiting("checksums-on")),
];

/// The work that peers are not measured at: they have no checksums, and do not notice dead clients.
pub(crate) const OURS_ALONE: &[&str] = &["checksums-off", "checksums-on", "idle"];

const CONNECTIONS: usize = 64;
const LARGE: usize = 1 << 20;
const SERVICE_CALLERS: u32 = 2000;
/// The time between two calls of one of these callers.
const SERVICE_PERIOD: Duration = Duration::from_millis(100);
const IDLE_CLIENTS: usize = 10_000;
const IDLE_TIME: Duration = Duration::from_secs(4);

/// Starts a server process, and takes one measurement. Its figures go to the rows with this work, in their order.
pub(crate) async fn measure<C: Callee>(work: Work, time: Duration) -> Figures {
    let server = Server::start(Some(WAITING));
    let connect = || C::connect(server.address().to_owned());
    let figures = match work {
        Work::Waiting("checksums-off") => gigabytes(connect().await, time).await,
        Work::Waiting("checksums-on") => gigabytes(C::connect_checked(server.address().to_owned()).await, time).await,
        Work::Waiting("connections-64") => {
            let mut callees = Vec::new();
            for _ in 0..CONNECTIONS {
                callees.push(connect().await);
            }
            rate(callees, time).await
        }
        Work::Waiting("service") => {
            let callee = connect().await;
            // The first run only warms up.
            at_fixed_rate(&server, &callee, time / 2).await;
            at_fixed_rate(&server, &callee, 2 * time).await
        }
        _ => idle::<C>(&server).await,
    };
    ROWS.iter().filter(|row| row.work == work).map(|row| row.id).zip(figures).collect()
}

/// Keeps 16 large calls in flight. Returns the gigabytes of arguments per second.
async fn gigabytes(callee: impl Callee, time: Duration) -> Vec<f64> {
    let done = load::run(16, 1, time, &Echo { callee, body: vec![7; LARGE].into() }).await;
    vec![done.calls * LARGE as f64 / done.seconds / 1e9]
}

/// Has one task call each callee. Returns the thousands of calls per second.
async fn rate<C: Callee>(callees: Vec<C>, time: Duration) -> Vec<f64> {
    let calls: Vec<_> = callees.into_iter().map(|callee| Echo { callee, body: vec![7; 32].into() }).collect();
    load::each(calls.clone(), 1, time / 4).await;
    let done = load::each(calls, 16, time).await;
    vec![done.calls / done.seconds / 1e3]
}

/// Returns p50 and p99 of the latency, and the server's processor time for a call, in microseconds. A latency counts
/// from the time at which its call was due, so that a slow reply also shows in the calls that it delays.
async fn at_fixed_rate<C: Callee>(server: &Server, callee: &C, time: Duration) -> Vec<f64> {
    let began = Instant::now() + SERVICE_PERIOD / 10;
    let before = server.processor_time();
    let callers = (0..SERVICE_CALLERS).map(|number| {
        let callee = callee.clone();
        tokio::spawn(async move {
            let mut due = began + SERVICE_PERIOD * number / SERVICE_CALLERS;
            let mut latencies = Vec::new();
            while due < began + time {
                tokio::time::sleep_until(due.into()).await;
                assert_eq!(callee.store(Order::new(number.into())).await, u64::from(number));
                latencies.push(due.elapsed().as_nanos() as u64);
                due += SERVICE_PERIOD;
            }
            latencies
        })
    });
    let mut latencies = try_join_all(callers).await.unwrap().concat();
    let microseconds = (server.processor_time() - before).as_secs_f64() * 1e6 / latencies.len() as f64;
    latencies.sort_unstable();
    vec![load::quantile(&latencies, 0.5), load::quantile(&latencies, 0.99), microseconds]
}

/// Returns the server's KiB for each client, and its percentage of a core for all of them.
async fn idle<C: Callee>(server: &Server) -> Vec<f64> {
    let before = server.resident();
    let connecting = (0..IDLE_CLIENTS).map(|_| C::connect(server.address().to_owned()));
    let _clients: Vec<_> = stream::iter(connecting).buffered(16).collect().await;
    tokio::time::sleep(IDLE_TIME / 2).await;
    let began = server.processor_time();
    tokio::time::sleep(IDLE_TIME).await;
    let share = (server.processor_time() - began).div_duration_f64(IDLE_TIME);
    vec![server.resident().saturating_sub(before) as f64 / 1024.0 / IDLE_CLIENTS as f64, 100.0 * share]
}

#[derive(Clone)]
struct Echo<C> {
    callee: C,
    body: Bytes,
}

impl<C: Callee> Call for Echo<C> {
    async fn once(&self) {
        assert_eq!(self.callee.echo(self.body.clone()).await.len(), self.body.len());
    }
}
