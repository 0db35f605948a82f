//! The target of a proxy's calls.

use std::{fmt, sync::Arc};

use crate::{
    ActorSystem, Callable, DistributedActor, IdOf, Local, Presence, Protocol, Target,
    system::{AnyLocalActor, LocalActor, Owner, RemoteTarget, TargetPlace},
};

impl<A: ?Sized + Callable> Target<A> {
    pub(crate) fn local(local: Local<A>) -> Self {
        let Some(presence) = local.0.owner().and_then(Owner::presence).cloned() else {
            return Self(TargetPlace::Local(local));
        };
        let (id, system) = (local.0.id.clone(), local.0.system.clone());
        Self(TargetPlace::Remote(Arc::new(RemoteTarget { id, system, hold: None, home: Some((local, presence)) })))
    }

    /// Creates the target for an actor that never moves to another node.
    #[inline]
    pub(crate) fn resident(local: Local<A>) -> Self {
        Self(TargetPlace::Local(local))
    }

    pub(crate) fn remote(id: IdOf<A>, system: A::System) -> Self {
        let hold = system.hold(&id);
        Self(TargetPlace::Remote(Arc::new(RemoteTarget { id, system, hold, home: None })))
    }

    /// Creates a target that the system knows nothing of, for a [`Trial`](crate::Trial).
    pub(crate) fn inert(id: IdOf<A>, system: A::System) -> Self {
        Self(TargetPlace::Remote(Arc::new(RemoteTarget { id, system, hold: None, home: None })))
    }

    pub(crate) fn id(&self) -> &IdOf<A> {
        match &self.0 {
            TargetPlace::Local(local) => &local.0.id,
            TargetPlace::Remote(remote) => &remote.id,
        }
    }

    pub(crate) fn system(&self) -> &A::System {
        match &self.0 {
            TargetPlace::Local(local) => &local.0.system,
            TargetPlace::Remote(remote) => &remote.system,
        }
    }

    #[inline]
    pub(crate) fn as_local(&self) -> Option<&Local<A>> {
        match &self.0 {
            TargetPlace::Local(local) => Some(local),
            TargetPlace::Remote(remote) => {
                let (local, presence) = remote.home.as_ref()?;
                presence.is_here().then_some(local)
            }
        }
    }

    pub(crate) fn callee(&self) -> Callee<'_, A::System> {
        self.actor_and_callee().1
    }

    /// Returns the actor's cell, even if the actor runs elsewhere at the moment, and the target without its type.
    #[inline]
    pub(crate) fn actor_and_callee(&self) -> (Option<&dyn LocalActor<A>>, Callee<'_, A::System>) {
        match &self.0 {
            TargetPlace::Local(local) => {
                let core = &**local.0;
                let cell = Some(local.untyped());
                (Some(&*local.0), Callee { system: &core.system, id: &core.id, cell, presence: None })
            }
            TargetPlace::Remote(remote) => {
                let RemoteTarget { id, system, home, .. } = &**remote;
                let Some((local, presence)) = home else {
                    return (None, Callee { system, id, cell: None, presence: None });
                };
                (Some(&*local.0), Callee { system, id, cell: Some(local.untyped()), presence: Some(presence) })
            }
        }
    }
}

/// A target, for code that does not know the actor's type.
pub(crate) struct Callee<'a, S: ActorSystem> {
    pub(crate) system: &'a S,
    pub(crate) id: &'a S::ActorId,
    cell: Option<&'a dyn AnyLocalActor<S>>,
    /// Set for an actor that can move.
    presence: Option<&'a Presence>,
}

impl<'a, S: ActorSystem> Callee<'a, S> {
    /// Returns the actor, if it runs in this process now.
    #[inline]
    pub(crate) fn local(self) -> Option<&'a dyn AnyLocalActor<S>> {
        self.cell.filter(|_| self.presence.is_none_or(Presence::is_here))
    }

    /// Returns `true` for an entity that this system may have to run one day.
    pub(crate) fn may_move_here(self) -> bool {
        self.presence.is_some()
    }
}

impl<S: ActorSystem> Clone for Callee<'_, S> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<S: ActorSystem> Copy for Callee<'_, S> {}

impl<A: DistributedActor> Target<A> {
    /// Returns the same actor as the target of a protocol that it implements. Sends nothing.
    pub(crate) fn through<P: ?Sized + Protocol<A>>(&self) -> Target<P> {
        let (hold, home) = match &self.0 {
            TargetPlace::Local(local) => match local.through() {
                Some(local) => return Target::local(local),
                None => (None, None),
            },
            TargetPlace::Remote(remote) => {
                let home =
                    remote.home.as_ref().and_then(|(local, presence)| Some((local.through()?, presence.clone())));
                (remote.hold.clone(), home)
            }
        };
        Target(TargetPlace::Remote(Arc::new(RemoteTarget {
            id: self.id().clone(),
            system: self.system().clone(),
            hold,
            home,
        })))
    }
}

impl<A: ?Sized + Callable> Clone for Target<A> {
    fn clone(&self) -> Self {
        Self(match &self.0 {
            TargetPlace::Local(local) => TargetPlace::Local(local.clone()),
            TargetPlace::Remote(remote) => TargetPlace::Remote(remote.clone()),
        })
    }
}

impl<A: ?Sized + Callable> fmt::Debug for Target<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self.id(), f)
    }
}
