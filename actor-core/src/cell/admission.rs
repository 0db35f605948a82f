//! How calls and messages reach an actor: they run at once on their caller's task, wait in the mailbox, or are refused.
//!
//! A call begins on its caller's task if the actor is idle, and the method has been short so far. The caller's thread
//! has to qualify, too: see `scheduler/inline.rs`.

use std::{
    any::Any,
    task::{Poll, Waker},
};

use actor_wire::runtime::workers;

use super::{
    ActorCell, AnyActor, CellState, Envelope, Job, Refused, WorkPart,
    activity::Runner,
    begin::Unfinished,
    interleaving::PendingSet,
    mailbox::{PackedMessages, Pushed, Sent},
    ready::start,
    running_job::RunningJob,
    task::ActorTask,
};
use crate::{
    ActorSystem, AnyLocal, CallScope, Dispatcher, MethodInfo, SystemError, catch_panic,
    cell::{
        any_call::AnyCall,
        direct::{Attempt, Begun, Recipient},
        enqueue::{EnqueueMode, Tried, WhenFull},
    },
    context::{
        frame::{MethodKind, note_effect},
        header::Header,
        scope::Named,
    },
    scheduler::{dispatcher::Entered, estimate::RunMode, inline::has_stack_left},
};

/// How many full mailboxes may redirect one job. Two of them could otherwise redirect it forever.
const REDIRECTS_MAX: u8 = 8;

/// Names the settings of a mailbox's capacity, for errors.
pub(super) const MAILBOX_LIMIT: &str =
    "see `SpawnOptions::mailbox`, `unbounded_mailbox` and `Limits::mailbox_length_max`";

/// The result of queueing a job: its ticket if it waits, and `None` if it runs or has run.
pub(crate) type Enqueued<S> = Result<Option<Ticket<S>>, Refused>;

/// Identifies a waiting job.
pub(crate) struct Ticket<S: ActorSystem> {
    pub(crate) number: u64,
    /// `true` if there was room for it in the mailbox when it was queued.
    pub(crate) has_room: bool,
    /// Set if another actor's mailbox took the job.
    pub(crate) redirected: Option<AnyLocal<S>>,
}

impl<S: ActorSystem> Ticket<S> {
    /// Waits until the job has room in the mailbox. `asked` is the actor that it was meant for.
    pub(crate) fn poll_admitted(&self, asked: &ActorCell<S>, waker: &Waker) -> Poll<()> {
        self.taker(asked).mailbox.poll_admitted(self.number, waker)
    }

    /// Removes the job if it has not begun. Returns `false` if it has.
    pub(crate) fn withdraw(&self, asked: &ActorCell<S>) -> bool {
        self.taker(asked).withdraw_given_up(self.number).is_some()
    }

    /// Returns the actor whose mailbox holds the job.
    pub(crate) fn taker<'a>(&'a self, asked: &'a ActorCell<S>) -> &'a ActorCell<S> {
        self.redirected.as_ref().map_or(asked, |taker| &taker.0)
    }
}

/// Decides what happens to a job that finds the mailbox full, by its method and its arguments.
pub(crate) type OverflowPolicy<S> =
    Box<dyn Fn(Option<&'static MethodInfo>, Option<&mut dyn Any>) -> OverflowAction<S> + Send + Sync>;

/// What an [`Overflow`](crate::Overflow) policy has decided for one job.
pub(crate) enum OverflowAction<S: ActorSystem> {
    Wait,
    Reject,
    DropNewest,
    DropOldest,
    Redirect(AnyLocal<S>),
}

/// Methods that run on their caller's task.
impl<S: ActorSystem> ActorCell<S> {
    /// Runs a `fn` at once, if the actor is idle and the method has proved short.
    ///
    /// Opening a call reads the clock, so `open` is called only if the method or a tool can see the result. `is_bare`
    /// says that the call has neither a trace nor metadata.
    pub(crate) fn try_run(
        &self,
        method: &'static MethodInfo,
        is_bare: bool,
        open: &mut dyn FnMut() -> Result<Header, SystemError>,
        run: &mut dyn FnMut(&mut dyn AnyActor<S>),
    ) -> Tried {
        let taken = if self.rare.is_none() { self.take_if_short(method) } else { None };
        match taken {
            Some(taken) => self.run_taken(taken, method, is_bare, open, run),
            None => self.try_run_otherwise(method, is_bare, open, run),
        }
    }

    /// The slow path of `try_run`: for an actor with options, the first run of a method, or an actor that is not idle.
    #[inline(never)]
    fn try_run_otherwise(
        &self,
        method: &'static MethodInfo,
        is_bare: bool,
        open: &mut dyn FnMut() -> Result<Header, SystemError>,
        run: &mut dyn FnMut(&mut dyn AnyActor<S>),
    ) -> Tried {
        // Kept until the method has ended.
        let mut entered = None;
        match self.take_otherwise(method, &mut entered) {
            Some(taken) => self.run_taken(taken, method, is_bare, open, run),
            None if self.mailbox.has_ended() => Tried::Refused(self.gone_for_now()),
            None => Tried::NotNow,
        }
    }

    /// Runs a `fn` with the state that its caller has taken, and gives the state back.
    #[inline(always)]
    fn run_taken(
        &self,
        (mut state, mode): (Box<CellState<S>>, RunMode),
        method: &'static MethodInfo,
        is_bare: bool,
        open: &mut dyn FnMut() -> Result<Header, SystemError>,
        run: &mut dyn FnMut(&mut dyn AnyActor<S>),
    ) -> Tried {
        let mut job = None;
        // The method or its nested calls can see the header, so it has to be built.
        let shows_call = !is_bare || method.uses_context();
        if shows_call || RunningJob::is_needed(self, method, mode) {
            let job = job.insert(RunningJob::new(Some(method), MethodKind::Sync));
            if shows_call || method.is_async() || self.system.settings().wants_spans() {
                match open() {
                    Ok(mut header) => job.begin_call(self, method, &mut header, mode),
                    Err(error) => {
                        self.give_back(state);
                        return Tried::Refused(error);
                    }
                }
            } else {
                job.begin(self, method, mode.measured());
            }
        }
        self.note_call(method);
        note_effect();
        match self.run_sync(&mut state, Some(method), job.as_mut(), run) {
            Ok(()) => {
                self.give_back(state);
                Tried::Ran
            }
            Err(error) => {
                self.take_back_after_panic(state);
                Tried::Panicked(*error)
            }
        }
    }

    /// Begins an `async fn` or a method that interleaves, if the actor is free for it and the method has proved short.
    /// Returns `None` if the call has to be queued. `caller` is the waker of a task that can go on polling the method.
    pub(crate) fn try_begin(
        &self,
        method: &'static MethodInfo,
        call: &mut dyn AnyCall<S>,
        header: &mut Header,
        recipient: &mut dyn Recipient<S>,
        caller: Option<&Waker>,
    ) -> Option<Begun> {
        let (args, result, protocol) = call.parts();
        let entry = self.entry_in(protocol.unwrap_or(self.actor_type.own_methods), method)?;
        let mut attempt = Attempt { begin: entry.begin?, args, result, recipient, header, begun: Begun::Returned };
        // Only methods that interleave have `lend`.
        if entry.lend.is_some() {
            return self.try_begin_shared(method, &mut attempt);
        }
        if self.actor_type.has_conditions || self.owner_of_jobs().is_some() {
            return None;
        }
        let (state, mode) = if self.is_within() { self.take_within()? } else { self.take_if_short(method)? };
        let mut job = RunningJob::new(Some(method), MethodKind::Async);
        job.begin_call(self, method, attempt.header, mode);
        let waker = caller.unwrap_or(Waker::noop());
        let unfinished = match self.begin_alone(state, &mut job, &mut attempt, waker) {
            Ok(state) => {
                self.give_back(state);
                return Some(Begun::Returned);
            }
            Err(unfinished) => unfinished,
        };
        match (unfinished, caller) {
            (Unfinished::Pending(begun), Some(caller)) if self.may_stay_with_caller(&job) => {
                return Some(Begun::WithCaller(self.keep_for_caller(method, job, begun, caller)));
            }
            (unfinished, _) => match self.go_on_alone(unfinished, &mut job, &mut attempt, Runner::Caller) {
                Ok((state, _)) => self.take_back_after_panic(state),
                Err(rest) if caller.is_some() => ActorTask::new(self.arc(), rest).spawn(),
                // A connection's reader has begun it, beside other calls that have shared its budget. So the method may only have
                // yielded. If a round finishes such methods, their replies leave in one write.
                Err(rest) => ActorTask::new(self.arc(), rest).go_on_in_round(),
            },
        }
        Some(attempt.begun)
    }

    /// Begins a method beside the pending ones of a reentrant actor, if their set can be borrowed now.
    #[inline(never)]
    fn try_begin_shared(&self, method: &'static MethodInfo, attempt: &mut Attempt<'_, S>) -> Option<Begun> {
        let mode = self.mode_beside(method)?;
        let mut set = PendingSet::borrow(self)?;
        let mut job = RunningJob::new(Some(method), MethodKind::Shared);
        job.begin_call(self, method, attempt.header, mode);
        self.begin_shared(&mut set, &mut job, attempt);
        self.mailbox.leave_pending(set);
        Some(attempt.begun)
    }

    /// Takes the state of an idle actor, if the method has proved short and may run on this thread.
    #[inline(always)]
    fn take_if_short(&self, method: &MethodInfo) -> Option<(Box<CellState<S>>, RunMode)> {
        let settings = self.system.settings();
        if self.may_run_inline() { self.mailbox.take(method.place(), settings.inline_time_max) } else { None }
    }

    /// Takes the state for a `fn` of an actor that has options, or has not run the method yet.
    fn take_otherwise<'a>(
        &'a self,
        method: &'static MethodInfo,
        entered: &mut Option<Entered<'a>>,
    ) -> Option<(Box<CellState<S>>, RunMode)> {
        if self.actor_type.has_conditions {
            return None;
        }
        if self.rare.is_none() {
            return self.take_for_first(method);
        }
        if self.dispatcher().is_some() {
            return if self.is_within() { self.take_within() } else { self.take_entering(method, entered) };
        }
        let (state, mode) = self.take_if_short(method)?;
        if self.owner_of_jobs().is_none_or(|owner| owner.may_read() && !self.mailbox.is_stopping()) {
            return Some((state, mode));
        }
        self.give_back(state);
        None
    }

    /// Takes the state of an idle actor that has not run this method yet, if it was short in other actors. Not on a
    /// runtime with one thread: a simulated network must not depend on anything outside it.
    fn take_for_first(&self, method: &'static MethodInfo) -> Option<(Box<CellState<S>>, RunMode)> {
        let may_try = self.may_run_inline() && self.estimate(method).is_of_others && workers() > 1;
        if !may_try {
            return None;
        }
        let state = self.mailbox.take_unless_needed()?;
        Some((state, RunMode::InlineAndMeasure))
    }

    /// Takes the state for a caller within the dispatcher. The run time does not matter there: callers would have to wait
    /// wherever the method ran.
    fn take_within(&self) -> Option<(Box<CellState<S>>, RunMode)> {
        Some((self.mailbox.take_unless_needed()?, RunMode::Inline))
    }

    /// Takes the state for a caller outside the dispatcher, which enters it if none of its actors runs.
    fn take_entering<'a>(
        &'a self,
        method: &MethodInfo,
        entered: &mut Option<Entered<'a>>,
    ) -> Option<(Box<CellState<S>>, RunMode)> {
        let dispatcher = self.dispatcher()?;
        let estimates = &self.rare.as_ref()?.estimates;
        let mode = estimates.judge(method.place(), self.system.settings().inline_time_max);
        if mode == RunMode::Schedule || !self.may_run_inline() {
            return None;
        }
        *entered = Some(dispatcher.try_enter()?);
        Some((self.mailbox.take_unless_needed()?, mode))
    }

    /// Returns `true` if this thread runs an actor of the same dispatcher, and so may run this one, too.
    #[inline]
    fn is_within(&self) -> bool {
        self.dispatcher().is_some_and(Dispatcher::is_current)
            && self.system.settings().run_on_callers
            && has_stack_left()
    }

    /// Returns the run mode for a method that begins on its caller's task, beside the actor's pending methods. Returns
    /// `None` if the method has to be queued.
    fn mode_beside(&self, method: &MethodInfo) -> Option<RunMode> {
        let settings = self.system.settings();
        if self.is_within() {
            return Some(RunMode::Inline);
        }
        if !self.may_run_inline() {
            return None;
        }
        let mode = self.mailbox.estimates().judge(method.place(), settings.inline_time_max);
        if mode == RunMode::Schedule { None } else { Some(mode) }
    }

    /// Counts a call or message that this thread makes, if a tool records the calls between actors.
    #[inline(always)]
    pub(crate) fn note_call(&self, method: &'static MethodInfo) {
        if let Some(statistics) = self.system.statistics()
            && statistics.records_flows()
        {
            statistics.flow(method, None);
        }
    }
}

/// Jobs that wait in the mailbox.
impl<S: ActorSystem> ActorCell<S> {
    /// Lets a nested call begin in its overtime if nothing is ahead of it. Its deadline may be only microseconds away, and a switch
    /// of tasks must not decide whether its method's request is finished.
    #[inline]
    pub(crate) fn accept_if_free(&self, method: &'static MethodInfo, header: &mut Header) {
        if header.has_overtime && !header.may_begin_late {
            header.may_begin_late = !self.has_condition(Some(method)) && self.is_free();
        }
    }

    /// Returns `true` if a call would wait for nothing but a thread.
    fn is_free(&self) -> bool {
        let Some(owner) = self.owner_of_jobs() else { return self.mailbox.seems_idle() };
        match owner.presence() {
            Some(presence) => self.mailbox.seems_idle() && presence.is_fresh(),
            None => self.mailbox.seems_idle() || owner.free_places(self) > self.mailbox.waiting(),
        }
    }

    /// Queues `job`, or starts it.
    pub(crate) fn enqueue(&self, job: Box<Job<S>>, mode: EnqueueMode) -> Enqueued<S> {
        if self.mailbox.is_stopping()
            && let Some(error) = self.unexpected_end()
        {
            return Err(Envelope::Job(job).refused(error));
        }
        // A job that a front hands to its worker has passed these limits already.
        if (self.limits_waits() || self.concurrency().is_some()) && mode.full != WhenFull::Ignore {
            return self.enqueue_limited(job, mode);
        }
        self.push(job, mode)
    }

    /// Queues a job for an actor that limits how long calls wait, or how many run at once.
    #[inline(never)]
    fn enqueue_limited(&self, mut job: Box<Job<S>>, mode: EnqueueMode) -> Enqueued<S> {
        let Some(call) = &mut job.head.call else { return self.push(job, mode) };
        if self.concurrency().is_some()
            && let Some(parent) = &call.header.parent
        {
            if self.owner().is_some_and(|owner| parent.descends_from(|call| owner.has_handed_out(call))) {
                call.is_nested = true;
                return self.push_first(job.into());
            }
            // The mailbox of a reentrant actor lets such a call skip the queue.
            call.is_nested = parent.descends_from(|call| self.mailbox.runs(call));
        }
        let arrival = self.note_arrival(call);
        let ticket = self.push(job, mode)?;
        if let Some(arrival) = arrival
            && let Some(Ticket { number, redirected: None, .. }) = &ticket
        {
            self.limit_wait(arrival, *number);
        }
        Ok(ticket)
    }

    /// Queues a job for which one of the actor's workers or clones waits, ahead of all others.
    fn push_first(&self, job: Envelope<S>) -> Enqueued<S> {
        let idle = self.mailbox.push_first(job).map_err(|job| job.refused(self.stopped()))?;
        if let Some(state) = idle {
            self.schedule(state, None);
        } else if let Some(owner) = self.owner() {
            owner.state_is_needed(self);
        }
        Ok(None)
    }

    #[inline(always)]
    fn push(&self, mut job: Box<Job<S>>, EnqueueMode { inline, full }: EnqueueMode) -> Enqueued<S> {
        // With a method's place and the time limit, the mailbox checks whether the job may run on this task.
        let judged = match job.head.method {
            Some(method) if inline && self.may_run_inline() => {
                Some((method.place(), self.system.settings().inline_time_max))
            }
            _ => None,
        };
        if judged.is_some()
            && let Some(owner) = self.owner_of_jobs()
        {
            let Some(waiting) = owner.try_begin(self, job) else { return Ok(None) };
            job = waiting;
        }
        let mut pushed = self.mailbox.push(job.into(), self.excess(full), judged, descends);
        // Within the actor's dispatcher, even a long method runs at once: see `take_within`.
        if inline
            && let Pushed::Start(_, _, mode) = &mut pushed
            && self.is_within()
        {
            *mode = RunMode::Inline;
        }
        self.pushed(pushed, full)
    }

    /// Queues a job regardless of the mailbox's capacity. The actor itself has requested each of these jobs, which
    /// limits their number.
    pub(crate) fn notify(&self, job: Box<Job<S>>) {
        if let Err(refused) = self.pushed(self.mailbox.push(job.into(), usize::MAX, None, descends), WhenFull::Ignore) {
            refused.fail();
        }
    }

    /// Queues a plain message, and calls `pack` to store its arguments. If `pack` was not called, the message was not
    /// queued, and the caller has to send it as a job.
    #[inline(never)]
    pub(super) fn queue_plain(&self, message: Envelope<S>, full: WhenFull, pack: &mut dyn FnMut(&mut PackedMessages)) {
        match self.mailbox.send(message, || self.excess(full), pack) {
            Sent::Start(state) => self.schedule(state, None),
            Sent::Queued => self.take_over_from_caller(),
            Sent::NotPlain(message) => drop(message),
        }
    }

    /// Queues the message of a method at a mailbox that is far beyond its limit.
    #[cold]
    fn exceed(&self, job: Envelope<S>) -> Enqueued<S> {
        self.note_excess(&job);
        let pushed = self.mailbox.push(job, self.system.settings().mailbox_excess_max, None, descends);
        self.pushed(pushed, WhenFull::Fail)
    }

    /// Applies the actor's policy to a job that found the mailbox full.
    #[cold]
    fn overflowed(&self, mut job: Envelope<S>, when_full: WhenFull) -> Enqueued<S> {
        let full = || SystemError::Overloaded {
            what: format!("the mailbox of actor {} is full ({MAILBOX_LIMIT})", self.id).into(),
        };
        let policy = self.rare.as_ref().and_then(|rare| rare.options.overflow.as_ref());
        let action = match (policy, &mut job) {
            // If the policy panics, the job is rejected.
            (Some(policy), Envelope::Job(job)) => {
                catch_panic(|| policy(job.head.method, job.work.part(WorkPart::Arguments))).ok()
            }
            (None, _) if self.owner().is_some_and(|owner| owner.bounds_mailbox()) => None,
            // Actors with an owner, a dispatcher or `local_only` take the job beyond their capacity.
            (None, _) if self.owner().is_some() || self.dispatcher().is_some() || self.is_local_only() => {
                Some(OverflowAction::Wait)
            }
            _ => None,
        };
        match (action, job) {
            (Some(action @ (OverflowAction::Wait | OverflowAction::DropOldest)), job) => {
                if let OverflowAction::DropOldest = action
                    && let Some(oldest) = self.mailbox.evict()
                {
                    self.note_overflow(&oldest);
                    self.refuse(oldest, full());
                }
                // Any other sender waits for room.
                if when_full != WhenFull::Wait {
                    self.note_excess(&job);
                }
                match self.mailbox.push(job, usize::MAX, None, descends) {
                    Pushed::Full(job) => Err(job.refused(full())),
                    pushed => self.pushed(pushed, when_full),
                }
            }
            (Some(OverflowAction::DropNewest), job) => {
                self.note_overflow(&job);
                self.refuse(job, full());
                Ok(None)
            }
            (Some(OverflowAction::Redirect(other)), Envelope::Job(mut job)) if other.0.id != self.id => {
                let call = job.head.call.get_or_insert_default();
                call.redirects += 1;
                if call.redirects > REDIRECTS_MAX {
                    return Err(Envelope::Job(job).refused(full()));
                }
                let Some(ticket) = other.0.enqueue(job, EnqueueMode::QUEUED)? else { return Ok(None) };
                Ok(Some(Ticket { redirected: ticket.redirected.or(Some(other)), ..ticket }))
            }
            (_, job) => {
                self.note_overflow(&job);
                Err(job.refused(full()))
            }
        }
    }

    /// Acts on the mailbox's answer to a push: starts the job, makes sure that a queued one will run, or refuses it.
    #[inline]
    fn pushed(&self, pushed: Pushed<Box<CellState<S>>, Envelope<S>>, full: WhenFull) -> Enqueued<S> {
        match pushed {
            Pushed::Start(state, job, mode) => {
                start(self, state, job, mode);
                Ok(None)
            }
            Pushed::Queued { ticket, has_room, is_only } => {
                // If a caller polls the running method, the actor's task takes that over, so that this job is not held
                // up. With an earlier job in the queue, its sender has done so already, or the polling caller has seen
                // that job.
                if is_only {
                    self.take_over_from_caller();
                }
                if let Some(owner) = self.owner_of_jobs() {
                    owner.state_is_needed(self);
                }
                // The end of the last state may wait for this job's caller.
                if self.rare.is_some() {
                    self.wake_ends();
                }
                Ok(Some(Ticket { number: ticket, has_room, redirected: None }))
            }
            Pushed::Full(job) if full == WhenFull::Exceed && !self.has_overflow_policy() => self.exceed(job),
            Pushed::Full(job) => self.overflowed(job, full),
            Pushed::Deadlock(job) => {
                let error = deadlock(job.parent(), job.method(), self);
                Err(job.refused(error))
            }
            // A running method waits for this job, so the actor needs it to finish the work that it has accepted.
            Pushed::Closed(job) if self.is_nested_in_own(&job) => self.push_first(job),
            Pushed::Closed(job) => Err(job.refused(self.stopped())),
            Pushed::Ended(job) => Err(job.refused(self.gone_for_now())),
        }
    }

    /// Returns `true` if the job's caller is a method that runs on one of the actor's workers or clones, directly or through
    /// other calls.
    pub(crate) fn is_nested_in_own(&self, job: &Envelope<S>) -> bool {
        self.owner().is_some_and(|owner| descends(job, &|call| owner.has_handed_out(call)))
    }

    /// Returns how many jobs may be queued beyond the mailbox's capacity.
    #[inline]
    fn excess(&self, full: WhenFull) -> usize {
        match full {
            WhenFull::Ignore => usize::MAX,
            // An overflow policy has to see each job that finds the mailbox full.
            _ if self.has_overflow_policy() => self.free_places(),
            WhenFull::Wait => usize::MAX,
            WhenFull::Fail if self.rare.as_ref().is_some_and(|rare| rare.options.mailbox_length_max.is_some()) => {
                self.free_places()
            }
            WhenFull::Fail => 0,
            WhenFull::Exceed => self.unnoted_excess(),
        }
    }

    #[inline]
    pub(super) fn has_overflow_policy(&self) -> bool {
        self.rare.as_ref().is_some_and(|rare| rare.options.overflow.is_some())
    }

    /// Returns how many queued jobs do not count towards a short mailbox, because workers are free for them.
    #[inline(never)]
    pub(super) fn free_places(&self) -> usize {
        self.owner_of_jobs().map_or(0, |owner| owner.free_places(self))
    }
}

/// Returns `true` if `runs` accepts the number of a call that has led to `job`, directly or through other calls.
/// The mailbox uses this to find a job that would wait for its own caller.
fn descends<S: ActorSystem>(job: &Envelope<S>, runs: &dyn Fn(u64) -> bool) -> bool {
    job.parent().is_some_and(|parent| parent.descends_from(runs))
}

/// Returns the error for a call that would wait for its own caller, with the chain of calls that forms the cycle.
#[cold]
fn deadlock(parent: Option<&CallScope>, method: Option<&'static MethodInfo>, actor: &dyn Named) -> SystemError {
    let mut chain = parent.map(CallScope::describe).unwrap_or_default();
    chain.push(format!("{} of {}", method.map_or("when_local", MethodInfo::name), actor.name()));
    SystemError::Deadlock { chain }
}
