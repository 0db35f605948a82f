//! Lets the impl of a protocol write `fn` where the protocol has an `async fn`.
//!
//! The macro sees the impl without its trait. So each `fn` of an impl returns an [`Answer`], and the compiler works out whether
//! that is the written type or a future of it.

use std::{
    future::{Ready, ready},
    marker::PhantomData,
};

use super::bare::Flag;

/// A protocol with a method whose name has this hash.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a protocol with this method",
    label = "needs a trait under `#[distributed_actor]` that declares it"
)]
pub trait Declares<const METHOD: u64> {
    /// A [`Flag`] that is set if the method returns a future.
    type IsAsync;
}

/// What a `fn` in an impl of `P` returns, if its body returns `T`.
pub type Answer<P, const METHOD: u64, const IS_FUTURE: bool, T> =
    <(<P as Declares<METHOD>>::IsAsync, Flag<IS_FUTURE>) as Choose>::Answer<T>;

/// Chooses an [`Answer`], by whether the protocol wants a future, and whether the body returns one.
pub trait Choose {
    /// The answer for a body that returns `T`.
    type Answer<T>;
}

impl Choose for (Flag<true>, Flag<false>) {
    type Answer<T> = Ready<T>;
}

impl Choose for (Flag<true>, Flag<true>) {
    type Answer<T> = T;
}

impl<const IS_FUTURE: bool> Choose for (Flag<false>, Flag<IS_FUTURE>) {
    type Answer<T> = T;
}

/// Runs the body of a `fn`, and returns its [`Answer`].
#[inline(always)]
pub fn answer<P, T, A: AnswerOf<T>>(parameters: P, body: impl FnOnce(P) -> T) -> A {
    A::of(body(parameters))
}

/// `T`, or a future of it.
pub trait AnswerOf<T> {
    /// Converts the result of a body.
    fn of(result: T) -> Self;
}

impl<T> AnswerOf<T> for T {
    #[inline(always)]
    fn of(result: T) -> Self {
        result
    }
}

impl<T> AnswerOf<T> for Ready<T> {
    #[inline(always)]
    fn of(result: T) -> Self {
        ready(result)
    }
}

/// Tells whether `T` is a future: `<MaybeFuture<T>>::IS_FUTURE`, with [`NotFuture`] in scope.
#[derive(Debug)]
pub struct MaybeFuture<T>(PhantomData<T>);

impl<T: Future> MaybeFuture<T> {
    /// It is one.
    pub const IS_FUTURE: bool = true;
}

/// See [`MaybeFuture`].
pub trait NotFuture {
    /// It is another type.
    const IS_FUTURE: bool = false;
}

impl<T> NotFuture for MaybeFuture<T> {}
