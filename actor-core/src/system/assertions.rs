//! Compile-time checks in the code that `#[distributed_actor]` generates, with error messages for its users.

use super::bare::Flag;
use crate::{ActorSystem, As, Callable, Codec, Context};

/// The serialization requirement of a system.
pub type RequirementIn<S> = <S as ActorSystem>::Requirement;

/// `T`, if the assertion in the constant holds.
///
/// If the assertion fails, the constant has no value, and rustc reports no errors that follow from it.
pub type Checked<T, const ASSERTED: bool> = <T as Check<ASSERTED>>::Type;

/// See [`Checked`].
pub trait Check<const ASSERTED: bool> {
    /// The type itself.
    type Type;
}

impl<T, const ASSERTED: bool> Check<ASSERTED> for T {
    type Type = T;
}

/// The types that a reply carries: its value and its error. If a method returns no `Result`, both are the value's type.
#[diagnostic::on_unimplemented(
    message = "a method under `#[distributed(result)]` returns a `Result`",
    label = "this is not one: write `#[distributed]`"
)]
pub trait Carried {
    /// The value.
    type Value;
    /// The method's own error.
    type Error;
}

impl<T> Carried for As<T, false> {
    type Value = T;
    type Error = T;
}

impl<T, E> Carried for As<Result<T, E>, true> {
    type Value = T;
    type Error = E;
}

/// A requirement with codecs for everything that the reply `R` carries.
pub trait CodecOf<R: Carried>: Codec<R::Value> + Codec<R::Error> {}

impl<Q: Codec<R::Value> + Codec<R::Error>, R: Carried> CodecOf<R> for Q {}

/// The state of an actor.
#[diagnostic::on_unimplemented(
    message = "the state of an actor must be `Send`, but `{Self}` is not",
    label = "something in this type cannot move to another thread",
    note = "an actor may run on any thread: in its fields, use `Arc` instead of `Rc`"
)]
pub trait SendableState: Send {}

#[diagnostic::do_not_recommend]
impl<A: ?Sized + Send> SendableState for A {}

/// Checks that `A` can be the state of an actor.
///
/// The generated code makes the length of an array depend on it. rustc evaluates that first, so this error is reported
/// before all that follow from it.
#[must_use]
pub const fn assert_state<A: SendableState>() -> usize {
    0
}

/// Holds for the first impl of the actor `A` without `extend`.
#[diagnostic::on_unimplemented(
    message = "`{A}` has another impl under `#[distributed_actor]`",
    label = "write `#[distributed_actor(extend)]` on all of its impls but one",
    note = "the impl without `extend` has the hooks, and gives the methods their names"
)]
pub trait IsOnlyImpl<A> {}

#[diagnostic::do_not_recommend]
impl<A> IsOnlyImpl<A> for Flag<true> {}

/// Checks that an impl without `extend` is the only one.
pub const fn assert_only_impl<A, F: IsOnlyImpl<A>>() {}

/// Holds if the actor `A` has an impl without `extend` in this crate.
#[diagnostic::on_unimplemented(
    message = "`{A}` has no impl that this one could extend",
    label = "remove `extend` from one of its impls",
    note = "all impls of an actor stand in one crate, and call its type by the same name"
)]
pub trait HasOwnImpl<A> {}

#[diagnostic::do_not_recommend]
impl<A> HasOwnImpl<A> for Flag<true> {}

/// Checks that an impl under `extend` has something to extend.
pub const fn assert_own_impl<A, F: HasOwnImpl<A>>() {}

/// Holds for nothing. It is the bound of a proxy's stand-ins for the methods that are not distributed, so that the
/// compiler skips them, and explains them if it finds no other method.
#[diagnostic::on_unimplemented(
    message = "this method of `{A}` is not distributed, so it cannot be called through a reference",
    label = "put `#[distributed]` or `#[local]` on the method"
)]
pub trait PutDistributedOnTheMethod<A: ?Sized> {}

/// Holds for nothing. It is the bound of the methods of `Result` on a call.
#[diagnostic::on_unimplemented(
    message = "a call has no result until it is awaited",
    label = "write `.await` before this",
    note = "`.send()` sends a call without waiting for its result"
)]
pub trait IsAwaited {
    /// Cannot be called.
    fn impossible(&self) -> !;
}

/// An argument that a method borrows, and of which a call owns a copy.
#[diagnostic::on_unimplemented(
    message = "a call copies its borrowed arguments, but `{Self}` is not `Clone`",
    note = "derive `Clone` for `{Self}`, or take it by value"
)]
pub trait Copied: Clone {}

#[diagnostic::do_not_recommend]
impl<T: Clone> Copied for T {}

/// Returns the copy of a borrowed argument.
#[inline(always)]
pub fn copied<T: Copied>(borrowed: &T) -> T {
    borrowed.clone()
}

/// Returns the copy of a borrowed slice.
#[inline(always)]
pub fn copied_slice<T: Copied>(borrowed: &[T]) -> Vec<T> {
    borrowed.to_vec()
}

/// The state of an actor with an `async fn` that takes `&self`.
#[diagnostic::on_unimplemented(
    message = "an `async fn` with `&self` needs a `Sync` actor, but `{Self}` is not `Sync`",
    label = "write `&mut self`",
    note = "methods run one at a time anyway, so `&mut self` costs nothing"
)]
pub trait SharedState: Sync {}

#[diagnostic::do_not_recommend]
impl<A: ?Sized + Sync> SharedState for A {}

/// The state of a reentrant actor.
#[diagnostic::on_unimplemented(
    message = "a reentrant actor must be `Sync`, but `{Self}` is not",
    label = "remove `reentrant`, or make the state `Sync`",
    note = "methods with `&self` share the state: use an atomic or a `Mutex` instead of a `Cell`"
)]
pub trait ReentrantState: Sync {}

#[diagnostic::do_not_recommend]
impl<A: ?Sized + Sync> ReentrantState for A {}

/// The type behind the `&` of a `#[ctx]` parameter.
#[diagnostic::on_unimplemented(
    message = "a `#[ctx]` parameter must be the context of its own actor, but `{Self}` is not",
    label = "write `Context<Self>`"
)]
pub trait ContextParameter<A: ?Sized + Callable> {
    /// Returns the context in its own type.
    fn of(context: &Context<A>) -> &Self;
}

impl<A: ?Sized + Callable> ContextParameter<A> for Context<A> {
    fn of(context: &Self) -> &Self {
        context
    }
}

/// Fails the compilation if a method has the same hash as an earlier method in the actor's table.
///
/// # Panics
/// At compile time, with a message that says how to fix it.
#[track_caller]
pub const fn assert_new_name(hashes: &[u64], position: usize) {
    let mut other = 0;
    while other < position {
        assert!(
            hashes[other] != hashes[position],
            "another distributed method of this actor has the same name, or one with the same hash: \
             give this one a name of its own with `#[distributed(name = \"..\")]`"
        );
        other += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_that_differ_are_accepted() {
        assert_new_name(&[1, 2, 3], 0);
        assert_new_name(&[1, 2, 3], 2);
    }

    #[test]
    #[should_panic(expected = "give this one a name of its own")]
    fn a_name_that_is_not_new_is_refused() {
        assert_new_name(&[1, 2, 1], 2);
    }
}
