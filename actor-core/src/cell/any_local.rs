//! Actors of any type, as an actor system keeps them in its table.

use std::{
    fmt,
    sync::Arc,
    task::{Poll, Waker},
};

use crate::{
    ActorState, ActorSystem, AnyLocal, Callable, CancelToken, Incoming, IncomingCall, Local, MethodInfo, MethodTypes,
    ResultHandler, SystemError, Terminated, WeakAnyLocal,
    call::{enqueue::Stop, scope::Named},
    cell::ActorCell,
    lifecycle::end_listeners::Ended,
};

impl<S: ActorSystem> AnyLocal<S> {
    /// Returns the actor's method whose mangled name has this hash.
    #[must_use]
    pub fn method(&self, hash: u64) -> Option<&'static MethodInfo> {
        self.0.entry_with_hash(hash).map(|entry| entry.called())
    }

    /// Returns the actor's method whose mangled name has this hash, and the types of its arguments and results.
    #[must_use]
    pub fn method_and_types(&self, hash: u64) -> Option<(&'static MethodInfo, MethodTypes)> {
        self.0.entry_with_hash(hash).map(|entry| (entry.called(), entry.types))
    }

    /// Returns all methods of the actor, those of its protocols included, and the types of their arguments and results.
    ///
    /// Methods under `#[local]` are left out, and cannot be found by their hash or executed either.
    #[must_use]
    pub fn methods(&self) -> Vec<(&'static MethodInfo, MethodTypes)> {
        let mut methods = self.0.methods();
        methods.retain(|(method, _)| !method.is_local());
        methods
    }

    /// Returns the actor with its type, if it is an `A` or implements the protocol `A`.
    #[must_use]
    pub fn downcast<A: ?Sized + Callable<System = S> + 'static>(&self) -> Option<Local<A>> {
        Some(Local(self.0.clone(), self.0.view::<A>()?))
    }

    /// Returns the name of the actor's type, for messages.
    #[must_use]
    pub fn type_name(&self) -> &'static str {
        (self.0.actor_type.name)()
    }

    /// Returns what the actor is doing, with at most `waiting_max` of the calls that wait for it.
    ///
    /// With `waiting_max` 0, neither these nor the links are listed.
    #[must_use]
    pub fn look(&self, waiting_max: usize) -> ActorState<S::ActorId> {
        // The mailbox knows only the waiting methods that the scheduler has.
        self.0.take_over_from_caller();
        let look = |cell: &ActorCell<S>, max| cell.mailbox.look(max, &|| cell.is_busy().then(|| cell.methods()));
        let mut state = look(&self.0, waiting_max);
        self.busy_parts().iter().for_each(|part| state.running.append(&mut look(part, 0).running));
        if let Some(listeners) = self.0.listeners.get().filter(|_| waiting_max > 0) {
            state.links = listeners.link_state().links.entries.keys().cloned().collect();
        }
        state
    }

    /// Returns `true` if calls wait for the actor, or one of its methods waits for something or blocks.
    #[must_use]
    pub fn may_be_stuck(&self) -> bool {
        self.0.take_over_from_caller();
        self.0.mailbox.may_be_stuck() || self.busy_parts().iter().any(|part| part.mailbox.may_be_stuck())
    }

    fn busy_parts(&self) -> Vec<Arc<ActorCell<S>>> {
        self.0.owner().map(|owner| owner.busy_parts()).unwrap_or_default()
    }

    /// Runs a method like [`execute_distributed_target`], for a caller that has looked up the method already.
    ///
    /// If the method belongs to another actor type, the call fails with `UnknownMethod`.
    pub fn execute(
        &self,
        method: &'static MethodInfo,
        decoder: S::Decoder,
        handler: S::ResultHandler,
        mut call: IncomingCall,
    ) -> Option<CancelToken> {
        let call = Incoming { inline: call.inline, once: call.once.take(), header: call.into_header() };
        self.serve(method, decoder, handler, call)
    }

    /// Runs a method like [`execute`](Self::execute), for a system that has the call's header.
    #[doc(hidden)]
    #[inline(always)]
    pub fn serve(
        &self,
        method: &'static MethodInfo,
        decoder: S::Decoder,
        handler: S::ResultHandler,
        call: Incoming,
    ) -> Option<CancelToken> {
        let Some(execute) = self.0.entry(method).and_then(|entry| entry.execute) else {
            handler.on_failure(SystemError::UnknownMethod { method: method.name().into() });
            return None;
        };
        execute(&self.0, decoder, handler, call)
    }

    /// Cancels a call by the token that [`execute`](Self::execute) has returned for it.
    ///
    /// A call that waits in the mailbox fails at once. With [`CancelToken::cancel`] alone, it fails at its turn.
    pub fn cancel(&self, call: &CancelToken) {
        call.cancel();
        if let Some(job) = call.ticket().and_then(|ticket| self.0.mailbox.withdraw(ticket)) {
            self.0.refuse(job, SystemError::Cancelled);
        }
    }

    /// Waits until the mailbox has room for the call for which [`serve`](Self::serve) has returned this token.
    #[doc(hidden)]
    pub fn poll_room(&self, call: &CancelToken, waker: &Waker) -> Poll<()> {
        call.ticket().map_or(Poll::Ready(()), |ticket| self.0.mailbox.poll_admitted(ticket, waker))
    }

    /// Removes such a call from the mailbox without answering it. Returns `false` if it has begun.
    #[doc(hidden)]
    pub fn withdraw(&self, call: &CancelToken) -> bool {
        call.ticket().and_then(|ticket| self.0.mailbox.withdraw(ticket)).is_some()
    }

    /// Asks the actor to stop as soon as its running method has ended.
    pub fn stop(&self) {
        self.0.stop();
    }

    /// Asks the actor to stop at the next await of its running method, whose call fails with `ActorStopped`.
    pub fn stop_now(&self) {
        self.0.stop_itself(Stop::Now);
    }

    /// Returns `true` if the actor has a method under `#[on_stop]`. [`stop_now`](Self::stop_now) skips that method.
    #[must_use]
    pub fn has_on_stop(&self) -> bool {
        self.0.has_on_stop() && !self.0.owner().is_some_and(|owner| owner.hides_stop_hook())
    }

    /// Returns `true` if system shutdown skips this actor, because its supervisor stops it in its turn.
    #[must_use]
    pub fn is_supervised(&self) -> bool {
        self.0.owner().is_some_and(|owner| owner.is_supervised())
    }

    /// Returns `true` if the present state was asked to stop, or has ended.
    #[doc(hidden)]
    #[must_use]
    pub fn is_stopping(&self) -> bool {
        self.0.mailbox.is_stopping() || self.0.mailbox.has_ended()
    }

    /// Has the pending methods polled again.
    pub(crate) fn wake_running(&self) {
        self.0.take_over_from_caller();
        self.0.mailbox.wake_running();
        self.busy_parts().iter().for_each(|part| part.mailbox.wake_running());
    }

    /// Returns `true` if the actor may get another state when the present one has ended.
    #[doc(hidden)]
    #[must_use]
    pub fn may_return(&self) -> bool {
        self.0.may_return()
    }

    /// Returns `true` if the actor's state is kept in a store.
    #[must_use]
    pub fn is_stored(&self) -> bool {
        self.0.owner().and_then(|owner| owner.presence()).is_some()
    }

    /// Returns `true` if the actor is closed to other nodes, see
    /// [`SpawnOptions::local_only`](crate::SpawnOptions::local_only).
    #[must_use]
    pub fn is_local_only(&self) -> bool {
        self.0.is_local_only()
    }

    /// Waits for the actor's end, without keeping it alive.
    pub fn terminated(&self) -> impl Future<Output = Terminated> + Send + use<S> {
        Ended::Waiting(self.0.ended())
    }

    /// Returns a reference that does not keep the actor alive.
    #[must_use]
    pub fn downgrade(&self) -> WeakAnyLocal<S> {
        WeakAnyLocal(Arc::downgrade(&self.0))
    }
}

impl<S: ActorSystem> fmt::Debug for AnyLocal<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "AnyLocal({})", self.0.name())
    }
}

impl<S: ActorSystem> WeakAnyLocal<S> {
    /// Returns `true` if the last reference to the actor was dropped.
    #[must_use]
    pub fn is_gone(&self) -> bool {
        self.0.strong_count() == 0
    }

    /// Returns the actor, unless it is gone.
    #[must_use]
    pub fn upgrade(&self) -> Option<AnyLocal<S>> {
        self.0.upgrade().map(AnyLocal)
    }
}

impl<S: ActorSystem> fmt::Debug for WeakAnyLocal<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("WeakAnyLocal")
    }
}

/// Runs the method with the mangled name `method` on `actor`.
///
/// Decodes the arguments as their exact types, runs the method when its turn comes, and passes the result to `handler`.
/// If anything goes wrong, `handler` is notified at once.
///
/// Returns when the method has run or is queued. A queued call returns the token that cancels it; `handler` may have
/// been called by then all the same.
pub fn execute_distributed_target<S: ActorSystem>(
    actor: &AnyLocal<S>,
    method: &str,
    decoder: S::Decoder,
    handler: S::ResultHandler,
    call: IncomingCall,
) -> Option<CancelToken> {
    match actor.method(MethodInfo::hash_of(method)) {
        Some(info) => actor.execute(info, decoder, handler, call),
        None => {
            handler.on_failure(SystemError::UnknownMethod { method: method.into() });
            None
        }
    }
}
