//! When and how a task lets other tasks run.

use std::{cell::Cell, mem, task::Poll, time::Duration};

use actor_wire::{Instant, now, runtime::workers};

use super::next_task::wake_later;

/// How long a task may go on making calls after it has used up its budget.
///
/// A budget is 128 calls. Short calls take less time than the yield after them, because tokio then often moves the task
/// to another thread.
const OVERTIME_MAX: Duration = Duration::from_micros(100);
/// The number of calls between two looks at the clock.
const STRETCH: u32 = 128;

/// Returns `true` if a task that has used up its budget may make one more call before it yields.
#[inline]
pub(crate) fn may_exceed_budget() -> bool {
    thread_local! {
        /// How many calls a task of this thread may make without a look at the clock.
        static CALLS: Cell<u32> = const { Cell::new(0) };
    }
    let left = CALLS.get();
    if left > 0 {
        CALLS.set(left - 1);
        return true;
    }
    let may = may_exceed_by_clock();
    CALLS.set(if may { STRETCH } else { 0 });
    may
}

/// Returns `true` until `OVERTIME_MAX` has passed since a task of this thread has used up its budget. The call after a
/// `false` begins that time anew.
#[cold]
fn may_exceed_by_clock() -> bool {
    thread_local! {
        /// When a task of this thread had used up its budget.
        static BEGAN: Cell<Option<Instant>> = const { Cell::new(None) };
    }
    // With one thread, a yield is cheap. And a simulated run must not depend on the clock.
    if workers() == 1 {
        return false;
    }
    let now = now();
    let began = BEGAN.get().unwrap_or(now);
    let may = now.saturating_duration_since(began) < OVERTIME_MAX;
    BEGAN.set(if may { Some(began) } else { None });
    may
}

/// Yields to the other tasks of this thread, and to timers and sockets.
pub async fn yield_now() {
    let mut has_yielded = false;
    std::future::poll_fn(|cx| {
        if mem::replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        wake_later([cx.waker().clone()]);
        Poll::Pending
    })
    .await;
}

#[cfg(all(test, not(loom)))]
mod tests {
    use std::sync::{Arc, Mutex};

    use super::*;

    #[tokio::test]
    async fn others_run_before_a_task_that_yields() {
        let order = Arc::new(Mutex::new(Vec::new()));
        let of_other = order.clone();
        let other = tokio::spawn(async move { of_other.lock().unwrap().push("other") });
        yield_now().await;
        order.lock().unwrap().push("yielded");
        other.await.unwrap();
        assert_eq!(*order.lock().unwrap(), ["other", "yielded"]);
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_task_that_has_used_up_its_budget_yields_in_the_end() {
        while may_exceed_budget() {}
        assert!(may_exceed_budget(), "so does the next one");
    }

    #[tokio::test]
    async fn a_task_on_the_only_thread_yields_when_it_has_used_up_its_budget() {
        assert!(!may_exceed_budget());
    }
}
