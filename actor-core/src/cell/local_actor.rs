//! References to actors in this process, whatever their type.

use std::{fmt, sync::Arc};

use super::{ActorCell, Counted};
use crate::{AnyLocal, Callable, Local, WeakAnyLocal, WeakLocal};

impl<A: ?Sized + Callable> Local<A> {
    /// Creates a reference to a cell whose actor has the type `A`.
    #[inline(always)]
    pub(crate) fn of_cell(cell: Arc<ActorCell<A::System>>) -> Self {
        Self(Counted::new(cell), None)
    }

    /// Returns a reference that does not keep the actor alive.
    #[must_use]
    pub fn downgrade(&self) -> WeakLocal<A> {
        WeakLocal(Arc::downgrade(&self.0), self.1)
    }

    /// Returns a reference without the actor's type.
    #[must_use]
    pub fn erase(&self) -> AnyLocal<A::System> {
        AnyLocal(self.0.clone())
    }
}

impl<A: ?Sized + Callable> Clone for Local<A> {
    fn clone(&self) -> Self {
        Self(self.0.clone(), self.1)
    }
}

impl<A: ?Sized + Callable> fmt::Debug for Local<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Local({})", self.0.id)
    }
}

impl<A: ?Sized + Callable> WeakLocal<A> {
    /// Returns the actor, unless it is gone.
    #[must_use]
    pub fn upgrade(&self) -> Option<Local<A>> {
        self.0.upgrade().map(|cell| Local(Counted::new(cell), self.1))
    }

    /// Returns a weak reference without the actor's type, or `None` if the actor is gone.
    #[must_use]
    pub fn erase(&self) -> Option<WeakAnyLocal<A::System>> {
        let actor = WeakAnyLocal(self.0.clone());
        if actor.is_gone() { None } else { Some(actor) }
    }
}

impl<A: ?Sized + Callable> Clone for WeakLocal<A> {
    fn clone(&self) -> Self {
        Self(self.0.clone(), self.1)
    }
}

impl<A: ?Sized + Callable> fmt::Debug for WeakLocal<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("WeakLocal")
    }
}
