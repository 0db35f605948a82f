//! Passes calls on to an actor of any type, on any node.

use std::{
    any::{Any, TypeId, type_name},
    fmt,
    future::poll_fn,
    pin::Pin,
    sync::Arc,
};

use actor_wire::{catch_panic, decode_arguments};
use bytes::Bytes;

use super::CallOptions;
use crate::{
    ActorRef, ActorSystem, BoxFuture, Call, CallError, Callable, Credential, DecodeContext, DecoderOf, ErrorType,
    HandlerOf, Header, IdOf, IncomingCall, Method, MethodInfo, MethodTypes, OwnError, Permit, Reply, ResultHandler,
    SystemError,
    cell::peer_answer::PanicPolicy,
    context::frame::{MethodFrame, within},
    streams,
    system::{
        any_result::ResultSlot,
        encoding::answer_on,
        instance::{Instance, info_of},
        method::types_of,
        spans,
        target::ReferenceOptions,
    },
};

/// An actor or a protocol whose methods can be listed, and called without its type.
///
/// Implemented by `#[distributed_actor]`.
#[diagnostic::on_unimplemented(
    message = "the methods of `{Self}` cannot be listed",
    label = "expected an actor or a protocol with `#[distributed_actor]` on its impl or trait"
)]
pub trait MethodList: Callable + 'static {
    /// One entry for each method. Those of methods under `#[local]` pass no call on.
    const FORWARDS: &'static [Forward<Self>];
}

/// Passes calls of one method on.
pub struct Forward<A: ?Sized + Callable> {
    info: &'static MethodInfo,
    instance: Option<Instance>,
    types: MethodTypes,
    /// The functions that pass a call on, and that decode the method's own error. `None` for a method under `#[local]`.
    codec: Option<(Pass<A>, DecodeError)>,
}

type DecodeError = fn(Bytes, &DecodeContext) -> AnyError;

type Pass<A> = fn(&ActorRef<A>, DecoderOf<A>, HandlerOf<A>, IncomingCall) -> BoxFuture<'static, ()>;

impl<A: ?Sized + Callable + 'static> Forward<A> {
    /// Creates the entry of the method `M`.
    #[must_use]
    pub const fn of<M: Method<A>>() -> Self {
        let codec: Option<(Pass<A>, DecodeError)> =
            if M::INFO.is_local() { None } else { Some((pass::<A, M>, decode_error::<A, M>)) };
        Self { info: M::INFO, instance: M::INSTANCE, types: types_of::<A, M>(), codec }
    }

    /// Returns the method's description. In a generic protocol, its name lacks the generic arguments.
    #[must_use]
    pub const fn info(&self) -> &'static MethodInfo {
        self.info
    }

    /// Returns the description by which calls are dispatched.
    #[doc(hidden)]
    #[must_use]
    pub fn called(&self) -> &'static MethodInfo {
        self.instance.map_or(self.info, |instance| instance())
    }

    /// Returns the types of the method's arguments and results.
    #[must_use]
    pub const fn types(&self) -> MethodTypes {
        self.types
    }
}

impl<A: ?Sized + Callable> fmt::Debug for Forward<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Forward").field(&self.info.name()).finish()
    }
}

/// A reference to an actor of any type, on any node. For gateways to other protocols.
pub struct AnyRef<S: ActorSystem>(Arc<dyn AnyTarget<S>>);

impl<S: ActorSystem> AnyRef<S> {
    /// Returns the reference without its type.
    #[must_use]
    pub fn new<A: MethodList<System = S> + ?Sized>(actor: ActorRef<A>) -> Self {
        Self(Arc::new(actor))
    }

    /// Returns the actor's id.
    #[must_use]
    pub fn id(&self) -> &S::ActorId {
        self.0.id()
    }

    /// Returns the reference's credential, for a caller that passes calls on in encoded form.
    #[doc(hidden)]
    #[must_use]
    pub fn credential(&self) -> Option<&Credential> {
        self.0.options()?.credential.as_ref()
    }

    /// Returns `true` if the reference has interceptors.
    #[doc(hidden)]
    #[must_use]
    pub fn has_interceptors(&self) -> bool {
        self.0.options().is_some_and(|options| options.interceptors.is_some())
    }

    /// Returns the methods that can be called, and the types of their arguments and results.
    #[must_use]
    pub fn methods(&self) -> Vec<(&'static MethodInfo, MethodTypes)> {
        self.0.methods()
    }

    /// Returns the types of a method that can be called.
    #[doc(hidden)]
    #[must_use]
    pub fn types_of(&self, method: &MethodInfo) -> Option<MethodTypes> {
        self.methods().into_iter().find(|(info, _)| info.hash() == method.hash()).map(|(_, types)| types)
    }

    /// Decodes the arguments, calls the method, and passes the result to `handler`. Dropping the future cancels the call.
    pub fn call(
        &self,
        method: &'static MethodInfo,
        decoder: S::Decoder,
        handler: S::ResultHandler,
        call: IncomingCall,
    ) -> BoxFuture<'static, ()> {
        self.0.call(method, decoder, handler, call)
    }

    /// Decodes a method's own error, for a caller that has passed the call on in encoded form.
    #[doc(hidden)]
    #[must_use]
    pub fn decode_error(&self, method: &MethodInfo, body: Bytes, context: &DecodeContext) -> Option<AnyError> {
        self.0.decode_error(method, body, context)
    }
}

impl<S: ActorSystem> Clone for AnyRef<S> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<S: ActorSystem> fmt::Debug for AnyRef<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "AnyRef({})", self.id())
    }
}

/// An `ActorRef` without its type.
trait AnyTarget<S: ActorSystem>: Send + Sync {
    fn id(&self) -> &S::ActorId;
    fn options(&self) -> Option<&Arc<ReferenceOptions>>;
    fn methods(&self) -> Vec<(&'static MethodInfo, MethodTypes)>;
    fn decode_error(&self, method: &MethodInfo, body: Bytes, context: &DecodeContext) -> Option<AnyError>;
    fn call(
        &self,
        method: &'static MethodInfo,
        decoder: S::Decoder,
        handler: S::ResultHandler,
        call: IncomingCall,
    ) -> BoxFuture<'static, ()>;
}

impl<A: MethodList + ?Sized> AnyTarget<A::System> for ActorRef<A> {
    fn id(&self) -> &IdOf<A> {
        self.id()
    }

    fn options(&self) -> Option<&Arc<ReferenceOptions>> {
        self.target().options()
    }

    fn methods(&self) -> Vec<(&'static MethodInfo, MethodTypes)> {
        A::FORWARDS.iter().filter(|it| it.codec.is_some()).map(|it| (it.called(), it.types)).collect()
    }

    fn decode_error(&self, method: &MethodInfo, body: Bytes, context: &DecodeContext) -> Option<AnyError> {
        let (_, decode_error) = forward_of::<A>(method)?.codec?;
        Some(decode_error(body, context))
    }

    fn call(
        &self,
        method: &'static MethodInfo,
        decoder: DecoderOf<A>,
        handler: HandlerOf<A>,
        call: IncomingCall,
    ) -> BoxFuture<'static, ()> {
        let error = match forward_of::<A>(method) {
            Some(Forward { types, codec: Some((pass, _)), .. }) => {
                match call.check_types(self.system(), method, *types) {
                    Ok(()) => return pass(self, decoder, handler, call),
                    Err(error) => error,
                }
            }
            _ => SystemError::UnknownMethod { method: method.name().into() },
        };
        handler.on_failure(error);
        Box::pin(std::future::ready(()))
    }
}

fn forward_of<A: MethodList + ?Sized>(method: &MethodInfo) -> Option<&'static Forward<A>> {
    A::FORWARDS.iter().find(|forward| forward.called().hash() == method.hash())
}

/// Decodes the arguments at once, and returns the future that makes the call.
fn pass<A: ?Sized + Callable + 'static, M: Method<A>>(
    actor: &ActorRef<A>,
    decoder: DecoderOf<A>,
    handler: HandlerOf<A>,
    call: IncomingCall,
) -> BoxFuture<'static, ()> {
    streams::register::<A::System>();
    match decode_arguments::<M::Args, _>(info_of!(M, A), decoder) {
        Ok((args, permit)) => Box::pin(run::<A, M>(actor.clone(), args, permit, handler, call)),
        Err(error) => {
            handler.on_failure(error);
            Box::pin(std::future::ready(()))
        }
    }
}

/// Makes the typed call with the options of the incoming one, and passes its result to `handler`.
async fn run<A: ?Sized + Callable + 'static, M: Method<A>>(
    actor: ActorRef<A>,
    args: M::Args,
    permit: Option<Permit>,
    handler: HandlerOf<A>,
    mut call: IncomingCall,
) {
    let repeat = call.repeat.take();
    let mut header = call.into_header();
    // The call inherits the metadata, and belongs to the chain of calls that has led here.
    let mut frame = MethodFrame::from(header.parent.take());
    let trace = header.trace();
    let mut calling = Call::<M, A>::with(actor.target(), args, CallOptions::passed_on(header));
    if let Some(trace) = trace {
        calling = calling.trace_parent(trace);
    }
    let result = match repeat {
        None => poll_fn(|cx| within(&mut frame, || Pin::new(&mut calling).poll(cx))).await,
        Some(repeat) => {
            let mut repeating = calling.repeated(*repeat);
            poll_fn(|cx| within(&mut frame, || repeating.as_mut().poll(cx))).await
        }
    };
    drop(permit);
    let returned = match result {
        Ok(value) => Ok(value),
        Err(CallError::Actor(error)) => Err(error),
        Err(CallError::System(error)) => {
            let panics = PanicPolicy::of(actor.system());
            return handler.on_failure(panics.apply(panics.convert(&error)));
        }
    };
    answer_on(actor.system(), &mut ResultSlot::<M::Reply, A::System>(Some(returned)), handler);
}

/// A method's own error, without its type.
#[doc(hidden)]
#[derive(Debug)]
pub struct AnyError {
    /// The error's type.
    pub ty: TypeId,
    /// The name of that type, and the error's code.
    pub class: ErrorType,
    /// The error, if it could be decoded.
    pub value: Option<Box<dyn Any + Send>>,
}

/// Decodes the own error of `M`, and notes it in the call's span. Its type is returned even if decoding fails.
fn decode_error<A: ?Sized + Callable + 'static, M: Method<A>>(mut body: Bytes, context: &DecodeContext) -> AnyError {
    fn erase<E: Send + 'static>(method: &MethodInfo, error: Option<E>) -> AnyError {
        let class = match &error {
            Some(error) => OwnError::of(error).class(method),
            None => ErrorType::own(type_name::<E>(), method, None),
        };
        if error.is_some() {
            spans::mark_current(class);
        }
        AnyError { ty: TypeId::of::<E>(), class, value: error.map(|error| Box::new(error) as _) }
    }
    erase(M::INFO, catch_panic(|| M::Reply::decode_error(&mut body, context)).ok().and_then(Result::ok))
}

impl IncomingCall {
    /// Has `send` pass the call on to another node, with the deadline, trace, metadata and span of a typed call.
    #[doc(hidden)]
    pub fn pass_on<'a, T: Send + 'a>(
        self,
        system: &impl ActorSystem,
        actor: &dyn fmt::Display,
        method: &'static MethodInfo,
        send: impl FnOnce(Header) -> BoxFuture<'a, Result<T, SystemError>>,
    ) -> Result<BoxFuture<'a, Result<T, SystemError>>, SystemError> {
        let mut header = self.into_header();
        let mut frame = MethodFrame::from(header.parent.take());
        let mut options = CallOptions::passed_on(header);
        let open = || (options.span(system.settings(), method, actor), options.open(system));
        let (span, header) = within(&mut frame, open);
        let sending = send(header?);
        Ok(match span {
            Some(span) => spans::in_span(sending, span),
            None => sending,
        })
    }
}
