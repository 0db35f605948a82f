//! Actors of any type, as an actor system keeps them in its table.

use std::{
    any::{Any, TypeId},
    fmt,
    sync::{Arc, MutexGuard},
    task::{Poll, Waker},
    time::Duration,
};

use super::{
    actor_cell::ActorCell,
    implementation::{Implementation, entry, with_hash},
    mailbox::LongRun,
};
use crate::{
    ActorState, ActorSystem, AnyLocal, BoxFuture, Callable, CancelToken, DecoderOf, DistributedActor, HandlerOf, IdOf,
    IncomingCall, Local, MethodInfo, MethodTypes, ResultHandler, SystemError, Terminated, WeakAnyLocal,
    call::{enqueue::Stop, parts::Purpose, reply_cell::ReplyReceiver, scope::Named, surroundings::OpensScope},
    lifecycle::{end_listeners::LinkState, hooks::unattended},
    statistics::look::look,
    system::{AnyLocalActor, Job, LocalActor, Owner},
};

impl<S: ActorSystem> AnyLocal<S> {
    /// Returns the actor's method whose mangled name has this hash.
    #[must_use]
    pub fn method(&self, hash: u64) -> Option<&'static MethodInfo> {
        self.0.method(hash).map(|(method, _)| method)
    }

    /// Returns the actor's method whose mangled name has this hash, and the types of its arguments and results.
    #[must_use]
    pub fn method_and_types(&self, hash: u64) -> Option<(&'static MethodInfo, MethodTypes)> {
        self.0.method(hash)
    }

    /// Returns all methods of the actor, those of its protocols included, and the types of their arguments and results.
    #[must_use]
    pub fn methods(&self) -> Vec<(&'static MethodInfo, MethodTypes)> {
        self.0.methods()
    }

    /// Returns the actor with its type, if it is an `A` or implements the protocol `A`.
    #[must_use]
    pub fn downcast<A: ?Sized + Callable<System = S> + 'static>(&self) -> Option<Local<A>> {
        self.0.clone().into_local(TypeId::of::<A>())?.downcast().ok().map(|local| *local)
    }

    /// Returns the name of the actor's type, for messages.
    #[must_use]
    pub fn type_name(&self) -> &'static str {
        self.0.type_name()
    }

    /// Returns what the actor is doing, with at most `waiting_max` of the calls that wait for it.
    ///
    /// With `waiting_max` 0, neither these nor the links are listed.
    #[must_use]
    pub fn look(&self, waiting_max: usize) -> ActorState<S::ActorId> {
        self.0.look(waiting_max)
    }

    /// Returns `true` if calls wait for the actor, or one of its methods waits for something or blocks.
    #[must_use]
    pub fn may_be_stuck(&self) -> bool {
        self.0.may_be_stuck()
    }

    /// Runs a method like [`execute_distributed_target`], for a caller that has looked up the method already.
    ///
    /// If the method belongs to another actor type, the call fails with `UnknownMethod`.
    pub fn execute(
        &self,
        method: &'static MethodInfo,
        decoder: S::Decoder,
        handler: S::ResultHandler,
        call: IncomingCall,
    ) -> Option<CancelToken> {
        self.0.execute(method, decoder, handler, call)
    }

    /// Cancels a call by the token that [`execute`](Self::execute) has returned for it.
    ///
    /// A call that waits in the mailbox fails at once. With [`CancelToken::cancel`] alone, it fails at its turn.
    pub fn cancel(&self, call: &CancelToken) {
        call.cancel();
        if let Some(ticket) = call.ticket() {
            self.0.refuse_cancelled(ticket);
        }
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
        self.0.has_on_stop()
    }

    /// Returns `true` if system shutdown skips this actor, because its supervisor stops it in its turn.
    #[must_use]
    pub fn is_supervised(&self) -> bool {
        self.0.owner().is_some_and(Owner::is_supervised)
    }

    /// Returns `true` if the actor's state is kept in a store.
    #[must_use]
    pub fn is_stored(&self) -> bool {
        self.0.owner().and_then(Owner::presence).is_some()
    }

    /// Returns `true` if the actor is closed to other nodes, see
    /// [`SpawnOptions::local_only`](crate::SpawnOptions::local_only).
    #[must_use]
    pub fn is_local_only(&self) -> bool {
        self.0.is_local_only()
    }

    /// Waits for the actor's end, without keeping it alive.
    pub fn terminated(&self) -> impl Future<Output = Terminated> + Send + use<S> {
        let mut ended = self.0.ended();
        std::future::poll_fn(move |cx| ended.poll(cx))
    }

    /// Returns a reference that does not keep the actor alive.
    #[must_use]
    pub fn downgrade(&self) -> WeakAnyLocal<S> {
        WeakAnyLocal(Arc::downgrade(&self.0))
    }
}

impl<S: ActorSystem> Clone for AnyLocal<S> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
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

impl<S: ActorSystem> Clone for WeakAnyLocal<S> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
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

impl<A: DistributedActor> AnyLocalActor<A::System> for ActorCell<A> {
    fn weak(&self) -> WeakAnyLocal<A::System> {
        WeakAnyLocal(self.me())
    }

    fn type_name(&self) -> &'static str {
        std::any::type_name::<A>()
    }

    fn method(&self, hash: u64) -> Option<(&'static MethodInfo, MethodTypes)> {
        let entry = with_hash(A::METHODS, hash).or_else(|| Implementation::method(hash))?;
        Some((entry.info, entry.types))
    }

    fn methods(&self) -> Vec<(&'static MethodInfo, MethodTypes)> {
        Implementation::<A>::methods()
    }

    fn execute(
        &self,
        method: &'static MethodInfo,
        decoder: DecoderOf<A>,
        handler: HandlerOf<A>,
        call: IncomingCall,
    ) -> Option<CancelToken> {
        match entry::<A>(method) {
            Some(entry) => (entry.execute)(self, decoder, handler, call),
            None => {
                handler.on_failure(SystemError::UnknownMethod { method: method.name().into() });
                None
            }
        }
    }

    fn poll_admitted(&self, ticket: u64, waker: &Waker) -> Poll<()> {
        self.mailbox.poll_admitted(ticket, waker)
    }

    fn withdraw(&self, ticket: u64) -> bool {
        self.mailbox.withdraw(ticket).is_some()
    }

    fn refuse_cancelled(&self, ticket: u64) {
        if let Some(job) = self.mailbox.withdraw(ticket) {
            self.refuse(job, SystemError::Cancelled);
        }
    }

    fn stop_itself(&self, stop: Stop) {
        match self.mailbox.stop(stop) {
            // The actor has to run once more to stop in order.
            Some(state) if A::HAS_ON_STOP && stop < Stop::Now => self.schedule(state, None),
            Some(state) => self.finish_elsewhere(state, Terminated::Stopped),
            None => {}
        }
    }

    fn stop_present_state(&self, locked: MutexGuard<'_, LinkState<IdOf<A>, WeakAnyLocal<A::System>>>) {
        let Some(state) = self.mailbox.stop(Stop::AfterCurrent) else { return };
        drop(locked);
        // Not on this stack, because linked actors may end each other in a long chain.
        self.schedule(state, None);
    }

    fn tell_of_end(&self, life: u64, who: IdOf<A>, how: Terminated) {
        let listeners = self.listeners().clone();
        self.notify(unattended(move |actor: &mut A, context| {
            let is_same_state = listeners.link_state().life == life;
            Box::pin(async move {
                if is_same_state {
                    actor.__on_terminated(context, who, how).await;
                }
            })
        }));
    }

    fn mark(&self, answer: Arc<dyn ReplyReceiver>) {
        self.notify(Job::<A>::run(|_, _| (), answer).meant_as(Purpose::Mark));
        self.mailbox.wake_running();
    }

    fn completes(&self) -> Option<bool> {
        A::__COMPLETES
    }

    fn is_stopping(&self) -> bool {
        self.mailbox.is_stopping()
    }

    fn has_on_stop(&self) -> bool {
        A::HAS_ON_STOP
    }

    fn is_local_only(&self) -> bool {
        self.rare.as_ref().is_some_and(|rare| rare.is_local_only)
    }

    fn has_ended(&self) -> bool {
        self.mailbox.has_ended() && !self.may_return()
    }

    fn owner(&self) -> Option<&dyn Owner> {
        ActorCell::owner(self).map(|owner| owner as _)
    }

    fn into_local(self: Arc<Self>, wanted: TypeId) -> Option<Box<dyn Any>> {
        if wanted == TypeId::of::<A>() { Some(Box::new(Local::<A>(self))) } else { Implementation::local(self, wanted) }
    }

    fn into_cell(self: Arc<Self>) -> Arc<dyn Any + Send + Sync> {
        self
    }

    fn look(&self, waiting_max: usize) -> ActorState<IdOf<A>> {
        look(self, waiting_max)
    }

    fn may_be_stuck(&self) -> bool {
        self.mailbox.may_be_stuck()
    }

    fn is_busy(&self) -> bool {
        match self.mailbox.take_unless_needed() {
            // A caller that comes at this moment waits for the state, as for a short method.
            Some(state) => {
                self.give_back(state);
                false
            }
            None => !self.mailbox.has_ended(),
        }
    }

    fn poll_stop_now(&self, waker: &Waker) -> bool {
        self.mailbox.poll_stop_now(waker)
    }

    fn record_time(&self, method: &'static MethodInfo, elapsed: Duration) {
        self.measured(method, elapsed);
    }

    fn begin_long(&self, run: LongRun) -> u64 {
        self.mailbox.begin_long(run)
    }

    fn end_long(&self, number: u64) {
        self.mailbox.end_long(number);
    }

    fn leave(&self, method: &'static MethodInfo, call: u64) {
        if Self::interleaves(method) { self.mailbox.end_shared(call) } else { self.mailbox.set_running(0) }
    }
}

impl<A: DistributedActor> OpensScope for ActorCell<A> {
    fn open_call(&self, method: &'static MethodInfo) -> u64 {
        let call = self.system.mint_call_id();
        if Self::interleaves(method) {
            self.mailbox.begin_shared(Some(call))
        } else {
            self.mailbox.set_running(call)
        }
        call
    }
}

impl<A: DistributedActor> Named for ActorCell<A> {
    fn name(&self) -> String {
        self.id.to_string()
    }

    fn run_beside(&self, rest: BoxFuture<'static, ()>) {
        drop(self.system.execute(rest));
    }

    fn report_failure(&self, method: &'static MethodInfo, error: SystemError) {
        self.dead_letter(Some(method), error);
    }
}
