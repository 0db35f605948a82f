//! Actor systems, actors, and the references between them.
//!
//! A system hands out references to actors, and an actor names its system. These definitions refer to each other, so they
//! share a file. The methods of the types are in files with the same names, such as `lifecycle/context.rs`,
//! `call/target.rs` and `cell/job.rs`.

pub(crate) mod any_result;
pub(crate) mod assertions;
pub(crate) mod bare;
pub(crate) mod chain;
pub(crate) mod constructor;
pub(crate) mod encoding;
pub(crate) mod error_form;
pub(crate) mod extension;
pub(crate) mod lend;
pub(crate) mod method;
pub(crate) mod packed;
pub(crate) mod protocol;
pub(crate) mod settings;

use std::{
    any::{Any, TypeId},
    marker::PhantomData,
    ops::Deref,
    sync::{Arc, Mutex, MutexGuard, OnceLock, Weak},
    task::{Poll, Waker},
    time::{Duration, Instant},
};

use crate::{
    ActorIdentity, ActorState, BoxFuture, CallError, CallScope, CancelToken, DeadLetter, ExitReason, IncomingCall,
    InvocationDecoder, InvocationEncoder, LinkSignal, MethodInfo, MethodTypes, OnceNumbers, Presence, RemoteCall,
    Reply, ResultHandler, Settings, Statistics, SystemError, SystemFailure, Terminated,
    call::{
        enqueue::{EnqueueMode, Stop, Tried, WhenFull},
        parts::{CallParts, Opened},
        reply_cell::ReplyReceiver,
        scope::Named,
    },
    catch_panic,
    cell::mailbox::LongRun,
    lifecycle::end_listeners::{EndListeners, LinkState},
    system::{
        any_result::{Awaited, untyped},
        lend::Lend,
    },
};

/// A guard that a reference to a remote actor keeps until its last clone is dropped: see [`ActorSystem::hold`].
pub type Hold = Arc<dyn Any + Send + Sync>;

/// An actor system: it assigns ids to actors, resolves references, and delivers calls to remote actors.
///
/// The type that implements it is a handle that is cheap to clone: every reference has a clone of it.
///
/// # Contract
/// - For each actor, [`assign_id`](Self::assign_id) is called once, before the actor can be reached. Then
///   [`actor_ready`](Self::actor_ready) is called once, before any reference is handed out. When the actor has ended,
///   [`resign_id`](Self::resign_id) is called once. If start-up fails, `resign_id` is called without `actor_ready`.
/// - A system holds only weak references to ready actors, so that an actor ends when its last local reference is
///   dropped. A system may keep actors alive for other nodes that refer to them: see [`hold`](Self::hold).
/// - [`resolve`](Self::resolve) never blocks.
///
/// The other duties stand at the methods, and at [`ResultHandler`]. `actor_testkit::system_contract!` tests all of them.
pub trait ActorSystem: Clone + Send + Sync + 'static {
    /// Identifies an actor across all nodes.
    type ActorId: ActorIdentity;
    /// The serialization requirement for parameters, results and errors: a type with [`Codec`](crate::Codec) impls.
    type Requirement: 'static;
    /// Records an outgoing invocation.
    type Encoder: InvocationEncoder<Requirement = Self::Requirement, Error = Self::Error>;
    /// Reads an incoming invocation.
    type Decoder: InvocationDecoder<Requirement = Self::Requirement>;
    /// Receives the result of an incoming invocation.
    type ResultHandler: ResultHandler<Requirement = Self::Requirement>;
    /// The error type for the system's own failures.
    type Error: SystemFailure;

    /// `true` if the futures of [`remote_call`](Self::remote_call) and [`remote_call_void`](Self::remote_call_void) end
    /// at the call's deadline by themselves, which saves a timer for each call.
    ///
    /// Otherwise the runtime drops them 5 ms after the deadline, and the call fails with [`SystemError::Deadline`].
    const ENFORCES_DEADLINES: bool = false;

    /// Returns a new id that was never used before.
    fn assign_id<A: DistributedActor<System = Self>>(&self) -> Self::ActorId;

    /// Registers an actor that can be called from now on. The system must hold it weakly.
    fn actor_ready<A: DistributedActor<System = Self>>(&self, id: &Self::ActorId, actor: WeakLocal<A>);

    /// Removes an actor that has ended or failed to start.
    fn resign_id(&self, id: &Self::ActorId);

    /// Returns the local actor with this id, or `None` to make a remote reference.
    ///
    /// References to a local actor have the id and the system that it was spawned with.
    ///
    /// # Errors
    /// If the id is known to be unusable. Return [`SystemError::UnknownActor`] for a local actor that has ended,
    /// [`SystemError::WrongType`] for one that is not an `A`, and any error that is not executed for an unknown node.
    fn resolve<A: Callable<System = Self> + ?Sized + 'static>(
        &self,
        id: &Self::ActorId,
    ) -> Result<Option<Local<A>>, Self::Error>;

    /// Creates an encoder for one invocation.
    fn make_invocation_encoder(&self) -> Self::Encoder;

    /// Creates an encoder for one call of `method` on `target`. The default does not pass them on.
    ///
    /// Override this if an invocation is signed as a whole: [`done`](InvocationEncoder::done) then knows them, too.
    fn make_invocation_encoder_for(&self, target: &Self::ActorId, method: &'static MethodInfo) -> Self::Encoder {
        let _ = (target, method);
        self.make_invocation_encoder()
    }

    /// Sends a recorded invocation and waits for its result.
    ///
    /// - Send [`call.header()`](RemoteCall::header) with the method's name and the arguments. The receiving system passes
    ///   all of them to [`execute_distributed_target`](crate::execute_distributed_target), or replies `UnknownActor`.
    /// - Calls and one-way messages to one node must arrive in the order of their first polls.
    /// - If the future is dropped, the receiving system must cancel the [`CancelToken`] of the call.
    /// - Decode the reply with [`Reply::decode_value`] or [`Reply::decode_error`]. If that fails, return
    ///   [`SystemError::BadReply`].
    fn remote_call<R: Reply<Self::Requirement>>(
        &self,
        target: &Self::ActorId,
        method: &'static MethodInfo,
        invocation: Self::Encoder,
        call: RemoteCall,
    ) -> impl Future<Output = Result<R::Value, CallError<R::Error, Self::Error>>> + Send;

    /// Sends a call like [`remote_call`](Self::remote_call). A system that overrides this is compiled once for all types
    /// of results.
    #[doc(hidden)]
    fn untyped_remote_call<'a, R: Reply<Self::Requirement>>(
        &'a self,
        target: &'a Self::ActorId,
        method: &'static MethodInfo,
        invocation: Self::Encoder,
        call: RemoteCall,
    ) -> Awaited<'a, Self> {
        untyped::<R, Self>(self.remote_call::<R>(target, method, invocation, call))
    }

    /// Sends a recorded invocation one way. Completes when the message is handed over.
    /// Sends a recorded invocation one way. Completes when the message is handed over, without waiting for the method.
    ///
    /// The message travels like a [call](Self::remote_call), but is never cancelled, and has no reply.
    fn remote_call_void(
        &self,
        target: &Self::ActorId,
        method: &'static MethodInfo,
        invocation: Self::Encoder,
        call: RemoteCall,
    ) -> impl Future<Output = Result<(), Self::Error>> + Send;

    /// Asks a remote actor to stop. The default does nothing, for systems that do not support this.
    fn remote_stop(&self, target: &Self::ActorId) {
        let _ = target;
    }

    /// Asks a remote actor to stop after the calls and messages that were sent to it before. The default does nothing.
    fn remote_stop_after_queue(&self, target: &Self::ActorId) {
        let _ = target;
    }

    /// Waits for the end of a remote actor. The default returns `NoSuchActor` at once.
    fn remote_terminated(&self, target: &Self::ActorId) -> BoxFuture<'static, Terminated> {
        let _ = target;
        Box::pin(std::future::ready(Terminated::NoSuchActor))
    }

    /// Tells a remote actor that the local actor `from` is or was linked to it.
    ///
    /// The remote system passes the signal to [`AnyLocal::link_signal`](crate::AnyLocal::link_signal). Signals must
    /// arrive in the order in which they were sent. A signal that cannot be delivered is lost. The default sends
    /// nothing: links from this system then carry exits in one direction only.
    fn remote_link(&self, target: &Self::ActorId, from: &Self::ActorId, signal: LinkSignal) {
        let _ = (target, from, signal);
    }

    /// Returns the settings of the local runtime.
    fn settings(&self) -> &Settings {
        Settings::default_ref()
    }

    /// Runs an actor's task. The default uses the current tokio runtime.
    ///
    /// # Errors
    /// Returns the task if there is no runtime to run it.
    fn execute(&self, task: BoxFuture<'static, ()>) -> Result<(), BoxFuture<'static, ()>> {
        match tokio::runtime::Handle::try_current() {
            Ok(runtime) => {
                runtime.spawn(task);
                Ok(())
            }
            Err(_) => Err(task),
        }
    }

    /// Waits until the deadline. The default uses the clock of the current tokio runtime, and waits forever if there is
    /// none.
    fn sleep_until(&self, deadline: Instant) -> BoxFuture<'static, ()> {
        if tokio::runtime::Handle::try_current().is_err() {
            return Box::pin(std::future::pending());
        }
        Box::pin(tokio::time::sleep_until(deadline.into()))
    }

    /// Returns a new number for a call that makes further calls. It must be unique across all nodes.
    fn mint_call_id(&self) -> u64 {
        crate::call::scope::random_call_id()
    }

    /// Returns the numbers of calls that are to take effect once. Actors that store results need them to know which
    /// results to forget. The default has none.
    fn once_numbers(&self) -> Option<&OnceNumbers> {
        None
    }

    /// Returns `true` if the actor with this id stores the results of calls, so that a call may be repeated even if it has
    /// taken effect. The default returns `false`.
    fn stores_results(&self, id: &Self::ActorId) -> bool {
        let _ = id;
        false
    }

    /// Reports a one-way call that could not be delivered, or failed. The default ignores it.
    fn dead_letter(&self, letter: DeadLetter) {
        let _ = letter;
    }

    /// Returns the counters of the system's calls and actors. The default has none.
    fn statistics(&self) -> Option<&Statistics> {
        None
    }

    /// Returns a handle that does not keep the system running.
    ///
    /// The system's own actors and references hold this handle. Override it if the system closes when its last handle
    /// is dropped.
    fn unguarded(&self) -> Self {
        self.clone()
    }

    /// Returns `true` if the system has stopped its actors because its last handle was dropped. Errors then say so.
    #[doc(hidden)]
    fn was_dropped(&self) -> bool {
        false
    }

    /// Called when a reference to `id` is encoded on this thread, into an invocation or a reply of this system.
    fn reference_encoded(&self, id: &Self::ActorId) {
        let _ = id;
    }

    /// Keeps an actor alive while a reference to it exists on this node.
    ///
    /// Called for each reference to a remote actor that is made here, and for each reference that is decoded. The
    /// reference drops the result with its last clone. The default keeps nothing alive.
    fn hold(&self, id: &Self::ActorId) -> Option<Hold> {
        let _ = id;
        None
    }
}

/// Reports a dead letter to the system, whose hook is user code.
pub(crate) fn report<S: ActorSystem>(system: &S, letter: DeadLetter) {
    let _ = catch_panic(|| system.dead_letter(letter));
}

/// An actor that can be called through a reference.
///
/// Implemented by `#[distributed_actor]`.
///
/// It is implemented for every actor and every system, without codec bounds, so that a field may be an
/// `ActorRef<Self>`.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a distributed actor",
    label = "put `#[distributed_actor]` on its impl",
    note = "if the actor is generic, the types in its methods have to meet the system's serialization requirement"
)]
pub trait Callable: Send {
    /// The system that the actor's references and calls go through.
    type System: ActorSystem;
    /// The proxy, with one method for each distributed method.
    type Methods: Proxy<Self>;
    /// The context of running methods: `Context<Self>` for an actor, [`ProtocolContext`](crate::ProtocolContext) for a
    /// protocol.
    type Context: ?Sized + Send + Sync;
    /// Calls of short methods, which the mailbox stores without a box.
    #[doc(hidden)]
    type Message: Message<Self>;
    /// The methods that references can call.
    #[doc(hidden)]
    const CALLED: &'static [&'static MethodInfo] = &[];
}

/// A one-way message that needs no box.
#[doc(hidden)]
pub trait Message<A: ?Sized + Callable>: Sized + Send + 'static {
    /// Returns the method that the message calls.
    fn method(&self) -> &'static MethodInfo;
    /// Passes the method and its arguments to `open`.
    fn open<O: Open<A>>(self, open: O) -> O::Output;
}

/// Something that is done with the method and the arguments of a [`Message`].
#[doc(hidden)]
pub trait Open<A: ?Sized + Callable> {
    /// The result.
    type Output;
    /// Does it, for a message that calls `M`.
    fn with<M: OneWay<A>>(self, args: M::Args) -> Self::Output;
}

/// A method, as far as a [`Message`] needs it. Implemented for each `Method`.
#[doc(hidden)]
#[allow(private_interfaces, reason = "only this crate uses the items")]
pub trait OneWay<A: ?Sized + Callable>: 'static {
    /// The method's arguments.
    type Args: Send + 'static;
    /// The method's description.
    const INFO: &'static MethodInfo;
    /// Runs the method.
    fn invoke<'a>(actor: &'a mut A, context: &'a A::Context, args: Self::Args) -> impl Future + Send + 'a;
    /// Returns a job that runs the method.
    fn job(args: Self::Args) -> Box<Job<A>>;
}

/// The proxy that [`ActorRef`](crate::ActorRef) dereferences to.
pub trait Proxy<A: ?Sized + Callable>: Send + Sync {
    /// Creates the proxy of `target`.
    fn new(target: Target<A>) -> Self;
    /// Returns the actor that the proxy calls.
    fn target(&self) -> &Target<A>;
}

/// An actor that can be spawned.
///
/// It has a dispatch table and, if it is generic, the codec bounds.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be spawned: it is not a distributed actor of this system",
    label = "put `#[distributed_actor]` on its impl",
    note = "if the actor is generic, the types in its methods have to meet the system's serialization requirement"
)]
pub trait DistributedActor: Callable<Context = Context<Self>> + Sized + 'static {
    /// The actor's methods, each at its [`position`](MethodInfo::position).
    const METHODS: &'static [Entry<Self>];

    /// The name in `#[distributed_actor(name = "..")]`, or else that of the type. `None` without an impl of its own.
    #[doc(hidden)]
    const __NAME: Option<&'static str> = None;
    /// `true` if the actor's own impl has generic parameters.
    #[doc(hidden)]
    const __IS_GENERIC: bool = false;
    /// `Some(true)` under `#[distributed_actor(complete)]`, and `Some(false)` under `cancellable`.
    #[doc(hidden)]
    const __COMPLETES: Option<bool> = None;
    /// Finds the generic impls of protocols. `None` if the type cannot have any.
    #[doc(hidden)]
    const __FIND_PROTOCOLS: Option<FindProtocols> = None;

    /// `true` if the actor has a method under `#[on_start]`. An actor without one pays nothing for it.
    #[doc(hidden)]
    const HAS_ON_START: bool = false;
    /// `true` if the actor has a method under `#[on_stop]`.
    #[doc(hidden)]
    const HAS_ON_STOP: bool = false;

    /// `true` if the actor has a method under `#[on_reminder]`.
    #[doc(hidden)]
    const HAS_ON_REMINDER: bool = false;

    /// `true` if calls of a method wait for a condition.
    #[doc(hidden)]
    const HAS_CONDITIONS: bool = MethodKinds::of(Self::METHODS).has_conditions;

    /// `true` if the actor implements a protocol under `reentrant`.
    #[doc(hidden)]
    const HAS_REENTRANT_PROTOCOL: bool = false;
    /// `true` if any of the actor's methods interleave.
    #[doc(hidden)]
    const IS_REENTRANT: bool = MethodKinds::of(Self::METHODS).has_interleaving || Self::HAS_REENTRANT_PROTOCOL;

    /// Returns an entry for each method under `#[on_reply]`.
    #[doc(hidden)]
    fn __replies() -> &'static [&'static (dyn Any + Send + Sync)] {
        &[]
    }

    /// Runs the method under `#[on_start]`.
    #[doc(hidden)]
    fn __on_start<'a>(
        &'a mut self,
        context: &'a Context<Self>,
    ) -> impl Future<Output = Result<(), ExitReason>> + Send + 'a {
        let _ = context;
        std::future::ready(Ok(()))
    }

    /// Runs the method under `#[on_stop]`.
    #[doc(hidden)]
    fn __on_stop<'a>(
        &'a mut self,
        context: &'a Context<Self>,
        reason: &'a ExitReason,
    ) -> impl Future<Output = ()> + Send + 'a {
        let _ = (context, reason);
        std::future::ready(())
    }

    /// Runs the method under `#[on_terminated]`.
    #[doc(hidden)]
    fn __on_terminated<'a>(
        &'a mut self,
        context: &'a Context<Self>,
        who: IdOf<Self>,
        how: Terminated,
    ) -> impl Future<Output = ()> + Send + 'a {
        let _ = (context, who, how);
        std::future::ready(())
    }

    /// Runs the method under `#[on_reminder]`.
    #[doc(hidden)]
    fn __on_reminder<'a>(
        &'a mut self,
        context: &'a Context<Self>,
        name: &'a str,
    ) -> impl Future<Output = ()> + Send + 'a {
        let _ = (context, name);
        std::future::ready(())
    }
}

/// Adds an actor's implementations of protocols to a list.
#[doc(hidden)]
pub type FindProtocols = fn(&mut Vec<&'static (dyn Any + Send + Sync)>);

/// One entry of a dispatch table.
pub struct Entry<A: Callable> {
    pub(crate) info: &'static MethodInfo,
    pub(crate) types: MethodTypes,
    pub(crate) execute: Execute<A>,
    pub(crate) record: RecordArguments<A>,
    pub(crate) ready: Option<fn(&A) -> bool>,
    pub(crate) interleaves: bool,
    pub(crate) lend: fn() -> Option<LendOf<A>>,
    /// Set for a method of a protocol that interleaves in this actor. Makes its job of the arguments and the receiver
    /// of a job for the protocol's trait object.
    pub(crate) shared_job: Option<SharedJob<A>>,
    /// Polls the method for the first time. It takes an `Access` to the state, and the call's `Exchange`.
    pub(crate) poll_first: fn(access: &mut dyn Any, exchange: &mut dyn Any),
}

/// Proof that the state of `A` can be shared between threads.
#[doc(hidden)]
pub type LendOf<A> = Lend<A, <A as Callable>::Context>;

/// Records arguments that were [taken](Work::take_arguments) out of a job.
pub(crate) type RecordArguments<A> =
    fn(&mut dyn Any, &mut <<A as Callable>::System as ActorSystem>::Encoder) -> Result<(), FailureOf<A>>;

pub(crate) type SharedJob<A> = fn(args: &mut dyn Any, receiver: &mut dyn Any) -> Option<Box<Job<A>>>;

pub(crate) type Execute<A> = fn(&dyn LocalActor<A>, DecoderOf<A>, HandlerOf<A>, IncomingCall) -> Option<CancelToken>;

/// The kinds of methods that an actor has. The code for the other kinds is not compiled for it.
pub(crate) struct MethodKinds {
    pub(crate) has_async: bool,
    pub(crate) has_interleaving: bool,
    has_conditions: bool,
}

impl MethodKinds {
    pub(crate) const fn of<A: Callable>(mut methods: &[Entry<A>]) -> Self {
        let mut kinds = Self { has_async: false, has_interleaving: false, has_conditions: false };
        while let [first, rest @ ..] = methods {
            kinds.has_async |= first.info.is_async();
            kinds.has_interleaving |= first.interleaves;
            kinds.has_conditions |= first.ready.is_some();
            methods = rest;
        }
        kinds
    }
}

/// The serialization requirement of an actor's system.
pub type RequirementOf<A> = <<A as Callable>::System as ActorSystem>::Requirement;
/// The error of an actor's system.
pub type FailureOf<A> = <<A as Callable>::System as ActorSystem>::Error;
/// The id type of an actor's system.
pub type IdOf<A> = <<A as Callable>::System as ActorSystem>::ActorId;
/// The invocation decoder of an actor's system.
pub type DecoderOf<A> = <<A as Callable>::System as ActorSystem>::Decoder;
/// The result handler of an actor's system.
pub type HandlerOf<A> = <<A as Callable>::System as ActorSystem>::ResultHandler;

/// The context of a running method: its actor, its system and its caller.
///
/// A method gets it through a `#[ctx] ctx: &Context<Self>` parameter.
///
#[doc = include_str!("../examples/context.md")]
pub struct Context<A: ?Sized + Callable> {
    pub(crate) system: A::System,
    pub(crate) id: IdOf<A>,
    pub(crate) me: WeakLocal<A>,
    /// The running call. Set only if its method uses the context.
    pub(crate) scope: Option<CallScope>,
    /// State that the contexts of all calls share. Created when it is needed, and for the first call with a context of
    /// its own.
    pub(crate) shared: OnceLock<Arc<SharedContext<A::System>>>,
    /// `true` for the context that is dropped with the actor's state.
    pub(crate) is_own: bool,
    /// `true` if the actor may move to another node, as entities do.
    pub(crate) can_move: bool,
    /// `true` while the method under `#[on_start]` is put off.
    pub(crate) is_unstarted: bool,
    /// `true` in a unit test, where no actor runs.
    pub(crate) is_detached: bool,
}

pub(crate) struct SharedContext<S: ActorSystem> {
    /// The child actors, which this list keeps alive.
    pub(crate) children: Mutex<Vec<AnyLocal<S>>>,
    /// The exit reason, if the actor ends itself.
    pub(crate) exit: Mutex<Option<ExitReason>>,
    /// The last value passed to `want_restart`.
    pub(crate) wants_restart: Mutex<Option<bool>>,
    /// Tokens of monitors and timers, which end with the actor.
    /// `None` once the state has ended.
    pub(crate) tokens: Mutex<Option<Vec<CancelToken>>>,
    /// What only the contexts of entities have.
    pub(crate) entity: OnceLock<Box<dyn Any + Send + Sync>>,
}

/// The actor that a proxy calls: its id, its system and, if it lives in this process, its local handle.
pub struct Target<A: ?Sized + Callable>(pub(crate) TargetPlace<A>);

/// Only two words long, because there may be many references to local actors. The local actor knows the rest.
pub(crate) enum TargetPlace<A: ?Sized + Callable> {
    Local(Local<A>),
    Remote(Arc<RemoteTarget<A>>),
}

pub(crate) struct RemoteTarget<A: ?Sized + Callable> {
    pub(crate) id: IdOf<A>,
    pub(crate) system: A::System,
    #[allow(dead_code, reason = "it is there to be dropped")]
    pub(crate) hold: Option<Hold>,
    /// The local handle of an actor that can move, and may run here at times.
    pub(crate) home: Option<(Local<A>, Arc<Presence>)>,
}

/// A reference to an actor in this process. Keeps the actor alive.
pub struct Local<A: ?Sized + Callable>(pub(crate) Arc<dyn LocalActor<A>>);

/// A weak reference to an actor in this process. Does not keep the actor alive.
pub struct WeakLocal<A: ?Sized + Callable>(pub(crate) Weak<dyn LocalActor<A>>);

/// A reference to an actor of any type on this system. Keeps the actor alive.
pub struct AnyLocal<S: ActorSystem>(pub(crate) Arc<dyn AnyLocalActor<S>>);

/// A weak reference to an actor of any type on this system. Does not keep the actor alive.
pub struct WeakAnyLocal<S: ActorSystem>(pub(crate) Weak<dyn AnyLocalActor<S>>);

/// The part of an actor's cell that does not depend on the actor's type.
#[derive(Clone)]
pub(crate) struct CellCore<S: ActorSystem> {
    pub(crate) id: S::ActorId,
    pub(crate) system: S,
    /// Created when the first listener for the actor's end appears.
    pub(crate) listeners: OnceLock<Arc<ListenersOf<S>>>,
}

pub(crate) type ListenersOf<S> = EndListeners<<S as ActorSystem>::ActorId, WeakAnyLocal<S>>;

/// An actor in this process, for code that does not know its type. `ActorCell` implements it.
///
/// These methods are compiled for each type of actor. Whatever can do with the [`CellCore`] and with them is a method of
/// `dyn AnyLocalActor` instead.
pub(crate) trait AnyLocalActor<S: ActorSystem>: Named + Deref<Target = CellCore<S>> {
    fn weak(&self) -> WeakAnyLocal<S>;
    fn type_name(&self) -> &'static str;
    fn method(&self, hash: u64) -> Option<(&'static MethodInfo, MethodTypes)>;
    fn methods(&self) -> Vec<(&'static MethodInfo, MethodTypes)>;
    fn execute(
        &self,
        method: &'static MethodInfo,
        decoder: S::Decoder,
        handler: S::ResultHandler,
        call: IncomingCall,
    ) -> Option<CancelToken>;
    /// Waits until a queued job has room in the mailbox.
    fn poll_admitted(&self, ticket: u64, waker: &Waker) -> Poll<()>;
    /// Removes a job that has not begun. Returns `false` if it has.
    fn withdraw(&self, ticket: u64) -> bool;
    /// Removes a call that has not begun, and fails it with `Cancelled`.
    fn refuse_cancelled(&self, ticket: u64);
    /// Asks the actor to stop, without waiting for its clients.
    fn stop_itself(&self, stop: Stop);
    /// Stops the actor in order. The lock makes sure that it has not been restarted meanwhile.
    fn stop_present_state(&self, locked: MutexGuard<'_, LinkState<S::ActorId, WeakAnyLocal<S>>>);
    /// Queues a call of the method under `#[on_terminated]`, for the state with the number `life`.
    fn tell_of_end(&self, life: u64, who: S::ActorId, how: Terminated);
    /// Queues a job that does nothing, behind all others. A pending method is polled again.
    fn mark(&self, answer: Arc<dyn ReplyReceiver>);
    /// Returns what the actor has chosen for methods whose callers give up: see [`Settings::completes`].
    fn completes(&self) -> Option<bool>;
    fn is_stopping(&self) -> bool;
    fn has_ended(&self) -> bool;
    fn has_on_stop(&self) -> bool;
    fn is_local_only(&self) -> bool;
    /// Returns the owner of an actor whose state comes and goes.
    fn owner(&self) -> Option<&dyn Owner>;
    /// Returns the actor as a boxed `Local<B>`, if its type is `B`, or it implements the protocol `B`. `wanted` is the
    /// id of `B`.
    fn into_local(self: Arc<Self>, wanted: TypeId) -> Option<Box<dyn Any>>;
    /// Returns the `ActorCell` itself.
    fn into_cell(self: Arc<Self>) -> Arc<dyn Any + Send + Sync>;
    fn look(&self, waiting_max: usize) -> ActorState<S::ActorId>;
    fn may_be_stuck(&self) -> bool;
    /// Returns `true` if a method runs, or is about to.
    fn is_busy(&self) -> bool;
    /// Returns `true` if the running method has to be cancelled. Otherwise `waker` is woken when it has to be.
    fn poll_stop_now(&self, waker: &Waker) -> bool;
    /// Records how long a method took to its end or its first await.
    fn record_time(&self, method: &'static MethodInfo, elapsed: Duration);
    /// Adds a running method that waits for something, for tools. Returns its number.
    fn begin_long(&self, run: LongRun) -> u64;
    fn end_long(&self, number: u64);
    /// Notes that a call has ended from which others could descend.
    fn leave(&self, method: &'static MethodInfo, call: u64);
}

/// The owner of an actor whose state comes and goes, for code that does not know the actor's type.
pub(crate) trait Owner: Any + Send + Sync {
    /// Returns `true` if the actor may get another state.
    fn may_return(&self) -> bool;
    /// Returns `true` if the owner stops the actor in its turn, so that system shutdown can skip it.
    fn is_supervised(&self) -> bool;
    /// Returns `true` if the actor's state has ended, and a supervisor has not provided the next one.
    fn awaits_restart(&self) -> bool {
        false
    }
    /// Returns `true` if the owner has to see each job, which rules out the fast paths. Never changes.
    fn sees_jobs(&self) -> bool {
        false
    }
    /// Returns what says whether an actor that can move runs on this system now.
    fn presence(&self) -> Option<&Arc<Presence>> {
        None
    }
}

/// An actor in this process, for its callers. `A` may be a protocol that the actor implements.
///
/// `C` follows from `A`. It shows the compiler that the impls for actors and for protocols do not overlap.
pub(crate) trait LocalActor<A: ?Sized + Callable, C: ?Sized = <A as Callable>::Context>:
    AnyLocalActor<A::System>
{
    /// Runs a `fn` at once, if the actor is idle and the method has proved short. Calls `open` for the context of the
    /// call only if the method uses its own context.
    fn try_run(&self, method: &'static MethodInfo, open: OpenCall<'_>, run: RunNow<'_, A>) -> Tried;

    /// Begins an `async fn` or a method that interleaves, if the actor is free for it and the method has proved short.
    /// Returns `false` if the call has to be queued.
    fn try_begin(&self, method: &'static MethodInfo, opened: &mut Opened, call: &mut dyn DirectCall) -> bool;

    /// Queues `job`, or starts it.
    fn enqueue(&self, job: Envelope<A>, mode: EnqueueMode) -> Enqueued<A::System>;

    /// Queues a one-way message. No method runs before this returns. An error says why the message was not accepted.
    fn send(&self, message: Envelope<A>, full: WhenFull) -> Option<Box<SystemError>>;

    /// Queues a job regardless of the mailbox's capacity. The actor itself has requested each of these jobs, which
    /// limits their number.
    fn notify(&self, job: Box<Job<A>>);
}

/// A call whose method begins on the caller's own task.
pub(crate) trait DirectCall {
    /// Passes the call's `Exchange` to `poll`. Delivers the result if there is one then.
    fn poll_first(&mut self, poll: &mut dyn FnMut(&mut dyn Any)) -> Poll<()>;
    /// Prepares the caller to wait. Returns the rest of the method, unless it has panicked, and the parts of the call.
    fn wait(&mut self, opened: &Opened) -> (Option<BoxFuture<'static, ()>>, Box<CallParts>);
}

pub(crate) type OpenCall<'a> = &'a mut dyn FnMut() -> Result<Opened, SystemError>;
pub(crate) type RunNow<'a, A> = &'a mut dyn FnMut(&mut A, &<A as Callable>::Context);

/// The result of queueing a job: its ticket if it waits, and `None` if it runs or has run.
pub(crate) type Enqueued<S> = Result<Option<Ticket<S>>, Refused>;

/// Identifies a waiting job.
pub(crate) struct Ticket<S: ActorSystem> {
    pub(crate) number: u64,
    /// `true` if there was room for it in the mailbox when it was queued.
    pub(crate) has_room: bool,
    /// Set if another actor's mailbox took the job.
    pub(crate) redirected: Option<AnyLocal<S>>,
}

/// Why a job was not accepted, and the receiver of its result.
pub(crate) struct Refused {
    pub(crate) error: SystemError,
    pub(crate) answer: Option<Arc<dyn ReplyReceiver>>,
}

/// An item in an actor's mailbox.
pub(crate) enum Envelope<A: ?Sized + Callable> {
    /// A short one-way message.
    Message(A::Message),
    /// Any other work.
    Job(Box<Job<A>>),
}

/// A piece of work that waits for its actor's turn, with the arguments of its call. Always boxed, because it is moved
/// often.
pub(crate) struct Job<A: ?Sized + Callable, W: ?Sized = dyn Work<A>> {
    /// `None` for work that is not a method call.
    pub(crate) method: Option<&'static MethodInfo>,
    pub(crate) kind: JobKind,
    /// `None` for a one-way message with neither a deadline nor a trace, as most have.
    pub(crate) call: Option<Box<CallParts>>,
    pub(crate) actor: PhantomData<fn(&A)>,
    pub(crate) work: W,
}

/// How a job runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum JobKind {
    /// To its end, as a `fn`.
    Now,
    /// As an `async fn`.
    Async,
    /// Interleaved with others of its kind.
    Shared,
}

/// What a [`Work`] holds of its call. One function returns both, because each method has a copy of it.
#[derive(Clone, Copy)]
pub(crate) enum WorkPart {
    /// The arguments, as a tuple.
    Arguments,
    /// The receiver of the result.
    Receiver,
}

/// The work of a job. `run`, `begin` or `share` is called once.
pub(crate) trait Work<A: ?Sized + Callable>: Send {
    /// Runs a `fn`.
    fn run(&mut self, actor: &mut A, context: &A::Context) {
        let _ = (actor, context);
    }

    /// Begins an `async fn`.
    fn begin<'a>(&mut self, actor: &'a mut A, context: &'a A::Context) -> BoxFuture<'a, ()> {
        let _ = (actor, context);
        Box::pin(std::future::ready(()))
    }

    /// Begins a method that interleaves with others.
    fn share<'a>(&mut self, actor: &'a A, context: &'a A::Context) -> BoxFuture<'a, ()> {
        let _ = (actor, context);
        Box::pin(std::future::ready(()))
    }

    /// Returns a part of the call, or `None` if it is out of reach.
    fn part(&mut self, part: WorkPart) -> Option<&mut dyn Any> {
        let _ = part;
        None
    }

    /// Takes the arguments of a job that will not run here. They are in an `Option`.
    fn take_arguments(&mut self) -> Option<Box<dyn Any + Send>> {
        None
    }
}
