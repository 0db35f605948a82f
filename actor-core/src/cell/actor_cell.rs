//! The cell of an actor: its state, its mailbox, its end.

use std::{
    mem,
    ops::{Deref, DerefMut},
    sync::{Arc, OnceLock, Weak},
    time::Instant,
};

use actor_wire::{drop_safely, now};
use tracing::Span;

use super::mailbox::{Mailbox, Pushed, Sent};
use crate::{
    ActorSystem, BoxFuture, CallScope, Context, DeadLetter, Dispatcher, DistributedActor, ExitReason, IdOf, Measured,
    MethodInfo, Outcome, SystemError, Terminated, TraceParent,
    call::{
        enqueue::{EnqueueMode, Stop, Tried, WhenFull},
        parts::Opened,
        scope::Named,
        spans::{callee_span, note_panic},
        surroundings::{OpensScope, Surroundings, as_method, catch_within},
    },
    catch_panic,
    cell::spare,
    lifecycle::{
        end_listeners::{EndListeners, Links, end_of_state},
        hooks,
        link::ActorEnd,
        options::{Overflow, Overflowed, SpawnOptions},
        restart_state::RestartState,
    },
    scheduler::estimate::Estimates,
    scheduler::{estimate::RunMode, round::RunOnce},
    system::Owner,
    system::{Enqueued, Envelope, Job, LocalActor, OpenCall, Refused, RunNow, Ticket, report},
};

/// How many full mailboxes may redirect one job. Two of them could otherwise redirect it forever.
const REDIRECTS_MAX: u8 = 8;

/// One actor in this process.
pub(crate) struct ActorCell<A: DistributedActor> {
    pub(crate) mailbox: Mailbox<Box<CellState<A>>, Envelope<A>>,
    pub(crate) id: IdOf<A>,
    pub(crate) system: A::System,
    pub(crate) listeners: OnceLock<Arc<EndListeners<A::System>>>,
    /// Set if the actor has unusual options. Boxed, because that is rare.
    pub(crate) rare: Option<Box<RareOptions<A>>>,
    pub(crate) me: Weak<Self>,
}

/// Options that few actors have.
pub(crate) struct RareOptions<A: DistributedActor> {
    pub(super) overflow: Overflow<A>,
    pub(super) dispatcher: Option<Dispatcher>,
    pub(super) estimates: Estimates,
    /// Set if the state can be replaced.
    restart_state: Option<Arc<RestartState>>,
    pub(super) is_local_only: bool,
    owner: Option<Box<dyn StateOwner<A>>>,
}

/// Owns an actor whose state comes and goes: it provides a state when jobs wait, and sees each job before it runs.
///
/// Its code is reached through a pointer, so it is not compiled for other actors.
pub(crate) trait StateOwner<A: DistributedActor>: Owner {
    /// Returns `true` if calls of `method` have to pass [`prepare`](Self::prepare), and so may not run on their caller's
    /// task.
    fn guards(&self, method: &MethodInfo) -> bool;
    /// Returns `true` if a caller that has taken the state may read it.
    fn may_read(&self) -> bool;
    /// Called when a job was queued. The actor may be without a state.
    fn state_is_needed(&self, cell: &ActorCell<A>);
    /// Prepares `state.first`, the job that runs next. The error is work that the job has to wait for.
    fn prepare(
        &self,
        cell: &Arc<ActorCell<A>>,
        state: Box<CellState<A>>,
    ) -> Result<Box<CellState<A>>, PendingMethod<A>>;
    /// Drops a state that has ended.
    fn drop_state(&self, state: Option<Box<CellState<A>>>);
    /// Called when the actor can get another state.
    fn state_has_ended(&self, cell: &ActorCell<A>, reason: &ExitReason);
}

/// A pending method, with the actor's state. Its output says what the method's end means for the actor.
pub(crate) type PendingMethod<A> = BoxFuture<'static, (Box<CellState<A>>, JobEnd)>;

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
    /// `None` only while no actor uses the memory.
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

    /// Drops the state of an actor that has ended, if there is one.
    pub(crate) fn end(state: Option<Box<Self>>) {
        if let Some(mut state) = state {
            drop_safely(state.parts.take());
            spare::keep(state);
        }
    }
}

impl<A: DistributedActor> Deref for CellState<A> {
    type Target = StateParts<A>;

    #[inline(always)]
    #[allow(clippy::expect_used, reason = "only `end` takes the parts")]
    fn deref(&self) -> &StateParts<A> {
        self.parts.as_ref().expect("an actor that has not ended")
    }
}

impl<A: DistributedActor> DerefMut for CellState<A> {
    #[inline(always)]
    #[allow(clippy::expect_used, reason = "only `end` takes the parts")]
    fn deref_mut(&mut self) -> &mut StateParts<A> {
        self.parts.as_mut().expect("an actor that has not ended")
    }
}

impl<A: DistributedActor> ActorCell<A> {
    pub(crate) fn new(
        me: Weak<Self>,
        id: IdOf<A>,
        system: A::System,
        state: Box<CellState<A>>,
        options: SpawnOptions<A>,
        restart_state: Option<Arc<RestartState>>,
    ) -> Self {
        let capacity = options.mailbox_length_max.map_or(system.settings().mailbox_length_max, Into::into);
        let SpawnOptions { overflow, dispatcher, is_local_only, .. } = options;
        let is_plain =
            matches!((&overflow, &dispatcher, &restart_state), (Overflow::Wait, None, None)) && !is_local_only;
        let rare = (!is_plain).then(|| {
            let estimates = Estimates::default();
            Box::new(RareOptions { overflow, dispatcher, estimates, restart_state, is_local_only, owner: None })
        });
        let mailbox = Mailbox::new(state, capacity);
        Self { mailbox, id, system, listeners: OnceLock::new(), rare, me }
    }

    /// Creates an actor without a state, which `owner` provides when the actor is called.
    pub(crate) fn vacant(me: Weak<Self>, id: IdOf<A>, system: A::System, owner: Box<dyn StateOwner<A>>) -> Self {
        let mailbox = Mailbox::vacant(system.settings().mailbox_length_max);
        let rare = Some(Box::new(RareOptions {
            overflow: Overflow::Wait,
            dispatcher: None,
            estimates: Estimates::default(),
            restart_state: Some(RestartState::vacant()),
            is_local_only: false,
            owner: Some(owner),
        }));
        Self { mailbox, id, system, listeners: OnceLock::new(), rare, me }
    }

    #[inline]
    pub(crate) fn owner(&self) -> Option<&dyn StateOwner<A>> {
        self.rare.as_ref()?.owner.as_deref()
    }

    /// Opens the scope of a call of `method` that begins now.
    pub(super) fn open_scope(
        &self,
        method: &'static MethodInfo,
        deadline: Option<Instant>,
        trace: Option<TraceParent>,
        parent: Option<CallScope>,
    ) -> Option<CallScope> {
        let name: Arc<dyn Named> = self.me.upgrade()?;
        Some(CallScope::enter_method(self.system.mint_call_id(), name, method.name(), deadline, trace, parent))
    }

    /// Returns the surroundings of a one-way message that begins now.
    pub(super) fn surround_message(&self, method: &'static MethodInfo) -> Surroundings {
        self.me.upgrade().map(|me| Surroundings::of_message(me, method)).unwrap_or_default()
    }

    /// Ends the actor: fails the waiting jobs, gives the id back, drops the state, and announces the end. If a
    /// supervisor can still restart the actor, only its state ends.
    pub(crate) fn finish(&self, state: Option<Box<CellState<A>>>, how: Terminated) {
        let own_reason = if let Some(state) = &state { state.context.exit_reason() } else { None };
        let (end, links) = end_of_state(self.listeners.get(), how, own_reason);
        if let Some(restart_state) = self.restart_state()
            && !restart_state.is_over()
        {
            let wants_restart = state.as_ref().and_then(|state| state.context.wants_restart());
            match self.owner() {
                Some(owner) => owner.drop_state(state),
                None => CellState::end(state),
            }
            // Before the actor can get another state, which may be linked again.
            if let Some(links) = links {
                links.tell(&self.system, &self.id, &end);
            }
            if restart_state.vacate(end.reason.clone(), wants_restart) {
                self.note_end(&end.reason);
                if let Some(owner) = self.owner() {
                    owner.state_has_ended(self, &end.reason);
                }
                return;
            }
            return self.gone(None, &end, None);
        }
        self.gone(state, &end, links);
    }

    fn gone(&self, state: Option<Box<CellState<A>>>, end: &ActorEnd, links: Option<Links<A::System>>) {
        self.note_end(&end.reason);
        self.refuse_waiting();
        self.system.resign_id(&self.id);
        CellState::end(state);
        // Other tasks may begin to wait for the end at any time. From here on, they find listeners that know it.
        self.listeners().announce(&self.system, &self.id, end, links);
    }

    pub(crate) fn listeners(&self) -> &Arc<EndListeners<A::System>> {
        self.listeners.get_or_init(Arc::default)
    }

    pub(crate) fn me(&self) -> Weak<Self> {
        self.me.clone()
    }

    /// Refuses all jobs when the actor begins to stop in order, unless it can get another state.
    pub(super) fn begins_to_stop(&self) {
        if !self.may_return() {
            self.refuse_waiting();
        }
    }

    pub(crate) fn restart_state(&self) -> Option<&RestartState> {
        self.rare.as_ref()?.restart_state.as_deref()
    }

    /// Gives the actor another state, which begins with `job`, or with what waits in the mailbox.
    pub(crate) fn occupy(&self, state: Box<CellState<A>>, job: Option<Envelope<A>>) {
        match job {
            Some(job) => self.schedule(state, Some(job)),
            None => self.give_back(state),
        }
    }

    /// Ends the actor forever: it gets no other state. Does nothing the second time.
    pub(crate) fn end_for_ever(&self, how: Terminated) {
        match self.restart_state().and_then(|restart_state| restart_state.end()) {
            Some(true) => self.stop_itself(Stop::Now),
            Some(false) => self.gone(None, &ActorEnd::of(how, None), None),
            None => {}
        }
    }

    /// Refuses waiting and new jobs, if the actor is without a state.
    pub(crate) fn refuse_while_vacant(&self) {
        if self.restart_state().is_some_and(|restart_state| restart_state.is_vacant()) {
            self.refuse_waiting();
        }
    }

    /// Refuses the waiting jobs and all further ones.
    fn refuse_waiting(&self) {
        for job in self.mailbox.end() {
            self.refuse(job, SystemError::ActorStopped { outcome: Outcome::NotExecuted });
        }
    }

    /// Ends the actor like `finish`, from outside its tasks. If dropping the state is work, a task of the system does
    /// it.
    fn finish_elsewhere(&self, state: Box<CellState<A>>, how: Terminated) {
        match self.me.upgrade() {
            Some(cell) if state.is_work_to_drop() => {
                self.run_elsewhere(move || cell.finish(Some(state), how));
            }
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

    pub(crate) fn dead_letter(&self, method: Option<&'static MethodInfo>, error: SystemError) {
        let method = method.map_or("when_local", MethodInfo::name);
        report(&self.system, DeadLetter::new(self.name(), method, error));
    }

    /// Schedules the actor: when its turn comes, it runs `job` and what is in its mailbox.
    #[inline(always)]
    pub(crate) fn schedule(&self, mut state: Box<CellState<A>>, job: Option<Envelope<A>>) {
        let Some(cell) = self.me.upgrade() else { return };
        (state.first, state.cell) = (job, Some(cell));
        self.run_soon(state);
    }

    /// Applies `policy` to a job that found the mailbox full.
    fn overflowed(&self, job: Envelope<A>, policy: &Overflow<A>) -> Result<Enqueued<A::System>, Refused<A>> {
        let full = || SystemError::Overloaded { what: format!("the mailbox of actor {} is full", self.id).into() };
        match policy {
            Overflow::Wait => match self.mailbox.push(job, usize::MAX, None, descends) {
                Pushed::Full(job) => Err(Refused { job, error: full() }),
                pushed => self.pushed(pushed),
            },
            Overflow::Reject => Err(Refused { job, error: full() }),
            Overflow::DropNewest => {
                self.refuse(job, full());
                Ok(Enqueued::Started)
            }
            Overflow::DropOldest => {
                if let Some(oldest) = self.mailbox.displace() {
                    self.refuse(oldest, full());
                }
                self.overflowed(job, &Overflow::Wait)
            }
            Overflow::Redirect(other) => match (crate::ActorRef::local(other), job.redirected()) {
                (Some(local), (job, redirects)) if other.id() != &self.id && redirects <= REDIRECTS_MAX => {
                    Ok(match local.0.enqueue(job, EnqueueMode::QUEUED)? {
                        Enqueued::Started => Enqueued::Started,
                        Enqueued::Waiting(ticket) => {
                            let redirected = ticket.redirected.or_else(|| Some(local.erase()));
                            Enqueued::Waiting(Ticket { redirected, ..ticket })
                        }
                    })
                }
                (_, (job, _)) => Err(Refused { job, error: full() }),
            },
            Overflow::Decide(decide) => {
                let decided = catch_panic(|| decide(job.method())).ok();
                self.decided(job, decided, full)
            }
            Overflow::Transform(transform) => {
                let (method, mut decided) = (job.method(), None);
                let mut job = job.into_job();
                job.work.with_arguments(&mut |arguments| {
                    decided = catch_panic(|| transform(&mut Overflowed { method, arguments })).ok();
                });
                self.decided(job.into(), decided, full)
            }
        }
    }

    /// Applies what a function has decided for a job. A function that panics has not decided.
    fn decided(
        &self,
        job: Envelope<A>,
        decided: Option<Overflow<A>>,
        full: impl FnOnce() -> SystemError,
    ) -> Result<Enqueued<A::System>, Refused<A>> {
        match decided {
            // Only one decision is allowed: a function that returns functions could go on forever.
            Some(Overflow::Decide(_) | Overflow::Transform(_)) | None => Err(Refused { job, error: full() }),
            Some(decided) => self.overflowed(job, &decided),
        }
    }

    fn pushed(&self, pushed: Pushed<Box<CellState<A>>, Envelope<A>>) -> Result<Enqueued<A::System>, Refused<A>> {
        match pushed {
            Pushed::Start(state, job, mode) => {
                self.start(state, job, mode);
                Ok(Enqueued::Started)
            }
            Pushed::Queued { ticket, has_room } => {
                if let Some(owner) = self.owner() {
                    owner.state_is_needed(self);
                }
                Ok(Enqueued::Waiting(Ticket { number: ticket, has_room, redirected: None }))
            }
            Pushed::Full(job) => {
                let policy = self.rare.as_ref().map_or(&Overflow::Reject, |rare| &rare.overflow);
                self.overflowed(job, policy)
            }
            Pushed::Deadlock(job) => Err(Refused { error: deadlock(job.parent(), job.method(), self), job }),
            Pushed::Ended(job) => Err(Refused { job, error: self.gone_for_now() }),
        }
    }

    /// Returns how many jobs may be queued beyond the mailbox's capacity.
    fn excess(&self, full: WhenFull) -> usize {
        match full {
            WhenFull::Ignore => usize::MAX,
            _ if !self.waits_for_room() => 0,
            WhenFull::Wait => usize::MAX,
            WhenFull::Fail => 0,
            WhenFull::Exceed => self.system.settings().mailbox_excess_max,
        }
    }

    /// Returns the error for jobs that are not accepted: the actor has ended, or is without a state.
    pub(super) fn gone_for_now(&self) -> SystemError {
        if self.may_return() { SystemError::ActorStopped { outcome: Outcome::NotExecuted } } else { self.unknown() }
    }

    /// Returns `true` if the actor may get another state.
    pub(super) fn may_return(&self) -> bool {
        self.restart_state().is_some_and(|restart_state| !restart_state.is_over())
    }

    fn unknown(&self) -> SystemError {
        SystemError::UnknownActor { actor: self.name().into() }
    }
}

impl<A: DistributedActor> Named for ActorCell<A> {
    fn name(&self) -> String {
        self.id.to_string()
    }

    fn run_beside(&self, rest: BoxFuture<'static, ()>) {
        drop(self.system.execute(rest));
    }

    fn dead_letter(&self, method: &'static MethodInfo, error: SystemError) {
        ActorCell::dead_letter(self, Some(method), error);
    }
}

impl<A: DistributedActor> OpensScope for ActorCell<A> {
    fn open_message(self: Arc<Self>, method: &'static MethodInfo) -> Option<CallScope> {
        let scope = self.open_scope(method, None, None, None)?;
        self.mailbox.set_running(scope.call());
        Some(scope)
    }
}

impl<A: DistributedActor> LocalActor<A, Context<A>> for ActorCell<A> {
    #[inline]
    fn try_run(&self, method: &'static MethodInfo, open: OpenCall<'_>, run: RunNow<'_, A>) -> Tried {
        if A::HAS_CONDITIONS {
            return Tried::NotNow;
        }
        match self.mailbox.take(method.place(), self.system.settings().inline_time_max) {
            Some(taken) if self.owner().is_none_or(|owner| owner.may_read() && !self.mailbox.is_stopping()) => {
                self.run_taken(taken, method, open, run)
            }
            Some((state, _)) => {
                self.give_back(state);
                Tried::NotNow
            }
            None => self.try_run_bound(method, open, run),
        }
    }

    fn enqueue(
        &self,
        job: Envelope<A>,
        EnqueueMode { inline, full }: EnqueueMode,
    ) -> Result<Enqueued<A::System>, Refused<A>> {
        let excess = self.excess(full);
        let judged = match job.method() {
            Some(method) if inline => Some((method.place(), self.system.settings().inline_time_max)),
            _ => None,
        };
        let mut pushed = self.mailbox.push(job, excess, judged, descends);
        if inline
            && let Pushed::Start(_, _, mode) = &mut pushed
            && self.is_within()
        {
            *mode = RunMode::Inline;
        }
        self.pushed(pushed)
    }

    fn send(&self, message: Envelope<A>, full: WhenFull) -> Option<Box<SystemError>> {
        self.note_call(|| message.method());
        if let Some(state) = self.mailbox.take_for_later() {
            self.schedule(state, Some(message));
            return None;
        }
        let message = match self.mailbox.send(message, || self.excess(full)) {
            Sent::Start(state) => {
                self.schedule(state, None);
                return None;
            }
            Sent::Queued => return None,
            Sent::NotPlain(message) => message,
        };
        self.enqueue(message, EnqueueMode { inline: false, full }).err().map(|refused| Box::new(refused.error))
    }

    fn notify(&self, job: Box<Job<A>>) {
        if let Err(refused) = self.pushed(self.mailbox.push(job.into(), usize::MAX, None, descends)) {
            self.refuse(refused.job, refused.error);
        }
    }
}

impl<A: DistributedActor> ActorCell<A> {
    /// Runs a `fn` with the state that was taken for it.
    #[inline(always)]
    pub(super) fn run_taken(
        &self,
        (mut state, mode): (Box<CellState<A>>, RunMode),
        method: &'static MethodInfo,
        open: OpenCall<'_>,
        run: RunNow<'_, A>,
    ) -> Tried {
        self.note_call(|| Some(method));
        let _running = self.count(method);
        let started = (mode == RunMode::InlineAndMeasure).then(now);
        let ran = if method.uses_context() {
            match open() {
                Ok(opened) => self.run_in_scope(&mut state, method, opened, run),
                Err(error) => {
                    self.give_back(state);
                    return Tried::Refused(error);
                }
            }
        } else {
            let StateParts { actor, context, .. } = &mut **state;
            let run = || as_method(|| catch_panic(|| run(actor, context))).inspect_err(|_| note_panic(method));
            self.in_span(method, || open().ok()?.trace, run)
        };
        if let Some(started) = started {
            let elapsed = now().saturating_duration_since(started);
            self.has_run_for(method, elapsed, Measured::Sample);
        }
        match ran {
            Ok(()) => {
                self.give_back(state);
                Tried::Ran
            }
            Err(message) => {
                state.context.panicked(Some(method), message.as_deref());
                self.finish_elsewhere(state, Terminated::Panicked);
                Tried::Panicked(message)
            }
        }
    }

    pub(crate) fn stop_itself(&self, stop: Stop) {
        match self.mailbox.stop(stop) {
            // The actor has to run once more to stop in order.
            Some(state) if A::HAS_ON_STOP && stop < Stop::Now => self.schedule(state, None),
            Some(state) => self.finish_elsewhere(state, Terminated::Stopped),
            None => {}
        }
    }

    fn run_in_scope(
        &self,
        state: &mut CellState<A>,
        method: &'static MethodInfo,
        opened: Opened,
        run: RunNow<'_, A>,
    ) -> Result<(), Option<Box<str>>> {
        let Opened { deadline, trace, parent, .. } = opened;
        let scope = self.open_scope(method, deadline, trace, parent);
        state.context.scope.clone_from(&scope);
        let mut scope = scope.into();
        let StateParts { actor, context, .. } = &mut **state;
        let span = callee_span(self.system.settings(), method, &self.id, context.scope.as_ref(), || trace);
        let _entered = span.as_ref().map(Span::enter);
        let ran = catch_within(&mut scope, &mut || run(actor, context));
        if ran.is_err() {
            note_panic(method);
        }
        context.scope = None;
        ran
    }

    #[inline]
    pub(crate) fn give_back(&self, state: Box<CellState<A>>) {
        if let Some(state) = self.mailbox.restore(state) {
            self.schedule(state, None);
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
            if self.owner().is_some() {
                self.system.resign_id(&self.id);
            }
            return;
        };
        self.system.resign_id(&self.id);
        let ending = self.listeners.take().map(|listeners| EndAnnouncement {
            listeners,
            system: self.system.clone(),
            id: self.id.clone(),
        });
        if A::HAS_ON_STOP {
            let mut final_state = FinalState { state: Some(state), ending };
            let stopped = async move {
                if let Some(state) = &mut final_state.state {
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
        let end = move || drop(FinalState { state: Some(state), ending });
        if is_elsewhere { self.run_elsewhere(end) } else { end() }
    }
}

/// The rest of an actor without references. Dropping it completes the actor's end.
struct FinalState<A: DistributedActor> {
    state: Option<Box<CellState<A>>>,
    ending: Option<EndAnnouncement<A>>,
}

/// The data needed to announce an actor's end.
struct EndAnnouncement<A: DistributedActor> {
    listeners: Arc<EndListeners<A::System>>,
    system: A::System,
    id: IdOf<A>,
}

impl<A: DistributedActor> Drop for FinalState<A> {
    fn drop(&mut self) {
        CellState::end(self.state.take());
        if let Some(EndAnnouncement { listeners, system, id }) = self.ending.take() {
            listeners.announce(&system, &id, &ActorEnd::of(Terminated::Stopped, None), None);
        }
    }
}

impl<A: DistributedActor> CellState<A> {
    /// Returns `true` if dropping the state runs user code, or may end other actors.
    fn is_work_to_drop(&self) -> bool {
        mem::needs_drop::<A>() || self.context.has_children()
    }
}

/// Returns `true` if `job` descends from a running call.
fn descends<A: DistributedActor>(job: &Envelope<A>, runs: &dyn Fn(u64) -> bool) -> bool {
    job.parent().is_some_and(|parent| parent.descends_from(runs))
}

fn deadlock(parent: Option<&CallScope>, method: Option<&'static MethodInfo>, actor: &dyn Named) -> SystemError {
    let mut chain = parent.map(CallScope::describe).unwrap_or_default();
    chain.push(format!("{} of {}", method.map_or("when_local", MethodInfo::name), actor.name()));
    SystemError::Deadlock { chain }
}
