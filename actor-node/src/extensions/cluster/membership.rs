//! The interface between a node and its membership protocol.

use std::{any::Any, fmt, sync::Arc};

use actor_core::{BoxFuture, NodeId, SystemError};
use actor_transport::Address;
use bytes::Bytes;

use super::{
    News,
    board::ProblemSource,
    discovery::Discovery,
    join::check_contact,
    member::Member,
    state::{ClusterState, board},
};
use crate::{
    Limits,
    node::{Inner, extension::Extension},
    protocol::{Goodbye, Session},
};

/// Finds out which nodes belong to a cluster, and reports them to its node.
///
/// The feature `cluster` of `distributed-actor` provides an implementation. Every node that
/// [joins](crate::NodeBuilder::join) a cluster uses it, unless its builder is given another one.
pub trait Membership: Send + Sync + 'static {
    /// Checks the configuration of this membership. Called when a node is built.
    ///
    /// # Errors
    /// [`SystemError::BadLimits`] with the reason. The node is then not built.
    fn check(&self) -> Result<(), SystemError> {
        Ok(())
    }

    /// Runs the membership until [`Host::next`] returns `None`.
    ///
    /// Called once, before the node is returned to the user. The future runs on threads that user code cannot block.
    fn run(&self, host: Host) -> BoxFuture<'static, ()>;
}

/// The membership of nodes that are not given another one. The facade crate registers it.
#[derive(Debug)]
pub struct DefaultMembership(pub fn() -> Arc<dyn Membership>);

inventory::collect!(DefaultMembership);

/// The node's interface for its membership: connections, news about them, and a place for the view.
///
/// It does not keep the node running.
#[derive(Clone)]
pub struct Host {
    pub(super) inner: Arc<Inner>,
}

impl Host {
    /// Returns this node as a member.
    #[must_use]
    pub fn own(&self) -> &Member {
        board(&self.inner).own()
    }

    /// Returns the addresses that the user has given for joining the cluster.
    #[must_use]
    pub fn contacts(&self) -> &[Address] {
        &ClusterState::of(&self.inner).contacts
    }

    /// Returns the discoveries that find more addresses for joining the cluster.
    #[must_use]
    pub fn discoveries(&self) -> &[Arc<dyn Discovery>] {
        &ClusterState::of(&self.inner).discoveries
    }

    /// Returns the node's limits.
    #[must_use]
    pub fn limits(&self) -> &Limits {
        &self.inner.limits
    }

    /// Sends a message to the membership of another node, ahead of calls and replies. Connects first if necessary.
    ///
    /// Never waits. The last messages before a connection is lost may not arrive.
    ///
    /// # Errors
    /// [`SystemError::UnknownNode`] without an address of the node, `MessageTooLarge` if the message is longer than a
    /// chunk, `Overloaded` if 1 MiB waits for the connection, or the reason why there is no connection.
    pub fn send(&self, node: NodeId, payload: Bytes) -> Result<(), SystemError> {
        let link = self.inner.link_by_id(node)?;
        link.with(|session| session.system(payload))
    }

    /// Tells the node where a member can be reached. Attempts to connect to a member are at most 500 ms apart.
    pub fn introduce(&self, node: NodeId, addresses: &[Address]) {
        if node != self.inner.id {
            self.inner.peers.learn(node, addresses.iter().cloned());
            self.inner.peers.set_member(node, true);
        }
    }

    /// Tells the node that another node is no longer a member. Attempts to connect to it become as rare as to any other
    /// node.
    pub fn forget(&self, node: NodeId) {
        self.inner.peers.set_member(node, false);
    }

    /// Connects to the node at an address, and returns its id.
    ///
    /// # Errors
    /// Those of [`Node::connect`](crate::Node::connect), and `Unauthorized` if one of the two nodes refuses the other as a member.
    pub async fn connect(&self, address: &Address) -> Result<NodeId, SystemError> {
        let connected = match self.inner.link_at(address).await {
            Ok(link) => check_contact(&link).await.map(|()| link.peer()),
            Err(error) => Err(error),
        };
        board(&self.inner).attempts.connected(address, connected.clone().map(drop));
        connected
    }

    /// Asks one of the [discoveries](Self::discoveries), and notes the result for the node's
    /// [health](crate::Node::health).
    ///
    /// # Errors
    /// See [`Discovery::addresses`].
    pub async fn discover(&self, discovery: &Arc<dyn Discovery>) -> Result<Vec<Address>, SystemError> {
        let position = self.discoveries().iter().position(|known| Arc::ptr_eq(known, discovery)).unwrap_or(usize::MAX);
        board(&self.inner).attempts.discovers(position);
        let found = discovery.addresses().await;
        board(&self.inner).attempts.discovered(position, &found);
        found
    }

    /// Returns `true` if there is a connection to that node.
    #[must_use]
    pub fn is_connected(&self, node: NodeId) -> bool {
        self.inner.peers.attached(node).is_some()
    }

    /// Ends the connection to a dead node, so that calls to it fail at once.
    pub fn disconnect(&self, node: NodeId) {
        if let Some(link) = self.inner.peers.attached(node) {
            self.inner.peers.lost(&link);
            link.say_goodbye(Goodbye::DeclaredDead);
        }
    }

    /// Waits for the next news. Returns `None` when the node has ended.
    ///
    /// # Cancel safety
    /// No news is lost if the future is dropped.
    pub async fn next(&self) -> Option<News> {
        ClusterState::of(&self.inner).queue.next().await
    }

    /// Posts the current members and the recently departed ones, the latest at the end. The node itself is added.
    pub fn post(&self, members: Vec<Member>, departed: Vec<Member>) {
        board(&self.inner).post(members, departed);
    }

    /// Offers a value to users, in addition to the view, through [`Cluster::lent`](super::Cluster::lent). Only the
    /// first call has an effect.
    pub fn lend(&self, thing: Arc<dyn Any + Send + Sync>) {
        let _ = board(&self.inner).lent.set(thing);
    }

    /// Lets the node's interceptors know the names of a source, as long as that lives. For `actor-cluster`.
    #[doc(hidden)]
    pub fn add_names(&self, source: std::sync::Weak<dyn crate::__private::NameSource>) {
        self.inner.intercepting.name_sources.add(source);
    }

    /// Adds the messages that `source` returns to the node's [health](crate::Node::health). For `actor-cluster`.
    #[doc(hidden)]
    pub fn report_problems(&self, source: ProblemSource) {
        let _ = board(&self.inner).problems.set(source);
    }

    /// Returns the load of the node: the number of its actors, plus the number of calls from other nodes that wait or
    /// run there.
    #[must_use]
    pub fn load(&self) -> u64 {
        let calls: usize = self.inner.peers.links().iter().map(|link| link.session.peek(Session::stats).calls_in).sum();
        (self.inner.actors.len() + calls) as u64
    }

    /// Reports that the other members have been notified of this node's departure.
    pub fn left(&self) {
        ClusterState::of(&self.inner).queue.left();
    }

    /// Runs a task in the background, where user code cannot block it.
    pub fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.inner.runtimes.serve(Box::pin(task));
    }
}

impl fmt::Debug for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Host").field(self.own()).finish()
    }
}
