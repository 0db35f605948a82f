//! Keeps methods from failing or starving because others have used up tokio's budget.
//!
//! A task may use tokio's locks, channels and timers 128 times in one poll. After that they are pending, even if they are
//! free, until the task has yielded. Many methods run on one task, and share its budget.
//!
//! - An `async fn` that finds the budget spent is pending, like one that waits. Every loop that polls methods yields when no
//!   budget is left, so the method goes on soon, and timers and sockets have their turn first.
//! - A `fn` cannot yield, and runs without a limit.
//! - The timer of a time limit needs no budget. The work that it limits may have spent all of it.

use std::{
    future::poll_fn,
    pin::{Pin, pin},
    task::{Context, Poll},
};

use actor_wire::{
    now_or_never,
    runtime::{self, coop},
};
pub(crate) use runtime::coop::has_budget_remaining;

/// Runs `run` without a limit.
#[inline(always)]
pub(crate) fn without_budget(mut run: impl FnMut()) {
    now_or_never(coop::unconstrained(poll_fn(|_| {
        run();
        Poll::Ready(())
    })));
}

/// Runs `run` without a limit, and returns its result. That is always `Some`, because the future never waits.
pub(crate) fn return_without_budget<R>(run: impl FnOnce() -> R) -> Option<R> {
    now_or_never(coop::unconstrained(async { run() }))
}

/// Polls the timer of a time limit.
#[doc(hidden)]
pub fn poll_without_budget(timer: Pin<&mut (impl Future<Output = ()> + ?Sized)>, cx: &mut Context<'_>) -> Poll<()> {
    pin!(coop::unconstrained(timer)).poll(cx)
}
