//! Executes calls from other nodes: decodes the arguments, runs the method, and replies.

use std::{any::Any, fmt, marker::PhantomData, sync::Arc, task::Poll};

use actor_wire::decode_arguments;

use super::{held::Access, spare};
use crate::{
    ActorSystem, Arguments, Callable, CancelToken, DecoderOf, DistributedActor, Entry, FailureOf, HandlerOf,
    IncomingCall, InvocationEncoder, Method, MethodInfo, MethodTypes, OnceReply, Reply, ResultHandler, Returned,
    SystemError,
    call::direct::{Exchange, Recipient, begin_now, may_begin_now, run_now},
    call::{
        enqueue::{EnqueueMode, Tried},
        parts::{CallParts, Opened},
        peer_answer::PeerAnswer,
        reply_cell::ReplyReceiver,
        result_to::Receiver,
    },
    system::method::types_of,
    system::{Job, LocalActor, Ticket},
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
            poll_first: poll_first::<A, M>,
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

/// Polls `M` for the first time, for a caller that runs it on its own task.
fn poll_first<A: DistributedActor, M: Method<A>>(access: &mut dyn Any, exchange: &mut dyn Any) {
    if const { may_begin_now::<M, A>() }
        && let Some(access) = access.downcast_mut::<Option<Access<A>>>().and_then(Option::take)
        && let Some(Exchange { args, result, pending }) = exchange.downcast_mut::<Exchange<M::Args, Returned<M, A>>>()
        && let Some(args) = args.take()
    {
        let key = M::INFO.hash().rotate_left(32);
        let polled = match access {
            Access::Alone(mut state) if const { !M::INTERLEAVES } => {
                let begin = move || async move {
                    let (actor, context) = state.get();
                    M::invoke(actor, context, args).await
                };
                spare::poll_once(key, begin, pending)
            }
            Access::Shared(state) if const { M::INTERLEAVES } => {
                let begin = move || async move {
                    let method = {
                        let (actor, context) = state.get();
                        M::invoke_shared(actor, context, args)
                    };
                    method.await
                };
                spare::poll_once(key, begin, pending)
            }
            _ => return,
        };
        if let Poll::Ready(returned) = polled {
            *result = Some(returned);
        }
    }
}

/// The handler of a call from another node. It stays here until the method has returned, so that a panic can be reported.
struct Answerer<R, H>(Option<H>, PhantomData<R>);

impl<R: Reply<H::Requirement>, H: ResultHandler> Recipient<Result<R::Value, R::Error>> for Answerer<R, H> {
    #[inline(always)]
    fn begin(&mut self) {
        H::on_begin();
    }

    #[inline(always)]
    fn receive(&mut self, result: Result<R::Value, R::Error>) {
        if let Some(handler) = self.0.take() {
            R::answer(result, handler);
        }
    }
}

pub(crate) fn execute<A: DistributedActor, M: Method<A>>(
    actor: &dyn LocalActor<A>,
    decoder: DecoderOf<A>,
    handler: HandlerOf<A>,
    call: IncomingCall,
) -> Option<CancelToken> {
    let (args, mut permit) = match decode_arguments::<M::Args, _>(M::INFO, decoder) {
        Ok(taken) => taken,
        Err(error) => {
            handler.on_failure(error);
            return None;
        }
    };
    let IncomingCall { inline, ref once, ref parent, .. } = call;
    let (once, has_metadata) = (once.clone(), parent.as_ref().is_some_and(|parent| parent.metadata().is_some()));
    let may_run_now = inline && once.is_none();
    let (mut args, mut answerer) = (Some(args), Answerer::<M::Reply, _>(Some(handler), PhantomData));
    let mut call = Some(call);
    if const { !M::INFO.is_async() } && may_run_now && !has_metadata {
        let open = &mut || call.take().map(IncomingCall::open).ok_or(SystemError::Cancelled);
        match run_now::<M, A>(actor, &mut args, open, &mut answerer) {
            Tried::Ran => return None,
            Tried::Panicked(error) | Tried::Refused(error) => {
                answerer.0?.on_failure(error);
                return None;
            }
            Tried::NotNow => {}
        }
    }
    let (mut args, mut opened) = (args?, call?.open());
    if const { may_begin_now::<M, A>() } && may_run_now && !opened.timeout.is_zero() {
        let mut cancel = None;
        let wait = &mut |answerer: &mut Answerer<_, _>, opened| {
            let (answer, parts) = parts_of(answerer.0.take(), opened, None);
            cancel.clone_from(&parts.cancel);
            (Receiver::Peer(answer, permit.take()), parts)
        };
        let Some(unused) = begin_now::<M, A, _>(actor, args, &mut opened, &mut answerer, wait) else { return cancel };
        args = unused;
    }
    if let Some(once) = &once {
        once.set_types(types_of::<A, M>());
    }
    let (answer, parts) = parts_of(answerer.0, opened, once);
    submit(actor, Job::invoke::<M>(args, Receiver::Peer(answer, permit), Some(parts)), inline)
}

/// Returns the answer and the parts of a call that waits.
fn parts_of<H: ResultHandler>(
    handler: Option<H>,
    opened: Opened,
    once: Option<Arc<OnceReply>>,
) -> (Arc<PeerAnswer<H>>, Box<CallParts>) {
    let answer = Arc::new(PeerAnswer::new(handler));
    let receiver: Arc<dyn ReplyReceiver> = match &once {
        Some(once) => once.clone(),
        None => answer.clone(),
    };
    let mut parts = CallParts::of_call(receiver, opened);
    // A caller may come back for the result of a call that takes effect once, so that call is not cancelled.
    parts.cancel = if once.is_none() { Some(CancelToken::new()) } else { None };
    parts.once = once;
    (answer, parts)
}

fn submit<A: DistributedActor>(actor: &dyn LocalActor<A>, job: Box<Job<A>>, inline: bool) -> Option<CancelToken> {
    let cancel = job.call.as_ref()?.cancel.clone();
    let mode = EnqueueMode { inline: inline && cancel.is_some(), ..EnqueueMode::QUEUED };
    match actor.enqueue(job.into(), mode) {
        Ok(Some(Ticket { number, redirected: None, .. })) => cancel.inspect(|cancel| cancel.set_ticket(number)),
        Ok(_) => cancel,
        Err(refused) => {
            refused.fail();
            None
        }
    }
}
