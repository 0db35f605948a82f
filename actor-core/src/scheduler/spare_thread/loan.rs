//! The work of a task that has found no free worker. The task lends it to the queue, and waits for its return.
//!
//! The work keeps the waker of its task wherever it is polled, and ends with that task at the end of the runtime.

use std::{
    mem,
    sync::Arc,
    task::{Context, Poll, Waker},
};

use crate::{
    BoxFuture, catch_panic,
    cell::sync::{Mutex, lock},
};

/// The task's side of a loan. Dropping it drops the work, at once or after a poll that has begun.
pub(super) struct Lender(Arc<Mutex<Loan>>);

/// The queue's side of a loan.
pub(super) struct LentWork(Arc<Mutex<Loan>>);

struct Loan {
    stage: LoanStage,
    task: Waker,
}

enum LoanStage {
    Queued(BoxFuture<'static, ()>),
    /// An added thread polls the work.
    Running,
    /// The work was woken during that poll, and needs another one.
    RunningAndWoken,
    /// The task takes its work back when it is woken.
    Returned(BoxFuture<'static, ()>),
    Ended,
}

pub(super) fn lend(work: BoxFuture<'static, ()>, task: &Waker) -> (Lender, LentWork) {
    let loan = Arc::new(Mutex::new(Loan { stage: LoanStage::Queued(work), task: task.clone() }));
    (Lender(loan.clone()), LentWork(loan))
}

impl Lender {
    /// Returns the work once it is back, or `None` once it has ended.
    pub(super) fn poll_return(&self, task: &Waker) -> Poll<Option<BoxFuture<'static, ()>>> {
        let mut loan = lock(&self.0);
        loan.task.clone_from(task);
        loan.stage = match mem::replace(&mut loan.stage, LoanStage::Ended) {
            LoanStage::Queued(work) => LoanStage::Queued(work),
            LoanStage::Running | LoanStage::RunningAndWoken => LoanStage::RunningAndWoken,
            LoanStage::Returned(work) => return Poll::Ready(Some(work)),
            LoanStage::Ended => return Poll::Ready(None),
        };
        Poll::Pending
    }
}

impl Drop for Lender {
    fn drop(&mut self) {
        // The work is dropped after the lock, because that runs user code.
        let _stage = mem::replace(&mut lock(&self.0).stage, LoanStage::Ended);
    }
}

impl LentWork {
    /// Lets the task try again, because a worker has become free.
    pub(super) fn give_back(self) {
        let mut loan = lock(&self.0);
        let LoanStage::Queued(work) = mem::replace(&mut loan.stage, LoanStage::Ended) else { return };
        loan.stage = LoanStage::Returned(work);
        let task = loan.task.clone();
        drop(loan);
        task.wake();
    }

    /// Polls the work once. Returns the waker of its task, if that has to end or to go on with the work.
    pub(super) fn poll(self) -> Option<Waker> {
        let mut loan = lock(&self.0);
        let LoanStage::Queued(mut work) = mem::replace(&mut loan.stage, LoanStage::Running) else { return None };
        let task = loan.task.clone();
        drop(loan);
        let polled = catch_panic(|| work.as_mut().poll(&mut Context::from_waker(&task)));
        let is_pending = matches!(polled, Ok(Poll::Pending));
        let mut loan = lock(&self.0);
        match loan.stage {
            LoanStage::Running if is_pending => {
                loan.stage = LoanStage::Returned(work);
                return None;
            }
            LoanStage::RunningAndWoken if is_pending => loan.stage = LoanStage::Returned(work),
            _ => loan.stage = LoanStage::Ended,
        }
        Some(loan.task.clone())
    }
}

#[cfg(all(test, loom))]
mod loom_tests {
    use std::{future::poll_fn, task::Wake};

    use loom::thread;

    use super::*;
    use crate::cell::sync::{AtomicBool, Ordering::SeqCst};

    struct Woken(AtomicBool);

    impl Wake for Woken {
        fn wake(self: Arc<Self>) {
            self.0.store(true, SeqCst);
        }
    }

    /// Polls the work on an added thread, or gives it back.
    fn serve(lent: LentWork, is_polled: bool) {
        if is_polled { actor_wire::wake(lent.poll()) } else { lent.give_back() }
    }

    #[test]
    fn loom_work_that_is_woken_while_it_is_lent_gets_another_poll() {
        for is_polled in [true, false] {
            loom::model(move || {
                let woken = Arc::new(Woken(AtomicBool::new(false)));
                let task = Waker::from(woken.clone());
                let has_event = Arc::new(AtomicBool::new(false));
                let of_work = has_event.clone();
                let work = poll_fn(move |_| if of_work.swap(false, SeqCst) { Poll::Ready(()) } else { Poll::Pending });
                let (lender, lent) = lend(Box::pin(work), &task);
                let queue = thread::spawn(move || serve(lent, is_polled));
                // The event wakes the task, which looks for its work.
                has_event.swap(true, SeqCst);
                let returned = lender.poll_return(&task);
                queue.join().unwrap();
                if returned.is_pending() {
                    assert!(woken.0.load(SeqCst));
                    assert!(lender.poll_return(&task).is_ready());
                }
            });
        }
    }

    #[test]
    fn loom_work_ends_with_its_task_wherever_it_is() {
        for is_polled in [true, false] {
            loom::model(move || {
                let owned = Arc::new(());
                let of_work = owned.clone();
                let work = async move {
                    std::future::pending::<()>().await;
                    drop(of_work);
                };
                let (lender, lent) = lend(Box::pin(work), Waker::noop());
                let loan = lent.0.clone();
                let queue = thread::spawn(move || serve(lent, is_polled));
                drop(lender);
                queue.join().unwrap();
                assert_eq!(Arc::strong_count(&owned), 1);
                drop(loan);
            });
        }
    }
}
