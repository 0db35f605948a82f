//! The code that is compiled for each type of actor. The rest of the cell reaches it through pointers.

use std::{
    any::{Any, TypeId, type_name},
    collections::VecDeque,
    mem,
    sync::{Arc, OnceLock, Weak},
    task::Context as TaskContext,
};

use actor_wire::{drop_safely, now_or_never};

use super::{
    ActorCell, ActorType, AnyActor, CellState, Downcast, Envelope, Job, MessageInfo, Remains,
    access::{Held, Messages, TypedActor, no_state},
    execute::begin_alone,
    implementation::Implementation,
    mailbox::{KEPT_LENGTH_MAX, PackedMessages},
    spare,
};
use crate::{
    ActorSystem, BoxFuture, CallScope, Callable, Context, DistributedActor, ExitReason, IdOf, Local, Method,
    MethodInfo, OwnError, Terminated,
    cell::{
        enqueue::WhenFull,
        result_to::{Receiver, drop_result},
    },
    context::frame::MethodKind,
    system::{Message, MethodKinds, Open, SharedContext, any_result::BegunMethod, method::kind_of},
};

impl<A: DistributedActor> TypedActor<A> {
    pub(crate) const TYPE: &'static ActorType<A::System> = &ActorType {
        name: type_name::<A>,
        id: TypeId::of::<A>,
        own_methods: |position| if position < A::METHODS.len() { Some(&A::METHODS[position].any) } else { None },
        own_methods_count: A::METHODS.len(),
        protocols: Implementation::<A>::all,
        begin_message: if MethodKinds::of(A::METHODS).has_async { Some(Self::begin_message) } else { None },
        on_stop: if A::HAS_ON_STOP { Some(Self::on_stop) } else { None },
        stop_hook: A::STOP_HOOK,
        has_on_start: A::HAS_ON_START,
        completes: A::__COMPLETES,
        has_conditions: A::HAS_CONDITIONS,
        is_reentrant: A::IS_REENTRANT,
        needs_drop: mem::needs_drop::<A>(),
    };

    /// Creates the state of a cell, in the memory of an ended actor if there is one.
    pub(crate) fn state(actor: A, context: Context<A>) -> Box<CellState<A::System>> {
        let mut state = match spare::take_state(TypeId::of::<Self>()) {
            Some(state) => state,
            None => CellState::new(Box::new(Self { parts: None, first: None, taken: Messages(VecDeque::new()) })),
        };
        Self::of(&mut *state.actor).parts = Some((actor, context));
        state
    }

    /// Takes the arguments of the oldest message. Frees the memory of a burst that is over.
    #[inline(always)]
    fn next_message(&mut self) -> Option<A::Message> {
        if let message @ Some(_) = self.first.take() {
            return message;
        }
        let Messages(taken) = &mut self.taken;
        let message = taken.pop_front();
        if taken.is_empty() && taken.capacity() > KEPT_LENGTH_MAX {
            *taken = VecDeque::new();
        }
        message
    }

    #[allow(clippy::question_mark, reason = "`?` adds functions for each actor")]
    fn begin_message(mut state: Held<A::System>, cx: &mut TaskContext<'_>) -> Option<BegunMethod<A::System>> {
        let Some(message) = Self::of(state.actor()).next_message() else { return None };
        message.open(BeginAsyncMessage(state, cx))
    }

    fn on_stop<'a>(actor: &'a mut dyn AnyActor<A::System>, reason: &'a ExitReason) -> BoxFuture<'a, ()> {
        let (actor, context) = Self::open(actor);
        Box::pin(async move {
            // An entity whose start hook was put off has never started, so its stop hook does not run either.
            if !context.is_unstarted {
                actor.__on_stop(context, reason).await;
            }
        })
    }
}

impl<A: DistributedActor> AnyActor<A::System> for TypedActor<A> {
    fn set_scope(&mut self, scope: Option<CallScope>) {
        self.parts().1.scope = scope;
    }

    fn shared(&self) -> &OnceLock<Arc<SharedContext<A::System>>> {
        let Some((_, context)) = &self.parts else { no_state() };
        &context.shared
    }

    fn run_message(&mut self) {
        if let Some(message) = self.next_message() {
            let (actor, context) = self.parts();
            message.open(RunMessage(actor, context));
        }
    }

    fn take_messages(&mut self, queued: &mut PackedMessages) -> usize {
        mem::swap(&mut self.taken.0, messages_in(queued));
        self.taken.0.len()
    }

    fn return_messages(&mut self, queued: &mut PackedMessages) {
        let queued = messages_in(queued);
        // The taken messages are older, so the queued ones go behind them.
        while let Some(message) = queued.pop_front() {
            self.taken.0.push_back(message);
        }
        mem::swap(&mut self.taken.0, queued);
    }

    fn on_terminated(&mut self, who: IdOf<A>, how: Terminated) -> BoxFuture<'_, ()> {
        let (actor, context) = self.parts();
        Box::pin(actor.__on_terminated(context, who, how))
    }

    fn clear(&mut self) -> Remains {
        let shared = match &self.parts {
            Some((_, context)) if context.is_own => context.shared.get().cloned(),
            _ => None,
        };
        let mut drop_state = || {
            drop_safely(self.parts.take());
            while let Some(message) = self.next_message() {
                drop_safely(message);
            }
        };
        let Some(shared) = shared else {
            drop_state();
            return Remains::Nothing;
        };
        Remains::of_context(&shared, &mut drop_state)
    }
}

/// Returns the mailbox's queue of arguments with its type, and creates it for the first message.
#[inline]
fn messages_in<M: Send + 'static>(queued: &mut PackedMessages) -> &mut VecDeque<M> {
    let queued: &mut dyn Any = match queued {
        Some(queued) => &mut **queued,
        None => &mut **queued.insert(Box::new(Messages::<M>(VecDeque::new()))),
    };
    let Some(Messages(messages)) = queued.downcast_mut() else { no_state() };
    messages
}

impl<A: ?Sized + Callable> Local<A> {
    /// Queues a one-way message that has no options. If it cannot take this fast path, as when the mailbox is full, it is
    /// returned as a job, which the caller has to enqueue.
    #[inline(always)]
    pub(crate) fn send_message<M: Method<A>>(&self, args: M::Args, full: WhenFull) -> Option<Box<Job<A::System>>> {
        let info = const { &MessageInfo { method: M::INFO, kind: kind_of::<M, A>() } };
        match M::pack(args, |message| self.send_packed(info, &mut Some(message), full)) {
            Ok(job) => job,
            Err(args) => Some(Job::invoke::<M, A>(self.1, args, Receiver::OneWay, None)),
        }
    }

    /// Gives a message to an idle actor, or adds it to the queue, or else returns it as a job.
    ///
    /// The message stays in its place until it is stored: moving it just after it was written would stall the processor.
    #[inline(never)]
    fn send_packed(
        &self,
        info: &'static MessageInfo,
        message: &mut Option<A::Message>,
        full: WhenFull,
    ) -> Option<Box<Job<A::System>>> {
        let cell = &*self.0;
        if cell.packs_messages() {
            if let Some(mut state) = cell.mailbox.take_for_later() {
                A::Context::put_message(&mut *state.actor, message);
                self.0.schedule_message(state, info);
                return None;
            }
            cell.queue_plain(Envelope::Message(info), full, &mut |queued| {
                if let Some(message) = message.take() {
                    messages_in(queued).push_back(message);
                }
            });
        }
        // The message is still here only if it was not queued above.
        Some(message.take()?.open(IntoJob))
    }
}

/// Opens a message by running its `fn`.
struct RunMessage<'a, A: DistributedActor>(&'a mut A, &'a Context<A>);

impl<A: DistributedActor> Open<A> for RunMessage<'_, A> {
    type Output = ();

    #[inline]
    fn with<M: Method<A>>(self, args: M::Args) {
        if const { !M::CAN_WAIT }
            && let Some(Err(error)) = &now_or_never(M::invoke(self.0, self.1, args))
        {
            report_error(&self.1.me.0, M::INFO, OwnError::of(error));
        }
    }
}

/// Reports a message whose `fn` has returned an error. Such a method has no frame that could do that.
#[cold]
fn report_error<S: ActorSystem>(cell: &Weak<ActorCell<S>>, method: &'static MethodInfo, error: OwnError<'_>) {
    if let Some(cell) = cell.upgrade() {
        cell.dead_letter(Some(method), error.to_failure(method));
    }
}

/// Opens a message by beginning its `async fn`.
struct BeginAsyncMessage<'a, 'waker, S: ActorSystem>(Held<S>, &'a mut TaskContext<'waker>);

impl<A: DistributedActor> Open<A> for BeginAsyncMessage<'_, '_, A::System> {
    type Output = Option<BegunMethod<A::System>>;

    #[inline(always)]
    fn with<M: Method<A>>(self, args: M::Args) -> Self::Output {
        if const { matches!(kind_of::<M, A>(), MethodKind::Async) } {
            begin_alone::<A, M>(self.0, args, self.1, &mut drop_result)
        } else {
            None
        }
    }
}

/// Opens a message by putting it into a job.
struct IntoJob;

impl<A: ?Sized + Callable> Open<A> for IntoJob {
    type Output = Box<Job<A::System>>;

    fn with<M: Method<A>>(self, args: M::Args) -> Self::Output {
        Job::invoke::<M, A>(None, args, Receiver::OneWay, None)
    }
}
