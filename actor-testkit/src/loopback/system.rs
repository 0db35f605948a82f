//! The loopback system.

use std::{
    collections::HashMap,
    fmt,
    hash::{BuildHasher, RandomState},
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
};

use actor_core::{
    ActorId, ActorRef, ActorSystem, AnyLocal, BoxFuture, CallError, CallScope, Callable, CancelToken, CodecError,
    DeadLetter, DecodeContext, DistributedActor, IncomingCall, LinkSignal, Local, MethodInfo, NodeId, Outcome,
    Postcard, RemoteCall, Reply, SystemError, Terminated, WeakAnyLocal, WeakLocal, execute_distributed_target, spawn,
};
use actor_wire::lock;
use bytes::Bytes;
use tokio::sync::oneshot;

use super::{
    LoopbackDecoder, LoopbackEncoder, LoopbackReply,
    invocation::all_read,
    observed::{Observed, Observer},
    reply::{Answer, RequestKind},
};

/// An actor system in one process that treats every actor as remote.
///
/// Arguments, results and references are encoded and decoded as they would be over a network. A test that passes here
/// does not fail later because a type cannot be sent.
///
/// ```
/// use actor_core::{ActorRef, distributed_actor};
/// use actor_testkit::LoopbackSystem;
///
/// struct Greeter;
///
/// #[distributed_actor(system = LoopbackSystem, crate = actor_core)]
/// impl Greeter {
///     #[distributed]
///     fn hello(&self, name: String) -> String {
///         format!("Hello, {name}!")
///     }
/// }
///
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() {
/// let greeter: ActorRef<Greeter> = LoopbackSystem::new().spawn(Greeter);
/// assert!(!greeter.is_local());
/// assert_eq!(greeter.hello("world".into()).await.unwrap(), "Hello, world!");
/// # }
/// ```
///
/// `Q` is the serialization requirement that arguments and results have to meet.
pub struct LoopbackSystem<Q: 'static = Postcard> {
    inner: Arc<Inner<Q>>,
    /// `None` in the handles of actors and their references. Otherwise they would keep themselves alive.
    #[allow(dead_code, reason = "it is there to be dropped")]
    guard: Option<Arc<Guard<Q>>>,
}

struct Inner<Q: 'static> {
    node: NodeId,
    next_instance: AtomicU64,
    actors: Mutex<HashMap<ActorId, WeakAnyLocal<LoopbackSystem<Q>>>>,
    /// Actors started by [`LoopbackSystem::spawn`], which the system keeps alive.
    kept: Mutex<HashMap<ActorId, AnyLocal<LoopbackSystem<Q>>>>,
    observer: Option<Observer>,
    /// Signs invocations.
    secret: RandomState,
}

/// Releases the actors that the system keeps alive when the last handle is dropped.
struct Guard<Q: 'static> {
    inner: Arc<Inner<Q>>,
}

impl<Q: 'static> Drop for Guard<Q> {
    fn drop(&mut self) {
        let kept = std::mem::take(&mut *lock(&self.inner.kept));
        drop(kept);
    }
}

impl LoopbackSystem {
    /// Creates a new system for all types that support serde. `default` creates one with another requirement.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates a new system that reports all its events to `observer`.
    #[must_use]
    pub fn observed(observer: impl Fn(Observed) + Send + Sync + 'static) -> Self {
        Self::with_observer(Some(Arc::new(observer)))
    }
}

impl<Q: 'static> LoopbackSystem<Q> {
    fn with_observer(observer: Option<Observer>) -> Self {
        let random = RandomState::new();
        let bits = u128::from(random.hash_one(0)) << 64 | u128::from(random.hash_one(1));
        let inner = Arc::new(Inner {
            node: NodeId::from_bits(bits),
            next_instance: AtomicU64::new(1),
            actors: Mutex::default(),
            kept: Mutex::default(),
            observer,
            secret: random,
        });
        let guard = Arc::new(Guard { inner: inner.clone() });
        Self { inner, guard: Some(guard) }
    }

    /// Starts an actor and returns a remote reference to it. The system keeps the actor alive until it is stopped,
    /// [released](Self::release), or the last handle to the system is dropped.
    ///
    /// [`actor_core::spawn`] returns a local reference instead, as on every system.
    pub fn spawn<A: DistributedActor<System = Self>>(&self, actor: A) -> ActorRef<A> {
        let local = spawn(self, actor);
        if let Some(actor) = ActorRef::local(&local) {
            lock(&self.inner.kept).insert(*local.id(), actor.erase());
        }
        #[allow(clippy::expect_used, reason = "the actor lives: there is a local reference to it")]
        ActorRef::resolve(self, *local.id()).expect("its own actor can be resolved")
    }

    /// Stops keeping an actor alive that [`spawn`](Self::spawn) has started. Returns `false` if the system did not do
    /// so.
    pub fn release<A: Callable<System = Self> + ?Sized>(&self, actor: &ActorRef<A>) -> bool {
        // Drop the actor only after the lock is released: this may be the last reference.
        let released = lock(&self.inner.kept).remove(actor.id());
        released.is_some()
    }

    /// Runs `method` on `actor` with raw bytes as arguments, to test the effect of invalid input. The method may
    /// belong to another actor.
    pub async fn deliver<A: Callable<System = Self> + ?Sized>(
        &self,
        actor: &ActorRef<A>,
        method: &'static MethodInfo,
        arguments: impl Into<Bytes>,
    ) -> Answer {
        match self.local(actor.id()) {
            Ok(actor) => deliver_raw(self, &actor, method, arguments.into()).await,
            Err(error) => Answer::Failed(error),
        }
    }

    /// Returns the actor with this id.
    fn local(&self, id: &ActorId) -> Result<AnyLocal<Self>, SystemError> {
        if id.node() != self.inner.node {
            return Err(SystemError::UnknownNode { node: id.node() });
        }
        let weak = lock(&self.inner.actors).get(id).cloned();
        weak.and_then(|weak| weak.upgrade()).ok_or_else(|| SystemError::UnknownActor { actor: id.to_string().into() })
    }

    /// Returns `true` if this invocation was signed for this actor and method.
    fn has_signed(&self, signature: u64, target: &ActorId, method: &MethodInfo, body: &[u8]) -> bool {
        self.inner.secret.hash_one((*target, method.hash(), body)) == signature
    }

    fn observe(&self, observed: impl FnOnce() -> Observed) {
        if let Some(observer) = &self.inner.observer {
            observer(observed());
        }
    }
}

impl<Q: 'static> ActorSystem for LoopbackSystem<Q> {
    type ActorId = ActorId;
    type Requirement = Q;
    type Encoder = LoopbackEncoder<Q>;
    type Decoder = LoopbackDecoder<Q>;
    type ResultHandler = LoopbackReply<Q>;
    type Error = SystemError;

    fn assign_id<A: DistributedActor<System = Self>>(&self) -> ActorId {
        let id = ActorId::new(self.inner.node, self.inner.next_instance.fetch_add(1, Ordering::Relaxed));
        self.observe(|| Observed::Assigned(id));
        id
    }

    fn actor_ready<A: DistributedActor<System = Self>>(&self, id: &ActorId, actor: WeakLocal<A>) {
        if let Some(actor) = actor.erase() {
            lock(&self.inner.actors).insert(*id, actor);
        }
        self.observe(|| Observed::Ready(*id));
    }

    fn resign_id(&self, id: &ActorId) {
        lock(&self.inner.actors).remove(id);
        // The actor may still be kept here if it was stopped or has panicked.
        let kept = lock(&self.inner.kept).remove(id);
        drop(kept);
        self.observe(|| Observed::Resigned(*id));
    }

    /// Resolves every actor as remote. Fails if the actor does not exist or has another type.
    fn resolve<A: Callable<System = Self> + ?Sized + 'static>(
        &self,
        id: &ActorId,
    ) -> Result<Option<Local<A>>, SystemError> {
        let expected = || std::any::type_name::<A>().into();
        match self.local(id)?.downcast::<A>() {
            Some(_) => Ok(None),
            None => Err(SystemError::WrongType { actor: id.to_string().into(), expected: expected() }),
        }
    }

    fn make_invocation_encoder(&self) -> LoopbackEncoder<Q> {
        LoopbackEncoder::new(self.inner.observer.clone(), None)
    }

    /// Creates an encoder that signs the invocation. The system refuses it for another actor or method.
    fn make_invocation_encoder_for(&self, target: &ActorId, method: &'static MethodInfo) -> LoopbackEncoder<Q> {
        let secret = self.inner.secret.clone();
        let target = *target;
        let signer = move |body: &[u8]| secret.hash_one((target, method.hash(), body));
        LoopbackEncoder::new(self.inner.observer.clone(), Some(Box::new(signer)))
    }

    async fn remote_call<R: Reply<Q>>(
        &self,
        target: &ActorId,
        method: &'static MethodInfo,
        invocation: LoopbackEncoder<Q>,
        call: RemoteCall,
    ) -> Result<R::Value, CallError<R::Error>> {
        let pending = deliver(self, target, method, invocation, &call, RequestKind::Call).map_err(CallError::System)?;
        let answer = pending.answer(self, &call).await.map_err(CallError::System)?;
        let context = DecodeContext::new(self.unguarded());
        let decoded = match answer {
            Answer::Value(mut body) => R::decode_value(&mut body, &context).and_then(|value| {
                all_read(&body)?;
                Ok(Ok(value))
            }),
            Answer::Thrown(mut body) => R::decode_error(&mut body, &context).and_then(|error| {
                all_read(&body)?;
                Ok(Err(CallError::Actor(error)))
            }),
            Answer::Failed(error) => Ok(Err(CallError::System(error))),
        };
        decoded.unwrap_or_else(|error: CodecError| {
            let why = error.to_string().into();
            Err(CallError::System(SystemError::BadReply { method: method.name().into(), why }))
        })
    }

    async fn remote_call_void(
        &self,
        target: &ActorId,
        method: &'static MethodInfo,
        invocation: LoopbackEncoder<Q>,
        call: RemoteCall,
    ) -> Result<(), SystemError> {
        let answer = deliver(self, target, method, invocation, &call, RequestKind::OneWay)?.detach();
        let system = self.unguarded();
        let actor = target.to_string();
        let watching = Box::pin(async move {
            if let Ok(Answer::Failed(error)) = answer.await {
                system.dead_letter(DeadLetter::new(actor, method.name(), error));
            }
        });
        // This fails only without a runtime, and then the method did not run either.
        let _ = self.execute(watching);
        Ok(())
    }

    fn remote_stop(&self, target: &ActorId) {
        if let Ok(actor) = self.local(target) {
            actor.stop();
        }
    }

    fn remote_terminated(&self, target: &ActorId) -> BoxFuture<'static, Terminated> {
        match self.local(target) {
            Ok(actor) => {
                let ended = actor.terminated();
                drop(actor);
                Box::pin(ended)
            }
            Err(_) => Box::pin(std::future::ready(Terminated::NoSuchActor)),
        }
    }

    fn remote_link(&self, target: &ActorId, from: &ActorId, signal: LinkSignal) {
        if let Ok(actor) = self.local(target) {
            actor.link_signal(*from, signal);
        }
    }

    fn dead_letter(&self, letter: DeadLetter) {
        self.observe(|| Observed::DeadLetter(letter));
    }

    fn unguarded(&self) -> Self {
        Self { inner: self.inner.clone(), guard: None }
    }
}

impl<Q: 'static> Clone for LoopbackSystem<Q> {
    fn clone(&self) -> Self {
        Self { inner: self.inner.clone(), guard: self.guard.clone() }
    }
}

impl<Q: 'static> Default for LoopbackSystem<Q> {
    fn default() -> Self {
        Self::with_observer(None)
    }
}

impl<Q: 'static> fmt::Debug for LoopbackSystem<Q> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LoopbackSystem").field("node", &self.inner.node).finish_non_exhaustive()
    }
}

/// A call that was passed to its actor. Dropping it before it ends cancels the call.
struct DeliveredCall {
    answer: oneshot::Receiver<Answer>,
    cancel: Option<CancelToken>,
}

/// Delivers a call to its actor, as if it came from another node.
fn deliver<Q: 'static>(
    system: &LoopbackSystem<Q>,
    target: &ActorId,
    method: &'static MethodInfo,
    invocation: LoopbackEncoder<Q>,
    call: &RemoteCall,
    kind: RequestKind,
) -> Result<DeliveredCall, SystemError> {
    if let Some(error) = &invocation.failed {
        return Err(SystemError::Unencodable { method: method.name().into(), why: error.to_string().into() });
    }
    let actor: AnyLocal<LoopbackSystem<Q>> = system.local(target)?;
    let body = invocation.body.into_bytes();
    if invocation.signature.is_some_and(|signature| !system.has_signed(signature, target, method, &body)) {
        let why = "the invocation was signed for another actor or method, or was changed".into();
        return Err(SystemError::BadArguments { method: method.name().into(), why });
    }
    system.observe(|| Observed::Sent { target: *target, method: method.name(), length: body.len() });
    let mut incoming = IncomingCall::new(call.time_to_begin());
    let overtime = call.timeout - incoming.timeout;
    incoming.deadline = incoming.deadline.and(call.deadline.checked_sub(overtime));
    // Converted to the form that is sent over a wire, and back.
    incoming.parent = call.parent.as_ref().and_then(|parent| CallScope::from_links(parent.to_links(), None));
    incoming.trace = call.trace;
    let decoder = LoopbackDecoder::new(body, DecodeContext::new(system.unguarded()));
    let (reply, answer) = LoopbackReply::new(method.name(), kind);
    let cancel = execute_distributed_target(&actor, method.name(), decoder, reply, incoming);
    Ok(DeliveredCall { answer, cancel })
}

/// Passes unchecked bytes to `actor` as arguments, and waits for the answer.
async fn deliver_raw<Q: 'static>(
    system: &LoopbackSystem<Q>,
    actor: &AnyLocal<LoopbackSystem<Q>>,
    method: &'static MethodInfo,
    arguments: Bytes,
) -> Answer {
    let call = RemoteCall::new(system.settings().call_timeout);
    let decoder = LoopbackDecoder::new(arguments, DecodeContext::new(system.unguarded()));
    let (reply, answer) = LoopbackReply::new(method.name(), RequestKind::Call);
    let cancel = actor.execute(method, decoder, reply, IncomingCall::new(call.timeout));
    DeliveredCall { answer, cancel }.answer(system, &call).await.unwrap_or_else(Answer::Failed)
}

impl DeliveredCall {
    /// Waits for the encoded value or the encoded error.
    async fn answer<Q: 'static>(
        mut self,
        system: &LoopbackSystem<Q>,
        call: &RemoteCall,
    ) -> Result<Answer, SystemError> {
        let answer = tokio::select! {
            biased;
            answer = &mut self.answer => answer,
            () = system.sleep_until(call.deadline) => return Err(call.deadline_passed(Outcome::Unknown)),
        };
        self.cancel = None;
        match answer {
            // Only the caller knows how long it has waited.
            Ok(Answer::Failed(SystemError::Deadline { outcome, .. })) => Err(call.deadline_passed(outcome)),
            Ok(Answer::Failed(error)) => Err(error),
            Ok(answer) => Ok(answer),
            Err(_) => Err(SystemError::ActorStopped { outcome: Outcome::Unknown }),
        }
    }

    /// Lets the call continue even if its result is not awaited.
    fn detach(mut self) -> oneshot::Receiver<Answer> {
        self.cancel = None;
        let (_, never) = oneshot::channel();
        std::mem::replace(&mut self.answer, never)
    }
}

impl Drop for DeliveredCall {
    fn drop(&mut self) {
        if let Some(cancel) = &self.cancel {
            cancel.cancel();
        }
    }
}
