//! The actors of users' systems that have lost their last reference, and have nothing left to run but their `Drop`.
//!
//! Such an actor keeps its id, as one with a stop hook does. A shutdown must tell the two apart: it waits for hooks before it runs
//! further ones, but for a `Drop` only at its end, so that a slow one takes no hook's time. It has only dead weak references, so
//! this table knows actors by the addresses of their cells.

use std::{
    collections::BTreeSet,
    sync::{Mutex, Weak},
};

use actor_wire::lock;
use tokio::sync::Notify;

use super::{ActorCell, resigned};
use crate::{ActorSystem, WeakAnyLocal};

static CELLS: Mutex<BTreeSet<usize>> = Mutex::new(BTreeSet::new());
static REMOVED: Notify = Notify::const_new();

/// Lists an actor until this is dropped. The weak reference keeps another cell from getting the same address.
pub(super) struct PlainEnd<S: ActorSystem>(Weak<ActorCell<S>>);

impl<S: ActorSystem> PlainEnd<S> {
    pub(super) fn begin(cell: Weak<ActorCell<S>>) -> Self {
        lock(&CELLS).insert(cell.as_ptr().addr());
        // A shutdown may have taken the actor for one with a hook.
        resigned::wake_shutdowns();
        Self(cell)
    }
}

impl<S: ActorSystem> Drop for PlainEnd<S> {
    fn drop(&mut self) {
        lock(&CELLS).remove(&self.0.as_ptr().addr());
        REMOVED.notify_waiters();
    }
}

/// Returns `true` if one of the actors has no references, and has more to run than its `Drop`.
pub(crate) fn has_other_ends<S: ActorSystem>(list: impl FnOnce() -> Vec<WeakAnyLocal<S>>) -> bool {
    // Copied first, because an actor that ends meanwhile leaves this table, but stays in the list.
    let plain = lock(&CELLS).clone();
    list().iter().any(|actor| actor.is_gone() && !plain.contains(&actor.0.as_ptr().addr()))
}

/// Keeps the actors that are in this table.
pub(crate) fn retain_plain_ends<S: ActorSystem>(actors: &mut Vec<WeakAnyLocal<S>>) {
    let cells = lock(&CELLS);
    actors.retain(|actor| cells.contains(&actor.0.as_ptr().addr()));
}

/// Waits until none of `actors` is in this table.
pub(crate) async fn await_plain_ends<S: ActorSystem>(actors: &[WeakAnyLocal<S>]) {
    for actor in actors {
        loop {
            let removed = REMOVED.notified();
            if !lock(&CELLS).contains(&actor.0.as_ptr().addr()) {
                break;
            }
            removed.await;
        }
    }
}
