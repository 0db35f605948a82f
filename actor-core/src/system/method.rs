//! The methods of actors.

use std::{any::Any, marker::PhantomData, sync::Arc};

use actor_wire::Described;

use crate::{
    Arguments, CallError, CallScope, Callable, Context, Delegated, FailureOf, MethodInfo, MethodTypes, Never, Reply,
    RequirementOf,
    cell::{
        AnyActor,
        access::{Lend, LentState, TypedActor, no_state},
    },
    context::frame::MethodKind,
    system::{LendOf, Message, Open, assertions::ReentrantState, instance::Instance},
};

/// A distributed method of `A`.
///
/// The actor is a type parameter, not an associated type. The header of the impl then carries the actor's privacy, so
/// the generated items of a private actor can be public.
#[allow(unused_variables, reason = "default methods name their parameters for implementers")]
pub trait Method<A: ?Sized + Callable>: 'static {
    /// The method's arguments, as a tuple.
    type Args: Arguments<RequirementOf<A>>;
    /// The method's result.
    type Reply: Reply<RequirementOf<A>>;
    /// The method's description. In a generic protocol, its name lacks the generic arguments.
    const INFO: &'static MethodInfo;

    /// Returns the description by which calls are dispatched, for a method of a generic protocol.
    #[doc(hidden)]
    const INSTANCE: Option<Instance> = None;

    /// Runs the method.
    ///
    /// For a `fn`, this call does all the work, and the future is ready.
    fn invoke<'a>(
        actor: &'a mut A,
        context: &'a A::Context,
        args: Self::Args,
    ) -> impl Future<Output = Returned<Self, A>> + Send + 'a;

    /// `false` for a `fn`, and for an `async fn` in which the macro sees no await.
    #[doc(hidden)]
    const CAN_WAIT: bool = Self::INFO.is_async();

    /// `true` if the method returns its reply in a [`Delegated`]. [`delegate`](Self::delegate) then runs it, and `invoke`
    /// is never called.
    #[doc(hidden)]
    const DELEGATES: bool = false;

    /// Runs a method that delegates its reply.
    #[doc(hidden)]
    fn delegate<'a>(
        actor: &'a mut A,
        context: &'a A::Context,
        args: Self::Args,
    ) -> impl Future<Output = Delegated<DeclaredOf<Self, A>>> + Send + 'a {
        std::future::pending()
    }

    /// Passes the arguments to `send` as a message without a box, if the method supports it. The message is created in
    /// place and not moved.
    ///
    /// # Errors
    /// Returns the arguments if it does not.
    #[doc(hidden)]
    fn pack<R>(args: Self::Args, send: impl FnOnce(A::Message) -> R) -> Result<R, Self::Args> {
        Err(args)
    }

    /// `true` if the method may follow a log from one of its arguments.
    #[doc(hidden)]
    const FOLLOWS: bool = false;

    /// Takes over a call of such a method, so that its stream goes on after a failure.
    #[doc(hidden)]
    fn follow(call: Unopened<'_, A, Self::Args>) -> Resumed<Self, A> {
        None
    }

    /// The condition that calls of the method wait for.
    #[doc(hidden)]
    const READY: Option<fn(&A) -> bool> = None;

    /// `true` if the method can interleave with others of its kind: a method with `&self` of a reentrant actor.
    #[doc(hidden)]
    const INTERLEAVES: bool = false;

    /// Returns the proof that such methods can share the actor's state.
    #[doc(hidden)]
    fn lend() -> Option<LendOf<A>> {
        None
    }

    /// Runs such a method while others are pending.
    #[doc(hidden)]
    fn invoke_shared<'a>(
        actor: &'a A,
        context: &'a A::Context,
        args: Self::Args,
    ) -> impl Future<Output = Returned<Self, A>> + Send + 'a {
        std::future::pending()
    }

    /// Runs such a method if it delegates its reply.
    #[doc(hidden)]
    fn delegate_shared<'a>(
        actor: &'a A,
        context: &'a A::Context,
        args: Self::Args,
    ) -> impl Future<Output = Delegated<DeclaredOf<Self, A>>> + Send + 'a {
        std::future::pending()
    }
}

/// Returns the function that moves an actor's state into an `Arc`, so that interleaving methods can share it.
/// It exists only for a state that is `Sync`, and so serves as the proof of that.
#[must_use]
pub fn lend<A: ReentrantState + Callable<Context = Context<A>> + 'static>() -> LendOf<A> {
    Lend(|actor| {
        let Some(parts) = TypedActor::<A>::of(actor).parts.take() else { no_state() };
        Arc::new(parts)
    })
}

impl<A: Callable + Sync + 'static> LentState<A::System> for (A, Context<A>) {
    fn context_for(&self, scope: CallScope) -> Box<dyn Any + Send + Sync> {
        Box::new(self.1.for_call(Some(scope)))
    }

    fn give_back(self: Arc<Self>, actor: &mut dyn AnyActor<A::System>) {
        TypedActor::<A>::of(actor).parts = Arc::into_inner(self);
    }
}

/// Returns how a job of `M` begins.
pub(crate) const fn kind_of<M: Method<A>, A: ?Sized + Callable>() -> MethodKind {
    match (M::INTERLEAVES, M::CAN_WAIT || M::DELEGATES) {
        (true, _) => MethodKind::Shared,
        (false, true) => MethodKind::Async,
        (false, false) => MethodKind::Sync,
    }
}

/// A call at its first poll.
#[doc(hidden)]
pub struct Unopened<'a, A: ?Sized + Callable, Args> {
    pub(crate) target: &'a crate::Target<A>,
    pub(crate) args: &'a mut Option<Args>,
    pub(crate) open: &'a dyn Fn() -> Result<crate::Header, crate::SystemError>,
}

/// The rest of a call that follows a log, or `None` for any other.
#[doc(hidden)]
pub type Resumed<M, A> = Option<crate::BoxFuture<'static, CallResult<M, A>>>;

/// The value that a call of `M` returns.
pub type ValueOf<M, A> = <<M as Method<A>>::Reply as Reply<RequirementOf<A>>>::Value;
/// The method's own error.
pub type ThrownOf<M, A> = <<M as Method<A>>::Reply as Reply<RequirementOf<A>>>::Error;
/// The type that the method returns, as written in its signature.
pub type DeclaredOf<M, A> = <<M as Method<A>>::Reply as Reply<RequirementOf<A>>>::Declared;
/// The result of the method itself.
pub type Returned<M, A> = Result<ValueOf<M, A>, ThrownOf<M, A>>;
/// The result of a call through a reference.
pub type CallResult<M, A> = Result<ValueOf<M, A>, CallError<ThrownOf<M, A>, FailureOf<A>>>;

/// Returns the description of the types of `M`'s arguments and reply. A method under `#[local]` has none.
pub(crate) const fn types_of<A: ?Sized + Callable, M: Method<A>>() -> MethodTypes {
    // In a constant, the branch that is not taken adds no code to the program.
    const {
        if M::INFO.is_local() {
            MethodTypes::UNDESCRIBED
        } else {
            MethodTypes::of::<RequirementOf<A>, MethodOf<A, M>>()
        }
    }
}

/// Describes a method, for [`MethodTypes`].
struct MethodOf<A: ?Sized, M>(PhantomData<(M, A)>);

impl<A: ?Sized + Callable, M: Method<A>> Described<RequirementOf<A>> for MethodOf<A, M> {
    const INFO: &'static MethodInfo = M::INFO;
    const INSTANCE: Option<Instance> = M::INSTANCE;
    type Args = M::Args;
    type Reply = M::Reply;
}

impl<A: ?Sized + Callable> Message<A> for Never {
    fn open<O: Open<A>>(self, _: O) -> O::Output {
        match self {}
    }
}
