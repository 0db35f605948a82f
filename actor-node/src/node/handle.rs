//! The public handle to a node.

use std::{
    fmt,
    sync::{Arc, OnceLock, atomic::Ordering},
    time::Duration,
};

use actor_core::{
    ActorId, ActorRef, Callable, ClonedServer, DistributedActor, MethodSchema, MethodTypes, NodeId, Reserved,
    SpawnOptions, SystemError, reserve, spawn, spawn_with, try_spawn_with,
};
use actor_transport::{Address, IntoAddress};

use super::{CloseGuard, HandleRole, Inner, Node, NodeStage, PeerLink};
use crate::{connect::peers::PeerInfo, operations::lookup};

impl Drop for CloseGuard {
    fn drop(&mut self) {
        let was_open = self.inner.stage() != NodeStage::Closed;
        self.inner.was_dropped.store(was_open, Ordering::Relaxed);
        self.inner.close();
    }
}

impl Node {
    /// Creates a handle that keeps the node open. When its last clone is dropped, the node closes.
    pub(crate) fn guarded(inner: Arc<Inner>) -> Self {
        Self::with_role(inner.clone(), Some(HandleRole::Guards(CloseGuard { inner })))
    }

    /// Creates a handle that does not keep the node open, as the node's own actors have.
    #[inline]
    pub(crate) fn without_guard(inner: Arc<Inner>) -> Self {
        Self { inner, role: None, link: OnceLock::new() }
    }

    pub(crate) fn with_role(inner: Arc<Inner>, role: Option<HandleRole>) -> Self {
        Self { inner, role: role.map(Arc::new), link: OnceLock::new() }
    }

    /// Returns the remembered link if it leads to `node` and is open.
    #[inline]
    pub(crate) fn known_link(&self, node: NodeId) -> Option<&Arc<PeerLink>> {
        self.link.get().filter(|link| link.peer() == node && !link.is_closed())
    }

    /// Remembers a link for [`known_link`](Self::known_link). Only the first link is kept. Once its connection is lost,
    /// each call looks up the new link in the peer table.
    pub(crate) fn remember_link(&self, link: &Arc<PeerLink>) {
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
        self.addresses().first().unwrap_or_else(|| self.inner.nowhere())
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
    /// # Methods that await
    /// They share tokio's cooperative budget with other work. If it is spent, they yield and go on soon. So await a tokio lock or
    /// channel, or use its `try_` methods: `now_or_never` may find it pending although it is free.
    ///
    /// A one-way message runs in the `tracing` span of its sender, unless that sender is another method.
    ///
    /// # Methods that block
    /// On a multi-threaded runtime, a watchdog thread notices a method that blocks, and moves the other work of its thread elsewhere.
    /// The watchdog checks every 25 to 100 ms, and acts after a few checks. A [`Dispatcher`](actor_core::Dispatcher) with a thread
    /// avoids that delay, and the first four of these limits:
    ///
    /// - Each method that blocks takes one of the runtime's threads, unless it uses `block_in_place`.
    /// - A method that was short so far may [hold up its caller](crate::NodeBuilder::run_on_callers), and a subscriber to which it
    ///   has just published.
    /// - tokio keeps the task that a thread woke last on that thread. So if a method sends into a tokio channel and then blocks, it
    ///   may hold up the receiver. Report progress with a `Publisher` or a message instead.
    /// - tokio also keeps a task that has yielded on its thread. So a method that blocks can hold up one that has just yielded there.
    /// - A `Deserialize` impl, an `admit` hook or the `Clone` of a cloned server holds up all calls on its connection if it blocks.
    ///   The `Drop` of a clone holds up its reply.
    /// - The watchdog sleeps while no node has a connection, and none of their tasks runs. It does not notice then if one of your own
    ///   tasks blocks a thread.
    ///
    /// # The end of the runtime
    /// If the node's runtime is dropped, actors with running or queued work end. An idle actor ends when it is called or stopped, or
    /// with its node. A caller on another thread fails at once, with `Deadline` if its method still blocks a thread.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../examples/spawn.md"))]
    #[must_use = "an actor ends when the last reference to it is dropped; `retain` keeps it without one"]
    pub fn spawn<A: DistributedActor<System = Self>>(&self, actor: A) -> ActorRef<A> {
        spawn(self, actor)
    }

    /// Spawns an actor with `options` in place of the node's defaults.
    ///
    /// The usual way is [`spawn`](Self::spawn). Use this for another mailbox or timeout, a dispatcher, or an actor that
    /// outlives panics.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../examples/spawn_with.md"))]
    #[must_use = "an actor ends when the last reference to it is dropped; `retain` keeps it without one"]
    pub fn spawn_with<A: DistributedActor<System = Self>>(&self, actor: A, options: SpawnOptions<A>) -> ActorRef<A> {
        spawn_with(self, options, |_| actor)
    }

    /// Spawns the actor that `init` returns, unless `init` fails.
    ///
    /// The usual way is to create the value first, and pass it to [`spawn`](Self::spawn).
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

    /// Spawns `workers` actors behind one reference with one queue. Each call goes to a worker that is free.
    ///
    /// Use the reference like that of one actor: register it, send it to other nodes, or convert it to a protocol. If
    /// the workers have no state of their own, the usual way is [`spawn_cloned`](Self::spawn_cloned).
    ///
    /// - **Order.** Calls leave the queue in order, and then run side by side, so they may begin and end in any order.
    ///   Await a call before you make one that depends on it.
    /// - **State.** Each worker is an actor with its own id, state and hooks, and its [`Context`](actor_core::Context)
    ///   concerns that worker alone. A method with `&mut self` changes one worker. Put shared state into an `Arc`.
    /// - **Reentrant workers.** A call with `&self` goes to the worker with the fewest pending calls that is not
    ///   computing. A call with `&mut self` waits for a worker without pending calls, and holds up the calls behind it.
    /// - **Failures.** `factory` replaces a worker that panics or stops itself. A worker that has taken no call is replaced
    ///   after 100 ms. If `factory` panics, or the method under `#[on_start]` fails, the whole pool fails with that reason.
    /// - **A full queue** acts like a full mailbox: calls and casts wait, and `send` fails with `Overloaded`.
    /// - **`when`.** The call waits in the pool until its condition holds for a worker that is free. While calls wait, the free
    ///   workers check again after each method of any worker, which costs more in a large pool. Two workers may both find a
    ///   shared condition true, before either has run its method.
    /// - **Threads.** The workers may compute or block, because they run on tokio's threads for
    ///   [blocking](SpawnOptions::blocking) work. If the methods only await, [`never_blocks`](SpawnOptions::never_blocks) is faster.
    /// - **Ends.** `stop`, `kill`, a shutdown and the drop of the last reference act on all workers.
    ///
    /// A worker that awaits a call of its own pool needs another worker to be free. Otherwise the call fails at its deadline,
    /// and not with `Deadlock`. For a supervised pool, see `Child::pool`.
    ///
    /// # Panics
    /// If `workers` is 0.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../examples/spawn_pool.md"))]
    #[must_use = "a pool ends when the last reference to it is dropped; `retain` keeps it without one"]
    #[track_caller]
    pub fn spawn_pool<A: DistributedActor<System = Self>>(
        &self,
        workers: usize,
        factory: impl Fn() -> A + Send + Sync + 'static,
    ) -> ActorRef<A> {
        actor_core::spawn_pool(self, workers, factory)
    }

    /// Spawns a [pool](Self::spawn_pool) with `options` in place of the node's defaults.
    ///
    /// The mailbox, its overflow policy and the concurrency are those of the whole pool. Workers on one dispatcher take turns.
    /// With `resume_after_panic`, a worker keeps its state instead of being replaced.
    ///
    /// # Panics
    /// If `workers` is 0, if the options have `supervised`, or if they have `concurrency` and a method has `when`.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../examples/spawn_pool_with.md"))]
    #[must_use = "a pool ends when the last reference to it is dropped; `retain` keeps it without one"]
    #[track_caller]
    pub fn spawn_pool_with<A: DistributedActor<System = Self>>(
        &self,
        workers: usize,
        factory: impl Fn() -> A + Send + Sync + 'static,
        options: SpawnOptions<A>,
    ) -> ActorRef<A> {
        actor_core::spawn_pool_with(self, workers, factory, options)
    }

    /// Spawns a server that runs each call on a clone of its own, as tarpc does.
    ///
    /// Calls run at the same time on all threads of the runtime, and **a panic fails only its own call**. Use the reference
    /// like that of any actor.
    ///
    /// - **State.** The methods take `&self`, or the call of this function does not compile. Keep what changes in an `Arc`,
    ///   which also makes the server cheap to clone.
    /// - **Order.** Calls may begin and end in any order. Await a call before you make one that depends on it.
    /// - **Hooks.** The methods under `#[on_start]` and `#[on_stop]` run once, on the original, and may take `&mut self`. A panic
    ///   in a hook ends the server. The closures of `when_local`, `ctx.after` and `ctx.every` also get the original, and no call
    ///   begins while they run. Later calls see their changes, unless they panic.
    /// - **The [`Context`](actor_core::Context)** is that of the whole server. So `ctx.stop()` stops the server, and a task of
    ///   `ctx.spawn_task` outlives its call. A method may call its own server.
    /// - **Limits.** Up to 65,536 calls run at once, of which up to 128 have not reached their first await. Further ones wait in
    ///   the mailbox. To keep working under overload, the server needs [a lower limit](Self::spawn_cloned_with).
    /// - **Threads.** The calls are plain tokio tasks, as in tonic. If methods block or compute for long, set
    ///   [`blocking`](SpawnOptions::blocking). A short method that another node has called gets its task only when it awaits.
    /// - **`when`.** Conditions are checked on the original, and again after each call. Methods with a condition begin one after
    ///   the other: each has returned or reached an await before the next condition is checked.
    /// - **Ends.** `stop` lets the running calls finish, which may still call the server's methods without a condition. `kill`
    ///   cuts them short.
    ///
    /// # Panics
    /// If a method takes `&mut self` where the compiler cannot see it, as in a generic impl of a protocol.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../examples/spawn_cloned.md"))]
    #[must_use = "a server ends when the last reference to it is dropped; `retain` keeps it without one"]
    #[track_caller]
    pub fn spawn_cloned<A: ClonedServer<System = Self>>(&self, server: A) -> ActorRef<A> {
        actor_core::spawn_cloned(self, server)
    }

    /// Spawns a [cloned server](Self::spawn_cloned) with `options` in place of the node's defaults.
    ///
    /// Give a server in production its [`concurrency`](SpawnOptions::concurrency), which has an example. Without it, calls
    /// hardly ever wait in the mailbox, so neither its length nor `Limits::queue_time_max` limits them.
    ///
    /// # Panics
    /// If the options have a `dispatcher`, or `supervised`.
    #[must_use = "a server ends when the last reference to it is dropped; `retain` keeps it without one"]
    #[track_caller]
    pub fn spawn_cloned_with<A: ClonedServer<System = Self>>(
        &self,
        server: A,
        options: SpawnOptions<A>,
    ) -> ActorRef<A> {
        actor_core::spawn_cloned_with(self, server, options)
    }

    /// Returns a reference to an actor that does not exist yet, and the [`Reserved`] that spawns it.
    ///
    /// The usual way is [`spawn`](Self::spawn). Use this for two actors that need each other's references from the
    /// start.
    ///
    /// The reference can be used at once. Its calls wait in the mailbox, until their deadlines at the latest.
    ///
    /// Two actors that hold each other's references keep each other alive until one is stopped. To avoid that,
    /// [`downgrade`](ActorRef::downgrade) one of the references.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../examples/reserve.md"))]
    pub fn reserve<A: DistributedActor<System = Self>>(&self) -> (ActorRef<A>, Reserved<A>) {
        reserve(self)
    }

    /// Keeps a local actor alive until it is stopped or [released](Self::release), or the node closes.
    ///
    /// # Errors
    /// [`SystemError::WrongNode`] for a standalone actor or one of another node; [`SystemError::UnknownActor`] if it has ended.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../examples/retain.md"))]
    pub fn retain<A: Callable<System = Self> + ?Sized>(&self, actor: &ActorRef<A>) -> Result<(), SystemError> {
        self.refuse_if_standalone(actor)?;
        self.inner.retain(actor.id(), None).map(drop)
    }

    /// Undoes [`retain`](Self::retain).
    ///
    /// Also stops keeping an actor alive that another node has spawned here.
    pub fn release<A: Callable<System = Self> + ?Sized>(&self, actor: &ActorRef<A>) {
        // Each node numbers its own actors, so the number of another node's actor may be in use here.
        if actor.id().node() == self.inner.id {
            self.inner.kept.release(actor.id().instance());
        }
    }

    /// Registers a local actor under a name, so that other nodes can look it up.
    ///
    /// Also keeps the actor alive until it is stopped or [unregistered](Self::unregister), or the node closes.
    ///
    /// # Errors
    /// - [`SystemError::NameTaken`] if another actor has the name.
    /// - [`SystemError::WrongNode`] for a standalone actor or one of another node; [`SystemError::UnknownActor`] if it has ended.
    /// - [`SystemError::Unauthorized`] if the reference has [interceptors](ActorRef::with_interceptor), which the calls of other
    ///   nodes would go around. Guard the actor with [`NodeBuilder::intercept`](crate::NodeBuilder::intercept).
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../examples/register.md"))]
    pub fn register<A: Callable<System = Self> + ?Sized>(
        &self,
        name: impl Into<String>,
        actor: &ActorRef<A>,
    ) -> Result<(), SystemError> {
        self.refuse_if_standalone(actor)?;
        ActorRef::refuse_if_guarded(actor)?;
        self.inner.register(&name.into(), actor.id())
    }

    /// Removes a name. Returns `false` if no actor was registered under it.
    ///
    /// Clients keep the references that they have looked up. So a [guard by that name](actor_core::Intercepted::is_for) goes on
    /// holding for the actor.
    pub fn unregister(&self, name: &str) -> bool {
        self.inner.kept.unregister(name)
    }

    /// Looks up the actor that is registered under `name` on the node at `address`.
    ///
    /// The reference belongs to that one actor, so its calls fail for good once that node is restarted. The usual way is
    /// [`service`](Self::service), whose reference finds the name again.
    ///
    /// The lookup times out after the node's default call timeout, 10 s.
    ///
    /// Behind a load balancer, the lookup reaches any node. To reconnect, this node dials the balancer up to 64 times
    /// until the same node answers, and then tries that node's own addresses. If that node has ended, calls fail with
    /// `Connect`.
    ///
    /// # Errors
    /// - [`SystemError::BadAddress`] if the address is invalid or no transport serves it.
    /// - [`SystemError::Connect`] if no node answers there.
    /// - [`SystemError::UnknownName`] if no actor has this name.
    /// - [`SystemError::WrongType`] if the actor is not an `A`, or does not implement the protocol `A`.
    ///
    /// An actor on another node has the wrong type if it has none of the methods of `A`. Two instances of a generic actor,
    /// such as `Store<Cents>` and `Store<Euros>`, are told apart only if that node has registered an `A`, too. Otherwise the
    /// argument may only have been renamed.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../examples/register.md"))]
    pub async fn lookup<A: Callable<System = Self> + ?Sized + 'static>(
        &self,
        address: impl IntoAddress,
        name: &str,
    ) -> Result<ActorRef<A>, SystemError> {
        let expected = lookup::ExpectedType::of::<A>();
        let found = lookup::lookup(&self.inner, &address.into_address()?, name, expected).await;
        // `held` keeps the actor alive until there is a reference to it.
        let (id, held) = found.map_err(|error| lookup::naming_type(error, expected.name))?;
        // A guest is never found by its id alone, so a reference to its actor needs the handle of its link.
        let handle = held.as_ref().and_then(|(link, _)| link.own_handle());
        handle.as_ref().unwrap_or(self).resolve(&id)
    }

    /// Returns a reference to the actor with this id, local or remote. Never blocks.
    ///
    /// The usual ways to get a reference are to receive it in a call, or from [`service`](Self::service).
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
        let handle = self.naming_guest(id.node());
        ActorRef::resolve(handle.as_ref().unwrap_or(self), *id)
    }

    /// Connects to the node at `address` and returns its id. Reuses an existing connection.
    ///
    /// Calls connect by themselves, so a client usually needs only [`service`](Self::service).
    ///
    /// A node that trusts no server looks for entities on the servers that it has named here. It asks its other peers only if all of
    /// these have answered that they do not know the type.
    ///
    /// If a host name has several IP addresses, the node tries the next one when one fails, or is silent for 250 ms. To
    /// reach a peer that has several addresses, it tries those with `mem` and `unix` first, and the others in the order
    /// in which it learned them.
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

    /// Waits until all actors of this node have ended.
    ///
    /// That includes the method under `#[on_stop]` and the `Drop` of an actor that has lost its last reference, although
    /// [`actor_count`](Self::actor_count) no longer counts it.
    pub async fn all_actors_ended(&self) {
        loop {
            self.inner.actors.all_ended().await;
            actor_core::await_ready_work(self).await;
            // A `Drop` may have spawned an actor.
            if self.inner.actors.is_empty() {
                return;
            }
        }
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
    /// calls and messages, local ones too, and streams to other nodes may finish within the drain time (10 s). Entities are
    /// saved, and all actors are stopped, parents before their children. However long the calls have taken, methods under
    /// `#[on_stop]` have their own time (10 s). That includes the actors that were ending already, and those that hooks spawn.
    /// Peers that watch an actor learn that it has stopped, and actors that are linked to it go on.
    ///
    /// The shutdown is finished when the peers have received the node's messages, replies and items, or when the time is up.
    /// Each message that is left becomes a [dead letter](crate::NodeBuilder::on_dead_letter). Its error has the outcome
    /// `Unknown` if it was sent, but the peer has not confirmed it. A peer that has fallen silent holds the shutdown up until it
    /// is given up (5 s). The node does not wait for the replies to its own calls, unless a method makes them or they send a
    /// stream.
    ///
    /// In a method or hook of one of the node's actors, this begins the shutdown and returns at once.
    ///
    /// # Rare cases
    /// - **New calls** are refused as soon as the last messages to the node's services have arrived. A client that has ever sent
    ///   messages to a service or an entity may have more of them queued behind its calls. If it falls silent while it is making
    ///   calls, the node waits until its connection ends.
    /// - **Accepted work** includes the messages that it sends on, through a chain of at least 32 actors, and the messages of
    ///   processes. Inputs stop, but a single timer or future still delivers while a delegated reply is pending.
    /// - **Stop hooks** begin with those of actors that have lost their last reference. The hooks of children run side by side.
    ///   Unsupervised actors without a hook serve calls and messages until all hooks have ended. If an actor is still running a
    ///   one-way message, a local call or a `complete` method, only `#[on_stop(always)]` runs, up to its first await.
    /// - **Actors that hooks spawn** are stopped in up to eight rounds, which share twice `hook_time_max`. So a hook can be cut short
    ///   if the program keeps spawning actors, or if stuck actors have used up that time.
    /// - **Confirmations** get the rest of the drain time, and at least 1 s after the hooks. The node connects to peers if it has to.
    /// - **Watchers** get `Stopped` also if their watch or link was under way when the shutdown began. They get `NodeLost` for a watch
    ///   that arrives after the goodbye, after `close`, and for an actor that blocks its thread for more than a second.
    /// - **After the goodbye,** the node reads on for the rest of the drain time, and at least 1 s. If a peer that has sent
    ///   one-way messages has not closed its connection by then, the node logs that its later ones may be lost. The wait for other
    ///   peers ends when they have sent nothing for 1 s, or have owed their confirmation for 1 s.
    /// - **The threads of a cluster member** end when the last clone of the node is dropped.
    ///
    /// # Cancel safety
    /// If the future is dropped, the shutdown goes on in a task. Call this again to wait for it, or [`close`](Self::close) to
    /// cut it short.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../examples/shutdown.md"))]
    #[doc(alias("graceful", "graceful_shutdown", "drain", "serve_with_shutdown"))]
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
