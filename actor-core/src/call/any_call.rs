//! The call of a method, for code that knows neither the actor's type nor the method's.
//!
//! Sending, serving, queueing and repeating work on an [`AnyCall`], and so are compiled once. A method contributes only the
//! functions of that trait.

use std::{any::Any, task::Poll};

use super::{
    direct::{Attempt, Recipient, may_begin_now, run_now},
    enqueue::{EnqueueMode, Tried},
    parts::{CallParts, Opened},
    result_to::Receiver,
};
use crate::{
    ActorSystem, Arguments, CallResult, Callable, FailureOf, InvocationDecoder, Method, MethodInfo, MethodTypes,
    RemoteCall, SystemError,
    system::{
        Enqueued, Job, LocalActor, OpenCall, Refused,
        any_result::{AnyResult, Awaited, ResultSlot},
        encoding::record_arguments,
        method::types_of,
    },
};

/// What is constant about a method.
pub(crate) struct MethodFacts {
    pub(crate) info: &'static MethodInfo,
    pub(crate) types: MethodTypes,
    pub(crate) delegates: bool,
    /// `true` if [`AnyCall::try_begin`] is for this method.
    pub(crate) may_begin_now: bool,
    /// Returns the name of the actor or the protocol.
    pub(crate) actor: fn() -> &'static str,
}

/// The arguments of a call, a place for its result, and its actor if that is in this process.
pub(crate) trait AnyCall<S: ActorSystem>: Send {
    /// Returns the place for the result.
    fn result(&mut self) -> &mut dyn AnyResult<S>;
    /// Returns `true` until the arguments have moved into the method, or into a job.
    fn has_arguments(&self) -> bool;
    /// Takes back the arguments of a job that has not run. They are in an `Option`.
    fn restore(&mut self, arguments: &mut dyn Any);
    /// Decodes the arguments.
    fn decode(&mut self, decoder: &mut S::Decoder) -> Result<(), <S::Decoder as InvocationDecoder>::Error>;
    /// Records the arguments and the types of the results.
    fn record(&self, encoder: &mut S::Encoder) -> Result<(), S::Error>;
    /// Passes the recorded call to the system.
    fn send<'a>(&self, system: &'a S, id: &'a S::ActorId, encoder: S::Encoder, call: RemoteCall) -> Awaited<'a, S>;
    /// Runs a `fn`, if the actor is idle and the method has proved short.
    fn try_run(&mut self, open: OpenCall<'_>, recipient: &mut dyn Recipient<S>) -> Tried;
    /// Begins an `async fn` or a method that interleaves, if the actor is free for it and the method has proved short.
    /// Returns `None` if it has not begun, and `Pending` if `recipient` has to wait.
    fn try_begin(&mut self, opened: &mut Opened, recipient: &mut dyn Recipient<S>) -> Option<Poll<()>>;
    /// Puts the call into the actor's mailbox.
    fn enqueue(&mut self, receiver: Receiver<S>, parts: Box<CallParts>, mode: EnqueueMode) -> Enqueued<S>;
}

/// The one implementation of [`AnyCall`].
pub(crate) struct TypedCall<'a, M: Method<A>, A: ?Sized + Callable> {
    actor: Option<&'a dyn LocalActor<A>>,
    pub(crate) args: Option<M::Args>,
    result: ResultSlot<M::Reply, A::System>,
}

impl<'a, M: Method<A>, A: ?Sized + Callable> TypedCall<'a, M, A> {
    pub(crate) const FACTS: &'static MethodFacts = &MethodFacts {
        info: M::INFO,
        types: types_of::<A, M>(),
        delegates: M::DELEGATES,
        may_begin_now: may_begin_now::<M, A>(),
        actor: std::any::type_name::<A>,
    };

    #[inline(always)]
    pub(crate) fn new(actor: Option<&'a dyn LocalActor<A>>, args: Option<M::Args>) -> Self {
        Self { actor, args, result: ResultSlot(None) }
    }

    /// Returns the result of a call that has ended this way.
    #[inline(always)]
    pub(crate) fn into_result(self, ended: Result<(), FailureOf<A>>) -> CallResult<M, A> {
        self.result.into_result(ended)
    }
}

impl<M: Method<A>, A: ?Sized + Callable<System = S>, S: ActorSystem> AnyCall<S> for TypedCall<'_, M, A> {
    fn result(&mut self) -> &mut dyn AnyResult<S> {
        &mut self.result
    }

    #[allow(clippy::redundant_pattern_matching, reason = "`is_some` would be compiled for each method")]
    fn has_arguments(&self) -> bool {
        matches!(self.args, Some(_))
    }

    fn restore(&mut self, arguments: &mut dyn Any) {
        if let Some(arguments) = arguments.downcast_mut::<Option<M::Args>>() {
            self.args = arguments.take();
        }
    }

    fn decode(&mut self, decoder: &mut S::Decoder) -> Result<(), <S::Decoder as InvocationDecoder>::Error> {
        match M::Args::take(decoder) {
            Ok(args) => self.args = Some(args),
            Err(error) => return Err(error),
        }
        Ok(())
    }

    fn record(&self, encoder: &mut S::Encoder) -> Result<(), S::Error> {
        let Some(args) = &self.args else { return Err(SystemError::Cancelled.into()) };
        record_arguments::<M, A>(args, encoder)
    }

    fn send<'a>(&self, system: &'a S, id: &'a S::ActorId, encoder: S::Encoder, call: RemoteCall) -> Awaited<'a, S> {
        system.untyped_remote_call::<M::Reply>(id, M::INFO, encoder, call)
    }

    fn try_run(&mut self, open: OpenCall<'_>, recipient: &mut dyn Recipient<S>) -> Tried {
        if const { !M::INFO.is_async() }
            && let Some(actor) = self.actor
        {
            return run_now::<M, A>(actor, &mut self.args, &mut self.result, open, recipient);
        }
        Tried::NotNow
    }

    fn try_begin(&mut self, opened: &mut Opened, recipient: &mut dyn Recipient<S>) -> Option<Poll<()>> {
        if const { may_begin_now::<M, A>() }
            && let Some(actor) = self.actor
        {
            let (args, result) = (&mut self.args, &mut self.result);
            let mut attempt = Attempt { args, result, recipient, pending: None, polled: Poll::Ready(()) };
            if actor.try_begin(M::INFO, opened, &mut attempt) {
                return Some(attempt.polled);
            }
        }
        None
    }

    fn enqueue(&mut self, receiver: Receiver<S>, parts: Box<CallParts>, mode: EnqueueMode) -> Enqueued<S> {
        if let Some(actor) = self.actor
            && let Some(args) = self.args.take()
        {
            return actor.enqueue(Job::invoke::<M>(args, receiver, Some(parts)).into(), mode);
        }
        Err(Refused { error: SystemError::Cancelled, answer: parts.answer })
    }
}
