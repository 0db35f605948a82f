//! The entries of an actor's dispatch table. `cell/execute.rs` fills them.

use std::{any::Any, marker::PhantomData, sync::Arc, task::Context};

use super::{
    any_result::{BegunMethod, Receive},
    instance::Instance,
};
use crate::{
    ActorSystem, Callable, CancelToken, MethodInfo, MethodTypes, OnceReply,
    cell::{
        ActorCell, AnyActor, Job,
        access::{Access, Lend},
        parts::CallParts,
    },
    context::header::Header,
};

/// One entry of a dispatch table.
pub struct Entry<A: Callable> {
    pub(crate) any: AnyEntry<A::System>,
    pub(crate) actor: PhantomData<fn(&A)>,
}

/// An [`Entry`], for code that does not know the actor's type.
pub(crate) struct AnyEntry<S: ActorSystem> {
    /// Lacks the generic arguments of a protocol: see [`called`](Self::called).
    pub(crate) info: &'static MethodInfo,
    pub(crate) instance: Option<Instance>,
    pub(crate) types: MethodTypes,
    /// `None` for a method under `#[local]`.
    pub(crate) execute: Option<Execute<S>>,
    /// `None` for a method under `#[local]`, and in a program without entities.
    #[cfg_attr(not(feature = "entities"), expect(dead_code))]
    pub(crate) record: Option<Record<S>>,
    /// The condition that calls wait for.
    pub(crate) ready: Option<fn(&mut dyn AnyActor<S>) -> bool>,
    /// Set if the method interleaves.
    pub(crate) lend: Option<fn() -> Option<Lend<S>>>,
    /// Set for a method of a protocol that interleaves in this actor.
    pub(crate) shared_job: Option<SharedJob<S>>,
    /// Set for a method that can wait or interleave, unless it delegates its reply.
    pub(crate) begin: Option<BeginMethod<S>>,
}

impl<S: ActorSystem> AnyEntry<S> {
    /// Returns the description by which calls are dispatched.
    #[inline]
    pub(crate) fn called(&self) -> &'static MethodInfo {
        self.instance.map_or(self.info, |instance| instance())
    }

    /// Returns `true` if this is the entry of `method`.
    #[inline]
    pub(crate) fn is_of(&self, method: &MethodInfo) -> bool {
        match self.instance {
            None => self.info.hash() == method.hash(),
            // Two types can have one name, for example in two versions of a crate.
            Some(instance) => std::ptr::eq(instance(), method),
        }
    }
}

impl<S: ActorSystem> Clone for AnyEntry<S> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<S: ActorSystem> Copy for AnyEntry<S> {}

/// Proof that the state of `A` can be shared between threads.
#[doc(hidden)]
pub type LendOf<A> = Lend<<A as Callable>::System>;

/// Decodes the arguments of another node's call, and runs or queues the method.
type Execute<S> =
    fn(&ActorCell<S>, <S as ActorSystem>::Decoder, <S as ActorSystem>::ResultHandler, Incoming) -> Option<CancelToken>;

/// Records arguments that were [taken](crate::cell::AnyWork::take_arguments) out of a job.
type Record<S> = fn(&mut dyn Any, &mut <S as ActorSystem>::Encoder) -> Result<(), <S as ActorSystem>::Error>;

/// Makes the job of a method from the parts of a job for the protocol's trait object.
pub(crate) type SharedJob<S> =
    fn(args: &mut dyn Any, receiver: &mut dyn Any, call: &mut Option<Box<CallParts>>) -> Option<Box<Job<S>>>;

/// Begins a method, and returns its future if it is pending. Takes the arguments out of an `Option`.
pub(crate) type BeginMethod<S> =
    fn(Access<S>, args: &mut dyn Any, &mut Context<'_>, Receive<'_, S>) -> Option<BegunMethod<S>>;

/// The kinds of methods that an actor has.
pub(crate) struct MethodKinds {
    pub(crate) has_async: bool,
    pub(crate) has_interleaving: bool,
    pub(crate) has_conditions: bool,
}

impl MethodKinds {
    /// Looks through a dispatch table at compile time, where iterators are not available.
    pub(crate) const fn of<A: Callable>(mut methods: &[Entry<A>]) -> Self {
        let mut kinds = Self { has_async: false, has_interleaving: false, has_conditions: false };
        while let [Entry { any: first, .. }, rest @ ..] = methods {
            kinds.has_async |= first.begin.is_some();
            kinds.has_interleaving |= first.lend.is_some();
            kinds.has_conditions |= first.ready.is_some();
            methods = rest;
        }
        kinds
    }
}

/// The header of a call that has arrived, and how its method is to run: see [`IncomingCall`](crate::IncomingCall).
#[doc(hidden)]
#[derive(Debug)]
pub struct Incoming {
    /// The header.
    pub header: Header,
    /// `true` if a method that has proved short may run at once.
    pub inline: bool,
    /// Records the result of a call that is to take effect once.
    pub once: Option<Arc<OnceReply>>,
}
