//! Actors of any type, as an actor system keeps them in its table.

use std::{
    fmt,
    future::poll_fn,
    mem::DropGuard,
    sync::Arc,
    task::{Poll, Waker},
};

use actor_wire::forms;

use crate::{
    ActorState, ActorSystem, AnyLocal, Callable, CancelToken, Incoming, IncomingCall, Local, MethodInfo, MethodTypes,
    ResultHandler, SystemError, Terminated, WeakAnyLocal,
    cell::{
        ActorCell, Counted, Job,
        enqueue::{EnqueueMode, Stop, WhenFull},
    },
    context::cancel::QueuesCalls,
    system::termination::Ended,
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

    /// Returns the id of the actor's type.
    #[doc(hidden)]
    #[must_use]
    pub fn actor_type_id(&self) -> std::any::TypeId {
        (self.0.actor_type.id)()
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
        // The mailbox does not list a pending method while its caller polls it, so move that to the actor's task.
        self.0.take_over_from_caller();
        let cell = &self.0;
        let mut state = match cell.clones() {
            Some(clones) => cell.mailbox.look(waiting_max, clones.runs(), &|| None),
            None => cell.mailbox.look(waiting_max, Vec::new(), &|| cell.is_busy().then(|| cell.methods())),
        };
        if let Some(listeners) = self.0.listeners.get()
            && waiting_max > 0
        {
            state.links = listeners.link_state().links.entries.keys().cloned().collect();
        }
        state
    }

    /// Returns `true` if calls wait for the actor, or one of its methods waits for something or blocks.
    #[must_use]
    pub fn may_be_stuck(&self) -> bool {
        self.0.take_over_from_caller();
        self.0.mailbox.may_be_stuck() || self.0.clones().is_some_and(|clones| clones.count() > 0)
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
        if self.is_local_only() {
            handler.on_failure(self.closed_to_others());
            return None;
        }
        if let Some(entry) = self.0.entry(method)
            && let Err(error) = call.check_types(&self.0.system, method, entry.types)
        {
            handler.on_failure(error);
            return None;
        }
        let call = Incoming { inline: call.inline, once: call.once.take(), header: call.into_header() };
        self.serve(method, decoder, handler, call)
    }

    fn closed_to_others(&self) -> SystemError {
        forms::forbidden(&format!("actor {} is closed to other nodes", self.0.id))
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

    /// Cancels a call like [`CancelToken::cancel`], which is the usual way.
    ///
    /// If the call waits in this actor's mailbox, its handler is called before this returns.
    pub fn cancel(&self, call: &CancelToken) {
        let Some(ticket) = call.ticket_at(&**self.0) else { return call.cancel() };
        call.set_cancelled();
        if let Some(job) = self.0.withdraw_given_up(ticket) {
            let error = job.given_up();
            self.0.refuse(job, error);
        }
    }

    /// Waits until the actor's mailbox has room for another call or message, or the actor has ended.
    ///
    /// A mailbox accepts all that [`execute_distributed_target`] passes to it, however full it is. So a system waits here
    /// before or after each one-way message, and a full mailbox slows its sender.
    ///
    /// If the reader of a connection waits here, it reads no replies, cancellations or calls for other actors. A full actor that
    /// needs one of those replies is stuck until that call's deadline. To avoid that, wait in another task, and limit the number
    /// of messages that may wait.
    ///
    /// Messages that are set aside for a `when` condition slow no sender. Beyond the mailbox's length, their handlers get
    /// [`Overloaded`](SystemError::Overloaded).
    ///
    /// Waiters get their turns in order with the local senders that wait. No place is reserved, so each waiter may exceed the
    /// mailbox's length by one. An [`Overflow`](crate::Overflow) policy that refuses, drops or redirects always leaves room.
    ///
    /// # Cancel safety
    /// Nothing is lost if the future is dropped.
    pub async fn room(&self) {
        let cell = &*self.0;
        // A policy has to see the message that finds the mailbox full.
        if cell.mailbox.waiting() < cell.mailbox.room().saturating_add(usize::from(cell.has_overflow_policy())) {
            return;
        }
        // Queue an empty job in place of the next message. Once that job is within the capacity, there is room.
        let mode = EnqueueMode { inline: false, full: WhenFull::Ignore };
        let Ok(Some(ticket)) = cell.enqueue(Job::mark(()), mode) else { return };
        let _leave = DropGuard::new((), |()| _ = ticket.withdraw(cell));
        poll_fn(|cx| ticket.poll_admitted(cell, cx.waker())).await;
    }

    /// Waits until the mailbox has room for the call for which [`serve`](Self::serve) has returned this token.
    #[doc(hidden)]
    pub fn poll_room(&self, call: &CancelToken, waker: &Waker) -> Poll<()> {
        call.ticket_at(&**self.0).map_or(Poll::Ready(()), |ticket| self.0.mailbox.poll_admitted(ticket, waker))
    }

    /// Removes such a call from the mailbox without answering it. Returns `false` if it has begun.
    #[doc(hidden)]
    pub fn withdraw(&self, call: &CancelToken) -> bool {
        call.ticket_at(&**self.0).and_then(|ticket| self.0.mailbox.withdraw(ticket)).is_some()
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

    /// Returns `true` if the actor may get another state when the present one has ended.
    #[doc(hidden)]
    #[must_use]
    pub fn may_return(&self) -> bool {
        self.0.may_return()
    }

    /// Returns `false` for a pool and a cloned server, whose calls may begin in any order.
    #[doc(hidden)]
    #[must_use]
    pub fn keeps_order(&self) -> bool {
        self.0.owner().is_none_or(|owner| owner.keeps_order())
    }

    /// Returns the actor's id.
    #[doc(hidden)]
    #[must_use]
    pub fn actor_id(&self) -> &S::ActorId {
        &self.0.id
    }

    /// Returns the id of the pool whose worker the actor is.
    #[doc(hidden)]
    #[must_use]
    pub fn pool_id(&self) -> Option<S::ActorId> {
        Some(self.0.owner()?.front()?.id.clone())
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

impl<S: ActorSystem> QueuesCalls for ActorCell<S> {
    /// Removes a call from the mailbox, and fails it with `Cancelled`. Its handler is called on another task.
    fn cancel_queued(self: Arc<Self>, ticket: u64) {
        let Some(job) = self.withdraw_given_up(ticket) else { return };
        let cell = self.clone();
        let error = job.given_up();
        // Without a runtime the task is dropped, and the handler with it.
        drop(self.execute(Box::pin(async move { cell.refuse(job, error) })));
    }
}

impl<S: ActorSystem> fmt::Debug for AnyLocal<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "AnyLocal({})", self.0.id)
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
        Some(AnyLocal(Counted::new(self.0.upgrade()?)))
    }

    /// Stops these actors like [`AnyLocal::stop_now`]. None of them ends in order meanwhile, or seems to be in use.
    #[doc(hidden)]
    pub fn stop_all_now(actors: &[Self]) {
        let cells: Vec<_> = actors.iter().filter_map(|actor| actor.0.upgrade()).collect();
        for cell in cells {
            cell.stop_itself(Stop::Now);
        }
    }

    /// Lets a tool look at the actor, unless it is gone. Unlike after an `upgrade`, the actor does not seem to be in use.
    #[doc(hidden)]
    pub fn visit<R>(&self, look: impl FnOnce(&AnyLocal<S>) -> R) -> Option<R> {
        let cell = self.0.upgrade()?;
        let _visit = cell.visit();
        let actor = AnyLocal(Counted::new(cell.clone()));
        Some(look(&actor))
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
/// been called by then all the same. So do not hold a lock that the handler takes. If the handler removes the token from a
/// table, add the call's entry first, and store the token only if that entry is still there.
///
/// A one-way message needs a handler, too, which sends no reply. Its token can be dropped: that cancels nothing.
///
/// The mailbox accepts the call even if it is full: see [`AnyLocal::room`]. The text of a panic reaches `handler` only with
/// [`Settings::send_panic_text`](crate::Settings::send_panic_text). A call of an actor that is
/// [`local_only`](crate::SpawnOptions::local_only) fails with `Unauthorized`.
pub fn execute_distributed_target<S: ActorSystem>(
    actor: &AnyLocal<S>,
    method: &str,
    decoder: S::Decoder,
    handler: S::ResultHandler,
    call: IncomingCall,
) -> Option<CancelToken> {
    match actor.method(MethodInfo::hash_of(method)) {
        Some(info) => actor.execute(info, decoder, handler, call),
        None if actor.is_local_only() => {
            handler.on_failure(actor.closed_to_others());
            None
        }
        None => {
            handler.on_failure(SystemError::UnknownMethod { method: method.into() });
            None
        }
    }
}
