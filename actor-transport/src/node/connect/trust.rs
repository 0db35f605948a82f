//! A ready-made `authorize` hook.

use super::identity::Authorize;
use crate::transport::names::covers;

/// What the names of a node's own operations begin with, and those of a supervisor's methods.
const OPERATIONS: [&str; 2] = ["distributed_actor::Node::", "actor_supervision::"];
/// The operations without which a client cannot find an actor, or learn that it has ended.
const OF_CALLS: [&str; 2] = ["distributed_actor::Node::lookup", "distributed_actor::Node::watch"];

/// Returns a hook for [`authorize`](crate::NodeBuilder::authorize) that allows everything to the named peers, and only
/// calls to all others.
///
/// Every accepted peer may look up actors and entities, call their methods, and watch them. Only the named ones may join
/// the cluster, start, stop and inspect actors, control supervisors, and list, export, import and delete entities. So
/// name the members of the cluster, and the tools of its operators.
///
/// A name counts only if the peer's certificate proves it. In `*.orders.internal`, the star stands for one label.
///
/// ```
/// # use actor_transport::{Node, operations_only_for};
/// let builder = Node::builder().authorize(operations_only_for(["*.orders.internal", "admin"]));
/// ```
pub fn operations_only_for(names: impl IntoIterator<Item = impl Into<String>>) -> Authorize {
    let names: Vec<String> = names.into_iter().map(Into::into).collect();
    Box::new(move |peer, method| {
        let is_operation = method.constructs() || OPERATIONS.iter().any(|start| method.name().starts_with(start));
        !is_operation
            || OF_CALLS.contains(&method.name())
            || peer.proven_name().is_some_and(|proven| names.iter().any(|name| covers(name, proven)))
    })
}
