//! How a method gets at its actor, whose type the cell does not know.

use std::{any::Any, cell::Cell, collections::VecDeque, fmt, mem::ManuallyDrop, sync::Arc};

use actor_wire::drop_safely;

use super::{AnyActor, CellState};
use crate::{ActorSystem, CallScope, Callable, Context};

/// The [`AnyActor`] that holds a user's value.
pub(crate) struct TypedActor<A: Callable> {
    /// `None` while no actor uses the memory, and while methods that interleave share the state.
    pub(crate) parts: Option<(A, Context<A>)>,
    /// The message that has found the actor idle.
    pub(crate) first: Option<A::Message>,
    /// Messages that were taken out of the mailbox together.
    pub(crate) taken: Messages<A::Message>,
}

/// The arguments of messages, the oldest first.
pub(crate) struct Messages<M>(pub(crate) VecDeque<M>);

impl<M> Drop for Messages<M> {
    /// The arguments are user data. A panic of their `Drop` must not keep the actor from ending.
    fn drop(&mut self) {
        while let Some(message) = self.0.pop_front() {
            drop_safely(message);
        }
    }
}

#[allow(clippy::expect_used, reason = "a reference has the type of its actor, and an empty state is not used")]
impl<A: Callable + 'static> TypedActor<A> {
    /// Returns the actor with its type.
    #[inline(always)]
    pub(crate) fn of(actor: &mut dyn AnyActor<A::System>) -> &mut Self {
        (actor as &mut dyn Any).downcast_mut().expect("an actor of this type")
    }

    #[inline(always)]
    pub(crate) fn parts(&mut self) -> (&mut A, &mut Context<A>) {
        let Some((actor, context)) = &mut self.parts else { no_state() };
        (actor, context)
    }

    /// Returns the user's value and its context.
    #[inline(always)]
    pub(crate) fn open(actor: &mut dyn AnyActor<A::System>) -> (&mut A, &Context<A>) {
        let (actor, context) = Self::of(actor).parts();
        (actor, context)
    }
}

#[cold]
#[allow(clippy::panic, reason = "only the holder of a state uses it, and then it is there")]
pub(crate) fn no_state() -> ! {
    panic!("the actor has no state of this type")
}

/// What an `async fn` runs on. Its future owns this, and so can be moved to another task.
pub(crate) enum Access<S: ActorSystem> {
    Alone(Held<S>),
    Shared(Borrowed<S>),
}

thread_local! {
    /// The state that a `Held` has left here when it was dropped. It is taken at once, so this needs no destructor.
    static RETURNED: Cell<ManuallyDrop<Option<Box<dyn Any>>>> = const { Cell::new(ManuallyDrop::new(None)) };
}

/// The state, for a method that has the actor to itself.
///
/// However its future ends, by returning, by a panic or by being dropped, the state comes back to [`Returning`].
pub(crate) struct Held<S: ActorSystem>(Option<Box<CellState<S>>>);

impl<S: ActorSystem> Held<S> {
    #[inline]
    pub(crate) fn new(state: Box<CellState<S>>) -> Self {
        Self(Some(state))
    }

    #[inline]
    pub(crate) fn actor(&mut self) -> &mut dyn AnyActor<S> {
        let Some(state) = &mut self.0 else { no_state() };
        &mut *state.actor
    }
}

impl<S: ActorSystem> Drop for Held<S> {
    #[inline]
    fn drop(&mut self) {
        if let Some(state) = self.0.take() {
            let _ = RETURNED.replace(ManuallyDrop::new(Some(state)));
        }
    }
}

/// Waits for a [`Held`] to be dropped on this thread. Nothing may panic before it is [taken](Self::take).
pub(crate) struct Returning {
    /// What the thread-local held before, for an enclosing `Returning`: a method may run inside another method.
    outer: ManuallyDrop<Option<Box<dyn Any>>>,
}

impl Returning {
    /// Begins to wait. Call this before polling or dropping a future that owns the state.
    #[inline(always)]
    pub(crate) fn expect() -> Self {
        Self { outer: RETURNED.take() }
    }

    /// Returns the state if it has come back.
    #[inline(always)]
    pub(crate) fn take<S: ActorSystem>(self) -> Option<Box<CellState<S>>> {
        ManuallyDrop::into_inner(RETURNED.replace(self.outer))?.downcast().ok()
    }
}

/// The state, for a method that interleaves with others.
pub(crate) struct Borrowed<S: ActorSystem> {
    pub(crate) lent: Arc<dyn LentState<S>>,
    /// The `Context` of this call, if it needs one of its own.
    pub(crate) context: Option<Box<dyn Any + Send + Sync>>,
}

impl<S: ActorSystem> Borrowed<S> {
    /// Returns the user's value, and the context of this call, or else the actor's own.
    #[inline]
    pub(crate) fn open<A: Callable<System = S> + 'static>(&self) -> (&A, &Context<A>) {
        let Some((actor, context)) = (&*self.lent as &dyn Any).downcast_ref::<(A, Context<A>)>() else { no_state() };
        match &self.context {
            Some(own) => (actor, own.downcast_ref().unwrap_or(context)),
            None => (actor, context),
        }
    }
}

/// Proof that a state can be shared between threads: takes it out of its actor.
///
/// That needs a state that is `Sync`, which generic code cannot know. The macro knows it, and proves it with
/// [`lend`](crate::__macro::lend).
pub struct Lend<S: ActorSystem>(pub(crate) fn(&mut dyn AnyActor<S>) -> Arc<dyn LentState<S>>);

impl<S: ActorSystem> fmt::Debug for Lend<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Lend")
    }
}

/// The user's value and its context, while methods that interleave share them.
pub(crate) trait LentState<S: ActorSystem>: Any + Send + Sync {
    /// Creates the `Context` of one call.
    fn context_for(&self, scope: CallScope) -> Box<dyn Any + Send + Sync>;
    /// Puts the state back, unless a method still has it.
    fn give_back(self: Arc<Self>, actor: &mut dyn AnyActor<S>);
}
