//! The public handle to a node.

use std::{
    fmt,
    sync::{Arc, OnceLock, atomic::Ordering},
    time::Duration,
};

use actor_core::{
    ActorId, ActorRef, Callable, DistributedActor, MethodSchema, MethodTypes, NodeId, SpawnOptions, SystemError, spawn,
    spawn_with, try_spawn_with,
};

use super::{Guard, Inner, Link, Node, NodeStage, actors::lookup, connect::peers::PeerInfo};
use crate::{Address, IntoAddress};

impl Drop for Guard {
    fn drop(&mut self) {
        self.inner.was_dropped.store(self.inner.stage() != NodeStage::Closed, Ordering::Relaxed);
        self.inner.close();
    }
}

impl Node {
    pub(crate) fn guarded(inner: Arc<Inner>) -> Self {
        let guard = Some(Arc::new(Guard { inner: inner.clone() }));
        Self { inner, guard, link: OnceLock::new() }
    }

    #[inline]
    pub(crate) fn without_guard(inner: Arc<Inner>) -> Self {
        Self { inner, guard: None, link: OnceLock::new() }
    }

    /// Returns the remembered link if it leads to `node` and is open.
    #[inline]
    pub(crate) fn known_link(&self, node: NodeId) -> Option<&Arc<Link>> {
        self.link.get().filter(|link| link.peer() == node && !link.is_closed())
    }

    /// Remembers a link for [`known_link`](Self::known_link). Only the first link is kept. Once its connection is lost,
    /// each call looks up the new link in the peer table.
    pub(crate) fn remember_link(&self, link: &Arc<Link>) {
        let _ = self.link.set(link.clone());
    }

    /// Returns the node's id. A restarted node has a new one.
    #[must_use]
    pub fn id(&self) -> NodeId {
        self.inner.id
    }

    /// Returns the node's human-readable name, or an empty string if it has none.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.inner.name
    }

    /// Returns the first of the node's [addresses](Self::addresses).
    ///
    /// Without a listener, this is an address with the scheme `none`, to which no node can connect.
    #[must_use]
    pub fn address(&self) -> &Address {
        self.addresses().first().unwrap_or(&self.inner.connector.nowhere)
    }

    /// Returns the addresses that the node announces: those of its listeners, or those that it
    /// [advertises](crate::NodeBuilder::advertise) in their place.
    #[must_use]
    pub fn addresses(&self) -> &[Address] {
        &self.inner.addresses
    }

    /// Spawns an actor on this node.
    ///
    /// The actor stops when the last reference to it is dropped, unless it is [retained](Self::retain) or
    /// [registered](Self::register). It also stops when the node closes.
    ///
    /// References on other nodes count, too. So a method can spawn an actor for its caller and return the reference.
    ///
    /// On a node that is already closed, the actor still runs for code that holds a reference to it, but cannot be
    /// looked up. To get [`SystemError::ShuttingDown`] instead, call [`spawn_on`](Self::spawn_on) with this node's id.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../examples/spawn.md"))]
    #[must_use = "an actor ends when the last reference to it is dropped; `retain` keeps it without one"]
    pub fn spawn<A: DistributedActor<System = Self>>(&self, actor: A) -> ActorRef<A> {
        spawn(self, actor)
    }

    /// Spawns an actor with `options` in place of the node's defaults.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../examples/spawn_with.md"))]
    #[must_use = "an actor ends when the last reference to it is dropped; `retain` keeps it without one"]
    pub fn spawn_with<A: DistributedActor<System = Self>>(&self, actor: A, options: SpawnOptions<A>) -> ActorRef<A> {
        spawn_with(self, options, |_| actor)
    }

    /// Spawns the actor that `init` returns, unless `init` fails.
    ///
    /// `init` receives the context of the new actor. References taken from the context inside `init` do not work. Take
    /// them once the actor runs.
    ///
    /// # Errors
    /// Returns the error of `init`. No actor is spawned then.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../examples/try_spawn.md"))]
    pub fn try_spawn<A: DistributedActor<System = Self>, E>(
        &self,
        init: impl FnOnce(&actor_core::Context<A>) -> Result<A, E>,
    ) -> Result<ActorRef<A>, E> {
        try_spawn_with(self, SpawnOptions::new(), init)
    }

    /// Keeps a local actor alive until it is stopped or [released](Self::release), or the node closes.
    ///
    /// # Errors
    /// [`SystemError::WrongNode`] for an actor of another node; [`SystemError::UnknownActor`] if it has ended.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../examples/retain.md"))]
    pub fn retain<A: Callable<System = Self> + ?Sized>(&self, actor: &ActorRef<A>) -> Result<(), SystemError> {
        self.inner.retain(actor.id(), None).map(drop)
    }

    /// Undoes [`retain`](Self::retain).
    ///
    /// Also stops keeping an actor alive that another node has spawned here.
    pub fn release<A: Callable<System = Self> + ?Sized>(&self, actor: &ActorRef<A>) {
        self.inner.kept.release(actor.id().instance());
    }

    /// Registers a local actor under a name, so that other nodes can look it up.
    ///
    /// Also keeps the actor alive until it is stopped or [unregistered](Self::unregister), or the node closes.
    ///
    /// # Errors
    /// - [`SystemError::NameTaken`] if another actor has the name.
    /// - [`SystemError::WrongNode`] for an actor of another node; [`SystemError::UnknownActor`] if it has ended.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../examples/register.md"))]
    pub fn register<A: Callable<System = Self> + ?Sized>(
        &self,
        name: impl Into<String>,
        actor: &ActorRef<A>,
    ) -> Result<(), SystemError> {
        self.inner.register(&name.into(), actor.id())
    }

    /// Removes a name. Returns `false` if no actor was registered under it.
    pub fn unregister(&self, name: &str) -> bool {
        self.inner.kept.unregister(name)
    }

    /// Looks up the actor that is registered under `name` on the node at `address`.
    ///
    /// The lookup times out after the node's default call timeout, 10 s.
    ///
    /// # Errors
    /// - [`SystemError::BadAddress`] if the address is invalid or no transport serves it.
    /// - [`SystemError::Connect`] if no node answers there.
    /// - [`SystemError::UnknownName`] if no actor has this name.
    /// - [`SystemError::WrongType`] if the actor is not an `A`, or does not implement the protocol `A`.
    ///
    /// An actor on another node has the wrong type if it has none of the methods of `A`. Types that differ only in a type
    /// parameter cannot be told apart over the network.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../examples/register.md"))]
    pub async fn lookup<A: Callable<System = Self> + ?Sized + 'static>(
        &self,
        address: impl IntoAddress,
        name: &str,
    ) -> Result<ActorRef<A>, SystemError> {
        // Keeps the actor alive until there is a reference to it.
        let found = lookup::lookup(&self.inner, &address.into_address()?, name, A::CALLED).await;
        // The other node knows the actor, and not the type by which this one calls it.
        let (id, _held) = found.map_err(|error| match error {
            SystemError::WrongType { actor, .. } => {
                SystemError::WrongType { actor, expected: std::any::type_name::<A>().into() }
            }
            error => error,
        })?;
        self.resolve(&id)
    }

    /// Returns a reference to the actor with this id, local or remote. Never blocks.
    ///
    /// # Errors
    /// - [`SystemError::UnknownNode`] if this node knows nothing about the actor's node.
    /// - [`SystemError::UnknownActor`] if the id belongs to this node and no such actor runs here.
    /// - [`SystemError::WrongType`] if the actor lives on this node and is not an `A`.
    ///
    /// For an actor on another node, such errors appear on the first call.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../examples/resolve.md"))]
    pub fn resolve<A: Callable<System = Self> + ?Sized + 'static>(
        &self,
        id: &ActorId,
    ) -> Result<ActorRef<A>, SystemError> {
        ActorRef::resolve(self, *id)
    }

    /// Connects to the node at `address` and returns its id. Reuses an existing connection.
    ///
    /// # Errors
    /// - [`SystemError::BadAddress`] if the address is invalid or no transport serves it.
    /// - [`SystemError::Connect`] if no node answers there.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../examples/connect.md"))]
    pub async fn connect(&self, address: impl IntoAddress) -> Result<NodeId, SystemError> {
        self.inner.connect(address.into_address()?).await
    }

    /// Tells this node the addresses of another node. Sends nothing.
    pub fn introduce(&self, node: NodeId, addresses: &[Address]) {
        self.inner.peers.learn(node, addresses.iter().cloned());
    }

    /// Returns the nodes that this node knows about.
    ///
    /// A client that does not listen is forgotten when its connection ends. One that listens is forgotten when it has shut
    /// down, or has been gone for 15 s, and this node has no reference to its actors.
    #[must_use]
    pub fn peers(&self) -> Vec<PeerInfo> {
        self.inner.forget_departed();
        self.inner.peers.list()
    }

    /// Returns the number of actors that run on this node.
    #[must_use]
    pub fn actor_count(&self) -> usize {
        self.inner.actors.len()
    }

    /// Waits until no actors run on this node.
    pub async fn all_actors_ended(&self) {
        self.inner.actors.all_ended().await;
    }

    /// Returns the number of one-way calls that have failed so far.
    #[must_use]
    pub fn dead_letters(&self) -> u64 {
        self.inner.dead_letter_count()
    }

    /// Returns the number of replies that were dropped so far, because their callers had given up.
    #[must_use]
    pub fn late_replies(&self) -> u64 {
        self.inner.statistics.late_replies()
    }

    /// Returns `true` until the node is shut down or closed. After that, it takes no new calls from other nodes.
    #[must_use]
    pub fn is_running(&self) -> bool {
        self.inner.stage() == NodeStage::Running
    }

    /// Closes the node at once, as dropping the last handle does.
    ///
    /// Peers are notified. Calls in flight are lost.
    pub fn close(&self) {
        self.inner.close();
    }

    /// Shuts the node down gracefully.
    ///
    /// The node leaves its cluster and stops listening. New calls from other nodes fail with `ShuttingDown`. Accepted
    /// calls and messages, local ones too, may finish within the drain time (10 s). Then entities are saved, all actors are
    /// stopped, parents before their children, and the peers are notified. However long the calls have taken, methods under
    /// `#[on_stop]` have their own time (10 s).
    ///
    /// In a method or hook of one of the node's actors, this begins the shutdown and returns at once.
    ///
    /// # Cancel safety
    /// If the future is dropped, the node stays in the state that it has reached. A second call continues from there.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../examples/shutdown.md"))]
    pub async fn shutdown(&self) {
        self.inner.shutdown(self).await;
    }

    /// Returns the output of `work` if it ends within this time. Needs no runtime on the caller's thread.
    #[doc(hidden)]
    pub async fn within<T>(&self, time: Duration, work: impl Future<Output = T>) -> Option<T> {
        self.inner.runtimes.within(time, work).await
    }

    /// Returns the structure of a method's types.
    #[must_use]
    pub fn schema(&self, types: MethodTypes) -> MethodSchema {
        types.schema(&self.inner.decode_context())
    }
}

impl fmt::Debug for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Node")
            .field("id", &self.inner.id)
            .field("name", &self.inner.name)
            .field("addresses", &self.inner.addresses)
            .finish_non_exhaustive()
    }
}
