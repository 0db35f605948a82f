//! Calls whose methods run on the caller's own task. A method that does not wait needs no job and no reply cell then.

use std::{
    any::Any,
    task::{Context, Poll, Waker},
};

use actor_wire::now_or_never;

use super::{
    enqueue::Tried,
    parts::{CallParts, Opened},
    result_to::{Receiver, note_result},
    spans::note_thrown,
};
use crate::{
    ActorSystem, BoxFuture, Callable, Method,
    cell::spare,
    system::{
        BeginMethod, DirectCall, LocalActor, OpenCall,
        any_result::{AnyResult, BegunMethod, ResultSlot},
    },
};

/// The caller of such a method.
pub(crate) trait Recipient<S: ActorSystem> {
    /// Called just before the method begins.
    fn begin(&mut self) {}
    /// Sees the result, while the method still counts as running. It may leave the result where it is.
    fn receive(&mut self, _: &mut dyn AnyResult<S>) {}
    /// Prepares to wait for a method that has not returned at once. Returns where its result goes.
    fn wait(&mut self, opened: Opened) -> (Receiver<S>, Box<CallParts>);
}

/// The caller of a `fn`, who finds the result in its place.
pub(crate) struct InPlace;

impl<S: ActorSystem> Recipient<S> for InPlace {
    fn wait(&mut self, _: Opened) -> (Receiver<S>, Box<CallParts>) {
        (Receiver::OneWay, Box::default())
    }
}

/// Runs a `fn`, if the actor is idle and the method has proved short. The arguments stay if it does not run.
#[inline(always)]
pub(crate) fn run_now<M: Method<A>, A: ?Sized + Callable>(
    actor: &dyn LocalActor<A>,
    args: &mut Option<M::Args>,
    result: &mut ResultSlot<M::Reply, A::System>,
    open: OpenCall<'_>,
    recipient: &mut (impl Recipient<A::System> + ?Sized),
) -> Tried {
    actor.try_run(M::INFO, open, &mut |actor, context| {
        let Some(args) = args.take() else { return };
        recipient.begin();
        result.0 = now_or_never(M::invoke(actor, context, args));
        note_thrown(result.thrown());
        recipient.receive(result);
    })
}

/// Returns `true` for the methods that an [`Attempt`] is for.
pub(crate) const fn may_begin_now<M: Method<A>, A: ?Sized + Callable>() -> bool {
    (M::INFO.is_async() || M::INTERLEAVES) && !M::DELEGATES
}

/// An attempt to begin an `async fn`, or a method that interleaves.
pub(crate) struct Attempt<'a, S: ActorSystem> {
    /// An `Option` of the arguments.
    pub(crate) args: &'a mut dyn Any,
    pub(crate) result: &'a mut dyn AnyResult<S>,
    pub(crate) recipient: &'a mut dyn Recipient<S>,
    /// The method, if it is pending after its first poll.
    pub(crate) pending: Option<BegunMethod<S>>,
    /// `Pending` if the recipient has to wait.
    pub(crate) polled: Poll<()>,
}

impl<S: ActorSystem> DirectCall<S> for Attempt<'_, S> {
    fn poll_first(&mut self, begin: BeginMethod<S>, access: &mut dyn Any) -> Poll<()> {
        self.recipient.begin();
        let Some(mut method) = begin(access, self.args) else { return Poll::Pending };
        let polled = method.future.poll_method(&mut Context::from_waker(Waker::noop()), &mut |result| {
            note_result(result.thrown(), true);
            self.recipient.receive(result);
            self.result.take_from(result);
        });
        match polled {
            Poll::Ready(()) => spare::keep_future(method.key, method.future),
            Poll::Pending => self.pending = Some(method),
        }
        polled
    }

    fn wait(&mut self, opened: &Opened) -> (Option<BoxFuture<'static, ()>>, Box<CallParts>) {
        self.polled = Poll::Pending;
        let (receiver, parts) = self.recipient.wait(opened.clone());
        (self.pending.take().map(|method| receiver.send_later(method)), parts)
    }
}
