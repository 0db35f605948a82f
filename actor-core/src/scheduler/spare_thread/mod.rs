//! Keeps one worker of the runtime for connections and timers, while pools and cloned servers compute or block.
//!
//! Their tasks may take all workers but one. A task that would take the last one lends its work to a queue instead
//! (`loan.rs`). From there the work returns to a worker that has become free, or an *added thread* polls it (`queue.rs`).
//! An added thread goes on until the queue is empty, so a busy period pays for it once.
//!
//! Few added threads are enough to use all cores. More are added only in place of those that block (`added.rs`).
//! The methods that have work share them evenly (`lines.rs`). Time alone cannot tell blocking from computing: a thread for each
//! standstill of one queue is too few for calls that block briefly, and too many for long computations.

mod added;
mod lines;
mod loan;
mod queue;

use std::{
    borrow::Cow,
    future::poll_fn,
    sync::Arc,
    task::{Poll, ready},
};

use actor_wire::assumptions::tokio::is_worker;

pub(super) use self::queue::SpareThread;
use self::{loan::Lender, queue::Polled};
use super::{actor_runtime::ActorRuntime, pool::PoolRuntime, turns::LineId};
use crate::{ActorSystem, BoxFuture, Settings};

/// Returns a task that runs `work`, but not on the last worker of its runtime. There it waits in `line`.
pub(crate) fn keep_spare<S: ActorSystem>(
    system: S,
    work: BoxFuture<'static, ()>,
    line: LineId,
) -> BoxFuture<'static, ()> {
    let runtime = system.settings().pool.as_ref().and_then(|pool| pool.runtime.get());
    if runtime.is_some_and(|runtime| runtime.spare_thread.is_none()) {
        return work;
    }
    let mut own_work = Some(work);
    let mut lent_work: Option<Lender> = None;
    Box::pin(poll_fn(move |cx| {
        if let Some(lender) = &lent_work {
            own_work = ready!(lender.poll_return(cx.waker()));
            lent_work = None;
        }
        let Some(work) = own_work.take() else { return Poll::Ready(()) };
        let polled = match spare_thread_of(system.settings()) {
            Some(spare_thread) => spare_thread.poll(&system, work, line, cx),
            None => Polled::of(work, cx),
        };
        match polled {
            Polled::Ended => return Poll::Ready(()),
            Polled::Pending(work) => own_work = Some(work),
            Polled::Lent(lender) => lent_work = Some(lender),
        }
        Poll::Pending
    }))
}

/// Returns `None` if the runtime of this task has no workers, or if the task is in a `LocalSet`.
fn spare_thread_of(settings: &Settings) -> Option<Cow<'_, Arc<SpareThread>>> {
    match &settings.pool {
        Some(pool) => pool.runtime.get_or_init(PoolRuntime::current).spare_thread.as_ref().map(Cow::Borrowed),
        None if is_worker() => ActorRuntime::current()?.spare_thread.clone().map(Cow::Owned),
        None => None,
    }
}
