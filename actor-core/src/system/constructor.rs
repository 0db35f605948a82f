//! Constructors that other nodes can call by name to start actors.

use std::marker::PhantomData;

use actor_wire::Described;

use crate::{Arguments, As, Context, DistributedActor, IdOf, MethodInfo, MethodTypes, Never, Reply, RequirementOf};

/// A constructor of `A`: a function under `#[distributed(spawn)]`.
pub trait Constructor<A: DistributedActor>: 'static {
    /// The constructor's arguments, as a tuple.
    type Args: Arguments<RequirementOf<A>>;
    /// The constructor's own error; [`Never`] if it cannot fail.
    type Error: Send + 'static;
    /// The reply that is sent back: the actor's id, or the error.
    type Answer: Reply<RequirementOf<A>, Value = IdOf<A>, Error = Self::Error>;
    /// The constructor's description.
    const INFO: &'static MethodInfo;

    /// Runs the constructor.
    ///
    /// For a `fn`, this call does all the work, and the future is ready. References taken from `context` never work,
    /// not even later: take one in a method instead.
    fn construct<'a>(
        context: &'a Context<A>,
        args: Self::Args,
    ) -> impl Future<Output = Result<A, Self::Error>> + Send + 'a;
}

/// The return type of a constructor: the actor, or a `Result` of it.
#[diagnostic::on_unimplemented(
    message = "a constructor under `#[distributed(spawn)]` returns its actor",
    label = "write `Self` or `Result<Self, E>`"
)]
pub trait Constructed<A: DistributedActor> {
    /// The return type, as written in the signature.
    type Declared;
    /// The constructor's own error.
    type Error: Send + 'static;
    /// The type that has to be sent besides the actor's id: the error, if there is one.
    type Sent;
    /// The reply that is sent back.
    type Answer;

    /// Converts the declared result to the actor or the error.
    ///
    /// # Errors
    /// The constructor's own error.
    fn split(declared: Self::Declared) -> Result<A, Self::Error>;
}

impl<A: DistributedActor> Constructed<A> for As<A, false> {
    type Declared = A;
    type Error = Never;
    type Sent = IdOf<A>;
    type Answer = As<IdOf<A>, false>;

    fn split(declared: A) -> Result<A, Never> {
        Ok(declared)
    }
}

impl<A: DistributedActor, E: Send + 'static> Constructed<A> for As<Result<A, E>, true> {
    type Declared = Result<A, E>;
    type Error = E;
    type Sent = E;
    type Answer = As<Result<IdOf<A>, E>, true>;

    fn split(declared: Result<A, E>) -> Result<A, E> {
        declared
    }
}

pub(crate) const fn constructor_types<A: DistributedActor, M: Constructor<A>>() -> MethodTypes {
    MethodTypes::of::<RequirementOf<A>, ConstructorOf<A, M>>()
}

/// Describes a constructor, for [`MethodTypes`].
struct ConstructorOf<A, M>(PhantomData<(M, A)>);

impl<A: DistributedActor, M: Constructor<A>> Described<RequirementOf<A>> for ConstructorOf<A, M> {
    const INFO: &'static MethodInfo = M::INFO;
    type Args = M::Args;
    type Reply = M::Answer;
}
