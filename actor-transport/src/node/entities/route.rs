//! Calls entities that run on other nodes.

use std::sync::{Arc, Mutex, atomic::Ordering};

use actor_core::{
    ActorId, ActorSystem, BoxFuture, CallError, MethodInfo, NodeId, Outcome, Pauses, Postcard, RemoteCall, Reply,
    SystemError,
};
use bytes::Bytes;

use crate::{
    clock::now,
    lock::lock,
    node::{
        Inner, Node,
        arguments::NodeEncoder,
        entities::{
            names::{look_up_name, not_hosted},
            placement::owner,
        },
        operation::Operation,
        passing::Passed,
        state::{entities::Route, lent::KeepAlive},
    },
};

/// The instance number in the answer of a node that does not run the entity, but knows the node that does.
pub(super) const ASK_THERE: u64 = 0;

/// How many nodes a node asks, each named by the one before, to find an entity.
const HOPS_MAX: usize = 4;

impl Route {
    /// Records that a node has sent a reference to the entity.
    pub(super) fn heard_from(&self, peer: NodeId) {
        *lock(&self.via) = Some(peer);
    }

    /// Returns the id of the entity's actor on the node that runs it.
    async fn locate(&self, inner: &Arc<Inner>, call: &RemoteCall) -> Result<ActorId, SystemError> {
        if let Some((at, _)) = &*lock(&self.at) {
            return Ok(*at);
        }
        let mut node = self.first_to_ask(inner)?;
        for _ in 0..HOPS_MAX {
            if node == inner.id {
                // The entity has just moved here. The call goes on as a local one.
                break;
            }
            let link = inner.link_by_id(node)?;
            let name = look_up_name(&self.id);
            let found: ActorId = link.ask_within(Operation::LookUp, &name, call).await?;
            if found.node() == node && found.instance() != ASK_THERE {
                let held = inner.hold_from(node, &found);
                *lock(&self.at) = Some((found, held));
                return Ok(found);
            }
            node = found.node();
        }
        Err(SystemError::WrongNode { actor: self.id.to_string().into(), why: "it is moving to another node".into() })
    }

    fn first_to_ask(&self, inner: &Inner) -> Result<NodeId, SystemError> {
        let known = owner(&inner.board.view(), &self.id).or_else(|| *lock(&self.via));
        let any_peer = || {
            let mut peers = inner.peers.list();
            peers.retain(|peer| peer.id != inner.id);
            peers.sort_by_key(|peer| !peer.connected);
            // The next attempt asks the next one.
            let attempts = self.attempts.fetch_add(1, Ordering::Relaxed);
            peers.get(attempts.checked_rem(peers.len())?).map(|peer| peer.id)
        };
        known.or_else(any_peer).ok_or_else(|| not_hosted(&self.id))
    }

    /// Forgets where the entity was, unless that has changed since.
    fn has_left(&self, was: ActorId) {
        let _left = lock(&self.at).take_if(|(at, _)| *at == was);
    }

    /// Runs `send` with the id of the entity's actor. Repeats that until the call's deadline, as long as the entity is
    /// not found there and nothing was executed.
    async fn reach<'a, T, E: From<SystemError>>(
        &self,
        inner: &Arc<Inner>,
        call: &RemoteCall,
        send: impl Fn(ActorId) -> BoxFuture<'a, Result<T, E>>,
        system_error: impl Fn(&E) -> Option<&SystemError>,
    ) -> Result<T, E> {
        let mut pauses = Pauses::OF_CALLS;
        loop {
            let located = self.locate(inner, call).await;
            let result = match located {
                Ok(at) => {
                    let result = send(at).await;
                    if let Err(error) = &result
                        && system_error(error).is_some_and(SystemError::may_have_moved)
                    {
                        self.has_left(at);
                    }
                    result
                }
                Err(error) => Err(error.into()),
            };
            let Err(error) = result else { return result };
            let is_worth_it = system_error(&error)
                .is_some_and(|error| error.may_have_moved() && error.outcome() == Outcome::NotExecuted);
            let is_here = owner(&inner.board.view(), &self.id) == Some(inner.id);
            // The node that had sent the reference may be gone, or was started again with another id.
            *lock(&self.via) = match system_error(&error) {
                Some(SystemError::NodeReplaced { old, new }) => {
                    inner.peers.hear(*new, inner.peers.addresses(*old));
                    Some(*new)
                }
                _ => None,
            };
            if !is_worth_it || is_here || now() + pauses.peek() >= call.deadline {
                return Err(error);
            }
            tokio::time::sleep(pauses.take()).await;
        }
    }
}

fn system_error<E>(error: &CallError<E>) -> Option<&SystemError> {
    match error {
        CallError::System(error) => Some(error),
        CallError::Actor(_) => None,
    }
}

/// An encoded invocation, which can be sent several times.
struct Recorded {
    body: Bytes,
    actors: Vec<(ActorId, Option<KeepAlive<Node>>)>,
    /// The streams among the arguments. `None` once they were sent: then the invocation cannot be repeated.
    streams: Mutex<Option<Vec<Passed>>>,
    failed: Option<Box<str>>,
}

impl Recorded {
    fn new(NodeEncoder { body, references, failed }: NodeEncoder) -> Self {
        let (mut actors, mut streams) = (Vec::new(), Vec::new());
        for passed in references {
            match passed {
                Passed::Actor { id, keep } => actors.push((id, keep)),
                stream => streams.push(stream),
            }
        }
        Self { body: body.into_bytes(), actors, streams: Mutex::new(Some(streams)), failed }
    }

    fn copy(&self) -> NodeEncoder {
        let mut copy = NodeEncoder::default();
        copy.body.put_bytes(self.body.clone());
        copy.references = self.actors.iter().map(|(id, keep)| Passed::Actor { id: *id, keep: keep.clone() }).collect();
        copy.failed.clone_from(&self.failed);
        let mut streams = lock(&self.streams);
        match streams.take() {
            Some(sent) if sent.is_empty() => *streams = Some(sent),
            Some(sent) => copy.references.extend(sent),
            None => copy.failed = Some("its streams were sent already".into()),
        }
        copy
    }
}

impl Node {
    fn call_actor<R: Reply<Postcard>>(
        &self,
        target: ActorId,
        method: &'static MethodInfo,
        invocation: NodeEncoder,
        call: RemoteCall,
    ) -> BoxFuture<'_, Result<R::Value, CallError<R::Error>>> {
        Box::pin(async move { self.remote_call::<R>(&target, method, invocation, call).await })
    }

    fn cast_to_actor(
        &self,
        target: ActorId,
        method: &'static MethodInfo,
        invocation: NodeEncoder,
        call: RemoteCall,
    ) -> BoxFuture<'_, Result<(), SystemError>> {
        Box::pin(async move { self.remote_call_void(&target, method, invocation, call).await })
    }

    /// Calls an entity.
    pub(in crate::node) fn call_entity<'a, R: Reply<Postcard>>(
        &'a self,
        entity: ActorId,
        method: &'static MethodInfo,
        invocation: NodeEncoder,
        call: RemoteCall,
    ) -> BoxFuture<'a, Result<R::Value, CallError<R::Error>>> {
        let recorded = Recorded::new(invocation);
        Box::pin(async move {
            let route = self.inner.entities.known(&entity)?;
            let send = |at| self.call_actor::<R>(at, method, recorded.copy(), call.clone());
            route.reach(&self.inner, &call, send, system_error).await
        })
    }

    /// Sends a one-way message to an entity.
    pub(in crate::node) fn cast_to_entity<'a>(
        &'a self,
        entity: ActorId,
        method: &'static MethodInfo,
        invocation: NodeEncoder,
        call: RemoteCall,
    ) -> BoxFuture<'a, Result<(), SystemError>> {
        let recorded = Recorded::new(invocation);
        Box::pin(async move {
            let route = self.inner.entities.known(&entity)?;
            let send = |at| self.cast_to_actor(at, method, recorded.copy(), call.clone());
            let mut limited = call.clone();
            // A message has no deadline, but must not wait forever for its entity to be found.
            let limit = RemoteCall::new(self.inner.settings.call_timeout);
            if limit.deadline < limited.deadline {
                limited = limit;
            }
            route.reach(&self.inner, &limited, send, |error| Some(error)).await
        })
    }
}
