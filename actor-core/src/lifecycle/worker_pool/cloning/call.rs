//! A call on a clone, and the worker that runs it.

use std::{
    any::Any,
    future::poll_fn,
    mem,
    pin::pin,
    sync::{Arc, OnceLock, Weak},
    task::Poll,
};

use actor_wire::drop_safely;

use super::calls::{Calls, CloneTurn};
use crate::{
    ActorSystem, BoxFuture, CallScope,
    call::frame::MethodKind,
    cell::{
        ActorCell, ActorType, AnyActor, AnyWork, CellCore, CellState, Job, JobHead, Remains, StateOwner,
        access::{Access, Borrowed, Held, no_state},
        nothing,
    },
    lifecycle::{
        options::CellOptions,
        worker_pool::{turn::compute, workers::queue},
    },
    scheduler::budget::{return_without_budget, without_budget},
    system::SharedContext,
};

/// Queues `job` at the worker of `turn`, which runs it on `clone`.
pub(super) fn run_on_clone<S: ActorSystem>(mut job: Box<Job<S>>, clone: Box<CellState<S>>, turn: CloneTurn<S>) {
    // The clone serves one call, so the worker has nothing to interleave.
    let kind = if job.head.kind == MethodKind::Sync { MethodKind::Sync } else { MethodKind::Async };
    let head = JobHead { method: job.head.method, kind, call: job.head.call.take() };
    let worker = turn.worker.clone();
    let clone = Cloned(Access::Alone(Held::new(clone)));
    queue(&worker, Job::new(head, Some(OnClone { job, clone, turn })));
}

/// Returns a worker, which has the id of its front.
pub(super) fn new_worker<S: ActorSystem>(
    front: &ActorCell<S>,
    worker_type: &'static ActorType<S>,
    calls: &Arc<Calls<S>>,
) -> Arc<ActorCell<S>> {
    let core = CellCore::new(front.id.clone(), front.system.clone());
    let owner = Arc::new(PartOfServer { front: front.me.clone(), calls: Arc::downgrade(calls) });
    ActorCell::spawn(core, worker_type, CellOptions::plain(), Some(owner), &mut |_| {
        Some(CellState::new(Box::new(WorkerState { scope: None, shared: OnceLock::new() })))
    })
}

/// The owner of a worker. It reports the ids of the worker's calls to the server.
struct PartOfServer<S: ActorSystem> {
    front: Weak<ActorCell<S>>,
    calls: Weak<Calls<S>>,
}

impl<S: ActorSystem> StateOwner<S> for PartOfServer<S> {
    fn is_part(&self) -> bool {
        true
    }

    fn server_address(&self) -> Option<usize> {
        Some(self.front.as_ptr().addr())
    }

    fn belongs_to_pool(&self) -> bool {
        true
    }

    fn front(&self) -> Option<Arc<ActorCell<S>>> {
        self.front.upgrade()
    }

    fn call_was_opened(&self, call: u64) {
        if let Some(calls) = self.calls.upgrade() {
            calls.open(call);
        }
    }
}

/// The work of a worker. The fields are dropped in this order, however the call has ended.
struct OnClone<S: ActorSystem> {
    job: Box<Job<S>>,
    clone: Cloned<S>,
    turn: CloneTurn<S>,
}

impl<S: ActorSystem> AnyWork<S> for Option<OnClone<S>> {
    fn run(&mut self, worker: &mut dyn AnyActor<S>) {
        let Some(mut call) = self.take() else { return };
        let clone = call.clone.enter(worker);
        compute(&call.turn.worker.system, &mut || without_budget(|| call.job.work.run(clone)));
        call.turn.has_returned = true;
    }

    fn begin<'a>(&mut self, worker: &'a mut Access<S>) -> BoxFuture<'a, ()> {
        let (Some(mut call), Access::Alone(worker)) = (self.take(), worker) else { return nothing() };
        let clone = call.clone.enter(worker.actor());
        // A method that interleaves expects a share of its state, although nothing else uses this clone.
        if call.job.head.kind == MethodKind::Shared
            && let Some(method) = call.job.head.method
            && let Some(entry) = call.turn.worker.entry(method)
            && let Some(make_lend) = entry.lend
            && let Some(lend) = make_lend()
        {
            call.clone = Cloned(Access::Shared(Borrowed { lent: lend.0(clone), context: None }));
        }
        Box::pin(async move {
            let OnClone { job, clone, turn } = &mut call;
            // A `fn` of a reentrant actor runs within `begin`.
            let mut method = pin!(async {
                if let Some(method) = return_without_budget(|| job.work.begin(&mut clone.0)) {
                    method.await;
                }
            });
            poll_fn(|cx| {
                let mut polled = Poll::Pending;
                compute(&turn.worker.system, &mut || polled = method.as_mut().poll(cx));
                if polled.is_ready() {
                    turn.has_returned = true
                } else {
                    turn.waits()
                }
                polled
            })
            .await;
        })
    }
}

/// The clone of the server on which one call runs.
struct Cloned<S: ActorSystem>(Access<S>);

impl<S: ActorSystem> Cloned<S> {
    /// Returns the clone, whose context now describes the call that has begun on `worker`.
    fn enter(&mut self, worker: &mut dyn AnyActor<S>) -> &mut dyn AnyActor<S> {
        let (Access::Alone(clone), Some(WorkerState::<S> { scope, .. })) =
            (&mut self.0, (worker as &mut dyn Any).downcast_mut())
        else {
            no_state()
        };
        clone.actor().set_scope(scope.take());
        clone.actor()
    }
}

impl<S: ActorSystem> Drop for Cloned<S> {
    fn drop(&mut self) {
        match mem::replace(&mut self.0, Access::Alone(Held::EMPTY)) {
            Access::Alone(clone) => drop(CellState::end(clone.into_state())),
            Access::Shared(clone) => drop_safely(clone),
        }
    }
}

/// The state of a worker. It only passes the scope of each call on to that call's clone.
struct WorkerState<S: ActorSystem> {
    scope: Option<CallScope>,
    shared: OnceLock<Arc<SharedContext<S>>>,
}

impl<S: ActorSystem> AnyActor<S> for WorkerState<S> {
    fn set_scope(&mut self, scope: Option<CallScope>) {
        self.scope = scope;
    }

    fn shared(&self) -> &OnceLock<Arc<SharedContext<S>>> {
        &self.shared
    }

    fn clear(&mut self) -> Remains {
        self.scope = None;
        self.shared = OnceLock::new();
        Remains::Nothing
    }
}
