//! What a node keeps for its cluster.

use std::{sync::Arc, time::Duration};

use actor_transport::Address;
use actor_wire::{Instant, now};

use super::{attempts::Finding, board::Board, discovery::Discovery, news::MembershipQueue};
use crate::{
    health::{Problem, ProblemKind},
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
}

impl ClusterState {
    /// Returns `true` if the node looks for other members.
    pub(crate) fn has_contacts(&self) -> bool {
        !self.contacts.is_empty() || !self.discoveries.is_empty()
    }

    /// Returns a function that asks the discoveries for their domain names.
    /// A dialed node's certificate may have one of them in place of its IP address.
    pub(crate) fn service_names(&self) -> Box<dyn Fn() -> Vec<String> + Send + Sync> {
        let discoveries = self.discoveries.clone();
        Box::new(move || discoveries.iter().filter_map(|discovery| discovery.service_name()).map(Into::into).collect())
    }

    /// Returns what is wrong with the cluster.
    pub(crate) fn problems(&self, inner: &Inner) -> Vec<Problem> {
        let mut problems: Vec<_> = self.join_findings(inner).into_iter().map(|(problem, _)| problem).collect();
        let blocks_readiness = false;
        for member in self.board.view().others().filter(|member| !member.is_alive()) {
            let message = format!("member {} is {}", member.title(), member.state());
            problems.push(Problem::new(ProblemKind::MemberUnreachable, blocks_readiness, message));
        }
        for member in self.board.dead() {
            let message = format!("member {} is dead", member.title());
            problems.push(Problem::new(ProblemKind::MemberDead, blocks_readiness, message));
        }
        if let Some(source) = self.board.problems.get() {
            for message in source() {
                problems.push(Problem::new(ProblemKind::Other, blocks_readiness, message));
            }
        }
        problems
    }

    /// Returns what keeps the node from its cluster.
    pub(super) fn join_findings(&self, inner: &Inner) -> Vec<Finding> {
        let view = self.board.view();
        if view.has_left() {
            return Vec::new();
        }
        let age = now().saturating_duration_since(self.begun);
        self.board.attempts.findings(inner, &self.contacts, !self.discoveries.is_empty(), &view, age)
    }

    /// Has the membership notify the other members, for at most `LEAVE_TIME_MAX`. The node then has left in any case.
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
