//! Takes the calls of a reference through its interceptors.

use std::{
    future::poll_fn,
    mem,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, Waker, ready},
};

use actor_core::{
    __intercept::{Attempt, InterceptedCall, Interceptors, Observer, Repeats, Step},
    ActorId, Code, ErrorType, Header, Inherited, MethodInfo, SystemError,
};
use tracing::Instrument as _;

use crate::{
    client::{
        forwarder::may_wait,
        here::run_here,
        request::{KeptArguments, Request},
        send::{Reply, Replying, Sending, count_failed_call, failed},
    },
    intercept::{
        passage::{Order, Passage},
        queues::{GateKey, LAST_GATE},
    },
    node::{Inner, Node},
    runtime::runtime_has_ended,
};

/// A call in the interceptors of its reference. `T` is the result of an attempt, and `F` its future.
pub(crate) struct LeavingCall<T, F, S> {
    passage: Passage,
    /// Makes one attempt, with the header that the interceptors have made.
    send: S,
    code_of: CodeOf<T>,
    running: Option<(F, Observer)>,
    /// The result of the latest attempt that has had one.
    result: Option<T>,
    /// The method under which a failure has to be counted. An attempt counts itself, so this is `None` after the first.
    uncounted: Option<&'static MethodInfo>,
}

/// Returns the code of a result that is the method's own error.
type CodeOf<T> = fn(&T, &Arc<Inner>, &InterceptedCall) -> Option<Code>;

/// Sends a request through the interceptors of its reference.
#[inline(never)]
pub(crate) fn send(node: Node, interceptors: Arc<Interceptors>, request: Request) -> Replying {
    let inner = &node.inner;
    if let Err(error) = request.arguments.check(request.method.name()) {
        return failed(error);
    }
    let mut request = request.keep();
    // Each run is a call of its own for the node, and for its statistics.
    request.is_attempt = false;
    request.is_intercepted = true;
    let Request { target, method, types, is_one_way, .. } = request;
    let header = mem::take(&mut request.header);
    let order = order_of(inner, &interceptors, &request);
    let (others, bytes) = inner.intercepting.leaving.length(&order.key);
    if !may_wait(&inner.limits, others, bytes + order.bytes) {
        let what = "too many calls wait in the interceptors of their reference (see `Limits::calls_waiting_max`)";
        return failed(SystemError::Overloaded { what: what.into() });
    }
    let described = InterceptedCall {
        interceptors,
        method,
        types,
        target,
        directory: inner.clone(),
        arguments_length: request.arguments.body.length(),
        repeats: repeats_of(&request),
    };
    let mut passage = Passage::new(inner, described, header, Some(order));
    passage.is_one_way = is_one_way;
    if is_one_way {
        passage.count();
    }
    let counted = (!is_one_way).then_some(method);
    // A message may outlast the last reference to its entity or service.
    let name = inner.extensions.route(&target).and_then(|route| route.hold(inner, &target));
    let send = move |header| {
        let _known = &name;
        attempt(&node, &request, header)
    };
    Box::pin(LeavingCall::of(passage, send, code_of, counted).run())
}

/// Returns the queue of a request. Each reference has its own, so that its interceptors can call the same actor through another.
fn order_of(inner: &Inner, interceptors: &Arc<Interceptors>, request: &Request<KeptArguments>) -> Order {
    let keeps_order = inner.extensions.route(&request.target).is_none_or(|route| route.keeps_order(&request.target));
    Order {
        key: GateKey { actor: request.target, callers: Arc::as_ptr(interceptors).addr(), gate: LAST_GATE },
        waits: keeps_order && !request.method.is_urgent(),
        bytes: request.arguments.body.length() as u64,
    }
}

fn repeats_of(request: &Request<KeptArguments>) -> Repeats {
    if request.has_streams() {
        Repeats::Never
    } else if request.method.is_idempotent() {
        Repeats::Always
    } else {
        Repeats::UnlessExecuted
    }
}

/// Sends a copy of a request. Unlike other requests, it may be for an actor of this node.
fn attempt(node: &Node, request: &Request<KeptArguments>, header: Header) -> Sending {
    let inner = &node.inner;
    let target = request.target;
    let request = Request { header, ..request.copy_for(target) };
    if target.node() == inner.id && inner.extensions.route(&target).is_none() {
        return Sending::Later(run_here(inner, inner.local(&target), request));
    }
    node.send(request, Waker::noop())
}

fn code_of(reply: &Reply, inner: &Arc<Inner>, call: &InterceptedCall) -> Option<Code> {
    let is_json = false;
    reply.thrown(inner, call.method, call.types, is_json).map(ErrorType::code)
}

impl<T, F, S> LeavingCall<T, F, S>
where
    T: Send + 'static,
    F: Future<Output = Result<T, SystemError>> + Unpin + Send + 'static,
    S: FnMut(Header) -> F + Send + 'static,
{
    /// Prepares a request of the node that stands for a call, and keeps no order.
    pub(crate) fn unordered(inner: &Arc<Inner>, call: InterceptedCall, header: Header, send: S) -> Box<Self> {
        Self::of(Passage::new(inner, call, header, None), send, |_, _, _| None, None)
    }

    /// Returns a box, because the call is large, and may move to a task.
    #[inline]
    fn of(passage: Passage, send: S, code_of: CodeOf<T>, uncounted: Option<&'static MethodInfo>) -> Box<Self> {
        Box::new(Self { passage, send, code_of, running: None, result: None, uncounted })
    }

    /// Returns the result of the call.
    pub(crate) async fn run(mut self: Box<Self>) -> Result<T, SystemError> {
        let inner = self.passage.inner.clone();
        let until_in_line = poll_fn(|cx| match self.poll(cx) {
            Poll::Pending if self.passage.is_in_line() => Poll::Ready(None),
            polled => polled.map(Some),
        });
        let result = inner.runtimes.with_runtime(until_in_line).await;
        match result {
            Some(result) => result,
            None => Box::pin(self.finish_in_task(inner)).await,
        }
    }

    /// Later calls wait for this one. So it must go on even while its caller does not poll it, as in a buffered stream.
    async fn finish_in_task(mut self: Box<Self>, inner: Arc<Inner>) -> Result<T, SystemError> {
        let inherited = Inherited::current();
        let rest = poll_fn(move |cx| {
            let mut polled = Poll::Pending;
            match &inherited {
                Some(inherited) => inherited.enter(&mut || polled = self.poll(cx)),
                None => polled = self.poll(cx),
            }
            polled
        });
        // The task may have sent the call before it was dropped.
        let lost = || Err(runtime_has_ended().after_execution());
        inner.run_hook(rest.in_current_span()).await.unwrap_or_else(lost)
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Result<T, SystemError>> {
        self.poll_attempt(cx);
        loop {
            match ready!(self.passage.poll(cx)) {
                Step::Begin(attempt) => {
                    self.begin(attempt, cx);
                    if self.running.is_some() {
                        return Poll::Pending;
                    }
                }
                // A call that an interceptor repeats has lost its place.
                Step::Refused(_) => self.passage.leave_line(),
                Step::Abandoned => self.running = None,
                Step::Finished(None) => return Poll::Ready(self.result.take().ok_or(SystemError::Cancelled)),
                Step::Finished(Some(error)) => {
                    if let Some(method) = self.uncounted {
                        count_failed_call(&self.passage.inner, method, self.passage.header(), &error);
                    }
                    return Poll::Ready(Err(Arc::unwrap_or_clone(error)));
                }
            }
        }
    }

    fn begin(&mut self, attempt: Attempt, cx: &mut Context<'_>) {
        match attempt.header() {
            Ok(header) => {
                // The first poll gives the request its place on the connection or in the mailbox, and a local method its span.
                let _entered = attempt.span.as_deref().map(tracing::Span::enter);
                self.uncounted = None;
                self.running = Some(((self.send)(header), attempt.observer));
                self.poll_attempt(cx);
            }
            Err(error) => attempt.observer.failed(&error),
        }
        self.passage.leave_line();
    }

    /// Polls the running attempt, and reports its end to the interceptors.
    fn poll_attempt(&mut self, cx: &mut Context<'_>) {
        let Some((sending, _)) = &mut self.running else { return };
        let Poll::Ready(result) = Pin::new(sending).poll(cx) else { return };
        let Some((_, observer)) = self.running.take() else { return };
        match result {
            Ok(result) => {
                let thrown = (self.code_of)(&result, &self.passage.inner, observer.call());
                observer.replied(thrown);
                self.result = Some(result);
            }
            Err(error) => observer.failed(&error),
        }
    }
}

impl Inner {
    /// Returns a future that waits until the calls to this actor have left, which are now in the interceptors of references.
    /// Returns `None` if there are none.
    pub(crate) fn calls_left(&self, actor: ActorId) -> Option<impl Future<Output = ()> + use<>> {
        self.intercepting.leaving.passed(actor..=actor)
    }
}
