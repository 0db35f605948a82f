//! Publishes a node's figures through the `metrics` crate.

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
    time::Duration,
};

use actor_core::{CallSide, Code, LATENCY_BOUNDS, LATENCY_BUCKETS, MethodInfo};
use actor_wire::runtime;
use metrics::{
    Histogram, Label, Unit, counter, describe_counter, describe_gauge, describe_histogram, gauge, histogram,
};

use super::{
    health::problems,
    overload::count_overloaded,
    snapshot::{Inspection, running_by_type},
};
#[cfg(feature = "entities")]
use crate::extensions::entities::table::Entities;
use crate::{
    extensions::services::replicas::counts::count_replicas,
    health::ProblemKind,
    node::{Inner, Node, extension::Extension},
    snapshot::{Metric, MetricKind},
};

impl Node {
    /// Publishes the node's figures through the [`metrics`](https://docs.rs/metrics) crate, again after each period.
    ///
    /// Any exporter that is installed receives them. Calls cost nothing more, because the node counts them anyway.
    /// Publishing ends when the node closes. Call this once.
    ///
    /// | metric | labels | |
    /// |---|---|---|
    /// | `rpc.server.call.duration`, `rpc.client.call.duration` | `rpc.system.name`, `rpc.method`, and for failed calls `error.type` and `rpc.response.status_code` | histograms, in seconds |
    /// | `rpc.server.call.failures`, `rpc.client.call.failures` | `rpc.system.name`, `rpc.method` | counters |
    /// | `actor.running`, `actor.overloaded` | `actor.type` | gauges |
    /// | `actor.dead_letters` | | a counter |
    /// | `actor.late_replies` | | a counter |
    /// | `actor.node.problems` | `kind` | a gauge: see [`health`](Self::health) |
    /// | `actor.node.ready` | | a gauge, 1 or 0 |
    /// | `actor.replicas.up`, `actor.replicas.down` | `service`, which is the registered name | gauges: the servers that this node calls through [`replicas`](Self::replicas) |
    /// | `actor.entities.loaded` | `entity.type` | a gauge |
    /// | `actor.store.request.duration` | `entity.type` | a histogram, in seconds |
    /// | `actor.store.errors` | `entity.type` | a counter |
    /// | `actor.gateway.sockets`, `actor.gateway.subscribers` | | gauges, if the node has a gateway |
    /// | `actor.gateway.refusals` | `reason` | a counter |
    ///
    /// Needs the feature `metrics`. Use [`Histogram::BOUNDS`](crate::snapshot::Histogram::BOUNDS) as the exporter's buckets. For
    /// `metrics-exporter-prometheus`, also set `with_recommended_naming(true)`, which gives the names of the console's `/metrics`.
    pub fn publish_metrics(&self, period: Duration) {
        describe();
        self.inner.clone().run_until_closed(move |inner| publish(inner, period.max(Duration::from_millis(100))));
    }
}

/// Registers the unit and the description of each metric with the exporter.
fn describe() {
    let calls = [Metric::SERVED, Metric::CALLED, Metric::SERVED_FAILED, Metric::CALLED_FAILED];
    let node = [
        Metric::RUNNING,
        Metric::OVERLOADED,
        Metric::DEAD_LETTERS,
        Metric::LATE_REPLIES,
        Metric::PROBLEMS,
        Metric::READY,
        Metric::REPLICAS_UP,
        Metric::REPLICAS_DOWN,
    ];
    let gateway = [Metric::SOCKETS, Metric::SUBSCRIBERS, Metric::REFUSALS];
    let entities = [Metric::LOADED, Metric::STORE_TIME, Metric::STORE_ERRORS];
    for Metric(name, kind, help) in [&calls[..], &node, &gateway, &entities].concat() {
        match kind {
            MetricKind::Counter => describe_counter!(name, Unit::Count, help),
            MetricKind::Gauge => describe_gauge!(name, Unit::Count, help),
            MetricKind::Histogram => describe_histogram!(name, Unit::Seconds, help),
        }
    }
}

async fn publish(inner: Arc<Inner>, period: Duration) {
    // The node counts totals, and an exporter takes single latencies. So keep what each histogram has got already.
    let mut published = HashMap::<_, [u64; LATENCY_BUCKETS]>::new();
    // An exporter keeps the last value of a gauge, so these types have to fall to zero.
    let mut once_overloaded = BTreeSet::new();
    let mut former_replicas = Vec::new();
    loop {
        for totals in inner.statistics.methods() {
            let (_, name) = names(totals.side);
            counter!(name, labels(totals.method, None)).absolute(totals.failures);
        }
        for totals in inner.statistics.durations() {
            let (name, _) = names(totals.side);
            let error = totals.error_type.zip(totals.code);
            let labels = labels(totals.method, error);
            let before = published.entry((name, totals.method.name().to_owned(), error)).or_default();
            record(&histogram!(name, labels), &totals.latencies, before);
        }
        #[cfg(feature = "entities")]
        for hosted in &*Entities::of(&inner).hosts() {
            let name = Metric::STORE_TIME.0;
            let report = hosted.host.store_report();
            let labels = vec![Label::new("entity.type", hosted.host.kind().to_owned())];
            gauge!(Metric::LOADED.0, labels.clone()).set(hosted.host.loaded() as f64);
            counter!(Metric::STORE_ERRORS.0, labels.clone()).absolute(report.errors);
            let before = published.entry((name, hosted.host.kind().to_owned(), None)).or_default();
            record(&histogram!(name, labels), &report.latencies, before);
        }
        if let Some(report) = Inspection::of(&inner).gateways.report() {
            gauge!(Metric::SOCKETS.0).set(report.sockets as f64);
            gauge!(Metric::SUBSCRIBERS.0).set(report.subscribers as f64);
            for (reason, count) in report.refusals {
                counter!(Metric::REFUSALS.0, "reason" => reason).absolute(count);
            }
        }
        let problems = problems(&inner);
        for kind in ProblemKind::ALL {
            let count = problems.iter().filter(|problem| problem.kind == *kind).count();
            gauge!(Metric::PROBLEMS.0, "kind" => kind.name()).set(count as f64);
        }
        let is_ready = !problems.iter().any(|problem| problem.blocks_readiness);
        gauge!(Metric::READY.0).set(u8::from(is_ready));
        for (actor_type, running) in running_by_type(&inner).await {
            gauge!(Metric::RUNNING.0, "actor.type" => actor_type).set(running as f64);
        }
        let overloaded = count_overloaded(&inner);
        once_overloaded.extend(overloaded.keys().copied());
        for actor_type in &once_overloaded {
            let count = overloaded.get(actor_type).copied().unwrap_or(0);
            gauge!(Metric::OVERLOADED.0, "actor.type" => *actor_type).set(count as f64);
        }
        former_replicas = publish_replicas(&inner, former_replicas);
        counter!(Metric::DEAD_LETTERS.0).absolute(inner.dead_letter_count());
        counter!(Metric::LATE_REPLIES.0).absolute(inner.statistics.late_replies());
        runtime::sleep(period).await;
    }
}

/// Sets the gauges of the replicas, and returns their names. Those of the `former` names without references fall to zero.
fn publish_replicas(inner: &Inner, former: Vec<String>) -> Vec<String> {
    let mut replicas = count_replicas(inner);
    let names = replicas.keys().cloned().collect();
    for name in former {
        replicas.entry(name).or_default();
    }
    for (name, counts) in replicas {
        gauge!(Metric::REPLICAS_UP.0, "service" => name.clone()).set(counts.up() as f64);
        gauge!(Metric::REPLICAS_DOWN.0, "service" => name).set(counts.down() as f64);
    }
    names
}

/// Returns the metrics for durations and failures.
fn names(side: CallSide) -> (&'static str, &'static str) {
    match side {
        CallSide::Callee => (Metric::SERVED.0, Metric::SERVED_FAILED.0),
        CallSide::Caller => (Metric::CALLED.0, Metric::CALLED_FAILED.0),
    }
}

fn labels(method: &MethodInfo, error: Option<(&'static str, Code)>) -> Vec<Label> {
    let mut labels = vec![
        Label::new("rpc.system.name", "distributed_actor"),
        Label::new("rpc.method", method.rpc_name().to_string()),
    ];
    if let Some((error_type, code)) = error {
        labels.push(Label::new("error.type", error_type));
        labels.push(Label::new("rpc.response.status_code", code.name()));
    }
    labels
}

/// Records the latencies that were not published before.
fn record(histogram: &Histogram, latencies: &[u64; LATENCY_BUCKETS], published: &mut [u64; LATENCY_BUCKETS]) {
    for (bucket, (now, before)) in latencies.iter().zip(published).enumerate() {
        let more = now.saturating_sub(*before);
        *before = *now;
        if more > 0 {
            histogram.record_many(middle(bucket), usize::try_from(more).unwrap_or(usize::MAX));
        }
    }
}

/// Returns the middle of a bucket, in seconds. It stands for all latencies in the bucket, because the node keeps only
/// their count. The last bucket has no upper bound, so it is taken to end at twice its lower one.
fn middle(bucket: usize) -> f64 {
    let lower = bucket.checked_sub(1).and_then(|below| LATENCY_BOUNDS.get(below)).copied().unwrap_or(0);
    let upper = LATENCY_BOUNDS.get(bucket).copied().unwrap_or(2 * lower);
    (lower + upper) as f64 / 2e9
}
