//! Calls with the values that programs send, between two processes. Each method returns its argument.

mod ours;
mod samples;
#[cfg(feature = "rpc")]
mod tarpc;

use std::time::Duration;

use self::samples::Sample;
#[cfg(feature = "rpc")]
pub(crate) use self::tarpc::Tarpc;
pub(crate) use self::{ours::Ours, samples::Carrier};
use crate::{
    load::{self, Call},
    process::{Server, VALUES},
    row::{Figures, Row, Work, row},
};

/// The rows with bytes are in the section `waiting`.
pub(crate) const ROWS: &[Row] = &[
    row("values-records", Work::Values("values-records")),
    row("values-embedding", Work::Values("values-embedding")),
    row("values-tagged", Work::Values("values-tagged")),
    row("values-json", Work::Values("values-json")),
];

const IN_FLIGHT: usize = 64;

/// Echoes the row's value with `IN_FLIGHT` calls at once. Returns thousands of calls per second.
pub(crate) async fn measure<C: Carrier>(work: Work, time: Duration) -> Figures {
    let (id, sample) = match work {
        Work::Values(id @ "values-records") => (id, Sample::Records(samples::records(100))),
        Work::Values(id @ "values-embedding") => (id, Sample::Embedding(samples::embedding())),
        Work::Values(id @ "values-tagged") => (id, Sample::Tagged(samples::events())),
        _ => ("values-json", Sample::Json(serde_json::to_value(samples::records(10)).unwrap())),
    };
    let server = Server::start(Some(VALUES));
    let carrier = C::connect(server.address().to_owned()).await;
    assert!(carrier.echo(sample.clone()).await == sample);
    let done = load::run(IN_FLIGHT, 1, time, &Echo { carrier, sample }).await;
    vec![(id, done.calls / done.seconds / 1e3)]
}

#[derive(Clone)]
struct Echo<C> {
    carrier: C,
    sample: Sample,
}

impl<C: Carrier> Call for Echo<C> {
    async fn once(&self) {
        self.carrier.echo(self.sample.clone()).await;
    }
}
