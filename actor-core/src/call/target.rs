//! The target of a proxy's calls.

use std::{
    fmt,
    sync::{Arc, OnceLock},
};

use actor_wire::runtime::EnterGuard;

use crate::{
    ActorSystem, Callable, Credential, DistributedActor, Header, Hold, IdOf, Local, Presence, Protocol, Target,
    cell::{ActorCell, ViewOf},
    scheduler::actor_runtime::ActorRuntime,
    system::{RemoteNotes, RemoteTarget, TargetPlace},
};

impl<A: ?Sized + Callable> Target<A> {
    /// Creates the target for an actor of this system. An entity may move, so its target can also go through the system.
    pub(crate) fn local(local: Local<A>) -> Self {
        let Some(presence) = local.0.owner().and_then(|owner| owner.presence()).cloned() else {
            return Self(TargetPlace::Local(local));
        };
        let id = local.0.id.clone();
        let system = local.0.system.clone();
        Self::elsewhere(id, system, None, Some((local, presence)), None)
    }

    /// Creates the target for an actor that never moves to another node.
    #[inline]
    pub(crate) fn resident(local: Local<A>) -> Self {
        Self(TargetPlace::Local(local))
    }

    /// Creates the target for an actor of another node, and asks the system to keep that actor alive.
    pub(crate) fn remote(id: IdOf<A>, system: A::System) -> Self {
        let hold = system.hold(&id);
        Self::elsewhere(id, system, hold, None, None)
    }

    /// Creates a target that the system knows nothing of, for a [`Trial`](crate::Trial).
    pub(crate) fn inert(id: IdOf<A>, system: A::System) -> Self {
        Self::elsewhere(id, system, None, None, None)
    }

    /// Creates a target whose calls may have to go through the system. `hold` keeps the actor alive. `home` is the
    /// local handle of an actor that can move: calls use it while its `Presence` says that the actor is here.
    pub(crate) fn elsewhere(
        id: IdOf<A>,
        system: A::System,
        hold: Option<Hold>,
        home: Option<(Local<A>, Arc<Presence>)>,
        credential: Option<Credential>,
    ) -> Self {
        let notes = OnceLock::new();
        let runtime = ActorRuntime::of(&system);
        Self(TargetPlace::Remote(Arc::new(RemoteTarget { id, system, hold, home, credential, notes, runtime })))
    }

    /// Returns the target with another credential. It stays as it is if it is always local, or if `None` is given.
    pub(crate) fn with_credential(self, credential: Option<Credential>) -> Self {
        let (TargetPlace::Remote(remote), Some(_)) = (&self.0, &credential) else { return self };
        let id = remote.id.clone();
        let system = remote.system.clone();
        let hold = remote.hold.clone();
        let home = remote.home.clone();
        Self::elsewhere(id, system, hold, home, credential)
    }

    /// Returns the target with another handle of a system. One that is always local stays as it is.
    pub(crate) fn with_system(&self, system: A::System) -> Self {
        let TargetPlace::Remote(remote) = &self.0 else { return self.clone() };
        let id = remote.id.clone();
        let home = remote.home.clone();
        let credential = remote.credential.clone();
        let hold = system.hold(&id);
        Self::elsewhere(id, system, hold, home, credential)
    }

    pub(crate) fn credential(&self) -> Option<&Credential> {
        self.callee().credential
    }

    /// Returns what is known of an actor whose calls go through the system.
    pub(crate) fn notes(&self) -> Option<&OnceLock<Arc<RemoteNotes>>> {
        if let TargetPlace::Remote(remote) = &self.0 { Some(&remote.notes) } else { None }
    }

    /// Lets a thread without a runtime start the tasks of a remote reference, until the result is dropped.
    #[inline]
    pub(crate) fn enter_runtime(&self) -> Option<EnterGuard<'_>> {
        if let TargetPlace::Remote(remote) = &self.0 { remote.runtime.as_ref()?.enter() } else { None }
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

    /// Returns the actor if it runs in this process now. For an entity, that can change between two calls.
    #[inline]
    pub(crate) fn as_local(&self) -> Option<&Local<A>> {
        match &self.0 {
            TargetPlace::Local(local) => Some(local),
            TargetPlace::Remote(remote) => match &remote.home {
                Some((local, presence)) if presence.is_here() => Some(local),
                _ => None,
            },
        }
    }

    /// Returns `true` if the actor lives on this system, and never moves to another.
    #[inline]
    pub(crate) fn is_resident(&self) -> bool {
        matches!(self.0, TargetPlace::Local(_))
    }

    pub(crate) fn callee(&self) -> Callee<'_, A::System> {
        self.view_and_callee().1
    }

    /// Returns how the target sees a local actor, and the target without its type.
    #[inline]
    pub(crate) fn view_and_callee(&self) -> (ViewOf<A>, Callee<'_, A::System>) {
        match &self.0 {
            TargetPlace::Local(local) => {
                let system = &local.0.system;
                let id = &local.0.id;
                (local.1, Callee { system, id, cell: Some(&local.0), presence: None, credential: None })
            }
            TargetPlace::Remote(remote) => {
                let RemoteTarget { id, system, home, credential, .. } = &**remote;
                let credential = credential.as_ref();
                let Some((local, presence)) = home else {
                    return (None, Callee { system, id, cell: None, presence: None, credential });
                };
                (local.1, Callee { system, id, cell: Some(&local.0), presence: Some(presence), credential })
            }
        }
    }
}

/// A target, for code that does not know the actor's type.
pub(crate) struct Callee<'a, S: ActorSystem> {
    pub(crate) system: &'a S,
    pub(crate) id: &'a S::ActorId,
    /// Set even if the actor runs elsewhere at the moment.
    pub(crate) cell: Option<&'a ActorCell<S>>,
    /// Set for an actor that can move.
    presence: Option<&'a Presence>,
    credential: Option<&'a Credential>,
}

impl<'a, S: ActorSystem> Callee<'a, S> {
    /// Returns the actor, if it runs in this process now.
    #[inline]
    pub(crate) fn local(self) -> Option<&'a ActorCell<S>> {
        match self.presence {
            Some(presence) if !presence.is_here() => None,
            _ => self.cell,
        }
    }

    /// Adds the reference's credential to the header of a call that leaves this system.
    #[inline]
    pub(crate) fn add_credential(self, header: &mut Header) {
        if let Some(credential) = self.credential {
            header.with_rare(|rare| rare.credential = Some(credential.clone()));
        }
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
            TargetPlace::Local(local) => return Target::local(local.through()),
            TargetPlace::Remote(remote) => {
                let home = remote.home.as_ref().map(|(local, presence)| (local.through(), presence.clone()));
                (remote.hold.clone(), home)
            }
        };
        self.remote_as(hold, home)
    }
}

impl<P: ?Sized + Callable> Target<P> {
    /// Returns the same actor as the target of a protocol that `P` extends. Sends nothing.
    ///
    /// If the cell knows no impl of `Q`, the result is a remote target that keeps the actor alive. Its calls fail as those
    /// of other nodes do, which cannot find that impl either.
    pub(crate) fn upcast<Q: ?Sized + Callable<System = P::System> + 'static>(&self) -> Target<Q> {
        let (hold, home) = match &self.0 {
            TargetPlace::Local(local) => match local.erase().downcast() {
                Some(local) => return Target::resident(local),
                None => (Some(Arc::new(local.erase()) as Hold), None),
            },
            TargetPlace::Remote(remote) => {
                let home = remote.home.as_ref();
                let hold = remote.hold.clone();
                let home = home.and_then(|(local, presence)| Some((local.erase().downcast()?, presence.clone())));
                (hold, home)
            }
        };
        self.remote_as(hold, home)
    }

    /// Returns a target of type `Q` with this one's id, system and credential, whose calls may go through the system.
    fn remote_as<Q: ?Sized + Callable<System = P::System>>(
        &self,
        hold: Option<Hold>,
        home: Option<(Local<Q>, Arc<Presence>)>,
    ) -> Target<Q> {
        let id = self.id().clone();
        let system = self.system().clone();
        let credential = self.credential().cloned();
        Target::elsewhere(id, system, hold, home, credential)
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
