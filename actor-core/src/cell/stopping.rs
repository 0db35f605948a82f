//! Stops actors without losing the work that they have accepted, or kills them.

use std::{
    future::pending,
    mem::DropGuard,
    sync::{Arc, Weak},
};

use actor_wire::LogLimit;

use crate::{
    ActorSystem, AnyLocal, BoxFuture, CancelToken, SystemError, Terminated, WeakAnyLocal,
    cell::{ActorCell, Envelope, Job, enqueue::Stop, mailbox::MailboxItem, ties::Ties},
    context::{
        cancel::{CancelOnDrop, Latch},
        wait_recording::await_request,
    },
    push_and_tidy,
    system::internals::StopTime,
};

impl<S: ActorSystem> ActorCell<S> {
    /// Asks the present state to stop at its next await. Returns a token that is cancelled when that state is gone.
    pub(crate) fn begin_kill(&self) -> Result<CancelToken, SystemError> {
        let gone = CancelToken::new();
        // The lock makes sure that the request does not reach a later state.
        let mut link_state = self.listeners().link_state();
        if link_state.over.is_some() {
            return Err(SystemError::UnknownActor { actor: self.id.to_string().into() });
        }
        if self.owner().is_some_and(|owner| owner.is_vacant()) {
            gone.cancel();
            return Ok(gone);
        }
        push_and_tidy(&mut link_state.links.kills, CancelOnDrop(gone.clone()), |kill| !kill.0.is_cancelled());
        let idle = self.mailbox.stop(Stop::Now);
        drop(link_state);
        match idle {
            Some(state) => self.finish_elsewhere(state, Terminated::Stopped),
            None => self.take_over_from_caller(),
        }
        Ok(gone)
    }

    /// Refuses new calls, and stops the actor when the accepted ones have run. Does not wait for clients.
    pub(super) fn stop_after_queue(&self) {
        self.mailbox.stop_input();
        // An actor that returns runs later calls in its next state.
        if !self.may_return() {
            self.mailbox.close();
        }
        let busy = if self.is_busy() { WeakAnyLocal(self.me.clone()).upgrade() } else { None };
        // The calls of an entity also wait while it has no state.
        let Some(actor) = busy.filter(|actor| actor.is_stored() || actor.takes_jobs()) else {
            return self.stop_itself(Stop::AfterCurrent);
        };
        let me = self.me.clone();
        let is_stored = actor.is_stored();
        actor.mark(move || {
            // The request ends with the state for which it was made. Only an entity may have to be loaded for its queue.
            if let Some(me) = me.upgrade()
                && (is_stored || !me.mailbox.takes_input())
            {
                me.stop_itself(Stop::AfterCurrent);
            }
        });
        self.wake_running();
    }

    /// Returns `true` if a call or a message waits in the queue.
    pub(crate) fn has_queued_call(&self) -> bool {
        self.mailbox.holds_any(Envelope::is_call)
    }

    /// Returns a wait for the work that the actor's main task has been handed, if there is any.
    pub(crate) fn main_backlog(&self) -> Option<BoxFuture<'static, ()>> {
        self.shown_context()?.main_backlog.get()?.accepted()
    }

    /// Logs a queued call that has failed because this actor awaits the end of the actor that has made it.
    #[cold]
    pub(super) fn warn_if_awaiting_caller(&self, job: &Envelope<S>) {
        static WITHOUT_STATISTICS: LogLimit = LogLimit::new();
        let (Some(waits), Some(caller), Some(method)) = (self.known_waits(), job.parent(), job.method()) else {
            return;
        };
        let lines = self.system.statistics().map_or(&WITHOUT_STATISTICS, |statistics| &statistics.hanging.lines);
        if waits.note_failed_call(caller)
            && let Some(line) = lines.admit((method.name(), "end"))
        {
            tracing::warn!(
                target: "distributed_actor",
                actor = %self.id,
                skipped = line.skipped,
                "a call of `{}` has failed, because its actor awaits the end of the caller, and each further one will wait \
                 in vain; await `stop()` in `ctx.pipe`, so that the actor takes calls meanwhile",
                method.name()
            );
        }
    }
}

impl<S: ActorSystem> AnyLocal<S> {
    /// Asks the actor to stop when it has run the calls and messages that it has accepted, like [`ActorRef::stop`](crate::ActorRef::stop).
    pub fn stop(&self) {
        self.0.stop_at(StopTime::AfterQueue);
    }

    /// Asks the actor to stop at this time.
    #[doc(hidden)]
    pub fn stop_at(&self, time: StopTime) {
        self.0.stop_at(time);
    }

    /// Stops a restartable actor when it has run what it has accepted. Its mailbox stays open.
    ///
    /// The result, which has to be polled, completes when that work has run. `None` if nothing is queued.
    pub(crate) fn stop_after_accepted(self) -> Option<BoxFuture<'static, ()>> {
        let cell = self.0.arc();
        // The queue has had its time, and must not use up that of the hooks.
        if cell.system.settings().has_missed_drain() {
            cell.stop();
            return None;
        }
        let context = cell.shown_context();
        let has_ties = context.as_ref().and_then(|context| context.ties.get()).is_some_and(Ties::announce_final_stop);
        let has_main_backlog = context.is_some_and(|context| context.main_backlog.get().is_some());
        // A pool holds its first job outside the queue.
        let has_queue = self.has_work() && (cell.has_queued_call() || cell.belongs_to_pool());
        cell.mailbox.stop_input();
        cell.wake_running();
        let passed = Arc::<Latch>::default();
        if self.has_work() {
            let reached = passed.clone();
            let me = if has_main_backlog { Weak::new() } else { cell.me.clone() };
            self.mark(move || {
                if let Some(me) = me.upgrade() {
                    me.stop();
                }
                reached.set();
            });
        } else {
            passed.set();
            if !has_main_backlog {
                cell.stop();
            }
        }
        if !has_queue && !has_main_backlog && !has_ties {
            return None;
        }
        Some(Box::pin(async move {
            passed.wait().await;
            if let Some(backlog) = cell.main_backlog() {
                backlog.await;
            }
            cell.stop();
            // The tied actors run their queues after this state has ended.
            if has_ties {
                pending::<()>().await;
            }
        }))
    }

    /// Waits until a stored actor that was asked to stop has been unloaded. Does not load it again.
    #[doc(hidden)]
    pub async fn unloaded(&self) {
        if self.0.is_busy() {
            // A state that stops takes no more jobs, so the mark outlasts it.
            let passed = Arc::<Latch>::default();
            let reached = passed.clone();
            self.mark(move || reached.set());
            await_request(self.0.waits(), passed.wait()).await;
        }
    }

    /// Waits until a call that is made now would begin, so that another actor can take it without overtaking earlier ones.
    #[doc(hidden)]
    pub async fn next_turn(self) {
        if self.keeps_order() && self.has_work() {
            let passed = Arc::<Latch>::default();
            self.0.notify(Job::mark_of_turn(&self.0, DropGuard::new(passed.clone(), |passed| passed.set())));
            passed.wait().await;
        }
    }

    /// Waits until the last call that the actor has accepted is running. Never completes if that call ends at once.
    #[doc(hidden)]
    pub async fn last_call_begun(self) {
        self.0.mailbox.all_begun().await;
    }

    /// Returns a latch that is set when the calls and messages that the actor has accepted so far have run, or `None` if
    /// there is nothing to wait for.
    pub(crate) fn passed(&self) -> Option<Arc<Latch>> {
        if !self.has_work() {
            return None;
        }
        let passed = Arc::<Latch>::default();
        let reached = passed.clone();
        self.mark(move || reached.set());
        Some(passed)
    }

    /// Returns `true` if the actor is busy, and has a state that will go on taking jobs.
    fn has_work(&self) -> bool {
        self.0.is_busy() && self.takes_jobs()
    }

    pub(crate) fn takes_jobs(&self) -> bool {
        let is_vacant = self.0.owner().is_some_and(|owner| owner.is_vacant());
        !is_vacant && !self.0.mailbox.is_stopping() && !self.0.mailbox.has_ended()
    }

    /// Calls `reached` when the jobs that wait now have left the mailbox. A pending method is polled again.
    fn mark(&self, reached: impl FnOnce() + Send + Sync + 'static) {
        self.0.notify(Job::mark(DropGuard::new(reached, |reached| reached())));
        self.0.mailbox.wake_running();
    }
}
