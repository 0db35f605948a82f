//! Reads of an entity that are repeated: for live values, and to follow a log after a failure.

use std::{any::Any, fmt, marker::PhantomData, time::Duration};

use crate::{
    ActorSystem, BoxFuture, Call, CallError, CallResult, CallScope, Callable, Context, DistributedActor, FailureOf,
    Method, SpawnSystem, SystemError, Target, ThrownOf, ValueOf,
    call::{CallStage, begun_already},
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
    /// need equal [metadata](Self::metadata) for that. One with a [credential](crate::ActorRef::with_credential) shares only
    /// with those that have the same credential and metadata. One through a reference with an
    /// [interceptor](crate::ActorRef::with_interceptor) shares nothing.
    ///
    /// The guards of the entity's node check a subscription as they would check its call. The call's timeout applies until the
    /// first result.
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
        #[cfg(feature = "entities")]
        if let Some(storage) = self.storage() {
            return storage.present();
        }
        Vec::new()
    }
}

/// A call that can be made any number of times. For actor systems.
#[cfg_attr(not(feature = "entities"), expect(dead_code, reason = "only `reading.rs` reads the fields"))]
pub struct Query<M: Method<A>, A: ?Sized + Callable> {
    pub(super) target: Target<A>,
    pub(super) args: M::Args,
    /// Has the caller's metadata, but neither its chain nor its deadline.
    pub(super) scope: Option<CallScope>,
    pub(super) timeout: Duration,
    pub(super) cursor: Option<CursorIn<M::Args>>,
}

/// Returns the argument from which a method follows a log.
type CursorIn<Args> = fn(&mut Args) -> &mut dyn Any;

impl<M: Method<A>, A: ?Sized + Callable + 'static> Query<M, A> {
    /// Takes the arguments of a call that has not begun. Keeps its peer and its metadata, except for the trace state.
    fn new(call: Unopened<'_, A, M::Args>, cursor: Option<CursorIn<M::Args>>) -> Result<Self, SystemError> {
        check_encodable(info_of!(M, A), "a live value is encoded for its subscribers")?;
        let header = (call.open)()?;
        let scope = header.parent.as_ref().map(CallScope::to_lasting);
        let args = call.args.take().ok_or(SystemError::Cancelled)?;
        Ok(Self { target: call.target.clone(), args, scope, timeout: header.timeout, cursor })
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
