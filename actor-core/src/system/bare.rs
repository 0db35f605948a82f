//! Bare actors: they implement protocols, and have no `#[distributed_actor] impl Actor { .. }` of their own.
//!
//! Something has to implement [`BareActor`] for them, and only once. The macro sees one impl at a time, so it lets the
//! compiler find out whether another impl makes the type an actor already. Each impl under `#[distributed_actor]` leaves
//! a [`Mark`] on its actor. [`Marked`] reads a mark as a constant, and [`Select`] turns the constant into the type that
//! [`BareActor`] is implemented for: the actor, or a type that nothing uses.

use std::{fmt, marker::PhantomData};

use crate::{ActorSystem, Callable, Context, DistributedActor, Entry, Never, Proxy, Target};

/// An actor without methods of its own.
pub trait BareActor: Send + Sized + 'static {
    /// The system that the actor's references and calls go through.
    type System: ActorSystem;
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
    const METHODS: &'static [Entry<Self>] = &[];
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

impl<A: ?Sized + Callable> fmt::Debug for NoMethods<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("NoMethods")
    }
}

/// A type with an impl under `#[distributed_actor]`: its own one, or the one of a protocol.
#[diagnostic::on_unimplemented(
    message = "the generic actor `{Self}` needs an impl of its own to implement a protocol",
    label = "add `#[distributed_actor] impl<..> {Self} {{}}`, with the same bounds"
)]
pub trait Mark<Which> {}

/// Marks an actor that has an impl of its own.
#[derive(Debug)]
pub struct OwnImpl;

/// Marks an actor that has none, with a number for each protocol that it implements.
#[derive(Debug)]
pub struct ProtocolImpl<const NUMBER: usize>;

/// Tells whether `A` has a mark: `<Marked<A, Which>>::IS_SET`, with [`NotMarked`] in scope.
///
/// The inherent constant exists only with the mark, and takes precedence over the trait's.
#[derive(Debug)]
pub struct Marked<A, Which>(PhantomData<(A, Which)>);

// With one impl for all marks, Rust 1.88 looks at those of protocols to read the actor's own, and reports a cycle.
impl<A: Mark<OwnImpl>> Marked<A, OwnImpl> {
    /// `A` has the mark.
    pub const IS_SET: bool = true;
}

impl<A: Mark<ProtocolImpl<NUMBER>>, const NUMBER: usize> Marked<A, ProtocolImpl<NUMBER>> {
    /// `A` has the mark.
    pub const IS_SET: bool = true;
}

/// See [`Marked`].
pub trait NotMarked {
    /// The type does not have the mark.
    const IS_SET: bool = false;
}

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
