//! What the gateways of a node report. Only the console and the gateway use this.

use std::sync::{
    Arc, Mutex,
    atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
};

use actor_wire::{LogLimit, lock};
use serde::{Deserialize, Serialize};

/// The figures of all gateways of a node together.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct GatewayReport {
    /// The open WebSockets.
    pub sockets: u64,
    /// The open subscriptions and other streams.
    pub subscribers: u64,
    /// The requests that were refused, by reason.
    pub refusals: Vec<(String, u64)>,
}

/// Where the gateways of a node count.
#[derive(Debug, Default)]
pub struct GatewayCounters {
    has_started: AtomicBool,
    sockets: Arc<AtomicU64>,
    subscribers: Arc<AtomicU64>,
    refusals: Mutex<Vec<(&'static str, u64)>>,
    log: LogLimit,
}

/// Counts a socket or a stream, until this is dropped.
#[derive(Debug)]
pub struct Counted(Arc<AtomicU64>);

#[allow(missing_docs, reason = "the names say it")]
impl GatewayCounters {
    /// Notes that the node has a gateway, which may refuse requests for these reasons.
    pub fn note_start(&self, reasons: &[&'static str]) {
        if !self.has_started.swap(true, Relaxed) {
            lock(&self.refusals).extend(reasons.iter().map(|reason| (*reason, 0)));
        }
    }

    pub fn count_socket(&self) -> Counted {
        Counted::new(&self.sockets)
    }

    pub fn count_stream(&self) -> Counted {
        Counted::new(&self.subscribers)
    }

    pub fn count_refusal(&self, reason: &str) {
        for (known, count) in lock(&self.refusals).iter_mut() {
            if *known == reason {
                *count += 1;
            }
        }
        if let Some(line) = self.log.admit(reason) {
            tracing::warn!(target: "distributed_actor", reason, skipped = line.skipped, "the gateway has refused a request");
        }
    }

    /// Returns `None` if the node has never had a gateway.
    pub fn report(&self) -> Option<GatewayReport> {
        if !self.has_started.load(Relaxed) {
            return None;
        }
        Some(GatewayReport {
            sockets: self.sockets.load(Relaxed),
            subscribers: self.subscribers.load(Relaxed),
            refusals: lock(&self.refusals).iter().map(|(reason, count)| ((*reason).into(), *count)).collect(),
        })
    }
}

impl Counted {
    fn new(counter: &Arc<AtomicU64>) -> Self {
        counter.fetch_add(1, Relaxed);
        Self(counter.clone())
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Relaxed);
    }
}
