//! Calls whose reply comes from another actor, or from a task.

use std::{
    any::Any,
    future::poll_fn,
    marker::PhantomData,
    sync::Arc,
    task::{Context, Poll},
};

use actor_wire::drop_safely;
use tracing::Span;

use super::{Work, WorkPart, nothing};
use crate::{
    Arguments, BoxFuture, CallScope, Callable, CancelToken, DeclaredOf, Delegated, Method, MethodInfo, OnceReply,
    Outcome, Reply, SystemError,
    cell::{enqueue::panicked, parts::CallParts, reply_cell::ReplyReceiver, result_to::Receiver},
    context::{
        frame::{MethodFrame, within},
        header::Header,
        method_ending::{Caller, DelegatedReply, MethodEnding, ReplyLimit},
    },
    system::{any_result::ResultSlot, delegated::ReplySource, spans::JobSpans},
};

/// The work of a method that delegates its reply.
pub(super) struct Delegating<M, Args, To> {
    pub(super) args: Option<Args>,
    pub(super) receiver: To,
    pub(super) waiting: Option<DelegatedCall>,
    pub(super) method: PhantomData<fn() -> M>,
}

impl<M: Method<A>, A: ?Sized + Callable> Work<A> for Delegating<M, M::Args, Receiver<A::System>> {
    fn begin<'a>(&mut self, actor: &'a mut A, context: &'a A::Context) -> BoxFuture<'a, ()> {
        if const { !M::INTERLEAVES }
            && let (Some(args), Some(waiting)) = (self.args.take(), self.waiting.take())
        {
            let method = async move { M::delegate(actor, context, args).await };
            return Box::pin(reply_to::<M, A>(method, self.receiver.take(), waiting));
        }
        nothing()
    }

    fn share<'a>(&mut self, actor: &'a A, context: &'a A::Context) -> BoxFuture<'a, ()> {
        if const { M::INTERLEAVES }
            && let (Some(args), Some(waiting)) = (self.args.take(), self.waiting.take())
        {
            return Box::pin(reply_to::<M, A>(M::delegate_shared(actor, context, args), self.receiver.take(), waiting));
        }
        nothing()
    }

    fn part(&mut self, part: WorkPart) -> Option<&mut dyn Any> {
        match (part, &mut self.args) {
            (WorkPart::Receiver, _) => Some(&mut self.receiver),
            (WorkPart::Arguments, Some(args)) if !M::INTERLEAVES => {
                // The arguments of a `#[local]` method are a wrapper around the tuple.
                Some(if const { M::INFO.is_local() } { args.__tuple() } else { args })
            }
            (WorkPart::Arguments | WorkPart::Invocation, _) => None,
        }
    }

    fn take_arguments(&mut self) -> Option<Box<dyn Any + Send>> {
        Some(Box::new(Some(self.args.take()?)))
    }
}

/// Runs the method, and passes its reply on. Ends as soon as the actor is no longer needed for that.
async fn reply_to<M: Method<A>, A: ?Sized + Callable>(
    method: impl Future<Output = Delegated<DeclaredOf<M, A>>>,
    receiver: Receiver<A::System>,
    mut waiting: DelegatedCall,
) {
    // The actor stores the reply of a call that takes effect once, so it has to wait for that reply itself.
    let is_stored = waiting.once.is_some();
    let send = move |reply| receiver.send(&mut ResultSlot::<M::Reply, _>(Some(M::Reply::split(reply))));
    let (reply, is_cancellable) = match method.await.0 {
        ReplySource::Ready(reply) => return send(reply),
        ReplySource::Later { reply, is_cancellable } => (reply, is_cancellable),
    };
    waiting.owes_reply = true;
    waiting.spans = JobSpans::of_running(waiting.span_of_caller.take());
    let scope = CallScope::current();
    // The actor does not wait, so the other actor may call it without a deadlock.
    waiting.scope = if is_stored { scope.clone() } else { scope.as_ref().map(CallScope::beside) };
    waiting.is_cancellable = is_cancellable;
    let mut rest: BoxFuture<'static, ()> = Box::pin(async move { waiting.finish(reply, send).await });
    if is_stored {
        return rest.await;
    }
    // The first poll sends the call to the other actor, so that calls keep their order.
    let is_over = poll_fn(|cx| Poll::Ready(rest.as_mut().poll(cx).is_ready())).await;
    if !is_over && let Some(scope) = scope {
        scope.run_beside_actor(rest);
    }
}

/// A call that waits for its reply without its actor. If this is dropped early, the call fails.
pub(super) struct DelegatedCall {
    method: &'static MethodInfo,
    scope: Option<CallScope>,
    /// `None` for a one-way message.
    answer: Option<Arc<dyn ReplyReceiver>>,
    /// Set if the actor has to wait for the reply, because it stores it.
    once: Option<Arc<OnceReply>>,
    /// Cancelled when the caller gives up.
    cancel: Option<CancelToken>,
    caller: Caller,
    /// `true` if the reply ends with its caller, whatever the method does.
    is_cancellable: bool,
    times: Header,
    span_of_caller: Option<Span>,
    /// Set once the method has returned. They keep the call's span open until the reply.
    spans: Option<Box<JobSpans>>,
    /// `true` once the method has returned without a reply. Until then, its job reports failures.
    owes_reply: bool,
}

impl DelegatedCall {
    pub(super) fn of(method: &'static MethodInfo, call: Option<&CallParts>) -> Self {
        let answer = call.and_then(|call| call.answer.clone());
        let cancel = call.and_then(|call| call.cancel.clone());
        let once = call.and_then(|call| call.once.clone());
        let times = call.map(|call| call.header.times()).unwrap_or_default();
        let span_of_caller = call.and_then(|call| call.span.as_deref()).cloned();
        let caller = call.map_or(Caller::Absent, CallParts::caller);
        Self {
            method,
            scope: None,
            answer,
            once,
            cancel,
            caller,
            is_cancellable: false,
            times,
            span_of_caller,
            spans: None,
            owes_reply: false,
        }
    }

    /// Returns `true` if the reply has to be dropped. Otherwise the task is woken when it may have to be.
    fn poll_limit(&self, limit: &mut Option<Box<dyn ReplyLimit>>, cx: &mut Context<'_>) -> bool {
        let Some(scope) = &self.scope else { return false };
        let ending = scope.0.ending;
        let has_caller_left = || self.cancel.as_ref().is_some_and(|cancel| cancel.poll(cx.waker()));
        let ends_with_caller =
            ending == MethodEnding::Cancellable || (ending == MethodEnding::Default && self.is_cancellable);
        if ends_with_caller && has_caller_left() {
            return true;
        }
        // A reply that is stored is a part of its method, which is watched itself.
        if limit.is_none() && self.once.is_none() && (self.caller != Caller::Local || has_caller_left()) {
            let Self { method, caller, .. } = *self;
            let cancel = self.cancel.clone();
            *limit = scope.limit_reply(DelegatedReply { method, ending, caller, cancel, times: self.times.clone() });
        }
        limit.as_mut().is_some_and(|limit| limit.poll(cx).is_ready())
    }

    /// Awaits the delegated reply, and passes it to `done`. Fails the call if the reply fails, panics or hangs.
    async fn finish<T>(mut self, mut reply: BoxFuture<'static, Result<T, SystemError>>, done: impl FnOnce(T)) {
        // `reply` is polled as a part of the call, which passes its deadline, trace and metadata on.
        let frame = MethodFrame::from(self.scope.clone());
        let this = &self;
        let mut pending = reply.as_mut();
        let mut limit = None;
        let result = poll_fn(move |cx| {
            if this.poll_limit(&mut limit, cx) {
                return Poll::Ready(Err(this.times.given_up(Outcome::Unknown)));
            }
            let of_reply = limit.as_ref().and_then(|limit| limit.reply_waker(cx.waker()));
            let cx = &mut Context::from_waker(of_reply.as_ref().unwrap_or(cx.waker()));
            let mut polled = Poll::Pending;
            match frame.catch(None, || this.in_spans(&mut || polled = pending.as_mut().poll(cx))) {
                Ok(()) => polled,
                Err(message) => Poll::Ready(Err(panicked(this.method.name(), message))),
            }
        })
        .await;
        drop_safely(reply);
        match (result, self.once.take()) {
            (Ok(reply), _) => {
                self.owes_reply = false;
                let mut delivery = Some((done, reply));
                let deliver = &mut || {
                    if let Some((done, reply)) = delivery.take() {
                        done(reply);
                    }
                };
                // The frame knows which calls an error in the reply is about.
                let mut frame = MethodFrame::from(self.scope.clone());
                frame.method = Some(self.method);
                within(&mut frame, || self.in_spans(deliver));
            }
            (Err(error), Some(once)) => {
                self.owes_reply = false;
                self.note_failure(&error);
                once.record_failure(error);
            }
            (Err(error), None) => self.fail(error),
        }
    }

    fn in_spans(&self, run: &mut dyn FnMut()) {
        match &self.spans {
            Some(spans) => spans.run(run),
            None => run(),
        }
    }

    fn note_failure(&self, error: &SystemError) {
        if let Some(spans) = &self.spans {
            spans.note_failure(error);
        }
    }

    /// Reports the failure if a reply is still owed: to the caller, or as a dead letter for a one-way message.
    fn fail(&mut self, error: SystemError) {
        if !std::mem::take(&mut self.owes_reply) {
            return;
        }
        self.note_failure(&error);
        match (self.answer.take(), &self.scope) {
            (Some(answer), _) => answer.fail(error),
            (None, Some(scope)) => scope.dead_letter(self.method, error),
            (None, None) => {}
        }
    }
}

impl Drop for DelegatedCall {
    fn drop(&mut self) {
        self.fail(SystemError::ActorStopped { outcome: Outcome::Unknown });
    }
}
