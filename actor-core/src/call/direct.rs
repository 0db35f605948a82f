//! Calls whose methods run on the caller's own task. A method that does not wait needs no job and no reply cell then.

use std::{any::Any, task::Poll};

use actor_wire::now_or_never;

use super::{
    enqueue::Tried,
    parts::{CallParts, Opened},
    result_to::note_result,
    spans::note_returned,
};
use crate::{
    BoxFuture, Callable, Method, Returned,
    system::{DirectCall, LocalActor, OpenCall, method::ReceiverOf},
};

/// Who takes the result of such a call.
pub(crate) trait Recipient<T> {
    /// Called just before the method begins.
    fn begin(&mut self) {}
    /// Takes the result, while the method still counts as running.
    fn receive(&mut self, result: T);
}

impl<T> Recipient<T> for Option<T> {
    #[inline(always)]
    fn receive(&mut self, result: T) {
        *self = Some(result);
    }
}

/// Runs a `fn`, if the actor is idle and the method has proved short. The arguments stay if it does not run.
#[inline(always)]
pub(crate) fn run_now<M: Method<A>, A: ?Sized + Callable>(
    actor: &dyn LocalActor<A>,
    args: &mut Option<M::Args>,
    open: OpenCall<'_>,
    recipient: &mut impl Recipient<Returned<M, A>>,
) -> Tried {
    actor.try_run(M::INFO, open, &mut |actor, context| {
        let Some(args) = args.take() else { return };
        recipient.begin();
        if let Some(result) = now_or_never(M::invoke(actor, context, args)) {
            note_returned(&result);
            recipient.receive(result);
        }
    })
}

/// What a caller and the first poll of a method pass to each other.
pub(crate) struct Exchange<Args, T> {
    pub(crate) args: Option<Args>,
    pub(crate) result: Option<T>,
    pub(crate) pending: Option<BoxFuture<'static, T>>,
}

/// Returns `true` for the methods that [`begin_now`] is for.
pub(crate) const fn may_begin_now<M: Method<A>, A: ?Sized + Callable>() -> bool {
    (M::INFO.is_async() || M::INTERLEAVES) && !M::DELEGATES
}

/// Begins an `async fn` or a method that interleaves, if the actor is free for it and the method has proved short. Returns
/// the arguments if it does not begin.
///
/// If the method does not return at once, `wait` makes the parts of a call that waits.
#[inline(always)]
pub(crate) fn begin_now<M: Method<A>, A: ?Sized + Callable, R: Recipient<Returned<M, A>>>(
    actor: &dyn LocalActor<A>,
    args: M::Args,
    opened: &mut Opened,
    recipient: &mut R,
    wait: Wait<'_, M, A, R>,
) -> Option<M::Args> {
    let exchange = Exchange { args: Some(args), result: None, pending: None };
    let mut call = Attempt::<M, A, R> { exchange, recipient, wait };
    if actor.try_begin(M::INFO, opened, &mut call) { None } else { call.exchange.args }
}

type Wait<'a, M, A, R> = &'a mut dyn FnMut(&mut R, Opened) -> (ReceiverOf<M, A>, Box<CallParts>);

struct Attempt<'a, 'b, M: Method<A>, A: ?Sized + Callable, R> {
    exchange: Exchange<M::Args, Returned<M, A>>,
    recipient: &'a mut R,
    wait: Wait<'b, M, A, R>,
}

impl<M: Method<A>, A: ?Sized + Callable, R: Recipient<Returned<M, A>>> DirectCall for Attempt<'_, '_, M, A, R> {
    fn poll_first(&mut self, poll: &mut dyn FnMut(&mut dyn Any)) -> Poll<()> {
        self.recipient.begin();
        poll(&mut self.exchange);
        let Some(result) = self.exchange.result.take() else { return Poll::Pending };
        note_result(&result, true);
        self.recipient.receive(result);
        Poll::Ready(())
    }

    #[cold]
    fn wait(&mut self, opened: &Opened) -> (Option<BoxFuture<'static, ()>>, Box<CallParts>) {
        let (receiver, parts) = (self.wait)(self.recipient, opened.clone());
        (self.exchange.pending.take().map(|method| receiver.send_later(method)), parts)
    }
}
