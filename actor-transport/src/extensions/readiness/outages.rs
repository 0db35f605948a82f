//! The reasons that a program gives for not being ready.

use std::{
    collections::BTreeMap,
    fmt,
    sync::{Arc, Mutex},
};

use actor_core::{LogLimit, OneLine};
use actor_wire::lock;

use super::Readiness;
use crate::{
    health::{Problem, ProblemKind},
    node::{Inner, Node, extension::Extension},
};

impl Node {
    /// Marks the node as not [ready](Self::is_ready) until the returned value is dropped.
    ///
    /// The probes of the console and the gateway then fail, and clients of [`replicas`](Self::replicas) prefer other servers
    /// within a second. The node refuses no call. Several such values may live at once.
    ///
    /// [`health`](Self::health) and the log show the reason. The probes need no token, so they do not.
    ///
    /// ```
    /// # async fn example(node: actor_transport::Node) {
    /// let outage = node.not_ready("the database is down");
    /// assert!(!node.is_ready());
    /// drop(outage);
    /// # }
    /// ```
    pub fn not_ready(&self, reason: impl fmt::Display) -> NotReady {
        NotReady::new(self.inner.clone(), OneLine(reason).to_string())
    }
}

/// Keeps a node from being ready until it is dropped. It does not keep the node open.
///
/// ```
/// # async fn load_cache() {}
/// # async fn example(node: actor_transport::Node) {
/// let loading = node.not_ready("the cache is being loaded");
/// load_cache().await;
/// drop(loading);
/// # }
/// ```
#[must_use = "the node is ready again as soon as this is dropped"]
pub struct NotReady {
    inner: Arc<Inner>,
    reason: String,
}

impl NotReady {
    fn new(inner: Arc<Inner>, reason: String) -> Self {
        let readiness = Readiness::of(&inner);
        readiness.outages.begin(&reason);
        readiness.look_again(&inner);
        Self { inner, reason }
    }
}

impl Drop for NotReady {
    fn drop(&mut self) {
        let readiness = Readiness::of(&self.inner);
        readiness.outages.end(&self.reason);
        readiness.look_again(&self.inner);
    }
}

impl fmt::Debug for NotReady {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NotReady").field("reason", &self.reason).finish_non_exhaustive()
    }
}

/// The reasons of the [`NotReady`] values that live. Values with the same reason share an outage, so that a check can replace its value.
#[derive(Default)]
pub(crate) struct Outages {
    by_reason: Mutex<BTreeMap<String, Outage>>,
    lines: LogLimit,
}

#[derive(Default)]
struct Outage {
    values: usize,
    /// `true` if its beginning is in the log. Only then is its end logged.
    is_logged: bool,
}

impl Outages {
    pub(crate) fn problems(&self) -> Vec<Problem> {
        let blocks_readiness = true;
        let problem =
            |reason| Problem::new(ProblemKind::NotReady, blocks_readiness, format!("the node is not ready: {reason}"));
        lock(&self.by_reason).keys().map(problem).collect()
    }

    /// Logs the outages for which the limit had no room when they began. Returns `true` if none is left.
    pub(super) fn log_remaining(&self) -> bool {
        let mut remaining = Vec::new();
        for (reason, outage) in &*lock(&self.by_reason) {
            if !outage.is_logged {
                remaining.push(reason.clone());
            }
        }
        for reason in &remaining {
            self.log_beginning(reason);
        }
        remaining.is_empty()
    }

    fn begin(&self, reason: &str) {
        lock(&self.by_reason).entry(reason.into()).or_default().values += 1;
        self.log_beginning(reason);
    }

    fn end(&self, reason: &str) {
        let mut by_reason = lock(&self.by_reason);
        let Some(outage) = by_reason.get_mut(reason) else { return };
        outage.values -= 1;
        if outage.values > 0 {
            return;
        }
        let is_logged = outage.is_logged;
        by_reason.remove(reason);
        drop(by_reason);
        if is_logged {
            tracing::info!(target: "distributed_actor", "the node's outage is over: {reason}");
        }
    }

    fn log_beginning(&self, reason: &str) {
        let mut by_reason = lock(&self.by_reason);
        let Some(outage) = by_reason.get_mut(reason) else { return };
        if outage.is_logged || self.lines.admit(reason).is_none() {
            return;
        }
        outage.is_logged = true;
        // A subscriber may ask for the node's health.
        drop(by_reason);
        tracing::warn!(target: "distributed_actor", "the node is not ready: {reason}");
    }
}
