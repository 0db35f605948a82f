//! The target of a proxy's calls.

use std::{fmt, sync::Arc};

use crate::{
    ActorSystem, Callable, DistributedActor, IdOf, Local, Protocol, Target,
    system::{Owner, RemoteTarget, TargetPlace},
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

    /// Returns `true` for an entity that this system may have to run one day.
    pub(crate) fn may_move_here(&self) -> bool {
        matches!(&self.0, TargetPlace::Remote(remote) if remote.home.is_some())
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
}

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
