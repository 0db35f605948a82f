//! The chain of proxies, through which a reference has the methods of further impls, of protocols and of supertraits.
//!
//! The macro sees one impl at a time, and cannot add methods to the proxy that another impl has declared. So each further
//! impl is a numbered [`Part`] of its actor, with a [`View`] that has its methods. A proxy dereferences to the view of the
//! first part, that view to the next one, and so on. The compiler follows the chain until it finds the method.
//!
//! A view is a trait object of the reference's [`Target`], so a reference needs no memory for it.

use std::marker::PhantomData;

use crate::{Callable, Context, ProtocolContext, Target};

/// The rest of a chain. It is not implemented where the chain ends.
pub trait Chain<A: ?Sized + Callable> {
    /// The next view.
    type Methods: ?Sized;

    /// Returns the target as that view.
    fn methods(target: &Target<A>) -> &Self::Methods;
}

/// A protocol or a further impl, whose methods can be called on a target. The view dereferences to `Rest`.
pub trait View<A: ?Sized + Callable, Rest> {
    /// The type that has the methods.
    type Methods: ?Sized;

    /// Returns the target as that type.
    fn methods(target: &Target<A>) -> &Self::Methods;
}

/// The supertrait of all views.
pub trait Viewed<A: ?Sized + Callable>: Send + Sync {
    /// Returns the actor that the view calls.
    #[doc(hidden)]
    fn __target(&self) -> &Target<A>;
}

impl<A: ?Sized + Callable> Viewed<A> for Target<A> {
    #[inline]
    fn __target(&self) -> &Self {
        self
    }
}

/// An actor with an impl at this index of its chain.
pub trait Part<const INDEX: usize> {
    /// The impl's [`View`].
    type View: ?Sized;
    /// The [`Slot`] after this one.
    type Next;
    /// `true` if this part or a later one is the reentrant impl of a protocol.
    const IS_REENTRANT: bool;
    /// `true` if this part or a later one has a method with `&mut self`.
    const IS_EXCLUSIVE: bool;
}

/// The chain of an actor's parts, from this index on.
#[derive(Debug)]
pub struct Slot<const INDEX: usize>;

impl<A: Callable + Part<INDEX>, const INDEX: usize> Chain<A> for Slot<INDEX>
where
    A::View: View<A, A::Next>,
{
    type Methods = <A::View as View<A, A::Next>>::Methods;

    #[inline]
    fn methods(target: &Target<A>) -> &Self::Methods {
        <A::View as View<A, A::Next>>::methods(target)
    }
}

/// The chain that begins with the supertrait `P`, if that is a protocol, and goes on with `Rest`.
#[derive(Debug)]
pub struct Supertrait<P: ?Sized, const IS_PROTOCOL: bool, Rest>(PhantomData<(Rest, P)>);

impl<A: ?Sized + Callable, P: ?Sized + View<A, Rest>, Rest> Chain<A> for Supertrait<P, true, Rest> {
    type Methods = P::Methods;

    #[inline]
    fn methods(target: &Target<A>) -> &P::Methods {
        P::methods(target)
    }
}

impl<A: ?Sized + Callable, P: ?Sized, Rest: Chain<A>> Chain<A> for Supertrait<P, false, Rest> {
    type Methods = Rest::Methods;

    #[inline]
    fn methods(target: &Target<A>) -> &Rest::Methods {
        Rest::methods(target)
    }
}

/// The view of an impl that has an error. `T` is that error, which the compiler does not report again.
#[derive(Debug)]
pub struct Failed<T>(PhantomData<T>);

impl<A: ?Sized + Callable, Rest, T> View<A, Rest> for Failed<T> {
    type Methods = T;

    fn methods(_: &Target<A>) -> &T {
        unreachable!("a program with this view does not compile")
    }
}

/// Tells about the parts of `A` from this index on, with [`NoParts`] in scope.
///
/// The inherent constant exists only if there is such a part, and takes precedence over the trait's.
#[derive(Debug)]
pub struct Parts<A, const INDEX: usize>(PhantomData<A>);

impl<A: Part<INDEX>, const INDEX: usize> Parts<A, INDEX> {
    /// See [`Part::IS_REENTRANT`].
    pub const IS_REENTRANT: bool = A::IS_REENTRANT;
    /// See [`Part::IS_EXCLUSIVE`].
    pub const IS_EXCLUSIVE: bool = A::IS_EXCLUSIVE;
}

/// See [`Parts`].
pub trait NoParts {
    /// There is no part.
    const IS_REENTRANT: bool = false;
    /// There is no part.
    const IS_EXCLUSIVE: bool = false;
}

impl<A, const INDEX: usize> NoParts for Parts<A, INDEX> {}

/// Names a type in a `where` clause. Unlike the value of an associated type, that may mention a private trait.
pub trait Names {
    /// The named type.
    type Type: ?Sized;
}

impl<T: ?Sized> Names for PhantomData<T> {
    type Type = T;
}

/// Selects the variant of a protocol's method that runs on an actor of a known type.
#[derive(Debug)]
pub enum OnActor {}

/// Selects the variant of a protocol's method that runs on a trait object.
#[derive(Debug)]
pub enum OnObject {}

/// The context of an actor or a protocol, which tells the two apart.
pub trait ContextKind {
    /// [`OnActor`] or [`OnObject`].
    type Kind;
}

impl<A: ?Sized + Callable> ContextKind for Context<A> {
    type Kind = OnActor;
}

impl ContextKind for ProtocolContext {
    type Kind = OnObject;
}

/// The variant of a protocol's methods that references to `A` call.
pub type KindOf<A> = <<A as Callable>::Context as ContextKind>::Kind;
