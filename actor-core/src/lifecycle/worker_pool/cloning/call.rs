//! A call on a clone, and the worker that runs it.

use std::{
    any::Any,
    collections::BTreeMap,
    future::poll_fn,
    mem,
    sync::{Arc, Mutex, OnceLock},
    task::{Poll, Waker},
    thread,
};

use actor_wire::{drop_safely, lock, store_waker, wake};

use crate::{
    ActorSystem, BoxFuture, CallScope,
    call::frame::MethodKind,
    cell::{
        ActorCell, ActorType, AnyActor, AnyWork, CellCore, CellState, Job, JobHead, Remains, StateOwner,
        access::{Access, Borrowed, Held, no_state},
        nothing,
    },
    lifecycle::worker_pool::workers::{cell_options, queue},
    scheduler::yielding::may_be_long,
    system::SharedContext,
};

/// Maximum number of calls that run at the same time. Further ones wait in the mailbox.
const RUNNING_MAX: usize = 65_536;
/// Maximum number of workers that are kept for later calls. Each takes less than a kilobyte.
const IDLE_MAX: usize = 1024;

/// The running calls of one server.
pub(super) struct Calls<S: ActorSystem>(Mutex<CallsState<S>>);

struct CallsState<S: ActorSystem> {
    /// The workers, by the numbers of their calls.
    running: BTreeMap<u64, Arc<ActorCell<S>>>,
    idle: Vec<Arc<ActorCell<S>>>,
    front: Option<Waker>,
    /// `false` if the front only has to learn when the last call has ended.
    is_each_end_needed: bool,
    /// `true` from the check of a condition until its method has returned, or reached an await.
    is_condition_in_use: bool,
    /// `true` if a hook or the main task has panicked. That ends the server, as it ends any actor.
    has_failed: bool,
}

/// What the front has to learn of a call, beside its end.
#[derive(Clone, Copy)]
pub(super) struct Watched {
    pub(super) is_hook: bool,
    pub(super) uses_condition: bool,
}

impl<S: ActorSystem> Default for Calls<S> {
    fn default() -> Self {
        let (running, idle, front) = Default::default();
        let (is_each_end_needed, is_condition_in_use, has_failed) = Default::default();
        Self(Mutex::new(CallsState { running, idle, front, is_each_end_needed, is_condition_in_use, has_failed }))
    }
}

impl<S: ActorSystem> Calls<S> {
    /// Has the front woken by whatever happens from now on. Returns `true` if the server has failed.
    pub(super) fn listen(&self, front: &Waker, is_each_end_needed: bool) -> bool {
        let mut state = lock(&self.0);
        state.is_each_end_needed = is_each_end_needed;
        store_waker(&mut state.front, front);
        state.has_failed
    }

    pub(super) fn wake_front(&self) {
        let front = lock(&self.0).front.take();
        wake(front);
    }

    /// Returns the number of the oldest running call. With `is_each_end_needed`, each later end wakes the front.
    pub(super) fn oldest(&self, is_each_end_needed: bool) -> Option<u64> {
        let mut state = lock(&self.0);
        state.is_each_end_needed |= is_each_end_needed;
        let oldest = state.running.first_key_value().map(|(number, _)| *number);
        // The activity ends, and its waker may refer to the front.
        let _front = state.front.take_if(|_| oldest.is_none());
        drop(state);
        oldest
    }

    /// Returns how many more calls may begin.
    pub(super) fn room(&self) -> usize {
        RUNNING_MAX - lock(&self.0).running.len()
    }

    pub(super) fn workers(&self) -> Vec<Arc<ActorCell<S>>> {
        lock(&self.0).running.values().cloned().collect()
    }

    pub(super) fn is_condition_in_use(&self) -> bool {
        lock(&self.0).is_condition_in_use
    }

    pub(super) fn has_failed(&self) -> bool {
        lock(&self.0).has_failed
    }

    /// Has `job` run on `clone`, by an idle worker or a new one.
    pub(super) fn begin(
        self: &Arc<Self>,
        number: u64,
        mut job: Box<Job<S>>,
        clone: Box<CellState<S>>,
        watched: Watched,
        new_worker: &dyn Fn() -> Arc<ActorCell<S>>,
    ) {
        let mut state = lock(&self.0);
        let worker = state.idle.pop().unwrap_or_else(new_worker);
        state.running.insert(number, worker.clone());
        state.is_condition_in_use |= watched.uses_condition;
        drop(state);
        // The clone serves one call, so the worker has nothing to interleave.
        let kind = if job.head.kind == MethodKind::Sync { MethodKind::Sync } else { MethodKind::Async };
        let head = JobHead { method: job.head.method, kind, call: job.head.call.take() };
        let turn = Turn { calls: self.clone(), worker: worker.clone(), number, watched, has_returned: false };
        queue(&worker, Job::new(head, Some(OnClone { job, clone: Cloned(Access::Alone(Held::new(clone))), turn })));
    }
}

/// Returns a worker, which has the id of its front.
pub(super) fn new_worker<S: ActorSystem>(front: &CellCore<S>, worker_type: &'static ActorType<S>) -> Arc<ActorCell<S>> {
    let core = CellCore::new(front.id.clone(), front.system.clone());
    ActorCell::spawn(core, worker_type, cell_options(None), Some(Arc::new(PartOfServer)), &mut |_| {
        Some(CellState::new(Box::new(WorkerState { scope: None, shared: OnceLock::new() })))
    })
}

struct PartOfServer;

impl<S: ActorSystem> StateOwner<S> for PartOfServer {
    fn is_part(&self) -> bool {
        true
    }
}

/// The work of a worker. The fields are dropped in this order, however the call has ended.
struct OnClone<S: ActorSystem> {
    job: Box<Job<S>>,
    clone: Cloned<S>,
    turn: Turn<S>,
}

impl<S: ActorSystem> AnyWork<S> for Option<OnClone<S>> {
    fn run(&mut self, worker: &mut dyn AnyActor<S>) {
        let Some(mut call) = self.take() else { return };
        let clone = call.clone.enter(worker);
        call.turn.compute(&mut || call.job.work.run(clone));
        call.turn.has_returned = true;
    }

    fn begin<'a>(&mut self, worker: &'a mut Access<S>) -> BoxFuture<'a, ()> {
        let (Some(mut call), Access::Alone(worker)) = (self.take(), worker) else { return nothing() };
        let clone = call.clone.enter(worker.actor());
        let method = call.job.head.method.filter(|_| call.job.head.kind == MethodKind::Shared);
        if let Some(lend) = method.and_then(|method| call.turn.worker.entry(method)?.lend?()) {
            call.clone = Cloned(Access::Shared(Borrowed { lent: lend.0(clone), context: None }));
        }
        Box::pin(async move {
            let OnClone { job, clone, turn } = &mut call;
            let mut method = job.work.begin(&mut clone.0);
            poll_fn(|cx| {
                let mut polled = Poll::Pending;
                turn.compute(&mut || polled = method.as_mut().poll(cx));
                turn.has_returned = polled.is_ready();
                turn.release_condition();
                polled
            })
            .await;
        })
    }
}

/// The clone of one call.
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

/// The place of a call among those that run. Dropping this frees its worker.
struct Turn<S: ActorSystem> {
    calls: Arc<Calls<S>>,
    worker: Arc<ActorCell<S>>,
    number: u64,
    watched: Watched,
    has_returned: bool,
}

impl<S: ActorSystem> Turn<S> {
    fn compute(&self, run: &mut dyn FnMut()) {
        self.worker.system.compute(may_be_long(), run);
    }

    fn release_condition(&mut self) {
        if mem::take(&mut self.watched.uses_condition) {
            lock(&self.calls.0).is_condition_in_use = false;
            self.calls.wake_front();
        }
    }
}

impl<S: ActorSystem> Drop for Turn<S> {
    fn drop(&mut self) {
        self.release_condition();
        let mut state = lock(&self.calls.0);
        let was_full = state.running.len() == RUNNING_MAX;
        // After a panic, the worker is about to end.
        let worker = state.running.remove(&self.number).filter(|_| self.has_returned && state.idle.len() < IDLE_MAX);
        state.idle.extend(worker);
        state.has_failed |= self.watched.is_hook && !self.has_returned && thread::panicking();
        let is_news = state.is_each_end_needed || was_full || state.has_failed || state.running.is_empty();
        let front = state.front.take_if(|_| is_news);
        drop(state);
        wake(front);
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
        (self.scope, self.shared) = (None, OnceLock::new());
        Remains::Nothing
    }
}
