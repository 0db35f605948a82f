//! The handle through which users access the cluster.

use std::{any::Any, fmt, sync::Arc, time::Duration};

use actor_core::SystemError;

use super::{
    event::ClusterEvents,
    state::{ClusterState, board},
    view::ClusterView,
};
use crate::node::{Inner, Node, extension::Extension};

/// The cluster that a node belongs to, returned by [`Node::cluster`](crate::Node::cluster).
///
/// If the node was built without [`join`](crate::NodeBuilder::join), it is the only member. The handle does not keep
/// the node running.
///
#[cfg_attr(not(doctest), doc = include_str!("../../examples/join.md"))]
#[derive(Clone)]
pub struct Cluster {
    inner: Arc<Inner>,
}

impl Node {
    /// Returns the cluster that this node belongs to: see [`NodeBuilder::join`](crate::NodeBuilder::join).
    #[must_use]
    pub fn cluster(&self) -> Cluster {
        Cluster { inner: self.inner.clone() }
    }
}

impl Cluster {
    /// Returns the members as this node sees them now.
    #[must_use]
    pub fn view(&self) -> ClusterView {
        board(&self.inner).view()
    }

    /// Returns a stream of changes. It starts with a snapshot of all members, and ends when the node leaves the cluster
    /// or ends.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../../examples/events.md"))]
    #[must_use]
    pub fn events(&self) -> ClusterEvents {
        ClusterEvents::new(board(&self.inner).views())
    }

    /// Waits until the members meet `condition`, and returns that view.
    ///
    /// # Errors
    /// [`WaitError`] if this takes longer than `time`, or if the node ends. The error has the last view. If this node
    /// has found no other member, it also has the reason why a contact has not answered.
    ///
    /// # Cancel safety
    /// Dropping the future has no effect on the cluster.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../../examples/join.md"))]
    pub async fn wait_until(
        &self,
        mut condition: impl FnMut(&ClusterView) -> bool,
        time: Duration,
    ) -> Result<ClusterView, WaitError> {
        let mut views = board(&self.inner).views();
        let met = self.inner.runtimes.within(time, async {
            loop {
                // Cloned, so that a slow condition does not block the sender.
                let view = views.borrow_and_update().clone();
                if condition(&view) {
                    return Some(view);
                }
                views.changed().await.ok()?;
            }
        });
        let met = met.await;
        let has_ended = matches!(met, Some(None));
        met.flatten().ok_or_else(|| {
            let view = self.view();
            let is_alone = view.others().next().is_none();
            let contact_failure = if is_alone { board(&self.inner).attempts.latest_failure() } else { None };
            WaitError { view, time, has_ended, contact_failure }
        })
    }

    /// Returns the value that the membership has [lent](super::Host::lend), if it is a `T`. For crates that build on
    /// their own membership.
    #[must_use]
    pub fn lent<T: Any + Send + Sync>(&self) -> Option<Arc<T>> {
        board(&self.inner).lent.get()?.clone().downcast().ok()
    }

    /// Leaves the cluster permanently. The node keeps running on its own.
    ///
    /// The future completes when the other members have been notified, after at most 1 s. From then on, the
    /// [`view`](Self::view) contains only this node, and its [`events`](Self::events) end. The node's actors stay alive
    /// and can be called until the node ends. [`Node::shutdown`](crate::Node::shutdown) leaves the cluster too.
    ///
    /// # Cancel safety
    /// If the future is dropped half-way, the other members are still notified. The view and the events of this node,
    /// however, change only when `leave` is called again or the node shuts down.
    pub async fn leave(&self) {
        ClusterState::of(&self.inner).leave(&self.inner).await;
    }
}

impl fmt::Debug for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Cluster").field(&self.view()).finish()
    }
}

/// An error of `Cluster::wait_until`: the members did not meet the condition in time.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{} the cluster did not reach the expected state; members: {view}{}", self.when(), self.why())]
pub struct WaitError {
    view: ClusterView,
    time: Duration,
    has_ended: bool,
    contact_failure: Option<SystemError>,
}

impl WaitError {
    /// Returns why a contact has not answered, if this node has found no other member.
    #[must_use]
    pub fn contact_failure(&self) -> Option<&SystemError> {
        self.contact_failure.as_ref()
    }

    /// Returns the last view.
    #[must_use]
    pub fn view(&self) -> &ClusterView {
        &self.view
    }

    /// Returns `true` if the node ended during the wait.
    #[must_use]
    pub fn has_ended(&self) -> bool {
        self.has_ended
    }

    fn why(&self) -> String {
        self.contact_failure.as_ref().map_or_else(String::new, |error| format!("; a contact has not answered: {error}"))
    }

    fn when(&self) -> String {
        if self.has_ended { "until the node ended".into() } else { format!("within {} ms", self.time.as_millis()) }
    }
}
