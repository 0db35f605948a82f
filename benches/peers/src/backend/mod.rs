//! Local calls of a method that really waits: for a backend task, or for a socket. Each caller is a task.
//!
//! The adapters of the Savina suite would box the future of each handler, so each framework has its own actor here.

#[cfg(feature = "actors")]
mod actix;
mod channel;
mod client;
#[cfg(feature = "actors")]
mod kameo;
mod ours;
#[cfg(feature = "actors")]
mod ractor;
#[cfg(feature = "actors")]
mod xtra;

use std::time::Duration;

use tokio::task::JoinHandle;

use self::client::Client;
#[cfg(feature = "actors")]
pub(crate) use self::{actix::Actix, kameo::Kameo, ractor::Ractor, xtra::Xtra};
pub(crate) use self::{channel::Channel, ours::Ours};
use crate::{
    load::{self, Call},
    row::{Backend, Figures, Row, Work},
};

pub(crate) const ROWS: &[Row] = &[
    row("backend-1", 1, Backend::Task),
    row("backend-64", 64, Backend::Task),
    row("backend-1-one-thread", 1, Backend::TaskOnOneThread),
    row("backend-64-one-thread", 64, Backend::TaskOnOneThread),
    row("backend-socket", 64, Backend::Sockets),
    row("backend-shared", 64, Backend::TaskOfOneActor),
];

/// The calls between two readings of the clock.
const BATCH: u64 = 16;

const fn row(id: &'static str, callers: u64, backend: Backend) -> Row {
    Row { id, work: Work::Backend { id, callers, backend } }
}

/// A reference to an actor whose method awaits [`Client::ask`]. The actor handles nothing else meanwhile.
pub(crate) trait Frontend: Clone + Send + Sync + 'static {
    /// What the framework needs to spawn an actor.
    type Host: Send + Sync + 'static;

    fn host() -> impl Future<Output = Self::Host> + Send;
    fn spawn(host: &Self::Host, client: Client) -> impl Future<Output = Self> + Send;
    fn ask(&self, n: u64) -> impl Future<Output = u64> + Send;

    /// Runs a measurement on the runtime that this contender needs.
    fn run(measurement: impl Future<Output = f64> + Send + 'static) -> impl Future<Output = f64> + Send {
        measurement
    }

    /// Starts a caller or the backend task on that runtime.
    fn spawn_task<T: Send + 'static>(task: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
        tokio::spawn(task)
    }
}

/// Returns thousands of calls in a second.
pub(crate) async fn measure<F: Frontend>(work: Work, time: Duration) -> Figures {
    let Work::Backend { id, callers, backend } = work else { unreachable!("{work:?} has no backend") };
    // The echo starts outside of `run`, so that actix can also use the second core.
    let echo = if backend == Backend::Sockets { Some(client::start_echo().await) } else { None };
    let measurement = async move {
        let host = F::host().await;
        let (requests, task) = client::backend();
        F::spawn_task(task);
        let mut calls: Vec<Caller<F>> = Vec::new();
        for number in 0..callers {
            if let Some(first) = calls.first().filter(|_| backend == Backend::TaskOfOneActor) {
                calls.push(Caller { actor: first.actor.clone(), number });
                continue;
            }
            let client = match echo {
                Some(address) => Client::connect(address).await,
                None => Client::Channel(requests.clone()),
            };
            calls.push(Caller { actor: F::spawn(&host, client).await, number });
        }
        // A warm-up, which is not measured.
        load::each(calls.clone(), BATCH, time / 4).await;
        let done = load::each(calls, BATCH, time).await;
        done.calls / done.seconds / 1e3
    };
    vec![(id, F::run(measurement).await)]
}

#[derive(Clone)]
struct Caller<F> {
    actor: F,
    number: u64,
}

impl<F: Frontend> Call for Caller<F> {
    async fn once(&self) {
        assert_eq!(self.actor.ask(self.number).await, self.number);
    }

    fn spawn_caller(caller: impl Future<Output = u64> + Send + 'static) -> JoinHandle<u64> {
        F::spawn_task(caller)
    }
}
