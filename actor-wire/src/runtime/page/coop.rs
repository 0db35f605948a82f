//! Lets the page draw and read its sockets while tasks have work.
//!
//! Tasks that have yielded go on in a microtask. After some milliseconds they wait for a message instead, before which the
//! browser does its own work. Unlike a timer, a message is neither delayed nor throttled in a hidden tab.

use std::{
    cell::{Cell, RefCell},
    future::poll_fn,
    mem,
    pin::pin,
    task::{Context, Poll, Waker},
    time::Duration,
};

use wasm_bindgen::prelude::*;
use web_sys::MessageChannel;

use super::{Instant, callback, queue_microtask};

/// How long tasks may keep the page's thread.
const SLICE: Duration = Duration::from_millis(4);
/// How many operations all tasks together may do before they yield. tokio allows each task as many.
const BUDGET_MAX: u32 = 128;

thread_local! {
    /// `None` while there is no limit.
    static BUDGET: Cell<Option<u32>> = const { Cell::new(Some(BUDGET_MAX)) };
    static YIELDED: RefCell<Vec<Waker>> = const { RefCell::new(Vec::new()) };
    static IS_PLANNED: Cell<bool> = const { Cell::new(false) };
    /// When the message that ends the slice was posted.
    static BEGAN: Cell<Option<Instant>> = const { Cell::new(None) };
    static GO_ON: JsValue = callback(go_on);
    static CHANNEL: MessageChannel = {
        let channel = MessageChannel::new().unwrap_throw();
        let next_slice = callback(|| {
            BEGAN.set(None);
            go_on();
        });
        channel.port1().set_onmessage(Some(next_slice.unchecked_ref()));
        channel
    };
}

/// Lets other tasks and the browser run.
pub async fn yield_now() {
    let mut has_yielded = false;
    poll_fn(|cx| {
        if mem::replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        defer(Some(cx.waker()));
        Poll::Pending
    })
    .await;
}

/// One operation of the budget.
#[derive(Debug)]
pub struct Operation;

impl Operation {
    /// Does nothing. Here an operation counts even if it has made no progress.
    pub fn made_progress(&self) {}
}

/// Returns `true` if another operation may begin.
#[must_use]
pub fn has_budget_remaining() -> bool {
    BUDGET.get() != Some(0)
}

/// Counts an operation, or yields.
pub fn poll_proceed(cx: &mut Context<'_>) -> Poll<Operation> {
    match BUDGET.get() {
        Some(0) => {
            defer(Some(cx.waker()));
            return Poll::Pending;
        }
        // The budget is renewed even if no task yields.
        Some(1) => defer(None),
        _ => {}
    }
    BUDGET.set(BUDGET.get().map(|left| left - 1));
    Poll::Ready(Operation)
}

/// Runs a future without a budget.
pub async fn unconstrained<F: Future>(future: F) -> F::Output {
    let mut future = pin!(future);
    poll_fn(|cx| {
        let (budget, polled) = (BUDGET.take(), future.as_mut().poll(cx));
        BUDGET.set(budget);
        polled
    })
    .await
}

fn defer(task: Option<&Waker>) {
    YIELDED.with_borrow_mut(|yielded| yielded.extend(task.cloned()));
    if IS_PLANNED.replace(true) {
        return;
    }
    let began = BEGAN.get().unwrap_or_else(|| {
        CHANNEL.with(|channel| channel.port2().post_message(&JsValue::NULL).unwrap_throw());
        Instant::now()
    });
    BEGAN.set(Some(began));
    if began.elapsed() < SLICE {
        GO_ON.with(queue_microtask);
    }
}

fn go_on() {
    IS_PLANNED.set(false);
    BUDGET.set(Some(BUDGET_MAX));
    // In tokio's order.
    YIELDED.take().into_iter().rev().for_each(Waker::wake);
}
