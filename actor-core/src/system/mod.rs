//! The trait of actor systems. The files beside this one define what it names: actors, their handles, and their methods.

mod actor;
pub(crate) mod answer;
pub(crate) mod any_result;
pub(crate) mod assertions;
pub(crate) mod bare;
pub(crate) mod chain;
pub(crate) mod constructor;
pub(crate) mod encoding;
mod entry;
pub(crate) mod error_form;
pub(crate) mod extension;
mod handles;
pub(crate) mod instance;
pub(crate) mod local_method;
pub(crate) mod method;
pub(crate) mod packed;
pub(crate) mod protocol;
pub(crate) mod settings;
pub(crate) mod thread_safety;

use std::{any::Any, sync::Arc, task::Waker};

use actor_wire::{Instant, runtime};
use tokio::sync::Notify;

pub use self::{actor::*, entry::*, handles::*};
use self::{
    any_result::{Awaited, untyped},
    thread_safety::SendSyncSystem,
};
use crate::{
    ActorIdentity, BoxFuture, CallError, DeadLetter, Header, InvocationDecoder, InvocationEncoder, LinkSignal,
    MethodInfo, MethodTypes, OnceNumbers, RemoteCall, Reply, ResultHandler, Settings, Statistics, SystemError,
    SystemFailure, Terminated, catch_panic,
};

/// A guard that a reference to a remote actor keeps until its last clone is dropped: see [`ActorSystem::hold`].
pub type Hold = Arc<dyn Any + Send + Sync>;

/// The ends of actors without references that are under way. Notifies its system when the last of them drops this.
#[doc(hidden)]
#[derive(Debug)]
pub struct Ending(pub Arc<Notify>);

impl Drop for Ending {
    fn drop(&mut self) {
        self.0.notify_waiters();
    }
}

/// An actor system: it assigns ids to actors, resolves references, and delivers calls to remote actors.
///
/// The type that implements it is a handle that is `Send`, `Sync` and cheap to clone: every reference has a clone of it.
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

    /// Removes an actor that has ended or failed to start.
    fn resign_id(&self, id: &Self::ActorId);

    /// Called before an actor without references resigns its id. The result is dropped when the actor has ended.
    #[doc(hidden)]
    fn count_ending(&self, _id: &Self::ActorId) -> Option<Arc<Ending>> {
        None
    }

    /// Returns the local actor with this id, or `None` to make a remote reference.
    ///
    /// References to a local actor have the id and the system that it was spawned with.
    ///
    /// # Errors
    /// If the id is known to be unusable. Return [`UnknownActor`](SystemError::UnknownActor) for a local actor that
    /// has ended, [`WrongType`](SystemError::WrongType) for one that is not an `A`, and any error that is not executed
    /// for an unknown node.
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
    /// - Send [`call.header()`](RemoteCall::header) with the method's name and the arguments. The receiving system passes
    ///   all of them to [`execute_distributed_target`](crate::execute_distributed_target), or replies `UnknownActor`.
    /// - Calls and one-way messages to one node must arrive in the order of their first polls.
    /// - If the future is dropped, the receiving system must cancel the [`CancelToken`](crate::CancelToken) of the call.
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
        types: MethodTypes,
        invocation: Self::Encoder,
        header: Header,
        waker: &Waker,
    ) -> Awaited<'a, Self> {
        untyped::<R, Self>(self.remote_call::<R>(target, method, invocation, RemoteCall::of(header, Some(types))))
    }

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
    fn remote_stop(&self, target: &Self::ActorId) {}

    /// Asks a remote actor to stop after the calls and messages that were sent to it before. The default does nothing.
    fn remote_stop_after_queue(&self, target: &Self::ActorId) {}

    /// Does what [`remote_stop`](Self::remote_stop) does. The result, if any, completes only if the request is refused.
    #[doc(hidden)]
    fn request_stop(&self, target: &Self::ActorId) -> Option<BoxFuture<'static, Terminated>> {
        self.remote_stop(target);
        None
    }

    /// Does what [`remote_stop_after_queue`](Self::remote_stop_after_queue) does, with the result of `request_stop`.
    #[doc(hidden)]
    fn request_stop_after_queue(&self, target: &Self::ActorId) -> Option<BoxFuture<'static, Terminated>> {
        self.remote_stop_after_queue(target);
        None
    }

    /// Passes a request to [kill](crate::ActorRef::kill) a remote actor to [`AnyLocal::kill`] there, and returns its result.
    ///
    /// Send the request even if the future is never polled. The default fails with
    /// [`UnknownMethod`](SystemError::UnknownMethod).
    fn remote_kill(&self, target: &Self::ActorId) -> BoxFuture<'static, Result<(), Self::Error>> {
        Box::pin(async { Err(SystemError::UnknownMethod { method: "kill".into() }.into()) })
    }

    /// Waits for the end of a remote actor. The default returns `NoSuchActor` at once.
    fn remote_terminated(&self, target: &Self::ActorId) -> BoxFuture<'static, Terminated> {
        Box::pin(std::future::ready(Terminated::NoSuchActor))
    }

    /// Tells a remote actor that the local actor `from` is or was linked to it.
    ///
    /// The remote system passes the signal to [`AnyLocal::link_signal`](crate::AnyLocal::link_signal). Signals must
    /// arrive in the order in which they were sent. A signal that cannot be delivered is lost. The default sends
    /// nothing: links from this system then carry exits in one direction only.
    fn remote_link(&self, target: &Self::ActorId, from: &Self::ActorId, signal: LinkSignal) {}

    /// Returns the settings of the local runtime.
    fn settings(&self) -> &Settings {
        Settings::default_ref()
    }

    /// Runs an actor's task. The default uses the current tokio runtime.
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

    /// Calls `run`, in which a worker of a pool may compute for long.
    #[doc(hidden)]
    fn compute(&self, run: &mut dyn FnMut()) {
        run();
    }

    /// Runs a task that delivers a message, or reports a dead letter or an end. A shutdown may wait for such tasks.
    #[doc(hidden)]
    fn execute_delivery(&self, task: BoxFuture<'static, ()>) -> Result<(), BoxFuture<'static, ()>> {
        self.execute(task)
    }

    /// Waits until the deadline. The default uses the clock of the current tokio runtime, and waits forever if there is
    /// none. If that runtime has ended, it waits no longer.
    fn sleep_until(&self, deadline: Instant) -> BoxFuture<'static, ()> {
        if runtime::Handle::try_current().is_err() {
            return Box::pin(std::future::pending());
        }
        Box::pin(runtime::sleep_until_or_end(deadline.into()))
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
        false
    }

    /// Reports a one-way call that could not be delivered, or failed. The default ignores it.
    fn dead_letter(&self, letter: DeadLetter) {}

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

    /// Returns this handle of a reference if no other one leads to its actor. Such a handle is [unguarded](Self::unguarded).
    #[doc(hidden)]
    fn only_way_to(&self, _id: &Self::ActorId) -> Option<&Self> {
        None
    }

    /// Returns the handle for a reference that is decoded. May replace an id that its sender must not use.
    #[doc(hidden)]
    fn for_reference(&self, _id: &mut Self::ActorId) -> Self {
        self.clone()
    }

    /// Returns the id under which the reference with this handle is encoded now, unless that is its own.
    #[doc(hidden)]
    fn encoded_id(&self, _id: &Self::ActorId) -> Option<Self::ActorId> {
        None
    }

    /// Returns `true` if the system has stopped its actors because its last handle was dropped. Errors then say so.
    #[doc(hidden)]
    fn was_dropped(&self) -> bool {
        false
    }

    /// Called when a reference to `id` is encoded on this thread, into an invocation or a reply of this system.
    fn reference_encoded(&self, id: &Self::ActorId) {}

    /// Keeps an actor alive while a reference to it exists on this node.
    ///
    /// Called for each reference to a remote actor that is made here, and for each reference that is decoded. The
    /// reference drops the result with its last clone. The default keeps nothing alive.
    fn hold(&self, id: &Self::ActorId) -> Option<Hold> {
        None
    }

    /// Returns whether the node of a remote actor is connected now. `None` if a watch cannot tell whether the actor is alive.
    #[doc(hidden)]
    fn is_connected_to(&self, id: &Self::ActorId) -> Option<bool> {
        None
    }

    /// Keeps an id known that stands for a name, while a weak reference has it.
    #[doc(hidden)]
    fn hold_name(&self, id: &Self::ActorId) -> Option<Hold> {
        None
    }
}

/// Reports a dead letter to the system, whose hook is user code.
pub(crate) fn report<S: ActorSystem>(system: &S, letter: DeadLetter) {
    let _ = catch_panic(|| system.dead_letter(letter));
}
