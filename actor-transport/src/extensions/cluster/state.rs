//! What a node keeps for its cluster.

use std::{
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use actor_core::BoxFuture;
use actor_wire::now;

use super::{
    attempts::{Finding, Joiner},
    board::Board,
    discovery::Discovery,
    news::MembershipQueue,
};
use crate::{
    Address,
    node::{Inner, NodeStage, extension::Extension},
};

/// Maximum time to leave the cluster.
const LEAVE_TIME_MAX: Duration = Duration::from_secs(1);

/// The cluster extension. A node that joins no cluster has one, too, and is its only member.
pub(crate) struct ClusterState {
    pub(crate) board: Board,
    pub(super) queue: MembershipQueue,
    pub(super) contacts: Vec<Address>,
    pub(super) discoveries: Vec<Arc<dyn Discovery>>,
    pub(super) begun: Instant,
    /// The membership of a node that joins a cluster, until it is started.
    pub(super) membership: Mutex<Option<RunMembership>>,
}

pub(super) type RunMembership = Box<dyn FnOnce(Arc<Inner>) -> BoxFuture<'static, ()> + Send>;

impl ClusterState {
    /// Returns `true` if the node looks for other members.
    #[cfg_attr(not(feature = "entities"), allow(dead_code, reason = "entities alone need it"))]
    pub(crate) fn has_contacts(&self) -> bool {
        !self.contacts.is_empty() || !self.discoveries.is_empty()
    }

    /// Returns what keeps the node from its cluster.
    pub(super) fn join_findings(&self, inner: &Inner) -> Vec<Finding> {
        let view = self.board.view();
        if view.has_left() {
            return Vec::new();
        }
        self.board.attempts.findings(&Joiner {
            contacts: &self.contacts,
            has_discoveries: !self.discoveries.is_empty(),
            is_own: &|address| inner.is_at(address),
            view: &view,
            age: now().saturating_duration_since(self.begun),
        })
    }

    pub(super) async fn leave(&self, inner: &Inner) {
        if inner.stage() != NodeStage::Closed {
            inner.runtimes.within(LEAVE_TIME_MAX, self.queue.leave()).await;
            self.queue.left();
            self.board.leave();
        }
    }
}

/// Returns the board with a node's view of its cluster.
pub(crate) fn board(inner: &Inner) -> &Board {
    &ClusterState::of(inner).board
}
