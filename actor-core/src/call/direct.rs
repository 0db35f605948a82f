//! Calls whose methods run on the caller's own task. A method that does not wait needs no job and no reply cell then.

use std::{any::Any, task::Poll};

use actor_wire::now_or_never;

use super::{
    enqueue::Tried,
    parts::{CallParts, Opened},
    result_to::{BegunMethod, Receiver, note_result},
    spans::note_thrown,
};
use crate::{
    ActorSystem, BoxFuture, Callable, Method, Reply,
    system::{
        DirectCall, LocalActor, OpenCall,
        any_result::{AnyResult, ResultSlot},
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

/// What a caller and the first poll of a method pass to each other.
pub(crate) struct Exchange<Args, R: Reply<S::Requirement>, S: ActorSystem> {
    pub(crate) args: Option<Args>,
    pub(crate) result: ResultSlot<R, S>,
    pub(crate) pending: Option<BegunMethod<S>>,
}

/// Returns `true` for the methods that an [`Attempt`] is for.
pub(crate) const fn may_begin_now<M: Method<A>, A: ?Sized + Callable>() -> bool {
    (M::INFO.is_async() || M::INTERLEAVES) && !M::DELEGATES
}

/// An attempt to begin an `async fn`, or a method that interleaves.
pub(crate) struct Attempt<'a, Args, R: Reply<S::Requirement>, S: ActorSystem> {
    pub(crate) exchange: &'a mut Exchange<Args, R, S>,
    pub(crate) recipient: &'a mut dyn Recipient<S>,
    /// `Pending` if the recipient has to wait.
    pub(crate) polled: Poll<()>,
}

impl<Args: 'static, R: Reply<S::Requirement>, S: ActorSystem> DirectCall for Attempt<'_, Args, R, S> {
    fn poll_first(&mut self, poll: &mut dyn FnMut(&mut dyn Any)) -> Poll<()> {
        self.recipient.begin();
        poll(self.exchange);
        let result @ ResultSlot(Some(_)) = &mut self.exchange.result else { return Poll::Pending };
        note_result(result.thrown(), true);
        self.recipient.receive(result);
        Poll::Ready(())
    }

    #[cold]
    fn wait(&mut self, opened: &Opened) -> (Option<BoxFuture<'static, ()>>, Box<CallParts>) {
        self.polled = Poll::Pending;
        wait(self.recipient, self.exchange.pending.take(), opened)
    }
}

fn wait<S: ActorSystem>(
    recipient: &mut dyn Recipient<S>,
    method: Option<BegunMethod<S>>,
    opened: &Opened,
) -> (Option<BoxFuture<'static, ()>>, Box<CallParts>) {
    let (receiver, parts) = recipient.wait(opened.clone());
    (method.map(|method| receiver.send_later(method)), parts)
}
