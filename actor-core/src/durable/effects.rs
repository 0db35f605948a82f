//! Collects what the running method of an entity does beside changing its state.

use std::sync::{Arc, Mutex};

use actor_wire::lock;

use super::post::Effects;
use crate::{Callable, Context};

/// The part of a context that only entities have. It ends with the state, so a panic discards a method's effects.
pub(super) struct EntityPart {
    pub(super) key: Arc<str>,
    /// What `Context::is_new` returns in a unit test, which has no store to ask. Otherwise `None`.
    pub(super) is_new: Option<bool>,
    effects: Mutex<Option<Box<Effects>>>,
}

impl EntityPart {
    /// Returns the part, if the context has one. It is added only when a method first needs it.
    pub(super) fn of<A: ?Sized + Callable>(context: &Context<A>) -> Option<&Self> {
        context.shared.get()?.entity.get()?.downcast_ref()
    }

    /// Adds the part to a context that has none.
    pub(super) fn add_to<A: ?Sized + Callable>(context: &Context<A>, key: Arc<str>, is_new: Option<bool>) {
        let part = Self { key, is_new, effects: Mutex::default() };
        context.shared.get_or_init(Arc::default).entity.get_or_init(|| Box::new(part));
    }

    pub(super) fn with_effects<R>(&self, change: impl FnOnce(&mut Effects) -> R) -> R {
        change(lock(&self.effects).get_or_insert_default())
    }

    #[cfg(feature = "entities")]
    pub(super) fn take_effects(&self) -> Option<Box<Effects>> {
        lock(&self.effects).take()
    }
}
