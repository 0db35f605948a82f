//! Lets the page draw and read its sockets while tasks have work.
//!
//! The budget of tasks is a slice of time. When it is over they wait for a message, before which the browser does its own
//! work. Unlike a timer, a message is neither delayed nor throttled in a hidden tab.

use std::{
    cell::{Cell, RefCell},
    collections::{HashSet, VecDeque},
    future::poll_fn,
    mem,
    pin::pin,
    ptr,
    task::{Context, Poll, Waker},
    time::Duration,
};

use wasm_bindgen::prelude::*;
use web_sys::MessageChannel;

use super::{Instant, callback, queue_microtask};

/// How long tasks may keep the page's thread.
const SLICE: Duration = Duration::from_millis(4);

thread_local! {
    static IS_LIMITED: Cell<bool> = const { Cell::new(true) };
    static YIELDED: RefCell<Yielded> = RefCell::default();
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

/// The tasks that wait for their turn. Each has one place, so that a busy one cannot crowd out the others.
#[derive(Default)]
struct Yielded {
    order: VecDeque<Waker>,
    known: HashSet<(usize, usize)>,
}

/// Lets other tasks and the browser run.
pub async fn yield_now() {
    let mut has_yielded = false;
    poll_fn(|cx| {
        if mem::replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        defer(cx.waker());
        Poll::Pending
    })
    .await;
}

/// One operation within the budget.
#[derive(Debug)]
pub struct Operation;

impl Operation {
    /// Does nothing, because a page counts time.
    pub fn made_progress(&self) {}
}

/// Returns `true` if another operation may begin.
#[must_use]
pub fn has_budget_remaining() -> bool {
    !IS_LIMITED.get() || has_time_left()
}

/// Lets an operation begin, or yields.
pub fn poll_proceed(cx: &mut Context<'_>) -> Poll<Operation> {
    if has_budget_remaining() {
        return Poll::Ready(Operation);
    }
    defer(cx.waker());
    Poll::Pending
}

/// Runs a future without a budget.
pub async fn unconstrained<F: Future>(future: F) -> F::Output {
    let mut future = pin!(future);
    poll_fn(|cx| {
        let was_limited = IS_LIMITED.replace(false);
        let polled = future.as_mut().poll(cx);
        IS_LIMITED.set(was_limited);
        polled
    })
    .await
}

/// Returns `true` until the current slice is over. Begins a slice if none has begun.
fn has_time_left() -> bool {
    if let Some(began) = BEGAN.get() {
        return began.elapsed() < SLICE;
    }
    CHANNEL.with(|channel| channel.port2().post_message(&JsValue::NULL).unwrap_throw());
    BEGAN.set(Some(Instant::now()));
    true
}

/// Returns a key for the task of a waker, which implements neither `Eq` nor `Hash`.
fn identity(task: &Waker) -> (usize, usize) {
    (task.data().addr(), ptr::from_ref(task.vtable()).addr())
}

/// Queues a task that has yielded, unless it is queued already. The first one in the queue schedules `go_on`.
fn defer(task: &Waker) {
    YIELDED.with_borrow_mut(|yielded| {
        if yielded.order.is_empty() {
            GO_ON.with(queue_microtask);
        }
        if yielded.known.insert(identity(task)) {
            yielded.order.push_back(task.clone());
        }
    });
}

/// Wakes one task, and the next one after that has run. So those that a slice does not reach are the first in the next.
fn go_on() {
    let next = YIELDED.with_borrow_mut(|yielded| {
        if yielded.order.is_empty() || !has_time_left() {
            return None;
        }
        let task = yielded.order.pop_front()?;
        yielded.known.remove(&identity(&task));
        Some(task)
    });
    if let Some(task) = next {
        task.wake();
        GO_ON.with(queue_microtask);
    }
}
