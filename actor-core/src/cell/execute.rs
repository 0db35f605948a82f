//! Executes calls from other nodes: decodes the arguments, runs the method, and replies.

use std::{any::Any, fmt, marker::PhantomData, sync::Arc, task::Context};

use actor_wire::decode_with;

use super::{
    ActorCell, AnyActor, Job, Ticket,
    access::{Access, Held, TypedActor},
    cloned_call::ClonedCall,
    spare,
};
use crate::{
    ActorSystem, Callable, CancelToken, DecoderOf, DistributedActor, Entry, FailureOf, HandlerOf, Incoming, Method,
    MethodInfo, MethodTypes, OnceReply, Permit, ResultHandler, SystemError,
    cell::{
        any_call::{AnyCall, MethodFacts, TypedCall},
        direct::{Recipient, may_begin_now},
        enqueue::{EnqueueMode, Tried},
        parts::CallParts,
        peer_answer::{OnceAnswer, PanicPolicy, PeerAnswer},
        reply_cell::ReplyReceiver,
        result_to::Receiver,
    },
    context::header::Header,
    streams,
    system::{
        AnyEntry,
        any_result::{AnyResult, BegunMethod, Receive, ResultSlot},
        encoding::{answer_on, record_arguments},
        method::types_of,
    },
};

impl<A: DistributedActor> Entry<A> {
    /// Creates the entry of the method `M`.
    #[must_use]
    pub const fn of<M: Method<A>>() -> Self {
        let any = AnyEntry {
            info: M::INFO,
            instance: M::INSTANCE,
            types: types_of::<A, M>(),
            execute: if M::INFO.is_local() { None } else { Some(execute::<A, M>) },
            record: if M::INFO.is_local() || !cfg!(feature = "entities") { None } else { Some(record::<A, M>) },
            ready: if M::READY.is_some() { Some(is_ready::<A, M>) } else { None },
            lend: if M::INTERLEAVES { Some(M::lend) } else { None },
            shared_job: if M::INTERLEAVES && M::INFO.is_of_protocol() { Some(shared_job::<A, M>) } else { None },
            begin: if may_begin_now::<M, A>() { Some(begin::<A, M>) } else { None },
        };
        Self { any, actor: PhantomData }
    }

    /// Creates the entry of a local method that takes any types. `M` stands in for all of them, so it must not begin a call.
    #[doc(hidden)]
    #[must_use]
    pub const fn of_stand_in<M: Method<A>>() -> Self {
        let mut entry = Self::of::<M>();
        entry.any.begin = None;
        entry
    }

    /// Returns the method's description. In a generic protocol, its name lacks the generic arguments.
    #[must_use]
    pub const fn info(&self) -> &'static MethodInfo {
        self.any.info
    }

    /// Returns the types of the method's arguments and results.
    #[must_use]
    pub const fn types(&self) -> MethodTypes {
        self.any.types
    }

    /// Returns `true` if the method may run while others of the actor wait.
    #[must_use]
    pub const fn interleaves(&self) -> bool {
        self.any.lend.is_some()
    }
}

impl<A: Callable> fmt::Debug for Entry<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Entry").field(&self.any.info.name()).finish()
    }
}

/// Encodes the arguments that were taken out of a queued job, to send it after an actor that has moved.
fn record<A: DistributedActor, M: Method<A>>(
    args: &mut dyn Any,
    encoder: &mut <A::System as ActorSystem>::Encoder,
) -> Result<(), FailureOf<A>> {
    let Some(Some(args)) = args.downcast_mut::<Option<M::Args>>() else { return Err(SystemError::Cancelled.into()) };
    record_arguments::<M, A>(args, encoder)
}

/// Evaluates the `when` condition of `M`.
fn is_ready<A: DistributedActor, M: Method<A>>(actor: &mut dyn AnyActor<A::System>) -> bool {
    let (actor, context) = TypedActor::<A>::open(actor);
    // If `#[on_start]` was put off, let the call through: that runs the hook, and the call is checked again afterwards.
    context.is_unstarted || M::READY.is_none_or(|ready| ready(actor))
}

/// Rebuilds a job for a protocol's trait object as one for the actor's own type, on which it can interleave.
fn shared_job<A: DistributedActor, M: Method<A>>(
    args: &mut dyn Any,
    receiver: &mut dyn Any,
    call: &mut Option<Box<CallParts>>,
) -> Option<Box<Job<A::System>>> {
    let args = args.downcast_mut::<Option<M::Args>>()?.take()?;
    Some(Job::invoke::<M, A>(None, args, receiver.downcast_mut::<Receiver<A::System>>()?.take(), call.take()))
}

/// Begins `M` on its caller's task. Returns its future if it is pending.
#[allow(clippy::question_mark, reason = "`?` adds functions for each method")]
fn begin<A: DistributedActor, M: Method<A>>(
    access: Access<A::System>,
    args: &mut dyn Any,
    cx: &mut Context<'_>,
    receive: Receive<'_, A::System>,
) -> Option<BegunMethod<A::System>> {
    let Some(args) = args.downcast_mut::<Option<M::Args>>() else { return None };
    let Some(args) = args.take() else { return None };
    if const { M::INTERLEAVES } {
        let Access::Shared(state) = access else { return None };
        let make = move || async move {
            let method = {
                let (actor, context) = state.open::<A>();
                M::invoke_shared(actor, context, args)
            };
            ResultSlot::<M::Reply, A::System>(Some(method.await))
        };
        return spare::poll_first(const { M::INFO.hash() }, make, cx, receive);
    }
    let Access::Alone(state) = access else { return None };
    begin_alone::<A, M>(state, args, cx, receive)
}

/// Begins an `async fn` that has the actor to itself. Returns its future if it is pending.
#[cfg_attr(not(debug_assertions), inline(always))]
pub(super) fn begin_alone<A: DistributedActor, M: Method<A>>(
    mut state: Held<A::System>,
    args: M::Args,
    cx: &mut Context<'_>,
    receive: Receive<'_, A::System>,
) -> Option<BegunMethod<A::System>> {
    let make = move || async move {
        let (actor, context) = TypedActor::<A>::open(state.actor());
        ResultSlot::<M::Reply, A::System>(Some(M::invoke(actor, context, args).await))
    };
    spare::poll_first(const { M::INFO.hash() }, make, cx, receive)
}

/// The part of serving a call that is compiled for each method: it makes the typed call, and leaves the rest to `serve`.
fn execute<A: DistributedActor, M: Method<A>>(
    cell: &ActorCell<A::System>,
    decoder: DecoderOf<A>,
    handler: HandlerOf<A>,
    incoming: Incoming,
) -> Option<CancelToken> {
    serve(cell, &mut TypedCall::<M, A>::new(None, None), TypedCall::<M, A>::FACTS, decoder, handler, incoming)
}

/// Decodes the arguments of a call, and runs or queues its method.
#[inline(never)]
fn serve<S: ActorSystem>(
    cell: &ActorCell<S>,
    call: &mut dyn AnyCall<S>,
    method: &'static MethodFacts,
    decoder: S::Decoder,
    handler: S::ResultHandler,
    Incoming { mut header, inline, once }: Incoming,
) -> Option<CancelToken> {
    let info = method.info();
    streams::register::<S>();
    let permit = match decode_with(info, decoder, &mut |decoder| call.decode(decoder)) {
        Ok(permit) => permit,
        Err(error) => {
            handler.on_failure(error);
            return None;
        }
    };
    header.arrive();
    if cell.system.internals().is_none() && header.is_nested() {
        // Another system may not report that the caller has given up, so that is assumed to have the usual timeout.
        header.set_overtime(info.timeout().unwrap_or(cell.system.settings().call_timeout));
    }
    let may_run_now = inline && once.is_none();
    let panics = PanicPolicy::of(&cell.system);
    let mut caller = RemoteCaller { cell, method: info, handler: Some(handler), permit, cancel: None, panics };
    // Try the cheapest way first: run a `fn` here, or else begin an `async fn` here, or else queue the call.
    if may_run_now && cell.clones().is_some() {
        match ClonedCall::try_begin(cell, method, call, &mut header, &mut caller) {
            Some(Ok(())) => return caller.cancel,
            Some(Err(error)) => {
                caller.handler?.on_failure(panics.apply(error));
                return None;
            }
            None => {}
        }
    } else if !method.can_wait && may_run_now {
        match cell.try_run(info, header.is_bare(), &mut || Ok(header.take()), &mut |actor| call.run(actor, &mut caller))
        {
            Tried::Ran => return None,
            Tried::Panicked(error) | Tried::Refused(error) => {
                caller.handler?.on_failure(panics.apply(error));
                return None;
            }
            Tried::NotNow => {}
        }
    }
    if method.may_begin_now
        && may_run_now
        && !header.timeout.is_zero()
        && cell.try_begin(info, call, &mut header, &mut caller, None).is_some()
    {
        return caller.cancel;
    }
    if let Some(once) = &once {
        once.set_method(method.result_types());
        if panics == PanicPolicy::WithoutText {
            once.hide_panic_text();
        }
    }
    // Other systems need not mark their messages, most of which have no deadline.
    let is_unmarked = header.deadline.is_none() && cell.system.internals().is_none();
    let is_one_way = is_unmarked || caller.handler.as_ref().is_some_and(ResultHandler::is_one_way);
    let is_post = once.as_ref().is_some_and(|once| once.is_post);
    let may_be_shed = !is_one_way && !is_post && !header.is_live() && !info.is_urgent();
    if once.is_none() {
        cell.accept_if_free(info, &mut header);
    }
    let (receiver, mut parts) = caller.wait_for(header, once);
    parts.may_be_shed = may_be_shed;
    let watch = if is_post { None } else { cell.deadline_watch(&mut parts) };
    let mode = EnqueueMode { inline: inline && caller.cancel.is_some(), ..EnqueueMode::QUEUED };
    let enqueued = call.enqueue(cell, receiver, parts, mode);
    if let (Some(watch), Ok(ticket)) = (watch, &enqueued) {
        let own_ticket = ticket.as_ref().filter(|ticket| ticket.redirected.is_none());
        watch.start(&cell.system, own_ticket.map(|ticket| ticket.number));
    }
    match enqueued {
        Ok(Some(Ticket { number, redirected, .. })) => {
            let taker = redirected.as_ref().map_or(cell, |taker| &*taker.0);
            if let Some(cancel) = &caller.cancel {
                cancel.set_ticket(taker.me.clone(), number);
            }
            caller.cancel
        }
        Ok(None) => caller.cancel,
        Err(refused) => {
            refused.fail();
            None
        }
    }
}

/// A caller on another node. Its handler stays here until the method has returned, so that a panic can be reported.
struct RemoteCaller<'a, S: ActorSystem> {
    cell: &'a ActorCell<S>,
    method: &'static MethodInfo,
    handler: Option<S::ResultHandler>,
    permit: Option<Permit>,
    /// Set once the call waits.
    cancel: Option<CancelToken>,
    panics: PanicPolicy,
}

impl<S: ActorSystem> RemoteCaller<'_, S> {
    /// Returns the receiver and the parts of a call that waits.
    fn wait_for(&mut self, header: Header, once: Option<Arc<OnceReply>>) -> (Receiver<S>, Box<CallParts>) {
        let is_one_way = self.handler.as_ref().is_some_and(ResultHandler::is_one_way);
        let drops_error = is_one_way || once.as_ref().is_some_and(|once| !once.wants_result());
        let answer = Arc::new(PeerAnswer::new(&self.cell.system, self.handler.take(), self.panics, drops_error));
        let receiver: Arc<dyn ReplyReceiver> = match &once {
            Some(once) => Arc::new(OnceAnswer { once: once.clone(), handler: answer.clone() }),
            None => answer.clone(),
        };
        let mut parts = CallParts::of_call(receiver, header);
        // A caller may come back for the result of a call that takes effect once, so that call is not cancelled.
        parts.cancel = if once.is_none() { Some(CancelToken::new()) } else { None };
        parts.has_remote_caller = !is_one_way;
        parts.once = once;
        self.cancel.clone_from(&parts.cancel);
        (Receiver::Peer(answer, self.permit.take()), parts)
    }
}

impl<S: ActorSystem> Recipient<S> for RemoteCaller<'_, S> {
    fn begin(&mut self) {
        S::ResultHandler::on_begin();
    }

    fn receive(&mut self, result: &mut dyn AnyResult<S>) {
        if let Some(handler) = self.handler.take() {
            if handler.is_one_way()
                && let Some(error) = result.thrown()
            {
                self.cell.dead_letter(Some(self.method), error.to_failure(self.method));
            }
            answer_on(&self.cell.system, result, handler);
        }
    }

    fn wait(&mut self, header: Header) -> (Receiver<S>, Box<CallParts>) {
        let (receiver, parts) = self.wait_for(header, None);
        if let Receiver::Peer(answer, _) = &receiver {
            answer.set_begun();
        }
        (receiver, parts)
    }
}
