//! Actors that live outside of all nodes: services that speak another protocol.

use std::{
    any::TypeId,
    collections::HashMap,
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicUsize, Ordering},
    },
};

use actor_core::{ActorId, AnyRef, BoxFuture, CallError, MethodInfo, RemoteCall, SystemError};
use actor_wire::lock;

use crate::node::{Inner, Node, calls::encoded::Encoded, extension::Extension};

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
pub(crate) struct ForeignActors {
    actors: Mutex<HashMap<u64, Weak<ForeignActor>>>,
    /// The length of `actors`. Most nodes have none, and need not take the lock.
    count: AtomicUsize,
}

/// A foreign actor. The last reference to it drops it.
pub(crate) struct ForeignActor {
    pub(crate) id: ActorId,
    pub(super) inner: Arc<Inner>,
    pub(crate) service: Arc<dyn Foreign>,
    protocol: TypeId,
    any: fn(&Node, ActorId) -> AnyRef<Node>,
}

impl ForeignActors {
    /// Adds a service. `any` makes a reference to it without its type.
    pub(crate) fn add(
        &self,
        inner: &Arc<Inner>,
        service: Arc<dyn Foreign>,
        protocol: TypeId,
        any: fn(&Node, ActorId) -> AnyRef<Node>,
    ) -> Arc<ForeignActor> {
        let id = ActorId::new(inner.id, inner.actors.mint());
        let actor = Arc::new(ForeignActor { id, inner: inner.clone(), service, protocol, any });
        self.change(|actors| actors.insert(id.instance(), Arc::downgrade(&actor)));
        actor
    }

    pub(crate) fn get(&self, id: &ActorId) -> Option<Arc<ForeignActor>> {
        if self.count.load(Ordering::Acquire) == 0 {
            return None;
        }
        let actor = lock(&self.actors).get(&id.instance()).and_then(Weak::upgrade);
        actor.filter(|actor| actor.id == *id)
    }

    pub(super) fn find(&self, id: &ActorId) -> Result<Arc<ForeignActor>, SystemError> {
        self.get(id).ok_or_else(|| SystemError::UnknownActor { actor: id.to_string().into() })
    }

    fn change<R>(&self, change: impl FnOnce(&mut HashMap<u64, Weak<ForeignActor>>) -> R) -> R {
        let mut actors = lock(&self.actors);
        let result = change(&mut actors);
        self.count.store(actors.len(), Ordering::Release);
        result
    }
}

impl ForeignActor {
    /// Returns an error if references to the actor are of another type than `protocol`.
    pub(crate) fn check_type(&self, protocol: TypeId, type_name: &str) -> Result<(), SystemError> {
        if self.protocol == protocol {
            return Ok(());
        }
        Err(SystemError::WrongType { actor: self.id.to_string().into(), expected: type_name.into() })
    }

    /// Returns a reference for calls from other nodes.
    pub(crate) fn any(&self) -> AnyRef<Node> {
        (self.any)(&Node::without_guard(self.inner.clone()), self.id)
    }
}

impl Drop for ForeignActor {
    fn drop(&mut self) {
        ForeignActors::of(&self.inner).change(|actors| actors.remove(&self.id.instance()));
    }
}
