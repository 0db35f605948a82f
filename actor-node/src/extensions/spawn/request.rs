//! Spawns actors on other nodes.

use std::{sync::Arc, task::Waker};

use actor_core::{
    ActorId, ActorRef, ActorSystem, BoxFuture, CallError, DistributedActor, ExitReason, InvocationEncoder, NodeId,
    Postcard, RemoteCall, Spawn, SpawnSystem, SystemError,
};

use super::construct::{ReservedName, Wanted};
use crate::{
    client::{pending::PendingReply, request::Request, send::decode},
    extensions::cluster::{Member, Placement},
    extensions::readiness::failed_trees::FailedTrees,
    message::arguments::{NodeDecoder, NodeEncoder},
    node::{Inner, Node, NodeStage},
    operation_names::NODE_INSTANCE,
    protocol::ReplyBody,
    waiting::HandOver,
};

impl Node {
    /// Spawns an actor on a node by calling one of its constructors, which is marked `#[distributed(spawn)]`.
    ///
    /// The usual way is to call a method there that uses [`spawn`](Self::spawn) and returns the reference. Use this if
    /// no actor runs on that node yet.
    ///
    /// The actor lives until it is stopped. An [owned](Spawn::owned) actor also stops when this node ends. A node with
    /// no room for more actors of its peers first stops actors whose peers are gone.
    ///
    /// `node` can also be this node. Then no connection is used, but the arguments are still encoded and decoded, so
    /// that they arrive as they would on another node.
    ///
    /// # Errors
    /// - The constructor's own error.
    /// - [`SystemError::UnknownConstructor`] if the program on that node has no such constructor.
    /// - [`SystemError::SignatureMismatch`] if the constructor has another signature there.
    /// - [`SystemError::NameTaken`] if another actor has the name that this one is to be registered under.
    /// - [`SystemError::Panicked`] if the constructor panicked.
    /// - [`SystemError::Network`] if the connection to the node was lost.
    /// - Any other error that a call can fail with.
    ///
    /// If the outcome is `Unknown`, the actor may have been started. An owned actor ends with this node at the latest.
    ///
    /// # Cancel safety
    /// If the future is dropped early, the actor is stopped as soon as it has started.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../../examples/spawn_on.md"))]
    pub async fn spawn_on<A: DistributedActor<System = Self>, E: Send + 'static>(
        &self,
        node: NodeId,
        spawn: Spawn<A, E>,
    ) -> Result<ActorRef<A>, CallError<E>> {
        let call = spawn.open(self)?;
        if node == self.inner.id {
            self.spawn_here(&spawn, call).await
        } else {
            self.spawn_there(node, &spawn, call).await
        }
    }

    /// Spawns an actor on the node that `placement` chooses.
    ///
    /// The placement chooses among the live members of the cluster, including this node. Otherwise, this method works
    /// like [`spawn_on`](Self::spawn_on).
    ///
    /// # Errors
    /// [`SystemError::Connect`] if the placement chooses none of them, and the errors of [`spawn_on`](Self::spawn_on).
    /// If the chosen node fails, no other node is tried.
    ///
    /// # Cancel safety
    /// If the future is dropped early, the actor is stopped as soon as it has started.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../../examples/spawn_where.md"))]
    pub async fn spawn_where<A: DistributedActor<System = Self>, E: Send + 'static>(
        &self,
        placement: impl Placement,
        spawn: Spawn<A, E>,
    ) -> Result<ActorRef<A>, CallError<E>> {
        let view = self.cluster().view();
        let alive: Vec<_> = view.members().iter().filter(|member| member.is_alive()).cloned().collect();
        let chosen = placement.choose(&alive).filter(|chosen| alive.iter().map(Member::id).any(|id| id == *chosen));
        // Dropped before the `await`, because the placement need not be `Send`.
        drop(placement);
        match chosen {
            Some(node) => self.spawn_on(node, spawn).await,
            None => {
                let why = format!("the placement chooses none of the members that are alive, which are: {view}");
                Err(CallError::System(SystemError::Connect { address: "a member".into(), why: why.into() }))
            }
        }
    }

    /// Runs the constructor on this node, and retains the actor, so that it lives without references, as on a peer.
    async fn spawn_here<A: DistributedActor<System = Self>, E: Send + 'static>(
        &self,
        spawn: &Spawn<A, E>,
        call: RemoteCall,
    ) -> Result<ActorRef<A>, CallError<E>> {
        let unless_closed = || match self.inner.stage() {
            NodeStage::Closed => Err(CallError::System(SystemError::ShuttingDown)),
            NodeStage::Running | NodeStage::Draining => Ok(()),
        };
        unless_closed()?;
        let name = spawn.name().map(|name| ReservedName::new(&self.inner, name.into())).transpose()?;
        let decoder = self.reread(recorded(spawn, NodeEncoder::default())?)?;
        let actor = self.inner.runtimes.with_runtime(spawn.start_here(self, decoder, call)).await?;
        let local = self.inner.local(actor.id())?;
        if let Some(name) = name {
            name.register(actor.id(), &local)?;
        }
        self.retain(&actor)?;
        unless_closed()?;
        Ok(actor)
    }

    /// Sends the constructor's call to a peer, and resolves the id in its reply. The wanted name and owner travel ahead
    /// of the arguments.
    async fn spawn_there<A: DistributedActor<System = Self>, E: Send + 'static>(
        &self,
        node: NodeId,
        spawn: &Spawn<A, E>,
        call: RemoteCall,
    ) -> Result<ActorRef<A>, CallError<E>> {
        let constructor = spawn.constructor();
        let mut encoder = NodeEncoder::default();
        let wanted = Wanted { name: spawn.name().map(Into::into), owner: spawn.owner() };
        encoder.record_argument(&wanted)?;
        let arguments = recorded(spawn, encoder)?;
        let mut request = Request::of(ActorId::new(node, NODE_INSTANCE), constructor, arguments, call);
        let link = self.inner.link_by_id(node)?;
        let pending = PendingReply::begin(link.clone(), &mut request, None, Waker::noop())?;
        let structure = pending.structure;
        let reply = HandOver::if_dropped(Box::pin(pending), |reply| stop_when_started(&link.inner, reply)).await?;
        let bad = |why| CallError::System(SystemError::BadReply { method: constructor.name().into(), why });
        let context = link.context_of(&reply, structure);
        match reply {
            ReplyBody::Value(body) => {
                let id = decode(body, |body| spawn.decode_id(body, &context)).map_err(bad)?;
                if id.node() != node {
                    return Err(bad("it is an actor of another node".into()));
                }
                self.resolve(&id).map_err(CallError::System)
            }
            ReplyBody::Thrown(body) => {
                Err(CallError::Actor(decode(body, |body| spawn.decode_error(body, &context)).map_err(bad)?))
            }
        }
    }
}

impl SpawnSystem for Node {
    type Node = NodeId;

    fn this_node(&self) -> NodeId {
        self.id()
    }

    fn node_of(id: &ActorId) -> NodeId {
        id.node()
    }

    fn is_shutting_down(&self) -> bool {
        self.inner.stage() != NodeStage::Running
    }

    fn report_failed_tree(&self, reason: &ExitReason) -> Box<dyn FnOnce() + Send> {
        FailedTrees::add(&self.inner, reason)
    }

    fn reread(&self, invocation: NodeEncoder) -> Result<NodeDecoder, SystemError> {
        invocation.check("a constructor")?;
        Ok(NodeDecoder::new(invocation.body.into_bytes(), Vec::new(), self.inner.decode_context()))
    }

    async fn spawn_on<A: DistributedActor<System = Self>, E: Send + 'static>(
        &self,
        node: NodeId,
        spawn: Spawn<A, E>,
    ) -> Result<ActorRef<A>, CallError<E>> {
        self.spawn_on(node, spawn).await
    }
}

/// Appends the constructor's arguments to what is already encoded.
fn recorded<A: DistributedActor<System = Node>, E: Send + 'static>(
    spawn: &Spawn<A, E>,
    mut encoder: NodeEncoder,
) -> Result<NodeEncoder, SystemError> {
    spawn.record(&mut encoder)?;
    encoder.check(spawn.constructor().name()).map(|()| encoder)
}

/// Waits for the reply to a start that its caller has given up, and then stops the actor.
///
/// Cancelling the call instead would leak the actor if it had just been started. The call's deadline bounds the wait.
fn stop_when_started(inner: &Arc<Inner>, reply: BoxFuture<'static, Result<ReplyBody, SystemError>>) {
    let node = Node::without_guard(inner.clone());
    inner.runtimes.run(Box::pin(async move {
        if let Ok(ReplyBody::Value(body)) = reply.await
            && let Ok(id) = Postcard::read_own::<ActorId>(&body)
        {
            node.remote_stop(&id);
        }
    }));
}
