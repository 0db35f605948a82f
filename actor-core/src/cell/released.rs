//! Finds the actors that lose their last reference when the state of a parent is dropped, such as a pool that it has owned.
//!
//! They may have the last references to its children, which then end with the parent, too.

use std::cell::RefCell;

use super::ActorCell;
use crate::{ActorSystem, BoxFuture, Terminated};

pub(super) type ReleasedEnds = Vec<BoxFuture<'static, Terminated>>;

scoped_tls_hkt::scoped_thread_local!(static RELEASED: RefCell<ReleasedEnds>);

/// Runs `drop_state`, and returns the ends of the actors that it leaves without references.
pub(super) fn released_by(drop_state: &mut dyn FnMut()) -> ReleasedEnds {
    let ends = RefCell::default();
    RELEASED.set(&ends, drop_state);
    ends.into_inner()
}

/// Called after a reference to the actor was dropped.
#[inline]
pub(super) fn note_if_released<S: ActorSystem>(cell: &ActorCell<S>) {
    if RELEASED.is_set() {
        add_if_released(cell);
    }
}

#[cold]
fn add_if_released<S: ActorSystem>(cell: &ActorCell<S>) {
    if cell.is_unreferenced() {
        let ended = cell.ended();
        RELEASED.with(|ends| ends.borrow_mut().push(ended));
    }
}
