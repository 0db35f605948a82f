//! The traits that `#[distributed_actor]` implements for an actor.

use std::any::Any;

use super::{entry::MethodKinds, thread_safety::SendActor};
use crate::{ActorSystem, Context, Entry, ExitReason, Method, MethodInfo, Target, Terminated, cell::Downcast};

/// An actor that can be called through a reference.
///
/// Implemented by `#[distributed_actor]`. It implies `Send`.
///
/// It is implemented for every actor and every system, without codec bounds, so that a field may be an
/// `ActorRef<Self>`.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a distributed actor",
    label = "put `#[distributed_actor]` on its impl",
    note = "if the actor is generic, the types in its methods have to meet the system's serialization requirement"
)]
pub trait Callable: SendActor {
    /// The system that the actor's references and calls go through.
    type System: ActorSystem;
    /// The proxy, with one method for each distributed method.
    type Methods: Proxy<Self>;
    /// The context of running methods: `Context<Self>` for an actor, [`ProtocolContext`](crate::ProtocolContext) for a
    /// protocol.
    type Context: ?Sized + Send + Sync + Downcast<Self>;
    /// Calls of short methods, which the mailbox stores without a box.
    #[doc(hidden)]
    type Message: Message<Self>;
    /// The methods that references can call.
    #[doc(hidden)]
    const CALLED: &'static [&'static MethodInfo] = &[];
    /// Returns those methods with the generic arguments in their names, for a generic protocol.
    #[doc(hidden)]
    const __INSTANCE: Option<fn() -> &'static [&'static MethodInfo]> = None;
}

/// Returns the methods that references to `A` can call, as calls name them.
#[doc(hidden)]
#[must_use]
pub fn methods_of<A: ?Sized + Callable>() -> &'static [&'static MethodInfo] {
    if let Some(instance) = A::__INSTANCE { instance() } else { A::CALLED }
}

/// A one-way message that needs no box.
#[doc(hidden)]
pub trait Message<A: ?Sized + Callable>: Sized + Send + 'static {
    /// Passes the method and its arguments to `open`.
    fn open<O: Open<A>>(self, open: O) -> O::Output;
}

/// Something that is done with the method and the arguments of a [`Message`].
#[doc(hidden)]
pub trait Open<A: ?Sized + Callable> {
    /// The result.
    type Output;
    /// Handles a message that calls `M` with these arguments.
    fn with<M: Method<A>>(self, args: M::Args) -> Self::Output;
}

/// The proxy that [`ActorRef`](crate::ActorRef) dereferences to.
pub trait Proxy<A: ?Sized + Callable>: Send + Sync {
    /// Creates the proxy of `target`.
    fn new(target: Target<A>) -> Self;
    /// Returns the actor that the proxy calls.
    fn target(&self) -> &Target<A>;
}

/// An actor that can be spawned.
///
/// It has a dispatch table and, if it is generic, the codec bounds.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be spawned: it is not a distributed actor of this system",
    label = "put `#[distributed_actor]` on its impl",
    note = "if the actor is generic, the types in its methods have to meet the system's serialization requirement"
)]
#[allow(unused_variables, reason = "default methods name their parameters for implementers")]
pub trait DistributedActor: Callable<Context = Context<Self>> + Sized + 'static {
    /// The actor's methods, each at its [`position`](MethodInfo::position).
    const METHODS: &'static [Entry<Self>];

    /// `Flag<true>` if the compiler can see a method that takes `&mut self`: see [`ClonedServer`](crate::ClonedServer).
    #[doc(hidden)]
    type __IsExclusive;

    /// The name in `#[distributed_actor(name = "..")]`, or else that of the type. `None` without an impl of its own.
    #[doc(hidden)]
    const __NAME: Option<&'static str> = None;
    /// `true` if the actor's own impl has generic parameters.
    #[doc(hidden)]
    const __IS_GENERIC: bool = false;
    /// `Some(true)` under `#[distributed_actor(complete)]`, and `Some(false)` under `cancellable`.
    #[doc(hidden)]
    const __COMPLETES: Option<bool> = None;
    /// How the actor is stored, if it can be an entity.
    #[doc(hidden)]
    const __STORED: Option<crate::system::kind::StoredType> = None;
    /// Finds the generic impls of protocols. `None` if the type cannot have any.
    #[doc(hidden)]
    const __FIND_PROTOCOLS: Option<FindProtocols> = None;

    /// `true` if the actor has a method under `#[on_start]`. An actor without one pays nothing for it.
    #[doc(hidden)]
    const HAS_ON_START: bool = false;
    /// `true` if the actor has a method under `#[on_stop]`.
    #[doc(hidden)]
    const HAS_ON_STOP: bool = false;
    /// How that method is declared.
    #[doc(hidden)]
    const STOP_HOOK: StopHookForm = StopHookForm::PLAIN;

    /// `true` if the actor has a method under `#[on_reminder]`.
    #[doc(hidden)]
    const HAS_ON_REMINDER: bool = false;

    /// `true` if calls of a method wait for a condition.
    #[doc(hidden)]
    const HAS_CONDITIONS: bool = MethodKinds::of(Self::METHODS).has_conditions;

    /// `true` if the actor implements a protocol under `reentrant`.
    #[doc(hidden)]
    const HAS_REENTRANT_PROTOCOL: bool = false;
    /// `true` if any of the actor's methods interleave.
    #[doc(hidden)]
    const IS_REENTRANT: bool = MethodKinds::of(Self::METHODS).has_interleaving || Self::HAS_REENTRANT_PROTOCOL;

    /// Returns an entry for each method under `#[on_reply]`.
    #[doc(hidden)]
    fn __replies() -> &'static [&'static (dyn Any + Send + Sync)] {
        &[]
    }

    /// Runs the method under `#[on_start]`.
    #[doc(hidden)]
    fn __on_start<'a>(
        &'a mut self,
        context: &'a Context<Self>,
    ) -> impl Future<Output = Result<(), ExitReason>> + Send + 'a {
        std::future::ready(Ok(()))
    }

    /// Runs the method under `#[on_stop]`.
    #[doc(hidden)]
    fn __on_stop<'a>(
        &'a mut self,
        context: &'a Context<Self>,
        reason: &'a ExitReason,
    ) -> impl Future<Output = ()> + Send + 'a {
        std::future::ready(())
    }

    /// Runs the method under `#[on_terminated]`.
    #[doc(hidden)]
    fn __on_terminated<'a>(
        &'a mut self,
        context: &'a Context<Self>,
        who: IdOf<Self>,
        how: Terminated,
    ) -> impl Future<Output = ()> + Send + 'a {
        std::future::ready(())
    }

    /// Runs the method under `#[on_reminder]`.
    #[doc(hidden)]
    fn __on_reminder<'a>(
        &'a mut self,
        context: &'a Context<Self>,
        name: &'a str,
    ) -> impl Future<Output = ()> + Send + 'a {
        std::future::ready(())
    }
}

/// How a method under `#[on_stop]` is declared.
#[derive(Debug, Clone, Copy)]
pub struct StopHookForm {
    /// `true` under `#[on_stop(always)]`.
    pub is_always: bool,
    /// `true` for an `async fn`.
    pub is_async: bool,
    /// `true` if it takes `&mut self`.
    pub is_exclusive: bool,
}

impl StopHookForm {
    pub(crate) const PLAIN: Self = Self { is_always: false, is_async: false, is_exclusive: false };
}

/// Adds an actor's implementations of protocols to a list.
#[doc(hidden)]
pub type FindProtocols = fn(&mut Vec<&'static (dyn Any + Send + Sync)>);

/// The serialization requirement of an actor's system.
pub type RequirementOf<A> = <<A as Callable>::System as ActorSystem>::Requirement;
/// The error of an actor's system.
pub type FailureOf<A> = <<A as Callable>::System as ActorSystem>::Error;
/// The id type of an actor's system.
pub type IdOf<A> = <<A as Callable>::System as ActorSystem>::ActorId;
/// The invocation decoder of an actor's system.
pub type DecoderOf<A> = <<A as Callable>::System as ActorSystem>::Decoder;
/// The result handler of an actor's system.
pub type HandlerOf<A> = <<A as Callable>::System as ActorSystem>::ResultHandler;
