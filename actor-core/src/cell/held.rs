//! The state of an actor while the future of a method holds it.

use std::{any::Any, cell::Cell, mem::ManuallyDrop};

use super::actor_cell::{CellState, StateParts};
use crate::{Context, DistributedActor, system::lend::Lent};

thread_local! {
    /// The state that a future has let go of. It is taken at once, so this needs no destructor.
    static RETURNED: Cell<ManuallyDrop<Option<Box<dyn Any>>>> = const { Cell::new(ManuallyDrop::new(None)) };
}

/// What a method runs on.
pub(super) enum Access<A: DistributedActor> {
    Alone(Held<A>),
    Shared(Borrowed<A>),
}

impl<A: DistributedActor> Access<A> {
    /// Takes the access out of an `Option`.
    #[inline]
    pub(super) fn take(access: &mut dyn Any) -> Option<Self> {
        access.downcast_mut::<Option<Self>>()?.take()
    }
}

/// The state, for a method that has the actor to itself.
///
/// The method's future owns this, and so can be moved to another task. However the future ends, by returning, by
/// a panic or by being dropped, the state comes back to [`taking_back`].
pub(super) struct Held<A: DistributedActor>(Option<Box<CellState<A>>>);

impl<A: DistributedActor> Held<A> {
    #[inline]
    pub(super) fn new(state: Box<CellState<A>>) -> Self {
        Self(Some(state))
    }

    #[inline]
    #[allow(clippy::expect_used, reason = "only `drop` takes the state")]
    pub(super) fn get(&mut self) -> (&mut A, &Context<A>) {
        let StateParts { actor, context, .. } = &mut ***self.0.as_mut().expect("a held state");
        (actor, context)
    }

    /// Returns the state, for a future that has this as its output. That is faster than [`taking_back`].
    #[inline]
    pub(super) fn into_state(mut self) -> Option<Box<CellState<A>>> {
        self.0.take()
    }
}

impl<A: DistributedActor> Drop for Held<A> {
    #[inline]
    fn drop(&mut self) {
        if let Some(state) = self.0.take() {
            let _ = RETURNED.replace(ManuallyDrop::new(Some(state)));
        }
    }
}

/// Returns the state of a future that has just panicked on this thread.
#[cold]
pub(super) fn take_dropped<A: DistributedActor>() -> Option<Box<CellState<A>>> {
    ManuallyDrop::into_inner(RETURNED.take())?.downcast().ok()
}

/// Calls `run`, which must not panic. Also returns the state if a [`Held`] was dropped in it.
#[inline(always)]
pub(super) fn taking_back<A: DistributedActor, R>(run: impl FnOnce() -> R) -> (R, Option<Box<CellState<A>>>) {
    let outer = RETURNED.take();
    let result = run();
    let state = ManuallyDrop::into_inner(RETURNED.replace(outer));
    (result, state.and_then(|state| state.downcast().ok()))
}

/// The state, for a method that interleaves with others.
pub(super) struct Borrowed<A: DistributedActor> {
    pub(super) lent: Lent<A, Context<A>>,
    /// The context of this call, if its method uses one.
    pub(super) context: Option<Box<Context<A>>>,
}

impl<A: DistributedActor> Borrowed<A> {
    #[inline]
    pub(super) fn get(&self) -> (&A, &Context<A>) {
        let (actor, context) = self.lent.get();
        (actor, self.context.as_deref().unwrap_or(context))
    }
}
