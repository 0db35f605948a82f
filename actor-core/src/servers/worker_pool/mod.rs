//! Pools: several workers behind one reference.
//!
//! The reference leads to the pool's *front*: a cell with the workers' methods and the one queue, whose state is the
//! workers (`front.rs`). It runs no job itself, but hands each one to a worker that is free (`workers.rs`, `roster.rs`). The job
//! takes a *turn* along, which frees the worker when it is dropped (`turn.rs`). Each worker is an ordinary actor whose state
//! is replaced when it ends.
//!
//! A call with a condition waits in the front's mailbox, where each worker looks for it between its jobs.
//!
//! `servers/cloning/` is the pool that grows with its calls.

mod front;
mod load;
mod roster;
mod turn;
mod workers;

use std::{
    fmt,
    marker::PhantomData,
    sync::{Arc, Mutex, atomic::Ordering::Relaxed},
};

use self::{
    front::{Front, stop_workers},
    workers::{AnyFactory, OnStarted},
};
use crate::{
    ActorRef, ActorSystem, Callable, Context, DistributedActor, Local, WeakLocal,
    cell::{ActorCell, ActorType, CellCore, CellState, Job, access::TypedActor, options::CellOptions},
    lifecycle::{
        hooks::{run_start, unattended},
        options::SpawnOptions,
        restart_state::RestartState,
        start_gate::StartGate,
    },
    system::StopHookForm,
};

/// Spawns `workers` actors on `system`, behind one reference with one queue. Each call goes to a worker that is free.
///
/// This is for actor systems of your own. The usual way is `Node::spawn_pool`, which describes it.
///
/// # Panics
/// If `workers` is 0.
#[must_use = "a pool ends when the last reference to it is dropped"]
#[track_caller]
pub fn spawn_pool<A: DistributedActor>(
    system: &A::System,
    workers: usize,
    factory: impl Fn() -> A + Send + Sync + 'static,
) -> ActorRef<A> {
    WorkerFactory::new(workers, factory).spawn(system)
}

/// Spawns a [pool](spawn_pool) with `options` in place of the system's defaults.
///
/// This is for actor systems of your own. The usual way is `Node::spawn_pool_with`, which describes it.
///
/// # Panics
/// If `workers` is 0, or the pool cannot obey one of the options.
#[must_use = "a pool ends when the last reference to it is dropped"]
#[track_caller]
pub fn spawn_pool_with<A: DistributedActor>(
    system: &A::System,
    workers: usize,
    factory: impl Fn() -> A + Send + Sync + 'static,
    options: SpawnOptions<A>,
) -> ActorRef<A> {
    options.assert_unsupervised();
    #[allow(clippy::panic, reason = "a mistake in the program, like a pool without workers")]
    if let Err(why) = WorkerFactory::check(&options) {
        panic!("{why}");
    }
    let front = WorkerFactory::new(workers, factory).spawn_cell(system, options.into(), None);
    ActorRef::of_local(Local::of_cell(front))
}

/// The number of a pool's workers, and the function that makes them.
pub struct WorkerFactory<A: Callable> {
    count: usize,
    factory: Arc<dyn AnyFactory<A::System>>,
    actor: PhantomData<fn() -> A>,
}

impl<A: DistributedActor> WorkerFactory<A> {
    /// The type of a front. Conditions and interleaving are left to the workers.
    const FRONT: &'static ActorType<A::System> = &ActorType {
        begin_message: None,
        on_stop: Some(stop_workers),
        stop_hook: StopHookForm { is_async: true, ..StopHookForm::PLAIN },
        has_conditions: false,
        is_reentrant: false,
        needs_drop: true,
        ..*TypedActor::<A>::TYPE
    };

    /// # Panics
    /// If `count` is 0.
    #[track_caller]
    pub fn new(count: usize, make: impl Fn() -> A + Send + Sync + 'static) -> Self {
        assert!(count > 0, "a pool needs at least one worker");
        Self { count, factory: Arc::new(Factory::<A>(Box::new(make))), actor: PhantomData }
    }

    /// Checks that a pool of these workers can obey the options.
    ///
    /// # Errors
    /// Names the option that it cannot obey.
    pub fn check(options: &SpawnOptions<A>) -> Result<(), &'static str> {
        // Any free worker may take a call whose condition has become true.
        if options.concurrency.is_some() && TypedActor::<A>::TYPE.has_conditions {
            return Err("a pool whose methods have `when` cannot have the option `concurrency`; use fewer workers");
        }
        Ok(())
    }

    /// Spawns a pool without a supervisor.
    pub fn spawn(&self, system: &A::System) -> ActorRef<A> {
        ActorRef::of_local(Local::of_cell(self.spawn_cell(system, CellOptions::plain(), None)))
    }

    /// Spawns a pool, and returns its front. The gate of a supervised pool learns when all workers have started.
    pub(crate) fn spawn_cell(
        &self,
        system: &A::System,
        options: CellOptions<A::System>,
        supervised: Option<(Arc<RestartState>, Arc<StartGate>)>,
    ) -> Arc<ActorCell<A::System>> {
        let (restart_state, gate) = supervised.unzip();
        let cell = self.vacant_front(system, options, restart_state);
        // The front is announced once it can be stopped, and before a worker's hook can run.
        Front::occupy(&cell, self.count, self.factory.clone(), gate, &|| self.factory.announce(&cell));
        cell
    }

    /// Creates the front of a pool that has no workers yet.
    pub(crate) fn vacant_front(
        &self,
        system: &A::System,
        options: CellOptions<A::System>,
        restart_state: Option<Arc<RestartState>>,
    ) -> Arc<ActorCell<A::System>> {
        let worker_options = options.of_worker();
        // The front only hands out jobs, which must not wait for a busy dispatcher.
        let options = CellOptions { dispatcher: None, is_blocking: None, ..options };
        let front =
            Arc::new(Front { has_stop_hook: A::HAS_ON_STOP, worker_options, restart_state, workers: Mutex::default() });
        let cell = ActorCell::spawn(self.factory.core(system), Self::FRONT, options, Some(front), &mut |_| None);
        cell.listeners().hook_only_stops_others.store(true, Relaxed);
        cell
    }

    /// Gives the front of a pool new workers.
    pub(crate) fn occupy(&self, front: &ActorCell<A::System>, gate: Option<Arc<StartGate>>) {
        Front::occupy(front, self.count, self.factory.clone(), gate, &|| ());
    }
}

impl<A: Callable> Clone for WorkerFactory<A> {
    fn clone(&self) -> Self {
        Self { count: self.count, factory: self.factory.clone(), actor: PhantomData }
    }
}

impl<A: Callable> fmt::Debug for WorkerFactory<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WorkerFactory").field("count", &self.count).finish_non_exhaustive()
    }
}

/// The only part of a pool that is compiled for each type of worker. The rest uses it as an `AnyFactory`.
struct Factory<A>(Box<dyn Fn() -> A + Send + Sync>);

impl<A: DistributedActor> AnyFactory<A::System> for Factory<A> {
    fn worker_type(&self) -> &'static ActorType<A::System> {
        TypedActor::<A>::TYPE
    }

    fn core(&self, system: &A::System) -> CellCore<A::System> {
        CellCore::new(system.assign_id::<A>(), system.unguarded())
    }

    fn announce(&self, cell: &ActorCell<A::System>) {
        cell.system.actor_ready::<A>(&cell.id, WeakLocal(cell.me.clone(), None));
    }

    fn state(&self, cell: &ActorCell<A::System>) -> Box<CellState<A::System>> {
        TypedActor::state((self.0)(), Context::of_cell(cell))
    }

    fn start_job(&self, on_started: OnStarted) -> Box<Job<A::System>> {
        unattended(move |actor: &mut A, context| {
            Box::pin(async move {
                if run_start(actor, context).await && context.exit_reason().is_none() {
                    on_started();
                }
            })
        })
    }
}
