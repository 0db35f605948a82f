//! The context that an actor's methods run in.

use std::{error::Error, fmt, sync::Arc};

use actor_wire::{Instant, lock};

use crate::{
    ActorRef, ActorSystem, CallScope, Callable, Context, Exit, ExitReason, IdOf, Local, NodeId, Peer, Target,
    Termination,
    cell::{ActorCell, Counted, references::Fate},
};

impl<A: ?Sized + Callable> Context<A> {
    /// Returns the actor's id.
    pub fn id(&self) -> &IdOf<A> {
        &self.id
    }

    /// Returns a reference to this actor.
    ///
    /// Do not store it in the actor's own state: it would keep the actor alive forever. Store a
    /// [`downgrade`](ActorRef::downgrade)d reference there.
    #[inline]
    pub fn actor_ref(&self) -> ActorRef<A> {
        match self.me.0.upgrade() {
            Some(me) if !self.can_move => ActorRef::from_target(Target::resident(Local(Counted::own(me), self.me.1))),
            me => *self.ref_of_moving(me),
        }
    }

    /// Returns a reference to an actor that may be on another node. Boxed, because the common case is faster if nothing
    /// else writes to its result.
    #[cold]
    fn ref_of_moving(&self, me: Option<Arc<ActorCell<A::System>>>) -> Box<ActorRef<A>> {
        Box::new(match me {
            Some(me) => ActorRef::of_local(Local(Counted::new(me), self.me.1)),
            None => ActorRef::of_remote(self.id.clone(), self.system.clone()),
        })
    }

    /// Returns the system that the actor lives on.
    pub fn system(&self) -> &A::System {
        &self.system
    }

    /// Returns the value of type `T` that was passed to `NodeBuilder::provide`, such as a pool or settings.
    ///
    /// A value that `NodeBuilder::admit` has attached to the running call comes first, and then one that
    /// `node.accept(..).with(value)` has attached to its connection. The methods that this one calls get neither.
    ///
    /// # Panics
    /// If there is none. Use [`try_get`](Self::try_get) for a value that only some callers have, such as a user. Otherwise one
    /// call without it ends the actor for all callers.
    #[track_caller]
    pub fn get<T: Send + Sync + 'static>(&self) -> &T {
        #[allow(clippy::panic, reason = "a mistake in the program, which every call of the method shows")]
        let Some(value) = self.try_get() else {
            panic!("no `{}` was provided: pass one to `NodeBuilder::provide` on each node", std::any::type_name::<T>())
        };
        value
    }

    /// Returns the value of type `T` as [`get`](Self::get) does, or `None` if there is none.
    pub fn try_get<T: Send + Sync + 'static>(&self) -> Option<&T> {
        self.peer().and_then(Peer::value).or_else(|| self.system.settings().provided())
    }

    /// Returns the deadline of the running call. Calls made by the method have to begin by then, and may outlast it.
    ///
    /// In a web page, where the clock of `std` panics, this is an `Instant` of the crate `web-time`.
    ///
    #[doc = include_str!("../examples/deadline.md")]
    pub fn deadline(&self) -> Option<Instant> {
        self.scope.as_ref()?.deadline()
    }

    /// Returns the method that made the running call; `None` for a call from outside any actor.
    ///
    #[doc = include_str!("../examples/caller.md")]
    pub fn caller(&self) -> Option<Caller> {
        let parent = self.scope.as_ref()?.parent().filter(|parent| parent.is_call())?;
        Some(Caller { scope: parent.clone() })
    }

    /// Returns the node that the running call came from; `None` for a call from this node.
    ///
    /// Use it to identify the caller: the arguments of a call can contain anything. The example `chat` shows how.
    pub fn peer(&self) -> Option<&Peer> {
        self.scope.as_ref()?.parent()?.peer()
    }

    /// Waits for the end of another actor, without keeping it alive. Completes at once if the actor has already ended.
    ///
    #[doc = include_str!("../examples/watch.md")]
    pub fn watch<B: Callable<System = A::System> + ?Sized>(&self, other: &ActorRef<B>) -> Termination {
        other.terminated()
    }

    /// Asks this actor to stop when the running method has ended. Queued calls fail with `ActorStopped`, and queued messages
    /// become dead letters.
    ///
    #[doc = include_str!("../examples/stop_itself.md")]
    pub fn stop(&self) {
        if let Some(me) = self.me.0.upgrade() {
            me.stop();
        } else if self.is_detached {
            self.shared().note_exit(ExitReason::new(Exit::Stopped, "it was stopped"));
        }
    }

    /// Returns `true` if this actor was asked to stop or its node shuts down, so that a long method can end early.
    ///
    /// It is also `true` in a [child](Self::spawn) whose parent has ended, if nothing else refers to the child.
    ///
    /// When this changes, a pending `async fn` with `&mut self` is polled again.
    #[must_use]
    pub fn is_stopping(&self) -> bool {
        if self.is_detached {
            return self.exit_reason().is_some();
        }
        let Some(me) = self.me.0.upgrade() else { return true };
        let is_abandoned = me.references.fate() == Fate::Abandoned;
        me.is_leaving() || me.mailbox.is_stopping() || is_abandoned || !me.takes_input() || me.serves_last_clients()
    }

    /// Sets whether a supervisor restarts this actor when it has ended, however it ends.
    ///
    /// This affects only supervisors that leave the decision to the actor. The last value counts. It is forgotten when
    /// the actor's state is dropped.
    pub fn want_restart(&self, wants: bool) {
        *lock(&self.shared().wants_restart) = Some(wants);
    }

    /// Stops this actor because of an error, when the running method has ended.
    ///
    /// Watchers of this actor get [`Terminated::Failed`](crate::Terminated), with the error and its sources. If this is
    /// called several times, the first error counts. The running method still answers its own call.
    ///
    #[doc = include_str!("../examples/fail.md")]
    pub fn fail(&self, error: impl Into<Box<dyn Error + Send + Sync>>) {
        self.end(ExitReason::of_error(Exit::Failed, &*error.into()));
    }
}

/// The actor and method that made a call.
///
#[doc = include_str!("../examples/caller.md")]
#[derive(Clone)]
pub struct Caller {
    scope: CallScope,
}

impl Caller {
    /// Returns the node that the call came from; `None` for this node.
    #[must_use]
    pub fn node(&self) -> Option<NodeId> {
        self.scope.peer().map(Peer::node)
    }

    /// Returns the id of the calling actor, as printed.
    #[must_use]
    pub fn actor(&self) -> String {
        self.scope.actor()
    }

    /// Returns the mangled name of the calling method.
    #[must_use]
    pub fn method(&self) -> String {
        self.scope.method().into()
    }
}

impl fmt::Debug for Caller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Caller").field("actor", &self.actor()).field("method", &self.method()).finish_non_exhaustive()
    }
}
