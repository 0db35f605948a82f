//! Executes calls from other nodes: decodes the arguments, runs the method, and replies.

use std::{any::Any, fmt, sync::Arc};

use actor_wire::decode_with;

use super::{held::Access, spare};
use crate::{
    ActorSystem, Callable, CancelToken, DecoderOf, DistributedActor, Entry, FailureOf, HandlerOf, IncomingCall, Method,
    MethodInfo, MethodTypes, OnceReply, Permit, ResultHandler, SystemError,
    call::{
        any_call::{AnyCall, MethodFacts, TypedCall},
        direct::{Recipient, may_begin_now},
        enqueue::{EnqueueMode, Tried},
        parts::{CallParts, Opened},
        peer_answer::PeerAnswer,
        reply_cell::ReplyReceiver,
        result_to::Receiver,
    },
    system::{
        Job, LocalActor, Ticket,
        any_result::{AnyResult, BegunMethod, ResultSlot},
        encoding::record_arguments,
        method::types_of,
    },
};

impl<A: DistributedActor> Entry<A> {
    /// Creates the entry of the method `M`.
    #[must_use]
    pub const fn of<M: Method<A>>() -> Self {
        Self {
            info: M::INFO,
            types: types_of::<A, M>(),
            execute: execute::<A, M>,
            record: record::<A, M>,
            ready: M::READY,
            interleaves: M::INTERLEAVES,
            lend: M::lend,
            shared_job: if M::INTERLEAVES && M::INFO.is_of_protocol() { Some(shared_job::<A, M>) } else { None },
            begin: begin::<A, M>,
        }
    }

    /// Returns the method's description.
    #[must_use]
    pub const fn info(&self) -> &'static MethodInfo {
        self.info
    }

    /// Returns the types of the method's arguments and results.
    #[must_use]
    pub const fn types(&self) -> MethodTypes {
        self.types
    }

    /// Returns `true` if the method may run while others of the actor wait.
    #[must_use]
    pub const fn interleaves(&self) -> bool {
        self.interleaves
    }
}

impl<A: Callable> fmt::Debug for Entry<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Entry").field(&self.info.name()).finish()
    }
}

fn record<A: DistributedActor, M: Method<A>>(
    args: &mut dyn Any,
    encoder: &mut <A::System as ActorSystem>::Encoder,
) -> Result<(), FailureOf<A>> {
    let Some(Some(args)) = args.downcast_mut::<Option<M::Args>>() else { return Err(SystemError::Cancelled.into()) };
    record_arguments::<M, A>(args, encoder)
}

fn shared_job<A: DistributedActor, M: Method<A>>(args: &mut dyn Any, receiver: &mut dyn Any) -> Option<Box<Job<A>>> {
    let args = args.downcast_mut::<Option<M::Args>>()?.take()?;
    Some(Job::invoke::<M>(args, receiver.downcast_mut::<Receiver<A::System>>()?.take(), None))
}

/// Returns the future of `M`, for a caller that runs it on its own task.
fn begin<A: DistributedActor, M: Method<A>>(
    access: &mut dyn Any,
    args: &mut dyn Any,
) -> Option<BegunMethod<A::System>> {
    if const { may_begin_now::<M, A>() }
        && let Some(access) = Access::<A>::take(access)
        && let Some(args) = args.downcast_mut::<Option<M::Args>>()
        && let Some(args) = args.take()
    {
        let key = const { M::INFO.hash().rotate_left(32) };
        if const { M::INTERLEAVES } {
            let Access::Shared(state) = access else { return None };
            let (future, key) = spare::reuse(key, move || async move {
                let method = {
                    let (actor, context) = state.get();
                    M::invoke_shared(actor, context, args)
                };
                ResultSlot::<M::Reply, A::System>(Some(method.await))
            });
            return Some(BegunMethod { future, key });
        } else if let Access::Alone(mut state) = access {
            let (future, key) = spare::reuse(key, move || async move {
                let (actor, context) = state.get();
                ResultSlot::<M::Reply, A::System>(Some(M::invoke(actor, context, args).await))
            });
            return Some(BegunMethod { future, key });
        }
    }
    None
}

fn execute<A: DistributedActor, M: Method<A>>(
    actor: &dyn LocalActor<A>,
    decoder: DecoderOf<A>,
    handler: HandlerOf<A>,
    incoming: IncomingCall,
) -> Option<CancelToken> {
    serve(&mut TypedCall::<M, A>::new(Some(actor), None), TypedCall::<M, A>::FACTS, decoder, handler, incoming)
}

/// Decodes the arguments of a call, and runs or queues its method.
#[inline(never)]
fn serve<S: ActorSystem>(
    call: &mut dyn AnyCall<S>,
    method: &MethodFacts,
    decoder: S::Decoder,
    handler: S::ResultHandler,
    incoming: IncomingCall,
) -> Option<CancelToken> {
    let permit = match decode_with(method.info, decoder, &mut |decoder| call.decode(decoder)) {
        Ok(permit) => permit,
        Err(error) => {
            handler.on_failure(error);
            return None;
        }
    };
    let IncomingCall { inline, ref once, ref parent, .. } = incoming;
    let (once, has_metadata) = (once.clone(), parent.as_ref().is_some_and(|parent| parent.metadata().is_some()));
    let may_run_now = inline && once.is_none();
    let mut caller = RemoteCaller::<S> { handler: Some(handler), permit, cancel: None };
    let mut incoming = Some(incoming);
    if !method.info.is_async() && may_run_now && !has_metadata {
        let open = &mut || incoming.take().map(IncomingCall::open).ok_or(SystemError::Cancelled);
        match call.try_run(open, &mut caller) {
            Tried::Ran => return None,
            Tried::Panicked(error) | Tried::Refused(error) => {
                caller.handler?.on_failure(error);
                return None;
            }
            Tried::NotNow => {}
        }
    }
    let mut opened = incoming?.open();
    if method.may_begin_now
        && may_run_now
        && !opened.timeout.is_zero()
        && call.try_begin(&mut opened, &mut caller).is_some()
    {
        return caller.cancel;
    }
    if let Some(once) = &once {
        once.set_types(method.types);
    }
    let (receiver, parts) = caller.wait_for(opened, once);
    let mode = EnqueueMode { inline: inline && caller.cancel.is_some(), ..EnqueueMode::QUEUED };
    match call.enqueue(receiver, parts, mode) {
        Ok(Some(Ticket { number, redirected: None, .. })) => caller.cancel.inspect(|cancel| cancel.set_ticket(number)),
        Ok(_) => caller.cancel,
        Err(refused) => {
            refused.fail();
            None
        }
    }
}

/// A caller on another node. Its handler stays here until the method has returned, so that a panic can be reported.
struct RemoteCaller<S: ActorSystem> {
    handler: Option<S::ResultHandler>,
    permit: Option<Permit>,
    /// Set once the call waits.
    cancel: Option<CancelToken>,
}

impl<S: ActorSystem> RemoteCaller<S> {
    /// Returns the receiver and the parts of a call that waits.
    fn wait_for(&mut self, opened: Opened, once: Option<Arc<OnceReply>>) -> (Receiver<S>, Box<CallParts>) {
        let answer = Arc::new(PeerAnswer::new(self.handler.take()));
        let receiver: Arc<dyn ReplyReceiver> = match &once {
            Some(once) => once.clone(),
            None => answer.clone(),
        };
        let mut parts = CallParts::of_call(receiver, opened);
        // A caller may come back for the result of a call that takes effect once, so that call is not cancelled.
        parts.cancel = if once.is_none() { Some(CancelToken::new()) } else { None };
        parts.once = once;
        self.cancel.clone_from(&parts.cancel);
        (Receiver::Peer(answer, self.permit.take()), parts)
    }
}

impl<S: ActorSystem> Recipient<S> for RemoteCaller<S> {
    fn begin(&mut self) {
        S::ResultHandler::on_begin();
    }

    fn receive(&mut self, result: &mut dyn AnyResult<S>) {
        if let Some(handler) = self.handler.take() {
            result.answer(handler);
        }
    }

    fn wait(&mut self, opened: Opened) -> (Receiver<S>, Box<CallParts>) {
        self.wait_for(opened, None)
    }
}
