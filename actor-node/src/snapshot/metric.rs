//! The metrics that a node publishes, and that the console shows to Prometheus.

/// The name of a metric by the conventions of OpenTelemetry, its kind, and what it measures.
#[derive(Debug, Clone, Copy)]
pub struct Metric(pub &'static str, pub MetricKind, pub &'static str);

/// How a metric changes.
#[derive(Debug, Clone, Copy)]
pub enum MetricKind {
    /// It only rises.
    Counter,
    /// It rises and falls.
    Gauge,
    /// It counts durations, in seconds.
    Histogram,
}

use MetricKind::{Counter, Gauge, Histogram};

#[allow(missing_docs, reason = "each has its description")]
impl Metric {
    pub const SERVED: Self =
        Self("rpc.server.call.duration", Histogram, "Time of calls on this node, from their arrival.");
    pub const CALLED: Self = Self("rpc.client.call.duration", Histogram, "Time until the replies of other nodes.");
    pub const SERVED_FAILED: Self = Self("rpc.server.call.failures", Counter, "Failed calls of methods on this node.");
    pub const CALLED_FAILED: Self = Self("rpc.client.call.failures", Counter, "Failed calls to other nodes.");
    pub const RUNNING: Self = Self("actor.running", Gauge, "Actors that run, by type.");
    pub const OVERLOADED: Self = Self("actor.overloaded", Gauge, "Actors that are overloaded, by type.");
    pub const DEAD_LETTERS: Self = Self("actor.dead_letters", Counter, "One-way messages that have failed.");
    pub const LATE_REPLIES: Self = Self("actor.late_replies", Counter, "Replies whose callers had given up.");
    pub const PROBLEMS: Self = Self("actor.node.problems", Gauge, "Problems of this node, by kind.");
    pub const READY: Self = Self("actor.node.ready", Gauge, "1 if the node is ready for requests.");
    pub const REPLICAS_UP: Self = Self("actor.replicas.up", Gauge, "Replicas that this node is connected to, by name.");
    pub const REPLICAS_DOWN: Self = Self("actor.replicas.down", Gauge, "Replicas that this node cannot use, by name.");
    pub const LOADED: Self = Self("actor.entities.loaded", Gauge, "Entities that are loaded, by type.");
    pub const STORE_TIME: Self = Self("actor.store.request.duration", Histogram, "Time of requests to the store.");
    pub const STORE_ERRORS: Self = Self("actor.store.errors", Counter, "Requests to the store that have failed.");
    pub const SOCKETS: Self = Self("actor.gateway.sockets", Gauge, "Open WebSockets of the gateway.");
    pub const SUBSCRIBERS: Self = Self("actor.gateway.subscribers", Gauge, "Open streams of the gateway's clients.");
    pub const REFUSALS: Self = Self("actor.gateway.refusals", Counter, "Requests that the gateway refused, by reason.");
}
