//! Cleans up after a panic, which a page cannot catch.
//!
//! The panic ends the browser's current callback without unwinding. Later callbacks run, but `thread::panicking` stays `true`.
//! A panic hook would not do, because most pages replace it with their own.

use std::{
    cell::{LazyCell, RefCell},
    sync::{Arc, Weak},
    thread,
};

use wasm_bindgen::prelude::*;

use super::{add_event_listener, callback, set_timeout};

/// Whether a step is still wanted, and the step.
type Step = (Weak<()>, Box<dyn FnOnce()>);

thread_local! {
    static STEPS: LazyCell<RefCell<Vec<Step>>> = LazyCell::new(|| {
        // If the page's own script catches the exception, the next timer notices the panic.
        let notice = callback(notice_panic);
        add_event_listener("error", &notice);
        add_event_listener("unhandledrejection", &notice);
        RefCell::default()
    });
}

/// Runs `step` soon after a panic, unless the result was dropped before.
#[must_use]
pub fn after_panic(step: Box<dyn FnOnce()>) -> Arc<()> {
    let wanted = Arc::new(());
    STEPS.with(|steps| {
        let mut steps = steps.borrow_mut();
        steps.retain(|(wanted, _)| wanted.strong_count() > 0);
        steps.push((Arc::downgrade(&wanted), step));
    });
    wanted
}

pub(super) fn notice_panic() {
    if !thread::panicking() {
        return;
    }
    // Each step has a callback of its own, because it may find a lock taken, and panic in turn.
    for (_, step) in STEPS.with(|steps| steps.take()).into_iter().filter(|(wanted, _)| wanted.strong_count() > 0) {
        set_timeout(&Closure::once_into_js(step), 0.0);
    }
}
