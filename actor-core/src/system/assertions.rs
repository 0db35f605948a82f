//! Compile-time checks in the code that `#[distributed_actor]` generates, with error messages for its users.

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
/// The generated code uses it as the length of an array. rustc evaluates that first, so this error is reported before
/// all that follow from it.
#[must_use]
pub const fn assert_state<A: SendableState>() -> usize {
    0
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
