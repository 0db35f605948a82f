//! How a node reads an entity for a subscription.

use std::{any::Any, fmt, future::poll_fn, pin::Pin, time::Duration};

use super::{exactly_once::copied, query::Query};
use crate::{
    ActorSystem, AnyLocal, BoxFuture, CallError, CallResult, CallScope, Callable, DecodeContext, FailureOf, Header,
    IdOf, Method, MethodInfo, Signature, SpawnSystem, SystemError, Target,
    call::record,
    cell::any_call::TypedCall,
    context::frame::{MethodFrame, within},
    system::instance::info_of,
};

impl<M: Method<A>, A: ?Sized + Callable + 'static> Query<M, A> {
    /// Returns the system of the caller.
    pub fn system(&self) -> &A::System {
        self.target.system()
    }

    /// Returns the id of the actor.
    pub fn actor(&self) -> &IdOf<A> {
        self.target.id()
    }

    /// Returns the description by which the calls are dispatched.
    #[doc(hidden)]
    pub fn method(&self) -> &'static MethodInfo {
        info_of!(M, A)
    }

    /// Returns `true` if the method takes or returns a stream.
    #[doc(hidden)]
    pub fn has_streams(&self) -> bool {
        let method = TypedCall::<M, A>::FACTS;
        let context = DecodeContext::new(self.system().clone());
        method.parameters.can_hold_stream(self.method())
            || Signature::of(self.method(), method.types, &context).returns_stream
    }

    /// Returns the time that the caller has for the first result.
    pub fn timeout(&self) -> Duration {
        self.timeout
    }

    /// Returns what each call carries: the metadata, and the credential and the interceptors of the reference.
    #[doc(hidden)]
    pub fn header(&self) -> Header {
        let mut header = Header { parent: self.scope.clone(), ..Header::default() };
        if let Some(options) = self.target.options() {
            options.add_to(&mut header);
        }
        header
    }

    /// Returns the argument from which the method follows a log.
    pub fn cursor(&mut self) -> Option<&mut dyn Any> {
        self.cursor.map(|cursor| cursor(&mut self.args))
    }

    /// Records the arguments.
    ///
    /// # Errors
    /// If they cannot be encoded.
    pub fn record(&self) -> Result<<A::System as ActorSystem>::Encoder, FailureOf<A>> {
        record::<M, A>(&self.target, &self.args)
    }

    /// Calls the entity at one place, with the metadata of `caller`. The call does not follow the entity to another place.
    pub fn call_at(&self, place: &Place<A::System>, caller: Option<CallScope>) -> BoxFuture<'static, CallResult<M, A>>
    where
        A::System: SpawnSystem,
    {
        let target = match place {
            Place::Here(entity) => entity.downcast().map(Target::resident),
            Place::There(id) => Some(Target::remote(id.clone(), self.system().clone())),
        };
        let target = target.map(|target| target.with_options(self.target.options().cloned()));
        let wrong = || SystemError::WrongType {
            actor: self.actor().to_string().into(),
            expected: std::any::type_name::<A>().into(),
        };
        let parts: Result<_, FailureOf<A>> = match target {
            Some(target) => copied::<M, A>(&self.target, &self.args).map(|args| (target, args)),
            None => Err(wrong().into()),
        };
        let mut frame = MethodFrame::from(caller);
        Box::pin(async move {
            let (target, args) = parts.map_err(CallError::System)?;
            let mut call = target.call::<M>(args);
            call.options.mark_live();
            poll_fn(|cx| within(&mut frame, || Pin::new(&mut call).poll(cx))).await
        })
    }
}

/// The one system that runs an entity at the moment.
#[derive(Clone)]
pub enum Place<S: ActorSystem> {
    /// This one.
    Here(AnyLocal<S>),
    /// Another one, on which the entity has this id.
    There(S::ActorId),
}

impl<S: ActorSystem> fmt::Debug for Place<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Here(entity) => entity.fmt(f),
            Self::There(id) => write!(f, "There({id})"),
        }
    }
}
