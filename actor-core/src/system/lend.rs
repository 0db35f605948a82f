//! Proofs that several methods may read an actor's state at the same time.
//!
//! A state may be shared between threads only if it is `Sync`, which generic code cannot know. The macro knows it, and
//! proves it with [`lend`](crate::__macro::lend).

use std::{fmt, sync::Arc};

/// Proof that the state `A` and its context `C` can be shared between threads.
pub struct Lend<A: ?Sized, C: ?Sized>(pub(crate) fn(A, C) -> Lent<A, C>);

/// A state and its context, while methods that interleave share them.
pub(crate) type Lent<A, C> = Arc<dyn LentState<A, C>>;

pub(crate) trait LentState<A: ?Sized, C: ?Sized>: Send + Sync {
    fn get(&self) -> (&A, &C);
    /// Returns the state, unless a method still has it.
    fn take_back(self: Arc<Self>) -> Option<(A, C)>
    where
        A: Sized,
        C: Sized;
}

impl<A: Send + Sync, C: Send + Sync> LentState<A, C> for (A, C) {
    fn get(&self) -> (&A, &C) {
        (&self.0, &self.1)
    }

    fn take_back(self: Arc<Self>) -> Option<Self> {
        Arc::into_inner(self)
    }
}

impl<A: ?Sized, C: ?Sized> fmt::Debug for Lend<A, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Lend")
    }
}
