//! The change that a method of a stored actor makes, until it is saved or lost.

#[cfg(feature = "entities")]
use std::mem::{self, DropGuard};
use std::{
    cell::Cell,
    sync::{Arc, Mutex},
    task::{Poll, Waker},
};

use actor_wire::lock;

use crate::context::frame::{in_stored_method, in_unloading};
#[cfg(feature = "entities")]
use crate::{MethodInfo, context::frame::as_stored_method};

thread_local! {
    /// The change of the running method, once it was asked for.
    static CURRENT: Cell<Option<PendingChange>> = const { Cell::new(None) };
}

/// The change of one method of an entity. For effects that must not be seen before the change is saved.
#[derive(Debug, Clone)]
pub struct PendingChange(Arc<Mutex<Fate>>);

#[derive(Debug)]
enum Fate {
    Open(Vec<Waker>),
    #[cfg_attr(not(feature = "entities"), expect(dead_code))]
    Decided {
        is_saved: bool,
    },
}

impl PendingChange {
    /// Returns the change of the method that this thread runs. Returns `None` outside of entities, and in a method that
    /// only reads what is saved.
    #[must_use]
    #[inline]
    pub fn current() -> Option<Self> {
        if !in_stored_method() {
            return None;
        }
        let change = CURRENT.take().unwrap_or_else(|| Self(Arc::new(Mutex::new(Fate::Open(Vec::new())))));
        CURRENT.set(Some(change.clone()));
        Some(change)
    }

    /// Returns `true` while this thread drops the state of an entity, which will be loaded again.
    #[must_use]
    pub fn is_unloading() -> bool {
        in_unloading()
    }

    /// Returns `true` once the change is saved, and `false` once it is lost. Until then, `waker` is kept.
    pub fn poll_saved(&self, waker: &Waker) -> Poll<bool> {
        match &mut *lock(&self.0) {
            Fate::Decided { is_saved } => Poll::Ready(*is_saved),
            Fate::Open(wakers) => {
                if !wakers.last().is_some_and(|last| last.will_wake(waker)) {
                    wakers.push(waker.clone());
                }
                Poll::Pending
            }
        }
    }
}

/// Decides what becomes of a method's change. If it is dropped before that, the change is lost.
#[cfg(feature = "entities")]
#[derive(Default)]
pub(crate) struct OpenChange {
    pending: Option<PendingChange>,
    /// `true` if the method has done something that a lost change does not take back.
    pub(crate) has_effects: bool,
}

#[cfg(feature = "entities")]
impl OpenChange {
    /// Opens the change of a method, or of other work. What an `async` method does cannot be seen, so it counts as an effect.
    pub(crate) fn of(method: Option<&MethodInfo>) -> Self {
        Self { pending: None, has_effects: method.is_some_and(MethodInfo::is_async) }
    }

    /// Runs a part of the method.
    pub(crate) fn during<R>(&mut self, run: impl FnOnce() -> R) -> R {
        // Swaps this method's change into the thread-local, and swaps it back afterwards, even after a panic.
        self.pending = CURRENT.replace(self.pending.take());
        let _leave = DropGuard::new(&mut self.pending, |pending| *pending = CURRENT.replace(pending.take()));
        let (result, has_sent) = as_stored_method(run);
        if has_sent {
            self.has_effects = true;
        }
        result
    }

    /// Records whether the change was saved, and wakes the tasks that wait for that. Only the first call counts.
    pub(crate) fn decide(&mut self, is_saved: bool) {
        let Some(change) = self.pending.take() else { return };
        let before = mem::replace(&mut *lock(&change.0), Fate::Decided { is_saved });
        if let Fate::Open(wakers) = before {
            for waker in wakers {
                waker.wake();
            }
        }
    }
}

#[cfg(feature = "entities")]
impl Drop for OpenChange {
    fn drop(&mut self) {
        let is_saved = false;
        self.decide(is_saved);
    }
}
