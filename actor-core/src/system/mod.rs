//! The trait of actor systems. The files beside this one define what it names: actors, their handles, and their methods.
//!
//! This folder and `cell/` import each other: a handle points to a cell, and a cell calls its system.
//!
//! | topic | files |
//! |---|---|
//! | actors, their methods and their dispatch tables | `actor.rs`, `method.rs`, `entry.rs`, `constructor.rs`, `cloned_server.rs` |
//! | handles, the target of a proxy, and the future of an end | `handles.rs`, `target.rs`, `context_state.rs`, `main_backlog.rs`, `termination.rs` |
//! | arguments and results | `encoding.rs`, `any_result.rs`, `delegated.rs`, `packed.rs`, `stream_arguments.rs` |
//! | what a system carries to its peers | `remote_call.rs`, `caller_types.rs`, `link_signal.rs` |
//! | what only a node does, and the defaults of optional abilities | `internals.rs`, `abilities.rs` |
//! | what the scheduler gets of a system | `executor.rs` |
//! | the spans of calls, and the log of dead letters | `spans.rs`, `dead_letter_log.rs` |
//! | the names of entities' types, and where an entity runs | `kind.rs`, `presence.rs` |
//!
//! The macro sees no types, so its code asks the compiler through these traits:
//!
//! | topic | files |
//! |---|---|
//! | the methods of further impls and of protocols on one reference | `chain.rs`, `bare.rs` |
//! | protocols, and the instances of generic ones | `protocol.rs`, `instance.rs` |
//! | the bounds that users name for generic callers | `bounds.rs` |
//! | a `fn` for a protocol's `async fn` | `answer.rs` |
//! | errors that cannot be encoded, and the codes of errors | `error_form.rs`, `error_rules.rs` |
//! | methods under `#[local]` | `local_method.rs`, `local_only.rs` |
//! | checks with messages for users, and cheap proofs of `Send` | `assertions.rs`, `thread_safety.rs` |

pub(crate) mod abilities;
mod actor;
pub(crate) mod answer;
pub(crate) mod any_result;
pub(crate) mod assertions;
pub(crate) mod bare;
pub(crate) mod bounds;
mod caller_types;
pub(crate) mod chain;
pub(crate) mod cloned_server;
pub(crate) mod constructor;
pub(crate) mod context_state;
pub(crate) mod dead_letter_log;
pub(crate) mod delegated;
pub(crate) mod encoding;
mod entry;
pub(crate) mod error_form;
pub(crate) mod error_rules;
mod executor;
mod handles;
pub(crate) mod instance;
pub(crate) mod internals;
pub(crate) mod kind;
pub(crate) mod link_signal;
pub(crate) mod local_method;
pub(crate) mod local_only;
pub(crate) mod main_backlog;
pub(crate) mod method;
pub(crate) mod packed;
pub(crate) mod presence;
pub(crate) mod protocol;
pub(crate) mod remote_call;
pub(crate) mod spans;
pub(crate) mod stream_arguments;
pub(crate) mod target;
pub(crate) mod termination;
pub(crate) mod thread_safety;

use std::{any::Any, sync::Arc, task::Waker};

use actor_wire::{Instant, runtime};
use bytes::Bytes;
use tokio::sync::Notify;

pub use self::{actor::*, entry::*, handles::*};
use self::{
    any_result::{Awaited, untyped},
    internals::Internals,
    thread_safety::SendSyncSystem,
};
use crate::{
    ActorIdentity, BoxFuture, CallError, DeadLetter, Header, InvocationDecoder, InvocationEncoder, LinkSignal,
    MethodInfo, MethodTypes, OnceNumbers, RemoteCall, Reply, ResultHandler, Settings, Statistics, SystemError,
    SystemFailure, Terminated, catch_panic,
};

/// A guard that a reference to a remote actor keeps until its last clone is dropped: see [`ActorSystem::hold`].
pub type Hold = Arc<dyn Any + Send + Sync>;

/// A guard that actors share while they end after losing their last reference. Its drop notifies the system that all of
/// them have ended.
#[doc(hidden)]
#[derive(Debug)]
pub struct Ending(pub Arc<Notify>);

impl Drop for Ending {
    fn drop(&mut self) {
        self.0.notify_waiters();
    }
}

/// An actor system: it gives actors their ids, resolves ids to references, and delivers calls to remote actors.
///
/// `Node` is one. The manual's page "Writing an actor system" builds another one. A system has these parts:
///
/// | part | duty |
/// |---|---|
/// | ids | [`assign_id`](Self::assign_id) names a new actor. [`actor_ready`](Self::actor_ready) enters it into the system's table, and [`resign_id`](Self::resign_id) removes it. |
/// | [`resolve`](Self::resolve) | Returns the local actor with an id, or `None` if the actor is remote. |
/// | [`remote_call`](Self::remote_call) | Sends a call, and returns its result. [`remote_call_void`](Self::remote_call_void) sends a one-way message. |
/// | the [encoder](InvocationEncoder) | Records the arguments on the caller's side. |
/// | the [decoder](InvocationDecoder) | Reads them on the actor's side, for [`execute_distributed_target`](crate::execute_distributed_target). |
/// | the [handler](ResultHandler) | Sends the method's result back. |
///
/// The type that implements the trait is a handle that is `Send`, `Sync` and cheap to clone: every reference has a clone of it.
///
/// # What every system gets
/// All that needs no network works with the trait's defaults: mailboxes, deadlines, hooks, timers, children, local links
/// and dispatchers, also for callers on threads without a runtime. These take the place of the methods of `Node`:
///
/// - [`spawn`](crate::spawn), [`spawn_with`](crate::spawn_with), [`spawn_pool`](crate::spawn_pool),
///   [`spawn_cloned`](crate::spawn_cloned) and [`reserve`](crate::reserve) start actors.
/// - [`shutdown`](crate::shutdown) ends them in order. Unlike a node, it does not wait for the delegated replies of cloned
///   servers, or of actors that have ended.
///
/// A system needs only the crate `actor-core`, which has no network code. Without `distributed-actor`, its actors name that crate:
/// `#[distributed_actor(crate = actor_core, system = Station)]`.
///
/// # One actor on several systems
/// Make the system a type parameter, and name it in the attribute: `#[distributed_actor(system = S)]` on
/// `impl<S: ActorSystem> Counter<S>`, or on `trait Greeter<S: ActorSystem = Node>`. A client for every system has the bound
/// `S: ActorSystem<Requirement: GreeterCodec<S>>`, which says that the system can encode the protocol's types.
///
/// # Optional abilities
/// | ability | methods | what a user sees without it |
/// |---|---|---|
/// | watching | [`remote_terminated`](Self::remote_terminated) | `terminated()` of a remote actor returns [`NodeLost`](Terminated::NodeLost) at once, with a text that names this method. Links and monitors log a warning, and miss the end. `is_alive` stays `true`. |
/// | stopping | [`remote_stop`](Self::remote_stop) | The actor goes on. A warning is logged, and `stop()` returns such a `NodeLost`. |
/// | killing | [`remote_kill`](Self::remote_kill) | `kill` fails with `UnknownMethod`, and logs a warning. |
/// | links in both directions | [`remote_link`](Self::remote_link) | `link` and `depend_on` log a warning. The remote actor does not learn of them. |
/// | references that keep their actors | [`reference_encoded`](Self::reference_encoded), [`hold`](Self::hold) | An actor ends with its last local reference. Remote calls then fail with `UnknownActor`. Streams are refused. |
/// | [streams](#streams) | [`remote_pull`](Self::remote_pull) | A remote call with a `Streaming` fails with `Unencodable`, and a text that names this method. |
/// | slowing senders | wait for [`AnyLocal::room`] | One-way messages from other nodes fill a mailbox without limit. |
/// | credentials | check [`CallHeader::credential`](crate::CallHeader::credential) | Each call is admitted. |
/// | dead letters | [`dead_letter`](Self::dead_letter) | One-way messages that fail are not reported. |
/// | own limits and values | [`settings`](Self::settings) | The default [`Settings`] apply, and `ctx.get` finds nothing. |
/// | own tasks and timers | [`execute`](Self::execute), [`sleep_until`](Self::sleep_until) | An actor runs on the tokio runtime that has spawned it. |
/// | statistics | [`statistics`](Self::statistics) | Nothing is counted. |
/// | supervisors and remote spawn | the trait [`SpawnSystem`](crate::SpawnSystem) | Supervisors, actor groups, `spawn_on` and `exactly_once` do not compile. |
///
/// # Streams
/// A system carries a `Streaming` in an argument or a result if it has holds, and implements [`remote_pull`](Self::remote_pull).
/// The runtime spawns a small actor for the stream's source, which the system sees in its table until the stream has ended. The
/// reader holds that actor, and pulls the items from it. So the reader's node has to reach the source's node.
///
/// - A quiet stream keeps its pull pending, so do not count pulls towards a limit on calls.
/// - The message that contains a stream also contains its random secret. Only a reader with that secret can pull or close the
///   stream. The source's actor is [local only](AnyLocal::is_local_only), so the system has to refuse to stop or watch it for other nodes.
/// - Dropping the reader drops the source. So does the release of the reader's hold, when its node is lost.
/// - While its source is quiet, a stream has one pending pull, which is renewed every 10 s. After 30 s of silence, or if a pull
///   fails, the stream ends with [`Network`](SystemError::Network). So it does at a shutdown of the source's system,
///   without a drain time. After [`Overloaded`](SystemError::Overloaded), it tries again for 30 s, unless the system has an error
///   type of its own.
/// - A shutdown of the reader's system drops the readers that its actors own. Other readers go on until their pulls fail.
/// - At most 1,024 items wait for the reader. An item may take 64 MiB.
/// - Each end has a task. On a thread without a runtime, a stream can be sent and received only if the system implements
///   [`execute`](Self::execute).
///
/// On a system that lacks one of these methods, a remote call whose arguments or result contain a `Streaming` fails with
/// [`Unencodable`](SystemError::Unencodable) before it is sent. With an encoding of your own, a stream in a field of a returned
/// struct is found only after the method has run.
///
/// # Contract
/// - For each actor, [`assign_id`](Self::assign_id) is called once, before the actor can be reached. Then
///   [`actor_ready`](Self::actor_ready) is called once, before any hook runs or any reference is handed out. When the actor has ended,
///   [`resign_id`](Self::resign_id) is called once. That also holds if the method under `#[on_start]` fails.
/// - `resign_id` is called without `actor_ready` if no actor gets the id, for example because its constructor has failed.
/// - A system holds only weak references to ready actors, so that an actor ends when its last local reference is
///   dropped. A system may keep actors alive for other nodes that refer to them: see [`hold`](Self::hold).
/// - [`resolve`](Self::resolve) never blocks.
///
/// The other duties stand at the methods, and at [`ResultHandler`]. `actor_testkit::system_contract!` tests all of them.
#[allow(unused_variables, reason = "default methods name their parameters for implementers")]
pub trait ActorSystem: Clone + SendSyncSystem + 'static {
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
    ///
    /// The runtime cannot remove the text of a panic from a type other than [`SystemError`]. So if the call behind a
    /// `Delegated::to` fails with the outcome `Executed`, its caller gets [`Opaque`](SystemError::Opaque) without the error's
    /// text, unless [`Settings::send_panic_text`] is set.
    type Error: SystemFailure;

    /// `true` if the futures of [`remote_call`](Self::remote_call) and [`remote_call_void`](Self::remote_call_void) end
    /// at the call's deadline by themselves, which saves a timer for each call.
    ///
    /// Otherwise the runtime drops them 5 ms after the deadline, and the call fails with
    /// [`Deadline`](SystemError::Deadline).
    const ENFORCES_DEADLINES: bool = false;

    /// Returns a new id that was never used before.
    fn assign_id<A: DistributedActor<System = Self>>(&self) -> Self::ActorId;

    /// Registers an actor that can be called from now on. The system must hold it weakly.
    fn actor_ready<A: DistributedActor<System = Self>>(&self, id: &Self::ActorId, actor: WeakLocal<A>);

    /// Removes an actor that has ended. Also called for an id that no actor has got, without [`actor_ready`](Self::actor_ready).
    ///
    /// An actor that has lost its last reference keeps its id until its method under `#[on_stop]`, its `Drop`, its tasks and
    /// its children have ended. Its weak reference cannot be upgraded meanwhile.
    fn resign_id(&self, id: &Self::ActorId);

    /// Returns the local actor with this id, or `None` to make a remote reference.
    ///
    /// References to a local actor have the id and the system that it was spawned with. After `None`, the runtime calls
    /// [`hold`](Self::hold), also for [`ActorRef::resolve`](crate::ActorRef::resolve). That hold must keep nothing alive.
    ///
    /// # Errors
    /// If the id is known to be unusable. Return [`UnknownActor`](SystemError::UnknownActor) for a local actor that
    /// has ended, [`WrongType`](SystemError::WrongType) for one that is not an `A`, and any error that is not executed
    /// for an unknown node, such as [`UnknownNode`](SystemError::UnknownNode). If your nodes have ids of their own, convert
    /// them with `NodeId::from_bits`.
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
        self.make_invocation_encoder()
    }

    /// Sends a recorded invocation and waits for its result.
    ///
    /// - Send the call's [header](RemoteCall::header_with_types) with the method's name and the arguments. The receiving system
    ///   passes all of them to [`execute_distributed_target`](crate::execute_distributed_target), or replies `UnknownActor`
    ///   with the whole id, as it is printed.
    /// - `target` may be an id of this system, if the reference was decoded after its actor had ended. Fail with `UnknownActor`.
    /// - Calls and one-way messages to one node must arrive in the order of their first polls.
    /// - If the future is dropped, the receiving system must cancel the [`CancelToken`](crate::CancelToken) of the call.
    /// - Decode the reply with [`Reply::decode_value`] or [`Reply::decode_error`]. If that fails, return
    ///   [`SystemError::BadReply`].
    /// - The caller polls the future, and may be on a thread without a runtime. tokio's channels work there, but its timers and
    ///   `tokio::spawn` do not: use [`sleep_until`](Self::sleep_until), and the `Handle` of your runtime.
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
        types: MethodTypes,
        invocation: Self::Encoder,
        header: Header,
        waker: &Waker,
    ) -> Awaited<'a, Self> {
        if let Err(error) = abilities::check_reply::<R, Self>(self, method) {
            return untyped::<R, Self>(std::future::ready(Err(CallError::System(error.into()))));
        }
        untyped::<R, Self>(self.remote_call::<R>(target, method, invocation, RemoteCall::of(header, Some(types))))
    }

    /// Sends a recorded invocation one way. Completes when the message is handed over, without waiting for the method.
    ///
    /// The message travels like a [call](Self::remote_call), but is never cancelled, and has no reply. Unlike in Swift, an awaited
    /// call goes through `remote_call` even if its method returns nothing.
    ///
    /// The future may wait for room, which slows a sender that awaits `cast()`. `send()` does not wait: it polls the future once,
    /// and leaves the rest to a task. So fail with [`Overloaded`](SystemError::Overloaded) if too many messages wait.
    fn remote_call_void(
        &self,
        target: &Self::ActorId,
        method: &'static MethodInfo,
        invocation: Self::Encoder,
        call: RemoteCall,
    ) -> impl Future<Output = Result<(), Self::Error>> + Send;

    /// Passes a request to stop a remote actor to [`AnyLocal::stop`] there, behind the calls and messages that were sent before.
    /// The default logs a warning.
    ///
    /// For this request and the following ones, treat an actor that [is local only](AnyLocal::is_local_only) as unknown.
    ///
    /// A refusal is not reported: [`stop().await`](crate::ActorRef::stop) goes on waiting for the actor's end.
    fn remote_stop(&self, target: &Self::ActorId) {
        abilities::cannot_stop("remote_stop", target);
    }

    /// Passes a request to [kill](crate::ActorRef::kill) a remote actor to [`AnyLocal::kill`] there, and returns its result.
    ///
    /// Send the request even if the future is never polled. The default fails with
    /// [`UnknownMethod`](SystemError::UnknownMethod).
    fn remote_kill(&self, target: &Self::ActorId) -> BoxFuture<'static, Result<(), Self::Error>> {
        abilities::warn_of_default("remote_kill", target);
        Box::pin(async { Err(SystemError::UnknownMethod { method: "kill".into() }.into()) })
    }

    /// Waits for the end of a remote actor, which [`AnyLocal::terminated`] reports there.
    ///
    /// Begin to watch at the first poll, at the latest. Return [`NoSuchActor`](Terminated::NoSuchActor) only if the actor's node
    /// does not know it, and [`NodeLost`](Terminated::NodeLost) if that node cannot be reached. The default returns a `NodeLost`
    /// at once, which says that the system cannot watch. Links, monitors and groups do not take that one for an end.
    fn remote_terminated(&self, target: &Self::ActorId) -> BoxFuture<'static, Terminated> {
        Box::pin(std::future::ready(abilities::unwatched()))
    }

    /// Tells a remote actor that the local actor `from` is or was linked to it.
    ///
    /// The remote system passes the signal to [`AnyLocal::link_signal`](crate::AnyLocal::link_signal). Signals must
    /// arrive in the order in which they were sent. A signal that cannot be delivered is lost. The default sends
    /// nothing, and logs a warning for each new link: links from this system then carry exits in one direction only.
    fn remote_link(&self, target: &Self::ActorId, from: &Self::ActorId, signal: LinkSignal) {
        if matches!(signal, LinkSignal::Link | LinkSignal::Depend) {
            abilities::warn_of_default("remote_link", target);
        }
    }

    /// Returns the settings of the local runtime.
    fn settings(&self) -> &Settings {
        Settings::default_ref()
    }

    /// Runs an actor's task. The default uses the current tokio runtime.
    ///
    /// That is the runtime which has spawned the actor, if the caller's thread has none. It is also preferred to another one if it
    /// has worker threads, and has not ended. An actor that was spawned outside any runtime needs one on its callers' threads,
    /// and ends at once if it has a method under `#[on_start]`.
    ///
    /// # Errors
    /// Returns the task if there is no runtime to run it.
    fn execute(&self, task: BoxFuture<'static, ()>) -> Result<(), BoxFuture<'static, ()>> {
        match runtime::Handle::try_current() {
            Ok(runtime) => {
                runtime.spawn(task);
                Ok(())
            }
            Err(_) => Err(task),
        }
    }

    /// Waits until the deadline. The default uses the clock of the current tokio runtime, and waits no longer if that runtime
    /// has ended. On a thread without a runtime, it waits in real time.
    fn sleep_until(&self, deadline: Instant) -> BoxFuture<'static, ()> {
        #[cfg(not(target_family = "wasm"))]
        if runtime::Handle::try_current().is_err() {
            return Box::pin(crate::scheduler::alarm::sleep_until(deadline));
        }
        Box::pin(runtime::sleep_until_or_end(deadline.into()))
    }

    /// Returns a new number for a call that makes further calls. It must be unique across all nodes.
    fn mint_call_id(&self) -> u64 {
        crate::context::scope::random_call_id()
    }

    /// Returns the numbers of calls that are to take effect once. Actors that store results need them to know which
    /// results to forget. The default has none.
    fn once_numbers(&self) -> Option<&OnceNumbers> {
        None
    }

    /// Returns `true` if the actor with this id stores the results of calls, so that a call may be repeated even if it has
    /// taken effect. The default returns `false`.
    fn stores_results(&self, id: &Self::ActorId) -> bool {
        false
    }

    /// Reports a one-way call that could not be delivered, or failed. The default logs it, once a minute for each method.
    ///
    /// For messages from other nodes, call this in your handler's [`on_failure`](ResultHandler::on_failure).
    fn dead_letter(&self, letter: DeadLetter) {
        static LOG: crate::DeadLetterLog = crate::DeadLetterLog::new();
        LOG.note(&letter, &letter.error, None);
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

    /// Called when a reference to `id` is encoded on this thread, into an invocation, a reply or a stream's item.
    ///
    /// To keep the actor alive for the receiver, keep it from here until the receiver's [`hold`](Self::hold) takes over. The
    /// message may never be decoded, so release the actor after some time. The id may also be that of a remote actor, or of none.
    fn reference_encoded(&self, id: &Self::ActorId) {
        abilities::cannot_lend();
    }

    /// Keeps an actor alive while a reference to it exists on this node.
    ///
    /// Called for each reference to a remote actor that is made here, and for each reference that is decoded. The
    /// reference drops the result with its last clone. The default keeps nothing alive.
    ///
    /// Only a reference that has come in a message may keep its actor alive. One from
    /// [`ActorRef::resolve`](crate::ActorRef::resolve) or [`WeakRef::upgrade`](crate::WeakRef::upgrade) must not, although this
    /// is called for it, too. [`DecodeContext::current`](crate::DecodeContext::current) tells them apart: it returns `Some` only
    /// while a message is decoded. Release the actor when the result is dropped, or when its holder's node is lost.
    ///
    /// If the system tells the actor's node of a hold and of its release, keep these in order with the other requests. A stream can
    /// break off if its first pull overtakes the hold, and a message finds no actor if the release overtakes it.
    #[doc(alias("lease", "reference_counting"))]
    fn hold(&self, id: &Self::ActorId) -> Option<Hold> {
        None
    }

    /// Sends the request of a [stream's](#streams) reader to the actor `source`, and returns the bytes of the reply. Without this
    /// method, remote calls with a `Streaming` fail.
    ///
    /// - The receiving system passes the actor and the request to [`serve_pull`](crate::serve_pull), and sends the result back.
    ///   If it has no such actor, it replies `UnknownActor`.
    /// - Carry the bytes unchanged. A reply has at most 32 KiB of items, and 32 KiB for the error that ends the stream.
    /// - A reply may take 10 s. The runtime drops the future after 30 s, and nothing has to be cancelled then. If the system
    ///   allows a request less time, set [`Settings::call_timeout_max`] to that time.
    /// - Requests may overtake calls, and may be repeated. Each proves its right by the secret of its stream.
    /// - Send nothing before the first poll, as an `async fn` does. The runtime drops a future unpolled to find out whether the
    ///   system has this method.
    #[doc(alias("stream", "streaming"))]
    fn remote_pull(
        &self,
        source: &Self::ActorId,
        request: Bytes,
    ) -> impl Future<Output = Result<Bytes, Self::Error>> + Send {
        std::future::ready(Err(abilities::cannot_pull().into()))
    }

    /// Returns what only a node does. The result is constant for a type, so the tests of it cost nothing.
    #[doc(hidden)]
    #[inline(always)]
    fn internals(&self) -> Option<&dyn Internals<Self>> {
        None
    }
}

/// Reports a dead letter to the system, whose hook is user code.
pub(crate) fn report<S: ActorSystem>(system: &S, letter: DeadLetter) {
    let _ = catch_panic(|| system.dead_letter(letter));
}
