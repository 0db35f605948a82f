//! Collects the problems of a node.

use super::{hanging::hanging_problems, overload::overload_problems};
use crate::{
    extensions::{cluster::state::ClusterState, readiness::Readiness},
    health::{Problem, ProblemKind},
    link::abandoned,
    node::{Inner, Node, NodeStage, extension::Extension},
};

impl Node {
    /// Returns what is wrong with this node and its cluster. The list is empty if all is well.
    ///
    /// Problems that keep the node from being [ready](Self::is_ready) come first. The probes of the gateway and the
    /// console, the console's page and the metric `actor.node.problems` show this list. The call never waits.
    ///
    /// - An idle store is checked every 3 s. A store that fails to load 8 entities in a row also counts as down, for 10 s or until it
    ///   loads one. Locked rows do not count.
    /// - A shared store is listed for 10 minutes after a node outside the cluster has taken over one of this node's loaded entities.
    /// - A post that has run without a result is listed as failing for 10 minutes, because its reply method was left out.
    /// - A dead member is listed for an hour, or until a node with its name or address joins.
    /// - The node looks for unclaimed states at its start, and every hour. If you no longer need them, host their type once more, and
    ///   delete its entities.
    /// - An actor also counts as overloaded while `Limits::queue_time_max` or its overflow policy refuses calls. A mailbox that has
    ///   held eight times its limit counts until it is within that limit again.
    /// - A method that the node does not drop counts as hanging when no caller waits for it, and nothing has woken it for the grace time.
    ///   It is listed only if other calls wait, here or on their own node. One that is still being woken is listed while calls time out
    ///   in its actor's mailbox.
    /// - A topmost supervisor that has failed is listed until the program asks for its end. It is not listed if the program was watching
    ///   it, or if an actor has started it.
    ///
    /// ```
    /// # async fn example(node: actor_node::Node) {
    /// for problem in node.health() {
    ///     eprintln!("{problem}");
    /// }
    /// # }
    /// ```
    #[must_use]
    pub fn health(&self) -> Vec<Problem> {
        problems(&self.inner)
    }

    /// Returns `true` if the node should receive requests.
    ///
    /// A node is not ready while it shuts down, while a store does not work, while the program [says so](Self::not_ready), after
    /// a topmost supervisor has failed unnoticed, and until it has joined its cluster.
    ///
    /// It may be ready alone if it has no contacts or is one of them, unless another contact
    /// refuses it. Problems of other members never make it unready.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        self.readiness().is_ok()
    }

    /// Checks that the node is [ready](Self::is_ready), for a probe that anyone may ask.
    ///
    /// # Errors
    /// Returns the reason in a few words, without names, addresses and keys.
    pub fn readiness(&self) -> Result<(), &'static str> {
        let problems = self.health();
        match problems.iter().find(|problem| problem.blocks_readiness) {
            Some(problem) => Err(problem.kind.summary()),
            None => Ok(()),
        }
    }
}

pub(super) fn problems(inner: &Inner) -> Vec<Problem> {
    if inner.stage() != NodeStage::Running {
        let blocks_readiness = true;
        return vec![Problem::new(ProblemKind::ShuttingDown, blocks_readiness, ProblemKind::ShuttingDown.summary())];
    }
    let mut problems = problems_of_readiness(inner);
    problems.extend(abandoned::problems(inner));
    problems.extend(overload_problems(inner));
    problems.extend(hanging_problems(inner));
    problems.sort_by_key(|problem| (!problem.blocks_readiness, problem.kind));
    problems
}

/// Returns `true` if the node is ready. Unlike `problems`, it looks at no connections and no actors.
pub(crate) fn is_ready(inner: &Inner) -> bool {
    inner.stage() == NodeStage::Running && !problems_of_readiness(inner).iter().any(|problem| problem.blocks_readiness)
}

/// Returns `true` if the node has a cluster or a store, which do not announce that they have made it ready or unready.
pub(crate) fn may_change_by_itself(inner: &Inner) -> bool {
    #[cfg(feature = "entities")]
    if !crate::extensions::entities::table::Entities::of(inner).hosts().is_empty() {
        return true;
    }
    ClusterState::of(inner).has_contacts()
}

/// Returns the problems of the parts that can keep a running node from being ready.
fn problems_of_readiness(inner: &Inner) -> Vec<Problem> {
    let mut problems = ClusterState::of(inner).problems(inner);
    #[cfg(feature = "entities")]
    problems.extend(crate::extensions::entities::troubles::store_problems(inner));
    let readiness = Readiness::of(inner);
    problems.extend(readiness.outages.problems());
    problems.extend(readiness.failed_trees.problems());
    problems
}
