//! Lets a program say that its node is not ready, and tells the clients of replicas whether it is.
//!
//! A client asks once on each connection, and the server then reports each change. So an idle client knows, too, and nothing is
//! sent while nothing changes.

pub(crate) mod failed_trees;
pub(crate) mod outages;
pub(crate) mod reports;

use std::sync::{Arc, Mutex};

use actor_wire::{IN_PAGE, lock, runtime::sleep};
use bytes::Bytes;

use self::{failed_trees::FailedTrees, outages::Outages, reports::Askers};
use super::inspect::health::{is_ready, may_change_by_itself};
use crate::{
    actors::freshness::RENEWAL_TIME,
    node::{Inner, PeerLink, extension::Extension},
};

/// The outages of a node, and the clients that have asked whether it is ready.
#[derive(Default)]
pub(crate) struct Readiness {
    pub(crate) outages: Outages,
    pub(crate) failed_trees: FailedTrees,
    askers: Askers,
    watch: Mutex<WatchStage>,
}

/// What the task does that reports changes.
#[derive(Default, PartialEq)]
enum WatchStage {
    /// There is no task.
    #[default]
    Stopped,
    Running,
    /// Something has changed since the task has last looked.
    Outdated,
}

impl Extension for Readiness {
    fn system_message(&self, link: &PeerLink, payload: &Bytes) {
        reports::receive(link, payload);
    }
}

impl Readiness {
    /// Has a task report the node's readiness, unless the node is a web page, which serves no replicas.
    fn look_again(&self, inner: &Arc<Inner>) {
        let former = std::mem::replace(&mut *lock(&self.watch), WatchStage::Outdated);
        if former == WatchStage::Stopped && !IN_PAGE {
            inner.clone().run_until_closed(watch);
        }
    }
}

/// Reports changes until no further one is expected. Its pauses keep a check that flaps from flooding the connections.
async fn watch(inner: Arc<Inner>) {
    let readiness = Readiness::of(&inner);
    loop {
        *lock(&readiness.watch) = WatchStage::Running;
        let is_logged = readiness.outages.log_remaining();
        let is_reported = readiness.askers.report(is_ready(&inner));
        sleep(RENEWAL_TIME).await;
        let is_polled = readiness.askers.has_any() && may_change_by_itself(&inner);
        let mut stage = lock(&readiness.watch);
        if *stage == WatchStage::Running && is_logged && is_reported && !is_polled {
            *stage = WatchStage::Stopped;
            return;
        }
    }
}
