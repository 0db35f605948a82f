//! Executes calls from other nodes: decodes the arguments, runs the method, and replies.

use std::{any::Any, fmt, sync::Arc};

use actor_wire::{decode_arguments, now_or_never};

use crate::{
    ActorSystem, Arguments, Callable, CancelToken, DecoderOf, DistributedActor, Entry, FailureOf, HandlerOf,
    IncomingCall, InvocationEncoder, Method, MethodInfo, MethodTypes, Permit, Reply, ResultHandler, SystemError,
    call::{
        enqueue::{EnqueueMode, Tried},
        parts::CallParts,
        peer_answer::PeerAnswer,
        reply_cell::ReplyReceiver,
        result_to::Receiver,
        spans::note_returned,
    },
    system::method::types_of,
    system::{Enqueued, Job, LocalActor, Ticket},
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
    args: &dyn Any,
    encoder: &mut <A::System as ActorSystem>::Encoder,
) -> Result<(), FailureOf<A>> {
    let Some(args) = args.downcast_ref::<M::Args>() else { return Err(SystemError::Cancelled.into()) };
    args.record(encoder)?;
    M::Reply::record_types(encoder)?;
    encoder.done()
}

pub(crate) fn execute<A: DistributedActor, M: Method<A>>(
    actor: &dyn LocalActor<A>,
    decoder: DecoderOf<A>,
    handler: HandlerOf<A>,
    call: IncomingCall,
) -> Option<CancelToken> {
    let (args, permit) = match decode_arguments::<M::Args, _>(M::INFO, decoder) {
        Ok(taken) => taken,
        Err(error) => {
            handler.on_failure(error);
            return None;
        }
    };
    let has_metadata = call.parent.as_ref().is_some_and(|parent| parent.metadata().is_some());
    let may_run_now = call.inline && call.once.is_none() && !has_metadata;
    let mut call = Some(call);
    let mut pending = Some((args, handler));
    if const { !M::INFO.is_async() } && may_run_now {
        let open = &mut || match call.take() {
            Some(call) => Ok(call.open()),
            None => Err(SystemError::Cancelled),
        };
        // The handler stays outside the closure until the method has returned, so that a panic can be reported to the
        // caller.
        let mut handler = None;
        let tried = actor.try_run(M::INFO, open, &mut |actor, context| {
            if let Some((args, reply_to)) = pending.take() {
                let reply_to = handler.insert(Some(reply_to));
                HandlerOf::<A>::on_begin();
                if let Some(result) = now_or_never(M::invoke(actor, context, args))
                    && let Some(reply_to) = reply_to.take()
                {
                    note_returned(&result);
                    M::Reply::answer(result, reply_to);
                }
            }
        });
        match tried {
            Tried::Ran => return None,
            Tried::Panicked(message) => {
                if let Some(Some(handler)) = handler {
                    handler.on_failure(SystemError::Panicked { method: M::INFO.name().into(), message });
                }
                return None;
            }
            Tried::Refused(error) => {
                if let Some((_, handler)) = pending {
                    handler.on_failure(error);
                }
                return None;
            }
            Tried::NotNow => {}
        }
    }
    match (pending, call) {
        (Some((args, handler)), Some(call)) => queue::<A, M>(actor, args, permit, handler, call),
        _ => None,
    }
}

fn queue<A: DistributedActor, M: Method<A>>(
    actor: &dyn LocalActor<A>,
    args: M::Args,
    permit: Option<Permit>,
    handler: HandlerOf<A>,
    call: IncomingCall,
) -> Option<CancelToken> {
    if let Some(once) = &call.once {
        once.set_types(types_of::<A, M>());
    }
    let answer = Arc::new(PeerAnswer::new(handler));
    let (parts, inline) = parts_of(answer.clone(), call);
    submit(actor, Job::invoke::<M>(args, Receiver::Peer(answer, permit), Some(parts)), inline)
}

/// Returns the parts of the call, and whether it may run at once.
fn parts_of(answer: Arc<impl ReplyReceiver + 'static>, call: IncomingCall) -> (Box<CallParts>, bool) {
    let (once, inline) = (call.once.clone(), call.inline);
    let receiver: Arc<dyn ReplyReceiver> = match &once {
        Some(once) => once.clone(),
        None => answer,
    };
    let mut parts = CallParts::of_call(receiver, call.open());
    // A caller may come back for the result of a call that takes effect once, so that call is not cancelled.
    parts.cancel = if once.is_none() { Some(CancelToken::new()) } else { None };
    parts.once = once;
    (parts, inline)
}

fn submit<A: DistributedActor>(actor: &dyn LocalActor<A>, job: Box<Job<A>>, inline: bool) -> Option<CancelToken> {
    let cancel = job.call.as_ref()?.cancel.clone();
    let mode = EnqueueMode { inline: inline && cancel.is_some(), ..EnqueueMode::QUEUED };
    match actor.enqueue(job.into(), mode) {
        Ok(Enqueued::Waiting(Ticket { number, redirected: None, .. })) => {
            cancel.inspect(|cancel| cancel.set_ticket(number))
        }
        Ok(_) => cancel,
        Err(mut refused) => {
            if let Some(answer) = refused.job.take_answer() {
                answer.fail(refused.error);
            }
            None
        }
    }
}
