//! The call of a method, for code that knows neither the actor's type nor the method's.
//!
//! Sending, serving, queueing and repeating work on an [`AnyCall`], and so are compiled once. A method contributes only the
//! functions of that trait.

use std::{any::Any, task::Waker};

use super::{
    direct::{Recipient, may_begin_now, run_method},
    enqueue::EnqueueMode,
    parts::CallParts,
    result_to::Receiver,
};
use crate::{
    ActorSystem, Arguments, CallResult, Callable, FailureOf, Header, InvocationDecoder, Method, MethodInfo,
    MethodTypes, RequirementOf, SystemError,
    cell::{ActorCell, AnyActor, Enqueued, Job, MethodTable, Refused, ViewOf},
    system::{
        any_result::{AnyResult, Awaited, ResultSlot},
        encoding::record_arguments,
        instance::{Instance, info_of},
        local_method::not_encoded,
        method::types_of,
        stream_arguments::Parameters,
    },
};

/// What is constant about a method.
pub(crate) struct MethodFacts {
    info: &'static MethodInfo,
    instance: Option<Instance>,
    pub(crate) types: MethodTypes,
    pub(crate) parameters: Parameters,
    pub(crate) delegates: bool,
    pub(crate) can_wait: bool,
    /// `true` if a caller may try to begin the method on its own task, with `ActorCell::try_begin`.
    pub(crate) may_begin_now: bool,
    /// Returns the name of the actor or the protocol.
    pub(crate) actor: fn() -> &'static str,
    /// Converts a stored result that another version of the method has written. Only entities need this.
    #[cfg(feature = "entities")]
    pub(crate) convert: super::once::Convert,
}

impl MethodFacts {
    /// Returns the description of the method. For a generic protocol, it is that of the instance.
    #[inline]
    pub(crate) fn info(&self) -> &'static MethodInfo {
        self.instance.map_or(self.info, |instance| instance())
    }

    pub(crate) fn result_types(&self) -> super::once::ResultTypes {
        super::once::ResultTypes {
            types: self.types,
            #[cfg(feature = "entities")]
            convert: self.convert,
        }
    }
}

/// What becomes of the arguments of a call once they are encoded and sent.
#[derive(Clone, Copy)]
pub(crate) enum SentArguments {
    Keep,
    /// Frees their memory for the next caller.
    Drop,
}

/// The arguments of a call, and a place for its result.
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
    fn send<'a>(
        &mut self,
        system: &'a S,
        id: &'a S::ActorId,
        encoder: S::Encoder,
        header: Header,
        waker: &Waker,
        arguments: SentArguments,
    ) -> Awaited<'a, S>;
    /// Runs a method that cannot wait, and keeps its result. Does nothing for other methods.
    fn run(&mut self, actor: &mut dyn AnyActor<S>, recipient: &mut dyn Recipient<S>);
    /// Returns an `Option` of the arguments, the place for the result, and the methods of a protocol's implementation.
    fn parts(&mut self) -> (&mut dyn Any, &mut dyn AnyResult<S>, Option<MethodTable<S>>);
    /// Puts the call into the actor's mailbox.
    fn enqueue(
        &mut self,
        cell: &ActorCell<S>,
        to: Receiver<S>,
        parts: Box<CallParts>,
        mode: EnqueueMode,
    ) -> Enqueued<S>;
}

/// The one implementation of [`AnyCall`].
pub(crate) struct TypedCall<M: Method<A>, A: ?Sized + Callable> {
    view: ViewOf<A>,
    pub(crate) args: Option<M::Args>,
    result: ResultSlot<M::Reply, A::System>,
}

impl<M: Method<A>, A: ?Sized + Callable> TypedCall<M, A> {
    pub(crate) const FACTS: &'static MethodFacts = &MethodFacts {
        info: M::INFO,
        instance: M::INSTANCE,
        types: types_of::<A, M>(),
        parameters: Parameters::of::<RequirementOf<A>, M::Args>(),
        delegates: M::DELEGATES,
        can_wait: M::CAN_WAIT,
        may_begin_now: may_begin_now::<M, A>(),
        actor: std::any::type_name::<A>,
        // A method under `#[local]` has no stored results. Its stand-in is shared, and adds no code.
        #[cfg(feature = "entities")]
        convert: match M::INFO.is_local() {
            true => super::recorder::record_converted::<crate::Postcard, crate::As<(), false>>,
            false => super::recorder::record_converted::<RequirementOf<A>, M::Reply>,
        },
    };

    #[inline(always)]
    pub(crate) fn new(view: ViewOf<A>, args: Option<M::Args>) -> Self {
        Self { view, args, result: ResultSlot(None) }
    }

    /// Returns the result for the caller: the system's error in `ended`, or else what the method has returned.
    #[inline(always)]
    pub(crate) fn into_result(self, ended: Result<(), FailureOf<A>>) -> CallResult<M, A> {
        self.result.into_result(ended)
    }
}

impl<M: Method<A>, A: ?Sized + Callable<System = S>, S: ActorSystem> AnyCall<S> for TypedCall<M, A> {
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

    #[allow(clippy::question_mark, reason = "its conversion would be compiled for each method")]
    fn decode(&mut self, decoder: &mut S::Decoder) -> Result<(), <S::Decoder as InvocationDecoder>::Error> {
        if const { M::INFO.is_local() } {
            not_encoded();
        }
        match M::Args::take(decoder) {
            Ok(args) => self.args = Some(args),
            Err(error) => return Err(error),
        }
        Ok(())
    }

    fn record(&self, encoder: &mut S::Encoder) -> Result<(), S::Error> {
        if const { M::INFO.is_local() } {
            not_encoded();
        }
        let Some(args) = &self.args else { return Err(SystemError::Cancelled.into()) };
        record_arguments::<M, A>(args, encoder)
    }

    fn send<'a>(
        &mut self,
        system: &'a S,
        id: &'a S::ActorId,
        encoder: S::Encoder,
        header: Header,
        waker: &Waker,
        arguments: SentArguments,
    ) -> Awaited<'a, S> {
        if const { M::INFO.is_local() } {
            not_encoded();
        }
        let reply =
            system.untyped_remote_call::<M::Reply>(id, info_of!(M, A), Self::FACTS.types, encoder, header, waker);
        if let SentArguments::Drop = arguments {
            self.args = None;
        }
        reply
    }

    fn run(&mut self, actor: &mut dyn AnyActor<S>, recipient: &mut dyn Recipient<S>) {
        if const { !M::CAN_WAIT } {
            run_method::<M, A>(self.view, actor, &mut self.args, &mut self.result, recipient);
        }
    }

    #[allow(clippy::manual_map, reason = "`map` adds functions for each method")]
    fn parts(&mut self) -> (&mut dyn Any, &mut dyn AnyResult<S>, Option<MethodTable<S>>) {
        let methods = if let Some(view) = self.view { Some(view().methods) } else { None };
        (&mut self.args, &mut self.result, methods)
    }

    fn enqueue(
        &mut self,
        cell: &ActorCell<S>,
        to: Receiver<S>,
        parts: Box<CallParts>,
        mode: EnqueueMode,
    ) -> Enqueued<S> {
        match self.args.take() {
            Some(args) => cell.enqueue(Job::invoke::<M, A>(self.view, args, to, Some(parts)), mode),
            None => Err(without_arguments(parts)),
        }
    }
}

/// Refuses a call whose arguments are gone. Dropping `parts` takes much code, which this function keeps out of each
/// method.
#[cold]
#[allow(clippy::boxed_local, reason = "see above")]
fn without_arguments(parts: Box<CallParts>) -> Refused {
    Refused { error: SystemError::Cancelled, answer: parts.answer }
}
