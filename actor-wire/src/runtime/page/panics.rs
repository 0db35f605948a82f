//! Cleans up after a panic, which a page cannot catch. An exception of JavaScript that leaves a task counts as one.
//!
//! Either ends the browser's current callback without unwinding. Later callbacks run, but `thread::panicking` stays `true`, or
//! the task stays the current one. A panic hook would not do, because most pages replace it with their own.

use std::{
    cell::{Cell, LazyCell, RefCell},
    pin::Pin,
    sync::{Arc, Weak},
    task::Context,
    thread,
};

use tokio::sync::{Notify, futures::Notified};
use wasm_bindgen::prelude::*;

use super::{add_event_listener, callback, set_timeout, try_id};

/// Whether a step is still wanted, and the step.
type Step = (Weak<()>, Box<dyn FnOnce()>);

static PANICKED: Notify = Notify::const_new();

thread_local! {
    static HAS_PANICKED: Cell<bool> = const { Cell::new(false) };
    static STEPS: LazyCell<RefCell<Vec<Step>>> = LazyCell::new(|| {
        // The event may come while a task runs that is not its cause. If the page's own script catches the exception, there is
        // no event, and the next task or timer notices the panic.
        let notice = callback(|| drop(set_timeout(&callback(notice_panic), 0.0)));
        for event in ["error", "unhandledrejection"] {
            // This fails in Node.js, which has no such events.
            drop(add_event_listener(event, &notice));
        }
        RefCell::default()
    });
}

/// Tells a future that waits for another task that it may wait for ever.
#[derive(Debug, Default)]
pub struct PanicWatch(Option<Pin<Box<Notified<'static>>>>);

impl PanicWatch {
    /// Returns `true` if the page has panicked. Otherwise the task is woken when it does.
    pub fn has_panicked(&mut self, cx: &mut Context<'_>) -> bool {
        HAS_PANICKED.get() || self.0.get_or_insert_with(|| Box::pin(PANICKED.notified())).as_mut().poll(cx).is_ready()
    }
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

/// Checks whether a callback has ended in a panic, and then wakes the watches and schedules the steps of `after_panic`.
///
/// Must be called between tasks: a task that is still the current one then has not returned from its poll.
pub(super) fn notice_panic() {
    if (thread::panicking() || try_id().is_some()) && !HAS_PANICKED.replace(true) {
        // A new task also restarts the queue of tasks, which the panic may have left.
        wasm_bindgen_futures::spawn_local(async { PANICKED.notify_waiters() });
    }
    if !HAS_PANICKED.get() {
        return;
    }
    // Each step has a callback of its own, because it may find a lock taken, and panic in turn.
    for (_, step) in STEPS.with(|steps| steps.take()).into_iter().filter(|(wanted, _)| wanted.strong_count() > 0) {
        set_timeout(&Closure::once_into_js(step), 0.0);
    }
}
