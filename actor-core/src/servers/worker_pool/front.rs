//! The *front* of a pool: the cell that the pool's references lead to. It is busy for as long as the pool has calls,
//! and so is drained, stopped and restarted like any actor.

use std::{
    any::Any,
    pin::Pin,
    sync::{Arc, Mutex, OnceLock, Weak},
    task::{Context, Poll, ready},
};

use actor_wire::lock;

use super::workers::{AnyFactory, Workers};
use crate::{
    ActorSystem, BoxFuture, CallScope, ExitReason,
    cell::{
        ActorCell, AnyActor, CellState, JobEnd, PendingMethod, Remains, StateOwner, access::no_state, enqueue::Stop,
        options::CellOptions,
    },
    context::waits::Waits,
    lifecycle::{restart_state::RestartState, start_gate::StartGate},
    system::SharedContext,
};

/// The owner of a pool's front. It outlives the pool's end, so it holds nothing of the user's.
pub(super) struct Front<S: ActorSystem> {
    pub(super) has_stop_hook: bool,
    pub(super) worker_options: CellOptions<S>,
    /// Set for a supervised pool.
    pub(super) restart_state: Option<Arc<RestartState>>,
    /// The workers of the present state.
    pub(super) workers: Mutex<Weak<Workers<S>>>,
}

impl<S: ActorSystem> Front<S> {
    /// Gives a front new workers, calls `before_start`, and starts them. The gate learns when all of them have started.
    pub(crate) fn occupy(
        cell: &ActorCell<S>,
        count: usize,
        factory: Arc<dyn AnyFactory<S>>,
        gate: Option<Arc<StartGate>>,
        before_start: &dyn Fn(),
    ) {
        let Some(this) = cell.owner().and_then(|owner| (owner as &dyn Any).downcast_ref::<Self>()) else { return };
        let workers = Workers::new(cell, count, factory, &this.worker_options, gate);
        *lock(&this.workers) = Arc::downgrade(&workers);
        let state = FrontState { workers: Some(workers.clone()), shared: OnceLock::new() };
        cell.occupy(CellState::new(Box::new(state)), None);
        before_start();
        for worker in 0..count {
            workers.replace(worker, None);
        }
    }
}

impl<S: ActorSystem> StateOwner<S> for Front<S> {
    fn may_return(&self) -> bool {
        self.restart_state.as_deref().is_some_and(StateOwner::<S>::may_return)
    }

    fn is_supervised(&self) -> bool {
        self.restart_state.as_deref().is_some_and(StateOwner::<S>::is_supervised)
    }

    fn state_has_ended(&self, cell: &ActorCell<S>, reason: &ExitReason) -> bool {
        self.restart_state.as_deref().is_some_and(|restarts| restarts.state_has_ended(cell, reason))
    }

    fn is_vacant(&self) -> bool {
        self.restart_state.as_deref().is_some_and(StateOwner::<S>::is_vacant)
    }

    fn restarter(&self) -> Option<Arc<Waits>> {
        self.restart_state.as_deref().and_then(StateOwner::<S>::restarter)
    }

    fn wake_workers(&self) {
        let Some(workers) = lock(&self.workers).upgrade() else { return };
        for worker in workers.cells.iter() {
            worker.wake_running();
        }
    }

    fn hides_stop_hook(&self) -> bool {
        !self.has_stop_hook
    }

    fn belongs_to_pool(&self) -> bool {
        true
    }

    fn workers(&self) -> usize {
        let workers = lock(&self.workers).upgrade();
        workers.map_or(0, |workers| workers.cells.len())
    }

    fn free_places(&self, front: &ActorCell<S>) -> usize {
        let workers = lock(&self.workers).upgrade();
        workers.map_or(0, |workers| workers.free_places(front))
    }

    /// Without a limit of concurrency, a worker's call of its own pool is like any other.
    fn has_handed_out(&self, call: u64) -> bool {
        if self.worker_options.concurrency.is_none() {
            return false;
        }
        let workers = lock(&self.workers).upgrade();
        workers.is_some_and(|workers| workers.cells.iter().any(|worker| worker.mailbox.runs(call)))
    }

    fn bounds_mailbox(&self) -> bool {
        true
    }

    fn keeps_order(&self) -> bool {
        false
    }

    fn sees_jobs(&self) -> bool {
        true
    }

    fn state_is_needed(&self, _: &ActorCell<S>) {
        let workers = lock(&self.workers).upgrade();
        if let Some(workers) = workers {
            // The roster stays as it is, but each change hands out the jobs that are queued.
            workers.change(|_| ());
        }
    }

    /// Puts the job back into the queue, because only workers run jobs. The `Err` is the activity that serves the
    /// queue. It begins at its first poll, when the jobs that were taken with this one are back, too.
    fn prepare(
        &self,
        cell: &Arc<ActorCell<S>>,
        mut state: Box<CellState<S>>,
    ) -> Result<Box<CellState<S>>, PendingMethod<S>> {
        if let Some(job) = state.first.take() {
            cell.mailbox.put_first(job);
        }
        let workers = FrontState::workers_of(&mut *state.actor);
        Err(Box::pin(PoolActivity { front: cell.clone(), workers, state: Some(state), ended: None }))
    }
}

/// The activity of a front. It lasts until no call is queued or running, or until the workers have ended.
struct PoolActivity<S: ActorSystem> {
    front: Arc<ActorCell<S>>,
    workers: Arc<Workers<S>>,
    state: Option<Box<CellState<S>>>,
    /// Set once the pool stops.
    ended: Option<BoxFuture<'static, ()>>,
}

/// Nothing in it is structurally pinned.
impl<S: ActorSystem> Unpin for PoolActivity<S> {}

impl<S: ActorSystem> Future for PoolActivity<S> {
    type Output = (Box<CellState<S>>, JobEnd);

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let Self { front, workers, state, ended } = &mut *self;
        let end = if front.mailbox.poll_stop_now(cx.waker()) || front.mailbox.is_stopping() {
            if ended.is_none() && !front.may_return() {
                front.refuse_waiting();
            }
            // `poll_stop_now` is called again, because `refuse_waiting` has dropped the waker that it had stored.
            let stop = if front.mailbox.poll_stop_now(cx.waker()) { Stop::Now } else { Stop::AfterCurrent };
            workers.stop(stop);
            let all_ended = ended.get_or_insert_with(|| workers.ended());
            ready!(all_ended.as_mut().poll(cx));
            JobEnd::StoppedNow
        } else {
            ready!(workers.poll_served(front, cx.waker()));
            JobEnd::Done
        };
        state.take().map_or(Poll::Pending, |state| Poll::Ready((state, end)))
    }
}

/// The stop hook of an idle front.
pub(super) fn stop_workers<'a, S: ActorSystem>(actor: &'a mut dyn AnyActor<S>, _: &'a ExitReason) -> BoxFuture<'a, ()> {
    let workers = FrontState::workers_of(actor);
    Box::pin(async move {
        workers.stop(Stop::AfterCurrent);
        workers.ended().await;
    })
}

/// The state of a front. No job runs on it.
struct FrontState<S: ActorSystem> {
    /// `None` once the state has ended.
    workers: Option<Arc<Workers<S>>>,
    shared: OnceLock<Arc<SharedContext<S>>>,
}

impl<S: ActorSystem> FrontState<S> {
    fn workers_of(actor: &mut dyn AnyActor<S>) -> Arc<Workers<S>> {
        let Some(Self { workers: Some(workers), .. }) = (actor as &mut dyn Any).downcast_mut() else { no_state() };
        workers.clone()
    }
}

impl<S: ActorSystem> AnyActor<S> for FrontState<S> {
    fn set_scope(&mut self, _: Option<CallScope>) {}

    fn shared(&self) -> &OnceLock<Arc<SharedContext<S>>> {
        &self.shared
    }

    fn clear(&mut self) -> Remains {
        let Some(workers) = self.workers.take() else { return Remains::Nothing };
        workers.stop(Stop::Now);
        if workers.cells.iter().all(|cell| cell.is_over()) {
            Remains::Nothing
        } else {
            Remains::Workers(workers.ended())
        }
    }
}

impl<S: ActorSystem> Drop for FrontState<S> {
    fn drop(&mut self) {
        self.clear();
    }
}
