//! What callers and systems need of an actor in this process. `cell/` implements it.

use std::{
    any::{Any, TypeId},
    ops::Deref,
    sync::{Arc, MutexGuard, OnceLock},
    task::{Poll, Waker},
    time::Duration,
};

use super::{Envelope, Job, any_result::BegunMethod};
use crate::{
    ActorState, ActorSystem, AnyLocal, BoxFuture, Callable, CancelToken, IncomingCall, MethodInfo, MethodTypes,
    Presence, SystemError, Terminated, WeakAnyLocal,
    call::{
        enqueue::{EnqueueMode, Stop, Tried, WhenFull},
        parts::{CallParts, Opened},
        reply_cell::ReplyReceiver,
        scope::Named,
    },
    cell::mailbox::LongRun,
    lifecycle::end_listeners::{EndListeners, LinkState},
};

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
    fn try_begin(&self, method: &'static MethodInfo, opened: &mut Opened, call: &mut dyn DirectCall<A::System>)
    -> bool;

    /// Queues `job`, or starts it.
    fn enqueue(&self, job: Envelope<A>, mode: EnqueueMode) -> Enqueued<A::System>;

    /// Queues a one-way message. No method runs before this returns. An error says why the message was not accepted.
    fn send(&self, message: Envelope<A>, full: WhenFull) -> Option<Box<SystemError>>;

    /// Queues a job regardless of the mailbox's capacity. The actor itself has requested each of these jobs, which
    /// limits their number.
    fn notify(&self, job: Box<Job<A>>);
}

/// A call whose method begins on the caller's own task.
pub(crate) trait DirectCall<S: ActorSystem> {
    /// Begins the method with the call's arguments, and polls it. Delivers the result if there is one then.
    fn poll_first(&mut self, begin: BeginMethod<S>, access: &mut dyn Any) -> Poll<()>;
    /// Prepares the caller to wait. Returns the rest of the method, unless it has panicked, and the parts of the call.
    fn wait(&mut self, opened: &Opened) -> (Option<BoxFuture<'static, ()>>, Box<CallParts>);
}

/// Returns the future of a method. Takes an `Access` to the state and the arguments, each out of an `Option`.
pub(crate) type BeginMethod<S> = fn(access: &mut dyn Any, args: &mut dyn Any) -> Option<BegunMethod<S>>;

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
