//! The work of a task that has found no free worker. The task lends it to the queue, and waits for its return.
//!
//! The work keeps the waker of its task wherever it is polled, and ends with that task at the end of the runtime.

use std::{
    mem,
    sync::{Arc, Mutex},
    task::{Context, Poll, Waker},
};

use actor_wire::lock;

use crate::{BoxFuture, catch_panic};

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
