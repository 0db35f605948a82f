//! An actor whose state can be replaced. Supervisors hold their children this way.

use std::{
    fmt,
    future::poll_fn,
    marker::PhantomData,
    sync::{Arc, atomic::Ordering::Relaxed},
    task::{Context as TaskContext, Poll},
};

use crate::{
    ActorRef, ActorSystem, AnyLocal, BoxFuture, CallError, Context, DistributedActor, Exit, ExitReason, FailureOf,
    Local, Outcome, Spawn, SpawnSystem, SystemError, Terminated, WeakLocal,
    call::CallOptions,
    cell::{ActorCell, CellCore, Counted, access::TypedActor, enqueue::Stop},
    context::waits::Waits,
    lifecycle::{
        construct::{Construction, for_caller},
        options::SpawnOptions,
        restart_state::RestartState,
        spawn::UnstartedActor,
        start_gate::StartGate,
    },
    scheduler::{deadline::within_limit, dispatcher::Dispatcher},
    servers::worker_pool::WorkerFactory,
};

/// An actor that can be restarted with a new state when the old one has ended.
///
/// References stay valid across a restart, and calls wait in the mailbox meanwhile. A call whose method panicked fails
/// with `Panicked`. Dropping this handle ends the actor at once.
pub struct RestartableActor<A: DistributedActor> {
    cell: Arc<ActorCell<A::System>>,
    actor: PhantomData<fn(A) -> A>,
    restart_state: Arc<RestartState>,
    /// Set while the current state starts, and for one that was held back.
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
        Self::started_by(system, spawn.construction(system)?, options).await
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
        Self::started_by(system, of_function(system, name, make)?, options).await
    }

    /// Runs the constructor, starts its result, and waits until that takes calls.
    async fn started_by<E: Send + 'static>(
        system: &A::System,
        construction: Construction<A, E>,
        options: SpawnOptions<A>,
    ) -> Result<Self, CallError<E, FailureOf<A>>> {
        let mut this = Self::made_by(system, construction, options, Self::open_gate()).await?;
        this.until_open().await?;
        Ok(this)
    }

    /// Runs the constructor, and spawns its result.
    async fn made_by<E: Send + 'static>(
        system: &A::System,
        construction: Construction<A, E>,
        options: SpawnOptions<A>,
        gate: Option<Arc<StartGate>>,
    ) -> Result<Self, CallError<E, FailureOf<A>>> {
        let UnstartedActor { context, assigned } = UnstartedActor::<A>::new(system);
        let (actor, context) = construct(system, construction, context, options.dispatcher.as_ref()).await?;
        Ok(Self::new(UnstartedActor { context, assigned }, actor, options, gate))
    }

    /// Spawns the actor, which starts when its `gate` lets it.
    fn new(unstarted: UnstartedActor<A>, actor: A, options: SpawnOptions<A>, gate: Option<Arc<StartGate>>) -> Self {
        let restart_state = Arc::new(RestartState::new(options.is_supervised));
        let start = gate.clone().map(StartGate::job::<A>);
        let cell = unstarted.spawn_cell(actor, options.for_single_actor(), Some(restart_state.clone()), start);
        Self { cell, actor: PhantomData, restart_state, gate }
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
        Self::made_by(system, spawn.construction(system)?, options, Some(StartGate::closed())).await
    }

    /// Gives the actor a new state, made by `spawn`, once the old one has ended. Waits until the new state has started.
    ///
    /// # Errors
    /// Fails like [`SpawnSystem::spawn_on`]. The actor then stays without a state, and its calls keep waiting.
    ///
    /// # Cancel safety
    /// If the future is dropped before it completes, the actor may stay without a state.
    pub async fn restart<E: Send + 'static>(&mut self, spawn: &Spawn<A, E>) -> Result<(), CallError<E, FailureOf<A>>> {
        self.until_vacant().await?;
        self.restart_by(spawn.construction(&self.cell.system)?).await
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
        self.until_vacant().await?;
        self.restart_by(of_function(&self.cell.system, name, make)?).await
    }

    /// Waits until the old state has ended.
    async fn until_vacant(&self) -> Result<ExitReason, FailureOf<A>> {
        Ok(self.within_limit(self.vacant()).await.map_err(start_failed)?)
    }

    /// Runs the constructor, gives its result to the vacant cell, and waits until that has started.
    async fn restart_by<E: Send + 'static>(
        &mut self,
        construction: Construction<A, E>,
    ) -> Result<(), CallError<E, FailureOf<A>>> {
        let context = Context::of_cell(&self.cell);
        let (actor, context) = construct(&self.cell.system, construction, context, self.cell.dispatcher()).await?;
        // Before the state counts as present, because its constructor may have started inputs.
        self.cell.mailbox.revive();
        self.restart_state.occupy();
        self.gate = Self::open_gate();
        let job = self.gate.clone().map(StartGate::job::<A>).map(Into::into);
        self.cell.occupy(TypedActor::state(actor, context), job);
        Ok(self.until_open().await?)
    }

    /// Starts a pool, and waits until all its workers have started.
    #[doc(hidden)]
    pub async fn start_pool(
        system: &A::System,
        factory: &WorkerFactory<A>,
        options: SpawnOptions<A>,
    ) -> Result<Self, FailureOf<A>> {
        let restart_state = Arc::new(RestartState::new(options.is_supervised));
        let gate = StartGate::opened();
        let cell = factory.spawn_cell(system, options.into(), Some((restart_state.clone(), gate.clone())));
        let mut this = Self { cell, actor: PhantomData, restart_state, gate: Some(gate) };
        this.until_open().await?;
        Ok(this)
    }

    /// Gives a pool new workers once the old ones have ended, and waits until they have started.
    #[doc(hidden)]
    pub async fn restart_pool(&mut self, factory: &WorkerFactory<A>) -> Result<(), FailureOf<A>> {
        self.until_vacant().await?;
        self.restart_state.occupy();
        let gate = self.gate.insert(StartGate::opened()).clone();
        factory.occupy(&self.cell, Some(gate));
        self.until_open().await
    }

    /// Creates an actor without a state. Its calls wait until a restart gives it one.
    #[doc(hidden)]
    #[must_use]
    pub fn reserve(system: &A::System, options: SpawnOptions<A>) -> Self {
        let restart_state = Arc::new(RestartState::vacant(options.is_supervised));
        let core = CellCore::new(system.assign_id::<A>(), system.unguarded());
        let cell = ActorCell::spawn(
            core,
            TypedActor::<A>::TYPE,
            options.for_single_actor(),
            Some(restart_state.clone()),
            &mut |_| None,
        );
        system.actor_ready::<A>(&cell.id, WeakLocal(cell.me.clone(), None));
        Self { cell, actor: PhantomData, restart_state, gate: None }
    }

    /// Creates a pool without workers. Its calls wait until a restart gives it some.
    #[doc(hidden)]
    #[must_use]
    pub fn reserve_pool(system: &A::System, factory: &WorkerFactory<A>, options: SpawnOptions<A>) -> Self {
        let restart_state = Arc::new(RestartState::vacant(options.is_supervised));
        let cell = factory.vacant_front(system, options.into(), Some(restart_state.clone()));
        system.actor_ready::<A>(&cell.id, WeakLocal(cell.me.clone(), None));
        Self { cell, actor: PhantomData, restart_state, gate: None }
    }

    /// Turns the value `actor` into a restartable actor, without a constructor. Does not wait until it has started.
    #[must_use]
    pub fn of(system: &A::System, actor: A, options: SpawnOptions<A>) -> Self {
        Self::new(UnstartedActor::new(system), actor, options, Self::open_gate())
    }

    /// Turns the value `actor` into a restartable actor that does not start yet, as with [`build`](Self::build).
    #[must_use]
    pub fn build_of(system: &A::System, actor: A, options: SpawnOptions<A>) -> Self {
        Self::new(UnstartedActor::new(system), actor, options, Some(StartGate::closed()))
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
            gate.may_start.set();
        }
        self.has_started().await
    }

    /// Lets an actor that was built take calls, as soon as it has started.
    pub fn open(&mut self) {
        if let Some(gate) = &self.gate {
            gate.open();
        }
    }

    /// Returns a reference to the actor.
    #[must_use]
    pub fn actor_ref(&self) -> ActorRef<A> {
        ActorRef::of_local(Local::of_cell(self.cell.clone()))
    }

    /// Makes calls fail while the actor is without a state.
    ///
    /// This affects the calls that wait in its mailbox, and all calls until it has a new state. They fail with
    /// `ActorStopped`, marked as not executed. Does nothing while the actor has a state.
    pub fn refuse_calls(&self) {
        if self.restart_state.awaits_restart() {
            self.cell.refuse_waiting();
        }
    }

    /// Waits until the actor is without a state, and returns the exit reason. Returns at once if it already is.
    pub async fn vacant(&self) -> ExitReason {
        poll_fn(|cx| self.poll_vacant(cx)).await
    }

    /// Returns what the ended state has requested with `ctx.want_restart(..)`, or `None` if it has requested nothing.
    #[must_use]
    pub fn wants_restart(&self) -> Option<bool> {
        self.restart_state.wants_restart()
    }

    /// Returns `true` if the state has been dropped, and its end waits for its children. That wait has its own limit.
    #[doc(hidden)]
    #[must_use]
    pub fn awaits_children(&self) -> bool {
        self.cell.awaits_children()
    }

    /// Returns what the actor waits for.
    #[doc(hidden)]
    #[must_use]
    pub fn waits(&self) -> Arc<Waits> {
        self.cell.waits()
    }

    /// Names the supervisor that restarts the actor. Its queued calls wait for that supervisor while it is down.
    #[doc(hidden)]
    pub fn set_supervisor(&self, supervisor: Arc<Waits>) {
        self.restart_state.set_supervisor(supervisor);
    }

    /// Returns `true` if a method is running, and waits for something. The method under `#[on_stop]` does not count.
    #[doc(hidden)]
    #[must_use]
    pub fn is_in_method(&self) -> bool {
        self.cell.mailbox.has_pending(|_| true)
    }

    /// Returns `true` if the state has panicked or is stopping, or if there is none.
    #[doc(hidden)]
    #[must_use]
    pub fn is_ending(&self) -> bool {
        !self.cell.mailbox.takes_input()
    }

    /// Polls for the same event as [`vacant`](Self::vacant). Only the task that polled last is woken.
    pub fn poll_vacant(&self, cx: &mut TaskContext<'_>) -> Poll<ExitReason> {
        self.restart_state.poll_vacant(cx.waker())
    }

    /// Asks the actor to stop in order when its running method has ended.
    ///
    /// An actor that has not begun to start ends at once. An actor that does not take calls yet never will.
    pub fn stop(&self) {
        if self.gate.as_ref().is_some_and(|gate| !gate.may_start.is_set()) {
            return self.kill();
        }
        self.cell.stop();
        if let Some(gate) = &self.gate {
            gate.open();
        }
    }

    /// Asks the actor to stop in order when it has run the calls and messages that it has accepted. [`end_queue`](Self::end_queue) cuts that short.
    ///
    /// Returns a future that has to be polled until they have run or the actor has ended. Returns `None` if nothing is queued.
    #[must_use]
    pub fn stop_after_queue(&self) -> Option<BoxFuture<'static, ()>> {
        if self.gate.as_ref().is_some_and(|gate| !gate.is_open()) {
            self.stop();
            return None;
        }
        AnyLocal(Counted::new(self.cell.clone())).stop_after_accepted()
    }

    /// Does what [`stop`](Self::stop) does, but also lets a main task finish its present message.
    pub fn end_queue(&self) {
        let context = self.cell.shown_context();
        let backlog = context.as_ref().and_then(|context| context.main_backlog.get());
        if !backlog.is_some_and(|backlog| backlog.stop_after_message()) {
            self.stop();
        }
    }

    /// Returns `true` if a local task waits for the actor's end, or another actor monitors it or is linked to it.
    #[must_use]
    pub fn is_watched(&self) -> bool {
        self.cell.listeners.get().is_some_and(|listeners| listeners.is_watched())
    }

    /// Notes that the actor's stop hook only stops other actors. If the end of its runtime skips that hook, nothing is logged.
    pub fn hook_only_stops_others(&self) {
        self.cell.listeners().hook_only_stops_others.store(true, Relaxed);
    }

    /// Asks the actor to stop in order, with `reason` as its exit reason. Linked actors receive this reason.
    pub fn stop_because(&self, reason: ExitReason) {
        self.cell.stop_because(reason);
    }

    /// Cancels the running method at its next await, and drops the state without further calls.
    pub fn kill(&self) {
        self.cell.stop_itself(Stop::Now);
    }

    /// Ends the actor forever. Waiting calls fail, and watchers of the actor are notified.
    pub fn end(&self, how: Terminated) {
        self.restart_state.end(&self.cell, how);
    }

    /// Returns the gate of a state that starts at once. An actor without an `#[on_start]` method needs none.
    fn open_gate() -> Option<Arc<StartGate>> {
        if A::HAS_ON_START { Some(StartGate::opened()) } else { None }
    }

    /// Waits until a state that is not held back takes calls.
    async fn until_open(&mut self) -> Result<(), FailureOf<A>> {
        let started = self.has_started().await;
        self.gate = None;
        Ok(started.map_err(start_failed)?)
    }

    /// Waits until the current state has started, or has ended instead. Kills it if the time limit passes first.
    async fn has_started(&self) -> Result<(), ExitReason> {
        let Some(gate) = &self.gate else { return Ok(()) };
        let started = poll_fn(|cx| {
            let vacant = self.poll_vacant(cx);
            // Checked last: the actor may have started and, by a call that had waited for this, ended since.
            if gate.has_started.poll(cx.waker()) { Poll::Ready(Ok(())) } else { vacant.map(Err) }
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
        let limit = settings.call_timeout.saturating_add(self.cell.hook_time_max());
        within_limit(&self.cell.system, limit, future).await.ok_or_else(|| {
            let why = match self.cell.dispatcher() {
                Some(_) => "its dispatcher was busy for too long",
                None => "it blocks its thread",
            };
            ExitReason::new(Exit::StartFailed, why)
        })
    }
}

/// Wraps `make` as a constructor call with the system's default timeout.
fn of_function<A: DistributedActor, E: Send + 'static>(
    system: &A::System,
    name: &'static str,
    make: BoxFuture<'static, Result<A, E>>,
) -> Result<Construction<A, E>, FailureOf<A>> {
    Ok(Construction::with(name, make, CallOptions::default().open(system)?))
}

/// Runs the constructor, on the dispatcher if there is one. The time limit includes the wait for a busy dispatcher.
async fn construct<A: DistributedActor, E: Send + 'static>(
    system: &A::System,
    construction: Construction<A, E>,
    mut context: Context<A>,
    dispatcher: Option<&Dispatcher>,
) -> Result<(A, Context<A>), CallError<E, FailureOf<A>>> {
    let timeout = construction.timeout();
    let building = Box::pin(async move { Ok(construction.build(&mut context).await?.map(|actor| (actor, context))) });
    let Some(dispatcher) = dispatcher else { return for_caller(building.await) };
    for_caller(match within_limit(system, timeout, dispatcher.run(system, building)).await {
        Some(built) => built.unwrap_or_else(Err),
        None => Err(SystemError::Deadline { after: timeout, outcome: Outcome::Unknown }),
    })
}

fn start_failed(reason: ExitReason) -> SystemError {
    SystemError::StartFailed { why: reason.to_string().into() }
}

impl<A: DistributedActor> Drop for RestartableActor<A> {
    fn drop(&mut self) {
        self.restart_state.end(&self.cell, Terminated::Stopped);
    }
}

impl<A: DistributedActor> fmt::Debug for RestartableActor<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "RestartableActor({})", self.cell.id)
    }
}
