//! Calls whose methods run on the caller's own task. A method that does not wait needs no job and no reply cell then.

use std::{any::Any, task::Context};

use actor_wire::now_or_never;

use super::{
    parts::CallParts,
    result_to::{MethodSource, Receiver, note_result},
};
use crate::{
    ActorSystem, Callable, Method,
    cell::{AnyActor, Downcast, ViewOf, access::Access},
    context::header::Header,
    system::{
        BeginMethod,
        any_result::{AnyResult, BegunMethod, ResultSlot},
        spans::note_thrown,
    },
};

/// The caller of a method that runs on the caller's own task.
pub(crate) trait Recipient<S: ActorSystem> {
    /// Called just before the method begins.
    fn begin(&mut self) {}
    /// Sees the result, while the method still counts as running. It may leave the result where it is.
    fn receive(&mut self, _: &mut dyn AnyResult<S>) {}
    /// Prepares to wait for a method that has not returned at once. Returns where its result goes.
    fn wait(&mut self, header: Header) -> (Receiver<S>, Box<CallParts>);
}

/// The caller of a `fn`, which reads the result from the call's own slot. A `fn` never waits, so `wait` is not called.
pub(crate) struct InPlace;

impl<S: ActorSystem> Recipient<S> for InPlace {
    fn wait(&mut self, _: Header) -> (Receiver<S>, Box<CallParts>) {
        (Receiver::OneWay, Box::default())
    }
}

/// Runs a `fn` for its caller.
#[inline(always)]
pub(crate) fn run_method<M: Method<A>, A: ?Sized + Callable>(
    view: ViewOf<A>,
    actor: &mut dyn AnyActor<A::System>,
    args: &mut Option<M::Args>,
    result: &mut ResultSlot<M::Reply, A::System>,
    recipient: &mut (impl Recipient<A::System> + ?Sized),
) {
    let (actor, context) = A::Context::open(view, actor);
    let Some(args) = args.take() else { return };
    recipient.begin();
    result.0 = now_or_never(M::invoke(actor, context, args));
    note_thrown(result.thrown());
    recipient.receive(result);
}

/// Returns `true` if a caller may try to begin the method on its own task, with an `Attempt`. That is for methods that
/// can wait or interleave, unless they delegate their reply.
pub(crate) const fn may_begin_now<M: Method<A>, A: ?Sized + Callable>() -> bool {
    (M::CAN_WAIT || M::INTERLEAVES) && !M::DELEGATES
}

/// An attempt to begin an `async fn`, or a method that interleaves.
pub(crate) struct Attempt<'a, S: ActorSystem> {
    pub(crate) begin: BeginMethod<S>,
    /// An `Option` of the arguments.
    pub(crate) args: &'a mut dyn Any,
    pub(crate) result: &'a mut dyn AnyResult<S>,
    pub(crate) recipient: &'a mut dyn Recipient<S>,
    pub(crate) header: &'a mut Header,
    pub(crate) begun: Begun,
}

/// How far a method has come in an `Attempt`.
#[derive(Clone, Copy)]
pub(crate) enum Begun {
    Returned,
    /// The recipient [waits](Recipient::wait) for the result.
    Replies,
    /// The caller has to poll the method: see `call/polling.rs`. This is the number of its call.
    WithCaller(u64),
}

impl<S: ActorSystem> MethodSource<S> for Attempt<'_, S> {
    #[inline(always)]
    fn begin(&mut self, access: Access<S>, cx: &mut Context<'_>) -> Option<BegunMethod<S>> {
        self.recipient.begin();
        (self.begin)(access, self.args, cx, &mut |result| {
            let has_caller = true;
            note_result(result.thrown(), has_caller);
            self.recipient.receive(result);
            self.result.take_from(result);
        })
    }

    fn wait(&mut self, header: Option<&Header>) -> (Receiver<S>, Option<Box<CallParts>>) {
        self.begun = Begun::Replies;
        let (receiver, parts) = self.recipient.wait(header.cloned().unwrap_or_default());
        (receiver, Some(parts))
    }
}
