//! Keeps methods from sharing tokio's budget with their callers and with each other.
//!
//! A task may use tokio's locks, channels and timers 128 times in one poll. After that they are pending, even if they are
//! free. Many methods run on one task, so each poll of an `async fn` gets a budget of its own. A `fn` cannot yield, and
//! gets no limit.
//!
//! tokio has no function that grants a budget. But dropping a [`RestoreOnPending`] restores the budget that it was made
//! with, so each thread keeps one from a moment at which its budget was full.

use std::{
    cell::Cell,
    future::poll_fn,
    mem::ManuallyDrop,
    task::{Context, Poll, Waker},
};

use actor_wire::now_or_never;
use tokio::task::coop::{self, RestoreOnPending};

/// A budget of this many units counts as full. A task that runs right after the one that woke it gets only the rest.
const UNITS_MIN: usize = 100;
/// More units than these mean that there is no limit.
const UNITS_MAX: usize = 256;

thread_local! {
    static FULL: Cell<Option<ManuallyDrop<RestoreOnPending>>> = const { Cell::new(None) };
}

/// Runs `run` without a limit.
#[inline(always)]
pub(crate) fn without_budget(mut run: impl FnMut()) {
    now_or_never(coop::unconstrained(poll_fn(|_| {
        run();
        Poll::Ready(())
    })));
}

/// Runs `run` with a budget of its own. It shares the task's budget if this thread has not seen a full one.
#[inline(always)]
pub(crate) fn with_budget(run: &mut dyn FnMut()) {
    let mut full = FULL.take();
    if full.is_none() {
        return run();
    }
    without_budget(|| {
        drop(full.take().map(ManuallyDrop::into_inner));
        // The budget is full now, so this is ready.
        if let Poll::Ready(unit) = coop::poll_proceed(&mut Context::from_waker(Waker::noop())) {
            FULL.set(Some(ManuallyDrop::new(unit)));
        }
        run();
    });
}

/// Runs the methods of many actors. If each can get a budget of its own, they have none in common.
pub(crate) fn for_many(run: &mut dyn FnMut()) {
    if knows_full_budget() { without_budget(run) } else { run() }
}

/// Lets a task yield once if this thread has not seen a full budget yet. It then comes back with one.
pub(crate) fn poll_full_budget(has_yielded: &mut bool, waker: &Waker) -> Poll<()> {
    *has_yielded = !*has_yielded && !knows_full_budget();
    if *has_yielded {
        waker.wake_by_ref();
        return Poll::Pending;
    }
    Poll::Ready(())
}

/// Returns `true` if this thread has seen a full budget, which may be that of the current task.
pub(crate) fn knows_full_budget() -> bool {
    let full = FULL.take().or_else(|| is_full().then(take_unit).flatten().map(ManuallyDrop::new));
    let is_known = full.is_some();
    FULL.set(full);
    is_known
}

#[cold]
fn is_full() -> bool {
    let _restore = take_unit();
    let left = std::iter::from_fn(take_unit).take(UNITS_MAX).map(|unit| unit.made_progress()).count();
    (UNITS_MIN..UNITS_MAX).contains(&left)
}

fn take_unit() -> Option<RestoreOnPending> {
    if !coop::has_budget_remaining() {
        return None;
    }
    match coop::poll_proceed(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(unit) => Some(unit),
        Poll::Pending => None,
    }
}

#[cfg(all(test, not(loom)))]
mod tests {
    use super::*;

    fn spend(units_max: usize) -> usize {
        std::iter::from_fn(take_unit).take(units_max).map(|unit| unit.made_progress()).count()
    }

    #[tokio::test]
    async fn a_budget_of_its_own_is_full_and_leaves_that_of_the_task_as_it_was() {
        assert!(knows_full_budget());
        let left = {
            let _restore = take_unit();
            spend(1000) + 1
        };
        spend(120);
        for _ in 0..3 {
            with_budget(&mut || assert_eq!(spend(1000), 127));
            without_budget(|| assert_eq!(spend(1000), 1000));
        }
        assert_eq!(spend(1000), left - 120);
    }
}
