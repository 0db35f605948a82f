//! Stops actors without losing the work that they have accepted, or kills them.

use std::{mem::DropGuard, sync::Arc};

use crate::{
    ActorSystem, AnyLocal, CancelToken, SystemError, Terminated, WeakAnyLocal,
    cell::{ActorCell, Job, enqueue::Stop},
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
