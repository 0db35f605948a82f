//! One piece of work for an actor.
//!
//! A queued call is a `Job`, and so is a one-way message with options. A job whose deadline has passed does not begin.
//!
//! A message without options needs no `Job`. It is a variant of an enum that the macro generates, so short arguments
//! need no allocation (`system/packed.rs`). That does not hold for messages through a protocol, or to a generic actor.

use std::{any::Any, marker::PhantomData, sync::Arc, task::Context as TaskContext};

use actor_wire::{Instant, drop_safely, now_or_never};

use super::{
    ActorCell, ActorType, AnyActor, AnyWork, Downcast, ViewOf, Work, WorkPart,
    access::{Access, TypedActor, no_state},
    delegating::{DelegatedCall, Delegating},
    mailbox::MailboxItem,
    nothing, spare,
};
use crate::{
    ActorSystem, Arguments, BoxFuture, CallScope, Callable, CancelToken, Context, DistributedActor, Local, Method,
    MethodInfo, Outcome, Protocol, ProtocolContext, SystemError,
    cell::{
        parts::{CallParts, Purpose},
        reply_cell::ReplyReceiver,
        result_to::{MethodSource, Receiver},
    },
    context::{frame::MethodKind, header::Header},
    system::{
        AnyEntry, BeginMethod,
        any_result::{BegunMethod, ResultSlot},
        instance::info_of,
        method::kind_of,
    },
};

/// An item in an actor's mailbox.
pub(crate) enum Envelope<S: ActorSystem> {
    /// A one-way message without options. Its arguments wait in a queue of the actor's own message type, in the same order.
    Message(&'static MessageInfo),
    /// Any other work.
    Job(Box<Job<S>>),
}

/// The method that a message calls.
pub(crate) struct MessageInfo {
    pub(crate) method: &'static MethodInfo,
    pub(crate) kind: MethodKind,
}

impl<S: ActorSystem> Envelope<S> {
    /// Returns the called method, or `None` for work that is not a method call.
    #[inline]
    pub(crate) fn method(&self) -> Option<&'static MethodInfo> {
        match self {
            Self::Message(message) => Some(message.method),
            Self::Job(job) => job.head.method,
        }
    }

    #[inline]
    pub(super) fn kind(&self) -> MethodKind {
        match self {
            Self::Message(message) => message.kind,
            Self::Job(job) => job.head.kind,
        }
    }

    pub(crate) fn purpose(&self) -> Purpose {
        if let Self::Job(job) = self { job.purpose() } else { Purpose::Work }
    }

    /// Returns the call that this one descends from.
    #[inline]
    pub(crate) fn parent(&self) -> Option<&CallScope> {
        self.call()?.header.parent.as_ref()
    }

    /// Returns `true` if a task of this process waits for the result.
    #[inline]
    pub(crate) fn has_local_caller(&self) -> bool {
        self.call().is_some_and(|call| call.is_local)
    }

    /// Returns `true` if the job is a call that is refused when it has waited too long.
    pub(super) fn may_be_shed(&self) -> bool {
        self.call().is_some_and(|call| call.may_be_shed)
    }

    /// Returns `false` if the job may begin although the actor runs as many calls as its concurrency allows.
    pub(crate) fn needs_place(&self) -> bool {
        if let Self::Job(job) = self { job.needs_place() } else { true }
    }

    /// Returns `true` if the caller no longer waits for the call.
    pub(crate) fn is_over(&self, now: Instant) -> bool {
        self.call().is_some_and(|call| {
            call.header.begin_deadline().is_some_and(|deadline| deadline <= now)
                || call.cancel.as_ref().is_some_and(CancelToken::is_cancelled)
        })
    }

    /// Returns the error for a call that is [over](Self::is_over) before it could begin.
    pub(super) fn given_up(&self) -> SystemError {
        self.call().map_or(SystemError::Cancelled, |call| call.header.given_up(Outcome::NotExecuted))
    }

    #[inline(always)]
    pub(super) fn call(&self) -> Option<&CallParts> {
        let Self::Job(job) = self else { return None };
        job.head.call.as_deref()
    }

    pub(crate) fn replies_to(&self, receiver: &dyn ReplyReceiver) -> bool {
        let answer = self.call().and_then(|call| call.answer.as_deref());
        answer.is_some_and(|answer| std::ptr::addr_eq(answer, receiver))
    }

    /// Takes the receiver of the result, if there is one.
    pub(super) fn take_answer(&mut self) -> Option<Arc<dyn ReplyReceiver>> {
        match self {
            Self::Message(_) => None,
            Self::Job(job) => job.head.call.as_mut()?.answer.take(),
        }
    }

    /// Drops a job that did not run, and returns what its sender has to know.
    #[cold]
    pub(super) fn refused(mut self, error: SystemError) -> Refused {
        let answer = self.take_answer();
        // The arguments are user data.
        drop_safely(self);
        Refused { error, answer }
    }
}

/// The next message of an actor of this type.
pub(super) struct NextMessage<S: ActorSystem>(pub(super) &'static ActorType<S>);

impl<S: ActorSystem> MethodSource<S> for NextMessage<S> {
    #[inline(always)]
    fn begin(&mut self, access: Access<S>, cx: &mut TaskContext<'_>) -> Option<BegunMethod<S>> {
        let Access::Alone(state) = access else { return None };
        self.0.begin_message?(state, cx)
    }
}

/// A job from the mailbox has no caller to prepare, and delivers its result itself.
impl<S: ActorSystem> MethodSource<S> for Option<Box<Job<S>>> {
    #[inline]
    fn begin(&mut self, mut access: Access<S>, cx: &mut TaskContext<'_>) -> Option<BegunMethod<S>> {
        let mut job = self.take()?;
        spare::poll_first(0, move || async move { job.work.begin(&mut access).await }, cx, &mut |_| ())
    }
}

/// A job that only invokes an `async fn`. It begins as it would on its caller's task, which saves two futures around the method.
pub(super) struct Invoking<S: ActorSystem> {
    begin: BeginMethod<S>,
    job: Box<Job<S>>,
    receiver: Receiver<S>,
}

impl<S: ActorSystem> Invoking<S> {
    /// Gives the job back as the error if it does more than invoke a method, or if that method belongs to a protocol.
    #[inline]
    pub(super) fn of(cell: &ActorCell<S>, mut job: Box<Job<S>>) -> Result<Self, Box<Job<S>>> {
        let own_method = job.head.method.filter(|method| !method.is_of_protocol());
        let Some(begin) = own_method.and_then(|method| cell.entry(method)?.begin) else {
            return Err(job);
        };
        let receiver = job.work.part(WorkPart::Receiver).and_then(<dyn Any>::downcast_mut::<Receiver<S>>);
        let Some(receiver) = receiver.map(Receiver::take) else { return Err(job) };
        Ok(Self { begin, job, receiver })
    }
}

impl<S: ActorSystem> MethodSource<S> for Invoking<S> {
    #[inline]
    fn begin(&mut self, access: Access<S>, cx: &mut TaskContext<'_>) -> Option<BegunMethod<S>> {
        let args = self.job.work.part(WorkPart::Invocation)?;
        (self.begin)(access, args, cx, &mut |result| self.receiver.take().send(result))
    }

    fn wait(&mut self, _: Option<&Header>) -> (Receiver<S>, Option<Box<CallParts>>) {
        (self.receiver.take(), None)
    }
}

/// Why a job was not accepted, and the receiver of its result.
pub(crate) struct Refused {
    pub(crate) error: SystemError,
    pub(crate) answer: Option<Arc<dyn ReplyReceiver>>,
}

impl Refused {
    /// Passes the error to the receiver of the result.
    pub(crate) fn fail(self) {
        if let Some(answer) = self.answer {
            answer.fail(self.error);
        }
    }
}

impl<S: ActorSystem> From<Box<Job<S>>> for Envelope<S> {
    fn from(job: Box<Job<S>>) -> Self {
        Self::Job(job)
    }
}

impl<S: ActorSystem> MailboxItem for Envelope<S> {
    fn has_same_condition(&self, other: &Self) -> bool {
        // A call that needs no place may begin ahead of the others.
        let key = |job: &Self| (job.method().map(MethodInfo::hash), job.needs_place());
        key(self) == key(other)
    }

    fn has_waited_for_condition(&mut self) {
        if let Self::Job(job) = self
            && let Some(call) = &mut job.head.call
        {
            call.may_be_shed = false;
        }
    }

    #[inline]
    fn is_shared(&self) -> bool {
        self.kind() == MethodKind::Shared
    }

    #[inline]
    fn is_urgent(&self) -> bool {
        self.method().is_some_and(MethodInfo::is_urgent)
    }

    #[inline]
    fn is_plain(&self) -> bool {
        match self {
            Self::Message(message) => !message.method.is_urgent(),
            Self::Job(job) => job.head.call.is_none() && !self.is_shared() && !self.is_urgent(),
        }
    }

    fn is_call(&self) -> bool {
        self.method().is_some()
    }

    fn may_be_evicted(&self) -> bool {
        self.purpose() == Purpose::Work
    }

    fn describe(&self) -> (Option<&'static MethodInfo>, Option<CallScope>) {
        (self.method(), self.parent().cloned())
    }
}

/// A piece of work that waits for its actor's turn, with the arguments of its call. Always boxed, because it is moved
/// often.
pub(crate) struct Job<S: ActorSystem, W: ?Sized = dyn AnyWork<S>> {
    pub(crate) head: JobHead,
    pub(crate) system: PhantomData<fn(&S)>,
    pub(crate) work: W,
}

/// What the mailbox knows of a job.
pub(crate) struct JobHead {
    /// `None` for work that is not a method call.
    pub(crate) method: Option<&'static MethodInfo>,
    pub(crate) kind: MethodKind,
    /// `None` for a one-way message with neither a deadline nor a trace, as most have.
    pub(crate) call: Option<Box<CallParts>>,
}

impl JobHead {
    /// Creates the head of work that is not a method call. Failures go to `answer`.
    fn of_work(kind: MethodKind, answer: Arc<dyn ReplyReceiver>) -> Self {
        Self { method: None, kind, call: Some(CallParts::of_work(answer)) }
    }
}

impl<S: ActorSystem> Job<S> {
    #[inline]
    pub(crate) fn new(head: JobHead, work: impl AnyWork<S> + 'static) -> Box<Self> {
        Box::new(Job { head, system: PhantomData, work })
    }

    /// Creates a job that invokes `M`.
    #[inline(always)]
    pub(crate) fn invoke<M: Method<A>, A: ?Sized + Callable<System = S>>(
        view: ViewOf<A>,
        args: M::Args,
        receiver: Receiver<S>,
        call: Option<Box<CallParts>>,
    ) -> Box<Self> {
        // Behind an `if const`, the compiler would still instantiate and check all that the other function needs.
        let create: fn(_, _, _, _) -> _ =
            const { if M::DELEGATES { Self::delegating::<M, A> } else { Self::invocation::<M, A> } };
        create(view, args, receiver, call)
    }

    /// Creates the job of a method that returns its own reply.
    #[inline(never)]
    fn invocation<M: Method<A>, A: ?Sized + Callable<System = S>>(
        view: ViewOf<A>,
        args: M::Args,
        receiver: Receiver<S>,
        call: Option<Box<CallParts>>,
    ) -> Box<Self> {
        let head = JobHead { method: Some(info_of!(M, A)), kind: const { kind_of::<M, A>() }, call };
        A::Context::job(view, head, Invocation::<M, _, _> { args: Some(args), receiver, method: PhantomData })
    }

    /// Creates the job of a method that returns a `Delegated` reply.
    #[inline(never)]
    fn delegating<M: Method<A>, A: ?Sized + Callable<System = S>>(
        view: ViewOf<A>,
        args: M::Args,
        receiver: Receiver<S>,
        call: Option<Box<CallParts>>,
    ) -> Box<Self> {
        let method = info_of!(M, A);
        let waiting = Some(DelegatedCall::of(method, call.as_deref()));
        let head = JobHead { method: Some(method), kind: const { kind_of::<M, A>() }, call };
        A::Context::job(view, head, Delegating::<M, _, _> { args: Some(args), receiver, waiting, method: PhantomData })
    }

    /// Creates a job that only marks a place in the mailbox. `held` is dropped when no job is left before it.
    pub(crate) fn mark(held: impl Send + Sync + 'static) -> Box<Self> {
        Self::new(JobHead::of_work(MethodKind::Sync, Arc::new(MailboxMark(held))), ()).meant_as(Purpose::Mark)
    }

    /// Creates a [mark](Self::mark) that passes when a further call of `cell` would begin. So it does not wait for the methods
    /// that interleave, and holds up no later ones.
    pub(crate) fn mark_of_turn(cell: &ActorCell<S>, held: impl Send + Sync + 'static) -> Box<Self> {
        let mut mark = Self::mark(held);
        if cell.actor_type.is_reentrant {
            mark.head.kind = MethodKind::Shared;
        }
        mark
    }

    /// Creates a job that runs an asynchronous closure. Failures go to `answer`.
    pub(crate) fn begin(
        begin: impl for<'a> FnOnce(&'a mut dyn AnyActor<S>) -> BoxFuture<'a, ()> + Send + 'static,
        answer: Arc<dyn ReplyReceiver>,
    ) -> Box<Self> {
        Self::new(JobHead::of_work(MethodKind::Async, answer), AsyncClosure(Some(begin)))
    }

    /// Creates a job like `begin`, but without a waiting caller. If it does not run, that is no dead letter.
    pub(crate) fn unattended(
        begin: impl for<'a> FnOnce(&'a mut dyn AnyActor<S>) -> BoxFuture<'a, ()> + Send + 'static,
    ) -> Box<Self> {
        Self::begin(begin, Arc::new(OnFailure(drop))).meant_as(Purpose::Hook)
    }

    pub(crate) fn purpose(&self) -> Purpose {
        self.head.call.as_ref().map_or(Purpose::Work, |call| call.purpose)
    }

    /// Returns `true` if the job counts towards its actor's concurrency.
    pub(crate) fn needs_place(&self) -> bool {
        self.head.call.as_ref().is_none_or(|call| !call.is_nested && call.purpose != Purpose::Mark)
    }

    /// Sets the purpose of a job that is not a method call.
    pub(crate) fn meant_as(mut self: Box<Self>, purpose: Purpose) -> Box<Self> {
        if let Some(call) = &mut self.head.call {
            call.purpose = purpose;
        }
        self
    }
}

impl<A: ?Sized + Callable> Local<A> {
    /// Creates a job that runs `run` on the actor. Failures go to `answer`.
    pub(crate) fn job(
        &self,
        run: impl FnOnce(&mut A, &A::Context) + Send + 'static,
        answer: Arc<dyn ReplyReceiver>,
    ) -> Box<Job<A::System>> {
        A::Context::job(self.1, JobHead::of_work(MethodKind::Sync, answer), SyncClosure(Some(run)))
    }
}

/// Stands for the caller of a job that has none. Its function is called if the job fails.
pub(crate) struct OnFailure<F>(pub(crate) F);

impl<F: Fn(SystemError) + Send + Sync> ReplyReceiver for OnFailure<F> {
    fn begin(&self) -> bool {
        true
    }

    fn fail(&self, error: SystemError) {
        self.0(error);
    }
}

/// Stands for the caller of a mark, and holds its value. It reports that it has given up, so the job is dropped at its
/// turn.
struct MailboxMark<T>(T);

impl<T: Send + Sync> ReplyReceiver for MailboxMark<T> {
    fn begin(&self) -> bool {
        false
    }

    fn fail(&self, _: SystemError) {}
}

/// The empty work of a mark.
impl<S: ActorSystem> AnyWork<S> for () {}

/// The work of a job that calls the method `M`, and sends its result to `receiver`.
struct Invocation<M, Args, S: ActorSystem> {
    args: Option<Args>,
    receiver: Receiver<S>,
    method: PhantomData<fn() -> M>,
}

impl<M: Method<A>, A: ?Sized + Callable> Work<A> for Invocation<M, M::Args, A::System> {
    #[inline]
    fn run(&mut self, actor: &mut A, context: &A::Context) {
        if const { !M::CAN_WAIT }
            && let Some(args) = self.args.take()
        {
            let result = now_or_never(M::invoke(actor, context, args));
            self.receiver.take().send(&mut ResultSlot::<M::Reply, _>(result));
        }
    }

    fn begin<'a>(&mut self, actor: &'a mut A, context: &'a A::Context) -> BoxFuture<'a, ()> {
        // In a constant, the branch that is not taken costs no compile time.
        let begin: Option<fn(_, _, _) -> _> =
            const { if M::CAN_WAIT && !M::INTERLEAVES { Some(begin_invocation::<M, A>) } else { None } };
        if let Some(begin) = begin { begin(self, actor, context) } else { nothing() }
    }

    fn share<'a>(&mut self, actor: &'a A, context: &'a A::Context) -> BoxFuture<'a, ()> {
        let share: Option<fn(_, _, _) -> _> =
            const { if M::INTERLEAVES { Some(share_invocation::<M, A>) } else { None } };
        if let Some(share) = share { share(self, actor, context) } else { nothing() }
    }

    fn part(&mut self, part: WorkPart) -> Option<&mut dyn Any> {
        match (part, &mut self.args) {
            (WorkPart::Receiver, _) => Some(&mut self.receiver),
            (WorkPart::Invocation, args) => Some(args),
            (WorkPart::Arguments, Some(args)) if !M::INTERLEAVES => {
                Some(if const { M::INFO.is_local() } { args.__tuple() } else { args })
            }
            (WorkPart::Arguments, _) => None,
        }
    }

    fn take_arguments(&mut self) -> Option<Box<dyn Any + Send>> {
        let args @ Some(_) = self.args.take() else { return None };
        Some(Box::new(args))
    }
}

/// Returns a future that runs an `async fn` with the actor to itself, and sends its result.
#[inline(always)]
fn begin_invocation<'a, M: Method<A>, A: ?Sized + Callable>(
    invocation: &mut Invocation<M, M::Args, A::System>,
    actor: &'a mut A,
    context: &'a A::Context,
) -> BoxFuture<'a, ()> {
    let Some(args) = invocation.args.take() else { return nothing() };
    let receiver = invocation.receiver.take();
    Box::pin(async move {
        let result = M::invoke(actor, context, args).await;
        receiver.send(&mut ResultSlot::<M::Reply, _>(Some(result)));
    })
}

/// Returns a future that runs a method beside others, and sends its result.
#[inline(always)]
fn share_invocation<'a, M: Method<A>, A: ?Sized + Callable>(
    invocation: &mut Invocation<M, M::Args, A::System>,
    actor: &'a A,
    context: &'a A::Context,
) -> BoxFuture<'a, ()> {
    let Some(args) = invocation.args.take() else { return nothing() };
    let method = M::invoke_shared(actor, context, args);
    let receiver = invocation.receiver.take();
    Box::pin(async move {
        let result = method.await;
        receiver.send(&mut ResultSlot::<M::Reply, _>(Some(result)));
    })
}

/// The work of `Local::job`. The closure is taken out when it runs.
struct SyncClosure<F>(Option<F>);

impl<A: ?Sized + Callable, F: FnOnce(&mut A, &A::Context) + Send> Work<A> for SyncClosure<F> {
    fn run(&mut self, actor: &mut A, context: &A::Context) {
        if let Some(run) = self.0.take() {
            run(actor, context);
        }
    }
}

/// The work of `Job::begin`. The closure is taken out when it begins.
struct AsyncClosure<F>(Option<F>);

impl<S: ActorSystem, F> AnyWork<S> for AsyncClosure<F>
where
    F: for<'a> FnOnce(&'a mut dyn AnyActor<S>) -> BoxFuture<'a, ()> + Send,
{
    fn begin<'a>(&mut self, access: &'a mut Access<S>) -> BoxFuture<'a, ()> {
        match (self.0.take(), access) {
            (Some(begin), Access::Alone(state)) => begin(state.actor()),
            _ => nothing(),
        }
    }
}

/// Work for an actor of type `A`.
struct OnActor<A, W>(W, PhantomData<fn(&A)>);

impl<A: Callable<Context = Context<A>> + 'static, W: Work<A>> AnyWork<A::System> for OnActor<A, W> {
    fn run(&mut self, actor: &mut dyn AnyActor<A::System>) {
        let (actor, context) = TypedActor::<A>::open(actor);
        self.0.run(actor, context);
    }

    fn begin<'a>(&mut self, access: &'a mut Access<A::System>) -> BoxFuture<'a, ()> {
        match access {
            Access::Alone(state) => {
                let (actor, context) = TypedActor::<A>::open(state.actor());
                self.0.begin(actor, context)
            }
            Access::Shared(state) => {
                let (actor, context) = state.open::<A>();
                self.0.share(actor, context)
            }
        }
    }

    fn part(&mut self, part: WorkPart) -> Option<&mut dyn Any> {
        self.0.part(part)
    }

    fn take_arguments(&mut self) -> Option<Box<dyn Any + Send>> {
        self.0.take_arguments()
    }
}

#[allow(private_interfaces, private_bounds, reason = "only this crate uses the items")]
impl<A: Callable<Context = Self> + 'static> Downcast<A> for Context<A> {
    #[inline(always)]
    fn open(_: ViewOf<A>, actor: &mut dyn AnyActor<A::System>) -> (&mut A, &Self) {
        TypedActor::<A>::open(actor)
    }

    #[inline(always)]
    fn job(_: ViewOf<A>, head: JobHead, work: impl Work<A> + 'static) -> Box<Job<A::System>> {
        Box::new(Job { head, system: PhantomData, work: OnActor::<A, _>(work, PhantomData) })
    }

    #[inline(always)]
    fn put_message(actor: &mut dyn AnyActor<A::System>, message: &mut Option<A::Message>) {
        TypedActor::<A>::of(actor).first = message.take();
    }
}

#[allow(private_interfaces, private_bounds, reason = "only this crate uses the items")]
impl<P: ?Sized + Callable<Context = Self>> Downcast<P> for ProtocolContext {
    #[inline]
    fn open(view: ViewOf<P>, actor: &mut dyn AnyActor<P::System>) -> (&mut P, &Self) {
        let Some(view) = view else { no_state() };
        (view().open)(actor)
    }

    fn job(view: ViewOf<P>, head: JobHead, work: impl Work<P> + 'static) -> Box<Job<P::System>> {
        let Some(view) = view else { no_state() };
        (view().job)(head, Box::new(work))
    }

    /// A protocol has no type of messages.
    fn put_message(_: &mut dyn AnyActor<P::System>, _: &mut Option<P::Message>) {}
}

/// Returns the job of a protocol for an actor that implements it. `entry` finds the actor's methods.
pub(super) fn protocol_job<A: DistributedActor, P: ?Sized + Protocol<A>>(
    mut head: JobHead,
    mut work: Box<dyn Work<P>>,
    entry: fn(&MethodInfo) -> Option<&'static AnyEntry<A::System>>,
) -> Box<Job<A::System>> {
    // A trait object cannot be shared between threads, so such a method runs on the actor's own type.
    if const { A::HAS_REENTRANT_PROTOCOL }
        && let Some(shared_job) = head.method.and_then(|method| entry(method)?.shared_job)
        && let Some(mut args) = work.take_arguments()
        && let Some(receiver) = work.part(WorkPart::Receiver)
        && let Some(job) = shared_job(&mut *args, receiver, &mut head.call)
    {
        return job;
    }
    Context::<A>::job(None, head, Through(work))
}

/// The work of a job for a protocol's implementation.
struct Through<P: ?Sized + Callable>(Box<dyn Work<P>>);

impl<A: DistributedActor, P: ?Sized + Protocol<A>> Work<A> for Through<P> {
    fn run(&mut self, actor: &mut A, context: &Context<A>) {
        self.0.run(P::of(actor), context);
    }

    fn begin<'a>(&mut self, actor: &'a mut A, context: &'a Context<A>) -> BoxFuture<'a, ()> {
        self.0.begin(P::of(actor), context)
    }

    fn part(&mut self, part: WorkPart) -> Option<&mut dyn Any> {
        self.0.part(part)
    }

    fn take_arguments(&mut self) -> Option<Box<dyn Any + Send>> {
        self.0.take_arguments()
    }
}
