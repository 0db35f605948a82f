//! Actors whose state is kept in a store. It is loaded when they are called, and saved before they reply.
//!
//! Such an actor has a cell for as long as there are references to it, or its state is loaded. Without a state, calls
//! wait in its mailbox. A panic, or a change that could not be saved, ends only the state.

use std::sync::{
    Arc, Mutex, Weak,
    atomic::{AtomicBool, Ordering},
};

use super::{
    actor_cell::{ActorCell, CellState},
    hooks,
    storage::{HeldReply, Phase, Storage, Stored, StoredSteps},
};
use crate::{
    ActorSystem, BoxFuture, Context, DecodeContext, DistributedActor, Exit, ExitReason, IdOf, Local, MethodInfo,
    OnceReply, Outcome, SystemError, WeakLocal,
    enqueue::Stop,
    reply_cell::ReplyReceiver,
    system::{Envelope, Job, LocalActor, Work},
};

/// Creates an actor whose state is kept in a store. The state is loaded with the first call.
///
/// Calls [`ActorSystem::actor_ready`] with `id`, and [`ActorSystem::resign_id`] when the actor is dropped.
pub fn spawn_stored<A: DistributedActor>(system: &A::System, id: IdOf<A>, storage: Arc<dyn Storage<A>>) -> Local<A> {
    let cell = Arc::new_cyclic(|me: &Weak<ActorCell<A>>| {
        let stored = Stored {
            presence: storage.presence().clone(),
            storage,
            has_set_reminders: AtomicBool::new(false),
            phase: Mutex::new(Phase::Unloaded),
            steps: Box::new(Steps(me.clone())),
        };
        ActorCell::vacant(me.clone(), id, system.unguarded(), stored)
    });
    let local = Local(cell as Arc<dyn LocalActor<A>>);
    local.0.system().actor_ready::<A>(local.0.id(), local.downgrade());
    local
}

impl<A: DistributedActor> ActorCell<A> {
    pub(super) fn stored(&self) -> Option<&Stored<A>> {
        self.rare.as_ref()?.stored.as_ref()
    }

    /// Returns `true` if the state that was taken may be read, because all changes to it are saved. No method can change
    /// it while it is taken.
    #[inline]
    pub(super) fn may_read(&self) -> bool {
        let Some(stored) = self.stored() else { return true };
        stored.presence.note_call();
        stored.presence.is_saved()
    }

    /// Loads the state if the actor is stored and jobs wait.
    pub(super) fn load_if_wanted(&self) {
        if let Some(stored) = self.stored() {
            stored.steps.load_if_wanted();
        }
    }
}

struct Steps<A: DistributedActor>(Weak<ActorCell<A>>);

impl<A: DistributedActor> StoredSteps<A> for Steps<A> {
    fn saves_after(&self, mail: Envelope<A>) -> Envelope<A> {
        let Some(cell) = self.0.upgrade() else { return mail };
        let mut job = mail.into_job();
        let (method, kind, call) = (job.method, job.kind, job.call.take());
        let once = call.as_ref().and_then(|call| call.once.clone());
        let answer = match call.as_ref().and_then(|call| call.answer.clone()) {
            Some(answer) => answer,
            None => Arc::new(DeadLetterOnFailure { cell: cell.clone(), method }),
        };
        let work = Saving { job: Some(job), answer, once, cell };
        Envelope::Job(Box::new(Job { method, kind, call, shared: None, work }))
    }

    fn load_if_wanted(&self) {
        let Some(cell) = self.0.upgrade() else { return };
        let Some(stored) = cell.stored() else { return };
        {
            let mut phase = stored.phase();
            if *phase != Phase::Unloaded || cell.mailbox.is_empty() {
                return;
            }
            *phase = Phase::Loading;
        }
        cell.run_task(Box::pin(load(Loading(cell.clone()))));
    }

    fn was_unloaded(&self, reason: &ExitReason) {
        let Some(cell) = self.0.upgrade() else { return };
        let Some(stored) = cell.stored() else { return };
        // Makes jobs wait, however the state has ended.
        cell.mailbox.stop(Stop::AfterCurrent);
        *stored.phase() = Phase::Unloaded;
        stored.storage.unloaded();
        if reason.exit() == Exit::StartFailed {
            refuse_all(&cell, &SystemError::StartFailed { why: reason.to_string().into() });
        }
        self.load_if_wanted();
    }
}

fn refuse_all<A: DistributedActor>(cell: &ActorCell<A>, error: &SystemError) {
    while let Some(job) = cell.mailbox.displace() {
        cell.refuse(job, error.clone());
    }
}

/// An actor that is being loaded. If loading is given up, the waiting calls fail.
struct Loading<A: DistributedActor>(Arc<ActorCell<A>>);

async fn load<A: DistributedActor>(loading: Loading<A>) {
    let cell = loading.0.clone();
    let Some(stored) = cell.stored() else { return };
    let me = Local(cell.clone() as Arc<dyn LocalActor<A>>);
    match stored.storage.load(me).await {
        Ok(actor) => {
            let me = WeakLocal(cell.me() as Weak<dyn LocalActor<A>>);
            let context = Context::of_entity(cell.system.clone(), cell.id.clone(), me);
            *stored.phase() = Phase::Loaded;
            if let Some(restart_state) = cell.restart_state() {
                restart_state.occupy();
            }
            cell.mailbox.revive();
            cell.occupy(CellState::new(actor, context), A::HAS_ON_START.then(|| hooks::start().into()));
        }
        Err(error) => refuse_all(&cell, &error),
    }
}

impl<A: DistributedActor> Drop for Loading<A> {
    fn drop(&mut self) {
        let Some(stored) = self.0.stored() else { return };
        if *stored.phase() != Phase::Loading {
            return;
        }
        refuse_all(&self.0, &SystemError::ActorStopped { outcome: Outcome::NotExecuted });
        *stored.phase() = Phase::Unloaded;
        stored.storage.unloaded();
        // A job may have come in between.
        self.0.load_if_wanted();
    }
}

/// The work of a job whose reply is kept back until the state is saved.
struct Saving<A: DistributedActor> {
    job: Option<Box<Job<A>>>,
    answer: Arc<dyn ReplyReceiver>,
    /// Set for a call that is to take effect once.
    once: Option<Arc<OnceReply>>,
    cell: Arc<ActorCell<A>>,
}

impl<A: DistributedActor> Saving<A> {
    /// Takes the job, unless it has taken effect before. Then the former result is sent.
    fn take(&mut self) -> Option<Box<Job<A>>> {
        self.answer.hold();
        let Some(stored) = self.cell.stored() else { return self.job.take() };
        stored.presence.note_call();
        if let Some(once) = &self.once
            && let Some(result) = stored.storage.result_of(once.id())
        {
            let method = self.job.as_ref().and_then(|job| job.method).map_or("", MethodInfo::name);
            once.repeat(result, method, &DecodeContext::new(self.cell.system.clone()));
            // It may still wait to be saved.
            stored.storage.save(None, HeldReply::new(self.answer.clone(), &stored.presence));
            return None;
        }
        self.job.take()
    }
}

impl<A: DistributedActor> Work<A> for Saving<A> {
    fn run(&mut self, actor: &mut A, context: &Context<A>) {
        if let Some(mut job) = self.take() {
            job.work.run(actor, context);
            save(&self.cell, self.answer.clone(), self.once.as_deref(), job.method, actor);
        }
    }

    fn begin<'a>(&mut self, actor: &'a mut A, context: &'a Context<A>) -> BoxFuture<'a, ()> {
        let (job, answer, once, cell) = (self.take(), self.answer.clone(), self.once.clone(), self.cell.clone());
        Box::pin(async move {
            if let Some(mut job) = job {
                job.work.begin(&mut *actor, context).await;
                save(&cell, answer, once.as_deref(), job.method, actor);
            }
        })
    }
}

/// Called when a method, or other work on the state, has returned.
fn save<A: DistributedActor>(
    cell: &ActorCell<A>,
    answer: Arc<dyn ReplyReceiver>,
    once: Option<&OnceReply>,
    method: Option<&'static MethodInfo>,
    actor: &A,
) {
    let Some(stored) = cell.stored() else { return answer.release() };
    let may_have_changed =
        stored.has_set_reminders.swap(false, Ordering::Relaxed) || method.is_none_or(MethodInfo::is_exclusive);
    if !may_have_changed && stored.presence.is_saved() {
        return answer.release();
    }
    if may_have_changed
        && let Some(once) = once
        && let Some(result) = once.to_stored(&DecodeContext::new(cell.system.clone()))
    {
        stored.storage.keep_result(once.id(), result);
    }
    stored.storage.save(may_have_changed.then_some(actor), HeldReply::new(answer, &stored.presence));
}

/// The receiver of a message's result. If the message's change could not be saved, it becomes a dead letter.
struct DeadLetterOnFailure<A: DistributedActor> {
    cell: Arc<ActorCell<A>>,
    method: Option<&'static MethodInfo>,
}

impl<A: DistributedActor> ReplyReceiver for DeadLetterOnFailure<A> {
    fn begin(&self) -> bool {
        true
    }

    fn fail(&self, error: SystemError) {
        self.cell.dead_letter(self.method, error);
    }
}
