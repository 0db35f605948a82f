//! Takes the place of the watchdog in a web page, which has no threads. It ends a node after a panic.

use std::sync::{Arc, Mutex};

use actor_wire::{lock, runtime::after_panic};

use super::Inner;
use crate::protocol::CloseReason;

/// The address of each node in memory, and the handles of the two steps that end it after a panic.
static WATCHED: Mutex<Vec<(usize, [Arc<()>; 2])>> = Mutex::new(Vec::new());

/// Watches a node until it is closed.
pub(crate) fn watch(inner: &Arc<Inner>) {
    let step = |end: fn(Arc<Inner>)| {
        let inner = Arc::downgrade(inner);
        after_panic(Box::new(move || {
            if let Some(inner) = inner.upgrade() {
                end(inner);
            }
        }))
    };
    // The connections come first, because the panic may have left an actor unusable.
    let fail_calls = step(|inner| {
        let why = CloseReason::Abandoned { why: "the page has panicked, or a method has thrown an exception" };
        for link in &inner.peers.close() {
            link.close(&why);
        }
    });
    let steps = [fail_calls, step(|inner| inner.close())];
    lock(&WATCHED).push((Arc::as_ptr(inner).addr(), steps));
}

/// Stops watching a node.
pub(crate) fn forget(inner: &Inner) {
    lock(&WATCHED).retain(|(node, _)| *node != std::ptr::from_ref(inner).addr());
}
