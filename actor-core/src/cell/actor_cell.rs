//! The cell of an actor: its state, its mailbox, its end.

use std::{
    any::type_name,
    mem,
    ops::{Deref, DerefMut},
    sync::{Arc, Weak},
    time::Duration,
};

use actor_wire::drop_safely;

use super::{mailbox::Mailbox, spare};
use crate::{
    ActorSystem, BoxFuture, CallSide, Calling, Context, Dispatcher, DistributedActor, ExitReason, IdOf, MethodInfo,
    Outcome, SystemError, Terminated, WeakAnyLocal,
    lifecycle::{
        end_listeners::{Links, end_of_state},
        hooks,
        link::ActorEnd,
        options::{Overflow, SpawnOptions},
    },
    scheduler::{
        abandon::AbandonOnDrop,
        estimate::{Estimate, Estimates, nanos_elsewhere, tell_others},
        pool::Ready,
        round::{RunOnce, UNKNOWN_NANOS, submit},
    },
    system::{CellCore, Envelope, Owner},
};

/// One actor in this process.
pub(crate) struct ActorCell<A: DistributedActor> {
    pub(crate) mailbox: Mailbox<Box<CellState<A>>, Envelope<A>>,
    core: CellCore<A::System>,
    /// Set if the actor has unusual options. Boxed, because that is rare.
    pub(crate) rare: Option<Box<RareOptions<A>>>,
    pub(crate) me: Weak<Self>,
}

impl<A: DistributedActor> Deref for ActorCell<A> {
    type Target = CellCore<A::System>;

    #[inline(always)]
    fn deref(&self) -> &Self::Target {
        &self.core
    }
}

/// Options that few actors have.
pub(crate) struct RareOptions<A: DistributedActor> {
    pub(super) overflow: Overflow<A>,
    pub(super) dispatcher: Option<Dispatcher>,
    pub(super) estimates: Estimates,
    pub(super) is_local_only: bool,
    owner: Option<Arc<dyn StateOwner<A>>>,
    /// What [`Owner::sees_jobs`] returns.
    owner_sees_jobs: bool,
}

/// Owns an actor whose state comes and goes, because it is restarted or kept in a store.
///
/// Its code is reached through a pointer, so it is not compiled for other actors. The methods with defaults are called
/// only if the owner [sees jobs](Owner::sees_jobs).
pub(crate) trait StateOwner<A: DistributedActor>: Owner {
    /// Drops a state that has ended.
    fn drop_state(&self, state: Option<Box<CellState<A>>>);
    /// Called when the actor can get another state. Returns `false` if there will be none after all.
    fn state_has_ended(&self, cell: &ActorCell<A>, reason: &ExitReason) -> bool;

    /// Returns `true` if calls of the method have to pass [`prepare`](Self::prepare), and so may not run on their caller's
    /// task.
    fn guards(&self, _: &MethodInfo) -> bool {
        false
    }

    /// Returns `true` if a caller that has taken the state may read it.
    fn may_read(&self) -> bool {
        true
    }

    /// Called when a job was queued. The actor may be without a state.
    fn state_is_needed(&self, _: &ActorCell<A>) {}

    /// Prepares `state.first`, the job that runs next. The error is work that the job has to wait for.
    fn prepare(&self, _: &Arc<ActorCell<A>>, state: Box<CellState<A>>) -> Result<Box<CellState<A>>, PendingMethod<A>> {
        Ok(state)
    }
}

/// A pending method, with the actor's state. Its output says what the method's end means for the actor.
pub(crate) type PendingMethod<A> = BoxFuture<'static, (Box<CellState<A>>, JobEnd)>;

/// The state after a job, and how the job has ended. Or, as an error, the method if it is pending after its first poll. It is
/// then polled again without being woken.
pub(super) type Ran<A> = Result<(Box<CellState<A>>, JobEnd), PendingMethod<A>>;

/// What the end of one job means for its actor.
pub(crate) enum JobEnd {
    /// The actor goes on.
    Done,
    /// The actor ends with the job.
    Panicked,
    /// The actor was asked to end.
    StoppedNow,
}

/// The part of an actor that the mailbox guards, in memory that another actor may use later.
pub(crate) struct CellState<A: DistributedActor> {
    /// `None` while no actor uses the memory, and while methods that interleave share the state.
    parts: Option<StateParts<A>>,
}

pub(crate) struct StateParts<A: DistributedActor> {
    pub(crate) actor: A,
    pub(crate) context: Context<A>,
    /// The job to begin with at the actor's next turn, if it is not in the mailbox.
    pub(crate) first: Option<Envelope<A>>,
    /// The actor itself, while it waits for its turn. `None` if the state only waits to be dropped.
    pub(crate) cell: Option<Arc<ActorCell<A>>>,
}

impl<A: DistributedActor> CellState<A> {
    pub(crate) fn new(actor: A, context: Context<A>) -> Box<Self> {
        let parts = Some(StateParts { actor, context, first: None, cell: None });
        match spare::take::<Self>() {
            Some(mut state) => {
                state.parts = parts;
                state
            }
            None => Box::new(Self { parts }),
        }
    }

    /// Takes the actor out, for methods that interleave.
    #[allow(clippy::expect_used, reason = "`refill` follows before the box is used again")]
    pub(super) fn take_out(&mut self) -> (A, Context<A>) {
        self.parts.take().map(|parts| (parts.actor, parts.context)).expect("an actor that has not ended")
    }

    pub(super) fn refill(&mut self, parts: Option<(A, Context<A>)>) {
        self.parts = parts.map(|(actor, context)| StateParts { actor, context, first: None, cell: None });
    }

    /// Drops the state of an actor that has ended, if there is one.
    pub(crate) fn end(state: Option<Box<Self>>) {
        if let Some(mut state) = state {
            drop_safely(state.parts.take());
            spare::keep(state);
        }
    }

    /// Returns `true` if dropping the state runs user code, or may end other actors.
    fn is_work_to_drop(&self) -> bool {
        mem::needs_drop::<A>() || self.context.has_children()
    }
}

impl<A: DistributedActor> Deref for CellState<A> {
    type Target = StateParts<A>;

    #[inline(always)]
    #[allow(clippy::expect_used, reason = "a box without parts is not used")]
    fn deref(&self) -> &StateParts<A> {
        self.parts.as_ref().expect("an actor that has not ended")
    }
}

impl<A: DistributedActor> DerefMut for CellState<A> {
    #[inline(always)]
    #[allow(clippy::expect_used, reason = "a box without parts is not used")]
    fn deref_mut(&mut self) -> &mut StateParts<A> {
        self.parts.as_mut().expect("an actor that has not ended")
    }
}

impl<A: DistributedActor> ActorCell<A> {
    /// Creates a cell. Without a `state`, its owner provides one when the actor is called.
    pub(crate) fn new(
        me: Weak<Self>,
        core: CellCore<A::System>,
        state: Option<Box<CellState<A>>>,
        options: SpawnOptions<A>,
        owner: Option<Arc<dyn StateOwner<A>>>,
    ) -> Self {
        let capacity = options.mailbox_length_max.map_or(core.system.settings().mailbox_length_max, Into::into);
        let SpawnOptions { overflow, dispatcher, is_local_only, .. } = options;
        let is_plain = matches!((&overflow, &dispatcher, &owner), (Overflow::Wait, None, None)) && !is_local_only;
        let rare = (!is_plain).then(|| {
            let (estimates, owner_sees_jobs) =
                (Estimates::default(), matches!(&owner, Some(owner) if owner.sees_jobs()));
            Box::new(RareOptions { overflow, dispatcher, estimates, is_local_only, owner, owner_sees_jobs })
        });
        let mailbox = match state {
            Some(state) => Mailbox::new(state, capacity),
            None => Mailbox::vacant(capacity),
        };
        Self { mailbox, core, rare, me }
    }

    pub(crate) fn owner(&self) -> Option<&dyn StateOwner<A>> {
        self.rare.as_ref()?.owner.as_deref()
    }

    /// Returns the owner if it has to see each job.
    #[inline]
    pub(super) fn owner_of_jobs(&self) -> Option<&dyn StateOwner<A>> {
        match &self.rare {
            Some(rare) if rare.owner_sees_jobs => rare.owner.as_deref(),
            _ => None,
        }
    }

    /// Ends the actor: fails the waiting jobs, gives the id back, drops the state, and announces the end. If its owner
    /// can give the actor another state, only this one ends.
    pub(crate) fn finish(&self, state: Option<Box<CellState<A>>>, how: Terminated) {
        self.mailbox.method_has_ended();
        let own_reason = if let Some(state) = &state { state.context.exit_reason() } else { None };
        let (end, links) = end_of_state(self.listeners.get(), how, own_reason);
        self.note_end(type_name::<A>(), &end.reason);
        match self.owner() {
            Some(owner) if owner.may_return() => {
                owner.drop_state(state);
                // Before the actor can get another state, which may be linked again.
                self.tell_linked(links, &end);
                if !owner.state_has_ended(self, &end.reason) {
                    self.gone(None, &end, None);
                }
            }
            _ => self.gone(state, &end, links),
        }
    }

    /// Ends an actor that is without a state, and gets no other one.
    pub(crate) fn finish_vacant(&self, how: Terminated) {
        let end = ActorEnd::of(how, None);
        self.note_end(type_name::<A>(), &end.reason);
        self.gone(None, &end, None);
    }

    fn gone(
        &self,
        state: Option<Box<CellState<A>>>,
        end: &ActorEnd,
        links: Option<Links<IdOf<A>, WeakAnyLocal<A::System>>>,
    ) {
        self.refuse_waiting();
        self.system.resign_id(&self.id);
        CellState::end(state);
        self.tell_linked(links, end);
        self.announce(end);
    }

    pub(crate) fn me(&self) -> Weak<Self> {
        self.me.clone()
    }

    /// Gives the actor another state, which begins with `job`, or with what waits in the mailbox.
    pub(crate) fn occupy(&self, state: Box<CellState<A>>, job: Option<Envelope<A>>) {
        self.mailbox.revive();
        match job {
            Some(job) => self.schedule(state, Some(job)),
            None => self.give_back(state),
        }
    }

    /// Refuses the waiting jobs and all further ones.
    pub(crate) fn refuse_waiting(&self) {
        for job in self.mailbox.end() {
            self.refuse(job, SystemError::ActorStopped { outcome: Outcome::NotExecuted });
        }
    }

    /// Ends the actor like `finish`, from outside its tasks. If dropping the state is work, a task of the system does
    /// it.
    pub(super) fn finish_elsewhere(&self, state: Box<CellState<A>>, how: Terminated) {
        match self.me.upgrade() {
            Some(cell) if state.is_work_to_drop() => self.run_elsewhere(move || cell.finish(Some(state), how)),
            _ => self.finish(Some(state), how),
        }
    }

    /// Runs `end` soon, on a task of the system, or on this one if there is no runtime.
    pub(super) fn run_elsewhere(&self, end: impl FnOnce() + Send + 'static) {
        self.run_soon(Box::new(RunOnce(end)));
    }

    /// Fails a job that did not run. Its caller receives `error`; without a caller it becomes a dead letter.
    pub(crate) fn refuse(&self, mut job: Envelope<A>, error: SystemError) {
        match job.take_answer() {
            Some(answer) => answer.fail(error),
            None => self.dead_letter(job.method(), error),
        }
        // This drops the arguments, which are user data. A panic of their `Drop` must not keep the actor from ending.
        drop_safely(job);
    }

    /// Schedules the actor: when its turn comes, it runs `job` and what is in its mailbox.
    #[inline(always)]
    pub(crate) fn schedule(&self, mut state: Box<CellState<A>>, job: Option<Envelope<A>>) {
        let Some(cell) = self.me.upgrade() else { return };
        (state.first, state.cell) = (job, Some(cell));
        self.run_soon(state);
    }

    /// Returns the error for jobs that are not accepted: the actor has ended, or is without a state.
    pub(super) fn gone_for_now(&self) -> SystemError {
        match self.may_return() {
            true => SystemError::ActorStopped { outcome: Outcome::NotExecuted },
            false => self.unknown(),
        }
    }

    /// Returns `true` if the actor may get another state.
    pub(super) fn may_return(&self) -> bool {
        self.owner().is_some_and(|owner| owner.may_return())
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    pub(crate) fn give_back(&self, state: Box<CellState<A>>) {
        if let Some(state) = self.mailbox.restore(state) {
            self.go_on_later(state);
        }
    }

    /// Schedules an actor for which work has arrived while a caller had its state.
    #[inline(never)]
    fn go_on_later(&self, state: Box<CellState<A>>) {
        self.schedule(state, None);
    }
}

/// Where the actor runs, and what is known of its methods.
impl<A: DistributedActor> ActorCell<A> {
    pub(crate) fn dispatcher(&self) -> Option<&Dispatcher> {
        self.rare.as_ref()?.dispatcher.as_ref()
    }

    /// Runs a task of the actor, on its dispatcher if it has one. Without a runtime the task is dropped.
    pub(crate) fn run_task(&self, task: BoxFuture<'static, ()>) {
        match self.dispatcher() {
            Some(dispatcher) => dispatcher.execute(&self.system, task),
            None => drop(self.system.execute(task)),
        }
    }

    /// Runs `ready` soon, on the actor's dispatcher if it has one.
    pub(super) fn run_soon(&self, ready: Box<dyn Ready>) {
        match self.dispatcher() {
            Some(dispatcher) => dispatcher.submit(&self.system, ready),
            None => submit(&self.system, ready),
        }
    }

    /// Returns `true` if `method` is one of those that interleave.
    #[inline]
    pub(super) fn interleaves(method: &MethodInfo) -> bool {
        if const { A::HAS_REENTRANT_PROTOCOL } && method.is_of_protocol() {
            return Self::interleaves_by_protocol(method);
        }
        A::IS_REENTRANT
            && !method.is_of_protocol()
            && A::METHODS.get(method.position()).is_some_and(|entry| entry.interleaves)
    }

    /// Returns what is known of a method's run time.
    #[inline(always)]
    pub(super) fn estimate(&self, method: &'static MethodInfo) -> Estimate {
        let (place, limit) = (method.place(), self.system.settings().inline_time_max);
        let estimate = self.estimates(method).estimate(place, limit);
        if estimate.nanos > 0 {
            return estimate;
        }
        match nanos_elsewhere(method.hash()) {
            Some(nanos) => Estimate { nanos, is_of_others: true, ..estimate },
            None => estimate,
        }
    }

    /// Returns the estimates that `method` is in. Callers see only those of the mailbox, which leaves out the methods that
    /// they may not simply run: those on a dispatcher, and those that the owner guards.
    #[inline]
    pub(super) fn estimates(&self, method: &MethodInfo) -> &Estimates {
        match &self.rare {
            Some(rare)
                if rare.dispatcher.is_some() || self.owner_of_jobs().is_some_and(|owner| owner.guards(method)) =>
            {
                &rare.estimates
            }
            _ => self.mailbox.estimates(),
        }
    }

    /// Records how long the method took, for this actor and others.
    pub(super) fn measured(&self, method: &'static MethodInfo, elapsed: Duration) {
        tell_others(method.hash(), (elapsed <= self.system.settings().inline_time_max).then_some(elapsed));
        self.estimates(method).record(method.place(), A::METHODS.len(), elapsed);
    }

    /// Counts a `fn` that begins. The result has to live until it ends.
    ///
    /// Inlined, because saving registers for a call would take a third of it.
    #[inline(always)]
    pub(super) fn count(&self, method: &'static MethodInfo) -> Option<Calling> {
        self.count_begun(method);
        self.system.statistics()?.note_running(method)
    }

    /// Counts a method that begins. That is before its reply, so that its caller finds the call counted.
    #[inline(always)]
    pub(super) fn count_begun(&self, method: &'static MethodInfo) {
        self.mailbox.set_latest(method);
        if let Some(statistics) = self.system.statistics() {
            statistics.count(method, CallSide::Callee);
        }
    }
}

impl<A: DistributedActor> Drop for ActorCell<A> {
    fn drop(&mut self) {
        self.end_unreferenced(false);
    }
}

impl<A: DistributedActor> ActorCell<A> {
    /// Ends an idle actor whose last reference was dropped. Its state is dropped at once if `here` is `true` or that is
    /// no work, else soon.
    pub(super) fn end_unreferenced(&mut self, here: bool) {
        let Some(state) = self.mailbox.take_idle_state() else {
            // An actor that may return has not given its id back yet.
            if self.may_return() {
                self.system.resign_id(&self.id);
            }
            return;
        };
        self.system.resign_id(&self.id);
        let ending = if self.listeners.get().is_some() { Some(self.core.clone()) } else { None };
        if A::HAS_ON_STOP {
            let mut final_state = AbandonOnDrop(Some(Box::new(FinalState { state: Some(state), ending })));
            let stopped = async move {
                if let Some(FinalState { state: Some(state), .. }) = final_state.0.as_deref_mut() {
                    let StateParts { actor, context, .. } = &mut ***state;
                    hooks::stop(actor, context, |_| false).await;
                }
                drop(final_state);
            };
            return self.run_task(Box::pin(stopped));
        }
        let is_elsewhere = !here && state.is_work_to_drop();
        if is_elsewhere && ending.is_none() {
            // A state without a cell ends at its turn. This saves an allocation that another thread would free.
            return self.run_soon(state);
        }
        let final_state = FinalState { state: Some(state), ending };
        if is_elsewhere { self.run_soon(Box::new(final_state)) } else { drop(final_state) }
    }
}

/// The rest of an actor without references. Dropping it completes the actor's end.
struct FinalState<A: DistributedActor> {
    state: Option<Box<CellState<A>>>,
    /// Set if the end has listeners.
    ending: Option<CellCore<A::System>>,
}

impl<A: DistributedActor> Ready for FinalState<A> {
    fn run(self: Box<Self>) -> u32 {
        UNKNOWN_NANOS
    }

    fn abandon(self: Box<Self>) {}
}

impl<A: DistributedActor> Drop for FinalState<A> {
    fn drop(&mut self) {
        CellState::end(self.state.take());
        if let Some(core) = &self.ending {
            core.announce(&ActorEnd::of(Terminated::Stopped, None));
        }
    }
}
