//! Yielding to other tasks, without being held up by a long method.
//!
//! A task that yields to tokio stays on its thread until the thread has run everything else that is ready. If a method
//! of an actor keeps the thread busy, the task has to wait for it. So the tasks that have yielded are remembered here,
//! and woken for other threads before such a method begins.

use std::{
    cell::Cell,
    mem,
    sync::{Arc, Mutex, Weak},
    task::{Context, Poll, Wake, Waker},
    time::Duration,
};

use actor_wire::{
    Instant, OnDrop, lock, now,
    runtime::{self, Handle, Id},
};
pub(crate) use runtime::workers;

use crate::ActorSystem;

/// How long a task may go on making calls after it has used up its budget.
///
/// A budget is 128 calls. Short calls take less time than the yield after them, because tokio then often moves the task
/// to another thread.
const OVERTIME_MAX: Duration = Duration::from_micros(100);
/// The number of calls between two looks at the clock.
const STRETCH: u32 = 128;

thread_local! {
    /// Set while this thread runs a method that has not proved short.
    static MAY_BE_LONG: Cell<bool> = const { Cell::new(false) };
    static YIELDED: (Arc<Yielded>, Waker) = {
        let yielded = Yielded::of_this_thread();
        (yielded.clone(), yielded.into())
    };
}

/// The yielded tasks of all worker threads, each with its runtime.
static OF_WORKERS: Mutex<Vec<(Id, Weak<Yielded>)>> = Mutex::new(Vec::new());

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
    BEGAN.set(may.then_some(began));
    may
}

/// The tasks that have yielded on one thread.
#[derive(Default)]
struct Yielded(Mutex<Vec<Waker>>);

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

/// Wakes tasks when everything that is ready on this thread has run. The last task is woken first.
pub fn wake_later(tasks: impl IntoIterator<Item = Waker>) {
    YIELDED.with(|(yielded, waker)| {
        lock(&yielded.0).extend(tasks);
        // This wakes the thread's waker, as for any task that yields.
        let _ = std::pin::pin!(runtime::yield_now()).poll(&mut Context::from_waker(waker));
    });
}

/// Wakes the tasks that have yielded on this thread now, because the thread will be busy.
pub(crate) fn wake_yielded() {
    YIELDED.with(|(yielded, _)| yielded.wake_all());
}

/// Wakes the tasks that have yielded on any thread of `runtime`, because one of these threads is blocked.
#[doc(hidden)]
pub fn wake_yielded_on(runtime: &Handle) {
    let threads: Vec<_> = lock(&OF_WORKERS)
        .iter()
        .filter(|(id, _)| *id == runtime.id())
        .filter_map(|(_, thread)| thread.upgrade())
        .collect();
    threads.iter().for_each(|yielded| yielded.wake_all());
}

/// Lets other threads have the task that tokio would run next on this thread.
///
/// tokio keeps the task that was woken last for the current thread. Spawning one more task releases it, so that it does
/// not wait for a long method.
pub(super) fn free_next_task<S: ActorSystem>(system: &S) {
    drop(system.execute(Box::pin(async {})));
}

/// Notes that this thread runs a method that has not proved short, until the result is dropped.
pub(crate) fn begin_long_method() -> OnDrop<impl FnMut()> {
    let outer = MAY_BE_LONG.replace(true);
    OnDrop(move || MAY_BE_LONG.set(outer))
}

/// Returns `true` if this thread runs a method that has not proved short.
pub(crate) fn may_be_long() -> bool {
    MAY_BE_LONG.get()
}

/// Lets another thread run the task that was just woken, if this one runs a method that may take long.
///
/// tokio keeps the task that was woken last for the current thread. Spawning one more task releases it.
#[doc(hidden)]
pub fn release_woken_task() {
    if MAY_BE_LONG.get() && workers() > 1 {
        runtime::spawn(async {});
    }
}

impl Yielded {
    fn of_this_thread() -> Arc<Self> {
        let yielded = Arc::<Self>::default();
        if workers() > 1 {
            let mut threads = lock(&OF_WORKERS);
            threads.retain(|(_, thread)| thread.strong_count() > 0);
            threads.push((Handle::current().id(), Arc::downgrade(&yielded)));
        }
        yielded
    }

    fn wake_all(&self) {
        let mut tasks = mem::take(&mut *lock(&self.0));
        while let Some(task) = tasks.pop() {
            task.wake();
        }
        let mut yielded = lock(&self.0);
        // Reuse the allocation.
        if yielded.capacity() == 0 {
            *yielded = tasks;
        }
    }
}

impl Wake for Yielded {
    fn wake(self: Arc<Self>) {
        self.wake_all();
    }
}

#[cfg(all(test, not(loom)))]
mod tests {
    use std::time::Duration;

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

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn another_thread_goes_on_with_what_has_yielded_before_a_thread_is_kept() {
        for _ in 0..20 {
            let (tell, told) = std::sync::mpsc::channel();
            let keeps_its_thread = tokio::spawn(async move {
                tokio::spawn(async move {
                    yield_now().await;
                    let _ = tell.send(());
                });
                // Wait until the task has yielded, most often on this thread.
                tokio::task::yield_now().await;
                wake_yielded();
                tokio::spawn(async {});
                told.recv_timeout(Duration::from_secs(20))
            });
            assert_eq!(keeps_its_thread.await.unwrap(), Ok(()));
        }
    }
}
