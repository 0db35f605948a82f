//! Methods that are `async fn` or wait, and servers with many connections, between two processes.

mod callee;
mod cloned;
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

use self::callee::{CALLERS, CALLERS_MAX, Kind, Order};
pub(crate) use self::{callee::Callee, cloned::Cloned, ours::Ours};
#[cfg(feature = "rpc")]
pub(crate) use self::{tarpc::Tarpc, tonic::Tonic, volo::Volo};
use crate::{
    load::{self, Call},
    process::{CLONED, Server, WAITING},
    row::{Figures, Row, Work, row},
};

pub(crate) const ROWS: &[Row] = &[
    row("async-64", Work::Waiting("async-64")),
    row("async-1024", Work::Waiting("async-1024")),
    row("waits-64", Work::Waiting("waits-64")),
    row("waits-64-cpu", Work::Waiting("waits-64")),
    row("waits-1024", Work::Waiting("waits-1024")),
    row("service-p50", Work::Waiting("service")),
    row("service-p99", Work::Waiting("service")),
    row("service-cpu", Work::Waiting("service")),
    row("connections-64", Work::Waiting("connections-64")),
    row("cloned-waits-64", Work::Cloned("waits-64")),
    row("cloned-waits-64-cpu", Work::Cloned("waits-64")),
    row("cloned-waits-1024", Work::Cloned("waits-1024")),
    row("cloned-service-p50", Work::Cloned("service")),
    row("cloned-service-p99", Work::Cloned("service")),
    row("cloned-service-cpu", Work::Cloned("service")),
    row("cloned-connections-64", Work::Cloned("connections-64")),
    row("idle-memory", Work::Waiting("idle")),
    row("idle-cpu", Work::Waiting("idle")),
    row("values-small", Work::Waiting("values-small")),
    row("values-waits", Work::Waiting("values-waits")),
    row("values-1m", Work::Waiting("values-1m")),
    row("values-1m-checked", Work::Waiting("values-1m-checked")),
];

/// The work that peers are not measured at: all their methods are `async fn`, and they do not notice dead clients.
pub(crate) const OURS_ALONE: &[&str] = &["async-64", "async-1024", "idle"];

const LARGE: usize = 1 << 20;
const SERVICE_CALLERS: u32 = 2000;
/// The time between two calls of one of these callers.
const SERVICE_PERIOD: Duration = Duration::from_millis(100);
const IDLE_CLIENTS: usize = 10_000;
const IDLE_TIME: Duration = Duration::from_secs(4);

/// Starts a server process, and takes one measurement. Its figures go to the rows with this work, in their order.
pub(crate) async fn measure<C: Callee>(work: Work, time: Duration) -> Figures {
    let (server, like) = match work {
        Work::Cloned(id) => (Server::start(Some(CLONED)), Work::Waiting(id)),
        _ => (Server::start(Some(WAITING)), work),
    };
    let connect = async |callees| C::connect(server.address().to_owned(), callees).await;
    let figures = match like {
        Work::Waiting("values-1m") => gigabytes(connect(1).await.remove(0), time).await,
        Work::Waiting("values-1m-checked") => {
            gigabytes(C::connect_checked(server.address().to_owned()).await, time).await
        }
        Work::Waiting("async-64" | "values-small") => {
            rate(&server, vec![connect(1).await.remove(0); 64], Kind::Async, time).await
        }
        Work::Waiting("async-1024") => rate(&server, vec![connect(1).await.remove(0); 1024], Kind::Async, time).await,
        Work::Waiting("waits-64" | "values-waits") => rate(&server, connect(CALLERS).await, Kind::Waits, time).await,
        Work::Waiting("waits-1024") => rate(&server, connect(CALLERS_MAX).await, Kind::Waits, time).await,
        Work::Waiting("connections-64") => {
            let mut callees = Vec::new();
            for _ in 0..CALLERS {
                callees.extend(connect(1).await);
            }
            rate(&server, callees, Kind::Plain, time).await
        }
        Work::Waiting("service") => {
            let callee = connect(1).await.remove(0);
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
    let done = load::run(16, 1, time, &Echo { callee, kind: Kind::Async, body: vec![7; LARGE].into() }).await;
    vec![done.calls * LARGE as f64 / done.seconds / 1e9]
}

/// Has one task call each callee. Returns the thousands of calls per second, and the server's microseconds for one.
async fn rate<C: Callee>(server: &Server, callees: Vec<C>, kind: Kind, time: Duration) -> Vec<f64> {
    let calls: Vec<_> = callees.into_iter().map(|callee| Echo { callee, kind, body: vec![7; 32].into() }).collect();
    load::each(calls.clone(), 1, time / 4).await;
    let before = server.processor_time();
    let done = load::each(calls, 16, time).await;
    vec![done.calls / done.seconds / 1e3, (server.processor_time() - before).as_secs_f64() * 1e6 / done.calls]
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
    let connecting = (0..IDLE_CLIENTS).map(|_| C::connect(server.address().to_owned(), 1));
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
    kind: Kind,
    body: Bytes,
}

impl<C: Callee> Call for Echo<C> {
    async fn once(&self) {
        assert_eq!(self.callee.echo(self.kind, self.body.clone()).await.len(), self.body.len());
    }
}
