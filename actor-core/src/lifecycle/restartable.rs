//! An actor whose state can be replaced. Supervisors hold their children this way.

use std::{
    fmt,
    future::poll_fn,
    sync::{Arc, Weak},
    task::{Context as TaskContext, Poll},
    time::Duration,
};

use super::{
    construct::{Building, build_with},
    hooks::{self, StartCell},
    options::SpawnOptions,
    restart_state::RestartState,
    spawn::UnstartedActor,
    start_gate::{StartGate, StartStage, start_held},
};
use crate::{
    ActorRef, ActorSystem, BoxFuture, CallError, Context, DistributedActor, Exit, ExitReason, FailureOf, Local,
    Outcome, Spawn, SpawnSystem, SystemError, Terminated, WeakLocal,
    call::{CallOptions, enqueue::Stop},
    cell::actor_cell::{ActorCell, CellState},
    scheduler::dispatcher::Dispatcher,
    system::{AnyLocalActor, LocalActor},
};

/// An actor that can be restarted with a new state when the old one has ended.
///
/// References stay valid across a restart, and calls wait in the mailbox meanwhile. A call whose method panicked fails
/// with `Panicked`. Dropping this handle ends the actor at once.
pub struct RestartableActor<A: DistributedActor> {
    cell: Arc<ActorCell<A>>,
    /// Filled when the current state has started.
    started: Option<Arc<StartCell>>,
    /// Set while the first state may not start yet, or may not take calls.
    gate: Option<Arc<StartGate>>,
}

impl<A: DistributedActor> RestartableActor<A>
where
    A::System: SpawnSystem,
{
    /// Starts an actor on this system, and waits until it has started.
    ///
    /// # Errors
    /// Fails like [`SpawnSystem::spawn_on`].
    ///
    /// # Cancel safety
    /// If the future is dropped before it completes, no actor remains.
    pub async fn start<E: Send + 'static>(
        system: &A::System,
        spawn: &Spawn<A, E>,
        options: SpawnOptions<A>,
    ) -> Result<Self, CallError<E, FailureOf<A>>> {
        let (context, assigned) = UnstartedActor::<A>::new(system).into_parts();
        let (actor, context) = construct(system, spawn, context, options.dispatcher.as_ref()).await?;
        Self::start_made(UnstartedActor::from_parts(context, assigned), actor, options).await
    }

    /// Starts an actor that `make` creates on this system, and waits until it has started.
    ///
    /// `make` has as much time as a call, and may capture values that cannot be sent to another node. Errors show
    /// `name` in place of a constructor's name.
    ///
    /// # Errors
    /// Fails with the error of `make`, or with [`SystemError::Panicked`], [`SystemError::Deadline`] or
    /// [`SystemError::StartFailed`].
    ///
    /// # Cancel safety
    /// If the future is dropped before it completes, no actor remains.
    pub async fn start_with<E: Send + 'static>(
        system: &A::System,
        name: &'static str,
        make: BoxFuture<'static, Result<A, E>>,
        options: SpawnOptions<A>,
    ) -> Result<Self, CallError<E, FailureOf<A>>> {
        let (context, assigned) = UnstartedActor::<A>::new(system).into_parts();
        let (actor, context) = construct_with(system, name, make, context, options.dispatcher.as_ref()).await?;
        Self::start_made(UnstartedActor::from_parts(context, assigned), actor, options).await
    }

    async fn start_made<E>(
        unstarted: UnstartedActor<A>,
        actor: A,
        options: SpawnOptions<A>,
    ) -> Result<Self, CallError<E, FailureOf<A>>> {
        let restart_state = Arc::new(RestartState::new(options.is_supervised));
        let mut this =
            Self { cell: unstarted.spawn_cell(actor, options, Some(restart_state)), started: None, gate: None };
        this.start_job(None);
        this.has_started().await.map_err(|reason| start_failed(&reason))?;
        Ok(this)
    }

    /// Creates an actor on this system that does not start yet.
    ///
    /// The actor can be referred to already. Calls wait in its mailbox until it has [begun](Self::begin) and is
    /// [opened](Self::open).
    ///
    /// # Errors
    /// Fails like [`SpawnSystem::spawn_on`].
    ///
    /// # Cancel safety
    /// If the future is dropped before it completes, no actor remains.
    pub async fn build<E: Send + 'static>(
        system: &A::System,
        spawn: &Spawn<A, E>,
        options: SpawnOptions<A>,
    ) -> Result<Self, CallError<E, FailureOf<A>>> {
        let (context, assigned) = UnstartedActor::<A>::new(system).into_parts();
        let (actor, context) = construct(system, spawn, context, options.dispatcher.as_ref()).await?;
        Ok(Self::held(UnstartedActor::from_parts(context, assigned), actor, options))
    }

    /// Gives the actor a new state, made by `spawn`, once the old one has ended. Waits until the new state has started.
    ///
    /// # Errors
    /// Fails like [`SpawnSystem::spawn_on`]. The actor then stays without a state, and its calls keep waiting.
    ///
    /// # Cancel safety
    /// If the future is dropped before it completes, the actor may stay without a state.
    pub async fn restart<E: Send + 'static>(&mut self, spawn: &Spawn<A, E>) -> Result<(), CallError<E, FailureOf<A>>> {
        let context = self.next_context().await.map_err(|reason| start_failed(&reason))?;
        let (actor, context) = construct(&self.cell.system, spawn, context, self.cell.dispatcher()).await?;
        self.restart_made(actor, context).await
    }

    /// Gives the actor a new state, made by `make`, once the old one has ended. Waits until the new state has started.
    ///
    /// `name` and `make` are used as in [`start_with`](Self::start_with).
    ///
    /// # Errors
    /// Fails like [`start_with`](Self::start_with). The actor then stays without a state, and its calls keep waiting.
    ///
    /// # Cancel safety
    /// If the future is dropped before it completes, the actor may stay without a state.
    pub async fn restart_with<E: Send + 'static>(
        &mut self,
        name: &'static str,
        make: BoxFuture<'static, Result<A, E>>,
    ) -> Result<(), CallError<E, FailureOf<A>>> {
        let context = self.next_context().await.map_err(|reason| start_failed(&reason))?;
        let (actor, context) = construct_with(&self.cell.system, name, make, context, self.cell.dispatcher()).await?;
        self.restart_made(actor, context).await
    }

    /// Waits until the old state has ended, and returns the context of the next one.
    async fn next_context(&self) -> Result<Context<A>, ExitReason> {
        self.within_limit(self.vacant()).await?;
        let me = WeakLocal(Arc::downgrade(&self.cell) as Weak<dyn LocalActor<A>>);
        Ok(Context::new(self.cell.system.clone(), self.cell.id.clone(), me))
    }

    async fn restart_made<E>(&mut self, actor: A, context: Context<A>) -> Result<(), CallError<E, FailureOf<A>>> {
        if let Some(restart_state) = self.cell.restart_state() {
            restart_state.occupy();
        }
        self.cell.mailbox.revive();
        self.start_job(Some(CellState::new(actor, context)));
        self.has_started().await.map_err(|reason| start_failed(&reason))
    }

    /// Turns the value `actor` into a restartable actor, without a constructor. Does not wait until it has started.
    #[must_use]
    pub fn of(system: &A::System, actor: A, options: SpawnOptions<A>) -> Self {
        let restart_state = Arc::new(RestartState::new(options.is_supervised));
        let cell = UnstartedActor::<A>::new(system).spawn_cell(actor, options, Some(restart_state));
        let mut this = Self { cell, started: None, gate: None };
        this.start_job(None);
        this
    }

    /// Turns the value `actor` into a restartable actor that does not start yet, as with [`build`](Self::build).
    #[must_use]
    pub fn build_of(system: &A::System, actor: A, options: SpawnOptions<A>) -> Self {
        Self::held(UnstartedActor::new(system), actor, options)
    }

    fn held(unstarted: UnstartedActor<A>, actor: A, options: SpawnOptions<A>) -> Self {
        let restart_state = Arc::new(RestartState::new(options.is_supervised));
        let cell = unstarted.spawn_cell(actor, options, Some(restart_state));
        let (gate, started) = (Arc::new(StartGate::new()), Arc::new(StartCell::new()));
        LocalActor::<A>::notify(&*cell, start_held(gate.clone(), started.clone()));
        Self { cell, started: Some(started), gate: Some(gate) }
    }

    /// Starts an actor that was built, and waits until it has started. Calls still wait.
    ///
    /// # Errors
    /// Returns the exit reason if the actor has ended instead.
    ///
    /// # Cancel safety
    /// If the future is dropped before it completes, the actor continues to start.
    pub async fn begin(&mut self) -> Result<(), ExitReason> {
        if let Some(gate) = &self.gate {
            gate.go(StartStage::Started);
        }
        self.has_started().await
    }

    /// Lets an actor that was built take calls, as soon as it has started.
    pub fn open(&mut self) {
        if let Some(gate) = self.gate.take() {
            gate.go(StartStage::Open);
        }
    }

    /// Returns a reference to the actor.
    #[must_use]
    pub fn actor_ref(&self) -> ActorRef<A> {
        ActorRef::of_local(Local(self.cell.clone() as Arc<dyn LocalActor<A>>))
    }

    /// Makes calls fail while the actor is without a state.
    ///
    /// This affects the calls that wait in its mailbox, and all calls until it has a new state. They fail with
    /// `ActorStopped`, marked as not executed. Does nothing while the actor has a state.
    pub fn refuse_calls(&self) {
        self.cell.refuse_while_vacant();
    }

    /// Waits until the actor is without a state, and returns the exit reason. Returns at once if it already is.
    pub async fn vacant(&self) -> ExitReason {
        poll_fn(|cx| self.poll_vacant(cx)).await
    }

    /// Returns what the ended state has requested with `ctx.want_restart(..)`, or `None` if it has requested nothing.
    #[must_use]
    pub fn wants_restart(&self) -> Option<bool> {
        self.cell.restart_state()?.wants_restart()
    }

    /// Polls for the same event as [`vacant`](Self::vacant). Only the task that polled last is woken.
    pub fn poll_vacant(&self, cx: &mut TaskContext<'_>) -> Poll<ExitReason> {
        match self.cell.restart_state() {
            Some(restart_state) => restart_state.poll_vacant(cx.waker()),
            None => Poll::Pending,
        }
    }

    /// Asks the actor to stop in order when its running method has ended.
    ///
    /// An actor that has not begun to start ends at once. An actor that does not take calls yet never will.
    pub fn stop(&self) {
        let Some(gate) = &self.gate else { return AnyLocalActor::stop(&*self.cell, Stop::AfterCurrent) };
        if gate.stage() < StartStage::Started {
            return self.kill();
        }
        AnyLocalActor::stop(&*self.cell, Stop::AfterCurrent);
        gate.go(StartStage::Open);
    }

    /// Asks the actor to stop in order, with `reason` as its exit reason. Linked actors receive this reason.
    pub fn stop_because(&self, reason: ExitReason) {
        self.cell.links().stop_because(reason);
    }

    /// Cancels the running method at its next await, and drops the state without further calls.
    pub fn kill(&self) {
        AnyLocalActor::stop(&*self.cell, Stop::Now);
    }

    /// Ends the actor forever. Waiting calls fail, and watchers of the actor are notified.
    pub fn end(&self, how: Terminated) {
        self.cell.end_for_ever(how);
    }

    /// Queues the job that starts the actor ahead of all others, or runs it with the new state. An actor without an
    /// `#[on_start]` method has started at once.
    fn start_job(&mut self, state: Option<Box<CellState<A>>>) {
        if !A::HAS_ON_START {
            return state.into_iter().for_each(|state| self.cell.occupy(state, None));
        }
        let cell = Arc::new(StartCell::new());
        let job = hooks::start_telling(cell.clone());
        self.started = Some(cell);
        match state {
            Some(state) => self.cell.occupy(state, Some(job.into())),
            None => LocalActor::<A>::notify(&*self.cell, job),
        }
    }

    /// Waits until the current state has started, or has ended instead.
    async fn has_started(&mut self) -> Result<(), ExitReason> {
        let Some(started) = self.started.take() else { return Ok(()) };
        let started = poll_fn(|cx| {
            let vacant = self.poll_vacant(cx);
            // Checked last: the actor may have started and, by a call that had waited for this, ended since.
            match started.poll(cx.waker()) {
                Poll::Ready(Ok(())) => Poll::Ready(Ok(())),
                // After a panic, the exit reason comes from the vacancy.
                _ => vacant.map(Err),
            }
        });
        self.within_limit(started).await.unwrap_or_else(|late| {
            self.kill();
            Err(late)
        })
    }

    /// Returns the output of `future`, within a time limit.
    ///
    /// Other actors of the dispatcher may keep this actor from its turn, or it may block its own thread. The limit is the
    /// time of a call plus that of a hook.
    async fn within_limit<T>(&self, future: impl Future<Output = T>) -> Result<T, ExitReason> {
        let settings = self.cell.system.settings();
        let limit = settings.call_timeout.saturating_add(settings.hook_time_max);
        hooks::within_limit(&self.cell.system, limit, future).await.ok_or_else(|| {
            let why = match self.cell.dispatcher() {
                Some(_) => "its dispatcher was busy for too long",
                None => "it blocks its thread",
            };
            ExitReason::new(Exit::StartFailed, why)
        })
    }
}

async fn construct<A: DistributedActor, E: Send + 'static>(
    system: &A::System,
    spawn: &Spawn<A, E>,
    context: Context<A>,
    dispatcher: Option<&Dispatcher>,
) -> Result<(A, Context<A>), CallError<E, FailureOf<A>>>
where
    A::System: SpawnSystem,
{
    let call = spawn.open(system).map_err(failed)?;
    let timeout = call.timeout;
    let mut encoder = ActorSystem::make_invocation_encoder(system);
    spawn.record(&mut encoder).map_err(CallError::System)?;
    let decoder = system.reread(encoder).map_err(CallError::System)?;
    let building = spawn.build(decoder, call.open(), context);
    built_in(dispatcher, system, building, timeout).await
}

async fn construct_with<A: DistributedActor, E: Send + 'static>(
    system: &A::System,
    name: &'static str,
    make: BoxFuture<'static, Result<A, E>>,
    context: Context<A>,
    dispatcher: Option<&Dispatcher>,
) -> Result<(A, Context<A>), CallError<E, FailureOf<A>>> {
    let opened = CallOptions::default().open(system).map_err(failed)?;
    let timeout = opened.timeout;
    built_in(dispatcher, system, build_with(name, make, opened, context), timeout).await
}

fn failed<E, F: From<SystemError>>(error: SystemError) -> CallError<E, F> {
    CallError::System(error.into())
}

/// Waits for the actor that `building` makes, on the dispatcher if there is one. The dispatcher may have no turn for it
/// before the deadline.
async fn built_in<A: DistributedActor, E: Send + 'static>(
    dispatcher: Option<&Dispatcher>,
    system: &A::System,
    building: Building<A, E>,
    timeout: Duration,
) -> Result<(A, Context<A>), CallError<E, FailureOf<A>>> {
    match dispatcher {
        Some(dispatcher) => match hooks::within_limit(system, timeout, dispatcher.run(system, building)).await {
            Some(built) => built.unwrap_or_else(|error| Err(failed(error))),
            None => Err(failed(SystemError::Deadline { after: timeout, outcome: Outcome::Unknown })),
        },
        None => building.await,
    }
}

fn start_failed<E, F: From<SystemError>>(reason: &ExitReason) -> CallError<E, F> {
    CallError::System(SystemError::StartFailed { why: reason.to_string().into() }.into())
}

impl<A: DistributedActor> Drop for RestartableActor<A> {
    fn drop(&mut self) {
        self.cell.end_for_ever(Terminated::Stopped);
    }
}

impl<A: DistributedActor> fmt::Debug for RestartableActor<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "RestartableActor({})", self.cell.id)
    }
}
