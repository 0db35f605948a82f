//! Proofs that several methods may read an actor's state at the same time.
//!
//! A reference `&A` may move between threads only if `A` is `Sync`, which generic code cannot know. The macro knows it,
//! and proves it with [`lend`](crate::__macro::lend).

use std::fmt;

/// Proof that the state of `A` can be shared between threads.
pub struct Lend<A: ?Sized>(pub(crate) for<'a> fn(&'a A) -> Lent<'a, A>);

/// An `&A` that may move between threads.
pub(crate) struct Lent<'a, A: ?Sized>(pub(crate) &'a (dyn StateRef<A> + Sync));

pub(crate) trait StateRef<A: ?Sized> {
    fn get(&self) -> &A;
}

impl<A> StateRef<A> for A {
    fn get(&self) -> &A {
        self
    }
}

impl<A: ?Sized> Clone for Lend<A> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<A: ?Sized> Copy for Lend<A> {}

impl<A: ?Sized> fmt::Debug for Lend<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Lend")
    }
}

impl<A: ?Sized> Clone for Lent<'_, A> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<A: ?Sized> Copy for Lent<'_, A> {}
