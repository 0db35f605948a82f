//! References to actors, local or remote.

use std::{
    cmp::Ordering,
    fmt,
    hash::{Hash, Hasher},
    marker::PhantomData,
    ops::Deref,
    sync::Arc,
};

use actor_wire::{forms, lock, now_or_never, runtime::coop::unconstrained};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _, ser::Error as _};

use crate::{
    ActorSystem, Callable, Context, Credential, DecodeContext, DistributedActor, FailureOf, Hold, IdOf, Local, NodeId,
    Protocol, ProtocolContext, Proxy, StopTime, SystemError, Target, Terminated, Trial, WeakLocal,
    system::{
        RemoteNotes, TargetPlace, internals,
        protocol::SupertraitOf,
        target::ReferenceOptions,
        termination::{Ended, Termination, stop_remote, watched},
    },
};

const UNREACHABLE: &str = "a reference to a standalone actor cannot be sent or stored, because no node serves that actor; \
                           spawn it with `Node::spawn`";
const GUARDED: &str = "a reference with interceptors to an actor of this node cannot be registered, sent or stored, \
                       because calls would go around them; guard the actor with `NodeBuilder::intercept`, and pass the \
                       plain reference";

/// A reference to an actor, on this node or another one.
///
/// It dereferences to the proxy that `#[distributed_actor]` generates, so the actor's methods can be called on it. Two
/// references are equal if their ids are equal. A reference is sent as its id, which the receiving system resolves.
///
/// A reference keeps its actor alive. If the actor lives on another node, this is only true for a reference that came
/// in a message (see [`ActorSystem::hold`]), and not for one that was made from an id alone. If a node passes on a
/// reference to an actor of a third node, it includes that node's addresses only if it knows them.
///
/// `A` may be a protocol, as in `ActorRef<dyn Greeter>`. References to actors that implement it convert with `.into()`:
/// the id and the mailbox stay the same, and nothing is sent. `(&writer).into()` converts a reference to a protocol into
/// one to a supertrait.
///
/// The second parameter follows from the first: never write it.
///
#[doc = include_str!("../examples/reference.md")]
pub struct ActorRef<A: ?Sized + Callable, C: ?Sized = <A as Callable>::Context> {
    methods: A::Methods,
    context: PhantomData<fn(&C)>,
}

impl<A: ?Sized + Callable> ActorRef<A> {
    pub(crate) fn from_target(target: Target<A>) -> Self {
        Self { methods: A::Methods::new(target), context: PhantomData }
    }

    pub(crate) fn of_local(local: Local<A>) -> Self {
        Self::from_target(Target::local(local))
    }

    pub(crate) fn of_remote(id: IdOf<A>, system: A::System) -> Self {
        Self::from_target(Target::remote(id, system))
    }

    /// Returns a reference whose calls go through the system. For implementers of actor systems.
    pub fn remote(system: &A::System, id: IdOf<A>) -> Self {
        Self::of_remote(id, system.clone())
    }

    /// Returns a reference to the actor with this id. Never blocks.
    ///
    /// The usual ways to get a reference are to receive it in a call, or from `Node::service`.
    ///
    /// The reference is local if the actor lives on this system, and remote otherwise.
    ///
    /// # Errors
    /// The errors of [`ActorSystem::resolve`]. If a remote actor has ended, this succeeds and the first call fails.
    pub fn resolve(system: &A::System, id: IdOf<A>) -> Result<Self, FailureOf<A>>
    where
        A: 'static,
    {
        Ok(match system.resolve::<A>(&id)? {
            Some(local) => Self::of_local(local),
            None => Self::of_remote(id, system.clone()),
        })
    }

    /// Returns the actor's id.
    pub fn id(&self) -> &IdOf<A> {
        self.target().id()
    }

    /// Returns the system that calls go through.
    pub fn system(&self) -> &A::System {
        self.target().system()
    }

    /// Returns `true` if the actor lives on this system, in this process.
    pub fn is_local(&self) -> bool {
        let target = self.target();
        target.as_local().or_else(|| target.as_resident()).is_some()
    }

    /// Returns a reference to the same actor, whose calls and messages carry `credential`, such as a token.
    ///
    /// Only the interceptors and the hook `admit` of the actor's node see the credential. An actor system of your own finds it with
    /// [`CallHeader::credential`](crate::CallHeader::credential). The method does not see it, and it is in no
    /// log, trace or stored post. Clones of the reference have it, and so does its conversion to a protocol. A copy in a
    /// message to another node does not.
    ///
    /// - Calls within one node are not checked, and `stop` and links carry no credential. Messages, streams and subscriptions do.
    /// - It has to fit into 8 KiB together with the call's metadata. Otherwise the call fails with `Unencodable`.
    /// - It is readable on a connection without encryption, and on the nodes that relay a connection.
    ///
    /// This is no method, so that it cannot hide one of the actor.
    #[doc(alias("authentication", "token", "bearer"))]
    #[must_use]
    pub fn with_credential(this: &Self, credential: impl AsRef<str>) -> Self {
        let credential = Some(Credential::new(credential.as_ref()));
        let interceptors = this.target().options().and_then(|options| options.interceptors.clone());
        let options = Arc::new(ReferenceOptions { credential, interceptors });
        Self::from_target(this.target().clone().with_options(Some(options)))
    }

    /// Returns the same reference, whose remote calls go through `system`.
    #[doc(hidden)]
    #[must_use]
    pub fn with_system(this: &Self, system: &A::System) -> Self {
        Self::from_target(this.target().with_system(system.clone()))
    }

    /// Fails if others who get this reference would reach an actor of this node without the reference's interceptors.
    #[doc(hidden)]
    pub fn refuse_if_guarded(this: &Self) -> Result<(), SystemError> {
        if is_guarded(this) { Err(forms::forbidden(GUARDED)) } else { Ok(()) }
    }

    /// Returns a reference that does not keep the actor alive.
    ///
    #[doc = include_str!("../examples/downgrade.md")]
    pub fn downgrade(&self) -> WeakRef<A> {
        let target = self.target();
        let local = target.as_local().or_else(|| target.as_resident());
        WeakRef {
            id: target.id().clone(),
            system: target.system().clone(),
            local: local.map(Local::downgrade),
            name: if local.is_none() { internals::hold_name(target.system(), target.id()) } else { None },
            options: target.options().cloned(),
            notes: target.notes().map(|notes| notes.get_or_init(Arc::default).clone()),
        }
    }

    /// Asks the actor to stop when it has run the calls and messages that it has accepted. Await the result to wait for its end.
    ///
    /// [`Context::is_stopping`](crate::Context::is_stopping) is `true` from now on, and the actor's timers and streams pause. Later calls
    /// fail with `ActorStopped`, and so do calls that still wait for their `when` condition. An actor with clients first stops them,
    /// and serves them until they have ended. Its timers and streams go on until then.
    ///
    /// A method that awaits the result keeps its own actor busy. If the queued calls call that actor back, each of them waits until its
    /// deadline, and the node logs the first. Await the result in [`Context::pipe`](crate::Context::pipe) instead.
    ///
    /// To drop the queue, call [`Context::stop`](crate::Context::stop) in an `urgent` method, or [`kill`](Self::kill) the actor.
    ///
    /// A supervisor may restart a stopped actor. The actor has then not ended, but continues with a new state. To end
    /// such an actor, ask its supervisor.
    ///
    /// An entity is unloaded, on whichever node it runs. Later calls load it again. The result is
    /// [`Terminated::Stopped`] once it was unloaded, or if it was not loaded.
    ///
    /// If the actor's node refuses the request, the actor goes on running. The result is then [`Terminated::Refused`], and the
    /// log names the cure. Another actor system reports no refusal. It returns [`Terminated::NodeLost`] if it cannot stop or watch
    /// remote actors.
    ///
    #[doc = include_str!("../examples/stop.md")]
    #[doc(alias = "stop_gracefully")]
    pub fn stop(&self) -> Termination {
        Self::__stop_at(self, StopTime::AfterQueue)
    }

    /// Waits until the actor has ended, and returns how it ended. Does not keep it alive.
    ///
    /// The actor is watched from this call on, not from the first poll. If it ends in between, the reported reason is
    /// still correct.
    ///
    /// An entity never ends, so this waits forever, also if the entity is unloaded or its node is lost.
    ///
    #[doc = include_str!("../examples/terminated.md")]
    pub fn terminated(&self) -> Termination {
        let target = self.target();
        match target.as_local() {
            Some(local) => Termination { ended: Ended::Waiting(local.0.watched()) },
            None => watched(target),
        }
    }

    /// Returns `true` if the actor may still take calls. Never waits.
    ///
    /// - **An actor of this node** is alive until it panics or is asked to stop. One that its supervisor restarts stays alive.
    /// - **An actor of another node** is alive until this node learns of its end, or loses the connection to its node. After a
    ///   reconnect it is alive again. What the node has learned by calls, watches and `stop` counts at once. The first call
    ///   of this function also begins a [watch](Self::terminated), whose answer takes a round trip.
    ///   The watch lasts as long as this reference and its clones, also weak ones, and counts
    ///   towards `Limits::watches_max`. With an actor system other than `Node`, it is alive until a watch reports its end.
    /// - **A service or an entity** is always alive, because the next call finds it again.
    ///
    /// The actor may end right afterwards, so a call can fail all the same. This is an associated function, so that it hides no
    /// method of the actor.
    ///
    #[doc = include_str!("../examples/is_alive.md")]
    pub fn is_alive(this: &Self) -> bool {
        let remote = match (&this.target().0, this.target().as_resident()) {
            (TargetPlace::Local(local), _) | (_, Some(local)) => {
                return local.0.may_return() || local.0.mailbox.takes_input();
            }
            (TargetPlace::Remote(remote), None) => remote,
        };
        // Only a node knows its connections. Any other system watches again after each loss.
        let is_connected = remote.system.internals().map_or(Some(true), |node| node.is_connected_to(&remote.id));
        // No watch can tell, so the actor counts as alive.
        let Some(is_connected) = is_connected else { return true };
        // The reference leads to a service or an entity, which the next call finds again.
        if remote.home.is_some() {
            return true;
        }
        let mut watch = lock(&remote.notes.get_or_init(Arc::default).watch);
        // Without `unconstrained`, a task that has used up tokio's budget would see a finished watch as pending.
        let termination = watch.get_or_insert_with(|| this.terminated());
        let end = now_or_never(unconstrained(termination));
        // The watch has ended with an earlier connection, and says nothing about the actor now. Watch again.
        let is_back = is_connected && matches!(end, Some(Terminated::NodeLost(_)));
        if is_back {
            *watch = Some(this.terminated());
        }
        let is_gone = remote.system.internals().is_some_and(|node| node.knows_as_gone(&remote.id));
        !is_gone && (is_back || end.is_none())
    }

    /// Returns the actor's local handle, if it lives on this system. For implementers of actor systems.
    pub fn local(this: &Self) -> Option<&Local<A>> {
        this.target().as_local()
    }
}

impl<A: ?Sized + Callable, C: ?Sized> ActorRef<A, C> {
    pub(crate) fn target(&self) -> &Target<A> {
        self.methods.target()
    }
}

/// Returns `true` for a reference with interceptors whose own node serves its actor.
fn is_guarded<A: ?Sized + Callable>(actor: &ActorRef<A>) -> bool {
    actor.target().intercepting_options().is_some()
        && actor.system().internals().is_some_and(|node| node.serves(actor.id()))
}

/// For implementers of actor systems.
impl<A: ?Sized + Callable> From<Local<A>> for ActorRef<A> {
    fn from(local: Local<A>) -> Self {
        Self::of_local(local)
    }
}

impl<A: ?Sized + Callable> Deref for ActorRef<A> {
    type Target = A::Methods;

    #[inline]
    fn deref(&self) -> &A::Methods {
        &self.methods
    }
}

impl<A: ?Sized + Callable> Clone for ActorRef<A> {
    fn clone(&self) -> Self {
        Self::from_target(self.target().clone())
    }
}

impl<A: DistributedActor, P: ?Sized + Protocol<A>> From<ActorRef<A, Context<A>>> for ActorRef<P, ProtocolContext> {
    fn from(actor: ActorRef<A>) -> Self {
        Self::from(&actor)
    }
}

impl<A: DistributedActor, P: ?Sized + Protocol<A>> From<&ActorRef<A, Context<A>>> for ActorRef<P, ProtocolContext> {
    fn from(actor: &ActorRef<A>) -> Self {
        Self::from_target(actor.target().through())
    }
}

/// Converts a reference to a protocol into one to a supertrait: `(&writer).into()`. An impl that takes it by value would
/// overlap with `From<T> for T`.
impl<P, Q> From<&ActorRef<P, ProtocolContext>> for ActorRef<Q, ProtocolContext>
where
    P: ?Sized + Callable<Context = ProtocolContext>,
    Q: ?Sized + SupertraitOf<P>,
{
    fn from(actor: &ActorRef<P>) -> Self {
        Self::from_target(actor.target().upcast())
    }
}

/// Returns what tells references with the same id apart. A guest may claim the id of a node to whose actors there are references.
pub(super) fn origin<A: ?Sized + Callable>(actor: &ActorRef<A>) -> Option<NodeId> {
    actor.system().internals()?.origin(actor.id())
}

impl<A: ?Sized + Callable> PartialEq for ActorRef<A> {
    fn eq(&self, other: &Self) -> bool {
        self.id() == other.id() && origin(self) == origin(other)
    }
}

impl<A: ?Sized + Callable> Eq for ActorRef<A> {}

impl<A: ?Sized + Callable> PartialOrd for ActorRef<A> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<A: ?Sized + Callable> Ord for ActorRef<A> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.id().cmp(other.id()).then_with(|| origin(self).cmp(&origin(other)))
    }
}

impl<A: ?Sized + Callable> Hash for ActorRef<A> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.id().hash(state);
    }
}

impl<A: ?Sized + Callable> fmt::Debug for ActorRef<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ActorRef({})", self.id())
    }
}

impl<A: ?Sized + Callable> fmt::Display for ActorRef<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self.id(), f)
    }
}

impl<A: ?Sized + Callable> Serialize for ActorRef<A> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let copy = match self.system().internals() {
            Some(node) => node.fixed_copy(self.id()),
            None => None,
        };
        let id = match &copy {
            Some((id, _known)) => id,
            None => self.id(),
        };
        // A trial encoding is never sent, so it must not keep the actor alive for a receiver.
        if !Trial::meets(self.system()) {
            if self.system().settings().is_standalone && self.is_local() {
                return Err(S::Error::custom(UNREACHABLE));
            }
            if is_guarded(self) {
                return Err(S::Error::custom(GUARDED));
            }
            self.system().reference_encoded(id);
        }
        match &self.system().internals().and_then(|node| node.encoded_id(id)) {
            Some(id) => id.serialize(serializer),
            None => id.serialize(serializer),
        }
    }
}

/// Succeeds even if the actor has ended or is of another type. The first call through the reference then fails.
impl<'de, A: ?Sized + Callable + 'static> Deserialize<'de> for ActorRef<A> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut id = IdOf::<A>::deserialize(deserializer)?;
        let system = DecodeContext::current_system::<A::System>().map_err(D::Error::custom)?;
        // The result of a trial is thrown away, so the id is neither resolved nor held.
        if Trial::is_running() {
            return Ok(Self::from_target(Target::inert(id, system)));
        }
        let system = match system.internals() {
            Some(node) => node.for_reference(&mut id).map_err(D::Error::custom)?,
            None => system,
        };
        Ok(match system.resolve::<A>(&id).unwrap_or_default() {
            Some(local) => {
                // The sender kept the actor alive until now. The local reference takes over.
                drop(system.hold(&id));
                Self::of_local(local)
            }
            None => Self::of_remote(id, system),
        })
    }
}

/// A reference that does not keep its actor alive.
///
#[doc = include_str!("../examples/downgrade.md")]
pub struct WeakRef<A: ?Sized + Callable> {
    id: IdOf<A>,
    system: A::System,
    local: Option<WeakLocal<A>>,
    /// Keeps the id of a service or an entity known.
    name: Option<Hold>,
    options: Option<Arc<ReferenceOptions>>,
    notes: Option<Arc<RemoteNotes>>,
}

impl<A: ?Sized + Callable> WeakRef<A> {
    /// Returns a strong reference, or `None` if the actor was local and has ended.
    ///
    /// The actor may be stopping already. One that its supervisor restarts has not ended.
    pub fn upgrade(&self) -> Option<ActorRef<A>> {
        let target = match &self.local {
            Some(weak) => Target::local(weak.upgrade().filter(|local| !local.0.is_over())?),
            None => Target::remote(self.id.clone(), self.system.clone()),
        };
        let target = target.with_options(self.options.clone());
        // Share the watch of `is_alive` with the reference that was downgraded.
        if let (Some(own), Some(notes)) = (target.notes(), &self.notes) {
            own.get_or_init(|| notes.clone());
        }
        Some(ActorRef::from_target(target))
    }

    /// Returns the actor's id.
    pub fn id(&self) -> &IdOf<A> {
        &self.id
    }
}

impl<A: ?Sized + Callable> Clone for WeakRef<A> {
    fn clone(&self) -> Self {
        let local = self.local.clone();
        let name = self.name.clone();
        let options = self.options.clone();
        Self { id: self.id.clone(), system: self.system.clone(), local, name, options, notes: self.notes.clone() }
    }
}

impl<A: ?Sized + Callable> fmt::Debug for WeakRef<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "WeakRef({})", self.id)
    }
}

/// An [`ActorRef`] to any actor or protocol.
pub trait Reference {
    /// The actor system.
    type __System: ActorSystem;
    /// The actor or the protocol.
    type __Actor: ?Sized + Callable<System = Self::__System>;

    /// Returns the actor that the reference calls.
    fn __target(this: &Self) -> &Target<Self::__Actor>;
}

/// rustc forgets all lifetimes when it checks that a future is `Send`, also the `'static` of a protocol's context. So `C` is free.
impl<A: ?Sized + Callable, C: ?Sized> Reference for ActorRef<A, C> {
    type __System = A::System;
    type __Actor = A;

    #[inline]
    fn __target(this: &Self) -> &Target<A> {
        this.target()
    }
}

impl<A: ?Sized + Callable> ActorRef<A> {
    /// Asks the actor to stop at this time. Another system than a node always lets a remote actor run its queue.
    #[doc(hidden)]
    pub fn __stop_at(this: &Self, time: StopTime) -> Termination {
        let Some(local) = this.target().as_local() else { return stop_remote(this.target(), time) };
        local.0.stop_at(time);
        Termination::after_stop(&local.0)
    }
}
