//! Bare actors: they implement protocols, and have no `#[distributed_actor] impl Actor { .. }` of their own.
//!
//! Something has to implement [`BareActor`] for them, and only once. The macro sees one impl at a time, so it lets the
//! compiler find out whether another impl makes the type an actor already. Each impl under `#[distributed_actor]` leaves
//! a mark on its actor. [`Marked`] and [`Numbered`] read a mark as a constant, and [`Select`] turns the constant into
//! the type that [`BareActor`] is implemented for: the actor, or a type that nothing uses.

use std::{fmt, marker::PhantomData, ops::Deref};

use super::chain::{Chain, Slot};
use crate::{ActorSystem, Callable, Context, DistributedActor, Entry, Never, Proxy, Target, system::kind::StoredType};

/// An actor without methods of its own.
// rustc names this trait for any type that is not `Callable`, because of the impl below.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a distributed actor",
    label = "needs an actor, or `dyn` and a protocol",
    note = "to take any actor that implements a protocol, write `ActorRef<dyn Protocol>` in place of a type parameter; \
            callers convert their references with `.into()`",
    note = "or write `#[distributed_actor(reference = ProtocolRef)]` on the protocol, and take an `impl ProtocolRef`",
    note = "if `{Self}` is a type of yours, put `#[distributed_actor]` on its impl"
)]
pub trait BareActor: Send + Sized + 'static {
    /// The system that the actor's references and calls go through.
    type System: ActorSystem;
    /// `Flag<true>` if a method takes `&mut self`.
    type IsExclusive;
    /// `true` if the actor implements a protocol under `reentrant`.
    const HAS_REENTRANT_PROTOCOL: bool;
    /// How the actor is stored, if it can be an entity.
    const STORED: Option<StoredType> = None;
}

#[diagnostic::do_not_recommend]
impl<A: BareActor> Callable for A {
    type System = A::System;
    type Methods = NoMethods<A>;
    type Message = Never;
    type Context = Context<A>;
}

#[diagnostic::do_not_recommend]
impl<A: BareActor> DistributedActor for A {
    type __IsExclusive = A::IsExclusive;
    const METHODS: &'static [Entry<Self>] = &[];
    const HAS_REENTRANT_PROTOCOL: bool = <A as BareActor>::HAS_REENTRANT_PROTOCOL;
    const __STORED: Option<StoredType> = A::STORED;
}

/// The proxy of an actor without methods of its own.
pub struct NoMethods<A: ?Sized + Callable>(Target<A>);

impl<A: ?Sized + Callable> Proxy<A> for NoMethods<A> {
    fn new(target: Target<A>) -> Self {
        Self(target)
    }

    fn target(&self) -> &Target<A> {
        &self.0
    }
}

impl<A: ?Sized + Callable> Deref for NoMethods<A>
where
    Slot<0>: Chain<A>,
{
    type Target = <Slot<0> as Chain<A>>::Methods;

    #[inline]
    fn deref(&self) -> &Self::Target {
        Slot::<0>::methods(&self.0)
    }
}

impl<A: ?Sized + Callable> fmt::Debug for NoMethods<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("NoMethods")
    }
}

/// A type with an impl of its own under `#[distributed_actor]`.
#[diagnostic::on_unimplemented(
    message = "the generic actor `{Self}` needs an impl of its own to implement a protocol",
    label = "add `#[distributed_actor] impl<..> {Self} {{}}`, with the same bounds"
)]
pub trait Mark<Which> {}

/// Marks an actor that has an impl of its own.
#[derive(Debug)]
pub struct OwnImpl;

/// Marks an actor's own impl with its number among those for types of this name.
pub trait NumberedOwnImpl<const NUMBER: usize> {}

/// Marks an impl in the actor's chain of proxies with its number among those for types of this name.
pub trait NumberedPart<const NUMBER: usize> {}

/// Marks an impl under `extend` with its number among those for types of this name.
pub trait NumberedExtension<const NUMBER: usize> {}

/// Tells which numbered marks `A` has, with [`NotMarked`] in scope. Each kind has a trait of its own, so that the compiler
/// does not look at the marks of one kind to read those of another, which would be a cycle.
///
/// `A` may be unsized, because rust-analyzer asks about a generic actor with stand-ins for its parameters.
#[derive(Debug)]
pub struct Numbered<A: ?Sized, const NUMBER: usize>(PhantomData<A>);

impl<A: NumberedOwnImpl<NUMBER>, const NUMBER: usize> Numbered<A, NUMBER> {
    /// `A` has the mark.
    pub const IS_OWN_IMPL: bool = true;
}

impl<A: ?Sized + NumberedPart<NUMBER>, const NUMBER: usize> Numbered<A, NUMBER> {
    /// `A` has the mark.
    pub const IS_PART: bool = true;
}

impl<A: NumberedExtension<NUMBER>, const NUMBER: usize> Numbered<A, NUMBER> {
    /// `A` has the mark.
    pub const IS_EXTENSION: bool = true;
}

/// Tells whether `A` has a mark: `<Marked<A, Which>>::IS_SET`, with [`NotMarked`] in scope.
///
/// The inherent constant exists only with the mark, and takes precedence over the trait's.
#[derive(Debug)]
pub struct Marked<A, Which>(PhantomData<(A, Which)>);

impl<A: Mark<OwnImpl>> Marked<A, OwnImpl> {
    /// `A` has the mark.
    pub const IS_SET: bool = true;
}

/// See [`Marked`] and [`Numbered`].
#[allow(missing_docs, reason = "each constant says that the type does not have that mark")]
pub trait NotMarked {
    const IS_SET: bool = false;
    const IS_OWN_IMPL: bool = false;
    const IS_PART: bool = false;
    const IS_EXTENSION: bool = false;
}

impl<A: ?Sized, const NUMBER: usize> NotMarked for Numbered<A, NUMBER> {}

impl<A, Which> NotMarked for Marked<A, Which> {}

/// A `bool` as a type.
#[derive(Debug)]
pub struct Flag<const IS_SET: bool>;

/// The type that `Choice` returns for the flag `F`.
///
/// `FnOnce` is one of the few traits that the compiler looks through when it checks in other crates whether two impls
/// overlap. With a trait of this crate, one bare actor would conflict with all actors of the crates that depend on it.
#[allow(type_alias_bounds, reason = "the bound says which `Output` is meant")]
pub type Select<Choice: FnOnce(F), F> = Choice::Output;
