//! Actors that live outside of all nodes: services that speak another protocol.

use std::{any::TypeId, sync::Arc};

use actor_core::{ActorId, AnyRef, BoxFuture, CallError, MethodInfo, RemoteCall, SystemError};

use crate::{
    message::encoded::Encoded,
    node::{Inner, Node, extension::Extension},
    weak_table::WeakTable,
};

/// A service that speaks another protocol, and is called like an actor: see [`Node::foreign`](crate::Node::foreign).
pub trait Foreign: Send + Sync + 'static {
    /// Runs a call. Dropping the future cancels the call. The node does so at its deadline.
    fn call(&self, call: ForeignCall) -> BoxFuture<'static, Result<Encoded, CallError<Encoded>>>;
}

/// A call of a [`Foreign`] actor.
#[derive(Debug)]
#[non_exhaustive]
pub struct ForeignCall {
    /// The method.
    pub method: &'static MethodInfo,
    /// The encoded arguments.
    pub arguments: Encoded,
    /// The call's deadline, trace and metadata.
    pub options: RemoteCall,
}

/// The foreign actors to which there are references.
#[derive(Default)]
pub(crate) struct ForeignActors(pub(super) WeakTable<ActorId, ForeignActor>);

/// A foreign actor. The last reference to it drops it.
pub(crate) struct ForeignActor {
    pub(crate) id: ActorId,
    pub(super) inner: Arc<Inner>,
    pub(crate) service: Arc<dyn Foreign>,
    /// The type of its references.
    pub(super) protocol: TypeId,
    /// Makes a reference to it without its type, for calls from other nodes.
    pub(super) any: fn(&Node, ActorId) -> AnyRef<Node>,
}

impl ForeignActors {
    pub(super) fn find(&self, id: &ActorId) -> Result<Arc<ForeignActor>, SystemError> {
        self.0.get(id).ok_or_else(|| SystemError::UnknownActor { actor: id.to_string().into() })
    }
}

impl Drop for ForeignActor {
    fn drop(&mut self) {
        ForeignActors::of(&self.inner).0.forget(&self.id);
    }
}
