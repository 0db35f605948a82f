//! How calls and messages reach an actor: they run at once on their caller's task, wait in the mailbox, or are refused.

use std::{sync::Arc, task::Poll};

use actor_wire::now;
use tracing::Span;

use super::{
    activity::settle,
    actor_cell::{ActorCell, CellState, JobEnd, RareOptions, StateParts},
    held::{Access, Held, taking_back},
    implementation::entry,
    interleaving::PendingSet,
    job::of_actor,
    mailbox::{Pushed, Sent},
    ready::{start, suspend},
    running_job::{Interruption, RunningJob, needs_scope},
};
use crate::{
    ActorSystem, CallScope, Context, Dispatcher, DistributedActor, Entry, Measured, MethodInfo, Protocol,
    ProtocolContext, SystemError, Terminated,
    call::{
        enqueue::{EnqueueMode, Tried, WhenFull, panicked},
        parts::Opened,
        scope::Named,
        spans::{callee_span, note_panic},
        surroundings::{Surroundings, as_method, catch_within},
    },
    catch_panic,
    lifecycle::options::{Overflow, Overflowed},
    scheduler::{
        budget::without_budget,
        dispatcher::Entered,
        estimate::RunMode,
        home::{has_stack_left, is_home},
        yielding::workers,
    },
    system::{DirectCall, Enqueued, Envelope, Job, LocalActor, OpenCall, RunNow, Ticket, WorkPart},
};

/// How many full mailboxes may redirect one job. Two of them could otherwise redirect it forever.
const REDIRECTS_MAX: u8 = 8;

impl<A: DistributedActor> LocalActor<A, Context<A>> for ActorCell<A> {
    #[inline]
    fn try_run(&self, method: &'static MethodInfo, open: OpenCall<'_>, run: RunNow<'_, A>) -> Tried {
        if A::HAS_CONDITIONS {
            return Tried::NotNow;
        }
        match self.take_if_short(method) {
            Some(taken) if self.owner_of_jobs().is_none_or(|owner| owner.may_read() && !self.mailbox.is_stopping()) => {
                self.run_taken(taken, method, open, run)
            }
            Some((state, _)) => {
                self.give_back(state);
                Tried::NotNow
            }
            None => self.try_run_bound(method, open, run),
        }
    }

    fn try_begin(
        &self,
        method: &'static MethodInfo,
        opened: &mut Opened,
        call: &mut dyn DirectCall<A::System>,
    ) -> bool {
        let entry = if method.is_of_protocol() { entry::<A>(method) } else { A::METHODS.get(method.position()) };
        match entry {
            Some(entry) if entry.interleaves => self.begin_beside(entry, opened, call),
            Some(entry) => self.begin_alone(entry, opened, call),
            None => false,
        }
    }

    fn enqueue(&self, job: Envelope<A>, EnqueueMode { inline, full }: EnqueueMode) -> Enqueued<A::System> {
        // A message that finds room needs no ticket.
        let job = match job {
            Envelope::Message(_) if !inline => match self.send_plain(job, WhenFull::Fail) {
                Some(job) => job,
                None => return Ok(None),
            },
            job => job,
        };
        let excess = self.excess(full);
        let judged = match job.method() {
            Some(method) if inline && is_home(self.system.settings()) => {
                Some((method.place(), self.system.settings().inline_time_max))
            }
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
        let message = self.send_plain(message, full)?;
        self.enqueue(message, EnqueueMode { inline: false, full }).err().map(|refused| Box::new(refused.error))
    }

    fn notify(&self, job: Box<Job<A>>) {
        if let Err(refused) = self.pushed(self.mailbox.push(job.into(), usize::MAX, None, descends)) {
            refused.fail();
        }
    }
}

impl<A: DistributedActor, P: ?Sized + Protocol<A>> LocalActor<P, ProtocolContext> for ActorCell<A> {
    #[inline]
    fn try_run(&self, method: &'static MethodInfo, open: OpenCall<'_>, run: RunNow<'_, P>) -> Tried {
        LocalActor::<A>::try_run(self, method, open, &mut |actor, context| run(P::of(actor), context))
    }

    fn try_begin(
        &self,
        method: &'static MethodInfo,
        opened: &mut Opened,
        call: &mut dyn DirectCall<A::System>,
    ) -> bool {
        let entry = P::METHODS.get(method.position()).filter(|entry| entry.info.hash() == method.hash());
        match entry {
            Some(entry) if !entry.interleaves => self.begin_alone(entry, opened, call),
            // The method interleaves, or is one of a supertrait.
            _ => LocalActor::<A>::try_begin(self, method, opened, call),
        }
    }

    fn enqueue(&self, job: Envelope<P>, mode: EnqueueMode) -> Enqueued<A::System> {
        LocalActor::<A>::enqueue(self, of_actor(job, entry), mode)
    }

    fn send(&self, message: Envelope<P>, full: WhenFull) -> Option<Box<SystemError>> {
        LocalActor::<A>::send(self, of_actor(message, entry), full)
    }

    fn notify(&self, job: Box<Job<P>>) {
        LocalActor::<A>::notify(self, job.through(entry));
    }
}

/// Methods that run on their caller's task.
impl<A: DistributedActor> ActorCell<A> {
    /// Takes the state, if the method has proved short, and would run here as it does from the mailbox.
    #[inline(always)]
    fn take_if_short(&self, method: &MethodInfo) -> Option<(Box<CellState<A>>, RunMode)> {
        let settings = self.system.settings();
        if is_home(settings) { self.mailbox.take(method.place(), settings.inline_time_max) } else { None }
    }

    /// Runs a `fn` with the state that was taken for it.
    #[inline(always)]
    fn run_taken(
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
            match callee_span(self.system.settings(), method, &self.id, None, || open().ok()?.trace) {
                None => run_unscoped(method, || run(actor, context)),
                Some(span) => run_in(span, method, &mut || run(actor, context)),
            }
        };
        if let Some(started) = started {
            let elapsed = now().saturating_duration_since(started);
            self.measured(method, elapsed);
            if let Some(statistics) = self.system.statistics() {
                statistics.method_took(method, elapsed, Measured::Sample);
            }
        }
        match ran {
            Ok(()) => {
                self.give_back(state);
                Tried::Ran
            }
            Err(message) => {
                state.context.panicked(Some(method), message.as_deref());
                self.finish_elsewhere(state, Terminated::Panicked);
                Tried::Panicked(panicked(method.name(), message))
            }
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
        let call = self.system.mint_call_id();
        let scope =
            self.me.upgrade().map(|me| CallScope::enter_method(call, me, method.name(), deadline, trace, parent));
        state.context.scope.clone_from(&scope);
        let mut scope = scope.into();
        let StateParts { actor, context, .. } = &mut **state;
        let span = callee_span(self.system.settings(), method, &self.id, context.scope.as_ref(), || trace);
        let _entered = span.as_ref().map(Span::enter);
        let ran = catch_within(&mut scope, false, &mut || run(actor, context));
        if ran.is_err() {
            note_panic(method);
        }
        context.scope = None;
        ran
    }

    /// Tries to run a method at once, like `LocalActor::try_run`, for an actor whose mailbox knows of no short method.
    /// If the actor has a dispatcher, it may run at once for a caller that has entered it.
    #[inline(never)]
    fn try_run_bound(&self, method: &'static MethodInfo, open: OpenCall<'_>, run: RunNow<'_, A>) -> Tried {
        // Kept until the method has ended.
        let mut entered = None;
        // Within the dispatcher, the run time does not matter: callers would have to wait wherever the method ran.
        let taken = if self.is_within() {
            self.mailbox.take_unless_needed().map(|state| (state, RunMode::Inline))
        } else if !is_home(self.system.settings()) {
            None
        } else if let Some(state) = self.take_for_first(method) {
            Some((state, RunMode::InlineAndMeasure))
        } else {
            self.take_entering(method, &mut entered)
        };
        match taken {
            Some(taken) => self.run_taken(taken, method, open, run),
            None if self.mailbox.has_ended() => Tried::Refused(self.gone_for_now()),
            None => Tried::NotNow,
        }
    }

    /// Takes the state of an idle actor that has not run this method yet, if it was short in other actors. Not on a
    /// runtime with one thread: a simulated network must not depend on anything outside it.
    fn take_for_first(&self, method: &'static MethodInfo) -> Option<Box<CellState<A>>> {
        let is_first = self.rare.is_none() && self.estimate(method).is_of_others;
        if is_first && workers() > 1 { self.mailbox.take_unless_needed() } else { None }
    }

    /// Takes the state for a caller outside the dispatcher, which enters it if none of its actors runs.
    fn take_entering<'a>(
        &'a self,
        method: &MethodInfo,
        entered: &mut Option<Entered<'a>>,
    ) -> Option<(Box<CellState<A>>, RunMode)> {
        let RareOptions { dispatcher: Some(dispatcher), estimates, .. } = self.rare.as_deref()? else { return None };
        let mode = estimates.judge(method.place(), self.system.settings().inline_time_max);
        if mode == RunMode::Schedule {
            return None;
        }
        *entered = Some(dispatcher.try_enter()?);
        Some((self.mailbox.take_unless_needed()?, mode))
    }

    /// Returns `true` if this thread runs an actor of the same dispatcher, and so may run this one, too.
    fn is_within(&self) -> bool {
        self.dispatcher().is_some_and(Dispatcher::is_current)
            && self.system.settings().run_on_callers
            && has_stack_left()
    }

    /// Begins an `async fn` that has the actor to itself.
    #[inline]
    fn begin_alone(&self, entry: &Entry<A>, opened: &mut Opened, call: &mut dyn DirectCall<A::System>) -> bool {
        if A::HAS_CONDITIONS || !entry.info.is_async() || self.owner_of_jobs().is_some() {
            return false;
        }
        let taken = match self.is_within() {
            true => self.mailbox.take_unless_needed().map(|state| (state, RunMode::Inline)),
            false => self.take_if_short(entry.info),
        };
        let Some((state, mode)) = taken else { return false };
        let is_plain =
            mode == RunMode::Inline && !needs_scope(entry.info, opened.trace.is_some(), opened.parent.as_ref());
        match if is_plain { self.me.upgrade() } else { None } {
            Some(me) => self.begin_plain(me, state, entry, opened, call),
            None => self.begin_as_job((state, mode), entry, opened, call),
        }
        true
    }

    /// Begins a method that has neither a scope nor a span, and is not measured. Like a short message, it becomes a
    /// [`RunningJob`] only if it panics, waits or calls another actor.
    #[inline(always)]
    fn begin_plain(
        &self,
        me: Arc<Self>,
        state: Box<CellState<A>>,
        entry: &Entry<A>,
        opened: &mut Opened,
        call: &mut dyn DirectCall<A::System>,
    ) {
        let running = self.count(entry.info);
        let mut surroundings = Surroundings::unopened(me, entry.info, opened.deadline, opened.parent.take());
        let (ran, state) = taking_back(|| {
            let (mut access, mut polled) = (Some(Access::Alone(Held::new(state))), Poll::Pending);
            catch_within(&mut surroundings, true, &mut || polled = call.poll_first(entry.begin, &mut access))
                .map(|()| polled)
        });
        drop(running);
        match state {
            Some(state) if matches!(ran, Ok(Poll::Ready(()))) && surroundings.scope().is_none() => {
                self.give_back(state)
            }
            state => {
                let mut job = RunningJob::of_plain(entry.info, surroundings);
                self.end_first_poll(&mut job, Interruption::of(ran), state, opened, call);
            }
        }
    }

    #[inline(never)]
    fn begin_as_job(
        &self,
        (mut state, mode): (Box<CellState<A>>, RunMode),
        entry: &Entry<A>,
        opened: &mut Opened,
        call: &mut dyn DirectCall<A::System>,
    ) {
        let mut job = RunningJob::default();
        job.begin(self, entry.info, (opened.deadline, opened.trace, opened.parent.take()), mode.measured());
        state.context.scope = job.scope().cloned();
        let (polled, state) = taking_back(|| {
            let mut access = Some(Access::Alone(Held::new(state)));
            job.run(self, &mut || call.poll_first(entry.begin, &mut access))
        });
        self.end_first_poll(&mut job, polled, state, opened, call);
    }

    /// Ends a method that has the actor to itself after its first poll, or suspends it.
    #[inline(never)]
    fn end_first_poll(
        &self,
        job: &mut RunningJob,
        polled: Poll<Result<(), Interruption>>,
        state: Option<Box<CellState<A>>>,
        opened: &mut Opened,
        call: &mut dyn DirectCall<A::System>,
    ) {
        let (method, future) = (job.method, job.take_over(&polled, opened, call));
        match settle(self, job, polled, state, future) {
            Ok((state, JobEnd::Done)) => self.give_back(state),
            Ok((state, _)) => self.finish_elsewhere(state, Terminated::Panicked),
            Err(rest) => suspend(self, method, rest),
        }
    }

    /// Begins a method of a reentrant actor beside those that are pending.
    fn begin_beside(&self, entry: &Entry<A>, opened: &mut Opened, call: &mut dyn DirectCall<A::System>) -> bool {
        if const { !A::IS_REENTRANT } {
            return false;
        }
        let mode = match self.is_within() {
            true => RunMode::Inline,
            false if !is_home(self.system.settings()) => return false,
            false => self.mailbox.estimates().judge(entry.info.place(), self.system.settings().inline_time_max),
        };
        if mode == RunMode::Schedule {
            return false;
        }
        let Some(mut set) = PendingSet::borrow(self) else { return false };
        let mut job = RunningJob::default();
        job.begin(self, entry.info, (opened.deadline, opened.trace, opened.parent.take()), mode.measured());
        let mut access = Some(Access::Shared(set.lend(&job)));
        let polled = job.run(self, &mut || call.poll_first(entry.begin, &mut access));
        drop(access);
        let future = job.take_over(&polled, opened, call);
        set.settle(self, &mut job, polled, future);
        self.mailbox.leave_pending(set);
        true
    }

    /// Counts a call or message that this thread makes, if a tool records the calls between actors.
    #[inline(always)]
    fn note_call(&self, method: impl FnOnce() -> Option<&'static MethodInfo>) {
        if let Some(statistics) = self.system.statistics()
            && statistics.records_flows()
            && let Some(method) = method()
        {
            statistics.flow(method, None);
        }
    }
}

/// Jobs that wait in the mailbox.
impl<A: DistributedActor> ActorCell<A> {
    /// Queues a message that needs nothing but its turn. Returns any other.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn send_plain(&self, message: Envelope<A>, full: WhenFull) -> Option<Envelope<A>> {
        if let Some(state) = self.mailbox.take_for_later() {
            self.schedule(state, Some(message));
            return None;
        }
        match self.mailbox.send(message, || self.excess(full)) {
            Sent::Start(state) => self.schedule(state, None),
            Sent::Queued => {}
            Sent::NotPlain(message) => return Some(message),
        }
        None
    }

    /// Applies `policy` to a job that found the mailbox full.
    fn overflowed(&self, job: Envelope<A>, policy: &Overflow<A>) -> Enqueued<A::System> {
        let full = || SystemError::Overloaded { what: format!("the mailbox of actor {} is full", self.id).into() };
        match policy {
            Overflow::Wait => match self.mailbox.push(job, usize::MAX, None, descends) {
                Pushed::Full(job) => Err(job.refused(full())),
                pushed => self.pushed(pushed),
            },
            Overflow::Reject => Err(job.refused(full())),
            Overflow::DropNewest => {
                self.refuse(job, full());
                Ok(None)
            }
            Overflow::DropOldest => {
                if let Some(oldest) = self.mailbox.displace() {
                    self.refuse(oldest, full());
                }
                self.overflowed(job, &Overflow::Wait)
            }
            Overflow::Redirect(other) => match (crate::ActorRef::local(other), job.redirected()) {
                (Some(local), (job, redirects)) if other.id() != &self.id && redirects <= REDIRECTS_MAX => {
                    let Some(ticket) = local.0.enqueue(job, EnqueueMode::QUEUED)? else { return Ok(None) };
                    Ok(Some(Ticket { redirected: ticket.redirected.or_else(|| Some(local.erase())), ..ticket }))
                }
                (_, (job, _)) => Err(job.refused(full())),
            },
            Overflow::Decide(decide) => {
                let decided = catch_panic(|| decide(job.method())).ok();
                self.decided(job, decided, full)
            }
            Overflow::Transform(transform) => {
                let (method, mut job) = (job.method(), job.into_job());
                let decided = catch_panic(|| {
                    transform(&mut Overflowed { method, arguments: job.work.part(WorkPart::Arguments) })
                })
                .ok();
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
    ) -> Enqueued<A::System> {
        match decided {
            // Only one decision is allowed: a function that returns functions could go on forever.
            Some(Overflow::Decide(_) | Overflow::Transform(_)) | None => Err(job.refused(full())),
            Some(decided) => self.overflowed(job, &decided),
        }
    }

    fn pushed(&self, pushed: Pushed<Box<CellState<A>>, Envelope<A>>) -> Enqueued<A::System> {
        match pushed {
            Pushed::Start(state, job, mode) => {
                start(self, state, job, mode);
                Ok(None)
            }
            Pushed::Queued { ticket, has_room } => {
                if let Some(owner) = self.owner_of_jobs() {
                    owner.state_is_needed(self);
                }
                Ok(Some(Ticket { number: ticket, has_room, redirected: None }))
            }
            Pushed::Full(job) => {
                let policy = self.rare.as_ref().map_or(&Overflow::Reject, |rare| &rare.overflow);
                self.overflowed(job, policy)
            }
            Pushed::Deadlock(job) => {
                let error = deadlock(job.parent(), job.method(), self);
                Err(job.refused(error))
            }
            Pushed::Ended(job) => Err(job.refused(self.gone_for_now())),
        }
    }

    /// Returns how many jobs may be queued beyond the mailbox's capacity.
    fn excess(&self, full: WhenFull) -> usize {
        match full {
            WhenFull::Ignore => usize::MAX,
            _ if self.rare.as_ref().is_some_and(|rare| !matches!(rare.overflow, Overflow::Wait)) => 0,
            WhenFull::Wait => usize::MAX,
            WhenFull::Fail => 0,
            WhenFull::Exceed => self.system.settings().mailbox_excess_max,
        }
    }
}

/// Runs a `fn` that needs no scope.
#[inline(always)]
fn run_unscoped(method: &'static MethodInfo, run: impl FnMut()) -> Result<(), Option<Box<str>>> {
    let ran = as_method(|| catch_panic(|| without_budget(run)));
    if ran.is_err() {
        note_panic(method);
    }
    ran
}

/// Few programs want spans, so the code for them is kept apart.
#[cold]
#[inline(never)]
fn run_in(span: Span, method: &'static MethodInfo, run: &mut dyn FnMut()) -> Result<(), Option<Box<str>>> {
    let _entered = span.entered();
    run_unscoped(method, run)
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
