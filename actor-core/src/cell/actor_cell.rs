//! The cell of an actor in this process: its creation and its end.

use std::{
    mem::DropGuard,
    num::NonZeroUsize,
    ops::Deref,
    sync::{Arc, OnceLock, Weak, atomic::Ordering::Relaxed},
    time::Duration,
};

use actor_wire::{drop_safely, runtime::EnterGuard};

use super::{
    ActorType, CellState, Envelope, StateOwner,
    clones::Clones,
    final_state::{FinalState, HookedState, KeptId},
    input_calls::InputCalls,
    mailbox::Mailbox,
    plain_ends::PlainEnd,
    references::References,
    resigned::resign,
    stop_hook::stop_anyway,
    task::{ActorTask, Rest},
};
use crate::{
    ActorSystem, BoxFuture, DeadLetter, ExitReason, MethodInfo, SystemError, Terminated, WeakAnyLocal,
    cell::{
        end_listeners::{EndListeners, LinkTable},
        enqueue::Stop,
        link_kind::ActorEnd,
        options::CellOptions,
        parts::Purpose,
        stop_hook::StopHookRun,
    },
    context::{
        frame::PanicText,
        method_ending::MethodEnding,
        wait_recording::record_wait,
        waits::{WaitFor, Waits},
    },
    scheduler::{
        abandon::DropInLoop, actor_runtime::ActorRuntime, delegations::Delegations, estimate::Estimates,
        inline::may_run_inline, pool::RunOnce, round::is_here,
    },
    streams::is_stream_end,
    system::{HookStage, internals, report},
};

/// One actor in this process.
pub(crate) struct ActorCell<S: ActorSystem> {
    pub(crate) mailbox: Mailbox<Box<CellState<S>>, Envelope<S>>,
    pub(crate) core: CellCore<S>,
    pub(crate) actor_type: &'static ActorType<S>,
    /// Set if the actor has unusual options. Boxed, because that is rare.
    pub(crate) rare: Option<Box<RareOptions<S>>>,
    pub(crate) me: Weak<Self>,
    pub(crate) references: References,
}

impl<S: ActorSystem> Deref for ActorCell<S> {
    type Target = CellCore<S>;

    #[inline(always)]
    fn deref(&self) -> &CellCore<S> {
        &self.core
    }
}

/// The part of a cell that announces the actor's end, which may be after the cell is gone.
#[derive(Clone)]
pub(crate) struct CellCore<S: ActorSystem> {
    pub(crate) id: S::ActorId,
    pub(crate) system: S,
    /// Created when it is needed, as for the first listener for the actor's end.
    pub(crate) listeners: OnceLock<Arc<EndListeners<S>>>,
    /// The runtime that has spawned the actor, unless the system has its own.
    pub(crate) runtime: Option<Arc<ActorRuntime>>,
}

/// Options that few actors have.
pub(crate) struct RareOptions<S: ActorSystem> {
    pub(crate) options: CellOptions<S>,
    pub(crate) estimates: Estimates,
    pub(crate) owner: Option<Arc<dyn StateOwner<S>>>,
    /// What [`StateOwner::sees_jobs`] returns.
    pub(crate) owner_sees_jobs: bool,
    /// `true` if messages may leave the mailbox out of order, or are looked into. Each then needs a job of its own.
    pub(crate) boxes_messages: bool,
}

/// When the state of an actor without references is dropped.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum DropState {
    /// At once, because this thread is running the actor's turn anyway.
    Now,
    /// In a later turn if that runs user code or may end other actors, and otherwise at once.
    SoonIfWork,
}

/// Makes the state of a new cell.
type FirstState<'a, S> = dyn FnMut(&Weak<ActorCell<S>>) -> Option<Box<CellState<S>>> + 'a;

impl<S: ActorSystem> CellCore<S> {
    pub(crate) fn new(id: S::ActorId, system: S) -> Self {
        let runtime = ActorRuntime::of(&system);
        Self { id, system, listeners: OnceLock::new(), runtime }
    }

    /// Lets this thread start tasks on the actor's runtime, until the result is dropped.
    #[inline(always)]
    pub(crate) fn enter_runtime(&self) -> Option<EnterGuard<'_>> {
        // Without a pool, a system may have rounds on several runtimes.
        if self.system.internals().is_some() || (self.system.settings().pool.is_some() && is_here(&self.system)) {
            return None;
        }
        self.runtime.as_ref()?.enter()
    }

    /// Returns `true` if the actor's methods may run on this thread, for their caller.
    #[inline(always)]
    pub(super) fn may_run_inline(&self) -> bool {
        if !may_run_inline(self.system.settings()) {
            return false;
        }
        self.system.internals().is_some() || !self.runtime.as_ref().is_some_and(|own| own.is_elsewhere(&self.system))
    }

    /// Has the system run a task on the actor's runtime. Returns the task if there is no runtime.
    pub(crate) fn execute(&self, task: BoxFuture<'static, ()>) -> Result<(), BoxFuture<'static, ()>> {
        let _runtime = self.enter_runtime();
        self.system.execute(task)
    }

    /// Returns `true` once the actor's system has begun to shut down.
    pub(crate) fn is_leaving(&self) -> bool {
        self.system.settings().is_leaving() || self.is_marked_as_leaving()
    }

    /// Returns `true` once the system waits for its actors, in order to shut down.
    pub(crate) fn is_draining(&self) -> bool {
        self.system.settings().is_draining() || self.is_marked_as_leaving()
    }

    /// Returns `true` if a shutdown has marked this actor itself, as opposed to its whole system.
    fn is_marked_as_leaving(&self) -> bool {
        self.listeners.get().is_some_and(|listeners| listeners.is_leaving.load(Relaxed))
    }

    /// Returns the delegated replies that a shutdown waits for: those of the system's pool, or else the actor's own.
    pub(crate) fn delegations(&self) -> &Delegations {
        match &self.system.settings().pool {
            Some(pool) => &pool.delegated,
            None => self.listeners().delegations.get_or_init(Box::default),
        }
    }

    pub(crate) fn listeners(&self) -> &Arc<EndListeners<S>> {
        self.listeners.get_or_init(Arc::default)
    }

    /// Returns a clone that shares the listeners.
    pub(crate) fn shared_core(&self) -> Self {
        self.listeners();
        self.clone()
    }

    /// Returns the waits of an actor that is no worker, or whose cell is gone.
    pub(super) fn own_waits(&self) -> Arc<Waits> {
        let waits = self.listeners().waits();
        waits.name.get_or_init(|| self.id.to_string());
        waits
    }

    /// Returns `true` while only its children keep the end of a state from being announced.
    pub(crate) fn awaits_children(&self) -> bool {
        self.listeners.get().is_some_and(|listeners| listeners.awaits_children.load(Relaxed))
    }

    pub(crate) fn input_calls(&self) -> &InputCalls {
        self.listeners().input_calls.get_or_init(Box::default)
    }

    /// Returns `true` if the actor has ended forever, and all that it has owned is gone.
    pub(crate) fn is_over(&self) -> bool {
        self.listeners.get().is_some_and(|listeners| listeners.link_state().over.is_some())
    }

    /// Returns the message that `what` has panicked, with the panic's text if that may be sent.
    pub(crate) fn describe_panic(&self, what: &str, text: PanicText) -> String {
        match text {
            Some(text) if self.system.settings().send_panic_text => format!("{what} panicked: {text}"),
            _ => format!("{what} panicked"),
        }
    }

    /// Notes that a message was refused for lack of room. Returns `true` the first time.
    pub(crate) fn note_refusal(&self) -> bool {
        !self.listeners().has_refused.swap(true, Relaxed)
    }

    /// Reports a failed job that has no caller.
    pub(crate) fn dead_letter(&self, method: Option<&'static MethodInfo>, error: SystemError) {
        let method = method.map_or("when_local", MethodInfo::name);
        report(&self.system, DeadLetter::new(self.id.to_string(), method, error));
    }
}

impl<S: ActorSystem> ActorCell<S> {
    /// Creates a cell. If `state` returns none, its owner provides one when the actor is called.
    pub(crate) fn spawn(
        core: CellCore<S>,
        actor_type: &'static ActorType<S>,
        options: CellOptions<S>,
        owner: Option<Arc<dyn StateOwner<S>>>,
        state: &mut FirstState<'_, S>,
    ) -> Arc<Self> {
        let CellOptions { mailbox_length_max, evicts, .. } = &options;
        let references = References::new(options.is_child);
        let owner_sees_jobs = owner.as_ref().is_some_and(|owner| owner.sees_jobs());
        let boxes_messages = *evicts || owner_sees_jobs || actor_type.has_conditions;
        let is_rare = options.are_rare() || owner.is_some() || boxes_messages;
        let capacity = mailbox_length_max.map_or(core.system.settings().mailbox_length_max, Into::into);
        let rare = is_rare.then(|| {
            Box::new(RareOptions { options, estimates: Estimates::default(), owner, owner_sees_jobs, boxes_messages })
        });
        Arc::new_cyclic(|me| {
            let mailbox = match state(me) {
                Some(state) => Mailbox::new(state, capacity),
                None => Mailbox::vacant(capacity),
            };
            Self { mailbox, core, actor_type, rare, me: me.clone(), references }
        })
    }

    /// Returns a strong reference to a cell whose actor runs.
    #[allow(clippy::expect_used, reason = "the task that runs an actor has a reference to it")]
    pub(super) fn arc(&self) -> Arc<Self> {
        self.me.upgrade().expect("a running actor")
    }

    /// Returns what becomes of a call of `method` when its caller gives up. The method's choice goes before that of the actor, and that
    /// before [`Settings::completes`](crate::Settings::completes).
    #[inline]
    pub(crate) fn ending_of(&self, method: &MethodInfo) -> MethodEnding {
        // An entity's `&mut self` method always completes. If it were cut short, half of its change would be saved.
        if method.completes()
            || (method.is_exclusive() && self.owner_of_jobs().is_some_and(|owner| owner.presence().is_some()))
        {
            return MethodEnding::Complete;
        }
        if method.is_cancellable() {
            return MethodEnding::Cancellable;
        }
        match self.actor_type.completes.or(self.system.settings().completes) {
            Some(true) => MethodEnding::Complete,
            Some(false) => MethodEnding::Cancellable,
            None => MethodEnding::Default,
        }
    }

    pub(crate) fn has_on_stop(&self) -> bool {
        self.actor_type.on_stop.is_some()
    }

    pub(super) fn is_local_only(&self) -> bool {
        self.rare.as_ref().is_some_and(|rare| rare.options.is_local_only)
    }

    /// Returns `true` if the methods of this worker or cloned server are polled on threads for blocking work.
    #[inline]
    pub(crate) fn is_blocking(&self) -> bool {
        self.rare.as_ref().is_some_and(|rare| rare.options.is_blocking == Some(true))
    }

    /// Returns the actor's own timeout for local calls.
    #[inline]
    pub(crate) fn call_timeout(&self) -> Option<Duration> {
        self.rare.as_ref()?.options.call_timeout
    }

    /// Returns the time limit of the actor's start and stop hooks.
    pub(crate) fn hook_time_max(&self) -> Duration {
        let settings = self.system.settings();
        match self.call_timeout() {
            // Such an actor cannot change the limits of its node.
            Some(timeout) if settings.is_standalone => timeout.max(settings.hook_time_max),
            _ => settings.hook_time_max,
        }
    }

    /// Returns how many calls may run at once, if the actor's options limit that.
    #[inline]
    pub(crate) fn concurrency(&self) -> Option<usize> {
        self.rare.as_ref()?.options.concurrency.map(NonZeroUsize::get)
    }

    /// Returns `true` if messages without options are queued as values of the actor's message type, without a boxed
    /// job.
    #[inline]
    pub(super) fn packs_messages(&self) -> bool {
        self.rare.as_ref().is_none_or(|rare| !rare.boxes_messages)
    }

    pub(crate) fn owner(&self) -> Option<&dyn StateOwner<S>> {
        self.rare.as_ref()?.owner.as_deref()
    }

    /// Returns the running calls of a cloned server.
    pub(super) fn clones(&self) -> Option<&Clones> {
        self.owner()?.clones()
    }

    /// Returns `true` if the cell is a cloned server, or the front or a worker of a pool.
    #[inline]
    pub(super) fn belongs_to_pool(&self) -> bool {
        self.owner().is_some_and(|owner| owner.belongs_to_pool())
    }

    /// Returns `true` if the cell is a worker of a pool.
    #[inline]
    pub(super) fn is_worker(&self) -> bool {
        self.owner().is_some_and(|owner| owner.is_of_worker())
    }

    /// Returns the owner if it has to see each job.
    #[inline]
    pub(super) fn owner_of_jobs(&self) -> Option<&dyn StateOwner<S>> {
        match &self.rare {
            Some(rare) if rare.owner_sees_jobs => rare.owner.as_deref(),
            _ => None,
        }
    }

    pub(crate) fn weak(&self) -> WeakAnyLocal<S> {
        WeakAnyLocal(self.me.clone())
    }

    /// Waits for the end of the actor, without keeping it alive.
    pub(crate) fn ended(&self) -> std::pin::Pin<Box<dyn Future<Output = Terminated> + Send + Sync>> {
        let listeners = self.listeners().clone();
        let me = self.me.clone();
        Box::pin(async move {
            let _wait = record_wait(|| {
                let waits = me.upgrade().map_or_else(|| listeners.waits(), |cell| cell.waits());
                let has_begun = move || me.upgrade().is_none_or(|cell| cell.is_ending_for_good());
                (waits, WaitFor::End(Box::new(has_begun)))
            });
            listeners.terminated.wait().await.clone()
        })
    }

    /// Does what [`ended`](Self::ended) does, for the program itself.
    pub(crate) fn watched(&self) -> BoxFuture<'static, Terminated> {
        self.listeners().watchers.fetch_add(1, Relaxed);
        let watcher =
            DropGuard::new(self.listeners().clone(), |listeners| _ = listeners.watchers.fetch_sub(1, Relaxed));
        let ended = self.ended();
        Box::pin(async move {
            let _watcher = watcher;
            ended.await
        })
    }

    fn is_ending_for_good(&self) -> bool {
        !self.may_return() && (self.is_unreferenced() || !self.mailbox.takes_input())
    }

    /// Returns what the actor waits for.
    pub(crate) fn waits(&self) -> Arc<Waits> {
        match self.owner().and_then(|owner| owner.front()) {
            // A worker keeps them, because it may outlast its front.
            Some(front) => self.listeners().waits.get_or_init(|| front.own_waits()).clone(),
            None => self.own_waits(),
        }
    }

    /// Returns the waits, if an actor has waited for this one, or this one for another.
    #[inline]
    pub(super) fn known_waits(&self) -> Option<&Arc<Waits>> {
        self.listeners.get()?.waits.get()
    }

    /// Wakes the parents and supervisors whose wait depends on this actor.
    #[inline(never)]
    pub(super) fn wake_ends(&self) {
        if let Some(waits) = self.known_waits() {
            waits.note_change();
        }
    }

    /// Returns `true` if the actor waits for its next state. A hint, which is cheap for most actors.
    #[inline]
    pub(crate) fn is_known_to_be_down(&self) -> bool {
        self.owner().is_some_and(|owner| self.known_waits().is_some() && (self.awaits_children() || owner.is_vacant()))
    }

    /// Wakes the pending methods and ends, for example so that they notice that a shutdown has begun.
    #[cold]
    pub(crate) fn wake_running(&self) {
        self.take_over_from_caller();
        self.mailbox.wake_running();
        if let Some(owner) = self.owner() {
            owner.wake_workers();
        }
        if let Some(clones) = self.clones() {
            clones.wake_all();
        }
        self.wake_ends();
    }

    /// Asks the actor to stop, without waiting for its clients.
    pub(crate) fn stop_itself(&self, stop: Stop) {
        // The state may be dropped later. A sender has to learn at once that it has lost its node.
        if internals::was_dropped(&self.system) {
            self.mailbox.close();
        }
        match self.mailbox.stop(stop) {
            // The actor has to run once more to stop in order.
            Some(state) if self.has_on_stop() && stop < Stop::Now => self.schedule(state, None),
            Some(state) => self.finish_elsewhere(state, Terminated::Stopped),
            None => self.take_over_from_caller(),
        }
    }

    /// Returns `true` if the actor will run no further call. What it owns may still exist.
    pub(crate) fn has_ended(&self) -> bool {
        self.mailbox.has_ended() && !self.may_return()
    }

    /// Returns `false` once the actor has begun to end.
    pub(crate) fn takes_input(&self) -> bool {
        let Some(owner) = self.owner() else { return self.mailbox.takes_input() };
        // Between two states, only a constructor has inputs. The mailbox still shows the end of the last state.
        let is_between_states = owner.is_vacant() && !self.mailbox.has_ended();
        (is_between_states || self.mailbox.takes_input()) && owner.takes_input()
    }

    /// Returns `true` if a method runs, or is about to.
    pub(crate) fn is_busy(&self) -> bool {
        match self.mailbox.take_unless_needed() {
            // Taking the state shows that the actor is idle. A caller that comes meanwhile waits, as for a short
            // method.
            Some(state) => {
                self.give_back(state);
                false
            }
            None => !self.mailbox.has_ended(),
        }
    }

    /// Ends the actor: fails the waiting jobs, and drops the state. When all that it has owned is gone, gives the id back and
    /// announces the end. If its owner can give the actor another state, only this one ends.
    pub(crate) fn finish(&self, mut state: Option<Box<CellState<S>>>, how: Terminated) {
        if self.has_on_stop() && how == Terminated::Stopped {
            self.run_hook_at_abrupt_end(state.as_deref_mut());
        }
        let owes_stop_hook = self.actor_type.stop_hook.is_always
            && state.as_ref().is_some_and(|state| state.shared().hook_stage() < HookStage::Begun);
        if owes_stop_hook && let Some(state) = state.take() {
            return stop_anyway(self.arc(), state, how);
        }
        self.mailbox.method_has_ended();
        let own_reason = state.as_ref().and_then(|state| state.exit_reason());
        let mut links = self.listeners.get().map(|listeners| listeners.end(None));
        let reason = own_reason.or_else(|| links.as_ref()?.outside_reason());
        let end = ActorEnd::of(how, reason);
        self.note_end(&end.reason);
        let owner = self.owner().filter(|owner| owner.may_return());
        let may_return = owner.is_some();
        let remains = if let Some(owner) = owner {
            if let Some(state) = &mut state {
                self.return_messages(state);
            }
            owner.drop_state(state)
        } else {
            self.refuse_waiting();
            CellState::end(state)
        };
        if let Some(links) = &mut links {
            self.tell_linked_children(links, &remains.children(), &end);
        }
        let cell = self.arc();
        remains.when_gone(self, Some(self), move || {
            if may_return { cell.vacate(&end, &mut links) } else { cell.gone(&end, &mut links) }
        });
    }

    /// Ends an actor that is without a state, and gets no other one.
    pub(crate) fn finish_vacant(&self, how: Terminated) {
        let end = ActorEnd::of(how, None);
        self.note_end(&end.reason);
        self.gone(&end, &mut None);
    }

    /// Completes the end of one state, and reports it to the linked actors and the owner. The actor is gone unless the
    /// owner may give it another state.
    fn vacate(&self, end: &ActorEnd, links: &mut Option<LinkTable<S>>) {
        let Some(owner) = self.owner() else { return };
        // The mailbox outlives the state, but the items and closures of its inputs must not.
        let calls = self.listeners.get().and_then(|listeners| listeners.input_calls.get());
        if calls.is_some_and(|calls| calls.has_any.swap(false, Relaxed)) {
            for job in self.mailbox.remove_all(|job| job.purpose() == Purpose::Input) {
                self.refuse(job, self.stopped());
            }
        }
        // Before the actor can get another state, which may be linked again.
        self.tell_linked(links, end);
        if !owner.state_has_ended(self, &end.reason) {
            self.gone(end, &mut None);
        } else if let Some(listeners) = self.listeners.get() {
            listeners.forget_kills_if(|| owner.is_vacant());
            // The queued calls now wait for the supervisor.
            self.wake_ends();
        }
    }

    /// Completes the end of an actor that gets no further state: gives its id back, and notifies its listeners.
    fn gone(&self, end: &ActorEnd, links: &mut Option<LinkTable<S>>) {
        // A worker of a pool may have put calls back that wait for their condition.
        self.refuse_waiting();
        resign(&self.system, &self.id);
        self.announce(end, links);
    }

    /// Records the end of the actor, or of one of its states.
    fn note_end(&self, reason: &ExitReason) {
        if let Some(statistics) = self.system.statistics()
            && !is_stream_end(self)
        {
            statistics.ended(&self.id, (self.actor_type.name)(), reason);
        }
        if !reason.is_normal() {
            self.note_abnormal_end(reason);
        }
    }

    /// Moves the arguments of waiting messages from the state back to the mailbox, which outlives the state.
    pub(crate) fn return_messages(&self, state: &mut CellState<S>) {
        if std::mem::take(&mut state.packed) > 0 {
            self.mailbox.with_packed(|queued| state.actor.return_messages(queued));
        }
    }

    /// Drops the state of an actor whose pending work was given up.
    pub(crate) fn discard(&self, mut state: Box<CellState<S>>) {
        self.return_messages(&mut state);
        CellState::end(Some(state));
    }

    /// Returns `true` if dropping the state runs user code, or may end other actors.
    fn is_work_to_drop(&self, state: &CellState<S>) -> bool {
        self.actor_type.needs_drop
            || self.has_on_stop()
            || state.actor.shared().get().is_some_and(|shared| shared.has_children())
    }

    /// Gives the actor another state, which begins with `job`, or with what waits in the mailbox.
    pub(crate) fn occupy(&self, state: Box<CellState<S>>, job: Option<Envelope<S>>) {
        self.revive();
        match job {
            Some(job) => self.schedule(state, Some(job)),
            None => self.give_back(state),
        }
    }

    /// Gives the actor another state. It begins with `job` when the result is polled, by a task that the actor has to itself.
    pub(crate) fn occupy_in_task(&self, mut state: Box<CellState<S>>, job: Envelope<S>) -> BoxFuture<'static, ()> {
        self.revive();
        state.first = Some(job);
        Box::pin(ActorTask::new(self.arc(), Rest::Jobs(state)).run())
    }

    /// Forgets the requests to stop or kill the previous state.
    fn revive(&self) {
        self.mailbox.revive();
        if let Some(listeners) = self.listeners.get() {
            listeners.forget_kills_if(|| true);
            listeners.has_cut_method.store(false, Relaxed);
        }
    }

    /// Refuses the waiting jobs and all further ones.
    pub(crate) fn refuse_waiting(&self) {
        for job in self.mailbox.end() {
            self.refuse(job, self.stopped());
        }
    }

    /// Ends the actor like `finish`, from outside its tasks. If dropping the state is work, a task of the system does
    /// it.
    pub(crate) fn finish_elsewhere(&self, state: Box<CellState<S>>, how: Terminated) {
        match self.me.upgrade() {
            Some(cell) if self.is_work_to_drop(&state) => {
                self.run_soon(Box::new(RunOnce(move || cell.finish(Some(state), how))));
            }
            _ => self.finish(Some(state), how),
        }
    }

    /// Ends an idle actor whose last reference was dropped.
    pub(super) fn end_unreferenced(&mut self, dropping: DropState) {
        // Only jobs that wait for their condition can be left.
        if !self.packs_messages() {
            self.refuse_waiting();
        }
        let Some(mut state) = self.mailbox.take_idle_state() else {
            // An actor that may return has not given its id back yet.
            if self.may_return() {
                resign(&self.system, &self.id);
            }
            return;
        };
        let has_remains = state.actor.shared().get().is_some_and(|it| it.has_tasks() || it.has_children());
        let is_work = self.actor_type.needs_drop || has_remains || self.has_on_stop();
        let may_defer = dropping == DropState::SoonIfWork;
        let is_of_node = self.system.internals().is_some();
        // A node counts the actors that are ending. Any other system knows only ids, so the actor keeps its id until it has ended.
        let keeps_id = is_work && !is_of_node;
        // Before the id is given back, so that the system knows of the actor at all times.
        let counted = match self.system.internals() {
            Some(node) if is_work => Some(node.count_ending(&self.id)),
            _ => None,
        };
        let id = if !keeps_id {
            resign(&self.system, &self.id);
            KeptId::No
        } else if has_remains || self.has_on_stop() {
            KeptId::ForRemains
        } else {
            KeptId::ForDrop(PlainEnd::begin(self.me.clone()))
        };
        if self.has_on_stop() {
            let final_state = FinalState { state: Some(state), core: Some(self.shared_core()), counted, id };
            let mut ending = DropInLoop(Some(HookedState { hook: StopHookRun::of(self), final_state }));
            // The thread of a dispatcher ends with its last handle, which may be that of this cell.
            let dispatcher = self.dispatcher().cloned();
            let stopped = async move {
                if let Some(HookedState { hook, final_state: FinalState { state: Some(state), .. } }) = &mut ending.0 {
                    hook.run(state, &|_| false).await;
                }
                drop(ending);
                drop(dispatcher);
            };
            return self.run_task(Box::pin(stopped));
        }
        let core =
            if keeps_id || has_remains || self.listeners.get().is_some() { Some(self.core.clone()) } else { None };
        let is_elsewhere = may_defer && self.is_work_to_drop(&state);
        if is_elsewhere && core.is_none() {
            // Submit the state itself, which is dropped at its turn because it has no cell. A boxed closure would be
            // one more allocation, which another thread would free.
            state.ending = counted;
            return self.run_soon(state);
        }
        let final_state = FinalState { state: Some(state), core, counted, id };
        if is_elsewhere { self.run_soon(Box::new(RunOnce(move || drop(final_state)))) } else { drop(final_state) }
    }

    /// Fails a job that did not run. Its caller receives `error`; without a caller it becomes a dead letter.
    pub(crate) fn refuse(&self, mut job: Envelope<S>, error: SystemError) {
        match job.take_answer() {
            Some(answer) => answer.fail(error),
            None => self.dead_letter(job.method(), error),
        }
        // This drops the arguments, which are user data. A panic of their `Drop` must not keep the actor from ending.
        drop_safely(job);
    }

    /// Returns `true` if the actor may get another state.
    pub(crate) fn may_return(&self) -> bool {
        self.owner().is_some_and(|owner| owner.may_return())
    }
}

impl<S: ActorSystem> Drop for ActorCell<S> {
    fn drop(&mut self) {
        self.end_unreferenced(DropState::SoonIfWork);
    }
}
