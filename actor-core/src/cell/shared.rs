//! The work of methods that interleave.

use std::fmt;

use crate::{
    BoxFuture, Callable, Context, DistributedActor,
    system::{
        SharedWork,
        assertions::ReentrantState,
        lend::{Lend, Lent},
        method::{ResultToOf, SharedMethod},
    },
};

/// Creates the proof for a state that is `Sync`.
#[must_use]
pub fn lend<A: ReentrantState>() -> Lend<A> {
    Lend(|actor| Lent(actor))
}

impl<A: DistributedActor> SharedWork<A> {
    /// Creates the work of a call of `M`, and passes its result on.
    #[must_use]
    pub fn new<M: SharedMethod<A>>(lend: Lend<A>, args: M::Args, result_to: ResultToOf<M, A>) -> Self {
        Self {
            lend,
            run: Box::new(move |actor, context| {
                Box::pin(async move { result_to.send(M::invoke_shared(actor.0.get(), &context, args).await) })
            }),
        }
    }
}

impl<A: ?Sized + Callable> SharedWork<A> {
    /// Returns the state for this work and for all that runs beside it.
    pub(crate) fn lend<'a>(&self, actor: &'a A) -> Lent<'a, A> {
        (self.lend.0)(actor)
    }

    pub(crate) fn run<'a>(self, actor: Lent<'a, A>, context: Context<A>) -> BoxFuture<'a, ()> {
        (self.run)(actor, context)
    }
}

impl<A: ?Sized + Callable> fmt::Debug for SharedWork<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SharedWork")
    }
}
