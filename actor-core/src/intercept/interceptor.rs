//! The trait for code around calls.

use std::{any::Any, fmt, sync::Arc};

use actor_wire::LocalOption;

use super::{ended::Ended, intercepted::Intercepted, rejection::Rejection};
use crate::{ActorRef, ActorSystem, BoxFuture, Callable, Header, system::target::ReferenceOptions};

/// Code that runs around each call, such as a log, a login or a rate limit.
///
/// Give it to a server with `NodeBuilder::intercept`, or to a reference with [`ActorRef::with_interceptor`]. An async function
/// or a closure with the signature of [`around`](Self::around) is an interceptor, too.
///
/// The interceptors of different calls run side by side, and must not block their thread. Their time counts towards the call's
/// deadline. One that still waits at the deadline is dropped, and those around it get the error from [`Intercepted::run`].
/// For a one-way message without a timeout, that happens after a minute as the first in its queue.
///
/// An interceptor cannot make a call run twice, unless its method is `idempotent`. Once the method may have run, the caller
/// gets that result, whatever the interceptor returns. A panic before that is a fault of the server: the call fails with
/// `Service`, and has not run.
///
#[doc = include_str!("../examples/interceptor.md")]
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not an interceptor",
    note = "implement `Interceptor`, or use an `async fn(call: Intercepted) -> Result<Ended, Rejection>`"
)]
#[doc(alias("middleware", "layer", "authentication"))]
pub trait Interceptor: Send + Sync + 'static {
    /// Lets a call go on with [`run`](Intercepted::run) and returns how it has ended, or rejects it.
    fn around(&self, call: Intercepted) -> impl Future<Output = Result<Ended, Rejection>> + Send;
}

impl<F, R> Interceptor for F
where
    F: Fn(Intercepted) -> R + Send + Sync + 'static,
    R: Future<Output = Result<Ended, Rejection>> + Send,
{
    fn around(&self, call: Intercepted) -> impl Future<Output = Result<Ended, Rejection>> + Send {
        self(call)
    }
}

/// The future of an interceptor.
pub(super) type Around = BoxFuture<'static, Result<Ended, Rejection>>;

/// An [`Interceptor`] without its type.
pub(super) trait AnyInterceptor: Send + Sync {
    /// Runs none of the user's code before the first poll.
    fn around_boxed(self: Arc<Self>, call: Intercepted) -> Around;
}

impl<I: Interceptor> AnyInterceptor for I {
    fn around_boxed(self: Arc<Self>, call: Intercepted) -> Around {
        Box::pin(async move { self.around(call).await })
    }
}

/// The interceptors of a node or of a reference. The first is the outermost.
#[doc(hidden)]
#[derive(Clone, Default)]
pub struct Interceptors(Vec<Arc<dyn AnyInterceptor>>);

impl Interceptors {
    /// Adds an interceptor inside the others.
    pub fn push(&mut self, interceptor: impl Interceptor) {
        self.0.push(Arc::new(interceptor));
    }

    /// Returns the interceptors of the reference through which a call is made.
    #[inline]
    #[must_use]
    pub fn of_call(header: &Header) -> Option<Arc<Self>> {
        header.rare.as_ref()?.interceptors.as_ref()?.get()
    }

    /// Returns the number of interceptors.
    #[must_use]
    pub fn count(&self) -> usize {
        self.0.len()
    }

    pub(super) fn get(&self, position: usize) -> Option<&Arc<dyn AnyInterceptor>> {
        self.0.get(position)
    }
}

impl fmt::Debug for Interceptors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Interceptors").field(&self.0.len()).finish()
    }
}

/// An actor system that runs the interceptors of references.
#[doc(hidden)]
#[diagnostic::on_unimplemented(message = "`{Self}` has no interceptors", note = "only `Node` has them")]
pub trait InterceptingSystem: ActorSystem {}

impl<A: ?Sized + Callable<System: InterceptingSystem>> ActorRef<A> {
    /// Returns a reference to the same actor, whose calls, messages and live values pass `interceptor`.
    ///
    /// Clones of the reference have the interceptor, and so does its conversion to a protocol. A copy in a message to another
    /// node does not. If the reference has interceptors already, the new one runs around them.
    ///
    /// - **To guard an actor against other nodes, use `NodeBuilder::intercept`.** If this node serves the actor, the reference
    ///   cannot be registered or encoded, because its copies would go around the interceptor. That includes the entities that
    ///   the node hosts, and services at its own addresses. A gateway's `expose_actor` runs the interceptor.
    /// - The calls through the reference and its clones keep their order, except for those that an interceptor repeats. Calls
    ///   through other references do not wait for them. So an interceptor may call the same actor through the plain reference.
    /// - The calls are encoded even if the actor is local. So methods under `#[local]` need the plain reference. A credential
    ///   that such a reference was given before its first interceptor is gone.
    /// - An interceptor that waits may go on in another task. Read tokio's task-locals before the first await.
    /// - Each attempt of an [`exactly_once`](crate::Call::exactly_once) call passes the interceptor.
    /// - Each live value has a subscription of its own. It passes the interceptor when it begins, and so does each of its reads.
    ///
    /// This is no method, so that it cannot hide one of the actor.
    ///
    #[doc = include_str!("../examples/with_interceptor.md")]
    #[must_use]
    pub fn with_interceptor(this: &Self, interceptor: impl Interceptor) -> Self {
        let options = with_outermost(this.target().options(), Arc::new(interceptor));
        Self::from_target(this.target().clone().with_options(Some(options)))
    }
}

/// Returns the options of a reference with one more interceptor.
fn with_outermost(options: Option<&Arc<ReferenceOptions>>, added: Arc<dyn AnyInterceptor>) -> Arc<ReferenceOptions> {
    let mut options = options.map(|options| ReferenceOptions::clone(options)).unwrap_or_default();
    let mut all = vec![added];
    if let Some(earlier) = options.interceptors.as_ref().and_then(LocalOption::get::<Interceptors>) {
        all.extend_from_slice(&earlier.0);
    }
    let all: Arc<dyn Any + Send + Sync> = Arc::new(Interceptors(all));
    options.interceptors = Some(LocalOption::new(all));
    Arc::new(options)
}
