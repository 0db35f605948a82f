//! Actors whose state is kept in a store. It is loaded when they are called, and saved before they reply.
//!
//! Such an actor has a cell for as long as there are references to it, or its state is loaded. Without a state, calls
//! wait in its mailbox. A panic, or a change that could not be saved, ends only the state.
//!
//! The cell knows nothing of stores. It leaves loading and saving to a `StateOwner`, the trait that restarts use, too.

use std::{
    any::Any,
    future::poll_fn,
    iter::from_fn,
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, SystemTime},
};

use actor_wire::{forms::Refusal, lock, now};

use super::{
    effects::EntityPart,
    moved::pass_on,
    pending_change::OpenChange,
    post::{Signature, StoredValues},
    storage::{HeldReply, Storage},
};
use crate::{
    ActorSystem, BoxFuture, Context, DecodeContext, DistributedActor, Exit, ExitReason, IdOf, Local, MethodInfo, Never,
    OnceReply, Outcome, Presence, SpawnOptions, SystemError,
    cell::{
        ActorCell, AnyActor, AnyWork, CellCore, CellState, Envelope, Job, JobEnd, JobHead, OnFailure, PendingMethod,
        Remains, StateOwner,
        access::{Access, TypedActor},
        enqueue::Stop,
        once::user_in,
        parts::Purpose,
        reply_cell::{ReplyCell, ReplyReceiver},
    },
    context::frame::as_unloading,
    lifecycle::hooks,
};

/// Creates an actor whose state is kept in a store. The state is loaded with the first call.
///
/// Calls [`ActorSystem::actor_ready`] with `id`, and [`ActorSystem::resign_id`] when the actor is dropped.
pub fn spawn_stored<A: DistributedActor>(system: &A::System, id: IdOf<A>, storage: Arc<dyn Storage<A>>) -> Local<A> {
    let stored = Stored {
        presence: storage.presence().clone(),
        storage,
        has_set_reminders: AtomicBool::new(false),
        is_confirmed: AtomicBool::new(false),
        is_unstarted: AtomicBool::new(false),
        phase: Mutex::new(Phase::Unloaded),
    };
    let core = CellCore::new(id, system.unguarded());
    let options = SpawnOptions::<A>::new().into();
    let cell = ActorCell::spawn(core, TypedActor::<A>::TYPE, options, Some(Arc::new(stored)), &mut |_| None);
    let local: Local<A> = Local::of_cell(cell);
    local.0.system.actor_ready::<A>(&local.0.id, local.downgrade());
    local
}

impl<A: DistributedActor> Local<A> {
    /// Waits until the calls that wait for a stored actor now have run, failed or followed it to another node. Does not
    /// load its state, and does not count as a call.
    pub async fn drained(&self) {
        if self.0.is_busy() {
            let _ = self.in_turn(Purpose::Mark, || ()).await;
        }
    }

    /// Calls `run` when the calls that wait for a stored actor now have run. Loads its state if necessary.
    ///
    /// # Errors
    /// If the state cannot be loaded.
    pub async fn when_loaded(&self, run: impl FnOnce() + Send + 'static) -> Result<(), SystemError> {
        self.in_turn(Purpose::Load, run).await
    }

    /// Queues `run` behind the waiting jobs, and waits until it has run or was refused.
    async fn in_turn(&self, purpose: Purpose, run: impl FnOnce() + Send + 'static) -> Result<(), SystemError> {
        let cell = Arc::new(ReplyCell::<(), Never, SystemError>::new());
        let reply_to = cell.clone();
        let work = move |_: &mut A, _: &Context<A>| {
            run();
            reply_to.fill(Ok(()));
        };
        self.0.notify(self.job(work, cell.clone()).meant_as(purpose));
        Ok(poll_fn(|cx| cell.poll(cx.waker())).await?)
    }
}

/// The owner of a stored actor.
pub(super) struct Stored<A: DistributedActor> {
    pub(super) storage: Arc<dyn Storage<A>>,
    presence: Arc<Presence>,
    /// `true` if the running method has set or removed a reminder.
    has_set_reminders: AtomicBool,
    /// `true` if the state was confirmed for the job that runs next.
    is_confirmed: AtomicBool,
    /// `true` while the method under `#[on_start]` waits for a call.
    is_unstarted: AtomicBool,
    phase: Mutex<Phase>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Unloaded,
    Loading,
    Loaded,
}

impl<A: DistributedActor> Stored<A> {
    /// Returns the owner of a stored actor, and `None` for any other.
    pub(super) fn of(cell: &ActorCell<A::System>) -> Option<&Self> {
        (cell.owner()? as &dyn Any).downcast_ref()
    }

    /// Returns `true` if the store has to confirm before this job that the state is still this system's. An exclusive
    /// method needs that only if there is doubt: otherwise, saving its change confirms it.
    fn needs_confirmation(&self, job: &Envelope<A::System>) -> bool {
        // `confirm` has just asked for this job.
        if self.is_confirmed.swap(false, Ordering::Relaxed) {
            return false;
        }
        match (job.method(), job.purpose()) {
            (Some(method), _) if method.is_exclusive() => self.presence.is_doubted(),
            (Some(_), _) | (None, Purpose::Input) => !self.presence.is_fresh(),
            (None, Purpose::Work | Purpose::Hook | Purpose::Wake | Purpose::Load | Purpose::Mark) => false,
        }
    }

    pub(super) fn set_reminder(&self, name: &str, at: Option<SystemTime>) {
        self.storage.set_reminder(name, at);
        self.has_set_reminders.store(true, Ordering::Relaxed);
    }

    fn phase(&self) -> MutexGuard<'_, Phase> {
        lock(&self.phase)
    }
}

impl<A: DistributedActor> StateOwner<A::System> for Stored<A> {
    fn may_return(&self) -> bool {
        true
    }

    fn is_supervised(&self) -> bool {
        true
    }

    fn is_vacant(&self) -> bool {
        *self.phase() != Phase::Loaded
    }

    fn sees_jobs(&self) -> bool {
        true
    }

    fn presence(&self) -> Option<&Arc<Presence>> {
        Some(&self.presence)
    }

    fn key(&self) -> Option<Arc<str>> {
        self.storage.key()
    }

    fn idle_time(&self) -> Option<Duration> {
        self.storage.idle_time()
    }

    fn guards(&self, method: &MethodInfo) -> bool {
        // A method with the actor's context can set reminders and post calls, which have to be saved.
        method.is_exclusive() || method.uses_context()
    }

    /// The state may be read if it is not stale, and all changes to it are saved. No method can change it while it is
    /// taken.
    fn may_read(&self) -> bool {
        self.presence.note_call();
        self.presence.is_saved()
            && self.presence.is_fresh()
            && !(A::HAS_ON_START && self.is_unstarted.load(Ordering::Relaxed))
    }

    /// Starts to load the state if it is unloaded, and a job other than a mark waits for it.
    fn state_is_needed(&self, cell: &ActorCell<A::System>) {
        let Some(cell) = cell.me.upgrade() else { return };
        let mut phase = self.phase();
        if *phase != Phase::Unloaded {
            return;
        }
        // A mark only waits for the jobs ahead of it, so those at the head of the queue are done. Loading the state for them
        // would run the actor's hooks once more.
        let reached: Vec<_> = from_fn(|| cell.mailbox.displace_if(|job| job.purpose() == Purpose::Mark)).collect();
        let has_work = !cell.mailbox.is_empty();
        if has_work {
            *phase = Phase::Loading;
        }
        drop(phase);
        for mark in reached {
            cell.refuse(mark, cell.stopped());
        }
        if has_work {
            cell.run_task(Box::pin(load(Loading::<A> { cell: cell.clone(), has_state: None })));
        }
    }

    /// Wraps the next job so that its change is saved. Returns a future as the error if something has to happen first:
    /// a start hook that was put off, or a confirmation by the store.
    fn prepare(
        &self,
        cell: &Arc<ActorCell<A::System>>,
        mut state: Box<CellState<A::System>>,
    ) -> Result<Box<CellState<A::System>>, PendingMethod<A::System>> {
        let is_call =
            |job: &Envelope<A::System>| !matches!(job.purpose(), Purpose::Wake | Purpose::Load | Purpose::Mark);
        if A::HAS_ON_START
            && TypedActor::<A>::open(&mut *state.actor).1.is_unstarted
            && state.first.as_ref().is_some_and(is_call)
        {
            self.is_unstarted.store(false, Ordering::Relaxed);
            let cell = cell.clone();
            // The method under `#[on_start]` goes before the call.
            return Err(Box::pin(async move {
                TypedActor::<A>::of(&mut *state.actor).parts().1.is_unstarted = false;
                if let Some(call) = state.first.replace(hooks::start::<A>().into()) {
                    cell.mailbox.put_first(call);
                }
                (state, JobEnd::Done)
            }));
        }
        if state.first.as_ref().is_some_and(|job| self.needs_confirmation(job)) {
            return Err(Box::pin(confirm::<A>(cell.clone(), state)));
        }
        state.first = state.first.take().map(|job| saves_after::<A>(cell, job));
        Ok(state)
    }

    fn drop_state(&self, state: Option<Box<CellState<A::System>>>) -> Remains {
        as_unloading(|| CellState::end(state))
    }

    fn state_has_ended(&self, cell: &ActorCell<A::System>, reason: &ExitReason) -> bool {
        // Makes jobs wait, however the state has ended.
        cell.mailbox.stop(Stop::AfterCurrent);
        if !self.presence.is_here() {
            // Jobs that wait for their condition follow the actor, too.
            let aside: Vec<_> = from_fn(|| cell.mailbox.take_aside(|_| true)).collect();
            for job in aside.into_iter().rev() {
                cell.mailbox.put_first(job);
            }
        }
        // Before the next state can be loaded.
        self.storage.unloaded();
        *self.phase() = Phase::Unloaded;
        if reason.exit() == Exit::StartFailed {
            refuse_all(cell, &SystemError::StartFailed { why: reason.to_string().into() });
        }
        self.state_is_needed(cell);
        true
    }
}

/// Asks the store whether the state is still this system's, before `state.first` runs. If it is not, the job waits for the
/// next state.
async fn confirm<A: DistributedActor>(
    cell: Arc<ActorCell<A::System>>,
    mut state: Box<CellState<A::System>>,
) -> (Box<CellState<A::System>>, JobEnd) {
    let Some(stored) = Stored::<A>::of(&cell) else { return (state, JobEnd::Done) };
    let asked_at = now();
    let confirmed = stored.storage.confirm().await;
    if confirmed == Ok(true) {
        stored.presence.confirm(asked_at);
        stored.is_confirmed.store(true, Ordering::Relaxed);
        return (state, JobEnd::Done);
    }
    match (state.first.take(), confirmed) {
        (Some(job), Err(error)) => cell.refuse(job, error),
        (Some(job), Ok(_)) => cell.mailbox.put_first(job),
        (None, _) => {}
    }
    (state, JobEnd::StoppedNow)
}

/// Wraps a job, so that its reply waits until the state is saved.
fn saves_after<A: DistributedActor>(
    cell: &Arc<ActorCell<A::System>>,
    mail: Envelope<A::System>,
) -> Envelope<A::System> {
    let purpose = mail.purpose();
    if matches!(purpose, Purpose::Load | Purpose::Mark) {
        return mail;
    }
    // The mailbox of a stored actor holds only jobs.
    let Envelope::Job(mut job) = mail else { return mail };
    let method = job.head.method;
    let kind = job.head.kind;
    let call = job.head.call.take();
    let once = call.as_ref().and_then(|call| call.once.clone());
    let caller = match &call {
        Some(call) if once.is_some() => call.header.parent.as_ref(),
        _ => None,
    };
    let user = user_in(caller);
    // A message has no caller. If its change cannot be saved, it becomes a dead letter.
    let of_caller = call.as_ref().and_then(|call| call.answer.clone());
    let answer = of_caller.unwrap_or_else(|| {
        let cell = cell.clone();
        Arc::new(OnFailure(move |error| cell.dead_letter(method, error)))
    });
    let work = Saving::<A> { job: Some(job), answer, once, user, cell: cell.clone(), purpose };
    Envelope::Job(Job::new(JobHead { method, kind, call }, work))
}

/// Empties the mailbox, and fails each job with `error`.
fn refuse_all<S: ActorSystem>(cell: &ActorCell<S>, error: &SystemError) {
    while let Some(job) = cell.mailbox.displace() {
        cell.refuse(job, error.clone());
    }
}

/// Sends the waiting jobs after an actor that has moved.
fn pass_all_on<S: ActorSystem>(cell: &ActorCell<S>, moved: &SystemError) {
    // Collected first, because they come back if the actor does.
    let jobs: Vec<_> = from_fn(|| cell.mailbox.displace()).collect();
    for job in jobs {
        pass_on(cell, job, moved);
    }
}

/// An actor that is being loaded. If loading is given up, the waiting calls fail.
struct Loading<A: DistributedActor> {
    cell: Arc<ActorCell<A::System>>,
    /// `None` while the store has not answered.
    has_state: Option<bool>,
}

/// Loads the state and puts it into the cell. If that fails, the waiting jobs fail, or follow the actor to its new node.
async fn load<A: DistributedActor>(mut loading: Loading<A>) {
    let cell = loading.cell.clone();
    let Some(stored) = Stored::<A>::of(&cell) else { return };
    let loaded = stored.storage.load(Local::of_cell(cell.clone())).await;
    loading.has_state = Some(loaded.is_ok());
    match loaded {
        Ok(actor) => {
            let mut context = Context::of_cell(&cell);
            context.can_move = true;
            // A deleted entity puts its start hook off until a call arrives: see `prepare`. It does not if calls were
            // set aside, because they may wait for what the hook does.
            let is_unstarted = A::HAS_ON_START && stored.storage.is_deleted() && !cell.mailbox.has_aside();
            context.is_unstarted = is_unstarted;
            stored.is_unstarted.store(is_unstarted, Ordering::Relaxed);
            *stored.phase() = Phase::Loaded;
            let state = TypedActor::state(actor, context);
            let start = if A::HAS_ON_START && !is_unstarted { Some(hooks::start::<A>().into()) } else { None };
            cell.occupy(state, start);
        }
        Err(moved @ SystemError::WrongNode { .. }) => {
            // The queued jobs leave first, so that later messages of this system cannot overtake them. The second pass takes
            // those that were queued in between.
            pass_all_on(&cell, &moved);
            stored.presence.set_here(false);
            pass_all_on(&cell, &moved);
        }
        Err(error) => refuse_all(&cell, &error),
    }
}

/// Returns to `Unloaded` unless a state was loaded, also if the task of `load` was dropped.
impl<A: DistributedActor> Drop for Loading<A> {
    fn drop(&mut self) {
        let Some(stored) = Stored::<A>::of(&self.cell) else { return };
        match self.has_state {
            Some(true) => return,
            Some(false) => {}
            None => refuse_all(&self.cell, &SystemError::ActorStopped { outcome: Outcome::NotExecuted }),
        }
        stored.storage.unloaded();
        *stored.phase() = Phase::Unloaded;
        // A job may have come in between.
        stored.state_is_needed(&self.cell);
    }
}

/// The work of a job whose reply is kept back until the state is saved.
struct Saving<A: DistributedActor> {
    job: Option<Box<Job<A::System>>>,
    answer: Arc<dyn ReplyReceiver>,
    /// Set for a call that is to take effect once.
    once: Option<Arc<OnceReply>>,
    /// The user of such a call.
    user: Box<str>,
    cell: Arc<ActorCell<A::System>>,
    purpose: Purpose,
}

impl<A: DistributedActor> Saving<A> {
    /// Holds the reply back, and returns the job. Returns `None` and answers the call itself if it must not run: a post
    /// that the storage does not admit, or an `exactly_once` call that has run before or finds no room for its key.
    fn take(&mut self) -> Option<Box<Job<A::System>>> {
        self.answer.hold();
        let Some(stored) = Stored::<A>::of(&self.cell) else { return self.job.take() };
        if self.purpose != Purpose::Input {
            stored.presence.note_call();
        }
        // The call is a post. The storage decides whether it has run before, and whether it is its turn.
        if let Some(mark) = self.once.as_ref().and_then(|once| once.mark.as_ref()) {
            if stored.storage.admits(mark) {
                return self.job.take();
            }
            self.answer.fail(SystemError::Cancelled);
            return None;
        }
        if let Some(once) = &self.once
            && let Some(result) = stored.storage.result_of(once.id())
        {
            let method = self.job.as_ref().and_then(|job| job.head.method).map_or("", MethodInfo::name);
            if stored.storage.is_key_of_other(&self.user, once.id()) {
                let why = "another user's call has run with this idempotency key; if users choose their keys, put \
                     `ctx.user()` into the key";
                once.record_failure(SystemError::BadArguments { method: method.into(), why: why.into() });
            } else {
                let schema_of = |results| stored.storage.signature_of(results)?.schema().ok();
                once.repeat(result, method, &DecodeContext::new(self.cell.system.clone()), &schema_of);
            }
            // The earlier attempt may not be saved yet, so this reply waits for the store, too.
            stored.storage.save(None, HeldReply::new(self.answer.clone(), &stored.presence));
            return None;
        }
        if let Some(once) = &self.once
            && let Some(method) = self.job.as_ref().and_then(|job| job.head.method)
            && stored.guards(method)
            && !stored.storage.has_room_for(&self.user, once.id())
        {
            self.answer.fail(Refusal::TooManyKeys.error(method.name()));
            return None;
        }
        self.job.take()
    }

    /// Passes the state, the effects and the held reply to the storage, after a method or other work has returned.
    fn save(&self, method: Option<&'static MethodInfo>, actor: &A, context: &Context<A>, mut change: OpenChange) {
        let Self { answer, once, user, cell, purpose, .. } = self;
        let Some(stored) = Stored::<A>::of(cell) else { return answer.release() };
        let mut effects = EntityPart::of(context).and_then(EntityPart::take_effects);
        // The mark of a post is saved with the change, so that the post does not run again.
        if let Some((once, method)) = once.as_ref().zip(method)
            && let Some(mark) = once.mark
        {
            let result = once.to_posted().map(|(bytes, types)| {
                let signature = Signature::of(method, types, &DecodeContext::new(cell.system.clone()));
                StoredValues { signature, bytes }
            });
            effects.get_or_insert_default().arrived = Some((mark, result));
        }
        let may_have_changed = stored.has_set_reminders.swap(false, Ordering::Relaxed)
            || effects.is_some()
            || method.is_none_or(MethodInfo::is_exclusive);
        // A method that has only read saved state replies at once. If the actor has to stop, the method may have read a
        // change that was lost, so the storage decides.
        if !may_have_changed && stored.presence.is_saved() && !cell.mailbox.is_stopping() {
            let is_saved = true;
            change.decide(is_saved);
            return answer.release();
        }
        // The result of an `exactly_once` call is saved with the change, to answer its later attempts.
        if may_have_changed
            && let Some(once) = once.as_ref().filter(|once| once.mark.is_none())
            && let context = DecodeContext::new(cell.system.clone())
            && let Some(result) = once.to_stored(&context)
        {
            let signature = method.zip(once.types()).map(|(method, types)| Signature::of(method, types, &context));
            stored.storage.keep_result_of(user, once.id(), result, signature);
        }
        let mut reply = HeldReply::new(answer.clone(), &stored.presence);
        reply.change = change;
        reply.reports_change = may_have_changed && *purpose != Purpose::Input;
        reply.method = method;
        reply.effects = effects;
        stored.storage.save(may_have_changed.then_some(actor), reply);
    }
}

impl<A: DistributedActor> AnyWork<A::System> for Saving<A> {
    fn run(&mut self, actor: &mut dyn AnyActor<A::System>) {
        if let Some(mut job) = self.take() {
            let mut change = OpenChange::of(job.head.method);
            change.during(|| job.work.run(actor));
            let (actor, context) = TypedActor::open(actor);
            self.save(job.head.method, actor, context, change);
        }
    }

    fn begin<'a>(&mut self, access: &'a mut Access<A::System>) -> BoxFuture<'a, ()> {
        // The future cannot borrow `self`, so it gets a copy of what `save` needs.
        let job = self.take();
        let answer = self.answer.clone();
        let once = self.once.clone();
        let cell = self.cell.clone();
        let saving =
            Self { job: None, answer, once, user: std::mem::take(&mut self.user), cell, purpose: self.purpose };
        Box::pin(async move {
            let Some(mut job) = job else { return };
            let mut change = OpenChange::of(job.head.method);
            {
                let mut method = job.work.begin(&mut *access);
                poll_fn(|cx| change.during(|| method.as_mut().poll(cx))).await;
            }
            let Access::Alone(state) = access else { return };
            let (actor, context) = TypedActor::open(state.actor());
            saving.save(job.head.method, actor, context, change);
        })
    }
}
