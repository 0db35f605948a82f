//! Reads of an entity that are repeated: for live values, and to follow a log after a failure.

use std::{any::Any, fmt, future::poll_fn, marker::PhantomData, pin::Pin, time::Duration};

use crate::{
    ActorSystem, AnyLocal, BoxFuture, Call, CallError, CallResult, CallScope, Callable, Context, DecodeContext,
    DistributedActor, FailureOf, Header, IdOf, Method, MethodInfo, Signature, SpawnSystem, SystemError, Target,
    ThrownOf, ValueOf,
    call::{CallStage, begun_already, record},
    cell::any_call::TypedCall,
    context::{
        frame::{MethodFrame, within},
        trace::TRACE_STATE,
    },
    durable::exactly_once::copied,
    system::{
        TargetPlace,
        instance::info_of,
        local_only::check_encodable,
        method::{Resumed, Unopened},
    },
};

/// An actor system whose entities have live values.
#[diagnostic::on_unimplemented(message = "`{Self}` has no live values", note = "`Node` needs the feature `entities`")]
pub trait LiveSystem: SpawnSystem {
    /// The results of a method with the value `T` and the error `E`.
    type Live<T, E>;

    /// Subscribes to the results of a query.
    fn live<M: Method<A>, A: Callable<System = Self> + ?Sized + 'static>(query: Query<M, A>) -> Subscribing<M, A>;
}

/// The future of [`Call::live`].
pub type Subscribing<M, A> = BoxFuture<'static, Result<LiveOf<M, A>, FailureOf<A>>>;

type LiveOf<M, A> = <<A as Callable>::System as LiveSystem>::Live<ValueOf<M, A>, ThrownOf<M, A>>;

impl<M: Method<A>, A: Callable<System: LiveSystem> + ?Sized + 'static> Call<'_, M, A> {
    /// Subscribes to a method of an entity: yields its result now, and again after each commit that changes it.
    ///
    /// The method takes `&self`, and neither takes nor returns a stream. Subscribers see only committed state, and never
    /// go back to an earlier state. A slow one skips to the newest. The subscription goes on when the entity moves or its node
    /// crashes, and does not keep an idle entity loaded.
    ///
    /// Equal subscriptions of one node share each evaluation. If the method has a context or is an `async fn`, they also
    /// need equal [metadata](Self::metadata) for that. The call's timeout applies until the first result. A subscription
    /// through a reference with an [interceptor](crate::ActorRef::with_interceptor) shares nothing.
    ///
    /// # Errors
    /// If the actor is not an entity, if the method does not qualify, or as a call of the method fails.
    ///
    /// # Examples
    /// ```
    /// use distributed_actor::{MemoryStore, Node, distributed_actor};
    ///
    /// #[derive(Default, serde::Serialize, serde::Deserialize)]
    /// struct Counter(u64);
    ///
    /// #[distributed_actor]
    /// impl Counter {
    ///     #[distributed]
    ///     fn add(&mut self) { self.0 += 1 }
    ///
    ///     #[distributed]
    ///     fn count(&self) -> u64 { self.0 }
    /// }
    ///
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let node = Node::builder().entities::<Counter>("Counter", MemoryStore::new()).start().await?;
    /// let counter = node.entity::<Counter>("visits");
    /// let mut counts = counter.count().live().await?;
    /// assert_eq!(counts.next().await, Some(Ok(0)));
    /// counter.add().await?;
    /// assert_eq!(counts.next().await, Some(Ok(1)));
    /// # Ok(())
    /// # }
    /// ```
    pub fn live(self) -> Subscribing<M, A> {
        let Self { target, mut args, mut options, stage: CallStage::New, .. } = self else {
            let error = begun_already(info_of!(M, A));
            return Box::pin(async { Err(error.into()) });
        };
        options.default_to(M::INFO);
        match Query::<M, A>::new(Unopened { target, args: &mut args, open: &|| options.open(target.system()) }, None) {
            Ok(query) => A::System::live(query),
            Err(error) => Box::pin(async { Err(error.into()) }),
        }
    }
}

impl<A: DistributedActor> Context<A> {
    /// Returns the users who watch this entity: those with a [live value](Call::live), or who follow one of its logs.
    ///
    /// A user is the metadata `user` of a subscription. Each is listed once, in alphabetical order. A subscription does
    /// not count while its method returns an error. Live values of methods that call this are evaluated again when the list
    /// changes. The list is not stored: after a move, it fills again as the subscribers arrive. It is empty for an actor
    /// that is not an entity.
    #[must_use]
    pub fn present(&self) -> Vec<String> {
        self.storage().map(|storage| storage.present()).unwrap_or_default()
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

/// A call that can be made any number of times. For actor systems.
pub struct Query<M: Method<A>, A: ?Sized + Callable> {
    target: Target<A>,
    args: M::Args,
    /// Has the caller's metadata, but neither its chain nor its deadline.
    scope: Option<CallScope>,
    timeout: Duration,
    cursor: Option<CursorIn<M::Args>>,
}

/// Returns the argument from which a method follows a log.
type CursorIn<Args> = fn(&mut Args) -> &mut dyn Any;

impl<M: Method<A>, A: ?Sized + Callable + 'static> Query<M, A> {
    /// Takes the arguments of a call that has not begun. Keeps its peer and its metadata, except for the trace state.
    fn new(call: Unopened<'_, A, M::Args>, cursor: Option<CursorIn<M::Args>>) -> Result<Self, SystemError> {
        check_encodable(info_of!(M, A), "a live value is encoded for its subscribers")?;
        let header = (call.open)()?;
        let peer = header.parent.as_ref().and_then(CallScope::peer).cloned().map(CallScope::of_peer);
        let scope = match header.parent.as_ref().and_then(CallScope::metadata) {
            Some(metadata) => {
                let mut metadata = metadata.clone();
                metadata.remove(TRACE_STATE);
                Some(CallScope::with_metadata(peer, metadata))
            }
            None => peer,
        };
        let args = call.args.take().ok_or(SystemError::Cancelled)?;
        Ok(Self { target: call.target.clone(), args, scope, timeout: header.timeout, cursor })
    }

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

    /// Returns the metadata that travels with each call.
    pub fn metadata(&self) -> impl Iterator<Item = (&str, &str)> {
        self.scope.as_ref().and_then(CallScope::metadata).into_iter().flat_map(|metadata| metadata.iter())
    }

    /// Returns the header with which the subscription passes the interceptors of its reference, if that has any.
    #[doc(hidden)]
    pub fn intercepted_header(&self) -> Option<Header> {
        let options = self.target.intercepting_options()?;
        let mut header = Header { parent: self.scope.clone(), ..Header::default() };
        options.add_to(&mut header);
        Some(header)
    }

    /// Makes the calls without metadata.
    pub fn forget_caller(&mut self) {
        self.scope = None;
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

    /// Calls the entity at one place. The call does not follow it to another.
    pub fn call_at(&self, place: &Place<A::System>) -> BoxFuture<'static, CallResult<M, A>>
    where
        A::System: SpawnSystem,
    {
        let target = match place {
            Place::Here(entity) => entity.downcast().map(Target::resident),
            Place::There(id) => Some(Target::remote(id.clone(), self.system().clone())),
        };
        // A credential alone is not carried, because equal subscriptions share their calls.
        let target = target.map(|target| target.with_options(self.target.intercepting_options().cloned()));
        let wrong = || SystemError::WrongType {
            actor: self.actor().to_string().into(),
            expected: std::any::type_name::<A>().into(),
        };
        let parts: Result<_, FailureOf<A>> = match target {
            Some(target) => copied::<M, A>(&self.target, &self.args).map(|args| (target, args)),
            None => Err(wrong().into()),
        };
        let mut frame = MethodFrame::from(self.scope.clone());
        Box::pin(async move {
            let (target, args) = parts.map_err(CallError::System)?;
            let mut call = target.call::<M>(args);
            call.options.mark_live();
            poll_fn(|cx| within(&mut frame, || Pin::new(&mut call).poll(cx))).await
        })
    }
}

impl<M: Method<A>, A: ?Sized + Callable> fmt::Debug for Query<M, A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Query")
            .field("method", &info_of!(M, A).name())
            .field("target", &self.target)
            .finish_non_exhaustive()
    }
}

/// The entries of a log, which a method returns from a cursor of type `C` on. Their stream goes on after a failure.
pub trait Followed<S: ActorSystem, C>: Sized {
    /// Calls the method, and calls it again with a later cursor whenever the stream breaks.
    fn follow<M, A>(query: Query<M, A>) -> BoxFuture<'static, CallResult<M, A>>
    where
        M: Method<A, Reply: crate::Reply<S::Requirement, Value = Self>>,
        A: Callable<System = S> + ?Sized + 'static;
}

/// Detects whether the method `M` follows a log from its parameter of type `C`, with [`NotFollowing`] in scope.
///
/// The inherent function exists only if it does, and takes precedence over the trait's.
pub struct Following<M, A: ?Sized, C>(PhantomData<(M, C, A)>);

impl<M: Method<A>, A: Callable + ?Sized + 'static, C> Following<M, A, C>
where
    ValueOf<M, A>: Followed<A::System, C>,
{
    /// Takes over the call, if it is that of an entity.
    pub fn follow(call: Unopened<'_, A, M::Args>, cursor: CursorIn<M::Args>) -> Resumed<M, A> {
        let TargetPlace::Remote(remote) = &call.target.0 else { return None };
        if !remote.system.stores_results(&remote.id) {
            return None;
        }
        let following: BoxFuture<'static, CallResult<M, A>> = match Query::<M, A>::new(call, Some(cursor)) {
            Ok(query) => <ValueOf<M, A>>::follow(query),
            Err(error) => Box::pin(async { Err(CallError::System(error.into())) }),
        };
        Some(following)
    }
}

/// See [`Following`].
pub trait NotFollowing<M: Method<A>, A: Callable + ?Sized> {
    /// Leaves the call as it is.
    fn follow(_: Unopened<'_, A, M::Args>, _: CursorIn<M::Args>) -> Resumed<M, A> {
        None
    }
}

impl<M: Method<A>, A: Callable + ?Sized, C> NotFollowing<M, A> for Following<M, A, C> {}
