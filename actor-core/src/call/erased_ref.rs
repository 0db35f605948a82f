//! References that have lost their actor's type, and can become references to its protocols.

use std::fmt;

use crate::{
    ActorRef, ActorSystem, AnyLocal, Callable, DistributedActor,
    cell::{ActorType, access::TypedActor, implementation::view_in},
};

/// A reference to an actor of any type, on any node.
#[doc(hidden)]
pub struct ErasedRef<S: ActorSystem>(ErasedTarget<S>);

enum ErasedTarget<S: ActorSystem> {
    Local(AnyLocal<S>),
    Remote { id: S::ActorId, system: S, actor_type: &'static ActorType<S> },
}

impl<S: ActorSystem> ErasedRef<S> {
    /// Erases the type. The result does not keep an actor on another node alive.
    #[must_use]
    pub fn of<A: DistributedActor<System = S>>(actor: &ActorRef<A>) -> Self {
        Self(match ActorRef::local(actor) {
            Some(local) => ErasedTarget::Local(local.erase()),
            None => ErasedTarget::Remote {
                id: actor.id().clone(),
                system: actor.system().clone(),
                actor_type: TypedActor::<A>::TYPE,
            },
        })
    }

    /// Returns a reference to the protocol `P`, if the actor implements it.
    #[must_use]
    pub fn as_protocol<P: ?Sized + Callable<System = S> + 'static>(&self) -> Option<ActorRef<P>> {
        match &self.0 {
            ErasedTarget::Local(local) => local.downcast().map(ActorRef::of_local),
            ErasedTarget::Remote { id, system, actor_type } => {
                view_in::<P>((actor_type.protocols)())?;
                Some(ActorRef::of_remote(id.clone(), system.clone()))
            }
        }
    }
}

impl<S: ActorSystem> fmt::Debug for ErasedRef<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ErasedRef")
    }
}
