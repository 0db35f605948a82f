//! One piece of work for an actor.

use std::{any::Any, marker::PhantomData, sync::Arc, time::Instant};

use actor_wire::{drop_safely, now_or_never};

use super::{delegating::Delegating, mailbox::MailboxItem};
use crate::{
    ActorSystem, BoxFuture, CallScope, Callable, CancelToken, Context, DistributedActor, Entry, Method, MethodInfo,
    Protocol, SystemError,
    call::{
        parts::{CallParts, Purpose},
        reply_cell::ReplyReceiver,
        result_to::Receiver,
    },
    system::{self, Envelope, Job, JobKind, Message, Open, Refused, Work, WorkPart, any_result::ResultSlot},
};

impl<A: ?Sized + Callable> Envelope<A> {
    /// Returns the called method, or `None` for work that is not a method call.
    #[inline]
    pub(crate) fn method(&self) -> Option<&'static MethodInfo> {
        match self {
            Self::Message(message) => Some(message.method()),
            Self::Job(job) => job.method,
        }
    }

    /// Returns `true` for a one-way message with neither a deadline nor a trace, unless it is a job for an `async fn`.
    #[inline]
    pub(super) fn is_message(&self) -> bool {
        match self {
            Self::Message(_) => true,
            Self::Job(job) => job.call.is_none() && job.kind == JobKind::Now,
        }
    }

    pub(crate) fn purpose(&self) -> Purpose {
        match self {
            Self::Message(_) => Purpose::Work,
            Self::Job(job) => job.call.as_ref().map_or(Purpose::Work, |call| call.purpose),
        }
    }

    /// Returns the call that this one descends from.
    #[inline]
    pub(crate) fn parent(&self) -> Option<&CallScope> {
        match self {
            Self::Message(_) => None,
            Self::Job(job) => job.call.as_ref()?.parent.as_ref(),
        }
    }

    /// Returns `true` if the caller no longer waits for the call.
    pub(crate) fn is_over(&self, now: Instant) -> bool {
        let Self::Job(job) = self else { return false };
        job.call.as_ref().is_some_and(|call| {
            call.deadline.is_some_and(|deadline| deadline <= now)
                || call.cancel.as_ref().is_some_and(CancelToken::is_cancelled)
        })
    }

    /// Takes the receiver of the result, if there is one.
    pub(super) fn take_answer(&mut self) -> Option<Arc<dyn ReplyReceiver>> {
        match self {
            Self::Message(_) => None,
            Self::Job(job) => job.call.as_mut()?.answer.take(),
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

    /// Returns the job, or puts the message into one.
    pub(crate) fn into_job(self) -> Box<Job<A>> {
        match self {
            Self::Message(message) => message.open(IntoJob),
            Self::Job(job) => job,
        }
    }

    /// Counts another full mailbox that redirects this. Returns the new count.
    pub(crate) fn redirected(self) -> (Self, u8) {
        let mut job = self.into_job();
        let call = job.call.get_or_insert_default();
        call.redirects = call.redirects.saturating_add(1);
        let redirects = call.redirects;
        (Self::Job(job), redirects)
    }
}

impl Refused {
    /// Passes the error to the receiver of the result.
    pub(super) fn fail(self) {
        if let Some(answer) = self.answer {
            answer.fail(self.error);
        }
    }
}

impl<A: ?Sized + Callable> From<Box<Job<A>>> for Envelope<A> {
    fn from(job: Box<Job<A>>) -> Self {
        Self::Job(job)
    }
}

impl<A: ?Sized + Callable> Job<A> {
    #[inline]
    pub(crate) fn new(
        method: Option<&'static MethodInfo>,
        kind: JobKind,
        call: Option<Box<CallParts>>,
        work: impl Work<A> + 'static,
    ) -> Box<Self> {
        Box::new(Job { method, kind, call, actor: PhantomData, work })
    }

    /// Creates a job that invokes `M`.
    #[inline]
    pub(crate) fn invoke<M: Method<A>>(
        args: M::Args,
        receiver: Receiver<A::System>,
        call: Option<Box<CallParts>>,
    ) -> Box<Self> {
        let method = Some(M::INFO);
        if const { M::DELEGATES } {
            let work = Delegating::<M, _, _>::new(args, receiver, M::INFO, call.as_deref());
            return Job::new(method, JobKind::Async, call, work);
        }
        let kind = match (M::INTERLEAVES, M::INFO.is_async()) {
            (true, _) => JobKind::Shared,
            (false, true) => JobKind::Async,
            (false, false) => JobKind::Now,
        };
        let work = Invocation::<M, _, _> { args: Some(args), receiver, method: PhantomData };
        Job::new(method, kind, call, work)
    }

    /// Creates a job that runs `run` on the actor. Failures go to `answer`.
    pub(crate) fn run(
        run: impl FnOnce(&mut A, &A::Context) + Send + 'static,
        answer: Arc<dyn ReplyReceiver>,
    ) -> Box<Self> {
        let call = Some(CallParts::of_work(answer));
        Job::new(None, JobKind::Now, call, Now(Some(run)))
    }

    /// Sets what a job is for that is not a method call.
    pub(crate) fn meant_as(mut self: Box<Self>, purpose: Purpose) -> Box<Self> {
        if let Some(call) = &mut self.call {
            call.purpose = purpose;
        }
        self
    }

    /// Creates a job that runs an asynchronous closure. Failures go to `answer`.
    pub(crate) fn begin(
        begin: impl for<'a> FnOnce(&'a mut A, &'a A::Context) -> BoxFuture<'a, ()> + Send + 'static,
        answer: Arc<dyn ReplyReceiver>,
    ) -> Box<Self> {
        let call = Some(CallParts::of_work(answer));
        Job::new(None, JobKind::Async, call, Later(Some(begin)))
    }
}

impl<A: ?Sized + Callable> MailboxItem for Envelope<A> {
    #[inline]
    fn is_shared(&self) -> bool {
        matches!(self, Self::Job(job) if job.kind == JobKind::Shared)
    }

    #[inline]
    fn is_urgent(&self) -> bool {
        self.method().is_some_and(MethodInfo::is_urgent)
    }

    #[inline]
    fn is_plain(&self) -> bool {
        match self {
            Self::Message(message) => !message.method().is_urgent(),
            Self::Job(job) => job.call.is_none() && !self.is_shared() && !self.is_urgent(),
        }
    }

    fn describe(&self) -> (Option<&'static MethodInfo>, Option<CallScope>) {
        (self.method(), self.parent().cloned())
    }
}

/// Opens a message by putting it into a job.
struct IntoJob;

impl<A: ?Sized + Callable> Open<A> for IntoJob {
    type Output = Box<Job<A>>;

    fn with<M: system::OneWay<A>>(self, args: M::Args) -> Box<Job<A>> {
        M::job(args)
    }
}

#[allow(private_interfaces, reason = "only this crate uses the items")]
impl<M: Method<A>, A: ?Sized + Callable> system::OneWay<A> for M {
    type Args = M::Args;
    const INFO: &'static MethodInfo = M::INFO;

    #[inline(always)]
    fn invoke<'a>(actor: &'a mut A, context: &'a A::Context, args: M::Args) -> impl Future + Send + 'a {
        <M as Method<A>>::invoke(actor, context, args)
    }

    fn job(args: M::Args) -> Box<Job<A>> {
        Job::invoke::<M>(args, Receiver::OneWay, None)
    }
}

struct Invocation<M, Args, S: ActorSystem> {
    args: Option<Args>,
    receiver: Receiver<S>,
    method: PhantomData<fn() -> M>,
}

impl<M: Method<A>, A: ?Sized + Callable> Work<A> for Invocation<M, M::Args, A::System> {
    #[inline]
    fn run(&mut self, actor: &mut A, context: &A::Context) {
        if const { !M::INFO.is_async() }
            && let Some(args) = self.args.take()
        {
            let result = now_or_never(M::invoke(actor, context, args));
            self.receiver.take().send(&mut ResultSlot::<M::Reply, _>(result));
        }
    }

    fn begin<'a>(&mut self, actor: &'a mut A, context: &'a A::Context) -> BoxFuture<'a, ()> {
        if const { M::INFO.is_async() && !M::INTERLEAVES }
            && let Some(args) = self.args.take()
        {
            let receiver = self.receiver.take();
            return Box::pin(async move {
                let result = M::invoke(actor, context, args).await;
                receiver.send(&mut ResultSlot::<M::Reply, _>(Some(result)));
            });
        }
        Box::pin(std::future::ready(()))
    }

    fn share<'a>(&mut self, actor: &'a A, context: &'a A::Context) -> BoxFuture<'a, ()> {
        if const { M::INTERLEAVES }
            && let Some(args) = self.args.take()
        {
            let (method, receiver) = (M::invoke_shared(actor, context, args), self.receiver.take());
            return Box::pin(async move {
                let result = method.await;
                receiver.send(&mut ResultSlot::<M::Reply, _>(Some(result)));
            });
        }
        Box::pin(std::future::ready(()))
    }

    fn part(&mut self, part: WorkPart) -> Option<&mut dyn Any> {
        match (part, &mut self.args) {
            (WorkPart::Receiver, _) => Some(&mut self.receiver),
            (WorkPart::Arguments, Some(args)) if !M::INTERLEAVES => Some(args),
            (WorkPart::Arguments, _) => None,
        }
    }

    fn take_arguments(&mut self) -> Option<Box<dyn Any + Send>> {
        let args @ Some(_) = self.args.take() else { return None };
        Some(Box::new(args))
    }
}

struct Now<F>(Option<F>);

impl<A: ?Sized + Callable, F: FnOnce(&mut A, &A::Context) + Send> Work<A> for Now<F> {
    fn run(&mut self, actor: &mut A, context: &A::Context) {
        if let Some(run) = self.0.take() {
            run(actor, context);
        }
    }
}

struct Later<F>(Option<F>);

impl<A: ?Sized + Callable, F> Work<A> for Later<F>
where
    F: for<'a> FnOnce(&'a mut A, &'a A::Context) -> BoxFuture<'a, ()> + Send,
{
    fn begin<'a>(&mut self, actor: &'a mut A, context: &'a A::Context) -> BoxFuture<'a, ()> {
        match self.0.take() {
            Some(begin) => begin(actor, context),
            None => Box::pin(std::future::ready(())),
        }
    }
}

impl<A: ?Sized + Callable> Job<A> {
    /// Returns the job of a protocol as a job of an actor that implements it.
    pub(super) fn through<B: DistributedActor>(mut self: Box<Self>, entry: FindEntry<B>) -> Box<Job<B>>
    where
        A: Protocol<B>,
    {
        let (method, kind, call) = (self.method, self.kind, self.call.take());
        // A trait object cannot be shared between threads, so such a method runs on the actor's own type.
        if const { B::HAS_REENTRANT_PROTOCOL }
            && let Some(shared_job) = method.and_then(|method| entry(method)?.shared_job)
            && let Some(mut args) = self.work.take_arguments()
            && let Some(mut job) =
                self.work.part(WorkPart::Receiver).and_then(|receiver| shared_job(&mut *args, receiver))
        {
            job.call = call;
            return job;
        }
        Job::new(method, kind, call, Through(self))
    }
}

type FindEntry<A> = fn(&MethodInfo) -> Option<&'static Entry<A>>;

/// Returns the work as the actor's mailbox holds it.
pub(super) fn of_actor<A: DistributedActor, P: ?Sized + Protocol<A>>(
    envelope: Envelope<P>,
    entry: FindEntry<A>,
) -> Envelope<A> {
    match envelope {
        Envelope::Message(never) => match never {},
        Envelope::Job(job) => job.through(entry).into(),
    }
}

/// The work of a job for a protocol's implementation.
struct Through<P: ?Sized + Callable>(Box<Job<P>>);

impl<A: DistributedActor, P: ?Sized + Protocol<A>> Work<A> for Through<P> {
    fn run(&mut self, actor: &mut A, context: &Context<A>) {
        self.0.work.run(P::of(actor), context);
    }

    fn begin<'a>(&mut self, actor: &'a mut A, context: &'a Context<A>) -> BoxFuture<'a, ()> {
        self.0.work.begin(P::of(actor), context)
    }

    fn part(&mut self, part: WorkPart) -> Option<&mut dyn Any> {
        self.0.work.part(part)
    }

    fn take_arguments(&mut self) -> Option<Box<dyn Any + Send>> {
        self.0.work.take_arguments()
    }
}
