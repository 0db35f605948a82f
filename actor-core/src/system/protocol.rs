//! Protocols: traits whose methods can be called on every actor that implements them.

use std::any::Any;

use super::bare::{Mark, OwnImpl};
use crate::{Callable, Context, DistributedActor, Entry, Never};

/// The context of a running method, as a protocol sees it: the `Context` of an actor whose type is not known.
pub type ProtocolContext = dyn Any + Send + Sync;

/// A protocol that the actor `A` implements.
///
/// `#[distributed_actor]` on a trait implements it for `dyn Trait`, and for every actor that implements the trait.
#[diagnostic::on_unimplemented(
    message = "`{A}` does not implement the protocol `{Self}`",
    label = "needs an impl of this trait for `{A}`, under `#[distributed_actor]`"
)]
pub trait Protocol<A: DistributedActor>:
    Callable<System = A::System, Context = ProtocolContext, Message = Never> + 'static
{
    /// The protocol's methods, as `A` runs them.
    const METHODS: &'static [Entry<A>];

    /// Returns the actor as an implementation of the protocol.
    fn of(actor: &mut A) -> &mut Self;
}

/// Marks an actor that implements the protocol `P` under `#[distributed_actor]`.
#[diagnostic::on_unimplemented(
    message = "other nodes cannot find this impl of a protocol",
    label = "put `#[distributed_actor]` on the impl"
)]
#[doc(hidden)]
pub trait Implements<P: ?Sized> {}

/// Marks an actor with a generic impl of the protocol `P`. Each such impl of one actor has its own number.
#[doc(hidden)]
pub trait ProtocolSlot<P: ?Sized, const NUMBER: usize>: Mark<OwnImpl> {}

/// Returns the context in the actor's own type.
///
/// # Panics
/// If the context belongs to an actor of another type. The runtime passes an actor only its own.
#[doc(hidden)]
pub fn own_context<A: DistributedActor>(context: &ProtocolContext) -> &Context<A> {
    #[allow(clippy::panic, reason = "an `ActorCell<A>` passes its own `Context<A>`, and nothing else does")]
    let Some(context) = context.downcast_ref() else { panic!("this is the context of another actor") };
    context
}
