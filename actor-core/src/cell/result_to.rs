//! Where the result of a method goes.

use std::{
    mem,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use super::{parts::CallParts, peer_answer::PeerAnswer, reply_cell::ReplyCell};
use crate::{
    ActorSystem, ErrorType, Header, Never, OwnError, Permit, SystemError,
    cell::{access::Access, spare},
    context::frame::{report_failure, running_method},
    system::{
        any_result::{AnyResult, BegunMethod},
        spans::note_thrown,
    },
};

/// The receiver of a method's result.
pub(crate) enum Receiver<S: ActorSystem> {
    /// The method was called one way, so its value is dropped, and its error is a dead letter.
    OneWay,
    /// A call of this process.
    Caller(Arc<ResultCell<S>>),
    /// A call of another node. The permit lasts until the method has ended.
    Peer(Arc<PeerAnswer<S>>, Option<Permit>),
    Other(Receive<S>),
}

/// Where a caller in this process waits. The error is boxed, because each result would have its size otherwise.
pub(crate) type ResultCell<S> = ReplyCell<Box<dyn AnyResult<S>>, Never, Box<SystemError>>;

type Receive<S> = Box<dyn FnOnce(&mut dyn AnyResult<S>) + Send>;

impl<S: ActorSystem> Receiver<S> {
    /// Moves the receiver out.
    pub(crate) fn take(&mut self) -> Self {
        mem::replace(self, Self::OneWay)
    }

    /// Delivers the result.
    #[inline]
    pub(crate) fn send(self, result: &mut dyn AnyResult<S>) {
        let has_caller = !matches!(self, Self::OneWay);
        let thrown = result.thrown();
        note_result(thrown, has_caller);
        if let Some(thrown) = thrown
            && self.drops_error()
        {
            report_failure(thrown);
        }
        match self {
            Self::OneWay => {}
            Self::Caller(cell) => cell.fill(Ok(result.boxed())),
            Self::Peer(answer, _permit) => answer.answer(result),
            Self::Other(receive) => receive(result),
        }
    }

    /// Returns `true` if nothing would learn of the method's error.
    fn drops_error(&self) -> bool {
        match self {
            Self::OneWay => true,
            Self::Peer(answer, _) => answer.drops_error,
            Self::Caller(_) | Self::Other(_) => false,
        }
    }

    /// Returns a future that delivers the result of `method`.
    pub(crate) fn send_later(self, method: BegunMethod<S>) -> Delivering<S> {
        Delivering { method: Some(method), receiver: self }
    }
}

/// Where a method that can wait comes from: its caller, or the mailbox.
pub(crate) trait MethodSource<S: ActorSystem> {
    /// Polls the method for the first time. Returns it if it is pending, and otherwise takes its result.
    fn begin(&mut self, access: Access<S>, cx: &mut Context<'_>) -> Option<BegunMethod<S>>;

    /// Called if the method is pending after `begin`. Returns where its result goes, and the parts of the call if its
    /// caller has to wait now.
    fn wait(&mut self, _: Option<&Header>) -> (Receiver<S>, Option<Box<CallParts>>) {
        (Receiver::OneWay, None)
    }
}

/// The rest of a method, and the delivery of its result.
pub(crate) struct Delivering<S: ActorSystem> {
    /// `None` once the method has ended.
    method: Option<BegunMethod<S>>,
    receiver: Receiver<S>,
}

/// Nothing in it is structurally pinned.
impl<S: ActorSystem> Unpin for Delivering<S> {}

impl<S: ActorSystem> Future for Delivering<S> {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let Self { method, receiver } = &mut *self;
        if let Some(method) = method {
            ready!(method.future.poll_method(cx, &mut |result| receiver.take().send(result)));
        }
        if let Some(method) = method.take() {
            spare::keep_future(method.key, method.future);
        }
        Poll::Ready(())
    }
}

/// Receives the result of a one-way message.
#[inline]
pub(crate) fn drop_result<S: ActorSystem>(result: &mut dyn AnyResult<S>) {
    let has_caller = false;
    let thrown = result.thrown();
    note_result(thrown, has_caller);
    if let Some(thrown) = thrown {
        report_failure(thrown);
    }
}

/// Notes how the running method ends, for its span and the statistics. An error counts only if there is a caller.
#[inline]
pub(crate) fn note_result(thrown: Option<OwnError<'_>>, has_caller: bool) {
    note_thrown(thrown);
    ErrorType::set_latest(match thrown {
        Some(thrown) if has_caller => running_method().map(|method| thrown.class(method)),
        _ => None,
    });
}
