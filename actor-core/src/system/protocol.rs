//! Protocols: traits whose methods can be called on every actor that implements them.

use std::{any::Any, borrow::Borrow, marker::PhantomData};

use super::{
    LendOf,
    assertions::ReentrantState,
    bare::{Mark, OwnImpl},
    chain::Supertrait,
    method::lend,
};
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

/// The protocol `P`, or one that it extends.
#[diagnostic::on_unimplemented(
    message = "the protocol `{Self}` is not a supertrait of `{P}`",
    label = "convert a reference to the actor itself, or resolve its id"
)]
#[doc(hidden)]
pub trait SupertraitOf<P: ?Sized + Callable>:
    Callable<System = P::System, Context = ProtocolContext> + 'static
{
}

/// Marks an actor that implements the protocol `P` under `#[distributed_actor]`.
#[diagnostic::on_unimplemented(
    message = "`{Self}` has no impl of the protocol `{P}` under `#[distributed_actor]`",
    label = "put `#[distributed_actor]` on the impl of this trait for `{Self}`",
    note = "without the attribute, the impl can only be called directly, not through a reference",
    note = "to take any actor that implements a protocol, write `ActorRef<dyn Protocol>` in place of a type parameter; \
            callers convert their references with `.into()`",
    note = "to call the protocol's methods on any reference, write `#[distributed_actor(reference = ProtocolRef)]` on the \
            trait, and take an `impl ProtocolRef`",
    note = "to convert a reference in generic code, add the bound `ActorRef<{Self}>: Into<ActorRef<{P}>>`"
)]
#[doc(hidden)]
pub trait Implements<P: ?Sized>: Sized {
    /// Set if the impl is reentrant.
    const SHARING: Option<Sharing<Self>> = None;
}

/// Proof that the methods of a protocol can share the state `A`. The protocol's code does not know that it is `Sync`.
#[doc(hidden)]
#[derive(Debug)]
pub struct Sharing<A> {
    /// Returns the state as something that a future can hold.
    share: fn(&A) -> &(dyn Borrow<A> + Sync),
    /// Fills an `Option` of a [`LendOf`], which only an actor can name.
    lend: fn(&mut dyn Any),
}

/// Creates the proof.
#[doc(hidden)]
#[must_use]
pub const fn sharing<A: ReentrantState + Callable<Context = Context<A>> + 'static>() -> Sharing<A> {
    Sharing { share: |actor| actor, lend: lend_into::<A> }
}

/// Puts the `LendOf<A>` into `slot`, which is an `Option` of it. `lend_for` takes it from there.
fn lend_into<A: ReentrantState + Callable<Context = Context<A>> + 'static>(slot: &mut dyn Any) {
    if let Some(slot) = slot.downcast_mut() {
        *slot = Some(lend::<A>());
    }
}

/// Returns the proof with which the runtime lends the state to the methods of `P`, if their impl is reentrant.
#[doc(hidden)]
#[must_use]
pub fn lend_for<A: DistributedActor + Implements<P>, P: ?Sized>() -> Option<LendOf<A>> {
    let mut slot = None;
    if let Some(sharing) = A::SHARING {
        (sharing.lend)(&mut slot);
    }
    slot
}

/// Returns the state as something that the future of a method which interleaves can hold.
///
/// # Panics
/// If the impl of `P` is not reentrant. The runtime shares the state only if it [is](interleaves).
#[doc(hidden)]
pub fn share<A: Implements<P>, P: ?Sized>(actor: &A) -> &(dyn Borrow<A> + Sync) {
    #[allow(clippy::panic, reason = "see above")]
    let Some(sharing) = A::SHARING else { panic!("this impl of a protocol is not reentrant") };
    (sharing.share)(actor)
}

/// Returns `true` if the methods of `P` that take `&self` interleave in `A`.
///
/// # Panics
/// At compile time, if they should but cannot.
#[doc(hidden)]
#[must_use]
pub const fn interleaves<A: DistributedActor + Implements<P>, P: ?Sized>() -> bool {
    if A::SHARING.is_none() {
        return false;
    }
    assert!(
        A::HAS_REENTRANT_PROTOCOL,
        "a reentrant impl of a protocol belongs into the crate of its actor, with the type's name and bounds as in the \
         actor's own impl"
    );
    assert!(
        !A::HAS_CONDITIONS,
        "`when` does not work in an actor with a reentrant impl: wait inside the method instead"
    );
    true
}

/// The trait object of a protocol.
#[doc(hidden)]
pub trait IsProtocol {}

/// Tells whether `P` is a protocol: `<MaybeProtocol<P>>::IS_PROTOCOL`, with [`NotProtocol`] in scope.
#[doc(hidden)]
#[derive(Debug)]
pub struct MaybeProtocol<P: ?Sized>(PhantomData<P>);

impl<P: ?Sized + IsProtocol> MaybeProtocol<P> {
    /// `P` is a protocol. This constant takes precedence over that of `NotProtocol`.
    pub const IS_PROTOCOL: bool = true;
}

/// See [`MaybeProtocol`].
#[doc(hidden)]
pub trait NotProtocol {
    /// `P` is not a protocol.
    const IS_PROTOCOL: bool = false;
}

impl<P: ?Sized> NotProtocol for MaybeProtocol<P> {}

/// A supertrait that is no protocol, or that `A` implements under `#[distributed_actor]`.
#[doc(hidden)]
pub trait Reachable<A> {}

impl<A: Implements<P>, P: ?Sized> Reachable<A> for Supertrait<P, true, ()> {}

impl<A, P: ?Sized> Reachable<A> for Supertrait<P, false, ()> {}

/// Marks an actor with a generic impl of the protocol `P`. Each such impl of one actor has its own number.
#[doc(hidden)]
pub trait ProtocolSlot<P: ?Sized, const NUMBER: usize>: Mark<OwnImpl> {}

/// Returns the context in the actor's own type.
///
/// # Panics
/// If the context belongs to an actor of another type. The runtime passes an actor only its own.
#[doc(hidden)]
pub fn own_context<A: DistributedActor>(context: &ProtocolContext) -> &Context<A> {
    #[allow(clippy::panic, reason = "a view passes its actor's own `Context<A>`, and nothing else does")]
    let Some(context) = context.downcast_ref() else { panic!("this is the context of another actor") };
    context
}
