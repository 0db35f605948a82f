//! The steps of a call, from its first poll to its result. None of them knows the method's types.

use std::{
    pin::Pin,
    task::{Context, Poll, ready},
};

use actor_wire::system_error;
use tracing::Span;

use super::{CallOptions, CallStage, overdue::limit_call, polling::PollingCall, queued::QueuedCall};
use crate::{
    ActorSystem, CallSide, ErrorType, InvocationEncoder, MethodInfo, Outcome, OwnError, SystemError, SystemFailure,
    call::remote_wait::keep_wait,
    cell::{
        ActorCell,
        any_call::{AnyCall, MethodFacts, SentArguments},
        direct::{Begun, InPlace, Recipient},
        enqueue::{EnqueueMode, Tried},
        parts::CallParts,
        pending_reply::PendingReply,
        result_to::Receiver,
    },
    context::{
        follow_up::{mark_follow_up, note_reply},
        frame::{has_frame, note_effect, with_open_scope},
        header::Header,
        nested_calls::note_unexecuted,
        wait_recording::record_remote_wait,
    },
    streams::sending::SentStreams,
    system::{
        any_result::{AnyResult, Awaited, AwaitedResult},
        encoding::record_with_streams,
        spans::{mark_current, mark_failed, note_refusal, span_of_caller},
        target::Callee,
    },
    wake_later,
};

/// What a poll has to do.
#[derive(Clone, Copy)]
pub(super) enum Step {
    /// Begin the call.
    Start,
    /// Begin the call. Its task has to yield, so the next poll returns the result.
    StartAndYield,
    /// Queue the call of a `fn` that could not run at once.
    Queue,
    /// Look for the result.
    Wait,
}

/// Whether the start of a call tries to run a local `fn` on the caller's task.
#[derive(Clone, Copy)]
enum StartMode {
    MayRunNow,
    /// That was tried already.
    QueueOnly,
}

/// A call during one poll.
pub(super) struct Progress<'a, 'poll, S: ActorSystem> {
    pub(super) call: &'poll mut dyn AnyCall<S>,
    pub(super) method: &'static MethodFacts,
    pub(super) info: &'static MethodInfo,
    pub(super) callee: Callee<'a, S>,
    pub(super) options: &'poll mut CallOptions,
    pub(super) stage: &'poll mut CallStage,
    pub(super) reply: &'poll mut Option<Awaited<'a, S>>,
}

/// `Ok` means that the method's value, or its own error, is in the place for the result.
type Ended<S> = Poll<Result<(), <S as ActorSystem>::Error>>;

impl<'a, S: ActorSystem> Progress<'a, '_, S> {
    #[inline]
    pub(super) fn advance(&mut self, step: Step, cx: &mut Context<'_>) -> Ended<S> {
        if has_frame() { self.advance_nested(step, cx) } else { self.take_step(step, cx) }
    }

    /// Advances a call of a method, which has to know what its calls have done.
    #[inline(never)]
    fn advance_nested(&mut self, step: Step, cx: &mut Context<'_>) -> Ended<S> {
        let ended = self.take_step(step, cx);
        let is_unexecuted = matches!(&ended, Poll::Ready(Err(error)) if error.outcome() == Outcome::NotExecuted);
        match (step, is_unexecuted) {
            (Step::Wait, true) => with_open_scope(|scope| scope.nested_calls().remove_effect()),
            (Step::Wait, false) | (_, true) => {}
            (_, false) => note_effect(),
        }
        if let Poll::Ready(Ok(())) = ended {
            note_reply(self.callee.id);
        }
        ended
    }

    #[inline(always)]
    fn take_step(&mut self, step: Step, cx: &mut Context<'_>) -> Ended<S> {
        match step {
            Step::Start => self.start(StartMode::MayRunNow, cx),
            Step::StartAndYield => self.start_and_yield(cx),
            Step::Queue => self.start(StartMode::QueueOnly, cx),
            Step::Wait => self.poll_waiting(cx),
        }
    }

    /// Begins the call: sends it to another node, runs a short `fn` at once, or goes on with `queue`.
    fn start(&mut self, mode: StartMode, cx: &mut Context<'_>) -> Ended<S> {
        if self.reply.is_some() {
            return self.poll_waiting(cx);
        }
        let Some(actor) = self.callee.local() else { return self.remote(cx) };
        if matches!(mode, StartMode::MayRunNow) && !self.method.can_wait {
            let Self { call, options, method, info, .. } = self;
            let open = &mut || options.open_local(actor, info, method.parameters);
            match actor.try_run(info, options.passes_nothing_on(), open, &mut |actor| call.run(actor, &mut InPlace)) {
                Tried::Ran => return self.returned(),
                Tried::Refused(error) | Tried::Panicked(error) => return self.failed(error.into()),
                Tried::NotNow => {}
            }
        }
        self.queue(actor, cx)
    }

    /// Begins the call for a task that has used up its budget. A result that is there at once is kept for the next poll.
    #[cold]
    fn start_and_yield(&mut self, cx: &mut Context<'_>) -> Ended<S> {
        let ended = ready!(self.start(StartMode::MayRunNow, cx));
        *self.stage = CallStage::Over;
        let result = ended.map(|()| self.call.result().boxed());
        *self.reply = Some(Box::pin(KnownResult(Some(result))));
        Poll::Pending
    }

    /// Makes the header of a local call, and tries to begin its method on this task. Otherwise goes on with `enqueue`.
    #[inline]
    fn queue(&mut self, actor: &'a ActorCell<S>, cx: &mut Context<'_>) -> Ended<S> {
        actor.note_call(self.info);
        let mut header = match self.options.open_local(actor, self.info, self.method.parameters) {
            Ok(header) => header,
            Err(error) => return self.failed(error.into()),
        };
        mark_follow_up(&mut header, self.callee.id);
        if self.method.may_begin_now && !actor.mailbox.has_backlog() {
            let caller = &mut LocalCaller { actor, method: self.info, reply: self.reply };
            match actor.try_begin(self.info, self.call, &mut header, caller, Some(cx.waker())) {
                Some(Begun::Returned) => return self.returned(),
                Some(Begun::Replies) => return self.poll_waiting(cx),
                Some(Begun::WithCaller(number)) => {
                    *self.reply = Some(Box::pin(PollingCall::new(actor, number)));
                    return Poll::Pending;
                }
                None => {}
            }
        }
        self.enqueue(actor, header, cx)
    }

    /// Puts the call into the actor's mailbox, and looks for its reply once.
    #[inline(never)]
    fn enqueue(&mut self, actor: &'a ActorCell<S>, mut header: Header, cx: &mut Context<'_>) -> Ended<S> {
        actor.accept_if_free(self.info, &mut header);
        // A call behind others will not have ended by the time it is queued, so its reply gets the waker at once.
        let will_wait = actor.mailbox.has_backlog();
        let waker = if will_wait { Some(cx.waker().clone()) } else { None };
        let (reply, mut parts) = PendingReply::new(actor, header, self.info, self.method.delegates, waker);
        parts.span = span_of_caller();
        if self.callee.may_move_here() {
            parts.unsent = Some(self.options.expect_move(parts.header.reply_deadline()));
        }
        let mut queued = match self.call.enqueue(actor, reply.receiver(), parts, EnqueueMode::INLINE) {
            Ok(ticket) => QueuedCall::new(actor, reply, ticket),
            Err(refused) => return self.failed(refused.error.into()),
        };
        if will_wait {
            queued.skip_first_look();
        }
        // A short method of an idle actor has ended by now, and its call needs no box.
        match Pin::new(&mut queued).poll_result(cx, self.call.result()) {
            Poll::Ready(Ok(())) => self.returned(),
            Poll::Ready(Err(error)) => self.follow_or_fail(error, queued.has_failed_late(), cx),
            Poll::Pending => {
                *self.reply = Some(Box::pin(queued));
                Poll::Pending
            }
        }
    }

    /// Encodes the call, and passes it to the system.
    #[inline(never)]
    fn remote(&mut self, cx: &mut Context<'_>) -> Ended<S> {
        let Callee { system, id, .. } = self.callee;
        let info = self.info;
        let takes_stream = self.method.parameters.can_hold_stream(info);
        let mut header = match self.options.open_remote(self.callee, info, takes_stream) {
            Ok(header) => header,
            Err(error) => return self.failed_before_sending(error.into()),
        };
        let mut sent = SentStreams::default();
        let recorded = record_with_streams(system, id, info, &mut |encoder| self.call.record(encoder), &mut sent);
        let encoder = match recorded {
            Ok(encoder) => encoder,
            Err(error) => return self.failed_before_sending(error),
        };
        let has_streams =
            if const { S::Encoder::CARRIES_STREAMS } { encoder.__has_streams() } else { !sent.is_empty() };
        if has_streams && !takes_stream {
            self.options.reopen_for_stream(system, info, &mut header);
        }
        let entered = self.options.remote_span().map(Span::enter);
        let wait = header.parent.as_ref().and_then(record_remote_wait);
        let timeout = if const { S::ENFORCES_DEADLINES } { header.timeout } else { header.times_to_reply().timeout };
        // Streams end with their arguments, and the call of an entity may start again. On another system, only the arguments keep
        // the actors alive that they refer to.
        let are_needed = has_streams || self.callee.may_move_here() || system.internals().is_none();
        let arguments = if are_needed { SentArguments::Keep } else { SentArguments::Drop };
        let mut reply = limit_call(system, timeout, self.call.send(system, id, encoder, header, cx.waker(), arguments));
        if const { !S::Encoder::CARRIES_STREAMS } {
            reply = sent.end_unless_executed(reply);
        }
        drop(entered);
        let has_waker = self.reply.insert(keep_wait(reply, wait)).has_waker();
        if has_waker {
            return Poll::Pending;
        }
        match self.poll_waiting(cx) {
            Poll::Ready(Err(error)) => self.fail_after_yield(error, cx),
            polled => polled,
        }
    }

    /// Keeps the error of a remote call that has failed at once for the next poll. A loop that retries a server which is down
    /// would otherwise make a whole budget of calls for each turn of the other tasks.
    #[cold]
    fn fail_after_yield(&mut self, error: S::Error, cx: &mut Context<'_>) -> Ended<S> {
        *self.stage = CallStage::Over;
        *self.reply = Some(Box::pin(KnownResult(Some(Err(error)))));
        wake_later([cx.waker().clone()]);
        Poll::Pending
    }

    /// Polls a call that has begun.
    fn poll_waiting(&mut self, cx: &mut Context<'_>) -> Ended<S> {
        #[allow(clippy::panic, reason = "what every future does that is polled after its end")]
        let Some(reply) = &mut self.reply else { panic!("a call was polled after it had ended") };
        let entered = self.options.remote_span().map(Span::enter);
        let ended = ready!(reply.as_mut().poll_result(cx, self.call.result()));
        let is_late = ended.is_err() && reply.has_failed_late();
        *self.reply = None;
        if *self.stage == CallStage::Over {
            // This result was counted before the yield.
            return Poll::Ready(ended);
        }
        let ended = ended.map_err(|error| self.of_protocol(error));
        if let Some(span) = self.options.remote_span() {
            match (&ended, self.call.result().thrown()) {
                (Ok(()), Some(thrown)) => mark_current(thrown.class(self.info)),
                (Ok(()), None) => {}
                (Err(error), _) => mark_failed(span, &system_error(error)),
            }
        }
        drop(entered);
        self.options.take_span();
        match ended {
            Ok(()) => self.returned(),
            Err(error) => self.follow_or_fail(error, is_late, cx),
        }
    }

    /// Returns `WrongType` with the method's name, if the actor lacks a method of a protocol. The caller cannot tell an actor
    /// with another version of the protocol from one that does not implement it.
    #[cold]
    fn of_protocol(&self, error: S::Error) -> S::Error {
        // An entity may have moved meanwhile. Its remote call keeps the arguments, while a local one moves them into its job.
        let is_remote =
            if self.callee.may_move_here() { self.call.has_arguments() } else { self.callee.local().is_none() };
        if !is_remote || !self.info.is_of_protocol() {
            return error;
        }
        let actor = match system_error(&error) {
            SystemError::UnknownMethod { .. } => self.callee.id.to_string().into(),
            // The look-up of a service has found an actor without any method of the protocol.
            SystemError::WrongType { actor, .. } => actor,
            _ => return error,
        };
        let expected = format!("{} in {}", self.info.method(), (self.method.actor)()).into();
        SystemError::WrongType { actor, expected }.into()
    }

    /// Starts the call again if it has not run because its actor has moved to this system, or away from it.
    ///
    /// `is_late` is `true` if the method has returned before the call failed.
    #[cold]
    fn follow_or_fail(&mut self, error: S::Error, is_late: bool, cx: &mut Context<'_>) -> Ended<S> {
        // A remote call still has its arguments, and its actor may be here now. A local call gets them back as `unsent` if
        // its actor has left.
        let has_arrived = self.call.has_arguments() && self.callee.local().is_some();
        let unsent = self.options.take_unsent();
        if (has_arrived || unsent.is_some())
            && error.outcome() == Outcome::NotExecuted
            && let Some(left) = self.options.time_to_retry()
        {
            self.options.timeout = Some(left);
            let Some(mut arguments) = unsent else { return self.start(StartMode::MayRunNow, cx) };
            self.call.restore(&mut *arguments);
            return self.remote(cx);
        }
        if !is_late {
            return self.failed(error);
        }
        let class = ErrorType::of(&system_error(&error)).with_begun(is_late);
        count(self.callee, self.info, class, &|| error.to_string());
        Poll::Ready(Err(error))
    }

    /// Ends a remote call that the system has not seen, and so has not counted.
    #[cold]
    fn failed_before_sending(&mut self, error: S::Error) -> Ended<S> {
        if let Some(span) = self.options.take_span() {
            mark_failed(&span, &system_error(&error));
        }
        if let Some(statistics) = self.callee.system.statistics() {
            statistics.count(self.info, CallSide::Caller);
        }
        self.failed(error)
    }

    /// Ends a call whose method has returned.
    #[inline]
    fn returned(&mut self) -> Ended<S> {
        if let Some(thrown) = self.call.result().thrown() {
            count_thrown(self.callee, self.info, thrown);
        }
        Poll::Ready(Ok(()))
    }

    fn failed(&self, error: S::Error) -> Ended<S> {
        Poll::Ready(Err(counted(self.callee, self.info, error)))
    }
}

/// Counts a method's own error.
#[inline(never)]
pub(crate) fn count_thrown<S: ActorSystem>(callee: Callee<'_, S>, method: &'static MethodInfo, thrown: OwnError<'_>) {
    if let Some(statistics) = callee.system.statistics() {
        statistics.threw(method, side_of(callee), callee.id, thrown.class(method), &|| thrown.text(method));
    }
}

/// Counts an error of the system, and returns it. A local call whose method has not begun gets its span here.
#[inline(never)]
pub(crate) fn counted<S: ActorSystem>(callee: Callee<'_, S>, method: &'static MethodInfo, error: S::Error) -> S::Error {
    let converted = system_error(&error);
    if callee.local().is_some() && converted.outcome() == Outcome::NotExecuted {
        note_refusal(callee.system.settings(), method, callee.id, None, &converted);
    }
    count(callee, method, ErrorType::of(&converted), &|| error.to_string());
    if converted.outcome() == Outcome::NotExecuted {
        note_unexecuted(method, converted);
    }
    error
}

/// Counts a failed call in the statistics.
fn count<S: ActorSystem>(
    callee: Callee<'_, S>,
    method: &'static MethodInfo,
    class: ErrorType,
    text: &dyn Fn() -> String,
) {
    if let Some(statistics) = callee.system.statistics() {
        statistics.failed_with(method, side_of(callee), callee.id, class, text);
    }
}

/// Returns the side on which a call counts: the callee's if the actor is local, and else the caller's.
fn side_of<S: ActorSystem>(callee: Callee<'_, S>) -> CallSide {
    if callee.local().is_some() { CallSide::Callee } else { CallSide::Caller }
}

/// The caller of a method that begins on its task.
struct LocalCaller<'a, 'poll, S: ActorSystem> {
    actor: &'a ActorCell<S>,
    method: &'static MethodInfo,
    reply: &'poll mut Option<Awaited<'a, S>>,
}

impl<S: ActorSystem> Recipient<S> for LocalCaller<'_, '_, S> {
    fn wait(&mut self, header: Header) -> (Receiver<S>, Box<CallParts>) {
        let delegates = false;
        let (reply, mut parts) = PendingReply::new(self.actor, header, self.method, delegates, None);
        parts.span = span_of_caller();
        let receiver = reply.of_begun_method();
        *self.reply = Some(Box::pin(QueuedCall::new(self.actor, reply, None)));
        (receiver, parts)
    }
}

/// The end of a call whose task yields before it returns it.
struct KnownResult<S: ActorSystem>(Option<Result<Box<dyn AnyResult<S>>, S::Error>>);

/// Nothing in it is structurally pinned.
impl<S: ActorSystem> Unpin for KnownResult<S> {}

impl<S: ActorSystem> AwaitedResult<S> for KnownResult<S> {
    fn poll_result(mut self: Pin<&mut Self>, _: &mut Context<'_>, result: &mut dyn AnyResult<S>) -> Ended<S> {
        let Some(ended) = self.0.take() else { return Poll::Pending };
        Poll::Ready(ended.map(|mut returned| result.take_from(&mut *returned)))
    }
}
