//! The target of a proxy's calls.

use std::{
    fmt,
    sync::{Arc, OnceLock},
};

use actor_wire::{LocalOption, runtime::EnterGuard};

use crate::{
    ActorSystem, Callable, Credential, DistributedActor, Header, Hold, IdOf, Local, MethodInfo, Presence, Protocol,
    Target,
    cell::{ActorCell, ViewOf},
    scheduler::actor_runtime::ActorRuntime,
    system::{RemoteNotes, RemoteTarget, TargetPlace},
};

/// What a reference adds to each of its calls.
#[derive(Clone, Default)]
pub(crate) struct ReferenceOptions {
    pub(crate) credential: Option<Credential>,
    pub(crate) interceptors: Option<LocalOption>,
}

impl ReferenceOptions {
    pub(crate) fn add_to(&self, header: &mut Header) {
        header.with_rare(|rare| {
            rare.credential.clone_from(&self.credential);
            rare.interceptors.clone_from(&self.interceptors);
        });
    }
}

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
        options: Option<Arc<ReferenceOptions>>,
    ) -> Self {
        let notes = OnceLock::new();
        let runtime = ActorRuntime::of(&system);
        Self(TargetPlace::Remote(Arc::new(RemoteTarget { id, system, hold, home, options, notes, runtime })))
    }

    /// Returns the target with other options, unless `None` is given. Without interceptors, one that is always local stays as it is.
    pub(crate) fn with_options(self, options: Option<Arc<ReferenceOptions>>) -> Self {
        let Some(options) = options else { return self };
        let has_interceptors = options.interceptors.is_some();
        let (mut hold, mut home) = match &self.0 {
            TargetPlace::Remote(remote) => (remote.hold.clone(), remote.home.clone()),
            TargetPlace::Local(local) if has_interceptors => (None, Some((local.clone(), never_present()))),
            TargetPlace::Local(_) => return self,
        };
        // The system runs the interceptors, so no call may take the short way to a local actor.
        if has_interceptors && let Some((_, presence)) = &mut home {
            *presence = never_present();
            hold = hold.or_else(|| self.system().hold(self.id()));
        }
        Self::elsewhere(self.id().clone(), self.system().clone(), hold, home, Some(options))
    }

    /// Returns the target with another handle of a system. One that is always local stays as it is.
    pub(crate) fn with_system(&self, system: A::System) -> Self {
        let TargetPlace::Remote(remote) = &self.0 else { return self.clone() };
        let id = remote.id.clone();
        let home = remote.home.clone();
        let options = remote.options.clone();
        let hold = system.hold(&id);
        Self::elsewhere(id, system, hold, home, options)
    }

    pub(crate) fn options(&self) -> Option<&Arc<ReferenceOptions>> {
        self.callee().options
    }

    /// Returns the options, if the target has interceptors.
    pub(crate) fn intercepting_options(&self) -> Option<&Arc<ReferenceOptions>> {
        self.options().filter(|options| options.interceptors.is_some())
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

    /// Returns the actor if it lives on this system and never moves, even if its calls go through interceptors.
    pub(crate) fn as_resident(&self) -> Option<&Local<A>> {
        let remote = match &self.0 {
            TargetPlace::Local(local) => return Some(local),
            TargetPlace::Remote(remote) => remote,
        };
        let (local, _) = remote.home.as_ref()?;
        let can_move = local.0.owner().is_some_and(|owner| owner.presence().is_some());
        if can_move { None } else { Some(local) }
    }

    /// Returns `true` if the actor lives on this system, and its calls never go through that.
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
                (local.1, Callee { system, id, cell: Some(&local.0), presence: None, options: None })
            }
            TargetPlace::Remote(remote) => {
                let RemoteTarget { id, system, home, options, .. } = &**remote;
                let options = options.as_ref();
                let Some((local, presence)) = home else {
                    return (None, Callee { system, id, cell: None, presence: None, options });
                };
                (local.1, Callee { system, id, cell: Some(&local.0), presence: Some(presence), options })
            }
        }
    }
}

fn never_present() -> Arc<Presence> {
    let is_here = false;
    Arc::new(Presence::new(is_here))
}

/// A target, for code that does not know the actor's type.
pub(crate) struct Callee<'a, S: ActorSystem> {
    pub(crate) system: &'a S,
    pub(crate) id: &'a S::ActorId,
    /// Set even if the actor runs elsewhere at the moment.
    pub(crate) cell: Option<&'a ActorCell<S>>,
    /// Set for an actor that can move.
    presence: Option<&'a Presence>,
    options: Option<&'a Arc<ReferenceOptions>>,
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

    /// Adds the reference's credential and interceptors to the header of a call that goes through the system.
    #[inline]
    pub(crate) fn add_options(self, header: &mut Header) {
        if let Some(options) = self.options {
            options.add_to(header);
        }
    }

    /// Returns `true` for an entity that this system may have to run one day.
    pub(crate) fn may_move_here(self) -> bool {
        self.presence.is_some()
    }

    /// Returns `true` if `method` is known to end when its caller gives up.
    pub(crate) fn cancels(&self, method: &MethodInfo) -> bool {
        match self.local() {
            Some(actor) => actor.ending_of(method) == crate::context::method_ending::MethodEnding::Cancellable,
            None => method.is_cancellable(),
        }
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
                // The reference keeps a local actor alive, even if that has no impl of `Q`.
                let hold =
                    self.as_resident().map(|local| Arc::new(local.erase()) as Hold).or_else(|| remote.hold.clone());
                let home = home.and_then(|(local, presence)| Some((local.erase().downcast()?, presence.clone())));
                (hold, home)
            }
        };
        self.remote_as(hold, home)
    }

    /// Returns a target of type `Q` with this one's id, system and options, whose calls may go through the system.
    fn remote_as<Q: ?Sized + Callable<System = P::System>>(
        &self,
        hold: Option<Hold>,
        home: Option<(Local<Q>, Arc<Presence>)>,
    ) -> Target<Q> {
        let id = self.id().clone();
        let system = self.system().clone();
        let options = self.options().cloned();
        Target::elsewhere(id, system, hold, home, options)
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
