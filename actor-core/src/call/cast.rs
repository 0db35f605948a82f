//! One-way messages: calls without a reply.

use std::{
    borrow::Borrow,
    fmt, mem,
    pin::{Pin, pin},
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    task::{Context as TaskContext, Poll, ready},
    time::Duration,
};

use actor_wire::{FOR_EVER, Instant, now_or_never, system_error};
use tracing::Span;

use super::overdue::limit_message;
use crate::{
    ActorSystem, BoxFuture, Call, Callable, DeadLetter, FailureOf, Method, MethodInfo, NetworkError, Outcome,
    RemoteCall, SystemError, Target,
    call::{CallOptions, CallStage, begun_already, has_budget, record, refused},
    cell::{
        ActorCell, Job, Refused, Ticket,
        enqueue::{EnqueueMode, WhenFull},
        parts::CallParts,
        result_to::Receiver,
    },
    context::frame::{in_method, note_effect},
    scheduler::deadline::Expiry,
    system::{
        RemoteNotes, instance::info_of, internals, local_method::not_encoded, method::types_of, report, spans::in_span,
    },
};

/// A one-way message: a future that completes when the message is accepted.
///
/// The method never runs within this future. If it fails later, it becomes a dead letter.
///
/// It waits while the actor's mailbox is full, without a time limit unless [`Call::timeout`] sets one. There is one
/// exception: **inside a method of an actor it never waits**, because the receiver may itself be waiting for the
/// sender. A full mailbox accepts such messages beyond its length, up to
/// [`Settings::mailbox_excess_max`](crate::Settings::mailbox_excess_max) more. Actors that message each other therefore
/// cannot block each other, and messages from outside wait until the actors have caught up. The node logs a
/// mailbox that holds eight times its limit.
///
/// The queue for another node takes no such excess. If it is full, the message of a method fails with
/// [`Overloaded`](SystemError::Overloaded).
///
/// # Cancel safety
/// If the future is dropped before it completes, the message may not have been sent.
#[must_use = "a cast does nothing until it is awaited"]
pub struct Cast<'a, M: Method<A>, A: ?Sized + Callable> {
    target: &'a Target<A>,
    /// `None` after the first poll.
    args: Option<M::Args>,
    options: CallOptions,
    /// Set while the message waits. Boxed, because few messages do.
    stage: Option<Box<CastStage<'a, A>>>,
}

enum CastStage<'a, A: ?Sized + Callable> {
    Waiting(WaitingCast<'a, A>),
    Remote(BoxFuture<'a, Result<(), FailureOf<A>>>),
    /// The result is known, but the task yields before it returns it.
    Over(Result<(), FailureOf<A>>),
}

/// A message that waits for room in the mailbox.
struct WaitingCast<'a, A: ?Sized + Callable> {
    target: &'a Target<A>,
    ticket: Ticket<A::System>,
    deadline: Option<Instant>,
    timeout: Duration,
    expiry: Expiry,
    /// `true` once the message has room. Until then, dropping the cast removes it from the mailbox.
    admitted: bool,
}

impl<'a, M: Method<A>, A: ?Sized + Callable> Call<'a, M, A> {
    /// Turns the call into a one-way message.
    ///
    /// The message has no reply, and no deadline unless [`timeout`](Self::timeout) sets one. It starts a new chain of
    /// calls.
    ///
    /// The returned future waits for room in the actor's mailbox. Inside a method of an actor it never waits: see
    /// [`Cast`]. It fails with [`SystemError::Cancelled`] if this call [was polled](Self#after-the-first-poll).
    ///
    #[doc = include_str!("../examples/cast.md")]
    #[doc(alias("backpressure", "tell"))]
    #[cfg_attr(not(debug_assertions), inline(always))]
    pub fn cast(self) -> Cast<'a, M, A> {
        let Self { target, args, options, stage, .. } = self;
        if !matches!(stage, CallStage::New) {
            return Cast { target, args: None, options, stage: over(Err(begun_already(info_of!(M, A)).into())) };
        }
        Cast { target, args, options, stage: None }
    }

    /// Sends the call as a one-way message, without waiting.
    ///
    /// Works in any function, even while a lock is held: no method runs before this returns.
    ///
    /// `Ok` means that the message was accepted. If it fails later, it becomes a dead letter.
    ///
    /// # Errors
    /// [`SystemError::Overloaded`] if the actor's mailbox is full. A full mailbox still accepts the message in two cases:
    ///
    /// - The sender is a method of an actor: see [`Cast`].
    /// - The receiver is supervised, is an entity, has a dispatcher, or was spawned with `local_only`. Even then, a pool refuses
    ///   the message, and an actor with an [`Overflow`](crate::Overflow) policy applies that policy.
    ///
    /// A message to another node is refused if too much waits for the connection.
    ///
    /// [`SystemError::Cancelled`] if this call [was polled](Self#after-the-first-poll).
    ///
    /// The first refusal of an actor logs a warning. A local actor with an
    /// [`unbounded_mailbox`](crate::SpawnOptions::unbounded_mailbox) refuses nothing.
    ///
    #[doc = include_str!("../examples/send.md")]
    #[doc(alias("try_send", "fire_and_forget"))]
    #[cfg_attr(not(debug_assertions), inline(always))]
    pub fn send(self) -> Result<(), FailureOf<A>> {
        let Self { target, args: Some(args), mut options, stage: CallStage::New, .. } = self else {
            return Err(begun_already(info_of!(M, A)).into());
        };
        send::<M, A>(target, args, &mut options)
    }
}

/// Nothing in it is structurally pinned.
impl<M: Method<A>, A: ?Sized + Callable> Unpin for Cast<'_, M, A> {}

impl<M: Method<A>, A: ?Sized + Callable> Future for Cast<'_, M, A> {
    type Output = Result<(), FailureOf<A>>;

    #[inline]
    fn poll(mut self: Pin<&mut Self>, cx: &mut TaskContext<'_>) -> Poll<Self::Output> {
        let Self { target, args, options, stage } = &mut *self;
        let Some(args) = args.take() else { return poll_waiting(stage, cx) };
        let has_budget = has_budget(cx);
        let started = if in_method() {
            match send::<M, A>(target, args, options) {
                Ok(()) => None,
                failed => over(failed),
            }
        } else {
            start::<M, A>(target, args, options)
        };
        // A task without budget has sent its message, too, but yields before it returns the result.
        match started {
            None if has_budget => return Poll::Ready(Ok(())),
            None => *stage = over(Ok(())),
            started => *stage = started,
        }
        if has_budget { poll_waiting(stage, cx) } else { Poll::Pending }
    }
}

/// What is left to do after the first poll of a cast. `None` if the message was accepted.
type Unfinished<'a, A> = Option<Box<CastStage<'a, A>>>;

/// Returns the stage of a cast whose result is known.
#[cold]
fn over<'a, A: ?Sized + Callable>(result: Result<(), FailureOf<A>>) -> Unfinished<'a, A> {
    Some(Box::new(CastStage::Over(result)))
}

/// Polls a cast whose first poll has left something to do.
#[inline(never)]
fn poll_waiting<A: ?Sized + Callable>(
    stage: &mut Unfinished<'_, A>,
    cx: &mut TaskContext<'_>,
) -> Poll<Result<(), FailureOf<A>>> {
    #[allow(clippy::panic, reason = "what every future does that is polled after its end")]
    let result = match stage.as_deref_mut() {
        Some(CastStage::Waiting(waiting)) => ready!(waiting.poll(cx)).map_err(Into::into),
        Some(CastStage::Remote(future)) => ready!(future.as_mut().poll(cx)),
        Some(CastStage::Over(result)) => mem::replace(result, Ok(())),
        None => panic!("a cast was polled after it had ended"),
    };
    *stage = None;
    Poll::Ready(result)
}

/// Handles the first poll of a cast outside of methods.
fn start<'a, M: Method<A>, A: ?Sized + Callable>(
    target: &'a Target<A>,
    args: M::Args,
    options: &mut CallOptions,
) -> Unfinished<'a, A> {
    if const { M::INFO.is_local() } && !target.is_resident() {
        return over(Err(refused(target, info_of!(M, A))));
    }
    let Some(local) = target.as_local() else {
        if const { M::INFO.is_local() } {
            not_encoded();
        }
        return match RemoteMessage::of::<M, A>(target, args, options) {
            Ok(message) => Some(Box::new(CastStage::Remote(message.cast(target.system(), target.id())))),
            Err(error) => over(Err(error)),
        };
    };
    local.0.note_call(info_of!(M, A));
    let mut deadline = None;
    let mut timeout = FOR_EVER;
    // Most messages without options need no job. `send_message` has then queued the message, and `?` returns.
    let job = if options.is_bare(local.0.system.settings()) {
        local.send_message::<M>(args, WhenFull::Fail)?
    } else {
        let header = match options.open_one_way(target.system()) {
            Ok(header) => header,
            Err(error) => return over(Err(error.into())),
        };
        deadline = header.deadline;
        timeout = header.timeout;
        Job::invoke::<M, A>(local.1, args, Receiver::OneWay, CallParts::of_message(header))
    };
    match local.0.enqueue(job, EnqueueMode::QUEUED) {
        Ok(Some(ticket)) if !ticket.has_room => {
            let waiting = WaitingCast { target, ticket, deadline, timeout, expiry: Expiry::Unset, admitted: false };
            Some(Box::new(CastStage::Waiting(waiting)))
        }
        Ok(_) => None,
        Err(refused) => over(Err(refused.error.into())),
    }
}

/// Sends a message without waiting.
///
/// Inlined into the sender's own code. The compiler then sees that most messages have no options, and leaves out the code
/// for them.
#[inline(always)]
fn send<M: Method<A>, A: ?Sized + Callable>(
    target: &Target<A>,
    args: M::Args,
    options: &mut CallOptions,
) -> Result<(), FailureOf<A>> {
    note_effect();
    if const { M::INFO.is_local() } && !target.is_resident() {
        return Err(refused(target, info_of!(M, A)));
    }
    match target.as_local() {
        Some(local) if options.is_bare(local.0.system.settings()) => {
            local.0.note_call(info_of!(M, A));
            match local.send_message::<M>(args, when_full()) {
                None => Ok(()),
                Some(job) => queue(&local.0, job),
            }
        }
        _ => send_job::<M, A>(target, args, mem::take(options)),
    }
}

/// Sends a message that has options, or goes to another node.
#[inline(never)]
fn send_job<M: Method<A>, A: ?Sized + Callable>(
    target: &Target<A>,
    args: M::Args,
    mut options: CallOptions,
) -> Result<(), FailureOf<A>> {
    let Some(local) = target.as_local() else {
        if const { M::INFO.is_local() } {
            not_encoded();
        }
        let _runtime = target.enter_runtime();
        return RemoteMessage::of::<M, A>(target, args, &mut options)?.send(
            target.system(),
            target.id(),
            target.notes(),
        );
    };
    match open_message(&local.0, target.system(), info_of!(M, A), options) {
        Ok(parts) => queue(&local.0, Job::invoke::<M, A>(local.1, args, Receiver::OneWay, parts)),
        Err(error) => Err(error),
    }
}

/// Counts a message to a local actor, and returns what its job needs of the options.
#[inline(never)]
fn open_message<S: ActorSystem>(
    cell: &ActorCell<S>,
    system: &S,
    method: &'static MethodInfo,
    options: CallOptions,
) -> Result<Option<Box<CallParts>>, S::Error> {
    cell.note_call(method);
    Ok(CallParts::of_message(options.open_one_way(system)?))
}

/// Queues the job of a message without waiting. Warns at the actor's first refusal for lack of room.
#[inline(never)]
fn queue<S: ActorSystem>(cell: &ActorCell<S>, message: Box<Job<S>>) -> Result<(), S::Error> {
    let Err(Refused { error, .. }) = cell.enqueue(message, EnqueueMode { inline: false, full: when_full() }) else {
        return Ok(());
    };
    if matches!(error, SystemError::Overloaded { .. }) && cell.note_refusal() {
        warn_of_refusal(&format_args!("`{}` ({})", (cell.actor_type.name)(), cell.id), &error);
    }
    Err(error.into())
}

/// Logs that a message was refused. The result of `send` is often ignored, so the loss would go unnoticed.
#[cold]
fn warn_of_refusal(actor: &dyn fmt::Display, error: &SystemError) {
    let (message, cure) = if in_method() {
        ("a method's message", "no message waits for room within a method, so await a call instead")
    } else {
        ("`send`", "`cast().await` waits for room")
    };
    tracing::warn!(
        target: "distributed_actor",
        "{message} to actor {actor} was refused, and further refusals are not logged: {error}; {cure}"
    );
}

/// Returns what happens to a message that cannot wait.
#[inline]
fn when_full() -> WhenFull {
    if in_method() { WhenFull::Exceed } else { WhenFull::Fail }
}

impl<A: ?Sized + Callable> WaitingCast<'_, A> {
    /// Waits until the mailbox has room for the message. Withdraws the message if its deadline passes first.
    fn poll(&mut self, cx: &mut TaskContext<'_>) -> Poll<Result<(), SystemError>> {
        let Some(local) = self.target.as_local() else { return Poll::Ready(Ok(())) };
        if self.ticket.poll_admitted(&local.0, cx.waker()).is_ready() {
            self.admitted = true;
            return Poll::Ready(Ok(()));
        }
        let Some(deadline) = self.deadline else { return Poll::Pending };
        ready!(self.expiry.poll(self.target.system(), deadline, cx));
        if self.ticket.withdraw(&local.0) {
            return Poll::Ready(Err(SystemError::Deadline { after: self.timeout, outcome: Outcome::NotExecuted }));
        }
        // The message was admitted just as its deadline passed.
        self.admitted = true;
        Poll::Ready(Ok(()))
    }
}

impl<A: ?Sized + Callable> Drop for WaitingCast<'_, A> {
    fn drop(&mut self) {
        if !self.admitted
            && let Some(local) = self.target.as_local()
        {
            self.ticket.withdraw(&local.0);
        }
    }
}

/// An encoded message to a remote actor.
struct RemoteMessage<S: ActorSystem> {
    method: &'static MethodInfo,
    encoder: S::Encoder,
    call: RemoteCall,
    span: Option<Span>,
    /// The arguments keep alive the actors that they refer to.
    args: Option<Box<dyn Send>>,
}

impl<S: ActorSystem> RemoteMessage<S> {
    fn of<M: Method<A>, A: ?Sized + Callable<System = S>>(
        target: &Target<A>,
        args: M::Args,
        options: &mut CallOptions,
    ) -> Result<Self, S::Error> {
        let method = info_of!(M, A);
        let span = options.span(target.system().settings(), method, target.id());
        let mut header = options.open_one_way(target.system())?;
        target.callee().add_options(&mut header);
        let call = RemoteCall::of(header, Some(types_of::<A, M>()));
        let encoder = record::<M, A>(target, &args)?;
        let args = if mem::needs_drop::<M::Args>() { Some(Box::new(args) as _) } else { None };
        Ok(Self { method, encoder, call, span, args })
    }

    /// Waits until the message is handed over.
    fn cast<'a>(self, system: impl Borrow<S> + Send + 'a, id: &S::ActorId) -> BoxFuture<'a, Result<(), S::Error>> {
        let Self { method, encoder, call, span, args } = self;
        let id = id.clone();
        let sending = Box::pin(async move {
            let _args = args;
            let system = system.borrow();
            let timeout = call.timeout;
            limit_message(system, timeout, pin!(system.remote_call_void(&id, method, encoder, call))).await
        });
        if let Some(span) = span { in_span(sending, span) } else { sending }
    }

    /// Sends without waiting. A message that cannot leave at once waits in the system's own queue, which has a limit. If
    /// it fails there, it becomes a dead letter.
    fn send(self, system: &S, id: &S::ActorId, notes: Option<&OnceLock<Arc<RemoteNotes>>>) -> Result<(), S::Error> {
        let method = self.method;
        // A message that waits needs a handle of its own, which must not keep the system running. An actor of a guest
        // can be reached only through the handle that its reference has.
        let handle: S = match internals::only_way_to(system, id) {
            Some(only_way) => only_way.clone(),
            None => system.unguarded(),
        };
        let mut sending = self.cast(handle, id);
        if let Some(sent) = now_or_never(sending.as_mut()) {
            // Only the first refusal is logged. `notes` remembers that there was one.
            if let Err(error @ SystemError::Overloaded { .. }) = sent.as_ref().map_err(system_error)
                && notes.is_some_and(|notes| !notes.get_or_init(Arc::default).has_refused.swap(true, Relaxed))
            {
                warn_of_refusal(&format_args!("`{}` ({id})", method.actor()), &error);
            }
            return sent;
        }
        let has_result = Arc::new(AtomicBool::new(false));
        let message =
            WaitingMessage { sender: system.unguarded(), receiver: id.clone(), method, has_result: has_result.clone() };
        if let Err(_task) = internals::execute_delivery(system, Box::pin(message.wait(sending))) {
            has_result.store(true, Relaxed);
            return Err(SystemError::ShuttingDown.into());
        }
        Ok(())
    }
}

/// A message that `send` has accepted, and that has not left yet. It becomes a dead letter if it is dropped with its runtime.
///
/// The system may have taken it just before that. So its outcome is `Unknown`, and the system may report it, too.
struct WaitingMessage<S: ActorSystem> {
    sender: S,
    receiver: S::ActorId,
    method: &'static MethodInfo,
    /// Set once the message has left, or its failure is reported.
    has_result: Arc<AtomicBool>,
}

impl<S: ActorSystem> WaitingMessage<S> {
    async fn wait(self, sending: BoxFuture<'static, Result<(), S::Error>>) {
        let sent = sending.await;
        self.has_result.store(true, Relaxed);
        if let Err(error) = sent {
            self.report(system_error(&error));
        }
    }

    fn report(&self, error: SystemError) {
        report(&self.sender, DeadLetter::new(self.receiver.to_string(), self.method.name(), error));
    }
}

impl<S: ActorSystem> Drop for WaitingMessage<S> {
    fn drop(&mut self) {
        if !self.has_result.load(Relaxed) {
            let why = "the task that sends the message was dropped, as when `main` returns; await `shutdown` first";
            self.report(SystemError::Network(NetworkError::without_node(why)));
        }
    }
}

impl<M: Method<A>, A: ?Sized + Callable> fmt::Debug for Cast<'_, M, A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cast").field("method", &info_of!(M, A).name()).finish_non_exhaustive()
    }
}
